//! Enrolment codes in the record of a site, and the lists of all sites' devices.

use quorate_proto::{
    fleet::{
        self, IssueCodes, IssuedCodes, KeyHolder, SiteCodes, SiteFleet, WantedTills, WithdrawCodes,
    },
    query::DevicesAnswer,
};

use crate::common::*;

use WantedTills::{Next, Number, Total};

fn shard() -> Shard {
    let mut shard = Shard::new(2, 2);
    shard.apply(CommandBody::PutSites(
        (1..=5).map(|it| profile(it, "one")).collect(),
    ));
    shard
}

/// The numbers of the codes for site 1, each with whether it is new.
fn issue(shard: &mut Shard, wanted: WantedTills) -> Vec<(u16, bool)> {
    let command = IssueCodes::new(site_code(1), wanted, shard.now_ms, 7);
    let issued = Option::<IssuedCodes>::try_from(shard.apply(CommandBody::IssueCodes(command)));
    let codes = issued.unwrap().unwrap().codes.into_iter();
    codes.map(|(code, is_new)| (code.number, is_new)).collect()
}

fn codes(shard: &Shard) -> SiteCodes {
    let site_code = site_code(1);
    let answer = DevicesAnswer::try_from(shard.answer(&Query::Devices { site_code }));
    answer.unwrap().codes.unwrap_or_default()
}

fn withdraw(shard: &mut Shard, number: Option<u16>) -> WithdrawCodes {
    let command = codes(shard).withdrawal(site_code(1), number, shard.now_ms);
    assert_eq!(
        shard.apply(CommandBody::WithdrawCodes(command)),
        Outcome::Done
    );
    command
}

fn enrol(shard: &mut Shard, site: u64, number: u16, key: u8) {
    shard.apply(put_device(site, fleet::till(number).unwrap(), key, None));
}

fn revoke(shard: &mut Shard, site: u64, number: u16) {
    shard.apply(revoke_device(site, fleet::till(number).unwrap(), "first"));
}

#[test]
fn each_further_code_is_for_another_till() {
    let shard = &mut shard();
    enrol(shard, 1, 2, 2);
    for number in [1, 3, 4] {
        assert_eq!(issue(shard, Next), [(number, true)]);
    }
    assert_eq!(issue(shard, Number(3)), [(3, false)]);
    assert_eq!(issue(shard, Number(2)), []);
    assert_eq!(issue(shard, Number(33)), [], "till 1 has not registered");
    for number in (5..=32).chain([34]) {
        assert_eq!(issue(shard, Next), [(number, true)]);
    }
    assert_eq!(issue(shard, Next), []);
    shard.now_ms += 7 * DAY_MS;
    assert_eq!(issue(shard, Next), [(1, true)], "its code has expired");
}

#[test]
fn a_repeated_order_adds_only_what_the_site_lacks() {
    let shard = &mut shard();
    assert_eq!(issue(shard, Total(2)), [(1, true), (2, true)]);
    let first = codes(shard);
    shard.now_ms += DAY_MS;
    shard.apply(put_site(1, "renamed"));
    assert_eq!(issue(shard, Total(2)), [(1, false), (2, false)]);
    assert_eq!(codes(shard), first);
    enrol(shard, 1, 1, 1);
    assert_eq!(issue(shard, Total(1)), []);
    assert_eq!(issue(shard, Total(3)), [(2, false), (3, true)]);
    revoke(shard, 1, 1);
    assert_eq!(issue(shard, Total(3)), [(2, false), (3, false), (4, true)]);
    shard.apply(suspend(1, true, true));
    assert_eq!(issue(shard, Total(5)), []);
    let unknown = IssueCodes::new(site_code(9), Total(1), NINE_MS, 7);
    assert_eq!(
        shard.apply(CommandBody::IssueCodes(unknown)),
        Outcome::Codes(None)
    );
}

#[test]
fn withdrawals_can_be_repeated_in_any_order_on_a_shard_that_has_forgotten_the_codes() {
    let later = &mut shard();
    issue(later, Total(3));
    let mut made = vec![withdraw(later, Some(1)), withdraw(later, None)];
    issue(later, Total(3));
    made.push(withdraw(later, Some(2)));
    assert_eq!(issue(later, Total(3)), [(1, false), (2, true), (3, false)]);
    let known = codes(later);
    assert!(0 < known.series_of(1) && known.series_of(1) < known.series_of(2));

    let derived = known.withdrawals(site_code(1));
    let backwards = |all: &[WithdrawCodes]| all.iter().rev().copied().collect();
    for commands in [backwards(&made), backwards(&derived), made, derived] {
        let restored = &mut shard();
        for command in commands.iter().chain(&commands) {
            restored.apply(CommandBody::WithdrawCodes(*command));
            later.apply(CommandBody::WithdrawCodes(*command));
        }
        let series = |codes: &SiteCodes| [1, 2, 3, 1024].map(|it| codes.series_of(it));
        assert_eq!(series(&codes(restored)), series(&known));
        assert_eq!(codes(later), known, "a repeat stops no newer code");
    }
}

#[test]
fn the_lists_cover_every_site_page_by_page() {
    let shard = &mut shard();
    for site in [1, 3, 5] {
        enrol(shard, site, 1, 7);
    }
    enrol(shard, 2, 1, 8);
    revoke(shard, 3, 1);
    issue(shard, Total(2));
    let public_key = [7; 32];
    let found = shard.all_pages::<KeyHolder>(2, |page| Query::KeyHolders { public_key, page });
    let mut holders = Vec::from_iter(found.iter().map(|key| (key.site_code, key.is_revoked)));
    holders.sort_unstable();
    assert_eq!(holders, [1, 3, 5].map(|site| (site_code(site), site == 3)));

    let mut sites = shard.page::<SiteFleet>(&Query::Fleet(first_page(9)));
    sites.sort_by_key(|it| it.profile.code);
    let counts: Vec<_> = sites
        .iter()
        .map(|it| (it.usable, it.revoked, it.unused.len()))
        .collect();
    assert_eq!(
        counts,
        [(1, 0, 1), (1, 0, 0), (0, 1, 0), (0, 0, 0), (1, 0, 0)]
    );
}
