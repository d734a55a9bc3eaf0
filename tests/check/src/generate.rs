//! Generates valid histories from a seed: a correct cluster in memory, which decides with the model, and loses some answers.
//!
//! Benchmarks use them, and tests introduce violations. Their program has a single limit. They contain overlapping calls, unknown
//! outcomes that are resolved, repetitions, voids, corrections, slips (some of a sale that was tried online before), and windows that end.

use std::collections::{BTreeMap, HashMap};

use quorate_proto::ids::RequestId;
use quorate_workload::{Request, prng::Prng, request_id};

use crate::{
    history::{
        Answer, Call, Decimal, Enrolled, Fact, History, Order, Outcome, Record, Reply,
        program::{Period, Program, Rule},
    },
    model::{
        Account, Occasion,
        ration::{Run, Terms},
    },
};

/// Monday, 9 March 2020, 09:00 in Seoul.
const START_MS: i64 = 1_583_712_000_000;
/// Average calls for each holder.
const CALLS_PER_HOLDER: u64 = 20;
/// Holders that are hot at the same time.
const HOT_HOLDERS: u64 = 8;
const SHARDS: u64 = 4;

/// The options of a generated history.
#[derive(Clone, Debug)]
pub struct Options {
    /// The same seed makes the same history.
    pub seed: u64,
    /// Approximate number of records.
    pub calls: usize,
    /// The rules in force, in Seoul.
    pub rules: Vec<Rule>,
    /// The time from one call to the next, microseconds.
    pub clock_us: u64,
}

impl Options {
    /// Ten units a week; a thousand calls take an eighth of a second.
    #[must_use]
    pub fn new(seed: u64, calls: usize) -> Self {
        Self {
            seed,
            calls,
            rules: vec![Rule::single(0, 10, Period::WEEK)],
            clock_us: 125,
        }
    }
}

struct Generator<'t> {
    terms: Terms<'t>,
    prng: Prng,
    clock_us: u64,
    calls: u64,
    /// The index of the last entry of each shard.
    logs: [u64; SHARDS as usize],
    holders: BTreeMap<u64, Holder>,
    /// The requests without an answer, each with its time in Unix milliseconds.
    open: Vec<(Request, i64)>,
    records: Vec<Record>,
}

#[derive(Default)]
struct Holder {
    account: Account,
    /// The first answer to each sale and void.
    answers: HashMap<RequestId, Answer>,
    /// The last online sale whose client knows that it was granted.
    granted: Option<RequestId>,
    /// The time of the last decision, and the earliest time of the next sale. Unix milliseconds.
    last_ms: i64,
    sale_ms_min: i64,
}

/// Generates a valid history.
///
/// # Panics
/// The rules are invalid.
#[must_use]
pub fn generate(options: &Options) -> History {
    let mut history = History::new(Program::single(
        Some("Asia/Seoul"),
        "mask",
        options.rules.clone(),
    ));
    let run = &Run::new(&history).expect("the rules are valid");
    let mut generator = Generator {
        terms: Terms {
            program: &history.program,
            run,
            holder: None,
        },
        prng: Prng::new(options.seed),
        clock_us: options.clock_us,
        calls: 0,
        logs: Default::default(),
        holders: BTreeMap::new(),
        open: Vec::new(),
        records: Vec::with_capacity(options.calls),
    };
    while generator.records.len() + generator.open.len() + generator.holders.len() < options.calls {
        generator.step();
    }
    while let Some(open) = generator.open.pop() {
        generator.resolve(open);
    }
    // The last lists must start after every answer.
    generator.calls += 2;
    for holder in Vec::from_iter(generator.holders.keys().copied()) {
        generator.call(
            &Request {
                site: None,
                holder,
                call: Call::List,
            },
            false,
        );
        history.facts.push(Fact::Enrolled(enrolled(holder)));
    }
    history.records = generator.records;
    history
}

