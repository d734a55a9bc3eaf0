//! The steps from running processes with empty disks to a cluster that sells. `quorate open`, local clusters and tests all take them.
//!
//! Invariant: every step is idempotent, and is repeated while the cluster is unavailable.

use std::time::Duration;

use quorate_client::{AdminClient, Operator, StockClient, Terminal, TerminalIdentity};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_core::version::SUPPORTED;
use quorate_link::Env;
use quorate_policy::stored;
use quorate_proto::{
    admin::{
        self, ExpectArchiveRequest, FinishUpgradeRequest, FoundClusterRequest, GetStatusRequest,
        GetStatusResponse, GetUpgradeRequest,
    },
    program::Program,
    v1::GetStockRequest,
};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An operator who founds a cluster.
pub struct Founder {
    /// Needs the roles of a cluster's first operator.
    pub operator: Operator,
    /// For one call.
    pub time_limit: Duration,
    /// How long each step is repeated.
    pub wait: Duration,
    /// The clock for those times.
    pub env: Env,
}

impl Founder {
    /// The operator of a context.
    pub fn of_context(context: &CliContext, wait: Duration) -> Result<Self, Failure> {
        Ok(Self {
            operator: context.operator()?,
            time_limit: context.time_limit,
            wait,
            env: context.env.clone(),
        })
    }

    /// Lets the initial nodes found the cluster. The caller must note the success before it applies a program, and never call
    /// this again: nodes that have lost their disks would found a second cluster (`docs/internals/adr/0023`).
    pub async fn found(&self) -> Result<(), Failure> {
        self.until_done(|| async {
            let method = AdminClient::found_cluster;
            let answer = self
                .operator
                .change(FoundClusterRequest {}, method, self.time_limit)
                .await?;
            if answer.founded {
                return Ok(());
            }
            let failed = answer.failed_seeds.iter();
            let mut failed: Vec<_> = failed
                .map(|(seed, why)| format!("node {seed}: {why}"))
                .collect();
            failed.sort();
            let what = if failed.is_empty() {
                "the gateway reaches its seeds, but they have founded no cluster".to_owned()
            } else {
                format!("the gateway could not ask {}", failed.join("; "))
            };
            Err(not_yet(what))
        })
        .await
    }

    /// Waits until every node answers.
    pub(crate) async fn await_nodes(&self) -> Result<GetStatusResponse, Failure> {
        self.await_status(|status| {
            let silent = silent_nodes(status);
            (!silent.is_empty()).then(|| format!("some node has not joined{silent}"))
        })
        .await
    }

    /// Brings a cluster whose processes all run this binary to its version, also if an earlier release has founded it.
    pub async fn finish_upgrade(&self) -> Result<(), Failure> {
        let latest = SUPPORTED.last.get();
        self.until_done(|| async {
            let (request, method) = (GetUpgradeRequest {}, AdminClient::get_upgrade);
            let answer = self.operator.call(request, method, self.time_limit).await?;
            let upgrade = answer.upgrade.unwrap_or_default();
            if upgrade.cluster_version >= latest {
                return Ok(());
            }
            if upgrade.nodes.iter().any(|node| node.last < latest) {
                return Err(not_yet("some node has not joined with this release"));
            }
            let (request, method) = (FinishUpgradeRequest {}, AdminClient::finish_upgrade);
            let finished = self.operator.change(request, method, self.time_limit);
            finished.await?;
            Ok(())
        })
        .await
    }

    /// Tells the cluster whether it has an archive. If that fails, the cluster still opens.
    pub(crate) async fn expect_archive(&self, expected: bool) {
        let request = ExpectArchiveRequest { expected };
        let noted = self
            .operator
            .change(request, AdminClient::expect_archive, self.time_limit);
        if let Err(failure) = noted.await.map_err(Failure::from) {
            tracing::warn!(%failure, "the cluster has not noted whether it has an archive; `quorate admin status` will ask");
        }
    }

