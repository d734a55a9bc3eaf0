//! Chooses an operator's gateway: one that is cut off knows nothing about the rest of the cluster.
//!
//! A call says that it [needs a majority](quorate_proto::reach), so a sound gateway costs no further round trip. Only after a rejection
//! are all gateways asked how many nodes they reach. If none has a majority, the call goes to the best of them all the same, because
//! operators must inspect and repair a cluster that is down.

use std::{cmp::Reverse, time::Duration};

use futures_util::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use quorate_link::Env;

use crate::{gateways::Gateways, health};

/// The longest wait for a silent gateway. A new connection and its first call take four round trips.
const SURVEY_TIME_MAX: Duration = Duration::from_secs(4);

/// For this long, the chosen gateway gets calls whatever it reaches. A gateway needs as long to notice that it is cut off.
const CHOICE_KEPT: Duration = Duration::from_secs(5);

/// What an operator has found out about its gateways.
#[derive(Default)]
pub(crate) struct Choice {
    /// The gateway that was chosen last, and the monotonic time until which that holds.
    chosen: Mutex<Option<(usize, Duration)>>,
}

impl Choice {
    /// Whether the gateway in use should reject a call if it reaches no majority.
    pub(crate) fn needs_majority(&self, gateways: &Gateways, env: &Env) -> bool {
        let holds = |(index, until)| index == gateways.current().0 && env.monotonic() < until;
        gateways.count() > 1 && !self.chosen.lock().is_some_and(holds)
    }

    /// Moves from gateway `index`, which has no majority, to the first that reports a majority, or else to the one that reaches
    /// most nodes. Among equals it stays. Takes at most half of `time_left`.
    pub(crate) async fn make(
        &self,
        gateways: &Gateways,
        index: usize,
        time_left: Duration,
        env: &Env,
    ) {
        let count = gateways.count();
        let ask = |steps| {
            let link = gateways.operator_link((index + steps) % count);
            health::check(link.channel.clone()).map(move |health| (health, Reverse(steps)))
        };
        let mut answers: FuturesUnordered<_> = (0..count).map(ask).collect();
        let mut best = (None, Reverse(0));
        let survey = async {
            while let Some(answer) = answers.next().await {
                best = best.max(answer);
                if best.0.is_some_and(|it| it.has_majority) {
                    break;
                }
            }
        };
        let time = SURVEY_TIME_MAX.min(time_left / 2);
        let _some_are_silent = env.timeout(time, survey).await;
        let Reverse(steps) = best.1;
        *self.chosen.lock() = Some(((index + steps) % count, env.monotonic() + CHOICE_KEPT));
        gateways.leave(index, steps);
    }
}
