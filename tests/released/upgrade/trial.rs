//! A cluster under load whose processes change their build, and the checks at its end.

use std::{
    fmt,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    judge::judge_round,
    rolling::{self, Which, check_calls},
    scheme::Scheme,
    shelves::Shelves,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::{admin::GetStatusResponse, program::Program};
use serde_json::Value;

use crate::clerks::Clerks;

/// The node that has not joined the cluster at first.
pub(crate) const JOINING: u64 = 4;

/// Of the workload, between two steps.
const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(120);

/// Generous, because the machine may be busy: the test asserts answers, not their speed.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);

/// One of the two programs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Build {
    Old,
    New,
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// The paths of the two programs.
#[derive(Clone, Debug)]
pub(crate) struct Builds {
    pub(crate) old: PathBuf,
    pub(crate) new: PathBuf,
}

impl Builds {
    pub(crate) fn program(&self, build: Build) -> &Path {
        match build {
            Build::Old => &self.old,
            Build::New => &self.new,
        }
    }
}

/// Three nodes and two gateways, with terminals of today's library and of both programs.
pub(crate) struct Trial {
    pub(crate) cluster: Cluster,
    pub(crate) builds: Builds,
    shelves: Shelves,
    workload: Workload,
    clerks: Clerks,
}

impl Trial {
    /// Founds a cluster with the old build, and starts the load. Without a program, it sells under the cluster's own.
    pub(crate) async fn start(builds: &Builds, program: Option<&Program>) -> anyhow::Result<Self> {
        let options = ClusterOptions {
            shards: 2,
            joining: 1,
            ..ClusterOptions::new(&builds.old.to_string_lossy()).gateways(2)
        };
        let mut cluster = Cluster::start(options).await?;
        // Release 1.2.0 founds a cluster at version 1, and raises the version a moment later. Today's nodes refuse the disks until then.
        let has_risen = async |_: &GetStatusResponse| {
            let upgrade = cluster.cli().run(0, &["admin", "upgrade", "status"]);
            upgrade.is_ok_and(|upgrade| upgrade["cluster_version"] == upgrade["nodes"][0]["last"])
        };
        let what = "the cluster has the version of its release";
        cluster.await_status(what, has_risen).await?;
        let scheme = Scheme::install(&mut cluster, program).await?;
        let load = WorkloadOptions {
            call_time_limit: CALL_TIME_MAX,
            ..WorkloadOptions::with_slips(45)
        };
        Ok(Self {
            shelves: Shelves::stock_up_under(&scheme, &cluster).await?,
            clerks: Clerks::start(&cluster, builds)?,
            workload: Workload::under(&scheme, &cluster, load).await?,
            builds: builds.clone(),
            cluster,
        })
    }

    /// Restarts a process with this build, and lets the terminals sell.
    pub(crate) async fn restart(&mut self, process: Which, build: Build) -> anyhow::Result<()> {
        let name = &process.of(&mut self.cluster).name;
        println!("{name} restarts with the {build} build");
        rolling::restart(&mut self.cluster, process, self.builds.program(build)).await?;
        self.sell().await
    }

    /// Waits until every kind of terminal has made further sales.
    pub(crate) async fn sell(&self) -> anyhow::Result<()> {
        self.workload.await_grants(SALES, SALES_TIME_MAX).await?;
        self.clerks.await_round(SALES_TIME_MAX)
    }

    /// Runs `quorate admin` of this build, which must succeed.
    pub(crate) fn admin(&self, build: Build, arguments: &[&str]) -> anyhow::Result<Value> {
        let cli = Cli::new(self.builds.program(build), &self.cluster.context());
        let ran = cli.run(0, &[&["admin"], arguments].concat());
        ran.with_context(|| format!("the {build} program"))
    }

    /// Ends the load, and checks the history, the counts, the stock and the replicas. After a failure, the files stay.
    pub(crate) async fn finish(self, played: anyhow::Result<()>) -> anyhow::Result<()> {
        let mut cluster = self.cluster;
        let judged = async {
            played?;
            let history = self.workload.finish().await?;
            check_calls(&history)?;
            let of_clerks = self.clerks.finish(&cluster).await?;
            self.shelves.judge(&cluster, &history).await?;
            let (report, _) = judge_round(&cluster, history, of_clerks).await?;
            println!("{report}");
            println!(
                "the two programs made {} sales and {} slips",
                of_clerks.grants, of_clerks.slips
            );
            anyhow::Ok(())
        };
        let judged = judged.await;
        judged.with_context(|| format!("files and logs: {}", cluster.keep().display()))
    }
}
