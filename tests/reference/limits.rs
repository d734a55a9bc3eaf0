//! `limits.md`: the constants of every `limits.rs`, with their values and reasons.
//!
//! In those files, a comment of one line between two empty lines is a heading.

use std::collections::BTreeSet;

use jiff::Timestamp;
use syn::Item;

use super::{
    constants::Value,
    markdown::{Page, code},
    source::{self, Scope},
};

/// The limits of the vocabulary, by which those of other crates may be defined.
const PROTO: &str = "proto/src/limits.rs";
const CORE: &str = "node/core/src/limits.rs";
const GATEWAY: &str = "gateway/src/limits.rs";
const NODE: &str = "node/src/limits.rs";
const TERMINAL: &str = "gateway/terminal/src/limits.rs";

/// The files, and the titles of their sections.
const FILES: [(&str, &str); 11] = [
    (PROTO, "Data"),
    (CORE, "The ledger"),
    (TERMINAL, "Terminals"),
    (GATEWAY, "Gateways"),
    (NODE, "Nodes"),
    ("proto/link/src/limits.rs", "TLS"),
    ("deploy/backup/src/limits.rs", "Backups"),
    ("deploy/archive/src/archiver/limits.rs", "The archiver"),
    ("deploy/cli/commands/console/limits.rs", "The console"),
    ("deploy/files/src/limits.rs", "Tables"),
    ("deploy/trial/src/sandbox/limits.rs", "The sandbox"),
];

