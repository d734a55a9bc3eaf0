//! What an import would do, or has done: as text and as JSON.

use quorate_common::ui::case_file::next_permit;
use quorate_common::{
    exit::Failure,
    ui::{
        json,
        output::{Painter, Style, counted, counted_as, enum_word, facts, table, thousands},
    },
};
use quorate_proto::admin::{EffectKind, ImportEffect, RowAdditions, RowValues};
use quorate_setup::{
    register_file::RegisterFile,
    register_import::{Pass, REFUSED_ROWS_KEPT},
};
use quorate_tables::{Dialect, Sheets};
use serde::{Serialize, Serializer};

use super::{
    super::count::{Counts, change_of_class},
    DatedBy,
    stops::FEW_NEW_HOLDERS,
};

/// Bad rows that are listed as text.
const BAD_ROWS_LISTED: usize = 20;

/// Examples that are listed as text.
const EXAMPLES_LISTED: usize = 12;

#[derive(Debug, Default, Serialize)]
pub(super) struct Report {
    pub(super) program: String,
    pub(super) dated: String,
    dry_run: bool,
    valid: u64,
    added: u64,
    /// Includes `ended`.
    replaced: u64,
    unchanged: u64,
    outdated: u64,
    /// The first ones.
    left_out: Vec<LeftOut>,
    pub(super) left_out_count: u64,
    notes: Vec<String>,
    /// `None`: nothing has begun.
    pub(super) number: Option<u32>,
    pub(super) awaits_approval: bool,
    pub(super) sha256: String,
    pub(super) complete: bool,
    /// By their own rows.
    ended: u64,
    /// Ended because a complete file lacks them.
    pub(super) lacking: u64,
    lacking_by_class: Counts,
    /// Always 0, because a plan counts each holder once. Released scripts may read it.
    perhaps_lacking: u64,
    /// Valid rows whose holder has a later one.
    repeated: u64,
    /// Holders whose class loses its last day.
    made_permanent: u64,
    #[serde(serialize_with = "as_messages")]
    effects: Vec<ImportEffect>,
    /// In a dry run: why the import would stop.
    pub(super) would_stop: Option<String>,
    dialect: Dialect,
    #[serde(skip_serializing_if = "Sheets::is_empty")]
    sheets: Sheets,
    #[serde(skip)]
    date_note: Option<String>,
}

#[derive(Debug, Serialize)]
struct LeftOut {
    line: u64,
    /// Empty: the line as a whole.
    column: String,
    message: String,
}

impl Report {
    pub(super) fn new(file: &RegisterFile, dry_run: bool, complete: bool) -> Result<Self, Failure> {
        Ok(Self {
            program: file.program.id().to_string(),
            sha256: file.sha256()?,
            dry_run,
            complete,
            ..Self::default()
        })
    }

    /// Replaces what an earlier pass has said.
    pub(super) fn set_rows(&mut self, pass: &Pass) {
        use EffectKind::{Added, Changed, Ended, Outdated, Reduced, Unchanged};
        self.repeated = pass.findings.repeats;
        self.valid = pass.rows() + self.repeated;
        self.made_permanent = pass.effects.iter().map(|it| it.made_permanent).sum();
        self.added = pass.count(&[Added]);
        self.replaced = pass.count(&[Ended, Reduced, Changed]);
        self.ended = pass.count(&[Ended]);
        self.unchanged = pass.count(&[Unchanged]);
        self.outdated = pass.count(&[Outdated]);
        self.effects.clone_from(&pass.effects);
        let findings = &pass.findings;
        self.notes = findings.notes();
        self.notes.extend(self.date_note.clone());
        if self.made_permanent > 0 {
            let permits = counted_as(self.made_permanent, "permit becomes", "permits become");
            self.notes.push(format!("{permits} permanent: a new class, or an empty cell in `until`, removes the last day"));
        }
        self.dialect = findings.dialect.clone();
        self.sheets = findings.sheets.clone();
        let refused = pass
            .refused
            .iter()
            .map(|it| (it.line, &*it.field, &it.message));
        let bad = findings
            .bad_lines
            .iter()
            .map(|it| (it.line, it.column, &it.message));
        let left_out = refused.chain(bad).map(|(line, column, message)| LeftOut {
            line,
            column: column.to_owned(),
            message: message.clone(),
        });
        self.left_out = left_out.collect();
        self.left_out.sort_by_key(|row| row.line);
        self.left_out.truncate(REFUSED_ROWS_KEPT);
        self.left_out_count = pass.left_out();
    }

