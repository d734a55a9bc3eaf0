//! The cluster version in the log. "Changing the log or the rules" in `docs/internals/architecture.md` says how to add
//! one.
//!
//! Invariant: an entry has the version by which every replica applies it, and every node supports that version. The
//! log never has a command that a node cannot decode.

use quorate_proto::{
    cluster::{ProtectedChange, SettingChange, SystemCommand},
    command::{Batch, CommandBody, RecordSale, RecordSlip},
    encoding::DecodeError,
    id_scheme::IdScheme,
    ids::ClusterVersion,
    program::Program,
    register::Entitlement,
    stock::{OutboxKind, OutboxRow, StockAdjustment, StockChangeKind},
    version::SupportedVersions,
};

use crate::{
    codec::{self, Stored},
    limits,
};

/// The cluster versions that this build supports.
pub const SUPPORTED: SupportedVersions = SupportedVersions {
    first: ClusterVersion::FIRST,
    last: ClusterVersion::SIXTH,
};

/// What a log entry contains.
pub trait Logged: Stored {
    /// The cluster version from which on it may be in the log. Builds that support only earlier ones cannot decode it.
    fn since(&self) -> ClusterVersion {
        ClusterVersion::FIRST
    }
}

impl Logged for Batch {
    fn since(&self) -> ClusterVersion {
        let versions = self.commands.iter().map(|command| match &command.body {
            body if is_of_sixth(body) => ClusterVersion::SIXTH,
            body if is_of_fifth(body) => ClusterVersion::FIFTH,
            CommandBody::CountChecks(_) => ClusterVersion::THIRD,
            CommandBody::Reopen(_) | CommandBody::Refill(_) | CommandBody::RewindOutbox { .. } => {
                ClusterVersion::FOURTH
            }
            CommandBody::ChangeStock { change, .. }
                if matches!(change.kind, StockChangeKind::HeldChanged(..)) =>
            {
                ClusterVersion::THIRD
            }
            CommandBody::Sweep { .. }
            | CommandBody::RecordLateSlip(_)
            | CommandBody::ReviewListedSlip(_) => ClusterVersion::FOURTH,
            CommandBody::PutProgram(program) => program_since(program),
            _ => ClusterVersion::FIRST,
        });
        versions.max().unwrap_or(ClusterVersion::FIRST)
    }
}

fn is_of_sixth(command: &CommandBody) -> bool {
    match command {
        CommandBody::AcceptStock(_) | CommandBody::RebuildRecord(_) => true,
        CommandBody::IssueCodes(_) | CommandBody::WithdrawCodes(_) => true,
        CommandBody::CorrectRow(_)
        | CommandBody::SetHold(_)
        | CommandBody::GiveGrant(_)
        | CommandBody::ImportRows(_)
        | CommandBody::ScanRegister(_)
        | CommandBody::AdvanceImport(_)
        | CommandBody::SetImportGuards(_) => true,
        CommandBody::SetFeed { .. } => true,
        CommandBody::SetRegisterRow(set) => is_row_of_sixth(&set.entitlement),
        CommandBody::ImportRegisterRows(import) => {
            import.rows.iter().any(|(_, row)| is_row_of_sixth(row))
        }
        // Sales and counts have the region of a site that was put before.
        CommandBody::PutSites(sites) => sites.iter().any(|site| site.region.is_long()),
        CommandBody::ReviewLargeSale(review) | CommandBody::ReviewListedSlip(review) => {
            review.original.is_some()
        }
        CommandBody::DeliverStock(delivery) => {
            let mut rows = delivery.rows.iter();
            delivery.repairs.is_some()
                || rows.any(|it| it.row.kind == OutboxKind::Flagged || it.row.sale.flag.is_some())
        }
        _ => false,
    }
}

const fn is_row_of_sixth(row: &Entitlement) -> bool {
    row.from.is_some() || row.reference.is_some()
}

/// Whether a command has something that only extended programs lead to.
fn is_of_fifth(command: &CommandBody) -> bool {
    match command {
        CommandBody::SettleSale(_)
        | CommandBody::SetRegisterRow(_)
        | CommandBody::ImportRegisterRows(_)
        | CommandBody::BlockCards(_) => true,
        CommandBody::RecordSale(RecordSale { sale, .. })
        | CommandBody::RecordSlip(RecordSlip { sale, .. })
        | CommandBody::RecordLateSlip(RecordSlip { sale, .. }) => {
            sale.terms.is_some() || sale.id_scheme == IdScheme::Defined
        }
        CommandBody::DeliverStock(delivery) => delivery.rows.iter().any(|it| {
            let OutboxRow { kind, sale, .. } = it.row;
            kind == OutboxKind::Settled || sale.line.is_some() || sale.granted.is_some()
        }),
        CommandBody::ChangeStock { change, .. } => {
            let steps = match change.kind {
                StockChangeKind::Received(_, steps) | StockChangeKind::Held(_, steps) => steps,
                StockChangeKind::Adjusted(_, StockAdjustment { delta, .. })
                | StockChangeKind::HeldChanged(_, delta) => delta.unsigned_abs(),
                StockChangeKind::SalesStopped(..) | StockChangeKind::Notice(_) => 0,
            };
            steps > limits::STOCK_QUANTITY_MAX
        }
        _ => false,
    }
}

