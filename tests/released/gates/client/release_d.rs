//! A ministry's own systems and two tills of one shop, written against release 1.0.0. Never change this file.
//!
//! They enrol a fleet, import a register, finish each other's sales, give a grant, and read balances, statements and the feed.
//! Every request that is new in this release is a full literal, so a new field in any of them fails to compile.

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    AdminClient, AdminError, Amount, Connection, Context, DeviceKey, Env, FeedClient, HttpProxy,
    Operator, Order, ProgramId, SaleLine, SignedSlip, StockClient, Terminal, TlsClient,
    context::ContextKeys, v1,
};
use quorate_link::{
    Integration, IntegrationRole, OperatorRole, Staff, StaffError, certs::GATEWAY_SERVER_NAME,
    client::NotAProxy, durable,
};
use quorate_proto::{
    admin::{self, count_register_request::Only},
    register::BatchDigest,
    time::{LocalDay, timestamp},
    v1::holders_client::HoldersClient,
};
use quorate_terminal::{
    HandedOver, OpenSale, PointOfSale, Problem, ProblemKind, Settling, SharedJournal, Sold,
    UndoState,
};

const PATIENCE: Duration = Duration::from_secs(60);
const SITE: &str = "vendor-3";
const PROGRAM: &str = "books";
const PRODUCT: &str = "millet";
/// A household of four, which gets 20 kg a week.
const LARGE: &str = "10000001";
const SMALL: &str = "10000002";
const REFERENCE: &str = "3f2b8c1e-6d4a-4f7b-9a35-0c8e5d17b2a6";

/// Context files of a cluster with the program of `files/with-a-register.yaml`: an operator's, and one for each role of a system.
pub struct Setup {
    pub operator: PathBuf,
    pub console: PathBuf,
    pub feed: PathBuf,
    pub holders: PathBuf,
}

type Till = PointOfSale<Terminal>;

/// Makes an operator's call.
macro_rules! ask {
    ($operator:ident.$how:ident($method:ident), $message:ident { $($fields:tt)* }) => {
        $operator.$how(admin::$message { $($fields)* }, AdminClient::$method, PATIENCE).await?
    };
}

pub async fn run(setup: Setup) -> Result<()> {
    let context = Context::read(&setup.operator)?;
    let operator = connect(&context)?;
    let [first, second] = enrol(&context, &operator).await?;
    let number = import(&operator).await?;
    ask! { operator.change(set_feed), SetFeedRequest { is_on: true } };
    let feed = ask! { operator.call(get_feed), GetFeedRequest {} };
    ensure!(feed.is_on);

    sell(&first, &second).await?;
    read_feed(&Context::read(&setup.feed)?).await?;
    read_statements(first.online(), &operator).await?;
    help(&Context::read(&setup.console)?).await?;
    read_balances(&Context::read(&setup.holders)?).await?;

    // One call is enough for so few rows.
    let undone = ask! { operator.change(undo_import), UndoImportRequest { program: PROGRAM.into(), number, reason: "wrong".into() } };
    let undone = undone.import.context("no import")?;
    ensure!(undone.state() == admin::ImportState::Undone, "{undone:?}");
    Ok(())
}

fn tls(context: &Context) -> Result<TlsClient> {
    let tls = TlsClient::new(&context.operator()?, &Env::system())?;
    Ok(tls.through(context.proxy.clone()))
}

fn connect(context: &Context) -> Result<Operator> {
    let (gateways, tls) = (&context.value.gateways, tls(context)?);
    let connection = Connection::open(gateways, &tls, Default::default(), Env::system())?;
    Ok(Operator::new(connection))
}

fn book(number: &str) -> Option<v1::CitizenId> {
    let (scheme, number) = ("BOOK".to_owned(), number.to_owned());
    Some(v1::CitizenId { scheme, number })
}

