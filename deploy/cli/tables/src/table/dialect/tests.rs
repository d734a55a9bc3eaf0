//! Each kind of table in other dialects.

#![allow(clippy::unwrap_used, reason = "tests")]

mod columns;
mod date_cells;
mod months;
mod random;

use std::ops::ControlFlow;

use encoding_rs::{EUC_KR, Encoding, WINDOWS_874, WINDOWS_1251, WINDOWS_1252, WINDOWS_1256};
use jiff::tz::TimeZone;
use quorate_proto::program::Program;

use super::*;
use crate::{
    Findings, Source, TableError, landmarks,
    paper_list::{self, ListContext},
    register::{self, sample},
    sites,
    table::{glossary::Entry, tests::xlsx},
    tills,
};

/// 4 March 2026, 15:00 UTC.
const NOW_MS: i64 = 1_772_636_400_000;

const LIMA: &str = "America/Lima";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reader {
    Register,
    /// The register of a program whose rations are for each member.
    Households,
    Ids,
    List,
    Sites,
    Orders,
    Withdrawals,
    Landmarks,
}

/// The rows that were passed on, and then the bad ones; or the refusal.
type Outcome = Result<(Vec<String>, Dialect), String>;

fn read(reader: Reader, zone: &str, bytes: &[u8], options: &TableOptions) -> Outcome {
    let time_zone = TimeZone::get(zone).unwrap();
    let source = Source::from(bytes)
        .options(options.clone())
        .local_to(&time_zone);
    let mut rows = Vec::new();
    let findings = match reader {
        Reader::Register | Reader::Households | Reader::Ids => {
            holders(reader, zone, source, &mut rows)
        }
        Reader::List => sales(&time_zone, source, &mut rows),
        Reader::Orders | Reader::Withdrawals => {
            let read = if reader == Reader::Orders {
                tills::read_orders(source)
            } else {
                tills::read_withdrawals(source)
            };
            read.map(|(lines, findings)| {
                rows.extend(
                    lines
                        .iter()
                        .map(|it| format!("{} {:?}", it.site, it.number)),
                );
                findings
            })
        }
        Reader::Sites => {
            let file = sites::read(source).map_err(|error| error.to_string())?;
            let sites = file.sites.iter();
            rows.extend(sites.map(|it| {
                format!(
                    "{} {} {} {} {:?} {:?}",
                    it.name, it.address, it.code, it.site_type, it.latitude, it.longitude
                )
            }));
            rows.extend(file.bad_rows.iter().map(|it| format!("bad: {}", it.fault)));
            return Ok((rows, file.dialect));
        }
        Reader::Landmarks => {
            let file = landmarks::read(source).map_err(|error| error.to_string())?;
            rows.extend(
                file.landmarks
                    .iter()
                    .map(|it| format!("{} {:?}", it.name, it.coordinates)),
            );
            return Ok((rows, file.dialect));
        }
    };
    let findings =
        findings.inspect_err(|_| assert_eq!(rows, [""; 0], "passed on before a refusal"));
    let findings = findings.map_err(|error| error.to_string())?;
    rows.extend(findings.bad_lines.iter().map(|it| format!("bad: {it}")));
    Ok((rows, findings.dialect))
}

fn holders(
    reader: Reader,
    zone: &str,
    source: Source<'_>,
    rows: &mut Vec<String>,
) -> Result<Findings, TableError> {
    let mut draft = sample::program(&["9{6}"], reader == Reader::Households).to_draft();
    draft.time_zone = zone.to_owned();
    let program = Program::new(draft).unwrap();
    let context = sample::context(&program);
    if reader == Reader::Ids {
        return register::read_ids(source, &context, |_, id| {
            rows.push(id.number);
            ControlFlow::Continue(())
        });
    }
    register::read(source, &context, |row| {
        let (id, it) = (
            row.citizen.unwrap().number,
            quorate_proto::admin::Entitlement::from(&row.values.unwrap()),
        );
        let text = format!("{id} {} {} {} {}", it.class, it.members, it.until, it.then);
        rows.push(text.trim_end().to_owned());
        ControlFlow::Continue(())
    })
}

