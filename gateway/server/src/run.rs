//! Starts a gateway: binds its listeners, connects its parts, and serves until it is shut down.

use std::{net::SocketAddr, sync::Arc};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, try_join4},
};
use quorate_gateway_access::{
    activity::Activity,
    admission::Admission,
    auth::Auth,
    config::{TerminalsConfig, TillsConfig},
    lockout::Lockout,
    metrics::{Metrics, Monitor},
    quota::{Lookups, PaperSales},
    readiness::{NotReady, Readiness},
    trust,
};
use quorate_gateway_admin::AdminService;
use quorate_gateway_api::service::Shared;
use quorate_gateway_http::http1;
use quorate_gateway_public as public;
use quorate_gateway_public::config::PublicConfig;
use quorate_gateway_router::{
    dispatch::Dispatcher,
    nodes::{self, GrpcDial, Nodes},
};
use quorate_gateway_view::{
    directory::Directory,
    sites::{Audience, Snapshot},
};
use quorate_link::{
    Env, TaskHandle, monitoring,
    proxies::{Listener, Proxies},
    trace::Tracer,
};
use tokio::{
    net::TcpListener,
    sync::{Semaphore, oneshot},
};

use crate::{GatewayError, config::GatewayConfig, listeners, preflight};

/// Where a gateway accepts connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listening {
    /// Of terminals and operators.
    pub terminals: Option<SocketAddr>,
    /// Of tills in browsers.
    pub tills: Option<SocketAddr>,
    /// Of holders who scan their cards.
    pub card_page: Option<SocketAddr>,
    /// Of the public.
    pub public: Option<SocketAddr>,
    /// Of collectors of metrics.
    pub metrics: Option<SocketAddr>,
}

