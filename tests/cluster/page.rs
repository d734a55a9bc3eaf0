//! The public page, the console and the till of a demo, in Chromium. The tests themselves are in `tests/web`.

use std::{fs, path::Path};

use anyhow::ensure;
use quorate_harness::{browser_script, cluster, need};
use quorate_link::Env;

use crate::{
    PROGRAM,
    demo::{Demo, free_port_base},
};

/// It kills the gateway, so it runs last.
const OUTAGE: &str = "outage.test.mjs";

/// The files with tests, in the order in which they run.
fn test_files(directory: &Path) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for file in fs::read_dir(directory)? {
        names.push(file?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| name.ends_with(".test.mjs"));
    names.sort_by_key(|name| (name == OUTAGE, name.clone()));
    ensure!(!names.is_empty(), "no tests in {}", directory.display());
    Ok(names)
}

#[test]
fn the_pages_work_in_a_browser() -> anyhow::Result<()> {
    let tests = need("browser")?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let env = Env::system();
    let _turn = runtime.block_on(cluster::take_turn(&env))?;
    let place = tempfile::tempdir()?;
    let directory = place.path().join("demo");
    let port_base = free_port_base(&env)?;
    let demo = Demo::start(&directory, port_base)?;
    let address = |above: u16| format!("http://localhost:{}", port_base + above);
    let gateway = demo.pid_of("gateway-1")?;
    let mut failed = Vec::new();
    for file in test_files(&tests)? {
        let status = browser_script(&file)?
            .env("QUORATE", PROGRAM)
            .env("QUORATE_REPOSITORY", env!("CARGO_MANIFEST_DIR"))
            .env("QUORATE_CONTEXT", directory.join("context.toml"))
            .env("QUORATE_PORT_BASE", free_port_base(&env)?.to_string())
            .env("QUORATE_PUBLIC", address(50))
            .env("QUORATE_TILLS", address(151))
            .env("QUORATE_GATEWAY_PID", gateway.as_raw_nonzero().to_string())
            .env(
                "QUORATE_GATEWAY_CONFIG",
                directory.join("gateway-1/gateway.toml"),
            )
            .status()?;
        if !status.success() {
            failed.push(file);
        }
    }
    ensure!(failed.is_empty(), "tests failed in {failed:?}");
    demo.end()
}
