//! A whole cluster of real processes on this machine, in one directory: what `quorate demo`, `replay` and `sandbox` run.
//!
//! Invariants: no child process outlives this one; the cluster is founded once.

pub(crate) mod checklist;
pub(crate) mod children;
pub(crate) mod directory;
pub(crate) mod example;
pub(crate) mod invented;
pub(crate) mod layout;
pub(crate) mod migrate;
pub(crate) mod populate;
pub(crate) mod ports;
pub(crate) mod prepare;
pub(crate) mod programs;
pub(crate) mod register;
pub(crate) mod trial;
