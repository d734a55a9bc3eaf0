//! One shard in memory, and constructors for commands with the usual values.

use std::{cell::Cell, collections::BTreeMap, num::NonZeroU32};

use proptest::{
    strategy::Strategy,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use quorate_core::{
    Overlay, checkpoint, codec, keys,
    ledger::{self, Answerer, ShardFacts},
};
use quorate_proto::{
    command::{Batch, Command, CommandBody, RecordSale, RecordSlip, ReviewLargeSale, VoidSale},
    counts::{ShardSummary, StockAudit},
    id_scheme::IdScheme,
    ids::{
        CitizenKey, ClusterVersion, DeviceId, Epoch, PepperEpoch, ProgramId, RequestId, ShardId,
        SiteCode, SiteKey, SiteType,
    },
    outcome::{CommandErrorKind, Outcome, RecordOutcome, SlipOutcome, VoidOutcome},
    pepper::{PepperName, Peppers, PreviousPepper},
    program::{Program, ProgramDraft, Rule, sample},
    query::{Answer, Page, PageRequest, Query},
    ring::RingRange,
    sale::{Claims, Correction, Goods, Sale, SaleRequest, SaleSite, Verdict, VoidBy},
    site::{Region, SiteProfile},
    stock::OutboxRow,
};

pub(crate) use quorate_core::limits::DAY_MS;

pub(crate) const SHARD: ShardId = ShardId(1);
pub(crate) const EPOCH: Epoch = Epoch(1);
/// Monday 9 March 2020, 00:00 in Seoul.
pub(crate) const MONDAY_MS: i64 = 1_583_679_600_000;
/// Wednesday 11 March 2020, 09:00 in Seoul.
pub(crate) const NINE_MS: i64 = MONDAY_MS + 2 * DAY_MS + 9 * 3_600_000;

/// The state of a shard.
pub(crate) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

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

pub(crate) fn device_id() -> DeviceId {
    DeviceId::parse("till-1").unwrap()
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
        let put = CommandBody::PutProgram(program(rules, 1));
        let outcomes = shard.batch(vec![adopt(RingRange::FULL), put]);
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

    pub(crate) fn sell(&mut self, id: u64, who: u64, quantity: u32) -> Verdict {
        let outcome = self.apply(sale(id, who, quantity, 1));
        let RecordOutcome {
            verdict,
            repeated,
            undone_at_ms,
            settlement,
        } = recorded(outcome);
        assert!(!repeated && undone_at_ms.is_none() && settlement.is_none());
        verdict
    }

    pub(crate) fn record_slip(&mut self, slip: RecordSlip) -> SlipOutcome {
        match self.apply(CommandBody::RecordSlip(slip)) {
            Outcome::Slip(outcome) => outcome,
            other => panic!("not the outcome of a slip: {other:?}"),
        }
    }

    pub(crate) fn void(&mut self, id: u64, who: u64, sale_id: u64) -> VoidOutcome {
        voided(self.apply(void(id, who, sale_id, 1)))
    }

    pub(crate) fn answer(&self, query: &Query) -> Answer {
        let mut answerer = Answerer::new(&self.rows, SHARD).unwrap();
        answerer.answer(query, self.now_ms).unwrap()
    }

    pub(crate) fn check(&self, who: u64, quantity: u32) -> Verdict {
        match self.answer(&Query::Check(sale_request(who, quantity, 1))) {
            Answer::Check(verdict) => verdict,
            other => panic!("not a verdict: {other:?}"),
        }
    }

    /// What was sold to a person: all pages, each newest first.
    pub(crate) fn sales(&self, who: u64) -> Vec<Sale> {
        let (mut sales, mut after) = (Vec::new(), Vec::new());
        loop {
            let query = Query::Sales {
                citizen: citizen(who),
                program: mask(),
                after,
            };
            let page = Page::<Sale>::try_from(self.answer(&query)).unwrap();
            sales.extend(page.rows);
            if page.next.is_empty() {
                return sales;
            }
            after = page.next;
        }
    }

    pub(crate) fn facts(&self) -> ShardFacts {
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

pub(crate) fn recorded(outcome: Outcome) -> RecordOutcome {
    match outcome {
        Outcome::Record(record) => record,
        other => panic!("not the outcome of a sale: {other:?}"),
    }
}

pub(crate) fn voided(outcome: Outcome) -> VoidOutcome {
    match outcome {
        Outcome::Void(void) => void,
        other => panic!("not the outcome of a void: {other:?}"),
    }
}

pub(crate) fn error_kind(outcome: &Outcome) -> CommandErrorKind {
    match outcome {
        Outcome::Error(error) => error.kind,
        other => panic!("not an error: {other:?}"),
    }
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
