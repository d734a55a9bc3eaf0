//! What tests, chaos runs and benchmarks share.
//!
//! * [`cluster`]: a real cluster of child processes that can be killed, frozen, and lose their disks.
//! * [`cli`]: the program's commands as processes, with their exit codes and JSON.
//! * [`workload`]: test clients whose calls are recorded; [`citizens`]: the people they sell to.
//! * [`scheme`]: the ration program under which they sell.
//! * [`history`]: one record per call, as JSON lines, and [`checker`], which checks them: the crate `quorate-check`.
//! * [`probe`]: how long a shard grants nothing after a fault.
//! * [`rolling`]: restarts one process after the other, as in an upgrade.
//! * [`archive`]: backups and the archiver; [`pepper`]: a second pepper.
//! * [`portal`]: registers many holders, and checks their cards.
//! * [`shelves`]: stocks the sites before a run and checks their stock after it.
//! * [`judge`]: compares a history with the cluster's own counts.
//! * [`http`]: requests to metrics, probes and Prometheus.
//! * [`crowd`]: customers who arrive whether or not the cluster keeps up.
//! * [`cgroups`]: fixed shares of the machine's processors.
//! * [`need()`] and [`browser_script`]: Python or a browser, for the tests that use them.
//! * [`machine`], [`results`], [`targets`] and [`median()`]: what other tests use of the crate `quorate-meter`.
//!
//! The harness starts the program as a child process and calls it as a terminal does; it never links nodes or gateways.

#![forbid(unsafe_code)]

pub mod archive;
pub mod cgroups;
pub mod citizens;
pub mod cli;
pub mod cluster;
pub mod crowd;
pub mod http;
pub mod judge;
mod need;
pub mod pepper;
pub mod portal;
pub mod probe;
pub mod recorder;
pub mod rolling;
mod scene;
pub mod scheme;
pub mod shelves;
pub mod workload;

pub use need::{browser_script, need};
pub use quorate_check::{self as checker, history};
pub use quorate_meter::{figure::median, machine, report as results, targets};
pub use scene::with_cluster;
