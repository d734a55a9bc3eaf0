//! Issues and withdraws enrolment codes, and lists the devices of all sites. See [`quorate_proto::fleet`].

use quorate_proto::{
    fleet::{
        self, IssueCodes, IssuedCodes, KeyHolder, SiteCodes, SiteFleet, TillCode, WantedTills,
        WithdrawCodes,
    },
    outcome::Outcome,
    query::{Page, PageRequest},
    site::SiteRecord,
};

use super::devices;
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{errors::Undecided, facts::ShardMeta, reports, rows, step::Step},
    limits,
    state::StateReader,
};

/// Answers with the open codes of the wanted tills, and notes new ones for those that have none.
pub(crate) fn issue(step: &mut Step<'_, '_>, command: &IssueCodes) -> Result<Outcome, Undecided> {
    let Some((key, mut site)) = devices::load(step, &command.site_code)? else {
        return Ok(Outcome::Codes(None));
    };
    let mut codes = site.codes.clone().unwrap_or_default();
    let (kept, new) = choose(&site, &codes, command);
    let mut issued: Vec<_> = kept.into_iter().map(|code| (code, false)).collect();
    if !new.is_empty() {
        let new = new.into_iter();
        issued.extend(new.map(|number| (codes.issue(number, command.last_day), true)));
        issued.sort_by_key(|(code, _)| code.number);
        site.codes = Some(codes);
        rows::store(step.overlay, key, &site);
    }
    Ok(Outcome::Codes(Some(IssuedCodes::new(&site, issued))))
}

/// The open codes that are wanted, and the numbers that need new ones.
fn choose(site: &SiteRecord, codes: &SiteCodes, command: &IssueCodes) -> (Vec<TillCode>, Vec<u16>) {
    let mut open: Vec<_> = codes.open(&site.devices, command.today).copied().collect();
    let is_available = |number: &u16| {
        open.iter().all(|it| it.number != *number) && fleet::is_free(&site.devices, *number)
    };
    let available = (1..=limits::TILL_NUMBER_MAX).filter(is_available);
    match command.wanted {
        WantedTills::Next => (Vec::new(), available.take(1).collect()),
        WantedTills::Number(number) => {
            let new = Vec::from_iter(Some(number).filter(is_available));
            open.retain(|it| it.number == number);
            (open, new)
        }
        WantedTills::Total(total) if !site.closed => {
            let usable = site.devices.iter().filter(|it| it.revoked.is_none());
            let lacking = usize::from(total).saturating_sub(usable.count());
            let new = available.take(lacking.saturating_sub(open.len())).collect();
            open.truncate(lacking);
            (open, new)
        }
        _ => (Vec::new(), Vec::new()),
    }
}

/// Raises the series of a till or of a site, whether or not the record lists a code.
pub(crate) fn withdraw(
    step: &mut Step<'_, '_>,
    command: &WithdrawCodes,
) -> Result<Outcome, Undecided> {
    if let Some((key, mut site)) = devices::load(step, &command.site_code)? {
        let before = site.codes.take().unwrap_or_default();
        let mut codes = before.clone();
        codes.withdraw(command);
        if codes != before {
            site.codes = Some(codes);
            rows::store(step.overlay, key, &site);
        }
    }
    Ok(Outcome::Done)
}

/// The devices with this key, among a page of the shard's sites.
pub(crate) fn key_holders(
    state: &dyn StateReader,
    facts: &ShardMeta,
    public_key: &[u8; 32],
    page: &PageRequest,
) -> Result<Page<KeyHolder>, CoreError> {
    let page = sites(state, facts, page, |it| KeyHolder::all_at(&it, public_key))?;
    Ok(Page {
        rows: page.rows.concat(),
        next: page.next,
    })
}

/// A page of the shard's sites.
pub(crate) fn list(
    state: &dyn StateReader,
    facts: &ShardMeta,
    page: &PageRequest,
) -> Result<Page<SiteFleet>, CoreError> {
    sites(state, facts, page, SiteFleet::from)
}

fn sites<T>(
    state: &dyn StateReader,
    facts: &ShardMeta,
    page: &PageRequest,
    row: impl Fn(SiteRecord) -> T,
) -> Result<Page<T>, CoreError> {
    let range = facts.range.map(keys::sites_in).unwrap_or_default();
    reports::read_page(state, range, page, |_, value| {
        codec::decode(value).map(&row)
    })
}
