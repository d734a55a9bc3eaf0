//! A cluster at a quarter to nine: founded, with its sites, devices, holders and archiver.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use quorate_client::AdminClient;
use quorate_harness::{
    archive::Archiver,
    chart::thousands,
    cluster::{Cluster, ClusterOptions},
    scheme::Scheme,
};
use quorate_link::Env;
use quorate_proto::{admin::IssueCardsRequest, counts::ShardTotals};
use quorate_workload::Holders;

use crate::{
    country::Country,
    past,
    ration::Ration,
    schedule::{self, Customer},
    size::Size,
};

/// For one call of the preparation.
const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// For any condition, plus [`WAIT_PER_HOLDER`]: the base backup reads every record.
const WAIT_MIN: Duration = Duration::from_secs(180);
const WAIT_PER_HOLDER: Duration = Duration::from_micros(200);
/// A gateway admits 8 calls of each operator at once, and 32 of all.
const OPERATORS: u32 = 3;
const CALLS_PER_OPERATOR: usize = 8;
/// As many as a gateway issues at once.
const CARDS_PER_CALL: usize = 1000;
/// The deliberate bug of the control.
const NO_ADMISSION: &str = "no-admission";
/// Of each process, after a failure.
const LOG_LINES_SHOWN: usize = 8;

pub(crate) struct Stage {
    /// Before the cluster, so that it ends before its directory is removed.
    pub(crate) archiver: Archiver,
    pub(crate) cluster: Cluster,
    pub(crate) country: Country,
    pub(crate) ration: Ration,
    pub(crate) holders: Holders,
    /// Of the earlier weeks.
    pub(crate) past: ShardTotals,
    /// The holders before this one have come.
    next_holder: u32,
}

impl Stage {
    pub(crate) async fn prepare(
        program: &Path,
        directory: Option<PathBuf>,
        ration: Ration,
        size: Size,
    ) -> anyhow::Result<Self> {
        let (env, holders) = (Env::system(), ration.holders()?);
        ensure!(
            u64::from(size.holders) <= holders.count(),
            "the program has only {} IDs",
            holders.count()
        );
        let options = ClusterOptions {
            directory,
            shards: size.shards,
            variables: vec![("QUORATE_THREADS".to_owned(), size.threads.to_string())],
            settles_in: WAIT_MIN + WAIT_PER_HOLDER * size.holders,
            ..ClusterOptions::new(&program.to_string_lossy()).production(size.gateways)
        };
        let founded = async {
            let mut cluster = Cluster::start(options).await?;
            Scheme::install(&mut cluster, Some(holders.program())).await?;
            Ok(cluster)
        };
        let mut cluster = step(&env, "founding the cluster", founded).await?;
        let country = Country {
            size,
            seed: env.random_u64(),
        };
        step(&env, "importing the sites", import(&cluster, &country)).await?;
        step(&env, "enrolling the devices", enrol(&cluster, &country)).await?;
        let what = format!("writing {} weeks of each holder", size.weeks);
        let planted = past::plant(&mut cluster, &country, ration, &holders);
        let past = step(&env, &what, planted).await?;
        let archiver = Archiver::launch(&cluster)?;
        let archived = archiver.until(&cluster, || archiver.is_ready());
        step(&env, "waiting for the archiver's base backup", archived).await?;
        Ok(Self {
            archiver,
            cluster,
            country,
            ration,
            holders,
            past,
            next_holder: 0,
        })
    }

    /// The customers of the next morning, with their cards. None of them has bought this week.
    pub(crate) async fn invite(&mut self) -> anyhow::Result<Vec<Customer>> {
        let size = &self.country.size;
        let mut customers = schedule::customers(size, self.next_holder);
        self.next_holder += customers.len() as u32;
        ensure!(
            self.next_holder <= size.holders,
            "{} customers need as many holders: raise --holders or --customer-seconds",
            self.next_holder
        );
        if self.holders.program().cards().is_some() {
            let what = format!("issuing {} cards", thousands(customers.len() as u64));
            step(&self.cluster.env, &what, self.issue_cards(&mut customers)).await?;
        }
        self.await_ready().await?;
        Ok(customers)
    }

