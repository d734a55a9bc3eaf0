//! The load of an extended program, beside that of `mask`: pumps, baskets, settlements, grants, cards and the register. Every
//! call and reply is recorded.
//!
//! Any client repeats any request without an answer, as the site or the operator that has sent it.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_check::history::{History, Position};
use quorate_link::Env;
use quorate_proto::cluster::SettingChange;
use quorate_workload::{Kind, Requests};

use super::LoadKind;
use super::recorder::{RETRY_PAUSE, Recorder};
use crate::cluster::Cluster;
use crate::coverage::Coverage;
use crate::point_of_sale::{PEPPERS, Scheme, programs};
use crate::prng::Prng;

/// Enough for requests about one holder to overlap.
const CLIENTS: u64 = 3;

/// State shared by all clients.
pub struct ExtendedLoad {
    cluster: Arc<Cluster>,
    env: Env,
    coverage: Coverage,
    recorder: Recorder,
    state: Mutex<State>,
}

struct State {
    stopped: bool,
    running: u64,
    has_program: bool,
    requests: Requests,
}

impl ExtendedLoad {
    pub(super) fn new(cluster: Arc<Cluster>, env: Env, coverage: Coverage) -> Arc<Self> {
        let state = State {
            stopped: false,
            running: 0,
            has_program: false,
            requests: Requests::new(
                programs::menu(),
                0..u64::MAX,
                Prng::new(cluster.plan().seed).fork("extended requests"),
            ),
        };
        Arc::new(Self {
            recorder: Recorder::new(Scheme::Grain, cluster.clone(), env.clone()),
            cluster,
            env,
            coverage,
            state: Mutex::new(state),
        })
    }

    /// Puts the program, unless that is done. Returns whether the cluster has it.
    pub async fn put_program(&self, choice: u64) -> bool {
        if !self.state.lock().has_program {
            let change = SettingChange::program(programs::grain_for_the_ledger(), true, "operator");
            let is_recorded = self.cluster.change_setting(choice, &change).await;
            self.state.lock().has_program |= is_recorded;
        }
        self.state.lock().has_program
    }

    /// Starts every client, and the operator who replaces the pepper.
    pub(super) fn start(self: &Arc<Self>) {
        let plan = self.cluster.plan();
        let pepper_at = plan.extended.and_then(|it| it.pepper_at);
        self.state.lock().running = CLIENTS + u64::from(pepper_at.is_some());
        self.state.lock().stopped = false;
        for number in 0..CLIENTS {
            let prng = Prng::new(plan.seed ^ number.rotate_left(32)).fork("extended client");
            self.env
                .spawn("extended client", self.clone().run_client(prng));
        }
        if let Some(at) = pepper_at {
            let load = self.clone();
            self.env.spawn("pepper", async move {
                load.env.sleep(at).await;
                load.replace_pepper().await;
                load.state.lock().running -= 1;
            });
        }
    }

    /// Stops the clients and waits for their last calls.
    pub(super) async fn stop(&self) {
        self.state.lock().stopped = true;
        while self.state.lock().running > 0 {
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    /// As [`Load::lose_answers`](super::Load::lose_answers).
    pub(super) fn lose_answers(&self, is_lost: impl Fn(Position) -> bool) -> usize {
        self.recorder
            .lose_answers(is_lost, &mut self.state.lock().requests.open)
    }

    /// Repeats every request with an unknown outcome, then lists every holder. The cluster must be healthy.
    pub(super) async fn settle(&self) -> Result<(), String> {
        let open = std::mem::take(&mut self.state.lock().requests.open);
        self.recorder.resolve(open).await?;
        self.recorder.list_everybody().await
    }

    /// The recorded calls, without facts.
    pub fn history(&self) -> History {
        self.recorder.history()
    }

    async fn run_client(self: Arc<Self>, mut prng: Prng) {
        while !self.state.lock().stopped {
            if self.put_program(prng.u64()).await {
                let (kind, requests) = self.state.lock().requests.next(self.env.unix_ms());
                let reply = self.recorder.call(&requests, prng.u64()).await;
                if reply.answer().is_some() {
                    self.coverage.load(kind.into());
                }
                self.state.lock().requests.note(requests, &reply);
            }
            let pause_max = self.cluster.plan().load.pause_max;
            self.env
                .sleep(prng.duration(pause_max / 8, pause_max))
                .await;
        }
        self.state.lock().running -= 1;
    }

    async fn replace_pepper(&self) {
        let change = SettingChange::ReplacePepper {
            name: PEPPERS[1],
            proposed_at_ms: 0,
        };
        for attempt in 0.. {
            if self.state.lock().stopped || self.cluster.change_setting(attempt, &change).await {
                return;
            }
            self.env.sleep(RETRY_PAUSE).await;
        }
    }
}

impl From<Kind> for LoadKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Check => Self::Check,
            Kind::List => Self::List,
            Kind::Basket => Self::Basket,
            Kind::OrLess => Self::OrLess,
            Kind::Slip => Self::Slip,
            Kind::Settle => Self::Settle,
            Kind::SettleBySlip => Self::SettleBySlip,
            Kind::Void => Self::Void,
            Kind::Register => Self::Register,
            Kind::Import => Self::Import,
            Kind::Undo => Self::Undo,
            Kind::Hold => Self::Hold,
            Kind::Grant => Self::Grant,
            Kind::Block => Self::Block,
            Kind::Repeat => Self::Repeat,
            Kind::Resolve => Self::Resolve,
        }
    }
}
