//! The cells of a line that depend on its program: the holder, the quantity, its unit, and the grounds.

use quorate_client::NationalId;
use quorate_proto::{
    ids::{GroundId, ProductId},
    quantity::{Amount, Decimals},
};
use zeroize::Zeroizing;

use super::ListContext;
use crate::{
    counts,
    ids::Ids,
    named,
    table::{folded, plain, usual_unit},
};

impl ListContext<'_> {
    /// Reads an ID or a card.
    pub(super) fn citizen(&self, cell: &str, ids: &Ids) -> Result<NationalId, String> {
        // Earlier releases have recorded `12345.0` as `12345`, also where `123450` is an ID. Such a line must stay a duplicate.
        let typed = Zeroizing::new(counts::unformatted(cell));
        let citizen = NationalId::of_scheme(&typed, self.scheme, None);
        if !citizen.is_card() || !self.summary.takes_lines() {
            return Ok(NationalId::new(self.scheme, ids.read(&typed)?.as_str()));
        }
        let read = citizen.read_for(self.summary, self.card_keys, self.now_ms);
        read.map(|_| citizen).map_err(|error| error.to_string())
    }

    /// The unit of a product, which is empty for pieces, and its decimals.
    fn measure(&self, product: ProductId) -> (&str, Decimals) {
        let mut products = self.summary.products.iter();
        let product = products.find(|listed| listed.id == product.as_str());
        let (unit, decimals) = product.map_or(("", 0), |product| (&product.unit, product.decimals));
        (unit, Decimals::new(decimals).unwrap_or_default())
    }

    /// Reads `12.5`, `12,5` and `12.5 L`.
    pub(super) fn quantity(&self, cell: &str, product: ProductId) -> Result<Amount, String> {
        let (unit, decimals) = self.measure(product);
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
    pub(super) fn check_unit(&self, cell: &str, product: ProductId) -> Result<(), String> {
        let (unit, _) = self.measure(product);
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
    fn is_name_of(&self, word: &str, unit: &str) -> bool {
        let word = folded(word);
        let languages = self.summary.languages.iter();
        let translated = languages.filter_map(|names| names.units.get(unit));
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

    pub(super) fn exception(&self, cell: &str) -> Result<Option<GroundId>, String> {
        let exceptions = self.summary.exceptions.iter();
        let grounds: Vec<_> = exceptions.map(|exception| &*exception.ground).collect();
        match self
            .ground(cell, &grounds)
            .filter(|ground| grounds.contains(&ground.as_str()))
        {
            None if !cell.is_empty() && grounds.is_empty() => {
                Err("the program has no exceptions".to_owned())
            }
            None if !cell.is_empty() => Err(format!(
                "it must be empty, or one of {}",
                grounds.join(", ")
            )),
            ground => Ok(ground),
        }
    }

    /// A ground that the program lacks is passed on: the sale was made, and the ledger judges it.
    pub(super) fn proxy_ground(&self, cell: &str) -> Result<Option<GroundId>, String> {
        let grounds = Vec::from_iter(self.summary.proxy_grounds.iter().map(String::as_str));
        match self.ground(cell, &grounds) {
            None if !plain(cell).is_empty() => {
                Err("a ground is named as in the rule, such as `family`".to_owned())
            }
            ground => Ok(ground),
        }
    }

    /// The one of these `grounds` with this id, or else the ground with this name, or else the cell as an id.
    fn ground(&self, cell: &str, grounds: &[&str]) -> Option<GroundId> {
        let languages = self.summary.languages.iter();
        let names = languages.flat_map(|names| &names.grounds);
        let known = typed_ground(cell).filter(|typed| grounds.contains(&typed.as_str()));
        known
            .or_else(|| named::id(cell, names)?.parse().ok())
            .or_else(|| typed_ground(cell))
    }
}

pub(super) fn typed_ground(cell: &str) -> Option<GroundId> {
    plain(cell).to_lowercase().parse().ok()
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
    use quorate_proto::v1::Exception;

    use crate::paper_list::{PaperList, tests};

    /// Lines of the form `id;product;quantity;exception;unit`.
    fn read(lines: &[&str]) -> PaperList {
        let mut program = tests::program(&[("petrol", "L", 3), ("credit", "USD", 2)], "A{2,3}9{4}");
        program.exceptions.push(Exception {
            ground: "ambulance".to_owned(),
            lifts_limits: true,
        });
        let lines: String = lines
            .iter()
            .map(|line| format!("2020-03-11;09:05;{line}\n"))
            .collect();
        let text = format!("date;time;id;product;quantity;exception;unit\n{lines}");
        super::super::read(text.as_bytes(), &tests::context(&program)).unwrap()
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
