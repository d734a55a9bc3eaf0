//! Sends the requests of a load: one worker per thread, each of which drives many clients.
//!
//! Invariant: at the end every sale with an unknown outcome is repeated until it is answered or the time for that is up.

use std::{
    sync::{Arc, OnceLock, atomic::Ordering::Relaxed},
    time::Duration,
};

use indicatif::ProgressBar;
use quorate_check::{AnyHistory, history::History, rules::Rules};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    process,
    ui::{progress, time::Span},
};
use quorate_proto::time::unix_ms;
use tokio::sync::{Semaphore, oneshot, watch};

use super::{
    args::LoadArgs,
    audit::audit,
    buyer::Buyer,
    history::HistoryFile,
    in_doubt::{self, InDoubt},
    pace::{Arrival, Feed, Schedule},
    plan::{Act, Plan},
    results::Results,
    tally::Tally,
    testbed::Testbed,
};

/// Concurrent requests of an open loop: more would only measure this machine's memory.
const IN_FLIGHT_MAX: usize = 20_000;

/// A client of a closed loop waits this long after a failed call, as a clerk would, unless the service names a time.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(100);

/// How often an open loop looks for a signal while it waits for the next visit.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// How often the progress bar is updated.
const DISPLAY_INTERVAL: Duration = Duration::from_millis(200);

/// The result of a load.
pub(super) struct Played {
    pub(super) tally: Tally,
    /// Without the warm-up.
    pub(super) elapsed: Duration,
    /// Processor time of the generator, warm-up included.
    pub(super) processor: Duration,
    /// From the start of the warm-up.
    pub(super) wall: Duration,
    pub(super) retries: u64,
    /// Visits that were due and did not start.
    pub(super) left_out: u64,
    /// Sales whose outcome is still unknown.
    pub(super) unresolved: usize,
}

struct Worker {
    results: Results,
    feed: Arc<Feed>,
    closed: bool,
    /// Set when the first client finds no further visit. It ends the pauses of the others.
    is_over: watch::Sender<bool>,
    end: oneshot::Sender<(Tally, Vec<InDoubt>)>,
}

pub(super) async fn play(
    args: &LoadArgs,
    plan: Box<dyn Plan>,
    calls: Option<u64>,
    testbed: Arc<Testbed>,
    context: &CliContext,
) -> Result<Played, Failure> {
    let env = &context.env;
    let history = history(args, &testbed, context).await?;
    tracing::info!("the load starts");
    let start = env.monotonic();
    let measured_from = start + args.warmup.unwrap_or_default();
    let duration = args.measured_time();
    let feed = Arc::new(Feed::new(
        plan,
        Schedule {
            start,
            end: duration.map(|duration| measured_from + duration),
            arrivals_max: args.count.map(std::num::NonZeroU64::get),
            rate: args.rate,
        },
    ));
    let processor_before = processor_time();
    let bar = match calls {
        Some(calls) => progress::counter("requests", calls, context.output),
        None => progress::ticker("requests", context.output),
    };
    let display = env.spawn("load-display", display(bar.clone(), testbed.clone()));
    let stalls = report_stalls(bar.clone(), testbed.clone(), args.rate);
    let stalls = env.spawn("load-stalls", stalls);
    let stop = stop_on(process::shutdown_signal()?, testbed.clone());
    let on_interrupt = env.spawn("load-interrupt", stop);
    let mut ends = Vec::new();
    for number in 0..u64::from(args.threads) {
        let (end, ended) = oneshot::channel();
        let worker = Worker {
            results: Results::new(testbed.clone(), history.clone(), measured_from),
            feed: feed.clone(),
            closed: args.rate.is_none(),
            is_over: watch::Sender::new(false),
            end,
        };
        let clients = (number..u64::from(args.clients)).step_by(usize::from(args.threads));
        drop(env.spawn("load-worker", worker.run(clients)));
        ends.push(ended);
    }
    let mut tally = Tally::new();
    let mut open = Vec::new();
    for ended in ends {
        let (its_tally, its_open) = ended
            .await
            .map_err(|_| Failure::unexpected("a worker of the load generator has panicked"))?;
        tally.merge(&its_tally);
        open.extend(its_open);
    }
    let end = env.monotonic();
    let processor = processor_time().saturating_sub(processor_before);
    display.abort();
    stalls.abort();
    on_interrupt.abort();
    bar.finish_and_clear();
    let unresolved =
        in_doubt::resolve(open, &testbed, history.as_deref(), &mut tally, context).await;
    if let Some(history) = history {
        finish_history(history, &testbed, context).await?;
    }
    Ok(Played {
        tally,
        elapsed: end.saturating_sub(measured_from),
        processor,
        wall: end.saturating_sub(start),
        retries: testbed.retries(),
        left_out: feed.left_out(),
        unresolved,
    })
}

impl Worker {
    /// Starts a task for each client or visit. In a single task, thousands of them would keep each other from running.
    async fn run(self, clients: impl Iterator<Item = u64>) {
        let worker = Arc::new(self);
        match worker.closed {
            true => clients.for_each(|client| worker.start_client(client)),
            false => worker.open_loop().await,
        }
        worker.leave();
    }

    fn start_client(self: &Arc<Self>, client: u64) {
        let worker = self.clone();
        self.results.testbed.env.spawn("load-client", async move {
            while let Some(arrival) = worker.next() {
                worker.serve(arrival, client).await;
            }
            worker
                .is_over
                .send_if_modified(|is_over| !std::mem::replace(is_over, true));
            worker.leave();
        });
    }