impl Logged for SystemCommand {
    fn since(&self) -> ClusterVersion {
        match self {
            Self::NameFounding { .. }
            | Self::UpdateZoneRules { .. }
            | Self::NodesUnresponsive { .. }
            | Self::DeferredWritten { .. } => ClusterVersion::SECOND,
            Self::AdoptView(_) => ClusterVersion::FOURTH,
            Self::ChangeSetting(change) => setting_since(change),
            _ => ClusterVersion::FIRST,
        }
    }
}

fn setting_since(change: &SettingChange) -> ClusterVersion {
    match change {
        SettingChange::Defer { .. } => ClusterVersion::SECOND,
        SettingChange::RepairShards { .. } => ClusterVersion::FOURTH,
        SettingChange::RetireCountedPepper { .. } => ClusterVersion::FIFTH,
        SettingChange::ExpectArchive { .. } => ClusterVersion::SIXTH,
        SettingChange::Protected { change, .. } => match change {
            ProtectedChange::Program { program, .. } => program_since(program),
            ProtectedChange::RemoveProgram { .. } => ClusterVersion::FOURTH,
            ProtectedChange::RequireApproval { .. } => ClusterVersion::FIRST,
            ProtectedChange::DefaultProgram { .. } => ClusterVersion::THIRD,
        },
        SettingChange::FinishRestore { settings, .. } => {
            let others = match settings.chosen_default {
                Some(_) => ClusterVersion::THIRD,
                None => second_if(!settings.deferred.is_empty()),
            };
            let programs = settings.programs.iter().map(program_since);
            programs.fold(others, Ord::max)
        }
        _ => ClusterVersion::FIRST,
    }
}

fn program_since(program: &Program) -> ClusterVersion {
    if program.is_extended() {
        return ClusterVersion::FIFTH;
    }
    if program.erase_after_days().is_some() || program.is_removed() {
        return ClusterVersion::FOURTH;
    }
    second_if(program.zone_rules().is_some())
}

const fn second_if(is_new: bool) -> ClusterVersion {
    if is_new {
        ClusterVersion::SECOND
    } else {
        ClusterVersion::FIRST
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
    let since = command.since();
    if since > cluster {
        let why = format!("needs cluster version {since}, but the cluster is at {cluster}");
        return Err(DecodeError::invalid(C::NAME, why));
    }
    let bytes = codec::encode(command);
    codec::decode::<C>(&bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use minicbor::{Decode, Encode};

    use super::*;

    /// A command as the next version could have it: `units` is new.
    #[derive(Debug, PartialEq, Encode, Decode)]
    struct Next {
        #[n(0)]
        number: u32,
        #[n(1)]
        units: Option<u32>,
    }

    /// The same command in the first version.
    #[derive(Debug, PartialEq, Encode, Decode)]
    struct First {
        #[n(0)]
        number: u32,
    }

    impl Stored for Next {
        const NAME: &'static str = "command";
    }

    impl Stored for First {
        const NAME: &'static str = "command";
    }

    impl Logged for Next {
        fn since(&self) -> ClusterVersion {
            match self.units {
                Some(_) => ClusterVersion(2),
                None => ClusterVersion::FIRST,
            }
        }
    }

    #[test]
    fn the_log_has_only_what_every_node_can_decode() {
        let command = |units| Next { number: 7, units };
        let old =
            encode_for_log(ClusterVersion::FIRST, &command(None)).expect("it has no new field");
        assert_eq!(codec::decode(&old), Ok(First { number: 7 }));
        let refused = encode_for_log(ClusterVersion::FIRST, &command(Some(1)));
        let refused = refused
            .expect_err("the cluster is not at version 2")
            .to_string();
        assert!(refused.contains("needs cluster version 2"), "{refused}");
        let new =
            encode_for_log(ClusterVersion(2), &command(Some(1))).expect("every node supports it");
        assert!(codec::decode::<First>(&new).is_err(), "decoding is strict");
    }
}
