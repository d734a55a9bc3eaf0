//! What an operator is told whose certificate ends soon, or is not accepted, and what a server's probe says after the end of its own.

use std::{fs, process::Command};

use anyhow::{Context as _, Result, ensure};
use jiff::{Timestamp, ToSpan as _, tz::TimeZone};
use quorate_client::Context;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    http::get,
    with_cluster,
};
use quorate_link::{
    Role,
    certs::{CertificateAuthority, Validity},
};
use quorate_proto::ids::NodeId;

use crate::{
    PROGRAM,
    checks::{Text as _, soon},
};

/// From and until so many days from today.
fn days(cluster: &Cluster, from: i64, until: i64) -> Result<Validity> {
    let now = Timestamp::from_millisecond(cluster.env.unix_ms())?;
    let day = |days: i64| {
        let day = now.to_zoned_datetime(TimeZone::UTC).date() + days.days();
        (day.year().into(), day.month() as u8, day.day() as u8)
    };
    Ok((day(from), day(until)))
}

/// The exit code and the standard error of a command.
fn run(cluster: &Cluster, line: &str) -> Result<(Option<i32>, String)> {
    let mut command = Command::new(PROGRAM);
    command.arg("--context").arg(cluster.context());
    let ended = command.args(line.split(' ')).output()?;
    Ok((ended.status.code(), String::from_utf8(ended.stderr)?))
}

#[test]
fn an_operator_is_warned_in_time_and_then_told_the_cause() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let context = Context::read(cluster.context())?;
        let files = context.value.operator.as_ref().context("no operator")?;
        let (mut id, mut pem, mut key) = Default::default();
        cluster.change_authorities(|all| {
            (id, pem, key) = (
                all[0].cluster_id().to_owned(),
                all[0].cert_pem().to_owned(),
                all[0].key_pem(),
            );
        })?;
        let own = CertificateAuthority::from_pem(&id, &pem, &key)?;
        let renamed = CertificateAuthority::from_pem("other", &pem, &key)?;
        let foreign = CertificateAuthority::new_valid("other", days(cluster, -9, 20)?)?;

        let (renew, issue) = ("`quorate pki renew`", "pki issue operator");
        for (authority, from, until, code, expected) in [
            (&own, -9, 32, 0, &[][..]),
            (&own, -9, 5, 0, &["certificate expires on", renew]),
            (
                &own,
                -9,
                -1,
                5,
                &["certificate expired on", "refuses", renew],
            ),
            (&own, 2, 99, 5, &["is not valid before", "refuses"]),
            (&renamed, -9, 99, 2, &["belongs to another cluster", issue]),
            (&foreign, -9, 99, 5, &["its authority is not in", issue]),
        ] {
            let issued =
                authority.issue_valid(&Role::operator("desk"), &[], days(cluster, from, until)?)?;
            fs::write(context.resolve(&files.cert), &issued.cert_pem)?;
            fs::write(context.resolve(&files.key), &*issued.key_pem)?;
            let timeout = if code == 5 { "3s" } else { "30s" };
            // A read, and a change.
            for command in ["admin program list", "admin sites resume harness-1"] {
                let (ended, said) = run(cluster, &format!("{command} --timeout {timeout}"))?;
                ensure!(ended == Some(code), "{command}: {ended:?}: {said}");
                ensure!(expected.iter().all(|it| said.contains(it)), "{said}");
                ensure!(said.is_empty() == expected.is_empty(), "{said}");
                ensure!(said.matches("your operator's").count() <= 1, "{said}");
                ensure!(!said.contains("is the cluster running"), "{said}");
            }
        }

        // A terminal whose only authority ends soon, and is not that of this cluster.
        fs::write(context.resolve(&context.value.ca), foreign.cert_pem())?;
        let (ended, said) = run(cluster, "stock show --timeout 3s")?;
        ensure!(ended == Some(5), "{ended:?}: {said}");
        said.says("authority expires on")?;
        said.says("context of another cluster")?;
        Ok(())
    });
}

#[test]
fn a_server_is_not_ready_after_its_certificate_has_expired() {
    let options = ClusterOptions {
        serves_metrics: true,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let (past, mut issued) = (days(cluster, -9, -1)?, Vec::new());
        cluster.change_authorities(|all| {
            let roles = [Role::Node(NodeId(1)), Role::Gateway("a".to_owned())];
            issued.extend(roles.iter().map(|it| all[0].issue_valid(it, &[], past)));
        })?;
        for (issued, name) in issued.into_iter().zip(["node-1/node", "gateway-1/gateway"]) {
            let issued = issued?;
            fs::write(cluster.path(&format!("{name}.pem")), &issued.cert_pem)?;
            fs::write(cluster.path(&format!("{name}.key")), &*issued.key_pem)?;
        }
        // A running process would refuse these files.
        for process in [&mut cluster.nodes[0], &mut cluster.gateways[0]] {
            process.kill();
            process.start(&[])?;
        }

        let nodes = cluster.node_metrics_addresses();
        let gateways = cluster.gateway_metrics_addresses();
        for address in [&nodes[0], &gateways[0]] {
            soon(|| get(address, "/live")).await?;
            let (status, why) = get(address, "/ready")?;
            ensure!(status == 503 && why.contains("expired on"), "{why}");
        }
        Ok(())
    });
}
