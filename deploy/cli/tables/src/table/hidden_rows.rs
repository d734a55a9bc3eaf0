//! The rows of a sheet that a filter, a closed group or the user has hidden.

/// Runs of hidden rows.
#[derive(Clone, Debug, Default)]
pub(super) struct HiddenRows {
    /// The first row of each run and the one after its last, from 0. They are in order and do not overlap.
    runs: Vec<(u32, u32)>,
}

impl HiddenRows {
    /// Adds `count` rows from `first` on, which counts from 0. Rows must be added in order.
    pub(super) fn add(&mut self, first: u32, count: u32) {
        let end = first.saturating_add(count);
        match self.runs.last_mut() {
            Some((_, last_end)) if first <= *last_end => *last_end = end.max(*last_end),
            _ => self.runs.push((first, end)),
        }
    }

    /// `line` counts from 1.
    pub(super) fn contains(&self, line: u64) -> bool {
        let begun = self
            .runs
            .partition_point(|(first, _)| u64::from(*first) < line);
        self.runs[..begun]
            .last()
            .is_some_and(|(_, end)| line <= u64::from(*end))
    }
}
