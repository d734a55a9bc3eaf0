//! The characters of numbers that people type: vouchers and enrolment codes.

/// Each character stands for five bits. Letters that look like digits are missing.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// The character for the last five bits.
pub(super) fn character(byte: u8) -> u8 {
    ALPHABET[usize::from(byte & 31)]
}

/// The character of the alphabet that is meant.
pub(super) fn digit(typed: u8) -> Option<u8> {
    let meant = match typed.to_ascii_uppercase() {
        b'O' => b'0',
        b'I' | b'L' => b'1',
        other => other,
    };
    ALPHABET.contains(&meant).then_some(meant)
}

/// The five bits that a character of the alphabet stands for.
pub(super) fn value(character: u8) -> Option<u8> {
    let at = ALPHABET.iter().position(|it| *it == character)?;
    u8::try_from(at).ok()
}
