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
//! * [`machine`]: the machine, and the kernel's counters for a process; [`cgroups`]: fixed shares of its processors.
//! * [`need()`] and [`browser_script`]: Python or a browser, for the tests that use them.
//! * [`targets`]: marks met and missed targets on a page of results; [`chart`] and [`median()`]: its figures.
//!
//! The harness starts the program as a child process and calls it as a terminal does; it never links nodes or gateways.

#![forbid(unsafe_code)]

pub mod archive;
pub mod cgroups;
pub mod chart;
pub mod citizens;
pub mod cli;
pub mod cluster;
pub mod http;
pub mod judge;
pub mod machine;
mod median;
mod need;
pub mod pepper;
pub mod portal;
pub mod probe;
pub mod recorder;
pub mod results;
pub mod rolling;
mod scene;
pub mod scheme;
pub mod shelves;
pub mod targets;
pub mod workload;

pub use median::median;
pub use need::{browser_script, need};
pub use quorate_check::{self as checker, history};
pub use scene::with_cluster;