    /// Waits until every shard has a leader.
    pub async fn await_leaders(&self) -> Result<GetStatusResponse, Failure> {
        self.await_status(|status| {
            let shards = &status.shards;
            let are_led = !shards.is_empty() && shards.iter().all(|it| it.leader().is_some());
            (!are_led).then(|| format!("some shards have no leader{}", silent_nodes(status)))
        })
        .await
    }

    /// Waits for a status in which `problem` finds none.
    pub async fn await_status(
        &self,
        problem: impl Fn(&GetStatusResponse) -> Option<String>,
    ) -> Result<GetStatusResponse, Failure> {
        self.until_done(|| async {
            let status = self.status().await?;
            problem(&status).map_or(Ok(status), |what| Err(not_yet(what)))
        })
        .await
    }

    /// Ends when every shard has the program. One that the cluster has already stays as it is.
    pub async fn apply_program(&self, program: &Program) -> Result<(), Failure> {
        self.until_done(|| async {
            let status = self.status().await?;
            match status
                .programs
                .iter()
                .find(|it| it.program == program.id().as_str())
            {
                Some(known) if known.shards_current == known.shards_total => return Ok(()),
                Some(_) => {}
                None => {
                    stored::put(program, 0, false, &self.operator, self.time_limit).await?;
                }
            }
            Err(not_yet(format!(
                "some shards lack program {}",
                program.id()
            )))
        })
        .await
    }

    /// Adds the sites, or updates them.
    pub async fn import_sites(&self, sites: &[admin::Site]) -> Result<(), Failure> {
        self.until_done(|| async {
            self.operator
                .import_sites(sites, self.time_limit, |_| {})
                .await?;
            Ok(())
        })
        .await
    }

    /// Enrols a device at its site.
    pub async fn enrol(&self, identity: &TerminalIdentity) -> Result<(), Failure> {
        self.until_done(|| async {
            self.operator
                .change(
                    identity.enrollment(),
                    AdminClient::enroll_device,
                    self.time_limit,
                )
                .await?;
            Ok(())
        })
        .await
    }

    /// Waits until a gateway serves an enrolled terminal.
    pub(crate) async fn await_service(&self, terminal: &Terminal) -> Result<(), Failure> {
        self.until_done(|| async {
            terminal
                .read(GetStockRequest {}, StockClient::get_stock, self.time_limit)
                .await?;
            Ok(())
        })
        .await
    }

    /// The cluster's status, from one call.
    pub async fn status(&self) -> Result<GetStatusResponse, Failure> {
        let status = self.operator.call(
            GetStatusRequest {},
            AdminClient::get_status,
            self.time_limit,
        );
        Ok(status.await?)
    }

    /// Repeats an attempt while the cluster is unavailable or its outcome unknown.
    async fn until_done<T, Attempt>(&self, attempt: impl Fn() -> Attempt) -> Result<T, Failure>
    where
        Attempt: Future<Output = Result<T, Failure>>,
    {
        let give_up = self.env.monotonic() + self.wait;
        loop {
            let failure = match attempt().await {
                Ok(done) => return Ok(done),
                Err(failure) => failure,
            };
            let may_pass = matches!(failure.exit, Exit::Unavailable | Exit::Unknown);
            if !may_pass || self.env.monotonic() >= give_up {
                return Err(failure);
            }
            self.env.sleep(POLL_INTERVAL).await;
        }
    }
}

/// Completes a sentence with the nodes that do not answer.
fn silent_nodes(status: &GetStatusResponse) -> String {
    let silent = status
        .nodes
        .iter()
        .filter(|it| it.health() == admin::Health::Unknown);
    silent
        .map(|it| format!("; node {} ({}) does not answer", it.node_id, it.address))
        .collect()
}

fn not_yet(what: impl Into<String>) -> Failure {
    Failure::new(Exit::Unavailable, what)
        .next("see the logs of the nodes and `quorate doctor` on their machines, then run this command again")
}
