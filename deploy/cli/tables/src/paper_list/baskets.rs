//! The sale that records several lines of a list, and its request id.
//!
//! The id is derived from those of the lines. So it does not depend on their order, and any terminal of the site can tell from a
//! recorded sale which lines it has. Invariant: the bytes never change.

use quorate_client::{ListLine, PaperListKey, SaleLine};
use quorate_proto::{
    ids::{ProductId, RequestId, SiteCode},
    national_id,
    v1::Purchase,
};
use zeroize::Zeroizing;

use super::{Line, ListContext};

/// Two or more lines of one visit, with different products and the same grounds. None repeats an earlier line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Basket {
    /// Of its slip.
    pub request_id: RequestId,
    /// The request id of each line, with its product and quantity. Sorted by the id of the product.
    pub lines: Vec<(RequestId, SaleLine)>,
}

/// Makes and recognises the baskets of one site and program.
#[derive(Debug)]
pub struct Baskets {
    site: SiteCode,
    key: PaperListKey,
    first_product: ProductId,
}

impl Baskets {
    /// `None`: a sale of this program has only one product.
    #[must_use]
    pub fn new(context: &ListContext) -> Option<Self> {
        context.has_baskets().then(|| Self {
            site: context.site,
            key: context.key.clone(),
            first_product: context.first_product(),
        })
    }

    /// The basket of these lines. `None` if there are fewer than two.
    #[must_use]
    pub fn of_lines(&self, lines: &[&Line]) -> Option<Basket> {
        let goods = |line: &&Line| Some((line.sale.request_id, line.exact?));
        let goods = lines.iter().map(goods).collect::<Option<_>>()?;
        self.basket(lines.first()?.sale.sold_at_ms, goods)
    }

    /// The basket that a sale to the buyer of `line` is, if it was recorded from lines with this time, Unix milliseconds.
    #[must_use]
    pub fn of_purchase(&self, sale: &Purchase, line: &Line, sold_at_ms: i64) -> Option<Basket> {
        let typed = Zeroizing::new(line.sale.sale.citizen.to_message().number);
        let number = national_id::normalize(&typed);
        let with_id = |goods: SaleLine| {
            let content = ListLine {
                site: self.site,
                program: line.sale.sale.program,
                product: goods.product.filter(|it| *it != self.first_product),
                sold_at_ms,
                number: &number,
                quantity: goods.quantity.whole_up(),
                proxy_ground: sale.proxy_ground.parse().ok(),
            };
            let (key, exception) = (&self.key, sale.exception.parse().ok());
            let id = key.extended_line_request_id(&content, goods.quantity, exception, 1);
            (id, goods)
        };
        // A settlement changes the lines, but not the id.
        let uploaded = match &sale.granted_lines[..] {
            [] => &sale.lines[..],
            granted => granted,
        };
        let goods = SaleLine::of_messages(uploaded).into_iter().map(with_id);
        let basket = self.basket(sold_at_ms, goods.collect())?;
        (RequestId::parse(&sale.request_id).ok()? == basket.request_id).then_some(basket)
    }

    fn basket(&self, sold_at_ms: i64, mut lines: Vec<(RequestId, SaleLine)>) -> Option<Basket> {
        if lines.len() < 2 {
            return None;
        }
        lines.sort_by_cached_key(|(_, goods)| goods.to_message().product);
        let ids: Vec<u8> = lines.iter().flat_map(|(id, _)| id.get()).collect();
        let parts = [self.site.as_bytes(), b"basket", &ids];
        Some(Basket {
            request_id: self.key.request_id(sold_at_ms, &parts),
            lines,
        })
    }
}

impl Basket {
    /// The lines of its slip.
    #[must_use]
    pub fn goods(&self) -> Vec<SaleLine> {
        self.lines.iter().map(|(_, goods)| *goods).collect()
    }

    /// Whether the line with this request id is one of its own.
    #[must_use]
    pub fn has(&self, line: RequestId) -> bool {
        self.lines.iter().any(|(id, _)| *id == line)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::Value;

    use super::*;
    use crate::paper_list::{read, tests};

    const VECTORS: &str = include_str!("../../../../../proto/vectors/list-ids.json");

    /// Rows of the form `time,id,product,quantity`, with the site, the key and the day of the vectors.
    fn list(rows: &[&str]) -> (Baskets, Vec<Line>) {
        let program = tests::program(&[("rice", "", 3), ("oil", "", 3), ("sugar", "", 3)], "9{8}");
        let key: Vec<u8> = (0xa0..0xc0).collect();
        let context = ListContext {
            site: "11000001".parse().unwrap(),
            key: &PaperListKey::from_bytes(&key).unwrap(),
            program: "food".parse().unwrap(),
            ..tests::context(&program)
        };
        let rows: Vec<_> = rows.iter().map(|it| format!("2020-03-11,{it}")).collect();
        let text = format!("date,time,id,product,quantity\n{}\n", rows.join("\n"));
        let lines = read(text.as_bytes(), &context).unwrap().lines;
        (Baskets::new(&context).unwrap(), lines)
    }

    #[test]
    fn a_basket_has_the_id_of_the_vectors_in_any_order_and_is_recognised_in_the_ledger() {
        let vectors: Value = serde_json::from_str(VECTORS).unwrap();
        let vector = &vectors["baskets"][0];
        let mut rows = [
            "00:10,12345671,rice,10",
            "00:10,1234-5671,oil,2.5",
            "00:10,12345671,sugar,3",
        ];
        for _ in 0..rows.len() {
            rows.rotate_left(1);
            let (baskets, lines) = list(&rows);
            let basket = baskets.of_lines(&lines.iter().collect::<Vec<_>>()).unwrap();
            assert_eq!(vector["request_id"], basket.request_id.to_string());
            for (index, (id, _)) in basket.lines.iter().enumerate() {
                assert_eq!(vector["lines"][index]["request_id"], id.to_string());
            }

            let mut sale = Purchase {
                request_id: basket.request_id.to_string(),
                lines: SaleLine::to_messages(&basket.goods()),
                ..Purchase::default()
            };
            let at_ms = lines[0].sale.sold_at_ms;
            let found = |sale: &Purchase, at_ms| baskets.of_purchase(sale, &lines[0], at_ms);
            assert_eq!(found(&sale, at_ms).as_ref(), Some(&basket));
            assert_eq!(found(&sale, at_ms + 60_000), None, "another visit");
            let uploaded = sale.lines.clone();
            sale.lines[0].quantity = "1".to_owned();
            assert_eq!(found(&sale, at_ms), None, "other goods");
            sale.granted_lines = uploaded;
            assert_eq!(found(&sale, at_ms), Some(basket), "settled");
        }
    }

    #[test]
    fn a_visit_has_the_lines_of_one_holder_and_time_and_knows_its_bad_ones() {
        let (_, lines) = list(&[
            "09:00,12345671,rice,1",
            "09:00,12345672,rice,1",
            "09:01,12345671,oil,1",
            "09:00,12345672,oil,some",
            "09:00,1234 5671,oil,1",
        ]);
        let found = |it: &Line| (it.number, it.visit, it.left_out_of_visit);
        assert_eq!(
            lines.iter().map(found).collect::<Vec<_>>(),
            [(2, 2, None), (3, 3, Some(5)), (4, 4, None), (6, 2, None)]
        );
    }
}
