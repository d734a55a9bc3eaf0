//! A gateway that fails on demand, with a ledger behind it, and a disk that loses power.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, LazyLock},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_client::{
    DeviceKey, KnownHistory, NationalId, Order, Outage, ReadError, Rejection, SaleRequest,
    SessionError, SignedSlip, TerminalIdentity, WriteError,
};
use quorate_link::{BoxFuture, Clock, Env, SealingKey, SealingSecret};
use quorate_proto::{
    ids::{DeviceId, HistoryId, ProgramId, RequestId, SiteCode},
    status::ErrorReason,
    time::timestamp,
    v1::{
        Decision, GetRulesResponse, LineBalance, ProgramSummary, RecordResponse, RulePeriod,
        SettleRefusal, SettleRequest, SettleResponse, SlipOutcome, SlipRejection,
        UploadSlipsResponse, Verdict, VoidRefusal, VoidRequest, VoidResponse,
    },
};
use quorate_terminal::{
    HandInReport, Journal, Online, PaperReceipt, PointOfSale, Recovery, SellError, SharedJournal,
    Slips, Sold, file::JournalFile, hand_in,
};

pub(crate) const PATIENCE: Duration = Duration::from_secs(1);
pub(crate) const NUMBER: &str = "900101-1234568";

pub(crate) fn sale() -> SaleRequest {
    let citizen = NationalId::new(NationalId::KR_RRN, NUMBER);
    SaleRequest::new(citizen, ProgramId::parse("mask").unwrap(), 2)
}

/// The same goods for another customer.
pub(crate) fn newcomer() -> Order {
    let citizen = NationalId::new(NationalId::KR_RRN, "850504-1991415");
    SaleRequest { citizen, ..sale() }.into()
}

pub(crate) fn request_id(number: u8) -> RequestId {
    RequestId::from_bytes([number; 16]).unwrap()
}

pub(crate) static IDENTITY: LazyLock<TerminalIdentity> = LazyLock::new(|| TerminalIdentity {
    site: SiteCode::parse("P-0001").unwrap(),
    device: DeviceId::parse("till-1").unwrap(),
    key: DeviceKey::from_seed(&[5; 32]),
});

pub(crate) fn sealing_key() -> SealingKey {
    SealingSecret::from_bytes(&[6; 32]).public().clone()
}

/// A rule that is in force from 2020 to 2100.
pub(crate) fn two_a_week() -> RulePeriod {
    RulePeriod {
        start: Some(timestamp(1_577_836_800_000)),
        end: Some(timestamp(4_102_444_800_000)),
        limit: 2,
        largest_sale: 2,
        ..RulePeriod::default()
    }
}

/// What happens to a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NetworkConditions {
    /// It is carried out and answered.
    #[default]
    Fine,
    /// No gateway can be reached.
    Down,
    /// The request is lost.
    LostThere,
    /// The request is carried out and the answer is lost.
    LostBack,
    /// The answer is that nothing was decided.
    NotDecided,
    /// The login is refused, because the device is revoked.
    Revoked,
}

