//! `quorate demo` and `quorate migrate operator` on the files of a demo of release 2891c27.

use std::{fs, path::Path};

use anyhow::ensure;
use quorate_harness::cli::Cli;
use quorate_link::{Env, Role, certs::CertificateAuthority};
use quorate_proto::ids::NodeId;
use quorate_released::{archive, certificate::operator_without_roles, clock::WallClock};
use serde_json::json;

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::Commands as _,
    demo::{Demo, free_port_base},
    setup::write_secret,
};

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/a");

/// Has used the ration.
const SERVED: &str = "5001021000007";

#[test]
fn the_demo_converts_its_directory_and_denies_a_used_ration() -> anyhow::Result<()> {
    let scratch = tempfile::tempdir()?;
    let root = scratch.path().join("demo");
    let port_base = free_port_base(&Env::system())?;
    lay_out(&root, port_base)?;
    let context = fs::read(root.join("context.toml"))?;
    let mut clock = WallClock::new(scratch.path())?;
    clock.set("2020-06-03T01:30:00Z".parse()?)?;
    let start = || Demo::run(Demo::command(&root, port_base).envs(clock.variables()));
    let cli =
        Cli::new(Path::new(PROGRAM), &root.join("context.toml")).with_variables(clock.variables());

    // What an interrupted conversion leaves.
    fs::create_dir_all(root.join("migrating/node-1/data/db"))?;
    let demo = start()?;
    let upgrade = cli.ok("admin upgrade status")?;
    ensure!(
        upgrade["cluster_version"] == upgrade["nodes"][0]["last"],
        "the demo finishes its upgrade: {upgrade}"
    );
    let denied = cli.run(3, &["sell", SERVED])?;
    denied.has(json!({"verdict/reason": "DENIAL_REASON_OVER_LIMIT"}))?;
    let stock = cli.ok("stock show")?;
    stock.has(json!({"products/1/on_hand": 240}))?;
    cli.ok("admin verify")?;
    let sites = root.join("sites.csv").display().to_string();
    cli.ok(&format!("admin sites import {sites}"))?;
    demo.end()?;
    ensure!(
        root.join("format-1/node-1/data/NODE").exists(),
        "the old disks are kept"
    );
    ensure!(
        fs::read(root.join("format-1/context.toml"))? == context,
        "the old program can read the context"
    );

    // As if the conversion had been interrupted while the new files took the place of the old ones.
    fs::create_dir_all(root.join("migrated/node-2"))?;
    fs::rename(root.join("node-2/data"), root.join("migrated/node-2/data"))?;
    let demo = start()?;
    ensure!(root.join("node-2/data/FORMAT").exists() && !root.join("migrated").exists());
    cli.run(3, &["sell", SERVED])?;

    an_operator_gets_only_the_roles_that_are_named(&root, &cli)?;
    demo.end()
}

fn an_operator_gets_only_the_roles_that_are_named(root: &Path, cli: &Cli) -> anyhow::Result<()> {
    let path = |name: &str| root.join(name).display().to_string();
    let old = path("format-1/operator/operator.pem");
    let used = path("operator/operator.pem");
    fs::copy(&old, &used)?;
    cli.refuses("admin status", "quorate migrate operator")?;

    let (ca, key) = (path("ca/ca.pem"), path("ca/ca.key"));
    let files = format!("--from {old} --to {used} --ca {ca} --authority-key {key}");
    let migrate = format!("migrate operator --roles auditor {files}");
    cli.refuses(&migrate, "is not replaced")?;
    fs::remove_file(&used)?;
    let issued = cli.ok(&migrate)?;
    issued.has(json!({"operator": "demo", "roles/0": "auditor"}))?;
    cli.ok("admin report daily")?;
    cli.error(2, &["admin", "history", SERVED]).map(drop)
}

/// Unpacks the demo, and gives it these ports and new certificates.
fn lay_out(root: &Path, port_base: u16) -> anyhow::Result<()> {
    fs::create_dir(root)?;
    for name in ["demo", "terminals", "stopped"] {
        archive::unpack(Path::new(&format!("{FIXTURE}/{name}.tar.gz")), root)?;
    }
    let nodes = [1, 2, 3].map(|id| format!("node-{id}/node.toml"));
    let others = [
        "demo.toml",
        "cluster.toml",
        "context.toml",
        "gateway-1/gateway.toml",
    ];
    for file in nodes.iter().map(String::as_str).chain(others) {
        let mut text = fs::read_to_string(root.join(file))?.replace("127.0.77.1", "127.0.0.1");
        text = text.replace("= 9400", &format!("= {port_base}"));
        for offset in [0, 50, 101, 102, 103] {
            let [old, new] = [9400, port_base].map(|base| format!(":{}", base + offset));
            text = text.replace(&old, &new);
        }
        fs::write(root.join(file), text)?;
    }

    let authority = CertificateAuthority::new("demo")?;
    let write = |name: &str, cert: &str, key: &str| -> anyhow::Result<()> {
        let path = root.join(name);
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(path.with_extension("pem"), cert)?;
        write_secret(path.with_extension("key"), key)
    };
    write("ca/ca", authority.cert_pem(), &authority.key_pem())?;
    let nodes = [1, 2, 3].map(|id| (format!("node-{id}/node"), Role::Node(NodeId(id))));
    let gateway = (
        "gateway-1/gateway".to_owned(),
        Role::Gateway("gateway-1".to_owned()),
    );
    for (name, role) in nodes.into_iter().chain([gateway]) {
        let issued = authority.issue(&role, &[])?;
        write(&name, &issued.cert_pem, &issued.key_pem)?;
    }
    let (cert, key) = operator_without_roles(authority.cert_pem(), &authority.key_pem())?;
    write("operator/operator", &cert, &key)
}
