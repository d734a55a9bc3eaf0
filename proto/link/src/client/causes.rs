//! Says why a connection failed, and what to do.

use std::{collections::BTreeSet, error::Error, io, iter};

use rustls::{AlertDescription, CertificateError};

use crate::limits;

/// The causes that were logged since a peer was last reached. The first one is rarely the one that lasts.
#[derive(Debug, Default)]
pub struct LoggedCauses(BTreeSet<String>);

impl LoggedCauses {
    /// Notes a cause, and returns whether it should be logged. Causes that differ only in numbers, such as times, are the same.
    pub fn is_new(&mut self, cause: &str) -> bool {
        let words = cause.replace(|it: char| it.is_ascii_digit(), "");
        self.0.len() < limits::CAUSES_LOGGED_MAX && self.0.insert(words)
    }
}

const THEIRS_REFUSED: &str = "the peer's certificate is refused here";
const OURS_REFUSED: &str = "the peer refuses the certificate of this process";
const OUT_OF_DATE: &str = "it has expired or is not valid yet";
const REVOKED: &str = "it is revoked";

/// Which certificate has made a handshake fail. The peer runs in each case, because it has answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusedCertificate {
    /// That of this process, which has expired or is not valid yet by the peer's clock.
    OursOutOfDate,
    /// That of this process, which is revoked.
    OursRevoked,
    /// That of this process, for another reason, such as its authority.
    Ours,
    /// That of the peer, which has expired or is not valid yet by this machine's clock.
    TheirsOutOfDate,
    /// That of the peer, for another reason, such as its authority.
    Theirs,
}

impl RefusedCertificate {
    /// Reads a message that contains the result of [`cause_of`]. `None`: no certificate is the cause.
    #[must_use]
    pub fn named_in(message: &str) -> Option<Self> {
        if let Some((_, why)) = message.split_once(OURS_REFUSED) {
            Some(if why.contains(OUT_OF_DATE) {
                Self::OursOutOfDate
            } else if why.contains(REVOKED) {
                Self::OursRevoked
            } else {
                Self::Ours
            })
        } else if message.contains("verification time") {
            // The words of rustls.
            Some(Self::TheirsOutOfDate)
        } else {
            message.contains(THEIRS_REFUSED).then_some(Self::Theirs)
        }
    }
}

/// The message of `error` with its causes. The outermost message of a failed connection alone says only "transport error".
#[must_use]
pub fn cause_of(error: &dyn Error) -> String {
    let mut text = error.to_string();
    for cause in iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.to_string();
        if !text.contains(&cause) && cause != "transport error" {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Names whose certificate has made a handshake fail. Other errors stay as they are.
pub(super) fn of_handshake(error: io::Error) -> io::Error {
    let text = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(fault)) => {
            format!("{THEIRS_REFUSED}: {}", theirs(fault))
        }
        Some(rustls::Error::AlertReceived(alert)) if let Some(why) = ours(*alert) => {
            format!("{OURS_REFUSED}: {why}")
        }
        _ => return error,
    };
    io::Error::new(error.kind(), text)
}

fn theirs(fault: &CertificateError) -> String {
    match fault {
        // The signature is bad if another authority has the same name.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "its authority is not in the `ca` file of this process; correct the address, or add the authority".to_owned()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            format!("{fault}; correct the address, or give the peer a certificate with that name")
        }
        _ => fault.to_string(),
    }
}

/// `None` if the alert is not about a certificate.
fn ours(alert: AlertDescription) -> Option<&'static str> {
    match alert {
        AlertDescription::CertificateExpired => {
            Some("it has expired or is not valid yet; renew it, or correct the peer's clock")
        }
        AlertDescription::CertificateRevoked => Some("it is revoked; ask for a new one"),
        AlertDescription::UnknownCA | AlertDescription::DecryptError => Some(
            "its authority is not in the peer's `ca` file; add the authority there, or use a certificate of that cluster",
        ),
        AlertDescription::UnsupportedCertificate => {
            Some("it is not for clients; issue it with the extended key usage clientAuth")
        }
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            Some("it is malformed, or is that of an authority; issue it again")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_certificate_is_recognised_by_its_message() {
        use RefusedCertificate::{Ours, OursOutOfDate, OursRevoked, Theirs, TheirsOutOfDate};
        use rustls::{
            Error::{AlertReceived, InvalidCertificate},
            pki_types::UnixTime,
        };
        let at = |seconds| UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
        let expired = CertificateError::ExpiredContext {
            time: at(2),
            not_after: at(1),
        };
        for (error, expected) in [
            (
                AlertReceived(AlertDescription::CertificateExpired),
                Some(OursOutOfDate),
            ),
            (
                AlertReceived(AlertDescription::CertificateRevoked),
                Some(OursRevoked),
            ),
            (AlertReceived(AlertDescription::UnknownCA), Some(Ours)),
            (InvalidCertificate(expired), Some(TheirsOutOfDate)),
            (
                InvalidCertificate(CertificateError::UnknownIssuer),
                Some(Theirs),
            ),
            (AlertReceived(AlertDescription::InternalError), None),
        ] {
            let message = cause_of(&of_handshake(io::Error::other(error)));
            assert_eq!(
                RefusedCertificate::named_in(&message),
                expected,
                "{message}"
            );
        }
    }

    #[test]
    fn each_cause_of_an_outage_is_logged_once() {
        let mut logged = LoggedCauses::default();
        let causes = ["refused", "expired 5 s ago", "refused", "expired 16 s ago"];
        assert_eq!(
            causes.map(|cause| logged.is_new(cause)),
            [true, true, false, false]
        );
        let others = (1..100).filter(|length| logged.is_new(&"x".repeat(*length)));
        assert_eq!(others.count() + 2, limits::CAUSES_LOGGED_MAX);
    }
}