/// The gateway, and how often it recorded each sale.
#[derive(Clone, Default)]
pub(crate) struct Ledger {
    /// Takes the place of the usual identity.
    pub(crate) identity: Option<TerminalIdentity>,
    /// The answer to every sale.
    pub(crate) error: Option<WriteError>,
    pub(crate) network: Arc<Mutex<NetworkConditions>>,
    pub(crate) recorded: Arc<Mutex<BTreeMap<RequestId, u32>>>,
    /// Slips in the order in which they arrived, with repetitions.
    pub(crate) handed_in: Arc<Mutex<Vec<SignedSlip>>>,
    pub(crate) key: Option<SealingKey>,
    /// The outcome of new slips; a rejection other than `Unspecified` rejects them.
    pub(crate) rejection: Arc<Mutex<SlipRejection>>,
    pub(crate) patience: Arc<Mutex<Vec<Duration>>>,
    pub(crate) round_trip: Option<Duration>,
    pub(crate) upload_delay: Arc<Mutex<Duration>>,
    /// The time of its decisions, Unix milliseconds.
    pub(crate) now_ms: Option<i64>,
    /// Takes the place of a grant.
    pub(crate) denial: Option<Verdict>,
    pub(crate) voided: Arc<Mutex<BTreeSet<RequestId>>>,
    /// Any but `Unspecified` refuses voids.
    pub(crate) refusal: Arc<Mutex<VoidRefusal>>,
    pub(crate) loses_voids: Arc<Mutex<bool>>,
    pub(crate) periods: Vec<RulePeriod>,
    /// As the terminal knows it. By default it knows none.
    pub(crate) history: Arc<Mutex<KnownHistory>>,
    /// The history that the terminal learns during its next upload, when its session is refused.
    pub(crate) unnoticed: Arc<Mutex<Option<HistoryId>>>,
    /// Takes the place of the program `fuel`, with the key of its cards.
    pub(crate) extended: Option<(ProgramSummary, [u8; 32])>,
    /// The settlements that it has carried out, with repetitions.
    pub(crate) settled: Arc<Mutex<Vec<SettleRequest>>>,
    /// Any but `Unspecified` refuses settlements.
    pub(crate) settle_refusal: Arc<Mutex<SettleRefusal>>,
}

impl Ledger {
    pub(crate) fn new() -> Self {
        Self {
            key: Some(sealing_key()),
            periods: vec![two_a_week()],
            ..Self::default()
        }
    }

    /// With a rule under which earlier sales count.
    pub(crate) fn counting(mut period: RulePeriod) -> Self {
        period.window_start = period.start;
        Self {
            periods: vec![period],
            ..Self::new()
        }
    }

    /// Starts another history, without these sales and their voids.
    pub(crate) fn restore(&self, history: &str, lost: &[RequestId]) {
        self.history.lock().id = HistoryId::parse(history).ok();
        self.handed_in.lock().clear();
        for sale in lost {
            self.recorded.lock().remove(sale);
            self.voided.lock().remove(sale);
        }
    }

    /// Whether the sale is recorded and not undone.
    pub(crate) fn counts(&self, sale: RequestId) -> bool {
        self.recorded.lock().contains_key(&sale) && !self.voided.lock().contains(&sale)
    }

    pub(crate) fn set(&self, network: NetworkConditions) {
        *self.network.lock() = network;
    }

    /// True if it is new.
    fn record_once(&self, request_id: RequestId) -> bool {
        let mut recorded = self.recorded.lock();
        let new = !recorded.contains_key(&request_id);
        recorded.entry(request_id).or_insert(1);
        new
    }
}

fn revoked() -> SessionError {
    SessionError::Rejected(Rejection::new(ErrorReason::DeviceRevoked, "revoked"))
}

fn outage() -> Outage {
    Outage {
        reason: None,
        message: "no gateway answers".to_owned(),
        attempts: 1,
        retry_after: None,
    }
}

impl Online for Ledger {
    fn identity(&self) -> &TerminalIdentity {
        self.identity.as_ref().unwrap_or(&IDENTITY)
    }

    fn sealing_key(&self) -> Option<SealingKey> {
        self.key.clone()
    }

    fn round_trip(&self) -> Option<Duration> {
        self.round_trip
    }

    fn upload_delay(&self) -> Duration {
        *self.upload_delay.lock()
    }

