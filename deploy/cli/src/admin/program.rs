//! `quorate admin program`: shows, tests and changes ration programs.

mod apply;
mod approval;
mod counts;
mod default;
mod effect;
mod explain;
mod remove;
mod warnings;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, builder::PossibleValuesParser};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    hazard,
    ui::{
        json,
        moment::Moment,
        output::{self, Output, Style, counted},
    },
};
use quorate_policy::{
    Loss, ProgramInFile, Review, Warning, change,
    stored::{self, Stored},
    text, yaml,
};
use quorate_proto::{
    admin,
    ids::{ProgramId, RuleId},
    program::Program,
};

use self::{apply::Put, warnings::Warnings};

#[derive(Debug, Subcommand)]
pub(crate) enum ProgramCommand {
    /// Validate a program file without a cluster, and warn of probable mistakes
    Validate(ReviewArgs),
    /// Put a program, or more rules of it, in force
    #[command(after_help = EXIT_CODES_HELP)]
    Apply {
        /// The program, as YAML
        file: PathBuf,
        #[command(flatten)]
        accepted: Accepted,
    },
    /// List the programs of the cluster
    List,
    /// Show or change the program that tills, terminals and the public get if they name none
    #[command(after_help = EXIT_CODES_HELP)]
    Default {
        /// The new default [default: show the present one]
        program: Option<ProgramId>,
        /// Choose it although it sells nothing now, so that the tills that follow the default stop selling
        #[arg(long, requires = "program")]
        while_closed: bool,
    },
    /// Show a program with all its rules
    Show {
        /// The program's id
        program: ProgramId,
        /// Print it as a program file, to be edited and applied
        #[arg(long)]
        yaml: bool,
    },
    /// Show what applying a file would change, who would gain or lose what, and from when
    Diff(ReviewArgs),
    /// Explain the decision on a sale
    #[command(after_help = EXIT_CODES_HELP)]
    Explain(Box<explain::ExplainArgs>),
    /// Add the file's new rules as shadow rules: counted, not enforced
    Shadow {
        /// The program, as YAML
        file: PathBuf,
    },
    /// Put a shadow or withdrawn rule in force
    Activate {
        /// The program's id
        program: ProgramId,
        /// The rule version
        rule: RuleId,
        /// From this time on, as 2020-06-18T00:00 in the program's time zone or 2020-06-18T00:00+09:00 [default: the rule's own]
        #[arg(long, value_parser = Moment::parse)]
        at: Option<Moment>,
        #[command(flatten)]
        accepted: Accepted,
    },
    /// Withdraw the rule in force or an announced one, at once: the rule before it holds instead
    Rollback {
        /// The program's id
        program: ProgramId,
        /// The rule to withdraw; needed if there is a choice, or if a later rule is withdrawn already
        rule: Option<RuleId>,
        /// Show the effect, and change nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Undo the last change of a program: a new version decides as the previous one did
    #[command(after_help = EXIT_CODES_HELP)]
    Revert(RevertArgs),
    /// Remove a program that ended at least 35 days ago, and erase everything that was recorded under it, for good
    #[command(after_help = EXIT_CODES_HELP)]
    Remove(remove::RemoveArgs),
    /// Count what the shadow rules would have decided
    ShadowCounts {
        /// The program's id
        program: ProgramId,
    },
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

/// The harms of a change that the operator accepts.
#[derive(Args, Debug)]
pub(crate) struct Accepted {
    /// Change decisions at once, shard by shard. Without this, a stored program changes only for the future
    #[arg(long)]
    now: bool,
    #[command(flatten)]
    losses: Losses,
}

#[derive(Args, Debug)]
pub(crate) struct Losses {
    /// Go on despite this loss, which the command names when it stops; can be repeated
    #[arg(long, value_name = "LOSS", value_parser = PossibleValuesParser::new(Loss::ALL.map(Loss::name)))]
    accept: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ReviewArgs {
    /// The program, as YAML
    file: PathBuf,
    #[command(flatten)]
    losses: Losses,
}

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct RevertArgs {
    /// The program's id
    program: ProgramId,
    /// The version to go back to [default: the previous one, unless the last change was a revert]
    #[arg(long, value_name = "VERSION")]
    to: Option<u64>,
    /// Change decisions at once, shard by shard
    #[arg(long)]
    now: bool,
    /// Show the effect, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// Calls `context` only if the command needs a cluster.
pub(crate) async fn run(
    command: ProgramCommand,
    output: Output,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match command {
        ProgramCommand::Validate(args) => validate(&args, output),
        ProgramCommand::Apply { file, accepted } => apply_file(&file, accepted, &context()?).await,
        ProgramCommand::List => list(&context()?).await,
        ProgramCommand::Default {
            program,
            while_closed,
        } => match program {
            Some(id) => default::set(id, while_closed, &context()?).await,
            None => default::show(&context()?).await,
        },
        ProgramCommand::Show { program, yaml } => {
            let show = if yaml { show_file } else { show };
            show(Stored::read(&context()?).await?.get(program)?, output)
        }
        ProgramCommand::Diff(args) => diff(&args, &context()?).await,
        ProgramCommand::Explain(args) => match args.program {
            Some(id) => {
                explain::of_stored(&args, Stored::read(&context()?).await?.get(id)?, output)
            }
            None => explain::of_file(&args, output),
        },
        ProgramCommand::Shadow { file } => shadow(&file, &context()?).await,
        ProgramCommand::Activate {
            program,
            rule,
            at,
            accepted,
        } => activate(program, rule, at, accepted, &context()?).await,
        ProgramCommand::Rollback {
            program,
            rule,
            dry_run,
        } => rollback(program, rule, dry_run, &context()?).await,
        ProgramCommand::Revert(args) => revert(args, &context()?).await,
        ProgramCommand::Remove(args) => remove::run(&args, &context()?).await,
        ProgramCommand::ShadowCounts { program } => counts::run(program, &context()?).await,
        ProgramCommand::Changes => approval::list(&context()?).await,
        ProgramCommand::Approve(args) => approval::approve(args, &context()?).await,
        ProgramCommand::Discard(args) => approval::discard(args, &context()?).await,
        ProgramCommand::Approval(command) => approval::require(command, &context()?).await,
    }
}

fn validate(args: &ReviewArgs, output: Output) -> Result<Exit, Failure> {
    let file = ProgramInFile::load(&args.file)?;
    let review = file.review(&args.losses.accept);
    let (program, warnings) = (file.program(), Warnings::show(review.warnings, output));
    hazard::refuse(review.hazards)?;
    let result = warnings.added_to(to_json(program));
    output.show(&result, |painter| {
        let rules = counted(program.rules().len(), "rule");
        let headline = format!("{} is valid: {rules}", program.id());
        match warnings.count() {
            0 => painter.paint(Style::Good, &headline),
            count => {
                let headline = format!("{headline}, {}", counted(count, "warning"));
                painter.paint(Style::Warning, &headline)
            }
        }
    })
}

/// A file as the cluster's next version of its program, and the cluster's programs.
async fn successor(path: &Path, context: &CliContext) -> Result<(ProgramInFile, Stored), Failure> {
    let file = ProgramInFile::load(path)?;
    let stored = Stored::read(context).await?;
    let abandoned_ms = stored.sales_abandoned_before_ms;
    let file = file.check_against(&stored.programs, abandoned_ms, context.now_ms())?;
    Ok((file, stored))
}

async fn apply_file(
    path: &Path,
    accepted: Accepted,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (file, stored) = successor(path, context).await?;
    let put = Put {
        program: file.program(),
        expected_version: 0,
        now: accepted.now,
        is_dry_run: false,
    };
    put.apply(&stored, file.review(&accepted.losses.accept), context)
        .await
}

async fn shadow(path: &Path, context: &CliContext) -> Result<Exit, Failure> {
    let file = ProgramInFile::load(path)?;
    let (stored, now_ms) = (Stored::read(context).await?, context.now_ms());
    let mut file = file.among(&stored.programs, now_ms);
    let current = stored.get(file.program().id())?;
    file.question_abandoned_sales(current, stored.sales_abandoned_before_ms, now_ms);
    let wanted = file.program().without_rules_dropped_from(current, now_ms);
    let changed = change::with_shadows(current, &wanted)?;
    let differences = text::differences(Some(current), &wanted);
    let left_out = differences
        .iter()
        .filter_map(|line| line.strip_prefix("~ "));
    let mut warnings = file.warnings_in_shadow();
    warnings.extend(left_out.map(|change| {
        Warning::new(format!(
            "`shadow` only adds rules, and leaves out this change: {change}"
        ))
    }));
    let put = Put::replacing(current, &changed, false);
    put.apply(&stored, warnings.into(), context).await
}

async fn activate(
    id: ProgramId,
    rule: RuleId,
    at: Option<Moment>,
    accepted: Accepted,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let stored = Stored::read(context).await?;
    let current = stored.get(id)?;
    let instant = at.as_ref().map(|at| at.instant(current.zone()));
    let instant = instant.transpose().map_err(Failure::usage)?;
    let changed = change::activated(current, rule, instant.map(|at| at.as_millisecond()))?;
    let ambiguity = at.and_then(|at| at.ambiguity(current.zone()));
    let (now_ms, losses) = (context.now_ms(), &accepted.losses.accept);
    let mut review = quorate_policy::review(&changed, &stored.programs, now_ms, losses);
    review.warnings.extend(ambiguity.map(Warning::new));
    let put = Put::replacing(current, &changed, accepted.now);
    put.apply(&stored, review, context).await
}

async fn rollback(
    id: ProgramId,
    named: Option<RuleId>,
    dry_run: bool,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let stored = Stored::read(context).await?;
    let current = stored.get(id)?;
    let rule = change::rule_to_roll_back(current, named, context.now_ms())?;
    let changed = change::withdrawn(current, rule)?;
    context.output.print_progress(&format!(
        "this withdraws the whole rule {rule}; to undo only the last change of a program, use `quorate admin program revert` in its place"
    ));
    let put = Put {
        is_dry_run: dry_run,
        ..Put::replacing(current, &changed, true)
    };
    put.apply(&stored, Review::default(), context).await
}

async fn revert(args: RevertArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (stored, operator) = (Stored::read(context).await?, context.operator()?);
    let current = stored.get(args.program)?;
    let earlier = stored::earlier(current, args.to, &operator, context.time_limit).await?;
    let (changed, warning) = change::reverted(current, &earlier, context.now_ms())?;
    let (from, to) = (current.version(), earlier.version());
    if args.to.is_none() {
        // A script's retry, or a second Enter, would bring back the change that was just undone.
        let before = stored::earlier(&earlier, None, &operator, context.time_limit).await;
        let undone = before.and_then(|it| change::reverted(&earlier, &it, context.now_ms()));
        if undone.is_ok_and(|(undone, _)| text::differences(Some(current), &undone).is_empty()) {
            let what =
                format!("nothing was changed: version {from} has undone version {to} already");
            return Err(
                Failure::usage(what).next(format!("to bring that version back, add --to {to}"))
            );
        }
    }
    let heading = format!("from version {from} back to the rules of version {to}");
    context.output.print_progress(&heading);
    let put = Put {
        is_dry_run: args.dry_run,
        ..Put::replacing(current, &changed, args.now)
    };
    put.apply(&stored, Vec::from_iter(warning).into(), context)
        .await
}

async fn list(context: &CliContext) -> Result<Exit, Failure> {
    let answer = stored::listed(context).await?;
    context.show(&answer, |_| {
        let rows = answer.programs.iter().map(|program| {
            let newest = program.rules.last();
            let is_default = program.id == answer.default_program;
            [
                program.id.clone(),
                program.version.to_string(),
                program.time_zone.clone(),
                program.rules.len().to_string(),
                newest.map_or_else(String::new, |rule| rule.id.clone()),
                if is_default { "yes" } else { "" }.to_owned(),
            ]
        });
        let head = [
            "program",
            "version",
            "time zone",
            "rules",
            "newest rule",
            "default",
        ];
        output::table(head, &[1, 3], rows)
    })
}

/// The program as the contract has it, with its supplement if it has one.
fn to_json(program: &Program) -> serde_json::Value {
    let mut result = json::value(&admin::Program::from(program));
    if let Some(supplement) = program.supplement() {
        result["supplement"] = json::value(&supplement);
    }
    result
}

fn show(program: &Program, output: Output) -> Result<Exit, Failure> {
    output.show(&to_json(program), |painter| {
        let sections = text::sections(program).into_iter();
        let texts = sections.map(|section| {
            let name = painter.paint(Style::Strong, &section.name);
            let facts = section.facts.iter();
            let facts = facts.map(|(label, value)| (&**label, value.clone()));
            format!("{name}\n{}", output::facts(facts))
        });
        texts.collect::<Vec<_>>().join("\n\n")
    })
}

fn show_file(program: &Program, output: Output) -> Result<Exit, Failure> {
    let text = yaml::write(program);
    let mut result = to_json(program);
    result["yaml"] = text.as_str().into();
    output.show(&result, |_| text)
}

/// The table shows what changes at once, so only losses make it fail.
async fn diff(args: &ReviewArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (file, stored) = successor(&args.file, context).await?;
    let current = stored.find(file.program().id());
    let review = file.review(&args.losses.accept);
    effect::Preview::new(current, file.program(), context).print(review, context.output)
}
