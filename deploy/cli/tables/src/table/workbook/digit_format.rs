//! The number formats of `.xlsx` files that show a whole number as a code, such as `000000\-0000000` and `"P-"0000`, or that
//! show a rare unit, such as `0" g"`.

use std::cmp::Ordering;

use super::value;

/// Longest format that Excel accepts, characters.
const FORMAT_CHARACTERS_MAX: usize = 255;

/// The sections of a format. Without conditions, the first one is for numbers above 0.
pub(super) struct DigitFormat(Vec<Section>);

#[derive(Default)]
struct Section {
    /// How a number must compare with a bound, as in `[<=9999]`.
    condition: Option<(Vec<Ordering>, f64)>,
    /// The text before the first digit.
    prefix: String,
    /// The text after it.
    suffix: String,
    /// The places from the first `0` on.
    digits_min: usize,
    has_digits: bool,
    /// It has decimals, scales the number, or is none for numbers.
    is_other: bool,
}

impl DigitFormat {
    /// `None`: it adds nothing before any number, and no rare unit after it.
    pub(super) fn parse(format: &str) -> Option<Self> {
        let (mut sections, mut section) = (Vec::new(), Section::default());
        let mut letters = format.chars().take(FORMAT_CHARACTERS_MAX);
        while let Some(letter) = letters.next() {
            let mut until =
                |end| -> String { letters.by_ref().take_while(|it| *it != end).collect() };
            match letter {
                ';' => sections.push(std::mem::take(&mut section)),
                '"' => section.add_text(&until('"')),
                // It may also be a colour or a locale.
                '[' => section.condition = condition(&until(']')).or(section.condition),
                '\\' => section.add_text(&String::from_iter(letters.next())),
                // The next character only takes room.
                '_' | '*' => drop(letters.next()),
                '0' | '#' | '?' => {
                    section.has_digits = true;
                    section.digits_min += usize::from(letter == '0' || section.digits_min > 0);
                }
                '.' | ',' | '%' | '/' | '@' | 'e' | 'E' => section.is_other = true,
                _ => section.add_text(letter.encode_utf8(&mut [0; 4])),
            }
        }
        sections.push(section);
        let adds = |it: &Section| !it.is_other && (it.digits_min > 1 || !it.prefix.is_empty());
        let has_unit = value::rare_unit(&sections[0].suffix).is_some();
        (has_unit || sections.iter().any(adds)).then_some(Self(sections))
    }

    /// See [`value::in_rare_unit`].
    pub(super) fn in_rare_unit(&self, value: f64) -> Option<String> {
        value::in_rare_unit(value, &self.0.first()?.suffix)
    }

    /// How it shows a number above 0, without the text after the first digit.
    pub(super) fn show(&self, value: f64) -> Option<String> {
        let section = self.0.iter().find(|it| {
            let condition = it.condition.as_ref();
            condition.is_none_or(|(allowed, bound)| allowed.contains(&value.total_cmp(bound)))
        })?;
        let (prefix, width) = (&section.prefix, section.digits_min);
        (section.has_digits && !section.is_other).then(|| format!("{prefix}{value:0width$}"))
    }
}

impl Section {
    fn add_text(&mut self, text: &str) {
        if self.has_digits {
            self.suffix += text;
        } else {
            self.prefix += text;
        }
    }
}

fn condition(text: &str) -> Option<(Vec<Ordering>, f64)> {
    let signs = [
        ('<', Ordering::Less),
        ('=', Ordering::Equal),
        ('>', Ordering::Greater),
    ];
    let bound = text.trim_start_matches(['<', '=', '>']).parse().ok()?;
    let allowed = signs.into_iter().filter(|(sign, _)| text.contains(*sign));
    Some((allowed.map(|(_, it)| it).collect(), bound))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(format: &str, value: f64) -> Option<String> {
        DigitFormat::parse(format)?.show(value)
    }

    #[test]
    fn a_format_adds_zeros_and_a_prefix() {
        for (format, value, text) in [
            ("00000000", 123_456.0, "00123456"),
            ("000000\\-0000000", 503_031_970_011.0, "0503031970011"),
            ("[$-412][Red]#000_ ;@", 7.0, "007"),
            ("\"P-\"0000\"번\"", 12.0, "P-0012"),
            ("[<=99999]00000;00000\\-0000", 2134.0, "02134"),
            ("[<=99999]00000;00000\\-0000", 21_341_234.0, "021341234"),
        ] {
            assert_eq!(shown(format, value).as_deref(), Some(text), "{format}");
        }
    }

    #[test]
    fn only_a_rare_unit_stays_with_its_quantity() {
        let read = |format| DigitFormat::parse(format)?.in_rare_unit(2.5);
        assert_eq!(read("0\" g\"").as_deref(), Some("2.5 g"));
        assert_eq!(read("#,##0.0\\ \"mL\";@").as_deref(), Some("2.5 ml"));
        assert_eq!(["0\" kg\"", "0\"매\"", "00"].map(read), [None, None, None]);
    }

    #[test]
    fn other_formats_add_nothing() {
        for format in [
            "General",
            "가General",
            "0",
            "#,##0",
            "00.00",
            "00%",
            "00E+00",
            "@",
            "\"none\"",
            "[",
            "",
        ] {
            assert_eq!(shown(format, 7.0), None, "{format}");
        }
    }
}
