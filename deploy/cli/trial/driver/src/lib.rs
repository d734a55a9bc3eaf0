//! What `quorate load` and `quorate demo` share with the project's load tests and benchmarks.
//!
//! * [`Schedule`]: when the calls of a load start. [`Latencies`]: how long they took, and whether the generator kept up.
//! * [`Child`]: a supervised process. [`Log`]: the file with its output.

#![forbid(unsafe_code)]

mod child;
mod latencies;
mod schedule;

pub use child::{Child, Log};
pub use latencies::{Latencies, is_saturated, micros, processor_time};
pub use schedule::Schedule;
