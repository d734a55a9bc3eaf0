//! Commands: what a shard decides and records.

use std::num::NonZeroU32;

use minicbor::{Decode, Encode};

use crate::{
    audit::OperatorAction,
    backup::{Restore, RestoreStep, StoredRow},
    counts::DeniedChecks,
    desk::CountDeskWork,
    encoding::{DecodeError, field},
    fleet::{IssueCodes, WithdrawCodes},
    grant::GiveGrant,
    ids::{
        CitizenKey, DeviceId, Epoch, ProductId, ProgramId, RequestId, RingPosition, ShardId,
        SiteCode,
    },
    limits,
    merge::Merge,
    pepper::Peppers,
    portal::PortalCall,
    program::Program,
    query::Page,
    register::{
        BlockCards, ImportRegisterRows, SetRegisterRow,
        import::{AdvanceImport, ImportRows, SetGuards},
        scan::Scan,
        update::{CorrectRow, SetHold},
    },
    repair::{Refill, Reopen},
    ring::RingRange,
    sale::{Claims, Correction, SaleRequest, VoidBy},
    set_aside::RecordName,
    site::{RevocationOrder, SiteProfile},
    stock::{AcceptStock, DeliveredRow, StockAdjustment, StockChange, StockChangeKind},
};

/// Commands that are decided together at one instant: the payload of one log entry.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct Batch {
    /// The leader's clock, Unix milliseconds. A shard's time does not run backwards: an earlier time than that of the
    /// previous batch counts as that one, except for [`CommandBody::SetClockBack`].
    #[cbor(n(0), decode_with = "field::time_ms")]
    pub time_ms: i64,
    /// Decided in this order; each sees what those before it wrote.
    #[n(1)]
    pub commands: Vec<Command>,
}

/// A command and the shard map it was routed by.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct Command {
    /// Epoch of the shard's range, as the sender knew it; 0: any.
    #[n(0)]
    pub epoch: Epoch,
    /// What to do.
    #[n(1)]
    pub body: CommandBody,
}

