//! Customers who arrive whether or not the service keeps up, and what they meet.
//!
//! * [`tills`]: sites of one type, with terminals that are logged in.
//! * [`crowd`]: customers who arrive at these terminals at a constant rate.
//! * [`seen`]: how their visits and calls ended, and the figures that follow from it.
//!
//! The program `quorate-storm` measures a cluster with them (`make storm`). A short test in `tests/cluster` uses the same
//! code and checks only what does not depend on the speed of the machine.

#![forbid(unsafe_code)]

pub mod crowd;
pub mod seen;
pub mod speed;
pub mod tills;
