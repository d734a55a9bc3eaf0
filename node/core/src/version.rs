//! The cluster version in the log. "Changing the log or the rules" in `docs/internals/extending.md` says how to add
//! one.
//!
//! Invariant: an entry has the version by which every replica applies it, and every node supports that version. The
//! log never has a command that a node cannot decode.
//!
//! Every match here names all its variants, so a new command does not compile until it has a version. A new field still needs care.

#![deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]

use quorate_proto::{
    cluster::{ProtectedChange, SettingChange, SystemCommand},
    command::{Batch, CommandBody, RecordSale, RecordSlip},
    deferred::DeferredWrite,
    encoding::DecodeError,
    id_scheme::IdScheme,
    ids::ClusterVersion,
    operation::OperationKind,
    program::Program,
    register::{
        Entitlement,
        import::{Stamp, Step},
        scan::Job,
        statement::{SchemeTag, Statement},
    },
    sale::SaleRequest,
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
    last: ClusterVersion::NINTH,
};

/// What a log entry contains.
pub trait Logged: Stored {
    /// The cluster version from which on it may be in the log. Builds that support only earlier ones cannot decode it.
    fn since(&self) -> ClusterVersion;
}

impl Logged for Batch {
    fn since(&self) -> ClusterVersion {
        latest(self.commands.iter().map(|it| command_since(&it.body)))
    }
}

fn command_since(command: &CommandBody) -> ClusterVersion {
    use ClusterVersion as V;
    match command {
        CommandBody::VoidSale(_)
        | CommandBody::PutDevice(_)
        | CommandBody::Checkpoint { .. }
        | CommandBody::AdoptRange { .. }
        | CommandBody::SuspendSite { .. }
        | CommandBody::AcknowledgeOutbox { .. }
        | CommandBody::CountSession(_)
        | CommandBody::ForgetSessions { .. }
        | CommandBody::SetClockBack(_)
        | CommandBody::RevokeDevice(_)
        | CommandBody::AcceptDeviceSlips(_)
        | CommandBody::BlockKey { .. }
        | CommandBody::RecordAction(_)
        | CommandBody::Restore(_)
        | CommandBody::FollowPeppers(_)
        | CommandBody::CopyRecord(_)
        | CommandBody::UnlistSlip(_)
        | CommandBody::Split(_) => V::FIRST,
        CommandBody::CountChecks(_) => V::THIRD,
        CommandBody::Reopen(_) | CommandBody::RewindOutbox { .. } | CommandBody::Sweep { .. } => {
            V::FOURTH
        }
        CommandBody::SettleSale(_) | CommandBody::BlockCards(_) => V::FIFTH,
        CommandBody::AcceptStock(_)
        | CommandBody::RebuildRecord(_)
        | CommandBody::IssueCodes(_)
        | CommandBody::WithdrawCodes(_)
        | CommandBody::SetHold(_)
        | CommandBody::GiveGrant(_)
        | CommandBody::SetImportGuards(_)
        | CommandBody::SetFeed { .. } => V::SIXTH,
        CommandBody::CountDeskWork(_) => V::SEVENTH,
        CommandBody::Freeze(_)
        | CommandBody::PortalCall(_)
        | CommandBody::AcknowledgeInherited { .. } => V::EIGHTH,

        // The version of the others depends on their content.
        CommandBody::RecordSale(RecordSale { sale, .. })
        | CommandBody::RecordSlip(RecordSlip { sale, .. }) => sale_since(sale),
        CommandBody::Refill(refill) => {
            needs(V::EIGHTH, !refill.predecessors.is_empty()).max(V::FOURTH)
        }
        CommandBody::RecordLateSlip(slip) => sale_since(&slip.sale).max(V::FOURTH),
        CommandBody::ReviewLargeSale(review) => needs(V::SIXTH, review.original.is_some()),
        CommandBody::ReviewListedSlip(review) => {
            needs(V::SIXTH, review.original.is_some()).max(V::FOURTH)
        }
        CommandBody::CorrectRow(row) => statement_since(&row.statement),
        CommandBody::ImportRows(import) => {
            let rows = import.rows.iter().map(|it| statement_since(&it.statement));
            latest(rows).max(stamp_since(import.stamp))
        }
        CommandBody::ScanRegister(scan) => match scan.job {
            Job::Count => V::SIXTH,
            Job::EndLacking(stamp) | Job::Undo(stamp) => stamp_since(stamp),
        },
        CommandBody::AdvanceImport(import) => match &import.step {
            Step::Begin(file) => {
                let is_ninth = file.dialect.is_some() || file.ends_unlisted.is_some();
                needs(V::NINTH, is_ninth).max(V::SIXTH)
            }
            Step::Wrote { scheme, .. } => scheme_since(*scheme),
            Step::EndLacking | Step::Undo | Step::Scanned { .. } => V::SIXTH,
        },
        CommandBody::SetRegisterRow(set) => row_since(&set.entitlement),
        CommandBody::ImportRegisterRows(import) => {
            latest(import.rows.iter().map(|(_, row)| row_since(row))).max(V::FIFTH)
        }
        // Sales and counts have the region of a site that was put before.
        CommandBody::PutSites(sites) => needs(V::SIXTH, sites.iter().any(|it| it.region.is_long())),
        CommandBody::PutProgram(program) => program_since(program),
        CommandBody::ChangeStock { change, .. } => stock_change_since(&change.kind),
        CommandBody::DeliverStock(delivery) => {
            let rows = delivery.rows.iter().map(|it| outbox_row_since(&it.row));
            latest(rows).max(needs(V::SIXTH, delivery.repairs.is_some()))
        }
    }
}

