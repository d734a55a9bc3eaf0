//! The phase in which one outage lasts while the progress of the cluster is checked.

use std::time::Duration;

use super::{Driver, RECOVERS};
use crate::faults::Outage;
use crate::invariants::Violation;
use crate::progress::Progress;

/// After this time without faults, all nodes and gateways have connected again and know each other's condition.
const CALM_TIME: Duration = Duration::from_secs(3);

impl Driver {
    /// Lets the cluster recover, begins the outage of the plan, checks the progress, and ends it.
    pub(super) async fn check_outage(&self) -> Result<(), Violation> {
        let Some(first) = self.plan.outage.first() else {
            return Ok(());
        };
        self.env.sleep(CALM_TIME).await;
        let unrecovered = |detail| Violation {
            invariant: RECOVERS,
            detail,
        };
        self.recover().await.map_err(unrecovered)?;
        // Before the rule changes: a late slip is also judged by the rules of later sales, which the checker does not model.
        self.load.resolve().await.map_err(unrecovered)?;
        let injector = self.injector();
        let mut victim = injector.victim(first.choice);
        let (mut kinds, mut outages) = (Vec::new(), Vec::new());
        for fault in &self.plan.outage {
            self.log
                .write(format_args!("outage: {:?} node {victim}", fault.kind));
            if let Some(outage) = injector.begin(victim, *fault).await {
                kinds.push(fault.kind);
                outages.push(outage);
            }
            victim = injector.neighbour(victim);
        }
        self.check_progress(&outages).await?;
        self.log.write(format_args!("the outage ends"));
        for (kind, outage) in kinds.into_iter().zip(outages) {
            if injector.end(outage).await {
                self.coverage.fault(kind);
            }
        }
        Ok(())
    }

    /// Checks that the cluster makes progress, and that no stranger keeps running.
    pub(super) async fn check_progress(&self, outages: &[Outage]) -> Result<(), Violation> {
        self.progress(outages).check().await?;
        let mut strangers = outages.iter().filter_map(|outage| outage.stranger);
        match strangers.find(|process| self.cluster.has_stranger(*process)) {
            None => Ok(()),
            Some(process) => Err(Violation {
                invariant: "a foreign disk or a copy stops its node",
                detail: format!("process {process} still runs"),
            }),
        }
    }

    pub(super) fn progress(&self, outages: &[Outage]) -> Progress<'_> {
        let outages = || outages.iter();
        Progress {
            cluster: &self.cluster,
            load: &self.load,
            env: &self.env,
            coverage: &self.coverage,
            has_room: !outages().any(Outage::lacks_room),
            lost: outages().flat_map(|it| &it.lost).copied().collect(),
            silent: outages().flat_map(|it| &it.silent).copied().collect(),
        }
    }
}
