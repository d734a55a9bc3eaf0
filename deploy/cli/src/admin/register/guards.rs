//! `quorate admin register guards`: what the cluster demands of imports.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::facts,
};
use quorate_proto::{
    admin::{ImportGuards, ListImportsRequest, SetImportGuardsRequest},
    limits::MASS_CHANGE_PERCENT_DEFAULT,
};

use crate::admin::Switch;

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct GuardsArgs {
    /// Whether imports and undos need a second operator. Two operators must turn it off
    #[arg(long, value_name = "SWITCH")]
    second_operator: Option<Switch>,

    /// Stop an import that ends, reduces, enlarges, reclassifies or makes permanent more than this share of the holders
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(1..=100))]
    mass_change: Option<u32>,

    /// Whether an import that changes stored rows must be told the date of its file
    #[arg(long, value_name = "SWITCH")]
    require_date: Option<Switch>,
}

pub(super) async fn run(args: GuardsArgs, context: &CliContext) -> Result<Exit, Failure> {
    let mut request = SetImportGuardsRequest {
        approval_required: args.second_operator.map(|it| it == Switch::On),
        mass_change_percent: args.mass_change,
        date_required: args.require_date.map(|it| it == Switch::On),
    };
    let listed = context.admin(ListImportsRequest::default(), AdminClient::list_imports);
    let mut guards = in_force(listed.await?.guards);
    if request != SetImportGuardsRequest::default() {
        // Storing one of the two must not turn off the default of the other.
        if args.mass_change.is_some() || args.require_date.is_some() {
            request
                .mass_change_percent
                .get_or_insert(guards.mass_change_percent);
            request.date_required.get_or_insert(guards.date_required);
        }
        let set = context.change(request, AdminClient::set_import_guards);
        guards = in_force(set.await?.guards);
    }
    context.show(&guards, |_| render(&guards))
}

/// A cluster in which no operator has chosen a share has the default guards.
pub(super) fn in_force(stored: Option<ImportGuards>) -> ImportGuards {
    let mut guards = stored.unwrap_or_default();
    if guards.mass_change_percent == 0 {
        guards.mass_change_percent = MASS_CHANGE_PERCENT_DEFAULT.into();
        guards.date_required = true;
    }
    guards
}

fn render(guards: &ImportGuards) -> String {
    let second = match (guards.approval_required, &*guards.lifting_proposed_by) {
        (false, _) => "not needed".to_owned(),
        (true, "") => "must approve each import and each undo".to_owned(),
        (true, first) => format!(
            "still needed: {first} has asked to turn this off, and another operator must ask, too"
        ),
    };
    let mass = format!(
        "stops any file beyond {} % of the holders",
        guards.mass_change_percent
    );
    let date = if guards.date_required {
        "must be given with `quorate admin register import --dated` to change stored rows"
    } else {
        "that of the file system will do"
    };
    let about = [
        ("second operator", second),
        ("mass change", mass),
        ("date", date.to_owned()),
    ];
    format!("the guards of imports into registers\n{}", facts(about))
}
