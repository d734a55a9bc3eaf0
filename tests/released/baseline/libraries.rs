//! The facts of the Python package and the Rust crates, as far as the manual names their items.

#[rustfmt::skip]
#[expect(dead_code, reason = "most of it only has to compile")]
mod vendor;

use std::{collections::BTreeSet, process::Command};

use anyhow::{Context as _, Result, ensure};
use quorate_client::{Context, StockQuantity, TIME_LIMIT};
use quorate_harness::{cluster::ClusterOptions, need, with_cluster};

use super::{facts::Facts, manual, own_file, program, record, source_file};

/// A program that uses every Rust item that the manual names.
const VENDOR: &str = include_str!("libraries/vendor.rs");

/// Every item of the package. A release records only those that the manual names, with their parameters.
pub(super) fn python_facts() -> Result<Facts> {
    let mut python = Command::new(need("python-package")?);
    python.args([
        own_file("libraries/python.py"),
        source_file("gateway/python/src/quorate"),
    ]);
    let ended = program::run(python)?;
    ensure!(ended.code == Some(0), "{}", ended.stderr);
    let mut facts = Facts::parse(&ended.stdout);
    if record::is_recording() {
        let named = named_in_manual("/python.md", |code| code.starts_with("python\n"))?;
        facts.retain(|subject| {
            // Programs call a constructor by the name of its class, and special methods such as `__bool__` without any name.
            let name = subject.rsplit('.').find(|name| *name != "__init__");
            name.is_some_and(|name| name.starts_with("__") || named.contains(name))
        });
    }
    Ok(facts)
}

/// The lines of each function in [`VENDOR`]. The compiler notices a break, and the line that must then change shows it here.
pub(super) fn rust_facts() -> Facts {
    let (mut facts, mut function) = (Facts::default(), "imports");
    for line in VENDOR.lines().map(str::trim) {
        if let Some((_, rest)) = line.split_once("fn ").filter(|_| line.starts_with("pub")) {
            function = rest.split(['(', '<']).next().unwrap_or_default();
        }
        if line.contains(char::is_alphabetic) && !line.starts_with("//") {
            facts.add(function, line);
        }
    }
    facts
}

/// The names in the code of the pages whose paths have this ending, and in the code of other pages that `is_in_language`.
fn named_in_manual(ending: &str, is_in_language: fn(&str) -> bool) -> Result<BTreeSet<String>> {
    let mut named = BTreeSet::new();
    for (path, text) in manual::pages()? {
        let code =
            manual::code(&text).filter(|code| path.ends_with(ending) || is_in_language(code));
        // A word in a string literal names no item.
        let outside_of_strings = code.flat_map(|code| code.split('"').step_by(2));
        named.extend(outside_of_strings.flat_map(names).map(str::to_owned));
    }
    Ok(named)
}

fn names(code: &str) -> impl Iterator<Item = &str> {
    let words = code.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.filter(|word| !word.is_empty())
}

#[test]
fn the_vendor_uses_every_rust_item_that_the_manual_names() -> Result<()> {
    const KEYWORDS: [&str; 7] = ["async", "const", "enum", "fn", "mod", "struct", "trait"];
    let is_path = |code: &str| code.starts_with(char::is_uppercase) && code.contains("::");
    let named = named_in_manual("/rust-client.md", is_path)?;
    let mut unused = BTreeSet::new();
    for directory in ["gateway/client/src", "gateway/terminal/src"] {
        for (_, source) in manual::files(directory, ".rs")? {
            let declarations = source
                .lines()
                .filter_map(|line| line.trim().strip_prefix("pub "));
            let items =
                declarations.filter_map(|rest| names(rest).find(|word| !KEYWORDS.contains(word)));
            unused.extend(
                items
                    .filter(|item| named.contains(*item))
                    .map(str::to_owned),
            );
        }
    }
    ensure!(unused.contains("Terminal"), "found only {unused:?}");
    unused.retain(|item| names(VENDOR).all(|used| used != item));
    ensure!(
        unused.is_empty(),
        "use {unused:?} in tests/released/baseline/libraries/vendor.rs"
    );
    Ok(())
}

#[test]
fn the_vendors_pump_sells() {
    let options = ClusterOptions {
        shards: 1,
        ..ClusterOptions::new(crate::PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let file = |name| own_file("files").join(name).display().to_string();
        let cli = cluster.cli();
        cli.run(
            0,
            &["admin", "program", "apply", &file("pump.yaml"), "--now"],
        )?;
        cli.run(0, &["admin", "sites", "import", &file("sites.csv")])?;
        let issued = cli.run(0, &["admin", "device", "code", "--site", "21000002"])?;
        let code = issued["code"].as_str().context("a code")?;
        let context = Context::read(cluster.context())?;
        let (gateways, key_path) = (cluster.gateway_addresses(), cluster.path("pump.key"));
        let pump = vendor::enrol(&gateways, context.ca_pem()?, code, &key_path).await?;
        pump.log_in(TIME_LIMIT).await?;

        let (id, product) = (|| pump.new_request_id(), "kerosene".parse()?);
        pump.receive_stock(id(), product, 600, TIME_LIMIT).await?;
        pump.set_held(id(), product, 12, TIME_LIMIT).await?;
        let less = StockQuantity::parse("-0.5").context("a quantity")?;
        pump.change_held(id(), product, less, TIME_LIMIT).await?;
        let products = pump.stock(TIME_LIMIT).await?.products;
        let exact = products.iter().find_map(|stock| stock.decimal.as_ref());
        ensure!(
            exact.is_some_and(|stock| stock.held == "11.5"),
            "{products:?}"
        );

        ensure!(vendor::pump(&pump, "ZZA-0001").await?, "no settlement");
        Ok(())
    });
}