async fn enrol(context: &Context, operator: &Operator) -> Result<[Till; 2]> {
    let site = admin::Site {
        code: SITE.into(),
        name: "A shop with two tills".into(),
        address: "unknown".into(),
        site_type: "01".into(),
        ..Default::default()
    };
    operator.import_sites(&[site], PATIENCE, |_| ()).await?;
    let issued = ask! { operator.change(issue_enrollment_codes), IssueEnrollmentCodesRequest {
        sites: vec![admin::CodeOrder { site_code: SITE.into(), tills: 3, number: 0 }], days: 2
    } };
    let [first, second, third] = &issued.sites[0].codes[..] else {
        bail!("three codes were ordered");
    };
    let withdrawn = ask! { operator.change(withdraw_enrollment_codes), WithdrawEnrollmentCodesRequest {
        sites: vec![admin::CodeWithdrawal { site_code: SITE.into(), number: 3 }], reason: "lost".into()
    } };
    ensure!(withdrawn.withdrawn == 1, "{withdrawn:?}");
    let tills = [open(context, first).await?, open(context, second).await?];
    ensure!(open(context, third).await.is_err());

    let mut pages = ask! { operator.pages(report_tills), ReportTillsRequest {} };
    let mut sites: Vec<admin::SiteTills> = Vec::new();
    while let Some(page) = pages.next().await? {
        sites.extend(page.sites.into_iter().filter(|it| it.site_code == SITE));
    }
    ensure!(sites[0].tills == 2 && sites[0].open_codes.is_empty());
    Ok(tills)
}

async fn open(context: &Context, issued: &admin::IssueEnrollmentCodeResponse) -> Result<Till> {
    let builder = Terminal::builder(&context.value.gateways, context.ca_pem()?);
    let builder = builder.proxy(context.proxy.clone());
    let key = DeviceKey::generate(&Env::system());
    let identity = builder.enroll(&issued.code, key, PATIENCE).await?;
    let name = format!("{SITE}-{}.journal", issued.device_id);
    let journal = SharedJournal::open(context.path.with_file_name(name))?;
    let till = PointOfSale::new(builder.build(identity)?, journal, None, Env::system());
    till.prepare(PROGRAM.parse()?, PATIENCE).await?;
    Ok(till)
}

/// Returns the number of the import.
async fn import(operator: &Operator) -> Result<u32> {
    let row = |line: u64, number: &str, class: &str, members: u32| admin::FileRow {
        line,
        citizen: book(number),
        values: Some(admin::RowValues {
            class: class.into(),
            members: Some(members),
            first_day: None,
            until: None,
            then: None,
            feed_reference: (number == LARGE).then(|| REFERENCE.to_owned()),
        }),
    };
    let rows = vec![row(2, LARGE, "large", 4), row(3, SMALL, "small", 1)];
    let digest = BatchDigest::of(&rows);
    let begun = ask! { operator.change(begin_import), BeginImportRequest {
        program: PROGRAM.into(), dated: "2020-03-01".into(), file_name: "books.csv".into(), file_sha256: "ab".repeat(32),
        is_complete: false, batch_digests: vec![digest.to_vec().into()], approves: 0
    } };
    let number = begun.import.context("no import")?.number;
    let start = admin::ImportRowsRequest {
        program: PROGRAM.into(),
        number,
        dated: String::new(),
        batch_digests: vec![digest.to_vec().into()],
        batch: 0,
        rows,
    };
    let (_, no_more) = tokio::sync::mpsc::channel(1);
    let imported = operator.import_rows(start, no_more, PATIENCE, drop);
    imported.await?;

    let listed = ask! { operator.call(list_imports), ListImportsRequest { program: PROGRAM.into(), through: 0, limit: 1 } };
    let last = &listed.imports[0];
    ensure!(last.state() == admin::ImportState::Done && last.added == 2);
    let counted = ask! { operator.call(count_register), CountRegisterRequest { program: PROGRAM.into(), from: 0, only: None } };
    let members: u64 = counted.classes.iter().map(|it| it.members).sum();
    ensure!(members == 5, "{counted:?}");
    Ok(number)
}

