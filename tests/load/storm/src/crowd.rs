//! Customers who arrive at a constant rate, whether or not earlier ones have been served.
//!
//! Invariants: every visit ends; a sale is counted as made on paper only if the service is certain that it recorded
//! nothing; every sale with an unknown outcome is repeated in [`Crowd::settle`].

use std::{
    mem,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use quorate_client::{Outage, RationClient, SessionError, WriteError, new_request_id};
use quorate_harness::recorder::Recorder;
use quorate_link::Env;
use quorate_proto::{
    ids::RequestId,
    status::{ErrorReason, reason_of},
    v1::{RecordRequest, RecordResponse},
};
use tonic::{Request, Response, Status};

use crate::{
    seen::{Call, CallEnd, Seen, Visit, VisitEnd},
    tills::Till,
};

/// With less time than this left, the client does not try either.
const TRY_TIME_MIN: Duration = Duration::from_millis(500);
/// Between two tries if the service asks for no pause.
const TRY_PAUSE: Duration = Duration::from_millis(250);
/// A client that retries at once sends a request so many times.
const TRIES_MAX: u32 = 4;
/// How long it waits for an answer.
const IMPATIENCE: Duration = Duration::from_secs(1);
/// For the repetition of a sale with an unknown outcome.
const SETTLE_CALL_TIME_MAX: Duration = Duration::from_secs(10);
const SETTLE_TRIES_MAX: u32 = 12;
const SETTLE_AT_ONCE: usize = 128;
/// A visit that lasts for so much longer than its time fails the run.
const OVERTIME_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const NOTES_PER_PART: usize = 4096;

/// How customers and terminals react when they are not served.
#[derive(Clone, Copy, Debug)]
pub enum Manner {
    /// The terminal returns when the service asks it to. The customer waits for this long, then buys on paper.
    Waits(Duration),
    /// The terminal sends the request again at once, three times.
    Insists,
}

/// The customers of all crowds. It counts their grants, to compare them with the cluster's.
pub struct People {
    recorder: Recorder,
    holders: u64,
    recorded_one_in: u64,
    next: AtomicU64,
    granted: AtomicU64,
}

impl People {
    /// So many enrolled holders of the recorder's program, who come one after the other, and then again. Every call about one
    /// holder in `recorded_one_in` is recorded.
    #[must_use]
    pub const fn new(recorder: Recorder, holders: u64, recorded_one_in: u64) -> Self {
        Self {
            recorder,
            holders,
            recorded_one_in,
            next: AtomicU64::new(0),
            granted: AtomicU64::new(0),
        }
    }

    /// Has their history.
    #[must_use]
    pub const fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    /// Sales that were granted so far.
    #[must_use]
    pub fn granted(&self) -> u64 {
        self.granted.load(Relaxed)
    }
}

/// The customers of some tills. Cheap to clone; clones are the same crowd.
#[derive(Clone)]
pub struct Crowd {
    shared: Arc<Shared>,
}

struct Shared {
    name: String,
    tills: Vec<Till>,
    manner: Manner,
    people: Arc<People>,

    env: Env,
    visits: AtomicU64,
    present: AtomicU64,
    seen: Arc<Notes>,
    in_doubt: Mutex<Vec<Sale>>,
    /// The first error that no load explains.
    failure: Mutex<Option<String>>,
}

/// What a crowd has seen, in parts. A single list grows to tens of megabytes, and no call would be sent while it is copied.
#[derive(Default)]
struct Notes(Mutex<Vec<Seen>>);

impl Notes {
    fn add(&self, note: impl FnOnce(&mut Seen)) {
        let mut parts = lock(&self.0);
        let has_room = |part: &Seen| part.visits.len().max(part.calls.len()) < NOTES_PER_PART;
        if !parts.last().is_some_and(has_room) {
            parts.push(Seen::default());
        }
        note(parts.last_mut().expect("one was just added"));
    }

    fn add_call<T>(&self, due: Duration, ended: Duration, answer: &Result<T, Status>) {
        let end = match answer {
            Ok(_) => CallEnd::Answered,
            Err(status) if reason_of(status) == Some(ErrorReason::Overloaded) => CallEnd::Rejected,
            Err(_) => CallEnd::Failed,
        };
        self.add(|seen| seen.calls.push(Call { due, ended, end }));
    }

    fn take(&self) -> Seen {
        let mut all = Seen::default();
        let parts = mem::take(&mut *lock(&self.0));
        parts.into_iter().for_each(|part| all.extend(part));
        all
    }
}

/// One customer's purchase.
#[derive(Clone, Copy)]
struct Sale {
    request_id: RequestId,
    /// Counts the customers of all crowds.
    customer: u64,
    till: usize,
}

impl Crowd {
    /// Customers of these tills.
    #[must_use]
    pub fn new(
        name: &str,
        tills: Vec<Till>,
        manner: Manner,
        people: Arc<People>,

        env: Env,
    ) -> Self {
        let shared = Shared {
            name: name.to_owned(),
            tills,
            manner,
            people,
            env,
            visits: AtomicU64::new(0),
            present: AtomicU64::new(0),
            seen: Arc::default(),
            in_doubt: Mutex::default(),
            failure: Mutex::default(),
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// As it was given.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.shared.name
    }

    /// Lets customers arrive at this rate for this time, at one till after the other. Returns when the last one has
    /// arrived. During `rise`, the rate grows evenly from zero.
    pub async fn arrive(&self, per_second: f64, rise: Duration, time: Duration) {
        let env = &self.shared.env;
        let from = env.monotonic();
        let due = |number: u32| from + arrival(number, per_second, rise);
        for due in (0..).map(due).take_while(|due| *due < from + time) {
            let early = due.saturating_sub(env.monotonic());
            if !early.is_zero() {
                env.sleep(early).await;
            }
            self.shared.present.fetch_add(1, Relaxed);
            let shared = self.shared.clone();
            env.spawn("visit", async move { shared.visit(due).await });
        }
    }

    /// Waits until every customer has left.
    ///
    /// # Errors
    /// One stays, or met an error that no load explains.
    pub async fn gone(&self) -> anyhow::Result<()> {
        let Shared { env, manner, .. } = &*self.shared;
        let patience = match manner {
            Manner::Waits(patience) => *patience,
            Manner::Insists => IMPATIENCE * TRIES_MAX,
        };
        let deadline = env.monotonic() + patience + OVERTIME_MAX;
        loop {
            let present = self.shared.present.load(Relaxed);
            if let Some(failure) = &*lock(&self.shared.failure) {
                bail!("{}: {failure}", self.name());
            }
            if present == 0 {
                return Ok(());
            }
            ensure!(
                env.monotonic() < deadline,
                "{}: {present} visits do not end",
                self.name()
            );
            env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Takes what was seen since the last time.
    #[must_use]
    pub fn take(&self) -> Seen {
        self.shared.seen.take()
    }

    /// Repeats every sale with an unknown outcome until it is known.
    ///
    /// # Errors
    /// One stays unknown.
    pub async fn settle(&self) -> anyhow::Result<()> {
        let in_doubt = mem::take(&mut *lock(&self.shared.in_doubt));
        let repeated: Vec<_> = in_doubt
            .into_iter()
            .map(|sale| self.shared.repeat(sale))
            .collect();
        stream::iter(repeated)
            .buffer_unordered(SETTLE_AT_ONCE)
            .try_for_each(|()| async { Ok(()) })
            .await
    }
}

impl Shared {
    async fn visit(&self, due: Duration) {
        let started = self.env.monotonic();
        let number = self.visits.fetch_add(1, Relaxed);
        let sale = Sale {
            request_id: new_request_id(&self.env),
            customer: self.people.next.fetch_add(1, Relaxed),
            till: (number % self.tills.len() as u64) as usize,
        };
        let end = match self.manner {
            Manner::Waits(patience) => self.wait(sale, due, patience).await,
            // Boxed, so that the many customers who wait need little memory.
            Manner::Insists => Box::pin(self.insist(sale, due)).await,
        };
        if end == VisitEnd::Unknown {
            lock(&self.in_doubt).push(sale);
        }
        let left = self.env.monotonic();
        let visit = Visit {
            due,
            started,
            left,
            end,
        };
        self.seen.add(|seen| seen.visits.push(visit));
        self.present.fetch_sub(1, Relaxed);
    }

    /// Makes the sale with our client.
    async fn wait(&self, sale: Sale, due: Duration, patience: Duration) -> VisitEnd {
        let time_left = || (due + patience).saturating_sub(self.env.monotonic());
        let mut end = VisitEnd::OnPaper;
        let mut late = self.env.monotonic().saturating_sub(due);
        loop {
            if time_left() < TRY_TIME_MIN {
                return end;
            }
            let pause = match self.record(sale, mem::take(&mut late), time_left()).await {
                Ok(answer) => return self.sold(&answer),
                Err(WriteError::OutcomeUnknown { .. }) => {
                    end = VisitEnd::Unknown;
                    TRY_PAUSE
                }
                Err(
                    WriteError::Unavailable(outage)
                    | WriteError::Session(SessionError::Unavailable(outage)),
                ) => outage.retry_after.unwrap_or(TRY_PAUSE),
                Err(error) => {
                    self.fail(&error);
                    return end;
                }
            };
            if pause + TRY_TIME_MIN > time_left() {
                return end;
            }
            self.env.sleep(pause).await;
        }
    }

    /// One call of our client. `late`: by how much the generator has delayed it.
    async fn record(
        &self,
        sale: Sale,
        late: Duration,
        time_limit: Duration,
    ) -> Result<RecordResponse, WriteError> {
        let start_us = self.people.recorder.now_us();
        let method = measured(self.seen.clone(), self.env.clone(), late);
        let answer = self.tills[sale.till]
            .terminal
            .write(sale.request_id, self.message(sale), method, time_limit)
            .await;
        self.note(sale, start_us, &answer);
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
            // Each customer is a client of the history, because the calls of one client must not overlap.
            let by = recorder.caller(
                sale.customer as u32,
                &self.tills[sale.till].terminal,
                start_us,
            );
            let asked = recorder.scheme().holders.sale(holder, 1);
            recorder.push(asked.recorded(by, sale.request_id, answer));
        }
    }

    /// Makes the sale without the rules of our client.
    async fn insist(&self, sale: Sale, due: Duration) -> VisitEnd {
        let session = self.tills[sale.till].bare();
        let mut end = VisitEnd::OnPaper;
        let mut first = Some(due);
        for _ in 0..TRIES_MAX {
            let due = first.take().unwrap_or_else(|| self.env.monotonic());
            let start_us = self.people.recorder.now_us();
            let mut client = session.client();
            let call = client.record(session.request(self.message(sale), IMPATIENCE));
            let answer = self.env.timeout(IMPATIENCE, call).await;
            let answer = answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer")));
            self.seen.add_call(due, self.env.monotonic(), &answer);
            let answer = answer
                .map(Response::into_inner)
                .map_err(|status| to_error(&status, sale.request_id));
            self.note(sale, start_us, &answer);
            match answer {
                Ok(answer) => return self.sold(&answer),
                Err(WriteError::Unavailable(_)) => {}
                Err(_) => end = VisitEnd::Unknown,
            }
        }
        end
    }

    fn sold(&self, answer: &RecordResponse) -> VisitEnd {
        match answer.verdict.as_ref() {
            Some(verdict) if verdict.is_granted() => {
                self.people.granted.fetch_add(1, Relaxed);
            }
            // Holders who come again may have used up their ration. A denial takes the same path through the log.
            Some(_) if self.people.next.load(Relaxed) > self.people.holders => {}
            verdict => self.fail(&format!(
                "the first purchase of a person ended with {verdict:?}"
            )),
        }
        VisitEnd::Sold
    }

    async fn repeat(&self, sale: Sale) -> anyhow::Result<()> {
        let mut last = None;
        for _ in 0..SETTLE_TRIES_MAX {
            match self
                .record(sale, Duration::ZERO, SETTLE_CALL_TIME_MAX)
                .await
            {
                Ok(answer) => {
                    self.sold(&answer);
                    return Ok(());
                }
                Err(WriteError::Unavailable(outage)) => {
                    let wait = outage.retry_after.unwrap_or(POLL_INTERVAL);
                    last = Some(outage.to_string());
                    self.env.sleep(wait).await;
                }
                Err(error) => last = Some(error.to_string()),
            }
        }
        let last = last.context("it was not repeated")?;
        bail!("{}: an outcome stays unknown: {last}", self.name)
    }

    fn fail(&self, error: &dyn std::fmt::Display) {
        let mut failure = lock(&self.failure);
        failure.get_or_insert_with(|| error.to_string());
    }
}

/// When a customer arrives, from the start; see [`Crowd::arrive`].
fn arrival(number: u32, per_second: f64, rise: Duration) -> Duration {
    let (without_rise, rise) = (f64::from(number) / per_second, rise.as_secs_f64());
    Duration::from_secs_f64(match without_rise < rise / 2.0 {
        true => (2.0 * without_rise * rise).sqrt(),
        false => without_rise + rise / 2.0,
    })
}

type Answer<'a> = BoxFuture<'a, Result<Response<RecordResponse>, Status>>;

/// The method `Record`, whose attempts are noted. The time of the first one includes `late`. The time for which the
/// terminal waits for its turn is part of the visit, not of an attempt.
fn measured(
    seen: Arc<Notes>,
    env: Env,
    late: Duration,
) -> impl for<'a> Fn(&'a mut RationClient, Request<RecordRequest>) -> Answer<'a> + Send + Sync {
    let late = Mutex::new(late);
    move |client, request| {
        let due = env.monotonic() - mem::take(&mut *lock(&late));
        let (seen, env) = (seen.clone(), env.clone());
        async move {
            let answer = client.record(request).await;
            seen.add_call(due, env.monotonic(), &answer);
            answer
        }
        .boxed()
    }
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

/// A poisoned lock means that another thread has failed; its data is still useful.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_rises_and_then_stays() {
        let at_ms = |number, rise| arrival(number, 100.0, Duration::from_secs(rise)).as_millis();
        let numbers = [0, 25, 100, 200, 300];
        assert_eq!(numbers.map(|it| at_ms(it, 2)), [0, 1000, 2000, 3000, 4000]);
        assert_eq!(numbers.map(|it| at_ms(it, 0)), [0, 250, 1000, 2000, 3000]);
    }
}
