//! A verification as a stream: its progress, what the caller needs to continue it, and its result.
//!
//! It runs in a task of its own and reports only the newest state, so a slow caller keeps no node waiting.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::service::Shared;
use quorate_link::Env;
use quorate_proto::admin::{
    RunVerificationRequest, RunVerificationResponse, SavedVerification, StockDifferences,
    VerificationProgress, VerifyResponse, run_verification_response::Event,
};
use tokio::sync::{mpsc, watch};
use tonic::{Status, Streaming};

use super::{
    run::Run,
    state::{LoadError, Loader, Verification},
};
use crate::{Admitted, Responses, limits};

type Answer = Result<RunVerificationResponse, Status>;

/// Where a verification reports to.
pub(super) struct Reporter {
    /// `None`: no caller follows it.
    observer: Option<(watch::Sender<Report>, Env)>,
    /// When it may be saved again, by the monotonic clock.
    next_save_at: Duration,
}

#[derive(Clone, Default)]
struct Report {
    progress: VerificationProgress,
    saved: Arc<Vec<Bytes>>,
}

/// The caller has ended the call.
struct CallerGone;

/// Continues the verification that the caller has saved, or begins one. It stops when the stream is dropped.
pub(crate) async fn start(
    shared: &Arc<Shared>,
    request: Streaming<RunVerificationRequest>,
    admitted: Admitted,
) -> Result<Responses<RunVerificationResponse>, Status> {
    super::refuse_during_restore(shared, &admitted).await?;
    let (answers, mut queue) = mpsc::channel(1);
    let (env, shared) = (shared.env(), shared.clone());
    let _detached = env.spawn("verification", async move {
        // The call counts among those of operators until its end.
        let _admitted = admitted;
        let _gone = answer(&shared, request, &answers).await;
    });
    Ok(stream::poll_fn(move |context| queue.poll_recv(context)).boxed())
}

async fn answer(
    shared: &Shared,
    saved: Streaming<RunVerificationRequest>,
    answers: &mpsc::Sender<Answer>,
) -> Result<(), CallerGone> {
    let (sender, reports) = watch::channel(Report::default());
    let mut reporter = Reporter {
        observer: Some((sender, shared.env().clone())),
        ..Reporter::unobserved()
    };
    let verified = tokio::select! {
        biased;
        () = answers.closed() => return Err(CallerGone),
        gone = forward(reports.clone(), answers, shared.env()) => return gone,
        verified = verify(shared, saved, &mut reporter) => verified,
    };
    let mut result = match verified {
        Ok(result) => result,
        Err(status) => return answers.send(Err(status)).await.map_err(|_| CallerGone),
    };
    let progress = reports.borrow().progress.clone();
    send(answers, Event::Progress(progress)).await?;
    if let Some(stock) = &mut result.stock {
        let shown = stock.differences.len().min(limits::STOCK_DIFFERENCES_SHOWN);
        let more = stock.differences.split_off(shown);
        for differences in more.chunks(limits::VERIFY_ROWS_PER_PART) {
            let differences = differences.to_vec();
            send(
                answers,
                Event::MoreDifferences(StockDifferences { differences }),
            )
            .await?;
        }
    }
    send(answers, Event::Result(result)).await
}

async fn verify(
    shared: &Shared,
    mut saved: Streaming<RunVerificationRequest>,
    reporter: &mut Reporter,
) -> Result<VerifyResponse, Status> {
    let _permit = shared.verifications.acquire().await;
    let run = Run::without_deadline(shared);
    let (mut loader, mut loaded) = (Loader::default(), Ok(()));
    while let Some(request) = saved.message().await.map_err(admission::with_reason)? {
        loaded = loaded.and_then(|()| loader.add(&request.saved));
    }
    let map = run.map().await?;
    let saved = match loaded.and_then(|()| loader.finish(&map)) {
        Ok(saved) => saved,
        Err(error @ LoadError::OtherFormat) => {
            reporter.restart(error.to_string());
            None
        }
        Err(error) => return Err(errors::invalid("saved", error.to_string())),
    };
    run.complete(saved, reporter).await
}

/// Sends the newest report whenever it changes, and its progress also if it does not. Ends only with an error.
async fn forward(
    mut reports: watch::Receiver<Report>,
    answers: &mpsc::Sender<Answer>,
    env: &Env,
) -> Result<(), CallerGone> {
    let mut sent = Arc::default();
    loop {
        let Report { progress, saved } = reports.borrow_and_update().clone();
        send(answers, Event::Progress(progress)).await?;
        if !Arc::ptr_eq(&saved, &sent) {
            for (number, part) in (1..).zip(saved.iter().cloned()) {
                let last = number == saved.len();
                send(answers, Event::Saved(SavedVerification { part, last })).await?;
            }
            sent = saved;
        }
        let _changed = env
            .timeout(limits::VERIFY_REPORT_INTERVAL, reports.changed())
            .await;
    }
}

async fn send(answers: &mpsc::Sender<Answer>, event: Event) -> Result<(), CallerGone> {
    let answer = RunVerificationResponse { event: Some(event) };
    answers.send(Ok(answer)).await.map_err(|_| CallerGone)
}

impl Reporter {
    /// For a caller that waits only for the result.
    pub(super) const fn unobserved() -> Self {
        Self {
            observer: None,
            next_save_at: Duration::ZERO,
        }
    }

    /// Reports how far the verification is. Saves it too, the less often the larger it is.
    pub(super) async fn report(&mut self, verification: &Verification) {
        let Some((reports, env)) = &self.observer else {
            return;
        };
        let mut saved = None;
        if env.monotonic() >= self.next_save_at {
            let mut parts = Vec::new();
            for part in verification.parts() {
                parts.push(part);
                // Sales share this thread.
                tokio::task::yield_now().await;
            }
            let bytes: usize = parts.iter().map(Bytes::len).sum();
            let tenths = bytes * 10 / limits::VERIFY_SAVED_BYTES_PER_SECOND;
            self.next_save_at = env.monotonic() + Duration::from_millis(100) * tenths as u32;
            saved = Some(Arc::new(parts));
        }
        let shards = &verification.shards;
        let compared = shards.iter().filter(|shard| shard.compared.is_some());
        reports.send_modify(|report| {
            report.progress.shards_compared = compared.count() as u32;
            report.progress.shards_total = shards.len() as u32;
            if let Some(saved) = saved {
                report.saved = saved;
            }
        });
    }

    /// Reports that the verification starts from the beginning, and why.
    pub(super) fn restart(&mut self, why: String) {
        tracing::info!(why, "a verification starts again");
        self.next_save_at = Duration::ZERO;
        if let Some((reports, _)) = &self.observer {
            reports.send_modify(|report| report.progress.restarted_because = why);
        }
    }
}
