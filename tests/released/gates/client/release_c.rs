//! A vendor's pump, written against release 0.3.0. Never change this file.
//!
//! It enrols with a code, keeps stock, grants and settles online and on paper, and undoes a slip. Everything that it fills in is
//! a full literal, without `..Default::default()`, so a new field in any of these types fails to compile.

use std::{path::Path, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    AdminClient, Amount, Connection, ConnectionOptions, Context, ContextError, Delta, DeviceKey,
    EnrollError, Env, KnownHistory, ListLine, NationalId, Operator, Order, Outage, PaperSale,
    ProductId, ProgramId, Proxy, RationClient, ReadError, RecordedSale, Rejection, SaleLine,
    SaleRequest, SignedSlip, StockClient, Terminal, TerminalBuilder, TerminalIdentity, TlsClient,
    WriteError, link::ChannelOptions, proto::admin, retry::RetryPolicy, v1,
};
use quorate_terminal::{
    HandInReport, HandedOver, KnownClock, PointOfSale, SellError, Settling, SetupError,
    SharedJournal, Sold, UndoError, UndoState,
};

const PATIENCE: Duration = Duration::from_secs(60);
const SITE: &str = "vendor-2";
const PROGRAM: &str = "pump";
const PRODUCT: &str = "kerosene";

/// `context` names an operator of a cluster with the program of `files/pump.yaml`.
pub async fn run(context: &Path) -> Result<()> {
    let terminal = enrol(&Context::read(context)?).await?;
    keep_stock(&terminal).await?;
    sell_by_messages(&terminal).await?;
    let journal = SharedJournal::open(context.with_file_name("pump.journal"))?;
    pump(&PointOfSale::new(terminal, journal, None, Env::system())).await
}

fn options() -> ConnectionOptions {
    ConnectionOptions {
        retry: RetryPolicy {
            backoff_first: Duration::from_millis(20),
            backoff_max: Duration::from_secs(1),
        },
        channel: ChannelOptions {
            connect_timeout: PATIENCE,
            keepalive_interval: None,
            keepalive_timeout: PATIENCE,
            keepalive_while_idle: false,
            stream_window_bytes: 1 << 20,
            connection_window_bytes: 1 << 20,
        },
    }
}

async fn enrol(context: &Context) -> Result<Terminal> {
    let (env, gateways) = (Env::system(), &context.value.gateways);
    let tls = TlsClient::new(&context.operator()?, &env)?;
    let operator = Operator::new(Connection::open(gateways, &tls, options(), env.clone())?);
    let site = admin::Site {
        code: SITE.into(),
        name: "A vendor's station".into(),
        address: "unknown".into(),
        site_type: "01".into(),
        latitude: None,
        longitude: None,
        region: String::new(),
    };
    operator.import_sites(&[site], PATIENCE, |_| ()).await?;
    let request = admin::IssueEnrollmentCodeRequest {
        site_code: SITE.into(),
        number: 0,
    };
    let issued = operator
        .call(request, AdminClient::issue_enrollment_code, PATIENCE)
        .await?;

    let builder = Terminal::builder(gateways, context.ca_pem()?)
        .program(PROGRAM.parse()?)
        .id_scheme("PLATE")
        .options(options());
    let TerminalIdentity { site, device, key } = builder
        .enroll(&issued.code, DeviceKey::generate(&env), PATIENCE)
        .await?;
    let terminal = builder.build(TerminalIdentity { site, device, key })?;
    terminal.log_in(PATIENCE).await?;
    Ok(terminal)
}

/// Sends a message under a new request id.
macro_rules! send {
    ($terminal:ident, $method:path, $message:ident { $($fields:tt)* }) => {{
        let id = $terminal.new_request_id();
        let request = v1::$message { request_id: id.to_string(), $($fields)* };
        $terminal.write(id, request, $method, PATIENCE).await?
    }};
}

