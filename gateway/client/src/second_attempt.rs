//! Repeats a terminal's call at another gateway, while its own gateway answers health checks but not the call.
//!
//! Such a gateway may be cut off from the nodes. It would report that only at the deadline, when it is too late to ask another. The
//! cluster may also just be slow, so the first attempt goes on, and the first success counts. A gateway that answers nothing at all, or
//! is overloaded, is left to [`liveness`](crate::liveness).

use std::{pin::pin, time::Duration};

use futures_util::future::{Either, select};
use quorate_link::Env;
use tonic::Status;

use crate::{channel::Link, health};

/// An election ends within this time, and so does the wait for admission.
pub(crate) const SILENCE_USUAL: Duration = Duration::from_secs(2);
/// The time for the health check, beyond a round trip. A gateway that needs more lacks processor time, as the others probably do.
const HEALTH_TIME: Duration = Duration::from_millis(500);

/// Whether a call that has been silent for [`SILENCE_USUAL`] should be repeated elsewhere. Returns when it is time for that.
pub(crate) async fn is_due(link: &Link, round_trip: Duration, env: &Env) -> bool {
    env.sleep(round_trip).await;
    if link.is_busy() {
        return false;
    }
    let (time, asked) = (HEALTH_TIME + round_trip, link.channel.clone());
    let grace = env.sleep(HEALTH_TIME);
    let Ok(Some(health)) = env.timeout(time, health::check(asked)).await else {
        return false;
    };
    if health.is_ready {
        grace.await;
    }
    !link.is_busy()
}

/// The first success, or else the error of the `first` attempt. `second` returns `None` if it fails or is not made. `is_sent`: whether
/// it has been made; only then is it waited for.
pub(crate) async fn first_success<T>(
    first: impl Future<Output = Result<T, Status>>,
    second: impl Future<Output = Option<T>>,
    is_sent: impl Fn() -> bool,
) -> Result<T, Status> {
    match select(pin!(first), pin!(second)).await {
        Either::Left((Err(status), second)) if is_sent() => second.await.ok_or(status),
        Either::Left((answer, _)) => answer,
        Either::Right((Some(answer), _)) => Ok(answer),
        Either::Right((None, first)) => first.await,
    }
}
