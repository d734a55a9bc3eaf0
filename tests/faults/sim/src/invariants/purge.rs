//! Purging: the log is deleted only up to the durable applied index, and this index is really durable. No log grows for
//! as long as some replica is slow.

use quorate_node::seams::ObservedReplica;

use super::{Disks, NodeRun, Violation};

/// Entries in a log: several times what a shard writes between two purges in a simulation.
pub const LOG_ENTRIES_MAX: u64 = 10_000;

/// Checks a replica.
pub(super) fn replica(
    disks: &dyn Disks,
    run: NodeRun,
    seen: &ObservedReplica,
    found: &mut Vec<Violation>,
) {
    let reported = seen.durable.map(|at| at.index);
    let durable = disks.applied(run.node, seen.shard);
    let mut broken = |invariant: &'static str| {
        let detail = format!(
            "replica {} of shard {} on node {} has purged up to {:?} and reports {reported:?} as durable, but {durable:?} is",
            seen.replica, seen.shard, run.node, seen.purged
        );
        found.push(Violation { invariant, detail });
    };
    if seen.purged > durable || seen.purged > reported {
        broken("only durable entries are purged");
    }
    if reported > durable {
        broken("the durable index is durable");
    }
    let last = seen.last_index.map_or(0, |last| last + 1);
    let purged = seen.purged.map_or(0, |purged| purged + 1);
    if last.saturating_sub(purged) > LOG_ENTRIES_MAX {
        broken("logs are short");
    }
}
