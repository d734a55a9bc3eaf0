//! What a gRPC status means for the request: whether it may have been carried out, and whether to retry. Pure.
//!
//! Invariant: a request counts as not done only if the connection was never made or the service said so. In every
//! other case it may have been done.

use std::{error::Error as _, time::Duration};

use quorate_proto::{
    reach::HAS_MAJORITY_HEADER,
    status::{self, ErrorReason},
};
use tonic::{Code, ConnectError, Status};

use crate::second_attempt::SILENCE_USUAL;

/// One failed attempt.
#[derive(Debug)]
pub(crate) struct Attempt {
    /// The reason, if the error came from a gateway.
    pub(crate) reason: Option<ErrorReason>,
    /// False only if it is certain that this attempt changed nothing.
    pub(crate) maybe_done: bool,
    /// Whether the same request may be sent again.
    pub(crate) retryable: bool,
    /// Whether to try another gateway: this one could not be reached or cannot sell, or the connection was lost.
    pub(crate) unreachable: bool,
    /// Whether the gateway has rejected the call because it reaches no majority of the nodes.
    pub(crate) lacks_majority: bool,
    /// The pause that the service asked for.
    pub(crate) retry_after: Option<Duration>,
}

impl Attempt {
    pub(crate) fn judge(status: &Status) -> Self {
        if let Some(reason) = status::reason_of(status) {
            return Self {
                reason: Some(reason),
                maybe_done: maybe_done(reason),
                retryable: reason.retryable(),
                unreachable: status::metadata_of(status, status::METADATA_GATEWAY_NOT_READY)
                    .is_some(),
                lacks_majority: status
                    .metadata()
                    .get(HAS_MAJORITY_HEADER)
                    .is_some_and(|it| it == "false"),
                retry_after: status::retry_after_of(status),
            };
        }
        let never_sent = never_sent(status);
        Self {
            reason: None,
            maybe_done: !never_sent && !refused_by_code(status.code()),
            retryable: never_sent || broke_off(status),
            unreachable: never_sent || broke_off(status),
            lacks_majority: false,
            retry_after: None,
        }
    }

    /// Whether the request did not leave this machine, or only reached a gateway that cannot sell.
    pub(crate) fn never_sent(&self) -> bool {
        self.unreachable && !self.maybe_done
    }

    /// Whether the gateway has got no answer from the shard, in an attempt that took this `time`. Another gateway might.
    pub(crate) fn found_no_shard(&self, time: Duration) -> bool {
        match self.reason {
            Some(ErrorReason::OutcomeUnknown | ErrorReason::ShardUnavailable) => true,
            Some(ErrorReason::DeadlinePassed) => time >= SILENCE_USUAL,
            _ => false,
        }
    }

    /// Whether the session has ended; the request itself may be fine.
    pub(crate) fn session_over(&self) -> bool {
        matches!(
            self.reason,
            Some(
                ErrorReason::SessionMissing
                    | ErrorReason::SessionExpired
                    | ErrorReason::SessionInvalid
            )
        )
    }
}

/// Whether a request may have been recorded although this error was returned.
const fn maybe_done(reason: ErrorReason) -> bool {
    match reason {
        ErrorReason::OutcomeUnknown | ErrorReason::Internal => true,
        ErrorReason::InvalidCitizenId
        | ErrorReason::InvalidQuantity
        | ErrorReason::InvalidRequestId
        | ErrorReason::InvalidField
        | ErrorReason::UnknownProgram
        | ErrorReason::UnknownSite
        | ErrorReason::UnknownDevice
        | ErrorReason::TooManyTerminals
        | ErrorReason::DeviceRevoked
        | ErrorReason::SiteSuspended
        | ErrorReason::DeviceKeyConflict
        | ErrorReason::RequestIdConflict
        | ErrorReason::SessionMissing
        | ErrorReason::SessionExpired
        | ErrorReason::SessionInvalid
        | ErrorReason::RoleRequired
        | ErrorReason::MessageTooLarge
        | ErrorReason::DeadlinePassed
        | ErrorReason::ShardUnavailable
        | ErrorReason::Overloaded
        | ErrorReason::TooManyLookups
        | ErrorReason::RecordSetAside => false,
    }
}

/// Whether no connection was made, so that nothing was sent.
fn never_sent(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(error) = source {
        if error.is::<ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// Whether the connection was lost during the call. Such a status is created locally and has a source; one that was
/// received has none. Proxies return UNAVAILABLE.
fn broke_off(status: &Status) -> bool {
    status.source().is_some() || status.code() == Code::Unavailable
}

/// Codes with which a foreign server refuses a call before it does anything.
const fn refused_by_code(code: Code) -> bool {
    matches!(
        code,
        Code::InvalidArgument
            | Code::NotFound
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::Unimplemented
    )
}

#[cfg(test)]
mod tests {
    use quorate_proto::status::to_status;

    use super::*;

    #[test]
    fn a_known_reason_decides() {
        for reason in ErrorReason::ALL.iter().copied() {
            let attempt = Attempt::judge(&to_status(reason, "", &[], Some(Duration::from_secs(1))));
            assert_eq!(attempt.reason, Some(reason));
            assert_eq!(attempt.retryable, reason.retryable(), "{reason:?}");
            assert!(!attempt.unreachable);
            assert_eq!(attempt.retry_after.is_some(), reason.retryable());
        }
        let unknown = Attempt::judge(&to_status(ErrorReason::OutcomeUnknown, "", &[], None));
        assert!(unknown.maybe_done);
        let busy = Attempt::judge(&to_status(ErrorReason::Overloaded, "", &[], None));
        assert!(!busy.maybe_done);
    }

    #[test]
    fn a_refused_connection_changed_nothing() {
        let refused = ConnectError("connection refused".into());
        let attempt = Attempt::judge(&Status::from_error(Box::new(refused)));
        assert!(!attempt.maybe_done && attempt.retryable && attempt.unreachable);
    }

    #[test]
    fn a_lost_connection_may_have_changed_anything() {
        let lost = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        let attempt = Attempt::judge(&Status::from_error(Box::new(lost)));
        assert!(attempt.maybe_done && attempt.retryable && attempt.unreachable);
    }

    #[test]
    fn a_foreign_server_is_not_retried() {
        let attempt = Attempt::judge(&Status::unimplemented("no such service"));
        assert!(!attempt.maybe_done && !attempt.retryable && !attempt.unreachable);
        let attempt = Attempt::judge(&Status::unknown("?"));
        assert!(attempt.maybe_done && !attempt.retryable);
    }
}
