//! A vendor's terminal, written against release B. Never change this file.
//!
//! It enrols a device, sells online and on paper, uploads, and reads the public stock. As a careful vendor would, it has a
//! last arm in every `match`, and uses a constructor or `Default` where a type has one: new variants and fields pass.

use std::{
    fs, io,
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    AdminClient, AdminError, Connection, ConnectionOptions, DeviceKey, IMPORT_BATCH_SITES,
    IdShapeError, ImportError, MalformedAnswer, NationalId, NotASlip, OpenError, Operator, Outage,
    Pages, PaperListKey, PaperSale, Proxy, RationClient, ReadError, RecordedSale, Rejection,
    Restore, Rpc, SaleRequest, ServiceClient, SessionError, SessionsClient, SignedSlip,
    StockClient, Terminal, TerminalIdentity, WriteAnswer, WriteError, new_request_id,
    public::{Event, EventParser, Events, PublicAnswer, PublicError, PublicReader},
    retry::{Budget, RetryPolicy},
};
use quorate_link::{Env, SealingKey, TlsClient, TlsMaterial};
use quorate_proto::{
    admin,
    ids::{DeviceId, GroundId, ProductId, ProgramId, RequestId, SiteCode},
    status::ErrorReason,
    v1,
};
use quorate_terminal::{
    Entry, HandInReport, Journal, JournalError, KnownClock, Online, PaperReceipt, PointOfSale,
    Recovery, SellError, Settled, SharedJournal, Slips, Sold,
    file::{self, DiskFile, JournalFile},
    hand_in, limits,
};

const PATIENCE: Duration = Duration::from_secs(60);
const SITE: &str = "vendor-1";

pub struct Setup {
    /// Has `ca.pem`, `operator/cert.pem` and `operator/key.pem`.
    pub directory: PathBuf,
    pub gateways: Vec<String>,
    pub public: String,
    /// Allows two units.
    pub program: String,
    pub people: [String; 3],
}

pub async fn run(setup: Setup) -> Result<()> {
    let env = Env::system();
    let read = |name: &str| fs::read(setup.directory.join(name));
    let material = TlsMaterial {
        ca_pem: read("ca.pem")?,
        cert_pem: read("operator/cert.pem")?,
        key_pem: read("operator/key.pem")?.into(),
    };
    let operator = Operator::new(connect(&setup, &TlsClient::new(&material, &env)?, &env)?);
    let identity = enrol(&operator, &env).await?;

    let connection = connect(&setup, &TlsClient::anonymous(&material.ca_pem, &env)?, &env)?;
    let terminal = Terminal::new(connection.clone(), identity).over(connection.clone());
    terminal.log_in(PATIENCE).await?;
    ensure!(terminal.site() == SiteCode::parse(SITE)?);
    ensure!(terminal.device() == terminal.identity().device);
    ensure!(setup.gateways.iter().any(|it| it == connection.gateway()));
    let _: u64 = connection.retries();

    let program = ProgramId::parse(&setup.program)?;
    let sales = setup.people.each_ref().map(|number| {
        let citizen = NationalId::new(NationalId::KR_RRN, number.as_str());
        SaleRequest::new(citizen, program, 2)
    });
    keep_stock(&terminal, &env).await?;
    sell_online(&terminal, &operator, &sales[0], &env).await?;
    upload_a_list(&terminal, &sales[1], &env).await?;
    read_public_stock(&setup, &env).await?;
    sell_through_an_outage(terminal, &setup, &sales[2], &env).await
}

fn connect(setup: &Setup, tls: &TlsClient, env: &Env) -> Result<Connection, OpenError> {
    let mut options = ConnectionOptions::default();
    options.retry = RetryPolicy::default();
    options.retry.backoff_first = Duration::from_millis(20);
    options.retry.backoff_max = Duration::from_secs(1);
    options.channel.connect_timeout = PATIENCE;
    Connection::open(&setup.gateways, tls, options, env.clone())
}

