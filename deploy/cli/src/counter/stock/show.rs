//! A site's stock as text for clerks.

use jiff::tz::TimeZone;
use quorate_client::StockQuantity;
use quorate_common::ui::{
    json,
    output::{Painter, Style, counted_as, facts, table},
    show::sale_kind,
    time,
};
use quorate_proto::{
    ids::ProgramId,
    v1::{
        DecimalStock, GetStockResponse, ProductStock, SetNoticeResponse, SiteSale, StockResponse,
    },
};
use serde_json::{Value, json};

use super::on_paper::{OnPaper, Waiting};
use crate::{
    counter::goods::Programs,
    rows::{Column, Row, TABLE_ONLY, instant, number, text},
};

/// A change, and the stock after it.
pub(super) fn changed(
    headline: &str,
    changed: &StockResponse,
    (program, programs): (Option<ProgramId>, &Programs),
    on_paper: &OnPaper,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let mut text = painter.paint(Style::Good, headline);
    if changed.repeated_answer {
        let faint = "  (entered before; this is the stock as it is now)";
        text.push_str(&painter.paint(Style::Faint, faint));
    }
    let request = facts([("request", changed.request_id.clone())]);
    let products = products(changed.stock.as_slice(), |_| program, programs, zone);
    let stock = changed.stock.clone().unwrap_or_default();
    let waiting = waiting(
        &stock.product,
        StockQuantity::on_hand(&stock),
        on_paper.of_product(&stock.product),
        painter,
    );
    format!("{text}\n{request}\n\n{products}{waiting}")
}

/// A new notice.
pub(super) fn notice(set: &SetNoticeResponse, notice: &str, painter: Painter) -> String {
    let mut headline = match notice.is_empty() {
        true => painter.paint(Style::Good, "NO NOTICE: it is removed"),
        false => painter.paint(Style::Good, &format!("NOTICE: {notice}")),
    };
    if set.repeated_answer {
        headline.push_str(&painter.paint(Style::Faint, "  (entered before)"));
    }
    let request = facts([("request", set.request_id.clone())]);
    format!("{headline}\n{request}")
}

/// A site and its products.
pub(super) fn site(
    site: &GetStockResponse,
    programs: &Programs,
    on_paper: &OnPaper,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let mut text = painter.paint(Style::Strong, &site.site_name);
    text.push_str(&format!(
        " ({}, {})",
        site.site_code,
        programs.site_type(&site.site_type)
    ));
    if site.suspended {
        let suspended = "\nSUSPENDED: sales here are denied; ask the operator";
        text.push_str(&painter.paint(Style::Bad, suspended));
    }
    if !site.notice.is_empty() {
        text.push_str(&format!("\nnotice: {}", site.notice));
    }
    text.push_str("\n\n");
    text.push_str(&match site.products.is_empty() {
        true => "no goods yet: enter them with `quorate stock receive N`".to_owned(),
        false => products(
            &site.products,
            |product| programs.of_product(product),
            programs,
            zone,
        ),
    });
    for (product, slips) in &on_paper.0 {
        let stock = site.products.iter().find(|it| it.product == *product);
        let on_hand = stock.map(StockQuantity::on_hand).unwrap_or_default();
        text.push_str(&waiting(product, on_hand, *slips, painter));
    }
    text
}

/// A product's stock as JSON, with its program and its waiting slips.
pub(super) fn product_to_json(
    stock: &ProductStock,
    program: Option<ProgramId>,
    on_paper: &OnPaper,
) -> Value {
    let waiting = on_paper.of_product(&stock.product);
    let mut value = json::value(stock);
    value["program"] = json!(program.map(|id| id.to_string()));
    value["waiting_slips"] = json!(waiting.slips);
    let on_shelf = StockQuantity::on_hand(stock) - waiting.units;
    value["on_shelf"] = json!(on_shelf.units());
    if stock.decimal.is_some() {
        value["decimal_on_shelf"] = json!(on_shelf.to_string());
    }
    value
}

/// What waiting slips will change, after an empty line; nothing if there are none.
fn waiting(product: &str, on_hand: StockQuantity, waiting: Waiting, painter: Painter) -> String {
    let slips = match waiting.slips {
        0 => return String::new(),
        slips => counted_as(slips, "slip waits", "slips wait"),
    };
    let line = format!(
        "{product}: {slips} on this terminal and will change the stock by {:+}, so the shelf should have {}",
        -waiting.units,
        on_hand - waiting.units
    );
    let advice = "If it has not, enter its number with `quorate stock count N`. Do not adjust for paper sales: they would be deducted twice.";
    format!("\n\n{}\n{advice}", painter.paint(Style::Warning, &line))
}

