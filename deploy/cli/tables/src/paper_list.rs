//! A list of sales on paper that was typed in.
//!
//! Invariants: an invalid line is reported by number and column and does not change how the others are read; no error repeats any
//! part of an ID; the same line of the same list always gets the same request id, whichever terminal of the site reads the
//! list and in whatever order the lines are.

mod baskets;
mod order_cells;
mod products;
mod request_ids;
#[cfg(test)]
pub(crate) mod tests;
mod typos;
mod visits;

use jiff::{Timestamp, civil::Time, tz::TimeZone};
use quorate_client::{NationalId, PaperListKey, PaperSale, SaleLine};
use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId, SiteCode},
    quantity::Amount,
    v1::ProgramSummary,
};
use zeroize::Zeroizing;

use crate::{
    counts, dates,
    ids::Ids,
    limits::{LIST_BYTES_MAX, MISFITS_LISTED_MAX, PAPER_LINES_MAX},
    named,
    table::{self, Column, Damage, Fault, Findings, Layout, Row, Source, TableError},
};

pub use baskets::{Basket, Baskets};

pub use typos::Typos;

/// With the columns of programs that take lines.
const LAYOUT: Layout = Layout {
    name: "paper list",
    columns: &[
        Column::required(
            &["date", "날짜"],
            &[
                "일자",
                "판매일",
                "판매일자",
                "판매날짜",
                "구매일",
                "구매일자",
                "일시",
                "판매일시",
                "datetime",
                "sold_at",
            ],
        ),
        Column::optional(
            &["time", "시각"],
            &["시간", "판매시각", "판매시간", "구매시각", "구매시간"],
        ),
        Column::required(
            &["id", "주민등록번호"],
            &[
                "주민번호",
                "외국인등록번호",
                "신분증번호",
                "national_id",
                "id_number",
                "rrn",
            ],
        ),
        Column::required(
            &["quantity", "수량"],
            &["판매수량", "구매수량", "개수", "매수", "qty"],
        ),
        Column::optional(
            &["proxy_reason", "대리사유"],
            &["대리구매사유", "proxy_ground"],
        ),
        Column::optional(
            &["product"],
            &["품목", "제품", "상품", "품명", "제품명", "상품명"],
        ),
        Column::optional(&["exception"], &["exception_ground"]),
        Column::optional(
            &["unit"],
            &[
                "uom",
                "u.m.",
                "단위",
                "unidad",
                "unidad de medida",
                "einheit",
                "unité",
            ],
        ),
    ],
    bytes_max: LIST_BYTES_MAX,
    rows_max: PAPER_LINES_MAX,
};
const DATE: usize = 0;
const TIME: usize = 1;
const ID: usize = 2;
const QUANTITY: usize = 3;
const PROXY: usize = 4;
const PRODUCT: usize = 5;
const EXCEPTION: usize = 6;
const UNIT: usize = 7;

/// For a program that takes no lines.
const LAYOUT_OF_PRODUCTS: Layout = Layout {
    name: "paper list in the older form",
    columns: LAYOUT.columns.split_at(EXCEPTION).0,
    ..LAYOUT
};

/// For such a program with one product, which no column can change.
const LAYOUT_OF_ONE_PRODUCT: Layout = Layout {
    name: "paper list of one product",
    columns: LAYOUT.columns.split_at(PRODUCT).0,
    ..LAYOUT
};

/// What every line shares.
#[derive(Debug)]
pub struct ListContext<'a> {
    /// The site that sold.
    pub site: SiteCode,
    /// The key of the site's paper lists; request ids are derived from it.
    pub key: &'a PaperListKey,
    /// The ration program.
    pub program: ProgramId,
    /// The program as a login describes it.
    pub summary: &'a ProgramSummary,
    /// The keys that check cards.
    pub card_keys: &'a [[u8; 32]],
    /// The product that the user has named for the whole list.
    pub product: Option<ProductId>,
    /// The product that the user has named for the lines that name none.
    pub unnamed_product: Option<ProductId>,
    /// The scheme of the IDs.
    pub scheme: &'a str,
    /// The time zone of the dates and times.
    pub zone: &'a TimeZone,
    /// Unix milliseconds.
    pub now_ms: i64,
}

