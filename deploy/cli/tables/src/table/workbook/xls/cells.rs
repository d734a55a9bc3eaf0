//! The cells of one sheet of an `.xls` file, as they are stored.

use std::collections::BTreeSet;

use calamine::Dimensions;

use super::records::{BEGIN, END, Fields, Records, Strings};
use crate::{limits::XLS_SHEET_CELLS_MAX, table::TableError};

const FORMULA: u16 = 0x0006;
const NOT_COMPUTED: u16 = 0x005e;
const SHORT_NUMBERS: u16 = 0x00bd;
const TEXT_WITH_FONTS: u16 = 0x00d6;
const MERGED: u16 = 0x00e5;
const SHARED_TEXT: u16 = 0x00fd;
const NUMBER: u16 = 0x0203;
const TEXT: u16 = 0x0204;
const BOOL_OR_ERROR: u16 = 0x0205;
const TEXT_OF_FORMULA: u16 = 0x0207;
const ROW: u16 = 0x0208;
const SHORT_NUMBER: u16 = 0x027e;

/// The flag `fDyZero` of a [`ROW`].
const IS_HIDDEN: u8 = 0x20;

#[derive(Default)]
pub(super) struct Content {
    /// In reading order.
    pub(super) cells: Vec<Cell>,
    /// The texts that are not shared with other sheets.
    pub(super) strings: Strings,
    pub(super) merged: Vec<Dimensions>,
    /// The rows that are not shown, from 0.
    pub(super) hidden: BTreeSet<u16>,
    /// Whether a formula whose result is 0 or an empty text has been computed. Scripts write these in place of a result.
    was_computed: bool,
}

pub(super) struct Cell {
    /// From 0.
    pub(super) row: u16,
    /// From 0.
    pub(super) column: u16,
    pub(super) style: u16,
    pub(super) value: Value,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Value {
    Number(f64),
    /// An index into the strings of the workbook.
    Shared(u32),
    /// An index into the strings of the sheet.
    Own(u32),
    Bool(bool),
    /// Such as `#N/A`.
    Failed,
    Uncomputed,
}

impl Content {
    /// Refuses a sheet that lacks its end.
    pub(super) fn read(records: &[u8], was_computed: bool) -> Result<Self, TableError> {
        let mut content = Self {
            was_computed,
            ..Self::default()
        };
        let (mut records, mut depth) = (Records(records), 0_u32);
        loop {
            let (kind, mut fields) = records.take().ok_or(TableError::Workbook)?;
            match (kind, depth) {
                (BEGIN, _) => depth += 1,
                (_, 0) => return Err(TableError::Workbook),
                (END, 1) => break,
                (END, _) => depth -= 1,
                (_, 1) => content.add(kind, &mut fields).ok_or(TableError::Workbook)?,
                // A chart has copies of the cells that it shows.
                _ => {}
            }
            if content.cells.len() + content.merged.len() > XLS_SHEET_CELLS_MAX {
                return Err(TableError::Expands);
            }
        }
        // Scripts write cells in any order.
        content.cells.sort_by_key(|cell| (cell.row, cell.column));
        Ok(content)
    }

    /// `None`: the record is damaged.
    fn add(&mut self, kind: u16, fields: &mut Fields<'_>) -> Option<()> {
        match kind {
            NOT_COMPUTED => self.was_computed = false,
            ROW => {
                // No cell depends on this record, so a short one is no reason to refuse the file.
                if let Some([low, high, .., flags]) = fields.array::<13>()
                    && flags & IS_HIDDEN != 0
                {
                    self.hidden.insert(u16::from_le_bytes([low, high]));
                }
            }
            MERGED => {
                for _ in 0..fields.u16()? {
                    let mut next = || fields.u16().map(u32::from);
                    let [top, bottom, left, right] = [next()?, next()?, next()?, next()?];
                    (top <= bottom && left <= right).then_some(())?;
                    self.merged
                        .push(Dimensions::new((top, left), (bottom, right)));
                }
            }
            TEXT_OF_FORMULA => {
                let formula = self.cells.last_mut();
                let formula = formula.filter(|it| it.value == Value::Uncomputed)?;
                formula.value = Value::Own(self.strings.add(&fields.string()?)?);
            }
            SHORT_NUMBERS => {
                let (row, mut column) = (fields.u16()?, fields.u16()?);
                // The last column follows the numbers.
                while fields.bytes_left() > 2 {
                    self.add_cell(SHORT_NUMBER, row, column, fields)?;
                    column = column.checked_add(1)?;
                }
                (column.checked_sub(1) == Some(fields.u16()?)).then_some(())?;
            }
            NUMBER | SHORT_NUMBER | SHARED_TEXT | TEXT | TEXT_WITH_FONTS | BOOL_OR_ERROR
            | FORMULA => {
                let (row, column) = (fields.u16()?, fields.u16()?);
                self.add_cell(kind, row, column, fields)?;
            }
            _ => {}
        }
        Some(())
    }

    fn add_cell(
        &mut self,
        kind: u16,
        row: u16,
        column: u16,
        fields: &mut Fields<'_>,
    ) -> Option<()> {
        let style = fields.u16()?;
        let value = match kind {
            NUMBER => number(f64::from_le_bytes(fields.array()?)),
            SHORT_NUMBER => number(unpacked(fields.u32()?)),
            SHARED_TEXT => Value::Shared(fields.u32()?),
            BOOL_OR_ERROR => match fields.array()? {
                [value, 0] => Value::Bool(value != 0),
                _ => Value::Failed,
            },
            FORMULA => match fields.array::<8>()? {
                // The text is in a record of its own.
                [0, .., 0xff, 0xff] => Value::Uncomputed,
                [1, _, value, .., 0xff, 0xff] => Value::Bool(value != 0),
                [3, .., 0xff, 0xff] | [0, 0, 0, 0, 0, 0, 0, 0] if !self.was_computed => {
                    Value::Uncomputed
                }
                [3, .., 0xff, 0xff] => Value::Own(self.strings.add("")?),
                [.., 0xff, 0xff] => Value::Failed,
                bytes => number(f64::from_le_bytes(bytes)),
            },
            _ => Value::Own(self.strings.add(&fields.string()?)?),
        };
        self.cells.push(Cell {
            row,
            column,
            style,
            value,
        });
        Some(())
    }
}

const fn number(value: f64) -> Value {
    if value.is_finite() {
        Value::Number(value)
    } else {
        Value::Failed
    }
}

/// A number in 30 bits: a whole one, or the upper bits of a float. The lowest bit says that it counts hundredths.
fn unpacked(bits: u32) -> f64 {
    let number = if bits & 2 == 0 {
        f64::from_bits(u64::from(bits & !3) << 32)
    } else {
        f64::from(bits.cast_signed() >> 2)
    };
    if bits & 1 == 0 {
        number
    } else {
        number / 100.0
    }
}
