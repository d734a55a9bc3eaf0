//! Checks the sites that rows name. A holder who belongs to a mistyped or closed site could buy nowhere.

use std::collections::BTreeSet;

use jiff::civil::Date;
use quorate_gateway_api::service::{Shared, stock};
use quorate_proto::{
    admin::RefusedRow,
    ids::{ClassId, SiteCode},
    program::Program,
    register::{Entitlement, update::RowUpdate},
    shard_map::ShardMap,
};
use tonic::Status;

use super::sender::{Row, Sender};
use crate::limits;

/// It does not repeat the code, because a misplaced column could hold an ID.
pub(crate) const UNKNOWN: &str =
    "no site has this code: check its capitals and leading zeros, or import the site first";

const CLOSED: &str = "this site is closed, so the holder could not buy there";

/// Removes the rows that would move a holder to a closed site, and returns their refusals. A holder who already belongs to that
/// site stays, or every file would fail once a site has closed. `planner` must only plan.
pub(super) async fn refuse_closed(
    planner: Sender<'_>,
    (map, program): (&ShardMap, &Program),
    today: Date,
    rows: &mut Vec<Row>,
) -> Result<Vec<RefusedRow>, Status> {
    let is_closed = |site: &SiteCode| planner.shared.is_closed(site);
    let names_closed = |row: &&Row| row.row.statement.sites().any(|site| is_closed(&site));
    let doubtful: Vec<_> = rows.iter().filter(names_closed).cloned().collect();
    // Exports keep the rows of former holders, who buy nothing.
    let is_over = |row: &Entitlement| {
        !program.classes().is_empty()
            && row.next.is_none()
            && [today, row.from.unwrap_or(today).max(today), Date::MAX]
                .iter()
                .all(|day| row.class_on(*day) == ClassId::other())
    };
    let mut lines = BTreeSet::new();
    for planned in planner.send(map, doubtful).await? {
        let Some(effect) = planned.effect.filter(|effect| !is_over(&effect.after())) else {
            continue;
        };
        let (before, after) = (RowUpdate::of(effect.before), RowUpdate::of(effect.after()));
        let is_new = |site: SiteCode| before.sites().all(|own| own != site);
        if after.sites().filter(is_closed).any(is_new) {
            lines.insert(planned.line);
        }
    }
    rows.retain(|row| !lines.contains(&row.row.line));
    let refusal = |line| RefusedRow {
        line,
        field: "own_site".to_owned(),
        message: CLOSED.to_owned(),
    };
    Ok(lines.into_iter().map(refusal).collect())
}

/// Those of the codes that no site has.
pub(crate) async fn unknown(
    shared: &Shared,
    named: BTreeSet<SiteCode>,
) -> Result<BTreeSet<SiteCode>, Status> {
    let mut unknown = BTreeSet::new();
    for code in named {
        if shared.snapshot.site(&code).is_some() {
            continue;
        }
        // The snapshot may lack a site that was imported a moment ago.
        super::sender::wait_for_terminals(shared).await;
        let deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
        if stock::find(shared, code, deadline)
            .await?
            .answer
            .site
            .is_none()
        {
            unknown.insert(code);
        }
    }
    Ok(unknown)
}
