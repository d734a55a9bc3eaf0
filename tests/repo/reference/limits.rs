//! `limits.md`: the limits that a user can meet, with their values from the `limits.rs` files.

use std::collections::BTreeMap;

use syn::Item;

use super::{
    constants::Value,
    markdown::{Page, code},
    source::{self, Scope},
};

/// The limits of the vocabulary, by which those of other crates may be defined.
const PROTO: &str = "proto/src/limits.rs";
const CORE: &str = "node/core/src/limits.rs";
const GATEWAY: &str = "gateway/server/src/limits.rs";
const ADMIN: &str = "gateway/server/admin/src/limits.rs";
const API: &str = "gateway/server/api/src/limits.rs";
const ACCESS: &str = "gateway/server/access/src/limits.rs";
const PUBLIC: &str = "gateway/server/public/src/limits.rs";
const HTTP: &str = "gateway/server/http/src/limits.rs";
const NODE: &str = "node/src/limits.rs";
const TERMINAL: &str = "gateway/terminal/src/limits.rs";
const LINK: &str = "proto/link/src/limits.rs";
const CONSOLE: &str = "deploy/cli/src/console/limits.rs";
const SIGN_IN: &str = "deploy/cli/console/src/limits.rs";
const TABLES: &str = "deploy/cli/tables/src/limits.rs";

