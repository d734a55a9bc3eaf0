//! What one person's record can become: it stays small whatever is sold, undone and uploaded, nothing is lost, and it
//! never causes a denial.

use proptest::collection::vec;
use quorate_proto::{
    ids::RequestId,
    sale::{Sale, SaleKind},
};

use crate::common::*;

/// More sales than a record holds.
const MANY: u64 = 2 * limits::SALES_KEPT_MAX as u64 + 50;

/// Bytes of the row that is read and written with every sale of the person.
fn record_bytes(shard: &Shard) -> usize {
    shard.rows[&record_key(7)].len()
}

/// Sales that have rows of their own.
fn older_sales(shard: &Shard) -> Vec<Sale> {
    let rows = shard.rows.iter();
    let older = rows.filter(|(key, _)| StateKind::of(key) == Some(StateKind::OlderSale));
    older
        .map(|(_, sale)| codec::decode(sale).unwrap())
        .collect()
}

fn older_rows(shard: &Shard) -> u64 {
    older_sales(shard).len() as u64
}

/// Everything that was sold is in the records or was dropped after its time, and is counted once.
fn assert_complete(shard: &Shard) {
    let summary = shard.summary();
    let (totals, records) = (&summary.totals, &summary.records);
    assert_eq!(
        records.grants + totals.grants_retired,
        totals.grants + totals.slips
    );
    assert_eq!(
        records.units + totals.units_retired,
        totals.units_granted + totals.units_on_slips
    );
    let audit = shard.audit();
    let units = audit.sold.values().map(|units| (units.sold, units.voided));
    let sums = units.fold((0, 0), |sum, units| (sum.0 + units.0, sum.1 + units.1));
    let sold = totals.units_granted + totals.units_on_slips;
    assert_eq!(sums, (sold, totals.units_voided));
    if is_latest() {
        let outside = shard.record(7).outside.unwrap_or_default();
        return assert_eq!(outside.sale_rows, older_rows(shard));
    }
    let older = shard.record(7).older.unwrap_or_default();
    assert_eq!(older.rows, older_rows(shard));
    let rows = older_sales(shard).into_iter();
    let counted = rows.filter(|sale| sale.voided_at_ms().is_none());
    let units: u64 = counted.map(|sale| u64::from(sale.quantity())).sum();
    assert_eq!(older.days.iter().map(|day| day.units).sum::<u64>(), units);
}

/// Units by which a late slip exceeds the ration of any seven days, from the definition: the slip's own window, and that
/// of every later sale that contains it.
fn over_by(bought: &[(i64, u32)], late: (i64, u32), limit: u32) -> u32 {
    let mut over_by = 0;
    for (end_ms, _) in bought.iter().chain([&late]) {
        let window = day_of(*end_ms) - 6..=day_of(*end_ms);
        if *end_ms >= late.0 && window.contains(&day_of(late.0)) {
            let inside = bought
                .iter()
                .filter(|(at, _)| window.contains(&day_of(*at)));
            let used: u32 = inside.map(|(_, quantity)| quantity).sum();
            over_by = over_by.max(late.1.saturating_sub(limit.saturating_sub(used)));
        }
    }
    over_by
}

#[test]
fn slips_in_any_order_and_number_exceed_the_ration_as_defined() {
    also_by(ClusterVersion::FIFTH, || {
        const LIMIT: u32 = 40;
        let slips = vec((0..20 * DAY_MS, 1..=3_u32), 1..260);
        run_random([(31, 6), (32, 6)], &slips, |slips| {
            let mut shard = Shard::with_rules(&[seven_days("seven", LIMIT, 3)]);
            shard.now_ms = MONDAY_MS + 20 * DAY_MS;
            let mut bought = Vec::new();
            for (id, (after_ms, quantity)) in (1..).zip(slips) {
                let late = (MONDAY_MS + after_ms, *quantity);
                let outcome = shard.record_slip(slip(id, 7, late.1, late.0));
                assert_eq!(outcome.over_by, over_by(&bought, late, LIMIT));
                bought.push(late);
            }
            assert_complete(&shard);
        });
    });
}

