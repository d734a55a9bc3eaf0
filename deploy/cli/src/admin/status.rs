//! `quorate admin status`: shows whether the cluster sells, its problems, and its nodes, shards, replicas and programs.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Painter, Style, bytes, enum_word, table},
        time,
    },
};
use quorate_proto::admin::{
    ArchiveStatus, GetStatusResponse, Health, Placement, Problem, ProblemKind, ReplicaStatus,
    Selling, ShardStatus,
};

use super::majority;

/// All pairs of three zones. The JSON output has every pair.
const ZONE_LINES_SHOWN: usize = 3;

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// Exit with 5 if nobody can buy, a shard does not sell, or no gateway that reaches most nodes answers; with 6 if no node may be
    /// stopped, calls fail or are rejected, production lacks a recent backup, or there is any other problem that is not harmless; else with 0
    #[arg(long)]
    check: bool,
}

pub(crate) async fn run(args: &StatusArgs, context: &CliContext) -> Result<Exit, Failure> {
    let status = context.status().await?;
    let own = context.file.operator()?;
    let status = with_expiries(status, &own.ca_pem, &own.cert_pem, context);
    context
        .output
        .print_message(&status, |painter| render(&status, painter))?;
    Ok(if args.check {
        verdict(&status)
    } else {
        Exit::Ok
    })
}

/// Adds the problems of the caller's own certificate and authority, which the cluster cannot know.
pub(crate) fn with_expiries(
    mut status: GetStatusResponse,
    ca_pem: &[u8],
    cert_pem: &[u8],
    context: &CliContext,
) -> GetStatusResponse {
    let expiries = context.expiries(ca_pem, Some(cert_pem)).into_iter();
    status.problems.extend(expiries.map(|expiry| Problem {
        kind: ProblemKind::Certificate.into(),
        selling: Selling::Yes.into(),
        detail: expiry.text(&context.time_zone),
        remedy: String::new(),
        runbook: "QuorateCertificateExpiresSoon".to_owned(),
    }));
    status
}

/// The exit code of `--check`.
fn verdict(status: &GetStatusResponse) -> Exit {
    let is_stopped = |shard: &ShardStatus| {
        shard.leader().is_none() || status.shards_without_leader.contains(&shard.shard)
    };
    let mut data_shards = status.shards.iter().filter(|shard| shard.shard != 0);
    let harmful = || status.problems.iter().filter(|it| !is_harmless(it));
    if status.being_restored
        || status.gateway_cut_off
        || data_shards.any(is_stopped)
        || harmful().any(|it| it.selling() == Selling::No)
    {
        Exit::Unavailable
    } else if status.health() == Health::Ok && harmful().next().is_none() {
        Exit::Ok
    } else {
        Exit::Difference
    }
}

/// Whether the check passes in spite of it. A kind that is not listed fails, and so does one of a later release.
fn is_harmless(problem: &Problem) -> bool {
    match problem.kind() {
        // An operator has ended the program, or has not opened a site.
        ProblemKind::NoProgramInForce | ProblemKind::NoSiteOpen => true,
        // The failures have ended. At night, no call may come for hours to show that their cause is gone.
        ProblemKind::CallsFailing => matches!(problem.selling(), Selling::Yes | Selling::Unknown),
        // Calls still get their answers. If they no longer do, that is another problem.
        ProblemKind::CallsSlow | ProblemKind::LinkSlow | ProblemKind::DiskSlow => true,
        // Another gateway sells, and one that was retired on purpose is listed for an hour.
        ProblemKind::GatewayGone => true,
        // Any one node may be stopped. The health is bad if one of three or more zones is indispensable.
        ProblemKind::PlacementUnmet | ProblemKind::ZoneIndispensable => true,
        _ => false,
    }
}

/// The health in the heading here and in the console: `ok` only if the check passes. That in the answer covers only nodes and shards.
pub(crate) fn overall_health(status: &GetStatusResponse) -> Health {
    match status.health() {
        Health::Ok if verdict(status) != Exit::Ok => Health::Bad,
        health => health,
    }
}

