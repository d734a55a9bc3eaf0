//! Keeps the IDs of the installed programs out of reasons and notes, before anything is recorded.
//!
//! A text with the ID of the call's own holder is refused. Any other word that has the shape of an ID may also be an invoice or a
//! ticket, so it stops no call: it is replaced by `[ID]`, and only if its shape is distinctive. The built-in schemes are refused by
//! [`super::line`].

use quorate_gateway_access::auth::Auth;
use quorate_link::ClearId;
use quorate_proto::{
    admin,
    id_scheme::{DefinedScheme, Shape},
    shard_map::ShardMap,
    v1,
};
use tonic::Status;

/// An ID of this length is longer than national telephone numbers and dates.
const LONG_ID_CHARACTERS: usize = 12;

/// With a check digit, one of this length seldom appears by chance.
const CHECKED_ID_CHARACTERS: usize = 9;

/// In a text about a holder, letters and digits of this length are more likely a plate than anything else.
const MIXED_ID_CHARACTERS: usize = 6;

/// An ID is written in at most this many groups.
const WORDS_MAX: usize = 5;

/// Longer texts are refused later, so they are not worth searching to their end.
const TEXT_BYTES_MAX: usize = 2000;

/// A request with a text that a person has written, and that is stored.
pub trait FreeText {
    /// The field that a person has typed.
    fn text(&mut self) -> &mut String;
}

/// Such a request about one holder.
pub trait AboutHolder: FreeText {
    /// The program, and the case number if there is one.
    fn program_and_case(&self) -> (&str, Option<&str>);
}

macro_rules! free_text {
    ($($request:ty: $field:ident;)*) => {
        $(impl FreeText for $request {
            fn text(&mut self) -> &mut String {
                &mut self.$field
            }
        })*
    };
}

macro_rules! about_holder {
    ($($request:ty $(: $case:ident)?;)*) => {
        free_text! { $($request: reason;)* }
        $(impl AboutHolder for $request {
            fn program_and_case(&self) -> (&str, Option<&str>) {
                (&self.program, None $(.or(Some(&*self.$case)))?)
            }
        })*
    };
}

free_text! {
    admin::AcceptStockRequest: reason;
    admin::BeginImportRequest: file_name;
    admin::EnrollDeviceRequest: replace_reason;
    admin::RevokeDeviceRequest: reason;
    admin::SetClockBackRequest: reason;
    admin::UndoImportRequest: reason;
    admin::WithdrawEnrollmentCodesRequest: reason;
    v1::AdjustStockRequest: note;
    v1::SetNoticeRequest: notice;
}

about_holder! {
    admin::BlockCardsRequest;
    admin::CorrectRegisterRowRequest;
    admin::CorrectSaleRequest: case_number;
    admin::GrantRequest: case_number;
    admin::ReplaceCardRequest;
    admin::ReviewLargeSaleRequest: case_number;
    admin::SetHoldRequest;
    admin::SetRegisterRowRequest;
    admin::SettleSaleRequest: case_number;
}

/// Hides the IDs in the text of a request that concerns no holder.
pub(crate) fn screen(request: &mut impl FreeText, map: Option<&ShardMap>) {
    hide(request.text(), &schemes(map), false);
}

/// Refuses the ID of the holder, and hides those of others.
pub fn screen_about(
    request: &mut impl AboutHolder,
    holder: Option<&ClearId>,
    auth: &Auth,
    map: &ShardMap,
) -> Result<(), Status> {
    if let Some(id) = holder {
        let reason = request.text().clone();
        let (program, case) = request.program_and_case();
        auth.refuse_mention(id, program, "reason", &reason)?;
        auth.refuse_mention(id, program, "case_number", case.unwrap_or_default())?;
    }
    hide(request.text(), &schemes(Some(map)), true);
    Ok(())
}

fn schemes(map: Option<&ShardMap>) -> Vec<&DefinedScheme> {
    let programs = map.into_iter().flat_map(ShardMap::programs);
    programs.flat_map(|it| it.defined_schemes()).collect()
}

