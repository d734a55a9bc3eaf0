//! Explains the decision on a sale: the verdict, and the clause of the rule that leads to it.

mod answer;
mod situation;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    ui::{json, output::Output},
};
use quorate_core::ledger;
use quorate_policy::{ProgramInFile, Warning};
use quorate_proto::{ids::ProgramId, program::Program};

use self::{answer::Answer, situation::SituationArgs};
use super::warnings::Warnings;

#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// A program file, as YAML
    #[arg(long, required_unless_present = "program", conflicts_with = "program")]
    file: Option<PathBuf>,
    /// A program of the cluster
    #[arg(long)]
    pub(super) program: Option<ProgramId>,
    #[command(flatten)]
    sale: SituationArgs,
}

/// Explains by the program of `--file`.
pub(super) fn of_file(args: &ExplainArgs, output: Output) -> Result<Exit, Failure> {
    let path = args.file.as_deref();
    let path = path.ok_or_else(|| Failure::usage("name a --file or a --program"))?;
    let file = ProgramInFile::load(path)?;
    run(
        &args.sale,
        file.program(),
        file.warnings_in_shadow(),
        output,
    )
}

/// Explains by a program of the cluster.
pub(super) fn of_stored(
    args: &ExplainArgs,
    program: &Program,
    output: Output,
) -> Result<Exit, Failure> {
    run(
        &args.sale,
        program,
        quorate_policy::warnings(program),
        output,
    )
}

/// Prints the verdict and its clause.
fn run(
    sale: &SituationArgs,
    program: &Program,
    mut warnings: Vec<Warning>,
    output: Output,
) -> Result<Exit, Failure> {
    let situation = sale.situation(program)?;
    let doubts = sale.doubts(program, &situation);
    warnings.extend(doubts.into_iter().map(Warning::new));
    let warnings = Warnings::show(warnings, output);
    let explained =
        ledger::explain(program, &situation).map_err(|error| Failure::usage(error.to_string()))?;
    let answer = Answer {
        program,
        situation: &situation,
        explained: &explained,
    };
    let mut value = json::value(&answer.verdict());
    // A verdict has `warnings` of its own.
    value["program_warnings"] = warnings.to_json();
    value["clause"] = explained.clause.clone().into();
    output.print(&value, |painter| answer.text(painter))?;
    Ok(Exit::granted(explained.denied.is_none()))
}
