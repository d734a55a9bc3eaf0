//! `quorate admin card`: issues and blocks the cards of a program.

mod print_run;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use quorate_client::{AdminClient, NationalId};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    process,
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::{
        json,
        output::{Painter, Style, facts},
    },
};
use quorate_policy::{serves_unregistered, stored::Stored};
use quorate_proto::{
    admin::{
        BlockCardsRequest, BlockCardsResponse, IssueCardsRequest, IssuedCard, ReplaceCardRequest,
    },
    card::Card,
    ids::{ClassId, ProgramId},
    program::{CardUse, Program},
    status::ErrorReason,
};
use quorate_setup::card_files::CardFiles;
use serde_json::json;

use crate::counter::args::PersonArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum CardCommand {
    /// Print the card of one holder, or of each in a table; earlier cards stay valid, and all share one ration
    Issue(IssueArgs),
    /// Block a holder's cards, and optionally print a new one; what was bought still counts
    Block(BlockArgs),
}

#[derive(Args, Debug)]
#[command(mut_group("TableArgs", |it| it.conflicts_with("id")))]
#[command(mut_group("SheetArgs", |group| group.requires("from").conflicts_with("id")))]
pub(crate) struct IssueArgs {
    #[command(flatten)]
    person: PersonArgs,

    /// CSV, .xlsx, .xls or .ods with a column id, such as the register; needs --csv or --html
    #[arg(long, value_name = "FILE", conflicts_with = "id")]
    from: Option<PathBuf>,

    #[command(flatten)]
    sheets: SheetArgs,

    #[command(flatten)]
    files: FileArgs,

    #[command(flatten)]
    register: RegisterArgs,

    #[command(flatten)]
    table: TableArgs,
}

#[derive(Args, Debug)]
pub(crate) struct BlockArgs {
    #[command(flatten)]
    person: PersonArgs,

    /// Why, for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,

    /// Then issue a new card; needs the holder's ID, not the card
    #[arg(long)]
    replace: bool,

    #[command(flatten)]
    files: FileArgs,

    #[command(flatten)]
    register: RegisterArgs,
}

#[derive(Args, Debug)]
struct RegisterArgs {
    /// Go on although a holder is not in the register, and the program gives such people nothing
    #[arg(long)]
    unregistered: bool,
}

impl RegisterArgs {
    /// Stops for holders outside the register, unless the program serves them: then they are usual, and no sign of a mistake.
    fn confirm(
        &self,
        effect: &str,
        program: &Program,
        context: &CliContext,
    ) -> Result<(), Failure> {
        if serves_unregistered(program, context.now_ms()) {
            return Ok(());
        }
        let hazard = Hazard::new(effect, "--unregistered", self.unregistered);
        hazard::confirm([hazard.remedy("check the ID, or import the register first")])
    }
}

#[derive(Args, Debug)]
struct FileArgs {
    /// Write a new file with the columns id, class, members and card, the text of the QR code; a workbook if its name ends with .xlsx
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,

    /// Write a new page with QR codes, to print from a browser
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl FileArgs {
    fn create<'p>(&self, program: &'p Program) -> Result<CardFiles<'p>, Failure> {
        CardFiles::new(program, self.csv.as_deref(), self.html.as_deref())
    }

    fn names(&self) -> Vec<String> {
        let paths = self.csv.iter().chain(&self.html);
        paths.map(|path| path.display().to_string()).collect()
    }
}

pub(crate) async fn run(command: CardCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        CardCommand::Issue(args) => issue(args, context).await,
        CardCommand::Block(args) => block(args, context).await,
    }
}

async fn issue(args: IssueArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = program(context.program(args.person.program)?, context).await?;
    if let Some(table) = &args.from {
        // Dropping the run removes its unfinished files.
        return tokio::select! {
            biased;
            () = process::shutdown_signal()? => Err(Failure::unexpected("it was interrupted, and no file was written")),
            ended = print_run::run(table, &args, &program, context) => ended,
        };
    }
    let files = args.files.create(&program)?;
    let (holder, _) = args.person.read(context).await?;
    let card = issue_one(&holder, &program, context).await?;
    if lacks_class(&card, &program) {
        let effect = "the holder has no class in the register, so the card would buy nothing";
        args.register.confirm(effect, &program, context)?;
    }
    let card = write(&holder, card, files)?;
    context.show(&card, |painter| {
        render(&card, &program, &args.files, painter)
    })
}

