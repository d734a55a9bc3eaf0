//! Sales and denials by day, site type and region, summed over all shards while they are read in order.

use std::{collections::VecDeque, sync::Arc};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{
    answers,
    parse::{self, dates},
    service::Shared,
};
use quorate_proto::{
    admin::{DailyCounts, ExceptionCount, ProductCount, ReportDailyRequest, ReportDailyResponse},
    counts::{DayCounts, DayKey},
    ids::{ProgramId, ShardId},
    limits::PAGE_ROWS_MAX,
    query::{Page, PageRequest, Query},
    shard_map::ShardMap,
    time::{date_number, date_of_number},
};
use tonic::Status;

use super::Report;
use crate::{Responses, Unrecorded, limits};

/// As yyyymmdd: the end of the calendar.
const LAST_DATE: u32 = 99_991_231;

/// Which days of which program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Days {
    program: ProgramId,
    /// As yyyymmdd, inclusive.
    first: u32,
    last: u32,
}

impl Days {
    fn read(message: &ReportDailyRequest, map: &ShardMap) -> Result<Days, Status> {
        let program = parse::program(map, &message.program)?.id();
        let date = |field, text: &str, open| match text {
            "" => Ok(open),
            text => dates::date(field, text).map(date_number),
        };
        let days = Days {
            program,
            first: date("first_date", &message.first_date, 0)?,
            last: date("last_date", &message.last_date, LAST_DATE)?,
        };
        match days.first <= days.last {
            true => Ok(days),
            false => {
                let text = "the last day must not be before the first";
                Err(errors::invalid("last_date", text))
            }
        }
    }
}

/// Ends with the last day, or with the first error.
pub(crate) async fn daily(
    shared: &Arc<Shared>,
    request: ReportDailyRequest,
    call: Unrecorded,
) -> Result<Responses<ReportDailyResponse>, Status> {
    let report = Report::begin(shared, call, &format!("program {}", request.program)).await?;
    let days = Days::read(&request, &report.map)?;
    let shards = report.shards();
    let page_rows = limits::DAY_ROWS_HELD / shards.len().max(1);
    let page_rows = page_rows.clamp(limits::DAY_PAGE_ROWS_MIN, PAGE_ROWS_MAX as usize);
    // At most PAGE_ROWS_MAX.
    let rows_max = page_rows as u32;
    let start = (report, Merge::new(shards.len()));
    let pages = stream::try_unfold(start, move |(report, mut merge)| async move {
        loop {
            refill(&report, days, rows_max, &mut merge).await?;
            let rows = merge.take(PAGE_ROWS_MAX as usize);
            if !rows.is_empty() {
                let response = ReportDailyResponse {
                    days: rows
                        .into_iter()
                        .map(|row| message(row, &report.map))
                        .collect(),
                };
                return Ok(Some((response, (report, merge))));
            }
            if merge.is_over() {
                report.check_whole().await?;
                return Ok(None);
            }
        }
    });
    Ok(pages.boxed())
}

/// Reads the next page of every shard without rows here.
async fn refill(
    report: &Report,
    days: Days,
    rows_max: u32,
    merge: &mut Merge,
) -> Result<(), Status> {
    let shards = report.shards();
    let read = |(index, after): (usize, Vec<u8>)| {
        let shard: ShardId = shards[index];
        async move {
            let query = Query::Daily {
                program: days.program,
                first_date: days.first,
                last_date: days.last,
                page: PageRequest { after, rows_max },
            };
            let page = report.page(shard, &query).await?;
            Ok::<_, Status>((index, page))
        }
    };
    let mut pages = stream::iter(merge.wanted())
        .map(read)
        .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    while let Some((index, page)) = pages.try_next().await? {
        merge.put(index, page);
    }
    Ok(())
}

/// Sums the shards' rows, which arrive in order.
struct Merge {
    shards: Vec<Progress>,
}

struct Progress {
    rows: VecDeque<(DayKey, DayCounts)>,
    /// Where the next page starts; `None`: there is none.
    next: Option<Vec<u8>>,
}

impl Merge {
    fn new(shards: usize) -> Merge {
        let begin = |_| Progress {
            rows: VecDeque::new(),
            next: Some(Vec::new()),
        };
        Merge {
            shards: (0..shards).map(begin).collect(),
        }
    }

    /// The shards whose next page is needed, and where it starts.
    fn wanted(&self) -> Vec<(usize, Vec<u8>)> {
        let shards = self.shards.iter().enumerate();
        shards
            .filter(|(_, shard)| shard.rows.is_empty())
            .filter_map(|(index, shard)| Some((index, shard.next.clone()?)))
            .collect()
    }

    fn put(&mut self, index: usize, page: Page<(DayKey, DayCounts)>) {
        let shard = &mut self.shards[index];
        shard.rows.extend(page.rows);
        shard.next = (!page.next.is_empty()).then_some(page.next);
    }

    /// Complete sums, at most so many.
    fn take(&mut self, rows_max: usize) -> Vec<(DayKey, DayCounts)> {
        let mut taken = Vec::new();
        while taken.len() < rows_max && self.wanted().is_empty() {
            let heads = self.shards.iter().filter_map(|shard| shard.rows.front());
            let Some(key) = heads.map(|(key, _)| key).min().copied() else {
                break;
            };
            let mut sum = DayCounts::default();
            for shard in &mut self.shards {
                if let Some((_, counts)) = shard.rows.pop_front_if(|(head, _)| *head == key) {
                    sum.add(&counts);
                }
            }
            taken.push((key, sum));
        }
        taken
    }

