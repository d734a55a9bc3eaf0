//! Whether the cluster sells, and the problems that an operator should act on, each with its runbook.

mod kept_sales;
mod network;
mod placement;

use std::{collections::BTreeMap, time::Duration};

use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    activity::LATENCY_BOUNDS_US,
    admin::{
        GatewayState, GatewayStatus, GetStatusResponse, Health, Problem, ProblemKind as Kind,
        Selling, ShardStatus,
    },
    cluster::ClusterView,
    ids::{NodeId, ShardId},
    internal::StatusResponse,
    limits::PAGE_ROWS_MAX,
    program::{Program, WindowKind},
    shard_map::ShardMap,
};

use super::{Reports, UNRESPONSIVE, WITHOUT_DISK, gateways::Gateways};
use crate::limits;

/// What the problems are found in.
pub(super) struct Evidence<'a> {
    pub(super) map: &'a ShardMap,
    pub(super) reports: &'a Reports,
    /// Its nodes and shards.
    pub(super) status: &'a GetStatusResponse,
    pub(super) gateways: &'a Gateways,
    pub(super) has_no_open_site: bool,
    /// The time of the ledger, Unix milliseconds.
    pub(super) ledger_ms: i64,
}

/// The worst first.
pub(super) fn find(evidence: &Evidence) -> Vec<Problem> {
    let mut found = Found::default();
    if evidence.reports.values().all(Result::is_err) {
        found
            .add(
                Kind::NoNodeAnswers,
                "QuorateGatewayCannotSell",
                "no node answers this gateway",
            )
            .limits(Selling::Unknown)
            .remedy("check that the nodes run, and the network between them and the gateway");
        return found.0;
    }
    if evidence.status.gateway_cut_off {
        found.in_cut_off_gateway(evidence);
        return found.0;
    }
    found.in_content(evidence);
    found.in_stopped_shards(evidence);
    found.in_calls(evidence.gateways);
    found.in_silent_nodes(evidence);
    found.in_links(evidence);
    found.in_slow_disks(evidence.status);
    for (id, report) in evidence.reports {
        if let Ok(report) = report {
            found.in_node(*id, report, evidence.map.view());
        }
    }
    found.in_gateways(evidence.gateways);
    found.in_trust(evidence);
    found.in_led_shards(evidence);
    found.in_placement(evidence.map.view());
    found.in_records(evidence.status);
    found.in_kept_sales(evidence);
    found.in_archives(evidence);
    found
        .0
        .sort_by_key(|problem| std::cmp::Reverse(problem.selling()));
    found.0
}

/// The problem of a production cluster whose operators have not decided about an archive, unless it has a recent backup. The times are
/// Unix milliseconds.
pub(super) fn no_archive(
    map: &ShardMap,
    status: &GetStatusResponse,
    backup_ms: Option<i64>,
    now_ms: i64,
) -> Option<Problem> {
    let is_recent =
        |at_ms: i64| Duration::from_millis(now_ms.abs_diff(at_ms)) <= limits::BACKUP_AGE_MAX;
    // A gateway without nodes knows neither of the archivers nor of the backups.
    let is_alone = status
        .nodes
        .iter()
        .all(|node| node.health() == Health::Unknown);
    if status.gateway_cut_off
        || is_alone
        || !status.archives.is_empty()
        || backup_ms.is_some_and(is_recent)
    {
        return None;
    }
    let first = if Feature::ArchiveDeclined.is_on(map) {
        ""
    } else {
        "finish the upgrade, and "
    };
    let detail = "no archive and no backup of the last day is known: a disaster would lose all sales since the last backup";
    let mut found = Found::default();
    found.add(Kind::NoArchive, "NoArchive", detail).remedy(format!(
        "add an archiver, or make a backup every day; to do without both, {first}run `quorate admin archive forget`"
    ));
    found.0.pop()
}

