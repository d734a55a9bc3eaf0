//! `quorate terminal upload`: uploads a list of paper sales.
//!
//! Invariants: every line is retried until it is answered or the gateways stop answering; uploading the same file again,
//! also from another terminal of the site, counts no sale twice; a line that was corrected since, or typed twice, adds a
//! second sale only with `--yes`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    path::PathBuf,
    sync::Once,
    time::Duration,
};

use clap::{Args, ValueEnum};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::{
    Outage, PaperListKey, PaperSale, ReadError, SignedSlip, Terminal, retry::RetryPolicy,
};
use quorate_files::paper_list::{self, BadLine, ListContext, PaperList};
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    status::ErrorReason,
    time::{instant, timestamp},
    v1::{Purchase, SaleKind, SlipOutcome, UploadSlipsResponse},
};
use quorate_terminal::limits;
use serde_json::json;

use super::{
    hand_in, open,
    slips::{self, WrittenIn},
    uploaded_lines::{self, UploadedLine},
};
use crate::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, table},
        progress, show, spreadsheet, time,
    },
};

/// Consecutive streams without an answer before the upload stops.
const FAILED_STREAMS_MAX: u32 = 6;

/// Persons whose earlier sales are read at once: enough to hide the latency, few enough to leave room for customers.
const LISTS_AT_ONCE: usize = 8;

/// How far the time on a list may be from that of the same sale in the ledger.
const WRITTEN_WITHIN: SignedDuration = SignedDuration::from_mins(15);

/// The format of the file.
const UPLOAD_HELP: &str = "\
The first line names the columns: date, time, id, quantity, proxy_reason (or 날짜, 시각, 주민등록번호, 수량,
대리사유), in any order; times are in the program's time zone. Invalid lines are listed and do not stop
the others. Uploading the same file again counts no sale twice, whichever terminal of the site does it.

A line is held back if it seems to correct one that was uploaded before: this site has another paper sale to the
same person on the same day or at the same time of another day, or this terminal has uploaded the list with
another line of the same time. So is a line that is typed twice, or that this site sold online within 15 minutes.
--yes uploads it as a sale of its own. The check looks up every person, and the gateway limits that: by default,
each line after the first 120 takes a second.

The file contains readable national IDs. Keep it private, and delete it when every line is recorded.";

#[derive(Args, Debug)]
#[command(after_help = UPLOAD_HELP)]
pub(crate) struct UploadArgs {
    /// The list as CSV: date,time,id,quantity,proxy_reason
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// The product [default: the program's first]
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,

    /// Upload also the lines that seem to be recorded already
    #[arg(long)]
    yes: bool,

    /// How the outcomes are printed; `-o json` prints one document
    #[arg(long, value_enum, default_value_t = ListFormat::Table)]
    format: ListFormat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ListFormat {
    /// For people
    Table,
    /// One record for each line
    Csv,
}

/// The outcomes of the lines.
struct Uploaded {
    bad_lines: Vec<BadLine>,
    /// By line; `NOT_DECIDED` if there was no answer.
    answers: Vec<(u64, UploadSlipsResponse)>,
    stopped_by: Option<ReadError>,
}

pub(super) async fn run(args: UploadArgs, context: &CliContext) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    // Gets the newest keys, and fails early if this device is not accepted.
    terminal.log_in(context.time_limit).await?;
    let unpublished = || {
        Failure::unexpected("the gateway published no keys for paper sales")
            .next("use a client of the gateways' version")
    };
    let list_key = terminal.paper_list_key().ok_or_else(unpublished)?;
    let key = match terminal.sealing_key() {
        Some(key) => key,
        None => context.file.sealing_key()?.ok_or_else(unpublished)?,
    };
    let mut list = read(&args, &terminal, &list_key, context)?;
    tracing::warn!(
        file = %args.file.display(),
        "this file contains readable national IDs; delete it when every line is recorded"
    );
    let earlier = uploaded_lines::path(context)?;
    if !args.yes {
        let before = uploaded_lines::read(&earlier);
        hold_back_corrections(&mut list, &before, context);
        hold_back_repeated(&mut list, &before);
        hold_back_second_sales(&mut list, &terminal, context).await?;
    }
    let mut open = BTreeMap::new();
    for (_, sale) in &list.sales {
        let slip = SignedSlip::write(sale, terminal.identity(), &key, &context.env)
            .map_err(|error| Failure::usage(error.to_string()))?;
        open.insert(slip.request_id(), slip);
    }
    let (answers, stopped_by) = upload(&terminal, open, context).await;
    let is_recorded = |answer: &UploadSlipsResponse| {
        answer.is_final() && answer.outcome() != SlipOutcome::Rejected
    };
    let sales = list.sales.iter().map(|(_, sale)| sale);
    let recorded: Vec<UploadedLine> = sales
        .filter(|sale| answers.get(&sale.request_id).is_some_and(is_recorded))
        .map(UploadedLine::from)
        .collect();
    uploaded_lines::add(&earlier, &recorded);
    let answers = list.sales.iter().map(|(line, sale)| {
        let answer = answers.get(&sale.request_id).cloned();
        let not_answered = || UploadSlipsResponse {
            request_id: sale.request_id.to_string(),
            outcome: SlipOutcome::NotDecided.into(),
            detail: "not answered".to_owned(),
            ..UploadSlipsResponse::default()
        };
        (*line, answer.unwrap_or_else(not_answered))
    });
    let uploaded = Uploaded {
        answers: answers.collect(),
        bad_lines: list.bad_lines,
        stopped_by,
    };
    report(&uploaded, args.format, context)?;
    ended(uploaded)
}