    fn is_over(&self) -> bool {
        let done = |shard: &Progress| shard.rows.is_empty() && shard.next.is_none();
        self.shards.iter().all(done)
    }
}

fn message((key, counts): (DayKey, DayCounts), map: &ShardMap) -> DailyCounts {
    let products = counts
        .products
        .iter()
        .flatten()
        .map(|(product, units)| ProductCount {
            product: product.to_string(),
            sold: map.decimals(*product).text(units.sold),
            returned: map.decimals(*product).text(units.voided),
        });
    let exceptions = counts
        .exceptions
        .iter()
        .flatten()
        .map(|(ground, sales)| ExceptionCount {
            ground: ground.to_string(),
            sales: *sales,
        });
    let date = date_of_number(key.date);
    DailyCounts {
        date: date.map_or_else(String::new, |date| date.to_string()),
        region: key.region.to_string(),
        site_type: key.site_type.to_string(),
        online_sales: counts.online_sales,
        online_units: counts.online_units,
        paper_sales: counts.paper_sales,
        paper_units: counts.paper_units,
        over_quota_sales: counts.still_over_quota(),
        irregular_sales: counts.irregular_sales.unwrap_or(0),
        voids: counts.voids,
        voided_units: counts.voided_units,
        denials: answers::denial_counts(&counts.denials),
        id_mismatches: counts.id_mismatches,
        denied_checks: counts.denied_checks.unwrap_or(0),
        products: products.collect(),
        exceptions: exceptions.collect(),
        sold_out_sites: counts.sold_out_sites.unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_gateway_view::fixtures::{program, view_with_programs};
    use quorate_proto::{
        ids::SiteType,
        site::Region,
        status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    };

    use super::*;

    fn row(date: u32, region: &str, sales: u64) -> (DayKey, DayCounts) {
        let key = DayKey {
            date,
            site_type: SiteType::PHARMACY,
            region: Region::new(region).unwrap(),
        };
        let counts = DayCounts {
            online_sales: sales,
            ..DayCounts::default()
        };
        (key, counts)
    }

    fn page(rows: &[(u32, &str, u64)], next: &'static str) -> Page<(DayKey, DayCounts)> {
        Page {
            rows: rows
                .iter()
                .map(|(date, at, n)| row(*date, at, *n))
                .collect(),
            next: next.as_bytes().to_vec(),
        }
    }

    fn wanted(merge: &Merge) -> Vec<usize> {
        merge.wanted().into_iter().map(|(index, _)| index).collect()
    }

    #[test]
    fn days_are_summed_in_order_as_pages_arrive() {
        let mut merge = Merge::new(3);
        assert_eq!(wanted(&merge), [0, 1, 2]);
        merge.put(0, page(&[(1, "A", 1), (1, "B", 2)], "more"));
        merge.put(1, page(&[(1, "B", 10), (2, "A", 20)], ""));
        assert_eq!(
            merge.take(9),
            [],
            "the third shard may count the first day too"
        );
        merge.put(2, page(&[], ""));
        assert_eq!(merge.take(9), [row(1, "A", 1), row(1, "B", 12)]);
        assert_eq!(wanted(&merge), [0], "its next page may hold (2, A)");
        assert!(!merge.is_over());
        merge.put(0, page(&[(2, "A", 3), (3, "A", 4)], ""));
        assert_eq!(merge.take(1), [row(2, "A", 23)]);
        assert_eq!(merge.take(9), [row(3, "A", 4)]);
        assert!(merge.is_over() && wanted(&merge).is_empty());
        assert!(Merge::new(0).is_over());
    }

    #[test]
    fn days_are_read_and_errors_name_the_field() {
        let mask = program("mask", "UTC", &["mask"]);
        let map = view_with_programs(1, "demo", 1, vec![mask]);
        let read = |program: &str, first: &str, last: &str| {
            let message = ReportDailyRequest {
                program: program.into(),
                first_date: first.into(),
                last_date: last.into(),
            };
            Days::read(&message, &map)
        };
        let open = read("mask", "", "").unwrap();
        assert_eq!((open.first, open.last), (0, LAST_DATE));
        let one = read("mask", "2020-03-11", "2020-03-11").unwrap();
        assert_eq!((one.first, one.last), (20_200_311, 20_200_311));
        let wrong = [
            (("", "", ""), ErrorReason::UnknownProgram, "program"),
            (("soap", "", ""), ErrorReason::UnknownProgram, "program"),
            (("Mask!", "", ""), ErrorReason::UnknownProgram, "program"),
            (
                ("mask", "today", ""),
                ErrorReason::InvalidField,
                "first_date",
            ),
            (
                ("mask", "", "2020-02-30"),
                ErrorReason::InvalidField,
                "last_date",
            ),
            (
                ("mask", "2020-03-12", "2020-03-11"),
                ErrorReason::InvalidField,
                "last_date",
            ),
        ];
        for ((program, first, last), reason, field) in wrong {
            let status = read(program, first, last).unwrap_err();
            assert_eq!(reason_of(&status), Some(reason), "{program} {first} {last}");
            let named = metadata_of(&status, METADATA_FIELD);
            assert_eq!(named.as_deref(), Some(field));
        }
    }
}
