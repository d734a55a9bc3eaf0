//! Runs long disk operations on separate threads.

use std::future::Future;
use std::sync::Arc;

use quorate_link::env::Env;
use tokio::sync::oneshot;

use super::{Engine, LogQueue, StorageError};

/// Makes all applied state durable, after the log from which it was made.
pub(crate) async fn flush(
    engine: &Arc<dyn Engine>,
    log: &LogQueue,
    env: &Env,
) -> Result<(), StorageError> {
    log.sync().await?;
    let engine = Arc::clone(engine);
    on_own_thread(env, "flush", async move { engine.flush_state().await }).await?
}

/// Runs `work` on its own thread and waits for the result. If the caller stops waiting, the work still completes.
///
/// # Errors
/// The thread cannot be started, or the work panicked.
pub(crate) async fn on_own_thread<T: Send + 'static>(
    env: &Env,
    name: &'static str,
    work: impl Future<Output = T> + Send + 'static,
) -> Result<T, StorageError> {
    const ACTION: &str = "running a background thread";
    let (done, returned) = oneshot::channel();
    env.spawn_blocking(name, async move {
        // The caller may have stopped waiting.
        let _ = done.send(work.await);
    })
    .map_err(|e| StorageError::new(ACTION, format!("{name}: {e}")))?;
    returned
        .await
        .map_err(|_| StorageError::new(ACTION, format!("{name} did not complete")))
}
