//! `errors.md`: every way in which a call fails or is refused.

use std::collections::HashMap;

use prost_reflect::{DescriptorPool, EnumValueDescriptor};
use quorate_gateway::connect_code;
use quorate_proto::{
    sale::SlipRejection,
    status::{DOMAIN, ErrorReason},
};
use syn::{Attribute, Expr, Item, Token, parse::ParseStream};

use super::{
    contract,
    markdown::{Page, code, sentence, words},
    source,
};

pub(super) fn page() -> Page {
    let mut page = Page::new(
        "Errors and refusals",
        "proto/src/status.rs and proto/quorate/v1",
    );
    page.text(
        "A call that fails has an [error reason](#error-reasons). A [denied sale](#denial-reasons), a\n\
         [refused void](#void-refusals) and a [rejected slip](#slip-rejections) are not errors: the call succeeds, and its answer\n\
         has the reason. The command line turns both into [exit codes](commands.md#exit-codes).",
    );
    errors(&mut page);

    let contract = contract::descriptors();
    let mut section = |title: &str, name: &str, text: &str| {
        page.heading(2, title);
        page.text(format_args!("{text} {}", naming(name)));
        let rows = values(&contract, name).into_iter();
        let rows = rows.map(|it| [code(it.name), it.number.to_string(), it.meaning]);
        page.table(["value", "number", "meaning"], rows);
    };
    section(
        "Denial reasons",
        "DenialReason",
        "Why a check or a sale is denied. Do not hand over the goods.",
    );
    section(
        "Warnings",
        "Warning",
        "Something that the clerk should check. It does not change the decision.",
    );
    section("Void refusals", "VoidRefusal", "Why a sale was not undone.");
    section(
        "Slip outcomes",
        "SlipOutcome",
        "What became of an uploaded paper sale.",
    );

    page.heading(2, "Slip rejections");
    page.text(format_args!(
        "Why a slip was not recorded. Unless the rejection is final, keep the slip and upload it again later: the cause\n\
         can be removed, and the sale would be lost otherwise. {}",
        naming("SlipRejection")
    ));
    let rows = values(&contract, "SlipRejection").into_iter().map(|it| {
        let rejection = SlipRejection::from_number(it.number.unsigned_abs());
        let is_final = rejection.expect("the contract's are ours").is_final();
        [
            code(it.name),
            it.number.to_string(),
            yes_or_no(is_final),
            it.meaning,
        ]
    });
    page.table(["value", "number", "final", "meaning"], rows);
    page
}

fn errors(page: &mut Page) {
    page.heading(2, "Error reasons");
    page.text(format_args!(
        "The reason is in a `google.rpc.ErrorInfo` with the domain `{DOMAIN}`, in the trailer `grpc-status-details-bin`.\n\
         Where a retry can help, the error also has a `google.rpc.RetryInfo`: wait for its delay, then repeat the call with the\n\
         same request id. A write that ends without a reason, for example because the connection broke, may have been recorded:\n\
         treat it as `OUTCOME_UNKNOWN`. With [HTTPS and JSON](../terminals/https-and-json.md#errors), the reason is in the header\n\
         `Quorate-Reason`."
    ));
    let mut meanings = error_meanings();
    let rows = ErrorReason::ALL.iter().map(|reason| {
        let grpc_code = words(&format!("{:?}", reason.code()), '_').to_uppercase();
        let meaning = meanings.remove(&format!("{reason:?}")).unwrap_or_default();
        [
            code(reason.name()),
            code(grpc_code),
            connect_code(reason.code()).1.to_string(),
            yes_or_no(reason.retryable()),
            meaning,
        ]
    });
    page.table(
        ["reason", "gRPC code", "HTTP status", "retry", "meaning"],
        rows,
    );
}

/// The doc comments in the table of `reasons!`, by variant.
fn error_meanings() -> HashMap<String, String> {
    let items = source::items(&source::read("proto/src/status.rs"));
    let table = items.iter().find_map(|item| match item {
        Item::Macro(item) if item.mac.path.is_ident("reasons") => Some(&item.mac),
        _ => None,
    });
    let rows = |input: ParseStream<'_>| {
        let mut meanings = HashMap::new();
        while !input.is_empty() {
            let meaning = source::doc(&input.call(Attribute::parse_outer)?);
            meanings.insert(input.parse::<syn::Ident>()?.to_string(), meaning);
            input.parse::<Token![=]>()?;
            while input.parse::<Option<Token![;]>>()?.is_none() {
                input.parse::<Expr>()?;
                input.parse::<Option<Token![,]>>()?;
            }
        }
        Ok(meanings)
    };
    let table = table.expect("status.rs has the table of reasons");
    table.parse_body_with(rows).expect("the table has rows")
}

/// A value of an enum of the contract.
struct EnumValue {
    /// Without the prefix of its enum.
    name: String,
    number: i32,
    meaning: String,
}

/// The values of an enum of `quorate.v1`, without the unspecified one.
fn values(contract: &DescriptorPool, name: &str) -> Vec<EnumValue> {
    let all = contract.get_enum_by_name(&format!("quorate.v1.{name}"));
    let all = all.expect("the contract has this enum");
    let specified = all.values().filter(|value| value.number() != 0);
    let value = |value: EnumValueDescriptor| EnumValue {
        name: value.name().trim_start_matches(&prefix(name)).to_owned(),
        number: value.number(),
        meaning: sentence(&contract::comment(&value.parent_file(), value.path())),
    };
    specified.map(value).collect()
}

fn prefix(name: &str) -> String {
    words(name, '_').to_uppercase() + "_"
}

fn naming(name: &str) -> String {
    format!(
        "In the contract, the values of `{name}` start with `{}`.",
        prefix(name)
    )
}

fn yes_or_no(answer: bool) -> String {
    if answer { "yes" } else { "no" }.to_owned()
}
