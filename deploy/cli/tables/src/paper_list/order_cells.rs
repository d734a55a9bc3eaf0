//! The cells of a list that are read with the summary of its program: its own IDs and cards, decimals, and exceptions.

use quorate_client::NationalId;
use quorate_proto::{
    ids::{GroundId, ProductId},
    quantity::{Amount, Decimals},
    v1::ProgramSummary,
};
use zeroize::Zeroizing;

use super::ListContext;
use crate::{
    counts,
    ids::Ids,
    table::{folded, plain, usual_unit},
};

/// A program that takes lines, as a login describes it.
#[derive(Clone, Copy, Debug)]
pub struct Extended<'a> {
    /// Its schemes, products and exceptions.
    pub program: &'a ProgramSummary,
    /// The keys that check cards.
    pub card_keys: &'a [[u8; 32]],
}

impl Extended<'_> {
    /// Reads an ID or a card.
    pub(super) fn citizen(
        self,
        cell: &str,
        ids: &Ids,
        context: &ListContext,
    ) -> Result<NationalId, String> {
        // Earlier releases have recorded `12345.0` as `12345`, also where `123450` is an ID. Such a line must stay a duplicate.
        let typed = Zeroizing::new(counts::unformatted(cell));
        let citizen = NationalId::of_scheme(&typed, context.scheme, Some(self.program));
        if !citizen.is_card() {
            return Ok(NationalId::new(context.scheme, ids.read(&typed)?.as_str()));
        }
        let read = citizen.read_for(self.program, self.card_keys, context.now_ms);
        read.map(|_| citizen).map_err(|error| error.to_string())
    }

    /// Reads `12.5`, `12,5` and `12.5 L`.
    pub(super) fn quantity(self, cell: &str, product: ProductId) -> Result<Amount, String> {
        let mut products = self.program.products.iter();
        let product = products.find(|it| it.id == product.as_str());
        let (unit, decimals) = product.map_or(("", 0), |it| (&it.unit, it.decimals));
        let decimals = Decimals::new(decimals).unwrap_or_default();
        let text = plain(cell).to_lowercase();
        let number = text.trim_end_matches(char::is_alphabetic);
        let named = self
            .is_name_of(&text[number.len()..], unit)
            .then_some(number);
        let text = named
            .or_else(|| text.strip_suffix(&plain(unit).to_lowercase()))
            .unwrap_or(&text)
            .trim_end();
        if let Some(whole) = counts::quantity(text) {
            return decimals
                .steps(Amount::whole(whole))
                .map(|_| Amount::whole(whole))
                .map_err(|error| error.to_string());
        }
        if may_be_thousands(text, decimals) {
            return Err(format!(
                "{text} may have decimals or a separator of thousands: write decimals after a point, at most {}, and no separator",
                decimals.get()
            ));
        }
        let number = text.replacen(',', ".", 1);
        match decimals.parse(&counts::small_scientific(&number).unwrap_or(number)) {
            Ok(0) => Err("must be above 0".to_owned()),
            Ok(steps) => Ok(decimals.amount(steps)),
            Err(_)
                if !unit.is_empty()
                    && text.starts_with(char::is_numeric)
                    && text.ends_with(char::is_alphabetic) =>
            {
                Err(format!(
                    "must be a number in {unit}, the unit of this product"
                ))
            }
            Err(error) => Err(error.to_string()),
        }
    }

    /// Refuses every word but the unit of the product: one that is unknown may be a measure too. A number is that of a pump or a ward.
    pub(super) fn check_unit(self, cell: &str, product: ProductId) -> Result<(), String> {
        let mut products = self.program.products.iter();
        let product = products.find(|it| it.id == product.as_str());
        let unit = product.map_or("", |it| &it.unit);
        let is_counted =
            || usual_unit(&folded(unit)).is_none() && counts::names_pieces(&folded(cell));
        if !cell.contains(char::is_alphabetic) || self.is_name_of(cell, unit) || is_counted() {
            return Ok(());
        }
        let unit = if unit.is_empty() { "pieces" } else { unit };
        Err(format!(
            "must be {unit}, the unit of this product; if the column holds no measures, add --ignore-column with its header"
        ))
    }

    /// Whether a word names a unit: as the program does in any language, in the plural, or by a usual word for it.
    fn is_name_of(self, word: &str, unit: &str) -> bool {
        let word = folded(word);
        let translated = self
            .program
            .languages
            .iter()
            .filter_map(|it| it.units.get(unit));
        let mut names = translated
            .map(String::as_str)
            .chain([unit])
            .map(folded)
            .filter(|it| !it.is_empty());
        names.any(|name| {
            let is_form =
                |long: &str, short: &str| matches!(long.strip_prefix(short), Some("" | "s" | "es"));
            is_form(&word, &name)
                || is_form(&name, &word)
                || usual_unit(&word).is_some_and(|it| usual_unit(&name) == Some(it))
        })
    }

    pub(super) fn exception(
        self,
        cell: &str,
        context: &ListContext,
    ) -> Result<Option<GroundId>, String> {
        let wanted = plain(cell).to_lowercase();
        let grounds: Vec<_> = self
            .program
            .exceptions
            .iter()
            .map(|it| &*it.ground)
            .collect();
        if wanted.is_empty() || grounds.contains(&&*wanted) {
            Ok(wanted.parse().ok())
        } else if let Some(named) = context
            .ground_named(cell)
            .filter(|it| grounds.contains(&it.as_str()))
        {
            Ok(Some(named))
        } else if grounds.is_empty() {
            Err("the program has no exceptions".to_owned())
        } else {
            Err(format!(
                "it must be empty, or one of {}",
                grounds.join(", ")
            ))
        }
    }
}

