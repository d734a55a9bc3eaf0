//! When a replica asks for votes, and whom it refuses its own (`docs/internals/adr/0044`).
//!
//! openraft's timers are fixed, and one number is both the leader's lease and the followers' wait. So we set that number high, start
//! elections ourselves, and wait as long as the measured round trips and syncs need. openraft still counts the votes.
//!
//! Safety does not depend on any of this: openraft grants one vote at a time, only to a replica with a complete log, and reads use no
//! lease.

use std::time::Duration;

use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use parking_lot::MutexGuard;
use quorate_link::env::Env;

use super::group::Group;
use super::peer::NO_REPLICA;
use super::types::{TypeConfig, Vote};
use crate::latency::Delays;
use crate::limits;

/// What a replica has to do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Duty {
    /// It must send heartbeats.
    Lead,
    /// Its successor has not taken over. It must call [`Group::step_down`].
    StepDown,
    /// It must call [`Group::ask_for_votes`].
    Campaign,
    /// It follows a leader, or waits for one.
    Wait,
}

/// A replica's part in elections. Times are monotonic.
#[derive(Debug, Default)]
pub(super) struct Candidacy {
    /// See [`Group::allow_leading`].
    pub(super) may_lead: bool,
    /// Whether the replica leads, or hears from its leader.
    pub(super) is_asleep: bool,
    /// The last term in which it has asked another replica to take over.
    pub(super) handed_over: Option<u64>,
    /// As of the last check. See [`Delays`].
    round_trip: Duration,
    step: Duration,
    leader_round_trip: Duration,
    /// An election takes several syncs of each replica that votes. So a replica with a slow disk holds on to its leader for one sync longer.
    own_sync: Duration,
    /// The durable vote at the last check.
    vote: Option<Vote>,
    is_saving_vote: bool,
    /// When the replica was opened, or last took part in an election; `None` once another replica has won that.
    pub(super) election_at: Option<Duration>,
    /// Terms that have begun since it last had a leader.
    terms: u32,
    /// When it last asked for votes.
    campaigned_at: Duration,
    /// Added to its waits, so that usually one replica campaigns before the others.
    jitter: Duration,
}

impl Candidacy {
    pub(super) fn new(vote: Option<Vote>, env: &Env) -> Self {
        Self {
            vote,
            election_at: Some(env.monotonic()),
            jitter: jitter(env),
            ..Self::default()
        }
    }

    /// How long the leader may be silent before this replica campaigns.
    fn silence_max(&self) -> Duration {
        let usual = limits::ELECTION_MAX + limits::ELECTION_MIN;
        usual.max(self.leader_round_trip * limits::LEADER_SILENCE_ROUND_TRIPS)
            + self.own_sync
            + self.jitter
    }

    /// How long it refuses other candidates after a message of its leader. Shorter than their silence.
    fn loyalty(&self) -> Duration {
        limits::ELECTION_MAX.max(2 * self.leader_round_trip) + self.own_sync
    }

    /// Whether the last election may still produce a leader at this time, so that a new one would only undo it. The other replica needs
    /// a round trip and a sync to answer, and its sync may wait for an earlier one.
    fn is_undecided(&self, at: Duration) -> bool {
        let doublings = self.terms.saturating_sub(1);
        let wait = limits::ELECTION_MIN * (1 << doublings.min(limits::ELECTION_DOUBLINGS_MAX));
        let ends_at = self.election_at.map(|began| began + wait + 2 * self.step);
        self.is_saving_vote || ends_at.is_some_and(|ends_at| at < ends_at)
    }

    /// `follows`: the vote is for another replica, which has won.
    fn note_vote(&mut self, vote: Option<Vote>, follows: bool, now: Duration) {
        if vote == self.vote {
            return;
        }
        let term = |vote: Option<Vote>| vote.map(|it| it.leader_id.term);
        let is_new_term = term(vote) != term(self.vote);
        self.terms = self.terms.saturating_add(is_new_term.into());
        (self.vote, self.election_at) = (vote, (!follows).then_some(now));
    }
}

fn jitter(env: &Env) -> Duration {
    env.random_up_to(limits::ELECTION_MAX - limits::ELECTION_MIN - limits::LEADER_CHECK_INTERVAL)
}

