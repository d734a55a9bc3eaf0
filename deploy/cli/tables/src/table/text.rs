//! Splits a text into rows and cells: CSV with commas, tabs, semicolons or bars.
//!
//! CSV libraries follow an open quotation mark to the next one, and so turn rows into one cell. Invariant: a cell continues on
//! the next line only if it cannot hold another row. Otherwise the mark is a fault of its own line, and the next is read.

use std::{collections::VecDeque, io};

use encoding_rs::{EUC_KR, Encoding, UTF_8};
use zeroize::Zeroizing;

use super::{
    Grid, Header, TableError, TextEncoding, View, Visitor,
    code_page::{self, CodePage},
    encoding::{self, Lines, Sample},
    names::Names,
    row::cell,
    source::Input,
};
use crate::limits::{ROW_BYTES_MAX, ROW_LINE_BREAKS_MAX};

/// One for each view, unless the user names one.
const SEPARATORS: [char; 4] = [',', '\t', ';', '|'];

pub(super) const OPEN_QUOTE: &str = "a quotation mark is not closed: remove it";
pub(super) const TOO_LONG: &str = "the line is too long";
pub(super) const NOT_TEXT: &str =
    "it holds letters that cannot be read: save the file as `CSV UTF-8`";

/// A table that was saved as text.
pub(super) struct Text<'a> {
    input: Input<'a>,
    /// With the separator of the first view.
    form: TextForm,
    separators: Vec<char>,
    open_line: Option<u64>,
}

/// How a text is written.
#[derive(Clone)]
pub(super) struct TextForm {
    pub(super) encoding: &'static Encoding,
    pub(super) separator: char,
    /// The code pages that it may have. If there are any, it is read as UTF-8, which damages exactly the cells that depend on them.
    pub(super) unclear: Vec<&'static Encoding>,
    /// The code page that a text may have instead of the Korean one.
    rival: Option<&'static Encoding>,
}

impl<'a> Text<'a> {
    pub(super) fn open(mut input: Input<'a>, names: &Names<'_>) -> io::Result<Self> {
        let separator = names.options.and_then(|it| it.separator);
        let separators = separator.map_or(SEPARATORS.to_vec(), |it| vec![it.0]);
        let mut form = TextForm {
            encoding: UTF_8,
            separator: separators[0],
            unclear: Vec::new(),
            rival: None,
        };
        let given = names.options.and_then(|it| it.encoding);
        match (encoding::sample(&mut input)?, given) {
            // A saved option must not outlive a change of the export.
            (Sample::Unicode(encoding), _) | (_, Some(TextEncoding(encoding))) => {
                form.encoding = encoding
            }
            (Sample::DamagedUtf8, None) => {}
            (Sample::Other(lines), None) => match code_page::infer(&lines, names) {
                CodePage::Known(page) => form.encoding = page,
                CodePage::KoreanOr(page) => (form.encoding, form.rival) = (EUC_KR, Some(page)),
                CodePage::Unclear(pages) => form.unclear = pages,
            },
        }
        Ok(Self {
            input,
            form,
            separators,
            open_line: None,
        })
    }
}

impl TextForm {
    pub(super) fn note(&self) -> Option<String> {
        let rival = TextEncoding(self.rival?);
        Some(format!(
            "it is read as Korean, but may be {rival}: if its text is not Korean, save it as `CSV UTF-8`"
        ))
    }
}

impl Grid for Text<'_> {
    fn views(&self) -> Vec<View> {
        let view = |_| View {
            sheet: None,
            is_hidden: false,
        };
        self.separators.iter().map(view).collect()
    }

    fn text_form(&self, view: usize) -> Option<TextForm> {
        Some(TextForm {
            separator: self.separators[view],
            ..self.form.clone()
        })
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<(), TableError> {
        let mut rows = Rows {
            lines: Lines::new(&mut self.input, self.form.encoding)?,
            ahead: VecDeque::new(),
            separator: self.separators[view],
            width: header.map_or(0, Header::width),
        };
        let mut line = 1;
        while let Some((cells, lines)) = rows.next_row()? {
            if rows.lines.has_open_end && rows.ahead.is_empty() {
                self.open_line = Some(line);
            }
            let has_content = match &cells {
                // For Excel, a first line such as `sep=;` names the separator.
                Ok(cells) if line == 1 && cells[0].starts_with("sep=") => false,
                Ok(cells) => cells.iter().any(|cell| !cell.is_empty()),
                Err(_) => true,
            };
            if has_content && visit(line, cells.as_deref().map_err(|it| *it), &[]).is_break() {
                break;
            }
            line += lines as u64;
        }
        Ok(())
    }

    fn open_line(&self) -> Option<u64> {
        self.open_line
    }
}

