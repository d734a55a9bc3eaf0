//! Requests as typed values. Every error names the field.

pub(crate) mod dates;
pub(crate) mod sites;
pub(crate) mod slip;
pub(crate) mod stock;

use quorate_proto::{
    ids::{DeviceId, ProductId, ProgramId, RequestId, SiteCode},
    program::Program,
    sale::{Goods, contract::GoodsError},
    shard_map::ShardMap,
    status::ErrorReason,
};
use tonic::Status;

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
    } else if may_contain_id(text) {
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
pub(crate) fn without_ids(text: &str) -> String {
    let words = text.split(' ').map(|word| {
        // Pseudonyms and ring positions can have many digits in a row.
        let bare = word.trim_end_matches([',', ':']);
        let is_hash = bare.len() >= 16 && bare.bytes().all(|byte| byte.is_ascii_hexdigit());
        if may_contain_id(word) && !is_hash {
            "[ID]"
        } else {
            word
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Whether a text has the shape of a Korean or Taiwanese ID in it: scanners type into any field that is open.
fn may_contain_id(text: &str) -> bool {
    let shape = text.chars().map(|character| match character {
        '0'..='9' => '0',
        'A'..='Z' => 'A',
        other => other,
    });
    let shape = shape.chain([' ']).collect::<String>();
    let ids = ["000000-0000000", "0000000000000", "A000000000 "];
    ids.iter().any(|id| shape.contains(id))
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
        for id in ["000101-9000001", "(0001019000001)", "A100000000"] {
            let reason = format!("customer {id} called");
            assert!(line("reason", &reason, 200).is_err(), "{id}");
            assert_eq!(without_ids(&reason), "customer [ID] called");
        }
        let harmless = "person 0001019000001abc, call 010-0000-0000";
        assert_eq!(without_ids(harmless), harmless);
    }
}
