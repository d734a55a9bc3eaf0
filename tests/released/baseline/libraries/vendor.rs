//! A vendor's program, which uses every Rust item that the manual names, in the way that the manual shows.
//!
//! Each line is a fact of the baseline. Add lines freely. Changing one is a break, and needs an entry in `accepted.txt`.

use std::path::Path;

use anyhow::{Context as _, Result};
use quorate_client::{DeviceKey, Env, TerminalIdentity, key_file};
use quorate_client::{ErrorReason, WriteError};
use quorate_client::{Operator, RequestId, v1};
use quorate_client::{Order, SaleLine, TIME_LIMIT, Terminal, block_on};
use quorate_client::SaleRequest;
use quorate_terminal::{HandedOver, Journal, Online, SharedJournal, Slips};
use quorate_terminal::{PointOfSale, Sold, client, limits::ONLINE_PATIENCE};

pub(super) fn first_sale() -> Result<bool> {
    block_on(async {
        let terminal = Terminal::from_context("quorate-demo/context.toml")?;
        terminal.log_in(TIME_LIMIT).await?;
        let program = terminal.program(TIME_LIMIT).await?;
        let order = Order::single(terminal.id_for("850504-1991415", program), program, "2".parse()?);
        let answer = terminal.record_order(terminal.new_request_id(), &order, TIME_LIMIT).await?;
        Ok(answer.is_granted())
    })
}

pub(super) fn builder() -> Result<()> {
    let _builder = Terminal::builder(["gateway-1.example:7400"], std::fs::read("ca.pem")?);
    Ok(())
}

pub(super) async fn enrol(gateways: &[String], ca_pem: Vec<u8>, code: &str, path: &Path) -> Result<Terminal> {
    let builder = Terminal::builder(gateways, ca_pem).program("pump".parse()?).id_scheme("PLATE").proxy(None);
    let key = DeviceKey::generate(&Env::system());
    key_file::write_key(path, &key.seed())?;
    let identity = builder.enroll(code, key, TIME_LIMIT).await?;
    println!("this is {} at site {}", identity.device, identity.site);
    let TerminalIdentity { site, device, key } = identity;
    Ok(builder.build(TerminalIdentity { site, device, key })?)
}

pub(super) async fn pump(terminal: &Terminal, scanned: &str) -> Result<bool> {
    let kerosene = |litres: &str| SaleLine::parse("kerosene", litres).context("not a quantity");
    let program = terminal.program(TIME_LIMIT).await?;
    let mut order = Order::new(terminal.id_for(scanned, program), program, vec![kerosene("40")?]);
    order.or_less = true;
    let sale = terminal.new_request_id();
    let is_granted = terminal.record_order(sale, &order, TIME_LIMIT).await?.is_granted();
    let settlement = terminal.settle(terminal.new_request_id(), &order.recorded_as(sale), &[kerosene("12.345")?], TIME_LIMIT).await?;
    Ok(is_granted && settlement.settled)
}

pub(super) async fn calls_about_a_holder(terminal: &Terminal, mut order: Order, id: RequestId) -> Result<()> {
    order.sale.proxy = None;
    let _: v1::Verdict = terminal.check_order(&order, TIME_LIMIT).await?;
    let _: Option<v1::Verdict> = terminal.record_order(id, &order, TIME_LIMIT).await?.verdict;
    let _: v1::VoidResponse = terminal.void(id, &order.recorded_as(id), TIME_LIMIT).await?;
    let _: v1::ListSalesResponse = terminal.list(&order.sale.citizen, order.sale.program, TIME_LIMIT).await?;
    Ok(())
}

pub(super) fn errors(error: &WriteError) -> [bool; 4] {
    [
        matches!(error, WriteError::Rejected(_)),
        matches!(error, WriteError::Session(_)),
        matches!(error, WriteError::Unavailable(outage) if outage.reason == Some(ErrorReason::TooManyLookups)),
        matches!(error, WriteError::OutcomeUnknown { .. }),
    ]
}

pub(super) async fn outage() -> Result<()> {
    let till = PointOfSale::from_context("quorate-demo/context.toml")?;
    let program = till.online().program(ONLINE_PATIENCE).await?;
    till.prepare(program, ONLINE_PATIENCE).await?;
    let order = client::Order::single(till.id_for("850504-1991415", program, "KR-RRN"), program, "2".parse()?);
    let _objections = till.review_order(&order, None).objections;
    match till.sell_order(till.online().new_request_id(), &order, ONLINE_PATIENCE).await? {
        Sold::Online(answer) => println!("hand over the goods: {}", answer.is_granted()),
        Sold::OnPaper(receipt) => println!("hand them over; this is slip {}", receipt.sequence),
    }
    till.sell_order_on_paper(till.online().new_request_id(), &order, String::new(), false)?;
    println!("{} slips wait", till.hand_in().await.waiting);
    let _resent = till.hand_in().await.resent;
    let _corrections = till.hand_in().await.corrections;
    Ok(())
}

