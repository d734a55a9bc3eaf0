//! What spreadsheet programs and databases make of dates.

use super::*;
use crate::table::tests::ods;

/// What becomes of a register with these columns beside `class`, in both formats. Dates are written as `date 2026-01-07`.
fn of_workbook(rows: &[[&str; 2]], given: &str) -> String {
    let as_days = |cell: &str| match cell.split_once(' ') {
        Some((kind @ ("date" | "month"), day)) => {
            let days = day.parse::<jiff::civil::Date>().unwrap() - jiff::civil::date(1899, 12, 30);
            format!("{kind} {}", days.get_days())
        }
        _ => cell.to_owned(),
    };
    let [in_xlsx, in_ods] = [true, false].map(|is_xlsx| {
        let cells: Vec<_> = rows
            .iter()
            .map(|row| row.map(|it| if is_xlsx { as_days(it) } else { it.to_owned() }))
            .collect();
        let mut sheet: Vec<_> = cells
            .iter()
            .map(|[id, day]| [id.as_str(), day, "small"])
            .collect();
        sheet[0][2] = "class";
        let sheet: Vec<_> = sheet.iter().map(|it| &it[..]).collect();
        let bytes = if is_xlsx {
            xlsx(&[("list", &sheet)])
        } else {
            ods(&sheet, 1)
        };
        said(Reader::Register, LIMA, bytes, given).replace("100001 small 1 ", "")
    });
    assert_eq!(in_xlsx, in_ods);
    in_ods
}

fn until(days: &[&str], given: &str) -> String {
    let rows = days.iter().map(|day| ["100001", *day]);
    of_workbook(
        &[["id", "until"]]
            .into_iter()
            .chain(rows)
            .collect::<Vec<_>>(),
        given,
    )
}

#[test]
fn a_half_converted_workbook_is_asked_about() {
    let half = ["31/12/2026", "date 2026-01-07"];
    for given in ["", "'date_order': 'dmy'"] {
        assert_has(
            &until(&half, given),
            "--date-cells swapped or --date-cells stored",
        );
    }
    assert_eq!(
        until(&half, "'date_cells': 'swapped'"),
        "2026-12-31 | 2026-07-01"
    );
    assert_eq!(
        until(&half, "'date_cells': 'stored'"),
        "2026-12-31 | 2026-01-07"
    );

    let sound = ["31/12/2026", "date 2026-01-07", "date 2026-01-20"];
    assert_eq!(until(&sound, ""), "2026-12-31 | 2026-01-07 | 2026-01-20");
    assert_has(&until(&sound, "'date_cells': 'swapped'"), "line 4, until");
}

#[test]
fn a_month_is_no_last_day_and_a_date_is_no_id() {
    let months = ["month 2026-03-31", "month 2026-03-01"];
    assert_has(
        &until(&months, "'date_cells': 'stored'"),
        "2026-03-31 | bad: line 3, until: shows no day",
    );
    assert_eq!(
        until(&months, "'month_cells': 'first'"),
        "2026-03-31 | 2026-03-01"
    );
    assert_eq!(
        of_workbook(&[["id", "first_day"], ["100001", months[1]]], ""),
        "100001 small 1"
    );
    assert_eq!(
        until(&months, "'month_cells': 'last'"),
        "2026-03-31 | 2026-03-31"
    );
    for id in ["date 2024-12-05", "month 2024-12-01"] {
        assert_has(
            &of_workbook(&[["id", "until"], [id, ""]], ""),
            "made a date of it",
        );
    }
}

#[test]
fn a_timestamp_is_read_as_its_day() {
    for cell in [
        "2026-01-31 00:00:00-05",
        "2026-01-31T00:00:00Z",
        "2026-01-31 23:59:59.999 +09:00",
        "2026-02-01 04:59:59 UTC",
        "2026-01-31 14:30",
    ] {
        assert_eq!(
            last_days(LIMA, "until", &[cell], ""),
            "2026-01-31",
            "{cell}"
        );
    }
}
