//! The number formats of `.xlsx` and `.xls` files that show a date or a time.

pub(super) fn shows_date(code: &str) -> bool {
    !parts(code).is_empty()
}

/// Whether it shows a year, but no day, as `mmm-yy` does.
pub(super) fn hides_day(code: &str) -> bool {
    let parts = parts(code);
    parts.contains('y') && !parts.contains('d')
}

/// The letters for parts of a date or a time in the first section of a format, outside its texts, colours and conditions.
fn parts(code: &str) -> String {
    let code = code.to_lowercase().replace("general", "");
    let (mut letters, mut parts) = (code.chars(), String::new());
    while let Some(letter) = letters.next() {
        let mut until = |end| -> String { letters.by_ref().take_while(|it| *it != end).collect() };
        match letter {
            ';' => break,
            '"' => drop(until('"')),
            // Such as `[h]`, the hours of a duration.
            '[' => {
                let inside = until(']');
                if inside.chars().all(|it| "hms".contains(it)) {
                    parts += &inside;
                }
            }
            '\\' | '_' | '*' => drop(letters.next()),
            // `b` is the Buddhist year and `g` an era.
            'y' | 'm' | 'd' | 'h' | 's' | 'b' | 'g' => parts.push(letter),
            _ => {}
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_make_a_date_only_outside_texts_and_brackets() {
        for code in [
            "DD/MM/YYYY",
            "[$-412]yyyy\"년\"",
            "[h]",
            "h:mm AM/PM",
            "[$-411]ggge",
        ] {
            assert!(shows_date(code), "{code}");
        }
        for code in [
            "GENERAL",
            "0.00E+00",
            "\"DS-\"000",
            "\\D\\S000",
            "[Red]0",
            "0_m",
            "0;d",
        ] {
            assert!(!shows_date(code), "{code}");
        }
    }
}
