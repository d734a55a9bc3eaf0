//! Lists the authorisations at pumps that were neither settled nor undone.

use quorate_proto::{
    books::UnsettledSale,
    encoding::DecodeError,
    ids::{SiteCode, SiteKey},
    query::{Page, PageRequest},
    site::SiteRecord,
};

use super::counted::CountedLine;
use crate::{
    error::CoreError,
    keys,
    ledger::{facts::ShardMeta, reports, rows},
    limits,
    state::StateReader,
};

/// Those among the next lines that the shard's sites have counted, or that one site has. The site of another shard has none here.
pub(crate) fn list(
    state: &dyn StateReader,
    facts: &ShardMeta,
    site: Option<SiteCode>,
    page: &PageRequest,
) -> Result<Page<UnsettledSale>, CoreError> {
    let range = match site.as_ref().map(SiteKey::of) {
        Some(site) => facts
            .owns(site.position())
            .then(|| keys::counted_lines(&site)),
        None => facts.range.map(keys::counted_lines_in),
    };
    let (first, end) = range.unwrap_or_default();
    let first = reports::continue_after(first, &page.after).min(end.clone());
    let (lines, more) = rows::page(state, &first, &end, limits::LISTED_SCANNED_MAX)?;
    let mut sales = Vec::new();
    for (index, (key, value)) in lines.iter().enumerate() {
        if sales.len() >= page.rows_max as usize {
            return Ok(Page {
                rows: sales,
                next: reports::next_page(&lines[..index], true),
            });
        }
        let line: CountedLine = rows::decode(key, value)?;
        let Some(authorisation) = line.authorisation() else {
            continue;
        };
        let named = keys::site_of(key).zip(keys::request_of_counted(key));
        let (site, request_id) = named.ok_or_else(|| {
            rows::damaged(key, DecodeError::invalid("key", "does not name a sale"))
        })?;
        let site = rows::load::<SiteRecord>(state, &keys::site_at(&site))?.map(|it| it.profile);
        sales.push(UnsettledSale {
            site,
            request_id,
            authorisation,
        });
    }
    Ok(Page {
        rows: sales,
        next: reports::next_page(&lines, more),
    })
}
