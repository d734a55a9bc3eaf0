//! Why a call was not answered, one enum per kind of operation.
//!
//! Invariant: "nothing was done" and "refused" are reported only if that is certain (see `outcome`). A denial is an
//! answer, not an error.

use std::{error::Error as _, fmt, iter::successors, time::Duration};

use quorate_link::client::cause_of;
use quorate_proto::{
    ids::RequestId,
    status::{self, ErrorReason},
};
use thiserror::Error;
use tonic::Status;

use crate::outcome::Attempt;

/// The service refused the request as it stands; sending it again would be refused again.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct Rejection {
    /// What is wrong; `None` if the refusal did not come from a gateway.
    pub reason: Option<ErrorReason>,
    /// The same in words.
    pub message: String,
    /// The field at fault, where it is one.
    pub field: Option<String>,
}

impl Rejection {
    /// A refusal that a terminal makes by itself, as a gateway would.
    pub fn new(reason: ErrorReason, message: impl fmt::Display) -> Self {
        Self {
            reason: Some(reason),
            message: message.to_string(),
            field: None,
        }
    }

    /// Names the field at fault.
    #[must_use]
    pub fn of_field(mut self, field: &str) -> Self {
        self.field = Some(field.to_owned());
        self
    }
}

/// No answer before the deadline.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub struct Outage {
    /// The last error of the service; `None` if no gateway was reached.
    pub reason: Option<ErrorReason>,
    /// The same in words.
    pub message: String,
    /// How often it was tried.
    pub attempts: u32,
    /// The delay that the service asked for after the last attempt.
    pub retry_after: Option<Duration>,
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match self.attempts {
            // The time passed while it waited for a connection, a login or its turn.
            0 => Ok(()),
            1 => f.write_str(" (after 1 attempt)"),
            attempts => write!(f, " (after {attempts} attempts)"),
        }
    }
}

/// An answer that breaks the contract: a gateway of another version, most likely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the gateway's answer cannot be read: {0}")]
pub struct MalformedAnswer(pub &'static str);

/// Why no session could be opened.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SessionError {
    /// The device is not enrolled at this site, or is enrolled with another key.
    #[error("login refused: {0}")]
    Rejected(Rejection),
    /// No gateway answered the login.
    #[error("login not answered: {0}")]
    Unavailable(Outage),
    /// The answer to the login cannot be read.
    #[error(transparent)]
    Malformed(MalformedAnswer),
}

/// Why a check or a list was not answered. Neither changes anything.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ReadError {
    /// The request itself is wrong.
    #[error(transparent)]
    Rejected(Rejection),
    /// The terminal could not log in.
    #[error(transparent)]
    Session(SessionError),
    /// No answer before the deadline.
    #[error(transparent)]
    Unavailable(Outage),
    /// The answer cannot be read.
    #[error(transparent)]
    Malformed(MalformedAnswer),
}

/// Why a sale or a void was not answered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WriteError {
    /// The request itself is wrong. Nothing was recorded.
    #[error(transparent)]
    Rejected(Rejection),
    /// The terminal could not log in. Nothing was recorded.
    #[error(transparent)]
    Session(SessionError),
    /// No answer before the deadline. Nothing was recorded.
    #[error("nothing was recorded: {0}")]
    Unavailable(Outage),
    /// It may or may not have been recorded. Sending it again with the same id is safe and returns the outcome.
    #[error("it is unknown whether {request_id} was recorded: {cause}")]
    OutcomeUnknown {
        /// Of the request in question.
        request_id: RequestId,
        /// The last error, in words.
        cause: String,
    },
}

impl ReadError {
    /// The outage that has stopped the call or its login.
    #[must_use]
    pub const fn outage(&self) -> Option<&Outage> {
        match self {
            Self::Unavailable(outage) | Self::Session(SessionError::Unavailable(outage)) => {
                Some(outage)
            }
            _ => None,
        }
    }
}

