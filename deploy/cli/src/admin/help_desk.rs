//! `quorate admin help-desk guards`: how much each operator may do in a day.

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::output::facts,
};
use quorate_proto::admin::{GetHelpDeskGuardsRequest, HelpDeskGuards, SetHelpDeskGuardsRequest};

#[derive(Debug, Subcommand)]
pub(crate) enum HelpDeskCommand {
    /// Show or change the daily budgets of each operator: a number, or "unlimited". What is not named stays as it is
    #[command(after_help = EXIT_CODES_HELP)]
    Guards(GuardsArgs),
}

#[derive(Args, Debug, Default, PartialEq)]
pub(crate) struct GuardsArgs {
    /// Grants
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    grants: Option<Budget>,

    /// Holders whose row of the register is added or changed
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    rows: Option<Budget>,

    /// Cards that are issued or replaced, apart from print runs
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    cards: Option<Budget>,

    /// Holds that are released
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    releases: Option<Budget>,

    /// Holders who are looked up
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    lookups: Option<Budget>,

    /// Sales that are undone or settled, and large paper sales that are decided
    #[arg(long, value_name = "BUDGET", value_parser = parse_budget)]
    corrections: Option<Budget>,
}

/// `None`: unlimited.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Budget(Option<u32>);

pub(crate) async fn run(command: HelpDeskCommand, context: &CliContext) -> Result<Exit, Failure> {
    let HelpDeskCommand::Guards(args) = command;
    let stored = context.admin(
        GetHelpDeskGuardsRequest::default(),
        AdminClient::get_help_desk_guards,
    );
    let mut guards = stored.await?.guards.unwrap_or_default();
    if args != GuardsArgs::default() {
        guards.grants = args.grants.map_or(guards.grants, |it| it.0);
        guards.rows = args.rows.map_or(guards.rows, |it| it.0);
        guards.cards = args.cards.map_or(guards.cards, |it| it.0);
        guards.releases = args.releases.map_or(guards.releases, |it| it.0);
        guards.lookups = args.lookups.map_or(guards.lookups, |it| it.0);
        guards.corrections = args.corrections.map_or(guards.corrections, |it| it.0);
        let request = SetHelpDeskGuardsRequest {
            guards: Some(guards),
        };
        context
            .change(request, AdminClient::set_help_desk_guards)
            .await?;
    }
    context.show(&guards, |_| render(&guards))
}

fn parse_budget(text: &str) -> Result<Budget, &'static str> {
    let number = (text != "unlimited").then(|| text.parse()).transpose();
    number
        .map(Budget)
        .map_err(|_| "a budget is a whole number, or \"unlimited\"")
}

fn render(guards: &HelpDeskGuards) -> String {
    let budget =
        |most: Option<u32>| most.map_or_else(|| "unlimited".to_owned(), |it| format!("{it} a day"));
    let about = [
        ("grants", budget(guards.grants)),
        ("rows", budget(guards.rows)),
        ("cards", budget(guards.cards)),
        ("releases", budget(guards.releases)),
        ("lookups", budget(guards.lookups)),
        ("corrections", budget(guards.corrections)),
    ];
    format!(
        "the guards of the help desk, for each operator\n{}",
        facts(about)
    )
}
