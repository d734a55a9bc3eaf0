//! The ledger compared with a simple model: random sales, voids and checks of one citizen. Time stands still, jumps
//! over the end of a week or the retention time, and sometimes runs backwards.

use std::collections::BTreeMap;

use proptest::{
    collection::vec,
    prelude::{Just, Strategy, prop_oneof},
};
use quorate_proto::{ids::RequestId, sale::Sale};

use crate::common::*;

const LIMIT: u32 = 5;
/// More than a week allows: such a sale is always denied.
const SALE_MAX: u32 = 6;
const WEEK_MS: i64 = 7 * DAY_MS;
const RETENTION_MS: i64 = 35 * DAY_MS;

#[derive(Clone, Copy, Debug)]
enum Action {
    Sell { id: u64, quantity: u32, site: u64 },
    Void { id: u64, sale: u64, site: u64 },
    Check { quantity: u32 },
}

#[derive(Clone, Copy, Debug)]
enum Pause {
    None,
    Ms(i64),
    /// To this many milliseconds after the next Monday 00:00 in Seoul.
    WeekEdge(i64),
    /// The clock of the next leader is behind.
    Back(i64),
}

#[derive(Clone, Copy, Debug)]
struct Sold {
    id: u64,
    quantity: u32,
    site: u64,
    at: i64,
    remembered_from: i64,
    voided_at: Option<i64>,
}

/// Every sale that was made, and the answer to every request.
#[derive(Debug, Default)]
struct Model {
    sales: Vec<Sold>,
    /// Request → since when it is remembered, content, answer.
    answers: BTreeMap<u64, (i64, String, Outcome)>,
    /// A request and a site → when that site undid it, although it was not granted.
    undone_early: BTreeMap<(u64, u64), i64>,
}

impl Model {
    fn week_sales(&self, at: i64) -> impl Iterator<Item = &Sold> {
        let sales = self.sales.iter().rev();
        sales.filter(move |sale| week_of(sale.at) == week_of(at) && sale.voided_at.is_none())
    }

    fn remaining(&self, at: i64) -> u32 {
        LIMIT - self.week_sales(at).map(|sale| sale.quantity).sum::<u32>()
    }

    fn answered(&self, id: u64, now: i64) -> Option<&(i64, String, Outcome)> {
        self.answers
            .get(&id)
            .filter(|(at, ..)| now - at < RETENTION_MS)
    }

    fn was_undone_early(&self, id: u64, site: u64, now: i64) -> bool {
        self.undone_early
            .get(&(id, site))
            .is_some_and(|at| now - at < RETENTION_MS)
    }

    /// The index of the sale, or why it cannot be undone.
    fn voidable(&self, sale: u64, site: u64, at: i64, now: i64) -> Result<usize, VoidRefusal> {
        let known = |s: &Sold| s.id == sale && now - s.remembered_from < RETENTION_MS;
        let index = self
            .sales
            .iter()
            .rposition(known)
            .ok_or(VoidRefusal::SaleNotFound)?;
        let sold = self.sales[index];
        if sold.site != site {
            Err(VoidRefusal::OtherSite)
        } else if sold.voided_at.is_some() {
            Err(VoidRefusal::AlreadyVoided)
        } else if day_of(sold.at) != day_of(at) {
            Err(VoidRefusal::TooLate)
        } else {
            Ok(index)
        }
    }
}

/// Mostly small quantities, so that several sales fit into a week.
fn quantity() -> impl Strategy<Value = u32> {
    prop_oneof![4 => 1..=3u32, 1 => 4..=SALE_MAX]
}

fn action() -> impl Strategy<Value = Action> {
    // Nine request ids: at most eight attempts to undo one sale, which is the number that is kept.
    prop_oneof![
        5 => (0..9u64, quantity(), 1..3u64)
            .prop_map(|(id, quantity, site)| Action::Sell { id, quantity, site }),
        3 => (0..9u64, 0..9u64, 1..3u64)
            .prop_map(|(id, sale, site)| Action::Void { id, sale, site }),
        1 => quantity().prop_map(|quantity| Action::Check { quantity }),
    ]
}

