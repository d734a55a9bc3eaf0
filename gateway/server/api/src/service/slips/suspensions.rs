//! Whether a site was suspended when it sold a slip. Pure.

use quorate_proto::{limits::SUSPENSIONS_KEPT_MAX, sale::Window};

/// What the shard of a site knows of its suspensions.
pub(super) struct Suspensions {
    /// See [`SiteRecord::suspensions`](quorate_proto::site::SiteRecord::suspensions).
    pub(super) known: Vec<Window>,
    /// Whether it is suspended now.
    pub(super) is_suspended: bool,
}

impl Suspensions {
    /// Whether one lasted at this instant, Unix milliseconds. Where the history is missing, the present state decides.
    pub(super) fn cover(&self, at_ms: i64) -> bool {
        let Some((first, last)) = self.known.first().zip(self.known.last()) else {
            return self.is_suspended;
        };
        let may_be_dropped = self.known.len() >= SUSPENSIONS_KEPT_MAX && at_ms < first.start_ms;
        // A replica that lags may lack the start of the present one.
        if may_be_dropped || at_ms >= last.end_ms {
            return self.is_suspended;
        }
        let mut known = self.known.iter();
        known.any(|it| (it.start_ms..it.end_ms).contains(&at_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cover(known: &[(i64, i64)], is_suspended: bool, at_ms: i64) -> bool {
        let known = known.iter().copied();
        let known = known.map(|(start_ms, end_ms)| Window { start_ms, end_ms });
        let suspensions = Suspensions {
            known: known.collect(),
            is_suspended,
        };
        suspensions.cover(at_ms)
    }

    #[test]
    fn the_time_of_the_sale_decides() {
        let lasting = [(10, 20), (30, i64::MAX)];
        let covered = [9, 10, 19, 20, 29, 30].map(|at_ms| cover(&lasting, true, at_ms));
        assert_eq!(covered, [false, true, true, false, false, true]);
        let covered = [9, 15, 20].map(|at_ms| cover(&[(10, 20)], false, at_ms));
        assert_eq!(covered, [false, true, false]);
    }

    #[test]
    fn the_present_state_decides_where_the_history_is_missing() {
        let starts = (1..=SUSPENSIONS_KEPT_MAX as i64).map(|number| number * 10);
        let full: Vec<_> = starts.map(|start_ms| (start_ms, start_ms + 5)).collect();
        for is_suspended in [false, true] {
            assert_eq!(cover(&[], is_suspended, 5), is_suspended);
            assert_eq!(cover(&full, is_suspended, 5), is_suspended);
            assert_eq!(cover(&[(10, 20)], is_suspended, 25), is_suspended);
        }
    }
}
