//! Tables that name sites and their tills, for enrolment codes.
//!
//! Only the column `code` is required, so the file of sites is such a table, and so are the report of tills and the table of issued
//! codes. Neither of those two has a column `tills`, which would be taken for an order.

use std::collections::{HashMap, hash_map::Entry};

use quorate_proto::{
    ids::SiteCode,
    limits::{ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX},
};

use crate::{
    counts,
    limits::FILE_BYTES_MAX,
    sites::{self, CODE_COLUMN},
    table::{self, Column, Fault, Findings, Layout, Row, Source, TableError, plain},
};

const ORDERS: Layout = Layout {
    name: "tills",
    columns: &[CODE_COLUMN, Column::optional(&["tills"], &["계산대수"])],
    bytes_max: FILE_BYTES_MAX,
    rows_max: usize::MAX,
};
const WITHDRAWALS: Layout = Layout {
    name: "withdrawals",
    columns: &[
        CODE_COLUMN,
        Column::optional(&["till"], &["계산대", "device", "device_id"]),
    ],
    ..ORDERS
};
const SITE: usize = 0;
const NUMBER: usize = 1;

/// A valid row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SiteLine {
    /// Of the file, from 1.
    pub line: u64,
    /// The site.
    pub site: SiteCode,
    /// What the second column says; `None`: it names no number, or there is no such column.
    pub number: Option<u16>,
}

/// Reads how many tills each site should have: `code` and optionally `tills`, which may be 0. A site counts once.
///
/// # Errors
/// See [`TableError`].
pub fn read_orders<'a>(
    source: impl Into<Source<'a>>,
) -> Result<(Vec<SiteLine>, Findings), TableError> {
    let (mut lines, mut earlier) = (Vec::new(), HashMap::new());
    let findings = table::read(source.into(), &ORDERS, |row| {
        let max = ENROLLED_WITH_CODE_MAX.into();
        let line = line(row, |cell| match counts::without_decimals(cell) {
            "0" => Ok(Some(0)),
            _ => number(cell, max)
                .map(Some)
                .ok_or(format!("must be a whole number from 0 to {max}")),
        })?;
        match earlier.entry(line.site) {
            Entry::Vacant(new) => lines.push(*new.insert(line)),
            Entry::Occupied(it) if it.get().number == line.number => {}
            Entry::Occupied(it) => {
                let (site, before) = (line.site, row.sheets().line(it.get().line));
                let message = format!("site {site} has another number of tills on {before}");
                return Err(Fault::new("", message));
            }
        }
        Ok(())
    })?;
    Ok((lines, findings))
}

/// Reads whose codes are withdrawn: `code` and optionally `till`, such as `till-2` or `2`. `all` stands for the whole site, as a
/// table without that column does.
///
/// # Errors
/// See [`TableError`].
pub fn read_withdrawals<'a>(
    source: impl Into<Source<'a>>,
) -> Result<(Vec<SiteLine>, Findings), TableError> {
    let mut lines = Vec::new();
    let findings = table::read(source.into(), &WITHDRAWALS, |row| {
        if row.title(NUMBER).is_some() && row.text(NUMBER).is_empty() {
            let why = "is empty: name a till, or write `all` for every code of the site";
            return Err(row.fault(NUMBER, why));
        }
        lines.push(line(row, |cell| {
            if cell == "all" {
                return Ok(None);
            }
            let digits = cell
                .strip_prefix("till")
                .map(|it| it.trim_start_matches(['-', ' ']));
            let number = number(digits.unwrap_or(cell), TILL_NUMBER_MAX);
            number.map(Some).ok_or(format!(
                "must be a till from till-1 to till-{TILL_NUMBER_MAX}, or its number"
            ))
        })?);
        Ok(())
    })?;
    Ok((lines, findings))
}

fn line(
    row: &mut Row<'_>,
    read: impl Fn(&str) -> Result<Option<u16>, String>,
) -> Result<SiteLine, Fault> {
    let site = sites::code(row, SITE)?;
    let cell = plain(row.text(NUMBER)).to_lowercase();
    let number = if cell.is_empty() {
        Ok(None)
    } else {
        read(&cell)
    };
    Ok(SiteLine {
        line: row.line,
        site,
        number: number.map_err(|fault| row.fault(NUMBER, fault))?,
    })
}

fn number(cell: &str, max: u16) -> Option<u16> {
    let number = u16::try_from(counts::quantity(cell)?).ok();
    number.filter(|number| *number <= max)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn seen((lines, findings): (Vec<SiteLine>, Findings)) -> (String, Vec<u64>) {
        let lines = lines
            .iter()
            .map(|it| format!("{} {:?}", it.site, it.number));
        let bad = findings.bad_lines.iter().map(|it| it.line);
        (lines.collect::<Vec<_>>().join(", "), bad.collect())
    }

    #[test]
    fn a_site_is_ordered_once_and_a_wrong_number_is_named() {
        let text = "Code;Tills\nA1;2,00\nA1;2\nB2;\nC3;0\nA1;3\nD4;33\nE5;two\nF 6;1\n";
        let expected = "A1 Some(2), B2 None, C3 Some(0)".to_owned();
        let read = read_orders(text.as_bytes()).unwrap();
        assert_eq!(seen(read), (expected, vec![6, 7, 8, 9]));
    }

    #[test]
    fn a_till_that_cannot_be_read_does_not_stand_for_its_whole_site() {
        let text = "site_code,till\nA1,till-2\nA1,Till 3\nA1,4\nB2,All\nC3,0\nD4,pump-1\nE5,till-\nF6,\nG7\n";
        let expected = "A1 Some(2), A1 Some(3), A1 Some(4), B2 None".to_owned();
        let read = read_withdrawals(text.as_bytes()).unwrap();
        assert_eq!(seen(read), (expected, vec![6, 7, 8, 9, 10]));
    }
}
