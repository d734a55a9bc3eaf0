//! The gateway: the stateless front of the cluster. It alone has the secret that turns a national ID into a key.
//!
//! A call is received by `service`, checked by `admission`, `auth` and `parse`, and sent by `dispatch` to the leader of
//! its shard over the connections in `nodes`. `directory` knows the newest cluster view. The public API (`public`)
//! answers from memory only.
//!
//! A write that may have been recorded is never reported as not done, and every caller gets an answer by its deadline.
//! Gateways store nothing: run any number with the same keys.

#![forbid(unsafe_code)]

mod admission;
mod answers;
mod auth;
pub mod console;
#[doc(hidden)]
pub mod decoders;
mod directory;
mod dispatch;
mod errors;
mod fair_lock;
mod http1;
mod limits;
mod lockout;
mod metrics;
mod nodes;
mod parse;
mod public;
mod retry;
mod route;
pub mod seams;
mod service;
mod web;

use std::{fmt, io, mem::discriminant, net::SocketAddr, sync::Arc, time::Duration};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, try_join3},
};
use quorate_link::{
    Certificates, ClientAuth, Env, Reloadable, Role, ServerLimits, TaskHandle, TlsError,
    TlsMaterial,
    identity::{is_cluster_id, is_peer_name},
};
use tokio::{net::TcpListener, sync::oneshot};
use zeroize::Zeroizing;

use admission::{Admission, Lookups, PaperSales};
use auth::Auth;
pub use auth::{korean_check_digit, pepper_name};
use directory::Directory;
use dispatch::Dispatcher;
pub use limits::{
    CONNECTIONS_DEFAULT, LOOKUPS_PER_MINUTE_DEFAULT, LOOKUPS_PER_MINUTE_MAX,
    PAPER_SALES_PER_DAY_DEFAULT, PAPER_SALES_PER_DAY_MAX,
};
use lockout::Lockout;
use metrics::Metrics;
use nodes::{GrpcDial, Nodes};
use public::Snapshot;
pub use public::{Landmark, MapTiles, PublicConfig, region::region_of};
use service::Shared;
pub use service::till::TillsConfig;

/// One gateway process.
pub struct GatewayConfig {
    /// The cluster it belongs to.
    pub cluster_id: String,
    /// Its name in its own certificate and in the log.
    pub name: String,
    /// The service for terminals and operators; `None`: not served, and no secret is needed.
    pub terminals: Option<TerminalsConfig>,
    /// The public API; `None`: not served.
    pub public: Option<PublicConfig>,
    /// Where metrics are served over plain HTTP; `None`: nowhere.
    pub metrics_listen: Option<SocketAddr>,
    /// Largest number of open connections of terminals and operators, 1 to 262,144.
    pub connections_max: usize,
    /// Addresses (`host:port`) of nodes from which the cluster view is read; one that answers is enough.
    pub seeds: Vec<String>,
    /// Its certificate and the cluster's authorities. The certificate's role is `gateway`, or `public` if `terminals` is
    /// `None`.
    pub tls: Reloadable<TlsMaterial>,
}

/// What a gateway needs to serve terminals and operators.
pub struct TerminalsConfig {
    /// Where they connect.
    pub listen: SocketAddr,
    /// Tills in browsers; `None`: not served.
    pub tills: Option<TillsConfig>,
    /// The secrets.
    pub keys: Reloadable<RotatingKeys>,
    /// How long a session lasts: one minute to seven days.
    pub session_lifetime: Duration,
    /// People that a device may look up without selling to them, on average: 1 to 60,000,000.
    pub lookups_per_minute: u32,
    /// Paper sales that a device may record for one day, 1 to 1,000,000,000. More wait until an operator accepts them.
    pub paper_sales_per_day: u32,
    /// Whether terminals see all of other sites' sales: request ids, times, regions; and what people have left when a slip is
    /// recorded. Clerks could find out where a person shops, so only trials whose histories are checked set it.
    pub purchases_in_full: bool,
}

