//! Checks the history of a run, together with the cluster's own counts and the digests of its replicas.
//!
//! Invariant: the history of a failed run is saved, whatever failed.

use std::{fs::File, path::Path};

use anyhow::{Context as _, bail};
use data_encoding::HEXLOWER;
use quorate_check::history::{Fact, History, Replica, Totals};
use quorate_proto::admin::VerifyResponse;

use crate::{
    checker::{self, Report},
    cluster::Cluster,
    shelves::drained,
};

/// Checks a finished run. `alone`: the history has every sale of the cluster, so that the cluster's counts must equal
/// those of the history.
///
/// # Errors
/// A check failed; the history is saved beside the cluster's logs.
pub async fn judge(cluster: &Cluster, history: &History, alone: bool) -> anyhow::Result<Report> {
    let mut history = history.clone();
    let since = alone.then(Totals::default);
    let judged = check_with_counts(cluster, &mut history, since).await;
    saved_on_failure(cluster, &history, judged).map(|(report, _)| report)
}

/// Checks a round of a longer run: the cluster's counts minus `since` must equal those of the history. Waits first until
/// every outbox is empty. Returns the counts, which are the next round's `since`.
///
/// # Errors
/// A check failed; the history is saved beside the cluster's logs.
pub async fn judge_round(
    cluster: &Cluster,
    mut history: History,
    since: Totals,
) -> anyhow::Result<(Report, Totals)> {
    let judged = async {
        cluster.await_whole().await?;
        drained(cluster).await?;
        check_with_counts(cluster, &mut history, Some(since)).await
    };
    let judged = judged.await;
    saved_on_failure(cluster, &history, judged)
}

/// The cluster's counts, after a verification.
///
/// # Errors
/// As of [`Cluster::verify`].
pub async fn totals(cluster: &Cluster) -> anyhow::Result<Totals> {
    totals_of(&cluster.verify().await?)
}

/// Checks the history in a file, such as `quorate load` writes.
///
/// # Errors
/// It cannot be read, or a check failed.
pub fn judge_file(path: &Path) -> anyhow::Result<Report> {
    let read = || checker::read(File::open(path)?);
    let report = checker::check(&read().with_context(|| path.display().to_string())?);
    match report.passed() {
        true => Ok(report),
        false => bail!("{report}\nhistory: {}", path.display()),
    }
}

/// Adds the cluster's counts and digests to the history and checks it. `since`: the counts before the run; `None`: the
/// history does not have every sale.
async fn check_with_counts(
    cluster: &Cluster,
    history: &mut History,
    since: Option<Totals>,
) -> anyhow::Result<(Report, Totals)> {
    cluster.await_whole().await?;
    let verification = cluster.verify().await?;
    let counted = totals_of(&verification)?;
    if let Some(since) = since {
        let more = counted
            .without(since)
            .with_context(|| format!("the cluster counted {since:?}, and now {counted:?}"))?;
        history.facts.push(Fact::Totals(more));
    }
    history
        .facts
        .extend(replicas_of(&verification).map(Fact::Replica));
    let report = checker::check(history);
    match report.passed() {
        true => Ok((report, counted)),
        false => bail!("{report}"),
    }
}

/// Saves the history if the check failed.
pub(crate) fn saved_on_failure<T>(
    cluster: &Cluster,
    history: &History,
    judged: anyhow::Result<T>,
) -> anyhow::Result<T> {
    judged.map_err(|error| {
        let path = cluster.path("history.jsonl");
        match history.save(&path) {
            Ok(()) => error.context(format!("history: {}", path.display())),
            Err(lost) => error.context(format!("the history cannot be saved: {lost}")),
        }
    })
}

fn totals_of(verification: &VerifyResponse) -> anyhow::Result<Totals> {
    let totals = verification.totals.as_ref().context("no totals")?;
    Ok(Totals {
        grants: totals.grants,
        units_granted: totals.units_granted,
        slips: totals.slips,
        units_on_slips: totals.units_on_slips,
        voids: totals.voids,
        units_voided: totals.units_voided,
    })
}

/// The digest of every replica of every shard, at the log index where they were compared.
fn replicas_of(verification: &VerifyResponse) -> impl Iterator<Item = Replica> {
    verification.shards.iter().flat_map(|shard| {
        let answered = shard.replicas.iter();
        let answered = answered.filter(|replica| !replica.digest.is_empty());
        answered.map(|replica| Replica {
            shard: shard.shard,
            node: replica.node_id,
            index: shard.log_index,
            digest: HEXLOWER.encode(&replica.digest),
        })
    })
}

#[cfg(test)]
mod tests {
    use quorate_check::{
        Check,
        generate::{Options, generate},
        history::Call,
    };
    use quorate_proto::admin::{ReplicaDigest, ShardVerification};

    use super::*;

    fn counted(grants: u64) -> Totals {
        Totals {
            grants,
            units_granted: 2 * grants,
            ..Totals::default()
        }
    }

    #[test]
    fn a_round_is_compared_with_the_counts_since_its_start() {
        assert_eq!(counted(10).without(counted(3)), Some(counted(7)));
        assert_eq!(counted(3).without(counted(10)), None, "it forgot");
    }

    #[test]
    fn a_file_is_checked_as_a_whole() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("history.jsonl");
        let mut history = generate(&Options::new(1, 500));
        history.save(&path).expect("it is written");
        let report = judge_file(&path).expect("it is lawful");
        assert_eq!(report.calls, history.records.len());
        history.records.retain(|record| record.call != Call::List);
        history.save(&path).expect("it is written");
        let error = judge_file(&path).expect_err("nobody looked last");
        assert!(format!("{error:#}").contains("audited"), "{error:#}");
    }

    #[test]
    fn digests_are_added_to_the_history() {
        let replica = |node_id, digest: &'static [u8]| ReplicaDigest {
            node_id,
            digest: digest.into(),
            ..ReplicaDigest::default()
        };
        // The third replica did not answer.
        let verification = VerifyResponse {
            shards: vec![ShardVerification {
                shard: 1,
                log_index: 9,
                replicas: vec![replica(1, b"a"), replica(2, b"b"), replica(3, b"")],
                ..ShardVerification::default()
            }],
            ..VerifyResponse::default()
        };
        let mut history = generate(&Options::new(1, 500));
        history.facts = replicas_of(&verification).map(Fact::Replica).collect();
        assert_eq!(history.facts.len(), 2, "{:?}", history.facts);
        let report = quorate_check::check(&history);
        assert!(report.failed(Check::Replicas), "{report}");
    }
}
