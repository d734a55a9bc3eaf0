//! Numbered imports, ordered corrections and holds. The simulation of years mixes them with everything else.

pub(crate) mod history;
pub(crate) mod listing;
mod sequences;

use jiff::civil::date;
use quorate_core::distrust::{Distrust, Reapplied};
use quorate_proto::{
    cluster::ClusterView,
    ids::RingPosition,
    register::{
        Entitlement, HolderAnswer, RegisterRow, RowChange, RowOutcome,
        import::{
            AdvanceImport, Cursor, File, Guards, Import, ImportRows, ListImports, Row, RowCounts,
            RowEffects, SetGuards, Stamp, State, Step,
        },
        scan::{Job, Scan, Scanned},
        update::{CorrectRow, RowUpdate},
    },
    sale::DenialDetail,
};

use crate::{
    common::*,
    extended::{entitlement, hold, register, rice},
    story::Story,
};

fn whole(class: &str, members: u16) -> RowUpdate {
    RowUpdate::new(entitlement(class, members, None), 0)
}

fn file(dated_ms: i64, content: u8, is_complete: bool) -> File {
    File {
        name: "holders.csv".to_owned(),
        sha256: [content; 32],
        dated_ms,
        is_complete,
        batches: 1,
        content: [content; 32],
        dialect: None,
        ends_unlisted: None,
    }
}

fn advance(operator: &str, number: u32, step: Step) -> CommandBody {
    CommandBody::AdvanceImport(AdvanceImport {
        program: mask(),
        operator: operator.to_owned(),
        history: ClusterView::default().history(),
        number,
        step,
    })
}

fn wrote(refused: u64) -> Step {
    let counts = RowCounts {
        added: 2,
        refused,
        ..RowCounts::default()
    };
    Step::Wrote {
        batch: 0,
        counts,
        scheme: None,
    }
}

/// Each row is a line, a holder and a class.
fn rows(stamp: Stamp, rows: &[(u64, u64, &str)]) -> ImportRows {
    let row = |&(line, who, class): &(u64, u64, &str)| Row {
        citizen: citizen(who),
        line,
        statement: whole(class, 1),
    };
    ImportRows {
        program: mask(),
        stamp,
        rows: rows.iter().map(row).collect(),
    }
}

fn scan(from: RingPosition, job: Job) -> Scan {
    let program = mask();
    Scan { program, from, job }
}

fn correct(who: u64, statement: RowUpdate, decided_ms: i64) -> CommandBody {
    CommandBody::CorrectRow(CorrectRow {
        citizen: citizen(who),
        program: mask(),
        statement,
        decided_ms,
    })
}

fn require_approval(operator: &str, required: bool) -> CommandBody {
    CommandBody::SetImportGuards(SetGuards {
        operator: operator.to_owned(),
        approval_required: Some(required),
        mass_change_percent: Some(10),
        date_required: None,
    })
}

impl Shard {
    fn advanced(&mut self, operator: &str, number: u32, step: Step) -> Import {
        *self.outcome::<Box<Import>>(advance(operator, number, step))
    }

    /// Takes a step that must be refused with these words.
    #[track_caller]
    fn assert_refused(&mut self, operator: &str, number: u32, step: Step, words: &str) {
        let outcome = self.apply(advance(operator, number, step));
        let is_refused = matches!(&outcome, Outcome::Error(error) if error.detail.contains(words));
        assert!(is_refused, "{outcome:?}");
    }

    fn write_rows(&mut self, stamp: Stamp, lines: &[(u64, u64, &str)]) -> Vec<RowChange> {
        let written = self.apply(CommandBody::ImportRows(rows(stamp, lines)));
        let effects = RowEffects::try_from(written).unwrap().rows.into_iter();
        effects.map(|it| it.unwrap().change).collect()
    }

    /// Begins an import, and writes its only batch.
    fn import_file(&mut self, file: File, lines: &[(u64, u64, &str)]) -> Import {
        let import = self.advanced("first", 0, Step::Begin(file));
        self.write_rows(import.stamp(), lines);
        self.advanced("first", import.number, wrote(0))
    }

    /// Also returns the number of pages.
    fn walk(&mut self, job: Job) -> (Scanned, usize) {
        let (mut all, mut pages, mut next) = (Scanned::default(), 0, Some(RingPosition(0)));
        while let Some(from) = next {
            let page = self.apply(CommandBody::ScanRegister(scan(from, job)));
            all.add(page.try_into().unwrap());
            (next, pages) = (all.next, pages + 1);
        }
        (all, pages)
    }

    fn row_of(&self, who: u64) -> Option<RegisterRow> {
        self.ask::<HolderAnswer>(&holder_query(who)).row
    }