/// Such as `1,250`. A point is read as in a pump's display if the product has three decimals.
fn may_be_thousands(text: &str, decimals: Decimals) -> bool {
    let marks: &[char] = if decimals.get() == 3 {
        &[',']
    } else {
        &[',', '.']
    };
    text.split_once(marks).is_some_and(|(before, after)| {
        let is_digits = before
            .bytes()
            .chain(after.bytes())
            .all(|it| it.is_ascii_digit());
        is_digits && (1..=3).contains(&before.len()) && !before.starts_with('0') && after.len() == 3
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use jiff::tz::TimeZone;
    use quorate_client::PaperListKey;
    use quorate_proto::v1::{Exception, IdSchemeDefinition, ProductSummary};

    use super::{super::PaperList, *};

    /// Lines of the form `id;product;quantity;exception;unit`.
    fn read(lines: &[&str]) -> PaperList {
        let products = [("petrol", "L", 3), ("credit", "USD", 2)];
        let products = products.map(|(id, unit, decimals)| ProductSummary {
            id: id.to_owned(),
            unit: unit.to_owned(),
            decimals,
            ..ProductSummary::default()
        });
        let program = ProgramSummary {
            id: "fuel".to_owned(),
            products: products.to_vec(),
            id_scheme_definitions: vec![IdSchemeDefinition {
                name: "PLATE".to_owned(),
                shapes: vec!["A{2,3}9{4}".to_owned()],
                checks: Vec::new(),
            }],
            exceptions: vec![Exception {
                ground: "ambulance".to_owned(),
                lifts_limits: true,
            }],
            ..ProgramSummary::default()
        };
        let context = ListContext {
            site: "P-0001".parse().unwrap(),
            key: &PaperListKey::from_bytes(&[5; 32]).unwrap(),
            program: "fuel".parse().unwrap(),
            products: &products,
            extended: Some(Extended {
                program: &program,
                card_keys: &[],
            }),
            product: None,
            unnamed_product: products[0].id.parse().ok(),
            scheme: "PLATE",
            zone: &TimeZone::UTC,
            now_ms: 1_584_241_200_000,
        };
        let lines: String = lines
            .iter()
            .map(|line| format!("2020-03-11;09:05;{line}\n"))
            .collect();
        let text = format!("date;time;id;product;quantity;exception;unit\n{lines}");
        super::super::read(text.as_bytes(), &context).unwrap()
    }

    #[test]
    fn a_line_has_one_request_id_however_it_is_spelled() {
        let only = |line| read(&[line]).lines.remove(0);
        let first = only("CAB-1234;petrol;12.5;");
        assert_eq!(first.exact.unwrap().quantity.to_string(), "12.5");
        assert_eq!(first.sale.sale.quantity, 13);
        for same in [
            "cab 1234;;12,5;",
            "CAB/1234;Petrol;12.500 L;",
            "CAB-1234;petrol;12.5;;Litres",
            "CAB-1234;petrol;12.5 litros;;7",
            "C.A.B.1234;petrol;１２.５０l;",
        ] {
            assert_eq!(only(same).sale.request_id, first.sale.request_id, "{same}");
        }
        for other in [
            "CAB-1234;petrol;12.6;",
            "CAB-1234;petrol;13;",
            "CAB-1234;credit;12.5;",
            "CAB-1234;petrol;12.5;Ambulance",
        ] {
            assert_ne!(
                only(other).sale.request_id,
                first.sale.request_id,
                "{other}"
            );
        }
    }

    #[test]
    fn a_doubtful_cell_is_reported_without_the_id() {
        for (line, column, words) in [
            ("CAB-123;petrol;1;", "id", "form"),
            ("1.23E+11;petrol;1;", "id", "lost digits"),
            ("CAB-1234;credit;1.250;", "quantity", "thousands"),
            ("CAB-1234;credit;0.125;", "quantity", "2 decimals"),
            ("CAB-1234;petrol;0.0;", "quantity", "above 0"),
            ("CAB-1234;petrol;5 gal;", "quantity", "in L"),
            ("CAB-1234;petrol;5;;ml", "unit", "must be L"),
            ("CAB-1234;petrol;5;;gal", "unit", "must be L"),
            ("CAB-1234;petrol;5;;jerrycan", "unit", "must be L"),
            ("CAB-1234;petrol;5;;pcs", "unit", "must be L"),
            ("CAB-1234;credit;5;;EUR", "unit", "must be USD"),
            ("CAB-1234;petrol;2000000;", "quantity", "1,000,000"),
            ("CAB-1234;petrol;1;hurry", "exception", "ambulance"),
        ] {
            let list = read(&[line, "AB-1234;petrol;1.250;"]);
            let bad = &list.findings.bad_lines[0];
            assert_eq!(
                (bad.line, bad.column, list.lines.len()),
                (2, column, 1),
                "{line}"
            );
            assert!(
                bad.message.contains(words) && !bad.message.contains("CAB"),
                "{line}: {bad}"
            );
        }
    }
}
