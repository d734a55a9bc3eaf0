//! `quorate admin pepper`: replaces the secret with which national IDs become keys.

use clap::Subcommand;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{output::facts, time},
};
use quorate_proto::admin::{GetPeppersRequest, Peppers, ReplacePepperRequest, RetirePepperRequest};

#[derive(Debug, Subcommand)]
pub(crate) enum PepperCommand {
    /// Show the names of the cluster's peppers, and of those that the gateway has
    Status,
    /// Use another pepper from now on. Add it to the file of every gateway first: one that lacks it stops serving
    Replace {
        /// Its name, as `status` shows it; not the pepper itself
        name: String,
    },
    /// Give up the previous pepper and delete its records, once its sales are due for erasure and every register was copied
    Retire {
        /// Accept the loss of up to this many rows of registers that were not copied. A portal can then register ended holders again
        #[arg(long, value_name = "N", default_value_t = 0)]
        abandon_rows: u64,

        /// Accept that up to this many of those rows block cards, which become valid again
        #[arg(long, value_name = "N", default_value_t = 0)]
        abandon_blocks: u64,

        /// Wait only 37 days, and not until its sales are erased: holders who have not returned lose them, and get the rations of
        /// longer windows anew
        #[arg(long)]
        abandon_sales: bool,
    },
}

pub(crate) async fn run(command: PepperCommand, context: &CliContext) -> Result<Exit, Failure> {
    let peppers = match command {
        PepperCommand::Status => {
            let method = AdminClient::get_peppers;
            context.admin(GetPeppersRequest {}, method).await?.peppers
        }
        PepperCommand::Replace { name } => {
            let (request, method) = (ReplacePepperRequest { name }, AdminClient::replace_pepper);
            context.admin(request, method).await?.peppers
        }
        PepperCommand::Retire {
            abandon_rows,
            abandon_blocks,
            abandon_sales,
        } => {
            let request = RetirePepperRequest {
                abandon_rows,
                abandon_blocks,
                abandon_sales,
            };
            let (method, time_limit) = (AdminClient::retire_pepper, context.full_read_time_limit());
            let operator = context.operator()?;
            operator.call(request, method, time_limit).await?.peppers
        }
    };
    let peppers = peppers.unwrap_or_default();
    context.show(&peppers, |_| describe(&peppers))
}

fn describe(peppers: &Peppers) -> String {
    let current = match peppers.epoch {
        0 => "none before the first program".to_owned(),
        epoch => format!("{}, epoch {epoch}", peppers.current),
    };
    let previous = match peppers.previous_needed_until {
        None => "none".to_owned(),
        Some(until) => format!(
            "{}, can be retired from {}",
            peppers.previous,
            time::rfc3339(until, &TimeZone::UTC)
        ),
    };
    let abandoned = peppers.sales_abandoned_before.map(|before| {
        let before = time::rfc3339(before, &TimeZone::UTC);
        ("sales abandoned", format!("before {before}"))
    });
    let all = [
        ("current", current),
        ("previous", previous),
        ("this gateway has", peppers.at_gateway.join(", ")),
    ];
    facts(all.into_iter().chain(abandoned))
}
