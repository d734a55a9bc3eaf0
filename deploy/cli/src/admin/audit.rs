//! `quorate admin audit`: lists and verifies the log of what operators did.

use clap::{Args, Subcommand};
use data_encoding::HEXLOWER;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::output::{Style, counted_as},
};
use quorate_proto::{
    admin::{AuditEntry, ListAuditRequest},
    time::timestamp,
};
use serde_json::json;

use crate::{
    audit_chain::{Chain, Known},
    counter::args::CitizenArg,
    rows::{Column, Row, RowFormat, Rows, instant, number, text},
};

#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    /// List what operators did, oldest first
    List(ListArgs),
    /// List what operators did about one person, and who has looked at their sales
    Person {
        #[command(flatten)]
        citizen: CitizenArg,

        /// Also list the entries that may concern the person without naming them, such as print runs and imports
        #[arg(long)]
        unnamed: bool,

        #[command(flatten)]
        list: ListArgs,
    },
    /// Check that no entry was changed, removed or inserted
    #[command(after_help = EXIT_CODES_HELP)]
    Verify {
        /// The entry that an earlier check has printed: checks that the log still contains it
        #[arg(long, value_name = "NUMBER:HASH", value_parser = Known::parse)]
        known: Option<Known>,
    },
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// Only entries after this one
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    after: u64,

    /// How entries are printed [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

pub(crate) async fn run(command: AuditCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        AuditCommand::List(args) => list(args, None, false, context).await,
        AuditCommand::Person {
            citizen,
            unnamed,
            list: args,
        } => {
            let citizen = citizen.typed(context)?.under(None);
            list(args, Some(citizen.to_message()), unnamed, context).await
        }
        AuditCommand::Verify { known } => verify(known, context).await,
    }
}

async fn list(
    args: ListArgs,
    citizen: Option<quorate_proto::v1::CitizenId>,
    with_unnamed: bool,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let after = args.after;
    let request = ListAuditRequest { after, citizen };
    let mut pages = context.pages(request, AdminClient::list_audit).await?;
    let mut out = Rows::to_stdout(args.format, context)?;
    let (mut unnamed, mut retired, mut erased) = (0, 0, 0);
    while let Some(mut page) = pages.next().await? {
        if with_unnamed {
            page.entries.append(&mut page.unnamed_entries);
            page.entries.sort_by_key(|it| it.number);
        }
        unnamed += page.unnamed_entries.len() as u64;
        retired += u64::from(page.entries_under_retired_pepper);
        erased += u64::from(page.erased_entries);
        for entry in &page.entries {
            if !out.print(entry)? {
                return Ok(Exit::Ok);
            }
        }
        out.flush()?;
    }
    out.end::<AuditEntry>("there is no such entry")?;
    for (count, why) in [
        (
            unnamed,
            "about tables or sales, without a holder's name; `quorate admin audit person --unnamed` lists them",
        ),
        (retired, "from the time of a pepper that is retired"),
        (erased, "whose person is erased"),
    ] {
        if count > 0 {
            tracing::warn!(
                "not searched: {} {why}",
                counted_as(count, "entry", "entries")
            );
        }
    }
    Ok(Exit::Ok)
}

async fn verify(known: Option<Known>, context: &CliContext) -> Result<Exit, Failure> {
    let request = ListAuditRequest::default();
    let mut pages = context.pages(request, AdminClient::list_audit).await?;
    let mut chain = Chain::new(known);
    while let Some(page) = pages.next().await? {
        page.entries.iter().for_each(|entry| chain.add(entry));
    }
    let (number, last, fault) = (chain.number(), chain.last(), chain.fault());
    let erased = chain.erased();
    let result = json!({ "entries": number, "erased": erased, "last": last, "fault": fault });
    let erased = match erased {
        0 => String::new(),
        count => format!(
            "; {} person",
            counted_as(count, "no longer names its", "no longer name their")
        ),
    };
    let entries = counted_as(number, "entry", "entries");
    context.output.print(&result, |painter| match &fault {
        None => format!(
            "{}\nnote the last entry outside the cluster, and pass it to the next check:\n--known {last}",
            painter.paint(Style::Good, &format!("{entries}, none changed or removed{erased}"))
        ),
        Some(fault) => painter.paint(Style::Bad, fault),
    })?;
    Ok(Exit::verified(fault.is_none()))
}

impl Row for AuditEntry {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        number("number", |entry: &Self| entry.number.to_string()).shown("number", 7),
        instant("at", |entry: &Self| Some(timestamp(entry.at_ms))).shown("time", 24),
        number("at_ms", |entry| entry.at_ms.to_string()),
        text("operator", |entry: &Self| entry.operator.clone()).shown("operator", 12),
        text("action", |entry: &Self| entry.action.clone()).shown("action", 18),
        text("subject", |entry: &Self| entry.subject.clone()).shown("subject", 60),
        text("hash", |entry| HEXLOWER.encode(&entry.hash)),
    ];
}
