//! Rules for source files. Each takes a file and returns its violations.

use crate::source::{Finding, SourceFile, is_below, named_paths, without_comments_and_literals};

/// A foreign crate and the only files that may use it.
struct ForeignCrate {
    name: &'static str,
    /// Path prefixes.
    places: &'static [&'static str],
}

/// The binary `quorate`, and the libraries that contain its commands.
const COMMANDS: &[&str] = &[
    "deploy/cli/archive/",
    "deploy/cli/src/",
    "deploy/cli/setup/",
    "deploy/cli/common/",
    "deploy/cli/trial/src/",
];

/// Each foreign crate is used in few modules, so that it can be replaced there.
const FOREIGN_CRATES: &[ForeignCrate] = &[
    ForeignCrate {
        name: "openraft",
        places: &["node/src/raft/"],
    },
    ForeignCrate {
        name: "rocksdb",
        places: &["node/src/storage/"],
    },
    ForeignCrate {
        name: "tonic",
        places: &[
            "proto/",
            "node/src/transport/",
            // What serves gRPC calls. Routing and the public API do without it.
            "gateway/server/access/src/admission",
            "gateway/server/api/src/answers",
            "gateway/server/access/src/auth",
            "gateway/server/access/src/errors.rs",
            "gateway/server/access/src/lockout.rs",
            "gateway/server/router/src/nodes/",
            "gateway/server/api/src/parse",
            "gateway/server/api/src/service",
            "gateway/server/admin/src/",
            "gateway/server/src/listeners/",
            "gateway/client/",
            "deploy/cli/trial/src/sandbox/front",
            "deploy/cli/src/traces.rs",
            "tests/",
        ],
    },
    ForeignCrate {
        name: "tonic_types",
        places: &[
            "proto/",
            "gateway/server/src/listeners/connect/",
            "gateway/server/src/listeners/server.rs",
        ],
    },
    ForeignCrate {
        name: "tonic_health",
        places: &["gateway/server/src/listeners/", "node/src/transport/"],
    },
    ForeignCrate {
        name: "tonic_web",
        places: &["gateway/server/src/listeners/"],
    },
    ForeignCrate {
        name: "tonic_reflection",
        places: &["gateway/server/src/listeners/"],
    },
    ForeignCrate {
        name: "rustls",
        places: &[
            "proto/link/",
            "deploy/cli/archive/src/place/connection.rs",
            "deploy/cli/console/src/https.rs",
            "deploy/cli/console/src/provider/connection.rs",
        ],
    },
    ForeignCrate {
        name: "tokio_rustls",
        places: &["proto/link/", "deploy/cli/console/src/https.rs"],
    },
    ForeignCrate {
        name: "rcgen",
        places: &["proto/link/"],
    },
    ForeignCrate {
        name: "x509_parser",
        places: &["proto/link/"],
    },
    ForeignCrate {
        name: "hpke",
        places: &["proto/link/"],
    },
    ForeignCrate {
        name: "ppp",
        places: &["proto/link/src/proxies/"],
    },
    ForeignCrate {
        name: "ipnet",
        places: &["proto/link/src/proxies/", "proto/link/src/shares"],
    },
    ForeignCrate {
        name: "opentelemetry",
        places: &["deploy/cli/src/traces.rs"],
    },
    ForeignCrate {
        name: "opentelemetry_sdk",
        places: &["deploy/cli/src/traces.rs"],
    },
    ForeignCrate {
        name: "opentelemetry_otlp",
        places: &["deploy/cli/src/traces.rs"],
    },
    ForeignCrate {
        name: "chacha20poly1305",
        places: &[
            "deploy/cli/backup-format/",
            "gateway/server/access/src/auth/national_id/card.rs",
        ],
    },
    ForeignCrate {
        name: "object_store",
        places: &["deploy/cli/archive/src/place/"],
    },
    ForeignCrate {
        name: "reqwest",
        places: &[
            "deploy/cli/archive/src/place/",
            "deploy/cli/console/src/provider/connection.rs",
        ],
    },
    ForeignCrate {
        name: "openidconnect",
        places: &["deploy/cli/console/"],
    },
    ForeignCrate {
        name: "crossterm",
        places: &["deploy/cli/common/"],
    },
    ForeignCrate {
        name: "hyper",
        places: &[
            "gateway/client/src/public",
            "gateway/server/access/src/admission/",
            "gateway/server/http/src/http1",
            "gateway/server/public/src/",
            "proto/link/src/client/tunnel",
            "proto/link/src/monitoring/",
        ],
    },
    ForeignCrate {
        name: "rstar",
        places: &["gateway/server/view/src/sites/"],
    },
    ForeignCrate {
        name: "askama",
        places: &[
            "gateway/server/public/src/page",
            "gateway/server/src/listeners/till/look.rs",
            "deploy/cli/setup/src/card_files/sheet.rs",
            "deploy/cli/setup/src/code_files.rs",
        ],
    },
    ForeignCrate {
        name: "utoipa",
        places: &[
            "gateway/server/public/src/",
            "gateway/server/view/src/sites/site.rs",
            "gateway/server/view/src/sites/stock.rs",
        ],
    },
    ForeignCrate {
        name: "pasetors",
        places: &["gateway/server/access/src/auth"],
    },
    ForeignCrate {
        name: "clap",
        places: COMMANDS,
    },
    ForeignCrate {
        name: "comfy_table",
        places: &["deploy/cli/common/"],
    },
    ForeignCrate {
        name: "indicatif",
        places: COMMANDS,
    },
    ForeignCrate {
        name: "toml",
        places: &[
            "deploy/cli/src/",
            "deploy/cli/setup/",
            "deploy/cli/common/",
            "deploy/cli/trial/src/",
            "gateway/client/src/context.rs",
            "tests/",
        ],
    },
    ForeignCrate {
        name: "csv",
        places: &["deploy/cli/", "gateway/server/public/src/v1/formats.rs"],
    },
    ForeignCrate {
        name: "calamine",
        places: &[
            "deploy/cli/tables/src/table/",
            "deploy/cli/common/src/ui/workbook.rs",
            "tests/",
        ],
    },
    ForeignCrate {
        name: "rust_xlsxwriter",
        places: &["deploy/cli/common/src/ui/workbook.rs"],
    },
    ForeignCrate {
        name: "cfb",
        places: &["deploy/cli/tables/src/table/"],
    },
    ForeignCrate {
        name: "encoding_rs",
        places: &["deploy/cli/tables/", "gateway/server/public/src/euc_kr.rs"],
    },
    ForeignCrate {
        name: "anyhow",
        places: &["tests/"],
    },
];

