//! `quorate admin register`: imports the holders of a program, and sets or shows one row.

pub(super) mod import;

use clap::{Args, Subcommand};
use jiff::civil::Date;
use quorate_client::{AdminClient, NationalId};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{Entitlement, GetHolderRequest, GetHolderResponse, RegisterRow, SetRegisterRowRequest},
    ids::ProgramId,
    limits::MEMBERS_MAX,
    program::Program,
};
use quorate_shell::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{
        output::{Style, facts},
        time,
    },
};

use crate::counter::args::PersonArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum RegisterCommand {
    /// Add or replace rows from a file of any size. Ends with exit code 2 if a row had to be left out
    #[command(after_help = EXIT_CODES_HELP)]
    Import(import::ImportArgs),
    /// Correct one holder's row; only a file of a later day replaces it
    Set(SetArgs),
    /// Show one holder's row
    Show(PersonArgs),
}

#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    holder: PersonArgs,

    #[command(flatten)]
    row: RowArgs,

    /// Why; for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

#[derive(Args, Debug)]
struct RowArgs {
    /// One of the program's classes, or `other`
    #[arg(long, value_name = "CLASS")]
    class: String,

    /// The size of the household [default: as in the holder's row, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MEMBERS_MAX)))]
    members: Option<u32>,

    /// The last day of the class [default: as in the holder's row if the class stays the same, or else no end]
    #[arg(long, value_name = "DATE", value_parser = time::parse_date)]
    until: Option<Date>,

    /// The class after that day [default: as in the holder's row if the class stays the same, or else other]
    #[arg(long, value_name = "CLASS", requires = "until")]
    then: Option<String>,

    /// Remove the end of the class
    #[arg(long, conflicts_with = "until")]
    no_end: bool,
}

pub(crate) async fn run(command: RegisterCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        RegisterCommand::Import(args) => import::run(args, context).await,
        RegisterCommand::Set(args) => set(args, context).await,
        RegisterCommand::Show(args) => show(args, context).await,
    }
}

async fn set(args: SetArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (id, program) = args.holder.read(context).await?;
    let program = with_register(program, context).await?;
    let row = holder(&id, &program, context).await?.row;
    let before = match row.as_ref().filter(|row| row.dated_at.is_some()) {
        Some(row) => format!("before, it was:\n{}", facts(describe(Some(row), &program))),
        None => "note: the holder had no row before; if they should have had one, check the ID"
            .to_owned(),
    };
    let request = SetRegisterRowRequest {
        citizen: Some(id.to_message()),
        program: program.id().to_string(),
        entitlement: Some(args.row.applied_to(row.and_then(|it| it.entitlement))),
        reason: args.reason.unwrap_or_default(),
    };
    let answer = context
        .change(request, AdminClient::set_register_row)
        .await?;
    context.output.print_message(&answer, |painter| {
        let headline = format!("the row is in the register of {}", program.id());
        let row = facts(describe(answer.row.as_ref(), &program));
        format!(
            "{}\n{row}\n\n{before}",
            painter.paint(Style::Good, &headline)
        )
    })?;
    Ok(Exit::Ok)
}

impl RowArgs {
    /// The corrected row. It keeps what the options do not name; an end belongs to its class.
    fn applied_to(&self, row: Option<Entitlement>) -> Entitlement {
        let members = row.as_ref().map_or(1, |it| it.members);
        let end = row
            .filter(|it| it.class == self.class && !self.no_end)
            .unwrap_or_default();
        Entitlement {
            class: self.class.clone(),
            members: self.members.unwrap_or(members),
            until: self.until.map_or(end.until, |it| it.to_string()),
            then: self.then.clone().unwrap_or(end.then),
        }
    }
}

async fn show(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (id, program) = args.read(context).await?;
    let program = with_register(program, context).await?;
    let answer = holder(&id, &program, context).await?;
    context.output.print_message(&answer, |_| {
        let row = answer.row.as_ref();
        let is_listed = row.is_some_and(|row| row.dated_at.is_some());
        let not = if is_listed { "" } else { "not " };
        let mut about = describe(row, &program);
        about.push(("class today", answer.holder_class.clone()));
        format!("{not}in the register of {}\n{}", program.id(), facts(about))
    })?;
    Ok(Exit::Ok)
}

/// The cluster's program, if it has a register.
async fn with_register(id: ProgramId, context: &CliContext) -> Result<Program, Failure> {
    let program = Stored::read(context).await?.get(id)?.clone();
    if !program.lists_limits() {
        let what = format!("program {id} has no register: none of its rules has a list `allow`");
        return Err(Failure::usage(what).next("choose another with --program"));
    }
    Ok(program)
}

async fn holder(
    id: &NationalId,
    program: &Program,
    context: &CliContext,
) -> Result<GetHolderResponse, Failure> {
    let request = GetHolderRequest {
        citizen: Some(id.to_message()),
        program: program.id().to_string(),
    };
    context.admin(request, AdminClient::get_holder).await
}

/// Leaves out what the row does not have.
fn describe(row: Option<&RegisterRow>, program: &Program) -> Vec<(&'static str, String)> {
    let row = row.cloned().unwrap_or_default();
    let mut about = Vec::new();
    // A row without a date only blocks cards.
    if let Some(entitlement) = row.entitlement.filter(|_| row.dated_at.is_some()) {
        about.extend([
            ("class", entitlement.class),
            ("members", entitlement.members.to_string()),
            ("until", entitlement.until),
            ("then", entitlement.then),
            (
                "dated",
                time::format(row.dated_at, program.zone(), "%Y-%m-%d"),
            ),
        ]);
    }
    if row.card_serial > 0 {
        let serial = row.card_serial;
        about.push(("cards", format!("those below serial {serial} are blocked")));
    }
    about.retain(|(_, value)| !value.is_empty());
    about
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Set {
        #[command(flatten)]
        args: RowArgs,
    }

    #[test]
    fn a_correction_keeps_what_it_does_not_name() {
        let row = Entitlement {
            class: "relief".to_owned(),
            members: 4,
            until: "2026-03-31".to_owned(),
            then: "basic".to_owned(),
        };
        for (options, expected) in [
            ("--class relief --members 3", "3 2026-03-31 basic"),
            ("--class relief --until 2026-04-30", "4 2026-04-30 basic"),
            ("--class relief --no-end", "4"),
            ("--class basic", "4"),
        ] {
            let Set { args } = Set::parse_from(["set"].into_iter().chain(options.split(' ')));
            let Entitlement {
                members,
                until,
                then,
                ..
            } = args.applied_to(Some(row.clone()));
            assert_eq!(format!("{members} {until} {then}").trim(), expected);
        }
    }
}
