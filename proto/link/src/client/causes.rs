//! Says why a connection failed, and what to do.

use std::{error::Error, io, iter};

use rustls::{AlertDescription, CertificateError};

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
            format!("the peer's certificate is refused here: {}", theirs(fault))
        }
        Some(rustls::Error::AlertReceived(alert)) if let Some(why) = ours(*alert) => {
            format!("the peer refuses the certificate of this process: {why}")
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
