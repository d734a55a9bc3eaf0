//! Sales that nodes have kept of the replicas which a repair gave up.

use quorate_proto::admin::ProblemKind;

use super::{Evidence, Found, listed};

impl Found {
    pub(super) fn in_kept_sales(&mut self, evidence: &Evidence) {
        let keeping = evidence.reports.iter().filter_map(|(node, report)| {
            let count = report.as_ref().ok()?.kept_sales;
            (count > 0).then(|| format!("{count} on node {node}"))
        });
        let keeping: Vec<String> = keeping.collect();
        if !keeping.is_empty() {
            let detail = format!(
                "replicas that a repair gave up had sales that the ledger lacks, so some people can buy twice: {}",
                listed(keeping)
            );
            self.add(ProblemKind::SalesKept, "QuorateSalesKept", detail)
                .remedy("the gateways record them within a minute; if some stay, `quorate admin shard mend` says why");
        }
    }
}