fn sales(
    zone: &TimeZone,
    source: Source<'_>,
    rows: &mut Vec<String>,
) -> Result<Findings, TableError> {
    let products = [("petrol", "L", 3), ("diesel", "L", 3), ("rice", "g", 0)];
    let program = paper_list::tests::program(&products, "9{6}");
    let context = ListContext {
        zone,
        now_ms: NOW_MS,
        ..paper_list::tests::context(&program)
    };
    let list = paper_list::read(source, &context)?;
    rows.extend(list.lines.iter().map(|line| {
        let at = zone.to_datetime(jiff::Timestamp::from_millisecond(line.sale.sold_at_ms).unwrap());
        let (sale, exact) = (&line.sale.sale, line.exact.unwrap());
        let (id, product) = (sale.citizen.to_message().number, sale.product.unwrap());
        format!("{} {id} {product} {}", at.strftime("%F %R"), exact.quantity)
    }));
    Ok(list.findings)
}

/// Options as the file of a dialect has them, in JSON with single quotes.
fn options(text: &str) -> TableOptions {
    serde_json::from_str(&format!("{{{}}}", text.replace('\'', "\""))).unwrap()
}

/// The rows joined by ` | `, or the refusal.
fn said(reader: Reader, zone: &str, bytes: impl AsRef<[u8]>, given: &str) -> String {
    match read(reader, zone, bytes.as_ref(), &options(given)) {
        Ok((rows, _)) => rows.join(" | "),
        Err(refusal) => refusal,
    }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in: {text}");
}

/// What becomes of a register with these last days.
fn last_days(zone: &str, title: &str, days: &[&str], given: &str) -> String {
    let rows: String = days
        .iter()
        .map(|day| format!("100001,small,{day}\n"))
        .collect();
    said(
        Reader::Register,
        zone,
        format!("id,class,{title}\n{rows}"),
        given,
    )
    .replace("100001 small 1 ", "")
}

/// What becomes of a list with these quantities of petrol.
fn quantities(zone: &str, separator: &str, cells: &[&str], given: &str) -> String {
    let rows: String = cells
        .iter()
        .map(|it| format!("2026-03-03 09:00;100001;petrol;\"{it}\"\n"))
        .collect();
    let text = format!("date;id;product;quantity\n{rows}").replace(';', separator);
    said(Reader::List, zone, text, given).replace("2026-03-03 09:00 100001 petrol ", "")
}

#[test]
fn any_row_or_the_header_shows_the_order_of_all_dates() {
    for (title, days, expected) in [
        (
            "until",
            &["01/07/2026", "31/12/2026"][..],
            "2026-07-01 | 2026-12-31",
        ),
        (
            "until",
            &["01/07/2026", "12/31/2026"],
            "2026-01-07 | 2026-12-31",
        ),
        (
            "until",
            &["12/31/2026", "31/12/2026", "5/5/2026"],
            "2026-12-31 | 2026-12-31 | 2026-05-05",
        ),
        ("until", &["01.07.2026"], "2026-07-01"),
        ("until", &["1/7/26", "12/31/26"], "2026-01-07 | 2026-12-31"),
        (
            "until",
            &["31-Dec-26", "2026-12-31 23:59:59", "9999-12-31"],
            "2026-12-31 | 2026-12-31 | 9999-12-31",
        ),
        ("until (dd/mm/yyyy)", &["01/07/2026"], "2026-07-01"),
        ("until (DD/MM/AAAA)", &["01/07/26"], "2026-07-01"),
        ("until [mm-dd-yyyy]", &["01-07-2026"], "2026-01-07"),
    ] {
        assert_eq!(
            last_days(LIMA, title, days, ""),
            expected,
            "{title} {days:?}"
        );
    }
}

#[test]
fn an_order_that_nothing_shows_is_asked_for() {
    for days in [
        &["01/07/2026"][..],
        &["31/12/2026", "12/31/2026", "01/07/2026"],
        &["01.07.26"],
    ] {
        assert_has(
            &last_days(LIMA, "until", days, ""),
            "add --date-order dmy or --date-order mdy",
        );
        assert!(last_days(LIMA, "until", days, "'date_order': 'dmy'").ends_with("2026-07-01"));
    }
}

