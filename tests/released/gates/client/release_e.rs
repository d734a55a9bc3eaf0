//! A station's pump and the systems that oversee it, written against release 1.1.0. Never change this file.
//!
//! The pump settles a sale and sends that again. The systems read what is unsettled and the updates of the feed, and limit the help
//! desk. The requests that are new in this release are `#[non_exhaustive]`, so they are built from `default()`.

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    AdminClient, AdminError, Amount, Connection, Context, DeviceKey, Env, Operator, Order,
    ProgramId, RequestId, SaleLine, Terminal, TlsClient, v1,
};
use quorate_link::{
    OperatorRole, Staff,
    certs::{Change, GATEWAY_SERVER_NAME, History, Trust},
    client::Connectivity,
    deferral::Deferral,
};
use quorate_proto::{
    admin,
    trust::{ChangeId, TrustMark},
    v1::slips_client::SlipsClient,
};
use quorate_terminal::{
    HandedOver, Online, PointOfSale, ProblemKind, Settling, SharedJournal, Sold, file::JournalFile,
};

const PATIENCE: Duration = Duration::from_secs(60);
const SITE: &str = "vendor-4";
const PROGRAM: &str = "pump";
const PRODUCT: &str = "kerosene";
/// Gets 15 litres a week.
const PLATE: &str = "ZZE0001";

/// Context files of a cluster with the program of `files/pump.yaml`: an operator's, and one for each role of a system.
pub struct Setup {
    pub operator: PathBuf,
    pub console: PathBuf,
    pub feed: PathBuf,
}

type Pump = PointOfSale<Terminal>;

pub async fn run(setup: Setup) -> Result<()> {
    let context = Context::read(&setup.operator)?;
    let operator = connect(&context)?;
    let request = admin::SetFeedRequest { is_on: true };
    operator
        .change(request, AdminClient::set_feed, PATIENCE)
        .await?;

    let pump = open(&context, &operator).await?;
    let sale = authorise(&pump).await?;
    read_unsettled(&operator, sale).await?;
    let slip = pump
        .journal()
        .released_while_waiting(settle(&pump, sale))
        .await?;
    send_again(&pump, sale).await?;
    read_statement(pump.online()).await?;
    read_updates(&Context::read(&setup.feed)?, slip).await?;
    guard(&operator, &Context::read(&setup.console)?).await?;
    record_a_change(&context)
}

fn tls(context: &Context) -> Result<TlsClient> {
    Ok(TlsClient::new(&context.operator()?, &Env::system())?)
}

fn connect(context: &Context) -> Result<Operator> {
    let (gateways, tls) = (&context.value.gateways, tls(context)?);
    let connection = Connection::open(gateways, &tls, Default::default(), Env::system())?;
    Ok(Operator::new(connection))
}

fn litres(whole: u32) -> Vec<SaleLine> {
    vec![SaleLine::new(PRODUCT.parse().ok(), Amount::whole(whole))]
}

/// Sites learn of a sale a moment later, and gateways of a setting.
async fn until(what: &str, holds: impl AsyncFn() -> Result<bool>) -> Result<()> {
    let env = Env::system();
    for _ in 0..600 {
        if holds().await? {
            return Ok(());
        }
        env.sleep(Duration::from_millis(100)).await;
    }
    bail!("not in time: {what}")
}

async fn open(context: &Context, operator: &Operator) -> Result<Pump> {
    let site = admin::Site {
        code: SITE.into(),
        name: "A station with one pump".into(),
        address: "unknown".into(),
        site_type: "01".into(),
        ..Default::default()
    };
    operator.import_sites(&[site], PATIENCE, |_| ()).await?;
    let request = admin::IssueEnrollmentCodeRequest {
        site_code: SITE.into(),
        number: 0,
    };
    let issued = operator
        .call(request, AdminClient::issue_enrollment_code, PATIENCE)
        .await?;
    let builder = Terminal::builder(&context.value.gateways, context.ca_pem()?);
    let key = DeviceKey::generate(&Env::system());
    let identity = builder.enroll(&issued.code, key, PATIENCE).await?;
    let terminal = builder.build(identity)?;
    terminal.connect(PATIENCE).await;

    let path = context.path.with_file_name(format!("{SITE}.journal"));
    let journal = SharedJournal::open_within(path, PATIENCE, std::thread::sleep)?;
    let pump = PointOfSale::new(terminal, journal, None, Env::system());
    pump.prepare(PROGRAM.parse()?, PATIENCE).await?;
    ensure!(pump.online().round_trip().is_some());
    Ok(pump)
}

