//! One shard in memory, and constructors for commands with the usual values.

use std::{cell::Cell, collections::BTreeMap, fmt::Debug, num::NonZeroU32};

use proptest::{
    strategy::Strategy,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use quorate_core::{
    Overlay, checkpoint,
    ledger::{Answerer, ShardMeta},
};
use quorate_proto::{
    audit::AuditEntry,
    command::{
        CountSession, DeliverStock, PutDevice, RecordSale, ReviewLargeSale, RevokeDevice,
        SetClockBack, VoidSale,
    },
    counts::{ShardSummary, StockAudit},
    id_scheme::IdScheme,
    ids::{
        CitizenKey, DeviceId, PepperEpoch, ProductId, ProgramId, RequestId, RingPosition, SiteCode,
        SiteKey, SiteType,
    },
    outcome::{RecordOutcome, SlipOutcome, VoidOutcome},
    pepper::{PepperName, Peppers, PreviousPepper},
    program::{WindowKind, sample},
    query::{PageRequest, TimeRange},
    repair::Reopen,
    ring::even_split,
    sale::{Claims, Correction, Goods, Sale, SaleRequest, SaleSite, Verdict, VoidBy},
    site::{Region, RevocationOrder, SiteProfile},
    stock::{DeliveredRow, ListedSale, OutboxRow, StockChange},
};

// What most tests name.
pub(crate) use quorate_core::{
    codec,
    keys::{self, StateKind},
    ledger::{self, CitizenRecord},
    limits::{self, DAY_MS},
};
pub(crate) use quorate_proto::{
    command::{Batch, Command, CommandBody, RecordSlip},
    ids::{ClusterVersion, Epoch, ShardId},
    outcome::{CommandErrorKind, Outcome, SlipResult},
    program::{Program, ProgramDraft, Rule},
    query::{Answer, Page, Query},
    ring::RingRange,
    sale::{DenialReason, SlipRejection, VoidRefusal},
    stock::{OutboxKind, StockChangeKind},
};

pub(crate) const SHARD: ShardId = ShardId(1);
pub(crate) const EPOCH: Epoch = Epoch(1);
/// Monday 9 March 2020, 00:00 in Seoul.
pub(crate) const MONDAY_MS: i64 = 1_583_679_600_000;
/// Wednesday 11 March 2020, 09:00 in Seoul.
pub(crate) const NINE_MS: i64 = MONDAY_MS + 2 * DAY_MS + 9 * 3_600_000;

pub(crate) const ALL_TIME: TimeRange = TimeRange {
    from_ms: 0,
    to_ms: i64::MAX,
};

/// The state of a shard.
pub(crate) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// A sale in a report, with its site if the shard knows the site.
pub(crate) type ReportRow = (Option<SiteProfile>, ListedSale);

thread_local! {
    /// Every test has a thread of its own.
    static VERSION: Cell<ClusterVersion> = const { Cell::new(quorate_core::version::SUPPORTED.last) };
}

/// The following entries of this test have this version instead of the latest.
pub(crate) fn use_version(version: ClusterVersion) {
    VERSION.set(version);
}

pub(crate) fn version() -> ClusterVersion {
    VERSION.get()
}

pub(crate) fn is_latest() -> bool {
    VERSION.get() == quorate_core::version::SUPPORTED.last
}

/// Runs a test by an earlier version, which logs and archives still have, and by the latest.
pub(crate) fn also_by(earlier: ClusterVersion, test: impl Fn()) {
    for version in [earlier, quorate_core::version::SUPPORTED.last] {
        println!("cluster version {version}");
        use_version(version);
        test();
    }
}

pub(crate) fn mask() -> ProgramId {
    ProgramId::parse("mask").unwrap()
}

pub(crate) fn request(number: u64) -> RequestId {
    let mut bytes = [0xaa; 16];
    bytes[8..].copy_from_slice(&number.to_be_bytes());
    RequestId::from_bytes(bytes).unwrap()
}

pub(crate) fn citizen(number: u64) -> CitizenKey {
    let mut bytes = [0x11; 16];
    bytes[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    CitizenKey::new(bytes)
}

/// The key of a person's record in the program `mask`.
pub(crate) fn record_key(who: u64) -> Vec<u8> {
    keys::citizen(&citizen(who), &mask())
}

/// The peppers right after this epoch has begun.
pub(crate) fn peppers(epoch: u16) -> Peppers {
    let name = u64::from(epoch);
    Peppers {
        epoch: PepperEpoch(epoch),
        current: PepperName(name),
        previous: Some(PreviousPepper {
            name: PepperName(name - 1),
            replaced_at_ms: NINE_MS,
        }),
    }
}

pub(crate) fn site_code(number: u64) -> SiteCode {
    SiteCode::parse(&format!("P-{number}")).unwrap()
}

pub(crate) fn site_key(number: u64) -> SiteKey {
    SiteKey::of(&site_code(number))
}

pub(crate) fn site(number: u64) -> SaleSite {
    SaleSite {
        code: site_code(number),
        site_type: SiteType::PHARMACY,
        region: Region::new("서울특별시").unwrap(),
    }
}

pub(crate) fn till(number: usize) -> DeviceId {
    DeviceId::parse(&format!("till-{number}")).unwrap()
}

pub(crate) fn device_id() -> DeviceId {
    till(1)
}

pub(crate) fn profile(number: u64, name: &str) -> SiteProfile {
    let SaleSite {
        code,
        site_type,
        region,
    } = site(number);
    SiteProfile {
        code,
        name: name.to_owned(),
        address: "1 Example-ro".to_owned(),
        site_type,
        region,
        coordinates: None,
    }
}

/// An open rule with a limit for a calendar week.
pub(crate) fn rule(id: &str, effective_from_ms: i64, limit: u32, sale_quantity_max: u32) -> Rule {
    Rule {
        sale_quantity_max,
        ..sample::rule(id, effective_from_ms, limit)
    }
}

/// A rule since Monday with a limit for any seven days.
pub(crate) fn seven_days(id: &str, limit: u32, sale_quantity_max: u32) -> Rule {
    Rule {
        window: WindowKind::RollingDays(7),
        ..rule(id, MONDAY_MS, limit, sale_quantity_max)
    }
}

pub(crate) fn program(rules: &[Rule], version: u64) -> Program {
    Program::new(draft(rules, version)).unwrap()
}

pub(crate) fn draft(rules: &[Rule], version: u64) -> ProgramDraft {
    ProgramDraft {
        version,
        ..sample::draft(rules.to_vec())
    }
}

/// Born in 1980, with an ID that ends in 7.
pub(crate) const CLAIMS: Claims = Claims {
    birth_year: Some(1980),
    id_digit: Some(7),
};

pub(crate) fn sale_request(who: u64, quantity: u32, at_site: u64) -> SaleRequest {
    SaleRequest {
        citizen: citizen(who),
        program: mask(),
        goods: Goods::from(NonZeroU32::new(quantity).unwrap()),
        site: site(at_site),
        claims: CLAIMS,
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: None,
    }
}

pub(crate) fn record_sale(id: u64, sale: SaleRequest) -> CommandBody {
    CommandBody::RecordSale(RecordSale {
        request_id: request(id),
        sale,
    })
}

pub(crate) fn sale(id: u64, who: u64, quantity: u32, at_site: u64) -> CommandBody {
    record_sale(id, sale_request(who, quantity, at_site))
}

/// A sale that was made on paper at site 1.
pub(crate) fn slip(id: u64, who: u64, quantity: u32, sold_at_ms: i64) -> RecordSlip {
    RecordSlip {
        request_id: request(id),
        sale: sale_request(who, quantity, 1),
        sold_at_ms,
        device_id: device_id(),
        sequence: id,
        answered_at_ms: None,
    }
}

fn void_by(id: u64, who: u64, sale_id: u64, by: VoidBy) -> CommandBody {
    CommandBody::VoidSale(VoidSale {
        request_id: request(id),
        citizen: citizen(who),
        program: mask(),
        sale_request_id: request(sale_id),
        by,
        claims: CLAIMS,
    })
}

pub(crate) fn void(id: u64, who: u64, sale_id: u64, at_site: u64) -> CommandBody {
    void_by(id, who, sale_id, VoidBy::Site(site_code(at_site)))
}

/// A void by an administrator.
pub(crate) fn correct(id: u64, who: u64, sale_id: u64) -> CommandBody {
    void_by(id, who, sale_id, VoidBy::Administrator(correction()))
}

/// An operator's decision on a slip with more units than one sale may have.
pub(crate) fn review(slip_id: u64, who: u64, confirmed: bool) -> CommandBody {
    CommandBody::ReviewLargeSale(slip_review(slip_id, who, confirmed))
}

pub(crate) fn slip_review(slip_id: u64, who: u64, confirmed: bool) -> ReviewLargeSale {
    ReviewLargeSale {
        request_id: request(slip_id),
        citizen: citizen(who),
        program: mask(),
        confirmed,
        by: correction(),
        claims: CLAIMS,
        original: None,
    }
}

pub(crate) fn correction() -> Correction {
    Correction {
        case_number: "2020-117".to_owned(),
        reason: "mistyped ID".to_owned(),
        operator: "ops".to_owned(),
    }
}

pub(crate) fn adopt(range: RingRange) -> CommandBody {
    CommandBody::AdoptRange {
        range,
        epoch: EPOCH,
    }
}

pub(crate) fn put_program(draft: ProgramDraft) -> CommandBody {
    CommandBody::PutProgram(Program::new(draft).unwrap())
}

pub(crate) fn put_rules(rules: &[Rule], version: u64) -> CommandBody {
    put_program(draft(rules, version))
}

pub(crate) fn put_site(number: u64, name: &str) -> CommandBody {
    CommandBody::PutSites(vec![profile(number, name)])
}

pub(crate) fn suspend(at_site: u64, suspended: bool, closed: bool) -> CommandBody {
    CommandBody::SuspendSite {
        site_code: site_code(at_site),
        suspended,
        closed,
    }
}

/// Enrols a device whose public key repeats one byte.
pub(crate) fn put_device(
    at_site: u64,
    device_id: DeviceId,
    key: u8,
    replace: Option<RevocationOrder>,
) -> CommandBody {
    CommandBody::PutDevice(PutDevice {
        site_code: site_code(at_site),
        device_id,
        public_key: [key; 32],
        replace,
    })
}

pub(crate) fn stolen(operator: &str) -> RevocationOrder {
    RevocationOrder {
        operator: operator.to_owned(),
        reason: "stolen".to_owned(),
    }
}

pub(crate) fn revoke_device(at_site: u64, device_id: DeviceId, operator: &str) -> CommandBody {
    CommandBody::RevokeDevice(RevokeDevice {
        site_code: site_code(at_site),
        device_id,
        order: stolen(operator),
    })
}

pub(crate) const LIFETIME_MS: u32 = 900_000;

/// Counts a session of [`LIFETIME_MS`].
pub(crate) fn log_in(at_site: u64, terminal: usize, terminals_max: u32) -> CommandBody {
    CommandBody::CountSession(CountSession {
        site_code: site_code(at_site),
        device_id: till(terminal),
        terminals_max: NonZeroU32::new(terminals_max).unwrap(),
        lifetime_ms: LIFETIME_MS,
    })
}

pub(crate) fn change_stock(id: u64, at_site: u64, kind: StockChangeKind) -> CommandBody {
    CommandBody::ChangeStock {
        site_code: site_code(at_site),
        change: StockChange {
            request_id: request(id),
            kind,
            at_ms: 0,
            device_id: None,
        },
    }
}

pub(crate) fn receive_at(id: u64, at_site: u64, product: ProductId, steps: u32) -> CommandBody {
    change_stock(id, at_site, StockChangeKind::Received(product, steps))
}

/// A delivery from a shard that was never repaired.
pub(crate) fn deliver_rows(source: ShardId, through: u64, rows: Vec<DeliveredRow>) -> CommandBody {
    CommandBody::DeliverStock(DeliverStock {
        source,
        through,
        rows,
        repairs: None,
    })
}

pub(crate) fn reopen(range: RingRange, epoch: Epoch, outbox_rows: Option<u64>) -> CommandBody {
    CommandBody::Reopen(Reopen {
        range,
        epoch,
        outbox_rows,
    })
}

pub(crate) fn set_back(operator: &str, reason: &str) -> CommandBody {
    CommandBody::SetClockBack(SetClockBack {
        operator: operator.to_owned(),
        reason: reason.to_owned(),
    })
}

/// Asks for the counts of the program `mask` between two dates.
pub(crate) fn daily(first_date: u32, last_date: u32, page: PageRequest) -> Query {
    Query::Daily {
        program: mask(),
        first_date,
        last_date,
        page,
    }
}

pub(crate) fn device_query(at_site: u64, device_id: DeviceId) -> Query {
    Query::Device {
        site_code: site_code(at_site),
        device_id,
    }
}

pub(crate) fn holder_query(who: u64) -> Query {
    Query::Holder {
        citizen: citizen(who),
        program: mask(),
        claims: CLAIMS,
    }
}

pub(crate) fn sales_query(citizen: CitizenKey, after: Vec<u8>) -> Query {
    Query::Sales {
        citizen,
        program: mask(),
        after,
    }
}

pub(crate) fn first_page(rows_max: u32) -> PageRequest {
    PageRequest {
        after: Vec::new(),
        rows_max,
    }
}

/// A command for any epoch.
pub(crate) fn command(body: CommandBody) -> Command {
    Command {
        epoch: Epoch(0),
        body,
    }
}

pub(crate) fn batch_of(time_ms: i64, body: CommandBody) -> Batch {
    Batch {
        time_ms,
        commands: vec![command(body)],
    }
}

/// Applies commands as one batch, after encoding and decoding it as a log does.
pub(crate) fn apply(
    rows: &mut Rows,
    shard: ShardId,
    time_ms: i64,
    commands: Vec<Command>,
) -> Vec<Outcome> {
    let batch = Batch { time_ms, commands };
    let logged: Batch = codec::decode(&codec::encode(&batch)).unwrap();
    assert_eq!(logged, batch);
    let mut overlay = Overlay::new(&*rows);
    let outcomes = ledger::apply_batch(&mut overlay, shard, VERSION.get(), &logged).unwrap();
    for (key, value) in overlay.into_writes() {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
    outcomes
}

/// A data shard and its clock.
#[derive(Clone, Debug)]
pub(crate) struct Shard {
    pub(crate) rows: Rows,
    pub(crate) now_ms: i64,
}

impl Shard {
    /// Owns the whole ring. Since Monday its rule allows `limit` units a week and `sale_quantity_max` at once; it is
    /// Wednesday, 09:00.
    pub(crate) fn new(limit: u32, sale_quantity_max: u32) -> Self {
        Self::with_rules(&[rule("r1", MONDAY_MS, limit, sale_quantity_max)])
    }

    pub(crate) fn with_rules(rules: &[Rule]) -> Self {
        let mut shard = Self::empty();
        shard.now_ms = MONDAY_MS;
        let outcomes = shard.batch(vec![adopt(RingRange::FULL), put_rules(rules, 1)]);
        assert_eq!(outcomes, [Outcome::Done, Outcome::Done]);
        shard.now_ms = NINE_MS;
        shard
    }

    pub(crate) fn empty() -> Self {
        Self {
            rows: Rows::new(),
            now_ms: NINE_MS,
        }
    }

    /// Has a range, and no program.
    pub(crate) fn owning(range: RingRange) -> Self {
        let mut shard = Self::empty();
        shard.apply(adopt(range));
        shard
    }

    /// Owns the half of the ring that lacks this position.
    pub(crate) fn not_owning(position: RingPosition) -> Self {
        let mut halves = even_split(2).into_iter();
        Self::owning(halves.find(|half| !half.contains(position)).unwrap())
    }

    /// Applies an empty entry of this version. The following entries have it too.
    pub(crate) fn enter(&mut self, version: ClusterVersion) {
        use_version(version);
        self.batch(Vec::new());
    }

    /// Applies commands as one batch at `now_ms`.
    pub(crate) fn batch(&mut self, bodies: Vec<CommandBody>) -> Vec<Outcome> {
        self.commands(bodies.into_iter().map(command).collect())
    }

    pub(crate) fn commands(&mut self, commands: Vec<Command>) -> Vec<Outcome> {
        apply(&mut self.rows, SHARD, self.now_ms, commands)
    }

    pub(crate) fn apply(&mut self, body: CommandBody) -> Outcome {
        self.batch(vec![body]).remove(0)
    }

    /// Applies a command whose outcome must be of this kind.
    #[track_caller]
    pub(crate) fn outcome<T: TryFrom<Outcome, Error: Debug>>(&mut self, body: CommandBody) -> T {
        self.apply(body)
            .try_into()
            .expect("an outcome of another kind")
    }

    /// Applies a command that must fail.
    #[track_caller]
    pub(crate) fn assert_error(&mut self, body: CommandBody, kind: CommandErrorKind) {
        assert_eq!(error_kind(&self.apply(body)), kind);
    }

    /// Applies a command that uploads or reviews a slip.
    #[track_caller]
    pub(crate) fn assert_result(&mut self, body: CommandBody, result: SlipResult) {
        assert_eq!(self.outcome::<SlipOutcome>(body).result, result);
    }

    #[track_caller]
    pub(crate) fn assert_slip(&mut self, slip: RecordSlip, result: SlipResult) {
        self.assert_result(CommandBody::RecordSlip(slip), result);
    }

    /// Applies a sale with a request id that is new.
    pub(crate) fn sell(&mut self, id: u64, who: u64, quantity: u32) -> Verdict {
        let sold: RecordOutcome = self.outcome(sale(id, who, quantity, 1));
        assert!(!sold.repeated && sold.undone_at_ms.is_none() && sold.settlement.is_none());
        sold.verdict
    }

    pub(crate) fn record_slip(&mut self, slip: RecordSlip) -> SlipOutcome {
        self.outcome(CommandBody::RecordSlip(slip))
    }

    pub(crate) fn void(&mut self, id: u64, who: u64, sale_id: u64) -> VoidOutcome {
        voided(self.apply(void(id, who, sale_id, 1)))
    }

    pub(crate) fn answer(&self, query: &Query) -> Answer {
        let mut answerer = Answerer::new(&self.rows, SHARD).unwrap();
        answerer.answer(query, self.now_ms).unwrap()
    }

    /// Answers a query whose answer must be of this kind.
    #[track_caller]
    pub(crate) fn ask<T: TryFrom<Answer, Error: Debug>>(&self, query: &Query) -> T {
        self.answer(query)
            .try_into()
            .expect("an answer of another kind")
    }

    /// The rows of the one page that a query asks for.
    #[track_caller]
    pub(crate) fn page<T>(&self, query: &Query) -> Vec<T>
    where
        Page<T>: TryFrom<Answer, Error: Debug>,
    {
        self.ask::<Page<T>>(query).rows
    }

    /// The rows of all pages, of which none may have more than `rows_max`.
    #[track_caller]
    pub(crate) fn all_pages<T>(&self, rows_max: u32, query: impl Fn(PageRequest) -> Query) -> Vec<T>
    where
        Page<T>: TryFrom<Answer, Error: Debug>,
    {
        let (mut rows, mut after) = (Vec::new(), Vec::new());
        loop {
            let page = self.ask::<Page<T>>(&query(PageRequest { after, rows_max }));
            assert!(page.rows.len() <= rows_max as usize);
            rows.extend(page.rows);
            if page.next.is_empty() {
                return rows;
            }
            after = page.next;
        }
    }

    pub(crate) fn check(&self, who: u64, quantity: u32) -> Verdict {
        self.ask(&Query::Check(sale_request(who, quantity, 1)))
    }

    /// What was sold to a person: all pages, each newest first.
    pub(crate) fn sales(&self, who: u64) -> Vec<Sale> {
        // This query has no size of a page.
        self.all_pages::<Sale>(u32::MAX, |page| sales_query(citizen(who), page.after))
    }

    /// The report of sales beyond the ration.
    pub(crate) fn over_quota(&self, sold: TimeRange, rows_max: u32) -> Vec<ReportRow> {
        self.all_pages::<ReportRow>(rows_max, |page| Query::OverQuota { sold, page })
    }

    /// The first page of the report of irregular sales.
    pub(crate) fn irregular(&self, rows_max: u32) -> Vec<ReportRow> {
        let (sold, page) = (ALL_TIME, first_page(rows_max));
        self.page::<ReportRow>(&Query::Irregular { sold, page })
    }

    pub(crate) fn audit_log(&self, after: u64, entries_max: u32) -> Vec<AuditEntry> {
        self.ask(&Query::Audit { after, entries_max })
    }

    /// A person's record as it is stored.
    pub(crate) fn record(&self, who: u64) -> CitizenRecord {
        codec::decode(&self.rows[&record_key(who)]).unwrap()
    }

    /// Delivers the whole outbox to the shard's own sites.
    pub(crate) fn own_delivery(&self, repairs: Option<u64>) -> CommandBody {
        CommandBody::DeliverStock(DeliverStock {
            source: SHARD,
            through: self.facts().outbox_rows,
            rows: ledger::outbox_rows(&self.rows, SHARD, 0, usize::MAX).unwrap(),
            repairs,
        })
    }

    pub(crate) fn facts(&self) -> ShardMeta {
        ledger::facts(&self.rows, SHARD).unwrap()
    }

    pub(crate) fn outbox_row(&self, seq: u64) -> Option<OutboxRow> {
        let bytes = self.rows.get(&keys::outbox(SHARD, seq))?;
        Some(codec::decode(bytes).unwrap())
    }

    pub(crate) fn summary(&self) -> ShardSummary {
        checkpoint::summarize(&self.rows, SHARD).unwrap().0
    }

    pub(crate) fn audit(&self) -> StockAudit {
        checkpoint::summarize(&self.rows, SHARD).unwrap().1
    }
}

#[track_caller]
pub(crate) fn recorded(outcome: Outcome) -> RecordOutcome {
    outcome.try_into().expect("not the outcome of a sale")
}

#[track_caller]
pub(crate) fn voided(outcome: Outcome) -> VoidOutcome {
    outcome.try_into().expect("not the outcome of a void")
}

#[track_caller]
pub(crate) fn error_kind(outcome: &Outcome) -> CommandErrorKind {
    match outcome {
        Outcome::Error(error) => error.kind,
        other => panic!("not an error: {other:?}"),
    }
}

/// The local day of an instant, counted from [`MONDAY_MS`].
pub(crate) fn day_of(at_ms: i64) -> i64 {
    (at_ms - MONDAY_MS).div_euclid(DAY_MS)
}

/// The calendar week of an instant, counted from [`MONDAY_MS`].
pub(crate) fn week_of(at_ms: i64) -> i64 {
    (at_ms - MONDAY_MS).div_euclid(7 * DAY_MS)
}

/// The start of a day that is counted from [`MONDAY_MS`].
pub(crate) fn midnight(day: i64) -> i64 {
    MONDAY_MS + day * DAY_MS
}

/// Generates the same cases for the same seed.
pub(crate) fn runner(seed: u8, cases: u32) -> TestRunner {
    let config = Config {
        cases,
        failure_persistence: None,
        ..Config::default()
    };
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    TestRunner::new_with_rng(config, rng)
}

/// Runs random cases, given as seeds and the number of cases of each. A failure prints the smallest failing case.
pub(crate) fn run_random<S: Strategy>(
    seeds: [(u8, u32); 2],
    strategy: &S,
    run: impl Fn(&S::Value),
) {
    for (seed, cases) in seeds {
        let result = runner(seed, cases).run(strategy, |case| {
            run(&case);
            Ok(())
        });
        result.unwrap();
    }
}
