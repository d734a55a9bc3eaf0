//! Checks the history of the extended program at the end of a run.

use quorate_check::extended::{self, history::Fact};
use quorate_check::facts::Totals;
use quorate_proto::ids::ClusterVersion;

use super::Driver;

impl Driver {
    /// Returns the cluster's totals without the sales of this program, and the number of its calls.
    pub(super) async fn check_extended(&self, totals: Totals) -> (Totals, usize) {
        let Some(load) = self.load.extended() else {
            return (totals, 0);
        };
        let mut history = load.history();
        if self.has_replaced_pepper() {
            history.facts.push(Fact::PepperReplaced {});
        }
        // From an earlier build, the version rises past the fifth in one step.
        if self.plan.first_build.last == ClusterVersion::FIFTH {
            history.facts.push(Fact::EarlierVersion {});
        }
        // After a repair, a site may have counted a sale that was lost.
        if self.plan.repair.is_none() {
            match load.stock().await {
                Ok(stock) => history.facts.extend(stock),
                Err(what) => self.invariants.report("stock", what),
            }
        }
        let report = extended::check(&history);
        self.coverage.skipped_in_history(&report.skipped);
        self.log.write(format_args!("extended program: {report}"));
        for violation in &report.violations {
            self.invariants
                .report("extended history", violation.to_string());
        }
        if !report.passed() {
            self.log_records(&history.records);
        }
        // If the cluster has counted too few, the other history cannot match the result.
        let others = Totals {
            grants: totals.grants.saturating_sub(report.grants),
            units_granted: totals.units_granted.saturating_sub(report.units_granted),
            slips: totals.slips.saturating_sub(report.slips),
            units_on_slips: totals.units_on_slips.saturating_sub(report.units_on_slips),
            voids: totals.voids.saturating_sub(report.voids),
            units_voided: totals.units_voided.saturating_sub(report.units_voided),
        };
        (others, report.calls)
    }
}
