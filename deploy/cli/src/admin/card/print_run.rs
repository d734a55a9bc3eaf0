//! `quorate admin card issue --from`: cards for a table of holders of any size, in constant memory.

use std::{ops::ControlFlow, path::Path};

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Painter, Style, counted_as, thousands},
        progress,
    },
};
use quorate_proto::{admin::IssueCardsRequest, program::Program, v1::CitizenId};
use quorate_tables::{
    Findings, TableError,
    register::{self, RegisterContext},
};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use super::{IssueArgs, lacks_class, too_few_cards};
use crate::admin::{left_out::LeftOut, register::import::scheme};

/// Holders in one request: half of what the contract allows. Each request is one entry of the audit log.
const HOLDERS_AT_ONCE: usize = 500;

/// The line of a holder in the table, and their ID.
type Holder = (u64, CitizenId);

#[derive(Default, Serialize)]
struct Tally {
    issued: u64,
    without_class: u64,
    files: Vec<String>,
    #[serde(flatten)]
    left_out: LeftOut,
}

pub(super) async fn run(
    table: &Path,
    args: &IssueArgs,
    program: &Program,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let names = args.files.names();
    if names.is_empty() {
        return Err(Failure::usage("where should the cards go?").next("add --csv or --html"));
    }
    let mut files = args.files.create(program)?;
    let operator = context.operator()?;
    let (mut holders, findings) = read(table, args, program, context)?;
    let ticker = progress::ticker("cards", context.output);
    let mut tally = Tally::default();
    loop {
        let mut batch = Vec::with_capacity(HOLDERS_AT_ONCE);
        while batch.len() < HOLDERS_AT_ONCE
            && let Some(holder) = holders.recv().await
        {
            batch.push(holder);
        }
        if batch.is_empty() {
            break;
        }
        let request = IssueCardsRequest {
            program: program.id().to_string(),
            holders: batch.iter().map(|(_, id)| id.clone()).collect(),
        };
        // A gateway that is busy with sales makes a print run wait.
        let issued = operator.call(
            request,
            AdminClient::issue_cards,
            context.full_read_time_limit(),
        );
        let cards = issued.await?.cards;
        if cards.len() != batch.len() {
            return Err(too_few_cards());
        }
        for ((line, id), card) in batch.into_iter().zip(cards) {
            if card.error.is_empty() {
                files.add(&id.number, &card)?;
                tally.issued += 1;
                tally.without_class += u64::from(lacks_class(&card, program));
            } else {
                tally.left_out.add(line, "id", card.error);
            }
        }
        ticker.set_position(tally.issued);
    }
    ticker.finish_and_clear();
    let findings = findings.await;
    let findings =
        findings.map_err(|_| Failure::unexpected("the reader of the table has failed"))?;
    let unreadable = |error| Failure::usage(format!("{}: {error}", table.display()));
    tally.left_out.note(findings.map_err(unreadable)?);
    if tally.without_class > 0 {
        let holders = counted_as(tally.without_class, "holder has", "holders have");
        let effect =
            format!("{holders} no class in the register, so their cards would buy nothing");
        args.register.confirm(&effect, program, context)?;
    }
    let mut exit = Exit::Usage;
    if tally.issued > 0 {
        files.finish()?;
        (tally.files, exit) = (names, tally.left_out.exit());
    }
    context
        .output
        .print(&tally, |painter| tally.render(painter))?;
    Ok(exit)
}

type Read = oneshot::Receiver<Result<Findings, TableError>>;

/// Stops at a sign of damage, and then reads the table again on a thread of its own, one request ahead. That ends when the first receiver is dropped.
fn read(
    table: &Path,
    args: &IssueArgs,
    program: &Program,
    context: &CliContext,
) -> Result<(mpsc::Receiver<Holder>, Read), Failure> {
    let scheme = scheme(args.person.citizen.named_scheme(), program, context)?;
    let unreadable = |error| Failure::usage(format!("{}: {error}", table.display()));
    let source = args.sheets.choose(args.table.open(table)?);
    let source = source.buffered().map_err(unreadable)?;
    let program = program.clone();
    let now_ms = context.now_ms();
    let first_pass = RegisterContext {
        program: &program,
        scheme: &scheme,
        now_ms,
    };
    let seen = register::read_ids(
        source.clone(),
        &first_pass,
        |_, _| ControlFlow::Continue(()),
    );
    let seen = seen.map_err(unreadable)?;
    args.table.confirm(&seen.suspicions, &seen.dialect)?;
    let (found, holders) = mpsc::channel(HOLDERS_AT_ONCE);
    let (end, findings) = oneshot::channel();
    let reader = move || {
        let context = RegisterContext {
            program: &program,
            scheme: &scheme,
            now_ms,
        };
        let pass_on = |line, id| match found.blocking_send((line, id)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_failed) => ControlFlow::Break(()),
        };
        let _unwanted = end.send(register::read_ids(source, &context, pass_on));
    };
    let started = std::thread::Builder::new()
        .name("holders".into())
        .spawn(reader);
    started.map_err(|error| Failure::unexpected(format!("cannot start a thread: {error}")))?;
    Ok((holders, findings))
}

impl Tally {
    fn render(&self, painter: Painter) -> String {
        let mut lines = vec![if self.issued == 0 {
            painter.paint(Style::Bad, "no card was issued: the table has no valid ID")
        } else {
            let cards = counted_as(self.issued, "card is", "cards are");
            painter.paint(
                Style::Good,
                &format!("{cards} in {}", self.files.join(" and ")),
            )
        }];
        if self.without_class > 0 {
            let count = thousands(self.without_class);
            lines.push(format!("holders without a class in the register: {count}"));
        }
        self.left_out.render(lines, painter)
    }
}
