//! Whom a complete file ends: only holders whom a file has listed.

use super::*;
use crate::portal;

impl Shard {
    /// Imports a complete file with these holders on the next day.
    fn night(&mut self, listed: &[u64]) -> Stamp {
        self.now_ms += DAY_MS;
        let rows: Vec<_> = listed.iter().map(|&who| (who, who, "small")).collect();
        let midnight_ms = self.now_ms - (self.now_ms - MONDAY_MS) % DAY_MS;
        let stamp = self.import_file(file(midnight_ms, 1, true), &rows).stamp();
        self.walk(Job::EndLacking(stamp));
        stamp
    }
}

pub(crate) fn encoded() -> [(&'static str, Vec<u8>); 1] {
    use_version(ClusterVersion::NINTH);
    let mut shard = Shard::extended();
    shard.apply(portal::register(1, None));
    shard.night(&[1]);
    let record = &shard.rows[&record_key(1)];
    [("citizen-listed", record.clone())]
}

#[test]
fn a_complete_file_ends_only_holders_whom_a_file_has_listed() {
    // What version 8 has stored is told apart too.
    for stored_by in [ClusterVersion::EIGHTH, ClusterVersion::NINTH] {
        use_version(stored_by);
        let mut shard = Shard::extended();
        shard.night(&[1, 2, 3]);
        shard.apply(register(2, "large", 1));
        shard.apply(portal::register(3, None));
        for who in [4, 5, 6] {
            shard.apply(portal::register(who, None));
        }
        use_version(ClusterVersion::NINTH);
        shard.apply(register(5, "large", 1));
        shard.night(&[6]);
        assert_eq!(shard.classes([1, 2, 3]), "other other other");
        assert_eq!(shard.classes([4, 5, 6]), "small large small");
        shard.night(&[]);
        assert_eq!(shard.classes([4, 5, 6]), "small large other");
    }
}

#[test]
fn a_corrected_holder_stays_listed_after_the_marks_are_erased() {
    let mut shard = Shard::extended();
    shard.night(&[1]);
    shard.apply(register(1, "large", 1));
    shard.pass_days(500);
    shard.night(&[]);
    assert_eq!(shard.classes([1]), "other");
}

#[test]
fn a_holder_whom_only_an_undone_file_has_listed_is_ended_only_on_request() {
    let mut shard = Shard::extended();
    shard.apply(portal::register(1, None));
    let wrong = shard.night(&[1]);
    shard.walk(Job::Undo(wrong));
    let stamp = shard.night(&[]);
    assert_eq!(shard.classes([1]), "small");
    shard.walk(Job::EndLacking(Stamp {
        ends_unlisted: Some(true),
        ..stamp
    }));
    assert_eq!(shard.classes([1]), "other");
}
