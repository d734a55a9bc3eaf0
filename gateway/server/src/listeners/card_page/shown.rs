//! What the page for cards gets to know. Anybody with a picture of the card can ask, so it is what a clerk at any shop would see.

use prost_types::Timestamp;
use quorate_proto::{
    program::Program,
    sale::Sale,
    time::unix_ms,
    v1::{self, HolderBalance},
};
use serde_json::{Value, json};

use crate::limits;

/// `gateway/web/card/balance.js` describes it. Times are Unix milliseconds.
pub(super) fn json(balance: &HolderBalance, sales: &[Sale], program: &Program) -> Value {
    let products = balance.products.iter().map(|it| {
        let listed = program
            .products()
            .iter()
            .find(|listed| listed.id.as_str() == it.product);
        json!({
            "id": it.product,
            "name": listed.map(|listed| &listed.name),
            "unit": it.unit,
            "remaining": it.remaining,
            "isEntitled": it.detail() == v1::DenialDetail::Unspecified,
        })
    });
    let summary = v1::ProgramSummary::from(program);
    let limits = balance.standings.iter().map(|it| {
        let limit = it.limit.clone().unwrap_or_default();
        json!({
            "remaining": it.remaining,
            "allowed": it.allowed,
            "unit": summary.amount_unit(&limit),
            "countsVisits": limit.sales > 0,
            "products": limit.products,
            "start": ms(it.window_start),
            "end": ms(it.window_end),
        })
    });
    let counted = sales.iter().filter(|it| it.void().is_none());
    let counted = counted.take(limits::CARD_PAGE_SALES_MAX);
    let names = program.languages().iter().map(|it| {
        json!({ "language": it.language, "products": it.products, "classes": it.classes, "units": it.units })
    });
    json!({
        "reason": balance.reason,
        "detail": balance.detail,
        "next": ms(balance.next_eligible_time),
        "class": balance.holder_class,
        // Which site it is would tell the finder of a card where its holder lives.
        "hasOwnSite": !balance.own_site_code.is_empty(),
        "unit": balance.unit,
        "timeZone": balance.time_zone,
        "products": Value::from_iter(products),
        "limits": Value::from_iter(limits),
        "sales": Value::from_iter(counted.map(|it| sale(it, program))),
        "names": Value::from_iter(names),
    })
}

/// Its day and its lines.
fn sale(sale: &Sale, program: &Program) -> Value {
    let purchase = sale.to_purchase_elsewhere(Some(program.first_product()), program.zone());
    let lines = sale.lines().map(|it| program.line(it.product, it.kept));
    let lines = lines.map(|it| json!({ "product": it.product, "quantity": it.quantity }));

    json!({ "day": ms(purchase.sold_at), "isOpen": sale.is_unsettled(), "lines": Value::from_iter(lines) })
}

fn ms(time: Option<Timestamp>) -> Option<i64> {
    time.as_ref().and_then(unix_ms)
}

#[cfg(test)]
mod tests {
    use quorate_proto::{
        ids::ProductId,
        program::{self, sample},
    };

    use super::*;

    #[test]
    fn the_page_does_not_learn_which_site_is_the_holders() {
        let draft = sample::draft(vec![sample::rule("r1", 0, 2)]);
        let balance = HolderBalance {
            own_site_code: "S-0042".to_owned(),
            own_site_name: "Hill Street".to_owned(),
            ..HolderBalance::default()
        };
        let shown = json(
            &balance,
            &[],
            &Program::new(draft).expect("a valid program"),
        );
        assert_eq!(shown["hasOwnSite"], true);
        let text = shown.to_string();
        assert!(!text.contains("S-0042") && !text.contains("Hill"), "{text}");
    }

    #[test]
    fn a_limit_has_the_unit_that_only_its_products_name() {
        let grain = |id| program::Product {
            unit: Some("kg".to_owned()),
            ..program::Product::new(ProductId::parse(id).expect("a valid id"), id)
        };
        let amount = program::Allowance::Amount("5".parse().expect("a valid quantity"));
        let limit = program::Limit::new(amount, program::Period::MONTH);
        let mut draft = sample::draft(vec![sample::allowing("r1", 0, vec![limit])]);
        draft.products = vec![grain("rice"), grain("wheat")];
        let (program, mut balance) = (
            Program::new(draft).expect("a valid program"),
            HolderBalance::default(),
        );
        balance.standings.push(v1::Standing::default());
        assert_eq!(json(&balance, &[], &program)["limits"][0]["unit"], "kg");
    }
}