fn render(status: &GetStatusResponse, painter: Painter) -> String {
    let overall = overall_health(status);
    let style = match overall {
        Health::Ok => Style::Good,
        Health::Bad => Style::Bad,
        Health::Unknown | Health::Unspecified => Style::Warning,
    };
    let headline = format!(
        "{} {}",
        painter.paint(Style::Strong, &status.cluster_id),
        painter.paint(style, &health(overall))
    );
    let headline = match &*status.detail {
        "" => headline,
        detail => format!("{headline}: {detail}"),
    };
    let upgrade = status.upgrade.as_ref().and_then(super::upgrade::unfinished);
    let heading = [
        Some(headline),
        majority::advice(status).map(|advice| painter.paint(Style::Bad, &advice)),
        tolerated_silence(status),
        (!status.founding.is_empty()).then(|| format!("founding {}", status.founding)),
        status.placement.as_ref().map(placement_goal),
        upgrade.map(|upgrade| painter.paint(Style::Warning, &upgrade)),
    ];
    let heading: Vec<_> = heading.into_iter().flatten().collect();
    let tables = [nodes(status), shards(status), programs(status)];
    let parts = [heading.join("\n"), selling(status, painter)].into_iter();
    let parts = parts.chain(bottlenecks(status, painter));
    let parts = parts.chain(round_trips(status));
    let parts = parts.chain(status.archives.iter().filter_map(archive));
    parts.chain(tables).collect::<Vec<_>>().join("\n\n")
}

/// The goal in one line.
pub(super) fn placement_goal(goal: &Placement) -> String {
    let leaders = match &*goal.leader_zones {
        [] => "all zones".to_owned(),
        zones => zones.join(", or else "),
    };
    let replicas = goal.replicas;
    format!("placement goal: {replicas} replicas, leaders in {leaders}")
}

/// Whether people can buy, and each problem.
fn selling(status: &GetStatusResponse, painter: Painter) -> String {
    let (style, verdict) = match status.selling() {
        Selling::Yes if status.problems.is_empty() => (Style::Good, "people can buy"),
        Selling::Yes => (Style::Warning, "people can buy, but:"),
        Selling::Partly => (Style::Bad, "some people cannot buy:"),
        Selling::Unknown if status.gateway_cut_off => (
            Style::Bad,
            "this gateway cannot sell, and cannot tell whether others can:",
        ),
        Selling::Unknown if awaits_a_call(status) => (
            Style::Warning,
            "the next call will show whether people can buy:",
        ),
        Selling::Unknown | Selling::Unspecified => (Style::Bad, "people probably cannot buy:"),
        Selling::No => (Style::Bad, "nobody can buy:"),
    };
    let mut lines = vec![painter.paint(style, verdict)];
    lines.extend(status.problems.iter().map(problem));
    let answering = status.gateways.iter().find(|it| it.answering);
    if let Some(gateway) = answering.filter(|_| !status.problems.is_empty()) {
        lines.push(format!("answered by {}", gateway.name));
    }
    lines.join("\n")
}

/// Whether the worst problem is that earlier calls have failed.
fn awaits_a_call(status: &GetStatusResponse) -> bool {
    let worst = status.problems.first();
    worst.is_some_and(|it| it.kind() == ProblemKind::CallsFailing)
}

fn problem(problem: &Problem) -> String {
    let remedy = match &*problem.remedy {
        "" => String::new(),
        remedy => format!("\n  next: {remedy}"),
    };
    let (detail, anchor) = (&problem.detail, problem.runbook.to_lowercase());
    format!("- {detail}{remedy}\n  runbook: docs/operating/runbooks.md#{anchor}")
}

