//! Parameters in EUC-KR, which older Korean programs send. Read as UTF-8 they would find nothing.

use std::borrow::Cow;

use encoding_rs::EUC_KR;
use percent_encoding::percent_decode_str;

/// The query of a URL, with each value that is EUC-KR and not UTF-8 in UTF-8.
pub(super) fn to_utf8(query: &str) -> Cow<'_, str> {
    if !query.contains('%') {
        return query.into();
    }
    let pairs: Vec<Cow<'_, str>> = query
        .split('&')
        .map(|pair| converted(pair).map_or(pair.into(), Cow::Owned))
        .collect();
    pairs.join("&").into()
}

fn converted(pair: &str) -> Option<String> {
    let (name, value) = pair.split_once('=')?;
    let bytes: Vec<u8> = percent_decode_str(&value.replace('+', " ")).collect();
    if str::from_utf8(&bytes).is_ok() {
        return None;
    }
    let text = EUC_KR.decode_without_bom_handling_and_without_replacement(&bytes)?;
    let value: String = form_urlencoded::byte_serialize(text.as_bytes()).collect();
    Some(format!("{name}={value}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_in_euc_kr_change() {
        assert_eq!(to_utf8("a=%C1%DF+%26&b=1"), "a=%EC%A4%91+%26&b=1");
        for same in ["a=%EC%A4%91%20&b", "a=%FF", "a=%", ""] {
            assert_eq!(to_utf8(same), same);
        }
    }
}
