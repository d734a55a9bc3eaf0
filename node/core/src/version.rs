//! The cluster version in the log. "Changing the log or the rules" in `docs/internals/extending.md` says how to add
//! one.
//!
//! Invariant: an entry has the version by which every replica applies it, and every node supports that version. The
//! log never has a command that a node cannot decode.

use quorate_proto::{
    cluster::{SettingChange, SystemCommand},
    command::{Batch, CommandBody},
    encoding::DecodeError,
    ids::ClusterVersion,
    register::{import::Step, scan::Job},
    version::SupportedVersions,
};

use crate::codec::{self, Stored};

/// The cluster versions at which this build proposes and serves. It replays all earlier ones.
pub const SUPPORTED: SupportedVersions = SupportedVersions {
    first: ClusterVersion::EIGHTH,
    last: ClusterVersion::NINTH,
};

// With a third version, `Logged` would have to say which of the later two a command needs.
const _: () = assert!(SUPPORTED.last.get() <= SUPPORTED.first.get() + 1);

/// What a log entry contains.
pub trait Logged: Stored {
    /// Whether it uses a command or a field of the latest cluster version, which the last release cannot decode.
    fn needs_latest_version(&self) -> bool;
}

impl Logged for Batch {
    fn needs_latest_version(&self) -> bool {
        self.commands.iter().any(|command| match &command.body {
            CommandBody::ImportRows(import) => import.stamp.ends_unlisted.is_some(),
            CommandBody::ScanRegister(scan) => match scan.job {
                Job::Count => false,
                Job::EndLacking(stamp) | Job::Undo(stamp) => stamp.ends_unlisted.is_some(),
            },
            CommandBody::AdvanceImport(import) => {
                matches!(&import.step, Step::Begin(file) if file.dialect.is_some() || file.ends_unlisted.is_some())
            }
            _ => false,
        })
    }
}

impl Logged for SystemCommand {
    fn needs_latest_version(&self) -> bool {
        match self {
            Self::DateLoss { .. } | Self::Migrate => true,
            Self::ChangeSetting(SettingChange::FinishRestore { settings, .. }) => {
                !settings.portals.is_empty()
            }
            _ => false,
        }
    }
}

/// Encodes a command for the log of a cluster with this version.
///
/// # Errors
/// Some replica could not decode it. In the log, it would close that replica.
pub fn encode_for_log<C: Logged>(
    cluster: ClusterVersion,
    command: &C,
) -> Result<Vec<u8>, DecodeError> {
    let latest = SUPPORTED.last;
    if cluster < latest && command.needs_latest_version() {
        let why = format!("needs cluster version {latest}, but the cluster is at {cluster}");
        return Err(DecodeError::invalid(C::NAME, why));
    }
    let bytes = codec::encode(command);
    codec::decode::<C>(&bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use minicbor::Decode;
    use quorate_proto::{
        cluster::ProtectedChange, deferred::DeferredWrite, encoding, operation::OperationKind,
        stock::StockChangeKind,
    };

    use super::*;

    #[test]
    fn the_log_has_only_what_every_node_can_decode() {
        assert!(encode_for_log(SUPPORTED.first, &SystemCommand::ConfirmView).is_ok());
        assert!(encode_for_log(SUPPORTED.last, &SystemCommand::Migrate).is_ok());
        let refused = encode_for_log(SUPPORTED.first, &SystemCommand::Migrate);
        let refused = refused.expect_err("it is new").to_string();
        assert!(refused.contains("needs cluster version"), "{refused}");
    }

    /// The first number that no variant of an enum has.
    fn variants<T: for<'b> Decode<'b, ()>>() -> Option<u8> {
        (0..u8::MAX).find(|number| {
            let bytes = encoding::encode(&(number, [0_u8; 0]));
            encoding::decode_lenient::<T>("variant", &bytes).is_err_and(|error| error.is_newer())
        })
    }

    /// The compiler does not ask whether a new variant needs the latest version. Add it to [`Logged`], and then count it here.
    #[test]
    fn no_variant_is_added_unnoticed() {
        assert_eq!(variants::<CommandBody>(), Some(52));
        assert_eq!(variants::<SystemCommand>(), Some(22));
        assert_eq!(variants::<SettingChange>(), Some(22));
        assert_eq!(variants::<ProtectedChange>(), Some(4));
        assert_eq!(variants::<OperationKind>(), Some(10));
        assert_eq!(variants::<DeferredWrite>(), Some(3));
        assert_eq!(variants::<StockChangeKind>(), Some(6));
        assert_eq!(variants::<Step>(), Some(5));
    }
}