/// What a limit bounds, its file and its name.
type Highlight = (&'static str, &'static str, &'static str);

/// The limits that each kind of reader meets first.
#[rustfmt::skip]
const HIGHLIGHTS: [(&str, &[Highlight]); 3] = [
    ("policy officers", &[
        ("Days in a rule's window", PROTO, "WINDOW_DAYS_MAX"),
        ("Rule versions of a program", PROTO, "RULES_MAX"),
        ("Products of a program", PROTO, "PRODUCTS_MAX"),
        ("Notice for a change of a program", CORE, "PROGRAM_LEAD_MS"),
        ("Days with daily counts, for reports", CORE, "DAY_COUNTS_KEPT_DAYS"),
    ]),
    ("makers of terminals", &[
        ("Time to repeat a request or upload a slip", CORE, "RETENTION_MS"),
        ("Deadline of a call that sets none", GATEWAY, "CALL_TIMEOUT_DEFAULT"),
        ("Longest deadline", GATEWAY, "CALL_TIMEOUT_MAX"),
        ("Largest message", GATEWAY, "TERMINAL_MESSAGE_BYTES_MAX"),
        ("Slips in one `HandInSlips`", GATEWAY, "SLIPS_HANDED_IN_MAX"),
        ("Time by which a slip may be dated ahead", CORE, "SLIP_AHEAD_MS_MAX"),
        ("Voids of one site for one person in a day", CORE, "VOIDS_PER_DAY_MAX"),
        ("Look-ups without a sale in a minute, by default", GATEWAY, "LOOKUPS_PER_MINUTE_DEFAULT"),
        ("Paper sales of a device in a day, by default", GATEWAY, "PAPER_SALES_PER_DAY_DEFAULT"),
    ]),
    ("operators", &[
        ("Nodes of a cluster", CORE, "NODES_MAX"),
        ("Replicas of a shard", CORE, "REPLICAS"),
        ("Replicas for each node, on average", CORE, "REPLICAS_PER_NODE_MAX"),
        ("Devices of a site", CORE, "SITE_DEVICES_MAX"),
        ("Error of a node's clock at which it is not used", NODE, "CLOCK_WRONG_MS"),
        ("Open files of a node", NODE, "OPEN_FILES"),
        ("Connections of a gateway, by default", GATEWAY, "CONNECTIONS_DEFAULT"),
    ]),
];

/// What has no limit in the code: what it is, and how fast it grows.
#[rustfmt::skip]
const GROWING: [[&str; 2]; 8] = [
    ["The audit log, in one shard", "By one entry of at most 1 KiB for each audited call of an operator. `audit person` and `audit verify` read all of it."],
    ["Units of erased sales", "To one row of about 50 bytes for each shard, site and product that have met in a sale. Further sales add none."],
    ["Revoked keys of devices", "By about 50 bytes for each. They stay, so that a stolen key is never enrolled again."],
    ["Sites", "By one record for each that was ever imported, also in the memory of every gateway."],
    ["Paper sales that await confirmation", "By about 200 bytes for each, until an operator decides it."],
    ["Counts of shadow rules", "By one row for each shard and shadow rule, until the program is removed."],
    ["Outboxes", "By about 120 bytes for each sale or void, only while some shard is lost."],
    ["The archive", "With every backup and log segment, until it is pruned."],
];

pub(super) fn page() -> Page {
    let sources = ["deploy", "gateway", "node", "proto"]
        .into_iter()
        .flat_map(source::files_below);
    let found: BTreeSet<String> = sources
        .filter(|path| path.ends_with("/limits.rs"))
        .collect();
    let listed = BTreeSet::from(FILES.map(|(path, _)| path.to_owned()));
    assert_eq!(found, listed, "list every limits.rs in {}", file!());

    let mut page = Page::new("Limits", "the limits.rs of each crate");
    page.text(
        "The first three tables have the limits that most readers meet. The sections at the end list the limits of each part,\n\
         with their reasons. A limit is fixed in the build, unless it is the default of a [configuration key](configuration.md).",
    );
    let scopes = FILES.map(|(path, _)| (path, Scope::of_files([path, PROTO])));
    let scope = |path: &str| {
        let found = scopes.iter().find(|(other, _)| *other == path);
        &found.expect("the file is listed").1
    };
    for (readers, highlights) in HIGHLIGHTS {
        page.heading(2, format_args!("For {readers}"));
        let rows = highlights.iter().map(|(what, path, name)| {
            [
                (*what).to_owned(),
                value(name, scope(path)).to_string(),
                code(name),
            ]
        });
        page.table(["limit", "value", "name"], rows);
    }
    page.heading(2, "What grows");
    page.text(
        "Everything else is bounded, or is [erased by age](../concepts/privacy.md#how-long).",
    );
    page.table(
        ["what", "how it grows"],
        GROWING.map(|row| row.map(str::to_owned)),
    );
    for (path, title) in FILES {
        page.heading(2, title);
        page.text(format_args!("Defined in [`{path}`](../../{path})."));
        for (heading, text) in groups(&source::read(path)) {
            if let Some(heading) = heading {
                page.heading(3, heading);
            }
            let items = source::items(&text);
            let rows = items.iter().filter_map(|item| row(item, scope(path)));
            page.table(["name", "value", "meaning and reason"], rows);
        }
    }
    page
}

/// The parts of a file, each with its heading.
fn groups(text: &str) -> Vec<(Option<&str>, String)> {
    let mut groups = Vec::new();
    let mut group = (None, String::new());
    for paragraph in text.split("\n\n") {
        match paragraph
            .strip_prefix("// ")
            .filter(|it| !it.contains('\n'))
        {
            Some(heading) => {
                groups.push(group);
                group = (Some(heading.trim_end_matches('.')), String::new());
            }
            None => group.1 += &format!("{paragraph}\n"),
        }
    }
    groups.push(group);
    groups
}

fn row(item: &Item, scope: &Scope) -> Option<[String; 3]> {
    let Item::Const(constant) = item else {
        return None;
    };
    // Assertions have no name.
    let name = Some(constant.ident.to_string()).filter(|name| name != "_")?;
    let meaning = source::doc(&constant.attrs);
    let value = match value(&name, scope) {
        Value::Time(since_1970) if meaning.contains("Unix milliseconds") => {
            let instant = Timestamp::UNIX_EPOCH + since_1970;
            instant.strftime("%F").to_string()
        }
        Value::Bytes(bytes) if name.ends_with("_PER_SECOND") => {
            format!("{}/s", Value::Bytes(bytes))
        }
        value => value.to_string(),
    };
    let has_unit = value.contains([' ', '-']);
    let meaning = if has_unit {
        without_units(meaning)
    } else {
        meaning
    };
    Some([code(name), value, meaning])
}

/// A doc comment without the unit of its constant, which need not be the one in which the value is shown.
fn without_units(mut text: String) -> String {
    for unit in ["Unix milliseconds", "milliseconds", "bytes"] {
        for mark in [".", ":", ";"] {
            text = text.replace(&format!(", {unit}{mark}"), mark);
        }
    }
    text
}

fn value(name: &str, scope: &Scope) -> Value {
    Value::of_constant(name, scope).unwrap_or_else(|| panic!("there is no limit {name}"))
}
