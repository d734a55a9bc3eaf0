//! `quorate admin program`: shows, tests and changes ration programs.

mod apply;
mod approval;
mod change;
mod counts;
mod explain;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorate_client::AdminClient;
use quorate_proto::{
    admin::{self, ListProgramsRequest, ListProgramsResponse},
    ids::{ProgramId, RuleId},
    program::Program,
};
use serde_json::json;

use crate::{
    config::{self, program::ProgramInFile},
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{
        output::{self, Output, Style},
        program_text, time,
    },
};

#[derive(Debug, Subcommand)]
pub(crate) enum ProgramCommand {
    /// Validate a program file without a cluster
    Validate(FileArgs),
    /// Put a program, or more rules of it, in force
    #[command(after_help = EXIT_CODES_HELP)]
    Apply {
        /// The program, as YAML
        file: PathBuf,
        /// Change decisions at once, shard by shard
        #[arg(long)]
        now: bool,
    },
    /// List the programs of the cluster
    List,
    /// Show a program with all its rules
    Show(NamedArgs),
    /// Show what applying a file would change
    Diff(FileArgs),
    /// Explain the decision on a sale
    #[command(after_help = EXIT_CODES_HELP)]
    Explain(explain::ExplainArgs),
    /// Add the file's new rules as shadow rules: counted, not enforced
    Shadow(FileArgs),
    /// Put a shadow or withdrawn rule in force
    Activate {
        /// The program's id
        program: ProgramId,
        /// The rule version
        rule: RuleId,
        /// From this instant on, as 2020-06-18T00:00+09:00 [default: the rule's own]
        #[arg(long, value_parser = time::parse_instant)]
        at: Option<Timestamp>,
        /// Change decisions at once, shard by shard
        #[arg(long)]
        now: bool,
    },
    /// Withdraw the newest active rule at once: the one before it is in force again
    Rollback(NamedArgs),
    /// Count what the shadow rules would have decided
    ShadowCounts(NamedArgs),
    /// List changes that await the approval of a second operator
    Changes,
    /// Make a change that another operator has proposed
    Approve(approval::ChangeArgs),
    /// Drop a change that was not approved
    Discard(approval::ChangeArgs),
    /// Whether a second operator must approve changes
    #[command(subcommand)]
    Approval(approval::ApprovalCommand),
}

#[derive(Args, Debug)]
pub(crate) struct FileArgs {
    /// The program, as YAML
    file: PathBuf,
}

#[derive(Args, Debug)]
pub(crate) struct NamedArgs {
    /// The program's id
    program: ProgramId,
}

/// Calls `context` only if the command needs a cluster.
pub(crate) async fn run(
    command: ProgramCommand,
    output: Output,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match command {
        ProgramCommand::Validate(args) => validate(&args.file, output),
        ProgramCommand::Apply { file, now } => {
            let context = context()?;
            let file = ProgramInFile::load(&file)?;
            let current = if file.needs_stored_version() {
                find(file.id(), &context).await?
            } else {
                None
            };
            apply::apply(&file.replacing(current.as_ref()), 0, now, &context).await
        }
        ProgramCommand::List => list(&context()?).await,
        ProgramCommand::Show(args) => show(&stored(args.program, &context()?).await?, output),
        ProgramCommand::Diff(args) => diff(&args.file, &context()?).await,
        ProgramCommand::Explain(args) => {
            let program = match args.program {
                Some(id) => stored(id, &context()?).await?,
                None => args.program_in_file()?,
            };
            explain::run(&args, &program, output)
        }
        ProgramCommand::Shadow(args) => {
            let context = context()?;
            let file = ProgramInFile::load(&args.file)?;
            let current = stored(file.id(), &context).await?;
            let wanted = file.replacing(Some(&current));
            let wanted = wanted.without_rules_dropped_from(&current, context.env.unix_ms());
            let changed = change::with_shadows(&current, &wanted)?;
            apply::apply(&changed, current.version(), false, &context).await
        }
        ProgramCommand::Activate {
            program,
            rule,
            at,
            now,
        } => {
            let context = context()?;
            let current = stored(program, &context).await?;
            let changed = change::activated(&current, rule, at.map(Timestamp::as_millisecond))?;
            apply::apply(&changed, current.version(), now, &context).await
        }
        ProgramCommand::Rollback(args) => {
            let context = context()?;
            let current = stored(args.program, &context).await?;
            let changed = change::rolled_back(&current)?;
            apply::apply(&changed, current.version(), true, &context).await
        }
        ProgramCommand::ShadowCounts(args) => counts::run(args.program, &context()?).await,
        ProgramCommand::Changes => approval::list(&context()?).await,
        ProgramCommand::Approve(args) => approval::approve(args, &context()?).await,
        ProgramCommand::Discard(args) => approval::discard(args, &context()?).await,
        ProgramCommand::Approval(command) => approval::require(command, &context()?).await,
    }
}

