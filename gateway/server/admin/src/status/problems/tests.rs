#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_gateway_router::nodes::NodeCallError;
use quorate_gateway_view::fixtures::view_with_programs;
use quorate_proto::{
    activity::latency_bucket,
    admin::{ArchiveReport, ArchiveStatus, SiteTypeAdmission},
    ids::ProgramId,
    internal::CallTally,
    program::{Rule, sample},
};

use super::{
    super::{
        assemble,
        tests::{healthy, link, replica, report},
    },
    *,
};

/// Three nodes, two shards, one gateway, and a rule that is in force.
struct Case {
    reports: Reports,
    gateways: Gateways,
    /// The rule of the default program.
    rule: Rule,
    other_rule: Option<Rule>,
    is_being_restored: bool,
    has_no_open_site: bool,
}

impl Case {
    fn kill(&mut self, node: u64) {
        self.reports
            .insert(NodeId(node), Err(NodeCallError::NotListening));
    }

    fn cut_off(&mut self, node: u64) {
        self.reports
            .insert(NodeId(node), Err(NodeCallError::NotConnected));
    }

    fn add_gateway(&mut self, state: GatewayState, gone_ms: u64) {
        self.gateways.list.push(GatewayStatus {
            state: state.into(),
            gone_ms,
            ..GatewayStatus::default()
        });
    }

    fn failed_a_while_ago(&mut self, calls: [u64; 5], in_a_row: u64) {
        self.calls(calls);
        self.gateways.failures_have_ended = true;
        self.gateways.failures_in_a_row = in_a_row;
    }

    fn calls(&mut self, [sales, answered, rejected, failed, invalid]: [u64; 5]) {
        self.gateways.recent = CallTally {
            sales,
            answered,
            rejected,
            failed,
            invalid,
            ..CallTally::default()
        };
    }
}

fn problems_after(change: fn(&mut Case)) -> Vec<Problem> {
    let mut case = Case {
        reports: healthy(),
        gateways: Gateways::default(),
        rule: sample::rule("r1", 0, 2),
        other_rule: None,
        is_being_restored: false,
        has_no_open_site: false,
    };
    case.add_gateway(GatewayState::Ready, 0);
    change(&mut case);
    let program = Program::new(sample::draft(vec![case.rule])).unwrap();
    let mut programs = vec![program];
    programs.extend(case.other_rule.map(|rule| {
        let mut draft = sample::draft(vec![rule]);
        draft.id = ProgramId::parse("other").unwrap();
        Program::new(draft).unwrap()
    }));
    let map = view_with_programs(7, "demo", 2, programs);
    let mut status = assemble(&map, &case.reports, &case.gateways);
    status.being_restored = case.is_being_restored;
    find(&Evidence {
        map: &map,
        reports: &case.reports,
        status: &status,
        gateways: &case.gateways,
        has_no_open_site: case.has_no_open_site,
        ledger_ms: 1_000_000,
    })
}

#[test]
fn an_archive_that_cannot_be_restored_or_pruned_is_a_problem_and_we_sell() {
    let problems = problems_after(|case| {
        let report = ArchiveReport {
            place: "s3://archive".to_owned(),
            fault: "the archive is behind".to_owned(),
            pruning_fault: "it has no period".to_owned(),
            ..ArchiveReport::default()
        };
        case.gateways.archives.push(ArchiveStatus {
            report: Some(report),
            ..ArchiveStatus::default()
        });
    });
    let kinds: Vec<_> = problems.iter().map(Problem::kind).collect();
    assert_eq!(
        (&*kinds, selling(&problems)),
        (
            &[Kind::ArchiveNotRestorable, Kind::ArchiveNotPruned][..],
            Selling::Yes
        )
    );
}

#[test]
fn a_cluster_without_an_archive_needs_a_backup_of_the_last_day() {
    const HOUR_MS: i64 = 3_600_000;
    let map = view_with_programs(7, "demo", 2, Vec::new());
    let mut status = assemble(&map, &healthy(), &Gateways::default());
    let asks = |status: &_, backup_ms| no_archive(&map, status, backup_ms, 100 * HOUR_MS).is_some();
    assert!(asks(&status, None) && asks(&status, Some(0)) && asks(&status, Some(73 * HOUR_MS)));
    assert!(!asks(&status, Some(75 * HOUR_MS)));
    status.archives.push(ArchiveStatus::default());
    assert!(!asks(&status, None));
}

