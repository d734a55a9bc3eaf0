//! An archiver that runs through all faults. At the end, a cluster that is restored from its archive must answer as the original does.

use std::{collections::BTreeSet, fmt::Debug, time::Duration};

use anyhow::{bail, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::AdminClient;
use quorate_harness::{
    archive::Archiver,
    cluster::{Cluster, SITES},
    history::{History, Totals},
    judge, pepper,
    scheme::{self, Scheme},
    shelves::drained,
};
use quorate_proto::{
    admin::{ListProgramsRequest, RuleVersion},
    v1::{ProductStock, Purchase},
};

use crate::testbed::panics;

const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// Concurrent lists of purchases.
const LISTS: usize = 16;

/// The archiver of a run.
pub(super) struct RunningArchive {
    archiver: Archiver,
    /// Of all calls so far.
    holders: BTreeSet<u64>,
}

/// What a cluster answers.
struct Contents {
    totals: Totals,
    /// By program.
    rules: Vec<Vec<RuleVersion>>,
    /// By site.
    stock: Vec<Vec<ProductStock>>,
    /// By holder.
    purchases: Vec<(u64, Vec<Purchase>)>,
}

impl RunningArchive {
    pub(super) async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        Ok(Self {
            archiver: Archiver::start(cluster).await?,
            holders: BTreeSet::new(),
        })
    }

    pub(super) fn add_holders(&mut self, history: &History) {
        self.holders.extend(history.calls().map(|call| call.holder));
    }

    /// No fault is aimed at the archiver, so it must never end.
    pub(super) fn ensure_running(&mut self) -> anyhow::Result<()> {
        match self.archiver.process.try_end()? {
            Some(status) => bail!("the archiver stopped by itself, with {status}"),
            None => Ok(()),
        }
    }

    /// Ends the cluster, in which nothing is sold any more. Returns a line about the comparison.
    pub(super) async fn restore_and_compare(
        mut self,
        cluster: &mut Cluster,
        scheme: &Scheme,
    ) -> anyhow::Result<String> {
        self.archiver.await_current(cluster).await?;
        let gaps = self.archiver.counter("gaps");
        // Before the lists, which copy the records of an old pepper. The restored cluster has to do that, too.
        self.archiver.process.stop(&cluster.env).await?;
        let panics = panics(&self.archiver.process.log());
        ensure!(panics.is_empty(), "the archiver panicked: {panics:?}");
        let original = self.read(cluster, scheme).await?;

        let mut successor = cluster.successor(cluster.shards() + 1).await?;
        pepper::pass_on(cluster, &mut successor).await?;
        scheme::give_card_keys(&mut successor).await?;
        let result = self.archiver.restore(&successor, &[])?;
        let restored = self.read(&successor, scheme).await?;
        same("counts", &[original.totals], &[restored.totals])?;
        same("rules", &original.rules, &restored.rules)?;
        same("stock", &original.stock, &restored.stock)?;
        same("purchases", &original.purchases, &restored.purchases)?;
        let purchases: usize = restored.purchases.iter().map(|(_, it)| it.len()).sum();
        Ok(format!(
            "restored from a base and {} log entries, after {gaps} gaps: the same counts, rules and stock, and {purchases} purchases of {} holders",
            result["log_entries"],
            self.holders.len()
        ))
    }

    async fn read(&self, cluster: &Cluster, scheme: &Scheme) -> anyhow::Result<Contents> {
        drained(cluster).await?;
        let totals = judge::totals(cluster).await?;
        let operator = cluster.operator()?;
        let programs = operator.call(
            ListProgramsRequest {},
            AdminClient::list_programs,
            CALL_TIME_MAX,
        );
        let programs = programs.await?.programs.into_iter();
        let mut stock = Vec::new();
        for site in 0..SITES.len() {
            let terminal = cluster.terminal(site * cluster.gateways.len())?;
            stock.push(terminal.stock(CALL_TIME_MAX).await?.products);
        }
        let (terminal, program) = (cluster.terminal(0)?, scheme.program().id());
        let lists = self.holders.iter().map(async |&holder| {
            let id = scheme.holders.id(holder);
            let listed = terminal.list(&id, program, CALL_TIME_MAX).await?;
            anyhow::Ok((holder, listed.purchases))
        });
        Ok(Contents {
            totals,
            rules: programs.map(|program| program.rules).collect(),
            stock,
            purchases: stream::iter(lists).buffered(LISTS).try_collect().await?,
        })
    }
}

/// Fails with the first difference.
fn same<T: Debug + PartialEq>(what: &str, original: &[T], restored: &[T]) -> anyhow::Result<()> {
    let indexes = 0..original.len().max(restored.len());
    let mut pairs = indexes.map(|index| (original.get(index), restored.get(index)));
    if let Some((original, restored)) = pairs.find(|(original, restored)| original != restored) {
        bail!("other {what}: the cluster had {original:?}, and the restored one has {restored:?}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_missing_or_additional_item_is_a_difference() {
        assert!(same("stock", &[1, 2], &[1, 2]).is_ok());
        for restored in [&[1, 3][..], &[1], &[1, 2, 3]] {
            assert!(same("stock", &[1, 2], restored).is_err(), "{restored:?}");
        }
    }
}
