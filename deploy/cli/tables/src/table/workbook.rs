//! The rows of `.xlsx`, `.xls` and `.ods` files. A cell becomes the text that a person would type for what it shows.
//!
//! Invariant: a cell whose value the file does not have, such as a formula that was never computed, is never read as an empty one.

mod date_format;
mod digit_format;
mod ods;
mod rows;
mod size;
#[cfg(test)]
mod tests;
mod value;
mod xls;
mod xlsx;

use calamine::{Reader, SheetType, SheetVisible};
use quick_xml::events::BytesStart;

use super::{Grid, TableError, View, source::Input};

/// The part of an `.ods` file that has all sheets.
const ODS_CONTENT: &str = "content.xml";

/// Opens a zip archive as the workbook that it holds.
pub(super) fn open<'a>(mut input: Input<'a>) -> Result<Box<dyn Grid + 'a>, TableError> {
    let format = size::check(&mut input)?;
    input.rewind()?;
    Ok(match format {
        Format::Xlsx => Box::new(xlsx::Book::open(input)?),
        Format::Ods => Box::new(ods::Book::open(input)?),
    })
}

/// Opens a compound file as the `.xls` workbook that it holds.
pub(super) fn open_xls<'a>(input: Input<'_>) -> Result<Box<dyn Grid + 'a>, TableError> {
    Ok(Box::new(xls::Book::open(input)?))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Xlsx,
    Ods,
}

/// The library's message is dropped: it may quote a cell.
fn unreadable<E>(_: E) -> TableError {
    TableError::Workbook
}

/// The sheets that have cells, unlike charts.
fn sheets<'a>(workbook: &impl Reader<Input<'a>>) -> Vec<View> {
    let all = workbook.sheets_metadata().iter();
    all.filter(|sheet| sheet.typ == SheetType::WorkSheet)
        .map(|sheet| View {
            sheet: Some(sheet.name.clone()),
            is_hidden: sheet.visible != SheetVisible::Visible,
        })
        .collect()
}

fn sheet_name<'a>(workbook: &impl Reader<Input<'a>>, view: usize) -> String {
    sheets(workbook).swap_remove(view).sheet.unwrap_or_default()
}

/// An attribute of an `.ods` element that counts something: 1 if it is absent, and the most if it is no number.
fn repetitions(element: &BytesStart<'_>, name: &str) -> u32 {
    let attribute = element.try_get_attribute(name).ok().flatten();
    attribute.map_or(1, |it| it.value.parse().unwrap_or(u32::MAX))
}
