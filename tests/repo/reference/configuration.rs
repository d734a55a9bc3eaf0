//! `configuration.md`: the keys of the TOML files.

use super::{
    keys,
    markdown::{Page, code, link},
};

/// A kind of configuration file.
struct File {
    /// Without `.toml`; also its module in `deploy/cli/setup/src/config`.
    name: &'static str,
    /// The struct into which it is read.
    root: &'static str,
    /// Files with constants that its comments name.
    constants: &'static [&'static str],
    purpose: &'static str,
}

const FILES: [File; 7] = [
    File {
        name: "inventory",
        root: "InventoryFile",
        constants: &[],
        purpose: "The machines of a new cluster: `quorate init inventory.toml` writes all other files from it.",
    },
    File {
        name: "cluster",
        root: "ClusterFile",
        constants: &["node/core/src/limits.rs", "proto/link/src/set_clock.rs"],
        purpose: "The cluster as a whole. Every node has the same copy: nodes compare its fingerprint when they join.",
    },
    File {
        name: "node",
        root: "NodeFile",
        constants: &["node/src/limits.rs"],
        purpose: "One node: `quorate node --config node.toml`.",
    },
    File {
        name: "gateway",
        root: "GatewayFile",
        constants: &[
            "gateway/server/src/limits.rs",
            "gateway/server/access/src/limits.rs",
            "gateway/server/public/src/limits.rs",
        ],
        purpose: "One gateway: `quorate gateway --config gateway.toml`.",
    },
    File {
        name: "archiver",
        root: "ArchiverFile",
        constants: &[],
        purpose: "The archiver: `quorate archiver --config archiver.toml`.",
    },
    File {
        name: "console",
        root: "ConsoleFile",
        constants: &[],
        purpose: "The console for staff who sign in: `quorate console --config console.toml`.",
    },
    File {
        name: "context",
        root: "ContextFile",
        constants: &[
            "gateway/client/src/national_id.rs",
            "proto/link/src/set_clock.rs",
        ],
        purpose: "The cluster that commands call, and as whom: `quorate --context context.toml`, or `QUORATE_CONTEXT`.",
    },
];

pub(super) fn page() -> Page {
    let mut page = Page::new("Configuration", "deploy/cli/setup/src/config");
    page.text(
        "Configuration files are TOML. An unknown key is an error. A relative path is relative to the file that contains\n\
         it. Programs are YAML: see [the program file](program-file.md).",
    );
    let title = |file: &File| code(format_args!("{}.toml", file.name));
    let contents = FILES
        .iter()
        .map(|file| [link(&title(file)), file.purpose.to_owned()]);
    page.table(["file", "configures"], contents);
    for file in &FILES {
        page.heading(2, title(file));
        let sample = format!("deploy/config/{}.toml", file.name);
        page.text(format_args!("Sample: [`{sample}`](../../{sample})."));
        let scope = keys::scope("deploy/cli/setup/src/config", file.name, file.constants);
        keys::describe(&mut page, &scope, file.root, section);
    }
    page
}

/// The header of a section, as TOML writes it.
fn section(path: &str, is_list: bool) -> String {
    if is_list {
        format!("[[{path}]]")
    } else {
        format!("[{path}]")
    }
}