async fn enrol(operator: &Operator, env: &Env) -> Result<TerminalIdentity> {
    let site = admin::Site {
        code: SITE.to_owned(),
        name: "A vendor's shop".to_owned(),
        address: "unknown".to_owned(),
        site_type: "01".to_owned(),
        ..Default::default()
    };
    let progress = |done: usize| assert!(done <= IMPORT_BATCH_SITES);
    let imported = operator.import_sites(&[site], PATIENCE, progress).await;
    match imported {
        Ok(answer) => ensure!(answer.added == 1),
        Err(ImportError {
            sites_done, source, ..
        }) => bail!("after {sites_done} sites: {}", explain_admin(source)),
    }

    let generated = DeviceKey::generate(env);
    let key = DeviceKey::from_seed(&generated.seed());
    ensure!(key.public() == generated.public());
    ensure!(key.request_id(&[b"a"]) == generated.request_id(&[b"a"]));
    let identity = TerminalIdentity {
        site: SiteCode::parse(SITE)?,
        device: DeviceId::parse("till-1")?,
        key,
    };
    let enrollment = identity.enrollment();
    operator
        .change(enrollment, AdminClient::enroll_device, PATIENCE)
        .await?;
    let request = admin::ListDevicesRequest {
        site_code: SITE.to_owned(),
        ..Default::default()
    };
    let listed = operator.call(request, AdminClient::list_devices, PATIENCE);
    ensure!(listed.await?.devices.len() == 1);
    Ok(identity)
}

async fn keep_stock(terminal: &Terminal, env: &Env) -> Result<()> {
    let id = new_request_id(env);
    let delivery = v1::ReceiveStockRequest {
        request_id: id.to_string(),
        quantity: 100,
        ..Default::default()
    };
    let received = terminal.write(id, delivery, StockClient::receive_stock, PATIENCE);
    ensure!(received.await?.answered() == Some(id.to_string().as_str()));
    let request = v1::GetStockRequest::default();
    let stock = read(terminal, request, StockClient::get_stock).await?;
    ensure!(stock.products[0].on_hand == 100);

    let request = v1::ListSiteSalesRequest::default();
    let pages = terminal.pages(request, StockClient::list_site_sales, PATIENCE);
    let mut pages: Pages<v1::ListSiteSalesResponse, ReadError> = pages.await?;
    while let Some(page) = pages.next().await? {
        ensure!(page.sales.is_empty());
    }
    Ok(())
}

async fn read<Client: ServiceClient, Message: Clone + Send + Sync, Answer: Send>(
    terminal: &Terminal,
    request: Message,
    method: impl for<'a> Rpc<'a, Client, Message, Answer>,
) -> Result<Answer> {
    let answer = terminal.read(request, method, PATIENCE).await;
    answer.map_err(|error| anyhow::Error::msg(explain_read(error)))
}

async fn sell_online(
    terminal: &Terminal,
    operator: &Operator,
    sale: &SaleRequest,
    env: &Env,
) -> Result<()> {
    sale.citizen.check_shape(env.unix_ms())?;
    let verdict: v1::Verdict = terminal.check(sale, PATIENCE).await?;
    ensure!(verdict.is_granted() && verdict.decision() == v1::Decision::Granted);
    let id = new_request_id(env);
    let sold: v1::RecordResponse = terminal.record(id, sale, PATIENCE).await?;
    ensure!(sold.is_granted() && !sold.repeated_answer);
    let denied = terminal.check(sale, PATIENCE).await?;
    ensure!(denied.reason() == v1::DenialReason::OverLimit);
    let listed = terminal.list(&sale.citizen, sale.program, PATIENCE).await?;
    ensure!(listed.purchases.len() == 1);

    let mut other = sale.clone();
    other.product = Some(ProductId::parse("no-such-product")?);
    other.proxy = Some(Proxy {
        ground: GroundId::parse("age")?,
        buyer: None,
    });
    other.quantity = 0;
    match terminal.record(new_request_id(env), &other, PATIENCE).await {
        Err(WriteError::Rejected(Rejection { reason, field, .. })) => {
            ensure!(!reason.is_some_and(ErrorReason::retryable) && field.is_some());
        }
        Err(error) => bail!(explain_write(error)),
        Ok(answer) => bail!("nothing was sold: {answer:?}"),
    }

    let recorded = RecordedSale {
        citizen: sale.citizen.clone(),
        program: sale.program,
        request_id: id,
    };
    let voided = terminal.void(new_request_id(env), &recorded, PATIENCE);
    ensure!(voided.await?.voided);

    let (sale_id, id) = (new_request_id(env), new_request_id(env));
    terminal.record(sale_id, sale, PATIENCE).await?;
    let correction = admin::CorrectSaleRequest {
        request_id: id.to_string(),
        citizen: Some(sale.citizen.to_message()),
        program: sale.program.to_string(),
        sale_request_id: sale_id.to_string(),
        reason: "a mistake".to_owned(),
        case_number: "1".to_owned(),
        ..Default::default()
    };
    let corrected = operator.write(id, correction, AdminClient::correct_sale, PATIENCE);
    ensure!(corrected.await?.result.is_some_and(|it| it.voided));
    let request = admin::ListAuditRequest::default();
    let audit = operator.pages(request, AdminClient::list_audit, PATIENCE);
    ensure!(audit.await?.next().await?.is_some());
    Ok(())
}

