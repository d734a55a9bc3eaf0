//! Searches for an order of one citizen's operations in which the model gives every answer: the algorithm of Wing and
//! Gong, with a set of known dead ends.
//!
//! Each operation has a span; an operation whose span ends before another's starts comes first. Two kinds of spans:
//! * [`along_the_log`]: an operation with a known log position is a point. If only a repeated answer is known, the span
//!   reaches from the last operation answered before it was sent to that repetition. An answer without a position
//!   reaches to the first operation that was sent after it.
//! * [`along_real_time`]: from the first call to the first answer; positions are ignored.
//!
//! The decision times of one citizen's commands never decrease, so commands are tried in the order of these times.
//! Without that, a thousand concurrent denials could be tried in any order.
//!
//! An operation without an answer has no end and may be left out. It is not taken where it would change nothing. A
//! matching read is taken at once: it changes nothing, so taking it later cannot lead to other orders.

use std::{
    collections::HashSet,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash},
};

use crate::{
    bits::Bits,
    case::{Mismatch, Stamp},
    history::Position,
    limits,
};

/// An operation of either model.
pub(crate) trait Searched {
    /// What all operations of a citizen share.
    type Case;
    type Account: Clone + Default + Eq + Hash;
    type Effect;

    fn timing(&self) -> Timing;

    /// Whether its answer shows that it has left the account as it was.
    fn changes_nothing(&self) -> bool {
        self.timing().is_read
    }

    /// Applies it after an operation with the stamp `last`, if the model allows its answer.
    fn apply(
        &self,
        case: &Self::Case,
        account: &mut Self::Account,
        last: Option<Stamp>,
    ) -> Result<Self::Effect, Mismatch>;

    /// `false` only if the operation that was applied last has left the account as it was.
    fn has_changed(_account: &Self::Account, _effect: &Self::Effect) -> bool {
        true
    }

    /// Reverts the operation that was applied last.
    fn undo(account: &mut Self::Account, effect: Self::Effect);
}

/// What is known of when an operation happened; see the fields of [`crate::case::Operation`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub(crate) start_us: u64,
    pub(crate) answered_us: Option<u64>,
    pub(crate) place: Option<Position>,
    pub(crate) before: Option<Position>,
    pub(crate) stamp: Option<Stamp>,
    pub(crate) is_read: bool,
}

/// The span of an operation: it comes before every operation that starts after `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    start: u64,
    end: u64,
    /// It may not have been executed.
    optional: bool,
}

/// The result of a search.
#[derive(Debug)]
pub(crate) enum Outcome<Account> {
    /// There is such an order.
    Found,
    /// There is none. The dead end is the one after the most operations.
    NotFound(Box<DeadEnd<Account>>),
    /// Too many unknown outcomes, or too many dead ends.
    Inconclusive(&'static str),
}

/// An operation that could not come next.
#[derive(Clone, Debug)]
pub(crate) struct DeadEnd<Account> {
    /// Index of the operation.
    pub(crate) operation: usize,
    pub(crate) account: Account,
    pub(crate) why: Mismatch,
}

/// Log index and ordinal of an operation; a read comes after every command of its entry.
fn place_of(operation: &Timing) -> Option<(u64, u64)> {
    let at = operation.place?;
    let ordinal = if operation.is_read {
        u64::MAX
    } else {
        at.ordinal.into()
    };
    Some((at.index, ordinal))
}

/// Spans by log position. Indexes continue across splits and merges, which another check verifies.
pub(crate) fn along_the_log(operations: &[impl Searched]) -> Vec<Span> {
    let mut placed: Vec<((u64, u64), usize)> = operations
        .iter()
        .enumerate()
        .filter_map(|(at, operation)| Some((place_of(&operation.timing())?, at)))
        .collect();
    placed.sort_unstable();
    let mut spans: Vec<Span> = operations
        .iter()
        .map(|operation| {
            let operation = operation.timing();
            if operation.place.is_some() {
                return Span::default();
            }
            let ended = |&(_, at): &((u64, u64), usize)| {
                operations[at]
                    .timing()
                    .answered_us
                    .is_some_and(|answered_us| answered_us < operation.start_us)
            };
            let first = placed.iter().rposition(ended).map_or(0, |last| last + 1);
            let before = operation.before.map(|at| (at.index, at.ordinal.into()));
            let until = before.map(|before| placed.partition_point(|(place, _)| *place < before));
            let until = until.or_else(|| {
                let answered_us = operation.answered_us?;
                placed
                    .iter()
                    .position(|&(_, at)| answered_us < operations[at].timing().start_us)
            });
            Span {
                start: 2 * first as u64,
                end: until.map_or(u64::MAX, |until| 2 * until.max(first) as u64),
                optional: operation.answered_us.is_none(),
            }
        })
        .collect();
    for (number, (_, at)) in placed.into_iter().enumerate() {
        let point = 2 * number as u64 + 1;
        spans[at] = Span {
            start: point,
            end: point,
            optional: false,
        };
    }
    spans
}

/// Spans on the clients' clock.
pub(crate) fn along_real_time(operations: &[impl Searched]) -> Vec<Span> {
    let span = |operation: Timing| Span {
        start: operation.start_us,
        end: operation.answered_us.unwrap_or(u64::MAX),
        optional: operation.answered_us.is_none(),
    };
    operations.iter().map(Searched::timing).map(span).collect()
}

impl Default for Span {
    fn default() -> Self {
        Self {
            start: 0,
            end: u64::MAX,
            optional: true,
        }
    }
}

/// Searches for an order.
pub(crate) fn search<O: Searched>(
    case: &O::Case,
    operations: &[O],
    spans: &[Span],
) -> Outcome<O::Account> {
    let unknown = spans.iter().filter(|span| span.optional).count();
    if unknown > limits::UNKNOWN_MAX {
        return Outcome::Inconclusive("too many unknown outcomes");
    }
    Search {
        case,
        operations,
        line: Line::new(spans),
        stamps: Stamps::new(operations),
        account: O::Account::default(),
        last: None,
        required: spans.len() - unknown,
        placed: Bits::default(),
        taken: Vec::with_capacity(spans.len()),
        dead: HashSet::new(),
        furthest: None,
    }
    .run()
}

struct Search<'s, O: Searched> {
    case: &'s O::Case,
    operations: &'s [O],
    line: Line,
    stamps: Stamps,
    account: O::Account,
    last: Option<Stamp>,
    /// Operations that must be placed and are not yet.
    required: usize,
    placed: Bits,
    taken: Vec<Step<O::Effect>>,
    /// The states from which no order leads to the end; see [`Search::state`].
    dead: HashSet<[u64; 2]>,
    furthest: Option<(usize, DeadEnd<O::Account>)>,
}