fn pause() -> impl Strategy<Value = Pause> {
    prop_oneof![
        3 => Just(Pause::None),
        1 => Just(Pause::Ms(1)),
        2 => (0..2 * DAY_MS).prop_map(Pause::Ms),
        2 => (-2..=1i64).prop_map(Pause::WeekEdge),
        1 => (-1..=1i64).prop_map(|ms| Pause::Ms(RETENTION_MS + ms)),
        1 => (4..7i64).prop_map(|weeks| Pause::Ms(weeks * WEEK_MS + DAY_MS)),
        1 => (1..DAY_MS).prop_map(Pause::Back),
    ]
}

/// Runs actions in batches and compares every answer with the model.
fn run(batches: &[(Pause, Vec<Action>)]) {
    let mut shard = Shard::new(LIMIT, SALE_MAX);
    let mut model = Model::default();
    for (pause, actions) in batches {
        let clock_ms = shard.facts().clock_ms;
        shard.now_ms = match pause {
            Pause::None => clock_ms,
            Pause::Ms(ms) => clock_ms + ms,
            Pause::WeekEdge(ms) => {
                (MONDAY_MS + (week_of(clock_ms) + 1) * WEEK_MS + ms).max(clock_ms)
            }
            Pause::Back(ms) => clock_ms - ms,
        };
        let now = shard.now_ms.max(clock_ms);
        let bodies = actions.iter().filter_map(|action| match *action {
            Action::Sell { id, quantity, site } => Some(sale(id, 1, quantity, site)),
            Action::Void { id, sale, site } => Some(void(id, 1, sale, site)),
            Action::Check { .. } => None,
        });
        let mut outcomes = shard.batch(bodies.collect()).into_iter();
        for action in actions {
            match *action {
                Action::Sell { id, quantity, site } => {
                    let outcome = outcomes.next().unwrap();
                    compare_sale(&mut model, outcome, id, quantity, site, now);
                }
                Action::Void { id, sale, site } => {
                    let outcome = outcomes.next().unwrap();
                    compare_void(&mut model, outcome, id, sale, site, now);
                }
                Action::Check { .. } => {}
            }
        }
        for action in actions {
            if let Action::Check { quantity } = action {
                compare_check(&model, &shard, *quantity, now);
            }
        }
    }
    compare_totals(&model, &shard);
}

/// Whether the request id is known. If it is, the outcome must be its first answer or a conflict.
fn is_repeat(model: &Model, outcome: &Outcome, id: u64, content: &str, now: i64) -> bool {
    let Some((_, earlier, answer)) = model.answered(id, now) else {
        return false;
    };
    if earlier != content {
        assert_eq!(error_kind(outcome), CommandErrorKind::RequestIdConflict);
        return true;
    }
    let repeat = match answer.clone() {
        Outcome::Record(mut record) => {
            record.repeated = true;
            // The latest version erases an expired sale when its request id is used again.
            let is_reused = |old: &Sale| {
                model
                    .sales
                    .iter()
                    .any(|it| request(it.id) == old.request_id && it.at > old.sold_at_ms)
            };
            record
                .verdict
                .sales
                .retain(|it| !(is_latest() && is_reused(it)));
            if record.verdict.denied.is_none() {
                let mut sales = model.sales.iter();
                record.undone_at_ms = sales
                    .rfind(|sale| sale.id == id)
                    .and_then(|it| it.voided_at);
            }
            Outcome::Record(record)
        }
        Outcome::Void(mut void) => {
            void.repeated = true;
            Outcome::Void(void)
        }
        other => other,
    };
    assert_eq!(*outcome, repeat);
    true
}

fn compare_sale(model: &mut Model, outcome: Outcome, id: u64, quantity: u32, site: u64, now: i64) {
    let content = format!("sale of {quantity} at {site}");
    if is_repeat(model, &outcome, id, &content, now) {
        return;
    }
    if model.was_undone_early(id, site, now) {
        return assert_eq!(error_kind(&outcome), CommandErrorKind::RequestIdConflict);
    }
    let record = recorded(outcome.clone());
    let (verdict, at) = (&record.verdict, near(record.verdict.decided_at_ms, now));
    let granted = quantity <= model.remaining(at);
    let mut remembered_from = at;
    if granted {
        remembered_from = near(verdict.sales[0].recorded_at_ms, now);
        // The voids of an expired sale with the same request id are erased with it.
        let is_of_old_sale =
            |content: &str| is_latest() && content.starts_with(&format!("void of {id} "));
        model
            .answers
            .retain(|_, (_, content, _)| !is_of_old_sale(content));
        model.sales.push(Sold {
            id,
            quantity,
            site,
            at,
            remembered_from,
            voided_at: None,
        });
    }
    let remaining = model.remaining(at);
    assert_eq!(
        (verdict.denied.is_none(), record.repeated),
        (granted, false)
    );
    assert_eq!((verdict.remaining, verdict.limit), (remaining, LIMIT));
    let week_end = MONDAY_MS + (week_of(at) + 1) * WEEK_MS;
    let must_wait = remaining == 0 || (!granted && quantity <= LIMIT);
    assert_eq!(verdict.next_eligible_ms, must_wait.then_some(week_end));
    assert_eq!(verdict.window.unwrap().end_ms, week_end);
    assert_eq!(listed(&verdict.sales), expected_list(model, at));
    model
        .answers
        .insert(id, (remembered_from, content, outcome));
}