#[test]
fn a_closed_program_beside_an_open_one_is_a_problem_only_if_it_is_the_default() {
    let problems = problems_after(|case| {
        case.other_rule = Some(case.rule.clone());
        case.rule.closed = true;
    });
    assert_eq!(
        (problems[0].kind(), selling(&problems)),
        (Kind::DefaultProgramClosed, Selling::Partly)
    );
    let problems = problems_after(|case| case.other_rule.insert(case.rule.clone()).closed = true);
    assert_eq!(problems, []);
}

#[test]
fn each_fault_is_a_problem_and_decides_whether_we_sell() {
    use Kind::*;
    use Selling::{No, Partly, Unknown, Yes};
    type Row = (fn(&mut Case), Selling, &'static [Kind]);
    let rows: [Row; 35] = [
        (|_| {}, Yes, &[]),
        (
            |it| (1..=2).for_each(|node| it.cut_off(node)),
            Unknown,
            &[GatewayCutOff],
        ),
        (
            // A firewall may refuse connections, and the missing gateway may be selling behind it.
            |it| {
                (1..=2).for_each(|node| it.kill(node));
                it.add_gateway(GatewayState::Gone, 0);
            },
            Unknown,
            &[GatewayCutOff],
        ),
        (
            |it| {
                it.cut_off(3);
                link(&mut it.reports, 1, 3, true, 1);
            },
            Yes,
            &[LinkDown],
        ),
        (
            |it| link(&mut it.reports, 2, 3, false, 0),
            Yes,
            &[LinkDown, ReplicasMissing],
        ),
        (|it| link(&mut it.reports, 2, 3, true, 300), Yes, &[]),
        (
            |it| link(&mut it.reports, 2, 3, true, 490),
            Yes,
            &[LinkSlow],
        ),
        (
            |it| report(&mut it.reports, 2).sync_us = 450_000,
            Yes,
            &[DiskSlow],
        ),
        (|it| it.kill(3), Yes, &[NodeSilent]),
        (
            |it| (1..=2).for_each(|node| it.kill(node)),
            No,
            &[ShardWithoutLeader, NodeSilent],
        ),
        (
            |it| (1..=3).for_each(|node| it.kill(node)),
            Unknown,
            &[NoNodeAnswers],
        ),
        (
            |it| replica(&mut it.reports, 1, 2).is_leader = false,
            Partly,
            &[ShardWithoutLeader],
        ),
        (
            |it| replica(&mut it.reports, 1, 0).is_leader = false,
            Yes,
            &[SystemShardWithoutLeader],
        ),
        (
            |it| replica(&mut it.reports, 3, 2).is_voter = false,
            Yes,
            &[ReplicasMissing],
        ),
        (
            |it| replica(&mut it.reports, 1, 2).outbox_lag_ms = 90_000,
            Yes,
            &[StockBehind],
        ),
        (
            |it| replica(&mut it.reports, 1, 2).records_set_aside = 2,
            Yes,
            &[RecordsSetAside],
        ),
        (
            |it| replica(&mut it.reports, 1, 2).clock_fault = "ahead".to_owned(),
            Yes,
            &[ClockWrong],
        ),
        (
            |it| {
                let node = report(&mut it.reports, 2);
                (node.disk_full, node.faults) = (true, vec!["full".to_owned()]);
            },
            Yes,
            &[DiskFull],
        ),
        (|it| it.is_being_restored = true, No, &[Restoring]),
        (|it| it.rule.closed = true, No, &[NoProgramInForce]),
        (
            |it| it.rule = sample::rule("later", 86_400_000, 2),
            No,
            &[NoProgramInForce],
        ),
        (|it| it.has_no_open_site = true, No, &[NoSiteOpen]),
        (
            |it| it.add_gateway(GatewayState::Gone, 5_000),
            Yes,
            &[GatewayGone],
        ),
        (|it| it.add_gateway(GatewayState::Gone, 5_000_000), Yes, &[]),
        (
            |it| it.add_gateway(GatewayState::NotReady, 0),
            Yes,
            &[GatewayNotReady],
        ),
        (
            |it| it.gateways.list[0].set_state(GatewayState::NotReady),
            No,
            &[GatewayNotReady],
        ),
        (|it| it.calls([500, 1000, 2, 10, 50]), Yes, &[]),
        (|it| it.calls([0, 12, 0, 10, 0]), No, &[CallsFailing]),
        (|it| it.calls([40, 80, 0, 20, 0]), Partly, &[CallsFailing]),
        (|it| it.calls([40, 80, 20, 0, 0]), Partly, &[CallsRejected]),
        (|it| it.calls([0, 0, 0, 0, 20]), Partly, &[CallsInvalid]),
        (|it| it.gateways.failures_in_a_row = 3, No, &[CallsFailing]),
        (
            |it| it.failed_a_while_ago([0, 0, 0, 0, 0], 3),
            Selling::Unknown,
            &[CallsFailing],
        ),
        (
            |it| it.failed_a_while_ago([0, 0, 0, 7, 0], 7),
            Selling::Unknown,
            &[CallsFailing],
        ),
        (
            |it| it.failed_a_while_ago([3, 3, 0, 7, 0], 0),
            Yes,
            &[CallsFailing],
        ),
    ];
    for (row, (change, sells, kinds)) in rows.into_iter().enumerate() {
        let problems = problems_after(change);
        let found: Vec<_> = problems.iter().map(Problem::kind).collect();
        assert_eq!((selling(&problems), &*found), (sells, kinds), "row {row}");
    }
}

#[test]
fn a_cut_off_gateway_names_the_gateway_that_may_be_selling() {
    let problems = problems_after(|it| {
        (1..=2).for_each(|node| it.kill(node));
        it.add_gateway(GatewayState::Gone, 0);
        it.gateways.list[1].name = "gateway-2".to_owned();
    });
    let detail = &problems[0].detail;
    assert!(detail.ends_with("with the missing gateway-2"), "{detail}");
}

#[test]
fn a_lost_shard_says_how_many_people_cannot_buy() {
    let problems = problems_after(|it| replica(&mut it.reports, 1, 2).is_leader = false);
    assert_eq!(
        problems[0].detail,
        "no leader for 1 of 2 shards: about 50% of people cannot buy"
    );
}

#[test]
fn calls_that_fail_beside_a_lost_shard_do_not_mean_that_nobody_can_buy() {
    let problems = problems_after(|it| {
        replica(&mut it.reports, 1, 2).is_leader = false;
        it.gateways.failures_in_a_row = 3;
    });
    assert_eq!(selling(&problems), Selling::Partly);
}

#[test]
fn slow_calls_are_not_reported_as_slower_than_they_are() {
    let problems = problems_after(|it| {
        it.calls([100, 100, 0, 0, 0]);
        let latencies = &mut it.gateways.recent.latencies;
        *latencies = vec![0; LATENCY_BOUNDS_US.len()];
        latencies[latency_bucket(Duration::from_millis(1100))] = 100;
    });
    assert_eq!(
        problems[0].detail,
        "one call in a hundred takes more than 1000 ms"
    );
}

#[test]
fn a_node_is_to_be_replaced_only_while_its_shards_have_a_majority() {
    let advises_it =
        |problems: Vec<Problem>| problems.iter().any(|it| it.remedy.contains("node replace"));
    assert!(advises_it(problems_after(|it| it.kill(3))));
    assert!(!advises_it(problems_after(
        |it| (1..=2).for_each(|node| it.kill(node))
    )));
}

#[test]
fn a_repair_is_advised_for_a_lost_majority_but_not_during_an_election() {
    let remedies = |problems: Vec<Problem>| {
        let each: Vec<_> = problems.into_iter().map(|it| it.remedy).collect();
        each.join("; ")
    };
    // Node 1 leads all shards.
    let election = remedies(problems_after(|it| it.kill(1)));
    assert!(
        election.contains("for an election") && !election.contains("repair"),
        "{election}"
    );
    let loss = remedies(problems_after(|it| (1..=2).for_each(|node| it.kill(node))));
    assert!(
        loss.contains("bring back node 1, node 2") && loss.contains("shard repair"),
        "{loss}"
    );
}

#[test]
fn refused_connections_are_a_problem_while_they_are_recent() {
    fn refuse(case: &mut Case, recently: u64) {
        let admission = case.gateways.list[0].admission.get_or_insert_default();
        admission.connections_refused_total = 9;
        admission.connections_refused_recently = recently;
    }
    assert_eq!(problems_after(|case| refuse(case, 0)), []);
    let problem = &problems_after(|case| refuse(case, 1))[0];
    assert_eq!(
        (problem.kind(), problem.selling()),
        (Kind::ConnectionsRefused, Selling::Partly)
    );
}

#[test]
fn long_pauses_are_a_problem_although_no_call_is_rejected() {
    fn pause(case: &mut Case, delay_ms: u64) {
        let admission = case.gateways.list[0].admission.get_or_insert_default();
        admission.site_types.push(SiteTypeAdmission {
            site_type: "02".to_owned(),
            delay_ms,
            ..SiteTypeAdmission::default()
        });
    }
    assert_eq!(problems_after(|case| pause(case, 500)), []);
    let problem = &problems_after(|case| pause(case, 40_000))[0];
    assert_eq!(
        (problem.kind(), problem.selling()),
        (Kind::CallsRejected, Selling::Partly)
    );
    assert!(problem.detail.contains("site type 02 to wait about 40 s"));
}
