//! The number of worker threads of nodes and gateways.

use anyhow::ensure;
use quorate_harness::{cluster::ClusterOptions, with_cluster};

use crate::PROGRAM;

#[test]
fn each_setting_for_threads_overrides_the_one_before() {
    let options = ClusterOptions {
        shards: 1,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        // A variable stays set for the following starts.
        for (variable, flags, expected) in [
            (
                Some(("TOKIO_WORKER_THREADS", "0")),
                &[][..],
                "TOKIO_WORKER_THREADS is ignored",
            ),
            (Some(("TOKIO_WORKER_THREADS", "5")), &[], "threads=5"),
            (Some(("QUORATE_THREADS", "3")), &[], "threads=3"),
            (None, &["--threads", "7"], "threads=7"),
        ] {
            for server in [&mut cluster.nodes[0], &mut cluster.gateways[0]] {
                server.kill();
                server.clear_log()?;
                if let Some((name, value)) = variable {
                    server.environment(name, value);
                }
                server.start(flags)?;
            }
            cluster.await_whole().await?;
            for server in [&cluster.nodes[0], &cluster.gateways[0]] {
                let log = server.log();
                ensure!(log.contains(expected), "no {expected:?} in:\n{log}");
            }
        }
        Ok(())
    });
}
