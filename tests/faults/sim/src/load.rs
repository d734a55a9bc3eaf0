//! Test clients: many concurrent calls for few citizens. Every call and reply is recorded.
//!
//! The calls of one client do not overlap. A request with an unknown outcome is repeated with the same id, through any
//! gateway, until it is answered. [`LoadKind`] lists what clients do.

mod client;
mod extended;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_check::history::{Call, History, Position, Record, Reply};
use quorate_check::rules::{Rule, Rules, WindowKind};
use quorate_core::limits::DENIALS_KEPT_MAX;
use quorate_link::Env;
use quorate_proto::ids::RequestId;
use quorate_proto::ring::RingRange;

use crate::cluster::Cluster;
use crate::coverage::Coverage;
use crate::plan::{LIMIT, Plan, SECOND_LIMIT, SITES, ZONE};
use crate::point_of_sale::{PointOfSale, REJECTED, citizen_key, request_id};
use client::Client;
pub use extended::ExtendedLoad;

/// A call that a healthy cluster has not answered after this time is a violation.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Each shard of a healthy cluster decides a sale within this time.
const SERVE_TIME_MAX: Duration = Duration::from_secs(10);
/// Denials that the other clients can get for one citizen while a call is on its way.
const DENIALS_DURING_CALL_MAX: usize = 16;
/// Among these citizens, every shard has one. Clients never reach them, so their rations are not used up.
const CITIZENS_SERVED: Range<u64> = 1_000..5_096;

/// The kinds of calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LoadKind {
    /// Check whether a sale is allowed.
    Check,
    /// Record a sale.
    Sell,
    /// Undo a sale of the client's own site.
    Void,
    /// Undo a sale as an administrator.
    Correct,
    /// Upload a slip.
    Slip,
    /// List a citizen's sales.
    List,
    /// Repeat an answered request.
    Repeat,
    /// Use the id of an answered request with another quantity.
    Conflict,
    /// Repeat a request with an unknown outcome.
    Resolve,
    /// Enter goods received at the site.
    Stock,
    /// Change the program.
    Program,
    /// Sell as much of a product as fits.
    OrLess,
    /// Sell up to three products, all or none.
    Basket,
    /// Lower a sale to what was handed over.
    Settle,
    /// Upload a slip with the id of an `or_less` sale.
    SettleBySlip,
    /// Correct a row of the register.
    Register,
    /// Import rows of the register.
    Import,
    /// Undo an import.
    Undo,
    /// Put a holder on hold, or release them.
    Hold,
    /// Give a holder more than the ration.
    Grant,
    /// Block cards.
    Block,
}

impl LoadKind {
    /// Every kind.
    pub const ALL: [LoadKind; 21] = [
        LoadKind::Check,
        LoadKind::Sell,
        LoadKind::Void,
        LoadKind::Correct,
        LoadKind::Slip,
        LoadKind::List,
        LoadKind::Repeat,
        LoadKind::Conflict,
        LoadKind::Resolve,
        LoadKind::Stock,
        LoadKind::Program,
        LoadKind::OrLess,
        LoadKind::Basket,
        LoadKind::Settle,
        LoadKind::SettleBySlip,
        LoadKind::Register,
        LoadKind::Import,
        LoadKind::Undo,
        LoadKind::Hold,
        LoadKind::Grant,
        LoadKind::Block,
    ];
}

/// A call without an answer. Only a client of the same site can repeat it: from another site it would be another request
/// with the same id.
#[derive(Clone, Copy, Debug)]
struct Open {
    client: u32,
    citizen: u64,
    call: Call,
}

/// State shared by all clients.
pub struct Load {
    cluster: Arc<Cluster>,
    plan: Arc<Plan>,
    env: Env,
    coverage: Coverage,
    extended: Option<Arc<ExtendedLoad>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    stopped: bool,
    records: Vec<Record>,
    open: Vec<Open>,
    running: usize,
}

