//! What the daily report has beyond its released columns: sold-out sites, products and exceptions.

use std::collections::BTreeSet;

use quorate_proto::{admin::DailyCounts, program::Program};

/// The names of the further columns of the CSV. `days` may have grounds that the program no longer lists.
pub fn details(program: &Program, days: &[DailyCounts]) -> Vec<String> {
    let products = program.product_ids().filter(|_| program.takes_lines());
    let products = products.flat_map(|id| [format!("sold_{id}"), format!("returned_{id}")]);
    let listed = program.exceptions().iter().map(|it| it.ground.to_string());
    let counted = days.iter().flat_map(|day| &day.exceptions);
    let grounds: BTreeSet<_> = listed.chain(counted.map(|it| it.ground.clone())).collect();
    let grounds = grounds.iter().map(|ground| format!("exception_{ground}"));
    let totals = ["sold_out_sites", "exceptions"].map(str::to_owned);
    totals.into_iter().chain(products).chain(grounds).collect()
}

/// The value in one of these columns.
pub fn detail(day: &DailyCounts, column: &str) -> String {
    let product = |id| day.products.iter().find(|it| it.product == id);
    let exception = |ground| day.exceptions.iter().find(|it| it.ground == ground);
    let value = match column.split_once('_') {
        _ if column == "sold_out_sites" => Some(day.sold_out_sites.to_string()),
        Some(("sold", id)) => product(id).map(|it| it.sold.clone()),
        Some(("returned", id)) => product(id).map(|it| it.returned.clone()),
        Some((_, ground)) => exception(ground).map(|it| it.sales.to_string()),
        None => Some(
            day.exceptions
                .iter()
                .map(|it| it.sales)
                .sum::<u64>()
                .to_string(),
        ),
    };
    value.unwrap_or_else(|| "0".to_owned())
}

/// The same as a line of the table.
pub fn note(day: &DailyCounts) -> String {
    let products = day.products.iter().map(|it| match &*it.returned {
        "0" => format!("{} {}", it.product, it.sold),
        returned => format!("{} {} ({returned} returned)", it.product, it.sold),
    });
    let exceptions = day.exceptions.iter();
    let exceptions = exceptions.map(|it| format!("exception {}: {}", it.ground, it.sales));
    let sold_out = day.sold_out_sites;
    let sold_out = (sold_out > 0).then(|| format!("sites sold out: {sold_out}"));
    let parts: Vec<_> = products.chain(exceptions).chain(sold_out).collect();
    parts.join("; ")
}
