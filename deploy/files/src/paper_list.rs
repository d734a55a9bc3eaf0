//! A list of sales on paper, typed in as CSV. Pure.
//!
//! Invariants: an invalid line is reported by number and column and does not affect the others; no error repeats any
//! part of an ID; the same line of the same list always gets the same request id, whichever terminal of the site reads the
//! list and in whatever order the lines are.

use std::{collections::BTreeMap, io};

use jiff::tz::TimeZone;
use quorate_client::{NationalId, PaperListKey, PaperSale, Proxy, SaleRequest};
use quorate_proto::ids::{GroundId, ProductId, ProgramId, SiteCode};
use zeroize::Zeroizing;

use crate::{dates, ids, limits::PAPER_LINES_MAX, table::Table};

/// The names of the columns in each language.
const COLUMNS: [[&str; 2]; 5] = [
    ["date", "날짜"],
    ["time", "시각"],
    ["id", "주민등록번호"],
    ["quantity", "수량"],
    ["proxy_reason", "대리사유"],
];
const DATE: usize = 0;
const TIME: usize = 1;
const ID: usize = 2;
const QUANTITY: usize = 3;
const PROXY: usize = 4;

/// What every line shares.
#[derive(Debug)]
pub struct ListContext<'a> {
    /// The site that sold.
    pub site: SiteCode,
    /// The key of the site's paper lists; request ids are derived from it.
    pub key: &'a PaperListKey,
    /// The ration program.
    pub program: ProgramId,
    /// `None`: the program's first.
    pub product: Option<ProductId>,
    /// The scheme of the IDs.
    pub scheme: &'a str,
    /// The time zone of the dates and times.
    pub zone: &'a TimeZone,
    /// Unix milliseconds.
    pub now_ms: i64,
}

/// A list that was read.
#[derive(Debug, Default)]
pub struct PaperList {
    /// With the number of their line in the file; the header is line 1.
    pub sales: Vec<(u64, PaperSale)>,
    /// The lines in `sales` that are equal to an earlier one, each with the number of the first.
    pub repeated: BTreeMap<u64, u64>,
    /// The lines that could not be read.
    pub bad_lines: Vec<BadLine>,
}

/// A line that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct BadLine {
    /// The header is line 1.
    pub line: u64,
    /// Empty: the line as a whole.
    pub column: &'static str,
    /// What is wrong.
    pub message: String,
}

/// Reads a list.
///
/// # Errors
/// The file is no table, its header lacks a column, or there are too many lines.
pub fn read(file: impl io::Read, context: &ListContext) -> Result<PaperList, String> {
    let table = Table::read(file).map_err(|error| error.to_string())?;
    let places = find_columns(&table.header)?;
    let mut list = PaperList::default();
    let mut seen = BTreeMap::new();
    for (index, (line, record)) in table.rows().enumerate() {
        if index >= PAPER_LINES_MAX {
            return Err(format!("more than {PAPER_LINES_MAX} lines: split the file"));
        }
        let record = match record {
            Ok(record) => record,
            Err(fault) => {
                list.bad_lines.push(BadLine {
                    line,
                    column: "",
                    message: format!("the line {fault}"),
                });
                continue;
            }
        };
        let mut unnamed = record.iter().skip(table.header.len());
        if unnamed.any(|field| !field.is_empty()) {
            list.bad_lines.push(BadLine {
                line,
                column: "",
                message: "the line has more columns than the first one".to_owned(),
            });
            continue;
        }
        match sale(line, &record, &places, context, &mut seen) {
            Ok(sale) => list.sales.push((line, sale)),
            Err((column, message)) => list.bad_lines.push(BadLine {
                line,
                column: COLUMNS[column][0],
                message,
            }),
        }
    }
    for lines in seen.values() {
        let later = lines[1..].iter().map(|line| (*line, lines[0]));
        list.repeated.extend(later);
    }
    Ok(list)
}

fn find_columns(head: &csv::StringRecord) -> Result<[Option<usize>; 5], String> {
    let mut places = [None; 5];
    for (place, names) in places.iter_mut().zip(COLUMNS) {
        *place = head
            .iter()
            .position(|title| names.iter().any(|name| is_named(title, name)));
    }
    let missing = COLUMNS.iter().zip(&places).take(PROXY);
    let missing: Vec<_> = missing
        .filter(|(_, place)| place.is_none())
        .map(|(names, _)| format!("`{}`", names[0]))
        .collect();
    match missing.is_empty() {
        true => Ok(places),
        false => Err(format!(
            "the first line must name the columns date, time, id, quantity and, if needed, proxy_reason; {} missing",
            missing.join(", ")
        )),
    }
}

