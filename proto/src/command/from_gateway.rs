//! What gateways may ask a shard to do.

use minicbor::{Decode, Encode};

use super::{
    AcceptDeviceSlips, CommandBody, CopyRecord, CountSession, PutDevice, RecordSale, RecordSlip,
    ReviewLargeSale, RevokeDevice, SetClockBack, SettleSale, UnlistSlip, VoidSale,
};
use crate::{
    audit::OperatorAction,
    backup::Restore,
    desk::CountDeskWork,
    fleet::{IssueCodes, WithdrawCodes},
    grant::GiveGrant,
    ids::SiteCode,
    portal::PortalCall,
    register::{
        BlockCards, ImportRegisterRows, SetRegisterRow,
        import::{AdvanceImport, ImportRows, SetGuards},
        scan::Scan,
        statement::{CorrectRow, SetHold},
    },
    repair::Refill,
    set_aside::RecordName,
    site::SiteProfile,
    stock::{AcceptStock, StockChange},
};

/// A command from a gateway. It cannot move ranges, programs or outbox rows between shards: only nodes do. Variants and
/// their numbers are those of [`CommandBody`].
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub enum GatewayCommand {
    /// See [`CommandBody::RecordSale`].
    #[n(0)]
    RecordSale(#[n(0)] RecordSale),
    /// See [`CommandBody::RecordSlip`].
    #[n(1)]
    RecordSlip(#[n(0)] RecordSlip),
    /// See [`CommandBody::VoidSale`].
    #[n(2)]
    VoidSale(#[n(0)] VoidSale),
    /// See [`CommandBody::PutSites`].
    #[n(3)]
    PutSites(#[n(0)] Vec<SiteProfile>),
    /// See [`CommandBody::PutDevice`].
    #[n(4)]
    PutDevice(#[n(0)] PutDevice),
    /// See [`CommandBody::Checkpoint`].
    #[n(6)]
    Checkpoint {
        /// Chosen by the caller.
        #[n(0)]
        id: u64,
    },
    /// See [`CommandBody::ChangeStock`].
    #[n(8)]
    ChangeStock {
        /// The site; it must be known.
        #[n(0)]
        site_code: SiteCode,
        /// The change.
        #[n(1)]
        change: StockChange,
    },
    /// See [`CommandBody::SuspendSite`].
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
    /// See [`CommandBody::CountSession`].
    #[n(12)]
    CountSession(#[n(0)] CountSession),
    /// See [`CommandBody::ForgetSessions`].
    #[n(13)]
    ForgetSessions {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
    },
    /// See [`CommandBody::SetClockBack`].
    #[n(14)]
    SetClockBack(#[n(0)] SetClockBack),
    /// See [`CommandBody::RevokeDevice`].
    #[n(15)]
    RevokeDevice(#[n(0)] RevokeDevice),
    /// See [`CommandBody::AcceptDeviceSlips`].
    #[n(16)]
    AcceptDeviceSlips(#[n(0)] AcceptDeviceSlips),
    /// See [`CommandBody::BlockKey`].
    #[n(17)]
    BlockKey {
        /// Ed25519 public key.
        #[cbor(n(0), with = "minicbor::bytes")]
        public_key: [u8; 32],
    },
    /// See [`CommandBody::ReviewLargeSale`].
    #[n(18)]
    ReviewLargeSale(#[n(0)] ReviewLargeSale),
    /// See [`CommandBody::RecordAction`].
    #[n(19)]
    RecordAction(#[n(0)] OperatorAction),
    /// See [`CommandBody::Restore`].
    #[n(20)]
    Restore(#[n(0)] Restore),
    /// See [`CommandBody::CopyRecord`].
    #[n(22)]
    CopyRecord(#[n(0)] CopyRecord),
    /// See [`CommandBody::UnlistSlip`].
    #[n(23)]
    UnlistSlip(#[n(0)] UnlistSlip),
    /// See [`CommandBody::RecordLateSlip`].
    #[n(27)]
    RecordLateSlip(#[n(0)] RecordSlip),
    /// See [`CommandBody::ReviewListedSlip`].
    #[n(28)]
    ReviewListedSlip(#[n(0)] ReviewLargeSale),
    /// See [`CommandBody::Refill`].
    #[n(30)]
    Refill(#[n(0)] Refill),
    /// See [`CommandBody::SettleSale`].
    #[n(32)]
    SettleSale(#[n(0)] SettleSale),
    /// See [`CommandBody::SetRegisterRow`].
    #[n(33)]
    SetRegisterRow(#[n(0)] SetRegisterRow),
    /// See [`CommandBody::ImportRegisterRows`].
    #[n(34)]
    ImportRegisterRows(#[n(0)] ImportRegisterRows),
    /// See [`CommandBody::BlockCards`].
    #[n(35)]
    BlockCards(#[n(0)] BlockCards),
    /// See [`CommandBody::AcceptStock`].
    #[n(36)]
    AcceptStock(#[n(0)] AcceptStock),
    /// See [`CommandBody::RebuildRecord`].
    #[n(37)]
    RebuildRecord(#[n(0)] RecordName),
    /// See [`CommandBody::IssueCodes`].
    #[n(38)]
    IssueCodes(#[n(0)] IssueCodes),
    /// See [`CommandBody::WithdrawCodes`].
    #[n(39)]
    WithdrawCodes(#[n(0)] WithdrawCodes),
    /// See [`CommandBody::CorrectRow`].
    #[n(40)]
    CorrectRow(#[n(0)] CorrectRow),
    /// See [`CommandBody::SetHold`].
    #[n(41)]
    SetHold(#[n(0)] SetHold),
    /// See [`CommandBody::GiveGrant`].
    #[n(47)]
    GiveGrant(#[n(0)] GiveGrant),
    /// See [`CommandBody::ImportRows`].
    #[n(42)]
    ImportRows(#[n(0)] ImportRows),
    /// See [`CommandBody::ScanRegister`].
    #[n(43)]
    ScanRegister(#[n(0)] Scan),
    /// See [`CommandBody::AdvanceImport`].
    #[n(44)]
    AdvanceImport(#[n(0)] AdvanceImport),
    /// See [`CommandBody::SetImportGuards`].
    #[n(45)]
    SetImportGuards(#[n(0)] SetGuards),
    /// See [`CommandBody::CountDeskWork`].
    #[n(48)]
    CountDeskWork(#[n(0)] CountDeskWork),
    /// See [`CommandBody::PortalCall`].
    #[n(51)]
    PortalCall(#[n(0)] PortalCall),
    /// See [`CommandBody::SetFeed`].
    #[n(46)]
    SetFeed {
        /// Whether sales are written to it from now on.
        #[n(0)]
        is_on: bool,
    },
}

impl From<GatewayCommand> for CommandBody {
    fn from(command: GatewayCommand) -> Self {
        match command {
            GatewayCommand::RecordSale(sale) => Self::RecordSale(sale),
            GatewayCommand::RecordSlip(slip) => Self::RecordSlip(slip),
            GatewayCommand::RecordLateSlip(slip) => Self::RecordLateSlip(slip),
            GatewayCommand::ReviewListedSlip(review) => Self::ReviewListedSlip(review),
            GatewayCommand::VoidSale(void) => Self::VoidSale(void),
            GatewayCommand::PutSites(sites) => Self::PutSites(sites),
            GatewayCommand::PutDevice(device) => Self::PutDevice(device),
            GatewayCommand::Checkpoint { id } => Self::Checkpoint { id },
            GatewayCommand::ChangeStock { site_code, change } => {
                Self::ChangeStock { site_code, change }
            }
            GatewayCommand::SuspendSite {
                site_code,
                suspended,
                closed,
            } => Self::SuspendSite {
                site_code,
                suspended,
                closed,
            },
            GatewayCommand::CountSession(session) => Self::CountSession(session),
            GatewayCommand::ForgetSessions { site_code } => Self::ForgetSessions { site_code },
            GatewayCommand::SetClockBack(correction) => Self::SetClockBack(correction),
            GatewayCommand::RevokeDevice(revocation) => Self::RevokeDevice(revocation),
            GatewayCommand::AcceptDeviceSlips(slips) => Self::AcceptDeviceSlips(slips),
            GatewayCommand::BlockKey { public_key } => Self::BlockKey { public_key },
            GatewayCommand::ReviewLargeSale(review) => Self::ReviewLargeSale(review),
            GatewayCommand::RecordAction(action) => Self::RecordAction(action),
            GatewayCommand::Restore(step) => Self::Restore(step),
            GatewayCommand::Refill(step) => Self::Refill(step),
            GatewayCommand::CopyRecord(copy) => Self::CopyRecord(copy),
            GatewayCommand::UnlistSlip(slip) => Self::UnlistSlip(slip),
            GatewayCommand::SettleSale(sale) => Self::SettleSale(sale),
            GatewayCommand::SetRegisterRow(row) => Self::SetRegisterRow(row),
            GatewayCommand::ImportRegisterRows(rows) => Self::ImportRegisterRows(rows),
            GatewayCommand::BlockCards(cards) => Self::BlockCards(cards),
            GatewayCommand::AcceptStock(stock) => Self::AcceptStock(stock),
            GatewayCommand::RebuildRecord(record) => Self::RebuildRecord(record),
            GatewayCommand::IssueCodes(codes) => Self::IssueCodes(codes),
            GatewayCommand::WithdrawCodes(codes) => Self::WithdrawCodes(codes),
            GatewayCommand::CorrectRow(row) => Self::CorrectRow(row),
            GatewayCommand::SetHold(hold) => Self::SetHold(hold),
            GatewayCommand::GiveGrant(grant) => Self::GiveGrant(grant),
            GatewayCommand::ImportRows(rows) => Self::ImportRows(rows),
            GatewayCommand::ScanRegister(scan) => Self::ScanRegister(scan),
            GatewayCommand::AdvanceImport(step) => Self::AdvanceImport(step),
            GatewayCommand::SetImportGuards(guards) => Self::SetImportGuards(guards),
            GatewayCommand::CountDeskWork(work) => Self::CountDeskWork(work),
            GatewayCommand::PortalCall(call) => Self::PortalCall(call),
            GatewayCommand::SetFeed { is_on } => Self::SetFeed { is_on },
        }
    }
}