/// Runs a gateway until `shutdown` completes; then refuses new calls and finishes those in progress.
///
/// `ready` receives the addresses as soon as connections are accepted. The cluster may not be known yet: calls wait for
/// it for a moment, and the health service reports `SERVING` only afterwards.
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
    let certificates = preflight::certificates(&config, &env)?;
    for (language, warnings) in config.language_warnings() {
        if !warnings.is_empty() {
            tracing::warn!(
                language,
                "some texts of a language file are missing or wrong; `quorate doctor` names them"
            );
        }
    }
    let public = config.public;
    let (terminal_listener, terminals) =
        listen(config.terminals.as_ref().map(|terminals| terminals.listen)).await?;
    let tills = config.terminals.as_ref().and_then(|it| it.tills.as_ref());
    let (tills_listener, tills_address) = listen(tills.map(|tills| tills.listen)).await?;
    let card_page = config
        .terminals
        .as_ref()
        .and_then(|it| it.holders.page.as_ref());
    let [tills_tls, card_tls] = [tills, card_page].map(|page| {
        let needs_tls = page.is_some_and(TillsConfig::needs_tls);
        needs_tls.then(|| http1::handshake(certificates.server()))
    });
    let (card_listener, card_page) = listen(card_page.map(|page| page.listen)).await?;
    let (public_listener, public_address) =
        listen(public.as_ref().map(|public| public.listen)).await?;
    let (metrics_listener, metrics_address) = listen(config.metrics_listen).await?;

    let mut directory = Directory::new(&config.cluster_id);
    directory.is_successor = config
        .terminals
        .iter()
        .any(|it| !it.former_cluster_ids.is_empty());
    let directory = Arc::new(directory);
    let audience = public
        .as_ref()
        .map_or(Audience::Terminals, PublicConfig::audience);
    let snapshot = Arc::new(Snapshot::new(env.clone(), audience));
    let activity = terminals.map(|address| Activity::new(&config.name, address, env.clone()));
    let nodes = Nodes::new(nodes::Context {
        cluster_id: config.cluster_id.clone(),
        directory: directory.clone(),
        snapshot: snapshot.clone(),
        dial: Arc::new(GrpcDial {
            tls: certificates.client(),
        }),
        sends_commands: config.terminals.is_some(),
        activity: activity.clone().map(|it| it as _),
        reach: nodes::Reach::default(),
        env: env.clone(),
    });
    let dispatcher = Dispatcher {
        directory: directory.clone(),
        nodes: nodes.clone(),
        env: env.clone(),
    };
    let metrics = Arc::new(Metrics::new());
    let readiness = Readiness::new(Err(NotReady::NoView), env.clone());
    let mut tasks = Vec::new();
    let shared = match config.terminals.zip(activity) {
        Some((terminals, activity)) => {
            let (snapshot, metrics) = (snapshot.clone(), metrics.clone());
            let (shards, readiness) = (dispatcher.clone(), readiness.clone());
            let shared = shared(
                (&terminals, config.connections_max),
                shards,
                snapshot,
                metrics,
                readiness,
                activity,
                config.tracer,
            )?;
            let sampling = shared.activity.clone().run(
                shared.metrics.clone(),
                shared.admission.clone(),
                shared.readiness.clone(),
            );
            tasks.push(env.spawn("activity", sampling));
            tasks.push(env.spawn("intake", shared.admission.intake.clone().run()));
            let (auth, metrics) = (shared.auth.clone(), shared.metrics.clone());
            let rotation = auth.follow_keys(terminals.keys.changes, metrics);
            tasks.push(env.spawn("keys", rotation));
            let (auth, activity) = (shared.auth.clone(), shared.activity.clone());
            let reporting = trust::follow(certificates.clone(), auth, activity, dispatcher.clone());
            tasks.push(env.spawn("trust", reporting));
            Some(shared)
        }
        None => None,
    };
    tasks.push(env.spawn("nodes", nodes.clone().run(config.seeds)));
    let auth = shared.as_ref().map(|shared| shared.auth.clone());
    let assessing = readiness
        .clone()
        .run(dispatcher.clone(), snapshot.clone(), auth);
    tasks.push(env.spawn("readiness", assessing));
    let rotation = certificates.clone().follow(config.tls.changes);
    tasks.push(env.spawn("certificates", rotation));
    let last_backup = shared
        .as_ref()
        .map_or_else(Arc::default, |shared| shared.last_backup.clone());
    if shared.is_some() {
        tasks.push(env.spawn("backups", last_backup.clone().follow(dispatcher.clone())));
    }
    let monitor = Arc::new(Monitor {
        metrics,
        certificates: certificates.clone(),
        readiness: readiness.clone(),
        admission: shared.as_ref().map(|shared| shared.admission.clone()),
        last_backup,
        activity: shared.as_ref().map(|shared| shared.activity.clone()),
        public_data_age: public.is_some().then(|| {
            let (directory, snapshot, env) = (directory.clone(), snapshot.clone(), env.clone());
            Box::new(move || public::data_age(&directory, &snapshot, env.monotonic())) as _
        }),
        shards: dispatcher,
        started_at: env.monotonic(),
    });
    let monitoring = metrics_listener.map(|it| monitoring::Server::start(it, monitor, &env));
    let _monitoring = monitoring
        .transpose()
        .map_err(|error| GatewayError::Serve(Box::new(error)))?;

    let listening = Listening {
        terminals,
        tills: tills_address,
        card_page,
        public: public_address,
        metrics: metrics_address,
    };
    tracing::info!(
        name = config.name,
        terminals = listening.terminals.map(display),
        tills = listening.tills.map(display),
        card_page = listening.card_page.map(display),
        public = listening.public.map(display),
        metrics = listening.metrics.map(display),
        "gateway listening"
    );
    // The receiver may be gone.
    let _ = ready.send(listening);
    let shutdown = shutdown.map(move |()| readiness.stop()).shared();
    let shared = shared.map(Arc::new);
    if let Some(shared) = shared.clone() {
        let mending = AdminService::new(shared).mend_repairs(config.name.clone());
        tasks.push(env.spawn("mending", mending));
    }
    let behind = |listener, trusted, section| {
        Listener::new(listener, Proxies::new(trusted, section), env.clone())
    };
    let tills_listener = tills_listener.map(|it| behind(it, config.proxies.tills, "proxies.tills"));
    let card_listener =
        card_listener.map(|it| behind(it, config.proxies.holders, "proxies.holders"));
    let public_proxies = Proxies::new(config.proxies.public, "proxies.public");
    let proxies = Proxies::new(config.proxies.terminals, "proxies.terminals");
    let serve_tills = async {
        if let Some((shared, listener)) = shared.clone().zip(tills_listener) {
            let shutdown = shutdown.clone();
            listeners::till::serve(shared, &config.languages, listener, tills_tls, shutdown).await;
        }
        Ok(())
    };
    let serve_card_page = async {
        if let Some((shared, listener)) = shared.clone().zip(card_listener) {
            let shutdown = shutdown.clone();
            listeners::card_page::serve(shared, &config.languages, listener, card_tls, shutdown)
                .await;
        }
        Ok(())
    };
    let serve_terminals = async {
        let Some((shared, listener)) = shared.clone().zip(terminal_listener) else {
            return Ok(());
        };
        let server = certificates.server().behind(proxies);
        let served = listeners::server::serve(shared, server, listener, shutdown.clone()).await;
        served.map_err(|error| GatewayError::Serve(Box::new(error)))
    };
    let serve_public = async {
        let Some((public, socket)) = public.zip(public_listener) else {
            return Ok(());
        };
        let (connections_max, shutdown) = (public.connections_max, shutdown.clone());
        let app = public::App::new(public, &config.languages, directory, snapshot, env.clone());
        if shared.is_some() {
            let listener = (socket, public_proxies);
            let served = public::serve_apart(app, connections_max, listener, shutdown).await;
            return served.map_err(|error| GatewayError::Serve(Box::new(error)));
        }
        let listener = Listener::new(socket, public_proxies, env.clone());
        public::serve(app, connections_max, None, listener, shutdown).await;
        Ok(())
    };
    let served = try_join4(serve_terminals, serve_tills, serve_card_page, serve_public).await;
    tasks.iter().for_each(TaskHandle::abort);
    nodes.close();
    served.map(drop)
}

/// What the services for terminals and operators need.
fn shared(
    (config, connections_max): (&TerminalsConfig, usize),
    shards: Dispatcher,
    snapshot: Arc<Snapshot>,
    metrics: Arc<Metrics>,
    readiness: Arc<Readiness>,
    activity: Arc<Activity>,
    tracer: Tracer,
) -> Result<Shared, GatewayError> {
    let env = shards.env.clone();
    Ok(Shared {
        activity,
        auth: Arc::new(Auth::new(
            config,
            shards.directory.cluster_id().to_owned(),
            shards.directory.clone(),
            env.clone(),
        )?),
        admission: Admission::with_limits(connections_max, &config.holders, env.clone()),
        lockout: Arc::new(Lockout::new(
            shards.directory.clone(),
            snapshot.clone(),
            env,
        )),
        last_backup: Arc::default(),
        lookups: Lookups::new(config.lookups_per_minute),
        paper_sales: PaperSales::new(config.paper_sales_per_day),
        metrics,
        readiness,
        verifications: Semaphore::new(crate::limits::VERIFICATIONS_AT_ONCE),
        purchases_in_full: config.purchases_in_full,
        shards,
        snapshot,
        tracer,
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