fn products(
    products: &[ProductStock],
    program_of: impl Fn(&str) -> Option<ProgramId>,
    programs: &Programs,
    zone: &TimeZone,
) -> String {
    let rows = products.iter().map(|stock| {
        let exact = figures(stock);
        let plus = if exact.adjusted.starts_with('-') {
            ""
        } else {
            "+"
        };
        [
            program_of(&stock.product).map_or_else(|| "-".to_owned(), |id| id.to_string()),
            match programs.unit(&stock.product) {
                "" => stock.product.clone(),
                unit => format!("{} ({unit})", stock.product),
            },
            exact.on_hand,
            exact.held,
            if stock.sales_stopped {
                "stopped".to_owned()
            } else {
                exact.available
            },
            exact.received,
            format!("{plus}{}", exact.adjusted),
            exact.sold,
            exact.voided,
            match stock.last_received_at {
                None => "-".to_owned(),
                at => time::short(at, zone),
            },
        ]
    });
    let head = [
        "program", "product", "on hand", "held", "public", "received", "adjusted", "sold",
        "undone", "goods in",
    ];
    table(head, &[2, 3, 4, 5, 6, 7, 8], rows)
}

fn figures(stock: &ProductStock) -> DecimalStock {
    stock.decimal.clone().unwrap_or_else(|| DecimalStock {
        received: stock.received.to_string(),
        adjusted: stock.adjusted.to_string(),
        sold: stock.sold.to_string(),
        voided: stock.voided.to_string(),
        on_hand: stock.on_hand.to_string(),
        held: stock.held.to_string(),
        available: stock.available.to_string(),
    })
}

/// As settled.
fn quantity(sale: &SiteSale) -> String {
    match &*sale.decimal_quantity {
        "" => sale.quantity.to_string(),
        exact => exact.to_owned(),
    }
}

impl Row for SiteSale {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        instant("sold_at", |sale: &Self| sale.sold_at).shown("sold", 24),
        number("quantity", quantity).shown("units", 5),
        text("product", |sale: &Self| sale.product.clone()).shown("product", 12),
        text("kind", |sale: &Self| sale_kind(sale.kind())).shown("how", 6),
        number("over_by", |sale| sale.over_by.to_string()),
        number(TABLE_ONLY, |sale: &Self| if sale.over_by == 0 { String::new() } else { sale.over_by.to_string() }).shown("over by", 7),
        instant("voided_at", |sale: &Self| sale.voided_at).shown("undone", 24),
        text("request_id", |sale: &Self| sale.request_id.clone()).shown("request", 36),
        text("program", |sale: &Self| sale.program.clone()).shown("program", 12),
    ];
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::time::timestamp;

    use super::*;

    fn masks() -> ProductStock {
        ProductStock {
            product: "kf-mask".to_owned(),
            received: 250,
            adjusted: -2,
            sold: 10,
            on_hand: 238,
            held: 40,
            available: 198,
            last_received_at: Some(timestamp(1_583_883_600_000)),
            ..ProductStock::default()
        }
    }

    #[test]
    fn a_change_shows_the_stock_after_it() {
        let zone = TimeZone::get("Asia/Seoul").unwrap();
        let answer = StockResponse {
            request_id: "01010101-0101-0101-0101-010101010101".to_owned(),
            repeated_answer: true,
            stock: Some(masks()),
            ..StockResponse::default()
        };
        let expected = "\
RECEIVED: 250  (entered before; this is the stock as it is now)
  request  01010101-0101-0101-0101-010101010101

PROGRAM  PRODUCT  ON HAND  HELD  PUBLIC  RECEIVED  ADJUSTED  SOLD  UNDONE  GOODS IN
mask     kf-mask      238    40     198       250        -2    10       0  Wed 11 Mar 2020 08:40:00";
        let (program, none) = ("mask".parse().ok(), OnPaper::default());
        assert_eq!(
            changed(
                "RECEIVED: 250",
                &answer,
                (program, &Programs::default()),
                &none,
                &zone,
                Painter::default()
            ),
            expected
        );
    }

    #[test]
    fn a_site_shows_why_it_does_not_sell() {
        let stopped = ProductStock {
            sales_stopped: true,
            ..masks()
        };
        let mut stock = GetStockResponse {
            site_code: "11841176".to_owned(),
            site_name: "보승약국".to_owned(),
            site_type: "01".to_owned(),
            suspended: true,
            notice: "번호표 8시 30분부터".to_owned(),
            products: vec![stopped],
            ..GetStockResponse::default()
        };
        let (programs, none) = (Programs::default(), OnPaper::default());
        let text = site(&stock, &programs, &none, &TimeZone::UTC, Painter::default());
        assert!(
            text.starts_with("보승약국 (11841176, pharmacy)\nSUSPENDED: "),
            "{text}"
        );
        assert!(
            text.contains("notice: 번호표") && text.contains(" stopped "),
            "{text}"
        );
        stock.products.clear();
        let text = site(&stock, &programs, &none, &TimeZone::UTC, Painter::default());
        assert!(text.contains("quorate stock receive"), "{text}");
    }
}
