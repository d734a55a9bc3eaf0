//! Whether this machine's clock is synchronised, and agrees with those of the running nodes.

use std::time::Duration;

use quorate_link::Env;
use quorate_node::preflight::CLOCK_WRONG_MS;
use tokio::process::Command;

use super::{Check, Finding, Verdict, peers::Visit};

/// Smaller differences cannot be measured: a peer says whole seconds, and its answer takes a while.
const DIFFERENCE_MS_MIN: u64 = 3_000;

const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);

pub(super) async fn examine(visits: &[Visit], env: &Env) -> Vec<Finding> {
    let compared = compare(visits.iter().filter_map(|visit| visit.ahead_ms).collect());
    compared
        .into_iter()
        .chain([synchronised(env).await])
        .collect()
}

/// Judges by the peer in the middle, so that one peer's wrong clock is not taken for this machine's.
fn compare(mut ahead_ms: Vec<i64>) -> Option<Finding> {
    ahead_ms.sort_unstable_by_key(|it| it.unsigned_abs());
    let ahead_ms = *ahead_ms.get(ahead_ms.len().checked_sub(1)? / 2)?;
    let verdict = match ahead_ms.unsigned_abs() {
        ..DIFFERENCE_MS_MIN => {
            return Some(Check::Clock.found(Verdict::Ok, "it agrees with the running nodes"));
        }
        DIFFERENCE_MS_MIN..CLOCK_WRONG_MS => Verdict::Warning,
        CLOCK_WRONG_MS.. => Verdict::Failed,
    };
    let side = if ahead_ms > 0 { "behind" } else { "ahead of" };
    let seconds = ahead_ms.unsigned_abs() / 1000;
    let detail = format!("it is {seconds} s {side} the running nodes: correct it");
    Some(Check::Clock.found(verdict, detail))
}

/// Asks systemd for the kernel's flag, which chrony, ntpd and timesyncd all set.
async fn synchronised(env: &Env) -> Finding {
    let mut command = Command::new("timedatectl");
    command.args(["show", "--property=NTPSynchronized", "--value"]);
    let output = env.timeout(ANSWER_TIME_MAX, command.kill_on_drop(true).output());
    let said = output.await.ok().and_then(Result::ok);
    let (verdict, detail) = match said.as_ref().map(|it| it.stdout.trim_ascii()) {
        Some(b"yes") => (Verdict::Ok, "a time server sets it"),
        Some(b"no") => (
            Verdict::Warning,
            "no time server sets it: install chrony or systemd-timesyncd",
        ),
        _ => (
            Verdict::Unknown,
            "`timedatectl` does not say whether a time server sets it",
        ),
    };
    Check::Clock.found(verdict, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_wrong_if_it_differs_from_most_peers() {
        let verdict = |ahead_ms: &[i64]| compare(ahead_ms.to_vec()).map(|it| it.verdict);
        assert_eq!(verdict(&[]), None);
        assert_eq!(verdict(&[-900, 3_600_000]), Some(Verdict::Ok));
        assert_eq!(verdict(&[-5_000, -5_400]), Some(Verdict::Warning));
        assert_eq!(verdict(&[60_000, -200, 60_300]), Some(Verdict::Failed));
    }
}