/// What an archive can restore. Why it cannot is among the problems.
fn archive(status: &ArchiveStatus) -> Option<String> {
    let report = status.report.as_ref()?;
    let shown = |at| time::format(at, &TimeZone::UTC, "%Y-%m-%dT%H:%M:%SZ");
    let mut parts = vec![match report.restorable_from {
        Some(from) => {
            let (from, until) = (shown(Some(from)), shown(report.restorable_until));
            let was = if status.silent { "was " } else { "" };
            format!("{was}restorable from {from} until {until}")
        }
        None => "not restorable to the present".to_owned(),
    }];
    parts.extend(
        report
            .proven_at
            .map(|at| format!("last proven {}", shown(Some(at)))),
    );
    if status.silent {
        parts.push(format!("last reported {}", shown(status.reported_at)));
    }
    let notes = report.notes.iter();
    let notes: String = notes.map(|note| format!("\n  note: {note}")).collect();
    Some(format!(
        "archive {}\n  {}{notes}",
        report.place,
        parts.join("; ")
    ))
}

/// Explains an `unknown` cluster whose only fault is silent nodes, each of which makes all its shards `unknown` too.
fn tolerated_silence(status: &GetStatusResponse) -> Option<String> {
    let is_led = |shard: &ShardStatus| {
        let replicas = shard.replicas.iter();
        let healthy = replicas.filter(|replica| replica.voter && replica.health() == Health::Ok);
        shard.leader().is_some() && 2 * healthy.count() > shard.replicas.len()
    };
    let nodes = status.nodes.iter();
    let silent = nodes.filter(|node| node.health() == Health::Unknown);
    let silent: Vec<_> = silent
        .map(|node| format!("node {}", node.node_id))
        .collect();
    let is_tolerated = status.health() == Health::Unknown
        && !silent.is_empty()
        && status.shards.iter().all(is_led);
    is_tolerated.then(|| {
        let silent = silent.join(", ");
        format!("no answer from {silent}; every shard still has a leader and a majority")
    })
}

/// "ok", "bad" or "unknown".
fn health(health: Health) -> String {
    enum_word(health.as_str_name(), "HEALTH_")
}

fn nodes(status: &GetStatusResponse) -> String {
    let head = [
        "node",
        "health",
        "release",
        "address",
        "zone",
        "leads",
        "replicas",
        "memory",
        "written",
        "disk free",
        "",
    ];
    let rows = status.nodes.iter().map(|node| {
        [
            node.node_id.to_string(),
            health(node.health()),
            node.release.clone(),
            node.address.clone(),
            node.zone.clone(),
            node.leaders.to_string(),
            node.replicas.to_string(),
            bytes(node.memory_bytes),
            bytes(node.written_bytes),
            match node.disk_free_bytes {
                0 => "-".to_owned(),
                free => bytes(free),
            },
            match (node.drained, has_replicas(status, node.node_id)) {
                (true, true) => format!("draining {}", node.detail),
                (true, false) => format!("drained {}", node.detail),
                (false, _) => node.detail.clone(),
            },
        ]
    });
    table(head, &[0, 5, 6, 7, 8, 9], rows)
}

/// Whether the shard map places replicas on a node. Its own count is missing if it does not answer.
fn has_replicas(status: &GetStatusResponse, node: u64) -> bool {
    let mut replicas = status.shards.iter().flat_map(|shard| &shard.replicas);
    replicas.any(|replica| replica.node_id == node)
}

fn shards(status: &GetStatusResponse) -> String {
    let head = [
        "shard",
        "health",
        "ring from",
        "epoch",
        "leader",
        "term",
        "replicas",
        "lag",
        "to sites",
        "records",
        "sales/s",
        "",
    ];
    let rows = status.shards.iter().map(|shard| {
        let system = shard.shard == 0;
        [
            shard.shard.to_string(),
            health(shard.health()),
            if system {
                "system".to_owned()
            } else {
                format!("{:016x}", shard.range_first)
            },
            shard.epoch.to_string(),
            shard
                .leader()
                .map_or("unknown".to_owned(), |node| format!("node {node}")),
            shard.term.to_string(),
            replicas(shard),
            lag(shard),
            to_sites(shard),
            shard
                .load
                .map_or("-".to_owned(), |it| bytes(it.record_bytes)),
            sales_per_second(shard),
            detail(shard),
        ]
    });
    table(head, &[0, 3, 5, 7, 8, 9, 10], rows)
}

