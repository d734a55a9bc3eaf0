//! The reports of archivers. A gateway passes them on in its summary, so that every gateway can show them.

use std::{cmp::Reverse, time::Duration};

use quorate_proto::{
    admin::{ArchiveReport, ArchiveStatus},
    time::{timestamp, unix_ms},
};

use crate::limits;

/// Adds a report to those that a gateway keeps. `now_ms`: Unix milliseconds.
pub(super) fn keep(kept: &mut Vec<ArchiveStatus>, mut report: ArchiveReport, now_ms: i64) {
    // The size of a report is limited, so this fault takes the room of a note.
    let notes_max = limits::ARCHIVE_NOTES_MAX - usize::from(!report.pruning_fault.is_empty());
    report.notes.truncate(notes_max);
    let texts = [
        &mut report.place,
        &mut report.release,
        &mut report.fault,
        &mut report.pruning_fault,
    ]
    .into_iter();
    for text in texts.chain(&mut report.notes) {
        *text = text.replace(char::is_control, " ");
        text.truncate(text.floor_char_boundary(limits::ARCHIVE_TEXT_BYTES_MAX));
    }
    kept.retain(|it| place(it) != report.place);
    let status = ArchiveStatus {
        report: Some(report),
        reported_at: Some(timestamp(now_ms)),
        silent: false,
    };
    kept.insert(0, status);
    kept.truncate(limits::ARCHIVES_KEPT_MAX);
}

/// By place, the newest reports of the archivers that still report. If none does, the last report.
pub fn current<'a>(
    all: impl Iterator<Item = &'a ArchiveStatus>,
    now_ms: i64,
) -> Vec<ArchiveStatus> {
    let reported_ms = |it: &ArchiveStatus| it.reported_at.as_ref().and_then(unix_ms).unwrap_or(0);
    let is_recent = |it: &ArchiveStatus| {
        let age_ms = now_ms.abs_diff(reported_ms(it));
        Duration::from_millis(age_ms) <= limits::ARCHIVER_SILENCE_MAX
    };
    let mut all: Vec<_> = all.cloned().collect();
    all.sort_by_key(|it| Reverse(reported_ms(it)));
    if !all.iter().any(is_recent) {
        all.truncate(1);
        all.iter_mut().for_each(|it| it.silent = true);
        return all;
    }
    all.retain(is_recent);
    // The sort is stable, so the newest of each place remains.
    all.sort_by(|one, other| place(one).cmp(place(other)));
    all.dedup_by(|later, first| place(later) == place(first));
    all
}

/// Whether its archiver reports, and has found no fault.
pub(crate) fn is_restorable(status: &ArchiveStatus) -> bool {
    !status.silent && status.report.as_ref().is_some_and(|it| it.fault.is_empty())
}

fn place(status: &ArchiveStatus) -> &str {
    status.report.as_ref().map_or("", |it| &it.place)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    fn report(place: &str, fault: &str) -> ArchiveReport {
        ArchiveReport {
            place: place.to_owned(),
            fault: fault.to_owned(),
            ..ArchiveReport::default()
        }
    }

    #[test]
    fn the_newest_report_of_each_place_counts_until_it_is_old() {
        let (mut one, mut other) = (Vec::new(), Vec::new());
        keep(&mut one, report("b", "damaged"), 1_000);
        keep(&mut one, report("a", ""), 2_000);
        keep(&mut other, report("b", ""), 20_000);
        let at = |now_ms| {
            let current = current(one.iter().chain(&other), now_ms);
            let shown = |it: &ArchiveStatus| (place(it).to_owned(), is_restorable(it));
            current.iter().map(shown).collect::<Vec<_>>()
        };
        assert_eq!(at(21_000), [("a".into(), true), ("b".into(), true)]);
        assert_eq!(at(40_000), [("b".into(), true)]);
        assert_eq!(at(60_000), [("b".into(), false)]);
    }

    #[test]
    fn reports_of_any_size_leave_room_in_a_summary() {
        let mut kept = Vec::new();
        for place in 0..9 {
            let long = format!("{place}{}", "마\n".repeat(999));
            let notes = vec![long.clone(); 9];
            let report = ArchiveReport {
                notes,
                pruning_fault: long.clone(),
                ..report(&long, &long)
            };
            keep(&mut kept, report, 0);
        }
        let bytes: usize = kept.iter().map(ArchiveStatus::encoded_len).sum();
        assert!(bytes < 3 << 10, "{bytes}");
    }
}