async fn upload_a_list(terminal: &Terminal, sale: &SaleRequest, env: &Env) -> Result<()> {
    let sealing_key: SealingKey = terminal.sealing_key().context("it has logged in")?;
    let list_key: PaperListKey = terminal.paper_list_key().context("it has logged in")?;
    ensure!(PaperListKey::from_bytes(b"short").is_none());
    let sold_at_ms = env.unix_ms();
    let paper = PaperSale {
        request_id: list_key.request_id(sold_at_ms, &[b"line 1"]),
        sequence: 1000,
        sold_at_ms: 0,
        answered_at_ms: None,
        sale: sale.clone(),
    };
    let slip = SignedSlip::write(&paper, terminal.identity(), &sealing_key, env)?;
    let bytes = slip.sold_at(sold_at_ms, terminal.identity()).to_bytes();
    let slip: Result<SignedSlip, NotASlip> = SignedSlip::from_bytes(&bytes);
    let slip = slip?;
    ensure!(slip.request_id() == paper.request_id && slip.message().quantity == 2);
    let mut outcomes = Vec::new();
    let answered = |_: RequestId, answer: v1::UploadSlipsResponse| outcomes.push(answer.outcome());
    terminal.hand_in(&[slip], PATIENCE, answered).await?;
    ensure!(outcomes == [v1::SlipOutcome::Accepted]);
    Ok(())
}

async fn read_public_stock(setup: &Setup, env: &Env) -> Result<()> {
    let mut public = PublicReader::new(setup.public.clone(), env.clone());
    let answer: Result<PublicAnswer, PublicError> = public.get("/v1/status", PATIENCE).await;
    let answer = answer?;
    ensure!(answer.status.is_success() && !answer.body.is_empty());
    let head = public.ask(
        "HEAD".parse()?,
        "/v1/status",
        &[("accept", "*/*")],
        PATIENCE,
    );
    ensure!(head.await?.headers.contains_key("content-type"));
    let mut events: Events = public.events("/v1/deltas", None, PATIENCE).await?;
    let Event { kind, data, id, .. } = events.next().await?.context("an event")?;
    let mut parser = EventParser::default();
    parser.push(format!("id: {id}\nevent: {kind}\ndata: {data}\n\n").as_bytes());
    ensure!(parser.take().is_some_and(|event| event.kind == "status"));
    Ok(())
}

/// The vendor's own connection, which a switch can cut.
struct Line {
    terminal: Terminal,
    is_cut: AtomicBool,
}

impl Online for Line {
    fn identity(&self) -> &TerminalIdentity {
        self.terminal.identity()
    }

    fn sealing_key(&self) -> Option<SealingKey> {
        self.terminal.sealing_key()
    }

