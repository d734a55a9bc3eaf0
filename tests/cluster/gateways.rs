//! Several gateways: one is killed, a thousand sales compete for the last unit, one request is sent fifty times at once,
//! and a site may have one terminal only.

use std::{fs, time::Duration};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use quorate_client::{AdminClient, SessionError, Terminal, TerminalIdentity, new_request_id};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions, SITES},
    history::{Answer, Reply},
    judge::judge,
    recorder::Recorder,
    with_cluster,
    workload::WorkloadOptions,
};
use serde_json::json;

use quorate_proto::{
    admin::{
        GatewayState, GatewayStatus, GetActivityRequest, GetStatusResponse, Problem, ProblemKind,
        Selling,
    },
    ids::RequestId,
    status::ErrorReason,
};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, saved},
    sales::Sales,
    setup::{enroll, other_device},
};

const SALES_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const CITIZEN: u64 = 4_711;
const LIMIT: &str = "admin sessions limit --site-type 01";

fn two_gateways() -> ClusterOptions {
    ClusterOptions::new(PROGRAM).gateways(2)
}

#[test]
fn a_gateway_is_killed_under_load() {
    with_cluster(two_gateways(), async |cluster| {
        let sales = Sales::start(cluster, WorkloadOptions::new(5)).await?;
        for gateway in &mut cluster.gateways {
            gateway.kill();
            sales.go_on().await?;
            gateway.start(&[])?;
        }
        sales.finish(cluster).await
    });
}

/// Makes all sales concurrently, from so many terminals that are spread over the gateways. A call that a gateway rejects
/// because there are too many is repeated.
async fn at_once(
    cluster: &Cluster,
    recorder: &Recorder,
    terminals: usize,
    sales: impl IntoIterator<Item = (RequestId, u32)>,
) -> anyhow::Result<Vec<Answer>> {
    let terminals = (0..terminals)
        .map(|number| cluster.terminal(number))
        .collect::<anyhow::Result<Vec<_>>>()?;
    // Logged in before, so that the calls are concurrent.
    for terminal in &terminals {
        terminal.log_in(SALES_TIME_MAX).await?;
    }
    let sales = sales.into_iter().zip(terminals.iter().cycle());
    let sales = sales.map(async |((request, units), terminal)| {
        loop {
            match recorder.sell_units(terminal, CITIZEN, request, units).await {
                Reply::NotDone { .. } => cluster.env.sleep(RETRY_PAUSE).await,
                Reply::Unknown { cause } => panic!("not answered: {cause}"),
                Reply::Answer(answer) => return answer,
            }
        }
    });
    Ok(join_all(sales).await)
}

#[test]
fn a_thousand_sales_of_the_last_unit_give_one_grant() {
    with_cluster(two_gateways(), async |cluster| {
        let recorder = Recorder::new(cluster, Duration::from_secs(30));
        let env = cluster.env.clone();
        let sell = |units| (new_request_id(&env), units);
        let limit = cluster.limit();
        at_once(cluster, &recorder, 1, [sell(limit - 1)]).await?;
        let replies = at_once(cluster, &recorder, 20, (0..1000).map(|_| sell(1))).await?;
        let granted = replies.into_iter().filter(Answer::granted);
        assert_eq!(granted.count(), 1, "grants of the last unit");
        recorder.list_everybody(&cluster.terminal(0)?).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        assert_eq!((report.grants, report.units_granted), (2, u64::from(limit)));
        Ok(())
    });
}

