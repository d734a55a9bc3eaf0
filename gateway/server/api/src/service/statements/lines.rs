//! The books of a stock, as lines of the contract.

use quorate_proto::{
    books::StockStatement, ids::ProductId, program::Program, shard_map::ShardMap, v1::StatementLine,
};

/// `asked`: the program to which the caller has limited the statement.
pub(super) fn of(
    statement: &StockStatement,
    asked: Option<&Program>,
    map: &ShardMap,
) -> impl Iterator<Item = StatementLine> {
    let decimals = map.decimals(statement.product);
    let site = statement.profile.as_ref().map(|site| StatementLine {
        site_code: site.code.to_string(),
        site_name: site.name.clone(),
        site_type: site.site_type.to_string(),
        region: site.region.to_string(),
        ..StatementLine::default()
    });
    let site = site.unwrap_or_default();
    let sellers: Vec<_> = map
        .view()
        .all_programs()
        .filter(|it| it.has_product(statement.product))
        .collect();
    let is_shared = sellers.len() > 1;
    statement.periods.iter().map(move |period| {
        let (moved, parts) = (&period.moved, &period.moved.parts);
        let attribution = period.attribution;
        let seller = sellers
            .iter()
            .find(|it| !is_shared || Some(it.id()) == attribution.program);
        let program = asked.or(seller.copied());
        let unattributed = if is_shared {
            moved.handed_over().saturating_sub(attribution.known)
        } else {
            0
        };
        StatementLine {
            product: statement.product.to_string(),
            first_date: period.first.date().to_string(),
            last_date: period.last.date().to_string(),
            opening: decimals.text(period.opening),
            received: decimals.text(moved.received),
            adjusted: decimals.text(moved.adjusted),
            variance: decimals.text(parts.variance),
            sold: decimals.text(moved.sold),
            sold_on_paper: decimals.text(parts.sold_on_paper),
            sold_irregular: decimals.text(parts.sold_irregular),
            sold_late: decimals.text(parts.sold_late),
            returned: decimals.text(moved.returned),
            returned_late: decimals.text(parts.returned_late),
            closing: decimals.text(period.closing()),
            is_closed: period.is_closed,
            is_partial: period.is_partial,
            program: program.map(|it| it.id().to_string()).unwrap_or_default(),
            unit: unit(
                statement.product,
                program.as_ref().map_or(&sellers, std::slice::from_ref),
            ),
            unsettled: decimals.text(parts.unsettled),
            unsettled_closing: decimals.text(period.unsettled_closing),
            irregular_cleared: decimals.text(parts.irregular_cleared),
            corrected: decimals.text(parts.corrected),
            lost: decimals.text(parts.lost),
            other_programs: decimals.text(attribution.others),
            unattributed: decimals.text(unattributed),
            recheck_from: period
                .recheck_from
                .map(|it| it.date().to_string())
                .unwrap_or_default(),
            ..site.clone()
        }
    })
}

/// The units in which these programs sell a product. Empty: all sell pieces.
fn unit(product: ProductId, programs: &[&Program]) -> String {
    let mut units: Vec<_> = programs
        .iter()
        .map(|it| it.measure(Some(product)).unit)
        .collect();
    units.sort_unstable();
    units.dedup();
    if units == [None] {
        return String::new();
    }
    let names: Vec<_> = units.iter().map(|it| it.unwrap_or("pieces")).collect();
    names.join(" or ")
}