fn read(
    args: &UploadArgs,
    terminal: &Terminal,
    key: &PaperListKey,
    context: &CliContext,
) -> Result<PaperList, Failure> {
    let path = args.file.display();
    let file = File::open(&args.file);
    let file = file.map_err(|error| Failure::usage(format!("cannot read {path}: {error}")))?;
    let context = ListContext {
        site: terminal.site(),
        key,
        program: context.program(args.program)?,
        product: args.product,
        scheme: &context.file.value.id_scheme,
        zone: &context.time_zone,
        now_ms: open::env(context).unix_ms(),
    };
    paper_list::read(file, &context).map_err(|message| Failure::usage(format!("{path}: {message}")))
}

/// Takes out the lines that replace one of an earlier upload from this terminal. The ID may have been corrected, so the
/// cluster cannot tell.
fn hold_back_corrections(list: &mut PaperList, before: &[UploadedLine], context: &CliContext) {
    let lines = list.sales.iter();
    let lines: Vec<_> = lines
        .map(|(line, sale)| (*line, UploadedLine::from(sale)))
        .collect();
    let corrections = uploaded_lines::corrections(before, &lines);
    list.sales
        .retain(|(line, _)| !corrections.contains_key(line));
    let lines = lines.iter().filter_map(|(line, new)| {
        let old = corrections.get(line)?;
        let message = format!(
            "held back: {} on {}, but this list was uploaded before with another line of that time: {} (request {}). \
             If this line is a correction, undo the recorded sale first: `quorate void` on its day or that of \
             its upload, `quorate admin correct` later. Then, or if both were sold, upload again with --yes",
            show::units(new.quantity),
            time::short(timestamp(new.sold_at_ms), &context.time_zone),
            show::units(old.quantity),
            old.request_id,
        );
        Some(BadLine {
            line: *line,
            column: "",
            message,
        })
    });
    list.bad_lines.extend(lines);
}

/// Takes out the lines that are equal to an earlier one of the list, unless they are recorded already.
fn hold_back_repeated(list: &mut PaperList, before: &[UploadedLine]) {
    list.sales.retain(|(line, sale)| {
        let first = list.repeated.get(line);
        let first = first.filter(|_| !before.contains(&UploadedLine::from(sale)));
        list.bad_lines.extend(first.map(|first| BadLine {
            line: *line,
            column: "",
            message: format!(
                "held back: it is the same as line {first}. If it was typed twice, delete it. If both were sold, upload \
                 again with --yes"
            ),
        }));
        first.is_none()
    });
}