/// A placed operation, with what is needed to revert it.
struct Step<Effect> {
    operation: usize,
    effect: Effect,
    last: Option<Stamp>,
    /// It has changed nothing: no other choice needs to be tried.
    settled: bool,
}

impl<O: Searched> Search<'_, O> {
    fn run(mut self) -> Outcome<O::Account> {
        let mut cursor = self.place_reads();
        while self.required > 0 {
            match self.line.event(cursor) {
                // Every possible next operation was tried.
                Event::End(_) | Event::None => match self.step_back() {
                    Ok(Some(next)) => cursor = next,
                    Ok(None) => return self.not_found(),
                    Err(why) => return Outcome::Inconclusive(why),
                },
                Event::Start(operation) => match self.place(operation) {
                    true => cursor = self.place_reads(),
                    false => cursor = self.line.after(cursor),
                },
            }
        }
        Outcome::Found
    }

    /// Places every read that may come next and matches, also if a command began before it. Returns where to continue.
    fn place_reads(&mut self) -> usize {
        let mut cursor = self.line.first();
        while let Event::Start(operation) = self.line.event(cursor) {
            cursor = if self.operations[operation].timing().is_read && self.place(operation) {
                self.line.first()
            } else {
                self.line.after(cursor)
            };
        }
        self.line.first()
    }

    /// Places an operation next, unless the model disagrees or the result is a known dead end.
    fn place(&mut self, operation: usize) -> bool {
        let candidate = &self.operations[operation];
        if !self.stamps.may_come(operation) {
            self.note(operation, Mismatch::TooEarly);
            return false;
        }
        let effect = match candidate.apply(self.case, &mut self.account, self.last) {
            Ok(effect) => effect,
            Err(why) => {
                self.note(operation, why);
                return false;
            }
        };
        self.placed.insert(operation);
        let is_idle = self.line.is_optional(operation) && !O::has_changed(&self.account, &effect);
        if is_idle || (!self.dead.is_empty() && self.dead.contains(&self.state())) {
            O::undo(&mut self.account, effect);
            self.placed.remove(operation);
            return false;
        }
        let timing = candidate.timing();
        self.taken.push(Step {
            operation,
            effect,
            last: self.last,
            settled: candidate.changes_nothing(),
        });
        self.last = later(self.last, timing.stamp);
        self.required -= usize::from(!self.line.is_optional(operation));
        self.line.lift(operation);
        self.stamps.lift(operation);
        true
    }

    /// Reverts operations up to the last one with another choice. Returns where to continue; `None`: no choice is left.
    fn step_back(&mut self) -> Result<Option<usize>, &'static str> {
        while let Some(step) = self.taken.pop() {
            if self.dead.len() >= limits::DEAD_ENDS_MAX {
                return Err("too many orders to try");
            }
            if !step.settled {
                self.dead.insert(self.state());
            }
            self.line.put_back(step.operation);
            self.stamps.put_back(step.operation);
            self.required += usize::from(!self.line.is_optional(step.operation));
            O::undo(&mut self.account, step.effect);
            self.placed.remove(step.operation);
            self.last = step.last;
            if !step.settled {
                let start = self.line.start_of(step.operation);
                return Ok(Some(self.line.after(start)));
            }
        }
        Ok(None)
    }

    /// A hash of the placed operations and the account, which can take many kilobytes. The last stamp follows from them. If two
    /// states had the same, an order could only be missed.
    fn state(&self) -> [u64; 2] {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        [0_u8, 1].map(|half| hasher.hash_one((half, &self.placed, &self.account)))
    }

    fn note(&mut self, operation: usize, why: Mismatch) {
        let depth = self.taken.len();
        if self.furthest.as_ref().is_none_or(|(best, _)| depth > *best) {
            let dead_end = DeadEnd {
                operation,
                account: self.account.clone(),
                why,
            };
            self.furthest = Some((depth, dead_end));
        }
    }

    fn not_found(self) -> Outcome<O::Account> {
        match self.furthest {
            Some((_, dead_end)) => Outcome::NotFound(Box::new(dead_end)),
            // No operation was tried, because none can be the first.
            None => Outcome::Inconclusive("no operation may come first"),
        }
    }
}

