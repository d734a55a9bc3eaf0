//! Checks the history of each program at the end of a run, together with the cluster's totals and the stock of the sites.

use quorate_check::history::{Fact, History, Stock, Totals};
use quorate_check::{Excuse, Report};

use super::{Driver, PAUSE};
use crate::coverage::Event;
use crate::excuses::UNCERTAIN_TIMES_OF_GRAIN;
use crate::plan::SITES;
use crate::point_of_sale::Scheme;
use crate::shelves;

impl Driver {
    /// Returns the number of calls.
    pub(super) async fn check_histories(&self, totals: Totals) -> usize {
        let grain = match self.load.extended() {
            Some(load) => self.check_history(Scheme::Grain, load.history()).await,
            None => Report::default(),
        };
        let mut history = self.load.history();
        match totals.without(grain.totals()) {
            Some(of_masks) => history.facts.push(Fact::Totals(of_masks)),
            None => self.invariants.report(
                "history",
                format!("conservation: the cluster counts only {totals:?}"),
            ),
        }
        let masks = self.check_history(Scheme::Mask, history).await;
        self.coverage
            .event(Event::PepperReplaced, self.has_replaced_pepper().into());
        self.coverage.event(Event::UnknownOutcome, masks.unknown);
        self.coverage
            .event(Event::OverQuota, masks.slips_over_quota);
        grain.calls + masks.calls
    }

    async fn check_history(&self, scheme: Scheme, mut history: History) -> Report {
        if self.has_replaced_pepper() {
            history.add_pepper_replaced();
        }
        for site in 0..SITES {
            match self.stock(scheme, site).await {
                None => self
                    .invariants
                    .report("stock", format!("site {site} does not answer")),
                Some(stock) if self.plan.repair.is_none() => {
                    history.facts.extend(stock.into_iter().map(Fact::Stock))
                }
                // After a repair, a site may have counted a sale that was lost.
                Some(stock) if scheme == Scheme::Mask => {
                    self.check_repaired_stock(&stock[0], &history.records)
                }
                Some(_) => {}
            }
        }
        let mut report = quorate_check::check(&history);
        if scheme == Scheme::Grain {
            let skipped = &mut report.skipped;
            skipped.count_apart(Excuse::UNCERTAIN_TIMES, UNCERTAIN_TIMES_OF_GRAIN);
        }
        self.coverage.skipped_in_history(&report.skipped);
        self.log.write(format_args!("{}: {report}", scheme.id()));
        let invariant = if scheme == Scheme::Mask {
            "history"
        } else {
            "extended history"
        };
        for violation in &report.violations {
            self.invariants.report(invariant, violation.to_string());
        }
        if !report.passed() {
            // Violations name records by these numbers.
            for (line, record) in (2..).zip(&history.records) {
                self.log.write(format_args!("line {line}: {record:?}"));
            }
        }
        report
    }

    /// Of each product of a program; `None`: the site does not answer.
    pub(super) async fn stock(&self, scheme: Scheme, site: u64) -> Option<Vec<Stock>> {
        for attempt in 0..100 {
            if let Some((gateway, env)) = self.cluster.gateway(attempt)
                && let Ok(mut stock) = shelves::stock(&gateway, env.monotonic(), scheme, site).await
            {
                if let Some(supply) = &mut stock[0].supply {
                    supply.expected_received = self.cluster.shelves().received(site);
                }
                return Some(stock);
            }
            self.env.sleep(PAUSE).await;
        }
        None
    }
}
