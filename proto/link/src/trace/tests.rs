#![allow(clippy::unwrap_used, reason = "tests")]

use futures_util::FutureExt as _;

use super::*;
use crate::env::{BoxFuture, Clock, Random};

const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const SECOND: Duration = Duration::from_secs(1);

/// A clock that the test sets, and numbers that count up.
#[derive(Default)]
struct Scripted {
    seconds: AtomicU64,
    draws: AtomicU64,
}

impl Clock for Scripted {
    fn unix_ms(&self) -> i64 {
        0
    }

    fn monotonic(&self) -> Duration {
        Duration::from_secs(self.seconds.load(Relaxed))
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        std::future::pending().boxed()
    }
}

impl Random for Scripted {
    fn fill(&self, buffer: &mut [u8]) {
        buffer.copy_from_slice(&(self.draws.fetch_add(1, Relaxed) + 1).to_be_bytes());
    }
}

fn tracer(one_in: u32, requested_per_second: u32) -> (Tracer, EndedSpans, Arc<Scripted>) {
    let scripted = Arc::<Scripted>::default();
    let env = Env {
        clock: scripted.clone(),
        random: scripted.clone(),
        ..Env::system()
    };
    let sampling = Sampling {
        one_in: NonZeroU32::new(one_in),
        requested_per_second,
    };
    let (tracer, ended) = Tracer::new(sampling, env);
    (tracer, ended, scripted)
}

/// How many of a thousand calls are sampled.
fn sampled(tracer: &Tracer, parent: &str) -> usize {
    let calls = (0..1000).map(|_| tracer.sample("call", parent.parse().ok()));
    calls.filter(Span::is_sampled).count()
}

#[test]
fn a_traceparent_is_read_as_the_standard_says() {
    let read = |text: &str| text.parse::<TraceParent>().map(|it| it.to_string());
    assert_eq!(read(PARENT).unwrap(), PARENT);
    assert_eq!(read(&format!(" {PARENT}\r\n")).unwrap(), PARENT);
    assert_eq!(read(&PARENT.replace("-01", "-03")).unwrap(), PARENT);
    assert_eq!(read(&format!("01{}-more", &PARENT[2..])).unwrap(), PARENT);
    for invalid in [
        String::new(),
        PARENT.to_uppercase(),
        format!("{PARENT}-more"),
        format!("ff{}", &PARENT[2..]),
        PARENT.replace("-01", ""),
        PARENT.replace("-01", "-+1"),
        PARENT.replace("00f067aa0ba902b7", "0000000000000000"),
        PARENT.replace("4bf92f3577b34da6a3ce929d0e0e4736", &"0".repeat(32)),
    ] {
        assert_eq!(read(&invalid), Err(InvalidTraceParent), "{invalid}");
    }
}

#[test]
fn a_terminal_cannot_ask_for_more_traces_than_allowed() {
    let (limited, _ended, time) = tracer(0, 5);
    assert_eq!(sampled(&limited, &PARENT.replace("-01", "-00")), 0);
    assert_eq!(sampled(&limited, PARENT), 5);
    time.seconds.store(100, Relaxed);
    assert_eq!(sampled(&limited, PARENT), 5);
    assert_eq!(sampled(&tracer(0, 0).0, PARENT), 0);
    assert_eq!(sampled(&Tracer::default(), PARENT), 0);
}

#[test]
fn calls_are_drawn_whatever_their_callers_ask_for() {
    for parent in ["", PARENT, &PARENT.replace("-01", "-00")] {
        // The ids of spans use up some of the numbers.
        let drawn = sampled(&tracer(100, 0).0, parent);
        assert_eq!(drawn, 10, "{parent}");
    }
}

#[test]
fn a_trace_continues_in_another_process() {
    let (tracer, mut ended, time) = tracer(0, 1);
    let call = tracer.sample("call", PARENT.parse().ok());
    let work = call.around(async {
        let request = Span::in_current("request", SpanKind::Client);
        let mut served = tracer.follow("serve", &request.context());
        time.seconds.store(1, Relaxed);
        served.step("queue");
        time.seconds.store(3, Relaxed);
        served.step_until("sync", 2 * SECOND);
    });
    work.now_or_never().unwrap();
    drop(call);
    let spans = ended.next_batch().now_or_never().unwrap().unwrap();
    let name_of = |id| spans.iter().find(|it| Some(it.span_id) == id);
    let summary = spans.iter().map(|span| {
        assert_eq!(span.trace_id, 0x4bf92f3577b34da6a3ce929d0e0e4736);
        let parent = name_of(span.parent_id).map(|parent| parent.name);
        let seconds = span.started_at.as_secs()..span.ended_at.as_secs();
        (span.name, parent, seconds)
    });
    let expected = [
        ("queue", Some("serve"), 0..1),
        ("sync", Some("serve"), 1..2),
        ("serve", Some("request"), 0..3),
        ("request", Some("call"), 0..3),
        ("call", None, 0..3),
    ];
    assert_eq!(summary.collect::<Vec<_>>(), expected);
    assert_eq!(spans[4].parent_id, Some(0x00f067aa0ba902b7));
}

#[test]
fn a_call_that_is_not_sampled_records_and_draws_nothing() {
    let (tracer, mut ended, scripted) = tracer(0, 1);
    let call = tracer.sample("call", None);
    let request = call.around(async { Span::in_current("request", SpanKind::Client) });
    let context = request.now_or_never().unwrap().context();
    assert!(context.is_empty());
    for context in [&context[..], &[0; 24], &[1; 23], &[1; 25]] {
        tracer.follow("serve", context).step("queue");
    }
    drop((call, Span::in_current("outside", SpanKind::Internal)));
    assert!(ended.next_batch().now_or_never().is_none());
    assert_eq!(scripted.draws.load(Relaxed), 0);
}

#[test]
fn spans_that_are_not_exported_are_dropped_and_counted() {
    let (tracer, mut ended, _) = tracer(1, 0);
    for _ in 0..limits::SPANS_QUEUED_MAX + 7 {
        drop(tracer.sample("call", None));
    }
    assert_eq!((ended.take_dropped(), ended.take_dropped()), (7, 0));
    let batch = ended.next_batch().now_or_never().unwrap().unwrap();
    assert_eq!(batch.len(), limits::SPANS_PER_EXPORT_MAX);
}
