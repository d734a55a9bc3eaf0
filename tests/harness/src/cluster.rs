//! A real cluster of child processes on loopback. Every node and gateway can be killed, frozen, restarted, and can lose
//! its disk.
//!
//! Invariants: clusters that run at the same time have different ports; no child outlives the cluster; every wait has a
//! deadline. After a failed test the directory stays, and its path is printed.

mod files;
mod mistakes;
mod observe;
mod process;
mod slot;

use std::{
    fs::{self, File},
    net::IpAddr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::bail;
use jiff::Timestamp;
use quorate_client::{
    Connection, ConnectionOptions, Operator, Terminal, TerminalIdentity, public::PublicReader,
};
use quorate_link::{
    Env, IntegrationRole, Role, SealingKey, SealingSecret, TlsClient, TlsMaterial,
    certs::CertificateAuthority,
};
use quorate_proto::{
    admin,
    ids::{DeviceId, ProgramId, SiteCode},
};
use quorate_setup::{config::cluster::ClusterFile, founding::Founder, local_files};
use tempfile::TempDir;

use crate::{cli::Cli, recorder::lift_desk_budgets};
pub use files::ClockOptions;
use files::{CLUSTER_ID, Files, Keys};
pub use mistakes::{ADDRESS_COMPLAINT, CLONE_COMPLAINTS, FOUNDING_COMPLAINT, Mistake};
pub use observe::{check_verification, shards_by_leader};
pub use process::Process;
pub use slot::{slot_owns, take_turn};

/// The program that every cluster starts with.
pub const PROGRAM: &str = "ration";
/// The largest single sale of [`PROGRAM`].
pub const SALE_QUANTITY_MAX: u32 = 200;
/// The terminal of the context file stands at the first site.
pub const SITES: [&str; 4] = ["harness-1", "harness-2", "harness-3", "harness-4"];
/// The time zone of [`PROGRAM`].
const TIME_ZONE: &str = "Asia/Seoul";
/// The rule is in force from this instant on, Unix milliseconds: the first instant of 2020.
pub(crate) const RULE_FROM_MS: i64 = 1_577_836_800_000;
const DEVICE: &str = "till-1";

/// For one call to the cluster.
const CALL_TIME_MAX: Duration = Duration::from_secs(10);
/// A cluster on two busy cores is healthy long before this.
const SETTLES_IN: Duration = Duration::from_secs(90);
/// A flush that has just begun, the pause after it, and the next flush take less than this, even with little processor time.
const FLUSHES_IN: Duration = Duration::from_secs(240);
/// How often a condition is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The cluster that a test needs.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// The program under test: `env!("CARGO_BIN_EXE_quorate")`.
    pub program: PathBuf,
    /// The parent of its directory; the system's temporary directory if `None`.
    pub directory: Option<PathBuf>,
    /// In every certificate and on every disk.
    pub cluster_id: String,
    /// Nodes of the first start.
    pub nodes: u16,
    /// Further nodes. They join the cluster when the test starts them.
    pub joining: u16,
    /// Zones, each with consecutive nodes; one for each node if `None`.
    pub zones: Option<u16>,
    /// Whether the cluster was founded once before, with the same files. The nodes keep those disks beside their own.
    pub rehearsed: bool,
    /// Gateways.
    pub gateways: u16,
    /// Whether it is configured for production and not for a trial: gateways keep their default limits and have card keys. The
    /// last gateway serves only the public, and the others only terminals.
    pub is_production: bool,
    /// Whether the gateways serve tills in browsers.
    pub serves_tills: bool,
    /// Whether nodes and gateways serve metrics and probes.
    pub serves_metrics: bool,
    /// Data shards.
    pub shards: u32,
    /// Units a week that [`PROGRAM`] allows.
    pub limit: u32,
    /// Time between two splits or moves; the default if `None`.
    pub step_pause_ms: Option<u16>,
    /// After how long a silent node is replaced; the default if `None`.
    pub replace_silent_nodes_minutes: Option<u16>,
    /// How long nodes keep durable entries in their logs; the default if `None`.
    pub log_keep_seconds: Option<u32>,
    /// The rate at which nodes send snapshots; the default if `None`.
    pub snapshot_mib_per_second: Option<u16>,
    /// `None`: real time.
    pub clock: Option<ClockOptions>,
    /// Nodes are reached through the test's proxies: each listens at another address than the one it advertises.
    pub behind_links: bool,
    /// The address of each node, if the test gives them hosts of their own. Empty: loopback.
    pub node_hosts: Vec<IpAddr>,
    /// The same for gateways.
    pub gateway_hosts: Vec<IpAddr>,
    /// Whether nodes let the gateways on this machine go first.
    pub nodes_have_low_priority: bool,
    /// How long to wait for a condition before the test fails.
    pub settles_in: Duration,
    /// Added to the environment of every process, also of a successor's.
    pub variables: Vec<(String, String)>,
}