async fn block(args: BlockArgs, context: &CliContext) -> Result<Exit, Failure> {
    if !args.replace && !args.files.names().is_empty() {
        return Err(Failure::usage("--csv and --html are for a new card").next("add --replace"));
    }
    let program = program(context.program(args.person.program)?, context).await?;
    let files = args.files.create(&program)?;
    let (holder, _) = args.person.read(context).await?;
    if args.replace && holder.is_card() {
        let what =
            "a card is replaced only for the holder's ID, because a thief could show the card";
        return Err(Failure::usage(what).next("give the ID; nothing was blocked"));
    }
    let below_serial = match serial(&holder, &program, context).await {
        // With the serial, a request that arrives twice cannot block the new card.
        Ok(Some(serial)) => serial.saturating_add(1),
        Ok(None) => {
            let effect = "this holder is not in the register: if the ID is mistyped, the lost card stays valid";
            args.register.confirm(effect, &program, context)?;
            1
        }
        // No budget may stop a block. 0 means all cards that were issued so far.
        Err(failure) if failure.is_from_guard() && !args.replace => 0,
        Err(failure) => return Err(failure),
    };
    let (citizen, id) = (Some(holder.to_message()), program.id().to_string());
    let (row, card) = if args.replace {
        let request = ReplaceCardRequest {
            citizen,
            program: id,
            below_serial,
            reason: args.reason,
        };
        let replaced = context.change(request, AdminClient::replace_card).await?;
        let issued = replaced.card.ok_or_else(too_few_cards);
        let written = issued.and_then(|card| write(&holder, card, files));
        (replaced.row, Some(written.map_err(blocked_without_card)?))
    } else {
        let request = BlockCardsRequest {
            citizen,
            program: id,
            below_serial,
            reason: args.reason,
        };
        let blocked = context.change(request, AdminClient::block_cards).await?;
        (blocked.row, None)
    };
    let blocked = BlockCardsResponse { row };
    let mut value = json::value(&blocked);
    value["card"] = json!(card.as_ref().map(json::value));
    let serial = blocked.row.unwrap_or_default().card_serial;
    context.output.show(&value, |painter| {
        let headline = format!("the holder's cards with a serial below {serial} are blocked");
        let mut lines = vec![painter.paint(Style::Good, &headline)];
        if program.cards() == Some(CardUse::Optional) {
            lines.push("note: this program also accepts the typed ID".to_owned());
        }
        lines.extend(card.map(|card| render(&card, &program, &args.files, painter)));
        lines.join("\n")
    })
}

fn blocked_without_card(cause: Failure) -> Failure {
    let failure = cause.with_effect("the cards are blocked, but none was issued");
    failure.next("run this command again")
}

/// Of the card that is shown, or else of the holder's valid cards. `None`: the holder is not in the register, and was never blocked.
async fn serial(
    holder: &NationalId,
    program: &Program,
    context: &CliContext,
) -> Result<Option<u32>, Failure> {
    if let Ok(card) = Card::read(&holder.to_message().number) {
        return Ok(Some(card.serial));
    }
    let row = context.holder(holder, program.id()).await?.row;
    let known = row.filter(|row| row.dated_at.is_some() || row.card_serial > 0);
    Ok(known.map(|row| row.card_serial))
}

async fn issue_one(
    holder: &NationalId,
    program: &Program,
    context: &CliContext,
) -> Result<IssuedCard, Failure> {
    let request = IssueCardsRequest {
        program: program.id().to_string(),
        holders: vec![holder.to_message()],
    };
    let mut issued = context.admin(request, AdminClient::issue_cards).await?;
    let card = issued.cards.pop().ok_or_else(too_few_cards)?;
    if !card.error.is_empty() {
        return Err(Failure {
            reason: Some(ErrorReason::InvalidCitizenId),
            ..Failure::usage(card.error)
        });
    }
    Ok(card)
}

fn write(
    holder: &NationalId,
    card: IssuedCard,
    mut files: CardFiles<'_>,
) -> Result<IssuedCard, Failure> {
    let citizen = holder.to_message();
    // Only a gateway can read the ID on a card.
    files.add(
        if holder.is_card() {
            ""
        } else {
            &citizen.number
        },
        &card,
    )?;
    files.finish()?;
    Ok(card)
}

/// The cluster's program with this id, if it has cards.
async fn program(id: ProgramId, context: &CliContext) -> Result<Program, Failure> {
    let program = Stored::read(context).await?.get(id)?.clone();
    if program.cards().is_none() {
        return Err(Failure::usage(format!("program {id} has no cards"))
            .next("add `cards: required` or `cards: optional` to its file, and apply it"));
    }
    Ok(program)
}

fn too_few_cards() -> Failure {
    Failure::unexpected("the gateway has not answered for every holder")
}

/// Whether the holder is in none of the program's classes, as after a mistyped ID.
fn lacks_class(card: &IssuedCard, program: &Program) -> bool {
    !program.classes().is_empty() && card.class == ClassId::other().as_str()
}

fn render(card: &IssuedCard, program: &Program, files: &FileArgs, painter: Painter) -> String {
    let mut details = vec![
        ("class", card.class.clone()),
        ("members", card.members.to_string()),
        ("serial", card.serial.to_string()),
    ];
    let names = files.names();
    details.push(if names.is_empty() {
        ("card", card.text.clone())
    } else {
        ("written to", names.join(", "))
    });
    let headline = format!("a card of program {} is issued", program.id());
    format!(
        "{}\n{}",
        painter.paint(Style::Good, &headline),
        facts(details)
    )
}
