//! Which call gets a permit. Pure.
//!
//! **A call that finds no free permit waits if its caller is below its fair share, and is rejected otherwise.** The permits are shared
//! among the classes that have calls, those of a class among its sites or networks, and theirs among their terminals. Being below
//! one of these three shares is enough. A class uses the permits that it holds for calls at least as urgent, but no more than its part of
//! the recent calls: its calls pile up whenever the nodes are slow for a moment.
//!
//! A free permit goes to the waiting class that uses the least for its weight. There it goes to the most urgent call, and then to the
//! site and the terminal that had the fewest calls when it arrived.
//!
//! Invariants: no permit is given beyond the limit; no call gets one while an earlier call waits, except through the queue.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use quorate_link::{ConcurrencyLimit, Started};

use super::caller::{Caller, Class, Group, Kind, Source};
use crate::limits;

/// The permits, and the calls that wait for one. `T` wakes such a call.
pub(super) struct Policy<T> {
    pub(super) limit: ConcurrencyLimit,
    classes: BTreeMap<Class, ClassCalls<T>>,
    arrivals: u64,
}

/// What becomes of a call that arrives.
pub(super) enum Decision {
    Start(Started),
    Wait(Turn),
    Reject,
}

/// The order of the waiting calls of a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Turn {
    kind: Kind,
    calls_of_group: u32,
    calls_of_source: u32,
    arrival: u64,
}

/// The calls of one class that hold a permit or wait.
pub(super) struct ClassCalls<T> {
    permits: BTreeMap<Kind, u32>,
    queue: BTreeMap<Turn, T>,
    /// No count in these two is 0.
    groups: HashMap<Group, GroupCalls>,
    sources: HashMap<Source, u32>,
    /// See [`limits::RECENT_CALLS_PER_PERMIT`].
    recent: u32,
    /// Since this process started.
    pub(super) served_total: u64,
}

#[derive(Clone, Copy, Default)]
struct GroupCalls {
    calls: u32,
    sources: u32,
}

impl<T> Policy<T> {
    pub(super) fn new() -> Self {
        Self {
            limit: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            classes: BTreeMap::new(),
            arrivals: 0,
        }
    }

    /// Decides on a call. `waiter` is called if it waits.
    pub(super) fn arrive(
        &mut self,
        caller: Caller,
        now: Duration,
        waiter: impl FnOnce() -> T,
    ) -> Decision {
        let has_waiters = self.classes.values().any(|it| it.waiting() > 0);
        let free = if has_waiters {
            None
        } else {
            self.limit.start(now)
        };
        self.classes
            .entry(caller.class)
            .or_insert_with(ClassCalls::new);
        if free.is_none() && !self.is_below_share(caller) {
            return Decision::Reject;
        }
        let (calls_of_group, calls_of_source) = self.class(caller.class).add(caller.source);
        if let Some(started) = free {
            self.grant(caller.class, caller.kind);
            return Decision::Start(started);
        }
        self.arrivals += 1;
        let turn = Turn {
            kind: caller.kind,
            calls_of_group,
            calls_of_source,
            arrival: self.arrivals,
        };
        self.class(caller.class).queue.insert(turn, waiter());
        Decision::Wait(turn)
    }

    /// Gives a free permit to the call whose turn it is. `None`: no permit is free, or no call waits.
    pub(super) fn next(&mut self, now: Duration) -> Option<(T, Started)> {
        let waiting = self.classes.iter().filter(|(_, calls)| calls.waiting() > 0);
        let (&class, _) =
            waiting.min_by_key(|(class, calls)| self.used(calls, Kind::Slip) / class.weight())?;
        let started = self.limit.start(now)?;
        let (turn, waiter) = self.class(class).queue.pop_first()?;
        self.grant(class, turn.kind);
        Some((waiter, started))
    }

    /// Removes a call that no longer waits, unless it has got a permit.
    pub(super) fn give_up(&mut self, caller: Caller, turn: Turn) {
        let class = self.class(caller.class);
        if class.queue.remove(&turn).is_some() {
            class.remove(caller.source);
        }
    }

