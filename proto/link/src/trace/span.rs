//! One step of a traced call.

use std::{sync::Arc, time::Duration};

use super::{Recorder, TraceParent};

tokio::task_local! {
    /// The span of the call that is being served. See [`Span::around`].
    static CURRENT: Option<(Arc<Recorder>, TraceParent)>;
}

/// A step that lasts until this is dropped. The default records nothing.
#[derive(Default)]
pub struct Span(Option<Box<Open>>);

struct Open {
    recorder: Arc<Recorder>,
    record: SpanRecord,
    /// Where the next [`Span::step`] begins.
    stepped_at: Duration,
}

/// A span that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SpanRecord {
    /// The same in all spans of a trace.
    pub trace_id: u128,
    /// Its own id.
    pub span_id: u64,
    /// `None` in the first span of a trace.
    pub parent_id: Option<u64>,
    /// What was done.
    pub name: &'static str,
    /// Its side of a call between processes.
    pub kind: SpanKind,
    /// By the monotonic clock.
    pub started_at: Duration,
    /// By the monotonic clock.
    pub ended_at: Duration,
    /// Names and values.
    pub attributes: Vec<(&'static str, Value)>,
    /// Why it has failed.
    pub error: Option<&'static str>,
}

/// The side of a call between processes that a span stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpanKind {
    /// It serves the call. Its parent is in another process.
    Server,
    /// It makes the call.
    Client,
    /// Neither.
    Internal,
}

/// The value of an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value {
    /// A count, or the number of a shard or node.
    Number(u64),
    /// A word of the program.
    Text(&'static str),
}

impl Span {
    /// A part of the call that this task serves, if that is traced.
    #[must_use]
    pub fn in_current(name: &'static str, kind: SpanKind) -> Span {
        let child = CURRENT.try_with(|current| {
            let (recorder, parent) = current.as_ref()?;
            Some(Span::start(recorder, name, kind, Some(*parent)))
        });
        child.ok().flatten().unwrap_or_default()
    }

    /// Makes this span the parent of those that `work` starts with [`Span::in_current`]. Tasks that it spawns are not traced.
    pub fn around<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        let current = self.0.as_ref();
        let current = current.map(|open| (open.recorder.clone(), open.as_parent()));
        CURRENT.scope(current, work)
    }

    /// Whether it is recorded.
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.0.is_some()
    }

    /// For [`Tracer::follow`](super::Tracer::follow) in another process; empty if it is not recorded.
    #[must_use]
    pub fn context(&self) -> Vec<u8> {
        let open = self.0.as_ref();
        open.map_or_else(Vec::new, |open| open.as_parent().to_context())
    }

    /// Adds an attribute.
    pub fn set(&mut self, name: &'static str, value: Value) {
        if let Some(open) = &mut self.0 {
            open.record.attributes.push((name, value));
        }
    }

    /// Marks it as failed.
    pub fn fail(&mut self, error: &'static str) {
        if let Some(open) = &mut self.0 {
            open.record.error = Some(error);
        }
    }

    /// Records a child that ends now. It began when the previous step ended, or with this span.
    pub fn step(&mut self, name: &'static str) {
        if let Some(open) = &mut self.0 {
            open.step(name, open.recorder.now());
        }
    }

    /// As [`Span::step`], for a child that has ended at this time of the monotonic clock.
    pub fn step_until(&mut self, name: &'static str, ended_at: Duration) {
        if let Some(open) = &mut self.0 {
            open.step(name, ended_at);
        }
    }

    pub(super) fn start(
        recorder: &Arc<Recorder>,
        name: &'static str,
        kind: SpanKind,
        parent: Option<TraceParent>,
    ) -> Span {
        let record = SpanRecord::new(recorder, name, kind, parent);
        Span(Some(Box::new(Open {
            recorder: recorder.clone(),
            stepped_at: record.started_at,
            record,
        })))
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        if let Some(mut open) = self.0.take() {
            open.record.ended_at = open.recorder.now();
            open.recorder.record(open.record);
        }
    }
}

impl Open {
    fn as_parent(&self) -> TraceParent {
        TraceParent {
            trace_id: self.record.trace_id,
            span_id: self.record.span_id,
            is_sampled: true,
        }
    }

    fn step(&mut self, name: &'static str, ended_at: Duration) {
        let started_at = self.stepped_at;
        self.stepped_at = ended_at.max(started_at);
        let parent = Some(self.as_parent());
        self.recorder.record(SpanRecord {
            started_at,
            ended_at: self.stepped_at,
            ..SpanRecord::new(&self.recorder, name, SpanKind::Internal, parent)
        });
    }
}

impl SpanRecord {
    fn new(
        recorder: &Recorder,
        name: &'static str,
        kind: SpanKind,
        parent: Option<TraceParent>,
    ) -> SpanRecord {
        let new_trace = || u128::from(recorder.new_id()) << 64 | u128::from(recorder.new_id());
        let now = recorder.now();
        SpanRecord {
            trace_id: parent.map_or_else(new_trace, |parent| parent.trace_id),
            span_id: recorder.new_id(),
            parent_id: parent.map(|parent| parent.span_id),
            name,
            kind,
            started_at: now,
            ended_at: now,
            attributes: Vec::new(),
            error: None,
        }
    }
}
