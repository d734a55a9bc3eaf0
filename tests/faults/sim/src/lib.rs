//! Simulates a cluster in one thread on virtual time, determined by a seed.
//!
//! The production code of the core, the nodes and the gateways' routing runs in one executor; network, disks and clocks are
//! simulated. A failed run is replayed by its seed.
//!
//! * [`run()`]: runs one seed; [`plan`]: the cluster, load and faults of a seed.
//! * [`executor`]: runs the tasks of all processes and advances the virtual time; `env`: the environment of one process.
//! * [`prng`]: random numbers.
//! * [`disk`], [`net`]: disks and connections with faults.
//! * [`cluster`]: starts and stops nodes and gateways; [`faults`]: injects faults.
//! * [`plain`]: starts nodes outside a run.
//! * [`lasting`]: the long lines, partial partitions and slow disks of a seed.
//! * [`load`]: test clients; [`point_of_sale`]: their calls; [`shelves`]: the stock of their sites.
//! * [`bug`]: deliberate bugs, to test the tests.
//! * [`invariants`]: what must hold at all times. `quorate-check` checks the history afterwards.
//! * [`progress`]: what must get done during an outage.
//!
//! Invariant: the same seed gives the same steps, messages and writes; each run returns a hash of them. Nothing here uses
//! the operating system's clock, random generator or threads.
//!
//! TLS, sessions, national IDs and the public API are not simulated; tests with real processes cover them.

#![forbid(unsafe_code)]

pub mod bug;
pub mod cluster;
pub mod coverage;
pub mod disk;
mod env;
pub mod excuses;
pub mod executor;
pub mod faults;
pub mod invariants;
pub mod lasting;
pub mod load;
pub mod net;
pub mod plain;
pub mod plan;
pub mod point_of_sale;
pub use quorate_workload::prng;
pub mod progress;
mod run;
pub mod shelves;
pub mod trace;

pub use run::{Outcome, run, run_with_bug};
pub use trace::LogSink;
