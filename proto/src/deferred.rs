//! Writes that the system shard keeps while the shard that they are for does not answer.
//!
//! Every action of an operator is in the audit log first, and a revocation writes to two shards. Without this, one lost shard
//! would stop operators everywhere. The leader of the target shard takes each write over as soon as there is one.

use minicbor::{Decode, Encode};

use crate::{
    audit::{self, OperatorAction},
    command::{CommandBody, RevokeDevice},
    ids::{RingPosition, SiteKey},
    site::KeyId,
};

/// A write that can wait for its shard. Repeating one does no harm.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum DeferredWrite {
    /// See [`CommandBody::RecordAction`].
    #[n(0)]
    Action(#[n(0)] OperatorAction),
    /// See [`CommandBody::RevokeDevice`]. Gateways refuse the device meanwhile.
    #[n(1)]
    Revocation(#[n(0)] RevokeDevice),
    /// See [`CommandBody::BlockKey`].
    #[n(2)]
    BlockedKey(#[cbor(n(0), with = "minicbor::bytes")] [u8; 32]),
}

/// A write that waits in the cluster view.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Deferred {
    /// Names it. Later writes have higher numbers.
    #[n(0)]
    pub number: u64,
    /// When it was deferred, Unix milliseconds.
    #[n(1)]
    pub at_ms: i64,
    /// The write.
    #[n(2)]
    pub write: DeferredWrite,
}

impl DeferredWrite {
    /// The shard that owns this position takes the write.
    #[must_use]
    pub fn position(&self) -> RingPosition {
        match self {
            Self::Action(_) => audit::POSITION,
            Self::Revocation(revocation) => SiteKey::of(&revocation.site_code).position(),
            Self::BlockedKey(key) => KeyId::of(key).position(),
        }
    }
}

impl Deferred {
    /// The command that makes the write. An entry of the audit log gets the time of its shard, so its subject says when the action
    /// took place.
    #[must_use]
    pub fn command(&self) -> CommandBody {
        match &self.write {
            DeferredWrite::Action(action) => {
                let at = jiff::Timestamp::from_millisecond(self.at_ms).unwrap_or_default();
                let mut late = action.clone();
                late.add_note(&format!(" (recorded late; done at {at:.0})"));
                CommandBody::RecordAction(late)
            }
            DeferredWrite::Revocation(revocation) => CommandBody::RevokeDevice(revocation.clone()),
            DeferredWrite::BlockedKey(key) => CommandBody::BlockKey { public_key: *key },
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::limits::AUDIT_SUBJECT_BYTES_MAX;

    #[test]
    fn a_late_entry_names_the_time_of_its_action_however_long_its_subject() {
        for subject in ["site 1".to_owned(), "마".repeat(AUDIT_SUBJECT_BYTES_MAX)] {
            let deferred = Deferred {
                number: 1,
                at_ms: 1_584_057_600_250,
                write: DeferredWrite::Action(OperatorAction::new("a", "b", &subject)),
            };
            let CommandBody::RecordAction(late) = deferred.command() else {
                panic!("an action stays an action");
            };
            let note = " (recorded late; done at 2020-03-13T00:00:00Z)";
            assert!(subject.starts_with(late.subject.strip_suffix(note).unwrap()));
            assert!(late.subject.len() <= AUDIT_SUBJECT_BYTES_MAX);
        }
    }
}