    /// Grants every line in full.
    async fn record_order(
        &self,
        request_id: RequestId,
        order: &Order,
        time_limit: Duration,
    ) -> Result<RecordResponse, WriteError> {
        self.patience.lock().push(time_limit);
        self.error.clone().map_or(Ok(()), Err)?;
        let unknown = WriteError::OutcomeUnknown {
            request_id,
            cause: "the line went dead".to_owned(),
        };
        let network = *self.network.lock();
        match network {
            NetworkConditions::Down => return Err(WriteError::Unavailable(outage())),
            NetworkConditions::Revoked => return Err(WriteError::Session(revoked())),
            NetworkConditions::LostThere | NetworkConditions::NotDecided => return Err(unknown),
            NetworkConditions::Fine | NetworkConditions::LostBack => {}
        }
        let new = self.record_once(request_id);
        if network == NetworkConditions::LostBack {
            return Err(unknown);
        }
        let grant = Verdict {
            decision: Decision::Granted.into(),
            decided_at: self.now_ms.map(timestamp),
            ..Verdict::default()
        };
        let mut verdict = self.denial.clone().unwrap_or(grant);
        verdict
            .lines
            .extend(order.lines.iter().map(|line| LineBalance {
                product: line.to_message().product,
                quantity: line.quantity.to_string(),
                remaining: String::new(),
            }));
        Ok(RecordResponse {
            verdict: Some(verdict),
            request_id: request_id.to_string(),
            repeated_answer: !new,
            ..RecordResponse::default()
        })
    }

    async fn hand_in(
        &self,
        slips: &[SignedSlip],
        _: Duration,
        answered: &mut (dyn FnMut(RequestId, UploadSlipsResponse) + Send),
    ) -> Result<(), ReadError> {
        let network = *self.network.lock();
        if matches!(
            network,
            NetworkConditions::Down | NetworkConditions::LostThere
        ) {
            return Err(ReadError::Unavailable(outage()));
        }
        if let Some(history) = self.unnoticed.lock().take() {
            self.history.lock().id = Some(history);
        }
        // In any order: here the newest first.
        for slip in slips.iter().rev() {
            let mut rejection = SlipRejection::Unspecified;
            let outcome = if network == NetworkConditions::NotDecided {
                SlipOutcome::NotDecided
            } else {
                self.handed_in.lock().push(slip.clone());
                rejection = *self.rejection.lock();
                if rejection != SlipRejection::Unspecified {
                    SlipOutcome::Rejected
                } else if self.record_once(slip.request_id()) {
                    SlipOutcome::Accepted
                } else {
                    SlipOutcome::Duplicate
                }
            };
            if network == NetworkConditions::LostBack {
                return Err(ReadError::Unavailable(outage()));
            }
            let answer = UploadSlipsResponse {
                sequence: slip.message().sequence,
                request_id: slip.request_id().to_string(),
                outcome: outcome.into(),
                rejection: rejection.into(),
                detail: "in words".to_owned(),
                undone_at: self
                    .voided
                    .lock()
                    .get(&slip.request_id())
                    .map(|_| timestamp(1)),
                ..UploadSlipsResponse::default()
            };
            answered(slip.request_id(), answer);
        }
        Ok(())
    }

    async fn void_slip(
        &self,
        request_id: RequestId,
        request: VoidRequest,
        _: Duration,
    ) -> Result<VoidResponse, WriteError> {
        if *self.network.lock() != NetworkConditions::Fine || *self.loses_voids.lock() {
            return Err(WriteError::Unavailable(outage()));
        }
        let sale = RequestId::parse(&request.sale_request_id).unwrap();
        let mut refusal = *self.refusal.lock();
        if !self.recorded.lock().contains_key(&sale) {
            refusal = VoidRefusal::SaleNotFound;
        } else if refusal == VoidRefusal::Unspecified && !self.voided.lock().insert(sale) {
            refusal = VoidRefusal::AlreadyVoided;
        }
        Ok(VoidResponse {
            request_id: request_id.to_string(),
            voided: refusal == VoidRefusal::Unspecified,
            refusal: refusal.into(),
            ..VoidResponse::default()
        })
    }

