//! Outcomes: how a shard answers commands. A denial and a refusal are answers like any other.

use derive_more::TryInto;
use minicbor::{Decode, Encode};

use crate::{
    desk::DeskOutcome,
    encoding::added,
    fleet::IssuedCodes,
    grant::GrantOutcome,
    ids::{DeviceId, ProductId},
    portal::PortalOutcome,
    register::{
        ImportOutcome, RowOutcome,
        import::{Guards, Import, RowEffects},
        scan::Scanned,
    },
    sale::{
        DenialDetail, DenialReason, LineBalance, SettleRefusal, Settlement, SlipRejection, Verdict,
        VoidRefusal,
    },
    site::Revocation,
    stock::StockRecord,
};

/// The result of one command.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, TryInto)]
pub enum Outcome {
    /// Of a sale.
    #[n(0)]
    Record(#[n(0)] RecordOutcome),
    /// Of a slip.
    #[n(1)]
    Slip(#[n(0)] SlipOutcome),
    /// Of a void.
    #[n(2)]
    Void(#[n(0)] VoidOutcome),
    /// Of site profiles.
    #[n(3)]
    PutSites(#[n(0)] PutSitesOutcome),
    /// Of a device key.
    #[n(4)]
    PutDevice(#[n(0)] PutDeviceOutcome),
    /// Of a change of a site's stock or notice, or of its suspension.
    #[n(5)]
    Stock(#[n(0)] StockOutcome),
    /// Done; there is nothing to report.
    #[n(6)]
    Done,
    /// The command could not be decided; nothing was written.
    #[n(7)]
    Error(#[n(0)] CommandError),
    /// Of counting the terminals that are logged in.
    #[n(8)]
    Session(#[n(0)] SessionOutcome),
    /// Of setting the shard's clock back.
    #[n(9)]
    Clock(#[n(0)] ClockOutcome),
    /// Of the revocation of a device, or of accepting its slips.
    #[n(10)]
    Revocation(#[n(0)] RevocationOutcome),
    /// Of copying a part of a record.
    #[n(11)]
    Copy(#[n(0)] CopyOutcome),
    /// Of a settlement.
    #[n(12)]
    Settle(#[n(0)] SettleOutcome),
    /// Of a change of one row of the register.
    #[n(13)]
    RegisterRow(#[n(0)] RowOutcome),
    /// Of an import into the register.
    #[n(14)]
    RegisterImport(#[n(0)] ImportOutcome),
    /// Of issuing enrolment codes; `None`: there is no such site.
    #[n(15)]
    Codes(#[n(0)] Option<IssuedCodes>),
    /// Of rows of a numbered import.
    #[n(16)]
    RowEffects(#[n(0)] RowEffects),
    /// Of a page of a register.
    #[n(17)]
    Scanned(#[n(0)] Scanned),
    /// Of a step of an import.
    #[n(18)]
    Import(#[n(0)] Box<Import>),
    /// Of a change of the guards of imports.
    #[n(19)]
    ImportGuards(#[n(0)] Guards),
    /// Of a grant.
    #[n(20)]
    Grant(#[n(0)] GrantOutcome),
    /// Of counting the work of an operator.
    #[n(21)]
    Desk(#[n(0)] DeskOutcome),
    /// Of a call of a portal.
    #[n(22)]
    Portal(#[n(0)] PortalOutcome),
}

/// The result of a sale.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RecordOutcome {
    /// The decision.
    #[n(0)]
    pub verdict: Verdict,
    /// Whether it was made earlier, for the same request id.
    #[n(1)]
    pub repeated: bool,
    /// When the sale was undone, if it was granted and undone before this repeat, Unix milliseconds. No goods may leave.
    #[n(2)]
    pub undone_at_ms: Option<i64>,
    /// Set if it was granted and settled before this repeat. No further goods may leave.
    #[n(3)]
    pub settlement: Option<Box<Settlement>>,
}

/// The result of a slip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SlipOutcome {
    /// Whether it was recorded.
    #[n(0)]
    pub result: SlipResult,
    /// Units above what was left in the window of the sale when it was recorded.
    #[n(1)]
    pub over_by: u32,
    /// Units available now.
    #[n(2)]
    pub remaining: u32,
    /// Why it would have been denied, other than for the quantity; as found when it was recorded.
    #[n(3)]
    pub irregularity: Option<DenialReason>,
    /// Says more than `irregularity`.
    #[n(4)]
    pub irregularity_detail: Option<DenialDetail>,
    /// Of the first line, whose steps `over_by` and `remaining` are; `None`: the program's first product.
    #[n(5)]
    pub product: Option<ProductId>,
    /// For a duplicate: when its sale was undone, Unix milliseconds.
    #[n(6)]
    pub undone_at_ms: Option<i64>,
}

/// Whether a slip was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SlipResult {
    /// Recorded, within the ration.
    #[n(0)]
    Accepted,
    /// Recorded before; counted once.
    #[n(1)]
    Duplicate,
    /// Recorded, beyond the ration.
    #[n(2)]
    OverQuotaRecorded,
    /// Not recorded; [`SlipRejection::is_final`] says whether it ever can be.
    #[n(3)]
    Rejected(#[n(0)] SlipRejection),
    /// Kept, but more units than one sale may have: it counts once an operator has confirmed it.
    #[n(4)]
    AwaitsConfirmation,
}

/// The result of a void.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VoidOutcome {
    /// Why not; `None`: the sale is undone.
    #[n(0)]
    pub refused: Option<VoidRefusal>,
    /// Units given back; 0 if refused.
    #[n(1)]
    pub quantity: u32,
    /// Units available in the current window, after this answer.
    #[n(2)]
    pub remaining: u32,
    /// Unix milliseconds.
    #[n(3)]
    pub decided_at_ms: i64,
    /// Whether it was decided earlier, for the same request id.
    #[n(4)]
    pub repeated: bool,
    /// Every line of a sale under an extended program. `quantity` and `remaining` are steps of the first one, or, without
    /// lines, of the program's first product.
    #[cbor(n(5), with = "added", has_nil)]
    pub lines: Vec<LineBalance>,
}

/// The result of a settlement.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SettleOutcome {
    /// Why not; `None`: the sale is settled.
    #[n(0)]
    pub refused: Option<SettleRefusal>,
    /// What each line counts now; empty if the sale is not known, or is another site's.
    #[n(1)]
    pub lines: Vec<LineBalance>,
    /// Unix milliseconds.
    #[n(2)]
    pub decided_at_ms: i64,
    /// Whether it was decided earlier, for the same request id.
    #[n(3)]
    pub repeated: bool,
}

/// What happened to the profiles of one command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct PutSitesOutcome {
    /// New sites.
    #[n(0)]
    pub added: u32,
    /// Known sites with another profile.
    #[n(1)]
    pub replaced: u32,
    /// Known sites with the same profile.
    #[n(2)]
    pub unchanged: u32,
}

/// What happened to the key of a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PutDeviceOutcome {
    /// The key was registered.
    #[n(0)]
    Enrolled,
    /// The same key was registered before.
    #[n(1)]
    AlreadyEnrolled,
    /// There is no such site.
    #[n(2)]
    SiteUnknown,
    /// Another key is registered for this device.
    #[n(3)]
    KeyConflict,
    /// This key was revoked at this site; it can never be registered again.
    #[n(4)]
    KeyRevoked,
}

/// The result of revoking a device, or of accepting its slips.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum RevocationOutcome {
    /// There is no such site.
    #[n(0)]
    SiteUnknown,
    /// The site never had such a device.
    #[n(1)]
    DeviceUnknown,
    /// It is done.
    #[n(2)]
    Done {
        /// The latest revocation of the device, as it is now.
        #[n(0)]
        revocation: Revocation,
        /// Whether it was done before.
        #[n(1)]
        repeated: bool,
    },
    /// The device is not revoked. Its slips from before this time, Unix milliseconds, are accepted.
    #[n(3)]
    SlipsAccepted(#[n(0)] i64),
}

/// The result of a change of a site's stock or notice, or of its suspension.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[expect(
    clippy::large_enum_variant,
    reason = "the large variant is the usual one"
)]
pub enum StockOutcome {
    /// There is no such site; nothing was written.
    #[n(0)]
    SiteUnknown,
    /// It is done.
    #[n(1)]
    Changed {
        /// The stock after it; on a repeat, as it is now. `None`: it was not about a product.
        #[n(0)]
        stock: Option<(ProductId, StockRecord)>,
        /// Whether it was done before.
        #[n(1)]
        repeated: bool,
    },
}

/// The result of counting the terminals that are logged in at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SessionOutcome {
    /// The terminal may log in. It counts until its session ends.
    #[n(0)]
    Counted,
    /// As many terminals as allowed are logged in. Nothing was written.
    #[n(1)]
    Full {
        /// The one whose session ends first.
        #[n(0)]
        device_id: DeviceId,
        /// When it ends, unless that terminal renews it; milliseconds from now.
        #[n(1)]
        ends_in_ms: u32,
    },
    /// So many terminals are no longer counted.
    #[n(2)]
    Forgotten(#[n(0)] u32),
}

/// The shard's clock before and after it was set back, Unix milliseconds. Both are the same if it was not ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClockOutcome {
    /// Before.
    #[n(0)]
    pub before_ms: i64,
    /// After.
    #[n(1)]
    pub now_ms: i64,
}

/// How far a record has been copied, by any gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct CopyOutcome {
    /// Where the next page starts; empty: the copy is complete.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub next: Vec<u8>,
}

/// Why a command or query could not be decided. Repeating it unchanged cannot help, except for
/// [`CommandErrorKind::WrongShard`] and [`CommandErrorKind::NotCopied`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CommandError {
    /// The fault.
    #[n(0)]
    pub kind: CommandErrorKind,
    /// Description; contains nothing secret.
    #[n(1)]
    pub detail: String,
}

/// The faults of [`CommandError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum CommandErrorKind {
    /// The request id was used before, with other content.
    #[n(0)]
    RequestIdConflict,
    /// No such program.
    #[n(1)]
    UnknownProgram,
    /// The key lies outside the shard's range, or the epoch differs: refresh the shard map and try again.
    #[n(2)]
    WrongShard,
    /// The quantity is above the rule's largest single sale.
    #[n(3)]
    QuantityTooLarge,
    /// The site has as many devices or products as it may have.
    #[n(4)]
    TooMany,
    /// The program has no such product.
    #[n(5)]
    UnknownProduct,
    /// No slip with this request id awaits confirmation.
    #[n(6)]
    UnknownSlip,
    /// A backup cannot be restored into this shard. The description says why, and what to do.
    #[n(7)]
    NotRestored,
    /// The shard and the key are of different epochs of the pepper: refresh the cluster view and try again.
    #[n(8)]
    WrongPepper,
    /// What the person has under the previous pepper has not been copied yet.
    #[n(9)]
    NotCopied,
    /// The program has no exception with this ground.
    #[n(10)]
    UnknownException,
    /// The holder's record contradicts itself, and waits for an operator to rebuild it.
    #[n(11)]
    SetAside,
    /// An import is not in a state that allows this step. The description says why, and what to do.
    #[n(12)]
    ImportState,
    /// A correction or a hold is dated in the future.
    #[n(13)]
    InTheFuture,
}

impl CommandError {
    /// An error with its description.
    #[must_use]
    pub fn new(kind: CommandErrorKind, detail: impl Into<String>) -> Self {
        Self {
            kind,
            detail: detail.into(),
        }
    }
}