/// Keys that are the same in all gateways of a cluster, except while they are replaced. There are one to eight of each
/// kind. Except for peppers, the first is used for everything new, and all are accepted.
#[derive(Clone, PartialEq, Eq)]
pub struct RotatingKeys {
    /// Turn national IDs into keys. The cluster view says which are used; a new cluster takes the first.
    pub peppers: Vec<Zeroizing<[u8; 32]>>,
    /// Make the numbers of vouchers.
    pub voucher_keys: Vec<Zeroizing<[u8; 32]>>,
    /// Seal session tokens.
    pub token_keys: Vec<Zeroizing<[u8; 32]>>,
    /// Open national IDs that are sealed on slips.
    pub sealing_keys: Vec<Zeroizing<[u8; 32]>>,
}

impl GatewayConfig {
    /// The files that this gateway may have open at the same time: each connection is one.
    #[must_use]
    pub fn open_files(&self) -> usize {
        self.connections() + limits::OTHER_OPEN_FILES
    }

    /// Lowers the numbers of connections if this process may open fewer files. Without it, a gateway with too many
    /// clients could not connect to nodes any more.
    pub fn fit_open_files(&mut self, open_files_max: usize) {
        let (wanted, possible) = (
            self.connections(),
            open_files_max.saturating_sub(limits::OTHER_OPEN_FILES),
        );
        if possible < wanted {
            let fit = |connections: &mut usize| {
                *connections = (*connections * possible / wanted).max(1);
            };
            fit(&mut self.connections_max);
            self.public
                .iter_mut()
                .for_each(|public| fit(&mut public.connections_max));
        }
    }

    fn connections(&self) -> usize {
        let terminals = self.terminals.as_ref().map_or(0, |_| self.connections_max);
        let public = self.public.as_ref().map_or(0, |it| it.connections_max);
        terminals + public
    }
}

/// Where a gateway accepts connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listening {
    /// Of terminals and operators.
    pub terminals: Option<SocketAddr>,
    /// Of tills in browsers.
    pub tills: Option<SocketAddr>,
    /// Of the public.
    pub public: Option<SocketAddr>,
    /// Of collectors of metrics.
    pub metrics: Option<SocketAddr>,
}

/// Prints no secret.
impl fmt::Debug for GatewayConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GatewayConfig")
            .field("cluster_id", &self.cluster_id)
            .field("name", &self.name)
            .field(
                "terminals",
                &self.terminals.as_ref().map(|terminals| terminals.listen),
            )
            .field("public", &self.public)
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}