fn compare_void(model: &mut Model, outcome: Outcome, id: u64, sale: u64, site: u64, now: i64) {
    let content = format!("void of {sale} at {site}");
    if is_repeat(model, &outcome, id, &content, now) {
        return;
    }
    let void = voided(outcome.clone());
    let at = near(void.decided_at_ms, now);
    let expected = model.voidable(sale, site, at, now);
    assert_eq!(void.refused, expected.err());
    let quantity = expected.map_or(0, |index| {
        model.sales[index].voided_at = Some(void.decided_at_ms);
        model.sales[index].quantity
    });
    assert_eq!(
        (void.quantity, void.remaining),
        (quantity, model.remaining(at))
    );
    if expected != Err(VoidRefusal::SaleNotFound) {
        model.answers.insert(id, (at, content, outcome));
    } else if is_latest() && !model.was_undone_early(sale, site, now) {
        let names_a_void = matches!(model.answered(sale, now), Some((.., Outcome::Void(_))));
        if !names_a_void {
            model.undone_early.insert((sale, site), at);
        }
    }
}

fn compare_check(model: &Model, shard: &Shard, quantity: u32, now: i64) {
    let verdict = shard.check(1, quantity);
    let at = near(verdict.decided_at_ms, now);
    assert_eq!(verdict.denied.is_none(), quantity <= model.remaining(at));
    assert_eq!(verdict.remaining, model.remaining(at));
    assert_eq!(listed(&verdict.sales), expected_list(model, at));
}

fn compare_totals(model: &Model, shard: &Shard) {
    let summary = shard.summary();
    let units = |sales: &mut dyn Iterator<Item = u32>| sales.map(u64::from).sum::<u64>();
    let (totals, records) = (&summary.totals, &summary.records);
    let voided = || model.sales.iter().filter(|sale| sale.voided_at.is_some());
    assert_eq!(totals.grants, model.sales.len() as u64);
    assert_eq!(
        totals.units_granted,
        units(&mut model.sales.iter().map(|sale| sale.quantity))
    );
    assert_eq!(totals.voids, voided().count() as u64);
    assert_eq!(
        totals.units_voided,
        units(&mut voided().map(|sale| sale.quantity))
    );
    assert_eq!(records.grants + totals.grants_retired, totals.grants);
    assert_eq!(records.units + totals.units_retired, totals.units_granted);
    assert_eq!(records.outbox_rows, totals.grants + totals.voids);
    assert_eq!(records.records_over_limit, 0);
}

/// Sales of a verdict: request id and units.
fn listed(sales: &[Sale]) -> Vec<(RequestId, u32)> {
    assert!(sales.iter().all(|sale| sale.voided_at_ms().is_none()));
    let sales = sales.iter();
    sales
        .map(|sale| (sale.request_id, sale.quantity()))
        .collect()
}

fn expected_list(model: &Model, at: i64) -> Vec<(RequestId, u32)> {
    let sales = model.week_sales(at);
    sales
        .map(|sale| (request(sale.id), sale.quantity))
        .collect()
}

/// The time of a decision: now, or a little later, because entries of one millisecond are stamped apart.
fn near(at: i64, now: i64) -> i64 {
    assert!((now..now + 100).contains(&at), "{at} is not {now}");
    at
}

#[test]
fn random_histories_agree_with_the_model() {
    also_by(ClusterVersion::FIRST, || {
        let history = vec((pause(), vec(action(), 1..6)), 1..20);
        run_random([(1, 1500), (2, 1500)], &history, |batches| run(batches));
    });
}