impl ClusterOptions {
    /// Three nodes, one gateway, eight shards, 100 units a week.
    #[must_use]
    pub fn new(program: &str) -> Self {
        Self {
            program: program.into(),
            directory: None,
            cluster_id: CLUSTER_ID.to_owned(),
            nodes: 3,
            joining: 0,
            zones: None,
            rehearsed: false,
            gateways: 1,
            is_production: false,
            serves_tills: false,
            serves_metrics: false,
            shards: 8,
            limit: 100,
            step_pause_ms: Some(0),
            replace_silent_nodes_minutes: None,
            log_keep_seconds: None,
            // All nodes and their clients share one machine.
            snapshot_mib_per_second: Some(4),
            clock: None,
            behind_links: false,
            node_hosts: Vec::new(),
            gateway_hosts: Vec::new(),
            nodes_have_low_priority: false,
            settles_in: SETTLES_IN,
            variables: Vec::new(),
        }
    }

    /// [For production](ClusterOptions::is_production) and with all its defaults: so many gateways for terminals, and one for the
    /// public.
    #[must_use]
    pub fn production(self, gateways: u16) -> Self {
        Self {
            is_production: true,
            gateways: gateways + 1,
            serves_metrics: true,
            step_pause_ms: None,
            snapshot_mib_per_second: None,
            ..self
        }
    }

    /// With a clock of its own that starts now.
    #[must_use]
    pub fn clock(self, starts_at: Timestamp, speed: u32) -> Self {
        Self {
            clock: Some(ClockOptions {
                starts_at,
                speed,
                started_real_ms: None,
            }),
            ..self
        }
    }

    /// Nodes log each flush of their state and each purge of a log, so that a test can [wait for one](Cluster::await_logged).
    ///
    /// A new file shows only that a flush has begun. Flushes have a low priority, so on a busy machine they end much later.
    #[must_use]
    pub fn logging_flushes(mut self) -> Self {
        let filter =
            "info,openraft=error,quorate_node::shard::flusher=debug,quorate_node::raft::log=debug";
        self.variables.push(("QUORATE_LOG".into(), filter.into()));
        self.settles_in = self.settles_in.max(FLUSHES_IN);
        self
    }

    /// With that many gateways.
    #[must_use]
    pub fn gateways(self, gateways: u16) -> Self {
        Self { gateways, ..self }
    }

    /// Nodes that join later are spread over the zones as the founders are.
    fn zone_of(&self, id: u16) -> u16 {
        let of_zones = |zones: u16| (id - 1) % self.nodes * zones / self.nodes + 1;
        self.zones.map_or(id, of_zones)
    }
}

/// A running cluster.
pub struct Cluster {
    /// By node, from 1: `nodes[0]` is node 1.
    pub nodes: Vec<Process>,
    /// By gateway, from 1.
    pub gateways: Vec<Process>,
    /// Clock, randomness and tasks of the test itself.
    pub env: Env,
    options: ClusterOptions,
    files: Files,
    directory: Option<TempDir>,
    turn: File,
}

impl Cluster {
    /// Starts a new cluster and waits until it is ready: every shard has a leader and the program, and there are
    /// sites with a device each.
    ///
    /// # Errors
    /// A step failed; the message names it.
    pub async fn start(options: ClusterOptions) -> anyhow::Result<Self> {
        let mut cluster = Self::lay_out(options).await?;
        cluster.found().await?;
        Ok(cluster)
    }

    /// Writes the files of a new cluster and starts no process.
    ///
    /// # Errors
    /// The files cannot be written.
    pub async fn lay_out(options: ClusterOptions) -> anyhow::Result<Self> {
        let env = Env::system();
        let keys = Keys::new(options.is_production, &env);
        let lock = take_turn(&env).await?;
        let directory = match &options.directory {
            Some(parent) => {
                fs::create_dir_all(parent)?;
                tempfile::Builder::new()
                    .prefix("cluster-")
                    .tempdir_in(parent)?
            }
            None => tempfile::Builder::new()
                .prefix("quorate-cluster-")
                .tempdir()?,
        };
        let root = directory.path().to_owned();
        let mut cluster = Self::write(options, &root, keys, env, lock)?;
        cluster.directory = Some(directory);
        Ok(cluster)
    }

