//! Reads the cluster view from the configured addresses: at the start, and whenever too few nodes of the newest view can be
//! reached.
//!
//! All seeds are asked at once. If they are of different foundings, the gateway follows most of them. Once it has served a
//! founding, it never changes to another one.

use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use quorate_gateway_view::versions;
use quorate_link::client::cause_of;
use quorate_proto::{cluster::ClusterView, ids::ClusterVersion};

use super::{
    Context, Nodes,
    connection::Backoff,
    dial::{LinkError, NodeCallError},
    events::{Events, EventsEnd, Report},
    founding::Kinship,
};
use crate::limits;

/// Why a seed gave no view.
#[derive(Debug, thiserror::Error)]
enum SeedError {
    #[error("cannot connect")]
    Connect(#[source] LinkError),
    #[error(transparent)]
    Events(#[from] EventsEnd),
    #[error("it sent no view of this cluster")]
    NoView,
    #[error("the cluster is at version {0}, which this release does not serve")]
    Outdated(ClusterVersion),
}

/// Never returns.
pub(super) async fn run(nodes: &Nodes, seeds: &[String]) {
    let Context { env, directory, .. } = &*nodes.context;
    let mut backoff = Backoff::new();
    let mut lost_for = 0;
    let mut reported = false;
    loop {
        let known = directory.view().is_some();
        // One interval of grace: at the start the links have not been dialled yet.
        lost_for = if nodes.has_quorum() { 0 } else { lost_for + 1 };
        reported &= lost_for > 0;
        if known && lost_for < 3 {
            env.sleep(limits::SEED_INTERVAL).await;
            continue;
        }
        let reports = ask_all(&nodes.context, seeds, !known).await;
        let answered = !reports.is_empty();
        if apply(nodes, reports) {
            backoff.reset();
            lost_for = 0;
            continue;
        }
        if answered && !std::mem::replace(&mut reported, true) {
            tracing::error!(
                "seeds are of another founding of this cluster than other seeds or this gateway, such as a rehearsal: stop its \
                 nodes, or restart this gateway if the cluster was founded anew"
            );
        }
        backoff.pause(env).await;
    }
}

/// See [`Nodes::allow_founding`].
pub(super) async fn allow_founding(context: &Context, seeds: &[String]) -> Vec<(String, String)> {
    let mut asked = Vec::new();
    for address in seeds {
        asked.push(async move {
            let allow = async {
                let dialled = context.dial.dial(None, address).await;
                let connection =
                    dialled.map_err(|error| NodeCallError::Broken(cause_of(&error)))?;
                connection.allow_founding().await
            };
            let answer = context.env.timeout(limits::SEED_VIEW_TIMEOUT, allow).await;
            let error = answer.unwrap_or(Err(NodeCallError::TimedOut)).err()?;
            Some((address.clone(), error.to_string()))
        });
    }
    join_all(asked).await.into_iter().flatten().collect()
}

/// The views of all seeds that answer. Does not wait for the rest once more than half of them agree.
async fn ask_all(context: &Context, seeds: &[String], logs_failures: bool) -> Vec<Report> {
    let ask = async |address| (address, read_view(context, address).await);
    let mut asked = FuturesUnordered::new();
    for address in seeds {
        asked.push(ask(address.as_str()));
    }
    let mut reports = Vec::new();
    while let Some((address, answer)) = asked.next().await {
        match answer {
            Ok(report) => reports.push(report),
            Err(error) if logs_failures => {
                tracing::info!(address, error = cause_of(&error), "no view from a seed");
            }
            Err(_) => {}
        }
        let has_majority = |report| 2 * support(report, &reports) > seeds.len();
        if reports.last().is_some_and(has_majority) {
            break;
        }
    }
    reports
}

/// Reads the seed's events until it has sent a view.
async fn read_view(context: &Context, address: &str) -> Result<Report, SeedError> {
    let dialled = context.dial.dial(None, address).await;
    let connection = dialled.map_err(SeedError::Connect)?;
    let is_ours = |view: &ClusterView| view.cluster_id == context.cluster_id;
    let first_view = async {
        let mut events = Events::open(context, &*connection).await?;
        let mut report = Report::default();
        while !report.view().is_some_and(is_ours) {
            events.read_into(&mut report).await?;
        }
        // A version never falls, and nodes are dialled only once a seed's view is taken. So no older view can arrive later.
        let version = report.view().map(|view| view.cluster_version);
        if let Some(version) = version.filter(|version| *version < versions::OLDEST) {
            *context.reach.outdated_cluster.lock() = Some(version);
            return Err(SeedError::Outdated(version));
        }
        Ok(report)
    };
    let env = &context.env;
    let outcome = env.timeout(limits::SEED_VIEW_TIMEOUT, first_view).await;
    outcome.unwrap_or(Err(SeedError::NoView))
}

/// Applies the reports of the founding that this gateway follows. Returns whether there was one.
fn apply(nodes: &Nodes, mut reports: Vec<Report>) -> bool {
    let directory = &nodes.context.directory;
    let mut applied = false;
    if !nodes.context.reach.has_served()
        && let Some(index) = preferred(&reports)
        && (directory.view().is_none() || reports[index].kinship_in(directory) == Kinship::Foreign)
    {
        nodes.close();
        directory.start_over(reports.swap_remove(index).update);
        applied = true;
    }
    for report in reports {
        if report.kinship_in(directory) == Kinship::Own {
            directory.apply(report.update);
            applied = true;
        }
    }
    applied
}

/// The index of a report that most seeds support; `None` if another founding has as many.
fn preferred(reports: &[Report]) -> Option<usize> {
    let by_support = reports.iter().map(|report| support(report, reports));
    let (most, index) = by_support.zip(0..).max()?;
    let view = reports[index].view()?;
    let is_rival =
        |it: &Report| it.kinship(view) == Kinship::Foreign && support(it, reports) == most;
    (!reports.iter().any(is_rival)).then_some(index)
}

/// The number of seeds that are of the founding of `report`.
fn support(report: &Report, reports: &[Report]) -> usize {
    let views = reports.iter().filter_map(Report::view);
    let own = views.filter(|view| report.kinship(view) == Kinship::Own);
    own.count()
}

#[cfg(test)]
mod tests {
    use quorate_proto::shard_map::ShardMap;

    use super::{super::founding::tests::view, *};

    #[test]
    fn the_founding_of_most_seeds_is_preferred() {
        let cases: [(&[u64], Option<u64>); 5] = [
            (&[], None),
            (&[8], Some(8)),
            (&[8, 7], None),
            (&[8, 7, 7], Some(7)),
            (&[7, 7, 8, 9], Some(7)),
        ];
        for (foundings, expected) in cases {
            let report = |founding: &u64| {
                let mut report = Report::default();
                report.update.view = ShardMap::new(&view(*founding, 1)).ok();
                report
            };
            let reports: Vec<Report> = foundings.iter().map(report).collect();
            let chosen = preferred(&reports).map(|index| foundings[index]);
            assert_eq!(chosen, expected, "{foundings:?}");
        }
    }
}
