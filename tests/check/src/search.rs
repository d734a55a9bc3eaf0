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
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
};

use crate::{
    limits,
    model::{Account, ration::Terms},
    operation::{Operation, Stamp},
};

/// The span of an operation: it comes before every operation that starts after `end`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Span {
    start: u64,
    end: u64,
    /// It may not have been executed.
    optional: bool,
}

/// Why a search has found no order.
#[derive(Debug)]
pub(crate) enum Failure {
    /// There is none. The dead end is the one after the most operations.
    NotFound(Box<DeadEnd>),
    /// Too many unknown outcomes, or too many dead ends.
    Inconclusive(&'static str),
}

/// An operation that could not come next.
#[derive(Clone, Debug)]
pub(crate) struct DeadEnd {
    /// Index of the operation.
    pub(crate) operation: usize,
    pub(crate) account: Account,
    pub(crate) why: Mismatch,
}

/// Why an operation cannot come next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mismatch {
    /// The model does not allow its answer.
    Answer,
    /// It is a sale with the stamp of a void that came before it.
    BeforeVoid,
    /// An operation with an earlier stamp is left.
    TooEarly,
}

/// Log index and ordinal of an operation; a read comes after every command of its entry.
fn place_of(operation: &Operation<'_>) -> Option<(u64, u64)> {
    let at = operation.place?;
    let ordinal = if operation.is_read() {
        u64::MAX
    } else {
        at.ordinal.into()
    };
    Some((at.index, ordinal))
}

