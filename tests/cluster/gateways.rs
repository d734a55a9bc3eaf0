//! Several gateways: one is killed, a thousand sales compete for the last unit, one request is sent fifty times at once,
//! and a site may have one terminal only.

use std::{collections::BTreeSet, fs, sync::Arc, time::Duration};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use quorate_client::{
    AdminClient, DeviceKey, SessionError, Terminal, TerminalIdentity, new_request_id,
};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions, SITES},
    history::{Call, Reply, Verdict},
    judge::judge,
    recorder::Recorder,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};

use quorate_proto::{
    admin::{
        GatewayState, GatewayStatus, GetActivityRequest, GetStatusResponse, Problem, ProblemKind,
        Selling,
    },
    ids::DeviceId,
    status::ErrorReason,
};

use crate::PROGRAM;

const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const CITIZEN: u64 = 4_711;

fn two_gateways() -> ClusterOptions {
    ClusterOptions::new(PROGRAM).gateways(2)
}

#[test]
fn a_gateway_is_killed_under_load() {
    with_cluster(two_gateways(), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::new(5))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.gateways[0].kill();
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.gateways[0].start(&[])?;
        cluster.gateways[1].kill();
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.gateways[1].start(&[])?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let report = judge(cluster, &workload.finish().await?, true).await?;
        println!("{report}");
        Ok(())
    });
}

/// Makes all calls concurrently, from so many terminals that are spread over the gateways. A call that a gateway rejects
/// because there are too many is repeated.
async fn at_once(
    cluster: &Cluster,
    recorder: &Arc<Recorder>,
    terminals: usize,
    calls: impl Iterator<Item = Call>,
) -> anyhow::Result<Vec<Reply>> {
    let terminals = (0..terminals)
        .map(|number| cluster.terminal(number))
        .collect::<anyhow::Result<Vec<_>>>()?;
    // Logged in before, so that the calls are concurrent.
    for terminal in &terminals {
        terminal.log_in(SALES_TIME_MAX).await?;
    }
    let calls = calls.enumerate().map(|(number, call)| {
        let terminal = &terminals[number % terminals.len()];
        let client = u32::try_from(number).expect("few calls");
        async move {
            loop {
                match recorder.call(client, terminal, CITIZEN, call).await {
                    Reply::NotDone { .. } => cluster.env.sleep(RETRY_PAUSE).await,
                    reply => return reply,
                }
            }
        }
    });
    Ok(join_all(calls).await)
}

fn verdicts(replies: &[Reply]) -> Vec<&Verdict> {
    let mut verdicts = Vec::new();
    for reply in replies {
        match reply {
            Reply::Verdict(verdict) => verdicts.push(verdict),
            other => panic!("not answered: {other:?}"),
        }
    }
    verdicts
}

#[test]
fn a_thousand_sales_of_the_last_unit_give_one_grant() {
    with_cluster(two_gateways(), async |cluster| {
        let recorder = Arc::new(Recorder::new(cluster, Duration::from_secs(30)));
        let env = cluster.env.clone();
        let sell = |quantity| Call::Sell {
            request: new_request_id(&env),
            quantity,
        };
        let limit = cluster.limit();
        at_once(cluster, &recorder, 1, [sell(limit - 1)].into_iter()).await?;
        let replies = at_once(cluster, &recorder, 20, (0..1000).map(|_| sell(1))).await?;
        let granted = verdicts(&replies)
            .into_iter()
            .filter(|verdict| verdict.granted());
        assert_eq!(granted.count(), 1, "grants of the last unit");
        at_once(cluster, &recorder, 1, [Call::List].into_iter()).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        assert_eq!((report.grants, report.units_granted), (2, u64::from(limit)));
        Ok(())
    });
}

