//! Customers who arrive at a constant rate, whether or not earlier customers have been served.
//!
//! Invariants: every visit ends; a sale counts as made on paper only if the service is certain that it recorded nothing; every sale with
//! an unknown outcome is repeated in [`Crowd::settle`]. All times are monotonic.

mod tills;

use std::{
    collections::LinkedList,
    mem,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Result, anyhow, bail, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use parking_lot::Mutex;
use quorate_client::{Outage, RationClient, SessionError, Terminal, WriteError, new_request_id};
use quorate_driver::Schedule;
use quorate_link::Env;
use quorate_proto::{
    ids::RequestId,
    status::{ErrorReason, reason_of},
    v1::{RecordRequest, RecordResponse},
};
use tonic::{Request, Response, Status};

use crate::{cluster::Cluster, recorder::Recorder};
use tills::BareSession;
pub use tills::Tills;

/// With less time than this left, the client does not try either.
const TRY_TIME_MIN: Duration = Duration::from_millis(500);
/// Between two tries if the service asks for no pause.
const TRY_PAUSE: Duration = Duration::from_millis(250);
/// A client that retries at once sends a request so many times, and waits so long for each answer.
const TRIES_MAX: u32 = 4;
const IMPATIENCE: Duration = Duration::from_secs(1);
/// For the repetition of a sale with an unknown outcome.
const SETTLE_CALL_TIME_MAX: Duration = Duration::from_secs(10);
const SETTLE_TRIES_MAX: u32 = 12;
const SETTLE_AT_ONCE: usize = 128;
/// A visit that lasts for so much longer than its time fails the run.
const OVERTIME_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How customers and terminals react when they are not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manner {
    /// The terminal returns when the service asks it to. The customer waits for this long, then buys on paper.
    Waits(Duration),
    /// The terminal sends the request again at once, three times.
    Insists,
}

/// How a visit or a single call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// With a decision of the ledger.
    Answered,
    /// Nothing was recorded: the customer has bought on paper, or the service has rejected the call as overload.
    Rejected,
    /// The sale may have been recorded, or the call has failed for another reason.
    Unknown,
}

/// A visit, or one of its calls. Its latency counts from `due`, so that neither a slow service nor a slow generator can hide a delay.
#[derive(Clone, Copy, Debug)]
pub struct Timed {
    /// When it was to start.
    pub due: Duration,
    /// When the generator started it.
    pub started: Duration,
    /// When it ended.
    pub ended: Duration,
    /// How it ended.
    pub end: End,
}

/// Everything that a crowd has met. A vector would grow to tens of megabytes, and no call would be sent while it is copied.
#[derive(Debug, Default)]
pub struct Seen {
    /// The customers, in the order in which they left.
    pub visits: LinkedList<Timed>,
    /// The attempts to record a sale, in the order in which they ended.
    pub calls: LinkedList<Timed>,
}

/// The customers of all crowds.
pub struct People {
    /// Has their history.
    pub recorder: Recorder,
    /// The sales that were granted so far, for a comparison with the cluster's count.
    pub granted: AtomicU64,
    holders: u64,
    recorded_one_in: u64,
    next: AtomicU64,
}

impl People {
    /// So many enrolled holders of the recorder's program, who come one after the other, and then again. Every call about one
    /// holder in `recorded_one_in` is recorded.
    #[must_use]
    pub fn new(recorder: Recorder, holders: u64, recorded_one_in: u64) -> Arc<Self> {
        let (granted, next) = Default::default();
        Arc::new(Self {
            recorder,
            granted,
            holders,
            recorded_one_in,
            next,
        })
    }
}

/// The customers of some terminals.
pub struct Crowd {
    /// The name of its [`Tills`].
    pub name: &'static str,
    /// Grows until the caller takes it.
    pub seen: Mutex<Seen>,
    terminals: Vec<Terminal>,
    /// One for each terminal, if the terminals insist.
    bare_sessions: Vec<BareSession>,
    manner: Manner,
    people: Arc<People>,
    env: Env,
    arrived: AtomicU64,
    left: AtomicU64,
    in_doubt: Mutex<Vec<Sale>>,
    /// The first error that no load explains.
    failure: OnceLock<String>,
}

/// One customer's purchase.
#[derive(Clone, Copy)]
struct Sale {
    request_id: RequestId,
    /// Counts the customers of all crowds.
    customer: u64,
    terminal: usize,
}

impl Crowd {
    /// Opens the terminals. No customer comes yet.
    pub async fn open(
        cluster: &Cluster,
        tills: Tills,
        manner: Manner,
        people: &Arc<People>,
    ) -> Result<Arc<Self>> {
        let terminals = tills.open(cluster).await?;
        let insisting = stream::iter(terminals.iter().filter(|_| manner == Manner::Insists));
        Ok(Arc::new(Self {
            name: tills.name,
            seen: Mutex::default(),
            bare_sessions: insisting
                .map(BareSession::of)
                .buffered(tills::LOGINS)
                .try_collect()
                .await?,
            terminals,
            manner,
            people: people.clone(),
            env: cluster.env.clone(),
            arrived: AtomicU64::new(0),
            left: AtomicU64::new(0),
            in_doubt: Mutex::default(),
            failure: OnceLock::new(),
        }))
    }

