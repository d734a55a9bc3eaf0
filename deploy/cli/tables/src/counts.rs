//! Whole numbers as people and spreadsheet programs write them.

use crate::table::plain;

/// Words for single pieces. Packs and boxes are not among them: their size is not known.
const PIECES: [&str; 7] = ["매", "개", "장", "ea", "pcs", "pc", "pieces"];

/// The Korean numbers that stand before such a word, from one.
const KOREAN: [&str; 10] = [
    "한", "두", "세", "네", "다섯", "여섯", "일곱", "여덟", "아홉", "열",
];

/// Reads `2`, `２`, `2.00`, `2매` and `두 장`. `None` for 0.
pub(crate) fn quantity(cell: &str) -> Option<u32> {
    let text = plain(cell).to_lowercase();
    let number = PIECES.iter().find_map(|word| text.strip_suffix(word));
    let number = number.unwrap_or(&text).trim_end();
    let spelled = (1..).zip(KOREAN).find(|(_, word)| *word == number);
    let quantity = spelled.map(|(quantity, _)| quantity);
    let quantity = quantity.or_else(|| without_decimals(number).parse().ok());
    let quantity = quantity.or_else(|| small_scientific(number)?.parse().ok());
    quantity.filter(|quantity| *quantity > 0)
}

/// Whether a word in small letters stands for single pieces.
pub(crate) fn names_pieces(word: &str) -> bool {
    PIECES.contains(&word)
        || [
            "piece", "each", "unit", "units", "nos", "und", "unidad", "unidades",
        ]
        .contains(&word)
}

/// Writes `2.50E+00` as `2.5`. `None` from 100 on, where such a number may have lost whole units.
pub(crate) fn small_scientific(text: &str) -> Option<String> {
    let number = text.parse::<f64>().ok().filter(|_| is_scientific(text))?;
    (number < 100.0).then(|| number.to_string())
}

/// Without the `.0` or `,00` of a cell that is formatted as a number. Three zeros stay: `2.000` can be two thousand.
pub(crate) fn without_decimals(text: &str) -> &str {
    let zeros = [".0", ".00", ",0", ",00"];
    let whole = zeros.iter().find_map(|zeros| text.strip_suffix(zeros));
    whole.unwrap_or(text)
}

/// A code or ID that a spreadsheet program has formatted as a number, such as `11,000,001.00`, as it was typed.
pub(crate) fn unformatted(cell: &str) -> String {
    let text = plain(cell);
    let whole = without_decimals(&text);
    let is_group = |(index, group): (usize, &str)| {
        (index == 0 || group.len() == 3) && group.bytes().all(|byte| byte.is_ascii_digit())
    };
    if whole.split(',').enumerate().all(is_group) {
        return whole.replace(',', "");
    }
    text
}

/// Whether a long number was rounded to a form such as `8.00122E+12`.
pub(crate) fn is_scientific(text: &str) -> bool {
    text.contains(['.', ',', '+'])
        && text.contains(['e', 'E'])
        && text.replace(',', ".").parse::<f64>().is_ok()
}

/// Whether it is one or more ASCII digits. The parsers of the standard library also accept a sign.
pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantity_is_a_whole_number_of_pieces() {
        for text in [
            "2", "２", "2.0", "2,00", "2매", "2 개", "2EA", "2.00E+00", "두 장", "'2",
        ] {
            assert_eq!(quantity(text), Some(2), "{text}");
        }
        for text in [
            "", "0", "0.0", "2.5", "2.000", "-1", "two", "매", "2박스", "1+1", "1.23E+03",
        ] {
            assert_eq!(quantity(text), None, "{text}");
        }
    }

    #[test]
    fn the_format_of_a_number_is_removed_from_a_code() {
        for text in ["11000001", "11,000,001", "11000001.00", "１１０００００１"] {
            assert_eq!(unformatted(text), "11000001");
        }
        for text in ["1,5", "P-1.0", "1.1E+07"] {
            assert_eq!(unformatted(text), text);
        }
    }
}