/// What a limit bounds, its file and its name.
type Limit = (&'static str, &'static str, &'static str);

/// The sections of the page. A limit belongs here if a user's input, code or installation can exceed it.
#[rustfmt::skip]
const SECTIONS: &[(&str, &[Limit])] = &[
    ("Programs", &[
        ("Programs of a cluster", CORE, "PROGRAMS_MAX"),
        ("Rule versions of a program", PROTO, "RULES_MAX"),
        ("Products of a program", PROTO, "PRODUCTS_MAX"),
        ("Entries of `allow` in a rule", PROTO, "ALLOW_MAX"),
        ("Days in a period of `allow`", PROTO, "PERIOD_DAYS_MAX"),
        ("Days in a `window`, for a rule without `allow`", PROTO, "WINDOW_DAYS_MAX"),
        ("Units that a rule allows in one period", PROTO, "RULE_LIMIT_MAX"),
        ("Decimals of a quantity", PROTO, "DECIMALS_MAX"),
        ("Weight of a product", PROTO, "WEIGHT_MAX"),
        ("Classes of holders", PROTO, "CLASSES_MAX"),
        ("Members of a household", PROTO, "MEMBERS_MAX"),
        ("Grounds for exceptions", PROTO, "EXCEPTIONS_MAX"),
        ("Grounds for proxies in a rule", PROTO, "PROXIES_MAX"),
        ("Limits by birth year in a rule", PROTO, "BIRTH_YEAR_LIMITS_MAX"),
        ("Holidays", PROTO, "HOLIDAYS_MAX"),
        ("ID schemes that a program defines", PROTO, "DEFINED_SCHEMES_MAX"),
        ("Shapes of such a scheme", PROTO, "SHAPES_MAX"),
        ("Characters in an ID of such a scheme", PROTO, "DEFINED_ID_CHARACTERS_MAX"),
        ("Languages", PROTO, "LANGUAGES_MAX"),
        ("Name of a product", PROTO, "LABEL_BYTES_MAX"),
        ("All names in all languages", PROTO, "NAMES_BYTES_MAX"),
        ("Unit or icon", PROTO, "SYMBOL_BYTES_MAX"),
        ("Shortest notice for a change", CORE, "PROGRAM_LEAD_MS"),
        ("Changes that await approval", CORE, "PENDING_CHANGES_MAX"),
        ("Time until an ended rule can be left out", PROTO, "ENDED_RULE_KEPT_MS"),
    ]),
    ("Reports and corrections", &[
        ("Days with daily counts", CORE, "DAY_COUNTS_KEPT_DAYS"),
        ("Rows of a report in the console", CONSOLE, "REPORT_ROWS_MAX"),
        ("Smallest `erase_after_days`, with periods of up to a week", PROTO, "ERASE_AFTER_DAYS_MIN"),
        ("Largest `erase_after_days`", PROTO, "ERASE_AFTER_DAYS_MAX"),
        ("Time for which the audit log names a person", PROTO, "AUDIT_PEOPLE_KEPT_MS"),
        ("Case number of a correction", PROTO, "CASE_NUMBER_BYTES_MAX"),
        ("Reason of a correction", PROTO, "CORRECTION_TEXT_BYTES_MAX"),
    ]),
    ("Sales and stock", &[
        ("Products in one sale", PROTO, "LINES_MAX"),
        ("Time to repeat a request or upload a slip", CORE, "RETENTION_MS"),
        ("Denials of one holder that are kept for repeats", CORE, "DENIALS_KEPT_MAX"),
        ("Grants of one holder that are not erased yet", PROTO, "GRANTS_KEPT_MAX"),
        ("Time to settle a sale", CORE, "SETTLE_MS_MAX"),
        ("Voids of one site for one person in a day", CORE, "VOIDS_PER_DAY_MAX"),
        ("Time for which a site's list has a sale", CORE, "SITE_SALES_KEPT_MS"),
        ("Text of a card", PROTO, "CARD_BYTES_MAX"),
        ("Units in one change of stock", PROTO, "STOCK_QUANTITY_MAX"),
        ("Changes of a site's stock that are kept for repeats", CORE, "STOCK_CHANGES_KEPT_MAX"),
        ("Notice of a site, or note of an adjustment", PROTO, "STOCK_TEXT_BYTES_MAX"),
    ]),
    ("Calls of terminals", &[
        ("Deadline of a call that sets none", ACCESS, "CALL_TIMEOUT_DEFAULT"),
        ("Longest deadline", ACCESS, "CALL_TIMEOUT_MAX"),
        ("Message", ACCESS, "TERMINAL_MESSAGE_BYTES_MAX"),
        ("Headers of a call", ACCESS, "HEADER_BYTES_MAX"),
        ("Time to sign the challenge of a login", ACCESS, "CHALLENGE_LIFETIME"),
        ("Session", GATEWAY, "SESSION_LIFETIME_MAX"),
        ("Session at a site with a limit of terminals", API, "COUNTED_SESSION_LIFETIME"),
        ("Open calls of a connection", GATEWAY, "STREAMS_PER_CONNECTION_MAX"),
        ("Open calls of a device, at a busy gateway", ACCESS, "CALLS_PER_DEVICE_MAX"),
        ("Lists that a device reads at once", ACCESS, "LISTS_PER_DEVICE_MAX"),
        ("Pause between two messages of a stream", ACCESS, "STREAM_SILENCE_MAX"),
        ("Look-ups without a sale in a minute, by default", ACCESS, "LOOKUPS_PER_MINUTE_DEFAULT"),
        ("Calls of one portal in a second, by default", ACCESS, "REGISTRATIONS_PER_SECOND_DEFAULT"),
        ("Reads about holders in a second, for one app, by default", ACCESS, "HOLDER_READS_PER_SECOND_DEFAULT"),
    ]),
    ("Paper sales", &[
        ("Slip", API, "SLIP_BYTES_MAX"),
        ("Slips in one `HandInSlips`", API, "SLIPS_HANDED_IN_MAX"),
        ("Time by which a slip may be dated ahead", CORE, "SLIP_AHEAD_MS_MAX"),
        ("Paper sales of a device in a day, by default", ACCESS, "PAPER_SALES_PER_DAY_DEFAULT"),
        ("Journal of a Rust terminal", TERMINAL, "JOURNAL_BYTES_MAX"),
        ("Settled slips that such a journal keeps", TERMINAL, "SETTLED_KEPT"),
    ]),
    ("The public API", &[
        ("Sites in a page of `/v1/sites`", PUBLIC, "PUBLIC_PAGE_ROWS_MAX"),
        ("Radius of `near`, in metres", PUBLIC, "PUBLIC_RADIUS_M_MAX"),
        ("Address in a search", PUBLIC, "PUBLIC_ADDRESS_BYTES_MAX"),
        ("URL and headers of a request", HTTP, "PUBLIC_REQUEST_BYTES_MAX"),
        ("Clients of `/v1/deltas` at one gateway", PUBLIC, "DELTA_SUBSCRIBERS_MAX"),
        ("Public connections of a gateway, by default", PUBLIC, "PUBLIC_CONNECTIONS_DEFAULT"),
    ]),
    ("Sites and imported tables", &[
        ("Devices of a site", CORE, "SITE_DEVICES_MAX"),
        ("Days on which an enrolment code is valid", PROTO, "CODE_DAYS_MAX"),
        ("Open enrolment codes of a site", PROTO, "ENROLLED_WITH_CODE_MAX"),
        ("Products of a site, in all programs", CORE, "SITE_PRODUCTS_MAX"),
        ("Name of a site", API, "SITE_NAME_BYTES_MAX"),
        ("Address of a site", PROTO, "SITE_TEXT_BYTES_MAX"),
        ("Name of a region", PROTO, "REGION_BYTES_MAX"),
        ("Language files of a gateway", HTTP, "LANGUAGE_FILES_MAX"),
        ("Text in a language file", HTTP, "LANGUAGE_TEXT_BYTES_MAX"),
        ("File of sites", TABLES, "FILE_BYTES_MAX"),
        ("File of a register", TABLES, "REGISTER_BYTES_MAX"),
        ("Paper list, or file of landmarks", TABLES, "LIST_BYTES_MAX"),
        ("Lines of a paper list", TABLES, "PAPER_LINES_MAX"),
        ("Table from a pipe", TABLES, "PIPE_BYTES_MAX"),
        ("Workbook, unpacked", TABLES, "UNPACKED_BYTES_MAX"),
        ("Row of a table", TABLES, "ROW_BYTES_MAX"),
        ("Line breaks within a row", TABLES, "ROW_LINE_BREAKS_MAX"),
        ("Rows that are searched for the header", TABLES, "HEADER_ROWS_MAX"),
    ]),
    ("Calls of operators", &[
        ("Longest deadline", ACCESS, "ADMIN_TIMEOUT_MAX"),
        ("Message", GATEWAY, "OPERATOR_MESSAGE_BYTES_MAX"),
        ("Open calls of one operator at a gateway", ACCESS, "CALLS_PER_OPERATOR_MAX"),
        ("Open calls of all staff at a gateway", ACCESS, "STAFF_CALLS_MAX"),
        ("Name of a person who signs in", LINK, "STAFF_NAME_BYTES_MAX"),
        ("Sessions of a console for staff", SIGN_IN, "SESSIONS_MAX"),
        ("Sessions of one person there", SIGN_IN, "SESSIONS_PER_PERSON_MAX"),
        ("Sites in one batch of an import", API, "IMPORT_BATCH_SITES_MAX"),
        ("Rows of a register in one request", PROTO, "REGISTER_ROWS_PER_REQUEST_MAX"),
        ("Cards in one request", ADMIN, "CARDS_PER_REQUEST_MAX"),
        ("Vouchers in one request", PROTO, "VOUCHERS_MAX"),
        ("Verifications that a gateway runs at once", GATEWAY, "VERIFICATIONS_AT_ONCE"),
    ]),
    ("The cluster", &[
        ("Cluster id", LINK, "CLUSTER_ID_BYTES_MAX"),
        ("Nodes", CORE, "NODES_MAX"),
        ("Shards at the founding", CORE, "SHARDS_MAX"),
        ("Replicas of a shard, at least", CORE, "REPLICAS"),
        ("Replicas for each node, on average", CORE, "REPLICAS_PER_NODE_MAX"),
        ("Operations in progress", CORE, "OPERATIONS_AT_ONCE"),
        ("Error of a node's clock at which it is not used", NODE, "CLOCK_WRONG_MS"),
        ("Duration of a write at which a disk counts as hung", NODE, "DISK_HANG_AFTER"),
        ("Open files of a node", NODE, "OPEN_FILES"),
        ("Connections of a gateway, by default", ACCESS, "CONNECTIONS_DEFAULT"),
        ("Connections of a gateway that are reserved for browser tills, beside `connections_max`", GATEWAY, "TILLS_CONNECTIONS_MAX"),
        ("Open logins from one network, at a busy gateway", ACCESS, "LOGINS_PER_NETWORK_MAX"),
        ("Keys of one kind that a gateway accepts", ACCESS, "KEYS_MAX"),
        ("Shortest time until a replaced pepper can be retired", PROTO, "PEPPER_KEPT_MS"),
        ("Header of the PROXY protocol", LINK, "PROXY_HEADER_BYTES_MAX"),
        ("Time to send that header", LINK, "PROXY_HEADER_TIMEOUT"),
        ("Peers that are logged for the same mistake in forwarding", LINK, "PROXY_WARNINGS_MAX"),
        ("Spans that wait to be exported", LINK, "SPANS_QUEUED_MAX"),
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
    let mut page = Page::new("Limits", "the limits.rs of each crate");
    page.text(
        "These are the limits that your files, calls or installation can meet. A value is a maximum unless its row says otherwise. It is\n\
         fixed in the build, unless it is the default of a [configuration key](configuration.md). For its reason, search the source\n\
         for its name: the `limits.rs` of each crate explains these limits and the internal ones.",
    );
    let mut scopes = BTreeMap::new();
    for (title, limits) in SECTIONS {
        page.heading(2, title);
        let rows = limits.iter().map(|&(what, path, name)| {
            let scope = scopes
                .entry(path)
                .or_insert_with(|| Scope::of_files([path, PROTO]));
            let value = Value::of_constant(name, scope);
            let value = value.unwrap_or_else(|| panic!("{path} has no limit {name}"));
            [what.to_owned(), value.to_string(), code(name)]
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
    page
}

#[test]
fn every_limit_is_explained_in_the_source() {
    let sources = ["deploy", "gateway", "node", "proto"]
        .into_iter()
        .flat_map(source::files_below);
    let mut explained = 0;
    for path in sources.filter(|path| path.ends_with("/limits.rs")) {
        for item in source::items(&source::read(&path)) {
            // Assertions have no name.
            if let Item::Const(limit) = item
                && limit.ident != "_"
            {
                assert!(
                    !source::doc(&limit.attrs).is_empty(),
                    "{path}: {} has no doc comment",
                    limit.ident
                );
                explained += 1;
            }
        }
    }
    assert!(explained > 500, "found only {explained} limits");
}
