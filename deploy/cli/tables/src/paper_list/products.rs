//! The product of a line.
//!
//! Invariant: if the program has several products, a line gets one only from its cell, its sheet or an option.

use quorate_proto::ids::ProductId;

use super::{ListContext, PRODUCT};
use crate::{
    named,
    table::{Fault, Row, folded, plain},
};

/// The name of a row's product: that in its cell. Without such a column, that of its sheet, if a product has that name.
pub(super) fn name_in<'r>(row: &'r Row<'_>, context: &ListContext) -> &'r str {
    let is_product = |sheet: &&str| !row.has(PRODUCT) && find(sheet, context).is_some();
    row.sheet().filter(is_product).unwrap_or(row.text(PRODUCT))
}

/// Refuses a row without a product whose sheet has another in its name than the one that the row would get.
pub(super) fn check_sheet(row: &Row<'_>, name: &str, context: &ListContext) -> Result<(), Fault> {
    let is_open = name.is_empty() && context.summary.products.len() > 1;
    let (true, Some(sheet), Some(default)) = (is_open, row.sheet(), context.unnamed_product) else {
        return Ok(());
    };
    let mentioned = mentioned_in(sheet, context);
    match mentioned.first() {
        Some(other) if !mentioned.contains(&default.as_str()) => {
            let why = format!(
                "is missing, and the name of its sheet points to {other}: call the sheet `{other}`, or upload it with --sheet and --product"
            );
            Err(row.fault(PRODUCT, why))
        }
        _ => Ok(()),
    }
}

/// The product that a cell names, or that an empty one stands for.
pub(super) fn of_line(cell: &str, context: &ListContext) -> Result<ProductId, String> {
    if cell.is_empty() {
        let named = context.product.or(context.unnamed_product);
        let only = (context.summary.products.len() <= 1).then(|| context.first_product());
        return named.or(only).ok_or_else(|| {
            "is missing, and the program has several: name it in every line, also below a merged cell, or give --product for all lines or --default-product for those without one".to_owned()
        });
    }
    let Some(product) = find(cell, context) else {
        let ids: Vec<_> = context.summary.products.iter().map(|it| &*it.id).collect();
        return Err(format!("it must be one of {}", ids.join(", ")));
    };
    match context.product {
        Some(named) if named != product => {
            Err(format!("it is {product}, but --product is {named}"))
        }
        _ => Ok(product),
    }
}

/// The product with this id, or else with this name, or else with this name in one of the program's languages.
fn find(cell: &str, context: &ListContext) -> Option<ProductId> {
    let fold = |name: &str| plain(name).to_lowercase().replace(' ', "");
    let (wanted, products) = (fold(cell), context.summary.products.iter());
    let by_id = products.clone().find(|product| product.id == wanted);
    let mut by_name = products.clone().filter(|it| fold(&it.name) == wanted);
    let found = by_id.or_else(|| by_name.next().filter(|_| by_name.next().is_none()));
    let found = found.map(|product| &*product.id);
    let found = found
        .or_else(|| named::id(cell, names(context)))
        .or_else(|| {
            let bare = folded(cell);
            let mut ids =
                names(context).filter(|(_, name)| !bare.is_empty() && folded(name) == bare);
            let (first, _) = ids.next()?;
            ids.all(|(other, _)| other == first).then_some(&**first)
        });
    found?.parse().ok()
}

/// The products whose names are words of a text, perhaps in the plural or before a number.
fn mentioned_in<'c>(text: &str, context: &'c ListContext) -> Vec<&'c str> {
    let words = |text: &str| {
        let words = text.split(|it: char| it.is_whitespace() || it.is_ascii_punctuation());
        words
            .filter(|it| !it.is_empty())
            .map(folded)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let text = format!(" {} ", words(text));
    let is_mentioned = |name: String| {
        let start = format!(" {name}");
        let mut rests = text.split(&start).skip(1);
        let ends_word = |rest: &str| {
            let ending = rest
                .split(|it: char| it == ' ' || it.is_ascii_digit())
                .next();
            matches!(ending, Some("" | "s" | "es"))
        };
        !name.is_empty() && rests.any(ends_word)
    };
    let ids = context.summary.products.iter().map(|it| (&it.id, &it.id));
    let found = ids
        .chain(names(context))
        .filter(|(_, name)| is_mentioned(words(name)));
    found.map(|(id, _)| &**id).collect()
}

