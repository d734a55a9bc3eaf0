//! A queue in which sites take turns, and within each site its terminals.
//!
//! A site or terminal that begins to wait joins at the end. Under overload that is not enough: most calls expire before their turn, so
//! only sites that always have another call would reach the front. Then the one that was served longest ago goes first. Most calls
//! that are served therefore hardly wait, whatever their deadline.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, hash_map::Entry},
    hash::Hash,
};

use super::{
    Ticket,
    caller::{Group, Source},
};
use crate::limits;

/// The tickets of waiting calls.
#[derive(Default)]
pub(super) struct FairQueue {
    groups: Round<Group, Round<Source, BTreeSet<Ticket>>>,
    /// Counts the pushes and pops.
    clock: u64,
    /// Only under overload.
    served_at: Option<ServedAt>,
}

/// By the queue's clock.
#[derive(Default)]
struct ServedAt {
    groups: HashMap<Group, u64>,
    sources: HashMap<Source, u64>,
}

/// Members that take turns, each with its calls.
struct Round<K, Calls> {
    order: BTreeMap<Position, K>,
    members: HashMap<K, (Position, Calls)>,
}

/// From when a member counts as waiting, and when it got this position, which no other has. By the queue's clock.
type Position = (u64, u64);

impl FairQueue {
    pub(super) fn push(&mut self, source: Source, call: Ticket, is_overloaded: bool) {
        let is_small = |it: &ServedAt| it.sources.len() < limits::TERMINALS_REMEMBERED_MAX;
        let kept = self.served_at.take().filter(is_small);
        self.served_at = is_overloaded.then(|| kept.unwrap_or_default());
        self.clock += 1;
        let (group, now) = (source.group(), self.clock);
        let (of_group, of_source) = self.served_at.as_ref().map_or((now, now), |served| {
            let of_group = served.groups.get(&group).copied().unwrap_or(0);
            (of_group, served.sources.get(&source).copied().unwrap_or(0))
        });
        let sources = self.groups.join(group, (of_group, now));
        sources.join(source, (of_source, now)).insert(call);
    }

    /// Takes the oldest call of the terminal whose turn it is.
    pub(super) fn pop(&mut self) -> Option<Ticket> {
        self.clock += 1;
        let (group, sources) = self.groups.rotate(self.clock)?;
        let (source, calls) = sources.rotate(self.clock)?;
        let call = *calls.first()?;
        if let Some(served) = &mut self.served_at {
            served.groups.insert(group, self.clock);
            served.sources.insert(source, self.clock);
        }
        self.remove(source, call)
    }

    /// Invariant: every member of a round has a call.
    pub(super) fn remove(&mut self, source: Source, call: Ticket) -> Option<Ticket> {
        let (_, sources) = self.groups.members.get_mut(&source.group())?;
        let (_, calls) = sources.members.get_mut(&source)?;
        let call = calls.take(&call)?;
        if calls.is_empty() {
            sources.leave(source);
        }
        if sources.members.is_empty() {
            self.groups.leave(source.group());
        }
        Some(call)
    }
}

impl<K: Copy + Eq + Hash, Calls: Default> Round<K, Calls> {
    /// One that is a member already keeps its position.
    fn join(&mut self, member: K, position: Position) -> &mut Calls {
        let entry = self.members.entry(member);
        if matches!(entry, Entry::Vacant(_)) {
            self.order.insert(position, member);
        }
        &mut entry.or_insert_with(|| (position, Calls::default())).1
    }

    /// Moves the first member to the end, and returns it.
    fn rotate(&mut self, now: u64) -> Option<(K, &mut Calls)> {
        let (_, member) = self.order.pop_first()?;
        let (position, calls) = self.members.get_mut(&member)?;
        *position = (now, now);
        self.order.insert(*position, member);
        Some((member, calls))
    }

    fn leave(&mut self, member: K) {
        if let Some((position, _)) = self.members.remove(&member) {
            self.order.remove(&position);
        }
    }
}

impl<K, Calls> Default for Round<K, Calls> {
    fn default() -> Self {
        Self {
            order: BTreeMap::new(),
            members: HashMap::new(),
        }
    }
}