/// What a command does.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub enum CommandBody {
    /// Decides a sale and records it.
    #[n(0)]
    RecordSale(#[n(0)] RecordSale),
    /// Records a sale that was made on paper, whatever the rule says.
    #[n(1)]
    RecordSlip(#[n(0)] RecordSlip),
    /// Undoes a sale.
    #[n(2)]
    VoidSale(#[n(0)] VoidSale),
    /// Adds sites, or replaces their profiles.
    #[n(3)]
    PutSites(#[n(0)] Vec<SiteProfile>),
    /// Registers the key of a device.
    #[n(4)]
    PutDevice(#[n(0)] PutDevice),
    /// Adds a program, or replaces it by a newer version.
    #[n(5)]
    PutProgram(#[n(0)] Program),
    /// Marks a log index at which replicas are compared.
    #[n(6)]
    Checkpoint {
        /// Chosen by the caller.
        #[n(0)]
        id: u64,
    },
    /// Gives the shard its range: the first command of every shard.
    #[n(7)]
    AdoptRange {
        /// The part of the ring.
        #[n(0)]
        range: RingRange,
        /// Generation of the range, 1 or more.
        #[n(1)]
        epoch: Epoch,
    },
    /// A site changes its stock or its notice.
    #[n(8)]
    ChangeStock {
        /// The site; it must be known.
        #[n(0)]
        site_code: SiteCode,
        /// The change.
        #[n(1)]
        change: StockChange,
    },
    /// Suspends a site, closes it for good, or lets it sell again.
    #[n(9)]
    SuspendSite {
        /// The site; it must be known.
        #[n(0)]
        site_code: SiteCode,
        /// False lifts the suspension.
        #[n(1)]
        suspended: bool,
        /// Whether it is also closed for good.
        #[n(2)]
        closed: bool,
    },
    /// Applies rows of a shard's outbox to the sites of this shard.
    #[n(10)]
    DeliverStock(#[n(0)] DeliverStock),
    /// Notes that the sites' shards have applied the rows of this shard's outbox up to and including `seq`.
    #[n(11)]
    AcknowledgeOutbox {
        /// Sequence number.
        #[n(0)]
        seq: u64,
    },
    /// Counts a terminal that logs in, where a site may have only so many at the same time.
    #[n(12)]
    CountSession(#[n(0)] CountSession),
    /// Stops counting the terminals that are logged in at a site.
    #[n(13)]
    ForgetSessions {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
    },
    /// Sets the shard's clock back to the leader's time, after a wrong clock has moved it into the future.
    #[n(14)]
    SetClockBack(#[n(0)] SetClockBack),
    /// Revokes the key of a device.
    #[n(15)]
    RevokeDevice(#[n(0)] RevokeDevice),
    /// Accepts slips of a device that are not recorded yet.
    #[n(16)]
    AcceptDeviceSlips(#[n(0)] AcceptDeviceSlips),
    /// Notes that a key was revoked, so that no site registers it again. Sent to the shard that owns the position of the
    /// key's id.
    #[n(17)]
    BlockKey {
        /// Ed25519 public key.
        #[cbor(n(0), with = "minicbor::bytes")]
        public_key: [u8; 32],
    },
    /// Confirms or rejects a slip with more units than one sale may have.
    #[n(18)]
    ReviewLargeSale(#[n(0)] ReviewLargeSale),
    /// Adds an entry to the audit log. Sent to the shard that owns [`POSITION`](crate::audit::POSITION).
    #[n(19)]
    RecordAction(#[n(0)] OperatorAction),
    /// Fills the shard from a backup, if it is empty.
    #[n(20)]
    Restore(#[n(0)] Restore),
    /// Takes over newer peppers from the cluster view, and deletes some records of retired ones.
    #[n(21)]
    FollowPeppers(#[n(0)] Peppers),
    /// Copies a part of what a person has under the previous pepper.
    #[n(22)]
    CopyRecord(#[n(0)] CopyRecord),
    /// Takes a slip out of the report of those that await confirmation, because its copy was reviewed.
    #[n(23)]
    UnlistSlip(#[n(0)] UnlistSlip),
    /// Gives the upper part of the range to a new shard.
    #[n(24)]
    Split(#[n(0)] Split),
    /// Adds the checks that the leader has denied lately to the counts for reports.
    #[n(25)]
    CountChecks(#[n(0)] DeniedChecks),
    /// Notes that time has passed, and erases what is due among the next few rows.
    #[n(26)]
    Sweep {
        /// Since the leader's previous such command, by its monotonic clock at the speed of the cluster's clock, milliseconds.
        #[cbor(n(0), decode_with = "field::time_ms")]
        elapsed_ms: i64,
    },
    /// Records a slip that is too old, and that an operator has accepted.
    #[n(27)]
    RecordLateSlip(#[n(0)] RecordSlip),
    /// Confirms or rejects a slip that [`Query::AwaitedSlips`](crate::query::Query::AwaitedSlips) has listed. The key of its
    /// person may be of any pepper.
    #[n(28)]
    ReviewListedSlip(#[n(0)] ReviewLargeSale),
    /// Begins the epoch of a repair.
    #[n(29)]
    Reopen(#[n(0)] Reopen),
    /// Fills a repaired shard from the archive.
    #[n(30)]
    Refill(#[n(0)] Refill),
    /// Takes back the acknowledgement of all rows that the outbox still has: a repaired shard may have lost them.
    #[n(31)]
    RewindOutbox {
        /// The number of repairs in the cluster. The outbox is rewound once for each.
        #[n(0)]
        repairs: u64,
    },
    /// Lowers a sale to what was handed over.
    #[n(32)]
    SettleSale(#[n(0)] SettleSale),
    /// Sets a holder's row of the register.
    #[n(33)]
    SetRegisterRow(#[n(0)] SetRegisterRow),
    /// Sets the rows of many holders.
    #[n(34)]
    ImportRegisterRows(#[n(0)] ImportRegisterRows),
    /// Blocks a holder's cards.
    #[n(35)]
    BlockCards(#[n(0)] BlockCards),
    /// Accepts a difference between a site's stock and the holders' records.
    #[n(36)]
    AcceptStock(#[n(0)] AcceptStock),
    /// Rebuilds a record that was set aside from the sales that it has. Any other record stays as it is.
    #[n(37)]
    RebuildRecord(#[n(0)] RecordName),
    /// Notes enrolment codes for tills of a site.
    #[n(38)]
    IssueCodes(#[n(0)] IssueCodes),
    /// Withdraws enrolment codes of a site.
    #[n(39)]
    WithdrawCodes(#[n(0)] WithdrawCodes),
    /// Corrects a holder's row, unless it is newer.
    #[n(40)]
    CorrectRow(#[n(0)] CorrectRow),
    /// Puts a holder on hold, or releases them.
    #[n(41)]
    SetHold(#[n(0)] SetHold),
    /// Gives one holder more than the ration, once.
    #[n(47)]
    GiveGrant(#[n(0)] GiveGrant),
    /// Writes rows of a numbered import.
    #[n(42)]
    ImportRows(#[n(0)] ImportRows),
    /// Ends or restores rows in one page of a register.
    #[n(43)]
    ScanRegister(#[n(0)] Scan),
    /// Begins an import, or notes how far it is.
    #[n(44)]
    AdvanceImport(#[n(0)] AdvanceImport),
    /// Changes what the cluster demands of imports.
    #[n(45)]
    SetImportGuards(#[n(0)] SetGuards),
    /// Turns the shard's feed on or off.
    #[n(46)]
    SetFeed {
        /// Whether sales are written to it from now on.
        #[n(0)]
        is_on: bool,
    },
    /// Counts the work of an operator at the help desk.
    #[n(48)]
    CountDeskWork(#[n(0)] CountDeskWork),
    /// Makes the shard's state final, so that it can be merged with its neighbour's.
    #[n(49)]
    Freeze(#[n(0)] Merge),
    /// The same as [`Self::AcknowledgeOutbox`] for the outbox of a shard that was merged into this one.
    #[n(50)]
    AcknowledgeInherited {
        /// That shard.
        #[n(0)]
        source: ShardId,
        /// Sequence number.
        #[n(1)]
        seq: u64,
    },
    /// Registers a holder, or reads or replaces their card, for a portal.
    #[n(51)]
    PortalCall(#[n(0)] PortalCall),
}

/// Gives the upper part of a shard's range to a new shard with replicas on the same nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Split {
    /// The first position of the new shard.
    #[n(0)]
    pub at: RingPosition,
    /// Higher than the id of every earlier shard.
    #[n(1)]
    pub new_shard: ShardId,
}

/// Decides a sale and records it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RecordSale {
    /// Identifies this sale; a repeated request gets the first answer again.
    #[n(0)]
    pub request_id: RequestId,
    /// The sale.
    #[n(1)]
    pub sale: SaleRequest,
}

/// Records a sale that was made on paper.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RecordSlip {
    /// Identifies this sale; chosen when the slip was written.
    #[n(0)]
    pub request_id: RequestId,
    /// The sale. The buyer's ID is not on a slip.
    #[n(1)]
    pub sale: SaleRequest,
    /// When it was sold, by the device's clock, Unix milliseconds.
    #[n(2)]
    pub sold_at_ms: i64,
    /// The device that signed it.
    #[n(3)]
    pub device_id: DeviceId,
    /// Counts the device's slips from 1.
    #[n(4)]
    pub sequence: u64,
    /// The time of the last answer that the device had before the sale, by the clock of a shard, Unix milliseconds.
    #[n(5)]
    pub answered_at_ms: Option<i64>,
}

impl RecordSlip {
    /// When the sale counts as made, Unix milliseconds: not after its first upload. Otherwise a fast clock could move it into
    /// the next window.
    #[must_use]
    pub fn counts_at_ms(&self, uploaded_at_ms: i64) -> i64 {
        self.sold_at_ms.min(uploaded_at_ms)
    }
}

/// Undoes a sale.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VoidSale {
    /// Identifies this void, not the sale.
    #[n(0)]
    pub request_id: RequestId,
    /// Whose ration it was.
    #[n(1)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(2)]
    pub program: ProgramId,
    /// The sale.
    #[n(3)]
    pub sale_request_id: RequestId,
    /// Who undoes it.
    #[n(4)]
    pub by: VoidBy,
    /// What the person's ID says; what remains may depend on it.
    #[n(5)]
    pub claims: Claims,
}

/// Lowers a sale to what was handed over.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SettleSale {
    /// Identifies this settlement, not the sale.
    #[n(0)]
    pub request_id: RequestId,
    /// Whose ration it is.
    #[n(1)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(2)]
    pub program: ProgramId,
    /// The sale.
    #[n(3)]
    pub sale_request_id: RequestId,
    /// Who settles it.
    #[n(4)]
    pub by: VoidBy,
    /// What the person's ID says; what remains may depend on it.
    #[n(5)]
    pub claims: Claims,
    /// Every product of the sale with its steps, in any order.
    #[n(6)]
    pub lines: Vec<(ProductId, u32)>,
}

/// Confirms or rejects a slip with more units than one sale may have. Repeating it is safe.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ReviewLargeSale {
    /// The slip.
    #[n(0)]
    pub request_id: RequestId,
    /// Whose ration it is.
    #[n(1)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(2)]
    pub program: ProgramId,
    /// Whether it was sold as written.
    #[n(3)]
    pub confirmed: bool,
    /// Who decided, and why.
    #[n(4)]
    pub by: Correction,
    /// What the person's ID says; what remains may depend on it.
    #[n(5)]
    pub claims: Claims,
    /// The slip as the previous pepper has it: the answer to a [`Query::KeptSlip`](crate::query::Query::KeptSlip). Its copy
    /// under the current pepper expires, while the original waits until it is decided.
    #[n(6)]
    pub original: Option<StoredRow>,
}

/// Copies a part of what a person has under the previous pepper. Ignored unless it is the next part.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CopyRecord {
    /// The key under the current pepper.
    #[n(0)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(1)]
    pub program: ProgramId,
    /// As in the [`Query::FrozenRecord`](crate::query::Query::FrozenRecord).
    #[cbor(n(2), with = "minicbor::bytes")]
    pub after: Vec<u8>,
    /// Its answer.
    #[n(3)]
    pub page: Page<StoredRow>,
}

/// Takes a slip out of the report of those that await confirmation. Repeating it is safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UnlistSlip {
    /// The key under the previous pepper.
    #[n(0)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(1)]
    pub program: ProgramId,
    /// The slip.
    #[n(2)]
    pub request_id: RequestId,
}

/// Registers the key of a device at a site.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PutDevice {
    /// The site; it must be known.
    #[n(0)]
    pub site_code: SiteCode,
    /// The device, unique within the site.
    #[n(1)]
    pub device_id: DeviceId,
    /// Ed25519 public key.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub public_key: [u8; 32],
    /// Revokes another key that the device has; `None`: that is a conflict.
    #[n(3)]
    pub replace: Option<RevocationOrder>,
}

/// Revokes the key of a device.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RevokeDevice {
    /// Its site.
    #[n(0)]
    pub site_code: SiteCode,
    /// The device.
    #[n(1)]
    pub device_id: DeviceId,
    /// Who, and why.
    #[n(2)]
    pub order: RevocationOrder,
}

/// Accepts slips that are not recorded because the device is revoked, or has sold more in a day than it may.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AcceptDeviceSlips {
    /// Its site.
    #[n(0)]
    pub site_code: SiteCode,
    /// The device.
    #[n(1)]
    pub device_id: DeviceId,
    /// Those sold before this time, Unix milliseconds; `None`: those sold before the key was revoked, or before now.
    #[n(2)]
    pub until_ms: Option<i64>,
}

/// Counts a terminal that logs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CountSession {
    /// Its site.
    #[n(0)]
    pub site_code: SiteCode,
    /// The terminal. Logging in again does not count twice.
    #[n(1)]
    pub device_id: DeviceId,
    /// Terminals of this site that may be logged in at the same time.
    #[n(2)]
    pub terminals_max: NonZeroU32,
    /// How long the session lasts, milliseconds.
    #[n(3)]
    pub lifetime_ms: u32,
}

/// Sets a shard's clock back.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SetClockBack {
    /// The operator's name, from the certificate.
    #[cbor(
        n(0),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub operator: String,
    /// Why it is necessary.
    #[cbor(
        n(1),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub reason: String,
}

/// Rows of one shard's outbox for the sites of another.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeliverStock {
    /// Whose outbox.
    #[n(0)]
    pub source: ShardId,
    /// Every row for the receiving shard up to and including this one is in `rows` or was delivered before.
    #[n(1)]
    pub through: u64,
    /// Ascending.
    #[n(2)]
    pub rows: Vec<DeliveredRow>,
    /// The number of repairs in the cluster, as the source knows it. A sale that a site has counted under a lower number was
    /// lost and is recorded again. `None`: there was none, or the cluster version is below 6.
    #[n(3)]
    pub repairs: Option<u64>,
}

impl CommandBody {
    /// Whether a node takes this command from a gateway. Only nodes move ranges, programs and outbox rows between shards.
    #[must_use]
    pub const fn gateways_may_send(&self) -> bool {
        match self {
            Self::RecordSale(_)
            | Self::RecordSlip(_)
            | Self::VoidSale(_)
            | Self::PutSites(_)
            | Self::PutDevice(_)
            | Self::Checkpoint { .. }
            | Self::ChangeStock { .. }
            | Self::SuspendSite { .. }
            | Self::CountSession(_)
            | Self::ForgetSessions { .. }
            | Self::SetClockBack(_)
            | Self::RevokeDevice(_)
            | Self::AcceptDeviceSlips(_)
            | Self::BlockKey { .. }
            | Self::ReviewLargeSale(_)
            | Self::RecordAction(_)
            | Self::Restore(_)
            | Self::CopyRecord(_)
            | Self::UnlistSlip(_)
            | Self::RecordLateSlip(_)
            | Self::ReviewListedSlip(_)
            | Self::Refill(_)
            | Self::SettleSale(_)
            | Self::SetRegisterRow(_)
            | Self::ImportRegisterRows(_)
            | Self::BlockCards(_)
            | Self::AcceptStock(_)
            | Self::RebuildRecord(_)
            | Self::IssueCodes(_)
            | Self::WithdrawCodes(_)
            | Self::CorrectRow(_)
            | Self::SetHold(_)
            | Self::GiveGrant(_)
            | Self::ImportRows(_)
            | Self::ScanRegister(_)
            | Self::AdvanceImport(_)
            | Self::SetImportGuards(_)
            | Self::SetFeed { .. }
            | Self::CountDeskWork(_)
            | Self::PortalCall(_) => true,
            Self::PutProgram(_)
            | Self::AdoptRange { .. }
            | Self::DeliverStock(_)
            | Self::AcknowledgeOutbox { .. }
            | Self::FollowPeppers(_)
            | Self::Split(_)
            | Self::CountChecks(_)
            | Self::Sweep { .. }
            | Self::Reopen(_)
            | Self::RewindOutbox { .. }
            | Self::Freeze(_)
            | Self::AcknowledgeInherited { .. } => false,
        }
    }
}

impl Batch {
    /// Whether replicas are compared at the log index of this batch.
    #[must_use]
    pub fn has_checkpoint(&self) -> bool {
        self.commands
            .iter()
            .any(|command| matches!(command.body, CommandBody::Checkpoint { .. }))
    }

    /// Checks what the types do not express.
    ///
    /// # Errors
    /// Names the broken invariant.
    pub fn check(&self) -> Result<(), DecodeError> {
        if self.commands.len() > limits::BATCH_COMMANDS_MAX {
            return Err(DecodeError::invalid("batch", "holds too many commands"));
        }
        self.commands.iter().try_for_each(Command::check)
    }
}

impl Command {
    /// Checks what the types do not express.
    ///
    /// # Errors
    /// Names the broken invariant.
    pub fn check(&self) -> Result<(), DecodeError> {
        match &self.body {
            CommandBody::PutSites(sites) if sites.len() > limits::SITES_PER_COMMAND_MAX => Err(
                DecodeError::invalid("sites", "are too many for one command"),
            ),
            CommandBody::AdoptRange {
                epoch: Epoch(0), ..
            } => Err(DecodeError::invalid(
                "epoch",
                "a range has an epoch of 1 or more",
            )),
            CommandBody::ChangeStock { change, .. } => check_change(&change.kind),
            CommandBody::RecordSale(RecordSale { sale, .. })
            | CommandBody::RecordSlip(RecordSlip { sale, .. })
            | CommandBody::RecordLateSlip(RecordSlip { sale, .. }) => check_lines(sale),
            CommandBody::SettleSale(settle) if settle.lines.len() > limits::LINES_MAX => {
                Err(DecodeError::invalid("lines", "are too many for one sale"))
            }
            CommandBody::GiveGrant(grant) if !grant.has_valid_lines() => {
                Err(DecodeError::invalid("lines", "are not those of a grant"))
            }
            CommandBody::ImportRegisterRows(import) => check_register_rows(import.rows.len()),
            CommandBody::ImportRows(import) => check_register_rows(import.rows.len()),
            CommandBody::CopyRecord(copy) if copy.page.rows.len() > limits::COPIED_ROWS_MAX => Err(
                DecodeError::invalid("rows of a record", "are too many for one command"),
            ),
            CommandBody::WithdrawCodes(WithdrawCodes {
                number: Some(number),
                ..
            }) if !(1..=limits::TILL_NUMBER_MAX).contains(number) => {
                Err(DecodeError::invalid("number", "is not that of a till"))
            }
            CommandBody::DeliverStock(delivery) => delivery.check(),
            CommandBody::Restore(Restore {
                step: RestoreStep::Rows(rows),
                ..
            })
            | CommandBody::Refill(Refill { rows, .. })
                if rows.len() > limits::RESTORED_ROWS_MAX =>
            {
                Err(DecodeError::invalid(
                    "rows of a backup",
                    "are too many for one command",
                ))
            }
            _ => Ok(()),
        }
    }
}

impl DeliverStock {
    /// Checks the order of the rows.
    ///
    /// # Errors
    /// Names the broken invariant.
    pub fn check(&self) -> Result<(), DecodeError> {
        let invalid = |why| Err(DecodeError::invalid("delivery", why));
        if self.rows.len() > limits::DELIVERED_ROWS_MAX {
            return invalid("has too many rows");
        }
        if !self.rows.is_sorted_by(|one, next| one.seq < next.seq) {
            return invalid("has rows out of order");
        }
        if self.rows.last().is_some_and(|last| last.seq > self.through) {
            return invalid("ends before its last row");
        }
        Ok(())
    }
}

fn check_lines(sale: &SaleRequest) -> Result<(), DecodeError> {
    let or_less = sale.terms.as_ref().is_some_and(|terms| terms.or_less);
    let lines_max = if or_less { 1 } else { limits::LINES_MAX };
    if sale.more().len() >= lines_max {
        return Err(DecodeError::invalid("lines", "are too many for one sale"));
    }
    Ok(())
}

fn check_register_rows(count: usize) -> Result<(), DecodeError> {
    if count > limits::REGISTER_ROWS_PER_COMMAND_MAX {
        let why = "are too many for one command";
        return Err(DecodeError::invalid("rows of the register", why));
    }
    Ok(())
}

fn check_change(change: &StockChangeKind) -> Result<(), DecodeError> {
    match change {
        StockChangeKind::Received(_, 0) => {
            Err(DecodeError::invalid("quantity", "must be 1 or more"))
        }
        StockChangeKind::Adjusted(_, StockAdjustment { delta, .. })
        | StockChangeKind::HeldChanged(_, delta)
            if !(1..=limits::STOCK_STEPS_MAX).contains(&delta.unsigned_abs()) =>
        {
            let why = format!("must not be 0 or beyond {} steps", limits::STOCK_STEPS_MAX);
            Err(DecodeError::invalid("delta", why))
        }
        _ => Ok(()),
    }
}