/// Whether people can buy in spite of these problems.
pub(super) fn selling(problems: &[Problem]) -> Selling {
    let each = problems.iter().map(Problem::selling);
    each.max().unwrap_or(Selling::Yes)
}

#[derive(Default)]
struct Found(Vec<Problem>);

/// A problem that was just added. By default, people can buy in spite of it.
struct Added<'a>(&'a mut Problem);

impl Added<'_> {
    fn limits(self, selling: Selling) -> Self {
        self.0.set_selling(selling);
        self
    }

    fn remedy(self, remedy: impl Into<String>) {
        self.0.remedy = remedy.into();
    }
}

impl Found {
    fn add(&mut self, kind: Kind, runbook: &str, detail: impl Into<String>) -> Added<'_> {
        Added(self.0.push_mut(Problem {
            kind: kind.into(),
            selling: Selling::Yes.into(),
            detail: detail.into(),
            remedy: String::new(),
            runbook: runbook.to_owned(),
        }))
    }

    /// What a sound cluster needs in order to sell.
    fn in_content(&mut self, evidence: &Evidence) {
        if evidence.status.being_restored {
            let detail = "a backup is being restored, and nobody can buy before it is complete";
            self.add(Kind::Restoring, "RestoreUnderWay", detail)
                .limits(Selling::No)
                .remedy("wait for `quorate restore`; if it does not run, start it again");
            return;
        }
        let mut programs = evidence.map.programs().iter();
        let sells = |program: &&Program| is_open(program, evidence.ledger_ms);
        let default = evidence.map.view().default_program();
        if let Some(open) = programs.find(sells) {
            // Terminals that name their program still sell. The cluster does not know how many do.
            if let Some(closed) = default.filter(|default| !sells(default)) {
                let (closed, open) = (closed.id(), open.id());
                let detail = format!(
                    "the default program {closed} allows no sale now, so terminals that name no program sell nothing"
                );
                self.add(Kind::DefaultProgramClosed, "DefaultProgramClosed", detail)
                    .limits(Selling::Partly)
                    .remedy(format!("if they should sell under {open}, run `quorate admin program default {open}`"));
            }
        } else {
            self.add(
                Kind::NoProgramInForce,
                "NoProgramInForce",
                "no program has a rule that allows sales now",
            )
            .limits(Selling::No)
            .remedy("apply one with `quorate admin program apply`");
        }
        if evidence.has_no_open_site {
            self.add(
                Kind::NoSiteOpen,
                "NoSiteOpen",
                "there is no site that may sell",
            )
            .limits(Selling::No)
            .remedy("add sites with `quorate admin sites import`, or resume suspended ones");
        }
    }

    fn in_stopped_shards(&mut self, Evidence { map, status, .. }: &Evidence) {
        let stopped = status.shards.iter();
        let stopped = stopped.filter(|it| status.shards_without_leader.contains(&it.shard));
        let (system, data): (Vec<_>, Vec<_>) =
            stopped.partition(|it| it.shard == ShardId::SYSTEM.get());
        if !data.is_empty() {
            let (lost, all) = (data.len(), map.shards().len());
            let widths = data
                .iter()
                .map(|it| u128::from(it.range_last - it.range_first) + 1);
            let percent = (100 * widths.sum::<u128>()).div_ceil(1 << 64);
            let (selling, who) = if lost == all {
                (Selling::No, "nobody can buy".to_owned())
            } else {
                (
                    Selling::Partly,
                    format!("about {percent}% of people cannot buy"),
                )
            };
            let detail = format!("no leader for {lost} of {all} shards: {who}");
            self.add(
                Kind::ShardWithoutLeader,
                "QuorateShardWithoutLeader",
                detail,
            )
            .limits(selling)
            .remedy(remedy_for(&data));
        } else if !system.is_empty() {
            let detail = "the system shard has no leader: programs and nodes cannot be changed";
            self.add(
                Kind::SystemShardWithoutLeader,
                "QuorateShardWithoutLeader",
                detail,
            )
            .remedy(remedy_for(&system));
        }
    }

    /// The cluster sells in spite of them: each stops one holder.
    fn in_records(&mut self, status: &GetStatusResponse) {
        let counts = status.shards.iter().map(|it| it.records_set_aside);
        let at_least = if counts.clone().any(|count| count >= PAGE_ROWS_MAX) {
            "at least "
        } else {
            ""
        };
        let detail = match counts.map(u64::from).sum() {
            0_u64 => return,
            1 => "1 record is set aside, and its holder cannot buy".to_owned(),
            count => {
                format!("{at_least}{count} records are set aside, and their holders cannot buy")
            }
        };
        self.add(Kind::RecordsSetAside, "QuorateRecordsSetAside", detail)
            .remedy("save the output of `quorate admin record list`, then run `quorate admin record rebuild --all`");
    }

    /// A cluster has nothing to archive before it has a program.
    fn in_archives(&mut self, Evidence { map, gateways, .. }: &Evidence) {
        if map.view().all_programs().next().is_none() {
            return;
        }
        let reporting = gateways.archives.iter().filter(|it| !it.silent);
        let reports: Vec<_> = reporting.filter_map(|it| it.report.as_ref()).collect();
        if reports.is_empty() && map.view().expects_archive() {
            let detail = "no archiver reports: a disaster would lose all sales since it stopped";
            self.add(Kind::ArchiverSilent, "QuorateArchiverDown", detail)
                .remedy("start it; if the cluster no longer has one, run `quorate admin archive forget`");
        }
        for report in reports.iter().filter(|it| !it.fault.is_empty()) {
            let detail = format!("the archive in {}: {}", report.place, report.fault);
            let runbook = "QuorateArchiveNotRestorable";
            self.add(Kind::ArchiveNotRestorable, runbook, detail);
        }
        for report in reports.iter().filter(|it| !it.pruning_fault.is_empty()) {
            let detail = format!("the archive in {}: {}", report.place, report.pruning_fault);
            self.add(Kind::ArchiveNotPruned, "QuorateArchiveNotPruned", detail);
        }
    }

    fn in_calls(&mut self, gateways: &Gateways) {
        let (calls, total) = (gateways.recent.counts(), gateways.recent.total());
        let are_many = |count: u64| {
            count >= limits::PROBLEM_CALLS_MIN
                && count.saturating_mul(100)
                    >= total.saturating_mul(limits::PROBLEM_CALLS_PERCENT_MIN)
        };
        // The few calls that fail may all be those of the lost shards' people.
        let mut known = self.0.iter();
        let lost_shards = known.find(|it| it.kind() == Kind::ShardWithoutLeader);
        let worst = lost_shards.map_or(Selling::No, Problem::selling);
        // Checks may get their answers although every sale fails.
        let selling =
            if calls.sales == 0 && calls.failed.saturating_add(calls.rejected) >= total / 3 {
                worst
            } else {
                Selling::Partly
            };
        // Failures that have ended say nothing about the present. Only a later call shows whether their cause is over.
        let by_failures = match (gateways.failures_have_ended, gateways.failures_in_a_row) {
            (false, _) => Selling::No,
            (true, 0) => Selling::Yes,
            (true, _) => Selling::Unknown,
        };
        let seconds = limits::RECENT_TIME.as_secs();
        let of_all = |count: u64| format!("{count} of {total} calls in the last {seconds} s");
        if are_many(calls.failed) {
            let detail = format!("{} have failed", of_all(calls.failed));
            self.add(Kind::CallsFailing, "QuorateSalesFailing", detail)
                .limits(selling.min(by_failures));
        } else if gateways.failures_in_a_row >= limits::PROBLEM_CALLS_MIN {
            let detail = format!(
                "the last {} calls have failed, and none has succeeded since",
                gateways.failures_in_a_row
            );
            self.add(Kind::CallsFailing, "QuorateSalesFailing", detail)
                .limits(worst.min(by_failures))
                .remedy("try a check at a till, or with `quorate check`");
        }
        let overload = if are_many(calls.rejected) {
            let detail = format!(
                "{} were rejected because of overload",
                of_all(calls.rejected)
            );
            Some((detail, selling))
        } else {
            long_delays(gateways).map(|detail| (detail, Selling::Partly))
        };
        if let Some((detail, selling)) = overload {
            self.add(Kind::CallsRejected, "QuorateSalesRejected", detail)
                .limits(selling)
                .remedy("see whose they are with `quorate admin admission`");
        }
        if calls.answered == 0 && are_many(calls.invalid) {
            let detail = format!(
                "{} were invalid, and none got a verdict",
                of_all(calls.invalid)
            );
            self.add(Kind::CallsInvalid, "CallsInvalid", detail)
                .limits(Selling::Partly)
                .remedy("read the error at a till");
        }
        if Duration::from_micros(calls.latency_p99_us) > limits::SLOW_CALL
            && calls.answered >= limits::PROBLEM_CALLS_MIN
        {
            // The percentile is interpolated, so only the lower end of its bucket is certain.
            let bounds = LATENCY_BOUNDS_US.into_iter();
            let exceeded_us = bounds.filter(|it| *it < calls.latency_p99_us).max();
            let detail = format!(
                "one call in a hundred takes more than {} ms",
                exceeded_us.unwrap_or(0) / 1000
            );
            self.add(Kind::CallsSlow, "QuorateSalesSlow", detail);
        }
    }

    fn in_gateways(&mut self, gateways: &Gateways) {
        let list = &gateways.list;
        let may_sell = |it: &GatewayStatus| {
            !it.public && matches!(it.state(), GatewayState::Ready | GatewayState::Connected)
        };
        let selling = match (list.iter().any(may_sell), gateways.others_unknown) {
            (true, _) => Selling::Yes,
            (false, true) => Selling::Unknown,
            (false, false) => Selling::No,
        };
        let mut not_ready = BTreeMap::<&str, Vec<String>>::new();
        for gateway in list
            .iter()
            .filter(|it| it.state() == GatewayState::NotReady)
        {
            not_ready
                .entry(&gateway.detail)
                .or_default()
                .push(distinct_name(gateway, list));
        }
        for (why, names) in not_ready {
            let detail = format!("no sales at {}: {why}", listed(names));
            self.add(Kind::GatewayNotReady, "QuorateGatewayCannotSell", detail)
                .limits(selling);
        }
        let names_of = |is_wanted: fn(&GatewayStatus) -> bool| {
            let wanted = list.iter().filter(|gateway| is_wanted(gateway));
            let names: Vec<_> = wanted.map(|gateway| distinct_name(gateway, list)).collect();
            (!names.is_empty()).then(|| listed(names))
        };
        if let Some(names) = names_of(refuses_connections) {
            let detail =
                format!("connections are refused at {names}, so some counters sell unchecked");
            self.add(
                Kind::ConnectionsRefused,
                "QuorateConnectionsRefused",
                detail,
            )
            .limits(Selling::Partly)
            .remedy("add a gateway, or raise `connections_max`");
        }
        if let Some(names) = names_of(has_just_gone) {
            let detail = format!("no node has contact with {names}");
            self.add(Kind::GatewayGone, "QuorateGatewayDown", detail)
                .remedy("start the gateway again; if it runs, check its network");
        }
    }

    fn in_trust(
        &mut self,
        Evidence {
            status, gateways, ..
        }: &Evidence,
    ) {
        let list = &gateways.list;
        let gateways = list
            .iter()
            .map(|it| (format!("gateway {}", distinct_name(it, list)), &it.trust));
        let nodes = status
            .nodes
            .iter()
            .map(|it| (format!("node {}", it.node_id), &it.trust));
        let mut behind = BTreeMap::<&str, Vec<String>>::new();
        for (name, trust) in gateways.chain(nodes) {
            let Some(trust) = trust else { continue };
            if !trust.certificate_detail.is_empty() {
                let detail = format!("{name}: {}", trust.certificate_detail);
                self.add(Kind::Certificate, "QuorateCertificateExpiresSoon", detail);
            }
            if !trust.missing_change.is_empty() {
                behind.entry(&trust.missing_change).or_default().push(name);
            }
        }
        for (change, names) in behind {
            let detail = format!(
                "the keys or revocations of {} went back, or were not updated: change {change} is missing",
                listed(names)
            );
            self.add(Kind::TrustWentBack, "TrustWentBack", detail)
                .remedy("install the bundles of the newest copy of the cluster's directory");
        }
    }

    fn in_slow_disks(&mut self, status: &GetStatusResponse) {
        for node in &status.nodes {
            let sync = Duration::from_micros(node.sync_us);
            if sync >= limits::SLOW_SYNC {
                let (id, ms) = (node.node_id, sync.as_millis());
                let detail =
                    format!("the disk of node {id} is slow: every sync takes {ms} ms or more");
                self.add(Kind::DiskSlow, "QuorateDiskSlow", detail)
                    .remedy("check the disk, and its limits if it is a cloud volume");
            }
        }
    }

    fn in_node(&mut self, id: NodeId, report: &StatusResponse, view: &ClusterView) {
        let mut add = |kind, runbook, detail: &str| {
            if !detail.is_empty() {
                self.add(kind, runbook, format!("node {}: {detail}", id.get()));
            }
        };
        let (kind, runbook) = fault_of(report);
        add(kind, runbook, &report.faults.join("; "));
        if let Some(replica) = report.replicas.iter().find(|it| !it.failure.is_empty()) {
            let detail = format!("shard {}: {}", replica.shard, replica.failure);
            add(Kind::NodeFault, "QuorateReplicaClosed", &detail);
        }
        if let Some(clock) = &report.clock {
            add(Kind::ClockWrong, "QuorateClockWrong", &clock.detail);
        }
        if let Some(certificate) = &report.certificate {
            add(
                Kind::Certificate,
                "QuorateCertificateExpiresSoon",
                &certificate.detail,
            );
        }
        if view.unresponsive.contains(&id) {
            add(Kind::NodeFault, "QuorateNodeUnresponsive", UNRESPONSIVE);
        }
        if view.absent.iter().any(|absent| absent.node == id) {
            add(Kind::NodeFault, "QuorateNodeDiskReplaced", WITHOUT_DISK);
        }
    }

    /// The faults of shards that have a leader. Each kind is one problem, however many shards have it.
    fn in_led_shards(
        &mut self,
        Evidence {
            status, reports, ..
        }: &Evidence,
    ) {
        let replicas = reports.values().flatten().flat_map(|node| &node.replicas);
        let ahead: Vec<_> = replicas.filter(|it| !it.clock_fault.is_empty()).collect();
        if let Some(replica) = ahead.first() {
            self.add(Kind::ClockWrong, "QuorateClockWrong", &replica.clock_fault);
        }
        let led = status.shards.iter();
        let led = led.filter(|it| !status.shards_without_leader.contains(&it.shard));
        // A silent node is a problem of its own, and leaves its shards unknown.
        let mut short = led.clone().filter(|shard| {
            shard.health() == Health::Bad && !ahead.iter().any(|it| it.shard == shard.shard)
        });
        if let Some(first) = short.next() {
            let mut detail = format!("shard {} {}", first.shard, first.detail);
            if let Some(bad) = first.replicas.iter().find(|it| it.health() == Health::Bad) {
                detail += &format!(" (node {}: {})", bad.node_id, bad.detail);
            }
            match short.count() {
                0 => {}
                more => detail += &format!("; other shards that lack a replica: {more}"),
            }
            self.add(Kind::ReplicasMissing, "QuorateReplicasMissing", detail)
                .remedy("stop no node until the replicas are complete");
        }
        let delay = Duration::from_millis(led.map(|it| it.outbox_lag_ms).max().unwrap_or(0));
        if delay > limits::STOCK_DELAY_MAX {
            let detail = format!(
                "sales of {} s ago are not in their sites' stock yet",
                delay.as_secs()
            );
            self.add(Kind::StockBehind, "QuorateStockDelayed", detail);
        }
    }
}

