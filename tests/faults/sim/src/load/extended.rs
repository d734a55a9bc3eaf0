//! The load of an extended program, beside that of `mask`: pumps, baskets, settlements, grants, cards and the register. Every
//! call and reply is recorded.
//!
//! Any client repeats any request without an answer, as the site or the operator that has sent it.

mod calls;
mod files;
mod program;
mod replies;
mod stock;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_check::extended::history::{Call, Fact, History, Record, Reply};
use quorate_check::history::Position;
use quorate_link::Env;
use quorate_proto::cluster::SettingChange;
use quorate_workload::{Kind, Request, Requests, is_final};

use super::{ANSWER_TIME_MAX, LoadKind, RETRY_PAUSE};
use crate::cluster::Cluster;
use crate::coverage::Coverage;
use crate::plan::SITES;
use crate::point_of_sale::PEPPERS;
use crate::prng::Prng;

/// Enough for requests about one holder to overlap.
const CLIENTS: u64 = 3;

/// State shared by all clients.
pub struct ExtendedLoad {
    cluster: Arc<Cluster>,
    env: Env,
    coverage: Coverage,
    imports: files::Begun,
    state: Mutex<State>,
}

struct State {
    stopped: bool,
    running: u64,
    has_program: bool,
    requests: Requests,
    records: Vec<Record>,
}

impl ExtendedLoad {
    pub(super) fn new(cluster: Arc<Cluster>, env: Env, coverage: Coverage) -> Arc<Self> {
        let state = State {
            stopped: false,
            running: 0,
            has_program: false,
            requests: Requests::new(
                program::menu(cluster.plan()),
                0..u64::MAX,
                Prng::new(cluster.plan().seed).fork("extended requests"),
            ),
            records: Vec::new(),
        };
        Arc::new(Self {
            cluster,
            env,
            coverage,
            imports: files::Begun::default(),
            state: Mutex::new(state),
        })
    }

    /// Puts the program, unless that is done. Returns whether the cluster has it: it refuses it before its fifth version.
    pub async fn put_program(&self, choice: u64) -> bool {
        if !self.lock().has_program {
            let change = SettingChange::program(program::for_the_ledger(), true, "operator");
            let is_recorded = self.cluster.change_setting(choice, &change).await;
            self.lock().has_program |= is_recorded;
        }
        self.lock().has_program
    }