/// The nodes with a replica, each with a mark if it is not healthy.
fn replicas(shard: &ShardStatus) -> String {
    let one = |replica: &ReplicaStatus| {
        let mark = match (replica.health(), replica.voter) {
            (Health::Bad, _) => "!",
            (Health::Unknown | Health::Unspecified, _) => "?",
            (Health::Ok, false) => "+",
            (Health::Ok, true) => "",
        };
        format!("{}{mark}", replica.node_id)
    };
    let all: Vec<_> = shard.replicas.iter().map(one).collect();
    all.join(" ")
}

/// The largest lag of a replica that answered.
fn lag(shard: &ShardStatus) -> String {
    let answered = shard
        .replicas
        .iter()
        .filter(|replica| replica.health() != Health::Unknown);
    answered
        .map(|replica| replica.lag)
        .max()
        .map_or("-".to_owned(), |lag| lag.to_string())
}

/// Sales that have not reached their sites' stock, and the age of the oldest.
fn to_sites(shard: &ShardStatus) -> String {
    match (shard.leader(), shard.outbox_pending) {
        (None, _) => "-".to_owned(),
        (Some(_), 0) => "0".to_owned(),
        (Some(_), pending) => format!("{pending} · {} ms", shard.outbox_lag_ms),
    }
}

fn sales_per_second(shard: &ShardStatus) -> String {
    let per_minute = shard.load.and_then(|load| load.sales_per_minute);
    per_minute.map_or("-".to_owned(), |sales| {
        format!("{:.1}", sales as f64 / 60.0)
    })
}

/// What keeps the cluster from selling more, or else how busy its processors are. `None` if that has not been measured.
fn bottlenecks(status: &GetStatusResponse, painter: Painter) -> Option<String> {
    let found = status.bottlenecks.iter();
    let found =
        found.map(|it| painter.paint(Style::Warning, &format!("bottleneck: {}", it.detail)));
    let found: Vec<String> = found.collect();
    if !found.is_empty() {
        return Some(found.join("\n"));
    }
    let nodes = status.nodes.iter().filter_map(|it| it.processor_percent);
    let gateways = status.gateways.iter().filter(|it| !it.public);
    let gateways = gateways.filter_map(|it| it.processor_percent);
    let processors = format!(
        "the processors of nodes are up to {} % busy, and those of gateways up to {} %",
        nodes.max()?,
        gateways.max()?
    );
    let mut problems = status.problems.iter();
    Some(
        if problems.any(|it| it.kind() == ProblemKind::CallsRejected) {
            format!(
                "bottleneck unknown: calls are rejected, although {processors}; `quorate admin admission` shows whose calls"
            )
        } else {
            format!("no bottleneck: {processors}")
        },
    )
}

/// The slowest lines between zones; `None` if none has been measured.
fn round_trips(status: &GetStatusResponse) -> Option<String> {
    let mut lines: Vec<_> = status.zone_lines.iter().collect();
    lines.sort_by_key(|line| std::cmp::Reverse(line.round_trip_us));
    let shown = lines.iter().take(ZONE_LINES_SHOWN).map(|line| {
        let ms = line.round_trip_us as f64 / 1000.0;
        format!("{} to {} {ms:.1} ms", line.zone, line.other_zone)
    });
    let shown: Vec<String> = shown.collect();
    let which = if lines.len() > shown.len() {
        "longest round trips"
    } else {
        "round trips"
    };
    (!shown.is_empty()).then(|| format!("{which}: {}", shown.join(", ")))
}

fn detail(shard: &ShardStatus) -> String {
    let of_replicas = shard
        .replicas
        .iter()
        .filter(|replica| replica.health() == Health::Bad && !replica.detail.is_empty())
        .map(|replica| format!("node {}: {}", replica.node_id, replica.detail));
    let mut all: Vec<_> = of_replicas.collect();
    if !shard.detail.is_empty() {
        all.insert(0, shard.detail.clone());
    }
    all.join("; ")
}