/// Items that give access to time, randomness, tasks or the environment without an `Env`.
const AMBIENT: &[&str] = &[
    "std::env",
    "std::thread::sleep",
    "std::time::Instant",
    "std::time::SystemTime",
    "tokio::spawn",
    "tokio::task::spawn",
    "tokio::task::spawn_local",
    "tokio::time",
    "rand",
];

/// Where they are allowed: the implementation of `Env`, the command line, tests and build scripts.
const AMBIENT_PLACES: &[&str] = &[
    "proto/link/src/env.rs",
    "proto/link/src/env/",
    "deploy/cli/archive/",
    "deploy/cli/src/",
    "deploy/cli/setup/",
    "deploy/cli/common/",
    "deploy/cli/trial/src/",
    "tests/",
    "proto/build.rs",
];

/// Every path prefix that a rule names.
pub(crate) fn places() -> impl Iterator<Item = &'static str> {
    let foreign = FOREIGN_CRATES.iter().flat_map(|it| it.places);
    foreign.chain(COMMANDS).chain(AMBIENT_PLACES).copied()
}

/// Finds foreign crates outside the modules that may use them.
pub(crate) fn foreign_crates(file: &SourceFile) -> Vec<Finding> {
    paths_outside(file, |path| {
        FOREIGN_CRATES
            .iter()
            .find(|foreign| is_below(path, foreign.name))
            .map(|foreign| foreign.places)
    })
}

/// Finds direct uses of clocks, randomness, spawning and the environment.
pub(crate) fn ambient(file: &SourceFile) -> Vec<Finding> {
    paths_outside(file, |path| {
        let names_it = AMBIENT.iter().any(|name| is_below(path, name));
        // The call after `use std::time::Instant`.
        let calls_it = path == "Instant::now" || path == "SystemTime::now";
        (names_it || calls_it).then_some(AMBIENT_PLACES)
    })
}

/// Finds paths in production code that may only be used elsewhere. `places` returns the allowed path prefixes of
/// files, or `None` if the path is allowed everywhere.
fn paths_outside(
    file: &SourceFile,
    places: impl Fn(&str) -> Option<&'static [&'static str]>,
) -> Vec<Finding> {
    if file.is_test() {
        return Vec::new();
    }
    named_paths(&file.production_code())
        .into_iter()
        .filter(|(_, path)| {
            places(path).is_some_and(|places| !places.iter().any(|at| file.path.starts_with(at)))
        })
        .map(|(line, path)| file.at(line, path))
        .collect()
}

/// Finds `select!` without `biased;`. It chooses among ready branches at random, which no seed controls.
pub(crate) fn unbiased(file: &SourceFile) -> Vec<Finding> {
    if file.is_test() {
        return Vec::new();
    }
    let code = file.production_code();
    let lines: Vec<&str> = code.lines().collect();
    let selects = lines.iter().enumerate();
    selects
        .filter(|(_, line)| line.contains("select!"))
        .filter(|(index, line)| {
            let same_line = line.split("select!").nth(1).unwrap_or_default();
            let next = lines.get(index + 1).copied().unwrap_or_default();
            !format!("{same_line}{next}").contains("biased;")
        })
        .map(|(index, _)| file.at(index + 1, "select! without `biased;`"))
        .collect()
}