    /// Starts every client, and the operator who replaces the pepper.
    pub(super) fn start(self: &Arc<Self>) {
        let plan = self.cluster.plan();
        let pepper_at = plan.extended.and_then(|it| it.pepper_at);
        self.lock().running = CLIENTS + u64::from(pepper_at.is_some());
        self.lock().stopped = false;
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
                load.lock().running -= 1;
            });
        }
    }

    /// Stops the clients and waits for their last calls.
    pub(super) async fn stop(&self) {
        self.lock().stopped = true;
        while self.lock().running > 0 {
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    /// As [`Load::lose_answers`](super::Load::lose_answers).
    pub(super) fn lose_answers(&self, is_lost: impl Fn(Position) -> bool) -> usize {
        let mut state = self.lock();
        let mut lost = Vec::new();
        state.records.retain_mut(|record| {
            if !record.reply.position().is_some_and(&is_lost) {
                return true;
            }
            let cause = "a repair has lost it".to_owned();
            record.reply = Reply::Unknown { cause };
            lost.extend(record.call.request().map(|_| vec![Request::of(record)]));
            record.call.request().is_some()
        });
        let count = lost.len();
        state.requests.open.splice(..0, lost);
        count
    }

    /// Repeats every request with an unknown outcome, then lists every holder. The cluster must be healthy.
    pub(super) async fn settle(&self) -> Result<(), String> {
        let open = std::mem::take(&mut self.lock().requests.open);
        self.until_answered(open).await?;
        // A list must start after an answer to be guaranteed to contain it.
        self.env.sleep(RETRY_PAUSE).await;
        let holders: BTreeSet<u64> = self.lock().records.iter().map(|it| it.holder).collect();
        let list = |holder| {
            vec![Request {
                site: None,
                holder,
                call: Call::List,
            }]
        };
        self.until_answered(holders.into_iter().map(list).collect())
            .await
    }

    /// The recorded calls, without facts.
    pub fn history(&self) -> History {
        History {
            program: program::for_the_model(),
            records: self.lock().records.clone(),
            facts: Vec::new(),
        }
    }

    /// The stock of every product at every site. The outboxes must be empty.
    ///
    /// # Errors
    /// A site does not answer.
    pub async fn stock(&self) -> Result<Vec<Fact>, String> {
        let deadline = self.env.monotonic() + ANSWER_TIME_MAX;
        let (mut facts, mut site) = (Vec::new(), 0);
        while site < SITES {
            let (gateway, env) = self.cluster.gateway(site).ok_or("no gateway runs")?;
            match stock::of_site(&gateway, env.monotonic(), site).await {
                Ok(stock) => {
                    facts.extend(stock.into_iter().map(Fact::Stock));
                    site += 1;
                }
                Err(error) if self.env.monotonic() > deadline => {
                    return Err(format!("site {site} does not answer: {error}"));
                }
                Err(_) => self.env.sleep(RETRY_PAUSE).await,
            }
        }
        Ok(facts)
    }

    async fn run_client(self: Arc<Self>, mut prng: Prng) {
        while !self.lock().stopped {
            if self.put_program(prng.u64()).await {
                let (kind, requests) = self.lock().requests.next(self.env.unix_ms());
                let replies = self.call(&requests, prng.u64()).await;
                if replies.iter().any(|reply| reply.answer().is_some()) {
                    self.coverage.load(kind.into());
                }
                self.lock().requests.note(requests, &replies[0]);
            }
            let pause_max = self.cluster.plan().load.pause_max;
            self.env
                .sleep(prng.duration(pause_max / 8, pause_max))
                .await;
        }
        self.lock().running -= 1;
    }

    async fn replace_pepper(&self) {
        let change = SettingChange::ReplacePepper {
            name: PEPPERS[1],
            proposed_at_ms: 0,
        };
        for attempt in 0.. {
            if self.lock().stopped || self.cluster.change_setting(attempt, &change).await {
                return;
            }
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    async fn until_answered(&self, calls: Vec<Vec<Request>>) -> Result<(), String> {
        let deadline = self.env.monotonic() + ANSWER_TIME_MAX;
        for requests in calls {
            for attempt in 0.. {
                let replies = self.call(&requests, attempt).await;
                if replies.iter().all(is_final) {
                    break;
                }
                if self.env.monotonic() > deadline {
                    return Err(format!("{requests:?} is not answered: {replies:?}"));
                }
                self.env.sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Makes one call, and records it for each request. Only a file has several.
    async fn call(&self, requests: &[Request], choice: u64) -> Vec<Reply> {
        let now_us = || u64::try_from(self.env.monotonic().as_micros()).unwrap_or(u64::MAX);
        let start_us = now_us();
        let replies = if let Some((gateway, env)) = self.cluster.gateway(choice) {
            if requests[0].is_of_file() {
                let attempt = files::Attempt {
                    cluster: &self.cluster,
                    gateway: &gateway,
                    env: &env,
                    begun: &self.imports,
                };
                attempt.send(requests).await
            } else {
                let deadline = env.monotonic() + self.cluster.plan().load.call_time_max;
                vec![calls::send(&gateway, &requests[0], deadline).await]
            }
        } else {
            let cause = "no gateway is running".to_owned();
            vec![Reply::NotDone { cause }; requests.len()]
        };
        for (request, reply) in requests.iter().zip(&replies) {
            if let Some(position) = reply
                .position()
                .filter(|_| request.call.request().is_some())
            {
                self.cluster.acknowledged(position);
            }
            self.lock()
                .records
                .push(request.to_record(start_us, now_us(), reply.clone()));
        }
        replies
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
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