fn programs(status: &GetStatusResponse) -> String {
    let rows = status.programs.iter().map(|program| {
        [
            program.program.clone(),
            program.version.to_string(),
            format!("{} of {}", program.shards_current, program.shards_total),
        ]
    });
    let programs = table(["program", "version", "in force at shards"], &[1], rows);
    let marks = "replicas: ! bad, ? no answer, + does not vote yet";
    format!("{programs}\n\n{marks}")
}

#[cfg(test)]
mod tests {
    use quorate_common::ui::output::{Format, Output};
    use quorate_proto::admin::{GatewayStatus, NodeStatus};

    use super::*;

    fn replica(node_id: u64, health: Health, lag: u64) -> ReplicaStatus {
        ReplicaStatus {
            node_id,
            health: health.into(),
            lag,
            voter: true,
            ..ReplicaStatus::default()
        }
    }

    #[test]
    fn the_check_tells_a_degraded_cluster_from_one_that_does_not_sell() {
        let status = |health: Health, stopped: &[u32]| {
            let shard = |shard| ShardStatus {
                shard,
                leader_node: 1,
                ..ShardStatus::default()
            };
            GetStatusResponse {
                health: health.into(),
                shards: vec![shard(0), shard(1)],
                shards_without_leader: stopped.to_vec(),
                ..GetStatusResponse::default()
            }
        };
        assert_eq!(verdict(&status(Health::Ok, &[])), Exit::Ok);
        assert_eq!(verdict(&status(Health::Unknown, &[])), Exit::Difference);
        assert_eq!(verdict(&status(Health::Bad, &[0])), Exit::Difference);
        assert_eq!(verdict(&status(Health::Bad, &[1])), Exit::Unavailable);
        let mut restoring = status(Health::Bad, &[]);
        restoring.being_restored = true;
        assert_eq!(verdict(&restoring), Exit::Unavailable);
        let mut of_earlier_release = status(Health::Unknown, &[]);
        of_earlier_release.shards[1].leader_node = 0;
        assert_eq!(verdict(&of_earlier_release), Exit::Unavailable);
    }

    #[test]
    fn only_harmless_problems_pass_the_check_and_leave_the_heading_ok() {
        use ProblemKind as Kind;
        for (kind, selling, exit) in [
            (Kind::NoProgramInForce as i32, Selling::No, Exit::Ok),
            (Kind::CallsFailing as i32, Selling::Unknown, Exit::Ok),
            (Kind::DiskSlow as i32, Selling::Yes, Exit::Ok),
            (Kind::CallsFailing as i32, Selling::No, Exit::Unavailable),
            (Kind::CallsFailing as i32, Selling::Partly, Exit::Difference),
            (
                Kind::CallsRejected as i32,
                Selling::Partly,
                Exit::Difference,
            ),
            (
                Kind::ConnectionsRefused as i32,
                Selling::Partly,
                Exit::Difference,
            ),
            (Kind::SalesKept as i32, Selling::Yes, Exit::Difference),
            (Kind::NoArchive as i32, Selling::Yes, Exit::Difference),
            (
                Kind::DefaultProgramClosed as i32,
                Selling::Partly,
                Exit::Difference,
            ),
            (i32::MAX, Selling::Yes, Exit::Difference),
        ] {
            let status = GetStatusResponse {
                cluster_id: "national".to_owned(),
                health: Health::Ok.into(),
                problems: vec![Problem {
                    kind,
                    selling: selling.into(),
                    ..Problem::default()
                }],
                ..GetStatusResponse::default()
            };
            assert_eq!(verdict(&status), exit, "{kind} {selling:?}");
            let text = render(&status, Output::new(Format::Table, true).painter());
            assert_eq!(text.starts_with("national ok"), exit == Exit::Ok, "{text}");
        }
    }

