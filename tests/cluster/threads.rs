//! The number of worker threads of nodes and gateways.

use std::process::Command;

use anyhow::ensure;
use quorate_harness::with_cluster;

use crate::{PROGRAM, setup::with_shards};

#[test]
fn each_setting_for_threads_overrides_the_one_before() {
    with_cluster(with_shards(1), async |cluster| {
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

#[test]
fn a_variable_with_an_invalid_value_is_named() {
    for (name, value, flags, is_named) in [
        ("QUORATE_THREADS", "", &[][..], true),
        ("QUORATE_THREADS", "0", &[], true),
        ("QUORATE_LOG_FORMAT", "xml", &[], true),
        ("QUORATE_THREADS", "2", &["--threads", "two"], false),
        ("QUORATE_LOG", "two", &["--threads", "two"], false),
    ] {
        let mut node = Command::new(PROGRAM);
        node.args(["node", "--config", "node.toml"]).args(flags);
        let output = node.env(name, value).output().expect("the program starts");
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{error}");
        assert_eq!(error.contains(name), is_named, "{error}");
    }
}
