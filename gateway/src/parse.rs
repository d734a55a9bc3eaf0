//! Requests as typed values. Every error names the field.

pub(crate) mod dates;
pub(crate) mod sites;
pub(crate) mod slip;
pub(crate) mod stock;

use std::ops::Range;

use quorate_proto::{
    ids::{DeviceId, ProductId, ProgramId, RequestId, SiteCode, TextError},
    program::Program,
    sale::{Goods, contract::GoodsError},
    shard_map::ShardMap,
    status::ErrorReason,
};
use tonic::Status;
use unicode_width::UnicodeWidthChar as _;

use crate::errors;

pub(crate) fn request_id(field: &str, text: &str) -> Result<RequestId, Status> {
    RequestId::parse(text).map_err(|error| {
        errors::wrong_field(ErrorReason::InvalidRequestId, field, error.to_string())
    })
}

pub(crate) fn site_code(text: &str) -> Result<SiteCode, Status> {
    SiteCode::parse(text)
        .map_err(|error| errors::invalid("site_code", format!("a site's code {error}")))
}

pub(crate) fn device_id(text: &str) -> Result<DeviceId, Status> {
    DeviceId::parse(text)
        .map_err(|error| errors::invalid("device_id", format!("a device's id {error}")))
}

/// The product and quantity of a check or a sale.
pub(crate) fn goods<'m, M>(message: &'m M) -> Result<Goods, Status>
where
    Goods: TryFrom<&'m M, Error = GoodsError>,
{
    Goods::try_from(message).map_err(|error| match error {
        GoodsError::Quantity => {
            errors::wrong_field(ErrorReason::InvalidQuantity, "quantity", error.to_string())
        }
        GoodsError::Id { field, .. } => errors::invalid(field, error.to_string()),
    })
}

/// The program of that id, which must exist.
pub(crate) fn program<'m>(map: &'m ShardMap, id: &str) -> Result<&'m Program, Status> {
    let id = ProgramId::parse(id).ok();
    id.and_then(|id| map.program(&id)).ok_or_else(|| {
        let message = "there is no such program";
        errors::wrong_field(ErrorReason::UnknownProgram, "program", message)
    })
}

/// The program that is meant where none is named.
pub(crate) fn first_program(map: &ShardMap) -> Result<&Program, Status> {
    map.programs().first().ok_or_else(|| {
        let message = "there is no program yet; an operator has to add one";
        errors::plain(ErrorReason::UnknownProgram, message)
    })
}

/// A product of any program; if none is named, the first one of the first program.
pub(crate) fn product(map: &ShardMap, text: &str) -> Result<ProductId, Status> {
    let first = first_program(map)?;
    if text.is_empty() {
        return Ok(first.first_product());
    }
    let product = ProductId::parse(text)
        .map_err(|error| errors::invalid("product", format!("a product's id {error}")))?;
    match map.programs().iter().any(|it| it.has_product(product)) {
        true => Ok(product),
        false => Err(errors::invalid("product", "there is no such product")),
    }
}

/// Checks that a text is one line of at most `bytes_max` bytes, without a national ID. It may be empty.
pub(crate) fn line(field: &str, text: &str, bytes_max: usize) -> Result<(), Status> {
    let must = if text.len() > bytes_max {
        format!("must not be longer than {bytes_max} bytes")
    } else if text.chars().any(char::is_control) {
        "must not contain control characters".to_owned()
    } else if find_id(text).is_some() {
        "must not contain a number that looks like a national ID".to_owned()
    } else {
        return Ok(());
    };
    Err(errors::invalid(field, format!("{} {must}", named(field))))
}

/// As [`line`], but the text must not be blank.
pub(crate) fn required_line(field: &str, text: &str, bytes_max: usize) -> Result<(), Status> {
    line(field, text, bytes_max)?;
    match text.trim().is_empty() {
        true => Err(errors::invalid(
            field,
            format!("{} is required", named(field)),
        )),
        false => Ok(()),
    }
}

/// Hides what looks like a national ID in a text that is recorded before it is checked.
pub fn without_ids(mut text: &str) -> String {
    let mut hidden = String::new();
    while let Some(id) = find_id(text) {
        hidden.extend([&text[..id.start], "[ID]"]);
        text = &text[id.end..];
    }
    hidden + text
}

