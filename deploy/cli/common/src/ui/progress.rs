//! Progress bars, on terminals only, and warnings about work that stands still.

use std::{fmt, time::Duration};

use indicatif::{ProgressBar, ProgressFinish, ProgressState, ProgressStyle};
use quorate_link::Env;

use crate::ui::output::Output;

/// How often a bar is redrawn.
const REDRAW: Duration = Duration::from_millis(200);

/// Work that makes no progress for this long stands still. An election is shorter.
pub const STALL_TIME: Duration = Duration::from_secs(5);

/// For `with_finish`: the bar disappears when it is dropped.
pub const CLEAR: ProgressFinish = ProgressFinish::AndClear;

/// A bar that counts up to `total`.
pub fn counter(what: &'static str, total: u64, output: Output) -> ProgressBar {
    let template = "{msg} {wide_bar} {human_pos} of {human_len} · {rate} · {eta} left";
    bar(ProgressBar::new(total), template, what, output)
}

/// A line that counts without a total.
pub fn ticker(what: &'static str, output: Output) -> ProgressBar {
    let template = "{spinner} {msg} {human_pos} · {rate} · {elapsed}";
    bar(ProgressBar::no_length(), template, what, output)
}

/// Calls `report` once for each time that `done` has stopped to grow for `interval`.
pub async fn watch_stalls<Report: Future<Output = ()>>(
    done: impl Fn() -> u64,
    interval: Duration,
    report: impl Fn() -> Report,
    env: &Env,
) -> ! {
    let (mut before, mut reported) = (done(), None);
    loop {
        env.sleep(interval).await;
        let now = done();
        if now == before && reported.replace(now) != Some(now) {
            report().await;
        }
        before = now;
    }
}

fn bar(bar: ProgressBar, template: &str, what: &'static str, output: Output) -> ProgressBar {
    if output.is_json() {
        return ProgressBar::hidden();
    }
    // Drawn to stderr, and only where that is a terminal.
    let style = ProgressStyle::with_template(template)
        .expect("the template is a constant")
        .with_key("rate", |state: &ProgressState, out: &mut dyn fmt::Write| {
            // It is redrawn soon.
            let _undrawn = write!(out, "{:.0} a second", state.per_sec());
        });
    let bar = bar.with_style(style).with_message(what);
    bar.enable_steady_tick(REDRAW);
    bar
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn each_stall_is_reported_once() {
        let (counts, asked) = ([0, 1, 1, 1, 2, 3, 3], Cell::new(0));
        let done = || counts[asked.replace(asked.get() + 1).min(6)];
        let (sender, mut reports) = tokio::sync::mpsc::channel(8);
        let report = || async { sender.send(asked.get()).await.expect("it is read") };
        let env = Env::system();
        tokio::select! {
            biased;
            first = async { [reports.recv().await, reports.recv().await] } => assert_eq!(first, [Some(3), Some(7)]),
            never = watch_stalls(done, Duration::from_millis(1), report, &env) => match never {},
        }
    }
}
