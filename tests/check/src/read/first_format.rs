//! Converts a history of format 1, which `quorate load` wrote up to release 1.2.0 under a program with a single limit.
//!
//! Each record and each fact keeps its line. The format names clients and no sites, and its lists do not say which sales are slips.

use std::collections::{HashMap, HashSet};

use jiff::civil::Date;
use quorate_proto::ids::RequestId;
use serde::{Deserialize, de::IgnoredAny};

use crate::history::{
    self as current, Answer, AsText, Decimal, Decision, Enrolled, History, Listed, Order, Outcome,
    Position, Replica, Stock, Supply, Totals, Window,
    answers::{SLIP_REJECTION, named, verdict_of_units, void_of_units},
    program::{self, BirthYearLimit, Limit, Most, Period, Program},
};

const PRODUCT: &str = "units";

/// The denials that a rule can give unless it lists fewer.
const UNMODELLED: [Outcome; 6] = [
    Outcome::NotYourDay,
    Outcome::SiteTypeNotAllowed,
    Outcome::ProxyNotAllowed,
    Outcome::QuantityTooLarge,
    Outcome::SiteSuspended,
    Outcome::IdSchemeNotAccepted,
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Header {
    #[serde(rename = "history")]
    _format: IgnoredAny,
    time_zone: Option<String>,
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    from_ms: Option<i64>,
    limit: u32,
    window: WindowKind,
    #[serde(default)]
    birth_year_limits: Vec<BirthYearLimit>,
    #[serde(default)]
    single_visit: bool,
    #[serde(default)]
    closed: bool,
    may_deny: Option<Vec<Outcome>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum WindowKind {
    AsAnswered,
    CalendarWeek,
    RollingDays(u8),
    FixedDates(Date, Date),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Record {
    client: u32,
    start_us: u64,
    end_us: u64,
    citizen: u64,
    call: Call,
    reply: Reply,
}

#[derive(Clone, Copy, Deserialize)]
struct Id(#[serde(with = "AsText")] RequestId);

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Call {
    Check {
        quantity: u32,
    },
    Sell {
        request: Id,
        quantity: u32,
    },
    Void {
        request: Id,
        sale: Id,
    },
    Correct {
        request: Id,
        sale: Id,
    },
    Slip {
        request: Id,
        quantity: u32,
        sold_ms: i64,
    },
    List,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Reply {
    Verdict {
        denied: Option<Outcome>,
        remaining: u32,
        limit: u32,
        window_ms: Option<(i64, i64)>,
        decided_ms: i64,
        purchases: Vec<Purchase>,
        #[serde(default)]
        repeated: bool,
        position: Position,
    },
    Voided {
        refused: Option<Outcome>,
        quantity: u32,
        remaining: u32,
        decided_ms: i64,
        #[serde(default)]
        repeated: bool,
        position: Position,
    },
    HandedIn {
        outcome: String,
        over_by: u32,
        remaining: u32,
        position: Position,
    },
    Listed {
        purchases: Vec<Purchase>,
        position: Position,
    },
    NotDone {
        cause: String,
    },
    Unknown {
        cause: String,
    },
}

/// The request, the units, and whether it was undone.
#[derive(Deserialize)]
pub(super) struct Purchase(Id, u32, #[serde(default)] bool);

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Fact {
    Born {
        citizen: u64,
        year: u16,
    },
    Shelf {
        #[serde(rename = "site")]
        _code: IgnoredAny,
        clients: Vec<u32>,
        expected_received: u64,
        expected_adjusted: i64,
        received: u64,
        adjusted: i64,
        sold: u32,
        voided: u32,
        on_hand: i64,
        listed: Vec<Purchase>,
    },
    Totals(Totals),
    Replica(Replica),
    PepperReplaced {},
    KnownBefore {
        citizen: u64,
    },
}

pub(super) fn convert(header: Header, records: Vec<Record>, facts: Vec<Fact>) -> History {
    // A site is numbered by its shelf's place among the facts, from 1. All other clients share site 0.
    let mut sites = HashMap::new();
    let facts = (1..)
        .zip(facts)
        .map(|(site, fact)| convert_fact(fact, site, &mut sites));
    let facts = facts.chain([current::Fact::Unflagged {}]).collect();
    let records = records.into_iter().map(|record| current::Record {
        site: (!matches!(record.call, Call::Correct { .. }))
            .then(|| sites.get(&record.client).copied().unwrap_or(0)),
        start_us: record.start_us,
        end_us: record.end_us,
        holder: record.citizen,
        call: convert_call(record.call),
        reply: convert_reply(record.call, record.reply),
    });
    let mut records: Vec<_> = records.collect();
    infer_slips_and_other_sites(&mut records);
    let rules = header.rules.into_iter().map(convert_rule).collect();
    History {
        program: Program::single(header.time_zone.as_deref(), PRODUCT, rules),
        records,
        facts,
    }
}

fn convert_rule(rule: Rule) -> program::Rule {
    let per = match rule.window {
        WindowKind::AsAnswered => Period::AsAnswered,
        WindowKind::CalendarWeek => Period::WEEK,
        WindowKind::RollingDays(days) => Period::RollingDays(days.into()),
        WindowKind::FixedDates(first, last) => Period::Dates(first, last),
    };
    let may_deny = |denial: &Outcome| {
        rule.may_deny
            .as_ref()
            .is_none_or(|listed| listed.contains(denial))
    };
    let mut converted = program::Rule {
        may_deny: UNMODELLED.into_iter().filter(may_deny).collect(),
        birth_year_limits: rule.birth_year_limits,
        ..program::Rule::single(rule.from_ms.unwrap_or(i64::MIN), rule.limit, per)
    };
    converted
        .allow
        .extend(rule.single_visit.then(|| Limit::new(Most::Sales(1), per)));
    converted.allow.retain(|_| !rule.closed);
    converted
}

fn convert_call(call: Call) -> current::Call {
    match call {
        Call::Check { quantity } => current::Call::Check(order(quantity)),
        Call::Sell { request, quantity } => current::Call::Sell {
            request: request.0,
            order: order(quantity),
        },
        Call::Void { request, sale } | Call::Correct { request, sale } => current::Call::Void {
            request: request.0,
            sale: sale.0,
        },
        Call::Slip {
            request,
            quantity,
            sold_ms,
        } => current::Call::Slip {
            request: request.0,
            order: order(quantity),
            sold_ms,
        },
        Call::List => current::Call::List,
    }
}

fn convert_reply(call: Call, reply: Reply) -> current::Reply {
    let (decision, decided_ms, repeated, position) = match reply {
        Reply::NotDone { cause } => return current::Reply::NotDone { cause },
        Reply::Unknown { cause } => return current::Reply::Unknown { cause },
        Reply::Verdict {
            denied,
            remaining,
            limit,
            window_ms,
            decided_ms,
            purchases,
            repeated,
            position,
        } => {
            // An answer without a position fails `fitting-reply`.
            let (Call::Check { quantity } | Call::Sell { quantity, .. }) = call else {
                return current::answers::only(Outcome::Done);
            };
            let window = Window {
                limit: Decimal::whole(limit),
                span_ms: window_ms,
                sales: listed(&purchases),
            };
            let outcome = denied.unwrap_or(Outcome::Granted);
            (
                verdict_of_units(outcome, &order(quantity), remaining, window),
                Some(decided_ms),
                repeated,
                position,
            )
        }
        Reply::Voided {
            refused,
            quantity,
            remaining,
            decided_ms,
            repeated,
            position,
        } => {
            let outcome = refused.unwrap_or(Outcome::Voided);
            (
                void_of_units(outcome, PRODUCT, quantity, remaining),
                Some(decided_ms),
                repeated,
                position,
            )
        }
        Reply::HandedIn {
            outcome: name,
            over_by,
            remaining,
            position,
        } => {
            let Some(
                outcome @ (Outcome::Accepted | Outcome::OverQuotaRecorded | Outcome::Duplicate),
            ) = named(&format!("SLIP_OUTCOME_{name}"))
            else {
                return current::Reply::not_done(format!("{SLIP_REJECTION}{name}"));
            };
            let (over_by, remaining) = (Decimal::whole(over_by), Some(Decimal::whole(remaining)));
            (
                Decision {
                    over_by,
                    remaining,
                    ..outcome.into()
                },
                None,
                false,
                position,
            )
        }
        Reply::Listed {
            purchases,
            position,
        } => {
            let purchases = listed(&purchases)
                .into_iter()
                .map(|sale| current::Purchase {
                    request: sale.request,
                    lines: vec![(PRODUCT.to_owned(), sale.quantity, sale.quantity)],
                    over_by: Decimal::ZERO,
                    paper: false,
                    voided: sale.voided,
                });
            (
                Decision {
                    purchases: purchases.collect(),
                    ..Outcome::Done.into()
                },
                None,
                false,
                position,
            )
        }
    };
    current::Reply::Answer(Answer {
        decision,
        decided_ms,
        repeated,
        position: Some(position),
    })
}

fn convert_fact(fact: Fact, site: u64, sites: &mut HashMap<u32, u64>) -> current::Fact {
    match fact {
        Fact::Born { citizen, year } => current::Fact::Enrolled(Enrolled {
            holder: citizen,
            born: Some(year),
            ..Enrolled::default()
        }),
        Fact::Shelf {
            clients,
            expected_received,
            expected_adjusted,
            received,
            adjusted,
            sold,
            voided,
            on_hand,
            listed: sales,
            ..
        } => {
            sites.extend(clients.into_iter().map(|client| (client, site)));
            current::Fact::Stock(Stock {
                site,
                product: PRODUCT.to_owned(),
                sold: Decimal::whole(sold),
                voided: Decimal::whole(voided),
                supply: Some(Supply {
                    expected_received,
                    expected_adjusted,
                    received,
                    adjusted,
                    on_hand,
                }),
                listed_from_ms: i64::MIN,
                listed: listed(&sales),
            })
        }
        Fact::Totals(totals) => current::Fact::Totals(totals),
        Fact::Replica(replica) => current::Fact::Replica(replica),
        Fact::PepperReplaced {} => current::Fact::PepperReplaced {},
        Fact::KnownBefore { citizen } => current::Fact::KnownBefore { holder: citizen },
    }
}

/// Marks the listed sales that a slip has recorded, and moves a void that was refused as that of another site to one.
fn infer_slips_and_other_sites(records: &mut [current::Record]) {
    let (mut slips, mut online, mut foreign) = (HashMap::new(), HashSet::new(), HashSet::new());
    for record in &*records {
        let (request, decision) = (
            record.call.request(),
            record.reply.answer().map(|answer| &answer.decision),
        );
        let is_slip = matches!(record.call, current::Call::Slip { .. });
        match decision.map(|decision| (decision.outcome, decision.over_by)) {
            Some((Outcome::Accepted | Outcome::OverQuotaRecorded, over_by)) => {
                _ = slips.insert(request, over_by)
            }
            None if is_slip && record.reply.is_unknown() => _ = slips.entry(request).or_default(),
            Some((Outcome::Granted, _)) => _ = online.insert(request),
            Some((Outcome::OtherSite, _)) => _ = foreign.insert(request),
            _ => {}
        }
    }
    slips.retain(|request, _| !online.contains(request));
    for record in records {
        if foreign.contains(&record.call.request()) {
            record.site = record.site.and(Some(u64::MAX));
        }
        let current::Reply::Answer(answer) = &mut record.reply else {
            continue;
        };
        for purchase in &mut answer.decision.purchases {
            let over_by = slips.get(&Some(purchase.request)).copied();
            (purchase.paper, purchase.over_by) = (over_by.is_some(), over_by.unwrap_or_default());
        }
    }
}

fn order(units: u32) -> Order {
    Order::of(PRODUCT, Decimal::whole(units))
}

fn listed(purchases: &[Purchase]) -> Vec<Listed> {
    purchases
        .iter()
        .map(|&Purchase(request, units, voided)| Listed::whole(request.0, units, voided))
        .collect()
}
