//! Keeps the IDs of the installed programs out of reasons and notes, before anything is recorded.
//!
//! A text with the ID of the call's own holder is refused. Any other word that has the shape of an ID may also be an invoice or a
//! ticket, so it stops no call: it is replaced by `[ID]`. The built-in schemes are refused by [`super::line`].

use quorate_gateway_access::auth::Auth;
use quorate_link::ClearId;
use quorate_proto::{
    admin,
    id_scheme::{DefinedScheme, Shape},
    shard_map::ShardMap,
    text::narrow,
    v1,
};
use tonic::Status;

/// A word in lower case and a number, as in "May 2026", are an ID only if together they have this many characters.
const SPACED_ID_CHARACTERS_MIN: usize = 9;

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
    admin::SettleSaleRequest: case_number;
}

/// Hides the IDs in the text of a request that concerns no holder.
pub(crate) fn screen(request: &mut impl FreeText, map: Option<&ShardMap>) {
    hide(request.text(), &schemes(map));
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
    hide(request.text(), &schemes(Some(map)));
    Ok(())
}

fn schemes(map: Option<&ShardMap>) -> Vec<&DefinedScheme> {
    let programs = map.into_iter().flat_map(ShardMap::programs);
    programs.flat_map(|it| it.defined_schemes()).collect()
}

fn hide(text: &mut String, schemes: &[&DefinedScheme]) {
    // A hyphen does not end a word, so that the last group of a request id is not taken for an ID. A letter that no ID has does end
    // one, because Korean and Chinese put no space after a number.
    let is_in_word = |it: char| it.is_numeric() || narrow(it).is_ascii_alphabetic() || it == '-';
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
        let is_id = |written: &str| schemes.iter().any(|it| has_shape(written, it));
        // The console writes "case NUMBER: " before the reason of a call that has no field for it.
        let is_case_number =
            |end: usize| text[..start] == *"case " && rest[end..].starts_with(": ");
        let stays = |end: usize| is_date(&rest[..end]) || is_case_number(end);
        let longest = ends
            .iter()
            .copied()
            .rfind(|end| stays(*end) || is_id(&rest[..*end]));
        match longest {
            Some(end) if !stays(end) => text.replace_range(start..start + end, "[ID]"),
            Some(end) => start += end,
            None => start += ends[0],
        }
    }
}

/// Check digits are not looked at: a mistyped ID still shows whose it is.
fn has_shape(written: &str, scheme: &DefinedScheme) -> bool {
    let id = DefinedScheme::normalize(written);
    let is_spaced = written.contains(' ');
    let may_be_prose = !id.bytes().any(|it| it.is_ascii_digit())
        || (is_spaced
            && written.contains(char::is_lowercase)
            && id.len() < SPACED_ID_CHARACTERS_MIN);
    // Where any character fits, several words together would have the shape.
    let fits = |shape: &Shape| {
        shape.matches(id.as_bytes()) && (!is_spaced || shape.runs().all(|(kind, _)| kind != 'X'))
    };
    !may_be_prose && scheme.shapes.iter().any(fits)
}

/// Such as "2026-03-20", "20.3.2026" or "03/20/2026". Without its separators, a date has the shape of many IDs.
fn is_date(written: &str) -> bool {
    let parts: Vec<_> = written.split(['-', '.', '/']).collect();
    let is_year = |part: &str| part.len() == 4 && matches!(part.parse::<u16>(), Ok(2000..2100));
    let is_day = |part: &str| part.len() <= 2 && matches!(part.parse::<u8>(), Ok(1..=31));
    let [first, second, third] = parts[..] else {
        return false;
    };
    is_day(second) && ((is_year(first) && is_day(third)) || (is_day(first) && is_year(third)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn hidden(shape: &str, text: &str) -> String {
        let scheme = DefinedScheme {
            name: "TEST".to_owned(),
            shapes: vec![shape.parse().unwrap()],
            checks: Vec::new(),
        };
        let mut text = text.to_owned();
        hide(&mut text, &[&scheme]);
        text
    }

    #[test]
    fn ids_are_hidden_however_they_are_grouped() {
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
            ("A{2,3}9{4}", "zzz-0001 was here", "[ID] was here"),
            ("9{5,7}", "card of 120000", "card of [ID]"),
            (
                "9{8}",
                "case 00000001 and 2026-03-20",
                "case [ID] and 2026-03-20",
            ),
            ("9{8}", "이웃00000001의 카드", "이웃[ID]의 카드"),
            ("9{12}", "2001-03-20 0001", "[ID]"),
            ("A{5}9{4}A", "see ZZZZZ0001Z", "see [ID]"),
        ] {
            assert_eq!(hidden(shape, text), expected);
        }
    }

    #[test]
    fn ordinary_words_and_numbers_stay() {
        for (shape, text) in [
            ("A{2,3}9{4}", "since May 2026"),
            ("9{7,8}", "closed from 20.3.2026 to 03/21/2026, 09:00-18:00"),
            ("9{10,12}", "paid 120000"),
            ("9{12}", "sale 00000000-0000-4000-8000-000000000001"),
            ("X{4,12}", "UNDERPAYMENT of 2026-03-20 at 10"),
        ] {
            assert_eq!(hidden(shape, text), text);
        }
    }
}
