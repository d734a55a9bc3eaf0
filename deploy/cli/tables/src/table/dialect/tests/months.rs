//! Permits that end with a month. Today is 4 March 2026.

use super::*;

#[test]
fn a_month_in_an_unread_column_stops_the_file_as_a_date_does() {
    for (title, cells) in [
        ("good thru", &["01/2026"][..]),
        ("good thru", &["never", "never", "2026-01"]),
        ("good thru", &["Jan 2026"]),
        ("good thru", &["2026년 1월"]),
        ("good thru", &["01/26"]),
        ("good thru", &["Jan-26"]),
        ("good thru", &["01.2026"]),
        ("good thru", &["202601"]),
        ("good thru", &["2026"]),
        ("lapses on", &["01/2026", "04/2026"]),
        ("lapses on", &["06/2570"]),
        ("starts", &["04/2026"]),
    ] {
        let said = last_days(LIMA, title, cells, "");
        assert_has(&said, &format!("--ignore-column \"{title}\""));
    }
}

#[test]
fn what_only_resembles_a_last_month_stops_nothing() {
    for (title, cells) in [
        ("next inspection", &["04/2026"][..]),
        ("batch", &["01/2026", "03/2026"]),
        ("latitude", &["12.2045", "-9.2031"]),
        ("flat", &["10/28"]),
        ("customer", &["202701"]),
        ("ship to", &["3/1250"]),
        ("assigned to", &["734512", "734513"]),
    ] {
        let said = last_days(LIMA, title, cells, "");
        assert_eq!(
            said.trim_start_matches(['|', ' ']),
            "100001 small 1",
            "{title}"
        );
    }
}

#[test]
fn a_typed_month_is_read_only_if_an_option_says_which_day_it_means() {
    let months = ["02/2028", "Jan 2027"];
    assert_has(&last_days(LIMA, "until", &months, ""), "--month-cells last");
    assert_eq!(
        last_days(LIMA, "until", &months, "'month_cells': 'last'"),
        "2028-02-29 | 2027-01-31"
    );
    for unclear in ["01/27", "201201", "06/1405"] {
        assert_has(
            &last_days(LIMA, "until", &[unclear], "'month_cells': 'last'"),
            "bad: line 2",
        );
    }
}