#[test]
fn one_request_sent_fifty_times_at_once_is_recorded_once() {
    with_cluster(two_gateways(), async |cluster| {
        let recorder = Recorder::new(cluster, Duration::from_secs(30));
        let sale = (new_request_id(&cluster.env), 2);
        // Two terminals at one site, each at its own gateway.
        let answers = at_once(cluster, &recorder, 2, [sale; 50]).await?;
        assert_eq!(
            answers.iter().filter(|answer| !answer.repeated).count(),
            1,
            "new decisions"
        );
        let is_same = |answer: &Answer| {
            (&answer.decision, answer.decided_ms) == (&answers[0].decision, answers[0].decided_ms)
        };
        assert!(
            answers.iter().all(is_same),
            "different answers: {answers:?}"
        );
        recorder.list_everybody(&cluster.terminal(0)?).await?;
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
        let second = other_device(&first, "till-2")?;
        enroll(cluster, &second).await?;
        ensure!(may_log_in(cluster, &second, 0).await?, "there is no limit");

        let answer = cluster.ok(&format!("{LIMIT} --terminals 1 --dry-run"))?;
        answer.has(json!({"changed": true}))?;
        ensure!(
            may_log_in(cluster, &second, 0).await?,
            "nothing has changed"
        );
        let log = cluster.ok("admin audit list")?;
        log.says("of type 01 (only planned)")?;
        cluster.ok(&format!("{LIMIT} --terminals 1"))?;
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

        cluster.ok(&format!("admin sessions forget {}", SITES[0]))?;
        ensure!(may_log_in(cluster, &second, 1).await?, "the place is free");
        ensure!(!may_log_in(cluster, &first, 0).await?, "it is taken");
        cluster.ok(&format!("{LIMIT} --unlimited"))?;
        ensure!(may_log_in(cluster, &first, 0).await?, "there is no limit");
        // The replicas agree about the sessions, too.
        cluster.ok("admin verify")?;
        Ok(())
    });
}

#[test]
fn a_load_frees_the_places_of_its_terminals_and_shows_in_the_admission() {
    with_cluster(two_gateways(), async |cluster| {
        let site =
            "addr,code,latitude,longitude,name,type\n1 Test Road,L1,37.57,126.98,A pharmacy,01\n";
        let sites = saved(cluster, "sites.csv", site)?;
        cluster.ok(&format!("{LIMIT} --terminals 1"))?;
        for _ in 0..2 {
            cluster.ok(&format!("load --count 10 --sites {sites}"))?;
        }

        let admission = cluster.ok("admin admission")?;
        let second = cluster.gateway_addresses().remove(1);
        admission.has(json!({"gateways/1/address": second}))?;
        admission.has(json!({"gateways/0/site_types/1/site_type": "01"}))?;

        cluster.gateways[1].kill();
        let admission = cluster.ok("admin admission")?;
        admission.has(json!({"unanswered/0/address": second}))
    });
}

/// As behind a load balancer, the operator reaches only one of the gateways.
#[test]
fn one_gateway_answers_for_all_and_for_those_that_are_gone() {
    with_cluster(two_gateways(), async |cluster| {
        let context = fs::read_to_string(cluster.context())?;
        let cli_at = |name: &str, left_out: usize| {
            let addresses = cluster.gateway_addresses();
            let text = context.replace(&addresses[left_out], &addresses[1 - left_out]);
            let path = saved(cluster, name, &text)?;
            anyhow::Ok(Cli::new(cluster.program(), path.as_ref()))
        };
        let (first, second) = (cli_at("first.toml", 1)?, cli_at("second.toml", 0)?);
        second.ok("load --count 10")?;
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
        let admission = first.ok("admin admission")?;
        admission.has(json!({"gateways/2/site_types/1/site_type": "01"}))?;

        cluster.gateways[1].kill();
        let is_gone = |problem: &Problem| problem.kind() == ProblemKind::GatewayGone;
        let has_gone = async |status: &GetStatusResponse| status.problems.iter().any(is_gone);
        let status = cluster.await_status("a gateway is gone", has_gone).await?;
        ensure!(status.selling() == Selling::Yes, "{status:?}");
        let listed = first.ok("admin gateways")?;
        listed.has(json!({"gateways/1/state": "GATEWAY_STATE_GONE"}))?;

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
