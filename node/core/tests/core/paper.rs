//! Paper sales compared with a simple model. The slips of a few terminals are uploaded in any order and any number of
//! times, mixed with online sales, online attempts at the same sales, voids and corrections, and with pauses up to the
//! end of every retention time. Each slip is recorded exactly once; a week has left what its limit allows less the
//! sales that count; no later grant exceeds the limit.

use std::collections::{BTreeMap, BTreeSet};

use proptest::{
    collection::vec,
    prelude::{Just, Strategy, any, prop_oneof},
};

use crate::common::*;

const LIMIT: u32 = 4;
const SALE_MAX: u32 = 3;
const SLIPS: u64 = 6;
const CITIZENS: u64 = 2;
const MINUTE_MS: i64 = 60_000;
const AHEAD_MS: i64 = 15 * MINUTE_MS;
const RETENTION_MS: i64 = 35 * DAY_MS;

/// A sale on paper; its number is its request id.
#[derive(Clone, Copy, Debug)]
struct Paper {
    who: u64,
    site: u64,
    quantity: u32,
    sold_at_ms: i64,
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Upload {
        slip: u64,
    },
    /// Tries the sale of a slip online, before or after it was written on paper.
    TryOnline {
        slip: u64,
    },
    Sell {
        who: u64,
        site: u64,
        quantity: u32,
    },
    /// Undoes the sale with this index among all that were recorded.
    Void {
        sale: usize,
        site: u64,
        by_administrator: bool,
    },
    Wait {
        ms: i64,
    },
}

fn paper() -> impl Strategy<Value = Paper> {
    let sold_at_ms = prop_oneof![
        4 => (-8 * DAY_MS..=0).prop_map(|ms| NINE_MS + ms),
        1 => Just(NINE_MS + AHEAD_MS),
        1 => Just(MONDAY_MS),
        1 => Just(MONDAY_MS - 1),
        1 => (0..9 * DAY_MS).prop_map(|ms| NINE_MS + ms),
    ];
    (0..CITIZENS, 1..3u64, 1..=SALE_MAX, sold_at_ms).prop_map(
        |(who, site, quantity, sold_at_ms)| Paper {
            who,
            site,
            quantity,
            sold_at_ms,
        },
    )
}

fn action() -> impl Strategy<Value = Action> {
    let ms = prop_oneof![
        2 => 0..3i64,
        1 => Just(AHEAD_MS - 1),
        1 => 0..DAY_MS,
        1 => 0..9 * DAY_MS,
        1 => (-1..=1i64).prop_map(|ms| RETENTION_MS + ms),
    ];
    prop_oneof![
        8 => (0..SLIPS).prop_map(|slip| Action::Upload { slip }),
        1 => (0..SLIPS).prop_map(|slip| Action::TryOnline { slip }),
        3 => (0..CITIZENS, 1..3u64, 1..=SALE_MAX)
            .prop_map(|(who, site, quantity)| Action::Sell { who, site, quantity }),
        2 => (0..8usize, 1..3u64, any::<bool>())
            .prop_map(|(sale, site, by_administrator)| Action::Void { sale, site, by_administrator }),
        2 => ms.prop_map(|ms| Action::Wait { ms }),
    ]
}

#[derive(Clone, Copy, Debug)]
struct Sold {
    id: u64,
    paper: Paper,
    online: bool,
    /// As on the slip. The time in `paper` is that at which it counts.
    dated_ms: i64,
    recorded_ms: i64,
    voided: bool,
}

impl Sold {
    /// Before this instant a repeat could still be taken for a new sale.
    fn remembered_until(&self) -> i64 {
        self.recorded_ms.max(self.dated_ms) + RETENTION_MS
    }
}

/// Every sale that was made, in the order in which it was recorded.
struct Model {
    slips: Vec<Paper>,
    sold: Vec<Sold>,
    /// By request id: when it was denied.
    denied: BTreeMap<u64, i64>,
    next_id: u64,
}

impl Model {
    /// The sales that are remembered of one citizen: the oldest unexpired one, and all after it.
    fn remembered(&self, who: u64, now_ms: i64) -> impl Iterator<Item = &Sold> {
        let theirs = self.sold.iter().filter(move |sold| sold.paper.who == who);
        theirs.skip_while(move |sold| sold.remembered_until() <= now_ms)
    }

    fn known(&self, id: u64, who: u64, now_ms: i64) -> Option<&Sold> {
        self.remembered(who, now_ms).find(|sold| sold.id == id)
    }