fn sale_since(sale: &SaleRequest) -> ClusterVersion {
    let is_extended = sale.terms.is_some() || sale.id_scheme == IdScheme::Defined;
    needs(ClusterVersion::FIFTH, is_extended)
}

const fn row_since(row: &Entitlement) -> ClusterVersion {
    if row.site.is_some() || row.next.is_some() {
        ClusterVersion::EIGHTH
    } else if row.from.is_some() || row.reference.is_some() {
        ClusterVersion::SIXTH
    } else {
        ClusterVersion::FIFTH
    }
}

fn statement_since(statement: &Statement) -> ClusterVersion {
    row_since(&statement.values).max(scheme_since(statement.scheme))
}

fn stamp_since(stamp: Stamp) -> ClusterVersion {
    needs(ClusterVersion::NINTH, stamp.ends_unlisted.is_some()).max(scheme_since(stamp.scheme))
}

/// The version of a command of numbered imports or ordered corrections.
fn scheme_since(scheme: Option<SchemeTag>) -> ClusterVersion {
    needs(ClusterVersion::SEVENTH, scheme.is_some()).max(ClusterVersion::SIXTH)
}

fn stock_change_since(kind: &StockChangeKind) -> ClusterVersion {
    let (since, steps) = match *kind {
        StockChangeKind::Received(_, steps) | StockChangeKind::Held(_, steps) => {
            (ClusterVersion::FIRST, steps)
        }
        StockChangeKind::Adjusted(_, StockAdjustment { delta, .. }) => {
            (ClusterVersion::FIRST, delta.unsigned_abs())
        }
        StockChangeKind::HeldChanged(_, delta) => (ClusterVersion::THIRD, delta.unsigned_abs()),
        StockChangeKind::SalesStopped(..) | StockChangeKind::Notice(_) => {
            (ClusterVersion::FIRST, 0)
        }
    };
    since.max(needs(
        ClusterVersion::FIFTH,
        steps > limits::STOCK_QUANTITY_MAX,
    ))
}

fn outbox_row_since(
    OutboxRow {
        kind,
        sale,
        is_unsettled,
        ..
    }: &OutboxRow,
) -> ClusterVersion {
    latest([
        match kind {
            OutboxKind::Sold | OutboxKind::Voided => ClusterVersion::FIRST,
            OutboxKind::Settled => ClusterVersion::FIFTH,
            OutboxKind::Flagged => ClusterVersion::SIXTH,
        },
        needs(
            ClusterVersion::FIFTH,
            sale.line.is_some() || sale.granted.is_some(),
        ),
        needs(ClusterVersion::SIXTH, sale.flag.is_some()),
        needs(
            ClusterVersion::SEVENTH,
            *is_unsettled || sale.flag.is_some_and(|it| it.tag.is_some()),
        ),
    ])
}

