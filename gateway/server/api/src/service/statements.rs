//! Statements, as a site and an operator ask for them and get them.

mod lines;

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_proto::{
    books::{StatementQuery, StatementScope, StockStatement},
    ids::SiteCode,
    limits::{PAGE_ROWS_MAX, STATEMENT_DAYS_KEPT},
    program::Program,
    query::{Page, PageRequest, Query},
    shard_map::ShardMap,
    time::LocalDay,
    v1::{GetStatementRequest, StatementLine},
};
use tonic::Status;

use super::{Shared, stock};
use crate::{
    limits,
    parse::{self, dates},
};

/// Which statements a caller wants.
#[derive(Clone)]
pub struct Wanted {
    /// The sites, the days and the program that the shards are asked for.
    pub scope: StatementScope,
    /// `None`: the products of all programs.
    program: Option<Program>,
}

impl Wanted {
    /// `site`: `None` for all sites.
    pub async fn read(
        shared: &Shared,
        request: &GetStatementRequest,
        site: Option<SiteCode>,
        deadline: Duration,
    ) -> Result<Self, Status> {
        let map = shared.shard_map(deadline).await?;
        let (view, id) = (map.view(), request.program.as_str());
        // Statements outlive their program.
        let removed = view
            .removed_programs
            .iter()
            .find(|it| it.id().as_str() == id);
        let program = (!id.is_empty())
            .then(|| removed.map_or_else(|| parse::program(&map, id), Ok))
            .transpose()?;
        let calendar = program
            .or(view.default_program())
            .or(view.removed_programs.last());
        let zone = calendar
            .map_or_else(|| parse::default_program(&map), Ok)?
            .zone();
        // "Today" is the ledger's, and the shard of any code can say what day it is.
        let asked = site.map_or_else(|| parse::site_code("0"), Ok)?;
        let found = stock::find(shared, asked, deadline).await?.answer;
        if site.is_some() && found.site.is_none() {
            return Err(errors::site_unknown());
        }
        let today = dates::date_at(found.now_ms, zone);
        let today = today.ok_or_else(|| errors::unavailable(shared.env()))?;
        let (first, last) = period(request, today.into())?;
        Ok(Self {
            scope: StatementScope {
                site,
                first,
                last,
                by_day: request.by_day,
                program: program.map(Program::id),
            },
            program: program.cloned(),
        })
    }

    /// The lines of these statements that are wanted.
    pub fn lines(&self, statements: &[StockStatement], map: &ShardMap) -> Vec<StatementLine> {
        let is_wanted = |it: &&StockStatement| {
            let program = self.program.as_ref();
            program.is_none_or(|program| program.has_product(it.product))
        };
        let wanted = statements.iter().filter(is_wanted);
        wanted
            .flat_map(|it| lines::of(it, self.program.as_ref(), map))
            .collect()
    }

    /// The next lines of one site, and where the page after them begins.
    pub async fn page_of(
        &self,
        shared: &Shared,
        site: SiteCode,
        after: Vec<u8>,
        deadline: Duration,
    ) -> Result<Page<StatementLine>, Status> {
        let rows_max = PAGE_ROWS_MAX;
        let query = query(self.scope, PageRequest { after, rows_max });
        let page: Page<StockStatement> = shared.read(site, query, deadline).await?.answer;
        let map = shared.shard_map(deadline).await?;
        Ok(Page {
            rows: self.lines(&page.rows, &map),
            next: page.next,
        })
    }
}

/// The query for one page of a shard's statements.
pub const fn query(scope: StatementScope, page: PageRequest) -> Query {
    Query::Statements(StatementQuery { scope, page })
}

/// All lines of a site's own statement.
pub(super) async fn of_own_site(
    shared: &Shared,
    request: &GetStatementRequest,
    site: SiteCode,
    deadline: Duration,
) -> Result<Vec<StatementLine>, Status> {
    let wanted = Wanted::read(shared, request, Some(site), deadline).await?;
    let (scope, most) = (wanted.scope, limits::STATEMENT_BY_DAY_DAYS_MAX);
    if scope.by_day && scope.last >= scope.first.plus(most) {
        let why = format!("a statement by day covers at most {most} days");
        return Err(errors::invalid("last_date", why));
    }
    let (mut lines, mut after) = (Vec::new(), Vec::new());
    loop {
        let page = wanted.page_of(shared, site, after, deadline).await?;
        lines.extend(page.rows);
        after = page.next;
        if after.is_empty() {
            return Ok(lines);
        }
    }
}

/// The first and the last day. The last may be in the future, so that a month can be asked for before it ends.
fn period(request: &GetStatementRequest, today: LocalDay) -> Result<(LocalDay, LocalDay), Status> {
    let day = |field, text: &str, default| match text {
        "" => Ok(default),
        text => dates::date(field, text).map(LocalDay::from),
    };
    let last = day("last_date", &request.last_date, today)?;
    let first = day("first_date", &request.first_date, last)?;
    let oldest = today.plus(-STATEMENT_DAYS_KEPT);
    let why = if first > today {
        format!(
            "{} is still to come: today is {}",
            first.date(),
            today.date()
        )
    } else if first < oldest {
        format!(
            "statements are kept for {STATEMENT_DAYS_KEPT} days, from {} on",
            oldest.date()
        )
    } else if first > last {
        "the first day must not be after the last".to_owned()
    } else {
        return Ok((first, last));
    };
    Err(errors::invalid("first_date", why))
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn a_period_defaults_to_today_and_begins_among_the_days_that_are_kept() {
        for (first_date, last_date, expected) in [
            ("", "", Ok("2026-03-10 2026-03-10")),
            ("2026-03-01", "", Ok("2026-03-01 2026-03-10")),
            ("", "2026-03-09", Ok("2026-03-09 2026-03-09")),
            ("2026-03-01", "2026-03-31", Ok("2026-03-01 2026-03-31")),
            ("2025-02-03", "2025-02-03", Ok("2025-02-03 2025-02-03")),
            ("2025-02-02", "", Err("from 2025-02-03 on")),
            ("2026-03-11", "", Err("still to come")),
            ("2026-03-09", "2026-03-08", Err("after the last")),
            ("9 March", "", Err("a date is written as")),
        ] {
            let request = GetStatementRequest {
                first_date: first_date.to_owned(),
                last_date: last_date.to_owned(),
                ..GetStatementRequest::default()
            };
            match (period(&request, date(2026, 3, 10).into()), expected) {
                (Ok((first, last)), Ok(days)) => {
                    assert_eq!(format!("{} {}", first.date(), last.date()), days);
                }
                (Err(status), Err(words)) => assert!(status.message().contains(words), "{status}"),
                (found, _) => panic!("{request:?}: {found:?}"),
            }
        }
    }
}
