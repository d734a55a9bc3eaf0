//! A cluster at a quarter to nine: founded, with its sites, devices, holders and archiver.

use std::{
    collections::{BTreeSet, HashMap},
    env, io,
    path::{Path, PathBuf},
    process, slice,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use quorate_chaos::shim::{self, Shim};
use quorate_client::AdminClient;
use quorate_harness::{
    archive::Archiver,
    cluster::{Cluster, ClusterOptions, Process},
    scheme::Scheme,
};
use quorate_link::Env;
use quorate_meter::figure::thousands;
use quorate_proto::{admin::IssueCardsRequest, counts::ShardTotals};
use quorate_workload::Holders;

use crate::{
    books::Books,
    country::Country,
    limit::Limit,
    messages::Visit,
    past,
    ration::Ration,
    schedule::{Customer, Turnout},
    size::Size,
    usage::Kind,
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
pub(crate) const NO_ADMISSION: &str = "no-admission";

pub(crate) struct Stage {
    /// Before the cluster, so that it ends before its directory is removed.
    pub(crate) archiver: Archiver,
    pub(crate) cluster: Cluster,
    pub(crate) country: Country,
    pub(crate) ration: Ration,
    pub(crate) holders: Holders,
    /// Of the earlier weeks.
    pub(crate) past: ShardTotals,
    pub(crate) turnout: Turnout,
    pub(crate) books: Books,
    /// Delays the syncs of all nodes.
    pub(crate) slow_disk: Option<Shim>,
}

impl Stage {
    pub(crate) async fn prepare(
        program: &Path,
        directory: Option<PathBuf>,
        ration: Ration,
        size: Size,
        limits: &[Limit],
    ) -> anyhow::Result<Self> {
        let (env, holders) = (Env::system(), ration.holders()?);
        ensure!(
            u64::from(size.holders) <= holders.count(),
            "the program has only {} IDs",
            holders.count()
        );
        let options = ClusterOptions {
            directory,
            serves_tills: true,
            shards: size.shards,
            variables: vec![("QUORATE_THREADS".to_owned(), size.threads.to_string())],
            settles_in: WAIT_MIN + WAIT_PER_HOLDER * size.holders,
            ..ClusterOptions::new(&program.to_string_lossy()).production(size.gateways)
        };
        let founded = async {
            let mut cluster = Cluster::lay_out(options).await?;
            let slow_disk = limits
                .contains(&Limit::Disks)
                .then(|| preload_shim(&mut cluster))
                .transpose()?;
            cluster.found().await?;
            Scheme::install(&mut cluster, Some(holders.program())).await?;
            Ok((cluster, slow_disk))
        };
        let (mut cluster, slow_disk) = step(&env, "founding the cluster", founded).await?;
        let country = Country {
            size,
            seed: env.random_u64(),
        };
        step(&env, "importing the sites", import(&cluster, &country)).await?;
        step(&env, "enrolling the devices", enrol(&cluster, &country)).await?;
        let past = if size.weeks == 0 {
            ShardTotals::default()
        } else {
            let what = format!("writing {} weeks of each holder", size.weeks);
            let planted = past::plant(&mut cluster, &country, ration, &holders);
            step(&env, &what, planted).await?
        };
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
            turnout: Turnout::default(),
            books: Books::default(),
            slow_disk,
        })
    }

    /// The customers of the next morning, with their cards.
    pub(crate) async fn invite(&mut self) -> anyhow::Result<Vec<Customer>> {
        let size = &self.country.size;
        let mut customers = self.turnout.morning(size);
        ensure!(
            self.turnout.next_holder <= size.holders,
            "{} customers need as many holders: raise --holders or --customer-seconds",
            self.turnout.next_holder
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
        // A second card would block the first.
        let holders = Vec::from_iter(BTreeSet::from_iter(customers.iter().map(|it| it.holder)));
        let issue = async |holders: &[u32]| {
            let id = |holder: &u32| self.holders.id((*holder).into()).to_message();
            let request = IssueCardsRequest {
                program: self.holders.program().id().to_string(),
                holders: holders.iter().map(id).collect(),
            };
            let issued = operator.call(request, AdminClient::issue_cards, CALL_TIME_MAX);
            anyhow::Ok(issued.await?.cards)
        };
        let issued = stream::iter(holders.chunks(CARDS_PER_CALL))
            .map(issue)
            .buffered(CALLS_PER_OPERATOR / 2);
        let cards: HashMap<_, _> = holders.iter().zip(issued.try_concat().await?).collect();
        for customer in customers {
            let card = cards.get(&customer.holder).context("a card is missing")?;
            ensure!(card.error.is_empty(), "no card: {}", card.error);
            customer.card = Some(card.text.clone());
        }
        Ok(())
    }

    /// Fails if the disks should be slow and no sync was delayed so far, as with a statically linked binary.
    pub(crate) fn check_slow_disk(&self) -> anyhow::Result<()> {
        let counts = self.slow_disk.as_ref().map(Shim::counts).transpose()?;
        ensure!(
            counts.is_none_or(|counts| counts.syncs_delayed > 0),
            "no sync was delayed"
        );
        Ok(())
    }

    /// Adds visits to the books.
    pub(crate) fn book(&mut self, visits: &[Visit]) {
        for visit in visits {
            let (site, _) = self.country.place(visit.terminal);
            let product = self.holders.sale(visit.holder.into(), 1).goods.product;
            self.books.add(site, product, visit);
        }
    }

    /// The processes that run, with these generators. Fails if a server has ended by itself.
    pub(crate) fn processes(
        &mut self,
        generators: impl Iterator<Item = u32>,
    ) -> anyhow::Result<Vec<(Kind, u32)>> {
        let mut running = vec![(Kind::PublicReaders, process::id())];
        running.extend(generators.map(|pid| (Kind::Generators, pid)));
        let mut add = |kind: Kind, processes: &mut [Process]| {
            for process in processes {
                let ended = process.try_end()?;
                ensure!(ended.is_none(), "{} has ended: {ended:?}", process.name);
                running.extend(process.pid().map(|pid| (kind, pid)));
            }
            Ok(())
        };
        let (gateways, public) = self
            .cluster
            .gateways
            .split_at_mut(self.country.size.gateways.into());
        add(Kind::Nodes, &mut self.cluster.nodes)?;
        add(Kind::Gateways, gateways)?;
        add(Kind::PublicGateway, public)?;
        add(Kind::Archiver, slice::from_mut(&mut self.archiver.process))?;
        Ok(running)
    }

    /// Waits until the cluster is whole, and until a load balancer would send clients to every gateway.
    pub(crate) async fn await_ready(&self) -> anyhow::Result<()> {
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
            let gateway = &mut self.cluster.gateways[index];
            gateway.install(program);
            gateway.environment("QUORATE_BUG", NO_ADMISSION);
            gateway.kill();
            gateway.start(&[])?;
            self.cluster.await_gateway(index).await?;
        }
        Ok(())
    }

    /// Prints the end of each log. The files are too large to be kept.
    pub(crate) fn print_logs(&self) {
        let servers = self.cluster.nodes.iter().chain(&self.cluster.gateways);
        for process in servers.chain([&self.archiver.process]) {
            for line in process.log_tail() {
                eprintln!("{}: {line}", process.name);
            }
        }
    }
}

/// The given binary, or else the one that was built together with this.
pub(crate) fn binary(given: Option<&Path>) -> io::Result<PathBuf> {
    match given {
        Some(path) => Ok(path.to_owned()),
        None => Ok(env::current_exe()?.with_file_name("quorate")),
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

/// Preloads the library of the chaos tests into all nodes, from their next start on. It delays nothing yet.
fn preload_shim(cluster: &mut Cluster) -> anyhow::Result<Shim> {
    let (library, shim) = (
        shim::build(&cluster.path(""))?,
        Shim::new(&cluster.path("shim.control"))?,
    );
    for (name, value) in shim.variables(&library) {
        cluster
            .nodes
            .iter_mut()
            .for_each(|node| node.environment(&name, &value));
    }
    Ok(shim)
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
