//! `quorate admin voucher issue`: numbers for household vouchers.

use clap::Subcommand;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{IssueVouchersRequest, Voucher},
    limits,
};

use crate::rows::{Column, Row, RowFormat, Rows, text};

#[derive(Debug, Subcommand)]
pub(crate) enum VoucherCommand {
    /// Print new vouchers; whoever knows a number can use its ration, and it cannot be revoked
    Issue {
        /// How many
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        count: u32,

        /// How rows are printed [default: as -o says]
        #[arg(long, value_name = "FORMAT", value_enum)]
        format: Option<RowFormat>,
    },
}

impl Row for Voucher {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        text("number", |voucher: &Self| voucher.number.clone()).shown("number", 23),
    ];
}

pub(crate) async fn run(command: VoucherCommand, context: &CliContext) -> Result<Exit, Failure> {
    let VoucherCommand::Issue { count, format } = command;
    let operator = context.operator()?;
    let mut out = Rows::to_stdout(format, context)?;
    let mut missing = count;
    while missing > 0 {
        let request = IssueVouchersRequest {
            count: missing.min(limits::VOUCHERS_MAX),
        };
        missing -= request.count;
        let method = AdminClient::issue_vouchers;
        let issued = operator.call(request, method, context.time_limit).await?;
        for voucher in &issued.vouchers {
            if !out.print(voucher)? {
                return Ok(Exit::Ok);
            }
        }
    }
    out.end::<Voucher>("no vouchers")?;
    Ok(Exit::Ok)
}
