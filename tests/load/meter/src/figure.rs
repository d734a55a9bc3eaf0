//! Named figures, and how a page shows them. Pure.

use std::{fmt, iter};

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A page leaves out longer lists. The JSON has them.
const LIST_SHOWN_MAX: usize = 12;

/// Makes a [`Figure`] of fields, as a struct literal without a type: `figures! { name, seconds: 2.0 }`.
#[macro_export]
macro_rules! figures {
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
    ($($name:ident $(: $value:expr)?),* $(,)?) => {
        $crate::figure::Figure::Named([$(
            (stringify!($name).to_owned(), $crate::figure::Figure::of(&$crate::figures!(@value $name $($value)?)))
        ),*].into())
    };
}

/// A JSON value whose fields keep their order. The feature of `serde_json` for that would also change the output of the product.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Figure {
    /// An object.
    Named(IndexMap<String, Figure>),
    /// An array.
    List(Vec<Figure>),
    /// A number, a text, a truth value, or nothing.
    Single(Value),
}

impl Figure {
    /// The figure with the same JSON.
    pub fn of(value: &impl Serialize) -> Self {
        let parsed = serde_json::to_string(value).and_then(|json| serde_json::from_str(&json));
        parsed.expect("figures can be written as JSON")
    }

    /// These named figures, followed by the fields of a struct.
    #[must_use]
    pub fn and(self, more: &impl Serialize) -> Self {
        let (Self::Named(mut fields), Self::Named(more)) = (self, Self::of(more)) else {
            panic!("only named figures can be joined");
        };
        fields.extend(more);
        Self::Named(fields)
    }

    /// The cells of a table by their headings, each of which begins with `heading` and continues with the names of nested fields.
    #[must_use]
    pub fn cells(&self, heading: &str) -> IndexMap<String, String> {
        let text = match self {
            Self::Named(fields) => {
                let cells = fields
                    .iter()
                    .flat_map(|(name, field)| field.cells(&format!("{heading} {name}")));
                return cells.collect();
            }
            Self::List(items) if items.len() > LIST_SHOWN_MAX => return IndexMap::new(),
            Self::List(items) => {
                Vec::from_iter(items.iter().flat_map(|item| item.cells("").into_values()))
                    .join(" / ")
            }
            Self::Single(Value::Null) => return IndexMap::new(),
            Self::Single(Value::String(text)) => text.clone(),
            Self::Single(value) => value.as_f64().map_or_else(|| value.to_string(), number),
        };
        [(heading.trim().replace('_', " "), text)].into()
    }
}

/// One line, for the progress of a measurement.
impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cells = self
            .cells("")
            .into_iter()
            .map(|(heading, text)| format!("{heading}: {text}"));
        f.write_str(&Vec::from_iter(cells).join("; "))
    }
}

/// A Markdown table with a line for each row, and a column for each heading that any row has.
#[must_use]
pub fn table(rows: &[Figure]) -> String {
    let rows = Vec::from_iter(rows.iter().map(|row| row.cells("")));
    let columns: IndexMap<_, _> = rows.iter().flatten().collect();
    let line = |row: &IndexMap<String, String>| {
        Vec::from_iter(
            columns
                .keys()
                .map(|heading| row.get(*heading).cloned().unwrap_or_default()),
        )
    };
    grid(
        columns.keys().map(|heading| (*heading).clone()).collect(),
        rows.iter().map(line),
    )
}

/// A Markdown table. All columns but the first are aligned to the right.
pub fn grid(head: Vec<String>, lines: impl IntoIterator<Item = Vec<String>>) -> String {
    let rule = iter::once("---")
        .chain(iter::repeat("---:"))
        .take(head.len());
    let lines = [head, rule.map(str::to_owned).collect()]
        .into_iter()
        .chain(lines);
    lines
        .map(|cells| format!("| {} |\n", cells.join(" | ")))
        .collect()
}

/// A number with as many decimals as a reader needs.
#[must_use]
pub fn number(value: f64) -> String {
    match value {
        1000.0.. => thousands(value.round() as u64),
        _ if value.fract() == 0.0 => value.to_string(),
        1.0.. => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}

/// A whole number with commas.
#[must_use]
pub fn thousands(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", thousands(number / 1_000), number % 1_000),
    }
}

/// The middle value, or the mean of the two middle values. Not a number if there are none.
pub fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        count => values[(count - 1) / 2].midpoint(values[count / 2]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_even_number_of_values_has_the_mean_of_the_middle_ones() {
        assert_eq!(
            [median([9.0, 1.0, 2.0]), median([9.0, 1.0, 2.0, 3.0])],
            [2.0, 2.5]
        );
        assert!(median([]).is_nan());
    }

    #[test]
    fn a_table_has_the_fields_of_all_rows_in_their_order() {
        let sales = figures! { p99_ms: 0.25, rounds: [999, 1_000, 2_000_001] };
        let rows = [
            figures! { step: "undo", sales },
            figures! { step: "plan", errors: 12_345 },
        ];
        let expected = "| step | sales p99 ms | sales rounds | errors |\n| --- | ---: | ---: | ---: |\n\
                        | undo | 0.250 | 999 / 1,000 / 2,000,001 |  |\n| plan |  |  | 12,345 |\n";
        assert_eq!(table(&rows), expected);
    }
}
