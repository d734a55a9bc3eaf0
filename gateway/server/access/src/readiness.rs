//! Whether this gateway can sell: the one state behind `GET /ready`, gRPC's health service and the refusal of calls.
//!
//! Only nodes that answer count, not open connections. The gateway probes them itself, so the state does not depend on its traffic.
//!
//! One shard that sells is enough, and the system shard is not needed: no other gateway could serve a lost shard either. A gateway
//! for the public stays ready once it has found the cluster, because it shows the last known stock during an outage.
//!
//! After its start, a gateway is ready only when it has the sites of all shards that answer. Without them, it would show the public an
//! incomplete list, and ask the shards about each terminal.

use std::{sync::Arc, time::Duration};

use futures_util::future::{pending, select};
use parking_lot::Mutex;
use quorate_gateway_router::{dispatch::Dispatcher, nodes::Reached};
use quorate_gateway_view::{sites::Snapshot, start::Start, versions::OLDEST};
use quorate_link::Env;
use quorate_proto::{ids::ClusterVersion, pepper::PepperName, shard_map::ShardInfo};
use tokio::sync::watch;

use crate::{auth::Auth, limits};

/// Why a gateway cannot sell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// It has no cluster view.
    #[error(
        "it has not found the cluster yet: check `seeds` and its log. If there is none, `quorate recover` replaces a lost cluster, \
         and `quorate open` founds the very first"
    )]
    NoView,
    /// Its seeds run a cluster of this version, which is too old.
    #[error(
        "the cluster is at version {0}, and this gateway needs version {OLDEST} or later: run `quorate admin upgrade finish` with nodes \
         and a gateway of 1.2.0, or migrate the nodes as docs/operating/upgrading.md describes"
    )]
    OutdatedCluster(ClusterVersion),
    /// It lacks this pepper.
    #[error(
        "it lacks the cluster's pepper {0} and would not find what people have bought: an operator must give it the file \
         `pepper` of the other gateways"
    )]
    Pepper(PepperName),
    /// Its nodes belong to another founding.
    #[error(
        "its nodes are of another founding of the cluster, such as a rehearsal: start them with their own data directories, \
         or restart this gateway if the cluster was founded anew"
    )]
    OtherFounding,
    /// No node answers.
    #[error("it reaches no node")]
    NoNodes,
    /// Some nodes answer, but they are no quorum, or the view is not current.
    #[error("it reaches too few nodes to know the rules in force")]
    FewNodes,
    /// No shard has a leader that answers.
    #[error("it reaches the leader of no shard")]
    NoLeader,
    /// It has just started, and lacks sites.
    #[error("it is still reading the sites")]
    ReadingSites,
    /// It is shutting down.
    #[error("it is stopping")]
    Stopping,
}

impl NotReady {
    /// A gateway that reads the sites only keeps load balancers waiting: it sells to those who reach it.
    pub fn unless_it_sells(self) -> State {
        match self {
            Self::ReadingSites => Ok(()),
            why => Err(why),
        }
    }
}

/// A gateway's ability to sell.
pub(crate) type State = Result<(), NotReady>;

/// The current [`State`] of one gateway.
pub struct Readiness {
    state: watch::Sender<State>,
    /// By the monotonic clock.
    started_at: Duration,
    /// Since when it cannot sell, by the same clock.
    unready_since: Mutex<Option<Duration>>,
    /// As of the last assessment.
    reached: Mutex<Reached>,
    env: Env,
}

impl Readiness {
    /// Begins in this state.
    pub fn new(state: State, env: Env) -> Arc<Readiness> {
        Arc::new(Readiness {
            state: watch::Sender::new(state),
            started_at: env.monotonic(),
            unready_since: Mutex::default(),
            reached: Mutex::default(),
            env,
        })
    }

    /// As of the last assessment.
    pub fn state(&self) -> State {
        *self.state.borrow()
    }

    pub(crate) fn reached(&self) -> Reached {
        *self.reached.lock()
    }

    /// Announces every change of the state.
    pub fn subscribe(&self) -> watch::Receiver<State> {
        self.state.subscribe()
    }

    /// Refuses a call that another gateway should get; `needs_nodes` is false for operators, who must be able to inspect a cluster
    /// that is down. While the gateway is starting, the call first waits for half of its `time_left`.
    pub async fn admit(&self, needs_nodes: bool, time_left: Duration) -> State {
        let verdict = |state: State| match state {
            // Some calls need no leader, and each one checks the pepper itself.
            Err(NotReady::NoLeader | NotReady::Pepper(_)) => Ok(()),
            Err(NotReady::ReadingSites | NotReady::Stopping) => Ok(()),
            Err(NotReady::OtherFounding | NotReady::NoNodes | NotReady::FewNodes)
                if !needs_nodes =>
            {
                Ok(())
            }
            state => state,
        };
        if verdict(self.state()).is_ok() {
            return Ok(());
        }
        let starting = (self.started_at + limits::START_TIME_MAX).saturating_sub(self.now());
        let mut states = self.subscribe();
        let admitted = async { drop(states.wait_for(|state| verdict(*state).is_ok()).await) };
        let _ = self
            .env
            .timeout(starting.min(time_left / 2), admitted)
            .await;
        verdict(self.state())
    }

