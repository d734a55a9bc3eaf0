//! Exit codes, and the failures that lead to them.
//!
//! Invariant: a failure is one sentence that says what to do next; `main` prints it once.

use std::fmt;

use quorate_client::{
    AdminError, ImportError, OpenError, Outage, ReadError, Rejection, SessionError, WriteError,
};
use quorate_link::{IdentityError, certs::CertificateError, client::RefusedCertificate};
use quorate_proto::{ids::RequestId, status::ErrorReason};
use serde_json::json;

use crate::{expiry::RENEWAL, ui::output::counted};

/// Exit codes. Scripts depend on the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Done; for a sale or check: granted.
    Ok = 0,
    /// An unexpected error.
    Failed = 1,
    /// Wrong usage, configuration or input.
    Usage = 2,
    /// The sale or check was denied, the void refused. An answer, not an error.
    Denied = 3,
    /// It may or may not have been recorded.
    Unknown = 4,
    /// Nothing was done: the service is unreachable, unavailable or overloaded.
    Unavailable = 5,
    /// Replicas or counts differ.
    Difference = 6,
}

impl Exit {
    /// For a sale, a check or a void.
    pub const fn granted(granted: bool) -> Self {
        match granted {
            true => Self::Ok,
            false => Self::Denied,
        }
    }

    /// For a command that works through a file, and may have to leave out parts of it.
    pub const fn complete(is_complete: bool) -> Self {
        if is_complete { Self::Ok } else { Self::Usage }
    }

    /// For a verification.
    pub const fn verified(is_sound: bool) -> Self {
        if is_sound { Self::Ok } else { Self::Difference }
    }
}

/// For `--help`.
pub const EXIT_CODES_HELP: &str = "\
Exit codes:
  0  done; for sell and check: granted
  1  unexpected failure
  2  wrong usage, configuration or input
  3  denied, or some slips rejected (an answer: the reason is printed)
  4  unknown outcome: repeat it, with the same --request-id if it has one; that is safe
  5  service unavailable or overloaded: nothing was done
  6  a verification found a difference";

/// Why a command failed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The exit code of the process.
    pub exit: Exit,
    /// What happened, without a full stop.
    pub what: String,
    /// What to do next, without a full stop.
    pub next: Option<String>,
    /// The id of the failed request.
    pub request_id: Option<RequestId>,
    /// The reason in the contract's error table.
    pub reason: Option<ErrorReason>,
    /// The field of the contract that is wrong: for programs only.
    pub field: Option<String>,
}

impl Failure {
    /// A failure without advice; [`Self::next`] adds it.
    pub fn new(exit: Exit, what: impl Into<String>) -> Self {
        Self {
            exit,
            what: what.into(),
            next: None,
            request_id: None,
            reason: None,
            field: None,
        }
    }

    /// Wrong usage, configuration or input.
    pub fn usage(what: impl Into<String>) -> Self {
        Self::new(Exit::Usage, what)
    }

    /// An error that the user did not cause.
    pub fn unexpected(what: impl Into<String>) -> Self {
        Self::new(Exit::Failed, what)
    }

    /// Sets the advice on what to do next.
    pub fn next(self, next: impl Into<String>) -> Self {
        Self {
            next: Some(next.into()),
            ..self
        }
    }

    /// Puts what the failure means for the command in front of its cause.
    pub fn with_effect(mut self, effect: &str) -> Self {
        self.what = format!("{effect}: {}", self.what);
        self
    }

    /// Whether a gateway has refused the caller's certificate, which says nothing about the cluster's health.
    pub fn is_about_own_certificate(&self) -> bool {
        use RefusedCertificate::{Ours, OursOutOfDate, OursRevoked};
        let refused = RefusedCertificate::named_in(&self.what);
        matches!(refused, Some(Ours | OursOutOfDate | OursRevoked))
            || (self.reason == Some(ErrorReason::RoleRequired) && !self.is_from_guard())
    }

