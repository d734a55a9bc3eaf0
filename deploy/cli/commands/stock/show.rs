//! A site's stock as text for clerks.

use jiff::tz::TimeZone;
use quorate_proto::v1::{
    GetStockResponse, ProductStock, SetNoticeResponse, SiteSale, StockResponse,
};

use crate::ui::{
    output::{Painter, Style, facts, table},
    rows::{Column, Row, number, text},
    show::{sale_kind, site_type},
    time,
};

/// A change, and the stock after it.
pub(super) fn changed(
    headline: &str,
    changed: &StockResponse,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let mut text = painter.paint(Style::Good, headline);
    if changed.repeated_answer {
        let faint = "  (entered before; this is the stock as it is now)";
        text.push_str(&painter.paint(Style::Faint, faint));
    }
    let request = facts([("request", changed.request_id.clone())]);
    let products = products(changed.stock.as_slice(), zone);
    format!("{text}\n{request}\n\n{products}")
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
pub(super) fn site(site: &GetStockResponse, zone: &TimeZone, painter: Painter) -> String {
    let mut text = painter.paint(Style::Strong, &site.site_name);
    text.push_str(&format!(
        " ({}, {})",
        site.site_code,
        site_type(&site.site_type)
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
        false => products(&site.products, zone),
    });
    text
}

fn products(products: &[ProductStock], zone: &TimeZone) -> String {
    let rows = products.iter().map(|stock| {
        [
            stock.product.clone(),
            stock.on_hand.to_string(),
            stock.held.to_string(),
            match stock.sales_stopped {
                true => "stopped".to_owned(),
                false => stock.available.to_string(),
            },
            stock.received.to_string(),
            format!("{:+}", stock.adjusted),
            stock.sold.to_string(),
            stock.voided.to_string(),
            match stock.last_received_at {
                None => "-".to_owned(),
                at => time::short(at, zone),
            },
        ]
    });
    let head = [
        "product", "on hand", "held", "public", "received", "adjusted", "sold", "undone",
        "goods in",
    ];
    table(head, &[1, 2, 3, 4, 5, 6, 7], rows)
}

impl Row for SiteSale {
    const COLUMNS: &'static [Column] = &[
        text("sold", 24),
        number("units", 5),
        text("product", 12),
        text("how", 6),
        number("over by", 7),
        text("undone", 24),
        text("request", 36),
    ];

    fn csv_header() -> String {
        "sold_at,quantity,product,kind,over_by,voided_at,request_id".to_owned()
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        vec![
            time::short(self.sold_at, zone),
            self.quantity.to_string(),
            self.product.clone(),
            sale_kind(self.kind()),
            match self.over_by {
                0 => String::new(),
                over_by => over_by.to_string(),
            },
            time::short(self.voided_at, zone),
            self.request_id.clone(),
        ]
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        vec![
            time::rfc3339(self.sold_at, zone),
            self.quantity.to_string(),
            self.product.clone(),
            sale_kind(self.kind()),
            self.over_by.to_string(),
            time::rfc3339(self.voided_at, zone),
            self.request_id.clone(),
        ]
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::time::timestamp;

    use super::*;
    use crate::ui::output::{Format, Output};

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

    fn plain() -> Painter {
        Output::new(Format::Table, true).painter()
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

PRODUCT  ON HAND  HELD  PUBLIC  RECEIVED  ADJUSTED  SOLD  UNDONE  GOODS IN
kf-mask      238    40     198       250        -2    10       0  Wed 11 Mar 2020 08:40:00";
        assert_eq!(changed("RECEIVED: 250", &answer, &zone, plain()), expected);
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
        let text = site(&stock, &TimeZone::UTC, plain());
        assert!(
            text.starts_with("보승약국 (11841176, pharmacy)\nSUSPENDED: "),
            "{text}"
        );
        assert!(
            text.contains("notice: 번호표") && text.contains(" stopped "),
            "{text}"
        );
        stock.products.clear();
        let text = site(&stock, &TimeZone::UTC, plain());
        assert!(text.contains("quorate stock receive"), "{text}");
    }
}