    /// Whether clients should reconnect. A load balancer would then choose another gateway, but it closes no open connection.
    pub fn stays_unready(&self) -> bool {
        let since = *self.unready_since.lock();
        since.is_some_and(|since| self.now() >= since + limits::UNREADY_TIME_MAX)
    }

    /// Completes when connections and streams that begin now should end for that reason. They last for some time in any case, because
    /// there may be no better gateway.
    pub async fn dismissal(self: Arc<Self>) {
        self.env.sleep(limits::UNREADY_TIME_MAX).await;
        while !self.stays_unready() {
            self.env.sleep(limits::REACH_INTERVAL).await;
        }
    }

    /// Reports [`NotReady::Stopping`] from now on.
    pub fn stop(&self) {
        self.set(Err(NotReady::Stopping));
    }

    /// Keeps the state up to date. `auth` is `None` in a gateway for the public. Never returns.
    pub async fn run(
        self: Arc<Self>,
        shards: Dispatcher,
        snapshot: Arc<Snapshot>,
        auth: Option<Arc<Auth>>,
    ) {
        let mut keys = auth.as_ref().map(|auth| auth.watch_keys());
        let (mut led_at, mut start) = (None, Start::Connecting);
        loop {
            let seen = shards.directory.revision();
            let state = self.assess(&shards, auth.as_deref(), &mut led_at);
            let state = state.and_then(|()| {
                let map = shards.directory.view().ok_or(NotReady::NoView)?;
                let has_sites = start.has_sites(&map, &snapshot, self.now());
                has_sites.then_some(()).ok_or(NotReady::ReadingSites)
            });
            self.set(state);
            let interval = if state == Err(NotReady::ReadingSites) {
                limits::SITES_CHECK_INTERVAL
            } else {
                limits::REACH_INTERVAL
            };
            let new_keys = async {
                match &mut keys {
                    Some(keys) => drop(keys.changed().await),
                    None => pending().await,
                }
            };
            let new_view = shards.directory.changed_since(seen);
            let changed = select(Box::pin(new_view), Box::pin(new_keys));
            let _ = self.env.timeout(interval, changed).await;
        }
    }

    /// `led_at`: when a leader was last reachable, by the monotonic clock.
    fn assess(
        &self,
        shards: &Dispatcher,
        auth: Option<&Auth>,
        led_at: &mut Option<Duration>,
    ) -> State {
        let (nodes, reached) = (&shards.nodes, shards.nodes.reached());
        *self.reached.lock() = reached;
        let no_view = nodes
            .outdated_cluster()
            .map_or(NotReady::NoView, NotReady::OutdatedCluster);
        let map = shards.directory.view().ok_or(no_view)?;
        let Some(auth) = auth else {
            return Ok(());
        };
        if let Some(pepper) = auth.missing_pepper() {
            return Err(NotReady::Pepper(pepper));
        }
        if map.shards().iter().any(|info| is_led(shards, info)) {
            *led_at = Some(self.now());
        }
        let has_leader = led_at.is_some_and(|at| self.now() < at + limits::LOSS_PATIENCE);
        let is_current = reached.is_quorum && nodes.has_current_view();
        let reaches_any = reached.nodes > 0 && nodes.any_open();
        if has_leader && is_current {
            Ok(())
        } else if is_current && reaches_any {
            Err(NotReady::NoLeader)
        } else if nodes.any_foreign() {
            Err(NotReady::OtherFounding)
        } else if reaches_any {
            Err(NotReady::FewNodes)
        } else {
            Err(NotReady::NoNodes)
        }
    }

    fn set(&self, state: State) {
        let why = state.or_else(NotReady::unless_it_sells).err();
        let mut since = self.unready_since.lock();
        *since = why.map(|_| since.unwrap_or_else(|| self.now()));
        let changed = self.state.send_if_modified(|known| {
            *known != Err(NotReady::Stopping) && std::mem::replace(known, state) != state
        });
        let is_starting = self.now() < self.started_at + limits::START_TIME_MAX;
        match state {
            _ if !changed => {}
            Ok(()) => tracing::info!("this gateway is ready"),
            Err(NotReady::ReadingSites | NotReady::Stopping) => {}
            Err(NotReady::NoNodes | NotReady::FewNodes | NotReady::NoLeader) if is_starting => {}
            Err(why) => tracing::error!("this gateway cannot sell: {why}"),
        }
    }

    fn now(&self) -> Duration {
        self.env.monotonic()
    }
}

/// Whether a shard's leader answers, and most of its replicas do. On the smaller side of a partition, the last known leader leads no more.
fn is_led(shards: &Dispatcher, info: &ShardInfo) -> bool {
    let (nodes, leader) = (&shards.nodes, shards.directory.leader(info.shard));
    let answering = info
        .replicas
        .iter()
        .filter(|(_, node)| nodes.answers(*node));
    shards.reaches_leader(info.shard)
        && leader.is_some_and(|leader| nodes.answers(leader.node))
        && 2 * answering.count() > info.replicas.len()
}