    fn classes<const N: usize>(&self, holders: [u64; N]) -> String {
        let class = |who| self.row_of(who).map(|it| it.entitlement.class.to_string());
        holders
            .map(|who| class(who).unwrap_or_else(|| "-".to_owned()))
            .join(" ")
    }

    fn change(&mut self, command: CommandBody) -> RowChange {
        self.outcome::<RowOutcome>(command).change
    }
}

#[test]
fn an_undo_restores_values_and_dates_and_keeps_later_corrections() {
    let mut shard = Shard::extended();
    let good = [
        (2, 1, "small"),
        (3, 2, "small"),
        (4, 3, "small"),
        (5, 4, "small"),
    ];
    shard.import_file(file(MONDAY_MS, 1, false), &good);
    let before = [1, 2, 4, 5].map(|who| shard.row_of(who));
    // It lacks holder 4, and has holder 1 twice.
    let wrong = [
        (2, 1, "large"),
        (3, 2, "small"),
        (4, 3, "other"),
        (5, 5, "large"),
        (6, 1, "other"),
    ];
    let stamp = shard
        .import_file(file(MONDAY_MS + DAY_MS, 2, true), &wrong)
        .stamp();
    assert_eq!(shard.walk(Job::EndLacking(stamp)).0.holders(), 1);
    shard.apply(register(3, "large", 1));
    assert_eq!(
        shard.classes([1, 2, 3, 4, 5, 7]),
        "other small large other large large"
    );

    for _repeated in 0..2 {
        let (undone, _) = shard.walk(Job::Undo(stamp));
        assert_eq!((undone.holders(), undone.superseded), (3, 1));
        assert_eq!([1, 2, 4, 5].map(|who| shard.row_of(who)), before);
        assert_eq!(shard.classes([3]), "large");
        shard.write_rows(stamp, &wrong);
    }
    // The wrong row has never held.
    let slip = shard.uploaded(rice(1, 1000).slip(1, NINE_MS - 1000));
    assert_eq!((slip.over_by, slip.irregularity_detail), (0, None));
}

#[test]
fn an_undo_under_two_peppers_hides_no_row_that_has_yet_to_move() {
    let mut shard = Shard::extended();
    let stamp = shard
        .import_file(file(MONDAY_MS, 1, false), &[(2, 1, "small")])
        .stamp();
    shard.replace_pepper();
    shard.apply_about(1, rice(1, 1).sale(1));
    shard.walk(Job::Undo(stamp));
    let (counted, _) = shard.walk(Job::Count);
    // Holder 7 has not moved.
    assert_eq!((counted.holders(), counted.frozen - counted.copied), (0, 1));
}

#[test]
fn a_late_attempt_never_overwrites_a_newer_row() {
    use RowChange::{Added, Outdated, Replaced, Unchanged};
    let mut shard = Shard::extended();
    let [first, second] = [1, 2].map(|it| {
        shard
            .advanced("first", 0, Step::Begin(file(MONDAY_MS, it, false)))
            .stamp()
    });
    assert_eq!(shard.write_rows(first, &[(2, 1, "small")]), [Added]);
    assert_eq!(
        shard.write_rows(first, &[(2, 1, "small")]),
        [Added],
        "a repeat says the same"
    );
    assert_eq!(
        shard.write_rows(first, &[(9, 1, "large"), (2, 1, "small")]),
        [Replaced, Unchanged]
    );
    assert_eq!(shard.classes([1]), "large");
    assert_eq!(shard.write_rows(second, &[(2, 1, "other")]), [Replaced]);
    assert_eq!(shard.write_rows(first, &[(9, 1, "large")]), [Outdated]);

    let (older, newer) = (
        correct(1, whole("small", 1), NINE_MS - 2),
        correct(1, whole("large", 1), NINE_MS - 1),
    );
    let changes = [&older, &older, &newer, &older].map(|it| shard.change(it.clone()));
    assert_eq!(changes, [Replaced, Unchanged, Replaced, Outdated]);
    let (held, released) = (hold(1, true, NINE_MS - 2), hold(1, false, NINE_MS - 1));
    let changes = [&held, &held, &released, &held].map(|it| shard.change(it.clone()));
    assert_eq!(changes, [Replaced, Unchanged, Replaced, Outdated]);

    let ahead_ms = NINE_MS + limits::ORDER_AHEAD_MS_MAX + 1;
    for command in [
        correct(1, whole("small", 1), ahead_ms),
        hold(1, true, ahead_ms),
    ] {
        shard.assert_error(command, CommandErrorKind::InTheFuture);
    }
}

