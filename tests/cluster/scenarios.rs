//! Every terminal of this project lives through the same scenarios; see `tests/terminals/README.md`.

use std::{env, ops::Range};

use quorate_scenarios::{Adapter, Options, play, random, rust_adapter, scenario};

use crate::PROGRAM;

/// Set for the copy of this test program that acts as the adapter.
const IS_ADAPTER: &str = "QUORATE_TEST_IS_ADAPTER";

/// Plays the written scenarios and some random ones, on one cluster.
fn examine(adapter: Adapter, seeds: Range<u64>, parallel: usize) -> anyhow::Result<()> {
    let mut scenarios = scenario::written();
    scenarios.extend(seeds.map(random::scenario));
    let options = Options {
        binary: PROGRAM.into(),
        adapter,
        parallel,
    };
    play(&scenarios, &options)
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test sets it")]
fn the_rust_terminal_lives_through_the_scenarios() -> anyhow::Result<()> {
    if env::var_os(IS_ADAPTER).is_some() {
        return rust_adapter::serve();
    }
    let name = "scenarios::the_rust_terminal_lives_through_the_scenarios";
    let mut command = vec![env::current_exe()?.into()];
    command.extend(["--exact", name, "--nocapture"].map(Into::into));
    let variables = vec![(IS_ADAPTER.to_owned(), "1".into())];
    examine(Adapter { command, variables }, 0..12, 8)
}
