//! When a terminal without a connection dials which gateway.
//!
//! A gateway that is down refuses a connection at once. One that leaves it waiting may be frozen, busy, or behind a slow line. So the
//! waiting connection is kept, the other gateways are dialled too, and the first handshake wins. However long that takes, each of
//! several addresses has one waiting connection from a terminal, and a single address has three.

use std::{collections::VecDeque, time::Duration};

use futures_util::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use quorate_link::Env;

/// Connections that may wait at a single address. It is probably a load balancer, which chooses a gateway for each.
const DIALS_OF_ONE_ADDRESS: usize = 3;
/// The longest time between two dials. A gateway that was down is found within this time while another one is frozen.
const PAUSE_MAX: Duration = Duration::from_secs(16);

/// Returns the first connection that is made. `dial` takes the distance of a gateway from the preferred one. The second and the third
/// dial each begin after a `head_start`, and the pauses then double.
///
/// # Errors
/// The first error, as soon as no dial is waiting.
pub(crate) async fn race<T, E, Dial: Future<Output = Result<T, E>>>(
    gateways: usize,
    head_start: Duration,
    env: &Env,
    dial: impl Fn(usize) -> Dial,
) -> Result<T, E> {
    let slots = if gateways == 1 {
        DIALS_OF_ONE_ADDRESS
    } else {
        gateways
    };
    let begin = |slot: usize| dial(slot % gateways).map(move |outcome| (slot, outcome));
    let mut waiting = FuturesUnordered::from_iter([begin(0)]);
    let (mut untried, mut failed) = (1..slots, VecDeque::new());
    let (mut timer, mut pause, mut first_error) = (env.sleep(head_start), head_start, None);
    loop {
        let next = tokio::select! {
            biased;
            Some((slot, outcome)) = waiting.next() => {
                let error = match outcome {
                    Ok(connection) => return Ok(connection),
                    Err(error) => first_error.take().unwrap_or(error),
                };
                if waiting.is_empty() {
                    return Err(error);
                }
                first_error = Some(error);
                failed.push_back(slot);
                untried.next()
            }
            () = &mut timer, if waiting.len() < slots => {
                timer = env.sleep(pause);
                pause = pause.saturating_mul(2).min(PAUSE_MAX);
                untried.next().or_else(|| failed.pop_front())
            }
        };
        waiting.extend(next.map(&begin));
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, future::pending};

    use super::*;

    const TICK: Duration = Duration::from_millis(2);

    #[derive(Clone, Copy)]
    enum Peer {
        Answers,
        Refuses,
        Silent,
    }
    use Peer::{Answers, Refuses, Silent};

    /// Each dial meets the next of `peers`. Returns the outcome, unless there is none in this `time`, and the gateways dialled.
    async fn play(
        gateways: usize,
        peers: &[Peer],
        time: Duration,
    ) -> (Option<Result<usize, usize>>, Vec<usize>) {
        let (env, dialled) = (Env::system(), RefCell::new(Vec::new()));
        let dial = |gateway| {
            let peer = peers[dialled.borrow().len()];
            dialled.borrow_mut().push(gateway);
            async move {
                match peer {
                    Answers => Ok(gateway),
                    Refuses => Err(gateway),
                    Silent => pending().await,
                }
            }
        };
        let outcome = env.timeout(time, race(gateways, TICK, &env, dial)).await;
        (outcome.ok(), dialled.into_inner())
    }

    #[tokio::test]
    async fn other_gateways_are_dialled_only_while_one_is_silent() {
        let cases: [(usize, &[Peer], _, &[usize]); 5] = [
            (3, &[Answers], Ok(0), &[0]),
            (3, &[Refuses], Err(0), &[0]),
            (3, &[Silent, Refuses, Answers], Ok(2), &[0, 1, 2]),
            (
                2,
                &[Silent, Refuses, Refuses, Answers],
                Ok(1),
                &[0, 1, 1, 1],
            ),
            (1, &[Silent, Silent, Answers], Ok(0), &[0, 0, 0]),
        ];
        for (gateways, peers, outcome, dialled) in cases {
            let played = play(gateways, peers, Duration::from_secs(600)).await;
            assert_eq!(played, (Some(outcome), dialled.to_vec()));
        }
    }

    #[tokio::test]
    async fn a_silent_gateway_is_dialled_once() {
        assert_eq!(play(2, &[Silent; 2], 100 * TICK).await, (None, vec![0, 1]));
    }
}
