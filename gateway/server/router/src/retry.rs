//! Decides whether a failed attempt is repeated, and which error the caller gets if not.
//!
//! Nothing is repeated after the deadline. A write that may have been recorded is never reported as not done, whatever
//! later attempts return. Repeating is safe because every attempt has the same request id.

use std::time::Duration;

use crate::limits;

/// How one attempt ended without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// There is no shard map, no known leader, or no stream to it. Nothing was sent.
    NoRoute,
    /// The gateway's queue for the node is full. Nothing was sent.
    QueueFull,
    /// The node does not lead the shard. Nothing was done.
    NotLeader {
        /// Whether it named the leader.
        hinted: bool,
    },
    /// The node does not host the shard, or the shard does not own the key. Nothing was done.
    WrongShard,
    /// The shard's queue is full. Nothing was done.
    Busy,
    /// The deadline had passed when the node received it. Nothing was done.
    DeadlinePassed,
    /// The node proposed it and does not know the outcome.
    OutcomeUnknown,
    /// The node could not decode it. Nothing was done.
    Malformed,
    /// The stream ended.
    Lost {
        /// Whether it may have reached the node.
        maybe_sent: bool,
    },
    /// Another node was elected leader of the shard.
    Superseded {
        /// Whether it may have reached the old leader.
        maybe_sent: bool,
    },
    /// The caller's deadline passed without a reply.
    Silent {
        /// Whether it may have reached the node.
        maybe_sent: bool,
    },
}

impl Attempt {
    /// For traces.
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Attempt::NoRoute => "no connection to the leader",
            Attempt::QueueFull => "the gateway's queue for the node is full",
            Attempt::NotLeader { .. } => "the node does not lead the shard",
            Attempt::WrongShard => "wrong shard",
            Attempt::Busy => "the node is busy",
            Attempt::DeadlinePassed => "the deadline has passed",
            Attempt::OutcomeUnknown => "the outcome is unknown",
            Attempt::Malformed => "the node cannot decode the command",
            Attempt::Lost { .. } => "the connection was lost",
            Attempt::Superseded { .. } => "another leader was elected",
            Attempt::Silent { .. } => "no reply in time",
        }
    }
}

/// What to do after an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Try again at once.
    Now,
    /// Try again after a pause of at most this. It ends early if the cluster changes.
    After(Duration),
    /// Return an error.
    Fail(Failure),
}

/// Why a call failed. Except with the first, nothing was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It may have been recorded.
    OutcomeUnknown,
    /// The shard could not be reached in time.
    Unavailable,
    /// There are too many calls.
    Overloaded,
    /// The deadline passed.
    DeadlinePassed,
    /// The gateway and the node do not understand each other: a bug.
    Internal,
}

/// The attempts of one call so far.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// Whether the call can change anything.
    writes: bool,
    /// Whether an attempt may have been recorded.
    maybe_done: bool,
    /// Attempts that found a full queue.
    busy: u32,
    /// Hints followed.
    hints: u32,
    /// Pauses without a known leader.
    pauses: u32,
}

impl Progress {
    pub(crate) fn new(writes: bool) -> Progress {
        Progress {
            writes,
            maybe_done: false,
            busy: 0,
            hints: 0,
            pauses: 0,
        }
    }

    /// What to do after this attempt. `time_left` is the time until the caller's deadline.
    pub(crate) fn after(&mut self, attempt: Attempt, time_left: Duration) -> Next {
        self.maybe_done |= self.writes && maybe_done(attempt);
        if time_left.is_zero() {
            return Next::Fail(self.failure(attempt));
        }
        match attempt {
            Attempt::Lost { .. } | Attempt::Superseded { .. } => Next::Now,
            Attempt::NotLeader { hinted: true } if self.hints < limits::HINTS_FOLLOWED_MAX => {
                self.hints += 1;
                Next::Now
            }
            Attempt::NotLeader { hinted: true }
            | Attempt::NoRoute
            | Attempt::NotLeader { hinted: false }
            | Attempt::WrongShard
            | Attempt::OutcomeUnknown => Next::After(self.no_leader_pause()),
            Attempt::Busy | Attempt::QueueFull => {
                self.busy += 1;
                if self.busy < limits::BUSY_ATTEMPTS_MAX {
                    Next::After(limits::BUSY_PAUSE * self.busy)
                } else if self.maybe_done {
                    // The sale may exist, so keep trying to learn the outcome.
                    Next::After(self.no_leader_pause())
                } else {
                    Next::Fail(self.failure(attempt))
                }
            }
            Attempt::DeadlinePassed | Attempt::Silent { .. } | Attempt::Malformed => {
                Next::Fail(self.failure(attempt))
            }
        }
    }

    fn no_leader_pause(&mut self) -> Duration {
        let doublings = self.pauses.min(16);
        self.pauses += 1;
        limits::NO_LEADER_PAUSE_MAX.min(limits::NO_LEADER_PAUSE_MIN * (1 << doublings))
    }

    /// What the caller is told if the call ends for this reason.
    pub(crate) fn ended_by(&self, failure: Failure) -> Failure {
        match self.maybe_done {
            true => Failure::OutcomeUnknown,
            false => failure,
        }
    }

