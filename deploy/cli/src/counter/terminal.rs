//! `quorate terminal`: sells online, or on paper while no gateway answers, and uploads the slips later.

mod answers;
mod correct_time;
mod corrections;
mod hand_in;
mod list_journal;
mod open;
mod peek;
mod problems;
mod resend;
mod saved_file;
mod sell;
mod settle;
mod slip_text;
mod slips;
pub(crate) mod undo;
mod upload;
mod uploaded_lines;

pub(crate) use corrections::{note_settlement, note_void};
pub(crate) use open::note_verdict;
pub(crate) use peek::{peek_at_slips, read_slips, review};
pub(crate) use sell::count_waiting_slips;
pub(crate) use settle::run as settle;
pub(crate) use slip_text::{WrittenIn, outcome as slip_outcome};

use clap::Subcommand;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};

use crate::counter::settlement::SettleArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum TerminalCommand {
    /// Sell: online if a gateway answers, on paper if none does
    Sell(sell::SellArgs),
    /// Say what was handed over of a sale: online if a gateway answers, in the journal if none does
    Settle(SettleArgs),
    /// List the slips of this terminal with their outcomes, and the sales that are still to be settled
    Slips,
    /// Upload the waiting slips, void those that were undone, send again what the cluster may have lost, and store the rules for the next outage
    HandIn(hand_in::HandInArgs),
    /// Correct the time of a waiting slip that was written while the clock was wrong
    CorrectTime(correct_time::CorrectTimeArgs),
    /// Upload a list of paper sales, typed in as a CSV file
    Upload(upload::UploadArgs),
}

pub(crate) async fn run(command: TerminalCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        TerminalCommand::Sell(args) => sell::run(args, context).await,
        TerminalCommand::Settle(args) => settle::run(args, context).await,
        TerminalCommand::Slips => slips::run(context),
        TerminalCommand::HandIn(args) => hand_in::run(args, context).await,
        TerminalCommand::CorrectTime(args) => correct_time::run(args, context),
        TerminalCommand::Upload(args) => upload::run(args, context).await,
    }
}