/// The id of each product with each of its names.
fn names<'c>(context: &'c ListContext) -> impl Iterator<Item = (&'c String, &'c String)> {
    let own = context.summary.products.iter().map(|it| (&it.id, &it.name));
    let languages = context.summary.languages.iter();
    own.chain(languages.flat_map(|names| &names.products))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::v1::{Exception, Names, ProgramSummary};

    use crate::paper_list::{ListContext, PaperList, read, tests};
    use crate::table::{Source, tests::xlsx};

    fn read_source(source: Source<'_>, unnamed_product: Option<&str>) -> PaperList {
        let pairs = |pairs: &[(&str, &str)]| {
            let owned = pairs
                .iter()
                .map(|(id, name)| ((*id).to_owned(), (*name).to_owned()));
            owned.collect()
        };
        let names = |products, grounds| Names {
            products: pairs(products),
            grounds: pairs(grounds),
            ..Names::default()
        };
        let program = ProgramSummary {
            proxy_grounds: vec!["family".to_owned()],
            exceptions: vec![Exception {
                ground: "flood".to_owned(),
                lifts_limits: true,
            }],
            languages: vec![
                names(
                    &[("rice", "Arroz"), ("sugar", "Azúcar")],
                    &[("family", "Familiar"), ("flood", "Inundación")],
                ),
                names(&[("sugar", "चीनी")], &[("family", "परिवार")]),
                names(&[("rice", "Grain"), ("sugar", "grain")], &[]),
            ],
            ..tests::program(&[("rice", "", 0), ("sugar", "", 0)], "9")
        };
        let context = ListContext {
            unnamed_product: unnamed_product.map(|id| id.parse().unwrap()),
            scheme: "KR-RRN",
            ..tests::context(&program)
        };
        read(source, &context).unwrap()
    }

    /// A list with these further columns, and a line for each of these further cells.
    fn list(columns: &str, lines: &[&str], unnamed_product: Option<&str>) -> PaperList {
        let mut text = format!("date,time,id,quantity,{columns}\n");
        for (minute, cells) in lines.iter().enumerate() {
            text += &format!("2020-03-11,09:0{minute},850303-1970011,1,{cells}\n");
        }
        read_source(text.as_bytes().into(), unnamed_product)
    }

    /// The products of the valid lines, and the numbers of the others.
    fn seen(list: &PaperList) -> String {
        let products = list
            .lines
            .iter()
            .map(|it| it.sale.sale.product.unwrap().to_string());
        let bad = list.findings.bad_lines.iter().map(|it| it.line.to_string());
        products.chain(bad).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn an_empty_cell_is_no_product_unless_an_option_names_one() {
        for (lines, expected) in [
            (["sugar", "", "rice"], "sugar rice 3"),
            (["", "rice", "sugar"], "rice sugar 2"),
            (["suggar", "", "rice"], "rice 2 3"),
        ] {
            let list = list("product", &lines, None);
            assert_eq!(seen(&list), expected);
            let message = &list.findings.bad_lines.last().unwrap().message;
            assert!(message.contains("--default-product"), "{message}");
        }
        assert_eq!(
            seen(&list("product", &["sugar", ""], Some("rice"))),
            "sugar rice"
        );
    }

    #[test]
    fn a_line_never_gets_the_first_product_unasked() {
        assert_eq!(seen(&list("remark", &["paid", ""], None)), "2 3");
        assert_eq!(seen(&list("product", &["rice", ""], None)), "rice 3");
        let named = list("remark", &["paid", ""], Some("rice"));
        assert_eq!(seen(&named), "rice rice");
        assert!(named.lines.iter().all(|it| it.former_ids.is_empty()));
    }

    #[test]
    fn a_sheet_gives_its_product_and_a_hint_of_another_outranks_the_default() {
        const HEADER: &[&str] = &["date", "time", "id", "quantity"];
        const SALE: &[&str] = &["2020-03-11", "09:00", "850303-1970011", "1"];
        const LATER: &[&str] = &["2020-03-11", "09:05", "850303-1970011", "1"];
        let alone = |name, sheet| {
            seen(&read_source(
                xlsx(&[(name, sheet)])[..].into(),
                Some("rice"),
            ))
        };
        assert_eq!(alone("AZUCAR", &[HEADER, SALE]), "sugar");
        assert_eq!(alone("March", &[HEADER, SALE]), "rice");
        assert_eq!(alone("Azúcares, marzo", &[HEADER, SALE]), "2");
        assert_eq!(alone("Sugar2026", &[HEADER, SALE]), "2");
        assert_eq!(alone("Sugarloaf", &[HEADER, SALE]), "rice");

        let book = xlsx(&[("Arroz", &[HEADER, SALE]), ("Noodles", &[HEADER, LATER])]);
        let all = Source::from(&book[..]).all_sheets(&[""; 0]);
        assert_eq!(seen(&read_source(all.clone(), None)), "rice 20000002");
        assert_eq!(seen(&read_source(all, Some("sugar"))), "rice sugar");

        let book = xlsx(&[("Rice 3", &[HEADER, SALE]), ("Sugar 3", &[HEADER, LATER])]);
        let all = Source::from(&book[..]).all_sheets(&[""; 0]);
        assert_eq!(seen(&read_source(all, Some("rice"))), "rice 20000002");
    }

    #[test]
    fn products_and_grounds_may_have_the_names_of_any_language() {
        let columns = "product,proxy_reason,exception";
        let by_id = list(columns, &["sugar,family,flood"], None).lines.remove(0);
        for named in ["AZÚCAR,Familiar,inundación", "चीनी,परिवार,flood"] {
            let line = list(columns, &[named], None).lines.remove(0);
            assert_eq!(line.sale.request_id, by_id.sale.request_id, "{named}");
        }
        assert_eq!(seen(&list("product", &["Grain"], None)), "2");
    }

    #[test]
    fn a_line_that_is_read_differently_now_has_its_former_request_id() {
        let first = |columns, cells, unnamed| list(columns, &[cells], unnamed).lines.remove(0);
        let (before, now) = (
            first("product", "", Some("rice")),
            first("product", "", Some("sugar")),
        );
        assert_eq!(now.former_ids, [before.sale.request_id]);
        assert!(now.sale_has_changed);
        // The name `Familiar` has the form of an id, and was recorded as one.
        let (by_id, named) = (
            first("proxy_reason", "family", Some("rice")),
            first("proxy_reason", "Familiar", Some("rice")),
        );
        assert_eq!((by_id.former_ids.len(), named.former_ids.len()), (0, 1));
        assert!(named.sale_has_changed);
    }
}
