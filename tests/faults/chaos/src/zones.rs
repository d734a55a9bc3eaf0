//! The profile `zones`: three nodes and three gateways on hosts of their own, with faults that last.
//!
//! * `hosts`: network namespaces; `wire` carries their packets, as `lines` decides.
//! * `condition`: the faults, and the time limits under each.
//! * `step`: one fault, and the checks of the [`Invariant`]s; `operator`: the commands that run meanwhile.
//!
//! Each step has its own workload, whose calls wait as long as its fault requires, and its own check of the history.

mod condition;
mod hosts;
mod lines;
mod operator;
mod step;
mod wire;

use anyhow::{Context as _, anyhow, ensure};
use futures_util::{FutureExt as _, future::LocalBoxFuture};
use quorate_harness::{
    checker::{self, Report as CheckResult},
    cluster::ClusterOptions,
    history::History,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::ids::ShardId;
use rand::{SeedableRng as _, rngs::StdRng};

use crate::{
    kind::Kind,
    links::Endpoint,
    report::{Invariant, RunReport, StepReport, Stop},
    run::{RunOptions, Verified},
    schedule::Schedule,
    testbed::{Testbed, all_endpoints, process},
};
use condition::{Condition, ZONES};
pub(crate) use condition::{GAP_BASE, GAP_EXCHANGES_MAX};
pub use hosts::Hosts;
use lines::PacketCounts;
use operator::Importer;
use step::{Plan, Step};
use wire::Wire;

/// Data shards: one for each node to lead. Each has four sellers, so more would no longer be a light load.
const SHARDS: u32 = 3;

/// Runs the schedule on these hosts. The caller must have [entered](Hosts::enter) them before it started the runtime.
///
/// # Errors
/// A guarantee or an invariant was broken, a fault had no effect, or the cluster did not recover. The cluster's files are kept.
pub fn run<'a>(
    options: &'a RunOptions,
    hosts: &'a Hosts,
    schedule: &'a mut Schedule,
    report: &'a mut RunReport,
    log: &'a mut dyn FnMut(&str),
) -> LocalBoxFuture<'a, anyhow::Result<()>> {
    async move {
        let mut deployment = Deployment::start(options, hosts).await?;
        let env = deployment.testbed.env();
        let begun = env.monotonic();
        let done = steps(&mut deployment, options, schedule, report, log).await;
        report.seconds = (env.monotonic() - begun).as_secs();
        done.with_context(|| {
            let kept = deployment.testbed.cluster.keep();
            format!("all files are kept in {}", kept.display())
        })
    }
    .boxed_local()
}

/// A cluster on its hosts.
struct Deployment {
    testbed: Testbed,
    wire: Wire,
    importer: Importer,
}

impl Deployment {
    async fn start(options: &RunOptions, hosts: &Hosts) -> anyhow::Result<Self> {
        let addresses = |host: fn(u16) -> Endpoint| {
            (1..=ZONES)
                .map(|zone| hosts::address(host(zone)).into())
                .collect()
        };
        let cluster = ClusterOptions {
            nodes: ZONES,
            gateways: ZONES,
            shards: SHARDS,
            node_hosts: addresses(Endpoint::Node),
            gateway_hosts: addresses(Endpoint::Gateway),
            ..options.cluster.clone()
        };
        let directory = options.directory.clone();
        let mut testbed =
            Testbed::lay_out(cluster, &options.capabilities, directory, options.seed).await?;
        for host in all_endpoints(ZONES, ZONES) {
            process(&mut testbed.cluster, host)?.join_network(hosts.namespace(host));
        }
        let wire = Wire::connect(hosts, &testbed.env(), options.seed)?;
        testbed.found().await?;
        let importer = Importer::prepare(&mut testbed.cluster).await?;
        Ok(Self {
            testbed,
            wire,
            importer,
        })
    }

    /// Changes the lines and the disks. Returns what the condition before has done to packets.
    fn set(&self, condition: Condition) -> anyhow::Result<PacketCounts> {
        for node in self.testbed.nodes() {
            self.testbed
                .shim(node)?
                .delay_syncs(condition.sync_delay(node))?;
        }
        Ok(self.wire.set(condition))
    }

    /// Of all nodes, so far.
    fn syncs_delayed(&self) -> anyhow::Result<u64> {
        let shims = self.testbed.shims.values();
        shims.map(|shim| Ok(shim.counts()?.syncs_delayed)).sum()
    }
}