#[test]
fn a_scan_meets_every_row_once_whatever_lies_between_them() {
    let (mut shard, holders) = (Shard::extended(), 2 * limits::SCANNED_ROWS_MAX as u64);
    for half in [100..100 + holders / 2, 100 + holders / 2..100 + holders] {
        shard.batch(half.map(|who| register(who, "small", 2)).collect());
    }
    // One holder has more rows than a page.
    for id in 0..(limits::SCANNED_ROWS_MAX + limits::SALES_KEPT_MAX + 1) as u64 {
        shard.apply(rice(100, 1).sale(id + 1));
    }
    let (counted, pages) = shard.walk(Job::Count);
    let members: u64 = counted.classes.iter().map(|it| it.members).sum();
    assert_eq!((counted.holders(), members), (holders + 1, 2 * holders + 2));
    assert!(pages > 3, "{pages}");
}

#[test]
fn a_hold_outlasts_files_and_erasure_and_no_exception_lifts_it() {
    let mut shard = Shard::extended();
    shard.now_ms += 10_000;
    shard.apply(hold(7, true, shard.now_ms));
    shard.apply(hold(8, true, shard.now_ms));
    let earlier = shard.uploaded(rice(7, 1).slip(1, NINE_MS + 5000));
    let later = shard.uploaded(rice(7, 1).slip(2, shard.now_ms));
    assert_eq!(earlier.irregularity_detail, None);
    assert_eq!(later.irregularity_detail, Some(DenialDetail::NotEntitled));

    shard.pass_days(100);
    let lines = [(2, 7, "small"), (3, 8, "small")];
    shard.import_file(file(shard.now_ms, 1, false), &lines);
    for who in [7, 8] {
        let verdict = shard.decide(rice(who, 1).exception("storm").sale(3));
        assert!(verdict.denied.is_some() && verdict.next_eligible_ms.is_none());
        shard.apply(hold(who, false, shard.now_ms));
        assert_eq!(shard.decide(rice(who, 1).sale(4)).denied, None);
    }
}

#[test]
fn a_hold_is_applied_again_to_an_earlier_state_unless_it_was_lifted() {
    let (shard, mut distrust) = (Shard::extended(), Distrust::default());
    let later_ms = NINE_MS + DAY_MS;
    for command in [
        hold(7, true, later_ms),
        hold(8, true, later_ms),
        hold(8, false, later_ms + 1),
    ] {
        distrust.note_command(&command, later_ms);
    }
    let (mut restored, mut done) = (shard.clone(), Reapplied::default());
    for (key, value) in distrust.apply(&shard.rows, SHARD, &mut done).unwrap() {
        restored.rows.insert(key, value.unwrap());
    }
    assert_eq!((done.holds, restored.rice_left()), (1, 0));
    assert_eq!(restored.row_of(8), None);
}

#[test]
fn a_holder_gets_nothing_before_their_first_day_and_is_told_when() {
    let mut shard = Shard::extended();
    let values = Entitlement {
        from: Some(date(2020, 3, 13)),
        ..entitlement("small", 1, None)
    };
    shard.apply(correct(1, RowUpdate::of(values), NINE_MS));
    // A caller that knows no first day does not remove it.
    shard.apply(register(1, "small", 2));
    let verdict = shard.decide(rice(1, 1).sale(1));
    assert!(verdict.denied.is_some());
    assert_eq!(verdict.next_eligible_ms, Some(MONDAY_MS + 4 * DAY_MS));
    shard.now_ms = MONDAY_MS + 4 * DAY_MS;
    assert_eq!(shard.decide(rice(1, 1).sale(2)).denied, None);
}

#[test]
fn one_operator_alone_can_neither_import_nor_undo_nor_lift_the_requirement() {
    let mut shard = Shard::extended();
    shard.apply(require_approval("first", true));
    let begin = |content| Step::Begin(file(MONDAY_MS, content, false));
    for operator in ["first", "second"] {
        let proposed = shard.advanced(operator, 0, begin(1));
        assert_eq!(
            (proposed.number, proposed.state),
            (1, State::AwaitsApproval)
        );
    }
    shard.assert_refused("first", 1, wrote(0), "awaits");
    shard.assert_refused("first", 1, begin(1), "another operator");
    shard.assert_refused("second", 1, begin(2), "other rows");
    assert_eq!(shard.advanced("second", 1, begin(1)).state, State::Writing);
    assert_eq!(shard.advanced("second", 1, wrote(0)).state, State::Done);

    let states = ["first", "first", "second"].map(|it| shard.advanced(it, 1, Step::Undo).state);
    assert_eq!(
        states,
        [State::Done, State::Done, State::Undoing(Cursor::START)]
    );
    let is_required = ["first", "first", "second"].map(|operator| {
        let guards = Guards::try_from(shard.apply(require_approval(operator, false)));
        guards.unwrap().approval_required
    });
    assert_eq!(is_required, [true, true, false]);
}

