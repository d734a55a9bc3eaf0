#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use tokio::sync::{mpsc, watch};

use super::*;

fn executor(seed: u64) -> Executor {
    Executor::new(seed, START)
}

const ONE: ProcessId = 1;
const TWO: ProcessId = 2;
const START: i64 = 1_584_057_600_000;

/// Runs tasks that communicate, wait and draw random numbers. Returns their log and the trace.
fn run_tasks(seed: u64) -> (Vec<String>, u64) {
    let mut executor = executor(seed);
    let log = Arc::new(Mutex::new(Vec::new()));
    let (sender, _) = watch::channel(0);
    for process in [ONE, TWO] {
        executor.tasks().set_clock(process, 0, 50);
        let env = executor.tasks().env(process);
        for task in 0..5 {
            let (env, log, sender) = (env.clone(), Arc::clone(&log), sender.clone());
            env.clone().spawn("task", async move {
                let mut receiver = sender.subscribe();
                for _ in 0..20 {
                    env.sleep(env.random_up_to(Duration::from_millis(3))).await;
                    sender.send_modify(|number| *number += 1);
                    let _ = env
                        .timeout(Duration::from_millis(1), receiver.changed())
                        .await;
                    let line = format!("{process} {task} {:?}", env.monotonic());
                    log.lock().unwrap().push(line);
                }
            });
        }
    }
    executor.run_for(Duration::from_secs(1)).unwrap();
    let log = std::mem::take(&mut *log.lock().unwrap());
    (log, executor.trace())
}

#[test]
fn a_run_is_determined_by_its_seed() {
    for seed in 0..20 {
        let (log, trace) = run_tasks(seed);
        assert_eq!(log.len(), 200);
        assert_eq!(run_tasks(seed), (log, trace), "seed {seed}");
        assert_ne!(run_tasks(seed + 100).1, trace, "seed {seed}");
    }
}

#[test]
fn time_jumps_to_the_next_timer() {
    let mut executor = executor(1);
    let env = executor.tasks().env(ONE);
    let slept = Arc::new(AtomicBool::new(false));
    let (sleeper, flag) = (env.clone(), Arc::clone(&slept));
    env.spawn("sleeps", async move {
        sleeper.sleep(Duration::from_secs(3600)).await;
        flag.store(true, Ordering::Relaxed);
    });
    executor.run_for(Duration::from_secs(3599)).unwrap();
    assert!(!slept.load(Ordering::Relaxed));
    executor.run_for(Duration::from_secs(2)).unwrap();
    assert!(slept.load(Ordering::Relaxed));
    assert!(executor.steps() < 10);
}

#[test]
fn clocks_have_skew_and_drift() {
    let mut executor = executor(1);
    let right = executor.tasks().env(ONE);
    executor.tasks().set_clock(TWO, 5_000, 100);
    let wrong = executor.tasks().env(TWO);
    let (sleeper, waited) = (wrong.clone(), Arc::new(AtomicU64::new(0)));
    let done = Arc::clone(&waited);
    wrong.spawn("sleeps", async move {
        let before = sleeper.monotonic();
        sleeper.sleep(Duration::from_secs(1000)).await;
        assert!(sleeper.monotonic() - before >= Duration::from_secs(1000));
        done.store(1, Ordering::Relaxed);
    });
    executor.run_for(Duration::from_secs(999)).unwrap();
    assert_eq!(waited.load(Ordering::Relaxed), 0);
    executor.run_for(Duration::from_millis(950)).unwrap();
    // A drift of 100 millionths is 100 ms in 1,000 s.
    assert_eq!(waited.load(Ordering::Relaxed), 1);
    let apart = wrong.unix_ms() - right.unix_ms();
    assert!((5_099..=5_101).contains(&apart), "{apart}");
    assert!(right.unix_ms() >= START + 999_000);
    executor.tasks().jump_clock(TWO, -6_000);
    assert!(wrong.unix_ms() < right.unix_ms());
}

#[test]
fn a_task_that_does_not_yield_panics() {
    let mut executor = executor(1);
    let env = executor.tasks().env(ONE);
    let clock = env.clone();
    env.spawn("busy loop", async move {
        let until = clock.monotonic() + Duration::from_millis(1);
        while clock.monotonic() < until {}
    });
    let panicked = executor.run_for(Duration::from_secs(1)).unwrap_err();
    assert!(
        panicked.to_string().contains("does not yield"),
        "{panicked}"
    );
}

/// Sets its flag when it is dropped.
struct SetOnDrop(Arc<AtomicBool>);