    fn units(&self, who: u64, at_ms: i64, now_ms: i64) -> u32 {
        // Earlier versions count only the sales whose requests they remember.
        let counted = self.remembered(who, if is_latest() { 0 } else { now_ms });
        let live = counted.filter(|sold| !sold.voided);
        live.filter(|sold| week_of(sold.paper.sold_at_ms) == week_of(at_ms))
            .map(|sold| sold.paper.quantity)
            .sum()
    }

    fn remaining(&self, who: u64, at_ms: i64, now_ms: i64) -> u32 {
        LIMIT.saturating_sub(self.units(who, at_ms, now_ms))
    }

    fn add(&mut self, shard: &Shard, id: u64, paper: Paper, online: bool) {
        let sales = shard.sales(paper.who);
        let stored: Vec<_> = sales
            .iter()
            .filter(|sale| sale.request_id == request(id))
            .collect();
        assert_eq!(stored.len(), 1, "recorded once");
        self.denied.remove(&id);
        let sold_at_ms = match online {
            true => paper.sold_at_ms,
            false => paper.sold_at_ms.min(shard.now_ms),
        };
        assert_eq!(stored[0].sold_at_ms, sold_at_ms);
        self.sold.push(Sold {
            id,
            paper: Paper {
                sold_at_ms,
                ..paper
            },
            online,
            dated_ms: paper.sold_at_ms,
            recorded_ms: stored[0].recorded_at_ms,
            voided: false,
        });
    }
}

fn upload(model: &mut Model, shard: &mut Shard, id: u64) {
    let (paper, now_ms) = (model.slips[id as usize], shard.now_ms);
    let closed = paper.sold_at_ms < MONDAY_MS;
    let left = model.remaining(paper.who, paper.sold_at_ms.min(now_ms), now_ms);
    // Before the first rule there is no ration to exceed.
    let over_by = if closed {
        0
    } else {
        paper.quantity.saturating_sub(left)
    };
    let known = model.known(id, paper.who, now_ms).copied();
    let mut command = slip(id, paper.who, paper.quantity, paper.sold_at_ms);
    command.sale.site = site(paper.site);
    let outcome = shard.record_slip(command);
    let expected = if known.is_some() {
        SlipResult::Duplicate
    } else if paper.sold_at_ms <= now_ms - RETENTION_MS {
        SlipResult::Rejected(SlipRejection::TooOld)
    } else if paper.sold_at_ms > now_ms + AHEAD_MS {
        SlipResult::Rejected(SlipRejection::InTheFuture)
    } else if over_by > 0 {
        SlipResult::OverQuotaRecorded
    } else {
        SlipResult::Accepted
    };
    assert_eq!(outcome.result, expected);
    if matches!(
        expected,
        SlipResult::Accepted | SlipResult::OverQuotaRecorded
    ) {
        assert_eq!(outcome.over_by, over_by);
        let closed = closed.then_some(DenialReason::ProgramClosed);
        assert_eq!(outcome.irregularity, closed);
        model.add(shard, id, paper, false);
    }
    let remaining = model.remaining(paper.who, now_ms, now_ms);
    assert_eq!(outcome.remaining, remaining);
}

fn sell(model: &mut Model, shard: &mut Shard, id: u64, paper: Paper) {
    let now_ms = shard.now_ms;
    let Paper {
        who,
        site,
        quantity,
        ..
    } = paper;
    let known = model.known(id, who, now_ms).is_some();
    let denied_at = model.denied.get(&id).copied();
    let denied_before = denied_at.is_some_and(|at_ms| at_ms > now_ms - RETENTION_MS);
    let record = recorded(shard.apply(sale(id, who, quantity, site)));
    let verdict = record.verdict;
    assert_eq!(record.repeated, known || denied_before);
    if record.repeated {
        assert_eq!(verdict.denied.is_none(), known);
        return;
    }
    let at_ms = verdict.decided_at_ms;
    assert!((now_ms..now_ms + 100).contains(&at_ms));
    let left = model.remaining(who, at_ms, now_ms);
    let granted = quantity <= left;
    assert_eq!(verdict.denied.is_none(), granted, "{left} were left");
    assert_eq!(
        verdict.remaining,
        if granted { left - quantity } else { left }
    );
    if granted {
        let paper = Paper {
            sold_at_ms: at_ms,
            ..paper
        };
        model.add(shard, id, paper, true);
    } else {
        model.denied.insert(id, at_ms);
    }
}