    /// Such as `line 7, class: is empty`.
    pub(super) fn first_bad_row(&self) -> Option<String> {
        let LeftOut {
            line,
            column,
            message,
        } = self.left_out.first()?;
        let comma = if column.is_empty() { "" } else { ", " };
        Some(format!(
            "{}{comma}{column}: {message}",
            self.sheets.line(*line)
        ))
    }

    /// `register`: the holders whom a complete file can end.
    pub(super) fn plan_lacking(&mut self, register: &Counts, plan: &Pass) {
        self.lacking_by_class = register.without(plan);
        self.lacking = self.lacking_by_class.holders();
    }

    /// Replaces the plan by the exact count.
    pub(super) fn set_lacking(&mut self, lacking: Counts) {
        let (planned, exact) = (self.lacking, lacking.holders());
        if exact > planned {
            let (exact, planned) = (counted(exact, "holder"), thousands(planned));
            let note = format!(
                "the file lacks {exact}, not {planned}: the register has changed since the plan"
            );
            self.notes.push(note);
        }
        self.lacking = exact;
        self.lacking_by_class = lacking;
    }

    pub(super) fn note_date(&mut self, dated_by: DatedBy) {
        if let DatedBy::Original(number) = dated_by {
            let note = format!("this is the file of import {number}, so it has that date");
            self.notes.push(note.clone());
            self.date_note = Some(note);
        }
    }

    pub(super) fn note_scheme(&mut self, scheme: &str) {
        self.notes.push(format!(
            "the IDs were read as {scheme}; --id-scheme names another scheme"
        ));
    }

    /// The effect, for the time before anything is written. If no report will follow, it also has the rows that are left out.
    pub(super) fn render_plan(&self, is_last_word: bool) -> String {
        let headline = format!(
            "a file of {} would do this to the register of {}:",
            self.dated, self.program
        );
        let mut parts = vec![headline + "\n" + &self.effect_table()];
        parts.extend(self.examples());
        if is_last_word {
            parts.extend(self.bad_rows());
            let notes = self.notes.iter().map(|note| format!("\nnote: {note}"));
            parts.push(self.dialect.to_string() + &notes.collect::<String>());
        }
        parts.join("\n\n") + "\n"
    }

    pub(super) fn render(&self, painter: Painter) -> String {
        let program = &self.program;
        let mut about = vec![("dated", self.dated.clone())];
        let mut parts = Vec::new();
        let (style, headline) = if self.dry_run {
            if !self.effects.is_empty() {
                parts.push(self.effect_table());
                parts.extend(self.examples());
            }
            let rows = counted_as(self.valid, "row is", "rows are");
            let headline = format!("dry run: {rows} valid for {program}; nothing was changed");
            (Style::Good, headline)
        } else if let Some(number) = self.number.filter(|_| self.awaits_approval) {
            let headline = format!(
                "nothing is changed until another operator runs `quorate admin register import FILE --program {program} --approve {number}`"
            );
            (Style::Warning, headline)
        } else if self.outdated > 0 && self.added + self.replaced + self.lacking == 0 {
            about.extend(self.counts());
            (
                Style::Warning,
                format!(
                    "nothing was changed: the register of {program} has newer rows than this file"
                ),
            )
        } else {
            about.extend(self.counts());
            let rows = counted_as(self.valid, "row was", "rows were");
            (
                Style::Good,
                format!("{rows} imported into the register of {program}"),
            )
        };
        about.extend((self.repeated > 0).then(|| ("repeat a holder", thousands(self.repeated))));
        about.push(("left out", thousands(self.left_out_count)));
        parts.insert(
            0,
            format!(
                "{}\n{}\n{}",
                painter.paint(style, &headline),
                facts(about),
                self.dialect
            ),
        );
        parts.extend(self.bad_rows());
        let outdated = (self.outdated > 0).then(|| {
            "outdated rows keep the values of a later file or correction. If this file is the newer one, give its day with --dated; \
             to take a wrong file back, use `quorate admin register undo`"
                .to_owned()
        });
        let is_mostly_new = self.added > FEW_NEW_HOLDERS && self.added * 2 > self.valid;
        let later = self.number.filter(|it| *it > 1 && !self.awaits_approval);
        let undo = later.filter(|_| is_mostly_new).map(|number| {
            format!("most holders are new; if their IDs are wrong, run `quorate admin register undo {number}`")
        });
        let notes = self
            .notes
            .iter()
            .chain(&undo)
            .chain(&outdated)
            .map(|note| format!("note: {note}"));
        let stop = self.would_stop.iter();
        let stop = stop.map(|why| format!("the import would stop: {why}"));
        let notes = notes
            .chain(stop)
            .map(|it| format!("\n{}", painter.paint(Style::Warning, &it)));
        parts.join("\n\n") + &notes.collect::<String>()
    }