/// For a caller that keeps the request and will repeat it, an unknown outcome is one more outage.
impl From<WriteError> for ReadError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Rejected(rejection) => Self::Rejected(rejection),
            WriteError::Session(error) => Self::Session(error),
            WriteError::Unavailable(outage) => Self::Unavailable(outage),
            WriteError::OutcomeUnknown { cause, .. } => Self::Unavailable(Outage {
                reason: Some(ErrorReason::OutcomeUnknown),
                message: cause,
                attempts: 1,
                retry_after: None,
            }),
        }
    }
}

/// Why an operator's call was not answered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AdminError {
    /// The request itself is wrong, or the certificate is not an operator's.
    #[error(transparent)]
    Rejected(Rejection),
    /// No answer before the deadline. An import or a restore may be partly done; it can safely be repeated.
    #[error(transparent)]
    Unavailable(Outage),
    /// The change may or may not have been made; it can safely be repeated.
    #[error("it is unknown whether the change was made: {0}")]
    OutcomeUnknown(Outage),
}

/// How a call failed, over all its attempts.
#[derive(Debug)]
pub(crate) struct Failed {
    pub(crate) last: Attempt,
    pub(crate) message: String,
    pub(crate) field: Option<String>,
    pub(crate) attempts: u32,
    /// Whether any attempt may have been carried out.
    pub(crate) maybe_done: bool,
}

impl Failed {
    /// `gateway`: the address of the last attempt.
    pub(crate) fn new(
        last: Attempt,
        status: &Status,
        gateway: &str,
        attempts: u32,
        maybe_done: bool,
    ) -> Self {
        let words = in_words(status);
        let message = match last.unreachable {
            true => format!("gateway {gateway}: {words}"),
            false => words,
        };
        Self {
            last,
            message,
            field: status::metadata_of(status, status::METADATA_FIELD),
            attempts,
            maybe_done,
        }
    }

    /// The deadline passed between two attempts, or during one.
    pub(crate) fn late(attempts: u32, maybe_done: bool) -> Self {
        Self {
            last: Attempt {
                reason: None,
                maybe_done,
                retryable: true,
                unreachable: false,
                lacks_majority: false,
                retry_after: None,
            },
            message: "no answer before the deadline".to_owned(),
            field: None,
            attempts,
            maybe_done,
        }
    }

    /// The service has asked this caller to wait for longer than its deadline allows. This attempt was not sent, but an earlier one may have been.
    pub(crate) fn sent_back(wait: Duration) -> Self {
        let mut failed = Self::late(0, false);
        failed.last.reason = Some(ErrorReason::Overloaded);
        failed.last.retry_after = Some(wait);
        failed.message =
            "too many calls at once; this terminal must wait before its next call".to_owned();
        failed
    }

    /// The deadline passed while a terminal with so many `gateways` was connecting. An earlier attempt may have been sent.
    pub(crate) fn unconnected(first: &str, gateways: usize) -> Self {
        let others = if gateways > 1 {
            ", and no other gateway has answered"
        } else {
            ""
        };
        Self {
            message: format!("gateway {first}: connecting has timed out{others}"),
            ..Self::late(1, false)
        }
    }

    fn into_outage(self) -> Outage {
        Outage {
            reason: self.last.reason,
            message: self.message,
            attempts: self.attempts,
            retry_after: self.last.retry_after,
        }
    }

    fn split(self) -> Result<Rejection, Outage> {
        let internal = self.last.reason == Some(ErrorReason::Internal);
        if self.last.retryable || self.last.maybe_done || internal {
            return Err(self.into_outage());
        }
        Ok(Rejection {
            reason: self.last.reason,
            message: self.message,
            field: self.field,
        })
    }

    pub(crate) fn into_session(self) -> SessionError {
        self.split()
            .map_or_else(SessionError::Unavailable, SessionError::Rejected)
    }