/// Finds output to the terminal outside the command line and tests.
pub(crate) fn printing(file: &SourceFile) -> Vec<Finding> {
    let may_print = COMMANDS
        .iter()
        .chain(&["tests/"])
        .any(|at| file.path.starts_with(at));
    if may_print || file.path.ends_with("build.rs") || file.is_test() {
        return Vec::new();
    }
    lines_with(
        &file.production_code(),
        &["println!", "eprintln!", "print!", "eprint!"],
        file,
    )
}

/// Finds files that do not start with `//!`. A `tests.rs` needs none: it belongs to the module that it tests.
pub(crate) fn module_docs(file: &SourceFile) -> Vec<Finding> {
    let mut lines = file.text.lines().filter(|line| !line.trim().is_empty());
    let first = lines.next().unwrap_or_default();
    if first.starts_with("//!") || file.path.ends_with("/tests.rs") {
        return Vec::new();
    }
    vec![file.at(1, first)]
}

/// Finds marks of unfinished code.
pub(crate) fn unfinished(file: &SourceFile) -> Vec<Finding> {
    let words = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("XX", "X:"),
        concat!("HA", "CK:"),
        concat!("todo", "!("),
        concat!("unimplemented", "!("),
    ];
    lines_with(&file.text, &words, file)
}

/// Finds ignored tests.
pub(crate) fn ignored_tests(file: &SourceFile) -> Vec<Finding> {
    lines_with(
        &without_comments_and_literals(&file.text),
        &["#[ignore"],
        file,
    )
}

/// Finds terms that have an agreed replacement, em dashes, and paths that exist on one machine only.
pub(crate) fn vocabulary(file: &SourceFile) -> Vec<Finding> {
    let mut found = lines_with(
        &file.text,
        &[
            concat!("/ro", "ot/"),
            concat!("/ho", "me/"),
            concat!("/wo", "rk/"),
            "\u{2014}",
        ],
        file,
    );
    let code = without_comments_and_literals(&file.text).to_lowercase();
    found.extend(lines_with(
        &code,
        &[
            "programme",
            "master",
            "slave",
            "whitelist",
            "blacklist",
            "coupon",
        ],
        file,
    ));
    found
}

fn lines_with(text: &str, words: &[&str], file: &SourceFile) -> Vec<Finding> {
    text.lines()
        .enumerate()
        .filter_map(|(index, line)| {
            let word = words.iter().find(|word| line.contains(**word))?;
            Some(file.at(index + 1, *word))
        })
        .collect()
}

#[test]
fn every_rule_finds_its_violations_and_nothing_else() {
    type Rule = fn(&SourceFile) -> Vec<Finding>;
    let cases: [(Rule, &str, &str); 12] = [
        (foreign_crates, "node/src/shard/a.rs", "use openraft::Raft;"),
        (
            foreign_crates,
            "gateway/server/router/src/dispatch.rs",
            "fn f(s: tonic::Status) {}",
        ),
        (ambient, "node/src/a.rs", "use std::{sync::Arc, env};"),
        (
            ambient,
            "gateway/server/src/a.rs",
            "async fn f() { tokio::time::sleep(d).await }",
        ),
        (ambient, "node/core/src/a.rs", "let t = Instant::now();"),
        (
            unbiased,
            "node/src/a.rs",
            "async fn f() {\n    tokio::select! {\n        () = a => {}\n    }\n}",
        ),
        (printing, "node/src/a.rs", "fn f() { println!(); }"),
        (module_docs, "node/src/a.rs", "use std::fmt;\n//! Late."),
        (unfinished, "node/src/a.rs", concat!("// TO", "DO: later")),
        (ignored_tests, "tests/a.rs", "#[ignore]\nfn t() {}"),
        (vocabulary, "node/src/a.rs", "struct MasterShard;"),
        (
            vocabulary,
            "node/src/a.rs",
            concat!("// see /ho", "me/me/notes"),
        ),
    ];
    for (rule, path, text) in cases {
        let file = |text: &str| SourceFile {
            path: path.to_owned(),
            text: text.to_owned(),
        };
        assert_eq!(rule(&file(text)).len(), 1, "{path}: {text}");
        assert!(
            rule(&file("//! Purpose.\nfn nothing() {}\n")).is_empty(),
            "{path}: no violation"
        );
    }
    let allowed = SourceFile {
        path: "node/src/raft/a.rs".to_owned(),
        text: "use openraft::Raft;".to_owned(),
    };
    assert!(foreign_crates(&allowed).is_empty());
}
