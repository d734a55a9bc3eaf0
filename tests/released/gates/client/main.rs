//! The gate of the Rust libraries: programs that were written against a release must compile, and still sell.
//!
//! It is a test program of its own, so that the other gates run even if it does not compile. If it does not, an item of
//! `quorate-client` or `quorate-terminal` was removed or changed: restore that item, and leave the released programs as
//! they are. See `docs/internals/compatibility.md`.

// The programs never change, whatever later compilers and releases advise.
#[allow(warnings, clippy::all, reason = "frozen")]
mod release_b;
#[allow(warnings, clippy::all, reason = "frozen")]
mod release_c;
#[allow(warnings, clippy::all, reason = "frozen")]
mod release_d;
#[allow(warnings, clippy::all, reason = "frozen")]
mod release_e;
#[allow(warnings, clippy::all, reason = "frozen")]
mod release_f;

use quorate_harness::{
    citizens,
    cluster::{self, Cluster, ClusterOptions},
    scheme::give_card_keys,
    with_cluster,
};
use quorate_link::IntegrationRole;

#[test]
fn programs_for_the_releases_sell() {
    let options = ClusterOptions {
        shards: 1,
        limit: 2,
        ..ClusterOptions::new(env!("CARGO_BIN_EXE_quorate"))
    };
    with_cluster(options, async |cluster| {
        for (file, expected) in [
            ("ca/ca.pem", "ca.pem"),
            ("operator/operator.pem", "operator/cert.pem"),
            ("operator/operator.key", "operator/key.pem"),
        ] {
            std::fs::copy(cluster.path(file), cluster.path(expected))?;
        }
        release_b::run(release_b::Setup {
            directory: cluster.path(""),
            gateways: cluster.gateway_addresses(),
            public: cluster.public_address(1),
            program: cluster::PROGRAM.to_owned(),
            people: [1, 2, 3].map(citizens::number),
        })
        .await?;

        apply(cluster, "pump.yaml")?;
        release_c::run(&cluster.context()).await?;

        apply(cluster, "with-a-register.yaml")?;
        release_d::run(release_d::Setup {
            operator: cluster.context(),
            console: cluster.integration(IntegrationRole::Console)?,
            feed: cluster.integration(IntegrationRole::Feed)?,
            holders: cluster.integration(IntegrationRole::Holders)?,
        })
        .await?;

        release_e::run(release_e::Setup {
            operator: cluster.context(),
            console: cluster.integration(IntegrationRole::Console)?,
            feed: cluster.integration(IntegrationRole::Feed)?,
        })
        .await?;

        give_card_keys(cluster).await?;
        apply(cluster, "own-shop.yaml")?;
        release_f::run(release_f::Setup {
            operator: cluster.context(),
            portal: cluster.integration(IntegrationRole::Registration)?,
        })
        .await
    });
}

fn apply(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    let files = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/gates/files");
    let program = format!("{files}/{name}");
    let arguments = ["admin", "program", "apply", program.as_str(), "--now"];
    cluster.cli().run(0, &arguments).map(drop)
}