pub(super) async fn clerk(till: &PointOfSale<Terminal>, mut order: Order, id: RequestId) -> Result<bool> {
    let _key = DeviceKey::from_seed(&*key_file::read_key("device.key".as_ref())?);
    let _asks: bool = order.sale.citizen.needs_confirmation();
    order.sale.citizen = order.sale.citizen.confirmed();
    order.override_stored_rule = true;
    let sold = till.sell_order(id, &order, ONLINE_PATIENCE).await;
    let _batch = till.finish_upload().await.map(|report| report.waiting);
    Ok(matches!(sold, Err(quorate_terminal::SellError::Objected { objections, .. }) if !objections.is_empty()))
}

pub(super) async fn corrections(till: &PointOfSale<Terminal>, order: &Order, sale: RequestId, id: RequestId) -> Result<()> {
    till.undo_sale(&order.recorded_as(sale), id, ONLINE_PATIENCE).await?;
    till.undo(sale, id, ONLINE_PATIENCE).await?;
    let _own = till.journal().lock().slips().open_sales();
    let found = till.find_open_sales(&order.sale.citizen, order.sale.program, ONLINE_PATIENCE).await?;
    till.take_over(&found[0], &order.sale.citizen)?;
    till.settle(id, &HandedOver::new(sale, order.sale.program, None, Vec::new()), ONLINE_PATIENCE).await?;
    Ok(())
}

pub(super) fn journal(journal: &mut Journal, order: &Order, sealed: v1::SealedCitizen, id: RequestId, by: &TerminalIdentity) -> Result<()> {
    journal.note_correction(id, id, order.sale.program, sealed, &[], 0)?;
    let slips: &Slips = journal.slips();
    let _problems = slips.problems();
    let _lost = slips.resend(id);
    let _review = slips.review_order(order, None, by, 0);
    Ok(())
}

pub(super) async fn own_journal_and_connection(online: impl Online, path: &Path) -> Result<()> {
    let _till = PointOfSale::new(online, SharedJournal::open(path)?, None, Env::system());
    let shared = SharedJournal::open_within(path, TIME_LIMIT, std::thread::sleep)?;
    shared.released_while_waiting(async {}).await;
    Ok(())
}

pub(super) async fn older_forms(till: &PointOfSale<Terminal>, summary: &v1::ProgramSummary, id: RequestId) -> Result<()> {
    let sale: SaleRequest = till.online().sale("850504-1991415", 2, TIME_LIMIT).await?;
    let _: v1::Verdict = till.online().check(&sale, TIME_LIMIT).await?;
    let _: v1::RecordResponse = till.online().record(id, &sale, TIME_LIMIT).await?;
    let _: Sold = till.sell(id, &sale, ONLINE_PATIENCE).await?;
    till.sell_on_paper(id, &sale, String::new(), false)?;
    let _of_till = till.review(&sale);
    let _of_slips = till.journal().lock().slips().review(&sale, 0);
    Order::from(sale).sale.product = None;
    let _: bool = summary.takes_lines();
    Ok(())
}

pub(super) fn threads(till: &'static PointOfSale<Terminal>, order: &Order, handed: &HandedOver, id: RequestId) {
    fn may_be_shared<T: Send + Sync + 'static>() {}
    may_be_shared::<(Terminal, Operator, PointOfSale<Terminal>, SharedJournal, Order, Sold, WriteError)>();
    fn may_be_spawned(_: impl Future + Send) {}
    may_be_spawned(till.online().clone().record_order(id, order, TIME_LIMIT));
    may_be_spawned(till.sell_order(id, order, ONLINE_PATIENCE));
    may_be_spawned(till.settle(id, handed, ONLINE_PATIENCE));
    may_be_spawned(till.undo(id, id, ONLINE_PATIENCE));
    may_be_spawned(till.undo_sale(&order.recorded_as(id), id, ONLINE_PATIENCE));
    may_be_spawned(till.find_open_sales(&order.sale.citizen, order.sale.program, ONLINE_PATIENCE));
    may_be_spawned(till.hand_in());
}