/// Why a gateway cannot start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// A value of the configuration is invalid.
    #[error("{field} {why}")]
    Config {
        /// The value's name in [`GatewayConfig`].
        field: &'static str,
        /// What it must be.
        why: &'static str,
    },
    /// The certificate's role does not fit the clients that the gateway is configured to serve.
    #[error(
        "a gateway that serves {clients} needs a certificate with the identity {needed}, but {found}"
    )]
    Role {
        /// Whom it serves.
        clients: &'static str,
        /// The URI that the certificate must have.
        needed: String,
        /// What the certificate has instead.
        found: String,
    },
    /// The certificate, key or authority cannot be used.
    #[error("the gateway's certificates cannot be used")]
    Tls(#[from] TlsError),
    /// The address is in use or does not belong to this machine.
    #[error("cannot listen on {address}")]
    Listen {
        /// As configured.
        address: SocketAddr,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The server stopped.
    #[error("cannot serve")]
    Serve(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// Runs a gateway until `shutdown` completes; then refuses new calls and finishes those in progress.
///
/// `ready` receives the addresses as soon as connections are accepted. The cluster may not be known yet: calls wait for
/// it within their deadlines, and the health service reports `SERVING` only afterwards.
///
/// # Errors
/// It cannot start, or a listener failed.
pub fn run(
    config: GatewayConfig,
    env: Env,
    ready: oneshot::Sender<Listening>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), GatewayError>> {
    // The code of an unboxed future is compiled again in every crate that awaits it.
    run_until(config, env, ready, shutdown).boxed()
}

async fn run_until(
    config: GatewayConfig,
    env: Env,
    ready: oneshot::Sender<Listening>,
    shutdown: BoxFuture<'static, ()>,
) -> Result<(), GatewayError> {
    check(&config)?;
    let certificates = Certificates::new(
        &config.tls.first,
        check_role(&config)?,
        &config.cluster_id,
        ClientAuth::Optional,
        &env,
    )?;
    let public = config.public;
    let limits = ServerLimits {
        connections_max: config.connections_max,
        ..ServerLimits::default()
    };
    let (terminal_listener, terminals) =
        listen(config.terminals.as_ref().map(|terminals| terminals.listen)).await?;
    let tills = config.terminals.as_ref().and_then(|it| it.tills.as_ref());
    let (tills_listener, tills_address) = listen(tills.map(|tills| tills.listen)).await?;
    let (public_listener, public_address) =
        listen(public.as_ref().map(|public| public.listen)).await?;
    let (metrics_listener, metrics_address) = listen(config.metrics_listen).await?;

    let directory = Arc::new(Directory::new(&config.cluster_id));
    let snapshot = Arc::new(Snapshot::new(env.clone(), public.as_ref()));
    let nodes = Nodes::new(nodes::Context {
        cluster_id: config.cluster_id.clone(),
        directory: directory.clone(),
        snapshot: snapshot.clone(),
        dial: Arc::new(GrpcDial {
            tls: certificates.client(),
        }),
        sends_commands: config.terminals.is_some(),
        env: env.clone(),
    });
    let dispatcher = Dispatcher {
        directory: directory.clone(),
        nodes: nodes.clone(),
        env: env.clone(),
    };
    let metrics = Arc::new(Metrics::new());
    let mut tasks = Vec::new();
    let shared = match config.terminals {
        Some(terminals) => {
            let (snapshot, metrics) = (snapshot.clone(), metrics.clone());
            let shared = shared(&terminals, config.cluster_id, dispatcher, snapshot, metrics)?;
            let (auth, metrics) = (shared.auth.clone(), shared.metrics.clone());
            let rotation = auth.follow_keys(terminals.keys.changes, metrics);
            tasks.push(env.spawn("keys", rotation));
            Some(shared)
        }
        None => None,
    };
    tasks.push(env.spawn("nodes", nodes.clone().run(config.seeds)));
    let rotation = certificates.clone().follow(config.tls.changes);
    tasks.push(env.spawn("certificates", rotation));
    if let Some(listener) = metrics_listener {
        let (certificates, directory) = (certificates.clone(), directory.clone());
        let serve = metrics::serve(metrics, certificates, directory, listener, env.clone());
        tasks.push(env.spawn("metrics", serve));
    }

    let listening = Listening {
        terminals,
        tills: tills_address,
        public: public_address,
        metrics: metrics_address,
    };
    tracing::info!(name = config.name, ?listening, "gateway listening");
    // The receiver may be gone.
    let _ = ready.send(listening);
    let shutdown = shutdown.shared();
    let shared = shared.map(Arc::new);
    let serve_tills = async {
        if let Some((shared, listener)) = shared.clone().zip(tills_listener) {
            service::till::serve(shared, listener, shutdown.clone()).await;
        }
        Ok(())
    };
    let serve_terminals = async {
        let Some((shared, listener)) = shared.clone().zip(terminal_listener) else {
            return Ok(());
        };
        let server = certificates.server().with_limits(limits);
        let served = service::serve(shared, server, listener, shutdown.clone()).await;
        served.map_err(|error| GatewayError::Serve(Box::new(error)))
    };
    let serve_public = async {
        if let Some((config, listener)) = public.zip(public_listener) {
            let share = shared.is_some().then(|| http1::TimeShare::new(env.clone()));
            let shutdown = shutdown.clone();
            public::serve(config, directory, snapshot, share, env, listener, shutdown).await;
        }
        Ok(())
    };
    let served = try_join3(serve_terminals, serve_tills, serve_public).await;
    tasks.iter().for_each(TaskHandle::abort);
    nodes.close();
    served.map(|((), (), ())| ())
}

/// What the services for terminals and operators need.
fn shared(
    config: &TerminalsConfig,
    cluster_id: String,
    shards: Dispatcher,
    snapshot: Arc<Snapshot>,
    metrics: Arc<Metrics>,
) -> Result<Shared, GatewayError> {
    let env = shards.env.clone();
    Ok(Shared {
        auth: Arc::new(Auth::new(
            config,
            cluster_id,
            shards.directory.clone(),
            env.clone(),
        )?),
        admission: Admission::new(env.clone()),
        lockout: Arc::new(Lockout::new(
            shards.directory.clone(),
            snapshot.clone(),
            env,
        )),
        lookups: Lookups::new(config.lookups_per_minute),
        paper_sales: PaperSales::new(config.paper_sales_per_day),
        metrics,
        purchases_in_full: config.purchases_in_full,
        shards,
        snapshot,
    })
}

/// Binds an address, if there is one.
async fn listen(
    address: Option<SocketAddr>,
) -> Result<(Option<TcpListener>, Option<SocketAddr>), GatewayError> {
    let Some(address) = address else {
        return Ok((None, None));
    };
    let error = |source| GatewayError::Listen { address, source };
    let listener = TcpListener::bind(address).await.map_err(error)?;
    let bound = listener.local_addr().map_err(error)?;
    Ok((Some(listener), Some(bound)))
}

/// The role of the gateway's certificate. A public gateway must not hold a key that may do more than it needs, and
/// terminals only connect to the others.
fn check_role(config: &GatewayConfig) -> Result<Role, GatewayError> {
    let name = config.name.clone();
    let (clients, needed) = match config.terminals {
        Some(_) => ("terminals and operators", Role::Gateway(name)),
        None => ("only the public", Role::PublicGateway(name)),
    };
    let found = match config.tls.first.role(&config.cluster_id) {
        Ok(found) if discriminant(&found) == discriminant(&needed) => return Ok(found),
        Ok(found) => format!("its certificate has {}", found.uri(&config.cluster_id)),
        Err(error) => error.to_string(),
    };
    Err(GatewayError::Role {
        clients,
        needed: needed.uri(&config.cluster_id),
        found,
    })
}

fn check(config: &GatewayConfig) -> Result<(), GatewayError> {
    let require = |holds: bool, field, why| match holds {
        true => Ok(()),
        false => Err(GatewayError::Config { field, why }),
    };
    require(
        is_cluster_id(&config.cluster_id),
        "cluster_id",
        "must be 1 to 64 ASCII letters, digits and '-'",
    )?;
    require(
        is_peer_name(&config.name),
        "name",
        "must be 1 to 64 ASCII letters, digits and '-'",
    )?;
    require(
        !config.seeds.is_empty(),
        "seeds",
        "must name at least one node",
    )?;
    require(
        config.terminals.is_some() || config.public.is_some(),
        "public",
        "must say where to listen when terminals are not served",
    )?;
    require(
        (1..=limits::CONNECTIONS_MAX).contains(&config.connections_max),
        "connections_max",
        "must be 1 to 262144",
    )?;
    let connections = config.public.as_ref().map(|public| public.connections_max);
    require(
        connections.is_none_or(|count| (1..=limits::PUBLIC_CONNECTIONS_MAX).contains(&count)),
        "public.connections_max",
        "must be 1 to 65536",
    )?;
    let terminals = config.terminals.as_ref();
    let lifetimes = limits::SESSION_LIFETIME_MIN..=limits::SESSION_LIFETIME_MAX;
    require(
        terminals.is_none_or(|terminals| lifetimes.contains(&terminals.session_lifetime)),
        "session_lifetime",
        "must be one minute to seven days",
    )?;
    require(
        terminals.is_none_or(|it| it.tills.as_ref().is_none_or(TillsConfig::is_safe)),
        "tills.listen",
        "must be a loopback address, unless tills.behind_tls_proxy says that a proxy adds TLS: IDs travel there",
    )?;
    let lookups = 1..=limits::LOOKUPS_PER_MINUTE_MAX;
    require(
        terminals.is_none_or(|terminals| lookups.contains(&terminals.lookups_per_minute)),
        "lookups_per_minute",
        "must be 1 to 60000000",
    )?;
    let paper_sales = 1..=limits::PAPER_SALES_PER_DAY_MAX;
    require(
        terminals.is_none_or(|terminals| paper_sales.contains(&terminals.paper_sales_per_day)),
        "paper_sales_per_day",
        "must be 1 to 1000000000",
    )
}