impl Load {
    /// A load whose clients have not been started.
    pub fn new(cluster: Arc<Cluster>, plan: Arc<Plan>, env: Env, coverage: Coverage) -> Arc<Self> {
        let extended = |_| ExtendedLoad::new(cluster.clone(), env.clone(), coverage.clone());
        Arc::new(Self {
            extended: plan.extended.map(extended),
            cluster,
            plan,
            env,
            coverage,
            state: Mutex::default(),
        })
    }

    /// The load of the extended program, if the plan has one. It starts, stops and is resolved with this one.
    pub fn extended(&self) -> Option<&ExtendedLoad> {
        self.extended.as_deref()
    }

    /// The site of a client.
    pub fn site_of(client: u32) -> u64 {
        u64::from(client) % SITES
    }

    /// Starts every client.
    pub fn start(self: &Arc<Self>) {
        self.lock().running = self.plan.load.clients as usize;
        self.lock().stopped = false;
        for number in 0..self.plan.load.clients {
            let client = Client::new(number, self.clone());
            self.env.spawn("client", client.run());
        }
        if let Some(extended) = &self.extended {
            extended.start();
        }
    }

    /// Stops the clients and waits for their last calls.
    pub async fn stop(&self) {
        self.lock().stopped = true;
        if let Some(extended) = &self.extended {
            extended.stop().await;
        }
        while self.lock().running > 0 {
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    /// Takes the answers at these positions out of the history, because a repair has lost them. Their requests count as unanswered,
    /// and are repeated in their order, as terminals do. Returns the number of those.
    pub fn lose_answers(&self, is_lost: impl Fn(Position) -> bool) -> usize {
        let mut state = self.lock();
        let mut lost = Vec::new();
        state.records.retain_mut(|record| {
            if !record.reply.position().is_some_and(&is_lost) {
                return true;
            }
            let Record {
                client,
                citizen,
                call,
                ..
            } = *record;
            let cause = "a repair has lost it".to_owned();
            record.reply = Reply::Unknown { cause };
            lost.extend(call.request().map(|_| Open {
                client,
                citizen,
                call,
            }));
            call.request().is_some()
        });
        let count = lost.len();
        state.open.splice(..0, lost);
        count + self.extended().map_or(0, |it| it.lose_answers(is_lost))
    }

    /// Repeats every request with an unknown outcome. The cluster must be healthy.
    ///
    /// # Errors
    /// A call is not answered.
    pub async fn resolve(&self) -> Result<(), String> {
        let open = std::mem::take(&mut self.lock().open);
        self.until_answered(open, ANSWER_TIME_MAX).await.map(drop)
    }

    /// Repeats every request with an unknown outcome, then lists every citizen. The cluster must be healthy.
    ///
    /// # Errors
    /// A call is not answered.
    pub async fn settle(&self) -> Result<(), String> {
        self.resolve().await?;
        if let Some(extended) = &self.extended {
            extended.settle().await?;
        }
        // A list must start after an answer to be guaranteed to contain it.
        self.env.sleep(RETRY_PAUSE).await;
        let citizens: BTreeSet<u64> = {
            let state = self.lock();
            state.records.iter().map(|record| record.citizen).collect()
        };
        let lists = citizens.into_iter().map(|citizen| Open {
            client: 0,
            citizen,
            call: Call::List,
        });
        self.until_answered(lists.collect(), ANSWER_TIME_MAX)
            .await?;
        Ok(())
    }

    /// Records a sale in every data shard. The cluster must be healthy.
    ///
    /// # Errors
    /// A shard decides nothing.
    pub async fn sell_everywhere(&self) -> Result<(), String> {
        for range in self.cluster.shards().iter().filter_map(|info| info.range) {
            self.sell_in(range, 0, SERVE_TIME_MAX).await?;
        }
        Ok(())
    }

    /// Has a client record a sale in a range. Returns its request id if it was granted.
    ///
    /// # Errors
    /// It is not decided within the time limit.
    pub async fn sell_in(
        &self,
        range: RingRange,
        client: u32,
        time_limit: Duration,
    ) -> Result<Option<RequestId>, String> {
        let citizen = citizen_in(range)?;
        let request = request_id(self.env.unix_ms(), citizen);
        let call = Call::Sell {
            request,
            quantity: 1,
        };
        let open = Open {
            client,
            citizen,
            call,
        };
        let began = self.env.monotonic();
        let reply = self.until_answered(vec![open], time_limit).await?;
        let took = self.env.monotonic() - began;
        match reply {
            Some(Reply::Verdict(verdict)) if took <= time_limit => {
                Ok(verdict.granted().then_some(request))
            }
            _ => Err(format!(
                "the shard of {range} answers after {took:?}: {reply:?}"
            )),
        }
    }

    /// Has a client sell in a range and then check, each with a single call to this gateway. Returns the longer of their times.
    ///
    /// # Errors
    /// A call gets no verdict within the time limit.
    pub async fn serve_once(
        &self,
        range: RingRange,
        (client, gateway): (u32, u64),
        time_limit: Duration,
    ) -> Result<Duration, String> {
        let (citizen, mut longest) = (citizen_in(range)?, Duration::ZERO);
        let (request, quantity) = (request_id(self.env.unix_ms(), citizen), 1);
        for call in [Call::Sell { request, quantity }, Call::Check { quantity }] {
            let open = Open {
                client,
                citizen,
                call,
            };
            let began = self.env.monotonic();
            let reply = self.call_within(open, gateway, time_limit).await;
            longest = longest.max(self.env.monotonic() - began);
            if !matches!(reply, Reply::Verdict(_)) {
                return Err(format!(
                    "{call:?} in {range} has no verdict within {time_limit:?}: {reply:?}"
                ));
            }
        }
        Ok(longest)
    }

    /// Repeats each call until it is answered. Returns the last reply.
    async fn until_answered(
        &self,
        calls: Vec<Open>,
        time_limit: Duration,
    ) -> Result<Option<Reply>, String> {
        let deadline = self.env.monotonic() + time_limit;
        let mut last = None;
        for open in calls {
            let mut attempt = u64::from(open.client) / SITES;
            loop {
                let reply = self.call(open, attempt).await;
                if is_answered(&open.call, &reply) {
                    last = Some(reply);
                    break;
                }
                if self.env.monotonic() > deadline {
                    return Err(format!("{open:?} is not answered: {reply:?}"));
                }
                attempt += 1;
                self.env.sleep(RETRY_PAUSE).await;
            }
        }
        Ok(last)
    }

    /// Makes and records a call.
    async fn call(&self, open: Open, choice: u64) -> Reply {
        self.call_within(open, choice, self.plan.load.call_time_max)
            .await
    }

    async fn call_within(&self, open: Open, choice: u64, time_limit: Duration) -> Reply {
        let start_us = self.now_us();
        let reply = self.send(open, choice, time_limit).await;
        if let Some(position) = reply.position().filter(|_| open.call.request().is_some()) {
            self.cluster.acknowledged(position);
        }
        self.lock().records.push(Record {
            client: open.client,
            start_us,
            end_us: self.now_us(),
            citizen: open.citizen,
            call: open.call,
            reply: reply.clone(),
        });
        reply
    }

    async fn send(&self, open: Open, choice: u64, time_limit: Duration) -> Reply {
        let Some((gateway, env)) = self.cluster.gateway(choice) else {
            return Reply::NotDone {
                cause: "no gateway is running".to_owned(),
            };
        };
        let site = Self::site_of(open.client);
        let deadline = env.monotonic() + time_limit;
        PointOfSale { site }
            .call(&gateway, open.citizen, open.call, deadline)
            .await
    }

    /// Sends an answered request id with other content, which must be refused. Returns whether it was. The call is not
    /// part of the history.
    async fn conflict(&self, open: Open, choice: u64) -> bool {
        if may_soon_be_forgotten(&self.lock().records, open) {
            return false;
        }
        let reply = self.send(open, choice, self.plan.load.call_time_max).await;
        let refused = is_refused_as_conflict(&reply);
        if refused == Some(false) {
            let detail =
                format!("{open:?} has the id of another request, and was answered with {reply:?}");
            self.cluster
                .report("a request id names one request", detail);
        }
        refused == Some(true)
    }

    /// The recorded calls.
    pub fn history(&self) -> History {
        let rule = |limit| Rule::new(limit, WindowKind::CalendarWeek).may_deny(&[]);
        let mut rules = Rules::one(ZONE, rule(LIMIT));
        let second = |from_ms| rule(SECOND_LIMIT).from_ms(from_ms);
        rules
            .rules
            .extend(self.cluster.second_rule_ms().map(second));
        History::new(rules, self.lock().records.clone())
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.env.monotonic().as_micros()).unwrap_or(u64::MAX)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A citizen whose key is in this range.
fn citizen_in(range: RingRange) -> Result<u64, String> {
    let is_inside = |citizen: &u64| range.contains(citizen_key(*citizen).position());
    let citizen = { CITIZENS_SERVED }.find(is_inside);
    citizen.ok_or_else(|| format!("no citizen is in {range}"))
}

/// Whether the outcome of the call is known.
fn is_answered(call: &Call, reply: &Reply) -> bool {
    match (call, reply) {
        (_, Reply::Unknown { .. }) => false,
        (Call::Slip { .. }, Reply::NotDone { cause }) => cause.starts_with(REJECTED),
        (_, Reply::NotDone { .. }) => false,
        _ => true,
    }
}

/// Whether the request was denied so many denials ago that its id may be free when another call with it arrives.
fn may_soon_be_forgotten(records: &[Record], open: Open) -> bool {
    let may_be_denied = |it: &&Record| match (it.call, &it.reply) {
        (Call::Sell { .. }, Reply::Verdict(verdict)) => !verdict.granted() && !verdict.repeated,
        (Call::Sell { .. }, Reply::Unknown { .. }) => true,
        _ => false,
    };
    let of_citizen = records.iter().filter(|it| it.citizen == open.citizen);
    let denials = of_citizen.filter(may_be_denied);
    let since = denials.skip_while(|it| it.call.request() != open.call.request());
    since.count() + DENIALS_DURING_CALL_MAX > DENIALS_KEPT_MAX
}

/// Whether a request was refused because another one has its id; `None`: the outcome is unknown.
fn is_refused_as_conflict(reply: &Reply) -> Option<bool> {
    match reply {
        Reply::NotDone { cause } => {
            let rejection = cause.strip_prefix(REJECTED)?;
            Some(rejection == "RequestIdConflict")
        }
        Reply::Unknown { .. } => None,
        Reply::Verdict(_) | Reply::Voided(_) | Reply::HandedIn(_) | Reply::Listed(_) => Some(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_an_old_denial_is_not_used_for_a_conflict() {
        let sale = |number: u64| Call::Sell {
            request: request_id(0, number),
            quantity: 1,
        };
        let record = |number| Record {
            client: 0,
            start_us: 0,
            end_us: 0,
            citizen: 7,
            call: sale(number),
            reply: Reply::Unknown {
                cause: String::new(),
            },
        };
        let records: Vec<Record> = (0..DENIALS_KEPT_MAX as u64).map(record).collect();
        let is_left_out = |number| {
            let open = Open {
                client: 0,
                citizen: 7,
                call: sale(number),
            };
            may_soon_be_forgotten(&records, open)
        };
        assert!(is_left_out(0));
        assert!(!is_left_out(DENIALS_KEPT_MAX as u64 - 1));
    }

    #[test]
    fn a_conflict_is_recognised_by_its_cause() {
        let not_done = |cause: &str| {
            let cause = cause.to_owned();
            is_refused_as_conflict(&Reply::NotDone { cause })
        };
        assert_eq!(not_done("rejected: RequestIdConflict"), Some(true));
        assert_eq!(not_done("rejected: UnknownProgram"), Some(false));
        assert_eq!(not_done("not done: the shard has no leader"), None);
        let cause = String::new();
        assert_eq!(is_refused_as_conflict(&Reply::Unknown { cause }), None);
        let listed = Reply::Listed(quorate_check::history::ListReply {
            purchases: Vec::new(),
            position: quorate_check::history::Position::default(),
        });
        assert_eq!(is_refused_as_conflict(&listed), Some(false));
    }
}
