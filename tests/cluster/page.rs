//! The public page, the console and the till. Each file of tests in `tests/clients/web` is one test here, and shares nothing with
//! the others, so they can run side by side.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use anyhow::ensure;
use quorate_harness::{browser_script, cluster};
use quorate_link::Env;

use crate::{
    PROGRAM,
    demo::{Demo, free_port_base},
};

const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");

/// Defines a test for each file, and lists the files in `FILES`.
macro_rules! web_tests {
    ($($name:ident: $run:ident($file:literal),)*) => {
        const FILES: &[&str] = &[$($file),*];
        $(#[tokio::test] async fn $name() -> anyhow::Result<()> {
            $run(browser_script($file)?).await
        })*
    };
}

web_tests! {
    clerk: run("clerk.test.mjs"),
    kept: run("kept.test.mjs"),
    machine: run("machine.test.mjs"),
    offline_rule: run("offline-rule.test.mjs"),
    ration: run("ration.test.mjs"),
    visit: run("visit.test.mjs"),
    card: run_with_ports("card.test.mjs"),
    counter: run_with_ports("counter.test.mjs"),
    desk: run_with_ports("desk.test.mjs"),
    fuel: run_with_ports("fuel.test.mjs"),
    languages: run_with_ports("languages.test.mjs"),
    own_site: run_with_ports("own-site.test.mjs"),
    public_abroad: run_with_ports("page-abroad.test.mjs"),
    public_phone: run_with_ports("page-phone.test.mjs"),
    rules: run_with_ports("rules.test.mjs"),
    selling: run_with_ports("selling.test.mjs"),
    sign_in: run_with_ports("sign-in.test.mjs"),
    statements: run_with_ports("statements.test.mjs"),
    upgrade: run_with_ports("upgrade.test.mjs"),
    shift: run_with_ports("shift.test.mjs"),
    console: run_with_demo("console.test.mjs"),
    outage: run_with_demo("outage.test.mjs"),
    public: run_with_demo("page.test.mjs"),
    till: run_with_demo("till.test.mjs"),
}

#[test]
fn every_file_is_listed() -> anyhow::Result<()> {
    let mut found = BTreeSet::new();
    for file in fs::read_dir(Path::new(REPOSITORY).join("tests/clients/web"))? {
        found.insert(file?.file_name().to_string_lossy().into_owned());
    }
    found.retain(|name| name.ends_with(".test.mjs"));
    assert_eq!(found, FILES.iter().map(|it| (*it).to_owned()).collect());
    Ok(())
}

async fn run(mut script: Command) -> anyhow::Result<()> {
    script
        .env("QUORATE", PROGRAM)
        .env("QUORATE_REPOSITORY", REPOSITORY);
    let status = tokio::process::Command::from(script).status().await?;
    ensure!(status.success(), "the tests ended with {status}");
    Ok(())
}

/// For a script that starts its own demo.
async fn run_with_ports(mut script: Command) -> anyhow::Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    script.env("QUORATE_PORT_BASE", free_port_base(&env)?.to_string());
    run(script).await
}

/// For a script that expects the default demo. It may kill the gateway.
async fn run_with_demo(mut script: Command) -> anyhow::Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let place = tempfile::tempdir()?;
    let directory = place.path().join("demo");
    let port_base = free_port_base(&env)?;
    let demo = Demo::start(&directory, port_base)?;
    let address = |above: u16| format!("http://localhost:{}", port_base + above);
    let gateway = demo.pid_of("gateway-1")?;
    script
        .env("QUORATE_CONTEXT", directory.join("context.toml"))
        .env("QUORATE_PUBLIC", address(50))
        .env("QUORATE_TILLS", address(151))
        .env("QUORATE_GATEWAY_PID", gateway.as_raw_nonzero().to_string())
        .env(
            "QUORATE_GATEWAY_CONFIG",
            directory.join("gateway-1/gateway.toml"),
        );
    run(script).await?;
    demo.end()
}
