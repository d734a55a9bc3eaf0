//! Measures how long a shard grants nothing after it lost its leader. One prober for each shard repeats a sale until
//! it is answered. These sales are part of the run's history.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::ensure;
use parking_lot::Mutex;
use quorate_client::{Terminal, new_request_id};
use quorate_harness::{cluster::Cluster, probe::new_holder_of_each_shard, recorder::Recorder};
use quorate_link::Env;

use crate::report::SILENCE_MS_P99_MAX;

/// A shard that grants nothing for this long is down, not slow.
const SILENCE_MAX: Duration = Duration::from_secs(120);
const PROBE_PAUSE: Duration = Duration::from_millis(5);
/// A shard that had been silent for this long when it lost its leader again is measured until it grants: the second
/// loss must not hide that the first took too long.
const SILENCE_SEEN: Duration = Duration::from_millis(SILENCE_MS_P99_MAX);

/// The shards that a node leads before a fault hits it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Led {
    /// The data shards that it leads.
    pub(crate) shards: Vec<u32>,
    /// Data shards whose leader is unknown. It may be this node.
    pub(crate) unknown: usize,
}

/// How long shards granted nothing after losing their leader, one entry for each shard and loss.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Silences {
    /// Time from the loss to the next grant.
    pub(crate) measured: Vec<Duration>,
    /// Time from a loss to the next one, where that came before a grant. The silence lasted at least this long.
    pub(crate) cut_short: Vec<Duration>,
    /// Shards that lost their leader, or may have, while another was already silent or while the leaders were
    /// unknown.
    pub(crate) not_measured: usize,
}

/// Tracks losses of leaders and the shards that are silent since. Pure: times are passed in.
///
/// Invariant: every loss is counted in exactly one part of [`Silences`].
#[derive(Debug, Default)]
struct SilenceTracker {
    /// Time of each loss. A silence that is interrupted by another loss does not show what one failure costs.
    losses: Vec<Duration>,
    /// Shards whose prober has no answer yet.
    silent: usize,
    finished: Silences,
}

/// A shard that is silent now.
#[derive(Clone, Copy, Debug)]
struct Silence {
    lost: Duration,
    /// The number of losses so far, this one included.
    losses: usize,
}

impl SilenceTracker {
    /// Records a loss, with the number of shards whose silence can be measured and of those whose silence cannot.
    /// Returns the value to pass to [`SilenceTracker::granted`]; `None`: nothing can be measured while another shard
    /// is silent, as when a second node of three fails.
    fn lost(&mut self, at: Duration, measurable: usize, others: usize) -> Option<Silence> {
        self.losses.push(at);
        self.finished.not_measured += others;
        if self.silent > 0 {
            self.finished.not_measured += measurable;
            return None;
        }
        self.silent = measurable;
        Some(Silence {
            lost: at,
            losses: self.losses.len(),
        })
    }

    /// Records that a silent shard grants again.
    fn granted(&mut self, silence: Silence, now: Duration) {
        self.silent -= 1;
        let lost_again = self.losses.get(silence.losses);
        match lost_again.map(|again| again.saturating_sub(silence.lost)) {
            Some(until_then) if until_then < SILENCE_SEEN => {
                self.finished.cut_short.push(until_then)
            }
            _ => {
                let whole = now.saturating_sub(silence.lost);
                self.finished.measured.push(whole);
            }
        }
    }
}

/// The probers of a cluster.
pub(crate) struct Probes {
    env: Env,
    round: Option<Round>,
    tracker: Arc<Mutex<SilenceTracker>>,
}

/// The citizens and terminals of one round's probers, and the recorder of their calls.
struct Round {
    recorder: Arc<Recorder>,
    people: BTreeMap<u32, u64>,
    terminals: Vec<Terminal>,
}

impl Probes {
    pub(crate) fn new(env: Env) -> Self {
        Self {
            env,
            round: None,
            tracker: Arc::default(),
        }
    }

