//! Starts the visits of a load by its schedule. Each client or visit has a task of its own: in a single task, thousands of them would
//! keep each other from running.

use std::{
    num::NonZeroU64,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::join3;
use indicatif::ProgressBar;
use parking_lot::Mutex;
use quorate_common::{context::CliContext, exit::Failure, process, ui::progress};
use quorate_driver::{Schedule, processor_time};
use quorate_proto::time::unix_ms;
use quorate_workload::history::program::{Period, Rule};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::{
    args::LoadArgs,
    audit::audit,
    buyer::{Buyer, Purchase},
    history::HistoryFile,
    plan::{Plan, Visit},
    tally::Tally,
    testbed::Testbed,
};

/// Concurrent requests of an open loop, for each thread: more would only measure this machine's memory.
const IN_FLIGHT_MAX: u32 = 20_000;

/// How often the progress bar is updated, and how often an open loop looks for a signal while it waits for the next visit.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The result of a load.
pub(super) struct Played {
    pub(super) testbed: Testbed,
    pub(super) tally: Tally,
    /// Without the warm-up.
    pub(super) elapsed: Duration,
    /// The cores that the generator used, warm-up included.
    pub(super) cores: f64,
}

struct Player {
    buyer: Buyer,
    schedule: Schedule,
    /// The plan, and the number of visits that were taken from the plan.
    plan: Mutex<(Plan, u64)>,
    /// Each task has one of these permits.
    tasks: Arc<Semaphore>,
    /// Set by a signal. No further visit starts.
    is_stopped: AtomicBool,
    /// Set when the first client finds no further visit, which ends the pauses of the other clients.
    is_over: watch::Sender<bool>,
}

pub(super) async fn play(
    args: &LoadArgs,
    plan: Plan,
    calls: Option<u64>,
    testbed: Testbed,
    context: &CliContext,
) -> Result<Played, Failure> {
    let env = &context.env;
    let history = history(args, &testbed, context).await?;
    let signal = process::shutdown_signal()?;
    tracing::info!("the load starts");
    let (start, processor_before) = (env.monotonic(), processor_time());
    let measured_from = start + args.warmup.unwrap_or_default();
    let tasks_max = args
        .rate
        .map_or(args.clients, |_| IN_FLIGHT_MAX * u32::from(args.threads));
    let player = Arc::new(Player {
        buyer: Buyer {
            testbed,
            history,
            measured_from,
            tally: Mutex::default(),
            in_doubt: Mutex::default(),
        },
        schedule: Schedule {
            start,
            end: args.measured_time().map(|time| measured_from + time),
            arrivals_max: args.count.map(NonZeroU64::get),
            rate: args.rate,
            ..Schedule::default()
        },
        plan: Mutex::new((plan, 0)),
        tasks: Arc::new(Semaphore::new(tasks_max as usize)),
        is_stopped: AtomicBool::new(false),
        is_over: watch::Sender::new(false),
    });
    let bar = match calls {
        Some(calls) => progress::counter("requests", calls, context.output),
        None => progress::ticker("requests", context.output),
    };
    let mut starter = env.spawn("load-starter", player.clone().start(args.clients));
    let all_ended = async {
        starter.finished().await;
        drop(player.tasks.acquire_many(tasks_max).await);
    };
    tokio::select! {
        biased;
        () = all_ended => bar.finish_and_clear(),
        () = player.watch(&bar, signal) => {}
    }
    let end = env.monotonic();
    let cores = (processor_time() - processor_before).div_duration_f64(end - start);
    let buyer = Arc::into_inner(player).expect("the tasks have ended").buyer;
    buyer.resolve().await;
    if let Some(history) = buyer.history {
        let known_before = audit(&history, &buyer.testbed, context).await?;
        history
            .finish(&buyer.testbed.customers.holders, &known_before)
            .map_err(|error| Failure::unexpected(format!("the history is incomplete: {error}")))?;
    }
    Ok(Played {
        testbed: buyer.testbed,
        tally: buyer.tally.into_inner(),
        elapsed: end.saturating_sub(measured_from),
        cores,
    })
}

impl Player {
    /// Starts a task for each client of a closed loop, or for each visit of an open loop.
    async fn start(self: Arc<Self>, clients: u32) {
        if self.schedule.rate.is_none() {
            for client in 0..clients {
                self.spawn(self.permit().await, self.clone().run_client(client.into()));
            }
            return;
        }
        loop {
            let permit = self.permit().await;
            let Some((number, due, visit)) = self.next() else {
                return;
            };
            while self.buyer.now() < due {
                let early = due.saturating_sub(self.buyer.now());
                self.buyer.testbed.env.sleep(early.min(POLL_INTERVAL)).await;
                if self.is_stopped.load(Relaxed) {
                    return;
                }
            }
            let player = self.clone();
            self.spawn(permit, async move {
                if let Some(late) = player.buyer.latency(due) {
                    player.buyer.tally.lock().lateness.add(late);
                }
                player.serve(visit, number, due).await;
            });
        }
    }

    async fn permit(&self) -> OwnedSemaphorePermit {
        self.tasks
            .clone()
            .acquire_owned()
            .await
            .expect("the semaphore is never closed")
    }

    fn spawn(&self, permit: OwnedSemaphorePermit, task: impl Future<Output = ()> + Send + 'static) {
        self.buyer.testbed.env.spawn("load-client", async move {
            task.await;
            // The task has dropped its player by now, so whoever has all permits has the only reference.
            drop(permit);
        });
    }

    async fn run_client(self: Arc<Self>, client: u64) {
        while let Some((_, now, visit)) = self.next() {
            self.serve(visit, client, now).await;
        }
        self.is_over
            .send_if_modified(|is_over| !std::mem::replace(is_over, true));
    }

    /// The next visit, with its number and the time at which it is due; `None`: the load is over.
    fn next(&self) -> Option<(u64, Duration, Visit)> {
        if self.is_stopped.load(Relaxed) {
            return None;
        }
        let (plan, taken) = &mut *self.plan.lock();
        let Some(due) = self.schedule.due(*taken, self.buyer.now()) else {
            self.buyer.tally.lock().left_out = self.schedule.arrivals().saturating_sub(*taken);
            return None;
        };
        let visit = plan.next()?;
        *taken += 1;
        Some((*taken - 1, due, visit))
    }

    /// Makes the orders of one visit in turn. Only the first order has a due time.
    async fn serve(&self, Visit { site, orders }: Visit, client: u64, due: Duration) {
        let (testbed, mut due) = (&self.buyer.testbed, Some(due));
        let terminal = testbed.terminal(site, client);
        for order in orders {
            let start = due.take().unwrap_or_else(|| self.buyer.now());
            if let Err(pause) = self
                .buyer
                .buy(
                    Purchase {
                        client,
                        site,
                        order,
                    },
                    &terminal,
                    start,
                )
                .await
                && self.schedule.rate.is_none()
            {
                let mut is_over = self.is_over.subscribe();
                let _ = testbed
                    .env
                    .timeout(pause, is_over.wait_for(|is_over| *is_over))
                    .await;
            }
        }
    }

    /// Shows the progress, warns of stalls, and stops the load at the first signal. Never returns.
    async fn watch(&self, bar: &ProgressBar, signal: impl Future<Output = ()>) {
        let (env, tally) = (&self.buyer.testbed.env, &self.buyer.tally);
        let display = async {
            loop {
                let calls = tally.lock().calls();
                bar.set_position(calls);
                env.sleep(POLL_INTERVAL).await;
            }
        };
        // At a low rate, there may be nothing to answer.
        let gap = self
            .schedule
            .rate
            .map_or(Duration::ZERO, |rate| Duration::from_secs_f64(1.0 / rate));
        let warn = || async {
            bar.suspend(|| tracing::warn!("no request is answered; see `quorate admin status`"));
        };
        let stalls = progress::watch_stalls(
            || tally.lock().answered(),
            progress::STALL_TIME + gap,
            warn,
            env,
        );
        let stop = async {
            signal.await;
            self.is_stopped.store(true, Relaxed);
        };
        join3(display, stalls, stop).await;
    }
}

/// Starts the history. A check returns the ledger's time, and the limit in force in case the program is not known.
async fn history(
    args: &LoadArgs,
    testbed: &Testbed,
    context: &CliContext,
) -> Result<Option<HistoryFile>, Failure> {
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
    let mut empty = holders.history();
    if testbed.customers.stand_ins.is_some() {
        empty.program.time_zone = None;
        empty.program.rules = vec![Rule::single(0, verdict.limit, Period::AsAnswered)];
    }
    let file = HistoryFile::create(path, empty, context.env.monotonic(), started_ms);
    let file =
        file.map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
    Ok(Some(file))
}