    /// Takes a permit back. Only answered calls show how long calls take: anybody can make one fail slowly.
    pub(super) fn end(
        &mut self,
        caller: Caller,
        started: Started,
        is_answered: bool,
        now: Duration,
    ) {
        if is_answered {
            self.limit.finish(started, now);
        } else {
            self.limit.abandon(started, now);
        }
        let class = self.class(caller.class);
        *class.permits.entry(caller.kind).or_default() -= 1;
        class.remove(caller.source);
    }

    /// The permits to which a class is entitled beside the others that have calls.
    pub(super) fn share(&self, class: Class) -> u32 {
        let others = self
            .classes
            .iter()
            .filter(|(other, calls)| **other != class && !calls.groups.is_empty());
        let others: u32 = others.map(|(other, _)| other.weight()).sum();
        self.limit.places() * class.weight() / (class.weight() + others)
    }

    /// Every class that has ever called.
    pub(super) fn classes(&self) -> &BTreeMap<Class, ClassCalls<T>> {
        &self.classes
    }

    /// Whether one more call is within the fair share of the caller's class, site or terminal.
    fn is_below_share(&self, caller: Caller) -> bool {
        let (class, share) = (&self.classes[&caller.class], self.share(caller.class));
        let group = class.groups.get(&caller.source.group());
        let group = group.copied().unwrap_or_default();
        let own = class.sources.get(&caller.source).copied().unwrap_or(0);
        let group_share = share / (class.groups.len() as u32 + u32::from(group.calls == 0));
        let own_share = group_share / (group.sources + u32::from(own == 0));
        self.used(class, caller.kind) + class.waiting() / limits::WAITING_PER_PERMIT < share
            || group.calls < group_share
            || own < own_share
    }

    /// The permits that count against a call of this kind.
    fn used(&self, class: &ClassCalls<T>, kind: Kind) -> u32 {
        let held: u32 = class.permits.range(..=kind).map(|(_, held)| held).sum();
        let part = f64::from(class.recent) / f64::from(self.recent().max(1));
        held.min((part * f64::from(self.limit.places())) as u32)
    }

    fn recent(&self) -> u32 {
        self.classes.values().map(|calls| calls.recent).sum()
    }

    fn grant(&mut self, class: Class, kind: Kind) {
        let calls = self.class(class);
        *calls.permits.entry(kind).or_default() += 1;
        calls.recent += 1;
        calls.served_total += 1;
        if self.recent() > limits::RECENT_CALLS_PER_PERMIT * self.limit.places() {
            self.classes.values_mut().for_each(|it| it.recent /= 2);
        }
    }

    fn class(&mut self, class: Class) -> &mut ClassCalls<T> {
        self.classes.get_mut(&class).expect("a call has arrived")
    }
}

impl<T> ClassCalls<T> {
    fn new() -> Self {
        Self {
            permits: BTreeMap::new(),
            queue: BTreeMap::new(),
            groups: HashMap::new(),
            sources: HashMap::new(),
            recent: 0,
            served_total: 0,
        }
    }

    pub(super) fn serving(&self) -> u32 {
        self.permits.values().sum()
    }

    pub(super) fn waiting(&self) -> u32 {
        self.queue.len() as u32
    }

    /// Counts a call. Returns how many its group and its source have now.
    fn add(&mut self, source: Source) -> (u32, u32) {
        let own = self.sources.entry(source).or_default();
        let group = self.groups.entry(source.group()).or_default();
        group.sources += u32::from(*own == 0);
        group.calls += 1;
        *own += 1;
        (group.calls, *own)
    }

    fn remove(&mut self, source: Source) {
        let own = self.sources.entry(source).or_default();
        let group = self.groups.entry(source.group()).or_default();
        *own -= 1;
        group.calls -= 1;
        group.sources -= u32::from(*own == 0);
        if *own == 0 {
            self.sources.remove(&source);
        }
        if group.calls == 0 {
            self.groups.remove(&source.group());
        }
    }
}
