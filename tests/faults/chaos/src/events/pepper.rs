//! Replaces the pepper once. The old one could be retired only after 37 days.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_client::{AdminClient, Operator};
use quorate_harness::{cluster::Cluster, pepper};
use quorate_proto::admin::{GetPeppersRequest, ReplacePepperRequest};

use super::CALL_TIME_MAX;

/// A workload goes on for at least this long with the new pepper.
pub(super) const SALES_TIME: Duration = Duration::from_secs(3);

/// A second pepper that all gateways have.
pub(super) struct NewPepper {
    operator: Operator,
    name: String,
    stage: Stage,
}

/// In this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Unused,
    Planned,
    InUse,
    /// The line of a step says so.
    Reported,
    /// A history says so. In later ones, each holder has one shard again.
    Recorded,
}

impl NewPepper {
    pub(super) async fn add(cluster: &Cluster) -> anyhow::Result<Self> {
        Ok(Self {
            operator: cluster.operator()?,
            name: pepper::add(cluster).await?,
            stage: Stage::Unused,
        })
    }

    /// Returns false if it was planned before.
    pub(super) fn plan(&mut self) -> bool {
        self.advance(Stage::Unused, Stage::Planned)
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.stage >= Stage::InUse
    }

    /// Begins the epoch of the pepper, if that is planned. An earlier attempt may have done so without an answer.
    pub(super) async fn attempt(&mut self) -> anyhow::Result<()> {
        if self.stage != Stage::Planned {
            return Ok(());
        }
        let operator = &self.operator;
        let asked = operator.call(
            GetPeppersRequest {},
            AdminClient::get_peppers,
            CALL_TIME_MAX,
        );
        let mut peppers = asked.await?.peppers.context("no peppers")?;
        if peppers.current != self.name {
            let request = ReplacePepperRequest {
                name: self.name.clone(),
            };
            let replaced = operator.change(request, AdminClient::replace_pepper, CALL_TIME_MAX);
            peppers = replaced.await?.peppers.context("no peppers")?;
        }
        ensure!(peppers.current == self.name, "{peppers:?}");
        self.stage = Stage::InUse;
        Ok(())
    }

    /// A line about the replacement, once.
    pub(super) fn take_news(&mut self) -> Option<String> {
        self.advance(Stage::InUse, Stage::Reported)
            .then(|| "the pepper was replaced".to_owned())
    }

    /// Whether it was replaced during the history that ends now.
    pub(super) fn take_fact(&mut self) -> bool {
        self.advance(Stage::Reported, Stage::Recorded)
    }

    fn advance(&mut self, from: Stage, to: Stage) -> bool {
        let is_there = self.stage == from;
        if is_there {
            self.stage = to;
        }
        is_there
    }
}