    /// Whether a guard of the help desk has stopped an operator who has the role for the call.
    pub fn is_from_guard(&self) -> bool {
        is_from_guard(self.reason, &self.what)
    }

    /// As `-o json` prints it.
    pub fn to_json(&self) -> serde_json::Value {
        json!({ "error": {
            "exit_code": self.exit as u8,
            "reason": self.reason.map(ErrorReason::name),
            "field": self.field,
            "message": self.what,
            "next": self.next,
            "request_id": self.request_id.map(|id| id.to_string()),
        }})
    }

    fn rejected(rejection: &Rejection) -> Self {
        let next = if rejection.message == IdentityError::ForeignCluster.to_string() {
            Some(OTHER_CLUSTER)
        } else if rejection.message == UNKNOWN_CALL {
            Some(
                "the gateway does not know this call: upgrade the cluster, or use the command of its release",
            )
        } else if is_from_guard(rejection.reason, &rejection.message) {
            None
        } else {
            advice(rejection.reason)
        };
        Self {
            reason: rejection.reason,
            field: rejection.field.clone(),
            next: next.map(str::to_owned),
            ..Self::usage(rejection.message.clone())
        }
    }

    fn outage(outage: &Outage) -> Self {
        let exit = match outage.reason {
            Some(ErrorReason::Internal) => Exit::Failed,
            _ => Exit::Unavailable,
        };
        let failure = Self {
            reason: outage.reason,
            ..Self::new(exit, outage.to_string())
        };
        failure.next(match (outage.reason, outage.retry_after) {
            (Some(ErrorReason::Internal), _) => "see the gateway's log".to_owned(),
            (_, Some(delay)) => format!("try again in {:.1} s", delay.as_secs_f64()),
            (None, None) => connection_advice(&outage.message).to_owned(),
            (Some(_), None) => "try again".to_owned(),
        })
    }

    fn malformed(error: impl fmt::Display) -> Self {
        Self::unexpected(error.to_string()).next("use a client of the gateways' version")
    }
}

/// How tonic describes the code UNIMPLEMENTED.
const UNKNOWN_CALL: &str = "Operation is not implemented or not supported";

const OTHER_CLUSTER: &str =
    "use a context of this cluster: `quorate pki issue operator` in its directory writes one";

/// The guards of the help desk share their reason with a missing role. Their messages name the remedy.
fn is_from_guard(reason: Option<ErrorReason>, message: &str) -> bool {
    let phrases = ["your daily budget", "only a registrar may"];
    reason == Some(ErrorReason::RoleRequired) && phrases.iter().any(|it| message.contains(it))
}

/// For a call that has reached no gateway. One that refuses a certificate, or whose certificate is refused, is running.
fn connection_advice(message: &str) -> &'static str {
    match RefusedCertificate::named_in(message) {
        None if message.contains("timed out") || message.contains("before the deadline") => {
            "on a slow line, allow more time with --timeout; otherwise, is the cluster running, and is this the right context?"
        }
        None => "is the cluster running, and is this the right context?",
        Some(RefusedCertificate::OursOutOfDate) => RENEWAL,
        Some(RefusedCertificate::OursRevoked) => "`quorate pki issue operator` makes one",
        Some(RefusedCertificate::Ours) => OTHER_CLUSTER,
        Some(RefusedCertificate::TheirsOutOfDate) => {
            "is the clock of this machine right? If so, the gateway needs a new certificate: `quorate pki renew`, then `quorate deploy`"
        }
        Some(_) => {
            "is this the context of another cluster? If the authority was replaced, ask for the new ca.pem"
        }
    }
}