/// macOS may save each Korean syllable as its letters.
fn is_named(title: &str, name: &str) -> bool {
    title.eq_ignore_ascii_case(name) || title.chars().eq(name.chars().flat_map(letters))
}

/// The two or three letters of a Korean syllable, by the formula of the Unicode standard; any other character as it is.
fn letters(character: char) -> impl Iterator<Item = char> {
    let code = u32::from(character);
    let letters = match character {
        '가'..='힣' => {
            let index = code - u32::from('가');
            let last = Some(index % 28).filter(|last| *last > 0);
            [
                Some(0x1100 + index / 588),
                Some(0x1161 + index % 588 / 28),
                last.map(|last| 0x11a7 + last),
            ]
        }
        _ => [Some(code), None, None],
    };
    letters.into_iter().flatten().filter_map(char::from_u32)
}

/// Reads `2`, `２` and `2.00`.
fn quantity(text: &str) -> Option<u32> {
    let narrow = |letter: char| match letter {
        '０'..='９' => char::from_u32(u32::from(letter) - u32::from('０') + u32::from('0')),
        _ => Some(letter),
    };
    let text: String = text.chars().filter_map(narrow).collect();
    // In some countries, `2.000` is two thousand.
    let whole = text.strip_suffix(".00").or(text.strip_suffix(".0"));
    let whole = whole.unwrap_or(&text);
    whole.parse().ok().filter(|quantity| *quantity > 0)
}

/// `seen` has the numbers of the lines so far, by their content.
fn sale(
    line: u64,
    record: &csv::StringRecord,
    places: &[Option<usize>; 5],
    context: &ListContext,
    seen: &mut BTreeMap<Vec<u8>, Vec<u64>>,
) -> Result<PaperSale, (usize, String)> {
    let field = |column: usize| {
        let place: Option<usize> = places[column];
        place.and_then(|place| record.get(place)).unwrap_or("")
    };
    let date = dates::date(field(DATE)).map_err(|fault| (DATE, fault.to_owned()))?;
    let time = dates::time(field(TIME)).map_err(|fault| (TIME, fault.to_owned()))?;
    let sold_at = date.to_datetime(time).to_zoned(context.zone.clone());
    let sold_at = sold_at.map_err(|_| (DATE, "there is no such day and time".to_owned()))?;
    let number = ids::number(context.scheme, field(ID), context.now_ms);
    let number = number.map_err(|fault| (ID, fault.to_owned()))?;
    let citizen = NationalId::new(context.scheme, number.as_str());
    citizen
        .check_shape(context.now_ms)
        .map_err(|error| (ID, error.to_string()))?;
    let quantity = quantity(field(QUANTITY)).ok_or_else(|| {
        let message = "a quantity is a whole number, 1 or more";
        (QUANTITY, message.to_owned())
    })?;
    let proxy_ground = match field(PROXY) {
        "" => None,
        ground => Some(GroundId::parse(ground).map_err(|_| {
            let message = "a ground is named as in the rule, such as `family`";
            (PROXY, message.to_owned())
        })?),
    };
    let sold_at_ms = sold_at.timestamp().as_millisecond();
    let digits = Zeroizing::new(number.replace('-', ""));
    let content = Zeroizing::new(
        [
            context.program.as_bytes(),
            b"|",
            context.product.as_ref().map_or(b"", |id| id.as_bytes()),
            b"|",
            &sold_at_ms.to_be_bytes(),
            digits.as_bytes(),
            b"|",
            &quantity.to_be_bytes(),
            field(PROXY).as_bytes(),
        ]
        .concat(),
    );
    // Two equal lines can be two sales. Numbering them keeps their ids stable.
    let equal = seen.entry(hash_of(context, &content)).or_default();
    equal.push(line);
    let nth = equal.len() as u64;
    let parts = [context.site.as_bytes(), &content, &nth.to_be_bytes()];
    Ok(PaperSale {
        request_id: context.key.request_id(sold_at_ms, &parts),
        sequence: 0,
        sold_at_ms,
        answered_at_ms: None,
        sale: SaleRequest {
            product: context.product,
            proxy: proxy_ground.map(|ground| Proxy {
                ground,
                buyer: None,
            }),
            ..SaleRequest::new(citizen, context.program, quantity)
        },
    })
}

