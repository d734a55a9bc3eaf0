//! Runs the unit tests of `tests/peers`, a separate workspace that `make test` does not build.

#[expect(dead_code, reason = "only its tests run here")]
#[path = "peers/src/chart.rs"]
mod chart;