fn refuses_connections(gateway: &GatewayStatus) -> bool {
    let mut admission = gateway.admission.iter();
    admission.any(|counts| counts.connections_refused_recently > 0)
}

fn has_just_gone(gateway: &GatewayStatus) -> bool {
    gateway.state() == GatewayState::Gone
        && Duration::from_millis(gateway.gone_ms) < limits::GONE_GATEWAY_PROBLEM_TIME
}

/// The name of a gateway, with its host if others have the same name, as the pods of a Deployment do.
fn distinct_name(gateway: &GatewayStatus, all: &[GatewayStatus]) -> String {
    let GatewayStatus { name, host, .. } = gateway;
    if !host.is_empty()
        && all
            .iter()
            .any(|it| !it.public && it.name == *name && it.host != *host)
    {
        return format!("{name} on {host}");
    }
    name.clone()
}

/// Describes the longest delays of any gateway, if they are a problem. Terminals that obey them make no calls, so the share of rejected
/// calls can be small while most customers go unchecked.
fn long_delays(gateways: &Gateways) -> Option<String> {
    let admissions = gateways.list.iter().flat_map(|it| &it.admission);
    let worst = admissions
        .flat_map(|it| &it.site_types)
        .max_by_key(|it| it.delay_ms)?;
    let terminals = match &*worst.site_type {
        "" => "terminals that log in".to_owned(),
        site_type => format!("terminals of site type {site_type}"),
    };
    let delay = Duration::from_millis(worst.delay_ms);
    (delay >= limits::PROBLEM_DELAY_MIN).then(|| {
        let seconds = delay.as_secs();
        format!("an overloaded gateway asks {terminals} to wait about {seconds} s, so they sell unchecked")
    })
}