impl Group {
    /// The candidacy, brought up to date with the vote in the log.
    fn current_candidacy(&self, now: Duration) -> MutexGuard<'_, Candidacy> {
        // In this order, a vote that is saved in between is seen at least once.
        let (is_saving, vote) = (self.log.is_saving_vote(), self.log.vote());
        let is_other = |it: Vote| it.leader_id.node_id != self.replica().get();
        let follows = vote.is_some_and(|it| it.committed && is_other(it));
        let mut it = self.candidacy.lock();
        it.is_saving_vote = is_saving;
        it.note_vote(vote, follows, now);
        it
    }

    /// The longest round trip and the step of the last check. See [`Delays`].
    pub(super) fn delays(&self) -> (Duration, Duration) {
        let it = self.candidacy.lock();
        (it.round_trip, it.step)
    }

    /// Lets this replica sleep while its group has a leader, and wakes it when the leader is silent. Call it every
    /// [`limits::LEADER_CHECK_INTERVAL`].
    pub(crate) fn check_leader(&self, delays: &Delays) -> Duty {
        let now = self.env.monotonic();
        let (leads, leader, term) = {
            let leadership = self.leadership();
            let known = leadership.borrow();
            (known.here, known.leader, known.term)
        };
        self.note_log_end(delays.for_write(limits::FOLLOWER_DELAY_MAX), now);
        let is_unconfirmed = leads && !self.is_confirmed_within(limits::ELECTION_MAX);
        let phase = delays.for_write(limits::QUORUM_PROBE_TIME);
        self.check_quorum
            .update(is_unconfirmed.then_some(term), phase, now);

        let mut it = self.current_candidacy(now);
        let to_leader = leader.and_then(|node| delays.round_trips.get(&node).copied());
        it.leader_round_trip = to_leader.unwrap_or_default();
        (it.round_trip, it.step) = (delays.round_trip, delays.step);
        it.own_sync = delays.own_sync;
        // A replica that has just been opened gives the leader that it remembers the same time.
        let is_silent = now >= self.led_at().unwrap_or(self.opened_at) + it.silence_max();
        it.is_asleep = leads || (leader.is_some() && self.led_at().is_some() && !is_silent);
        if it.is_asleep && !is_unconfirmed {
            it.terms = 0;
        }
        if leads {
            // The successor first syncs the last entries, and only then begins its election.
            let is_late = !it.is_undecided(now.saturating_sub(2 * it.step));
            let has_failed = it.handed_over == Some(term) && is_late;
            return if has_failed && it.may_lead {
                Duty::StepDown
            } else {
                Duty::Lead
            };
        }
        let retry_at = it.campaigned_at + limits::ELECTION_MIN + it.round_trip;
        let is_due = now >= retry_at + it.jitter && !it.is_undecided(now.saturating_sub(it.jitter));
        if !(it.may_lead && is_due && (is_silent || leader.is_none())) {
            return Duty::Wait;
        }
        (it.campaigned_at, it.jitter) = (now, jitter(&self.env));
        Duty::Campaign
    }

    /// Asks the other voters whether they would elect this replica (pre-vote). If most would, openraft begins the election.
    pub(crate) async fn ask_for_votes(&self) {
        // Both fail if the replica has stopped, which is reported elsewhere.
        if let Some(vote) = self.log.vote().filter(|vote| vote.committed) {
            // openraft campaigns only after its leader's lease. A transfer to another replica ends that lease.
            let end_of_lease = TransferLeaderRequest::new(vote, NO_REPLICA, None);
            let _ = self.raft().handle_transfer_leader(end_of_lease).await;
        }
        let with_pre_vote = true;
        let _ = self.raft().trigger().elect(with_pre_vote).await;
    }

    /// Makes a leader a follower again, so that it can campaign. After a handover, it accepts no more writes in its term.
    pub(crate) async fn step_down(&self) {
        let handed_over = self.candidacy.lock().handed_over;
        let Some(own) = self
            .log
            .vote()
            .filter(|it| Some(it.leader_id.term) == handed_over)
        else {
            return;
        };
        // openraft has no call for this. Within a term, a vote for a higher id replaces the leader's own.
        let mut request =
            VoteRequest::new(Vote::new(own.leader_id.term, NO_REPLICA), self.log.last());
        request.leadership_transfer_from = Some(own);
        // Fails if the replica has stopped, which is reported elsewhere.
        let _ = self.raft().vote(request).await;
    }

    /// Notes that an election has begun, which needs time.
    pub(super) fn note_election(&self) {
        let now = self.env.monotonic();
        self.current_candidacy(now).election_at = Some(now);
    }

    /// Says whether this replica would vote for a candidate. Changes nothing.
    pub(super) fn answer_pre_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> VoteResponse<TypeConfig> {
        let (now, vote) = (self.env.monotonic(), self.log.vote());
        let is_undecided = self.current_candidacy(now).is_undecided(now);
        let last = self.log.last().max(self.state().point().log_id);
        let vote = vote.unwrap_or(Vote::new(0, 0));
        let is_granted = !is_undecided
            && self.leadership().borrow().failure.is_none()
            && !self.prefers_leader_to(request)
            && request.last_log_id >= last
            && request.vote >= vote;
        VoteResponse::new(vote, last, is_granted)
    }

    /// Lets openraft decide a request for a vote, unless this replica has a leader.
    pub(super) async fn answer_vote(
        &self,
        mut request: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, String> {
        let vote = self.log.vote();
        if let Some(vote) = vote.filter(|_| self.prefers_leader_to(&request)) {
            return Ok(VoteResponse::new(vote, self.log.last(), false));
        }
        self.note_election();
        // openraft ignores its lease if that leader has authorised the election.
        request.leadership_transfer_from = vote;
        let answer = self.raft().vote(request).await;
        answer.map_err(|error| error.to_string())
    }

    /// Whether the group has a leader that works, as far as this replica knows, and that has not asked for the election.
    fn prefers_leader_to(&self, request: &VoteRequest<TypeConfig>) -> bool {
        if request.leadership_transfer_from.is_some() {
            return false;
        }
        if self.leadership().borrow().here {
            let own_sync = self.candidacy.lock().own_sync;
            return self.is_confirmed_within(limits::ELECTION_MAX + own_sync);
        }
        let is_candidate = |own: Vote| own.leader_id.node_id == request.vote.leader_id.node_id;
        let loyalty = self.candidacy.lock().loyalty();
        self.was_led_within(loyalty) && !self.log.vote().is_some_and(is_candidate)
    }
}