/// The cells of a row, or what is wrong with it.
type Split = Result<Vec<String>, &'static str>;

struct Rows<'a, 'b> {
    lines: Lines<'a, 'b>,
    /// Lines that were read and belong to no row yet.
    ahead: VecDeque<Zeroizing<String>>,
    separator: char,
    /// Cells of the header; 0 if not known.
    width: usize,
}

impl Rows<'_, '_> {
    /// A row, and the number of its lines.
    fn next_row(&mut self) -> io::Result<Option<(Split, usize)>> {
        if !self.read_ahead(1)? {
            return Ok(None);
        }
        let mut row = (split(&self.ahead[0], self.separator), 1);
        if row.0 == Err(OPEN_QUOTE) {
            row = self.continued()?.unwrap_or(row);
        }
        self.ahead.drain(..row.1);
        Ok(Some(row))
    }

    /// The row whose first line ends within a cell. `None`: the quotation mark is a mistake.
    fn continued(&mut self) -> io::Result<Option<(Split, usize)>> {
        let mut text = self.ahead[0].clone();
        for lines in 2..=ROW_LINE_BREAKS_MAX + 1 {
            if !self.read_ahead(lines)? {
                break;
            }
            text.push('\n');
            text.push_str(&self.ahead[lines - 1]);
            match split(&text, self.separator) {
                Err(OPEN_QUOTE) => {}
                Ok(cells) if !self.may_hide_a_row(&cells) => return Ok(Some((Ok(cells), lines))),
                _ => break,
            }
        }
        Ok(None)
    }

    /// A cell that reaches into the next row has that row's share of separators, or leaves a wrong number of cells.
    fn may_hide_a_row(&self, cells: &[String]) -> bool {
        let broken = cells.iter().filter(|cell| cell.contains('\n'));
        let separators: usize = broken.map(|it| it.matches(self.separator).count()).sum();
        separators > 0 && (cells.len() != self.width || separators + 1 >= self.width)
    }

    /// Whether the file has that many more lines.
    fn read_ahead(&mut self, lines: usize) -> io::Result<bool> {
        while self.ahead.len() < lines {
            let Some(line) = self.lines.next_line()? else {
                return Ok(false);
            };
            self.ahead.push_back(line);
        }
        Ok(true)
    }
}

/// At least one cell.
fn split(text: &str, separator: char) -> Split {
    if text.len() > ROW_BYTES_MAX {
        return Err(TOO_LONG);
    }
    let mut cells = Vec::new();
    let mut rest = text;
    loop {
        let start = rest.trim_start_matches([' ', '\u{feff}']);
        let quoted = start.strip_prefix('"').map(quoted_part).transpose()?;
        // Separators between quotation marks belong to the cell.
        let from = quoted.map_or(0, |inside| inside.len() + 2);
        let end = start[from..].find(separator).map(|end| from + end);
        let (saved, after) = start.split_at(end.unwrap_or(start.len()));
        cells.push(match quoted {
            Some(inside) if saved[from..].trim().is_empty() => cell(&inside.replace("\"\"", "\"")),
            // Such as `"Example" Pharmacy`.
            _ => cell(saved),
        });
        match after.strip_prefix(separator) {
            Some(next) => rest = next,
            None => return Ok(cells),
        }
    }
}

/// The text before the closing quotation mark. Two marks in a row stand for one.
fn quoted_part(text: &str) -> Result<&str, &'static str> {
    let mut from = 0;
    loop {
        let mark = from + text[from..].find('"').ok_or(OPEN_QUOTE)?;
        if !text[mark + 1..].starts_with('"') {
            return Ok(&text[..mark]);
        }
        from = mark + 2;
    }
}
