//! The slips of one terminal. All terminals hand them in with the pauses of the browser till, because the libraries leave that
//! choice to their callers.
//!
//! Invariant: exactly one task runs [`Outbox::hand_in`] while slips wait.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_client::{
    Order, PaperSale, RequestId, SaleLine, SignedSlip, TerminalIdentity,
    v1::{SlipOutcome, UploadSlipsResponse},
};

use super::{client::Client, shared::Shared};
use crate::messages::SlipMode;

/// The mean pause before a round. It doubles after each round that leaves a slip undecided.
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(40);
/// The pause after such a round when nothing is measured.
const PAUSE_UNTIMED: Duration = Duration::from_millis(500);
/// The most that `HandInSlips` takes.
const SLIPS_PER_ROUND_MAX: usize = 100;

pub(super) struct Outbox {
    identity: TerminalIdentity,
    slips: Mutex<Slips>,
}

#[derive(Default)]
struct Slips {
    written: u64,
    /// Sales since the last round.
    unsealed: Vec<(PaperSale, Vec<SaleLine>)>,
    sealed: Vec<SignedSlip>,
}

impl Slips {
    fn waiting(&self) -> usize {
        self.unsealed.len() + self.sealed.len()
    }
}

impl Outbox {
    pub(super) fn new(identity: TerminalIdentity) -> Self {
        Self {
            identity,
            slips: Mutex::default(),
        }
    }

    /// Notes a sale on paper. Returns whether the caller must start [`Outbox::hand_in`].
    pub(super) fn write(&self, request_id: RequestId, order: Order, shared: &Shared) -> bool {
        let mut slips = self.slips.lock();
        slips.written += 1;
        let paper = PaperSale {
            request_id,
            sequence: slips.written,
            sold_at_ms: shared.env.unix_ms(),
            answered_at_ms: None,
            sale: order.sale,
        };
        slips.unsealed.push((paper, order.lines));
        slips.waiting() == 1
    }

    /// Makes rounds until no slip waits.
    pub(super) async fn hand_in(
        &self,
        client: &Client,
        shared: &Arc<Shared>,
    ) -> anyhow::Result<()> {
        let (env, mut modes, mut pause) = (&shared.env, shared.slip_mode.subscribe(), PAUSE_MIN);
        loop {
            let hurried = async {
                modes
                    .wait_for(|it| *it != SlipMode::InRounds)
                    .await
                    .map(|it| *it)
            };
            let mode = env
                .timeout(pause / 2 + env.random_up_to(pause), hurried)
                .await;
            let mode = mode.unwrap_or(Ok(SlipMode::InRounds))?;
            let permit = match mode {
                // The round would fail, and sealing its slips would only make the generator late.
                SlipMode::InRounds if client.postpones_uploads() => {
                    pause = PAUSE_MAX.min(pause * 2);
                    continue;
                }
                SlipMode::InRounds => None,
                SlipMode::AtOnce => Some(shared.untimed_calls.acquire().await?),
            };
            self.seal(shared).await?;
            let sent = Vec::from_iter(
                self.slips
                    .lock()
                    .sealed
                    .iter()
                    .take(SLIPS_PER_ROUND_MAX)
                    .cloned(),
            );
            let mut answers = Box::pin(client.hand_in(&sent, mode)).await?;
            answers.retain(|it| it.outcome() != SlipOutcome::NotDecided);
            if self.remove(&answers, shared) == 0 {
                return Ok(());
            }
            pause = if answers.len() == sent.len() {
                PAUSE_MIN
            } else {
                PAUSE_MAX.min(pause * 2)
            };
            if let Some(permit) = permit {
                drop(permit);
                env.sleep(PAUSE_UNTIMED).await;
            }
        }
    }

    /// Seals and signs the new slips. That costs as much as the calls of a visit, so it is done as late as possible, and on another
    /// thread, where it delays no customer.
    async fn seal(&self, shared: &Arc<Shared>) -> anyhow::Result<()> {
        // They stay in the outbox meanwhile, so that it does not look empty.
        let sales = self.slips.lock().unsealed.clone();
        if sales.is_empty() {
            return Ok(());
        }
        let _permit = shared.sealer.acquire().await?;
        let (identity, shared) = (self.identity.clone(), shared.clone());
        let seal_all = move || {
            let Shared {
                sealing_key, env, ..
            } = &*shared;
            // The threads for blocking work do nothing else.
            env.lower_priority();
            let sealed = sales.iter().map(|(paper, lines)| {
                SignedSlip::write_lines(paper, lines, None, &identity, sealing_key, env)
            });
            sealed.collect::<Result<Vec<_>, _>>()
        };
        let sealed = tokio::task::spawn_blocking(seal_all).await??;
        let mut slips = self.slips.lock();
        slips.unsealed.drain(..sealed.len());
        slips.sealed.extend(sealed);
        Ok(())
    }

    /// Removes the slips that are decided, and returns how many still wait.
    fn remove(&self, decided: &[UploadSlipsResponse], shared: &Shared) -> usize {
        let (mut slips, mut notes) = (self.slips.lock(), shared.notes.lock());
        for answer in decided {
            slips
                .sealed
                .retain(|it| it.message().request_id != answer.request_id);
            match answer.outcome() {
                SlipOutcome::Accepted | SlipOutcome::Duplicate | SlipOutcome::OverQuotaRecorded => {
                    notes.counts.slips_handed_in += 1
                }
                _ => notes
                    .faults
                    .push(format!("a slip is not recorded: {answer:?}")),
            }
        }
        slips.waiting()
    }
}
