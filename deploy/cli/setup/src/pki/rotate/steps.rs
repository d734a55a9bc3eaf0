//! The steps of each rotation, as data.

use clap::ValueEnum;
use jiff::SignedDuration;
use quorate_proto::limits::CODE_DAYS_MAX;
use serde::{Deserialize, Serialize};

use crate::cluster_dir::secrets::Secret;

/// Older slips are accepted only by an operator.
const SLIP_DAYS: u16 = 35;

/// What is replaced.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    ValueEnum,
    Deserialize,
    Serialize,
    strum::Display,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub(super) enum Kind {
    /// Those of all machines, operators and connected systems
    Certificates,
    /// The certificate authority, and with it all certificates
    Authority,
    /// Encrypt sessions and the codes of new tills
    TokenKeys,
    /// Decrypt the IDs on paper sales
    SealingKeys,
    /// Make the numbers of vouchers
    VoucherKeys,
    /// Sign ration cards
    CardKeys,
    /// Turns national IDs into keys
    Pepper,
    /// Encrypts the backups and the archived log
    BackupKey,
}

/// Work outside the cluster, which only an operator can confirm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum Task {
    /// The offline copies of the directory have the new keys
    Copies,
    /// Every terminal, operator and connected system has the new ca.pem
    CaFile,
    /// Every operator and connected system has its new certificate
    Certificates,
    /// No card from before the new key is in use
    Cards,
    /// No voucher from before the new key is in use
    Vouchers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    AddAuthority,
    /// Waits while a new authority is being introduced, because terminals would refuse its certificates.
    AwaitAuthority,
    Renew,
    RetireAuthority,
    AddKey(Secret),
    PromoteKey(Secret),
    RetireKeys(Secret),
    UsePepper,
    RetirePepper,
    /// Installs the bundles, and waits until the servers use them.
    Deploy,
    Confirm(Task),
    /// From the end of the step before. The text says what happens meanwhile.
    Wait(SignedDuration, &'static str),
}

impl Kind {
    pub(super) fn secret(self) -> Option<Secret> {
        Secret::from_str(&self.to_string(), false).ok()
    }

    /// A stored rotation counts the steps that it has done, so their order must stay. `session`: the longest of any gateway.
    pub(super) fn steps(self, session: SignedDuration) -> Vec<Step> {
        use Step::*;
        let Some(secret) = self.secret() else {
            return match self {
                Self::Authority => vec![
                    AddAuthority,
                    Deploy,
                    Confirm(Task::CaFile),
                    Renew,
                    Deploy,
                    Confirm(Task::Certificates),
                    RetireAuthority,
                    Deploy,
                ],
                _ => vec![AwaitAuthority, Renew, Deploy],
            };
        };
        let days = |days: u16| SignedDuration::from_hours(24 * i64::from(days));
        let (copies, promote) = (Confirm(Task::Copies), PromoteKey(secret));
        let slips = Wait(
            days(SLIP_DAYS) + session,
            "terminals upload the paper sales that need the old key",
        );
        let between: &[Step] = match secret {
            Secret::TokenKeys => &[
                promote,
                Deploy,
                Wait(
                    days(CODE_DAYS_MAX + 1),
                    "the enrolment codes of the old key expire",
                ),
            ],
            Secret::SealingKeys => &[copies, promote, Deploy, slips],
            Secret::VoucherKeys => &[copies, promote, Deploy, Confirm(Task::Vouchers), slips],
            Secret::CardKeys => &[
                copies,
                Wait(session, "terminals log in again and learn the new key"),
                promote,
                Deploy,
                Confirm(Task::Cards),
                slips,
            ],
            Secret::Pepper => &[copies, UsePepper, RetirePepper],
            Secret::BackupKey => &[copies, promote, Deploy],
        };
        [
            &[AddKey(secret), Deploy],
            between,
            &[RetireKeys(secret), Deploy],
        ]
        .concat()
    }
}

impl Task {
    /// What the operator has to do, and how they confirm it.
    pub(super) fn instruction(self) -> String {
        let work = match self {
            Self::Copies => "renew the offline copies of this directory",
            Self::CaFile => {
                "give ca/ca.pem to every operator and to nodes that joined with a token, give the output of `quorate pki authority export` to every terminal and connected system as its ca.pem, and restart the terminals"
            }
            Self::Certificates => {
                "give operators and connected systems their new files, and renew the certificates that are kept elsewhere"
            }
            Self::Cards => "print all cards again and hand them out, if a program has cards",
            Self::Vouchers => {
                "wait until the earlier vouchers are out of use, if you have issued any"
            }
        };
        format!("{work}; then add --confirm {self}")
    }
}

impl Step {
    /// For the progress. `None`: it changes nothing.
    pub(super) const fn result(self) -> Option<&'static str> {
        Some(match self {
            Self::AddAuthority => "a new authority is trusted beside the old one",
            Self::Renew => {
                "the certificates in the directory are renewed; operators and connected systems need their new files"
            }
            Self::RetireAuthority => {
                "only the new authority is trusted; give everybody their ca.pem once more"
            }
            Self::AddKey(_) => "a new key is accepted",
            Self::PromoteKey(_) => "the new key is used",
            Self::UsePepper => {
                "the new pepper is used; import every register again before the old one is retired"
            }
            Self::RetirePepper => "the cluster has given up the old pepper",
            Self::RetireKeys(_) => "every older key is retired",
            Self::AwaitAuthority | Self::Deploy | Self::Confirm(_) | Self::Wait(..) => return None,
        })
    }
}
