//! What the sheets of an `.xls` file share: their names, strings and number formats.

use std::{collections::BTreeMap, ops::Range};

use super::records::{BEGIN, END, Records, Strings};
use crate::{
    limits::XLS_SHEETS_MAX,
    table::workbook::{
        date_format::{hides_day, shows_date},
        digit_format::DigitFormat,
    },
};

/// The version of the records since Excel 97.
const BIFF8: u16 = 0x0600;

const DATE_1904: u16 = 0x0022;
const PASSWORD: u16 = 0x002f;
const SHEET: u16 = 0x0085;
const STYLE: u16 = 0x00e0;
const SHARED_STRINGS: u16 = 0x00fc;
const CALCULATION_ENGINE: u16 = 0x01c1;
const FORMAT: u16 = 0x041e;

#[derive(Default)]
pub(super) struct Globals {
    /// Those that have cells, unlike charts and macros.
    pub(super) sheets: Vec<Sheet>,
    pub(super) strings: Strings,
    pub(super) is_1904: bool,
    /// Whether the program that saved the file names its engine for formulas. Scripts have none.
    pub(super) was_computed: bool,
    /// The number of each style's format.
    styles: Vec<u16>,
    /// The formats that the file defines, by their numbers.
    formats: BTreeMap<u16, Format>,
}

pub(super) struct Sheet {
    pub(super) name: String,
    pub(super) is_hidden: bool,
    /// Where its records are. The ranges of two sheets do not overlap.
    pub(super) bytes: Range<usize>,
}

/// What a number format does to the meaning of a number.
pub(super) enum Format {
    /// Or a time.
    Date {
        hides_day: bool,
    },
    Digits(DigitFormat),
    Nothing,
}

impl Globals {
    /// `None`: the file is damaged, has a password, or is older than Excel 97.
    pub(super) fn read(stream: &[u8]) -> Option<Self> {
        let (mut records, mut globals) = (Records(stream), Self::default());
        let (kind, mut first) = records.take()?;
        (kind == BEGIN && first.u16()? == BIFF8).then_some(())?;
        loop {
            let (kind, mut fields) = records.take()?;
            match kind {
                END => break,
                PASSWORD => return None,
                DATE_1904 => globals.is_1904 = fields.u16()? == 1,
                CALCULATION_ENGINE => globals.was_computed = true,
                STYLE => {
                    let _font = fields.u16()?;
                    globals.styles.push(fields.u16()?);
                }
                FORMAT => {
                    let number = fields.u16()?;
                    globals
                        .formats
                        .insert(number, Format::of(&fields.string()?));
                }
                SHEET => {
                    let start = fields.u32()? as usize;
                    let [visibility, kind, length] = fields.array()?;
                    let sheet = Sheet {
                        name: String::clone(&*fields.string_of(length.into())?),
                        is_hidden: visibility & 3 != 0,
                        bytes: start..stream.len(),
                    };
                    globals.sheets.extend((kind == 0).then_some(sheet));
                    (globals.sheets.len() <= XLS_SHEETS_MAX).then_some(())?;
                }
                SHARED_STRINGS => {
                    let _counts: [u8; 8] = fields.array()?;
                    while fields.has_more() {
                        globals.strings.add(&fields.string()?)?;
                    }
                }
                _ => {}
            }
        }
        let mut sheets: Vec<_> = globals.sheets.iter_mut().collect();
        sheets.sort_by_key(|sheet| sheet.bytes.start);
        let mut end = stream.len();
        for sheet in sheets.into_iter().rev() {
            sheet.bytes.end = end;
            end = sheet.bytes.start;
        }
        Some(globals)
    }

    /// `None`: there is no such style.
    pub(super) fn format(&self, style: u16) -> Option<&Format> {
        let number = self.styles.get(usize::from(style))?;
        // The built-in ones, with those of East Asia and Thailand. None of the others adds anything before a number.
        let built_in = match number {
            17 => &Format::Date { hides_day: true },
            14..=22 | 27..=36 | 45..=47 | 50..=58 | 71..=81 => &Format::Date { hides_day: false },
            _ => &Format::Nothing,
        };
        Some(self.formats.get(number).unwrap_or(built_in))
    }
}

impl Format {
    fn of(code: &str) -> Self {
        if shows_date(code) {
            return Self::Date {
                hides_day: hides_day(code),
            };
        }
        DigitFormat::parse(code).map_or(Self::Nothing, Self::Digits)
    }
}
