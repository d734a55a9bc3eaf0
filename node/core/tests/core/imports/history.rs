//! Which rows judge slips after an undo.

use super::*;

/// Holder 1, and one file a night. A file gives them a ration (`+`) or none (`-`).
struct Nights {
    shard: Shard,
    imports: Vec<Import>,
    slips: u64,
}

impl Nights {
    fn of(files: &str) -> Self {
        let mut nights = Self {
            shard: Shard::extended(),
            imports: Vec::new(),
            slips: 0,
        };
        nights.add(files);
        nights
    }

    fn add(&mut self, files: &str) {
        for sign in files.chars() {
            self.shard.now_ms += DAY_MS;
            self.import(sign, self.shard.now_ms - 1000);
        }
    }

    fn import(&mut self, sign: char, dated_ms: i64) {
        self.shard.now_ms += 1;
        let class = if sign == '+' { "small" } else { "other" };
        let file = file(dated_ms, self.imports.len() as u8, false);
        self.imports
            .push(self.shard.import_file(file, &[(2, 1, class)]));
    }

    /// Each undo is repeated, which changes nothing.
    fn undo(&mut self, nights: &[usize]) {
        for import in nights.iter().map(|night| &self.imports[*night]) {
            self.shard.advanced("first", import.number, Step::Undo);
            let job = Job::Undo(import.stamp());
            let [first, again] = [(); 2].map(|()| self.shard.walk(job).0);
            assert_eq!(
                (first.holders(), first.superseded),
                (again.holders(), again.superseded)
            );
        }
    }

    fn judge(&mut self, sold_ms: i64) -> char {
        self.slips += 1;
        let slip = rice(1, 1).slip(self.slips, sold_ms);
        match self.shard.uploaded(slip).irregularity_detail {
            Some(DenialDetail::NotEntitled) => '-',
            None => '+',
            other => panic!("{other:?}"),
        }
    }

    /// What a slip finds at the date of each file.
    fn judged(&mut self) -> String {
        let dates: Vec<_> = self.imports.iter().map(|it| it.file.dated_ms).collect();
        dates.into_iter().map(|it| self.judge(it)).collect()
    }
}

/// A record whose history has changes and repeats, by imports and by corrections.
pub(crate) fn encoded() -> (&'static str, Vec<u8>) {
    use_version(ClusterVersion::EIGHTH);
    let mut shard = Nights::of("+--").shard;
    for (class, later_ms) in [("other", 0), ("small", 1)] {
        shard.apply(correct(1, whole(class, 1), shard.now_ms + later_ms));
    }
    let record = &shard.rows[&record_key(1)];
    ("citizen-with-sources", record.clone())
}

#[test]
fn an_undone_import_judges_no_slip_wherever_it_stands() {
    for (files, undone, judged) in [
        ("+-+", &[1][..], "+++"),
        ("-+-", &[1], "---"),
        // The next file says the same, and stands.
        ("+--+", &[1], "++-+"),
        ("+--+", &[2], "+--+"),
        ("+--+", &[1, 2], "++++"),
        ("+--+", &[2, 1], "++++"),
        ("+-+-", &[1, 0], "--+-"),
        // The row no longer has its mark.
        ("+-+++++", &[1], "+++++++"),
        ("+-----", &[1], "++----"),
        // Then it cannot be restored, and goes on deciding sales and slips.
        ("+----", &[1, 2, 3, 4], "+----"),
        // The eighth of the same files stands for all after it.
        ("+---------+", &[1, 2, 3, 4, 5, 6, 7, 8, 9], "++++++++--+"),
    ] {
        let mut nights = Nights::of(files);
        nights.undo(undone);
        assert_eq!(nights.judged(), judged, "{files} without {undone:?}");
    }
}

#[test]
fn an_undone_import_judges_no_slip_before_a_correction() {
    for (class, since) in [("small", '+'), ("other", '-')] {
        let mut nights = Nights::of("+-");
        let now_ms = nights.shard.now_ms;
        nights.shard.apply(correct(1, whole(class, 1), now_ms));
        nights.undo(&[1]);
        assert_eq!(
            (nights.judged().as_str(), nights.judge(now_ms)),
            ("++", since)
        );
    }
}

#[test]
fn a_file_holds_again_when_its_replacement_of_the_same_date_is_undone() {
    let mut nights = Nights::of("-+");
    nights.import('-', nights.imports[1].file.dated_ms);
    nights.add("-");
    nights.undo(&[2]);
    assert_eq!(nights.judged(), "-++-");
}

#[test]
fn a_sweep_keeps_what_a_recent_import_of_an_old_file_has_replaced() {
    let mut nights = Nights::of("+");
    let old_ms = nights.shard.now_ms;
    nights.shard.pass_days(800);
    nights.import('-', old_ms);
    let sold_ms = nights.shard.now_ms;
    nights.add("-");
    nights.shard.pass_days(2);
    nights.undo(&[1]);
    assert_eq!(nights.judge(sold_ms), '+');
}

#[test]
fn the_count_of_an_undo_names_slips_also_where_the_mark_is_forgotten() {
    let mut nights = Nights::of("+-++++");
    assert_eq!(nights.judged(), "+-++++");
    let job = Job::Undo(nights.imports[1].stamp());
    let query = Query::ScanRegister(scan(RingPosition(0), job));
    let scanned = nights.shard.ask::<Scanned>(&query);
    assert_eq!(scanned.slips.len(), 1);
}

#[test]
fn imports_of_the_seventh_version_leave_the_history_only_from_the_top() {
    for undone_by in [ClusterVersion::SEVENTH, ClusterVersion::EIGHTH] {
        use_version(ClusterVersion::SEVENTH);
        let mut nights = Nights::of("+-+");
        nights.shard.enter(undone_by);
        nights.undo(&[1]);
        assert_eq!(nights.judged(), "+-+");
        nights.undo(&[2]);
        assert_eq!(nights.judged(), "+++");
    }
}
