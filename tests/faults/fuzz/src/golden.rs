//! The golden values and keys of `tests/released/golden`, used as valid inputs.

use data_encoding::HEXLOWER;

/// Stored values by name, each in its envelope.
pub(crate) fn values() -> Vec<(&'static str, Vec<u8>)> {
    lines(include_str!("../../../released/golden/values.hex"))
}

/// Values sent between processes. A name can have several values.
pub(crate) fn sent_values() -> Vec<(&'static str, Vec<u8>)> {
    lines(include_str!("../../../released/golden/sent.hex"))
}

/// Keys by name.
pub(crate) fn keys() -> Vec<(&'static str, Vec<u8>)> {
    lines(include_str!("../../../released/golden/keys.hex"))
}

/// The stored value with this name, in its envelope.
///
/// # Panics
/// There is none.
pub(crate) fn value(name: &str) -> Vec<u8> {
    named(values(), name)
}

/// The key with this name.
///
/// # Panics
/// There is none.
pub(crate) fn key(name: &str) -> Vec<u8> {
    named(keys(), name)
}

/// Every sent value with this name.
pub(crate) fn sent(name: &str) -> Vec<Vec<u8>> {
    let values = sent_values().into_iter();
    let values = values.filter(|(found, _)| *found == name);
    values.map(|(_, bytes)| bytes).collect()
}

fn named(lines: Vec<(&'static str, Vec<u8>)>, wanted: &str) -> Vec<u8> {
    let mut lines = lines.into_iter();
    let found = lines.find_map(|(name, bytes)| (name == wanted).then_some(bytes));
    found.unwrap_or_else(|| panic!("there is no golden value {wanted}"))
}

/// The content of an envelope.
pub(crate) fn body(sealed: &[u8]) -> &[u8] {
    sealed
        .get(1..sealed.len().saturating_sub(4))
        .unwrap_or_default()
}

/// Parses lines of a name and hexadecimal digits.
///
/// # Panics
/// A line has other characters.
fn lines(text: &'static str) -> Vec<(&'static str, Vec<u8>)> {
    let lines = text.lines().filter_map(|line| line.split_once(' '));
    let bytes = |hex: &str| HEXLOWER.decode(hex.trim().as_bytes());
    lines
        .map(|(name, hex)| (name, bytes(hex).expect("hexadecimal digits")))
        .collect()
}
