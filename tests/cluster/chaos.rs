//! Short runs of `make chaos` with faults that need no privileges.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_chaos::{
    capabilities::Capabilities,
    events::Event,
    kind::Kind,
    report::RunReport,
    run::{RunOptions, run},
    schedule::Schedule,
    volume,
};
use quorate_harness::{
    cluster::ClusterOptions,
    scheme::{self, FUEL},
};
use tokio::runtime::Builder;

use crate::PROGRAM;

/// Injects each of these kinds once, in an order that depends on the seed. Requests the end after so many steps.
fn inject(
    kinds: &[Kind],
    seed: u64,
    stop_requested_after: usize,
    operations: bool,
    scheme: Option<&str>,
    events: &[Event],
) {
    let directory = tempfile::Builder::new()
        .prefix(&volume::run_directory_prefix())
        .tempdir()
        .expect("a temporary directory");
    let stop_requested = Arc::new(AtomicBool::new(false));
    let options = RunOptions {
        cluster: ClusterOptions::new(PROGRAM),
        scheme: scheme.map(|name| scheme::read(name).expect("a shipped program")),
        directory: directory.path().to_owned(),
        capabilities: Capabilities::probe_without_volumes(directory.path()),
        seed,
        duration: Duration::MAX / 2,
        steps_max: kinds.len(),
        stop_requested: stop_requested.clone(),
        steps_per_round: kinds.len(),
        clients: 16,
        interval: Duration::from_millis(10),
        // No limit is checked here.
        watch: Duration::from_secs(1),
        fill: 0,
        operations,
        events: events.to_vec(),
    };
    for kind in kinds {
        assert_eq!(options.capabilities.missing(*kind), None, "{kind}");
    }
    let mut report = RunReport::default();
    let mut schedule = Schedule::new(seed, kinds).unmixed();
    let runtime = Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a runtime");
    let last = format!("step {stop_requested_after}: ");
    let mut report_line = |line: &str| {
        println!("{line}");
        stop_requested.fetch_or(line.starts_with(&last), Ordering::Relaxed);
    };
    let done = runtime.block_on(run(&options, &mut schedule, &mut report, &mut report_line));
    if let Err(error) = done {
        let _kept = directory.keep();
        panic!("{error:?}");
    }
    assert_eq!(report.steps.len(), stop_requested_after);
    let mut proof = report.steps.iter().flat_map(|step| &step.proof);
    assert_eq!(
        proof.any(|line| line.ends_with("are done") && !line.ends_with(" 0 are done")),
        operations
    );
    for event in events {
        assert!(report.count(*event) > 0, "{event:?}");
    }
    assert!(report.operations > 0 && report.grants > 0);
    if scheme.is_some() {
        let calls: Vec<_> = report.changes.keys().collect();
        assert_eq!(
            calls,
            ["block", "correct", "grant", "hold", "import", "undo"]
        );
    }
}

#[test]
fn faults_of_processes_links_clocks_and_syncs_during_operations() {
    let kinds = [
        Kind::PauseNode,
        Kind::PartitionOneWay,
        Kind::LossyLinks,
        Kind::ClockAhead,
        Kind::FailingSync,
    ];
    inject(&kinds, 1, kinds.len(), true, Some(FUEL), &[]);
}

#[test]
fn a_repair_a_new_rule_and_a_new_pepper_are_checked_and_restored() {
    let kinds = [Kind::Repair, Kind::KillNode];
    inject(&kinds, 4, kinds.len(), false, Some(FUEL), &Event::ALL);
}

#[test]
fn a_disk_with_lost_writes_is_refused() {
    inject(
        &[Kind::StaleCopy, Kind::LostDatabase],
        2,
        2,
        false,
        None,
        &[],
    );
}

#[test]
fn a_run_that_ends_early_is_checked() {
    inject(&[Kind::PauseNode, Kind::LossyLinks], 3, 1, false, None, &[]);
}
