//! Which code page a text has that is not Unicode.
//!
//! Nearly any bytes are valid in most code pages, and a detector errs on a few words. Invariant: a code page is taken only if two
//! things speak for it, or if there is much text.

use std::collections::HashSet;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{
    BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, WINDOWS_874, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252,
    WINDOWS_1256,
};

use super::names::Names;

/// Under these, known words are looked for, beside those of the place and of the detector.
const COMMON: [&Encoding; 9] = [
    WINDOWS_1252,
    EUC_KR,
    WINDOWS_1256,
    BIG5,
    WINDOWS_1251,
    WINDOWS_874,
    WINDOWS_1250,
    GBK,
    SHIFT_JIS,
];

/// The first bytes of a sample, in which known words are looked for: the header and some rows.
const HEAD_BYTES: usize = 2048;

/// The part of a sample that the detector reads, bytes: thousands of words.
const DETECTED_BYTES: usize = 128 << 10;

/// Different words beyond ASCII from which the detector alone is trusted.
const MUCH_TEXT_WORDS: usize = 24;

/// What a sample shows.
pub(super) enum CodePage {
    Known(&'static Encoding),
    /// Korean by its letters and its place, although the detector prefers this one.
    KoreanOr(&'static Encoding),
    /// The likeliest ones.
    Unclear(Vec<&'static Encoding>),
}

/// `sample`: the lines of a text that are not ASCII.
pub(super) fn infer(sample: &[u8], names: &Names<'_>) -> CodePage {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(
        &sample[..sample.len().min(DETECTED_BYTES)],
        sample.len() <= DETECTED_BYTES,
    );
    let detected = detector.guess(None, Utf8Detection::Deny);
    let local = names.setting.code_pages();
    let head = &sample[..sample.len().min(HEAD_BYTES)];
    let candidates = local.iter().copied().chain([detected]).chain(COMMON);
    let by_words = candidates.map(|page| (known_words(head, page, names), page));
    // Of equally good ones, the first.
    let best = by_words.rev().max_by_key(|(count, _)| *count);
    if let Some((1.., page)) = best {
        return CodePage::Known(page);
    }
    if is_korean(sample) {
        if detected == EUC_KR {
            return CodePage::Known(EUC_KR);
        }
        // The western code page is also the detector's answer when it has none.
        let has_rival = local.contains(&detected) && detected != WINDOWS_1252;
        if (local.contains(&EUC_KR) && !has_rival) || names.options.is_none() {
            return CodePage::KoreanOr(detected);
        }
        if local.contains(&EUC_KR) {
            return CodePage::Unclear(vec![EUC_KR, detected]);
        }
    }
    let text = detected.decode_without_bom_handling(sample).0;
    let is_same = |page: &&'static Encoding| page.decode_without_bom_handling(sample).0 == text;
    let agreed = local.iter().copied().find(is_same);
    let page = agreed.or_else(|| has_much_text(sample).then_some(detected));
    match page {
        Some(page) if !has_signs_in_words(&text) && (page != EUC_KR || has_hangul(&text)) => {
            CodePage::Known(page)
        }
        _ => {
            let mut pages = vec![detected];
            pages.extend(local.first().filter(|it| **it != detected));
            CodePage::Unclear(pages)
        }
    }
}

/// The cells beyond ASCII that are known headers or names under a code page.
fn known_words(head: &[u8], page: &'static Encoding, names: &Names<'_>) -> usize {
    let text = page.decode_without_bom_handling(head).0;
    let cells = text.split([',', ';', '\t', '|', '"', '\n']);
    cells
        .filter(|it| !it.is_ascii() && names.is_known_word(it))
        .count()
}

/// Whether it is valid in code page 949, and mostly made of the 2,350 common syllables. Other scripts give rare ones, or Chinese
/// characters.
fn is_korean(sample: &[u8]) -> bool {
    let (mut letters, mut common) = (0_usize, 0_usize);
    let mut bytes = sample.iter();
    while let Some(lead) = bytes.find(|it| !it.is_ascii()) {
        let trail = bytes.next().copied().unwrap_or(0);
        // The rows before the syllables hold signs such as ㈜, which say nothing.
        let is_sign = (0xa1..0xb0).contains(lead) && trail >= 0xa1;
        letters += usize::from(!is_sign);
        common += usize::from((0xb0..=0xc8).contains(lead) && trail >= 0xa1);
    }
    common * 3 >= letters * 2 && common > 0 && !EUC_KR.decode_without_bom_handling(sample).1
}

fn has_hangul(text: &str) -> bool {
    text.contains(|it| ('가'..='힣').contains(&it))
}

fn has_much_text(sample: &[u8]) -> bool {
    let words = sample.split(|it| it.is_ascii() && !it.is_ascii_alphabetic());
    let mut seen = HashSet::new();
    words
        .filter(|it| !it.is_ascii() && seen.insert(*it))
        .nth(MUCH_TEXT_WORDS - 1)
        .is_some()
}

/// The code pages of DOS and of old Macs, which the detector does not know, give words such as `Mu¤oz`.
fn has_signs_in_words(text: &str) -> bool {
    let is_sign = |it: char| !it.is_ascii() && !it.is_alphabetic() && !"’´·\u{a0}".contains(it);
    let triples = text
        .chars()
        .zip(text.chars().skip(1))
        .zip(text.chars().skip(2));
    let within = triples
        .filter(|((before, _), after)| before.is_ascii_lowercase() && after.is_ascii_lowercase());
    let (mut signs, mut all) = (0_usize, 0_usize);
    for ((_, letter), _) in within.filter(|((_, letter), _)| !letter.is_ascii()) {
        signs += usize::from(is_sign(letter));
        all += 1;
    }
    signs * 4 > all
}
