//! Warns about the dates of a context's certificate and authority. Pure.
//!
//! It never refuses a call: this machine's clock may be wrong, and the gateway decides.

use jiff::tz::TimeZone;
use quorate_link::{certs::Certificate, limits::EXPIRY_WARNING};
use quorate_proto::time::timestamp;
use serde::Serialize;

use crate::ui::time;

/// How an operator gets a certificate with new dates.
pub(crate) const RENEWAL: &str = "have it renewed with `quorate pki renew` in the cluster's directory, and copy the new operator.pem here";

const NEW_AUTHORITY: &str = "have it replaced, with `quorate pki rotate authority` in the cluster's directory, and copy the new ca.pem here";

/// A date that needs action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Expiry {
    /// What happens at that time.
    pub kind: ExpiryKind,
    /// Unix milliseconds.
    pub at_ms: i64,
}

/// What an [`Expiry`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum ExpiryKind {
    /// The operator's certificate becomes valid.
    NotYetValid,
    /// The operator's certificate expires soon.
    Expires,
    /// The operator's certificate has expired.
    Expired,
    /// The authority expires soon.
    AuthorityExpires,
    /// The authority has expired.
    AuthorityExpired,
}

impl Expiry {
    /// What is due in a `ca` file, and in an operator's certificate if there is one. Files that cannot be parsed have no dates.
    pub fn due(ca_pem: &[u8], cert_pem: Option<&[u8]>, now_ms: i64) -> Vec<Self> {
        let own = cert_pem.and_then(|pem| Certificate::from_pem(pem).ok());
        // While an authority is replaced, the file has both. A terminal needs any one, and an operator their issuer.
        let mut authorities = Certificate::all_in(ca_pem).unwrap_or_default();
        authorities.retain(|it| own.as_ref().is_none_or(|own| own.issuer() == it.holder()));
        let authority_ms = authorities.iter().map(Certificate::expires_ms).max();

        let end = |at_ms: i64, soon, past| {
            let kind = if at_ms < now_ms { past } else { soon };
            let is_due = at_ms.saturating_sub(now_ms) <= EXPIRY_WARNING.as_millis() as i64;
            is_due.then_some(Self { kind, at_ms })
        };
        let own = own.and_then(|own| match own.valid_from_ms() {
            at_ms if at_ms > now_ms => Some(Self {
                kind: ExpiryKind::NotYetValid,
                at_ms,
            }),
            _ => end(own.expires_ms(), ExpiryKind::Expires, ExpiryKind::Expired),
        });
        let authority = authority_ms.and_then(|at_ms| {
            end(
                at_ms,
                ExpiryKind::AuthorityExpires,
                ExpiryKind::AuthorityExpired,
            )
        });
        own.into_iter().chain(authority).collect()
    }

    /// One sentence with the date and the remedy.
    pub fn text(self, zone: &TimeZone) -> String {
        let at = time::format(timestamp(self.at_ms), zone, "%Y-%m-%d %H:%M %Z");
        match self.kind {
            ExpiryKind::NotYetValid => format!(
                "your operator's certificate is not valid before {at}; check the clocks of this machine and of the one that issued it"
            ),
            ExpiryKind::Expires => {
                format!("your operator's certificate expires on {at}; {RENEWAL}")
            }
            ExpiryKind::Expired => {
                format!("your operator's certificate expired on {at}; {RENEWAL}")
            }
            ExpiryKind::AuthorityExpires => {
                format!("the cluster's certificate authority expires on {at}; {NEW_AUTHORITY}")
            }
            ExpiryKind::AuthorityExpired => {
                format!("the cluster's certificate authority expired on {at}; {NEW_AUTHORITY}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_link::{Role, certs::CertificateAuthority};

    use super::{ExpiryKind::*, *};

    fn due(ca_pem: &str, cert_pem: Option<&str>, now: &str) -> Vec<ExpiryKind> {
        let now_ms = format!("{now}Z")
            .parse::<jiff::Timestamp>()
            .unwrap()
            .as_millisecond();
        let due = Expiry::due(ca_pem.as_bytes(), cert_pem.map(str::as_bytes), now_ms);
        due.iter().map(|it| it.kind).collect()
    }

    #[test]
    fn the_warning_begins_thirty_days_before_either_end() {
        let authority =
            |until| CertificateAuthority::new_valid("a", ((2020, 1, 1), until)).unwrap();
        let (old, new) = (authority((2031, 1, 31)), authority((2040, 1, 1)));
        let validity = ((2030, 1, 1), (2030, 7, 31));
        let own = old
            .issue_valid(&Role::operator("desk"), &[], validity)
            .unwrap();
        let both = format!("{}{}", new.cert_pem(), old.cert_pem());
        for (now, expected) in [
            ("2029-12-31T23:59", &[NotYetValid][..]),
            ("2030-06-30T23:59", &[]),
            ("2030-07-01T00:00", &[Expires]),
            ("2030-07-31T00:01", &[Expired]),
            ("2031-01-01T00:00", &[Expired, AuthorityExpires]),
            ("2031-02-01T00:00", &[Expired, AuthorityExpired]),
        ] {
            assert_eq!(due(&both, Some(&own.cert_pem), now), expected, "{now}");
        }
        // A terminal that has the next authority has nothing to do.
        assert_eq!(
            due(old.cert_pem(), None, "2031-01-01T00:00"),
            [AuthorityExpires]
        );
        assert_eq!(due(&both, None, "2031-01-01T00:00"), []);
    }
}