    pub(crate) fn into_read(self) -> ReadError {
        self.split()
            .map_or_else(ReadError::Unavailable, ReadError::Rejected)
    }

    pub(crate) fn into_write(self, request_id: RequestId) -> WriteError {
        // The id belongs to another request: no attempt recorded this one, and none ever will.
        let conflict = self.last.reason == Some(ErrorReason::RequestIdConflict);
        if self.maybe_done && !conflict {
            return WriteError::OutcomeUnknown {
                request_id,
                cause: self.into_outage().to_string(),
            };
        }
        self.split()
            .map_or_else(WriteError::Unavailable, WriteError::Rejected)
    }

    pub(crate) fn into_change(self) -> AdminError {
        match self.maybe_done {
            true => AdminError::OutcomeUnknown(self.into_outage()),
            false => self.into_admin(),
        }
    }

    pub(crate) fn into_admin(self) -> AdminError {
        self.split()
            .map_or_else(AdminError::Unavailable, AdminError::Rejected)
    }
}

/// The message of a status; where it was made on this side, with the causes that say more.
fn in_words(status: &Status) -> String {
    let mut words = status.message().to_owned();
    let sources = successors(status.source(), |error| (*error).source());
    // The library wraps every cause in this text.
    let mut causes = sources.filter(|error| error.to_string() != "transport error");
    if let Some(cause) = causes.next().map(cause_of) {
        if cause.contains(&words) {
            words = cause;
        } else if !words.contains(&cause) {
            words = format!("{words}: {cause}");
        }
    }
    if words.is_empty() {
        words = status.code().description().to_owned();
    }
    words
}

#[cfg(test)]
mod tests {
    use quorate_proto::status::to_status;

    use super::*;

    fn failed(reason: ErrorReason, maybe_done: bool) -> Failed {
        let status = to_status(reason, "in words", &[], None);
        let last = Attempt::judge(&status);
        let maybe_done = maybe_done || last.maybe_done;
        Failed::new(last, &status, "127.0.0.1:1", 2, maybe_done)
    }

    fn request_id() -> RequestId {
        RequestId::from_bytes([7; 16]).expect("not nil")
    }

    #[test]
    fn an_unknown_outcome_of_an_earlier_attempt_stays_unknown() {
        for reason in [ErrorReason::ShardUnavailable, ErrorReason::SessionExpired] {
            let error = failed(reason, true).into_write(request_id());
            assert!(
                matches!(error, WriteError::OutcomeUnknown { request_id: id, .. } if id == request_id())
            );
        }
    }

    #[test]
    fn attempts_are_counted_only_if_there_were_any() {
        let text = |attempts| Failed::late(attempts, false).into_read().to_string();
        assert_eq!(text(0), "no answer before the deadline");
        assert_eq!(text(2), "no answer before the deadline (after 2 attempts)");
    }

    #[test]
    fn a_conflict_means_that_nothing_was_recorded() {
        let error = failed(ErrorReason::RequestIdConflict, true).into_write(request_id());
        assert!(matches!(error, WriteError::Rejected(_)));
    }

    #[test]
    fn attempts_that_changed_nothing_are_reported_as_such() {
        let error = failed(ErrorReason::ShardUnavailable, false).into_write(request_id());
        assert!(matches!(error, WriteError::Unavailable(ref outage) if outage.attempts == 2));
        let error = failed(ErrorReason::InvalidQuantity, false).into_write(request_id());
        assert!(matches!(error, WriteError::Rejected(_)));
    }

    #[test]
    fn an_internal_error_is_not_reported_as_a_wrong_request() {
        let error = failed(ErrorReason::Internal, false).into_write(request_id());
        assert!(matches!(error, WriteError::OutcomeUnknown { .. }));
        let error = failed(ErrorReason::Internal, false).into_read();
        assert!(matches!(error, ReadError::Unavailable(_)));
    }
}
