//! The limits of the console, each with its reason.

/// Sites that a search lists: more would not be read.
pub(super) const SITES_SHOWN_MAX: usize = 20;

/// Paper sales that the help desk lists for review at once: a day's work.
pub(super) const AWAITING_SHOWN_MAX: usize = 200;

/// Rows of a report, one for each day, region and type of site: about 40 MB for the browser. Korea has 20,400 in 400 days.
pub(super) const REPORT_ROWS_MAX: usize = 100_000;

/// Sites in a ranking of statements: an inspector's week.
pub(super) const RANKED_SITES_MAX: usize = 20;

/// Lines of statements that the page offers as a file: about 15 MB. It shows the sums of any number.
pub(super) const STATEMENT_LINES_MAX: usize = 100_000;

/// Unsettled sales that are listed for one site: a day of a pump that settles nothing.
pub(super) const UNSETTLED_SHOWN_MAX: usize = 200;

/// Rows of the help desk's report, which the page shows in one table: a month of 300 operators.
pub(super) const HELP_DESK_ROWS_MAX: usize = 10_000;

/// Examples on which a program is tried at once. Each may search 430 days for the next possible sale, twice.
pub(super) const EXAMPLES_MAX: usize = 20;

/// Earlier purchases of one example: about one a week for a year.
pub(super) const EXAMPLE_PURCHASES_MAX: usize = 50;
