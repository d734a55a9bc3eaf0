//! The two lists of a site: what it has sold in the last two days, and its sales that are beyond the ration or irregular.
//!
//! After a split or a new pepper, the rows of one sale are in several outboxes. They give the same lists in any order.

use quorate_proto::{
    ids::SiteKey,
    program::Program,
    sale::Sale,
    stock::{OutboxKind, OutboxRow, SiteSale},
};

use super::counted::Effect;
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{rows, step::Step},
    limits,
    state::Overlay,
};

/// Adds a sale to the lists of its site, or brings it up to date there. Returns by how many steps the irregular sales have grown.
pub(crate) fn list(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    row: &OutboxRow,
) -> Result<i64, CoreError> {
    let (sold_at_ms, now_ms) = (row.sold_at_ms, step.now_ms);
    let key = keys::site_line(site, sold_at_ms, row.request_id, row.sale.line);
    let is_recent = sold_at_ms > now_ms.saturating_sub(limits::SITE_SALES_KEPT_MS);
    list_at(step.overlay, key, row, is_recent)?;
    if row.sale.over_by == 0 && row.sale.flag.is_none() {
        return Ok(0);
    }
    let known = step
        .program(&row.sale.program)?
        .filter(|_| step.facts.lists_flags_for_program_period());
    let kept_ms = known.map_or(limits::DELETION_MS, |it| it.program.horizons().sales_ms);
    let is_recent = flagged_from_ms(&row.sale, sold_at_ms) > now_ms.saturating_sub(kept_ms);
    // The books follow this list, so goods that leave the stock are listed at any age, until the next sweep.
    let is_booked = step.facts.books_follow_lists() && row.units().sold > 0;
    let key = keys::flagged_line(site, sold_at_ms, row.request_id, &row.sale);
    list_at(step.overlay, key, row, is_recent || is_booked)
}

/// Removes what the lists have of a sale that the row states anew after a repair. Returns the change as [`list`] does.
pub(crate) fn unlist_replaced(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    row: &OutboxRow,
    effect: &Effect,
) -> Result<i64, CoreError> {
    let Some(listed_ms) = effect.listed_ms else {
        return Ok(0);
    };
    if effect.replaces {
        step.overlay.delete(keys::site_line(
            site,
            listed_ms,
            row.request_id,
            row.sale.line,
        ));
    } else if !step.facts.tags_flags() || row.kind != OutboxKind::Sold {
        return Ok(0);
    }
    // A slip returns with another tag, or without a flag.
    let own_key = keys::flagged_line(site, row.sold_at_ms, row.request_id, &row.sale);
    let range = keys::flagged_lines(site, listed_ms, row.request_id);
    let decode = |key: &[u8], value: &[u8]| Ok((key.to_vec(), codec::decode::<SiteSale>(value)?));
    let mut change = 0;
    for (key, line) in rows::read(&*step.overlay, &range, limits::LISTED_SCANNED_MAX, decode)? {
        if line.line == row.sale.line && (effect.replaces || key != own_key) {
            step.overlay.delete(key);
            change -= irregular_steps(&line);
        }
    }
    Ok(change)
}

/// The steps of a listed line that count as irregular.
pub(crate) fn irregular_steps(line: &SiteSale) -> i64 {
    line.voided_at_ms
        .map_or_else(|| line.irregular().into(), |_| 0)
}

/// The keys under which a line is listed at this instant, Unix milliseconds.
pub(crate) fn keys_of_line(
    sale: &Sale,
    line: &SiteSale,
    program: &Program,
    now_ms: i64,
) -> impl Iterator<Item = Vec<u8>> + use<> {
    let (site, at_ms, id) = (
        SiteKey::of(&sale.site.code),
        sale.reported_ms(),
        sale.request_id,
    );
    let is_recent = at_ms > now_ms.saturating_sub(limits::SITE_SALES_KEPT_MS);
    let is_flagged = (line.over_by > 0 || line.flag.is_some())
        && flagged_from_ms(line, at_ms) > now_ms.saturating_sub(program.horizons().sales_ms);
    let recent = is_recent.then(|| keys::site_line(&site, at_ms, id, line.line));
    recent
        .into_iter()
        .chain(is_flagged.then(|| keys::flagged_line(&site, at_ms, id, line)))
}

/// When the program's period begins for a flagged line, Unix milliseconds.
pub(crate) fn flagged_from_ms(line: &SiteSale, sold_at_ms: i64) -> i64 {
    line.flag.map_or(sold_at_ms, |flag| flag.recorded_at_ms)
}

/// Drops sales that were listed long enough, a bounded number at a time.
pub(super) fn drop_old_sales(step: &mut Step<'_, '_>, site: &SiteKey) -> Result<(), CoreError> {
    let before = |kept_ms: i64| step.now_ms.saturating_sub(kept_ms);
    let mut ranges = vec![keys::site_sales(
        site,
        0,
        before(limits::SITE_SALES_KEPT_MS),
    )];
    if !step.facts.sweeps() {
        ranges.push(keys::over_quotas(site, before(limits::DELETION_MS)));
    }
    for range in ranges {
        rows::delete(step.overlay, &range, limits::LISTED_DROPPED_MAX)?;
    }
    Ok(())
}

fn list_at(
    overlay: &mut Overlay<'_>,
    key: Vec<u8>,
    row: &OutboxRow,
    is_recent: bool,
) -> Result<i64, CoreError> {
    let before: Option<SiteSale> = rows::load(&*overlay, &key)?;
    let Some(listed) = before.or(is_recent.then_some(row.sale)) else {
        return Ok(0);
    };
    let line = updated(listed, row);
    rows::store(overlay, key, &line);
    Ok(irregular_steps(&line) - before.as_ref().map_or(0, irregular_steps))
}

fn updated(listed: SiteSale, row: &OutboxRow) -> SiteSale {
    let mut line = match row.kind {
        OutboxKind::Sold | OutboxKind::Flagged => listed,
        OutboxKind::Voided => SiteSale {
            voided_at_ms: Some(row.at_ms),
            ..listed
        },
        OutboxKind::Settled => SiteSale {
            voided_at_ms: listed.voided_at_ms,
            ..row.sale
        },
    };
    // Of equal numbers the later row wins: it restates a sale that a repair has lost.
    let flagged = [listed, row.sale]
        .into_iter()
        .filter(|it| it.flag.is_some());
    if let Some(newest) = flagged.max_by_key(|it| it.flag.map(|flag| flag.changes)) {
        (line.over_by, line.flag) = (newest.over_by, newest.flag);
    }
    line
}
