//! Reads products, and how they are measured.

use quorate_proto::{
    ids::ProductId,
    limits::{DECIMALS_MAX, SYMBOL_BYTES_MAX},
    program::{Product, StockLevels},
    quantity::{Amount, Decimals},
};

use crate::{
    draft::{LOWER_CASE_ID, label, with_values},
    lines::Lines,
    remark::Remark,
    schema::{LevelsEntry, ProductEntry},
};

pub(super) fn products(entries: &[ProductEntry], lines: &Lines) -> Result<Vec<Product>, Remark> {
    let products = entries.iter().enumerate().map(|(index, entry)| {
        let path = format!("products.{index}");
        let id = ProductId::parse(&entry.id).map_err(|error| {
            let why = format!("product {:?}: the id {error}; {LOWER_CASE_ID}", entry.id);
            Remark::new(&path, why)
        })?;
        let product = product(id, entry, |key| lines.has(&format!("{path}.{key}")));
        product.map_err(|remark| remark.within(&path, format_args!("product {id}")))
    });
    products.collect()
}

fn product(
    id: ProductId,
    entry: &ProductEntry,
    is_written: impl Fn(&str) -> bool,
) -> Result<Product, Remark> {
    let has_value = [
        ("unit", entry.unit.is_some()),
        ("decimals", entry.decimals.is_some()),
        ("weight", entry.weight.is_some()),
        ("levels", entry.levels.is_some()),
    ];
    with_values(&has_value, is_written)?;
    let weight = entry.weight.as_ref().map(|text| decimal("weight", text));
    Ok(Product {
        id,
        name: label(&entry.name),
        unit: symbol("unit", entry.unit.as_deref())?,
        decimals: decimals(entry.decimals)?,
        weight: weight.transpose()?,
        levels: entry
            .levels
            .map(|LevelsEntry { few, some, plenty }| StockLevels { few, some, plenty }),
    })
}

/// A unit or an icon.
pub(super) fn symbol(key: &str, text: Option<&str>) -> Result<Option<String>, Remark> {
    let Some(text) = text else {
        return Ok(None);
    };
    if text.trim().is_empty() || text.len() > SYMBOL_BYTES_MAX || text.contains(char::is_control) {
        let why = format!("`{key}` must be one line of 1 to {SYMBOL_BYTES_MAX} bytes");
        return Err(Remark::new(key, why));
    }
    Ok(Some(text.to_owned()))
}

pub(super) fn decimals(digits: Option<u32>) -> Result<Option<Decimals>, Remark> {
    let too_many = || {
        Remark::new(
            "decimals",
            format!("`decimals` must be from 0 to {DECIMALS_MAX}"),
        )
    };
    let decimals = digits.map(|digits| Decimals::new(digits).ok_or_else(too_many));
    decimals.transpose()
}

/// An amount or a weight.
pub(super) fn decimal(key: &str, text: &str) -> Result<Amount, Remark> {
    text.parse()
        .map_err(|error| Remark::new(key, format!("`{key}` {error}, not {text:?}")))
}