/// A list that was read.
#[derive(Debug)]
pub struct PaperList {
    /// In the order of the file.
    pub lines: Vec<Line>,
    /// The lines that could not be read, and notes.
    pub findings: Findings,
}

/// A valid line.
#[derive(Clone, Debug)]
pub struct Line {
    /// Of the file, from 1.
    pub number: u64,
    /// The number of the first line of the same holder and time. Its own, unless the program has baskets.
    pub visit: u64,
    /// The number of a line of that visit that is not uploaded.
    pub left_out_of_visit: Option<u64>,
    /// It names its product.
    pub sale: PaperSale,
    /// If the program takes lines: its product and quantity, which `sale` has rounded up.
    pub exact: Option<SaleLine>,
    /// If the program takes lines: the ground of an exception.
    pub exception: Option<GroundId>,
    /// The number of the first line that is equal to this one.
    pub repeats: Option<u64>,
    /// Under which earlier releases may have recorded this line.
    pub former_ids: Vec<RequestId>,
    /// Whether its product or ground is from a column that they do not read, so that they record another sale.
    pub sale_has_changed: bool,
}

impl ListContext<'_> {
    /// The product that earlier releases give the lines that name none.
    pub(crate) fn default_product(&self) -> ProductId {
        self.product.unwrap_or_else(|| self.first_product())
    }

    /// Whether a sale may have several products.
    const fn has_baskets(&self) -> bool {
        self.summary.takes_lines() && self.summary.products.len() > 1
    }

    fn first_product(&self) -> ProductId {
        let first = self
            .summary
            .products
            .first()
            .and_then(|it| it.id.parse().ok());
        first.unwrap_or_else(|| self.program.into())
    }
}

/// Reads a list.
///
/// # Errors
/// See [`TableError`].
pub fn read<'a>(
    source: impl Into<Source<'a>>,
    context: &ListContext,
) -> Result<PaperList, TableError> {
    let layout = if context.summary.takes_lines() {
        &LAYOUT
    } else if context.summary.products.len() > 1 {
        &LAYOUT_OF_PRODUCTS
    } else {
        &LAYOUT_OF_ONE_PRODUCT
    };
    let mut entries = Vec::new();
    let mut rows = visits::Rows::default();
    let mut ids = Ids::of_list(context);
    let source = source.into().within(crate::settings::of_list(context));
    let mut findings = table::read(source, layout, |row| {
        let product = products::name_in(row, context);
        rows.look_at(row, context);
        products::check_sheet(row, product, context)?;
        let entry = entry(row, product, &ids, context)?;
        if !entry.citizen.is_card() {
            ids.count(row, ID, &entry.number);
        }
        entries.push(entry);
        Ok(())
    })?;
    ids.conclude(&mut findings);
    visits::leave_out_overlong(&mut entries, &mut findings);
    suspect_check_digits(&entries, context, &mut findings);
    let mut lines = request_ids::assign(&entries, context, &mut findings);
    rows.assign(&entries, &mut lines);
    Ok(PaperList { lines, findings })
}

/// A mistyped ID charges a stranger and leaves the buyer's ration unused. Newer Korean numbers have no check digit, so it is no bad line.
fn suspect_check_digits(entries: &[Entry], context: &ListContext, findings: &mut Findings) {
    let misfits = |entry: &&Entry| {
        let reading = entry.citizen.read(context.now_ms).ok().flatten();
        reading.is_some_and(|it| !it.check_digit_fits)
    };
    let lines: Vec<_> = entries.iter().filter(misfits).map(|it| it.line).collect();
    let listed = lines.iter().take(MISFITS_LISTED_MAX);
    let listed = table::first_and_more(listed.map(|line| findings.sheets.line(*line)), lines.len());
    if !listed.is_empty() {
        findings.suspect(Damage::CheckDigits, || {
            format!(
                "the check digit of the ID does not fit in {}: compare with the paper",
                listed.join(", ")
            )
        });
    }
}

