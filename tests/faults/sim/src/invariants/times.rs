//! The time of a log entry is that of a majority of the clocks, however wrong a single clock is.

use std::collections::BTreeSet;

use quorate_node::seams::ObservedEntry;
use quorate_proto::ids::ShardId;
use quorate_proto::limits::REPAIR_STEP;

use super::Violation;

/// Largest error: 10 s between the leader's clock and a right one, 3 s by which clocks that count as right differ, and
/// the delay until the entry is in the log.
const ERROR_MS_MAX: u64 = 18_000;

#[derive(Default)]
pub(super) struct Times {
    /// Shard, term and index of the entries that were checked.
    checked: BTreeSet<(ShardId, u64, u64)>,
}

impl Times {
    /// Checks entries when they are first observed, at the true time `now_ms`.
    pub(super) fn entries(
        &mut self,
        shard: ShardId,
        entries: &[ObservedEntry],
        now_ms: i64,
        found: &mut Vec<Violation>,
    ) {
        for entry in entries {
            let at = entry.position;
            // The entries that a repair adds repeat the shard's time.
            let is_stamped = at.term == 0 || !at.term.is_multiple_of(REPAIR_STEP);
            let Some(time_ms) = entry.time_ms.filter(|_| is_stamped) else {
                continue;
            };
            let is_new = self.checked.insert((shard, at.term, at.index));
            if is_new && time_ms.abs_diff(now_ms) > ERROR_MS_MAX {
                found.push(Violation {
                    invariant: "the time of entries",
                    detail: format!(
                        "entry {} of shard {shard}, term {}, has the time {time_ms} at {now_ms}",
                        at.index, at.term
                    ),
                });
            }
        }
    }
}
