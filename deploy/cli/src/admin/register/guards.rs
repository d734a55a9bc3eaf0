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

    /// Stop an import that ends, reduces, reclassifies or makes permanent more than this share of the holders; 0 stops only complete files
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(0..=100))]
    mass_change: Option<u32>,

    /// Whether an import that changes stored rows must be told the date of its file
    #[arg(long, value_name = "SWITCH")]
    require_date: Option<Switch>,
}

pub(super) async fn run(args: GuardsArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request = SetImportGuardsRequest {
        approval_required: args.second_operator.map(|it| it == Switch::On),
        mass_change_percent: args.mass_change,
        date_required: args.require_date.map(|it| it == Switch::On),
    };
    let guards = if request == SetImportGuardsRequest::default() {
        let listed = context.admin(ListImportsRequest::default(), AdminClient::list_imports);
        listed.await?.guards
    } else {
        context
            .change(request, AdminClient::set_import_guards)
            .await?
            .guards
    };
    let guards = guards.unwrap_or_default();
    context.output.print_message(&guards, |_| render(&guards))?;
    Ok(Exit::Ok)
}

fn render(guards: &ImportGuards) -> String {
    let second = match (guards.approval_required, &*guards.lifting_proposed_by) {
        (false, _) => "not needed".to_owned(),
        (true, "") => "must approve each import and each undo".to_owned(),
        (true, first) => format!(
            "still needed: {first} has asked to turn this off, and another operator must ask, too"
        ),
    };
    let mass = match guards.mass_change_percent {
        0 => format!(
            "stops only a complete file, beyond {MASS_CHANGE_PERCENT_DEFAULT} % of the holders"
        ),
        percent => format!("stops any file beyond {percent} % of the holders"),
    };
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
