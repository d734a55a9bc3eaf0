//! Traces: how long the steps of one call took, in the gateway and in the node.
//!
//! A [`Tracer`] decides which calls are sampled. Their [`Span`]s end when they are dropped, and wait in a bounded queue until the
//! program exports them.
//!
//! Invariants: ending a span never waits. The span of a call that is not sampled is a null pointer, which reads no clock and draws no
//! random number. Names and texts are `&'static str`, so they cannot contain anything that a caller has sent.

mod parent;
mod span;

use std::{
    fmt,
    num::NonZeroU32,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::mpsc;

pub use parent::{InvalidTraceParent, TraceParent};
pub use span::{Span, SpanKind, SpanRecord, Value};

use crate::{env::Env, limits};

/// Which calls begin a trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sampling {
    /// One in so many calls is chosen at random, whatever its caller asks for; `None`: no call.
    pub one_in: Option<NonZeroU32>,
    /// At most so many further calls in a second are sampled because their callers ask for it.
    pub requested_per_second: u32,
}

/// Starts spans. The default starts none. Cheap to clone.
#[derive(Clone, Default)]
pub struct Tracer(Option<Arc<Recorder>>);

/// What a tracer and its spans share.
struct Recorder {
    sampling: Sampling,
    /// A second of the monotonic clock, and the calls that were sampled on request in it.
    requested: Mutex<(u64, u32)>,
    queue: mpsc::Sender<SpanRecord>,
    dropped: Arc<AtomicU64>,
    env: Env,
}

/// The spans of a tracer that have ended.
#[derive(Debug)]
pub struct EndedSpans {
    queue: mpsc::Receiver<SpanRecord>,
    dropped: Arc<AtomicU64>,
}

impl Tracer {
    /// A tracer, and the queue of its spans.
    #[must_use]
    pub fn new(sampling: Sampling, env: Env) -> (Tracer, EndedSpans) {
        let (sender, queue) = mpsc::channel(limits::SPANS_QUEUED_MAX);
        let dropped = Arc::<AtomicU64>::default();
        let recorder = Recorder {
            sampling,
            requested: Mutex::default(),
            queue: sender,
            dropped: dropped.clone(),
            env,
        };
        let tracer = Tracer(Some(Arc::new(recorder)));
        (tracer, EndedSpans { queue, dropped })
    }

    /// Whether it starts any spans.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// The span of a client's call, if the call is sampled. It continues the client's trace, or begins one.
    #[must_use]
    pub fn sample(&self, name: &'static str, parent: Option<TraceParent>) -> Span {
        match &self.0 {
            Some(recorder) if recorder.samples(parent) => {
                Span::start(recorder, name, SpanKind::Server, parent)
            }
            _ => Span::default(),
        }
    }

    /// The span of a call that another process of the cluster has sampled. `context` is from its [`Span::context`].
    #[must_use]
    pub fn follow(&self, name: &'static str, context: &[u8]) -> Span {
        match (&self.0, TraceParent::from_context(context)) {
            (Some(recorder), parent @ Some(_)) => {
                Span::start(recorder, name, SpanKind::Server, parent)
            }
            _ => Span::default(),
        }
    }
}

impl fmt::Debug for Tracer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sampling = self.0.as_ref().map(|recorder| recorder.sampling);
        f.debug_tuple("Tracer").field(&sampling).finish()
    }
}

impl Recorder {
    fn samples(&self, parent: Option<TraceParent>) -> bool {
        let is_drawn =
            |one_in: NonZeroU32| self.env.random_u64().is_multiple_of(one_in.get().into());
        self.sampling.one_in.is_some_and(is_drawn)
            || parent.is_some_and(|parent| parent.is_sampled && self.grants_request())
    }

    fn grants_request(&self) -> bool {
        let mut requested = self.requested.lock();
        let (second, calls) = &mut *requested;
        let now = self.env.monotonic().as_secs();
        if *second != now {
            (*second, *calls) = (now, 0);
        }
        let is_granted = *calls < self.sampling.requested_per_second;
        *calls += u32::from(is_granted);
        is_granted
    }

    fn now(&self) -> Duration {
        self.env.monotonic()
    }

    /// Never zero, which stands for no id.
    fn new_id(&self) -> u64 {
        self.env.random_u64().max(1)
    }

    fn record(&self, span: SpanRecord) {
        if self.queue.try_send(span).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
    }
}

impl EndedSpans {
    /// Waits for spans, and returns up to [`limits::SPANS_PER_EXPORT_MAX`]; `None` once the tracer and all its spans are gone.
    pub async fn next_batch(&mut self) -> Option<Vec<SpanRecord>> {
        let (mut batch, most) = (Vec::new(), limits::SPANS_PER_EXPORT_MAX);
        (self.queue.recv_many(&mut batch, most).await > 0).then_some(batch)
    }

    /// The spans that have found the queue full since the last call.
    pub fn take_dropped(&mut self) -> u64 {
        self.dropped.swap(0, Relaxed)
    }
}

#[cfg(test)]
mod tests;
