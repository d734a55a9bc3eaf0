//! The forms in which names are compared, so that it does not matter how people spell them.

use quorate_proto::text;
use unicode_normalization::char::{decompose_canonical, is_combining_mark};

use crate::romanize::{romanize, syllable};

/// The keys of the standard Korean keyboard for the parts of a syllable, without Shift.
const INITIAL_KEYS: [&str; 19] = [
    "r", "r", "s", "e", "e", "f", "a", "q", "q", "t", "t", "d", "w", "w", "c", "z", "x", "v", "g",
];
const VOWEL_KEYS: [&str; 21] = [
    "k", "o", "i", "o", "j", "p", "u", "p", "h", "hk", "ho", "hl", "y", "n", "nj", "np", "nl", "b",
    "m", "ml", "l",
];
const FINAL_KEYS: [&str; 28] = [
    "", "r", "r", "rt", "s", "sw", "sg", "e", "f", "fr", "fa", "fq", "ft", "fx", "fv", "fg", "a",
    "q", "qt", "t", "t", "d", "w", "c", "z", "x", "v", "g",
];
/// The first consonants of syllables, as they are typed alone.
const INITIALS: [char; 19] = [
    'ㄱ', 'ㄲ', 'ㄴ', 'ㄷ', 'ㄸ', 'ㄹ', 'ㅁ', 'ㅂ', 'ㅃ', 'ㅅ', 'ㅆ', 'ㅇ', 'ㅈ', 'ㅉ', 'ㅊ', 'ㅋ',
    'ㅌ', 'ㅍ', 'ㅎ',
];

/// The words of a text, in lower case and without accents. A hyphen stays only in a number: Jung-gu is one word.
pub fn words(text: &str) -> Vec<String> {
    let mut plain = String::with_capacity(text.len());
    for letter in text::composed(text).chars().map(text::narrow) {
        match letter {
            '가'..='힣' => plain.push(letter),
            '-' if plain.ends_with(|it: char| it.is_ascii_digit()) => plain.push('-'),
            _ if is_accent(letter) => {}
            '-' | '\'' | '’' | '\u{200b}'..='\u{200d}' | '\u{feff}' => {}
            // Both forms are in daily use in Taiwan.
            '臺' => plain.push('台'),
            // Arabic words can be stretched, and people do not tell these variants of letters apart.
            '\u{640}' => {}
            'ٱ' => plain.push('ا'),
            'ة' => plain.push('ه'),
            'ى' | 'ی' => plain.push('ي'),
            'ک' => plain.push('ك'),
            '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => {
                plain.extend(char::from_digit(u32::from(letter) % 16, 10))
            }
            // Unicode does not decompose these.
            'ß' => plain += "ss",
            'ı' => plain.push('i'),
            'đ' | 'Đ' => plain.push('d'),
            'ł' | 'Ł' => plain.push('l'),
            'ø' | 'Ø' => plain.push('o'),
            _ if letter.is_alphanumeric() => decompose_canonical(letter, |part| {
                if !is_accent(part) {
                    if plain.ends_with('-') && !part.is_ascii_digit() {
                        plain.pop();
                    }
                    plain.extend(part.to_lowercase());
                }
            }),
            // The signs that join consonants in Indian scripts, and the tones of Thai, do not end a word.
            _ if is_combining_mark(letter) => {}
            _ => plain.push(' '),
        }
    }
    plain.split_whitespace().map(str::to_owned).collect()
}

/// Whether it is a mark that people leave out: an accent, or a vowel mark of Hebrew or Arabic.
fn is_accent(mark: char) -> bool {
    matches!(mark, '\u{300}'..='\u{36f}' | '\u{5b0}'..='\u{5bd}' | '\u{5c1}' | '\u{5c2}' | '\u{64b}'..='\u{65f}' | '\u{670}')
}

/// Whether a text has a Korean syllable.
pub fn is_korean(text: &str) -> bool {
    text.chars().any(|letter| syllable(letter).is_some())
}

/// The words of a text without spaces, in lower case and without accents: the form in which the search compares names.
#[must_use]
pub fn joined(text: &str) -> String {
    words(text).concat()
}

/// The official Latin spelling of a name, in lower case and without spaces and hyphens.
pub fn latin(name: &str) -> String {
    let mut latin = romanize(name);
    latin.retain(|letter| letter.is_ascii_alphanumeric());
    latin.make_ascii_lowercase();
    latin
}

/// A Latin spelling without the differences between systems of romanization: Busan and Pusan, Incheon and Inchon.
pub fn loose(latin: &str) -> String {
    let mut loose = String::with_capacity(latin.len());
    let mut letters = latin.chars().peekable();
    while let Some(letter) = letters.next() {
        let pair = match (letter, letters.peek()) {
            ('c', Some('h')) => Some('j'),
            ('s', Some('h')) => Some('s'),
            ('e', Some('o')) => Some('o'),
            ('e', Some('u')) | ('o', Some('o')) => Some('u'),
            ('e', Some('e')) => Some('i'),
            _ => None,
        };
        if pair.is_some() {
            letters.next();
        }
        let sound = pair.unwrap_or(match letter {
            'k' => 'g',
            't' => 'd',
            'p' => 'b',
            'l' => 'r',
            other => other,
        });
        if sound.is_ascii_digit() || !loose.ends_with(sound) {
            loose.push(sound);
        }
    }
    loose
}

/// The keys that type a Korean word. A typing error changes one of them, and they are what arrives if the keyboard is set
/// to English.
pub fn keys(word: &str) -> String {
    let mut keys = String::new();
    for letter in word.chars() {
        if let Some([initial, vowel, last]) = syllable(letter) {
            keys.extend([INITIAL_KEYS[initial], VOWEL_KEYS[vowel], FINAL_KEYS[last]]);
        } else if let Some(initial) = INITIALS.iter().position(|it| *it == letter) {
            keys += INITIAL_KEYS[initial];
        } else {
            keys.push(letter);
        }
    }
    keys
}

/// Whether `typed` is the first consonant of each syllable of a name, as Koreans abbreviate it.
pub fn abbreviates(typed: &str, name: &str) -> bool {
    let initial = |letter| syllable(letter).map_or(letter, |[initial, ..]| INITIALS[initial]);
    name.chars().map(initial).eq(typed.chars())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_have_no_case_accents_or_punctuation() {
        for (text, expected) in [
            ("  Jesús  MARÍA, Lima", "jesus maria lima"),
            ("Jung-gu 42-1 Sangdo 1-dong", "junggu 42-1 sangdo 1dong"),
            ("\u{1102}\u{1169}량진로　１１０", "노량진로 110"),
            ("臺北市", "台北市"),
            ("مَدِينَةُ نَصْر", "مدينه نصر"),
            ("الإسكنـــدرية ١٢", "الاسكندريه 12"),
            ("Łódź, Straße, Đà Nẵng", "lodz strasse da nang"),
            ("दिल्ली", "दिलली"),
            ("%<>", ""),
        ] {
            assert_eq!(words(text).join(" "), expected);
        }
    }

    #[test]
    fn older_spellings_are_loosely_the_official_one() {
        for (older, name) in [("pusan", "부산"), ("inchon", "인천"), ("cheju", "제주")] {
            assert_eq!(loose(older), loose(&latin(name)));
        }
    }
}
