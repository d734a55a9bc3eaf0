//! The options of every command that reads a table, and the file in which they are saved.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::Args;
use quorate_tables::{
    Calendar, Damage, DateCells, DateOrder, DecimalMark, Dialect, MonthCells, Separator, Source,
    Suspicions, TableOptions, TextEncoding,
};

use crate::{
    config_file,
    exit::Failure,
    hazard::{self, Hazard},
};

const HEADING: &str = "How the table is written";

/// Says what a table does not show by itself.
#[derive(Args, Clone, Debug, Default)]
#[command(about = None, long_about = None)]
pub struct TableArgs {
    /// The encoding of a CSV file that is not Unicode, such as windows-1252 or cp949 [default: inferred]
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    encoding: Option<TextEncoding>,

    /// Between the cells of a CSV file: comma, semicolon, tab, bar or another mark [default: inferred]
    #[arg(long, value_name = "MARK", help_heading = HEADING)]
    separator: Option<Separator>,

    /// Before decimals: point or comma [default: inferred]
    #[arg(long, value_name = "MARK", help_heading = HEADING)]
    decimal_mark: Option<DecimalMark>,

    /// The order of day, month and year: dmy, mdy or ymd [default: inferred]
    #[arg(long, value_name = "ORDER", help_heading = HEADING)]
    date_order: Option<DateOrder>,

    /// Of the dates: gregorian, buddhist, persian, hijri or minguo [default: inferred]
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    calendar: Option<Calendar>,

    /// What the date cells of a workbook mean: stored, or swapped if a spreadsheet has exchanged day and month [default: inferred]
    #[arg(long, value_name = "MEANING", help_heading = HEADING)]
    date_cells: Option<DateCells>,

    /// Which day a cell means that shows only a month: first or last [default: refuse it, except as a first day]
    #[arg(long, value_name = "DAY", help_heading = HEADING)]
    month_cells: Option<MonthCells>,

    /// Read the column with this header as NAME, as in "until=expiry date"; can be repeated
    #[arg(long, value_name = "NAME=HEADER", value_parser = name_and_header, help_heading = HEADING)]
    column: Vec<(String, String)>,

    /// Do not read the column with this header, whatever it holds; can be repeated
    #[arg(long, value_name = "HEADER", help_heading = HEADING)]
    ignore_column: Vec<String>,

    /// Go on despite this sign of damage, which the stop names, such as hidden-rows; can be repeated
    #[arg(long, value_name = "SIGN", help_heading = HEADING)]
    accept: Vec<Damage>,

    /// Take these options from a file that --save-dialect wrote; those on the command line replace its values
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    dialect: Option<PathBuf>,

    /// Write these options, what was inferred, and which columns were read to a TOML file; also in a dry run
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    save_dialect: Option<PathBuf>,
}

impl TableArgs {
    /// Opens a table with these options. It can be called again for a second pass, unless the path is a pipe.
    ///
    /// # Errors
    /// The table or the file of `--dialect` cannot be read.
    pub fn open(&self, path: &Path) -> Result<Source<'static>, Failure> {
        for (at, (name, _)) in self.column.iter().enumerate() {
            if self.column[..at].iter().any(|it| it.0 == *name) {
                return Err(
                    Failure::usage(format!("--column names `{name}` several times"))
                        .next("give each column one header"),
                );
            }
        }
        let source = Source::file(path)
            .map_err(|error| Failure::usage(format!("cannot read {}: {error}", path.display())))?;
        Ok(source.options(self.options()?))
    }

    /// One hazard for each sign of damage. This and [`refuse_damage`] are the only ways from a sign to the user.
    pub fn hazards(&self, suspicions: &Suspicions) -> Vec<Hazard> {
        let hazard = |(damage, effect): (&Damage, &String)| {
            Hazard::new(
                effect,
                format!("--accept {damage}"),
                self.accept.contains(damage),
            )
        };
        suspicions.iter().map(hazard).collect()
    }

    /// Stops at the signs of damage, and then saves the dialect. For a command that has neither a dry run nor hazards of its own.
    ///
    /// # Errors
    /// A sign is not accepted, or see [`Self::save`].
    pub fn confirm(&self, suspicions: &Suspicions, dialect: &Dialect) -> Result<(), Failure> {
        hazard::confirm(self.hazards(suspicions))?;
        self.save(dialect)
    }

    /// Writes the file of `--save-dialect`, if there is one. Call it after the stops: the dialect of a damaged file would excuse later ones.
    ///
    /// # Errors
    /// It cannot be written, or it exists and holds something else.
    pub fn save(&self, dialect: &Dialect) -> Result<(), Failure> {
        let Some(path) = &self.save_dialect else {
            return Ok(());
        };
        let shown = path.display();
        // A slip on the command line must not overwrite the table itself.
        if path.is_file() && saved(path).is_err() {
            let what = format!("{shown} exists and holds no dialect");
            return Err(Failure::usage(what).next("give --save-dialect another file"));
        }
        let text = toml::to_string(&dialect.added_to(self.options()?))
            .map_err(|error| Failure::unexpected(format!("cannot write {shown}: {error}")))?;
        fs::write(path, text)
            .map_err(|error| Failure::usage(format!("cannot write {shown}: {error}")))
    }

    fn options(&self) -> Result<TableOptions, Failure> {
        let saved = self.dialect.as_deref().map(saved).transpose()?;
        let given = TableOptions {
            encoding: self.encoding,
            separator: self.separator,
            decimal_mark: self.decimal_mark,
            date_order: self.date_order,
            calendar: self.calendar,
            date_cells: self.date_cells,
            month_cells: self.month_cells,
            ignore_columns: self.ignore_column.clone(),
            columns: self.column.iter().cloned().collect(),
            ..TableOptions::default()
        };
        Ok(given.or(saved.unwrap_or_default()))
    }
}