async fn steps(
    deployment: &mut Deployment,
    options: &RunOptions,
    schedule: &mut Schedule,
    report: &mut RunReport,
    log: &mut dyn FnMut(&str),
) -> anyhow::Result<()> {
    let (env, mixes) = (deployment.testbed.env(), schedule.mixes());
    let begun = env.monotonic();
    let mut verified = Verified::begin(&mut deployment.testbed, options).await?;
    for (number, drawn) in (1..).zip(schedule) {
        if options.is_over(report.steps.len(), env.monotonic() - begun) {
            break;
        }
        let (kind, mut rng) = (drawn.kinds[0], StdRng::seed_from_u64(drawn.seed));
        let earlier = report.injected(kind);
        let mut plan = plan(kind, earlier, mixes, options.seed, &mut rng)?;
        if earlier == 0 {
            // The leader of the system shard watches the nodes, so a cut between the two others is the hardest to notice.
            let leaders = deployment.testbed.cluster.leaders().await?;
            if let Some(watcher) = leaders.get(&ShardId::SYSTEM.get()) {
                plan.condition = plan.condition.away_from(u16::try_from(*watcher)?);
            }
        }
        let name = format!("step {number}: {kind}, {}", plan.condition);
        let workload = start_workload(deployment, &verified, options, plan, drawn.seed).await;
        let workload = workload.with_context(|| format!("before {name}"))?;
        let step = Step::prepare(deployment, plan, workload.recorder()).await;
        let mut step = step.with_context(|| format!("before {name}"))?;
        let done = step.run(&mut rng).await;
        let (mut lasting, proof) = step.end();

        let checked = async {
            done?;
            let history = workload.finish().await?;
            check(&mut deployment.testbed, &mut verified, history, report).await
        };
        let checked = checked.await;
        if checked.is_err() && lasting.repairs_tried > 0 {
            let what = "after the attempts to repair, the cluster did not pass its checks";
            lasting
                .broken
                .push((Invariant::AdviceIsHarmless, what.to_owned()));
        }
        let step = StepReport {
            kinds: vec![kind],
            lasting: Some(lasting),
            proof,
            ..StepReport::default()
        };
        log(&format!("step {number}: {}", step.line()));
        report.steps.push(step);
        log(&format!("  checked: {}", checked.context(name)?));
    }
    // Only now, so that one broken invariant does not cost the other steps.
    let broken = report.stalls();
    ensure!(broken.is_empty(), "{}", broken.join("; "));
    Ok(())
}

/// The step of a kind that has come up `earlier` times. The first has the worst values, and kills and orderly stops take turns, so
/// that a short run covers the most.
fn plan(
    kind: Kind,
    earlier: usize,
    mixes: bool,
    seed: u64,
    rng: &mut StdRng,
) -> anyhow::Result<Plan> {
    let is_kill = match kind {
        Kind::Lasting(kind) => (seed % 2 + kind as u64 + earlier as u64).is_multiple_of(2),
        _ => true,
    };
    Ok(Plan {
        condition: Condition::draw(kind, earlier == 0, rng)?,
        stop: if is_kill { Stop::Kill } else { Stop::Orderly },
        is_combined: mixes || kind == Kind::KillNode,
    })
}

async fn start_workload(
    deployment: &Deployment,
    verified: &Verified,
    options: &RunOptions,
    plan: Plan,
    seed: u64,
) -> anyhow::Result<Workload> {
    let cluster = &deployment.testbed.cluster;
    verified.scheme.enrol_spares(&cluster.operator()?).await?;
    let options = WorkloadOptions {
        // Long enough for a sale under this fault, and short enough for a second attempt within the limit.
        call_time_limit: plan.condition.gap_max() / 2,
        ..verified.workload(options, seed)
    };
    Workload::under(&verified.scheme, cluster, options).await
}

async fn check(
    testbed: &mut Testbed,
    verified: &mut Verified,
    history: History,
    report: &mut RunReport,
) -> anyhow::Result<CheckResult> {
    // First by itself, which names lost sales. The later checks would only find that counts differ.
    let alone = checker::check(&history);
    if !alone.passed() {
        let path = testbed.cluster.path("history.jsonl");
        history.save(&path)?;
        return Err(anyhow!("{alone}").context(format!("history: {}", path.display())));
    }
    verified.check_round(testbed, history, report).await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::kind::{Lasting, Profile};

    #[test]
    fn every_kind_comes_up_once_before_any_is_repeated() {
        let all = Profile::Zones.kinds();
        let steps = Schedule::new(5, &all).take(all.len());
        let mut kinds: Vec<Kind> = steps.flat_map(|step| step.kinds).collect();
        kinds.sort();
        assert_eq!(kinds, all);
    }

    #[test]
    fn the_first_step_of_a_kind_is_the_worst_and_the_next_stops_a_node_the_other_way() {
        let mut rng = StdRng::seed_from_u64(1);
        let [first, second] = [0, 1].map(|earlier| {
            plan(
                Kind::Lasting(Lasting::SlowDisks),
                earlier,
                true,
                7,
                &mut rng,
            )
            .unwrap()
        });
        assert_eq!(first.condition, Condition::SlowDisks { sync_ms: 2_800 });
        assert_ne!(first.condition, second.condition);
        assert_ne!(first.stop, second.stop);
        for earlier in 0..2 {
            let kill = plan(Kind::KillNode, earlier, false, 7, &mut rng).unwrap();
            assert!(kill.is_combined && kill.stop == Stop::Kill);
        }
    }
}