/// The first till grants 8 kg, and the second hands over 5. The first then sells 3 more, and undoes that.
async fn sell(first: &Till, second: &Till) -> Result<()> {
    let (terminal, program) = (first.online(), ProgramId::parse(PROGRAM)?);
    let id = || terminal.new_request_id();
    let kilos = |units| vec![SaleLine::new(PRODUCT.parse().ok(), Amount::whole(units))];
    let is_granted = |sold: Sold| matches!(sold, Sold::Online(answer) if answer.is_granted());
    let received = terminal.receive_stock(id(), PRODUCT.parse()?, 100, PATIENCE);
    received.await?;
    let summary = terminal.known_program(program).context("no program")?;
    ensure!(summary.takes_lines());

    let (sale, holder) = (id(), first.id_for(LARGE, program, "BOOK"));
    let mut order = Order::new(holder.clone(), program, kilos(8));
    order.or_less = true;
    ensure!(is_granted(first.sell_order(sale, &order, PATIENCE).await?));
    let own = first.journal().lock().slips().open_sales();
    ensure!(own.len() == 1 && own[0].sale == sale && own[0].is_answered);
    let found = second.find_open_sales(&holder, program, PATIENCE).await?;
    ensure!(found.len() == 1 && found[0].lines == kilos(8), "{found:?}");
    second.take_over(&found[0], &holder)?;
    ensure!(second.journal().lock().slips().has_id_of(sale));
    let handed = HandedOver::new(sale, program, None, kilos(5));
    let settling = second.settle(id(), &handed, PATIENCE).await?;
    ensure!(matches!(settling, Settling::Answered(answer) if answer.settled));
    let repeated = terminal.record_order(sale, &order, PATIENCE).await?;
    ensure!(repeated.is_settled() && !repeated.is_granted());
    ensure!(SaleLine::of_messages(&repeated.settled_lines) == kilos(5));

    let (sale, order) = (id(), Order::single(holder, program, Amount::whole(3)));
    ensure!(is_granted(first.sell_order(sale, &order, PATIENCE).await?));
    let recorded = order.recorded_as(sale);
    ensure!(first.undo_sale(&recorded, id(), PATIENCE).await? == UndoState::Undone);
    let journal = first.journal().lock();
    ensure!(journal.slips().all_waiting() == 0 && journal.slips().problems().is_empty());
    Ok(())
}

async fn read_feed(context: &Context) -> Result<()> {
    let reader = connect(context)?;
    let read = reader.read_feed("", PATIENCE).await?;
    let lines = read.events.iter().flat_map(|event| &event.lines);
    let changes: Vec<&str> = lines.map(|line| line.change.as_str()).collect();
    ensure!(changes == ["8", "-3", "3", "-3"], "{read:?}");
    ensure!(read.events[0].reference == REFERENCE);
    ensure!(read.events[3].kind() == v1::FeedEventKind::Void);

    let path = context.path.with_file_name("feed.cursor");
    durable::replace(&path, read.cursor.as_bytes())?;
    let cursor = std::fs::read_to_string(path)?;
    ensure!(reader.read_feed(&cursor, PATIENCE).await?.events.is_empty());
    Ok(())
}

async fn read_statements(terminal: &Terminal, operator: &Operator) -> Result<()> {
    let env = terminal.env();
    // Midnight may pass meanwhile.
    let period = v1::GetStatementRequest {
        first_date: LocalDay::of_utc(env.unix_ms()).plus(-1).date().to_string(),
        last_date: String::new(),
        program: PROGRAM.into(),
        by_day: false,
    };
    let is_whole = |it: &v1::StatementLine| {
        it.received == "100" && it.sold == "11" && it.returned == "6" && it.closing == "95"
    };
    // The stock learns of a sale a moment later.
    for attempt in 1..=600 {
        let read = terminal.read(period.clone(), StockClient::get_statement, PATIENCE);
        let lines = read.await?.lines;
        if lines.iter().any(is_whole) {
            break;
        }
        ensure!(attempt < 600, "{lines:?}");
        env.sleep(Duration::from_millis(100)).await;
    }
    let mut pages = ask! { operator.pages(report_sites), ReportSitesRequest { period: Some(period), site_code: SITE.into() } };
    let page = pages.next().await?.context("no statement")?;
    ensure!(page.lines.iter().any(is_whole), "{page:?}");
    Ok(())
}

/// A person at the help desk gives one household 10 kg more, and puts the other on hold.
async fn help(context: &Context) -> Result<()> {
    let person = Staff::new("kim@example.org", [OperatorRole::Support].into())?;
    let (desk, env) = (connect(context)?.on_behalf_of(person), Env::system());
    let id = quorate_client::new_request_id(&env);
    let request = admin::GrantRequest {
        request_id: id.to_string(),
        citizen: book(LARGE),
        program: PROGRAM.into(),
        lines: vec![SaleLine::new(PRODUCT.parse().ok(), Amount::whole(10)).to_message()],
        reason: "theft".into(),
        case_number: "T-1".into(),
    };
    let given = desk.write(id, request, AdminClient::grant, PATIENCE);
    ensure!(given.await?.granted);
    ask! { desk.change(set_hold), SetHoldRequest {
        citizen: book(SMALL), program: PROGRAM.into(), is_held: true, reason: "stolen".into(), decided_at: Some(timestamp(env.unix_ms()))
    } };

    let request = admin::SetFeedRequest { is_on: false };
    let refused = desk.change(request, AdminClient::set_feed, PATIENCE).await;
    ensure!(matches!(refused, Err(AdminError::Rejected(_))));
    Ok(())
}

