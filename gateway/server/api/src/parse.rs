//! Requests as typed values. Every error names the field.

pub mod dates;
pub mod free_text;
pub mod sites;
pub mod slip;
pub(crate) mod stock;

use quorate_gateway_access::errors;
use quorate_proto::{
    ids::{DeviceId, ProductId, ProgramId, RequestId, SiteCode, TextError},
    program::Program,
    sale::contract::LinesError,
    shard_map::ShardMap,
    status::ErrorReason,
    text::{self, find_id},
};
use tonic::Status;

/// Reads a request id. An error names `field`.
pub fn request_id(field: &str, text: &str) -> Result<RequestId, Status> {
    RequestId::parse(text).map_err(|error| {
        errors::wrong_field(ErrorReason::InvalidRequestId, field, error.to_string())
    })
}

/// Reads the field `site_code`.
pub fn site_code(text: &str) -> Result<SiteCode, Status> {
    SiteCode::parse(text)
        .map_err(|error| errors::invalid("site_code", format!("a site's code {error}")))
}

/// Reads the field `device_id`.
pub fn device_id(text: &str) -> Result<DeviceId, Status> {
    DeviceId::parse(text)
        .map_err(|error| errors::invalid("device_id", format!("a device's id {error}")))
}

/// What is wrong with the lines of a check, a sale or a settlement.
pub fn wrong_lines(error: LinesError) -> Status {
    match error.field() {
        field @ "quantity" => {
            errors::wrong_field(ErrorReason::InvalidQuantity, field, error.to_string())
        }
        field => errors::invalid(field, error.to_string()),
    }
}

/// The program of that id, which must exist.
pub fn program<'m>(map: &'m ShardMap, id: &str) -> Result<&'m Program, Status> {
    let id = ProgramId::parse(id).ok();
    id.and_then(|id| map.program(&id))
        .ok_or_else(errors::program_unknown)
}

/// The program that is meant where none is named.
pub(crate) fn default_program(map: &ShardMap) -> Result<&Program, Status> {
    map.view().default_program().ok_or_else(|| {
        let message = "there is no program yet; an operator has to add one";
        errors::plain(ErrorReason::UnknownProgram, message)
    })
}

/// A product of any program; if none is named, the first one of the default program.
pub(crate) fn product(map: &ShardMap, text: &str) -> Result<ProductId, Status> {
    let default = default_program(map)?;
    if text.is_empty() {
        return Ok(default.first_product());
    }
    let product = ProductId::parse(text)
        .map_err(|error| errors::invalid("product", format!("a product's id {error}")))?;
    match map.programs().iter().any(|it| it.has_product(product)) {
        true => Ok(product),
        false => Err(errors::invalid("product", "there is no such product")),
    }
}

/// A text as it is stored, if it passes [`text::line`]. It may be empty.
pub fn line(field: &str, text: &str, bytes_max: usize) -> Result<String, Status> {
    let line = text::line(text, bytes_max);
    line.map_err(|fault| errors::invalid(field, format!("{} {fault}", named(field))))
}

/// As [`line`], but the text must not be blank.
pub fn required_line(field: &str, text: &str, bytes_max: usize) -> Result<String, Status> {
    let line = text::required_line(text, bytes_max);
    line.map_err(|fault| errors::invalid(field, format!("{} {fault}", named(field))))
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
        for id in
            korean
                .into_iter()
                .chain(["A100000000", "a100000000", "Ａ100000000", "AC00000003"])
        {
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
        let harmless = "person 0001019000001abc, sale 0190a000-0000-7000-8000-abc100000000, call 010-0000-0000, case AC00000001";
        assert_eq!(without_ids(harmless), harmless);
    }
}
