//! A terminal notices another history within minutes, although its session stays valid.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_client::HistoryId;
use quorate_link::{BoxFuture, Clock};

use crate::gateway::{Act, Testbed};

const TIME_LIMIT: Duration = Duration::from_secs(60);
const MINUTES_MAX: u64 = 20;

/// The system's clock, which a test can move forward.
struct FastClock {
    system: Arc<dyn Clock>,
    skipped_minutes: AtomicU64,
}

impl Clock for FastClock {
    fn unix_ms(&self) -> i64 {
        self.system.unix_ms()
    }

    fn monotonic(&self) -> Duration {
        self.system.monotonic() + Duration::from_mins(self.skipped_minutes.load(Ordering::SeqCst))
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        self.system.sleep(time)
    }
}

#[tokio::test]
async fn only_another_history_causes_a_login() {
    let mut testbed = Testbed::new();
    let clock = Arc::new(FastClock {
        system: testbed.env.clock.clone(),
        skipped_minutes: AtomicU64::new(0),
    });
    testbed.env.clock = clock.clone();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    let after_two_minutes = async |announced: &str| {
        gateway.set_history(announced);
        let minutes = clock.skipped_minutes.fetch_add(2, Ordering::SeqCst);
        assert!(minutes < MINUTES_MAX, "the change was not noticed");
        terminal.watch_history(TIME_LIMIT).await.unwrap();
        terminal.history().id
    };
    let [first, second] = ["first", "second"].map(|id| HistoryId::parse(id).ok());
    for announced in ["first", "first", ""] {
        assert_eq!(after_two_minutes(announced).await, first);
    }
    assert_eq!(gateway.logins(), 1);

    gateway.set_history("second");
    terminal.watch_history(TIME_LIMIT).await.unwrap();
    assert_eq!(terminal.history().id, first, "it has just asked");
    // On a slow machine, the question or the login can take too long.
    while after_two_minutes("second").await != second {}
}