#[test]
fn a_saved_option_that_the_file_contradicts_stops_it() {
    let days = last_days(
        LIMA,
        "until",
        &["01/07/2026", "12/31/2026"],
        "'date_order': 'dmy'",
    );
    assert_has(
        &days,
        "line 3, until: the date contradicts the option: add --date-order mdy",
    );
    let numbers = quantities(LIMA, ";", &["1.250", "2.5"], "'decimal_mark': 'comma'");
    assert_has(&numbers, "add --decimal-mark point");
    assert_has(
        &last_days(LIMA, "until", &["2569-01-01"], "'calendar': 'hijri'"),
        "--calendar buddhist",
    );
    let site = "code,name,addr,latitude,longitude,type\n1,Süß,a,,,1\n";
    assert_has(
        &said(Reader::Sites, LIMA, site, "'encoding': 'windows-1252'"),
        "Süß",
    );
}

#[test]
fn the_day_of_a_sale_is_recent() {
    let day = |zone, day| {
        said(
            Reader::List,
            zone,
            format!("date,time,id,product,quantity\n{day},9h10,100001,rice,5\n"),
            "",
        )
    };
    // The other reading is in the future; or it is long ago, and unusual in Peru.
    assert_has(&day("UTC", "03/04/2026"), "2026-03-04 09:10");
    assert_has(&day(LIMA, "01/03/26"), "2026-03-01 09:10");
    assert_has(&day(LIMA, "03/01/2026"), "--date-order");
    assert_has(&day(LIMA, "02/03/2026"), "--date-order");
}

#[test]
fn a_title_or_a_total_raises_no_question() {
    let text = "01/07/2026,1.250\ndate,quantity,id,product\n2026-03-03 09:00,\"2,5\",100001,petrol\nTotal,1.250\n";
    assert_eq!(
        said(Reader::List, LIMA, text, ""),
        "2026-03-03 09:00 100001 petrol 2.5"
    );
}

#[test]
fn another_calendar_is_taken_where_it_is_used_and_asked_for_elsewhere() {
    for (zone, calendar, written, expected) in [
        ("Asia/Bangkok", "buddhist", "๓๑/๑๒/๒๕๖๘", "2025-12-31"),
        ("Asia/Tehran", "persian", "۱۴۰۵/۰۲/۳۱", "2026-05-21"),
        ("Asia/Riyadh", "hijri", "01.09.1445", "2024-03-11"),
        ("Asia/Taipei", "minguo", "115/12/31", "2026-12-31"),
    ] {
        let (days, expected) = ([written, "2027-01-31"], format!("{expected} | 2027-01-31"));
        assert_eq!(last_days(zone, "until", &days, ""), expected);
        assert_has(
            &last_days(LIMA, "until", &days, ""),
            &format!("add --calendar {calendar}"),
        );
        assert_eq!(
            last_days(LIMA, "until", &days, &format!("'calendar': '{calendar}'")),
            expected
        );
    }
    assert_has(
        &last_days("Asia/Riyadh", "until", &["1405/12/29"], ""),
        "add --calendar persian",
    );
    assert_has(
        &last_days(LIMA, "until", &["31/12/69"], ""),
        "add --calendar buddhist",
    );
    assert_eq!(
        last_days(LIMA, "until", &["2568-12-31"], "'calendar': 'gregorian'"),
        "2568-12-31"
    );
}

#[test]
fn digits_that_a_code_page_has_lost_are_named() {
    assert_has(&last_days(LIMA, "until", &["??/?/?"], ""), "lost letters");
    assert_has(&quantities(LIMA, ";", &["0?75"], ""), "lost letters");
}

#[test]
fn all_rows_show_the_decimal_mark() {
    for (separator, cells, expected) in [
        (",", &["12,345", "0,750"][..], "12.345 | 0.75"),
        (";", &["12,345"], "12.345"),
        (";", &["1.250"], "1.25"),
        (",", &["12,5", "12.5"], "12.5 | 12.5"),
        (";", &["2.5E+00", "1,25E+01", "5.0E-01"], "2.5 | 12.5 | 0.5"),
        (",", &["1,250", "1,234.5 L"], "1250 | 1234.5"),
        (";", &["1\u{a0}250,5"], "1250.5"),
        (
            ",",
            &["٢٫٥", "١٢٫٣٤٥", "١٬٢٥٠", "২"],
            "2.5 | 12.345 | 1250 | 2",
        ),
    ] {
        assert_eq!(
            quantities(LIMA, separator, cells, ""),
            expected,
            "{cells:?}"
        );
    }
    for (zone, separator, cells) in [
        (LIMA, ",", &["1,250"][..]),
        (LIMA, ";", &["1.250", "2,5"]),
        ("Europe/Berlin", ";", &["1.250"]),
    ] {
        assert_has(
            &quantities(zone, separator, cells, ""),
            "--decimal-mark comma",
        );
    }
    assert_eq!(
        quantities(LIMA, ",", &["1,250", "2.500"], "'decimal_mark': 'point'"),
        "1250 | 2.5"
    );
}