/// The same stops for a command that has no options for its table.
///
/// # Errors
/// The table has a sign of damage.
pub fn refuse_damage(path: &Path, suspicions: &Suspicions) -> Result<(), Failure> {
    hazard::refuse(suspicions.values().map(|effect| {
        Hazard::without_option(format!("{}: {effect}", path.display()))
            .remedy("correct the table, or leave it out and import it on its own later")
    }))
}

fn saved(path: &Path) -> Result<TableOptions, Failure> {
    let text = config_file::read_text(path)?;
    Ok(config_file::parse_toml(path, &text)?)
}

fn name_and_header(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=');
    let pair = pair.map(|(name, header)| (name.trim().to_lowercase(), header.trim().to_owned()));
    pair.filter(|(name, header)| !name.is_empty() && !header.is_empty())
        .ok_or("must be a column and its header, as in \"until=expiry date\"")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        table: TableArgs,
    }

    fn args(words: &[&str]) -> TableArgs {
        Command::parse_from(["import"].iter().chain(words)).table
    }

    #[test]
    fn saved_options_are_used_again_and_the_command_line_replaces_them() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("nightly.toml");
        let path = path.to_str().unwrap();
        let first = args(&[
            "--encoding=CP949",
            "--separator=;",
            "--column=until=expiry date",
            "--ignore-column=born",
            "--save-dialect",
            path,
        ]);
        let inferred = Dialect {
            date_order: Some(DateOrder::Dmy),
            ..Dialect::default()
        };
        first.save(&inferred).unwrap();
        let expected = TableOptions {
            date_order: Some(DateOrder::Dmy),
            ..first.options().unwrap()
        };
        assert_eq!(args(&["--dialect", path]).options().unwrap(), expected);

        let changed = args(&["--dialect", path, "--date-order=mdy", "--column=from=born"]);
        let changed = changed.options().unwrap();
        assert_eq!(changed.date_order, Some(DateOrder::Mdy));
        assert_eq!(
            (changed.columns.len(), changed.ignore_columns.len()),
            (2, 0)
        );
    }

    #[test]
    fn each_sign_stops_until_it_is_accepted_by_name() {
        let signs = [Damage::HiddenRows, Damage::RoundIds].map(|it| (it, format!("it has {it}")));
        let signs = Suspicions::from(signs);
        let stop = |words| hazard::refuse(args(words).hazards(&signs)).err();
        let said = stop(&["--accept=hidden-rows"]).unwrap().to_string();
        assert!(
            said.ends_with("add --accept round-ids") && !said.contains("hidden"),
            "{said}"
        );
        assert!(stop(&["--accept=hidden-rows", "--accept=round-ids"]).is_none());
        assert!(refuse_damage(Path::new("sites.csv"), &signs).is_err());
        assert!(refuse_damage(Path::new("sites.csv"), &Suspicions::new()).is_ok());
    }

    #[test]
    fn a_file_that_holds_something_else_is_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("holders.csv");
        fs::write(&path, "id,class\n").unwrap();
        let args = args(&["--save-dialect", path.to_str().unwrap()]);
        assert!(args.save(&Dialect::default()).is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "id,class\n");
    }
}
