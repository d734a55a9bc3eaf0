//! The file in which a browser till saves what waits: slips, and the settlements and voids that no slip can say.

use std::{collections::BTreeMap, fs::File, io::Read as _, path::Path};

use prost::Message as _;
use quorate_client::{RationClient, SaleLine, SignedSlip, Terminal, WriteError};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{json, output::further_table},
};
use quorate_proto::{
    ids::RequestId,
    v1::{HandInSlipsRequest, SettleRefusal, SettleRequest, VoidRefusal, VoidRequest},
};
use quorate_terminal::HandInReport;
use serde::Serialize;
use serde_json::Value;

use super::upload;

/// Largest file of saved slips, bytes. A slip has about 600, and a terminal may write 1,000 a day for 35 days.
const SAVED_BYTES_MAX: u64 = 32 << 20;

#[derive(Debug, PartialEq)]
struct Saved {
    slips: Vec<SignedSlip>,
    corrections: Vec<Correction>,
}

/// A settlement, or without lines a void.
#[derive(Debug, PartialEq)]
struct Correction {
    request_id: RequestId,
    sale: RequestId,
    request: SettleRequest,
    /// The ledger may never have had the sale.
    is_unsure: bool,
}

/// What became of a correction.
#[derive(Debug, Serialize)]
pub(super) struct Corrected {
    sale_request_id: String,
    /// `settlement` or `void`.
    kind: &'static str,
    /// Why the ledger counts something else than was handed over.
    pub(super) refusal: Option<&'static str>,
}

/// Hands the file in. The till that has saved it can still send everything, too: each part counts once.
pub(super) async fn hand_in(
    path: &Path,
    context: &CliContext,
) -> Result<(HandInReport, Vec<Corrected>), Failure> {
    let Saved { slips, corrections } = read(path).map_err(|why| {
        Failure::usage(format!("{}: {why}", path.display()))
            .next("name a file that a till has saved")
    })?;
    let open = slips.into_iter().map(|slip| (slip.request_id(), slip));
    let open: BTreeMap<_, _> = open.collect();
    let mut waiting: Vec<_> = open.keys().copied().collect();
    let terminal = context.terminal()?;
    let (answers, mut stopped_by) = upload::upload(&terminal, open, context).await;
    waiting.retain(|sale| !answers.get(sale).is_some_and(|it| it.is_final()));
    let mut corrected = Vec::new();
    // The ledger must have a sale before it can correct it.
    for correction in corrections.iter().filter(|it| !waiting.contains(&it.sale)) {
        if stopped_by.is_some() {
            break;
        }
        match correction.send(&terminal, context).await {
            Ok(outcome) => corrected.push(outcome),
            Err(error) => stopped_by = Some(error.into()),
        }
    }
    let report = HandInReport {
        answers: answers.into_values().collect(),
        waiting: waiting.len() + corrections.len() - corrected.len(),
        stopped_by,
        ..HandInReport::default()
    };
    Ok((report, corrected))
}

/// A table after an empty line; nothing if there are none.
pub(super) fn in_words(corrected: &[Corrected]) -> String {
    let rows = corrected.iter().map(|it| {
        let refused = it
            .refusal
            .map(|why| format!("REFUSED: {why}; ask an operator"));
        let outcome = refused.unwrap_or_else(|| "recorded".to_owned());
        [it.sale_request_id.clone(), it.kind.to_owned(), outcome]
    });
    further_table(["sale", "correction", "outcome"], rows)
}

impl Correction {
    fn read(mut value: Value) -> Result<Self, String> {
        let is_unsure = value.as_object_mut().and_then(|it| it.remove("isUnsure"));
        let request: SettleRequest = json::message(value)?;
        let id = |text: &str| RequestId::parse(text).map_err(|error| error.to_string());
        Ok(Self {
            request_id: id(&request.request_id)?,
            sale: id(&request.sale_request_id)?,
            request,
            is_unsure: is_unsure == Some(Value::Bool(true)),
        })
    }