/// Takes out the lines that the ledger seems to have in another form.
async fn hold_back_second_sales(
    list: &mut PaperList,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<(), Failure> {
    let sales = list.sales.iter();
    let listed: BTreeSet<_> = sales.map(|(_, sale)| sale.request_id.to_string()).collect();
    let bar = progress::counter("lines checked", list.sales.len() as u64, context.output);
    let explained = Once::new();
    let explain = || {
        let warn = || {
            tracing::warn!(
                "the gateway limits how many people a device looks up, so checking the other lines takes about a second each; \
                 --yes uploads them without the check for sales that are recorded already"
            );
        };
        explained.call_once(|| bar.suspend(warn));
    };
    let checks = list.sales.iter().map(async |(line, sale)| {
        let purchases = purchases(sale, terminal, context, explain).await?;
        bar.inc(1);
        Ok::<_, Failure>(second_sale(
            *line,
            sale,
            &purchases,
            &listed,
            &context.time_zone,
        ))
    });
    let checked = stream::iter(checks).buffered(LISTS_AT_ONCE);
    let held_back: Vec<Option<BadLine>> = checked.try_collect().await?;
    bar.finish_and_clear();
    let lines: BTreeSet<_> = held_back.iter().flatten().map(|held| held.line).collect();
    list.sales.retain(|(line, _)| !lines.contains(line));
    list.bad_lines.extend(held_back.into_iter().flatten());
    list.bad_lines.sort_by_key(|bad| bad.line);
    Ok(())
}

/// What the buyer of a line has bought. While the device's budget of look-ups is used up, it calls `limited` and waits.
async fn purchases(
    PaperSale { sale, .. }: &PaperSale,
    terminal: &Terminal,
    context: &CliContext,
    limited: impl Fn(),
) -> Result<Vec<Purchase>, ReadError> {
    loop {
        match terminal
            .list(&sale.citizen, sale.program, context.time_limit)
            .await
        {
            Ok(recorded) => return Ok(recorded.purchases),
            // The slip is rejected for the same reason, which is then reported.
            Err(ReadError::Rejected(_)) => return Ok(Vec::new()),
            Err(ReadError::Unavailable(Outage {
                reason: Some(ErrorReason::TooManyLookups),
                retry_after: Some(wait),
                ..
            })) => {
                limited();
                context.env.sleep(wait).await;
            }
            Err(error) => return Err(error),
        }
    }
}

/// Whether this line would add a second sale; both are described. `listed` are the request ids of the whole list.
fn second_sale(
    line: u64,
    sale: &PaperSale,
    purchases: &[Purchase],
    listed: &BTreeSet<String>,
    zone: &TimeZone,
) -> Option<BadLine> {
    let PaperSale {
        sale: request,
        sold_at_ms,
        ..
    } = sale;
    let own_id = sale.request_id.to_string();
    if purchases.iter().any(|known| known.request_id == own_id) {
        return None;
    }
    let is_other = |known: &&Purchase| {
        known.own_site
            && known.voided_at.is_none()
            && !listed.contains(&known.request_id)
            && request
                .product
                .is_none_or(|product| known.product == product.as_str())
            && may_be_same_sale(known, *sold_at_ms, request.quantity, zone)
    };
    let other = purchases.iter().find(is_other);
    other.map(|other| BadLine {
        line,
        column: "",
        message: format!(
            "held back: {} on {}, but this site has recorded {} on {} for the same person (request {}). If both were \
             sold, upload again with --yes. If this line is a correction, undo the recorded sale first: `quorate void` \
             on its day or that of its upload, `quorate admin correct` later",
            show::units(request.quantity),
            time::short(timestamp(*sold_at_ms), zone),
            show::units(other.quantity),
            time::short(other.sold_at, zone),
            other.request_id,
        ),
    })
}

/// Whether a line may be this sale of the same site to the same person: corrected, or written down although it was recorded.
fn may_be_same_sale(known: &Purchase, sold_at_ms: i64, quantity: u32, zone: &TimeZone) -> bool {
    let (Some(recorded), Ok(listed)) = (
        instant(known.sold_at),
        Timestamp::from_millisecond(sold_at_ms),
    ) else {
        return false;
    };
    let has_quantity = known.quantity == quantity;
    if known.kind() != SaleKind::Paper {
        return has_quantity && listed.duration_since(recorded).abs() <= WRITTEN_WITHIN;
    }
    let [recorded, listed] = [recorded, listed].map(|at| zone.to_datetime(at));
    recorded.date() == listed.date() || (has_quantity && recorded.time() == listed.time())
}

/// Uploads slips, and tries again if the gateway cannot decide now.
pub(super) async fn upload(
    terminal: &Terminal,
    mut open: BTreeMap<RequestId, SignedSlip>,
    context: &CliContext,
) -> (BTreeMap<RequestId, UploadSlipsResponse>, Option<ReadError>) {
    let bar = progress::counter("slips", open.len() as u64, context.output);
    let pauses = RetryPolicy {
        backoff_first: Duration::from_millis(200),
        backoff_max: Duration::from_secs(2),
    };
    let mut answers = BTreeMap::new();
    let mut failures = 0;
    let mut stopped_by = None;
    while !open.is_empty() && failures < FAILED_STREAMS_MAX {
        let before = open.len();
        let mut failed = None;
        let mut batches: Vec<SignedSlip> = open.values().cloned().collect();
        // If the device reaches its limit for a day, it is the last sales that wait.
        batches.sort_by_key(|slip| instant(slip.message().sold_at));
        for batch in batches.chunks(limits::HAND_IN_BATCH) {
            let answered = |request_id: RequestId, answer: UploadSlipsResponse| {
                if !hand_in::is_undecided(&answer) && open.remove(&request_id).is_some() {
                    bar.inc(1);
                }
                answers.insert(request_id, answer);
            };
            if let Err(error) = terminal
                .hand_in(batch, limits::HAND_IN_PATIENCE, answered)
                .await
            {
                failed = Some(error);
                break;
            }
        }
        failures = if open.len() < before { 0 } else { failures + 1 };
        let rejected = matches!(failed, Some(ReadError::Rejected(_)));
        stopped_by = failed;
        if rejected {
            break;
        }
        if !open.is_empty() {
            let pause = pauses.pause(failures.max(1), None, context.env.random_u64());
            context.env.sleep(pause).await;
        }
    }
    bar.finish_and_clear();
    (answers, stopped_by.filter(|_| !open.is_empty()))
}

fn report(uploaded: &Uploaded, format: ListFormat, context: &CliContext) -> Result<(), Failure> {
    let slips = uploaded.answers.iter().map(|(line, answer)| {
        let mut slip = json::value(answer);
        slip["line"] = json!(line);
        slip
    });
    let value = json!({"slips": slips.collect::<Vec<_>>(), "bad_lines": uploaded.bad_lines});
    if format == ListFormat::Csv && !context.output.is_json() {
        let text = as_csv(uploaded)
            .map_err(|error| Failure::unexpected(format!("cannot print CSV: {error}")))?;
        return context
            .output
            .print(&value, |_| format!("{}{text}", spreadsheet::mark()));
    }
    context
        .output
        .print(&value, |painter| as_text(uploaded, painter))
}

fn as_csv(uploaded: &Uploaded) -> Result<String, csv::Error> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(["line", "request_id", "outcome", "detail"])?;
    for (line, answer) in &uploaded.answers {
        let outcome = answer.outcome().as_str_name();
        writer.write_record([
            &line.to_string(),
            &answer.request_id,
            outcome.trim_start_matches("SLIP_OUTCOME_"),
            &*spreadsheet::field(&slips::outcome(answer, WrittenIn::List)),
        ])?;
    }
    for bad in &uploaded.bad_lines {
        let detail = format!("{}: {}", bad.column, bad.message);
        writer.write_record([&bad.line.to_string(), "", "BAD_LINE", &detail])?;
    }
    let bytes = writer.into_inner().map_err(|error| error.into_error())?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn as_text(uploaded: &Uploaded, painter: Painter) -> String {
    let answers = uploaded.answers.iter().map(|(_, answer)| answer);
    let waiting = answers.clone().filter(|answer| !answer.is_final()).count();
    let mut text = hand_in::summary(answers, waiting, painter);
    if !uploaded.bad_lines.is_empty() {
        let left = format!("\n{} not uploaded: see below", uploaded.bad_lines.len());
        text.push_str(&painter.paint(Style::Bad, &left));
    }
    let rows = uploaded.answers.iter().map(|(line, answer)| {
        [
            line.to_string(),
            answer.request_id.clone(),
            slips::outcome(answer, WrittenIn::List),
        ]
    });
    text.push_str("\n\n");
    text.push_str(&table(["line", "request", "outcome"], &[0], rows));
    for bad in &uploaded.bad_lines {
        let place = match bad.column {
            "" => format!("line {}", bad.line),
            column => format!("line {}, {column}", bad.line),
        };
        let line = format!("{place}: {}", bad.message);
        text.push('\n');
        text.push_str(&painter.paint(Style::Bad, &line));
    }
    text
}

fn ended(uploaded: Uploaded) -> Result<Exit, Failure> {
    if let Some(error) = uploaded.stopped_by {
        return Err(Failure::from(error).next("upload the same file again; no sale counts twice"));
    }
    let answers = uploaded.answers.iter().map(|(_, answer)| answer);
    Ok(match hand_in::exit(answers) {
        Exit::Unavailable => Exit::Unavailable,
        _ if !uploaded.bad_lines.is_empty() => Exit::Usage,
        exit => exit,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::output::{Format, Output};

    #[test]
    fn the_summary_counts_the_lines_that_were_left_out() {
        let uploaded = Uploaded {
            bad_lines: vec![BadLine {
                line: 2,
                column: "id",
                message: "is missing".to_owned(),
            }],
            answers: Vec::new(),
            stopped_by: None,
        };
        let text = as_text(&uploaded, Output::new(Format::Table, true).painter());
        assert!(text.contains("1 not uploaded"), "{text}");
    }

    #[test]
    fn a_corrected_date_and_a_sale_that_was_made_online_are_recognised() {
        const DAY: i64 = 24 * 60;
        for (kind, minutes_later, quantity, is_same) in [
            (SaleKind::Paper, 300, 1, true),
            (SaleKind::Paper, DAY, 2, true),
            (SaleKind::Paper, DAY + 1, 2, false),
            (SaleKind::Online, -15, 2, true),
            (SaleKind::Online, 16, 2, false),
            (SaleKind::Online, 1, 1, false),
        ] {
            let known = Purchase {
                kind: kind.into(),
                quantity: 2,
                sold_at: Some(timestamp(0)),
                ..Purchase::default()
            };
            let found = may_be_same_sale(&known, minutes_later * 60_000, quantity, &TimeZone::UTC);
            assert_eq!(found, is_same, "{kind:?}, {minutes_later} minutes later");
        }
    }
}
