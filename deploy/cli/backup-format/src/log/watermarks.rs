//! Up to when the logs of several shards are complete together.

use quorate_proto::{ids::RingPosition, log::LogWatermark};

/// The latest instant that the watermarks cover at every ring position, Unix milliseconds; `None`: some position has none.
/// Ranges overlap where shards were split or merged.
pub(crate) fn complete_until_ms(marks: &[LogWatermark]) -> Option<i64> {
    let latest_at = |position: u64| {
        let covering = marks
            .iter()
            .filter(|mark| mark.range.contains(RingPosition(position)));
        covering.map(|mark| mark.until_ms).max()
    };
    // The value can only fall where a range ends.
    let after_ends = marks
        .iter()
        .map(|mark| mark.range.last().get().wrapping_add(1));
    after_ends.chain([0]).map(latest_at).min().flatten()
}

#[cfg(test)]
mod tests {
    use quorate_proto::ring::{RingRange, even_split};

    use super::*;

    #[test]
    fn every_position_counts_with_its_latest_watermark() {
        let (full, halves) = (RingRange::FULL, even_split(2));
        let until = |marks: &[(RingRange, i64)]| {
            let marks = marks
                .iter()
                .map(|&(range, until_ms)| LogWatermark { range, until_ms });
            complete_until_ms(&marks.collect::<Vec<_>>())
        };
        assert_eq!(until(&[]), None);
        assert_eq!(until(&[(halves[0], 5)]), None);
        assert_eq!(until(&[(halves[1], 5)]), None);
        assert_eq!(until(&[(halves[0], 5), (halves[1], 7)]), Some(5));
        assert_eq!(until(&[(full, 3), (halves[0], 5)]), Some(3));
        assert_eq!(until(&[(full, 3), (halves[0], 9), (halves[1], 7)]), Some(7));
    }
}
