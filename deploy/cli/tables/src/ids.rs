//! The IDs of holders in any table: a register, a paper list, or a list for cards.
//!
//! Invariant: no message repeats any part of an ID.

mod defined;
mod korean;

use std::borrow::Cow;

use quorate_client::NationalId;
use quorate_proto::id_scheme::DefinedScheme;
use zeroize::Zeroizing;

use crate::{
    DateOrder, counts,
    dates::Written,
    paper_list::ListContext,
    register::RegisterContext,
    table::{Damage, Findings, Row, plain},
};

const EMPTY: &str = "is empty";
const SCIENTIFIC: &str = "it has lost digits, because a spreadsheet has rounded it to a form such as 1.23E+11: format the column as text, and fill it again";
const LIKE_A_DATE: &str =
    "it looks like a date: if a spreadsheet has made one of it, export the column again, as text";

/// Fewer round IDs than this may be a coincidence.
const DOUBTFUL_IDS_MIN: u64 = 5;

/// Reads the IDs of one file. Without a check digit, a damaged ID can be valid, so it also looks at all of them together.
pub(crate) struct Ids {
    scheme: String,
    defined: Option<DefinedScheme>,
    now_ms: i64,
    valid: u64,
    /// Of the valid ones, those that look rounded.
    round: u64,
    /// Bit set of the [`separator`]s in IDs that look like dates.
    date_separators: u64,
    /// Bit set of the [`separator`]s in IDs that do not look like dates.
    non_date_separators: u64,
}

impl Ids {
    pub(crate) fn of_register(context: &RegisterContext) -> Self {
        let defined = context.program.defined_scheme(context.scheme);
        Self::new(context.scheme, defined.cloned(), context.now_ms)
    }

    pub(crate) fn of_list(context: &ListContext) -> Self {
        let mut definitions = context.summary.id_scheme_definitions.iter();
        let defined = definitions.find(|definition| definition.name == context.scheme);
        let defined = defined.and_then(|definition| definition.try_into().ok());
        Self::new(context.scheme, defined, context.now_ms)
    }

    fn new(scheme: &str, defined: Option<DefinedScheme>, now_ms: i64) -> Self {
        Self {
            scheme: scheme.to_owned(),
            defined,
            now_ms,
            valid: 0,
            round: 0,
            date_separators: 0,
            non_date_separators: 0,
        }
    }

    /// The number in a cell, or why it is no ID. That of a built-in scheme keeps its hyphens.
    pub(crate) fn read(&self, cell: &str) -> Result<Zeroizing<String>, Cow<'static, str>> {
        if cell.is_empty() {
            return Err(EMPTY.into());
        }
        if counts::is_scientific(&Zeroizing::new(plain(cell))) {
            return Err(SCIENTIFIC.into());
        }
        if let Some(defined) = &self.defined {
            return defined::number(defined, cell);
        }
        let number = korean::number(&self.scheme, cell, self.now_ms)?;
        let shape = NationalId::new(&*self.scheme, number.as_str()).check_shape(self.now_ms);
        shape.map_err(|error| error.to_string())?;
        Ok(number)
    }

    /// Counts the ID of a row that is used. `number`: what [`Self::read`] has made of the cell in `column`.
    pub(crate) fn count(&mut self, row: &mut Row<'_>, column: usize, number: &str) {
        self.valid += 1;
        self.round += u64::from(defined::is_round(number));
        let cell = row.text(column);
        if looks_like_date(cell) {
            self.date_separators |= separator(cell);
            row.note(column, LIKE_A_DATE);
        } else {
            self.non_date_separators |= separator(cell);
        }
    }

    /// Reports what only the file as a whole shows.
    pub(crate) fn conclude(&self, findings: &mut Findings) {
        // Under a check digit, most rounded IDs are bad rows, and the others are valid by chance.
        let bad_lines = findings.bad_lines.iter();
        let refused = bad_lines
            .filter(|it| it.message == defined::ROUNDED)
            .count() as u64;
        let (round, all) = (self.round + refused, self.valid + refused);
        if self.round > 0 && round >= DOUBTFUL_IDS_MIN && round * 2 > all {
            findings.suspect(Damage::RoundIds, || {
                format!("{round} of {all} IDs end in zeros, as if a spreadsheet had rounded them: export the column again, as text")
            });
        }
        // Among IDs such as `4587-22-13`, some look like dates by chance. A spreadsheet writes those again, in its own way.
        if self.non_date_separators != 0 && self.date_separators & !self.non_date_separators != 0 {
            findings.suspect(Damage::DateIds, || {
                "some IDs are written as dates, unlike the others: export the column again, as text".to_owned()
            });
        }
    }
}

/// Whether a text is written as `2024-12-01` or `01/12/2024`. Unlike a workbook, a text cannot show that this is no ID.
fn looks_like_date(cell: &str) -> bool {
    let written = (cell.matches(['/', '-']).count() == 2).then(|| Written::parse(cell, None).ok());
    let day = written
        .flatten()
        .and_then(|it| it.day(Some(DateOrder::Dmy), None, None).ok());
    day.is_some_and(|it| (1900..=2100).contains(&it.year()))
}

/// One bit that stands for the place and the kind of the first dash or slash in a cell.
fn separator(cell: &str) -> u64 {
    match cell.match_indices(['/', '-']).next() {
        Some((at, mark)) => 1 << (2 * at.min(31) + usize::from(mark == "/")),
        None => 1,
    }
}
