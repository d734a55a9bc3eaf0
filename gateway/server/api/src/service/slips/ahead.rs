//! Runs the jobs of a stream ahead of its reader.
//!
//! With `buffer_unordered`, jobs stand still while a client does not read, and keep places that other clients need.

use std::pin::pin;

use futures_util::{
    Stream, StreamExt as _,
    future::select,
    stream::{self, BoxStream},
};
use quorate_link::Env;
use tokio::sync::mpsc;

/// The results of the jobs, in any order. At most `at_once` jobs are running or have an unread result. A job that has started runs
/// to its end. No more are started once the results are dropped.
pub(super) fn run_ahead<T: Send + 'static>(
    jobs: impl Stream<Item = impl Future<Output = T> + Send + 'static> + Send + 'static,
    at_once: usize,
    env: &Env,
) -> BoxStream<'static, T> {
    let (sender, mut results) = mpsc::channel(at_once);
    let spawner = env.clone();
    env.spawn("upload", async move {
        let start_all = async {
            let mut jobs = pin!(jobs);
            while let Ok(result) = sender.clone().reserve_owned().await
                && let Some(job) = jobs.next().await
            {
                spawner.spawn("slip", async move {
                    result.send(job.await);
                });
            }
        };
        select(pin!(sender.closed()), pin!(start_all)).await;
    });
    stream::poll_fn(move |context| results.poll_recv(context)).boxed()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn jobs_end_although_nobody_reads_their_results() {
        let env = Env::system();
        let (report, mut ended) = mpsc::channel(100);
        let jobs = stream::repeat(report).map(async |report| report.send(()).await);
        let unread = run_ahead(jobs, 3, &env);
        for _ in 0..3 {
            let end = env.timeout(Duration::from_secs(60), ended.recv()).await;
            assert_eq!(end.ok(), Some(Some(())));
        }
        drop(unread);
        assert_eq!(ended.recv().await, None, "no fourth job has started");
    }
}
