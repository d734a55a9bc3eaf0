//! `quorate admin shard mend`: shows what is left of the sales that nodes have kept after a repair, or discards them.
//!
//! The gateways record such sales by themselves. This command has them try at once, and says why any sale cannot be recorded.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::{
        output::{Painter, Style, facts, table, thousands},
        time,
    },
};
use quorate_proto::admin::{MendRepairRequest, MendRepairResponse};

#[derive(Args, Debug)]
pub(crate) struct MendArgs {
    /// Record and discard nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,

    /// Delete all kept sales without recording them
    #[arg(long)]
    discard: bool,

    /// With --discard: give up those sales for good
    #[arg(long, requires = "discard", conflicts_with = "dry_run")]
    yes: bool,
}

pub(crate) async fn run(args: MendArgs, context: &CliContext) -> Result<Exit, Failure> {
    if args.discard && !args.dry_run {
        let effect = "the kept sales would be deleted for good, so their holders can buy again";
        let hazard = Hazard::new(effect, "--yes", args.yes);
        hazard::confirm([hazard.remedy("add --dry-run to see them")])?;
    }
    let request = MendRepairRequest {
        dry_run: args.dry_run,
        discard: args.discard,
    };
    let (operator, time_limit) = (context.operator()?, context.full_read_time_limit());
    let mended = operator.change(request, AdminClient::mend_repair, time_limit);
    let mended = mended.await?;
    let output = context.output;
    output.print_message(&mended, |painter| render(&mended, &args, painter, context))?;
    Ok(if args.dry_run || is_complete(&mended) {
        Exit::Ok
    } else if mended.unfinished.is_empty() {
        Exit::Difference
    } else {
        Exit::Unknown
    })
}

fn is_complete(mended: &MendRepairResponse) -> bool {
    mended.left == 0 && mended.unfinished.is_empty()
}

fn render(
    mended: &MendRepairResponse,
    args: &MendArgs,
    painter: Painter,
    context: &CliContext,
) -> String {
    if *mended == MendRepairResponse::default() {
        return "no node keeps sales that the ledger lacks".to_owned();
    }
    let headline = if args.dry_run {
        "nothing was changed; without --dry-run, the result would be:".to_owned()
    } else if !is_complete(mended) {
        painter.paint(Style::Bad, "NOT COMPLETE")
    } else if args.discard {
        painter.paint(Style::Good, "DISCARDED: no node keeps sales any more")
    } else {
        painter.paint(Style::Good, "MENDED: the ledger has all kept sales")
    };
    let counts = [
        ("sales recorded", mended.recorded),
        ("of them beyond the ration", mended.over_ration),
        ("sales settled", mended.settled),
        ("sales undone", mended.voided),
        ("awaiting confirmation", mended.awaiting_confirmation),
        ("still kept", mended.left),
        ("discarded", mended.discarded),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    let mut parts = vec![
        headline,
        facts(counts.map(|(what, count)| (what, thousands(count)))),
    ];
    if !mended.sales.is_empty() {
        let rows = mended.sales.iter().map(|sale| {
            [
                time::short(sale.sold_at, &context.time_zone),
                sale.site_code.clone(),
                sale.program.clone(),
                sale.request_id.clone(),
                sale.detail.clone(),
            ]
        });
        let head = ["sold", "site", "program", "request id", "why"];
        parts.push(table(head, &[], rows));
    }
    let unfinished = mended.unfinished.iter();
    parts.extend(unfinished.map(|why| format!("there may be more on {why}")));
    parts.retain(|part| !part.is_empty());
    parts.join("\n")
}
