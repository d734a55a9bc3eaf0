//! Paper lists as people type and save them.

#![allow(clippy::unwrap_used, reason = "tests")]
use std::{collections::BTreeSet, sync::LazyLock};

use quorate_proto::v1::{IdSchemeDefinition, ProductSummary};

use super::*;
use crate::limits::VISIT_LINES_MAX;
use crate::table::tests::{encoded, ods, xlsx};

static KEY: LazyLock<PaperListKey> = LazyLock::new(|| PaperListKey::from_bytes(&[5; 32]).unwrap());
static SEOUL: LazyLock<TimeZone> = LazyLock::new(|| TimeZone::get("Asia/Seoul").unwrap());

/// A program whose products have these ids, units and decimals, and whose scheme `OWN` has this shape.
pub(crate) fn program(products: &[(&str, &str, u32)], shape: &str) -> ProgramSummary {
    let product = |&(id, unit, decimals): &(&str, &str, u32)| ProductSummary {
        id: id.to_owned(),
        unit: unit.to_owned(),
        decimals,
        ..ProductSummary::default()
    };
    ProgramSummary {
        extended: true,
        products: products.iter().map(product).collect(),
        id_scheme_definitions: vec![IdSchemeDefinition {
            name: "OWN".to_owned(),
            shapes: vec![shape.to_owned()],
            checks: Vec::new(),
        }],
        ..ProgramSummary::default()
    }
}

/// For lists in UTC whose lines without a product have the first. It is 15 March 2020, 12:00 in Korea.
pub(crate) fn context(program: &ProgramSummary) -> ListContext<'_> {
    static UTC: TimeZone = TimeZone::UTC;
    ListContext {
        site: "P-0001".parse().unwrap(),
        key: &KEY,
        program: "mask".parse().unwrap(),
        summary: program,
        card_keys: &[],
        product: None,
        unnamed_product: program.products[0].id.parse().ok(),
        scheme: "OWN",
        zone: &UTC,
        now_ms: 1_584_241_200_000,
    }
}

fn read_text(text: impl AsRef<[u8]>) -> Result<PaperList, String> {
    read_with(text.as_ref(), |_| {})
}

/// Under a Korean program in the older form.
fn read_with<'a>(
    source: impl Into<Source<'a>>,
    change: impl FnOnce(&mut ListContext),
) -> Result<PaperList, String> {
    let mut program = program(&[("adult", "", 0), ("child", "", 0)], "9");
    program.products[1].name = "소형".to_owned();
    program.extended = false;
    let mut context = context(&program);
    (context.scheme, context.zone) = (NationalId::KR_RRN, &SEOUL);
    change(&mut context);
    read(source, &context).map_err(|error| error.to_string())
}

fn ids(list: &PaperList) -> BTreeSet<RequestId> {
    list.lines.iter().map(|line| line.sale.request_id).collect()
}

/// The id that release B derives for one unit, sold on 11 March at 09:05.
fn released_id(product: &str, number: &str, ground: &str, nth: u64) -> RequestId {
    let sold_at_ms: i64 = 1_583_885_100_000;
    let (begin, end) = (
        format!("mask|{product}|"),
        format!("{number}|\0\0\0\x01{ground}"),
    );
    let content = [begin.as_bytes(), &sold_at_ms.to_be_bytes(), end.as_bytes()].concat();
    KEY.request_id(sold_at_ms, &[b"P-0001", &content, &nth.to_be_bytes()])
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
        let list = read_text(format!("{head}\n{}\n", LINES.join("\n"))).unwrap();
        assert_eq!(list.findings.bad_lines, []);
        let Line {
            number: line, sale, ..
        } = &list.lines[1];
        assert_eq!((*line, sale.sale.quantity, sale.sequence), (3, 1, 0));
        assert_eq!(sale.sold_at_ms, 1_583_885_130_000);
        let proxy = sale.sale.proxy.as_ref().unwrap();
        assert_eq!(proxy.ground.as_str(), "family");
        assert!(list.lines[0].sale.sale.proxy.is_none());
    }
}

#[test]
fn headings_may_be_saved_letter_by_letter() {
    // 날짜 and 시각.
    let head = "\u{1102}\u{1161}\u{11af}\u{110d}\u{1161},\u{1109}\u{1175}\u{1100}\u{1161}\u{11a8}";
    let list = read_text(format!("{head},id,quantity\n{}\n", LINES[0])).unwrap();
    assert_eq!(list.lines.len(), 1);
}