    async fn read_programs(&self, _: Duration) -> Result<Vec<ProgramSummary>, ReadError> {
        if *self.network.lock() == NetworkConditions::Down {
            return Err(ReadError::Session(SessionError::Unavailable(outage())));
        }
        if *self.network.lock() == NetworkConditions::Revoked {
            return Err(ReadError::Session(revoked()));
        }
        let summary = |id: &str| ProgramSummary {
            id: id.to_owned(),
            ..ProgramSummary::default()
        };
        let fuel = self
            .extended
            .clone()
            .map_or_else(|| summary("fuel"), |(program, _)| program);
        Ok(vec![summary("mask"), fuel])
    }

    fn card_keys(&self) -> Vec<[u8; 32]> {
        self.extended.iter().map(|(_, key)| *key).collect()
    }

    async fn settle(
        &self,
        request_id: RequestId,
        request: SettleRequest,
        _: Duration,
    ) -> Result<SettleResponse, WriteError> {
        if *self.network.lock() != NetworkConditions::Fine {
            return Err(WriteError::Unavailable(outage()));
        }
        assert!(request.citizen.is_some() != request.sealed_citizen.is_some());
        let mut refusal = *self.settle_refusal.lock();
        if !self.counts(RequestId::parse(&request.sale_request_id).unwrap()) {
            refusal = SettleRefusal::SaleNotFound;
        }
        let settled = refusal == SettleRefusal::Unspecified;
        self.settled.lock().extend(settled.then_some(request));
        Ok(SettleResponse {
            request_id: request_id.to_string(),
            settled,
            refusal: refusal.into(),
            ..SettleResponse::default()
        })
    }

    async fn read_rules(&self, _: ProgramId, _: Duration) -> Result<GetRulesResponse, ReadError> {
        Ok(GetRulesResponse {
            periods: self.periods.clone(),
            read_at: None,
        })
    }

    fn history(&self) -> KnownHistory {
        *self.history.lock()
    }
}

/// A disk: what is durable, what is not yet, and the operation at which the power goes.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    state: Arc<Mutex<DiskState>>,
}

#[derive(Default)]
struct DiskState {
    durable: Vec<u8>,
    /// Everything, as a running program sees it.
    seen: Vec<u8>,
    operations: usize,
    fails_at: Option<usize>,
    off: bool,
}

impl Disk {
    /// A disk with a journal that must open whole.
    pub(crate) fn with_journal(bytes: &[u8]) -> Self {
        let mut disk = Self::default();
        disk.replace(bytes).unwrap();
        let (_, recovery) = Journal::open(Box::new(disk.clone())).unwrap();
        assert_eq!(recovery, Recovery::default());
        disk
    }

    pub(crate) fn journal(&self) -> SharedJournal {
        SharedJournal::new(Journal::open(Box::new(self.clone())).unwrap().0)
    }

    pub(crate) fn slips(&self) -> Slips {
        Slips::from_journal(&self.bytes())
    }

    pub(crate) fn contains(&self, part: &[u8]) -> bool {
        self.bytes().windows(part.len()).any(|bytes| bytes == part)
    }

    /// The power goes in the middle of this operation, counted from 0.
    pub(crate) fn fail_at(&self, operation: usize) {
        let mut state = self.state.lock();
        (state.operations, state.fails_at) = (0, Some(operation));
    }

    pub(crate) fn operations(&self) -> usize {
        self.state.lock().operations
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        self.state.lock().seen.clone()
    }

    /// Power comes back. Of what was not synced, the first `survives` bytes are there.
    pub(crate) fn power_on(&self, survives: usize) {
        let mut state = self.state.lock();
        if state.seen.len() > state.durable.len() && state.seen.starts_with(&state.durable) {
            let end = state.seen.len().min(state.durable.len() + survives);
            state.durable = state.seen[..end].to_vec();
        }
        state.seen = state.durable.clone();
        (state.off, state.fails_at) = (false, None);
    }
}

impl DiskState {
    /// Counts an operation; false: the power is off, or goes in the middle of this one.
    fn on(&mut self) -> bool {
        self.off |= self.fails_at == Some(self.operations);
        self.operations += 1;
        !self.off
    }
}