    async fn issue_cards(&self, customers: &mut [Customer]) -> anyhow::Result<()> {
        let operator = self.cluster.operator()?;
        let issue = async |customers: &mut [Customer]| {
            let id = |it: &Customer| self.holders.id(it.holder.into()).to_message();
            let request = IssueCardsRequest {
                program: self.holders.program().id().to_string(),
                holders: customers.iter().map(id).collect(),
            };
            let issued = operator.call(request, AdminClient::issue_cards, CALL_TIME_MAX);
            for (customer, card) in customers.iter_mut().zip(issued.await?.cards) {
                ensure!(card.error.is_empty(), "no card: {}", card.error);
                customer.card = Some(card.text);
            }
            Ok(())
        };
        stream::iter(customers.chunks_mut(CARDS_PER_CALL))
            .map(issue)
            .buffer_unordered(CALLS_PER_OPERATOR / 2)
            .try_collect()
            .await
    }

    /// Waits until the cluster is whole, and until a load balancer would send clients to every gateway.
    async fn await_ready(&self) -> anyhow::Result<()> {
        let cluster = &self.cluster;
        cluster.await_whole().await?;
        let is_ready = |address: &String| {
            quorate_harness::http::get(address, "/ready").is_ok_and(|(status, _)| status == 200)
        };
        let gateways = cluster.gateway_metrics_addresses();
        let are_ready = || self.archiver.is_ready() && gateways.iter().all(is_ready);
        let ready = self.archiver.until(cluster, are_ready).await;
        ready.context("a gateway or the archiver is not ready")
    }

    /// Restarts the gateways for terminals as a program whose deliberate bug admits every call.
    pub(crate) async fn remove_admission(&mut self, program: &Path) -> anyhow::Result<()> {
        for index in 0..self.country.size.gateways.into() {
            let env = self.cluster.env.clone();
            let gateway = &mut self.cluster.gateways[index];
            gateway.stop(&env).await?;
            gateway.install(program);
            gateway.environment("QUORATE_BUG", NO_ADMISSION);
            gateway.start(&[])?;
            self.cluster.await_gateway(index).await?;
        }
        Ok(())
    }

    /// Prints the end of each log. The files are too large to be kept.
    pub(crate) fn print_logs(&self) {
        let servers = self.cluster.nodes.iter().chain(&self.cluster.gateways);
        for process in servers.chain([&self.archiver.process]) {
            let log = process.log();
            let earlier = log.lines().count().saturating_sub(LOG_LINES_SHOWN);
            for line in log.lines().skip(earlier) {
                eprintln!("{}: {line}", process.name);
            }
        }
    }
}

/// Says what is done, and how long it has taken.
pub(crate) async fn step<T>(
    env: &Env,
    what: &str,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    println!("{what}");
    let began = env.monotonic();
    let done = work.await.with_context(|| what.to_owned())?;
    println!("  {:.1} s", (env.monotonic() - began).as_secs_f64());
    Ok(done)
}

async fn import(cluster: &Cluster, country: &Country) -> anyhow::Result<()> {
    let sites = Vec::from_iter((0..country.size.sites).map(|site| country.site(site)));
    let founder = cluster.founder_as(cluster.operator()?);
    Ok(founder.import_sites(&sites).await?)
}

async fn enrol(cluster: &Cluster, country: &Country) -> anyhow::Result<()> {
    let by_operator = async |number: u32| {
        let founder = cluster.founder_as(cluster.operator_named(&format!("enroller-{number}"))?);
        let enrol = async |terminal| founder.enrol(&country.identity(terminal)).await;
        stream::iter((number..country.size.terminals()).step_by(OPERATORS as usize))
            .map(enrol)
            .buffer_unordered(CALLS_PER_OPERATOR)
            .try_collect::<()>()
            .await?;
        anyhow::Ok(())
    };
    try_join_all((0..OPERATORS).map(by_operator))
        .await
        .map(drop)
}