/// Checks the customer, and authorises the whole ration.
async fn authorise(pump: &Pump) -> Result<RequestId> {
    let (terminal, program) = (pump.online(), ProgramId::parse(PROGRAM)?);
    let mut order = Order::new(pump.id_for(PLATE, program, "PLATE"), program, litres(15));
    order.or_less = true;
    let verdict = Online::check_order(terminal, &order, PATIENCE).await?;
    ensure!(
        verdict.allowances.iter().any(|it| it.allowed == "15"),
        "{verdict:?}"
    );
    let (check, sale) = (terminal.new_request_id(), terminal.new_request_id());
    pump.journal()
        .lock()
        .note_verdict(check, &order, &verdict, &[], terminal.identity());
    let sold = pump.sell_order(sale, &order, PATIENCE).await?;
    ensure!(matches!(sold, Sold::Online(answer) if answer.is_granted()));
    Ok(sale)
}

async fn read_unsettled(operator: &Operator, sale: RequestId) -> Result<()> {
    let is_listed = async || -> Result<bool> {
        let mut request = admin::ReportUnsettledRequest::default();
        request.site_code = SITE.into();
        let mut pages = operator
            .pages(request, AdminClient::report_unsettled, PATIENCE)
            .await?;
        let mut sales: Vec<admin::UnsettledSale> = Vec::new();
        while let Some(page) = pages.next().await? {
            sales.extend(page.sales);
        }
        Ok(sales
            .iter()
            .any(|it| it.request_id == sale.to_string() && it.quantity == "15"))
    };
    until("the sale is unsettled", is_listed).await
}

/// Sells 5 litres beyond the ration on a slip, and then settles the sale with 12. Returns the request id of the slip.
async fn settle(pump: &Pump, sale: RequestId) -> Result<RequestId> {
    let (terminal, program) = (pump.online(), ProgramId::parse(PROGRAM)?);
    let order = Order::new(pump.id_for(PLATE, program, "PLATE"), program, litres(5));
    let slip = terminal.new_request_id();
    pump.sell_order_on_paper(slip, &order, "no gateway".into(), false)?;
    let waits = || {
        pump.journal()
            .lock()
            .slips()
            .has_waiting_slip_of(&order.sale, terminal.identity())
    };
    ensure!(waits());
    terminal.env().sleep(terminal.upload_delay()).await;
    let report = pump.hand_in().await;
    ensure!(report.waiting == 0 && !waits());

    let handed = HandedOver::new(sale, program, None, litres(12));
    let settling = pump
        .settle(terminal.new_request_id(), &handed, PATIENCE)
        .await?;
    ensure!(matches!(settling, Settling::Answered(answer) if answer.settled));
    Ok(slip)
}

/// As after a restore of the cluster.
async fn send_again(pump: &Pump, sale: RequestId) -> Result<()> {
    pump.journal().lock().resend_all()?;
    let resending: Vec<RequestId> = pump
        .journal()
        .lock()
        .slips()
        .resending_corrections()
        .collect();
    ensure!(resending == [sale]);
    let report = pump.hand_in().await;
    ensure!(report.corrections.contains(&sale));
    let waiting = pump.journal().lock().slips().waiting_corrections().count();
    ensure!(waiting == 0);
    Ok(())
}

async fn read_statement(terminal: &Terminal) -> Result<()> {
    let yesterday = quorate_proto::time::LocalDay::of_utc(terminal.env().unix_ms()).plus(-1);
    let is_settled = async || -> Result<bool> {
        // Midnight may pass meanwhile.
        let period = v1::GetStatementRequest {
            first_date: yesterday.date().to_string(),
            last_date: String::new(),
            program: PROGRAM.into(),
            by_day: false,
        };
        let lines = terminal.statement(period, PATIENCE).await?.lines;
        Ok(lines.iter().any(|it| {
            it.program == PROGRAM
                && it.unit == "L"
                && it.returned == "3"
                && it.unsettled_closing == "0"
        }))
    };
    until("the statement has the settlement", is_settled).await
}

async fn read_updates(context: &Context, slip: RequestId) -> Result<()> {
    let read = connect(context)?.read_feed("", PATIENCE).await?;
    let update = read
        .updates
        .iter()
        .find(|it| it.request_id == slip.to_string());
    let update = update.with_context(|| format!("no update in {read:?}"))?;
    ensure!(update.kind() == v1::FeedEventKind::Update);
    ensure!(
        update.lines[0].irregular == "2" && !update.lines[0].is_unsettled,
        "{update:?}"
    );
    Ok(())
}

