//! Rules for manifests and project files: allowed dependencies, required files.

use crate::source::{Finding, SourceFile};

/// A crate of this repository and its allowed dependencies.
struct Layer {
    name: &'static str,
    /// The crates of this repository that it may use.
    may_use: &'static [&'static str],
    /// Foreign crates that it must not use.
    never: &'static [&'static str],
}

/// `proto ← core ← node`, `proto ← link ← {node, gateway, client}`; the program `quorate` may use all of them.
const LAYERS: &[Layer] = &[
    Layer {
        name: "quorate-proto",
        may_use: &[],
        never: &["tokio", "openraft", "rocksdb", "rand"],
    },
    Layer {
        name: "quorate-core",
        may_use: &["quorate-proto"],
        never: &[
            "tokio",
            "tonic",
            "openraft",
            "rocksdb",
            "rand",
            "futures-util",
        ],
    },
    Layer {
        name: "quorate-link",
        may_use: &["quorate-proto"],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-node",
        may_use: &["quorate-proto", "quorate-link", "quorate-core"],
        never: &["clap", "rand"],
    },
    Layer {
        name: "quorate-places",
        may_use: &["quorate-proto"],
        never: &["openraft", "rocksdb", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-gateway-http",
        may_use: &["quorate-proto", "quorate-link"],
        never: &["openraft", "rocksdb", "clap", "rand", "tonic"],
    },
    Layer {
        name: "quorate-gateway-view",
        may_use: &["quorate-proto", "quorate-link", "quorate-places"],
        never: &["openraft", "rocksdb", "clap", "rand", "tonic"],
    },
    Layer {
        name: "quorate-gateway-router",
        may_use: &["quorate-proto", "quorate-link", "quorate-gateway-view"],
        never: &["openraft", "rocksdb", "clap", "rand"],
    },
    Layer {
        name: "quorate-gateway-access",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-gateway-view",
            "quorate-gateway-router",
        ],
        never: &["openraft", "rocksdb", "clap", "rand"],
    },
    // Without `admin`, no sale can depend on the operators' API.
    Layer {
        name: "quorate-gateway-api",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-gateway-view",
            "quorate-gateway-router",
            "quorate-gateway-access",
        ],
        never: &["openraft", "rocksdb", "clap", "rand"],
    },
    Layer {
        name: "quorate-gateway-admin",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-gateway-view",
            "quorate-gateway-router",
            "quorate-gateway-access",
            "quorate-gateway-api",
        ],
        never: &["openraft", "rocksdb", "clap", "rand"],
    },
    // Without the router, no public request can reach a shard.
    Layer {
        name: "quorate-gateway-public",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-places",
            "quorate-gateway-view",
            "quorate-gateway-http",
        ],
        never: &["openraft", "rocksdb", "clap", "rand", "tonic"],
    },
    Layer {
        name: "quorate-gateway",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-places",
            "quorate-gateway-http",
            "quorate-gateway-view",
            "quorate-gateway-router",
            "quorate-gateway-access",
            "quorate-gateway-api",
            "quorate-gateway-admin",
            "quorate-gateway-public",
        ],
        never: &["openraft", "rocksdb", "clap", "rand"],
    },
    Layer {
        name: "quorate-client",
        may_use: &["quorate-proto", "quorate-link"],
        never: &["openraft", "rocksdb", "clap"],
    },
    Layer {
        name: "quorate-terminal",
        may_use: &["quorate-proto", "quorate-link", "quorate-client"],
        never: &["openraft", "rocksdb", "clap", "tonic"],
    },
    Layer {
        name: "quorate-tables",
        may_use: &["quorate-proto", "quorate-client", "quorate-places"],
        never: &["openraft", "rocksdb", "clap", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-backup-format",
        may_use: &["quorate-proto", "quorate-core"],
        never: &["openraft", "rocksdb", "clap", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-common",
        may_use: &[
            "quorate-client",
            "quorate-tables",
            "quorate-link",
            "quorate-proto",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-policy",
        may_use: &[
            "quorate-client",
            "quorate-core",
            "quorate-proto",
            "quorate-common",
        ],
        never: &["openraft", "rocksdb", "clap"],
    },
    Layer {
        name: "quorate-archive",
        may_use: &[
            "quorate-backup-format",
            "quorate-client",
            "quorate-core",
            "quorate-link",
            "quorate-proto",
            "quorate-common",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-console",
        may_use: &["quorate-gateway-http", "quorate-link"],
        never: &["openraft", "rocksdb", "clap"],
    },
    Layer {
        name: "quorate-setup",
        may_use: &[
            "quorate-console",
            "quorate-archive",
            "quorate-backup-format",
            "quorate-client",
            "quorate-core",
            "quorate-tables",
            "quorate-gateway",
            "quorate-link",
            "quorate-node",
            "quorate-policy",
            "quorate-proto",
            "quorate-common",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-workload",
        // Only its tests read program files.
        may_use: &["quorate-proto", "quorate-client", "quorate-policy"],
        never: &["openraft", "rocksdb", "clap", "tonic", "rand"],
    },
    Layer {
        name: "quorate-trial",
        may_use: &[
            "quorate-driver",
            "quorate-archive",
            "quorate-client",
            "quorate-core",
            "quorate-tables",
            "quorate-gateway",
            "quorate-link",
            "quorate-node",
            "quorate-policy",
            "quorate-proto",
            "quorate-setup",
            "quorate-common",
            "quorate-terminal",
            "quorate-workload",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-check",
        may_use: &["quorate-proto", "quorate-workload"],
        never: &["openraft", "rocksdb", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-years",
        may_use: &["quorate-proto", "quorate-core"],
        never: &["openraft", "rocksdb", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-battery",
        may_use: &[],
        never: &["openraft", "rocksdb", "tonic", "tokio"],
    },
    Layer {
        name: "quorate-fuzz",
        may_use: &[
            "quorate-battery",
            "quorate-proto",
            "quorate-link",
            "quorate-core",
            "quorate-node",
            "quorate-gateway",
            "quorate-client",
            "quorate-terminal",
            "quorate-tables",
            "quorate-backup-format",
            "quorate-check",
        ],
        never: &["openraft", "rocksdb", "tonic"],
    },
    Layer {
        name: "quorate-libfuzzer",
        may_use: &["quorate-fuzz"],
        never: &["openraft", "rocksdb", "tonic"],
    },
    Layer {
        name: "quorate-driver",
        may_use: &[],
        never: &["openraft", "rocksdb", "tonic"],
    },
    Layer {
        name: "quorate-meter",
        may_use: &["quorate-driver"],
        never: &["openraft", "rocksdb", "tonic"],
    },
    Layer {
        name: "quorate-peers",
        may_use: &["quorate-driver", "quorate-meter"],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-harness",
        may_use: &[
            "quorate-driver",
            "quorate-meter",
            "quorate-setup",
            "quorate-proto",
            "quorate-link",
            "quorate-client",
            "quorate-check",
            "quorate-policy",
            "quorate-workload",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-sim",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-core",
            "quorate-node",
            "quorate-gateway",
            "quorate-check",
            "quorate-workload",
        ],
        never: &["openraft", "rocksdb", "rand"],
    },
    Layer {
        name: "quorate-chaos",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-client",
            "quorate-harness",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-released",
        may_use: &[
            "quorate-core",
            "quorate-proto",
            "quorate-link",
            "quorate-client",
            "quorate-check",
            "quorate-harness",
            "quorate-chaos",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-morning",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-core",
            "quorate-node",
            "quorate-client",
            "quorate-policy",
            "quorate-workload",
            "quorate-harness",
            "quorate-chaos",
            "quorate-driver",
            "quorate-meter",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-scenarios",
        may_use: &[
            "quorate-proto",
            "quorate-link",
            "quorate-client",
            "quorate-terminal",
            "quorate-policy",
            "quorate-workload",
            "quorate-harness",
            "quorate-chaos",
        ],
        never: &["openraft", "rocksdb"],
    },
    Layer {
        name: "quorate-allocator",
        may_use: &[],
        never: &[],
    },
    Layer {
        name: "quorate-commit",
        may_use: &[],
        never: &[],
    },
    Layer {
        name: "quorate",
        may_use: &[
            "quorate-allocator",
            "quorate-commit",
            "quorate-proto",
            "quorate-link",
            "quorate-core",
            "quorate-node",
            "quorate-gateway",
            "quorate-client",
            "quorate-terminal",
            "quorate-tables",
            "quorate-backup-format",
            "quorate-check",
            "quorate-common",
            "quorate-policy",
            "quorate-archive",
            "quorate-console",
            "quorate-setup",
            "quorate-trial",
            "quorate-workload",
        ],
        never: &[],
    },
];

/// Finds dependencies that the crate's layer does not allow. Any crate's tests may also use the test harness, the
/// fault injection, the measurements and the decoder tests.
pub(crate) fn dependencies(manifest: &SourceFile) -> Vec<Finding> {
    let table: toml::Table = manifest.text.parse().expect("manifests are valid TOML");
    let Some(name) = table
        .get("package")
        .and_then(|package| package.get("name")?.as_str())
    else {
        return vec![manifest.at(1, "no `[package]`")];
    };
    let Some(layer) = LAYERS.iter().find(|layer| layer.name == name) else {
        return vec![manifest.at(
            1,
            format!("crate {name} is not listed in tests/repo/tidy/layers.rs"),
        )];
    };
    let mut found = Vec::new();
    for section in ["dependencies", "build-dependencies", "dev-dependencies"] {
        let names = table.get(section).and_then(|section| section.as_table());
        for dependency in names.into_iter().flat_map(|section| section.keys()) {
            let ours = dependency.starts_with("quorate");
            let test_crates = [
                "quorate-harness",
                "quorate-chaos",
                "quorate-released",
                "quorate-driver",
                "quorate-meter",
                "quorate-scenarios",
                "quorate-battery",
            ];
            let for_tests =
                section == "dev-dependencies" && test_crates.contains(&dependency.as_str());
            let allowed = for_tests || layer.may_use.contains(&dependency.as_str());
            if (ours && !allowed) || layer.never.contains(&dependency.as_str()) {
                found.push(manifest.at(1, format!("{name} must not depend on {dependency}")));
            }
        }
    }
    let inherits = table
        .get("lints")
        .and_then(|lints| lints.get("workspace")?.as_bool());
    if inherits != Some(true) {
        found.push(manifest.at(1, "no `[lints] workspace = true`"));
    }
    found
}

/// Finds required project files and sections that are missing.
pub(crate) fn project_files(read: impl Fn(&str) -> Option<String>) -> Vec<Finding> {
    let required = [
        ("LICENSE", "Apache License"),
        ("CHANGELOG.md", "### Upgrading"),
        ("README.md", "make demo"),
        ("README.md", "make test"),
        ("docs/internals/architecture.md", "## Invariants"),
        ("Makefile", "test:"),
        (".ci/run", "make"),
    ];
    required
        .into_iter()
        .filter(|(path, text)| !read(path).is_some_and(|content| content.contains(text)))
        .map(|(path, text)| Finding {
            place: path.to_owned(),
            what: format!("has no `{text}`"),
        })
        .collect()
}

#[test]
fn forbidden_dependencies_and_missing_files_are_found() {
    let manifest = |name: &str, dependency: &str| SourceFile {
        path: "x/Cargo.toml".to_owned(),
        text: format!(
            "[package]\nname = \"{name}\"\n[dependencies]\n{dependency}.workspace = true\n[lints]\nworkspace = true\n"
        ),
    };
    assert!(dependencies(&manifest("quorate-gateway", "quorate-proto")).is_empty());
    for (name, dependency) in [
        ("quorate-gateway", "quorate-node"),
        ("quorate-gateway", "rocksdb"),
        ("quorate-gateway-public", "quorate-gateway-router"),
        ("quorate-gateway-api", "quorate-gateway-admin"),
        ("quorate-core", "tokio"),
        ("quorate-proto", "quorate-core"),
        ("quorate-newcomer", "bytes"),
    ] {
        assert_eq!(
            dependencies(&manifest(name, dependency)).len(),
            1,
            "{name} depends on {dependency}"
        );
    }
    assert_eq!(project_files(|_| None).len(), 7);
}