impl Logged for SystemCommand {
    fn since(&self) -> ClusterVersion {
        match self {
            Self::Bootstrap { .. }
            | Self::RegisterNode { .. }
            | Self::ShardFormed { .. }
            | Self::ReplicaFilled { .. }
            | Self::ReplicaReady { .. }
            | Self::ReplicaSilent { .. }
            | Self::LeaderTransferred { .. }
            | Self::NodeSilent { .. }
            | Self::NodeAnswers { .. }
            | Self::SplitFinished { .. }
            | Self::ShardOutgrown { .. } => ClusterVersion::FIRST,
            Self::NameFounding { .. }
            | Self::UpdateZoneRules { .. }
            | Self::NodesUnresponsive { .. }
            | Self::DeferredWritten { .. } => ClusterVersion::SECOND,
            Self::AdoptView(_) => ClusterVersion::FOURTH,
            Self::AdoptGoal(_) | Self::ReplicaLeft { .. } | Self::ConfirmView => {
                ClusterVersion::EIGHTH
            }
            Self::DateLoss { .. } => ClusterVersion::NINTH,
            Self::ChangeSetting(change) => setting_since(change),
        }
    }
}

fn setting_since(change: &SettingChange) -> ClusterVersion {
    match change {
        SettingChange::LimitSessions { .. }
        | SettingChange::Approve { .. }
        | SettingChange::Discard { .. }
        | SettingChange::CancelOperation { .. }
        | SettingChange::HoldVersion { .. }
        | SettingChange::BeginRestore { .. }
        | SettingChange::NamePepper { .. }
        | SettingChange::ReplacePepper { .. }
        | SettingChange::RetirePepper { .. }
        | SettingChange::FinishUpgrade
        | SettingChange::Checkpoint => ClusterVersion::FIRST,
        SettingChange::StartOperation { kind, .. } => match kind {
            OperationKind::DrainNode { .. }
            | OperationKind::ReturnNode { .. }
            | OperationKind::RemoveNode { .. }
            | OperationKind::MoveReplica(_)
            | OperationKind::TransferLeader { .. }
            | OperationKind::Balance
            | OperationKind::SplitShard(_)
            | OperationKind::SplitUntil { .. } => ClusterVersion::FIRST,
            OperationKind::MergeShard { .. } | OperationKind::MergeUntil { .. } => {
                ClusterVersion::EIGHTH
            }
        },
        SettingChange::Defer { write, .. } => match write {
            DeferredWrite::Action(_)
            | DeferredWrite::Revocation(_)
            | DeferredWrite::BlockedKey(_) => ClusterVersion::SECOND,
        },
        SettingChange::RepairShards { .. } => ClusterVersion::FOURTH,
        SettingChange::RetireCountedPepper { .. } => ClusterVersion::FIFTH,
        SettingChange::ExpectArchive { .. } => ClusterVersion::SIXTH,
        SettingChange::GuardDesk(_) | SettingChange::AdvanceTrust { .. } => ClusterVersion::SEVENTH,
        SettingChange::ChangeGoal { .. } | SettingChange::SetPortal(_) => ClusterVersion::EIGHTH,
        SettingChange::Protected { change, .. } => match change {
            ProtectedChange::Program { program, .. } => program_since(program),
            ProtectedChange::RemoveProgram { .. } => ClusterVersion::FOURTH,
            ProtectedChange::RequireApproval { .. } => ClusterVersion::FIRST,
            ProtectedChange::DefaultProgram { .. } => ClusterVersion::THIRD,
        },
        SettingChange::FinishRestore { settings, .. } => latest([
            needs(ClusterVersion::SECOND, !settings.deferred.is_empty()),
            needs(ClusterVersion::THIRD, settings.chosen_default.is_some()),
            needs(ClusterVersion::SEVENTH, settings.desk_guards.is_some()),
            needs(ClusterVersion::NINTH, !settings.portals.is_empty()),
            latest(settings.programs.iter().map(program_since)),
        ]),
    }
}

fn program_since(program: &Program) -> ClusterVersion {
    if program.requires_own_sites() {
        return ClusterVersion::EIGHTH;
    }
    if program.is_extended() {
        return ClusterVersion::FIFTH;
    }
    if program.erase_after_days().is_some() || program.is_removed() {
        return ClusterVersion::FOURTH;
    }
    needs(ClusterVersion::SECOND, program.zone_rules().is_some())
}

/// This version if a command uses what came with it, and otherwise the first.
const fn needs(version: ClusterVersion, is_used: bool) -> ClusterVersion {
    if is_used {
        version
    } else {
        ClusterVersion::FIRST
    }
}

fn latest(versions: impl IntoIterator<Item = ClusterVersion>) -> ClusterVersion {
    versions.into_iter().fold(ClusterVersion::FIRST, Ord::max)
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