fn hide(text: &mut String, schemes: &[&DefinedScheme], is_about_holder: bool) {
    // A hyphen does not end a word, so that the last group of a request id is not taken for an ID.
    let is_in_word = |it: char| it.is_alphanumeric() || it == '-';
    let mut start = 0;
    while let Some(gap) = text[start..]
        .find(is_in_word)
        .filter(|_| start < TEXT_BYTES_MAX)
    {
        start += gap;
        let rest = &text[start..];
        let ends = rest
            .match_indices(|it| !is_in_word(it))
            .map(|(at, _)| at)
            .chain([rest.len()]);
        let ends: Vec<usize> = ends
            .take(WORDS_MAX)
            .filter(|end| rest[..*end].ends_with(is_in_word))
            .collect();
        let is_id = |end: &&usize| {
            schemes
                .iter()
                .any(|it| is_distinctive_id(&rest[..**end], it, is_about_holder))
        };
        // The console writes "case NUMBER: " before the reason of a call that has no field for it.
        let is_case_number = text[..start] == *"case ";
        match ends.iter().rfind(is_id).filter(|_| !is_case_number) {
            Some(end) => text.replace_range(start..start + end, "[ID]"),
            None => start += ends[0],
        }
    }
}

fn is_distinctive_id(written: &str, scheme: &DefinedScheme, is_about_holder: bool) -> bool {
    let id = DefinedScheme::normalize(written);
    let digits = id.bytes().filter(u8::is_ascii_digit).count();
    // Where any character fits, several words together would have the shape.
    let is_strict =
        |shape: &Shape| shape.runs().all(|(kind, _)| kind != 'X') && shape.matches(id.as_bytes());
    let is_one_piece = !written.contains(' ') || scheme.shapes.iter().any(is_strict);
    // "May 2026" and "May-2026" have the shape of a plate.
    let may_be_words = written.contains(char::is_lowercase) && written.contains([' ', '-']);
    let least = if is_about_holder && digits < id.len() && !may_be_words {
        MIXED_ID_CHARACTERS
    } else if scheme.checks.is_empty() {
        LONG_ID_CHARACTERS
    } else {
        CHECKED_ID_CHARACTERS
    };
    id.len() >= least && 2 * digits >= id.len() && is_one_piece && scheme.read(&id).is_ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn hidden(shape: &str, text: &str, is_about_holder: bool) -> String {
        let scheme = DefinedScheme {
            name: "TEST".to_owned(),
            shapes: vec![shape.parse().unwrap()],
            checks: Vec::new(),
        };
        let mut text = text.to_owned();
        hide(&mut text, &[&scheme], is_about_holder);
        text
    }

    #[test]
    fn distinctive_ids_are_hidden_however_they_are_grouped() {
        for (shape, text, expected) in [
            (
                "A{2,3}9{4}",
                "swapped with ZZZ-0001, then ZZ 0002.",
                "swapped with [ID], then [ID].",
            ),
            (
                "A{2,3}9{4}",
                "case HD-1234: 도난 ZZZ0001",
                "case HD-1234: 도난 [ID]",
            ),
            (
                "9{12}",
                "000000-00-0001 and 0000 0000 0002",
                "[ID] and [ID]",
            ),
            ("A{2,3}9{4}", "other zzz0001", "other [ID]"),
            ("A{2}X{4,20}", "licence ZZ0000001", "licence [ID]"),
        ] {
            assert_eq!(hidden(shape, text, true), expected);
        }
    }

    #[test]
    fn ordinary_words_and_numbers_stay() {
        for (shape, text, is_about_holder) in [
            ("A{2,3}9{4}", "since May 2026", true),
            ("A{2,3}9{4}", "invoice INV-1234", false),
            ("9{5,7}", "paid 120000", true),
            ("9{10,12}", "call 0000000001", false),
            ("9{12}", "sale 00000000-0000-4000-8000-000000000001", true),
            ("X{4,12}", "UNDERPAYMENT of 2026-03-20 at 10", true),
        ] {
            assert_eq!(hidden(shape, text, is_about_holder), text);
        }
    }
}
