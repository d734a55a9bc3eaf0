//! Passes the caller's trace on to the gateways.

use quorate_link::trace::TraceParent;
use tonic::Request;

tokio::task_local! {
    static PARENT: Option<TraceParent>;
}

/// Runs `work`, and sends `parent` as the `traceparent` of the calls that terminals make in it. Logins, uploads of slips and tasks
/// that it spawns send none.
pub fn with_traceparent<F: Future>(
    parent: Option<TraceParent>,
    work: F,
) -> impl Future<Output = F::Output> {
    PARENT.scope(parent, work)
}

pub(crate) fn add_traceparent<T>(request: &mut Request<T>) {
    if let Ok(Some(parent)) = PARENT.try_get() {
        let value = parent.to_string().parse().expect("a traceparent is ASCII");
        request.metadata_mut().insert(TraceParent::HEADER, value);
    }
}
