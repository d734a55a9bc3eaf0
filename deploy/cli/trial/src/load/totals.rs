//! The sales of a load, as the load and the cluster count them: both must agree exactly.

use std::collections::BTreeMap;

use quorate_proto::admin;
use serde::Serialize;

use super::tally::Tally;

/// Decided sales.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Totals {
    pub(crate) grants: u64,
    pub(crate) units: u64,
    /// By the name of the reason; reasons without a denial are left out.
    pub(crate) denials: BTreeMap<String, u64>,
}

/// Both counts.
#[derive(Debug, Serialize)]
pub(crate) struct Comparison {
    pub(crate) agrees: bool,
    pub(crate) own: Totals,
    pub(crate) cluster: Totals,
}

impl Totals {
    /// The answers to this load.
    pub(crate) fn of_tally(tally: &Tally) -> Self {
        let sales = &tally.sales;
        let denials = sales.denied.iter();
        Self {
            grants: sales.granted,
            units: sales.steps,
            denials: denials
                .map(|(reason, count)| (reason.short_name().to_owned(), *count))
                .collect(),
        }
    }

    /// The difference between two counts of the cluster.
    pub(crate) fn between(before: &admin::Totals, after: &admin::Totals) -> Self {
        let denials = after.denials.iter().map(|denials| {
            let same = |earlier: &&admin::DenialCount| earlier.reason == denials.reason;
            let earlier = before.denials.iter().find(same);
            let count = denials.count - earlier.map_or(0, |earlier| earlier.count);
            let name = denials.reason.trim_start_matches("DENIAL_REASON_");
            (name.to_owned(), count)
        });
        Self {
            grants: after.grants.saturating_sub(before.grants),
            units: after.units_granted.saturating_sub(before.units_granted),
            denials: denials.filter(|(_, count)| *count > 0).collect(),
        }
    }
}

impl Comparison {
    pub(crate) fn new(own: Totals, cluster: Totals) -> Self {
        Self {
            agrees: own == cluster,
            own,
            cluster,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn totals(grants: u64, denials: &[(&str, u64)]) -> admin::Totals {
        let denials = denials.iter().map(|(name, count)| admin::DenialCount {
            reason: format!("DENIAL_REASON_{name}"),
            count: *count,
        });
        admin::Totals {
            grants,
            units_granted: 2 * grants,
            denials: denials.collect(),
            ..admin::Totals::default()
        }
    }

    #[test]
    fn earlier_sales_are_subtracted() {
        let before = totals(10, &[("OVER_LIMIT", 3)]);
        let after = totals(15, &[("OVER_LIMIT", 8), ("PROGRAM_CLOSED", 0)]);
        let totals = Totals::between(&before, &after);
        assert_eq!((totals.grants, totals.units), (5, 10));
        assert_eq!(totals.denials, [("OVER_LIMIT".to_owned(), 5)].into());
    }

    #[test]
    fn one_unit_too_many_is_a_difference() {
        let own = Totals {
            grants: 1,
            units: 2,
            denials: BTreeMap::new(),
        };
        assert!(Comparison::new(own.clone(), own.clone()).agrees);
        let cluster = Totals {
            units: 3,
            ..own.clone()
        };
        assert!(!Comparison::new(own, cluster).agrees);
    }
}