#[test]
fn a_record_stays_small_and_loses_no_slip() {
    also_by(ClusterVersion::FIFTH, || {
        let mut shard = Shard::new(3000, 2);
        let paper = |id: u64| slip(id, 7, 1, NINE_MS - 1000 * id as i64);
        let mut full_bytes = 0;
        for id in 1..=MANY {
            shard.assert_slip(paper(id), SlipResult::Accepted);
            match id {
                200 => full_bytes = record_bytes(&shard),
                201.. => assert!(
                    record_bytes(&shard) <= full_bytes + limits::RECORD_ENTRIES_BYTES_MAX,
                    "after {id} slips"
                ),
                _ => {}
            }
        }
        assert!(shard.record(7).sales.len() <= limits::SALES_KEPT_MAX);
        assert_eq!(shard.check(7, 1).remaining, 3000 - MANY as u32);
        assert_eq!(shard.sales(7).len() as u64, MANY);
        let rows = shard.rows.clone();
        for id in 1..=MANY {
            let again = shard.record_slip(paper(id));
            assert_eq!(again.result, SlipResult::Duplicate, "slip {id}");
        }
        assert_eq!(shard.facts().totals.slips, MANY);
        let unchanged = |(key, value): (&Vec<u8>, &Vec<u8>)| {
            StateKind::of(key) == Some(StateKind::Facts) || rows.get(key) == Some(value)
        };
        assert!(shard.rows.iter().all(unchanged));
        // The same sale sent online, too late.
        let online = recorded(shard.apply(sale(1, 7, 1, 1)));
        assert!(online.repeated && online.verdict.denied.is_none());
        assert_eq!(online.verdict.sales[0].kind, SaleKind::Paper);
        assert_complete(&shard);
    });
}

#[test]
fn every_sale_of_a_person_is_listed_however_many_there_are() {
    let each = (limits::LISTED_SCANNED_MAX + limits::SALES_KEPT_MAX + 1) as u64;
    let mut shard = Shard::new(2, 2);
    for id in 0..2 * each {
        // The first half awaits confirmation.
        let quantity = if id < each { 3 } else { 1 };
        shard.record_slip(slip(id, 7, quantity, NINE_MS));
    }
    let mut listed: Vec<_> = shard.sales(7).iter().map(|sale| sale.request_id).collect();
    listed.sort();
    assert!(listed.into_iter().eq((0..2 * each).map(request)));
}

#[test]
fn a_sale_with_a_row_of_its_own_can_be_undone_once() {
    also_by(ClusterVersion::FIFTH, || {
        let mut shard = Shard::new(3000, 2);
        for id in 1..=MANY {
            shard.record_slip(slip(id, 7, 1, NINE_MS));
        }
        let left = shard.check(7, 1).remaining;
        let undone = shard.void(9001, 7, 1);
        assert_eq!((undone.refused, undone.remaining), (None, left + 1));
        assert_complete(&shard);
        assert!(shard.void(9001, 7, 1).repeated);
        let twice = shard.void(9002, 7, 1);
        assert_eq!(twice.refused, Some(VoidRefusal::AlreadyVoided));
        assert_eq!(shard.check(7, 1).remaining, left + 1);
        let again = shard.record_slip(slip(1, 7, 1, NINE_MS));
        assert_eq!(again.result, SlipResult::Duplicate);
        assert_eq!(shard.facts().totals.voids, 1);
        assert_complete(&shard);
    });
}

#[test]
fn rows_of_older_sales_are_deleted_after_twice_the_retention_time() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(1, 1);
    for id in 1..=MANY {
        shard.record_slip(slip(id, 7, 1, NINE_MS));
    }
    assert_eq!(older_rows(&shard), MANY - limits::SALES_KEPT_MAX as u64);
    shard.now_ms = NINE_MS + limits::RETENTION_MS;
    assert_eq!(shard.sales(7), []);
    assert_eq!(shard.sell(9001, 7, 1).denied, None);
    assert!(older_rows(&shard) > 0, "the clock may be wrong");
    shard.now_ms = NINE_MS + limits::DELETION_MS;
    for id in 9002..9002 + MANY {
        shard.sell(id, 7, 1);
    }
    assert_eq!(older_rows(&shard), 0);
    assert_eq!(shard.record(7).older, None);
    assert_eq!(shard.facts().totals.grants_retired, MANY);
    assert_complete(&shard);
}

