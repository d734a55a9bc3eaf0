//! Valid histories, and functions to find and change their records.

use std::collections::BTreeMap;

use quorate_check::{
    Check, check,
    facts::Shelf,
    generate::{Options, generate},
    history::{Call, History, Position, Purchase, Record, Reply, SlipReply, Verdict},
};
use quorate_proto::{ids::RequestId, outcome::SlipResult, sale::Window};

/// The limit of [`valid`].
pub(crate) const LIMIT: u32 = 10;

/// A calendar week in Seoul.
pub(crate) const WINDOW: Window = Window {
    start_ms: 1_583_679_600_000,
    end_ms: 1_584_284_400_000,
};
/// Inside that week.
pub(crate) const DECIDED_MS: i64 = 1_583_884_800_000;

pub(crate) fn request_id(number: usize) -> RequestId {
    RequestId::from_bytes((number as u128).to_be_bytes()).unwrap()
}

pub(crate) fn bought(request: usize, quantity: u32, voided: bool) -> Purchase {
    Purchase {
        request: request_id(request),
        quantity,
        voided,
    }
}

/// A valid history with this limit.
pub(crate) fn valid(seed: u64, calls: usize) -> History {
    generate(&Options::new(seed, calls))
}

/// The middle one of the matching records.
///
/// # Panics
/// There is none.
pub(crate) fn find(history: &History, fits: impl Fn(&Record) -> bool) -> usize {
    let fitting: Vec<usize> = (0..history.records.len())
        .filter(|&at| fits(&history.records[at]))
        .collect();
    fitting[fitting.len() / 2]
}

pub(crate) fn id_of(history: &History, record: usize) -> RequestId {
    history.records[record].call.request().unwrap()
}

pub(crate) fn position(history: &History, record: usize) -> Position {
    history.records[record].reply.position().unwrap()
}

pub(crate) fn verdict(record: &Record) -> Option<&Verdict> {
    match &record.reply {
        Reply::Verdict(verdict) => Some(verdict),
        _ => None,
    }
}

pub(crate) fn verdict_mut(record: &mut Record) -> &mut Verdict {
    match &mut record.reply {
        Reply::Verdict(verdict) => verdict,
        other => panic!("not a verdict: {other:?}"),
    }
}

pub(crate) fn slip_mut(record: &mut Record) -> &mut SlipReply {
    match &mut record.reply {
        Reply::HandedIn(reply) => reply,
        other => panic!("not the reply to a slip: {other:?}"),
    }
}

pub(crate) fn purchases_mut(record: &mut Record) -> Option<&mut Vec<Purchase>> {
    match &mut record.reply {
        Reply::Verdict(verdict) => Some(&mut verdict.purchases),
        Reply::Listed(list) => Some(&mut list.purchases),
        _ => None,
    }
}

pub(crate) fn is_fresh_grant(record: &Record) -> bool {
    matches!(record.call, Call::Sell { .. })
        && verdict(record).is_some_and(|verdict| verdict.granted() && !verdict.repeated)
}

pub(crate) fn is_check(record: &Record) -> bool {
    matches!(record.call, Call::Check { .. })
}

pub(crate) fn is_slip(record: &Record, outcome: SlipResult) -> bool {
    matches!(&record.reply, Reply::HandedIn(reply) if reply.outcome == outcome)
}

/// Removes a sale from every list.
pub(crate) fn hide(history: &mut History, lost: RequestId) {
    for record in &mut history.records {
        if let Some(shown) = purchases_mut(record) {
            shown.retain(|sale| sale.request != lost);
        }
    }
}

/// The correct stock of a cluster with a single site.
pub(crate) fn shelf(history: &History) -> Shelf {
    let mut sales: BTreeMap<RequestId, (u32, bool)> = BTreeMap::new();
    for record in &history.records {
        let recorded = match &record.reply {
            Reply::Verdict(verdict) => verdict.granted(),
            Reply::HandedIn(reply) => reply.recorded(),
            _ => false,
        };
        if let Call::Sell { request, quantity }
        | Call::Slip {
            request, quantity, ..
        } = record.call
            && recorded
        {
            sales.insert(request, (quantity, false));
        }
    }
    for record in &history.records {
        if let Call::Void { sale, .. } | Call::Correct { sale, .. } = record.call
            && matches!(&record.reply, Reply::Voided(reply) if reply.voided())
        {
            sales.get_mut(&sale).unwrap().1 = true;
        }
    }
    let units = |voided: bool| -> u64 {
        let counted = sales.values().filter(|sale| sale.1 || !voided);
        counted.map(|sale| u64::from(sale.0)).sum()
    };
    let (sold, voided) = (units(false), units(true));
    Shelf {
        site: "1".to_owned(),
        clients: (0..64).collect(),
        expected_received: 5_000,
        expected_adjusted: -20,
        received: 5_000,
        adjusted: -20,
        sold,
        voided,
        on_hand: 4_980 - sold as i64 + voided as i64,
        listed: sales
            .into_iter()
            .map(|(request, (quantity, voided))| Shelf::sale(request, quantity, voided))
            .collect(),
    }
}

/// Changes valid histories and expects this check to fail. `both`: the search that ignores positions must fail too.
///
/// # Panics
/// The check passes.
pub(crate) fn expect_violation(expected: Check, both: bool, change: impl Fn(&mut History)) {
    for seed in 0..5 {
        let mut history = valid(seed, 1_500);
        check(&history).assert_clean();
        change(&mut history);
        let report = check(&history);
        let found = report
            .violations
            .iter()
            .find(|found| found.check == expected);
        let found = found.unwrap_or_else(|| panic!("{expected:?}, seed {seed}: {report}"));
        let last = History::line_of(history.records.len() + history.facts.len());
        assert!(
            found.lines.iter().all(|line| (2..last).contains(line)),
            "{found}"
        );
        assert!(!found.why.is_empty());
        if both {
            assert!(report.failed(Check::Linearizable), "seed {seed}: {report}");
        }
    }
}