    fn counts(&self) -> Vec<(&'static str, String)> {
        let of_them =
            (self.ended > 0).then(|| format!(", of which {} ended", thousands(self.ended)));
        let lacking = format!("{} ended", counted(self.lacking, "holder"));
        let number = self.number.map(|number| ("import", number.to_string()));
        let counts = [
            ("added", thousands(self.added)),
            (
                "replaced",
                thousands(self.replaced) + &of_them.unwrap_or_default(),
            ),
            ("unchanged", thousands(self.unchanged)),
            ("outdated", thousands(self.outdated)),
        ];
        let counts = counts
            .into_iter()
            .chain(self.complete.then_some(("not in file", lacking)));
        number.into_iter().chain(counts).collect()
    }

    fn effect_table(&self) -> String {
        let lacking = self.lacking_by_class.rows().map(|(class, holders)| {
            [
                "ended: not in the file".to_owned(),
                class,
                thousands(holders),
            ]
        });
        let rows = self.effects.iter().map(|it| {
            let class = match it.kind() {
                EffectKind::Added => it.becomes.clone(),
                _ => change_of_class(&it.class, &it.becomes),
            };
            [kind(it), class, thousands(it.holders)]
        });
        table(
            ["effect", "class today", "holders"],
            &[2],
            lacking.chain(rows),
        )
    }

    /// The first example of each effect, then the second of each, and so on.
    fn examples(&self) -> Option<String> {
        let ranked = self.effects.iter().enumerate().flat_map(|(index, effect)| {
            let examples = effect.examples.iter().enumerate();
            examples.map(move |(rank, example)| (rank, index, example))
        });
        let mut examples: Vec<_> = ranked.collect();
        examples.sort_by_key(|(rank, index, _)| (*rank, *index));
        examples.truncate(EXAMPLES_LISTED);
        examples.sort_by_key(|(rank, index, _)| (*index, *rank));
        let rows = examples.iter().map(|(_, index, it)| {
            let stored = describe(it.stored.as_ref(), it.stored_additions.as_ref());
            let in_file = describe(it.in_file.as_ref(), it.additions_in_file.as_ref());
            [
                self.sheets.short(it.line),
                kind(&self.effects[*index]),
                stored,
                in_file,
            ]
        });
        let head = ["at line", "effect", "in the register", "in the file"];
        (!examples.is_empty()).then(|| format!("for example:\n{}", table(head, &[0], rows)))
    }

    fn bad_rows(&self) -> Option<String> {
        let rows = self.left_out.iter().take(BAD_ROWS_LISTED);
        let rows = rows.map(|row| {
            [
                self.sheets.short(row.line),
                row.column.clone(),
                row.message.clone(),
            ]
        });
        let rows = table(["line", "column", "why"], &[0], rows);
        let more = match self.left_out_count.saturating_sub(BAD_ROWS_LISTED as u64) {
            0 => String::new(),
            more => format!("\nand {more} more: `-o json` lists {}", self.left_out.len()),
        };
        (!self.left_out.is_empty()).then(|| format!("these rows were left out:\n{rows}{more}"))
    }
}

fn kind(effect: &ImportEffect) -> String {
    enum_word(effect.kind().as_str_name(), "EFFECT_KIND_")
}

/// Such as "large, 4 members, until 2026-05-31, then small".
fn describe(values: Option<&RowValues>, additions: Option<&RowAdditions>) -> String {
    let Some(values) = values else {
        return "no row".to_owned();
    };
    let parts = [
        Some(values.class.clone()),
        values
            .members
            .filter(|it| *it > 1)
            .map(|it| counted(it, "member")),
        values.first_day.as_ref().map(|it| format!("from {it}")),
        values.until.as_ref().map(|it| format!("until {it}")),
        values.then.as_ref().map(|it| format!("then {it}")),
        values
            .feed_reference
            .as_ref()
            .map(|it| format!("reference {it:.8}")),
        additions.and_then(|it| Some(format!("own site {}", it.own_site.as_ref()?))),
        additions.and_then(|it| {
            Some(format!(
                "next permit: {}",
                next_permit(it.next_permit.as_ref()?)
            ))
        }),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn as_messages<S: Serializer>(effects: &[ImportEffect], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(effects.iter().map(json::value))
}
