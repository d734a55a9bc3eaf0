//! What all measurements share. This crate knows nothing of Quorate, so that other systems are measured by the same code.
//!
//! * [`calls`]: makes calls in an open or a closed loop, and times them.
//! * [`machine`]: the machine, and the kernel's counters for a process.
//! * [`report`]: writes [`figure`]s, [`targets`] and a [`chart`] as a page and as JSON.

#![forbid(unsafe_code)]

pub mod calls;
pub mod chart;
pub mod figure;
pub mod machine;
pub mod report;
pub mod targets;

use tokio::signal::unix::{SignalKind, signal};

/// Does the work, unless SIGINT or SIGTERM comes first. A signal drops the work, which ends its processes and removes its files.
pub async fn until_signal<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        biased;
        _ = interrupt.recv() => anyhow::bail!("interrupted"),
        _ = terminate.recv() => anyhow::bail!("terminated"),
        ended = Box::pin(work) => ended,
    }
}
