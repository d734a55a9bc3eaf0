//! Counts the sites that sell out, by day and region.

use quorate_proto::{
    ids::SiteKey,
    sale::SaleSite,
    site::SiteRecord,
    stock::{OutboxRow, StockRecord},
    time::date_number,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{rows, step::Step},
};

/// Counts the site if this row has left less than the level `few` of its product, once a day for each program. `before`: what
/// was available before the row.
pub(crate) fn note(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    row: &OutboxRow,
    stock: &mut StockRecord,
    before: u64,
) -> Result<(), CoreError> {
    if !step.facts.counts_sold_out_sites() || stock.available() >= before {
        return Ok(());
    }
    let Some(known) = step.program(&row.sale.program)? else {
        return Ok(());
    };
    let (program, product) = (&known.program, Some(row.sale.product));
    let steps = u64::from(program.measure(product).decimals.steps_per_unit());
    let few = u64::from(program.stock_levels(product).few) * steps;
    if before < few || stock.available() >= few {
        return Ok(());
    }
    let today = Some(date_number(known.calendar.day(step.now_ms)?.date));
    let mut stocks = rows::load_stocks(&*step.overlay, site)?.into_iter();
    let is_counted = stocks.any(|(id, it)| it.sold_out_date == today && program.has_product(id));
    stock.sold_out_date = today;
    // The next row of this delivery may be of another product.
    rows::store(step.overlay, keys::stock(site, &row.sale.product), stock);
    let record: Option<SiteRecord> = rows::load(&*step.overlay, &keys::site_at(site))?;
    if let Some(SiteRecord { profile, .. }) = record.filter(|_| !is_counted) {
        let site = SaleSite {
            code: profile.code,
            site_type: profile.site_type,
            region: profile.region,
        };
        let day = step.tallies.day(&known, step.now_ms, &site)?;
        *day.sold_out_sites.get_or_insert(0) += 1;
    }
    Ok(())
}