    async fn record(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> Result<v1::RecordResponse, WriteError> {
        if self.is_cut.load(Ordering::Relaxed) {
            let cause = "the line is cut".to_owned();
            return Err(WriteError::OutcomeUnknown { request_id, cause });
        }
        Online::record(&self.terminal, request_id, sale, time_limit).await
    }

    async fn hand_in(
        &self,
        slips: &[SignedSlip],
        _: Duration,
        answered: &mut (dyn FnMut(RequestId, v1::UploadSlipsResponse) + Send),
    ) -> Result<(), ReadError> {
        Online::hand_in(&self.terminal, slips, PATIENCE, answered).await
    }
}

/// The vendor's own storage.
struct Storage(DiskFile);

impl JournalFile for Storage {
    fn read(&mut self) -> io::Result<Vec<u8>> {
        self.0.read()
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.append(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.0.sync()
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.0.truncate(length)
    }

    fn replace(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.replace(bytes)
    }
}

async fn sell_through_an_outage(
    terminal: Terminal,
    setup: &Setup,
    sale: &SaleRequest,
    env: &Env,
) -> Result<()> {
    let path = setup.directory.join("vendor.journal");
    let storage = Storage(DiskFile::open(&path)?);
    ensure!(matches!(
        DiskFile::open(&path),
        Err(file::OpenError::InUse(_))
    ));
    let (journal, recovery): (Journal, Recovery) = Journal::open(Box::new(storage))?;
    ensure!(recovery.torn_bytes + recovery.damaged_bytes + recovery.unknown_records == 0);
    let is_cut = AtomicBool::new(true);
    let line = Line { terminal, is_cut };
    let till = PointOfSale::new(line, SharedJournal::new(journal), None, env.clone());

    let id = new_request_id(env);
    let receipt: PaperReceipt = match till.sell(id, sale, limits::ONLINE_PATIENCE).await {
        Ok(Sold::OnPaper(receipt)) => receipt,
        Ok(Sold::Online(answer)) => bail!("the line is not cut: {answer:?}"),
        Ok(_) => bail!("sold in another way"),
        Err(error) => bail!(explain_sell(error)),
    };
    ensure!(receipt.request_id == id && receipt.maybe_recorded && !receipt.is_time_wrong);
    ensure!((receipt.sequence, receipt.waiting, receipt.clock_ahead_ms) == (1, 1, 0));
    ensure!(receipt.sold_at_ms > 0 && !receipt.cause.is_empty());
    let _: bool = till.is_offline();
    till.sell_on_paper(new_request_id(env), sale, "by hand".to_owned(), false)?;

    till.online().is_cut.store(false, Ordering::Relaxed);
    let report: HandInReport = hand_in(till.online(), till.journal(), env, || ()).await;
    ensure!(report.stopped_by.is_none() && report.not_stored.is_none());
    ensure!((report.answers.len(), report.waiting) == (2, 0));

    let journal = till.journal().lock();
    let slips: &Slips = journal.slips();
    ensure!((slips.entries().len(), slips.waiting(), slips.open().count()) == (2, 0, 0));
    let entry: &Entry = slips.find(id).context("the slip is kept")?;
    let Settled { answer, at_ms, .. } = entry.settled.as_ref().context("it is settled")?;
    ensure!(answer.is_final() && *at_ms > 0 && entry.slip.request_id() == id);
    ensure!(entry.refused.is_none() && entry.last_error.is_none() && slips.next_sequence() == 3);
    Ok(())
}

fn explain_outage(outage: Outage) -> String {
    let (reason, attempts): (Option<ErrorReason>, u32) = (outage.reason, outage.attempts);
    let retry_after: Option<Duration> = outage.retry_after;
    format!(
        "{} ({reason:?}, {attempts}, {retry_after:?})",
        outage.message
    )
}

fn explain_session(error: SessionError) -> String {
    match error {
        SessionError::Rejected(rejection) => rejection.message,
        SessionError::Unavailable(outage) => explain_outage(outage),
        SessionError::Malformed(MalformedAnswer(what)) => what.to_owned(),
        other => other.to_string(),
    }
}

fn explain_read(error: ReadError) -> String {
    match error {
        ReadError::Rejected(rejection) => rejection.message,
        ReadError::Session(error) => explain_session(error),
        ReadError::Unavailable(outage) => explain_outage(outage),
        ReadError::Malformed(malformed) => malformed.to_string(),
        other => other.to_string(),
    }
}

fn explain_write(error: WriteError) -> String {
    match error {
        WriteError::Rejected(rejection) => rejection.message,
        WriteError::Session(error) => explain_session(error),
        WriteError::Unavailable(outage) => explain_outage(outage),
        WriteError::OutcomeUnknown { request_id, .. } => format!("repeat {request_id}"),
        other => other.to_string(),
    }
}

fn explain_admin(error: AdminError) -> String {
    match error {
        AdminError::Rejected(rejection) => rejection.message,
        AdminError::Unavailable(outage) | AdminError::OutcomeUnknown(outage) => {
            explain_outage(outage)
        }
        other => other.to_string(),
    }
}

fn explain_sell(error: SellError) -> String {
    match error {
        SellError::Refused(error) => explain_write(error),
        SellError::Shape(IdShapeError::Length { digits, .. }) => format!("{digits} digits"),
        SellError::Shape(IdShapeError::ImpossibleDate | IdShapeError::FutureDate) => "date".into(),
        SellError::Shape(IdShapeError::Character | IdShapeError::Empty) => "scan again".into(),
        SellError::Shape(IdShapeError::Voucher) => "not a voucher".into(),
        SellError::NoKey | SellError::Seal(_) => "log in once".into(),
        SellError::Journal(JournalError::Read(error) | JournalError::Write(error)) => {
            error.to_string()
        }
        SellError::Journal(JournalError::Broken) => "restart".into(),
        other => other.to_string(),
    }
}

/// The rest of what the libraries offer. It only has to compile.
async fn other_uses(operator: &Operator, journal: &mut Journal, slip: SignedSlip) -> Result<()> {
    let step = admin::RestoreBackupRequest::default;
    let mut restore: Restore = operator.restore(step(), PATIENCE).await?;
    restore.step(step()).await?;
    restore.settle().await?;

    let id = slip.request_id();
    journal.add_slip(slip.clone())?;
    journal.replace_slip(slip)?;
    journal.settle(id, v1::UploadSlipsResponse::default(), 0)?;
    journal.failed([id], "no answer");
    journal.note_outage(journal.slips().outage_ms());
    let clock: KnownClock = journal.slips().clock().context("a clock")?;
    let _: [i64; 3] = [clock.ahead_ms, clock.answered_at_ms, clock.ahead_at(0)];
    journal.note_clock(clock);
    let _: Option<&SealingKey> = journal.slips().key();
    journal.keep_key(SealingKey::from_public([0; 32]))?;
    journal.sync()?;

    let budget = Budget::new();
    budget.deposit();
    let _: bool = budget.withdraw();
    let _: Duration = RetryPolicy::default().pause(1, None, 0);
    let _: [Duration; 3] = [
        limits::ONLINE_PATIENCE_IN_OUTAGE,
        limits::OUTAGE_BELIEVED,
        limits::HAND_IN_PATIENCE,
    ];
    let _: [usize; 3] = [
        limits::HAND_IN_BATCH,
        limits::SETTLED_KEPT,
        limits::RECORD_BYTES_MAX,
    ];
    let _: [i64; 3] = [
        limits::CLOCK_TOLERANCE_MS,
        limits::CLOCK_NOTED_INTERVAL_MS,
        limits::CLOCK_MS_MIN,
    ];
    let _: u64 = limits::COMPACT_ABOVE_BYTES;

    let _ = |error| matches!(error, OpenError::NoGateway | OpenError::Tls(_));
    let _ = |error| {
        matches!(
            error,
            file::OpenError::Io {
                path: _,
                source: _,
                ..
            }
        )
    };
    let _ = |error| {
        use PublicError::{Broken, Connect, Late, Path, TooLarge};
        matches!(
            error,
            Connect { .. } | Path { .. } | Broken(_) | Late | TooLarge
        )
    };
    fn is_client<Client: ServiceClient>() {}
    is_client::<RationClient>();
    is_client::<SessionsClient>();
    fn may_be_shared<T: Send + Sync + 'static>() {}
    may_be_shared::<(Connection, Terminal, Operator, PointOfSale<Terminal>)>();
    Ok(())
}