fn advice(reason: Option<ErrorReason>) -> Option<&'static str> {
    match reason? {
        ErrorReason::InvalidCitizenId => Some("read the card again"),
        ErrorReason::UnknownProgram => {
            Some("`quorate admin status` lists the programs; name one of them")
        }
        ErrorReason::UnknownSite => Some(
            "import it with `quorate admin sites import`, or wait if the cluster has yet to be restored",
        ),
        ErrorReason::UnknownDevice => {
            Some("enrol this device with `quorate admin device enroll`, or choose another context")
        }
        ErrorReason::TooManyTerminals => {
            Some("an operator frees the places of a site with `quorate admin sessions forget CODE`")
        }
        ErrorReason::DeviceRevoked => {
            Some("an operator enrols a new key with `quorate admin device enroll --replace`")
        }
        ErrorReason::SiteSuspended => {
            Some("an operator lifts the suspension with `quorate admin sites resume`")
        }
        ErrorReason::DeviceKeyConflict => Some(
            "give the device another name, or give `quorate admin device enroll --replace` a new key file",
        ),
        ErrorReason::RequestIdConflict => {
            Some("this call changed nothing; if it is a new request, give it another --request-id")
        }
        ErrorReason::RoleRequired => Some("choose a context that has such a certificate"),
        ErrorReason::SessionMissing | ErrorReason::SessionExpired | ErrorReason::SessionInvalid => {
            Some("do all gateways have the same token key and the right time?")
        }
        ErrorReason::TooManyLookups => Some(
            "check only the people you serve; `lookups_per_minute` in gateway.toml sets the limit",
        ),
        // Its message names the remedy, because terminals of others show it too.
        ErrorReason::RecordSetAside
        | ErrorReason::InvalidQuantity
        | ErrorReason::InvalidRequestId
        | ErrorReason::InvalidField
        | ErrorReason::MessageTooLarge
        | ErrorReason::DeadlinePassed
        | ErrorReason::OutcomeUnknown
        | ErrorReason::ShardUnavailable
        | ErrorReason::Overloaded
        | ErrorReason::Internal => None,
    }
}

impl std::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.next {
            Some(next) => write!(f, "{}; {next}", self.what),
            None => f.write_str(&self.what),
        }
    }
}

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Self {
        match &error {
            SessionError::Rejected(rejection) => Self {
                what: error.to_string(),
                ..Self::rejected(rejection)
            },
            SessionError::Unavailable(outage) => Self {
                what: error.to_string(),
                ..Self::outage(outage)
            },
            SessionError::Malformed(malformed) => Self::malformed(malformed),
        }
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Rejected(rejection) => Self::rejected(&rejection),
            ReadError::Session(error) => error.into(),
            ReadError::Unavailable(outage) => Self::outage(&outage),
            ReadError::Malformed(malformed) => Self::malformed(malformed),
        }
    }
}

impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Self {
        match &error {
            WriteError::Rejected(rejection) => Self::rejected(rejection),
            WriteError::Session(session) => session.clone().into(),
            WriteError::Unavailable(outage) => Self {
                what: error.to_string(),
                ..Self::outage(outage)
            },
            WriteError::OutcomeUnknown { request_id, .. } => Self {
                request_id: Some(*request_id),
                reason: Some(ErrorReason::OutcomeUnknown),
                ..Self::new(Exit::Unknown, error.to_string())
            }
            .next(format!(
                "repeat the same command with --request-id {request_id}: it is recorded once at most"
            )),
        }
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Rejected(rejection) => Self::rejected(&rejection),
            AdminError::Unavailable(outage) => Self::outage(&outage),
            AdminError::OutcomeUnknown(_) => Self {
                reason: Some(ErrorReason::OutcomeUnknown),
                ..Self::new(Exit::Unknown, error.to_string())
            }
            .next("repeat the same command"),
        }
    }
}

impl From<ImportError> for Failure {
    fn from(error: ImportError) -> Self {
        let sites = counted(error.sites_done, "site");
        let refused = matches!(error.source, AdminError::Rejected(_));
        let failure =
            Self::from(error.source).with_effect(&format!("the import stopped after {sites}"));
        match refused {
            true => failure,
            false => failure.next("run the import again: existing sites stay"),
        }
    }
}