#[test]
fn nobody_is_ended_unless_all_rows_are_known_to_be_in_place() {
    let mut shard = Shard::extended();
    let begin = |content| Step::Begin(file(MONDAY_MS, content, true));
    shard.advanced("first", 0, begin(1));
    shard.assert_refused("first", 1, Step::EndLacking, "not in place");
    shard.advanced("first", 1, wrote(1));
    shard.assert_refused("first", 1, Step::EndLacking, "not in place");

    shard.import_file(file(MONDAY_MS, 2, true), &[(2, 1, "small")]);
    let CommandBody::AdvanceImport(mut after_repair) = advance("first", 2, Step::EndLacking) else {
        unreachable!()
    };
    let repaired = ClusterView {
        last_repair: Some(1),
        ..ClusterView::default()
    };
    after_repair.history = repaired.history();
    shard.assert_error(
        CommandBody::AdvanceImport(after_repair),
        CommandErrorKind::ImportState,
    );
    shard.now_ms += 8 * DAY_MS;
    shard.assert_refused("first", 2, Step::EndLacking, "days ago");
}

#[test]
fn an_import_is_counted_once_and_undone_only_while_its_rows_remember_it() {
    count_undo_and_erase(ClusterVersion::SIXTH);
    count_undo_and_erase(ClusterVersion::SEVENTH);
}

fn count_undo_and_erase(version: ClusterVersion) {
    use_version(version);
    let mut shard = Shard::extended();
    for _repeated in 0..2 {
        let import = shard.import_file(file(MONDAY_MS + DAY_MS, 1, false), &[(2, 1, "small")]);
        assert_eq!((import.number, import.counts.added), (1, 2));
    }
    let log = shard.audit_log(0, 9);
    let [entry] = &log[..] else {
        panic!("not one entry")
    };
    for part in ["import 1: 2 added", &"01".repeat(32), "holders.csv"] {
        assert!(entry.action.subject.contains(part), "{entry:?}");
    }

    // An older file has overwritten nothing, and one of the same day may have.
    shard.import_file(file(MONDAY_MS, 2, false), &[(2, 1, "large")]);
    shard.clone().advanced("first", 1, Step::Undo);
    shard.import_file(file(MONDAY_MS + DAY_MS, 3, false), &[(2, 1, "other")]);
    if version == ClusterVersion::SIXTH {
        shard.assert_refused("first", 1, Step::Undo, "import 3 has followed");
    } else {
        shard.clone().advanced("first", 1, Step::Undo);
    }

    shard.pass_days(36);
    shard.assert_refused("first", 3, Step::Undo, "35 days");
    shard.pass_days(40);
    let record = &shard.rows[&record_key(1)];
    assert!(
        !record.windows(5).any(|it| it == b"small"),
        "the earlier values are erased"
    );
}

impl Story {
    /// What cluster version 6 has added to the register.
    pub(crate) fn of_imports() -> Self {
        use_version(ClusterVersion::SIXTH);
        let mut shard = Shard::extended();
        let stamp = Stamp {
            dated_ms: MONDAY_MS + DAY_MS,
            begun_ms: NINE_MS + 1,
            scheme: None,
            ends_unlisted: None,
        };
        let begin = || Step::Begin(file(stamp.dated_ms, 1, true));
        let lines = rows(stamp, &[(2, 1, "large"), (3, 2, "small"), (4, 3, "small")]);
        let values = Entitlement {
            from: Some(date(2020, 3, 9)),
            ..entitlement("small", 2, Some("2020-12-31"))
        };
        let scanned = Step::Scanned {
            from: State::Ending(Cursor::START),
            next: None,
            rows: 1,
            superseded: 0,
        };
        let commands = vec![
            correct(1, RowUpdate::of(values), MONDAY_MS),
            correct(4, whole("small", 1), MONDAY_MS),
            hold(1, true, NINE_MS),
            require_approval("first", true),
            advance("first", 0, begin()),
            advance("second", 1, begin()),
            CommandBody::ImportRows(lines.clone()),
            advance("second", 1, wrote(0)),
            advance("second", 1, Step::EndLacking),
            CommandBody::ScanRegister(scan(RingPosition(0), Job::EndLacking(stamp))),
            advance("second", 1, scanned),
            correct(2, whole("large", 1), NINE_MS),
            advance("first", 1, Step::Undo),
            require_approval("first", false),
        ];
        let outcomes = shard.batch(commands.clone());
        let queries = vec![
            Query::PlanRows(lines),
            Query::ScanRegister(scan(RingPosition(0), Job::Count)),
            Query::ScanRegister(scan(RingPosition(0), Job::Undo(stamp))),
            Query::Imports(ListImports {
                program: Some(mask()),
                through: 9,
                rows_max: 9,
            }),
        ];
        Self::asking(queries, shard, commands, outcomes)
    }
}

#[test]
fn the_story_has_no_error() {
    let story = Story::of_imports();
    assert!(
        !story
            .outcomes
            .iter()
            .any(|it| matches!(it, Outcome::Error(_)))
    );
}