    fn failure(&self, last: Attempt) -> Failure {
        self.ended_by(match last {
            Attempt::Busy | Attempt::QueueFull => Failure::Overloaded,
            Attempt::DeadlinePassed | Attempt::Silent { .. } => Failure::DeadlinePassed,
            Attempt::Malformed => Failure::Internal,
            Attempt::NoRoute
            | Attempt::NotLeader { .. }
            | Attempt::WrongShard
            | Attempt::OutcomeUnknown
            | Attempt::Lost { .. }
            | Attempt::Superseded { .. } => Failure::Unavailable,
        })
    }
}

/// Whether this attempt may have recorded the command.
fn maybe_done(attempt: Attempt) -> bool {
    match attempt {
        Attempt::OutcomeUnknown => true,
        Attempt::Lost { maybe_sent }
        | Attempt::Superseded { maybe_sent }
        | Attempt::Silent { maybe_sent } => maybe_sent,
        Attempt::NoRoute
        | Attempt::QueueFull
        | Attempt::NotLeader { .. }
        | Attempt::WrongShard
        | Attempt::Busy
        | Attempt::DeadlinePassed
        | Attempt::Malformed => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Attempt; 15] = [
        Attempt::NoRoute,
        Attempt::QueueFull,
        Attempt::NotLeader { hinted: true },
        Attempt::NotLeader { hinted: false },
        Attempt::WrongShard,
        Attempt::Busy,
        Attempt::DeadlinePassed,
        Attempt::OutcomeUnknown,
        Attempt::Malformed,
        Attempt::Lost { maybe_sent: false },
        Attempt::Lost { maybe_sent: true },
        Attempt::Superseded { maybe_sent: false },
        Attempt::Superseded { maybe_sent: true },
        Attempt::Silent { maybe_sent: false },
        Attempt::Silent { maybe_sent: true },
    ];

    const LEFT: Duration = Duration::from_secs(1);

    #[test]
    fn each_result_of_a_first_attempt_has_its_next_step_and_error() {
        use Failure::*;
        let pause = Next::After(limits::NO_LEADER_PAUSE_MIN);
        let busy = Next::After(limits::BUSY_PAUSE);
        // The next step if there is time left, and the error if not.
        let expected = [
            (pause, Unavailable),
            (busy, Overloaded),
            (Next::Now, Unavailable),
            (pause, Unavailable),
            (pause, Unavailable),
            (busy, Overloaded),
            (Next::Fail(DeadlinePassed), DeadlinePassed),
            (pause, OutcomeUnknown),
            (Next::Fail(Internal), Internal),
            (Next::Now, Unavailable),
            (Next::Now, OutcomeUnknown),
            (Next::Now, Unavailable),
            (Next::Now, OutcomeUnknown),
            (Next::Fail(DeadlinePassed), DeadlinePassed),
            (Next::Fail(OutcomeUnknown), OutcomeUnknown),
        ];
        for (attempt, (next, failure)) in ALL.into_iter().zip(expected) {
            assert_eq!(
                Progress::new(true).after(attempt, LEFT),
                next,
                "{attempt:?}"
            );
            assert_eq!(
                Progress::new(true).after(attempt, Duration::ZERO),
                Next::Fail(failure),
                "{attempt:?} at the deadline"
            );
        }
    }

    #[test]
    fn the_outcome_of_a_read_is_never_unknown() {
        for first in ALL {
            for second in ALL {
                let mut progress = Progress::new(false);
                progress.after(first, LEFT);
                let last = progress.after(second, Duration::ZERO);
                assert_ne!(last, Next::Fail(Failure::OutcomeUnknown));
            }
        }
    }

    #[test]
    fn the_outcome_stays_unknown_whatever_later_attempts_return() {
        for first in ALL.into_iter().filter(|attempt| maybe_done(*attempt)) {
            for second in ALL {
                let mut progress = Progress::new(true);
                progress.after(first, LEFT);
                assert_eq!(
                    progress.after(second, Duration::ZERO),
                    Next::Fail(Failure::OutcomeUnknown),
                    "{first:?} then {second:?}"
                );
            }
        }
    }

    #[test]
    fn a_full_queue_is_tried_three_times() {
        let mut progress = Progress::new(true);
        assert_eq!(
            progress.after(Attempt::Busy, LEFT),
            Next::After(limits::BUSY_PAUSE)
        );
        assert_eq!(
            progress.after(Attempt::QueueFull, LEFT),
            Next::After(limits::BUSY_PAUSE * 2)
        );
        assert_eq!(
            progress.after(Attempt::Busy, LEFT),
            Next::Fail(Failure::Overloaded)
        );
    }

    #[test]
    fn two_nodes_that_name_each_other_cause_pauses() {
        let mut progress = Progress::new(true);
        let hinted = Attempt::NotLeader { hinted: true };
        for _ in 0..limits::HINTS_FOLLOWED_MAX {
            assert_eq!(progress.after(hinted, LEFT), Next::Now);
        }
        assert!(matches!(progress.after(hinted, LEFT), Next::After(_)));
    }

    #[test]
    fn pauses_double_up_to_their_maximum() {
        let mut progress = Progress::new(true);
        let mut pauses = Vec::new();
        for _ in 0..40 {
            match progress.after(Attempt::NoRoute, LEFT) {
                Next::After(pause) => pauses.push(pause),
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(pauses[0], limits::NO_LEADER_PAUSE_MIN);
        assert_eq!(pauses[1], limits::NO_LEADER_PAUSE_MIN * 2);
        assert_eq!(pauses[39], limits::NO_LEADER_PAUSE_MAX);
        assert!(pauses.is_sorted());
    }
}
