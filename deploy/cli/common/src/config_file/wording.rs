//! Rewords the messages of serde, which speak of Rust's types, for the person who wrote the file.

/// Serde's words, and ours.
const TERMS: [(&str, &str); 3] = [
    ("missing field ", "missing key "),
    ("duplicate field ", "duplicate key "),
    ("unknown variant ", "unknown value "),
];

/// Any other message stays as it is.
pub(super) fn plain(message: &str) -> String {
    for (theirs, ours) in TERMS {
        if let Some(rest) = message.strip_prefix(theirs) {
            return format!("{ours}{rest}");
        }
    }
    let is_mismatch = ["invalid type: ", "invalid value: ", "invalid length "]
        .iter()
        .any(|start| message.starts_with(start));
    match message.rsplit_once(", expected ") {
        Some((_, kind)) if is_mismatch => format!("expected {}", expectation(kind)),
        _ => message.to_owned(),
    }
}

fn expectation(kind: &str) -> &str {
    match kind.trim_start_matches("a nonzero ") {
        "u8" | "u16" | "u32" | "u64" | "usize" if kind.starts_with("a nonzero") => {
            "a whole number of 1 or more, without quotes or a unit"
        }
        "u8" => "a whole number from 0 to 255, without quotes or a unit",
        "u16" => "a whole number from 0 to 65535, without quotes or a unit",
        "u32" => "a whole number from 0 to 4294967295, without quotes or a unit",
        "u64" | "usize" => "a whole number of 0 or more, without quotes or a unit",
        "i64" => "a whole number, without quotes or a unit",
        "a boolean" => "true or false, without quotes",
        "a string" | "path string" => "a text in quotes",
        "a sequence" => "a list in brackets, such as [a] or [a, b]",
        "a map" => "a section with keys",
        _ if kind.starts_with("struct ") => "a section with keys",
        _ => kind,
    }
}
