//! Methods of the public messages.

use crate::{admin, ids::RingPosition, ring::RingRange, sale::SlipRejection, v1};

impl v1::DenialReason {
    /// Every reason but `UNSPECIFIED`.
    pub fn all() -> impl Iterator<Item = Self> {
        (1..).map_while(|number| Self::try_from(number).ok())
    }

    /// The name without the prefix that all of them share, such as `OVER_LIMIT`.
    #[must_use]
    pub fn short_name(self) -> &'static str {
        self.as_str_name().trim_start_matches("DENIAL_REASON_")
    }
}

impl v1::ProgramSummary {
    /// Whether its sales may have lines, with decimals, `or_less`, exceptions and settlements. Its answers then have a balance.
    #[must_use]
    pub const fn takes_lines(&self) -> bool {
        self.extended
    }
}

impl v1::Verdict {
    /// True if it grants the sale, or denies it for a reason that this version knows.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        match self.decision() {
            v1::Decision::Granted => true,
            v1::Decision::Denied => self.reason() != v1::DenialReason::Unspecified,
            v1::Decision::Unspecified => false,
        }
    }

    /// True if the sale is allowed; after a record: if it was recorded.
    #[must_use]
    pub fn is_granted(&self) -> bool {
        self.decision() == v1::Decision::Granted
    }
}

impl v1::RecordResponse {
    /// True if the sale is recorded, so that the goods may be handed over. False if it was undone or settled since.
    #[must_use]
    pub fn is_granted(&self) -> bool {
        self.undone_at.is_none()
            && self.settled_at.is_none()
            && self.verdict.as_ref().is_some_and(v1::Verdict::is_granted)
    }

    /// True if the sale was granted and settled since, and no void has followed. `settled_lines` has what was handed over.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.settled_at.is_some() && self.undone_at.is_none_or(|at| Some(at) == self.settled_at)
    }
}

impl v1::VoidResponse {
    /// True if it says either that the sale was undone or why it was not.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        self.voided == (self.refusal() == v1::VoidRefusal::Unspecified)
    }
}

impl v1::SettleResponse {
    /// True if it says either that the sale was settled or that it was refused. The reason may be of a later version.
    #[must_use]
    pub const fn is_decided(&self) -> bool {
        self.settled == (self.refusal == 0)
    }
}

impl v1::UploadSlipsResponse {
    /// True if it has an outcome, and a reason if and only if the slip was rejected.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        let rejected = self.outcome() == v1::SlipOutcome::Rejected;
        let explained = self.rejection() != v1::SlipRejection::Unspecified;
        self.outcome() != v1::SlipOutcome::Unspecified && rejected == explained
    }

    /// True if uploading the slip again would change nothing: it is recorded, kept for an operator, or
    /// can never be recorded.
    #[must_use]
    pub fn is_final(&self) -> bool {
        let rejection = u32::try_from(self.rejection).ok();
        let rejection = rejection.and_then(SlipRejection::from_number);
        self.is_decided()
            && match self.outcome() {
                v1::SlipOutcome::Accepted
                | v1::SlipOutcome::Duplicate
                | v1::SlipOutcome::OverQuotaRecorded
                | v1::SlipOutcome::AwaitsConfirmation => true,
                v1::SlipOutcome::Rejected => rejection.is_some_and(SlipRejection::is_final),
                v1::SlipOutcome::NotDecided | v1::SlipOutcome::Unspecified => false,
            }
    }
}

impl admin::ShardStatus {
    /// Its part of the ring; `None` for the system shard.
    #[must_use]
    pub fn range(&self) -> Option<RingRange> {
        let range = RingRange::new(
            RingPosition(self.range_first),
            RingPosition(self.range_last),
        );
        range.filter(|_| self.shard != 0)
    }

    /// The node that leads the shard; `None` if no leader is known.
    #[must_use]
    pub fn leader(&self) -> Option<u64> {
        (self.leader_node != 0).then_some(self.leader_node)
    }

