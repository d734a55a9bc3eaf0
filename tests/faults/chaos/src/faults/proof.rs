//! Decides what counts as proof that a fault had an effect, by counters or by a log. Pure functions, so that tests
//! can also try what must not count.

use anyhow::{Context as _, bail, ensure};

use crate::{kind::Kind, links::LinkCounts, shim::ShimCounts, testbed::panics};

/// What was counted while a fault was active.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CounterDeltas {
    /// On all links.
    pub(super) links: LinkCounts,
    /// On one node.
    pub(super) shim: ShimCounts,
}

/// The proof that a kind's counters give.
///
/// # Errors
/// They counted nothing, or the kind has no counters.
pub(super) fn counted(kind: Kind, moved: &CounterDeltas) -> anyhow::Result<String> {
    let (links, shim) = (&moved.links, &moved.shim);
    let (count, what) = match kind {
        Kind::PartitionMinority
        | Kind::PartitionFollower
        | Kind::PartitionMajority
        | Kind::PartitionOneWay
        | Kind::PartitionGateway
        | Kind::PartitionBridge
        | Kind::SilentNode
        | Kind::SilentZone => (links.held, "chunks and connections had to wait"),
        Kind::SlowLinks => (links.chunks_delayed, "chunks were delayed"),
        Kind::LossyLinks => (
            links.resets + links.half_closes,
            "connections were reset or half closed",
        ),
        Kind::ClockAhead | Kind::ClockBehind => {
            (shim.wall_reads_off, "reads of a clock that was set wrong")
        }
        Kind::ClockDrift => (
            shim.monotonic_reads_drifted,
            "reads of a monotonic clock that ran at a wrong rate",
        ),
        Kind::SlowSync => (shim.syncs_delayed, "syncs were slow"),
        Kind::HungDisk => (shim.syncs_delayed, "syncs hung"),
        Kind::FailingSync => (shim.syncs_failed, "syncs failed"),
        _ => bail!("{kind} has no counters"),
    };
    ensure!(count > 0, "{kind} had no effect: 0 {what}");
    Ok(format!("{count} {what}"))
}

/// The beginning of the last line of a log that has any of these words.
///
/// # Errors
/// There is none.
pub(super) fn complaint<'a>(log: &'a str, words: &[&str]) -> anyhow::Result<&'a str> {
    const LETTERS_MAX: usize = 300;
    let complains = |line: &&str| words.iter().any(|word| line.contains(word));
    let said = log.lines().rev().find(complains);
    let said = said.with_context(|| format!("it stopped without naming the cause:\n{log}"))?;
    let end = said.char_indices().nth(LETTERS_MAX);
    Ok(end.map_or(said, |(at, _)| &said[..at]))
}

/// Messages of a process that ran out of memory: from Rust, from C++, and from the system, for which a thread's stack
/// is a resource.
const NO_MEMORY: [&str; 6] = [
    "memory allocation of",
    "bad_alloc",
    "Cannot allocate memory",
    "out of memory",
    "OutOfMemory",
    "Resource temporarily unavailable",
];

/// The line of a log that shows that a node stopped for lack of memory.
///
/// # Errors
/// The log does not mention memory, or an earlier panic had another cause.
pub(super) fn died_of_memory(log: &str) -> anyhow::Result<&str> {
    let is_about_memory = |line: &str| NO_MEMORY.iter().any(|word| line.contains(word));
    let Some(said) = log.lines().find(|line| is_about_memory(line)) else {
        bail!("it logged nothing about memory:\n{log}");
    };
    // Later panics may be caused by the first one.
    if let Some(first) = panics(log).first() {
        ensure!(
            is_about_memory(first),
            "it panicked for another reason: {first}"
        );
    }
    Ok(said)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each counter, increased alone.
    fn single_increments() -> [CounterDeltas; 9] {
        let mut moves = [CounterDeltas::default(); 9];
        moves[0].links.held = 1;
        moves[1].links.chunks_delayed = 1;
        moves[2].links.resets = 1;
        moves[3].links.half_closes = 1;
        // Other faults reset connections as well.
        moves[4].links.broken = 1;
        moves[5].shim.wall_reads_off = 1;
        moves[6].shim.monotonic_reads_drifted = 1;
        moves[7].shim.syncs_delayed = 1;
        moves[8].shim.syncs_failed = 1;
        moves
    }

    #[test]
    fn only_its_own_counters_prove_a_kind() {
        let moves = single_increments();
        for (kind, own) in [
            (Kind::PartitionMinority, &[0][..]),
            (Kind::PartitionFollower, &[0]),
            (Kind::PartitionMajority, &[0]),
            (Kind::PartitionOneWay, &[0]),
            (Kind::PartitionGateway, &[0]),
            (Kind::PartitionBridge, &[0]),
            (Kind::SilentNode, &[0]),
            (Kind::SilentZone, &[0]),
            (Kind::SlowLinks, &[1]),
            (Kind::LossyLinks, &[2, 3]),
            (Kind::ClockAhead, &[5]),
            (Kind::ClockBehind, &[5]),
            (Kind::ClockDrift, &[6]),
            (Kind::SlowSync, &[7]),
            (Kind::HungDisk, &[7]),
            (Kind::FailingSync, &[8]),
        ] {
            assert!(
                counted(kind, &CounterDeltas::default()).is_err(),
                "{kind}: nothing"
            );
            for (counter, moved) in moves.iter().enumerate() {
                let shown = counted(kind, moved);
                assert_eq!(shown.is_ok(), own.contains(&counter), "{kind}: {moved:?}");
            }
        }
    }

    #[test]
    fn only_a_log_about_memory_proves_that_it_ran_out() {
        for log in [
            "memory allocation of 4096 bytes failed\n",
            "terminate called after throwing an instance of 'std::bad_alloc'\n",
            "thread 'main' panicked at a.rs:1:1:\nfailed to spawn thread: Cannot allocate memory (os error 12)\n\
             thread 'tokio' panicked at b.rs:2:2:\nthe lock is poisoned\n",
        ] {
            assert!(died_of_memory(log).is_ok(), "{log}");
        }
        for log in [
            "",
            "error: a disk is damaged\n",
            "thread 'main' panicked at a.rs:1:1:\nthe log goes backwards\n\
             memory allocation of 4096 bytes failed\n",
        ] {
            assert!(died_of_memory(log).is_err(), "{log}");
        }
    }
}