#[test]
fn a_number_cell_of_a_workbook_is_the_same_under_any_decimal_mark() {
    let row = |quantity| ["2026-03-03 09:00", "100001", "petrol", quantity];
    let sheet = [
        &["date", "id", "product", "quantity"][..],
        &row("number 12.345"),
        &row("1,250"),
        &row("number 4.199999999999999"),
    ];
    let read = said(
        Reader::List,
        LIMA,
        xlsx(&[("list", &sheet)]),
        "'decimal_mark': 'comma'",
    );
    assert_eq!(
        read.replace("2026-03-03 09:00 100001 petrol ", ""),
        "12.345 | 1.25 | 4.2"
    );
}

#[test]
fn a_unit_in_the_header_must_be_that_of_the_product() {
    let text = "date,id,product,quantity (L)\n2026-03-03 09:00,100001,diesel,5\n2026-03-03 09:00,100001,rice,5\n";
    assert_has(
        &said(Reader::List, LIMA, text, ""),
        "diesel 5 | bad: line 3, quantity",
    );
    let (text, mapped) = (
        text.replace("(L)", "(g)"),
        "'columns': {'quantity': 'quantity (g)'}",
    );
    assert_has(
        &said(Reader::List, LIMA, &text, mapped),
        "bad: line 2, quantity",
    );
}

#[test]
fn an_unknown_column_that_holds_a_missing_one_is_asked_about() {
    for (title, day) in [
        ("expiry date", "2026-02-28"),
        ("hasta", "2020-01-01"),
        ("son gün", "2027-01-31"),
    ] {
        let asked = format!("add --column \"until={title}\" or --ignore-column \"{title}\"");
        assert_has(&last_days(LIMA, title, &["", day], ""), &asked);
        assert_eq!(
            last_days(
                LIMA,
                title,
                &[day],
                &format!("'columns': {{'until': '{title}'}}")
            ),
            day
        );
        assert_eq!(
            last_days(
                LIMA,
                title,
                &[day],
                &format!("'ignore_columns': ['{title}']")
            ),
            "100001 small 1"
        );
    }
    for (reader, text, column) in [
        (
            Reader::List,
            "date,id,quantity,x\n2026-03-03 09:00,100001,5,Diesel\n",
            "product=x",
        ),
        (
            Reader::List,
            "date,id,quantity,item\n2026-03-03 09:00,100001,5,gasoil\n",
            "product=item",
        ),
        (
            Reader::List,
            "date,id,product,quantity,at\n2026-03-03,100001,rice,5,09:00\n",
            "time=at",
        ),
        (
            Reader::Register,
            "id,class,until,afterwards\n100001,small,2027-01-01,large\n",
            "then=afterwards",
        ),
        (
            Reader::List,
            "date,id,product,quantity,x\n2026-03-03 09:00,100001,petrol,5,gal\n",
            "unit=x",
        ),
        (
            Reader::List,
            "date,id,product,quantity,units\n2026-03-03 09:00,100001,petrol,5,Can(s)\n",
            "unit=units",
        ),
        (Reader::Orders, "code,counters\nA1,3\n", "tills=counters"),
    ] {
        assert_has(
            &said(reader, LIMA, text, ""),
            &format!("--column \"{column}\""),
        );
    }
}

#[test]
fn a_harmless_column_is_not_asked_about() {
    let text = "id,class,name,address,postcode,date of birth,amended on,floor,previous class,expiry\n\
        100001,small,Sample,Street 1,50667,01/07/1980,2026-03-04,3,large,\n";
    assert_eq!(said(Reader::Register, LIMA, text, ""), "100001 small 1");
    // Who gets a card does not depend on these.
    assert_eq!(
        said(
            Reader::Ids,
            LIMA,
            "id,until,family size\n100001,01/07/1448,4\n",
            ""
        ),
        "100001"
    );
    let text = "item,date,id,quantity,product,printed\n1,2026-03-03 09:00,100001,5,rice,10:00\n";
    assert_eq!(
        said(Reader::List, LIMA, text, ""),
        "2026-03-03 09:00 100001 rice 5"
    );
}