async fn read_balances(context: &Context) -> Result<()> {
    let (tls, gateway) = (tls(context)?, &context.value.gateways[0]);
    let channel = tls.connect(gateway, GATEWAY_SERVER_NAME, Default::default());
    let mut app = HoldersClient::new(channel.await?);
    let request = |number: &str| v1::GetBalanceRequest {
        citizen: book(number),
        program: PROGRAM.into(),
    };
    let large = app.get_balance(request(LARGE)).await?.into_inner().balance;
    let large = large.context("no balance")?;
    ensure!(large.products[0].remaining == "25", "{large:?}");
    ensure!(large.members == 4 && large.grants[0].case_number == "T-1");
    let small = app.get_balance(request(SMALL)).await?.into_inner().balance;
    ensure!(small.is_some_and(|it| it.is_held && it.decision() == v1::Decision::Denied));

    let (citizen, program) = (book(LARGE), PROGRAM.to_owned());
    let listed = app.list_purchases(v1::ListPurchasesRequest { citizen, program });
    ensure!(listed.await?.into_inner().purchases.len() == 2);
    Ok(())
}

/// The other literals and calls, and what may cross threads. It only has to compile.
#[rustfmt::skip]
fn other_uses(till: &'static Till, operator: &'static Operator, order: &Order, keys: ContextKeys, sealed: v1::SealedCitizen) -> Result<()> {
    let (text, holder, program) = (String::new, &order.sale.citizen, order.sale.program);
    let (id, by) = (till.online().new_request_id(), till.online().identity());
    let _ = v1::ReadFeedRequest { cursor: text() };
    let _ = admin::GetProgramVersionRequest { program: text(), version: 1 };
    let _ = admin::CorrectRegisterRowRequest { citizen: None, program: text(), values: None, reason: text(), decided_at: None };
    let _ = admin::EndLackingRequest { program: text(), number: 1 };
    let _ = [Only::EndableBy(text()), Only::LackingIn(1), Only::UndoneWith(1)];
    let _ = admin::SetImportGuardsRequest { approval_required: Some(true), mass_change_percent: Some(5), date_required: None };
    let _ = admin::ReplaceCardRequest { citizen: None, program: text(), below_serial: 1, reason: text() };
    let _ = admin::ReportIrregularRequest { from: None, to: None };
    let offset = admin::StockOffset { site_code: text(), site_key: Default::default(), product: text(), sold: -1, voided: 0 };
    let _ = admin::AcceptStockRequest { offset: Some(offset), reason: text() };
    let _ = admin::RebuildRecordsRequest { name: text(), citizen: None, all: true, program: text() };
    let report = admin::ArchiveReport {
        place: text(), restorable_from: None, restorable_until: None, proven_at: None, fault: text(), notes: Vec::new(),
    };
    let _ = admin::ReportArchiveRequest { report: Some(report) };
    let _ = (admin::ExpectArchiveRequest { expected: true }, admin::ListKeysRequest {}, admin::ListSetAsideRequest {});

    let _: Context = Context::of_keys(keys, "context.toml")?;
    let _: Result<HttpProxy, NotAProxy> = "http://proxy.example.org:3128".parse();
    let _: Integration = Integration::new("app", IntegrationRole::Holders);
    let _: Vec<u8> = by.key.holder_tag(holder);
    let _: SignedSlip = SignedSlip::settling(id, program, sealed, &order.lines, 1, 0, by);

    fn may_be_shared<T: Send + Sync + 'static>() {}
    may_be_shared::<(OpenSale, Problem, ProblemKind, ContextKeys, Operator, FeedClient)>();
    may_be_shared::<(HttpProxy, NotAProxy, Integration, Staff, StaffError, BatchDigest, durable::Draft)>();
    fn may_be_spawned(_: impl Future + Send) {}
    may_be_spawned(till.find_open_sales(holder, program, PATIENCE));
    may_be_spawned(till.undo_sale(&order.recorded_as(id), id, PATIENCE));
    may_be_spawned(operator.read_feed("", PATIENCE));
    may_be_spawned(operator.import_rows(Default::default(), tokio::sync::mpsc::channel(1).1, PATIENCE, drop));
    Ok(())
}