    /// Writes the files of a new cluster below `root`.
    fn write(
        mut options: ClusterOptions,
        root: &Path,
        keys: Keys,
        env: Env,
        lock: File,
    ) -> anyhow::Result<Self> {
        if let Some(clock) = &mut options.clock {
            clock.started_real_ms.get_or_insert(env.unix_ms());
        }
        let files = Files::write(root, keys, &options, &env)?;
        let process = |kind: &str, number: u16| {
            Self::process(&options, &files, kind, &format!("{kind}-{number}"))
        };
        Ok(Self {
            nodes: (1..=options.nodes + options.joining)
                .map(|id| process("node", id))
                .collect(),
            gateways: (1..=options.gateways)
                .map(|number| process("gateway", number))
                .collect(),
            env,
            options,
            files,
            directory: None,
            turn: lock,
        })
    }

    /// A node or a gateway whose files are in the directory `name`.
    fn process(options: &ClusterOptions, files: &Files, kind: &str, name: &str) -> Process {
        let config = files.path(name).join(format!("{kind}.toml"));
        let mut arguments = vec![
            kind.to_owned(),
            "--config".to_owned(),
            config.to_string_lossy().into_owned(),
        ];
        if kind == "node" && options.nodes_have_low_priority {
            arguments.push("--low-priority".to_owned());
        }
        let log = files.path("logs").join(format!("{name}.log"));
        let mut process = Process::new(name, &options.program, arguments, log);
        for (name, value) in &options.variables {
            process.environment(name, value);
        }
        process
    }

