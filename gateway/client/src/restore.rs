//! Restores a backup over one stream: steps are sent ahead of their answers.
//!
//! Once it is open, the stream is not repeated when it breaks. Every step can be, so the caller starts again from the beginning.

use std::time::Duration;

use quorate_link::Env;
use quorate_proto::admin::{RestoreBackupRequest, RestoreBackupResponse};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use crate::{
    deadline::{Deadline, in_time},
    error::{AdminError, Failed},
    operator::Operator,
    outcome::Attempt,
    rpc::{AdminClient, ServiceClient as _},
};

/// Steps sent ahead of their answers: more than a gateway works on at the same time.
const UNANSWERED_MAX: usize = 16;

/// A restore in progress.
pub struct Restore {
    steps: mpsc::Sender<RestoreBackupRequest>,
    answers: Streaming<RestoreBackupResponse>,
    unanswered: usize,
    step_time_limit: Duration,
    env: Env,
}

impl Operator {
    /// Starts a restore with its first message. `step_time_limit` bounds the wait for each answer.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn restore(
        &self,
        start: RestoreBackupRequest,
        step_time_limit: Duration,
    ) -> Result<Restore, AdminError> {
        let (connection, env) = (self.connection(), self.connection().env().clone());
        let opened = connection.call(Deadline::after(&env, step_time_limit), |channel, _| {
            let (steps, queue) = mpsc::channel(UNANSWERED_MAX);
            // There is room for it, and the receiver is here.
            let _queued = steps.try_send(start.clone());
            let request = connection.preferring_majority(Request::new(ReceiverStream::new(queue)));
            async move {
                let answers = AdminClient::over(channel).restore_backup(request).await?;
                Ok((steps, answers.into_inner()))
            }
        });
        let (steps, answers) = opened.await.map_err(Failed::into_admin)?;
        let mut restore = Restore {
            steps,
            answers,
            unanswered: 1,
            step_time_limit,
            env,
        };
        restore.settle().await?;
        Ok(restore)
    }
}

impl Restore {
    /// Sends a step, and waits if too many have no answer yet.
    ///
    /// # Errors
    /// This step or an earlier one was refused, or the stream has ended.
    pub async fn step(&mut self, step: RestoreBackupRequest) -> Result<(), AdminError> {
        while self.unanswered >= UNANSWERED_MAX {
            self.answer().await?;
        }
        self.unanswered += 1;
        match self.steps.send(step).await {
            Ok(()) => Ok(()),
            // The error of the stream says why.
            Err(_) => self.settle().await,
        }
    }

    /// Waits until every step has its answer.
    ///
    /// # Errors
    /// One of them was refused, or the stream has ended.
    pub async fn settle(&mut self) -> Result<(), AdminError> {
        while self.unanswered > 0 {
            self.answer().await?;
        }
        Ok(())
    }

    async fn answer(&mut self) -> Result<(), AdminError> {
        let answer = self.answers.message();
        let answer = in_time(&self.env, self.step_time_limit, answer).await;
        match answer.map_err(|status| failed(&status))? {
            Some(RestoreBackupResponse {}) => {
                self.unanswered -= 1;
                Ok(())
            }
            None => Err(failed(&Status::unavailable("the stream ended early"))),
        }
    }
}

fn failed(status: &Status) -> AdminError {
    Failed::new(Attempt::judge(status), status, "in use", 1, true).into_admin()
}