#[test]
fn one_request_sent_fifty_times_at_once_is_recorded_once() {
    with_cluster(two_gateways(), async |cluster| {
        let recorder = Arc::new(Recorder::new(cluster, Duration::from_secs(30)));
        let sale = Call::Sell {
            request: new_request_id(&cluster.env),
            quantity: 2,
        };
        // Two terminals at one site, each at its own gateway.
        let replies = at_once(cluster, &recorder, 2, (0..50).map(|_| sale)).await?;
        let answers = verdicts(&replies);
        assert_eq!(
            answers.iter().filter(|answer| !answer.repeated).count(),
            1,
            "new decisions"
        );
        let distinct: BTreeSet<_> = answers
            .iter()
            .map(|answer| {
                let purchases = answer
                    .purchases
                    .iter()
                    .map(|sale| (sale.request, sale.quantity));
                let purchases: Vec<_> = purchases.collect();
                let (remaining, at) = (answer.remaining, answer.decided_ms);
                (answer.denied, remaining, answer.limit, at, purchases)
            })
            .collect();
        assert_eq!(distinct.len(), 1, "different answers: {distinct:?}");
        at_once(cluster, &recorder, 1, [Call::List].into_iter()).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        assert_eq!((report.grants, report.units_granted), (1, 2));
        Ok(())
    });
}

/// Whether this terminal may log in at a gateway, counted from 0.
async fn may_log_in(
    cluster: &Cluster,
    identity: &TerminalIdentity,
    gateway: usize,
) -> anyhow::Result<bool> {
    let terminal = Terminal::new(cluster.connection(gateway)?, identity.clone());
    match terminal.log_in(SALES_TIME_MAX).await {
        Ok(()) => Ok(true),
        Err(SessionError::Rejected(error))
            if error.reason == Some(ErrorReason::TooManyTerminals) =>
        {
            Ok(false)
        }
        Err(error) => bail!(error),
    }
}

#[test]
fn one_terminal_per_site_is_a_setting_that_applies_at_once() {
    with_cluster(two_gateways(), async |cluster| {
        let first = cluster.identity(0);
        let second = TerminalIdentity {
            device: DeviceId::parse("till-2")?,
            key: DeviceKey::generate(&cluster.env),
            ..first.clone()
        };
        let enroll = cluster.operator()?;
        let enroll = enroll.call(
            second.enrollment(),
            AdminClient::enroll_device,
            SALES_TIME_MAX,
        );
        enroll.await?;
        ensure!(may_log_in(cluster, &second, 0).await?, "there is no limit");

        let cli = cluster.cli();
        let limit = ["admin", "sessions", "limit", "--site-type", "01"];
        let answer = cli.run(
            0,
            &[&limit[..], &["--terminals", "1", "--dry-run"]].concat(),
        )?;
        ensure!(answer["changed"] == true, "{answer}");
        ensure!(
            may_log_in(cluster, &second, 0).await?,
            "nothing has changed"
        );
        let log = cli.run(0, &["admin", "audit", "list"])?.to_string();
        ensure!(log.contains("of type 01 (only planned)"), "{log}");
        cli.run(0, &[&limit[..], &["--terminals", "1"]].concat())?;
        ensure!(may_log_in(cluster, &first, 0).await?, "the first terminal");
        ensure!(may_log_in(cluster, &first, 0).await?, "it counts once");
        ensure!(!may_log_in(cluster, &second, 0).await?, "the second one");
        // The other gateway learns it within seconds.
        let refused = async {
            while may_log_in(cluster, &second, 1).await? {
                cluster.env.sleep(Duration::from_millis(20)).await;
            }
            anyhow::Ok(())
        };
        let refused = cluster.env.timeout(SALES_TIME_MAX, refused).await;
        refused.context("the other gateway does not know the limit")??;

        cli.run(0, &["admin", "sessions", "forget", SITES[0]])?;
        ensure!(may_log_in(cluster, &second, 1).await?, "the place is free");
        ensure!(!may_log_in(cluster, &first, 0).await?, "it is taken");
        cli.run(0, &[&limit[..], &["--unlimited"]].concat())?;
        ensure!(may_log_in(cluster, &first, 0).await?, "there is no limit");
        // The replicas agree about the sessions, too.
        cli.run(0, &["admin", "verify"])?;
        Ok(())
    });
}

