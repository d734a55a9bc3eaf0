//! `quorate admin record`: lists the records that were set aside, and rebuilds them.

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::output::{Style, counted},
};
use quorate_proto::admin::{ListSetAsideRequest, RebuildRecordsRequest, SetAsideRecord};

use super::report;
use crate::{
    counter::args::PersonArgs,
    rows::{Column, Row, RowFormat, Rows, instant, number, text},
};

#[derive(Debug, Subcommand)]
pub(crate) enum RecordCommand {
    /// List the records that are set aside; their holders cannot buy
    #[command(after_help = EXIT_CODES_HELP)]
    List {
        /// How rows are printed [default: as -o says]
        #[arg(long, value_name = "FORMAT", value_enum)]
        format: Option<RowFormat>,
    },
    /// Rebuild records that are set aside from their sales, so that their holders can buy again. Nobody gets a second ration
    #[command(after_help = EXIT_CODES_HELP)]
    Rebuild(RebuildArgs),
}

#[derive(Args, Debug)]
pub(crate) struct RebuildArgs {
    #[command(flatten)]
    person: PersonArgs,

    /// The records with this name in the list, in place of an ID
    #[arg(long, value_name = "NAME", conflicts_with = "id")]
    name: Option<String>,

    /// All that are listed; with --program, all of that program
    #[arg(long, conflicts_with_all = ["id", "name"])]
    all: bool,
}

pub(crate) async fn run(command: RecordCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        RecordCommand::List { format } => list(format, context).await,
        RecordCommand::Rebuild(args) => rebuild(args, context).await,
    }
}

async fn list(format: Option<RowFormat>, context: &CliContext) -> Result<Exit, Failure> {
    let pages = context.pages(ListSetAsideRequest {}, AdminClient::list_set_aside);
    let pages = pages.await?;
    let out = Rows::to_stdout(format, context)?;
    report::print(pages, |page| page.records, out, "no record is set aside").await
}

async fn rebuild(args: RebuildArgs, context: &CliContext) -> Result<Exit, Failure> {
    let is_by_id = args.name.is_none() && !args.all;
    let (citizen, program) = if is_by_id {
        let (citizen, program) = args.person.read(context).await?;
        (Some(citizen.to_message()), Some(program))
    } else {
        (None, args.person.program)
    };
    let request = RebuildRecordsRequest {
        name: args.name.unwrap_or_default(),
        citizen,
        all: args.all,
        program: program.map(|id| id.to_string()).unwrap_or_default(),
    };
    let (operator, method) = (context.operator()?, AdminClient::rebuild_records);
    let answer = operator.change(request, method, context.full_read_time_limit());
    let answer = answer.await?;
    context.show(&answer, |painter| match answer.rebuilt {
            0 if is_by_id => {
                "no record of this ID was listed as set aside; if the holder still cannot buy, check the ID".to_owned()
            }
            0 => "no such record is set aside; nothing was changed".to_owned(),
            count => painter.paint(
                Style::Good,
                &format!("REBUILT: {}", counted(count, "record")),
            ),
        })
}

impl Row for SetAsideRecord {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        text("name", |record: &Self| record.name.clone()).shown("name", 16),
        text("program", |record: &Self| record.program.clone()).shown("program", 12),
        number("shard", |record: &Self| record.shard.to_string()).shown("shard", 5),
        instant("since", |record: &Self| record.since).shown("since", 24),
        text("detail", |record: &Self| record.detail.clone()).shown("why", 0),
    ];
}
