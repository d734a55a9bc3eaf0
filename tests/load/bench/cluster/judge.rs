//! Checks the history of each load. Two loads run first, on a cluster without sales: its counts must equal theirs, and their
//! people buy until they are denied.

use std::{fs, path::PathBuf};

use anyhow::ensure;
use quorate_harness::{checker, cluster::Cluster, judge::judge_file, scheme::Scheme};
use serde_json::Value;

use crate::{freshness, throughput};

/// The steady load: visits and people. Each asks for 30 % of the smallest ration, so that such a holder's fourth sale is denied.
const VISITS: &str = "20000";
const PEOPLE: &str = "4000";
/// The morning: people, arrivals a second, and sites.
const MORNING_PEOPLE: &str = "4000";
const MORNING_RATE: &str = "800";
const MORNING_SITES: u32 = 20;

/// Checks one load after the other.
pub(crate) struct Judge {
    history: PathBuf,
    loads: u64,
    scheme: Scheme,
    /// Checked so far.
    pub(crate) calls: usize,
}

impl Judge {
    pub(crate) fn new(cluster: &Cluster, scheme: &Scheme) -> Self {
        Self {
            history: cluster.path("history-load.jsonl"),
            loads: 0,
            scheme: scheme.clone(),
            calls: 0,
        }
    }

    /// The arguments that give a load its own people and a history.
    pub(crate) fn arguments(&mut self) -> [String; 6] {
        self.loads += 1;
        let history = self.history.to_string_lossy();
        [
            "--seed",
            &self.loads.to_string(),
            "--program",
            self.scheme.program().id().as_str(),
            "--history",
            &history,
        ]
        .map(str::to_owned)
    }

    /// Checks the history of the load with the last arguments.
    pub(crate) fn judge(&mut self) -> anyhow::Result<checker::Report> {
        let report = judge_file(&self.history)?;
        self.calls += report.calls;
        Ok(report)
    }

    /// Runs a load and checks it. Returns the reports of the load and of the checker.
    pub(crate) fn play(
        &mut self,
        cluster: &Cluster,
        load: &[&str],
    ) -> anyhow::Result<(Value, checker::Report)> {
        let arguments = self.arguments();
        let arguments = arguments.iter().map(String::as_str);
        let arguments: Vec<&str> = load.iter().copied().chain(arguments).collect();
        let played = throughput::load(cluster, &arguments)?;
        Ok((played, self.judge()?))
    }

    /// Runs the first two loads.
    pub(crate) fn play_first(&mut self, cluster: &Cluster) -> anyhow::Result<()> {
        let quantity = (self.scheme.holders.units_max() * 3)
            .div_ceil(10)
            .to_string();
        let steady = ["--count", VISITS, "--citizens", PEOPLE, "--qty", &quantity];
        self.play_counted(
            cluster,
            "steady",
            &[&steady[..], &["--checks", "0.2"]].concat(),
        )?;
        let sites = cluster.path("sites.csv");
        fs::write(&sites, freshness::sites(MORNING_SITES))?;
        let sites = sites.to_string_lossy();
        let morning = ["--profile", "morning", "--citizens", MORNING_PEOPLE];
        let pace = ["--rate", MORNING_RATE, "--sites", &sites];
        self.play_counted(cluster, "morning", &[morning, pace].concat())
    }

    /// Runs a load without other sales, and compares its counts with the cluster's.
    fn play_counted(&mut self, cluster: &Cluster, name: &str, load: &[&str]) -> anyhow::Result<()> {
        println!("checking a {name} load");
        let (played, report) = self.play(cluster, &[load, &["--verify"]].concat())?;
        println!("{report}");
        ensure!(
            played["verify"]["agrees"] == true && played["sales"]["granted"] == report.grants,
            "the cluster, the load and its history count differently: {played}"
        );
        Ok(())
    }
}
