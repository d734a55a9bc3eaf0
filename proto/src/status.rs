//! The error table: the reasons for which a call fails, their gRPC codes, and whether a retry can help.
//!
//! Invariants: an error contains exactly one `ErrorInfo` with the domain [`DOMAIN`], and a `RetryInfo` if its reason is
//! [`retryable`](ErrorReason::retryable). Its message and metadata never contain a national ID. A denied sale is an answer, not an error.

use std::{collections::HashMap, time::Duration};

use tonic::{Code, Status, metadata::MetadataValue};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::limits::RETRY_AFTER_DEFAULT;

/// `ErrorInfo.domain` of every error.
pub const DOMAIN: &str = "quorate.v1";

/// Metadata key for the invalid field of the request.
pub const METADATA_FIELD: &str = "field";

/// Metadata key for the id of the request whose outcome is unknown.
pub const METADATA_REQUEST_ID: &str = "request_id";

/// Metadata key that is present if the gateway itself cannot sell, so that the caller should try another one.
pub const METADATA_GATEWAY_NOT_READY: &str = "gateway_not_ready";

/// The trailer from which the retries of other gRPC clients take their delay, milliseconds.
const PUSHBACK: &str = "grpc-retry-pushback-ms";

macro_rules! reasons {
    ($($(#[$doc:meta])* $variant:ident = $name:literal, $code:ident, $retry:literal;)*) => {
        /// Why a call failed.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ErrorReason {
            $($(#[$doc])* $variant,)*
        }

        impl ErrorReason {
            /// Every reason.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// `ErrorInfo.reason`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// The gRPC code.
            #[must_use]
            pub const fn code(self) -> Code {
                match self {
                    $(Self::$variant => Code::$code,)*
                }
            }

            /// Whether the same call can succeed if it is repeated with the same request id.
            #[must_use]
            pub const fn retryable(self) -> bool {
                match self {
                    $(Self::$variant => $retry,)*
                }
            }

            /// The reason with this [`name`](Self::name).
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|reason| reason.name() == name)
            }
        }
    };
}

// Variant = name, gRPC code, retryable. Clients of earlier releases judge a reason that they do not know by its code, and take only
// some codes for a refusal (`refused_by_code` in the client).
reasons! {
    /// The national ID is malformed. The error does not contain it.
    InvalidCitizenId = "INVALID_CITIZEN_ID", InvalidArgument, false;
    /// The quantity is 0 or exceeds the largest single sale that the rule allows.
    InvalidQuantity = "INVALID_QUANTITY", InvalidArgument, false;
    /// The request id is missing, nil or not a UUID.
    InvalidRequestId = "INVALID_REQUEST_ID", InvalidArgument, false;
    /// Another field is invalid. The metadata `field` contains its name.
    InvalidField = "INVALID_FIELD", InvalidArgument, false;
    /// There is no program with this id.
    UnknownProgram = "UNKNOWN_PROGRAM", InvalidArgument, false;
    /// There is no site with this code.
    UnknownSite = "UNKNOWN_SITE", NotFound, false;
    /// The site has no such device, or the signature is invalid. Deliberately, both have the same reason.
    UnknownDevice = "UNKNOWN_DEVICE", Unauthenticated, false;
    /// As many terminals as allowed are logged in at this site. The message names one of them and says when its session
    /// ends. An operator can free its place earlier.
    TooManyTerminals = "TOO_MANY_TERMINALS", FailedPrecondition, false;
    /// An operator has revoked the device, for example because it was lost.
    DeviceRevoked = "DEVICE_REVOKED", PermissionDenied, false;
    /// An operator has suspended the site. Its terminals can only upload slips.
    SiteSuspended = "SITE_SUSPENDED", PermissionDenied, false;
    /// The device is already enrolled with another key, or this key was revoked.
    DeviceKeyConflict = "DEVICE_KEY_CONFLICT", AlreadyExists, false;
    /// The request id was already used with other content, or its sale was undone before it arrived.
    RequestIdConflict = "REQUEST_ID_CONFLICT", AlreadyExists, false;
    /// The call has no session token.
    SessionMissing = "SESSION_MISSING", Unauthenticated, false;
    /// The session token has expired. Open a new session.
    SessionExpired = "SESSION_EXPIRED", Unauthenticated, false;
    /// The session token was not issued by this cluster.
    SessionInvalid = "SESSION_INVALID", Unauthenticated, false;
    /// The peer's certificate does not have the role that the call requires.
    RoleRequired = "ROLE_REQUIRED", PermissionDenied, false;
    /// The message is too large.
    MessageTooLarge = "MESSAGE_TOO_LARGE", ResourceExhausted, false;
    /// The deadline passed. Nothing was recorded.
    DeadlinePassed = "DEADLINE_PASSED", DeadlineExceeded, true;
    /// The request may or may not have been recorded. The metadata `request_id` contains its id. Repeating the request
    /// with the same id is safe and returns the outcome.
    OutcomeUnknown = "OUTCOME_UNKNOWN", DeadlineExceeded, true;
    /// The shard has no reachable leader. Nothing was recorded. With the metadata `gateway_not_ready`, this gateway cannot sell
    /// at all: try another one.
    ShardUnavailable = "SHARD_UNAVAILABLE", Unavailable, true;
    /// The service is overloaded. Nothing was recorded. `RetryInfo` contains the time to wait before a retry.
    Overloaded = "OVERLOADED", ResourceExhausted, true;
    /// The device has looked up too many people without selling to them. `RetryInfo` contains the time to wait before
    /// the next one.
    TooManyLookups = "TOO_MANY_LOOKUPS", ResourceExhausted, true;
    /// An unexpected error in the service.
    Internal = "INTERNAL", Internal, false;
    /// This holder's record contradicts itself and was set aside. Nothing was recorded, and other holders can buy. It lasts until an
    /// operator has rebuilt the record, so keep a void or a settlement and send it again later.
    RecordSetAside = "RECORD_SET_ASIDE", PermissionDenied, false;
}

/// Builds the gRPC status of an error.
///
/// `metadata` must not contain secrets. `retry_after` is ignored if the reason is not
/// [`retryable`](ErrorReason::retryable); `None` stands for [`RETRY_AFTER_DEFAULT`].
#[must_use]
pub fn to_status(
    reason: ErrorReason,
    message: impl Into<String>,
    metadata: &[(&str, &str)],
    retry_after: Option<Duration>,
) -> Status {
    let metadata: HashMap<String, String> = metadata
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect();
    let retry_after = reason
        .retryable()
        .then(|| retry_after.unwrap_or(RETRY_AFTER_DEFAULT));
    let mut details = ErrorDetails::with_error_info(reason.name(), DOMAIN, metadata);
    if retry_after.is_some() {
        details.set_retry_info(retry_after);
    }
    let mut status = Status::with_error_details(reason.code(), message, details);
    if let Some(delay) = retry_after {
        let pushback = MetadataValue::from(delay.as_millis() as u64);
        status.metadata_mut().insert(PUSHBACK, pushback);
    }
    status
}

/// The reason of an error; `None` if it does not come from Quorate.
#[must_use]
pub fn reason_of(status: &Status) -> Option<ErrorReason> {
    let info = status.get_details_error_info()?;
    (info.domain == DOMAIN)
        .then(|| ErrorReason::from_name(&info.reason))
        .flatten()
}

/// How long to wait before a retry; `None` if the error does not say.
#[must_use]
pub fn retry_after_of(status: &Status) -> Option<Duration> {
    status.get_details_retry_info()?.retry_delay
}

/// A metadata value of an error; `None` if it is missing or the error does not come from Quorate.
#[must_use]
pub fn metadata_of(status: &Status, key: &str) -> Option<String> {
    let mut info = status.get_details_error_info()?;
    (info.domain == DOMAIN)
        .then(|| info.metadata.remove(key))
        .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_round_trips_through_a_status() {
        for reason in ErrorReason::ALL.iter().copied() {
            let delay = Duration::from_millis(250);
            let metadata = [(METADATA_FIELD, "quantity")];
            let status = to_status(reason, "a message", &metadata, Some(delay));
            assert_eq!(status.code(), reason.code());
            assert_eq!(status.message(), "a message");
            assert_eq!(reason_of(&status), Some(reason));
            assert_eq!(
                metadata_of(&status, METADATA_FIELD).as_deref(),
                Some("quantity")
            );
            assert_eq!(metadata_of(&status, METADATA_REQUEST_ID), None);
            assert_eq!(retry_after_of(&status), reason.retryable().then_some(delay));
            let pushback = status.metadata().get(PUSHBACK);
            assert_eq!(pushback.is_some_and(|ms| ms == "250"), reason.retryable());

            let details = status.get_error_details_vec();
            assert_eq!(details.len(), if reason.retryable() { 2 } else { 1 });
        }
    }

    /// Clients retry only what has a `RetryInfo`, and a sale whose outcome is unknown must be repeated.
    #[test]
    fn every_retryable_error_says_when_to_retry() {
        for reason in ErrorReason::ALL.iter().copied() {
            let status = to_status(reason, "a message", &[], None);
            let delay = reason.retryable().then_some(RETRY_AFTER_DEFAULT);
            assert_eq!(retry_after_of(&status), delay, "{reason:?}");
        }
    }

    #[test]
    fn names_are_unique_and_in_upper_case() {
        let mut names: Vec<_> = ErrorReason::ALL
            .iter()
            .map(|reason| reason.name())
            .collect();
        for name in &names {
            assert!(
                name.bytes()
                    .all(|byte| byte.is_ascii_uppercase() || byte == b'_')
            );
        }
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), ErrorReason::ALL.len());
    }

    #[test]
    fn errors_of_other_services_have_no_reason() {
        assert_eq!(reason_of(&Status::unavailable("from a proxy")), None);
        let foreign = ErrorDetails::with_error_info("OVERLOADED", "example.com", HashMap::new());
        let status = Status::with_error_details(Code::Unavailable, "", foreign);
        assert_eq!(reason_of(&status), None);
    }
}
