//! The worker threads of a server.

use std::{
    num::{NonZeroU16, NonZeroUsize},
    thread,
};

use clap::Args;

use crate::process;

/// The runtime's own variable. Deployments that have no `--threads` rely on it.
const TOKIO_VARIABLE: &str = "TOKIO_WORKER_THREADS";

/// The option `--threads`.
#[derive(Args, Clone, Copy, Debug)]
pub struct ThreadArgs {
    /// Worker threads of each server. Use 1 where servers share few cores [default: one for each core; in a demo, 1]
    #[arg(long, value_name = "N", env = "QUORATE_THREADS", value_parser = clap::value_parser!(u16).range(1..=1024))]
    threads: Option<u16>,
}

impl ThreadArgs {
    /// For the processes of a local cluster. With more threads than cores, they would mostly wake each other.
    pub const IN_LOCAL_CLUSTER: u16 = 1;

    /// For a server of its own. Its control group and its affinity limit the cores.
    pub fn or_one_for_each_core(self) -> u16 {
        let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        self.chosen()
            .unwrap_or(cores.try_into().unwrap_or(u16::MAX))
    }

    /// The number of threads of each server in a local cluster.
    pub fn in_local_cluster(self) -> u16 {
        self.chosen().unwrap_or(Self::IN_LOCAL_CLUSTER)
    }

    fn chosen(self) -> Option<u16> {
        self.threads.or_else(|| {
            let (_, text) = process::variables().find(|(name, _)| name == TOKIO_VARIABLE)?;
            text.parse()
                .map(NonZeroU16::get)
                .inspect_err(|_| {
                    tracing::warn!(
                        "{TOKIO_VARIABLE} is ignored: {text:?} is not a number of threads"
                    )
                })
                .ok()
        })
    }
}