#[test]
fn the_same_lines_get_the_same_request_ids_in_any_order() {
    let head = "date,time,id,quantity,proxy_reason";
    let once = read_text(format!("{head}\n{}\n", LINES.join("\n"))).unwrap();
    let mut reversed = LINES;
    reversed.reverse();
    let again = read_text(format!("{head}\n{}\n", reversed.join("\n"))).unwrap();
    // The first and the last line are equal, and can be two sales.
    let repeats: Vec<_> = once.lines.iter().map(|line| line.repeats).collect();
    assert_eq!(repeats, [None, None, Some(2)]);
    assert_eq!(ids(&once).len(), 3);
    assert_eq!(ids(&once), ids(&again));
    let other = read_text(format!("{head}\n{}\n", LINES[0].replace(",2,", ",1,"))).unwrap();
    assert!(ids(&other).is_disjoint(&ids(&once)));
}

#[test]
fn another_site_gets_other_request_ids() {
    let text = format!("date,time,id,quantity\n{}\n", LINES[0]);
    let there = read_with(text.as_bytes(), |context| {
        context.site = "P-0002".parse().unwrap()
    });
    assert!(ids(&read_text(&text).unwrap()).is_disjoint(&ids(&there.unwrap())));
}

fn faults(list: &PaperList) -> Vec<(u64, &str)> {
    let faults = list.findings.bad_lines.iter();
    faults.map(|bad| (bad.line, bad.column)).collect()
}

#[test]
fn a_second_sale_on_a_line_is_not_dropped_silently() {
    let text = format!("date,time,id,quantity\n{}{}\n", LINES[0], LINES[1]);
    assert_eq!(faults(&read_text(&text).unwrap()), [(2, "")]);
}

#[test]
fn a_list_that_a_spreadsheet_has_saved_is_the_same_list() {
    let typed = "date,time,id,quantity\n\
                     2020-03-11,09:05,900101-1234568,1\n\
                     2020-03-11,15:10:30,900101-1234568,1\n";
    let typed = read_text(typed).unwrap();
    assert_eq!(typed.findings.bad_lines, []);
    let saved = "날짜,시각,주민등록번호,수량\r\n\
                     2020. 3. 11,9:05:00,900101-1234568,1\r\n\
                     2020/3/11,오후 3:10:30,900101-1234568,1\r\n\
                     ,,,\r\n,,,\r\n";
    for (encoding, bytes) in encoded(saved) {
        let saved = read_text(&bytes).unwrap();
        assert_eq!(saved.findings.bad_lines, [], "{encoding}");
        assert_eq!(ids(&saved), ids(&typed), "{encoding}");
    }
}

#[test]
fn an_id_that_a_spreadsheet_has_changed_is_the_same_id() {
    let line = |id: &str| {
        let text = format!("date,time,id,quantity\n2020-03-11,09:05,{id},1\n");
        let list = read_text(&text).unwrap();
        assert_eq!(list.findings.bad_lines, [], "{id}");
        ids(&list)
    };
    let typed = line("010203-1970011");
    for saved in [
        "102031970011",
        "010203 1970011",
        "010203 – 1970011",
        "０１０２０３－１９７００１１",
        "\"102,031,970,011\"",
        "'010203-1970011",
        "=\"010203-1970011\"",
    ] {
        assert_eq!(line(saved), typed, "{saved}");
    }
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
    assert_eq!(list.lines.len(), 2);
    let expected = [
        (3, "quantity"),
        (4, "id"),
        (5, "date"),
        (6, "time"),
        (7, "date"),
        (8, "quantity"),
    ];
    assert_eq!(faults(&list), expected);
    let printed = format!("{:?}", list.findings.bad_lines);
    assert!(
        !printed.contains("9013") && !printed.contains("1234568"),
        "{printed}"
    );
}

#[test]
fn a_header_without_its_columns_is_refused() {
    let error = read_text("date,time\n").err().unwrap();
    assert!(
        error.contains("`id` (주민등록번호), `quantity` (수량)"),
        "{error}"
    );
    assert!(read_text("").is_err());
}

#[test]
fn korean_forms_and_workbooks_are_the_same_list() {
    let typed = read_text("date,time,id,quantity\n2020-03-11,10:30,850303-1970011,2\n").unwrap();
    let head = ["날짜", "시간", "주민번호", "수량"];
    for saved in [
        "마스크 판매 대장,,,\n날짜,시간,주민 번호,수량(매)\n2020년 3월 11일 수요일,10시 30분,850303-1970011,2매\n합계,,,2\n".into(),
        "판매일시,ID,Qty\n03월 11일 오전 10:30,850303-1970011,2\n".into(),
        xlsx(&[("3월", &[&head, &["date 43901", "date 0.43749999999", "number 8503031970011", "number 2"]])]),
        xlsx(&[("3월", &[&head, &["number 43901", "number 0.4375", "850303-1970011", "2"]])]),
        ods(&[&head, &["date 2020-03-11", "time PT10H30M00S", "850303-1970011", "number 2"]], 1),
    ] {
        let saved = read_text(&saved).unwrap();
        assert_eq!(saved.findings.bad_lines, []);
        assert_eq!(ids(&saved), ids(&typed));
    }
}

