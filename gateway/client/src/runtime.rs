//! A runtime for programs that have none of their own.

/// Runs a future on a new tokio runtime. Connections are served by a thread of their own, so the future may block, for example
/// to read the clerk's input. Make terminals inside it.
///
/// # Panics
/// It is called inside a runtime, or the system cannot start a thread.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build();
    runtime.expect("a runtime can be started").block_on(future)
}