impl Generator<'_> {
    /// Makes one call, and sometimes repeats an earlier one.
    fn step(&mut self) {
        let request = self.any_request();
        let is_lost = request.call.request().is_some() && self.prng.one_in(8);
        self.call(&request, is_lost);
        if is_lost {
            self.open.push((request, self.now_ms()));
        }
        if self.prng.one_in(6) && !self.open.is_empty() {
            let open = self.open.swap_remove(self.prng.index(self.open.len()));
            self.resolve(open);
        }
    }

    /// Sends a request again. Some sales are uploaded as slips instead, as a terminal does when it stays offline.
    fn resolve(&mut self, (mut again, sold_ms): (Request, i64)) {
        if let Call::Sell { request, order } = again.call.clone()
            && self.prng.one_in(4)
        {
            again.call = Call::Slip {
                request,
                order,
                sold_ms,
            };
        }
        self.call(&again, false);
    }

    fn any_request(&mut self) -> Request {
        let holder = self.calls / CALLS_PER_HOLDER + self.prng.below(HOT_HOLDERS);
        let request = request_id(self.now_ms(), self.prng.u64());
        let order = Order::of("mask", Decimal::whole(1 << self.prng.below(4)));
        // A client voids only sales that it knows to be granted.
        let granted = self.holders.get(&holder).and_then(|known| known.granted);
        let call = match (self.prng.below(20), granted) {
            (0..4, _) | (6..8, None) => Call::Check(order),
            (4..6, _) => Call::List,
            (6..8, Some(sale)) => Call::Void { request, sale },
            (8..10, _) => Call::Slip {
                request,
                order,
                sold_ms: self.now_ms() - self.prng.below(100).cast_signed(),
            },
            _ => Call::Sell { request, order },
        };
        let is_correction = matches!(call, Call::Void { .. }) && self.prng.one_in(4);
        Request {
            site: (!is_correction).then_some(0),
            holder,
            call,
        }
    }

    /// Calls overlap: each starts shortly before the previous one ends.
    fn call(&mut self, request: &Request, is_lost: bool) {
        let start_us = self.calls * self.clock_us;
        self.calls += 1;
        let (now_ms, shard) = (self.now_ms(), (request.holder % SHARDS) as usize);
        let holder = self.holders.entry(request.holder).or_default();
        let terms = Terms {
            holder: Some(&enrolled(request.holder)),
            ..self.terms
        };
        let mut answer = holder.answer(request, &terms, now_ms);
        if matches!(request.call, Call::Sell { .. })
            && answer.decision.outcome == Outcome::Granted
            && !is_lost
        {
            holder.granted = request.call.request();
        }
        let index = &mut self.logs[shard];
        *index += u64::from(request.call.request().is_some());
        answer.position = Some((shard as u32 + 1, 1 + *index / 50, *index, 0).into());
        let reply = if is_lost {
            Reply::unknown("connection lost")
        } else {
            Reply::Answer(answer)
        };
        self.records
            .push(request.to_record(start_us, start_us + self.clock_us * 6 / 5, reply));
    }

    fn now_ms(&self) -> i64 {
        START_MS + (self.calls * self.clock_us / 1_000).cast_signed()
    }
}

impl Holder {
    /// Decides a request, or repeats its answer. The model itself knows a slip that is repeated.
    fn answer(
        &mut self,
        Request { site, call, .. }: &Request,
        terms: &Terms<'_>,
        now_ms: i64,
    ) -> Answer {
        let is_timed = !matches!(call, Call::Slip { .. } | Call::List);
        let id = call.request().filter(|_| is_timed);
        if let Some(first) = id.and_then(|id| self.answers.get(&id)) {
            return Answer {
                repeated: true,
                ..first.clone()
            };
        }
        let is_sale = matches!(call, Call::Sell { .. });
        let at_ms = now_ms
            .max(self.last_ms)
            .max(if is_sale { self.sale_ms_min } else { 0 });
        let now = Occasion {
            terms,
            site: *site,
            at_ms,
            decided_ms: (at_ms, at_ms),
            answered: None,
        };
        let decision = self.account.execute(call, now);
        self.last_ms = at_ms;
        if decision.outcome == Outcome::Voided {
            self.sale_ms_min = at_ms + 1;
        }
        let answer = Answer {
            decision,
            decided_ms: is_timed.then_some(at_ms),
            repeated: false,
            position: None,
        };
        self.answers.extend(id.map(|id| (id, answer.clone())));
        answer
    }
}

fn enrolled(holder: u64) -> Enrolled {
    Enrolled {
        holder,
        born: Some(1_940 + (holder % 80) as u16),
        ..Enrolled::default()
    }
}