/// Spans by log position. Indexes continue across splits and merges, which another check verifies.
pub(crate) fn along_the_log(operations: &[Operation<'_>]) -> Vec<Span> {
    let mut placed: Vec<((u64, u64), usize)> = operations
        .iter()
        .enumerate()
        .filter_map(|(at, operation)| Some((place_of(operation)?, at)))
        .collect();
    placed.sort_unstable();
    let mut spans: Vec<Span> = operations
        .iter()
        .map(|operation| {
            if operation.place.is_some() {
                return Span::default();
            }
            let ended = |&(_, at): &((u64, u64), usize)| {
                operations[at]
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
                    .position(|&(_, at)| answered_us < operations[at].start_us)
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
pub(crate) fn along_real_time(operations: &[Operation<'_>]) -> Vec<Span> {
    let span = |operation: &Operation<'_>| Span {
        start: operation.start_us,
        end: operation.answered_us.unwrap_or(u64::MAX),
        optional: operation.answered_us.is_none(),
    };
    operations.iter().map(span).collect()
}

/// Whether no operation in this order was answered before an earlier one was requested.
pub(crate) fn fits_real_time(operations: &[Operation<'_>], order: &[usize]) -> bool {
    let mut started_us = 0;
    order.iter().map(|at| &operations[*at]).all(|operation| {
        started_us = started_us.max(operation.start_us);
        operation
            .answered_us
            .is_none_or(|answered_us| started_us <= answered_us)
    })
}

/// Searches for an order, and returns the indexes of its operations. Those that one of the `logs` has decided must also keep their
/// order in it, and the order of these shards.
pub(crate) fn search(
    terms: &Terms<'_>,
    operations: &[Operation<'_>],
    spans: &[Span],
    logs: &[u32],
) -> Result<Vec<usize>, Failure> {
    let unknown = spans.iter().filter(|span| span.optional).count();
    if unknown > limits::UNKNOWN_MAX {
        return Err(Failure::Inconclusive("too many unknown outcomes"));
    }
    let by_time = operations
        .iter()
        .map(|operation| Some(operation.stamp?.at_ms));
    let by_log = operations.iter().map(|operation| {
        let shard = operation.place?.shard;
        Some((
            logs.iter().position(|log| *log == shard)?,
            place_of(operation)?,
        ))
    });
    Search {
        terms,
        operations,
        line: Line::new(spans),
        turns: [Turns::new(by_time), Turns::new(by_log)],
        account: Account::default(),
        last: None,
        required: spans.len() - unknown,
        placed: vec![false; spans.len()],
        taken: Vec::with_capacity(spans.len()),
        dead: HashSet::new(),
        furthest: None,
    }
    .run()
}

struct Search<'s> {
    terms: &'s Terms<'s>,
    operations: &'s [Operation<'s>],
    line: Line,
    /// By the time of decision, and by the log.
    turns: [Turns; 2],
    account: Account,
    /// The highest stamp that is placed.
    last: Option<Stamp>,
    /// Operations that must be placed and are not yet.
    required: usize,
    placed: Vec<bool>,
    taken: Vec<Step>,
    /// The states from which no order leads to the end; see [`Search::state`].
    dead: HashSet<[u64; 2]>,
    furthest: Option<(usize, DeadEnd)>,
}

/// A placed operation, with the account and the stamp before it.
struct Step {
    operation: usize,
    account: Account,
    last: Option<Stamp>,
}

impl Search<'_> {
    fn run(mut self) -> Result<Vec<usize>, Failure> {
        let mut cursor = self.place_reads();
        while self.required > 0 {
            match self.line.event(cursor) {
                // Every possible next operation was tried.
                Event::End(_) | Event::None => cursor = self.step_back()?,
                Event::Start(operation) => match self.place(operation) {
                    true => cursor = self.place_reads(),
                    false => cursor = self.line.after(cursor),
                },
            }
        }
        Ok(self.taken.iter().map(|step| step.operation).collect())
    }

    /// Places every read that may come next and matches, also if a command began before it. Returns where to continue.
    fn place_reads(&mut self) -> usize {
        let mut cursor = self.line.first();
        while let Event::Start(operation) = self.line.event(cursor) {
            cursor = if self.operations[operation].is_read() && self.place(operation) {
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
        let after = match self.account_after(operation) {
            Ok(after) => after,
            Err(why) => {
                self.note(operation, why);
                return false;
            }
        };
        let is_idle = self.line.is_optional(operation) && after == self.account;
        self.placed[operation] = true;
        if is_idle || (!self.dead.is_empty() && self.dead.contains(&self.state(&after))) {
            self.placed[operation] = false;
            return false;
        }
        self.taken.push(Step {
            operation,
            account: std::mem::replace(&mut self.account, after),
            last: self.last,
        });
        self.last = self.last.max(candidate.stamp);
        self.required -= usize::from(!self.line.is_optional(operation));
        self.line.lift(operation);
        self.turns
            .iter_mut()
            .for_each(|turns| turns.lift(operation));
        true
    }

    fn account_after(&self, operation: usize) -> Result<Account, Mismatch> {
        let candidate = &self.operations[operation];
        if !self.turns.iter().all(|turns| turns.may_come(operation)) {
            return Err(Mismatch::TooEarly);
        }
        let void_at_same_time = candidate.stamp.map(|own| Stamp { undid: true, ..own });
        if candidate.is_sale() && self.last.is_some() && self.last == void_at_same_time {
            return Err(Mismatch::BeforeVoid);
        }
        candidate
            .applied_to(&self.account, self.terms)
            .ok_or(Mismatch::Answer)
    }

    /// Reverts operations up to the last one with another choice. Returns where to continue.
    fn step_back(&mut self) -> Result<usize, Failure> {
        while let Some(Step {
            operation,
            account,
            last,
        }) = self.taken.pop()
        {
            if self.dead.len() >= limits::DEAD_ENDS_MAX {
                return Err(Failure::Inconclusive("too many orders to try"));
            }
            // If it has changed nothing, then taking it later cannot lead to other orders.
            let has_other_choice = !self.operations[operation].changes_nothing();
            if has_other_choice {
                self.dead.insert(self.state(&self.account));
            }
            self.line.put_back(operation);
            self.turns
                .iter_mut()
                .for_each(|turns| turns.put_back(operation));
            self.required += usize::from(!self.line.is_optional(operation));
            (self.account, self.last, self.placed[operation]) = (account, last, false);
            if has_other_choice {
                return Ok(self.line.after(self.line.start_of(operation)));
            }
        }
        Err(match self.furthest.take() {
            Some((_, dead_end)) => Failure::NotFound(Box::new(dead_end)),
            None => Failure::Inconclusive("no operation may come first"),
        })
    }

    /// A hash of the placed operations and the account, which can take many kilobytes. The last stamp follows from them. If two
    /// states had the same, an order could only be missed.
    fn state(&self, account: &Account) -> [u64; 2] {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        [0_u8, 1].map(|half| hasher.hash_one((half, &self.placed, account)))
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
}

/// Lets the operations that have a key come only in the order of their keys.
struct Turns {
    /// The rank of each operation's key.
    rank: Vec<Option<usize>>,
    /// For each rank: operations that are not placed.
    open: Vec<usize>,
    /// The lowest rank with such an operation.
    next: usize,
}

impl Turns {
    fn new<Key: Ord>(keys: impl Iterator<Item = Option<Key>> + Clone) -> Self {
        let mut sorted: Vec<Key> = keys.clone().flatten().collect();
        sorted.sort_unstable();
        sorted.dedup();
        let mut open = vec![0; sorted.len()];
        let rank = |key: Option<Key>| {
            let rank = sorted.binary_search(&key?).ok()?;
            open[rank] += 1;
            Some(rank)
        };
        Self {
            rank: keys.map(rank).collect(),
            open,
            next: 0,
        }
    }

    /// Whether no operation with a lower key is left.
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
