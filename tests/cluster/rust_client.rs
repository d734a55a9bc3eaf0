//! The Rust libraries as `docs/terminals/rust-client.md` uses them, against a demo.

use std::{path::Path, process::Command, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::{Context, DeviceKey, Env, Order, Terminal, WriteError, v1::AdjustmentReason};
use quorate_harness::{citizens, cluster};
use quorate_terminal::{PointOfSale, Sold};
use serde_json::Value;

use crate::{
    PROGRAM,
    checks::Text as _,
    demo::{Demo, free_port_base},
};

const TIME_LIMIT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn a_terminal_is_opened_from_a_context_or_enrolled_with_a_code() -> anyhow::Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let place = tempfile::tempdir()?;
    let demo = Demo::start(place.path(), free_port_base(&env)?)?;
    let context = place.path().join("context.toml");

    let outside = std::thread::scope(|it| {
        it.spawn(|| PointOfSale::from_context(&context).err())
            .join()
    });
    let error = outside
        .ok()
        .flatten()
        .context("no error outside a runtime")?;
    error.says("tokio runtime")?;

    let first = Terminal::from_context(&context)?;
    let mistyped = first.sale("900101-1234567", 1, TIME_LIMIT).await?.into();
    let refused = first
        .record_order(first.new_request_id(), &mistyped, TIME_LIMIT)
        .await;
    ensure!(
        matches!(refused, Err(WriteError::Rejected(_))),
        "{refused:?}"
    );
    ensure!(sell(&first, 1).await?);
    let second = enrol(&context).await?;
    ensure!(second.device() != first.device());
    ensure!(!sell(&second, 1).await?, "it sells under the same program");
    ensure!(sell(&second, 2).await?);

    let rules = second.rules(second.program(TIME_LIMIT).await?, TIME_LIMIT);
    ensure!(rules.await?.periods.first().map(|today| today.limit) == Some(2));
    keep_stock(&second).await?;
    sell_on_paper(&context).await?;
    let give_up = env.monotonic() + TIME_LIMIT;
    while first.site_sales(None, TIME_LIMIT).await?.len() < 3 {
        ensure!(env.monotonic() < give_up, "the site lacks a sale");
        env.sleep(Duration::from_millis(100)).await;
    }
    demo.end()
}

async fn sell(terminal: &Terminal, citizen: u64) -> anyhow::Result<bool> {
    let number = citizens::number(citizen);
    terminal.log_in(TIME_LIMIT).await?;
    let program = terminal.program(TIME_LIMIT).await?;
    let order = Order::single(terminal.id_for(&number, program), program, "2".parse()?);
    let answer = terminal.record_order(terminal.new_request_id(), &order, TIME_LIMIT);
    Ok(answer.await?.is_granted())
}

/// Another terminal of the context's site, which is given no program.
async fn enrol(path: &Path) -> anyhow::Result<Terminal> {
    let context = Context::read(path)?;
    let site = context.terminal()?.site;
    let issued = Command::new(PROGRAM)
        .env("QUORATE_CONTEXT", path)
        .args(["--output=json", "admin", "device", "code"])
        .args(["--site", site.as_str(), "--till", "7"])
        .output()?;
    let issued: Value = serde_json::from_slice(&issued.stdout)?;
    let code = issued["code"].as_str().context("a code")?;

    let builder = Terminal::builder(&context.value.gateways, context.ca_pem()?);
    let key = DeviceKey::generate(&Env::system());
    let wrong = builder.enroll("wrong", key.clone(), TIME_LIMIT).await;
    ensure!(wrong.is_err());
    let identity = builder.enroll(code, key, TIME_LIMIT).await?;
    ensure!(identity.site == site);
    Ok(builder.build(identity)?)
}

async fn keep_stock(terminal: &Terminal) -> anyhow::Result<()> {
    let product = terminal.product(TIME_LIMIT).await?;
    let id = || terminal.new_request_id();
    let stock = async || {
        let mut products = terminal.stock(TIME_LIMIT).await?.products.into_iter();
        let found = products.find(|it| it.product == product.as_str());
        found.context("the site has its program's product")
    };
    let before = stock().await?;
    let damaged = AdjustmentReason::Damaged;
    terminal
        .receive_stock(id(), product, 50, TIME_LIMIT)
        .await?;
    terminal
        .adjust_stock(id(), product, -3, damaged, "", TIME_LIMIT)
        .await?;
    terminal.set_held(id(), product, 10, TIME_LIMIT).await?;
    terminal.change_held(id(), product, -2, TIME_LIMIT).await?;
    terminal.stop_sales(id(), product, TIME_LIMIT).await?;
    let after = stock().await?;
    assert_eq!(after.received, before.received + 50);
    assert_eq!(after.adjusted, before.adjusted - 3);
    assert_eq!((after.held, after.sales_stopped), (8, true));
    terminal.resume_sales(id(), product, TIME_LIMIT).await?;
    ensure!(!stock().await?.sales_stopped);
    terminal.set_notice(id(), "from 9", TIME_LIMIT).await?;
    assert_eq!(terminal.stock(TIME_LIMIT).await?.notice, "from 9");
    Ok(())
}

/// A slip is written before any login, is still there after a restart, and uses up the ration.
async fn sell_on_paper(context: &Path) -> anyhow::Result<()> {
    let till = PointOfSale::from_context(context)?;
    let sale = till
        .online()
        .sale(&citizens::number(3), 2, Duration::ZERO)
        .await?;
    till.sell_on_paper(till.online().new_request_id(), &sale, String::new(), false)?;
    drop(till);

    let till = PointOfSale::from_context(context)?;
    let report = till.hand_in().await;
    assert_eq!((report.answers.len(), report.waiting), (1, 0));
    let again = till.sell(till.online().new_request_id(), &sale, TIME_LIMIT);
    ensure!(matches!(again.await?, Sold::Online(answer) if !answer.is_granted()));
    Ok(())
}