#[test]
fn a_line_has_one_request_id_whether_its_sheet_is_read_alone_or_with_others() {
    let head: &[&str] = &["date", "time", "id", "quantity"];
    let sale = |time| ["2020-03-11", time, "850303-1970011", "1"];
    let (early, late) = (sale("09:05"), sale("10:05"));
    let book = xlsx(&[
        ("a", &[head, &early, &early]),
        ("b", &[head, &late, &early]),
    ]);
    let read = |source| read_with(source, |_| {}).unwrap();
    let alone = |name| ids(&read(Source::from(&book[..]).sheet(Some(name))));
    let all = read(Source::from(&book[..]).all_sheets(&[""; 0]));
    assert_eq!(ids(&all), &alone("a") | &alone("b"));
    assert_eq!((all.lines.len(), faults(&all)), (3, vec![(20_000_003, "")]));
    let message = &all.findings.bad_lines[0].message;
    assert!(message.contains("line 2 of the sheet `a`"), "{message}");
}

#[test]
fn two_blocks_side_by_side_are_refused() {
    let error = read_text("date,time,id,quantity,date,time,id,quantity\n").unwrap_err();
    assert!(
        error.contains("`date` twice, in the columns A and E"),
        "{error}"
    );
}

#[test]
fn product_and_ground_are_read_and_keep_the_id_that_ignored_them() {
    let line = "2020-03-11,09:05,850303-1970011,1";
    let text = format!(
        "date,time,id,quantity,product,대리 사유\n{line},소형,Family\n{line},adult,\n{line},huge,\n"
    );
    let list = read_text(&text).unwrap();
    assert_eq!(faults(&list), [(4, "product")]);
    let [child, adult] = &list.lines[..] else {
        panic!("{list:?}");
    };
    let number = "8503031970011";
    assert_eq!(
        child.sale.request_id,
        released_id("child", number, "family", 1)
    );
    assert_eq!(adult.sale.request_id, released_id("", number, "", 1));
    assert!(child.sale_has_changed && !adult.sale_has_changed);
    assert_eq!(child.former_ids[0], released_id("", number, "", 2));
}

#[test]
fn naming_the_first_product_changes_no_request_id() {
    let text = b"date,time,id,quantity\n2020-03-11,09:05,850303-1970011,1\n";
    for product in [None, "adult".parse().ok()] {
        let list = read_with(&text[..], |context| context.product = product).unwrap();
        let line = &list.lines[0];
        assert_eq!(
            line.sale.request_id,
            released_id("", "8503031970011", "", 1)
        );
        assert_eq!(
            line.former_ids,
            [released_id("adult", "8503031970011", "", 1)]
        );
        assert_eq!(line.sale.sale.product, "adult".parse().ok());
    }
}

#[test]
fn a_visit_with_too_many_lines_is_left_out() {
    for (count, valid) in [
        (VISIT_LINES_MAX, VISIT_LINES_MAX + 1),
        (VISIT_LINES_MAX + 1, 1),
    ] {
        let visit = "2020-03-11,09:05,850303-1970011,1\n".repeat(count);
        let text = format!("date,time,id,quantity\n2020-03-11,09:00,850303-1970011,1\n{visit}");
        let list = read_text(&text).unwrap();
        assert_eq!(
            (list.lines.len(), list.findings.bad_count),
            (valid, count + 1 - valid)
        );
        assert!(
            list.findings
                .bad_lines
                .iter()
                .all(|it| it.message.contains("from line 3 on"))
        );
    }
}

#[test]
fn a_check_digit_that_does_not_fit_is_suspected() {
    let is_suspected = |digit: &u8| {
        let text = format!("date,time,id,quantity\n2020-03-11,09:00,850303-197001{digit},1\n");
        read_text(&text)
            .unwrap()
            .findings
            .suspicions
            .contains_key(&Damage::CheckDigits)
    };
    assert_eq!((0..10).filter(is_suspected).count(), 9);
}

#[test]
fn an_id_in_lower_case_has_its_former_request_id() {
    let text = b"date,time,id,quantity\n2020-03-11,09:05,a100000001,1\n";
    let list = read_with(&text[..], |context| context.scheme = "TW-NID").unwrap();
    let line = &list.lines[0];
    assert_eq!(line.sale.request_id, released_id("", "A100000001", "", 1));
    assert_eq!(line.former_ids[0], released_id("", "a100000001", "", 1));
}

#[test]
fn a_program_with_one_product_names_the_column_as_not_read() {
    let text = "date,time,id,quantity,품목\n2020-03-11,09:05,850303-1970011,1,KF94\n";
    static PLAIN: LazyLock<ProgramSummary> = LazyLock::new(ProgramSummary::default);
    let list = read_with(text.as_bytes(), |context| {
        (context.summary, context.unnamed_product) = (&PLAIN, None)
    })
    .unwrap();
    assert_eq!(list.findings.notes(), ["the column `품목` is not read"]);
    assert_eq!(list.lines[0].sale.sale.product, "mask".parse().ok());
}
