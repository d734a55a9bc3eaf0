//! When the leader of a shard begins a split or a move. Each delays some calls for a moment, so there are pauses between them.

use std::time::Duration;

use quorate_core::limits::MOVES_AT_ONCE;
use quorate_link::env::Env;
use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_proto::shard_map::ShardInfo;

/// The next step of one shard, and when it is due by the monotonic clock.
#[derive(Default)]
pub(super) struct Pace(Option<(Step, Duration)>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Split(ShardId),
    Move(ReplicaId),
}

impl Pace {
    /// The time until the shard's step may begin; `None` if it may now, or there is none. `pause`: between two steps of the
    /// cluster, on average.
    pub(super) fn wait(
        &mut self,
        view: &ClusterView,
        info: &ShardInfo,
        pause: Duration,
        env: &Env,
    ) -> Option<Duration> {
        // A shard that has lost a replica must not wait.
        let is_whole = info
            .replicas
            .iter()
            .all(|(_, node)| !view.silent.contains(node));
        // A new cluster grows to five replicas before it has a program, and so delays no sale.
        let is_founding = view.programs.is_empty() && info.replicas.len() < view.replicas_wanted();
        let step = Step::of(info).filter(|_| is_whole && !is_founding)?;
        let now = env.monotonic();
        self.0.take_if(|(known, _)| *known != step);
        let (_, due) = self
            .0
            .get_or_insert_with(|| (step, now + step.delay(pause, env)));
        (now < *due).then(|| *due - now)
    }
}

impl Step {
    fn of(info: &ShardInfo) -> Option<Self> {
        let split = info.splitting.map(|split| Self::Split(split.new_shard));
        split.or(info.joining.map(|joining| Self::Move(joining.replica)))
    }

    fn delay(self, pause: Duration, env: &Env) -> Duration {
        match self {
            // The same on all replicas, which prepare for it.
            Self::Split(_) => pause,
            // Several shards wait at the same time, and should not begin together.
            Self::Move(_) => (pause / 2 + env.random_up_to(pause)) * MOVES_AT_ONCE as u32,
        }
    }
}
