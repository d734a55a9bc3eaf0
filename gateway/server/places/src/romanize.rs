//! Korean names in Latin letters, by the official rules of 2000 (Revised Romanization).
//!
//! The sound changes at the borders of syllables that occur in names of places are applied: 종로 is Jongno, 신림 is Sillim.

/// What follows a name to say what it is. It has its own spelling after a hyphen. The longer ones first.
const UNITS: [&str; 13] = [
    "대로", "로", "길", "동", "가", "리", "읍", "면", "구", "군", "시", "도", "역",
];

const INITIALS: [&str; 19] = [
    "g", "kk", "n", "d", "tt", "r", "m", "b", "pp", "s", "ss", "", "j", "jj", "ch", "k", "t", "p",
    "h",
];
const VOWELS: [&str; 21] = [
    "a", "ae", "ya", "yae", "eo", "e", "yeo", "ye", "o", "wa", "wae", "oe", "yo", "u", "wo", "we",
    "wi", "yu", "eu", "ui", "i",
];
/// Before a consonant or at the end.
const FINALS: [&str; 28] = [
    "", "k", "k", "k", "n", "n", "n", "t", "l", "k", "m", "l", "l", "l", "p", "l", "m", "p", "p",
    "t", "t", "ng", "t", "t", "k", "t", "p", "t",
];
/// Before a vowel.
const FINALS_BEFORE_VOWEL: [&str; 28] = [
    "", "g", "kk", "ks", "n", "nj", "n", "d", "r", "lg", "lm", "lb", "ls", "lt", "lp", "r", "m",
    "b", "ps", "s", "ss", "ng", "j", "ch", "k", "t", "p", "",
];

/// The text with each Korean word in Latin letters. Everything else stays.
pub fn romanize(text: &str) -> String {
    let words: Vec<String> = text.split(' ').map(word).collect();
    words.join(" ")
}

fn word(word: &str) -> String {
    let unit = UNITS.iter().find(|unit| {
        let name = word.strip_suffix(**unit);
        // 종로 has no unit: nothing would be left of the name.
        name.is_some_and(|name| name.chars().nth(1).is_some())
    });
    let spelled = match unit {
        Some(unit) => format!(
            "{}-{}",
            spell(&word[..word.len() - unit.len()]),
            spell(unit)
        ),
        None => spell(word),
    };
    let mut letters = spelled.chars();
    letters.next().map_or_else(String::new, |first| {
        first.to_uppercase().chain(letters).collect()
    })
}

/// A syllable as positions in the tables above; `None`: the character is not Korean.
pub fn syllable(character: char) -> Option<[usize; 3]> {
    let number = (character as usize).checked_sub('가' as usize)?;
    let parts = [number / 588, number % 588 / 28, number % 28];
    (number < 11_172).then_some(parts)
}

fn spell(text: &str) -> String {
    let characters: Vec<char> = text.chars().collect();
    let mut spelled = String::new();
    // What the syllable before made of this one's first consonant.
    let mut changed = None;
    for (at, character) in characters.iter().enumerate() {
        let Some([initial, vowel, last]) = syllable(*character) else {
            spelled.push(*character);
            changed = None;
            continue;
        };
        spelled += changed.unwrap_or(INITIALS[initial]);
        spelled += VOWELS[vowel];
        let next = characters.get(at + 1).copied().and_then(syllable);
        let next = next.map(|[initial, ..]| INITIALS[initial]);
        let (end, start) = border(last, next);
        spelled += end;
        changed = start;
    }
    spelled
}

/// The spelling of a last consonant, and that of the next syllable's first one if it changes too.
fn border(last: usize, next: Option<&str>) -> (&'static str, Option<&'static str>) {
    let end = FINALS[last];
    match (end, next) {
        (_, Some("")) => (FINALS_BEFORE_VOWEL[last], None),
        ("n" | "l", Some("r")) | ("l", Some("n")) => ("l", Some("l")),
        ("k", Some("r" | "n")) => ("ng", Some("n")),
        ("t", Some("r" | "n")) => ("n", Some("n")),
        ("p", Some("r" | "n")) => ("m", Some("n")),
        ("m" | "ng", Some("r")) => (end, Some("n")),
        ("k", Some("m")) => ("ng", None),
        ("t", Some("m")) => ("n", None),
        ("p", Some("m")) => ("m", None),
        _ => (end, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_their_official_spelling() {
        for (name, spelling) in [
            ("노량진동", "Noryangjin-dong"),
            ("강남구", "Gangnam-gu"),
            ("종로", "Jongno"),
            ("종로구", "Jongno-gu"),
            ("신림동", "Sillim-dong"),
            ("왕십리역", "Wangsimni-yeok"),
            ("압구정로", "Apgujeong-ro"),
            ("독립문역", "Dongnimmun-yeok"),
            ("강남대로", "Gangnam-daero"),
            ("역삼동", "Yeoksam-dong"),
            ("울산", "Ulsan"),
            ("노량진로 152", "Noryangjin-ro 152"),
            ("ABC 1층", "ABC 1cheung"),
            ("", ""),
        ] {
            assert_eq!(romanize(name), spelling, "{name}");
        }
    }
}