/// The first slip of a day is deleted when another one of that day, which was uploaded later, has just got its row.
#[test]
fn slips_of_one_day_expire_one_after_the_other() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(3000, 5);
    shard.now_ms = NINE_MS + DAY_MS;
    shard.record_slip(slip(1, 7, 5, NINE_MS));
    shard.now_ms = NINE_MS + 3 * DAY_MS;
    shard.record_slip(slip(2, 7, 1, shard.now_ms));
    shard.record_slip(slip(3, 7, 1, NINE_MS));
    for id in 4..=limits::SALES_KEPT_MAX as u64 + 1 {
        shard.record_slip(slip(id, 7, 1, shard.now_ms));
    }
    let ids = |shard: &Shard| -> Vec<RequestId> {
        let sales = older_sales(shard).into_iter();
        sales.map(|sale| sale.request_id).collect()
    };
    assert_eq!(ids(&shard), [request(1)]);

    // The day ended long ago, but its first slip was uploaded on the next one.
    shard.now_ms = NINE_MS + limits::DELETION_MS + 16 * 3_600_000;
    assert_eq!(shard.sell(1001, 7, 1).denied, None);
    assert_eq!(ids(&shard), [request(1), request(2)]);
    assert_complete(&shard);
    shard.now_ms = NINE_MS + limits::DELETION_MS + DAY_MS;
    assert_eq!(shard.sell(1002, 7, 1).denied, None);
    assert_eq!(ids(&shard), [request(2), request(3)]);
    assert_complete(&shard);
}

#[test]
fn sales_that_were_undone_never_cause_a_denial() {
    also_by(ClusterVersion::FIFTH, || {
        let mut shard = Shard::new(1, 1);
        let mut ids = 1..;
        let mut next = || ids.next().unwrap();
        for site in 1..=150 {
            for _ in 0..limits::VOIDS_PER_DAY_MAX {
                let (sold, undone) = (next(), next());
                let outcomes =
                    shard.batch(vec![sale(sold, 7, 1, site), void(undone, 7, sold, site)]);
                assert_eq!(recorded(outcomes[0].clone()).verdict.denied, None);
                assert_eq!(voided(outcomes[1].clone()).refused, None);
            }
        }
        assert!(shard.record(7).sales.len() <= limits::SALES_KEPT_MAX);
        assert_eq!(shard.check(7, 1).denied, None);
        assert_eq!(shard.sell(next(), 7, 1).denied, None);
        let first = recorded(shard.apply(sale(1, 7, 1, 1)));
        assert!(first.repeated && first.undone_at_ms.is_some());
        assert_complete(&shard);
    });
}

#[test]
fn a_site_can_undo_a_few_sales_to_one_person_on_one_day() {
    let mut shard = Shard::new(2, 2);
    let most = limits::VOIDS_PER_DAY_MAX as u64;
    for id in 0..most {
        shard.sell(id, 7, 1);
        assert_eq!(shard.void(100 + id, 7, id).refused, None);
    }
    shard.sell(50, 7, 1);
    let refused = shard.void(200, 7, 50);
    assert_eq!(refused.refused, Some(VoidRefusal::TooManyToday));
    assert_eq!((refused.quantity, refused.remaining), (0, 1));

    // Neither the person, nor another site, nor another customer is affected.
    assert_eq!(shard.decide(sale(51, 7, 1, 2)).denied, None);
    assert_eq!(voided(shard.apply(void(201, 7, 51, 2))).refused, None);
    shard.sell(52, 8, 1);
    assert_eq!(shard.void(202, 8, 52).refused, None);
    assert_eq!(voided(shard.apply(correct(203, 7, 50))).refused, None);
    shard.now_ms += DAY_MS;
    shard.sell(53, 7, 1);
    assert_eq!(shard.void(204, 7, 53).refused, None);
    assert!(shard.void(200, 7, 50).repeated);
}

#[test]
fn older_sales_belong_to_the_shard_and_the_program_of_their_record() {
    let record = record_key(7);
    let key = keys::older_sale(&record, request(1));
    assert_eq!(StateKind::of(&key), Some(StateKind::OlderSale));
    assert_eq!(keys::request_of_own_row(&key), Some(request(1)));
    assert_eq!(keys::request_of_own_row(&record), None);
    let (first, end) = keys::older_sales(&record);
    assert!(first < key && key < end);
    let longer = keys::citizen(&citizen(7), &"mask2".parse().unwrap());
    let other = keys::older_sale(&longer, request(1));
    assert!(!(first..end).contains(&other));
    let position = citizen(7).position();
    for half in quorate_proto::ring::even_split(2) {
        let (first, end) = keys::data_range(half);
        assert_eq!((first..end).contains(&key), half.contains(position));
    }
}