    /// Finds a citizen in each shard.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub(crate) async fn prepare(
        &mut self,
        cluster: &Cluster,
        recorder: Arc<Recorder>,
    ) -> anyhow::Result<()> {
        let people = new_holder_of_each_shard(cluster, recorder.scheme()).await?;
        let mut terminals = Vec::new();
        for number in 0..people.len() {
            let terminal = cluster.terminal(number)?;
            terminal.log_in(Duration::from_secs(20)).await?;
            terminals.push(terminal);
        }
        self.round = Some(Round {
            recorder,
            people,
            terminals,
        });
        Ok(())
    }

    /// Measures nothing until the next [`Probes::prepare`], because the citizens are about to move to other shards.
    pub(crate) fn suspend(&mut self) {
        self.round = None;
    }

    /// Reports that these shards lost their leader at this time, which is taken just before the fault is injected.
    pub(crate) fn leader_lost(&mut self, led: &Led, at: Duration) {
        let Some(round) = &self.round else {
            return;
        };
        let probed = round.people.iter().enumerate();
        let probed: Vec<_> = probed
            .filter(|(_, (shard, _))| led.shards.contains(shard))
            .collect();
        let others = led.shards.len() - probed.len() + led.unknown;
        let Some(silence) = self.tracker.lock().lost(at, probed.len(), others) else {
            return;
        };
        for (number, (_, &citizen)) in probed {
            let terminal = round.terminals[number].clone();
            let (env, recorder) = (self.env.clone(), round.recorder.clone());
            let tracker = self.tracker.clone();
            let request = new_request_id(&env);
            let probe = async move {
                while !recorder.sell(&terminal, citizen, request).await {
                    env.sleep(PROBE_PAUSE).await;
                }
                tracker.lock().granted(silence, env.monotonic());
            };
            self.env.spawn("probe", Box::pin(probe));
        }
    }

    /// Waits until every shard grants again, or for `limit`.
    pub(crate) async fn granting_within(&self, limit: Duration) {
        let deadline = self.env.monotonic() + limit;
        while self.tracker.lock().silent > 0 && self.env.monotonic() < deadline {
            self.env.sleep(PROBE_PAUSE).await;
        }
    }

    /// Waits until all shards grant again. Returns the silences since the last call.
    ///
    /// # Errors
    /// A shard stays silent.
    pub(crate) async fn finish(&mut self) -> anyhow::Result<Silences> {
        self.granting_within(SILENCE_MAX).await;
        ensure!(
            self.tracker.lock().silent == 0,
            "after a leader was lost, a shard granted nothing for {SILENCE_MAX:?}"
        );
        Ok(std::mem::take(&mut self.tracker.lock().finished))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_silence_lasts_from_the_loss_to_the_grant() {
        let mut tracker = SilenceTracker::default();
        let silence = tracker.lost(ms(1_000), 2, 0).unwrap();
        tracker.granted(silence, ms(1_700));
        assert_eq!(tracker.silent, 1);
        tracker.granted(silence, ms(2_900));
        // The next loss is measured separately.
        let next = tracker.lost(ms(9_000), 1, 0).unwrap();
        tracker.granted(next, ms(9_100));
        let measured = vec![ms(700), ms(1_900), ms(100)];
        let expected = Silences {
            measured,
            ..Silences::default()
        };
        assert_eq!(tracker.finished, expected);
    }

    #[test]
    fn a_silence_that_a_loss_interrupts_is_reported_as_cut_short() {
        let mut tracker = SilenceTracker::default();
        let silence = tracker.lost(ms(1_000), 3, 0).unwrap();
        tracker.granted(silence, ms(1_200));
        // Five more shards lose their leader while two are silent.
        assert!(tracker.lost(ms(1_500), 5, 0).is_none());
        assert!(tracker.lost(ms(1_900), 1, 0).is_none());
        tracker.granted(silence, ms(4_000));
        tracker.granted(silence, ms(5_000));
        let expected = Silences {
            measured: vec![ms(200)],
            cut_short: vec![ms(500), ms(500)],
            not_measured: 6,
        };
        assert_eq!(tracker.finished, expected);
        assert_eq!(tracker.silent, 0);
    }

    #[test]
    fn a_silence_that_was_already_too_long_counts_although_interrupted() {
        let mut tracker = SilenceTracker::default();
        let silence = tracker.lost(Duration::ZERO, 1, 0).unwrap();
        assert!(tracker.lost(SILENCE_SEEN, 1, 0).is_none());
        tracker.granted(silence, ms(7_000));
        assert_eq!(tracker.finished.measured, [ms(7_000)]);
        assert!(tracker.finished.cut_short.is_empty());
    }

    #[test]
    fn shards_with_an_unknown_leader_are_counted() {
        let mut tracker = SilenceTracker::default();
        let silence = tracker.lost(ms(1_000), 1, 7).unwrap();
        tracker.granted(silence, ms(1_300));
        assert_eq!(tracker.finished.not_measured, 7);
        // The affected shards are unknown: there is no prober, and the next loss is measured again.
        assert!(tracker.lost(ms(2_000), 0, 8).is_some());
        assert!(tracker.lost(ms(3_000), 8, 0).is_some());
        assert_eq!((tracker.finished.not_measured, tracker.silent), (15, 8));
    }
}