/// The kind and the runbook of the worst of a node's `faults`.
fn fault_of(report: &StatusResponse) -> (Kind, &'static str) {
    if report.disk_hangs {
        (Kind::DiskHangs, "QuorateDiskHangs")
    } else if report.disk_full {
        (Kind::DiskFull, "QuorateDiskNearlyFull")
    } else {
        (Kind::NodeFault, "QuorateNodeAddressWrong")
    }
}

/// Whether the rule in force allows anybody to buy.
fn is_open(program: &Program, now_ms: i64) -> bool {
    let today = crate::register::day(program, now_ms);
    let rule = program.rule_at(now_ms).filter(|rule| !rule.closed);
    rule.is_some_and(|rule| match rule.window {
        WindowKind::FixedDates { first, last } => (first..=last).contains(&today),
        WindowKind::CalendarWeek | WindowKind::RollingDays(_) => true,
    })
}

/// What brings these shards without a leader back.
fn remedy_for(shards: &[&ShardStatus]) -> String {
    let missing = shards.iter().flat_map(|it| it.missing_for_majority());
    let lost = missing.filter(|replica| replica.health() != Health::Ok);
    let mut nodes: Vec<u64> = lost.map(|replica| replica.node_id).collect();
    nodes.sort_unstable();
    nodes.dedup();
    if nodes.is_empty() {
        return "wait a few seconds for an election, then check the network between the nodes"
            .to_owned();
    }
    format!(
        "bring back {}",
        listed(nodes.iter().map(|node| format!("node {node}")))
    )
}

fn listed(names: impl IntoIterator<Item = impl Into<String>>) -> String {
    let names: Vec<String> = names.into_iter().map(Into::into).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests;