impl From<OpenError> for Failure {
    fn from(error: OpenError) -> Self {
        Self::usage(error.to_string()).next("check `gateways` and the certificates of the context")
    }
}

impl From<CertificateError> for Failure {
    fn from(error: CertificateError) -> Self {
        Self::unexpected(format!("cannot make certificates: {error}"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn outage(reason: Option<ErrorReason>) -> Outage {
        Outage {
            reason,
            message: "no leader".to_owned(),
            attempts: 3,
            retry_after: None,
        }
    }

    fn rejection(reason: ErrorReason) -> Rejection {
        Rejection {
            reason: Some(reason),
            message: "that is wrong".to_owned(),
            field: Some("quantity".to_owned()),
        }
    }

    #[test]
    fn a_certificate_that_is_not_valid_yet_points_to_the_clock() {
        let message = "certificate not valid yet: verification time 1577509568 (UNIX)".to_owned();
        let outage = Outage {
            message,
            ..outage(None)
        };
        let next = Failure::outage(&outage).next.unwrap();
        assert!(next.contains("clock"), "{next}");
    }

    #[test]
    fn a_revoked_certificate_is_no_outage_of_the_cluster() {
        let message = "the peer refuses the certificate of this process: it is revoked".to_owned();
        let revoked = Failure::outage(&Outage {
            message,
            ..outage(None)
        });
        assert!(revoked.is_about_own_certificate() && revoked.to_string().contains("pki issue"));
        assert!(!Failure::outage(&outage(None)).is_about_own_certificate());
    }

    #[test]
    fn every_error_has_its_exit_code() {
        let request_id = RequestId::from_bytes([1; 16]).unwrap();
        let unknown = WriteError::OutcomeUnknown {
            request_id,
            cause: String::new(),
        };
        let wrong = rejection(ErrorReason::InvalidQuantity);
        let cases: [(Failure, Exit); 9] = [
            (WriteError::Rejected(wrong.clone()).into(), Exit::Usage),
            (unknown.into(), Exit::Unknown),
            (
                AdminError::OutcomeUnknown(outage(None)).into(),
                Exit::Unknown,
            ),
            (
                WriteError::Unavailable(outage(Some(ErrorReason::Overloaded))).into(),
                Exit::Unavailable,
            ),
            (
                WriteError::Session(SessionError::Unavailable(outage(None))).into(),
                Exit::Unavailable,
            ),
            (
                ReadError::Unavailable(outage(Some(ErrorReason::Internal))).into(),
                Exit::Failed,
            ),
            (ReadError::Rejected(wrong.clone()).into(), Exit::Usage),
            (AdminError::Rejected(wrong).into(), Exit::Usage),
            (
                AdminError::Unavailable(outage(None)).into(),
                Exit::Unavailable,
            ),
        ];
        for (failure, exit) in cases {
            assert_eq!(failure.exit, exit, "{failure}");
        }
    }

    #[test]
    fn an_unknown_outcome_names_the_request_to_repeat() {
        let request_id = RequestId::from_bytes([1; 16]).unwrap();
        let failure = Failure::from(WriteError::OutcomeUnknown {
            request_id,
            cause: "connection lost".to_owned(),
        });
        let id = request_id.to_string();
        assert!(failure.to_string().contains(&format!("--request-id {id}")));
        assert_eq!(failure.to_json()["error"]["request_id"], id);
        assert_eq!(failure.to_json()["error"]["exit_code"], 4);
    }

    #[test]
    fn fields_of_the_contract_are_named_to_programs_only() {
        let failure = Failure::from(ReadError::Rejected(rejection(ErrorReason::InvalidField)));
        assert_eq!(failure.to_string(), "that is wrong");
        assert_eq!(failure.to_json()["error"]["field"], "quantity");
    }

    #[test]
    fn only_the_gateway_names_a_missing_role() {
        let refused = AdminError::Rejected(rejection(ErrorReason::RoleRequired));
        assert!(!Failure::from(refused).to_string().contains("role"));
    }
}