    async fn open_loop(self: &Arc<Self>) {
        let env = &self.results.testbed.env;
        let places = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
        while let Ok(place) = places.clone().acquire_owned().await
            && let Some(arrival) = self.next()
        {
            let due = arrival.due.unwrap_or_default();
            while let Some(early) = due
                .checked_sub(self.results.now())
                .filter(|it| !it.is_zero())
            {
                env.sleep(early.min(STOP_CHECK_INTERVAL)).await;
                if self.results.testbed.stopped.load(Relaxed) {
                    return;
                }
            }
            let worker = self.clone();
            env.spawn("load-visit", async move {
                worker.results.started(due);
                let client = arrival.number;
                worker.serve(arrival, client).await;
                drop(place);
                worker.leave();
            });
        }
    }

    /// Ends a task. The last one sends the results.
    fn leave(self: Arc<Self>) {
        if let Some(Self { results, end, .. }) = Arc::into_inner(self) {
            // The receiver is gone if another worker failed.
            let _sent = end.send(results.into_parts());
        }
    }

    fn next(&self) -> Option<Arrival> {
        if self.results.testbed.stopped.load(Relaxed) {
            return None;
        }
        self.feed.next(self.results.now())
    }

    /// Makes the calls of one visit in turn. Only the first has a due time.
    async fn serve(&self, arrival: Arrival, client: u64) {
        let site = arrival.visit.site;
        let terminal = self.results.testbed.terminal(site, client);
        let mut due = arrival.due;
        for order in arrival.visit.orders {
            let start = due.take().unwrap_or_else(|| self.results.now());
            let buyer = Buyer {
                results: &self.results,
                terminal: &terminal,
                client,
                site,
                order,
                retry_after: OnceLock::new(),
            };
            let answered = match order.act {
                Act::Check => buyer.check(start).await,
                Act::Sell => buyer.sell(start).await.is_some(),
                Act::CheckThenSell => {
                    buyer.check(start).await;
                    buyer.sell(self.results.now()).await.is_some()
                }
                Act::SellTwice => match buyer.sell(start).await {
                    Some((request_id, answer)) => {
                        buyer.repeat(request_id, &answer).await;
                        true
                    }
                    None => false,
                },
            };
            if answered {
                self.results.testbed.answered.fetch_add(1, Relaxed);
            } else if self.closed {
                let pause = buyer.retry_after.get().unwrap_or(&PAUSE_AFTER_FAILURE);
                let mut is_over = self.is_over.subscribe();
                let over = is_over.wait_for(|is_over| *is_over);
                let _ = self.results.testbed.env.timeout(*pause, over).await;
            }
        }
    }
}

/// Starts the history. A check returns the ledger's time, and the limit in force in case the program is not known.
async fn history(
    args: &LoadArgs,
    testbed: &Testbed,
    context: &CliContext,
) -> Result<Option<Arc<HistoryFile>>, Failure> {
    let Some(path) = &args.history else {
        return Ok(None);
    };
    let holders = &testbed.customers.holders;

    let order = holders.sale(0, 1).order;
    let verdict = testbed
        .any_terminal(0)
        .check_order(&order, context.time_limit)
        .await?;
    let started_ms = verdict.decided_at.as_ref().and_then(unix_ms).unwrap_or(0);
    let empty = if testbed.customers.stand_ins.is_some() {
        AnyHistory::Plain(History::new(Rules::limit(verdict.limit), Vec::new()))
    } else {
        holders.history()
    };
    let file = HistoryFile::create(path, empty, context.env.monotonic(), started_ms);
    let file =
        file.map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
    Ok(Some(Arc::new(file)))
}

async fn finish_history(
    history: Arc<HistoryFile>,
    testbed: &Testbed,
    context: &CliContext,
) -> Result<(), Failure> {
    let known_before = audit(&history, testbed, context).await?;
    let history = Arc::into_inner(history).expect("the workers have ended");
    history
        .finish(&testbed.customers.holders, &known_before)
        .map_err(|error| Failure::unexpected(format!("the history is incomplete: {error}")))
}

async fn display(bar: ProgressBar, testbed: Arc<Testbed>) {
    loop {
        bar.set_position(testbed.calls.load(Relaxed));
        testbed.env.sleep(DISPLAY_INTERVAL).await;
    }
}

async fn report_stalls(bar: ProgressBar, testbed: Arc<Testbed>, rate: Option<f64>) {
    // At a low rate, there may be nothing to answer.
    let gap = rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(1.0 / rate));
    let answered = || testbed.answered.load(Relaxed);
    let report = || async {
        bar.suspend(|| tracing::warn!("no request is answered; see `quorate admin status`"));
    };
    progress::watch_stalls(answered, progress::STALL_TIME + gap, report, &testbed.env).await;
}

/// The first signal ends the load, which prints its report.
async fn stop_on(signal: impl Future<Output = ()>, testbed: Arc<Testbed>) {
    signal.await;
    testbed.stopped.store(true, Relaxed);
}

/// The processor time that this process has used.
fn processor_time() -> Span {
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Span::try_from(used).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_workload::prng::mix;

    #[test]
    fn the_processor_time_grows() {
        let before = processor_time();
        let sum: u64 = (0..20_000_000).map(mix).fold(0, u64::wrapping_add);
        assert!(std::hint::black_box(sum) != 0);
        assert!(processor_time() > before);
    }
}
