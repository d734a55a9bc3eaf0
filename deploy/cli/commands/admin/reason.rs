//! Keeps a holder's ID out of the reasons and case numbers that are stored about them.
//!
//! Gateways refuse the shapes of the built-in schemes in any text. A program's own shape can be that of any case number, so only
//! the command, which has the ID, can tell.

use quorate_client::NationalId;
use quorate_shell::exit::Failure;
use zeroize::Zeroizing;

/// A shorter ID is too likely to be a part of an innocent text.
const CHARACTERS_MIN: usize = 6;

/// Refuses texts that contain the ID, in any case and with any separators.
pub(super) fn check(holder: &NationalId, texts: &[&str]) -> Result<(), Failure> {
    let number = bare(&Zeroizing::new(holder.to_message().number));
    let has_id = |text: &&str| bare(text).contains(&**number);
    if number.chars().count() >= CHARACTERS_MIN && texts.iter().any(has_id) {
        let what = "the reason or the case number contains the holder's ID, and would be stored";
        return Err(Failure::usage(what).next("write it without the ID; nothing was changed"));
    }
    Ok(())
}

fn bare(text: &str) -> Zeroizing<String> {
    let characters = text.chars().filter(|it| it.is_alphanumeric());
    Zeroizing::new(characters.flat_map(char::to_uppercase).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_may_not_contain_the_id_however_it_is_written() {
        for (number, text, is_allowed) in [
            ("ZZA-0001", "card of zza 0001 stolen", false),
            ("ZZA0001", "ZZA-0001", false),
            ("ZZA-0001", "card of ZZA-0002 stolen", true),
            ("17", "case 2026-17", true),
        ] {
            let checked = check(&NationalId::new("PLATE", number), &["theft", text]);
            assert_eq!(checked.is_ok(), is_allowed, "{text}");
        }
    }
}