    /// Lets customers arrive at this rate for this time, at one terminal after the other. Returns when the last customer has arrived.
    /// During `rise`, the rate grows evenly from zero.
    pub async fn arrive(self: &Arc<Self>, per_second: f64, rise: Duration, time: Duration) {
        let start = self.env.monotonic();
        let schedule = Schedule {
            start,
            end: Some(start + time),
            rate: Some(per_second),
            rise,
            arrivals_max: None,
        };
        // As seen from the start, nobody is late, so that a slow generator leaves no customer out.
        for due in (0..).map_while(|number| schedule.due(number, start)) {
            let early = due.saturating_sub(self.env.monotonic());
            if !early.is_zero() {
                self.env.sleep(early).await;
            }
            let number = self.arrived.fetch_add(1, Relaxed);
            self.env.spawn("visit", self.clone().visit(number, due));
        }
    }

    /// Waits until every customer has left, and takes what was seen. Fails if a customer stays, or met an error that no load explains.
    pub async fn gone(&self) -> Result<Seen> {
        let patience = match self.manner {
            Manner::Waits(patience) => patience,
            Manner::Insists => IMPATIENCE * TRIES_MAX,
        };
        let deadline = self.env.monotonic() + patience + OVERTIME_MAX;
        loop {
            let present = self.arrived.load(Relaxed) - self.left.load(Relaxed);
            if let Some(failure) = self.failure.get() {
                bail!("{}: {failure}", self.name);
            }
            if present == 0 {
                return Ok(mem::take(&mut self.seen.lock()));
            }
            ensure!(
                self.env.monotonic() < deadline,
                "{}: {present} visits do not end",
                self.name
            );
            self.env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Repeats every sale with an unknown outcome until the outcome is known.
    pub async fn settle(self: &Arc<Self>) -> Result<()> {
        let in_doubt = stream::iter(mem::take(&mut *self.in_doubt.lock()));
        in_doubt
            .map(|sale| self.repeat(sale))
            .buffer_unordered(SETTLE_AT_ONCE)
            .try_collect()
            .await
    }

    async fn visit(self: Arc<Self>, number: u64, due: Duration) {
        let started = self.env.monotonic();
        let sale = Sale {
            request_id: new_request_id(&self.env),
            customer: self.people.next.fetch_add(1, Relaxed),
            terminal: number as usize % self.terminals.len(),
        };
        let end = match self.manner {
            Manner::Waits(patience) => self.wait(sale, due, patience).await,
            // Boxed, so that the many customers who wait need little memory.
            Manner::Insists => Box::pin(self.insist(sale, due)).await,
        };
        if end == End::Unknown {
            self.in_doubt.lock().push(sale);
        }
        let ended = self.env.monotonic();
        self.seen.lock().visits.push_back(Timed {
            due,
            started,
            ended,
            end,
        });
        self.left.fetch_add(1, Relaxed);
    }

    /// Makes the sale with our client.
    async fn wait(self: &Arc<Self>, sale: Sale, due: Duration, patience: Duration) -> End {
        let time_left = || (due + patience).saturating_sub(self.env.monotonic());
        let (mut end, mut late) = (End::Rejected, self.env.monotonic().saturating_sub(due));
        while time_left() >= TRY_TIME_MIN {
            let pause = match self.record(sale, mem::take(&mut late), time_left()).await {
                Ok(answer) => return self.sold(&answer),
                Err(WriteError::OutcomeUnknown { .. }) => {
                    end = End::Unknown;
                    TRY_PAUSE
                }
                Err(
                    WriteError::Unavailable(outage)
                    | WriteError::Session(SessionError::Unavailable(outage)),
                ) => outage.retry_after.unwrap_or(TRY_PAUSE),
                Err(error) => {
                    self.failure.get_or_init(|| error.to_string());
                    break;
                }
            };
            if pause + TRY_TIME_MIN > time_left() {
                break;
            }
            self.env.sleep(pause).await;
        }
        end
    }

    /// One call of our client, whose attempts are noted. The time of the first attempt includes `late`, the generator's delay. The time
    /// for which the terminal waits for its turn is part of the visit, and not of an attempt.
    async fn record(
        self: &Arc<Self>,
        sale: Sale,
        late: Duration,
        time_limit: Duration,
    ) -> Result<RecordResponse, WriteError> {
        let (start_us, late) = (self.people.recorder.now_us(), Mutex::new(late));
        let attempt = method(|client, request| {
            let (crowd, due) = (
                self.clone(),
                self.env.monotonic() - mem::take(&mut *late.lock()),
            );
            Box::pin(async move { crowd.time_call(due, client.record(request)).await })
        });
        let terminal = &self.terminals[sale.terminal];
        let answer = terminal
            .write(sale.request_id, self.message(sale), attempt, time_limit)
            .await;
        self.note(sale, start_us, &answer);
        answer
    }

    /// Makes the sale without the rules of our client.
    async fn insist(&self, sale: Sale, due: Duration) -> End {
        let (session, mut end, mut first) =
            (&self.bare_sessions[sale.terminal], End::Rejected, Some(due));
        for _ in 0..TRIES_MAX {
            let due = first.take().unwrap_or_else(|| self.env.monotonic());
            let (start_us, mut client) = (self.people.recorder.now_us(), session.client.clone());
            let call = async {
                let call = client.record(session.request(self.message(sale), IMPATIENCE));
                let answer = self.env.timeout(IMPATIENCE, call).await;
                answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer")))
            };
            let answer = self.time_call(due, call).await.map(Response::into_inner);
            let answer = answer.map_err(|status| to_error(&status, sale.request_id));
            self.note(sale, start_us, &answer);
            match answer {
                Ok(answer) => return self.sold(&answer),
                Err(WriteError::Unavailable(_)) => {}
                Err(_) => end = End::Unknown,
            }
        }
        end
    }

    async fn time_call<T>(
        &self,
        due: Duration,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let (started, answer) = (self.env.monotonic(), call.await);
        let end = match answer.as_ref().map_err(reason_of) {
            Ok(_) => End::Answered,
            Err(Some(ErrorReason::Overloaded)) => End::Rejected,
            Err(_) => End::Unknown,
        };
        let ended = self.env.monotonic();
        self.seen.lock().calls.push_back(Timed {
            due,
            started,
            ended,
            end,
        });
        answer
    }

    fn message(&self, sale: Sale) -> RecordRequest {
        let holders = &self.people.recorder.scheme().holders;
        holders
            .sale(sale.customer % self.people.holders, 1)
            .to_message(sale.request_id)
    }

    /// Adds an attempt to the history, if its holder is one of those that are recorded.
    fn note(&self, sale: Sale, start_us: u64, answer: &Result<RecordResponse, WriteError>) {
        let (recorder, holder) = (&self.people.recorder, sale.customer % self.people.holders);
        if holder.is_multiple_of(self.people.recorded_one_in) {
            let by = recorder.caller(&self.terminals[sale.terminal], start_us);
            let asked = recorder.scheme().holders.sale(holder, 1);
            recorder.push(asked.recorded(by, sale.request_id, answer));
        }
    }

    fn sold(&self, answer: &RecordResponse) -> End {
        match answer.verdict.as_ref() {
            Some(verdict) if verdict.is_granted() => _ = self.people.granted.fetch_add(1, Relaxed),
            // Holders who come again may have used up their ration. A denial takes the same path through the log.
            Some(_) if self.people.next.load(Relaxed) > self.people.holders => {}
            verdict => {
                _ = self.failure.set(format!(
                    "the first purchase of a person ended with {verdict:?}"
                ))
            }
        }
        End::Answered
    }

    async fn repeat(self: &Arc<Self>, sale: Sale) -> Result<()> {
        let mut outcome = Ok(());
        for _ in 0..SETTLE_TRIES_MAX {
            let answer = self
                .record(sale, Duration::ZERO, SETTLE_CALL_TIME_MAX)
                .await;
            let Err(error) = answer.map(|answer| self.sold(&answer)) else {
                return Ok(());
            };
            if let WriteError::Unavailable(outage) = &error {
                self.env
                    .sleep(outage.retry_after.unwrap_or(POLL_INTERVAL))
                    .await;
            }
            outcome = Err(anyhow!("{}: an outcome stays unknown: {error}", self.name));
        }
        outcome
    }
}

/// Gives a closure the signature that a [`Terminal`] needs of a method, which the compiler cannot infer.
const fn method<Message, Answer, Method>(method: Method) -> Method
where
    Method: for<'a> Fn(
        &'a mut RationClient,
        Request<Message>,
    ) -> BoxFuture<'a, Result<Response<Answer>, Status>>,
{
    method
}

/// The outcome is unknown, unless the gateway is certain that it recorded nothing.
fn to_error(status: &Status, request_id: RequestId) -> WriteError {
    let (reason, message) = (reason_of(status), status.message().to_owned());
    match reason {
        Some(
            ErrorReason::Overloaded | ErrorReason::ShardUnavailable | ErrorReason::DeadlinePassed,
        ) => WriteError::Unavailable(Outage {
            reason,
            message,
            attempts: 1,
            retry_after: None,
        }),
        _ => WriteError::OutcomeUnknown {
            request_id,
            cause: message,
        },
    }
}
