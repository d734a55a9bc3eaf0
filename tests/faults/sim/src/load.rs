//! Test clients: many concurrent calls for few citizens. Every call and reply is recorded.
//!
//! The calls of one client do not overlap. A request with an unknown outcome is repeated with the same id, through any
//! gateway, until it is answered. [`LoadKind`] lists what clients do.

mod client;
mod extended;
mod files;
mod recorder;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::history::{Call, History, Outcome, Position, Record, Reply};
use quorate_core::limits::DENIALS_KEPT_MAX;
use quorate_link::Env;
use quorate_proto::ids::RequestId;
use quorate_proto::ring::RingRange;
use quorate_workload::Request;

use crate::cluster::Cluster;
use crate::coverage::Coverage;
use crate::plan::{Plan, SITES};
use crate::point_of_sale::{REJECTED, Scheme, citizen_key, masks, request_id};
use client::Client;
pub use extended::ExtendedLoad;
use recorder::{RETRY_PAUSE, Recorder};

/// Each shard of a healthy cluster decides a sale within this time.
const SERVE_TIME_MAX: Duration = Duration::from_secs(10);
/// Denials that the other clients can get for one citizen while a call is on its way.
const DENIALS_DURING_CALL_MAX: usize = 16;
/// Among these citizens, every shard has one. Clients never reach them, so their rations are not used up.
const CITIZENS_SERVED: Range<u64> = 1_000..5_096;

/// The kinds of calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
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

/// State shared by all clients.
pub struct Load {
    cluster: Arc<Cluster>,
    plan: Arc<Plan>,
    env: Env,
    coverage: Coverage,
    extended: Option<Arc<ExtendedLoad>>,
    recorder: Recorder,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    stopped: bool,
    /// The calls without an answer whose clients have stopped.
    open: Vec<Vec<Request>>,
    running: usize,
}

impl Load {
    /// A load whose clients have not been started.
    pub fn new(cluster: Arc<Cluster>, plan: Arc<Plan>, env: Env, coverage: Coverage) -> Arc<Self> {
        let extended = |_| ExtendedLoad::new(cluster.clone(), env.clone(), coverage.clone());
        Arc::new(Self {
            extended: plan.extended.map(extended),
            recorder: Recorder::new(Scheme::Mask, cluster.clone(), env.clone()),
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
        self.state.lock().running = self.plan.load.clients as usize;
        self.state.lock().stopped = false;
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
        self.state.lock().stopped = true;
        if let Some(extended) = &self.extended {
            extended.stop().await;
        }
        while self.state.lock().running > 0 {
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    /// Takes the answers at these positions out of the history, because a repair has lost them. Their requests count as unanswered,
    /// and are repeated in their order, as terminals do. Returns the number of those.
    pub fn lose_answers(&self, is_lost: impl Fn(Position) -> bool) -> usize {
        let count = self
            .recorder
            .lose_answers(&is_lost, &mut self.state.lock().open);
        count + self.extended().map_or(0, |it| it.lose_answers(is_lost))
    }

    /// Repeats every request with an unknown outcome. The cluster must be healthy.
    ///
    /// # Errors
    /// A call is not answered.
    pub async fn resolve(&self) -> Result<(), String> {
        let open = std::mem::take(&mut self.state.lock().open);
        self.recorder.resolve(open).await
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
        self.recorder.list_everybody().await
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
        let sale = [request_of(
            client,
            citizen,
            Call::Sell {
                request,
                order: masks(1),
            },
        )];
        let (began, gateway) = (self.env.monotonic(), u64::from(client) / SITES);
        let reply = self
            .recorder
            .until_answered(&sale, gateway, began + time_limit)
            .await?;
        let took = self.env.monotonic() - began;
        match reply.outcome() {
            Some(outcome) if took <= time_limit => {
                Ok((outcome == Outcome::Granted).then_some(request))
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
        let request = request_id(self.env.unix_ms(), citizen);
        for call in [
            Call::Sell {
                request,
                order: masks(1),
            },
            Call::Check(masks(1)),
        ] {
            let (call, began) = ([request_of(client, citizen, call)], self.env.monotonic());
            let reply = self.recorder.call_within(&call, gateway, time_limit).await;
            longest = longest.max(self.env.monotonic() - began);
            if reply.answer().is_none() {
                return Err(format!(
                    "{call:?} in {range} has no verdict within {time_limit:?}: {reply:?}"
                ));
            }
        }
        Ok(longest)
    }

    /// Sends an answered request id with other content, which must be refused. Returns whether it was. The call is not
    /// part of the history.
    async fn conflict(&self, request: Request, choice: u64) -> bool {
        if may_soon_be_forgotten(&self.recorder.records.lock(), &request) {
            return false;
        }
        let request = [request];
        let reply = &self
            .recorder
            .send(&request, choice, self.plan.load.call_time_max)
            .await[0];
        let refused = is_refused_as_conflict(reply);
        if refused == Some(false) {
            let detail = format!(
                "{request:?} has the id of another request, and was answered with {reply:?}"
            );
            self.cluster
                .report("a request id names one request", detail);
        }
        refused == Some(true)
    }

    /// The recorded calls.
    pub fn history(&self) -> History {
        self.recorder.history()
    }
}

/// A call of a client at its site.
fn request_of(client: u32, holder: u64, call: Call) -> Request {
    Request {
        site: Some(Load::site_of(client)),
        holder,
        call,
    }
}

/// A citizen whose key is in this range.
fn citizen_in(range: RingRange) -> Result<u64, String> {
    let is_inside = |citizen: &u64| range.contains(citizen_key(*citizen).position());
    let citizen = { CITIZENS_SERVED }.find(is_inside);
    citizen.ok_or_else(|| format!("no citizen is in {range}"))
}

/// Whether the request was denied so many denials ago that its id may be free when another call with it arrives.
fn may_soon_be_forgotten(records: &[Record], request: &Request) -> bool {
    let may_be_denied = |record: &&Record| {
        let call = record.summary();
        let is_denied = call.failure.is_none() && !call.is_grant && !call.is_repeated;
        call.holder == request.holder && call.is_sale && (is_denied || call.is_unknown)
    };
    let denials = records.iter().filter(may_be_denied);
    let since = denials.skip_while(|denial| denial.call.request() != request.call.request());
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
        Reply::Answer(_) => Some(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_an_old_denial_is_not_used_for_a_conflict() {
        let sale = |number| {
            request_of(
                0,
                7,
                Call::Sell {
                    request: request_id(0, number),
                    order: masks(1),
                },
            )
        };
        let record = |number| sale(number).to_record(0, 0, Reply::unknown(""));
        let records: Vec<Record> = (0..DENIALS_KEPT_MAX as u64).map(record).collect();
        let is_left_out = |number| may_soon_be_forgotten(&records, &sale(number));
        assert!(is_left_out(0));
        assert!(!is_left_out(DENIALS_KEPT_MAX as u64 - 1));
    }

    #[test]
    fn a_conflict_is_recognised_by_its_cause() {
        let not_done = |cause: &str| is_refused_as_conflict(&Reply::not_done(cause));
        assert_eq!(not_done("rejected: RequestIdConflict"), Some(true));
        assert_eq!(not_done("rejected: UnknownProgram"), Some(false));
        assert_eq!(not_done("not done: the shard has no leader"), None);
        assert_eq!(is_refused_as_conflict(&Reply::unknown("")), None);
        let listed = quorate_check::history::answers::only(Outcome::Done);
        assert_eq!(is_refused_as_conflict(&listed), Some(false));
    }
}