    async fn send(
        &self,
        terminal: &Terminal,
        context: &CliContext,
    ) -> Result<Corrected, WriteError> {
        let (id, request, limit) = (self.request_id, self.request.clone(), context.time_limit);
        let (kind, refusal) = if request.lines.is_empty() {
            let void = VoidRequest {
                request_id: request.request_id,
                citizen: None,
                program: request.program,
                sale_request_id: request.sale_request_id,
                sealed_citizen: request.sealed_citizen,
            };
            let answer = terminal.write(id, void, RationClient::void, limit).await?;
            let refusal = match answer.refusal() {
                VoidRefusal::Unspecified | VoidRefusal::AlreadyVoided => None,
                VoidRefusal::SaleNotFound if self.is_unsure => None,
                refusal => Some(refusal.text()),
            };
            ("void", refusal)
        } else {
            let lines = SaleLine::of_messages(&request.lines);
            let answer = terminal
                .write(id, request, RationClient::settle, limit)
                .await?;
            let refusal = match answer.refusal() {
                SettleRefusal::Unspecified => None,
                SettleRefusal::AlreadySettled if SaleLine::of_answer(&answer.lines) == lines => {
                    None
                }
                refusal => Some(refusal.text()),
            };
            ("settlement", refusal)
        };
        Ok(Corrected {
            sale_request_id: self.sale.to_string(),
            kind,
            refusal,
        })
    }
}

/// The file is a `HandInSlipsRequest` in JSON, with any number of slips, and perhaps a list `corrections`.
fn read(path: &Path) -> Result<Saved, String> {
    let mut text = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(SAVED_BYTES_MAX + 1).read_to_end(&mut text));
    if read.map_err(|error| error.to_string())? as u64 > SAVED_BYTES_MAX {
        return Err(format!("it is larger than {} MiB", SAVED_BYTES_MAX >> 20));
    }
    // An editor may have added a byte order mark.
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    let mut value: Value = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    let corrections = match value
        .as_object_mut()
        .and_then(|it| it.remove("corrections"))
    {
        None => Vec::new(),
        Some(Value::Array(corrections)) => corrections,
        Some(_) => return Err("`corrections` is not a list".to_owned()),
    };
    let corrections = corrections.into_iter().map(Correction::read);
    let file: HandInSlipsRequest = json::message(value)?;
    let slips = file.slips.iter();
    let slips = slips.map(|slip| SignedSlip::from_bytes(&slip.encode_to_vec()));
    Ok(Saved {
        slips: slips
            .collect::<Result<_, _>>()
            .map_err(|error| error.to_string())?,
        corrections: corrections.collect::<Result<_, _>>()?,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;

    use super::*;

    #[test]
    fn the_file_of_a_till_is_read() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("slips.json");
        // As `gateway/web/till/saved.js` writes it.
        let text = r#"{"slips":[{"siteCode":"P-1","deviceId":"till-1","sequence":1,
            "requestId":"9d192b0e-78fb-44c7-ae31-19ea28e78d33","program":"mask","product":"","quantity":2,
            "soldAt":"2026-12-22T13:51:51.743Z","proxyGround":"age","sealingKeyId":"k","sealedCitizen":"+5im",
            "signature":"rCmi"}]}"#;
        fs::write(&path, text).unwrap();
        let saved = read(&path).unwrap();
        let slip = saved.slips[0].message();
        assert_eq!((slip.sequence, slip.quantity), (1, 2));
        assert_eq!(slip.sold_at.unwrap().nanos, 743_000_000);
        assert_eq!(slip.sealed_citizen[..], [0xfb, 0x98, 0xa6]);

        fs::write(&path, format!("\u{feff}{text}")).unwrap();
        assert_eq!(read(&path).unwrap(), saved);
        File::create(&path).unwrap().set_len(5 << 30).unwrap();
        assert_eq!(read(&path).unwrap_err(), "it is larger than 32 MiB");

        for wrong in [
            "",
            "{}x",
            r#"{"slips":[{}]}"#,
            r#"{"sales":[]}"#,
            r#"{"corrections":[{}]}"#,
            r#"{"corrections":1}"#,
        ] {
            fs::write(&path, wrong).unwrap();
            assert!(read(&path).is_err(), "{wrong}");
        }
    }
}