#[test]
fn headers_are_read_and_explained_in_the_language_of_the_place() {
    let text = "Cédula;Categoria;Válido hasta\n100001;small;31/12/2026\n";
    let bytes = WINDOWS_1252.encode(text).0;
    let (rows, dialect) = read(Reader::Register, "UTC", &bytes, &options("")).unwrap();
    assert_eq!(rows, ["100001 small 1 2026-12-31"]);
    assert_eq!(
        dialect.to_string(),
        "read as: windows-1252, separator semicolon, date order dmy, gregorian calendar, class in `Categoria`, id in `Cédula`, until in `Válido hasta`"
    );
    let missing = |zone| said(Reader::List, zone, "date,id\n", "");
    assert_has(
        &missing(LIMA),
        "no column `quantity` (cantidad); if a column has another header, add --column \"quantity=HEADER\"",
    );
    assert_has(&missing("Asia/Seoul"), "`quantity` (수량)");
    assert!(missing("UTC").is_ascii());
    assert_eq!(
        said(
            Reader::Register,
            LIMA,
            "documento,clase\nid,class\n100001,small\n",
            ""
        ),
        "100001 small 1"
    );
}

#[test]
fn a_command_without_the_options_is_not_told_to_add_one() {
    for text in [
        "code,counters\nA1,3\n",
        "code,tills\nA1,2.000\n",
        "shop\nA1\n",
        "코드,site_code\nA1,A2\n",
    ] {
        let refusal = tills::read_orders(text.as_bytes()).unwrap_err().to_string();
        assert!(!refusal.contains("--"), "{refusal}");
    }
}

#[test]
fn an_option_that_fits_nothing_is_refused() {
    for (given, cause) in [
        (
            "'columns': {'untill': 'x'}",
            "this table has the columns id, class",
        ),
        (
            "'columns': {'until': 'y'}",
            "no column `y`, which --column gives for `until`",
        ),
        ("'columns': {'until': 'x', 'then': 'X'}", "twice"),
        ("'separator': 'tab'", "--separator"),
    ] {
        assert_has(&last_days(LIMA, "x", &["2027-01-01"], given), cause);
    }
}

#[test]
fn a_short_text_in_a_code_page_is_read_at_home_and_with_its_name() {
    let site = |page: &'static Encoding, name| {
        let text = format!("code;name;addr;latitude;longitude;type\n1;{name};a;;;1\n");
        page.encode(&text).0.into_owned()
    };
    for (page, home, name) in [
        (WINDOWS_1252, "Europe/Berlin", "Apotheke Süß"),
        (WINDOWS_1256, "Africa/Cairo", "صيدلية النور"),
        (WINDOWS_1251, "Europe/Moscow", "Аптека"),
        (WINDOWS_874, "Asia/Bangkok", "ร้านขายยา"),
        (EUC_KR, "Asia/Seoul", "약국"),
    ] {
        let bytes = site(page, name);
        assert!(
            said(Reader::Sites, home, &bytes, "").starts_with(name),
            "{name}"
        );
        let given = format!("'encoding': '{}'", TextEncoding(page));
        assert!(
            said(Reader::Sites, "UTC", &bytes, &given).starts_with(name),
            "{name}"
        );
    }
}

#[test]
fn bytes_in_a_column_that_is_not_read_cost_no_row() {
    let text = b"id;class;nombre\n100001;small;Mu\xf1oz\n100002;small;\xff\x81\n";
    for zone in ["UTC", LIMA, "Asia/Seoul"] {
        assert_eq!(
            said(Reader::Register, zone, text, ""),
            "100001 small 1 | 100002 small 1"
        );
    }
}

#[test]
fn the_last_of_many_rows_counts() {
    let mut text = format!(
        "code;name;addr;latitude;longitude;type\n{}",
        ";;;;;\n".repeat(200_000)
    )
    .into_bytes();
    text.extend(b"1;S\xfc\xdf;a;;;1");
    assert_has(&said(Reader::Sites, "Europe/Berlin", text, ""), "Süß");
    let mut days = vec!["01/07/2026"; 5000];
    days.push("12/31/2026");
    assert!(last_days(LIMA, "until", &days, "").starts_with("2026-01-07"));
}