/// The id of a program, product or ground as the nodes may see it: `hidden-id` if it looks like a national ID and no program
/// uses it. The shard then answers as for any other id that it does not know.
pub(crate) fn harmless_id<Id>(id: Id, text: &str, is_known: impl FnOnce() -> bool) -> Id
where
    Id: for<'t> TryFrom<&'t str, Error = TextError>,
{
    match find_id(text).is_none() || is_known() {
        true => id,
        false => Id::try_from("hidden-id").expect("ids may have letters and hyphens"),
    }
}

/// The first bytes of a text that have the shape of a Korean or Taiwanese ID: scanners type into any field that is open.
fn find_id(text: &str) -> Option<Range<usize>> {
    // `0` is a digit of any script, `A` a letter, and `-` any other character.
    const IDS: [&str; 5] = [
        "000000-0000000",
        "000000---0000000",
        "00-00-00-0000000",
        "0000000000000",
        "A000000000-",
    ];
    // Most texts end here, without an allocation.
    text.find(char::is_numeric)?;
    let visible = text.char_indices().filter(|(_, it)| it.width() != Some(0));
    let (starts, characters): (Vec<usize>, Vec<char>) = visible.unzip();
    let words = characters.split(|it| !it.is_ascii_alphabetic() && !it.is_numeric());
    let shapes = words.flat_map(|word| {
        // The end of a UUID, ring positions and digests can have many digits in a row.
        let is_hash = (word.len() == 12 || word.len().is_multiple_of(16))
            && word.iter().all(char::is_ascii_hexdigit);
        let shape = move |it: &char| {
            if it.is_numeric() && !is_hash {
                '0'
            } else {
                'A'
            }
        };
        word.iter().map(shape).chain(['-'])
    });
    let shape: String = shapes.collect();
    let byte_at = |index: usize| starts.get(index).copied().unwrap_or(text.len());
    let found = IDS.iter().filter_map(|id| {
        let start = shape.find(id)?;
        Some(byte_at(start)..byte_at(start + id.trim_end_matches('-').len()))
    });
    found.min_by_key(|id| id.start)
}

/// A field in words: "the case number" for `case_number`, "the name" for `sites[3].name`.
fn named(field: &str) -> String {
    let name = field.rsplit('.').next().unwrap_or(field);
    format!("the {}", name.replace('_', " "))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::status::{METADATA_FIELD, metadata_of};

    use super::*;

    #[test]
    fn a_required_text_is_one_line() {
        for valid in ["C-2020/17", "번호 오타"] {
            assert!(required_line("reason", valid, 200).is_ok(), "{valid}");
        }
        for wrong in ["", "  ", "a\nb", &"x".repeat(201)] {
            let status = required_line("reason", wrong, 200).unwrap_err();
            let field = metadata_of(&status, METADATA_FIELD);
            assert_eq!(field.as_deref(), Some("reason"), "{wrong:?}");
        }
        let status = required_line("sites[3].case_number", "", 200).unwrap_err();
        assert_eq!(status.message(), "the case number is required");
    }

    #[test]
    fn no_text_brings_an_id_into_the_ledger() {
        let korean = [
            "000101-9000001",
            "0001019000001",
            "000101 9000001",
            "000101 - 9000001",
            "000101–9000001",
            "000101 – 9000001",
            "０００１０１-９０００００１",
            "000\u{200b}101-900\u{fe0f}0001",
            "00-01-01-9000001",
        ];
        for id in korean.into_iter().chain(["A100000000", "a100000000"]) {
            for text in [
                "[ID]",
                "customer [ID] called",
                "([ID]), [ID].",
                "고객[ID]님",
            ] {
                let reason = text.replace("[ID]", id);
                assert!(line("reason", &reason, 200).is_err(), "{reason}");
                assert_eq!(without_ids(&reason), text);
            }
        }
        let harmless = "person 0001019000001abc, sale 0190a000-0000-7000-8000-abc100000000, call 010-0000-0000";
        assert_eq!(without_ids(harmless), harmless);
    }
}