/// Forbids look-ups, finds the stopped one in the report, and allows them again.
async fn guard(operator: &Operator, console: &Context) -> Result<()> {
    let mut guards = admin::HelpDeskGuards::default();
    guards.lookups = Some(0);
    set_guards(operator, guards).await?;

    let person = Staff::new("lee@example.org", [OperatorRole::Support].into())?;
    let person = person.with_account("https://login.example.org", "4711");
    ensure!(person.account().is_some());
    let desk = connect(console)?.on_behalf_of(person);
    let is_stopped = async || -> Result<bool> {
        let citizen = Some(v1::CitizenId {
            scheme: "PLATE".into(),
            number: PLATE.into(),
        });
        let request = admin::GetHolderRequest {
            citizen,
            program: PROGRAM.into(),
        };
        let found = desk.call(request, AdminClient::get_holder, PATIENCE).await;
        Ok(matches!(found, Err(AdminError::Rejected(_))))
    };
    until("the guard stops a look-up", is_stopped).await?;

    let request = admin::ReportHelpDeskRequest::default();
    let mut pages = operator
        .pages(request, AdminClient::report_help_desk, PATIENCE)
        .await?;
    let mut days: Vec<admin::HelpDeskDay> = Vec::new();
    while let Some(page) = pages.next().await? {
        days.extend(page.days);
    }
    ensure!(
        days.iter()
            .any(|it| it.operator == "staff:lee@example.org" && it.refused > 0),
        "{days:?}"
    );
    set_guards(operator, admin::HelpDeskGuards::default()).await
}

async fn set_guards(operator: &Operator, guards: admin::HelpDeskGuards) -> Result<()> {
    let mut request = admin::SetHelpDeskGuardsRequest::default();
    request.guards = Some(guards);
    operator
        .change(request, AdminClient::set_help_desk_guards, PATIENCE)
        .await?;
    let request = admin::GetHelpDeskGuardsRequest::default();
    let stored = operator
        .call(request, AdminClient::get_help_desk_guards, PATIENCE)
        .await?;
    ensure!(stored.guards == Some(guards), "{stored:?}");
    Ok(())
}

/// Adds a revocation to a copy of the `ca` file.
fn record_a_change(context: &Context) -> Result<()> {
    let older = Trust::from_pem(&context.ca_pem()?)?;
    let (mut newer, id) = (older.clone(), ChangeId::new(7));
    newer.record(Change::new(id, 0, Change::revoking("night")));
    ensure!(newer.has_same_pem_blocks(&older) && !newer.lacks_revocations_of(&older));
    let history = History::in_pem(newer.pem().as_bytes());
    ensure!(history.contains(id) && !history.changes()[0].is_of_authorities());
    ensure!(history.mark() == Some(TrustMark::new(id, None)));
    ensure!(older.history().lacking(&history).len() == 1);
    let status: admin::TrustStatus = older.history().status(Some(id));
    ensure!(status.missing_change == id.to_string());
    Ok(())
}

/// The other calls, and what may cross threads. It only has to compile.
#[rustfmt::skip]
async fn other_uses(pump: &'static Pump, context: &Context, file: &mut dyn JournalFile, sealed: v1::SealedCitizen) -> Result<()> {
    let (terminal, program) = (pump.online(), ProgramId::parse(PROGRAM)?);
    let id = terminal.new_request_id();
    terminal.log_in_later();
    let _: Duration = Online::connect(terminal, PATIENCE).await;
    let _: Option<Duration> = Online::round_trip(terminal);
    Online::log_in_later(terminal);
    pump.journal().lock().note_correction(id, id, program, sealed, &litres(1), 0)?;
    file.release();
    let _: bool = file.reclaim()?;
    let _ = ProblemKind::UndoneElsewhere;

    let (deferral, gateway) = (Deferral::new(Env::system()), &context.value.gateways[0]);
    let client = tls(context)?.deferrable(deferral.clone());
    let (channel, connectivity) = client.connect_patiently(gateway, GATEWAY_SERVER_NAME, Default::default()).await?;
    let _: (bool, Option<Duration>) = (connectivity.is_connected(), deferral.age());
    let recorded = SlipsClient::new(channel).record_slips(v1::HandInSlipsRequest { slips: Vec::new() }).await?;
    let _: Vec<v1::UploadSlipsResponse> = recorded.into_inner().answers;

    fn may_be_shared<T: Send + Sync + 'static>() {}
    may_be_shared::<(Change, ChangeId, Connectivity, Deferral, History, TrustMark)>();
    fn may_be_spawned(_: impl Future + Send) {}
    may_be_spawned(terminal.connect(PATIENCE));
    may_be_spawned(pump.journal().released_while_waiting(std::future::ready(())));
    Ok(())
}