    #[test]
    fn a_problem_is_shown_with_its_remedy_and_runbook() {
        let status = GetStatusResponse {
            founding: "00c0ffee".to_owned(),
            selling: Selling::Yes.into(),
            problems: vec![Problem {
                detail: "node 2 does not answer".to_owned(),
                remedy: "start it".to_owned(),
                runbook: "QuorateNodeDown".to_owned(),
                ..Problem::default()
            }],
            ..GetStatusResponse::default()
        };
        let text = render(&status, Output::new(Format::Table, true).painter());
        let expected = "\nfounding 00c0ffee\n\npeople can buy, but:\n- node 2 does not answer\n  next: start it\n  \
                        runbook: docs/operating/runbooks.md#quoratenodedown\n";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn a_cluster_that_rejects_calls_is_not_said_to_have_no_bottleneck() {
        let mut status = GetStatusResponse {
            nodes: vec![NodeStatus::default()],
            gateways: vec![GatewayStatus::default()],
            ..GetStatusResponse::default()
        };
        status.nodes[0].processor_percent = Some(40);
        status.gateways[0].processor_percent = Some(50);
        let painter = Output::new(Format::Table, true).painter();
        let line = |status: &_| bottlenecks(status, painter).expect("both were measured");
        assert!(line(&status).starts_with("no bottleneck: "));
        status.problems.push(Problem {
            kind: ProblemKind::CallsRejected.into(),
            ..Problem::default()
        });
        assert!(line(&status).starts_with("bottleneck unknown: "));
    }

    #[test]
    fn a_node_is_drained_only_when_it_has_no_replica() {
        let drained = |node_id| NodeStatus {
            node_id,
            drained: true,
            ..NodeStatus::default()
        };
        let status = GetStatusResponse {
            nodes: vec![drained(1), drained(2)],
            shards: vec![ShardStatus {
                replicas: vec![replica(1, Health::Unknown, 0)],
                ..ShardStatus::default()
            }],
            ..GetStatusResponse::default()
        };
        let table = nodes(&status);
        let last_words = table
            .lines()
            .filter_map(|line| line.split_whitespace().last());
        assert_eq!(
            last_words.skip(1).collect::<Vec<_>>(),
            ["draining", "drained"]
        );
    }

    #[test]
    fn silent_nodes_are_called_harmless_only_while_every_shard_has_a_leader_and_a_majority() {
        let summary = |leader_node, silent: &[u64]| {
            let health = |node| {
                if silent.contains(&node) {
                    Health::Unknown
                } else {
                    Health::Ok
                }
            };
            let node = |node_id| NodeStatus {
                node_id,
                health: health(node_id).into(),
                ..NodeStatus::default()
            };
            tolerated_silence(&GetStatusResponse {
                health: Health::Unknown.into(),
                nodes: (1..=3).map(node).collect(),
                shards: vec![ShardStatus {
                    leader_node,
                    replicas: (1..=3).map(|id| replica(id, health(id), 0)).collect(),
                    ..ShardStatus::default()
                }],
                ..GetStatusResponse::default()
            })
        };
        assert!(summary(1, &[2]).is_some_and(|it| it.starts_with("no answer from node 2;")));
        assert_eq!(summary(0, &[2]), None, "no leader");
        assert_eq!(summary(1, &[2, 3]), None, "a leader without a majority");
    }

    #[test]
    fn a_replica_without_an_answer_is_unknown() {
        let shard = ShardStatus {
            shard: 1,
            health: Health::Unknown.into(),
            detail: "no leader has answered".to_owned(),
            replicas: vec![
                replica(1, Health::Ok, 0),
                replica(2, Health::Unknown, 99),
                replica(3, Health::Bad, 7),
            ],
            ..ShardStatus::default()
        };
        assert_eq!(replicas(&shard), "1 2? 3!");
        assert_eq!(lag(&shard), "7");
        let status = GetStatusResponse {
            cluster_id: "demo".to_owned(),
            health: Health::Unknown.into(),
            shards: vec![shard],
            ..GetStatusResponse::default()
        };
        let text = render(&status, Output::new(Format::Table, true).painter());
        assert!(text.starts_with("demo unknown\n"), "{text}");
        assert!(text.contains("no leader has answered"), "{text}");
    }
}