async fn keep_stock(terminal: &Terminal) -> Result<()> {
    let damaged = v1::AdjustmentReason::Damaged;
    send!(
        terminal,
        StockClient::receive_stock,
        ReceiveStockRequest {
            product: PRODUCT.into(),
            quantity: 0,
            decimal_quantity: "600.5".into()
        }
    );
    send!(
        terminal,
        StockClient::adjust_stock,
        AdjustStockRequest {
            product: PRODUCT.into(),
            delta: 0,
            reason: damaged.into(),
            note: "spilt".into(),
            decimal_delta: "-0.25".into()
        }
    );
    send!(
        terminal,
        StockClient::set_held,
        SetHeldRequest {
            product: PRODUCT.into(),
            held: 10,
            decimal_held: String::new()
        }
    );
    send!(
        terminal,
        StockClient::change_held,
        ChangeHeldRequest {
            product: PRODUCT.into(),
            delta: 2,
            decimal_delta: String::new()
        }
    );
    send!(
        terminal,
        StockClient::stop_sales,
        StopSalesRequest {
            product: PRODUCT.into()
        }
    );
    send!(
        terminal,
        StockClient::resume_sales,
        ResumeSalesRequest {
            product: PRODUCT.into()
        }
    );
    send!(
        terminal,
        StockClient::set_notice,
        SetNoticeRequest {
            notice: "open".into()
        }
    );
    let product: ProductId = terminal.product(PATIENCE).await?;
    terminal
        .change_decimal_held(
            terminal.new_request_id(),
            product,
            Delta::Less("0.5".parse()?),
            PATIENCE,
        )
        .await?;

    let stock = terminal
        .read(v1::GetStockRequest {}, StockClient::get_stock, PATIENCE)
        .await?;
    let exact = stock
        .products
        .iter()
        .find_map(|it| it.decimal.as_ref())
        .context("no decimals")?;
    ensure!(
        exact.on_hand == "600.25" && exact.held == "11.5",
        "{exact:?}"
    );
    let request = v1::ListSiteSalesRequest {
        date: String::new(),
        program: PROGRAM.into(),
    };
    let mut pages = terminal
        .pages(request, StockClient::list_site_sales, PATIENCE)
        .await?;
    ensure!(pages.next().await?.is_none_or(|page| page.sales.is_empty()));
    Ok(())
}

async fn sell_by_messages(terminal: &Terminal) -> Result<()> {
    let plate = || {
        Some(v1::CitizenId {
            scheme: "PLATE".into(),
            number: "ZZA0001".into(),
        })
    };
    let litres = |quantity: &str| {
        vec![v1::Line {
            product: PRODUCT.into(),
            quantity: quantity.into(),
        }]
    };
    let check = v1::CheckRequest {
        citizen: plate(),
        program: PROGRAM.into(),
        quantity: 0,
        product: String::new(),
        proxy: None,
        lines: litres("16"),
        or_less: false,
        exception: String::new(),
    };
    let checked = terminal.read(check, RationClient::check, PATIENCE).await?;
    ensure!(checked.verdict.is_some_and(|it| !it.is_granted()));
    let sold = send!(
        terminal,
        RationClient::record,
        RecordRequest {
            citizen: plate(),
            program: PROGRAM.into(),
            quantity: 0,
            product: String::new(),
            proxy: None,
            lines: litres("16"),
            or_less: true,
            exception: String::new()
        }
    );
    ensure!(sold.is_granted());
    let settled = send!(
        terminal,
        RationClient::settle,
        SettleRequest {
            citizen: plate(),
            program: PROGRAM.into(),
            sale_request_id: sold.request_id.clone(),
            sealed_citizen: None,
            lines: litres("7.5")
        }
    );
    ensure!(settled.settled);
    let voided = send!(
        terminal,
        RationClient::void,
        VoidRequest {
            citizen: plate(),
            program: PROGRAM.into(),
            sale_request_id: sold.request_id,
            sealed_citizen: None
        }
    );
    ensure!(voided.voided);
    let request = v1::ListSalesRequest {
        citizen: plate(),
        program: PROGRAM.into(),
        for_paper_list: false,
    };
    ensure!(
        terminal
            .read(request, RationClient::list_sales, PATIENCE)
            .await?
            .purchases
            .len()
            == 1
    );
    Ok(())
}

