//! The register of a program: one row for each holder, with their class, household and dates.
//!
//! Invariants: rows are passed on as they are read, so memory does not grow with the file; an invalid row is reported by line and
//! column and does not affect the others; no message repeats a cell, since a misplaced one could hold an ID.

mod only_ids;
mod permits;
mod repeats;
pub(crate) mod sample;
#[cfg(test)]
mod tests;

use std::{cell::Cell, collections::BTreeMap, ops::ControlFlow};

use quorate_client::NationalId;
use quorate_proto::{
    admin::{FileRow, RowAdditions, RowValues},
    ids::{ClassId, SiteCode},
    limits::MEMBERS_MAX,
    program::{Allowance, Limit, Program},
    register::update::RowUpdate,
};

pub use self::{only_ids::read_ids, repeats::Repeats};
use crate::{
    counts, dates,
    ids::Ids,
    limits::REGISTER_BYTES_MAX,
    named::folded,
    table::{self, Column, Damage, Fault, Findings, Layout, Row, Source, TableError, TableOptions},
};

/// By whether `class` is required, and then by whether `members` is.
static COLUMNS: [[[Column; 8]; 2]; 2] = [
    [columns(false, false), columns(false, true)],
    [columns(true, false), columns(true, true)],
];
const ID: usize = 0;
const CLASS: usize = 1;
const MEMBERS: usize = 2;
const UNTIL: usize = 3;
const THEN: usize = 4;
const FIRST_DAY: usize = 5;
const FEED_REFERENCE: usize = 6;
const OWN_SITE: usize = 7;

/// An earlier last day gets a note.
const PLAUSIBLE_DAY_MIN: &str = "2000-01-01";

/// Databases write their day zero for no day. That of Unix is the latest.
const ZERO_DAY_MAX: &str = "1970-01-01";

/// What a spreadsheet makes of `31/12/99`, which stands for never.
const SHORT_NEVER: &str = "1999-12-31";

const CUT_OFF: &str = "the file ends before the last cell of this row: was it cut off?";

/// What every row shares.
#[derive(Debug)]
pub struct RegisterContext<'a> {
    /// The program whose register it is.
    pub program: &'a Program,
    /// The scheme of the IDs.
    pub scheme: &'a str,
    /// Unix milliseconds.
    pub now_ms: i64,
}

/// Passes each valid row to `take`, in the order of the file, until that breaks. [`Repeats`] passes one for each holder.
///
/// # Errors
/// See [`TableError`]. Rows may have been passed on before.
pub fn read<'a>(
    source: impl Into<Source<'a>>,
    context: &RegisterContext,
    mut take: impl FnMut(FileRow) -> ControlFlow<()>,
) -> Result<Findings, TableError> {
    let program = context.program;
    let (mut ids, classes) = (Ids::of_register(context), Classes::of(program));
    // One row is held back, with whether it is short, until it is known whether the file ends within it.
    let (mut last, is_wanted) = (None, Cell::new(true));
    let read_row = |row: &mut Row<'_>| {
        let number = ids.read(row.text(ID)).map_err(|why| row.fault(ID, why))?;
        let mut read = FileRow {
            line: row.line,
            citizen: Some(NationalId::new(context.scheme, number.as_str()).to_message()),
            values: Some(values(row, &classes, program)?),
            additions: None,
        };
        ids.count(row, ID, &number);
        check_last_day(row, read.values.as_ref().and_then(|it| it.until.as_deref()));
        read.additions = additions(row)?;
        if let Some((before, _)) = last.replace((read, row.is_short())) {
            is_wanted.set(take(before).is_continue());
        }
        Ok(())
    };
    let source = source.into().within(crate::settings::of_register(context));
    let mut findings = table::read_while(source, &layout(program), || is_wanted.get(), read_row)?;
    if let Some((row, is_short)) = last.filter(|_| is_wanted.get()) {
        let (line, is_open) = (row.line, findings.open_line == Some(row.line));
        if is_open && is_short {
            findings.add_bad(line, Fault::new("", CUT_OFF));
        } else {
            let _last = take(row);
            if is_open {
                findings.note_open_end();
            }
        }
    }
    ids.conclude(&mut findings);
    Ok(findings)
}

/// Whether a register has exactly the header that is [remembered](Source::remembered) of an earlier one.
#[must_use]
pub fn has_header_of(
    source: &Source<'_>,
    context: &RegisterContext,
    earlier: &TableOptions,
) -> bool {
    let source = source.clone().within(crate::settings::of_register(context));
    table::has_header_of(source, &layout(context.program), earlier)
}

/// Points out a last day that would end a permit which is meant to have no end.
fn check_last_day(row: &mut Row<'_>, until: Option<&str>) {
    const MESSAGE: &str = "this last day is before 2000, and may stand for none";
    match until.filter(|it| !it.is_empty() && *it < PLAUSIBLE_DAY_MIN) {
        Some(day) if day <= ZERO_DAY_MAX || day == SHORT_NEVER => {
            row.suspect(Damage::OddLastDays, UNTIL, MESSAGE);
        }
        // A long history has permits that really ended then.
        Some(_) => row.note(UNTIL, MESSAGE),
        None => {}
    }
}

/// Whether the size of a household changes a ration of this program.
#[must_use]
pub fn counts_members(program: &Program) -> bool {
    per_member(program).next().is_some()
}