    /// Starts every process of a cluster whose files are written, and waits until it is ready.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub async fn found(&mut self) -> anyhow::Result<()> {
        let ready = async {
            if self.options.rehearsed {
                self.rehearse().await?;
            }
            self.found_empty().await?;
            self.populate().await
        };
        if let Err(error) = ready.await {
            let kept = self.keep();
            return Err(error.context(format!("a cluster that did not start: {}", kept.display())));
        }
        Ok(())
    }

    async fn found_empty(&mut self) -> anyhow::Result<()> {
        for node in self.nodes.iter_mut().take(self.options.nodes.into()) {
            node.start(&[])?;
        }
        for gateway in &mut self.gateways {
            gateway.start(&[])?;
        }
        self.founder()?.found().await?;
        self.await_whole().await.map(|_| ())
    }

    fn founder(&self) -> anyhow::Result<Founder> {
        Ok(self.founder_as(self.operator()?))
    }

    /// Takes the steps of `quorate open` as this operator.
    #[must_use]
    pub fn founder_as(&self, operator: Operator) -> Founder {
        Founder {
            operator,
            time_limit: CALL_TIME_MAX,
            wait: self.options.settles_in,
            env: self.env.clone(),
        }
    }

    /// An archiver that is not started yet, and the address of its metrics. `place` and `key` are below the cluster's directory.
    ///
    /// # Errors
    /// Its configuration cannot be written.
    pub fn archiver(&self, place: &str, key: &str) -> anyhow::Result<(Process, String)> {
        const NAME: &str = "archiver";
        let (context, metrics) = (self.context(), self.files.archiver_metrics.clone());
        let (place, key) = (self.path(place), self.path(key));
        let settings = format!(
            "place = {place:?}\nkey = {key:?}\ncontext = {context:?}\nmetrics_listen = {metrics:?}\n"
        );
        fs::create_dir_all(self.path(NAME))?;
        fs::write(self.path(NAME).join("archiver.toml"), settings)?;
        Ok((
            Self::process(&self.options, &self.files, NAME, NAME),
            metrics,
        ))
    }

    /// Kills every gateway and node.
    pub fn kill_all(&mut self) {
        for process in self.gateways.iter_mut().chain(&mut self.nodes) {
            let _status = process.kill();
        }
    }

    /// Kills every process of this cluster, and founds an empty one with another id and another number of shards. Its
    /// gateways and terminals have the same secrets. Its files are below those of this cluster.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub async fn successor(&mut self, shards: u32) -> anyhow::Result<Self> {
        self.kill_all();
        let options = ClusterOptions {
            shards,
            behind_links: false,
            ..self.options.clone()
        };
        let cluster_id = format!("{}-{shards}", self.options.cluster_id);
        let mut successor = self.write_below(&cluster_id, options)?;
        successor.found_empty().await?;
        Ok(successor)
    }

    /// Starts another cluster with the same options beside this one. Its files are below those of this cluster.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub async fn twin(&self, cluster_id: &str) -> anyhow::Result<Self> {
        let mut twin = self.write_below(cluster_id, self.options.clone())?;
        twin.found().await?;
        Ok(twin)
    }

    fn write_below(&self, cluster_id: &str, options: ClusterOptions) -> anyhow::Result<Self> {
        let (root, lock) = (self.path(cluster_id), self.turn.try_clone()?);
        let options = ClusterOptions {
            cluster_id: cluster_id.to_owned(),
            ..options
        };
        Self::write(
            options,
            &root,
            self.files.keys.clone(),
            self.env.clone(),
            lock,
        )
    }

    /// Keeps the files after the end, and returns their directory.
    pub fn keep(&mut self) -> PathBuf {
        self.directory
            .take()
            .map_or_else(|| self.path(""), TempDir::keep)
    }

    /// Adds the program, the sites and the devices.
    async fn populate(&self) -> anyhow::Result<()> {
        let week = admin::rule_version::Window::CalendarWeek(admin::CalendarWeek {});
        let program = admin::Program {
            id: program_id().to_string(),
            time_zone: TIME_ZONE.to_owned(),
            rules: vec![admin::RuleVersion {
                id: "harness".to_owned(),
                effective_from_ms: RULE_FROM_MS,
                limit: self.options.limit,
                sale_quantity_max: SALE_QUANTITY_MAX,
                window: Some(week),
                ..admin::RuleVersion::default()
            }],
            id_schemes: vec!["KR-RRN".to_owned()],
            ..admin::Program::default()
        };
        let founder = self.founder()?;
        founder.apply_program(&program.try_into()?).await?;
        founder.import_sites(&SITES.map(site)).await?;
        for site in SITES {
            founder.enrol(&self.identity_at(site)).await?;
        }
        Ok(())
    }

    /// Lifts the daily budgets of the help desk, for a test whose operator does more than a person would.
    ///
    /// # Errors
    /// The cluster does not answer, or is before version 7.
    pub async fn lift_desk_budgets(&self) -> anyhow::Result<()> {
        Ok(lift_desk_budgets(&self.operator()?, CALL_TIME_MAX).await?)
    }

    /// A path in the cluster's directory.
    #[must_use]
    pub fn path(&self, below: &str) -> PathBuf {
        self.files.path(below)
    }

    /// The context file, for `--context`.
    #[must_use]
    pub fn context(&self) -> PathBuf {
        self.path("context.toml")
    }

    /// Runs the program's commands on this cluster.
    #[must_use]
    pub fn cli(&self) -> Cli {
        Cli::new(self.program(), &self.context())
    }

    /// The same with a context that lists only these gateways, from 0, in this order.
    ///
    /// # Errors
    /// The context cannot be written.
    pub fn cli_through(&self, gateways: &[usize]) -> anyhow::Result<Cli> {
        let mut context = quorate_client::Context::read(self.context())?.value;
        context.gateways = self.addresses_of(gateways);
        let numbers: Vec<String> = gateways.iter().map(|it| (it + 1).to_string()).collect();
        let path = self.path(&format!("context-{}.toml", numbers.join("-")));
        fs::write(&path, local_files::text(&context))?;
        Ok(Cli::new(self.program(), &path))
    }

    fn addresses_of(&self, gateways: &[usize]) -> Vec<String> {
        let all = self.gateway_addresses();
        gateways.iter().map(|index| all[*index].clone()).collect()
    }

    /// The same as another operator with all roles.
    ///
    /// # Errors
    /// The files of that operator cannot be written.
    pub fn cli_as(&self, name: &str) -> anyhow::Result<Cli> {
        let material = self.material(&Role::operator(name))?;
        fs::write(self.path(&format!("{name}.pem")), &material.cert_pem)?;
        let key = self.path(&format!("{name}.key"));
        fs::write(&key, &material.key_pem)?;
        fs::set_permissions(key, fs::Permissions::from_mode(0o600))?;
        fs::write(self.path(&format!("{name}-ca.pem")), &material.ca_pem)?;
        let (path, gateways) = (self.path(&format!("{name}.toml")), self.gateway_addresses());
        let operator = format!(
            "time_zone = \"UTC\"\npurpose = \"trial\"\n[operator]\ncert = \"{name}.pem\"\nkey = \"{name}.key\""
        );
        fs::write(
            &path,
            format!("gateways = {gateways:?}\nca = \"{name}-ca.pem\"\n{operator}\n"),
        )?;
        Ok(Cli::new(self.program(), &path))
    }

    /// The program under test.
    #[must_use]
    pub fn program(&self) -> &Path {
        &self.options.program
    }

    /// Units a week that the program allows.
    #[must_use]
    pub fn limit(&self) -> u32 {
        self.options.limit
    }

    /// How long to wait for a condition before the test fails.
    #[must_use]
    pub fn settles_in(&self) -> Duration {
        self.options.settles_in
    }

    /// Data shards.
    #[must_use]
    pub fn shards(&self) -> u32 {
        self.options.shards
    }

    /// The zone of a node. Both count from 1.
    #[must_use]
    pub fn zone_of(&self, id: u16) -> u16 {
        self.options.zone_of(id)
    }

    /// `host:port` of a node, from 1.
    #[must_use]
    pub fn node_address(&self, id: u16) -> String {
        self.files.node(id).advertise.clone()
    }

    /// `host:port` at which a node, from 1, listens: the same, unless it is behind proxies.
    #[must_use]
    pub fn node_listens_at(&self, id: u16) -> String {
        self.files.node(id).listen.to_string()
    }

    /// `host:port` of every gateway.
    #[must_use]
    pub fn gateway_addresses(&self) -> Vec<String> {
        self.files.config.context().gateways
    }

    /// `host:port` of a gateway that serves the public, counted from 1 among those that do.
    #[must_use]
    pub fn public_address(&self, number: u16) -> String {
        self.files.config.context().public[usize::from(number) - 1].clone()
    }

    /// `host:port` at which a gateway, from 1, serves tills; `None` without [`ClusterOptions::serves_tills`].
    #[must_use]
    pub fn tills_address(&self, number: u16) -> Option<String> {
        let tills = self.files.gateway(number).tills.as_ref()?;
        Some(tills.listen.to_string())
    }

    /// `host:port` of the metrics and probes of each node; none without [`ClusterOptions::serves_metrics`].
    #[must_use]
    pub fn node_metrics_addresses(&self) -> &[String] {
        &self.files.node_metrics
    }

    /// The same of each gateway.
    #[must_use]
    pub fn gateway_metrics_addresses(&self) -> &[String] {
        &self.files.gateway_metrics
    }

    /// Reads the public API of a gateway, from 1.
    #[must_use]
    pub fn public(&self, number: u16) -> PublicReader {
        PublicReader::new(self.public_address(number), self.env.clone())
    }

    /// Changes the authorities, of which the first issues certificates and all are trusted. Then writes new certificates for
    /// all processes, which have to read them.
    ///
    /// # Errors
    /// The files cannot be written.
    pub fn change_authorities(
        &mut self,
        change: impl FnOnce(&mut Vec<CertificateAuthority>),
    ) -> anyhow::Result<()> {
        change(&mut self.files.authorities);
        self.files.write_certificates()
    }

    /// Key and certificate for any role, signed by the cluster's authority.
    ///
    /// # Errors
    /// The cryptography failed.
    pub fn material(&self, role: &Role) -> anyhow::Result<TlsMaterial> {
        self.files.material(role)
    }

    /// Issues the certificate of a connected system that is named after its role, and returns the path of its context.
    /// `Context::operator` reads the certificate from there.
    ///
    /// # Errors
    /// The cryptography failed, or the files cannot be written.
    pub fn integration(&self, role: IntegrationRole) -> anyhow::Result<PathBuf> {
        self.files.integration(role)
    }

    /// `cluster.toml` with another number of shards.
    #[must_use]
    pub fn cluster_toml(&self, shards: u32) -> String {
        local_files::text(&ClusterFile {
            shards,
            ..self.files.config.cluster.clone()
        })
    }

    /// A new connection without a client certificate, preferring the gateway at `first` (from 0).
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn connection(&self, first: usize) -> anyhow::Result<Connection> {
        let ca = self.files.ca_pem();
        self.connect(&TlsClient::anonymous(ca.as_bytes(), &self.env)?, first)
    }

    fn connect(&self, tls: &TlsClient, first: usize) -> anyhow::Result<Connection> {
        let mut addresses = self.gateway_addresses();
        let count = addresses.len();
        addresses.rotate_left(first % count);
        self.connect_to(tls, &addresses)
    }

    fn connect_to(&self, tls: &TlsClient, addresses: &[String]) -> anyhow::Result<Connection> {
        let options = ConnectionOptions::default();
        Ok(Connection::open(addresses, tls, options, self.env.clone())?)
    }

    /// A new terminal with a connection of its own, at one of [`SITES`]. With two gateways, terminals 0 and 1 are at the
    /// same site and prefer different gateways.
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn terminal(&self, number: usize) -> anyhow::Result<Terminal> {
        Ok(Terminal::new(
            self.connection(number)?,
            self.identity(number),
        ))
    }

    /// The same terminal with only these gateways, from 0, in this order.
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn terminal_through(&self, number: usize, gateways: &[usize]) -> anyhow::Result<Terminal> {
        let tls = TlsClient::anonymous(self.files.ca_pem().as_bytes(), &self.env)?;
        let connection = self.connect_to(&tls, &self.addresses_of(gateways))?;
        Ok(Terminal::new(connection, self.identity(number)))
    }

    /// The key to which slips are sealed.
    #[must_use]
    pub fn sealing_key(&self) -> SealingKey {
        let secret = SealingSecret::from_bytes(self.files.keys.gateways.sealing_key());
        secret.public().clone()
    }

    /// The identity of terminal `number`.
    #[must_use]
    pub fn identity(&self, number: usize) -> TerminalIdentity {
        self.identity_at(SITES[number / self.gateways.len() % SITES.len()])
    }

    fn identity_at(&self, site: &str) -> TerminalIdentity {
        TerminalIdentity {
            site: SiteCode::parse(site).expect("the constant is a code"),
            device: DeviceId::parse(DEVICE).expect("the constant is an id"),
            key: self.files.keys.device.clone(),
        }
    }

    /// An operator with a connection of its own.
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn operator(&self) -> anyhow::Result<Operator> {
        self.operator_at(&self.gateway_addresses())
    }

    /// The same with only these gateways, from 0, in this order.
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn operator_through(&self, gateways: &[usize]) -> anyhow::Result<Operator> {
        self.operator_at(&self.addresses_of(gateways))
    }

    /// Another operator. Gateways admit few calls of each at once, so a busy one must not share the name of the test.
    ///
    /// # Errors
    /// The certificate cannot be used.
    pub fn operator_named(&self, name: &str) -> anyhow::Result<Operator> {
        let tls = TlsClient::new(&self.material(&Role::operator(name))?, &self.env)?;
        Ok(Operator::new(self.connect(&tls, 0)?))
    }

    fn operator_at(&self, gateways: &[String]) -> anyhow::Result<Operator> {
        let material = self.files.material(&Role::operator("harness"))?;
        let tls = TlsClient::new(&material, &self.env)?;
        Ok(Operator::new(self.connect_to(&tls, gateways)?))
    }

    /// The node with this id, from 1.
    pub fn node(&mut self, id: u64) -> &mut Process {
        let index = usize::try_from(id).expect("a small id") - 1;
        &mut self.nodes[index]
    }

    /// Removes the data of a stopped node. Started again, it joins as a new node with its old id.
    ///
    /// # Errors
    /// It runs, or the files cannot be removed.
    pub fn wipe(&mut self, id: u64) -> anyhow::Result<()> {
        let data = self.path(&format!("node-{id}/data"));
        if self.node(id).is_running() {
            bail!("node {id} runs");
        }
        Ok(fs::remove_dir_all(data)?)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_all();
        if std::thread::panicking() {
            let kept = self.keep();
            eprintln!(
                "the cluster's files and logs are kept in {}",
                kept.display()
            );
        }
    }
}

/// [`PROGRAM`].
#[must_use]
pub fn program_id() -> ProgramId {
    ProgramId::parse(PROGRAM).expect("the constant is an id")
}

fn site(code: &str) -> admin::Site {
    admin::Site {
        code: code.to_owned(),
        name: format!("Harness site {code}"),
        address: "1 Test Road".to_owned(),
        site_type: "01".to_owned(),
        region: "Test".to_owned(),
        ..admin::Site::default()
    }
}