impl Drop for SetOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn a_kill_drops_every_task_and_prevents_new_ones() {
    let mut executor = executor(1);
    let env = executor.tasks().env(ONE);
    let other = executor.tasks().env(TWO);
    let dropped = Arc::new(AtomicBool::new(false));
    let held = SetOnDrop(Arc::clone(&dropped));
    let (sender, mut receiver) = mpsc::channel::<()>(1);
    env.spawn("holds", async move {
        let (_held, _sender) = (held, sender);
        std::future::pending::<()>().await;
    });
    let noticed = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&noticed);
    other.spawn("notices", async move {
        assert!(receiver.recv().await.is_none());
        flag.store(true, Ordering::Relaxed);
    });
    executor.run_for(Duration::from_millis(1)).unwrap();
    assert!(!dropped.load(Ordering::Relaxed));
    executor.tasks().kill(ONE);
    assert!(dropped.load(Ordering::Relaxed));
    env.spawn("too late", async { panic!("never runs") });
    executor.run_for(Duration::from_millis(1)).unwrap();
    assert!(noticed.load(Ordering::Relaxed));
    let again = executor.tasks().env(ONE);
    again.spawn("lives", async {});
    executor.run_for(Duration::from_millis(1)).unwrap();
}

#[test]
fn a_paused_process_continues_after_it_is_resumed() {
    let mut executor = executor(1);
    let env = executor.tasks().env(ONE);
    let count = Arc::new(AtomicU64::new(0));
    let (ticker, counted) = (env.clone(), Arc::clone(&count));
    env.spawn("ticks", async move {
        loop {
            ticker.sleep(Duration::from_millis(10)).await;
            counted.fetch_add(1, Ordering::Relaxed);
        }
    });
    executor.run_for(Duration::from_millis(105)).unwrap();
    executor.tasks().pause(ONE);
    executor.run_for(Duration::from_secs(1)).unwrap();
    assert_eq!(count.load(Ordering::Relaxed), 10);
    executor.tasks().resume(ONE);
    executor.run_for(Duration::from_millis(105)).unwrap();
    assert!((20..=21).contains(&count.load(Ordering::Relaxed)));
}

#[test]
fn a_panic_names_the_task() {
    let mut executor = executor(1);
    let env = executor.tasks().env(TWO);
    env.spawn("breaks", async { panic!("reason {}", 7) });
    let error = executor.run_for(Duration::from_secs(1)).unwrap_err();
    assert_eq!((error.process, error.task), (TWO, "breaks"));
    assert_eq!(error.panic.message, "reason 7");
    assert!(error.panic.location.contains("tests.rs"), "{error}");
}

#[test]
fn a_blocking_task_starts_after_a_short_delay() {
    let mut executor = executor(1);
    let env = executor.tasks().env(ONE);
    let done = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&done);
    let work = async move { flag.store(true, Ordering::Relaxed) };
    env.spawn_blocking("blocks", work).unwrap();
    executor.run_for(Duration::from_millis(4)).unwrap();
    assert!(done.load(Ordering::Relaxed));
}

#[test]
fn a_task_can_kill_its_own_process_and_others() {
    let mut executor = executor(1);
    let tasks = executor.tasks();
    let (one, two) = (tasks.env(ONE), tasks.env(TWO));
    let reached = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&reached);
    two.spawn("waits", std::future::pending());
    one.spawn("kills", async move {
        tasks.kill(TWO);
        tasks.kill(ONE);
        flag.store(true, Ordering::Relaxed);
        std::future::pending::<()>().await;
    });
    assert!(!executor.run_for(Duration::from_secs(1)).unwrap());
    assert!(reached.load(Ordering::Relaxed));
}

#[test]
fn an_observer_sees_every_change_without_influence() {
    // One task changes a value in every step, while others are always ready.
    let run = |observed: bool| {
        let mut executor = executor(5);
        let env = executor.tasks().env(ONE);
        let (sender, mut receiver) = watch::channel(0);
        env.spawn("sender", async move {
            for value in 1..=100 {
                sender.send_replace(value);
                tokio::task::yield_now().await;
            }
        });
        for _ in 0..5 {
            env.spawn("busy", async {
                for _ in 0..100 {
                    tokio::task::yield_now().await;
                }
            });
        }
        let seen: Arc<Mutex<Vec<i32>>> = Arc::default();
        if observed {
            let seen = Arc::clone(&seen);
            executor
                .tasks()
                .spawn_observer(ONE, "observer", async move {
                    while receiver.changed().await.is_ok() {
                        seen.lock().unwrap().push(*receiver.borrow_and_update());
                    }
                });
        }
        while executor.step().unwrap() {}
        let seen = std::mem::take(&mut *seen.lock().unwrap());
        (executor.now(), seen)
    };
    let (now, seen) = run(true);
    assert_eq!(seen, (1..=100).collect::<Vec<i32>>());
    assert_eq!(run(false), (now, Vec::new()));
}