    /// The replicas that cannot vote now, if the others are too few to elect a leader. Otherwise it is empty.
    #[must_use]
    pub fn missing_for_majority(&self) -> Vec<&admin::ReplicaStatus> {
        let replicas = self.replicas.iter();
        let lost = replicas.filter(|it| it.health() != admin::Health::Ok || !it.voter);
        let lost: Vec<_> = lost.collect();
        if 2 * lost.len() >= self.replicas.len() {
            lost
        } else {
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_denial_reason_is_listed_with_a_short_name() {
        let names: Vec<_> = v1::DenialReason::all()
            .map(v1::DenialReason::short_name)
            .collect();
        assert_eq!(names.first(), Some(&"OVER_LIMIT"));
        assert!(names.contains(&"SITE_SUSPENDED") && !names.contains(&"UNSPECIFIED"));
    }

    #[test]
    fn a_verdict_grants_or_names_its_reason() {
        let verdict = |decision: v1::Decision, reason| v1::Verdict {
            decision: decision.into(),
            reason,
            ..v1::Verdict::default()
        };
        assert!(verdict(v1::Decision::Granted, 0).is_decided());
        assert!(verdict(v1::Decision::Denied, 1).is_decided());
        for undecided in [
            verdict(v1::Decision::Denied, 0),
            verdict(v1::Decision::Denied, 99),
            verdict(v1::Decision::Unspecified, 1),
        ] {
            assert!(!undecided.is_decided(), "{undecided:?}");
        }
    }

    #[test]
    fn a_sale_that_was_settled_or_undone_since_is_not_granted() {
        let granted = v1::Verdict {
            decision: v1::Decision::Granted.into(),
            ..v1::Verdict::default()
        };
        let mut answer = v1::RecordResponse {
            verdict: Some(granted),
            repeated_answer: true,
            ..v1::RecordResponse::default()
        };
        assert!(answer.is_granted());
        // When it was settled and undone, and whether it counts as settled.
        for (settled_ms, undone_ms, is_settled) in [
            (None, Some(1), false),
            (Some(1), None, true),
            (Some(1), Some(1), true),
            (Some(1), Some(2), false),
        ] {
            answer.settled_at = settled_ms.map(crate::time::timestamp);
            answer.undone_at = undone_ms.map(crate::time::timestamp);
            assert!(!answer.is_granted());
            assert_eq!(answer.is_settled(), is_settled);
        }
    }

    #[test]
    fn a_void_is_done_or_refused() {
        let answer = |voided, refusal: v1::VoidRefusal| v1::VoidResponse {
            voided,
            refusal: refusal.into(),
            ..v1::VoidResponse::default()
        };
        assert!(answer(true, v1::VoidRefusal::Unspecified).is_decided());
        assert!(answer(false, v1::VoidRefusal::TooLate).is_decided());
        assert!(!answer(true, v1::VoidRefusal::TooLate).is_decided());
        assert!(!answer(false, v1::VoidRefusal::Unspecified).is_decided());
    }

    #[test]
    fn a_slip_is_rejected_with_a_reason_only() {
        use v1::{SlipOutcome as Outcome, SlipRejection as Rejection};
        let answer = |outcome: Outcome, rejection: Rejection| v1::UploadSlipsResponse {
            outcome: outcome.into(),
            rejection: rejection.into(),
            ..v1::UploadSlipsResponse::default()
        };
        assert!(answer(Outcome::Rejected, Rejection::Malformed).is_final());
        let unreadable = answer(Outcome::Rejected, Rejection::UnreadableId);
        assert!(unreadable.is_decided() && !unreadable.is_final());
        assert!(answer(Outcome::Accepted, Rejection::Unspecified).is_final());
        let later = answer(Outcome::NotDecided, Rejection::Unspecified);
        assert!(later.is_decided() && !later.is_final());
        assert!(!answer(Outcome::Accepted, Rejection::TooOld).is_decided());
        assert!(!answer(Outcome::Rejected, Rejection::Unspecified).is_decided());
        assert!(!answer(Outcome::Unspecified, Rejection::Unspecified).is_decided());
    }
}