/// The later stamp. At the same time, a void is remembered: a sale after it needs a later time.
fn later(last: Option<Stamp>, own: Option<Stamp>) -> Option<Stamp> {
    match (last, own) {
        (Some(last), Some(own)) if last.at_ms == own.at_ms => Some(Stamp {
            undid: last.undid || own.undid,
            ..own
        }),
        (last, own) => last.max(own),
    }
}

/// The stamps of operations that are not placed.
struct Stamps {
    /// The rank of each operation's stamp.
    rank: Vec<Option<usize>>,
    /// For each rank: operations that are not placed.
    open: Vec<usize>,
    /// The lowest rank with such an operation.
    next: usize,
}

impl Stamps {
    fn new(operations: &[impl Searched]) -> Self {
        let stamps = operations.iter().filter_map(|it| it.timing().stamp);
        let mut times: Vec<i64> = stamps.map(|stamp| stamp.at_ms).collect();
        times.sort_unstable();
        times.dedup();
        let mut open = vec![0; times.len()];
        let rank = |operation: Timing| {
            let rank = times.binary_search(&operation.stamp?.at_ms).ok()?;
            open[rank] += 1;
            Some(rank)
        };
        Self {
            rank: operations.iter().map(Searched::timing).map(rank).collect(),
            open,
            next: 0,
        }
    }

    /// Whether no operation with an earlier stamp is left.
    fn may_come(&self, operation: usize) -> bool {
        self.rank[operation].is_none_or(|rank| rank <= self.next)
    }

    fn lift(&mut self, operation: usize) {
        if let Some(rank) = self.rank[operation] {
            self.open[rank] -= 1;
            while self.open.get(self.next) == Some(&0) {
                self.next += 1;
            }
        }
    }

    fn put_back(&mut self, operation: usize) {
        if let Some(rank) = self.rank[operation] {
            self.open[rank] += 1;
            self.next = self.next.min(rank);
        }
    }
}

/// Starts and ends of all operations that are not placed, as an ordered linked list.
struct Line {
    events: Vec<Event>,
    /// The start and end event of each operation.
    of: Vec<(usize, Option<usize>)>,
    /// The events before and after each event; the last entry is the head of the list.
    before: Vec<usize>,
    after: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Start(usize),
    End(usize),
    None,
}

impl Line {
    fn new(spans: &[Span]) -> Self {
        let mut sorted: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * spans.len());
        for (operation, span) in spans.iter().enumerate() {
            // At the same time starts come first: such operations are concurrent.
            sorted.push((span.start, false, operation));
            if !span.optional {
                sorted.push((span.end, true, operation));
            }
        }
        sorted.sort_unstable();
        let mut of = vec![(0, None); spans.len()];
        let events = sorted.into_iter().enumerate();
        let mut events: Vec<Event> = events
            .map(|(at, (_, is_end, operation))| {
                if is_end {
                    of[operation].1 = Some(at);
                    Event::End(operation)
                } else {
                    of[operation].0 = at;
                    Event::Start(operation)
                }
            })
            .collect();
        events.push(Event::None);
        let count = events.len();
        Self {
            events,
            of,
            before: (0..count).map(|at| (at + count - 1) % count).collect(),
            after: (0..count).map(|at| (at + 1) % count).collect(),
        }
    }

    fn first(&self) -> usize {
        self.after(self.events.len() - 1)
    }

    fn after(&self, at: usize) -> usize {
        self.after[at]
    }

    fn event(&self, at: usize) -> Event {
        self.events[at]
    }

    fn start_of(&self, operation: usize) -> usize {
        self.of[operation].0
    }

    fn is_optional(&self, operation: usize) -> bool {
        self.of[operation].1.is_none()
    }

    /// Removes an operation.
    fn lift(&mut self, operation: usize) {
        let (start, end) = self.of[operation];
        self.unlink(start);
        if let Some(end) = end {
            self.unlink(end);
        }
    }

    /// Restores the operation that was removed last.
    fn put_back(&mut self, operation: usize) {
        let (start, end) = self.of[operation];
        if let Some(end) = end {
            self.link(end);
        }
        self.link(start);
    }

    fn unlink(&mut self, at: usize) {
        let (before, after) = (self.before[at], self.after[at]);
        self.after[before] = after;
        self.before[after] = before;
    }

    fn link(&mut self, at: usize) {
        let (before, after) = (self.before[at], self.after[at]);
        self.after[before] = at;
        self.before[after] = at;
    }
}