#[test]
fn a_load_frees_the_places_of_its_terminals_and_shows_in_the_admission() {
    with_cluster(two_gateways(), async |cluster| {
        let sites = cluster.path("sites.csv");
        let site =
            "addr,code,latitude,longitude,name,type\n1 Test Road,L1,37.57,126.98,A pharmacy,01\n";
        fs::write(&sites, site)?;
        let sites = sites.to_string_lossy();
        let cli = cluster.cli();
        let limit = ["admin", "sessions", "limit", "--site-type", "01"];
        cli.run(0, &[&limit[..], &["--terminals", "1"]].concat())?;
        for _ in 0..2 {
            cli.run(0, &["load", "--count", "10", "--sites", &sites])?;
        }

        let admission = cli.run(0, &["admin", "admission"])?;
        let second = &admission["gateways"][1];
        ensure!(
            second["address"] == cluster.gateway_addresses()[1],
            "{admission}"
        );
        let logins_first = &admission["gateways"][0]["site_types"];
        ensure!(logins_first[1]["site_type"] == "01", "{admission}");

        cluster.gateways[1].kill();
        let admission = cluster.cli().run(0, &["admin", "admission"])?;
        ensure!(
            admission["unanswered"][0]["address"] == cluster.gateway_addresses()[1],
            "{admission}"
        );
        Ok(())
    });
}

/// As behind a load balancer, the operator reaches only one of the gateways.
#[test]
fn one_gateway_answers_for_all_and_for_those_that_are_gone() {
    with_cluster(two_gateways(), async |cluster| {
        let context = fs::read_to_string(cluster.context())?;
        let cli_at = |name: &str, left_out: usize| {
            let addresses = cluster.gateway_addresses();
            let path = cluster.path(name);
            fs::write(
                &path,
                context.replace(&addresses[left_out], &addresses[1 - left_out]),
            )?;
            anyhow::Ok(Cli::new(cluster.program(), &path))
        };
        let (first, second) = (cli_at("first.toml", 1)?, cli_at("second.toml", 0)?);
        second.run(0, &["load", "--count", "10"])?;
        let sales = async |cluster: &Cluster| {
            let request = GetActivityRequest::default();
            let operator = cluster.operator().ok()?;
            let activity = operator.call(request, AdminClient::get_activity, SALES_TIME_MAX);
            let activity = activity.await.ok()?;
            let steps = activity.steps.iter().filter_map(|step| step.calls);
            Some((
                steps.map(|calls| calls.sales).sum(),
                activity.today[0].sales,
            ))
        };
        let are_counted = async |_: &GetStatusResponse| sales(cluster).await == Some((10_u64, 10));
        cluster.await_status("ten sales", are_counted).await?;
        let admission = first.run(0, &["admin", "admission"])?;
        let other = &admission["gateways"][2];
        ensure!(other["site_types"][1]["site_type"] == "01", "{admission}");

        cluster.gateways[1].kill();
        let is_gone = |problem: &Problem| problem.kind() == ProblemKind::GatewayGone;
        let has_gone = async |status: &GetStatusResponse| status.problems.iter().any(is_gone);
        let status = cluster.await_status("a gateway is gone", has_gone).await?;
        ensure!(status.selling() == Selling::Yes, "{status:?}");
        let listed = first.run(0, &["admin", "gateways"])?;
        ensure!(
            listed["gateways"][1]["state"] == "GATEWAY_STATE_GONE",
            "{listed}"
        );

        cluster.gateways[1].start(&[])?;
        let is_back = async |status: &GetStatusResponse| {
            let states = status.gateways.iter().map(GatewayStatus::state);
            states.eq([GatewayState::Ready; 2]) && sales(cluster).await == Some((10, 10))
        };
        cluster
            .await_status("it is back, and its sales are kept", is_back)
            .await?;
        Ok(())
    });
}