fn off() -> io::Error {
    io::Error::other("the power is off")
}

impl JournalFile for Disk {
    fn read(&mut self) -> io::Result<Vec<u8>> {
        let state = self.state.lock();
        if state.off {
            Err(off())
        } else {
            Ok(state.seen.clone())
        }
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state.lock();
        let was_off = state.off;
        let on = state.on();
        if !was_off {
            state.seen.extend_from_slice(bytes);
        }
        if on { Ok(()) } else { Err(off()) }
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut state = self.state.lock();
        if !state.on() {
            return Err(off());
        }
        state.durable = state.seen.clone();
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        if !state.on() {
            return Err(off());
        }
        state.seen.truncate(length as usize);
        state.durable = state.seen.clone();
        Ok(())
    }

    fn replace(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state.lock();
        // Interrupted: the old bytes stay, as `rename` guarantees.
        if !state.on() {
            return Err(off());
        }
        state.seen = bytes.to_vec();
        state.durable = bytes.to_vec();
        Ok(())
    }
}

pub(crate) fn env() -> Env {
    Env::system()
}

/// A wall clock that the test sets, in Unix milliseconds.
#[derive(Default)]
pub(crate) struct TestClock {
    pub(crate) wall_ms: Mutex<i64>,
    /// The time that has really passed, if the machine counts it.
    pub(crate) since_boot: Mutex<Option<Duration>>,
}

impl TestClock {
    pub(crate) fn at(now_ms: i64) -> (Arc<Self>, Env) {
        let (clock, mut env) = (Arc::<Self>::default(), env());
        (*clock.wall_ms.lock(), env.clock) = (now_ms, clock.clone());
        (clock, env)
    }
}

impl Clock for TestClock {
    fn unix_ms(&self) -> i64 {
        *self.wall_ms.lock()
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.unix_ms().unsigned_abs())
    }

    fn since_boot(&self) -> Option<Duration> {
        *self.since_boot.lock()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        env().clock.sleep(duration)
    }
}

pub(crate) type Shop = PointOfSale<Ledger>;

pub(crate) fn run<T>(future: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(future)
}

/// Starts the terminal's program.
pub(crate) fn point_of_sale(ledger: &Ledger, disk: &Disk) -> Shop {
    PointOfSale::new(ledger.clone(), disk.journal(), None, env())
}

/// A terminal with an empty journal.
pub(crate) fn new_shop(ledger: Ledger) -> (Ledger, Disk, Shop) {
    let disk = Disk::default();
    let shop = point_of_sale(&ledger, &disk);
    (ledger, disk, shop)
}

/// Sells [`sale`] under this request id.
pub(crate) fn sell(shop: &Shop, number: u8) -> Result<Sold, SellError> {
    run(shop.sell(request_id(number), &sale(), PATIENCE))
}

pub(crate) fn sell_order(shop: &Shop, number: u8, order: &Order) -> Result<Sold, SellError> {
    run(shop.sell_order(request_id(number), order, PATIENCE))
}

pub(crate) fn write_slip(shop: &Shop, number: u8) -> Result<PaperReceipt, SellError> {
    shop.sell_on_paper(request_id(number), &sale(), String::new(), false)
}

pub(crate) fn write_order(
    shop: &Shop,
    number: u8,
    order: &Order,
) -> Result<PaperReceipt, SellError> {
    shop.sell_order_on_paper(request_id(number), order, String::new(), false)
}

/// Uploads when this machine's clock and the gateway's show that so much time has passed.
pub(crate) fn hand_in_after(later_ms: i64, shop: &Shop) -> HandInReport {
    let (_, env) = TestClock::at(env().unix_ms() + later_ms);
    shop.online().history.lock().gateway_time_ms = Some(env.unix_ms());
    run(hand_in(shop.online(), shop.journal(), &env, || {}))
}