fn undo(model: &mut Model, shard: &mut Shard, index: usize, at_site: u64, by_administrator: bool) {
    model.next_id += 1;
    let (id, now_ms) = (model.next_id, shard.now_ms);
    let Some(sold) = model.sold.get(index).copied() else {
        return;
    };
    let who = sold.paper.who;
    let body = if by_administrator {
        correct(id, who, sold.id)
    } else {
        void(id, who, sold.id, at_site)
    };
    let outcome = voided(shard.apply(body));
    let at_ms = outcome.decided_at_ms;
    assert!((now_ms..now_ms + 100).contains(&at_ms));
    let today = |other_ms| day_of(other_ms) == day_of(at_ms);
    let in_time = today(sold.paper.sold_at_ms) || (!sold.online && today(sold.recorded_ms));
    let refused = if model.known(sold.id, who, now_ms).is_none() {
        Some(VoidRefusal::SaleNotFound)
    } else if !by_administrator && sold.paper.site != at_site {
        Some(VoidRefusal::OtherSite)
    } else if sold.voided {
        Some(VoidRefusal::AlreadyVoided)
    } else if !by_administrator && !in_time {
        Some(VoidRefusal::TooLate)
    } else {
        None
    };
    assert_eq!(outcome.refused, refused);
    model.sold[index].voided |= refused.is_none();
    assert_eq!(outcome.remaining, model.remaining(who, at_ms, now_ms));
}

/// Compares everything that the shard stores with the model.
fn compare(model: &Model, shard: &Shard) {
    let now_ms = shard.now_ms;
    let sum = |wanted: &dyn Fn(&&Sold) -> bool| {
        let sold = model.sold.iter().filter(wanted);
        sold.fold((0, 0), |(sales, units), sold| {
            (sales + 1_u64, units + u64::from(sold.paper.quantity))
        })
    };
    let (totals, summary) = (shard.facts().totals, shard.summary());
    assert_eq!(sum(&|s| s.online), (totals.grants, totals.units_granted));
    assert_eq!(sum(&|s| !s.online), (totals.slips, totals.units_on_slips));
    assert_eq!(sum(&|s| s.voided), (totals.voids, totals.units_voided));
    let counted = summary.records.grants + totals.grants_retired;
    assert_eq!(counted, model.sold.len() as u64);
    assert_eq!(summary.records.records_over_limit, 0);
    for who in 0..CITIZENS {
        let check = shard.check(who, 1);
        let left = model.remaining(who, check.decided_at_ms, now_ms);
        assert_eq!(check.remaining, left);
        let remembered = model.remembered(who, now_ms);
        let remembered: BTreeSet<_> = remembered.map(|sold| request(sold.id)).collect();
        let listed: Vec<_> = shard.sales(who).iter().map(|s| s.request_id).collect();
        assert_eq!(listed.len(), remembered.len());
        assert_eq!(listed.into_iter().collect::<BTreeSet<_>>(), remembered);
    }
    // Every sale is reported to its site once.
    let mut reported = BTreeSet::new();
    for seq in 1..=shard.facts().outbox_rows {
        let row = shard.outbox_row(seq).unwrap();
        if row.kind == OutboxKind::Sold {
            assert!(reported.insert(row.request_id), "reported twice: {row:?}");
        }
    }
    assert_eq!(reported.len(), model.sold.len());
}

fn run(slips: &[Paper], actions: &[Action]) {
    let mut shard = Shard::new(LIMIT, SALE_MAX);
    let mut model = Model {
        slips: slips.to_vec(),
        sold: Vec::new(),
        denied: BTreeMap::new(),
        next_id: 1000,
    };
    for action in actions {
        match *action {
            Action::Upload { slip } => upload(&mut model, &mut shard, slip),
            Action::TryOnline { slip } => {
                let paper = model.slips[slip as usize];
                // After the retention time an id may name another sale. A quantity above the largest sale is an error.
                let expired = model.sold.iter().any(|sold| sold.id == slip)
                    && model.known(slip, paper.who, shard.now_ms).is_none();
                let written_later = paper.sold_at_ms > shard.now_ms;
                if !expired && !written_later && paper.quantity <= SALE_MAX {
                    sell(&mut model, &mut shard, slip, paper);
                }
            }
            Action::Sell {
                who,
                site,
                quantity,
            } => {
                model.next_id += 1;
                let paper = Paper {
                    who,
                    site,
                    quantity,
                    sold_at_ms: 0,
                };
                let id = model.next_id;
                sell(&mut model, &mut shard, id, paper);
            }
            Action::Void {
                sale,
                site,
                by_administrator,
            } => undo(&mut model, &mut shard, sale, site, by_administrator),
            Action::Wait { ms } => shard.now_ms += ms,
        }
        compare(&model, &shard);
    }
}

#[test]
fn every_slip_is_recorded_exactly_once() {
    also_by(ClusterVersion::FIRST, || {
        let case = (vec(paper(), SLIPS as usize), vec(action(), 1..40));
        run_random([(31, 1000), (32, 1000)], &case, |(slips, actions)| {
            run(slips, actions);
        });
    });
}