async fn pump(till: &PointOfSale<Terminal>) -> Result<()> {
    let (terminal, program) = (till.online(), ProgramId::parse(PROGRAM)?);
    let id = || terminal.new_request_id();
    let litres = |units| vec![SaleLine::new(PRODUCT.parse().ok(), Amount::whole(units))];
    till.prepare(program, PATIENCE).await?;
    let plate = till.id_for("zza-0002", program, "PLATE");
    let mut order = Order::new(plate.clone(), program, litres(8));
    order.or_less = true;
    let handed = |sale, units| HandedOver::new(sale, program, Some(plate.clone()), litres(units));

    let (online, on_paper, undone) = (id(), id(), id());
    // As in the manual, without a last arm.
    match till.sell_order(online, &order, PATIENCE).await? {
        Sold::Online(answer) => ensure!(answer.is_granted()),
        Sold::OnPaper(receipt) => bail!(receipt.cause),
    }
    let settling = till.settle(id(), &handed(online, 5), PATIENCE).await?;
    ensure!(matches!(settling, Settling::Answered(answer) if answer.settled));

    till.sell_order_on_paper(on_paper, &order, "by hand".into(), false)?;
    ensure!(till.settle(id(), &handed(on_paper, 3), PATIENCE).await? == Settling::OnSlip);
    let sale = SaleRequest {
        citizen: plate.clone(),
        program,
        product: None,
        quantity: 1,
        proxy: None,
    };
    till.sell_on_paper(undone, &sale, "by hand".into(), false)?;
    ensure!(!matches!(
        till.undo(undone, id(), PATIENCE).await?,
        UndoState::Refused(_)
    ));
    let report: HandInReport = till.hand_in().await;
    ensure!(report.waiting == 0, "{report:?}");

    let left = terminal.check_order(&order, PATIENCE).await?;
    ensure!(SaleLine::of_answer(&left.lines) == litres(7), "{left:?}");
    Ok(())
}

/// The other literals, and what may cross threads. It only has to compile.
fn other_uses(
    till: &'static PointOfSale<Terminal>,
    order: &Order,
    handed: &HandedOver,
) -> Result<()> {
    let (terminal, sale) = (till.online(), order.sale.clone());
    let (request_id, program) = (terminal.new_request_id(), sale.program);
    let _ = Proxy {
        ground: "age".parse()?,
        buyer: None,
    };
    let _ = v1::Proxy {
        ground: "age".into(),
        buyer: None,
    };
    let _ = v1::GetRulesRequest {
        program: PROGRAM.into(),
    };
    let _ = RecordedSale {
        citizen: sale.citizen.clone(),
        program,
        request_id,
    };
    let _ = PaperSale {
        request_id,
        sequence: 1,
        sold_at_ms: 0,
        answered_at_ms: None,
        sale,
    };
    let _ = ListLine {
        site: terminal.site(),
        program,
        product: None,
        sold_at_ms: 0,
        number: "",
        quantity: 1,
        proxy_ground: None,
    };
    let _ = KnownClock {
        ahead_ms: 0,
        answered_at_ms: 0,
    };
    let _ = KnownHistory {
        id: None,
        gateway_time_ms: None,
    };
    let _ = Rejection {
        reason: None,
        message: String::new(),
        field: None,
    };
    let _ = Outage {
        reason: None,
        message: String::new(),
        attempts: 1,
        retry_after: None,
    };

    fn may_be_shared<T: Send + Sync + 'static>() {}
    may_be_shared::<(Context, TerminalBuilder, SharedJournal, Env, TlsClient)>();
    may_be_shared::<(Order, NationalId, SignedSlip, Sold, Settling, HandInReport)>();
    may_be_shared::<(
        ContextError,
        EnrollError,
        ReadError,
        WriteError,
        SellError,
        SetupError,
        UndoError,
    )>();
    fn may_be_spawned(_: impl Future + Send) {}
    may_be_spawned(till.sell_order(request_id, order, PATIENCE));
    may_be_spawned(till.settle(request_id, handed, PATIENCE));
    may_be_spawned(till.undo(request_id, request_id, PATIENCE));
    may_be_spawned(till.hand_in());
    may_be_spawned(terminal.stock(PATIENCE));
    Ok(())
}