fn layout(program: &Program) -> Layout {
    let has_classes = !program.classes().is_empty();
    Layout {
        name: "register",
        columns: &COLUMNS[usize::from(has_classes)][usize::from(counts_members(program))],
        bytes_max: REGISTER_BYTES_MAX,
        rows_max: usize::MAX,
    }
}

const fn columns(needs_class: bool, needs_members: bool) -> [Column; 8] {
    [
        Column::required(
            &["id"],
            &[
                "holder",
                "holder_id",
                "national_id",
                "id_number",
                "plate",
                "number_plate",
                "card_number",
            ],
        ),
        Column::optional(&["class"], &["category"]).required_if(needs_class),
        Column::optional(&["members"], &["household_size"]).required_if(needs_members),
        Column::optional(&["until"], &["valid_until", "last_day"]),
        Column::optional(&["then"], &["next_class"]),
        Column::optional(&["first_day"], &["valid_from"]),
        Column::optional(&["feed_reference"], &[]),
        // It has no other names: a column such as `site` may say where a holder has applied, and must not bind them to it.
        Column::optional(&["own_site"], &[]),
    ]
}

/// The limits that are for each member. A missing number of members would cut a household that has one of them to one member.
fn per_member(program: &Program) -> impl Iterator<Item = &Limit> {
    let limits = program.rules().iter().flat_map(|rule| &rule.allow);
    limits.filter(|limit| matches!(limit.allowance, Allowance::AmountPerMember(_)))
}

/// A column that the table lacks gives no value, so the stored one stays. An empty cell gives an empty value.
fn values(row: &Row<'_>, classes: &Classes, program: &Program) -> Result<RowValues, Fault> {
    let class = match row.text(CLASS) {
        "" if program.classes().is_empty() => ClassId::other().to_string(),
        "" => {
            let why = "is empty: every row needs its own, also below a merged cell; `other` stands for no class";
            return Err(row.fault(CLASS, why));
        }
        cell => classes.id(cell),
    };
    let members = match row.text(MEMBERS) {
        "" => Some(1),
        cell => counts::quantity(cell),
    };
    let members = members.ok_or_else(|| {
        let why = format!("must be a whole number from 1 to {MEMBERS_MAX}");
        row.fault(MEMBERS, why)
    })?;
    let date = |column| match row.text(column) {
        "" => Ok(String::new()),
        cell => dates::date(cell)
            .map(|date| date.to_string())
            .map_err(|why| row.fault(column, why)),
    };
    let message = RowValues {
        class,
        members: row.has(MEMBERS).then_some(members),
        first_day: row.has(FIRST_DAY).then_some(date(FIRST_DAY)?),
        until: row.has(UNTIL).then_some(date(UNTIL)?),
        then: row.has(THEN).then(|| classes.id(row.text(THEN))),
        feed_reference: row
            .has(FEED_REFERENCE)
            .then(|| row.text(FEED_REFERENCE).to_owned()),
    };
    let read = RowUpdate::read(&message, program).map(|it| it.values);
    let read = read.map_err(|error| {
        let column = match &*error.field {
            "members" => MEMBERS,
            "first_day" => FIRST_DAY,
            "until" => UNTIL,
            "then" => THEN,
            "feed_reference" => FEED_REFERENCE,
            _ => CLASS,
        };
        row.fault(column, error.why)
    })?;
    let applies =
        |it: &Limit| it.is_for(read.class) || read.then.is_some_and(|then| it.is_for(then));
    if row.text(MEMBERS).is_empty() && per_member(program).any(applies) {
        return Err(row.fault(
            MEMBERS,
            "is missing, and the ration of this class is for each member",
        ));
    }
    Ok(message)
}

/// `None`: the table has no column of own sites. The cluster checks that a site exists.
fn additions(row: &Row<'_>) -> Result<Option<RowAdditions>, Fault> {
    if !row.has(OWN_SITE) {
        return Ok(None);
    }
    let code = table::plain(row.text(OWN_SITE));
    if !code.is_empty() && SiteCode::parse(&code).is_err() {
        let why = "must be the code of a site: at most 32 letters, digits and hyphens";
        return Err(row.fault(OWN_SITE, why));
    }
    Ok(Some(RowAdditions {
        own_site: Some(code),
        next_permit: None,
    }))
}

/// The classes of a program by their [`folded`] ids and names. `None`: several have that name.
struct Classes(BTreeMap<String, Option<String>>);

impl Classes {
    fn of(program: &Program) -> Self {
        let other = ClassId::other();
        let ids = program.classes().iter().chain([&other]);
        let ids = ids.map(|id| (id.as_str(), id.as_str()));
        let names = program.languages().iter().flat_map(|names| &names.classes);
        let mut classes = BTreeMap::new();
        for (id, name) in ids.chain(names.map(|(id, name)| (&**id, &**name))) {
            let class = classes.entry(folded(name)).or_insert(Some(id.to_owned()));
            class.take_if(|class| *class != id);
        }
        Self(classes)
    }

    /// The id of the class that a cell names. If there is none, the cell itself.
    fn id(&self, cell: &str) -> String {
        let found = self.0.get(&folded(cell)).filter(|_| !cell.is_empty());
        found.and_then(Option::as_deref).unwrap_or(cell).to_owned()
    }
}
