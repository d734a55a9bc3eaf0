//! Runs long disk operations on separate threads.

use std::future::Future;
use std::sync::Arc;

use quorate_link::env::Env;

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

/// [`Env::on_own_thread`], for callers that treat a failure as one of the storage.
pub(crate) async fn on_own_thread<T: Send + 'static>(
    env: &Env,
    name: &'static str,
    work: impl Future<Output = T> + Send + 'static,
) -> Result<T, StorageError> {
    let done = env.on_own_thread(name, work).await;
    done.map_err(|e| StorageError::new("running a background thread", format!("{name}: {e}")))
}