/// A hash under which a line's content is counted without keeping it.
fn hash_of(context: &ListContext, content: &[u8]) -> Vec<u8> {
    context
        .key
        .request_id(0, &[b"seen", content])
        .get()
        .to_vec()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use super::*;
    use crate::table::tests::encoded;

    fn read_text(text: &str) -> Result<PaperList, String> {
        read_bytes(text.as_bytes())
    }

    fn read_bytes(bytes: &[u8]) -> Result<PaperList, String> {
        read_at("P-0001", bytes)
    }

    fn read_at(site: &str, bytes: &[u8]) -> Result<PaperList, String> {
        let zone = TimeZone::get("Asia/Seoul").unwrap();
        read(
            bytes,
            &ListContext {
                site: SiteCode::parse(site).unwrap(),
                key: &PaperListKey::from_bytes(&[5; 32]).unwrap(),
                program: ProgramId::parse("mask").unwrap(),
                product: None,
                scheme: NationalId::KR_RRN,
                zone: &zone,
                // 2020-03-15 12:00 in Korea.
                now_ms: 1_584_241_200_000,
            },
        )
    }

    fn ids(list: &PaperList) -> BTreeSet<[u8; 16]> {
        let sales = list.sales.iter();
        sales.map(|(_, sale)| sale.request_id.get()).collect()
    }

    const LINES: [&str; 3] = [
        "2020-03-11,09:05,900101-1234568,2,",
        "2020/03/11,09:05:30,8001011234560,1,family",
        "2020.03.11,09:05,900101-1234568,2,",
    ];

    #[test]
    fn a_list_is_read_in_either_language_and_local_time() {
        for head in [
            "date,time,id,quantity,proxy_reason",
            "\u{feff}날짜,시각,주민등록번호,수량,대리사유",
        ] {
            let list = read_text(&format!("{head}\n{}\n", LINES.join("\n"))).unwrap();
            assert_eq!(list.bad_lines, []);
            let (line, sale) = &list.sales[1];
            assert_eq!((*line, sale.sale.quantity, sale.sequence), (3, 1, 0));
            assert_eq!(sale.sold_at_ms, 1_583_885_130_000);
            let proxy = sale.sale.proxy.as_ref().unwrap();
            assert_eq!(proxy.ground.as_str(), "family");
            assert!(list.sales[0].1.sale.proxy.is_none());
        }
    }

    #[test]
    fn headings_may_be_saved_letter_by_letter() {
        // 날짜 and 시각.
        let head =
            "\u{1102}\u{1161}\u{11af}\u{110d}\u{1161},\u{1109}\u{1175}\u{1100}\u{1161}\u{11a8}";
        let list = read_text(&format!("{head},id,quantity\n{}\n", LINES[0])).unwrap();
        assert_eq!(list.sales.len(), 1);
    }

    #[test]
    fn a_quantity_is_a_whole_number() {
        for text in ["2", "２", "2.0", "2.00"] {
            assert_eq!(quantity(text), Some(2), "{text}");
        }
        for text in ["", "0", "0.0", "2.5", "-1", "two"] {
            assert_eq!(quantity(text), None, "{text}");
        }
    }

    #[test]
    fn the_same_lines_get_the_same_request_ids_in_any_order() {
        let head = "date,time,id,quantity,proxy_reason";
        let once = read_text(&format!("{head}\n{}\n", LINES.join("\n"))).unwrap();
        let mut reversed = LINES;
        reversed.reverse();
        let again = read_text(&format!("{head}\n{}\n", reversed.join("\n"))).unwrap();
        // The first and the last line are equal, and can be two sales.
        assert_eq!(once.repeated, [(4, 2)].into());
        assert_eq!(ids(&once).len(), 3);
        assert_eq!(ids(&once), ids(&again));
        let other = read_text(&format!("{head}\n{}\n", LINES[0].replace(",2,", ",1,"))).unwrap();
        assert!(ids(&other).is_disjoint(&ids(&once)));
    }

    #[test]
    fn another_site_gets_other_request_ids() {
        let text = format!("date,time,id,quantity\n{}\n", LINES[0]);
        let here = read_at("P-0001", text.as_bytes()).unwrap();
        let there = read_at("P-0002", text.as_bytes()).unwrap();
        assert!(ids(&here).is_disjoint(&ids(&there)));
    }

    fn faults(list: &PaperList) -> Vec<(u64, &str)> {
        let faults = list.bad_lines.iter();
        faults.map(|bad| (bad.line, bad.column)).collect()
    }

    #[test]
    fn a_second_sale_on_a_line_is_not_dropped_silently() {
        let text = format!("date,time,id,quantity\n{}{}\n", LINES[0], LINES[1]);
        assert_eq!(faults(&read_text(&text).unwrap()), [(2, "")]);
    }

    #[test]
    fn an_open_quotation_mark_does_not_swallow_the_next_sales() {
        let list = read_text(
            "date,time,id,quantity,remark\n\
             2020-03-11,00:41,900101-1234568,1,\"7cm band\n\
             2020-03-11,00:42,900101-1234568,1,\n\
             2020-03-11,00:43,900101-1234568,1,\n",
        )
        .unwrap();
        assert_eq!(faults(&list), [(2, "")]);
        let lines: Vec<_> = list.sales.iter().map(|(line, _)| *line).collect();
        assert_eq!(lines, [3, 4]);
    }

    #[test]
    fn a_list_that_a_spreadsheet_has_saved_is_the_same_list() {
        let typed = "date,time,id,quantity\n\
                     2020-03-11,09:05,900101-1234568,1\n\
                     2020-03-11,15:10:30,900101-1234568,1\n";
        let typed = read_text(typed).unwrap();
        assert_eq!(typed.bad_lines, []);
        let saved = "날짜,시각,주민등록번호,수량\r\n\
                     2020. 3. 11,9:05:00,900101-1234568,1\r\n\
                     2020/3/11,오후 3:10:30,900101-1234568,1\r\n\
                     ,,,\r\n,,,\r\n";
        for (encoding, bytes) in encoded(saved) {
            let saved = read_bytes(&bytes).unwrap();
            assert_eq!(saved.bad_lines, [], "{encoding}");
            assert_eq!(ids(&saved), ids(&typed), "{encoding}");
        }
    }

    #[test]
    fn an_id_that_a_spreadsheet_has_changed_is_the_same_id() {
        let line = |id: &str| {
            let text = format!("date,time,id,quantity\n2020-03-11,09:05,{id},1\n");
            let list = read_text(&text).unwrap();
            assert_eq!(list.bad_lines, [], "{id}");
            ids(&list)
        };
        let typed = line("010203-1970011");
        for saved in ["102031970011", "'010203-1970011", "=\"010203-1970011\""] {
            assert_eq!(line(saved), typed, "{saved}");
        }
    }

    #[test]
    fn lines_are_counted_with_the_line_ends_of_windows() {
        let text = "date,time,id,quantity\r\n\
                    2020-03-11,00:23,900101-1234568,1\r\n\
                    2020-03-11,25:99,900101-1234568,1\r\n";
        assert_eq!(faults(&read_text(text).unwrap()), [(3, "time")]);
    }

    #[test]
    fn bad_lines_are_named_and_do_not_affect_the_others() {
        let list = read_text(
            "quantity,id,date,time\n\
             2,900101-1234568,2020-03-11,09:05\n\
             two,900101-1234568,2020-03-11,09:05\n\
             2,901301-1234568,2020-03-11,09:05\n\
             2,900101-1234568,2020-02-30,09:05\n\
             2,900101-1234568,2020-03-11,25:05\n\
             2\n\
             0,900101-1234568,2020-03-11,09:05\n\
             1,900101-1234568,2020-03-11,09:06\n",
        )
        .unwrap();
        assert_eq!(list.sales.len(), 2);
        let faults: Vec<_> = list
            .bad_lines
            .iter()
            .map(|bad| (bad.line, bad.column))
            .collect();
        let expected = [
            (3, "quantity"),
            (4, "id"),
            (5, "date"),
            (6, "time"),
            (7, "date"),
            (8, "quantity"),
        ];
        assert_eq!(faults, expected);
        let printed = format!("{:?}", list.bad_lines);
        assert!(
            !printed.contains("9013") && !printed.contains("1234568"),
            "{printed}"
        );
    }

    #[test]
    fn a_header_without_its_columns_is_refused() {
        let error = read_text("date,time\n").err().unwrap();
        assert!(error.contains("`id`, `quantity` missing"), "{error}");
        assert!(read_text("").is_err());
    }
}