/// What a line says.
struct Entry {
    line: u64,
    sold_at_ms: i64,
    /// As it is sent.
    number: Zeroizing<String>,
    /// The same in the case in which it was typed.
    typed: Zeroizing<String>,
    citizen: NationalId,
    exact: Amount,
    exception: Option<GroundId>,
    product: ProductId,
    proxy_ground: Option<GroundId>,
    /// Whether earlier releases knew the name of the ground's column.
    ground_was_read: bool,
    /// What earlier releases record if the program takes lines: they know fewer names of columns, and none of grounds.
    formerly: (ProductId, Option<GroundId>),
}

fn entry(row: &Row<'_>, product: &str, ids: &Ids, context: &ListContext) -> Result<Entry, Fault> {
    let sold_at_ms = sold_at_ms(row, context)?;
    let names_product = !product.is_empty();
    let at = |column| move |why: String| row.fault(column, why);
    let citizen = context.citizen(row.text(ID), ids).map_err(at(ID))?;
    let product = products::of_line(product, context).map_err(at(PRODUCT))?;
    let exact = context
        .quantity(row.text(QUANTITY), product)
        .map_err(at(QUANTITY))?;
    context
        .check_unit(row.text(UNIT), product)
        .map_err(at(UNIT))?;
    let exception = context
        .exception(row.text(EXCEPTION))
        .map_err(at(EXCEPTION))?;
    let proxy_ground = context.proxy_ground(row.text(PROXY)).map_err(at(PROXY))?;
    let formerly = (
        if names_product && has_released_name(row, PRODUCT) {
            product
        } else {
            context.default_product()
        },
        order_cells::typed_ground(row.text(PROXY))
            .or(proxy_ground)
            .filter(|_| has_released_name(row, PROXY)),
    );
    let is_exact = |title: &str| {
        let mut names = LAYOUT.columns[PROXY].names.iter();
        names.any(|name| title.eq_ignore_ascii_case(name))
    };
    Ok(Entry {
        line: row.line,
        sold_at_ms,
        number: Zeroizing::new(citizen.to_message().number),
        typed: Zeroizing::new(counts::unformatted(row.text(ID))),
        citizen,
        exact,
        exception,
        product,
        formerly,
        proxy_ground,
        ground_was_read: row.title(PROXY).is_some_and(is_exact),
    })
}

/// Whether the header gives a column one of the names in [`LAYOUT`], which 0.3.0 knows.
fn has_released_name(row: &Row<'_>, column: usize) -> bool {
    let Column { names, aliases, .. } = LAYOUT.columns[column];
    let title = row.title(column).map(named::folded);
    names
        .iter()
        .chain(aliases)
        .any(|name| Some(named::folded(name)) == title)
}

/// The time is in its own column, or after the date.
fn sold_at_ms(row: &Row<'_>, context: &ListContext) -> Result<i64, Fault> {
    if row.text(DATE).is_empty() {
        return Err(row.fault(
            DATE,
            "is empty: every line needs its own, also below a merged cell",
        ));
    }
    let now = Timestamp::from_millisecond(context.now_ms).ok();
    let today = now.map(|now| context.zone.to_datetime(now).date());
    let read = dates::date_and_time(row.text(DATE), today);
    let (date, own_time) = read.map_err(|fault| row.fault(DATE, fault))?;
    // Spreadsheet programs add midnight to a date alone.
    let own_time = own_time.filter(|time| *time != Time::midnight());
    let time = match (own_time, row.text(TIME)) {
        (Some(time), "") => time,
        (None, "") => {
            return Err(row.fault(
                TIME,
                "is missing: write it in a column `time` (시각), as 09:05",
            ));
        }
        (_, text) => dates::time_on(date, text).map_err(|fault| row.fault(TIME, fault))?,
    };
    if own_time.is_some_and(|own| (own.hour(), own.minute()) != (time.hour(), time.minute())) {
        return Err(row.fault(TIME, "the date has another time after it"));
    }
    let sold_at = context.zone.to_timestamp(date.to_datetime(time));
    let sold_at = sold_at.map_err(|_| row.fault(DATE, "there is no such day and time"))?;
    Ok(sold_at.as_millisecond())
}
