//! The options by which every command that reads a table chooses the sheets of a workbook.

use clap::Args;
use quorate_tables::Source;

/// Which sheets of a workbook are read. Other options name all of these by the group `SheetArgs`.
#[derive(Args, Clone, Debug, Default)]
pub struct SheetArgs {
    /// The sheet of a workbook [default: the one that has the columns]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,

    /// Read every visible sheet of a workbook; each has its own header
    #[arg(long, conflicts_with = "sheet")]
    all_sheets: bool,

    /// A sheet that --all-sheets leaves out; may be repeated
    #[arg(
        long,
        value_name = "NAME",
        requires = "all_sheets",
        conflicts_with = "sheet"
    )]
    skip_sheet: Vec<String>,
}

impl SheetArgs {
    /// The chosen sheets of a file.
    #[must_use]
    pub fn choose<'a>(&self, source: Source<'a>) -> Source<'a> {
        if self.all_sheets {
            source.all_sheets(&self.skip_sheet)
        } else {
            source.sheet(self.sheet.as_deref())
        }
    }
}
