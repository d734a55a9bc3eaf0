//! Every limit of this crate, with its reason.

/// Largest file of sites or of recorded levels, bytes: three times the stock levels that all sites of a country recorded in
/// March 2020.
pub(crate) const FILE_BYTES_MAX: u64 = 512 << 20;

/// Largest paper list or file of landmarks, bytes: the most lines of a list, with 670 bytes each.
pub(crate) const LIST_BYTES_MAX: u64 = 64 << 20;

/// Largest file of a register, bytes: a billion holders with 250 bytes each. It is never in memory as a whole.
pub(crate) const REGISTER_BYTES_MAX: u64 = 256 << 30;

/// Different rows of one holder that are compared: a permit for each month of five years. Beyond that, the most distant go.
pub(crate) const HOLDER_ROWS_MAX: usize = 64;

/// Pairs of rows for one holder that a note names.
pub(crate) const CONFLICTS_LISTED_MAX: usize = 20;

/// Most that is read from a pipe, bytes. It is held in memory, because a table is read more than once.
pub(crate) const PIPE_BYTES_MAX: u64 = 512 << 20;

/// Lines of one paper list: every sale of a busy site in five weeks.
pub(crate) const PAPER_LINES_MAX: usize = 100_000;

/// Lines of a paper list with one ID and one time: six full baskets. Dividing them into sales takes quadratic time.
pub(crate) const VISIT_LINES_MAX: usize = 36;

/// Lines with a wrong check digit that a message names: what a person compares with the paper at once.
pub(crate) const MISFITS_LISTED_MAX: usize = 20;

/// Largest workbook once it is unpacked, bytes: twice the size of 270,000 sites as `.ods`, which is read into memory.
pub(crate) const UNPACKED_BYTES_MAX: u64 = 512 << 20;

/// Largest `.xls` file, bytes: about two million holders, on thirty full sheets. It is read into memory.
pub(crate) const XLS_BYTES_MAX: u64 = 256 << 20;

/// Cells of all sheets of an `.xls` file, 32 bytes each: thirty full sheets with eight columns.
pub(crate) const XLS_CELLS_MAX: usize = 16 << 20;

/// Characters in all cells of an `.xls` file: as many as the largest file holds without repeating any. The file has a repeated text or
/// formula once, but the library copies it into each cell.
pub(crate) const XLS_CHARACTERS_MAX: u64 = XLS_BYTES_MAX;

/// Largest list of a workbook's styles, bytes. Excel allows 65,490 styles, and each takes more memory than text.
pub(crate) const STYLES_BYTES_MAX: u64 = 16 << 20;

/// Elements in that list: sixteen for each style that Excel allows.
pub(crate) const STYLE_ELEMENTS_MAX: u64 = 1 << 20;

/// Styles of cells: what Excel allows, and as many named ones.
pub(crate) const STYLES_MAX: u64 = 2 << 16;

/// The longest text of a style times the number of styles, bytes. The library copies a format and a font's name into each style that
/// uses them. Excel's largest list of styles fits, with its longest format of 255 characters.
pub(crate) const STYLE_COPIES_BYTES_MAX: u64 = 32 << 20;

/// Different texts of an `.xlsx` file, about 56 bytes each: eight columns of a full sheet. They are all read into memory.
pub(crate) const SHARED_TEXTS_MAX: u64 = 8 << 20;

/// Longest of those texts, bytes: Excel's 32,767 characters, each written as an entity. It is copied for each cell that has it.
pub(crate) const SHARED_TEXT_BYTES_MAX: u64 = 256 << 10;

/// Sheets of a workbook: one for each day of ten years. Choosing among them takes quadratic time.
pub(crate) const SHEETS_MAX: usize = 4096;

/// Lines of one sheet in a run over all sheets: ten times what Excel has. As a power of ten, it shows the sheet in a line's number.
pub(crate) const SHEET_LINES_MAX: u64 = 10_000_000;

/// Longest row, bytes: sixty times the longest site.
pub(crate) const ROW_BYTES_MAX: usize = 64 << 10;

/// Cells of one row: the most that Excel has.
pub(crate) const ROW_CELLS_MAX: usize = 16_384;

/// Line breaks in the cells of one row of text: a remark has a few. More point to an open quotation mark.
pub(crate) const ROW_LINE_BREAKS_MAX: usize = 10;

/// Pieces of a text, 64 KiB each, from which its encoding is guessed: thousands of lines. Those in ASCII do not count.
pub(crate) const GUESSED_CHUNKS_MAX: usize = 4;

/// Rows with content among which the header is looked for: a form has a few rows of titles.
pub(crate) const HEADER_ROWS_MAX: usize = 30;

/// Bad rows that are kept to be listed, 150 bytes each. Further ones are counted.
pub(crate) const BAD_ROWS_LISTED_MAX: usize = 10_000;

/// Notes that are kept: what a person reads. Further ones are counted.
pub(crate) const NOTES_LISTED_MAX: usize = 50;