fn validate(file: &Path, output: Output) -> Result<Exit, Failure> {
    let program = config::program::load(file)?;
    output.print_message(&admin::Program::from(&program), |painter| {
        let headline = format!("{} is valid: {} rules", program.id(), program.rules().len());
        painter.paint(Style::Good, &headline)
    })?;
    Ok(Exit::Ok)
}

/// The programs of the cluster.
async fn listed(context: &CliContext) -> Result<ListProgramsResponse, Failure> {
    let method = AdminClient::list_programs;
    context.admin(ListProgramsRequest {}, method).await
}

/// A program of the cluster; `None`: there is none of that id.
async fn find(id: ProgramId, context: &CliContext) -> Result<Option<Program>, Failure> {
    let mut programs = listed(context).await?.programs.into_iter();
    let Some(found) = programs.find(|program| program.id == id.as_str()) else {
        return Ok(None);
    };
    let version = found.version;
    match Program::try_from(found) {
        Ok(program) => Ok(Some(program.with_version(version))),
        Err(error) => Err(Failure::unexpected(format!(
            "cannot read the cluster's program: {error}"
        ))
        .next("use a quorate of the gateway's version")),
    }
}

/// A program of the cluster.
async fn stored(id: ProgramId, context: &CliContext) -> Result<Program, Failure> {
    find(id, context).await?.ok_or_else(|| {
        Failure::usage(format!("there is no program {id}"))
            .next("list them with `quorate admin program list`, or apply a file")
    })
}

async fn list(context: &CliContext) -> Result<Exit, Failure> {
    let answer = listed(context).await?;
    context.output.print_message(&answer, |_| {
        let rows = answer.programs.iter().map(|program| {
            let newest = program.rules.last();
            [
                program.id.clone(),
                program.version.to_string(),
                program.time_zone.clone(),
                program.rules.len().to_string(),
                newest.map_or_else(String::new, |rule| rule.id.clone()),
            ]
        });
        let head = ["program", "version", "time zone", "rules", "newest rule"];
        output::table(head, &[1, 3], rows)
    })?;
    Ok(Exit::Ok)
}

fn show(program: &Program, output: Output) -> Result<Exit, Failure> {
    output.print_message(&admin::Program::from(program), |painter| {
        let sections = program_text::sections(program).into_iter();
        let texts = sections.map(|section| {
            let name = painter.paint(Style::Strong, &section.name);
            format!("{name}\n{}", output::facts(section.facts))
        });
        texts.collect::<Vec<_>>().join("\n\n")
    })?;
    Ok(Exit::Ok)
}

async fn diff(file: &Path, context: &CliContext) -> Result<Exit, Failure> {
    let file = ProgramInFile::load(file)?;
    let current = find(file.id(), context).await?;
    let mut wanted = file.replacing(current.as_ref());
    if let Some(current) = &current {
        wanted = wanted.without_rules_dropped_from(current, context.env.unix_ms());
    }
    let lines = program_text::differences(current.as_ref(), &wanted);
    let result = json!({ "program": wanted.id().to_string(), "changes": lines });
    context.output.print(&result, |painter| {
        if lines.is_empty() {
            return format!("{}: nothing would change", wanted.id());
        }
        let painted = lines.iter().map(|line| match line.chars().next() {
            Some('+') => painter.paint(Style::Good, line),
            Some('-') => painter.paint(Style::Bad, line),
            _ => painter.paint(Style::Warning, line),
        });
        painted.collect::<Vec<_>>().join("\n")
    })?;
    Ok(Exit::Ok)
}
