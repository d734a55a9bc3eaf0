//! `quorate admin device withdraw`: makes the enrolment codes of a till, a site or a table invalid.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::output::{Painter, Style, counted, counted_as},
};
use quorate_proto::{
    admin::{CodeWithdrawal, WithdrawEnrollmentCodesRequest},
    ids::SiteCode,
    limits::{CODE_SITES_MAX, TILL_NUMBER_MAX},
};
use quorate_tables::tills::{self, SiteLine};
use serde::Serialize;

use crate::admin::left_out::{self, LeftOut};

/// Registered tills that are named as text.
const REGISTERED_LISTED: usize = 20;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("sites").required(true).args(["site", "from"])))]
#[command(mut_group("TableArgs", |it| it.conflicts_with("site")))]
pub(crate) struct WithdrawArgs {
    /// The site's code
    #[arg(long, value_name = "CODE", conflicts_with = "SheetArgs")]
    site: Option<SiteCode>,

    /// The number of one till [default: all codes of the site]
    #[arg(long, value_name = "N", conflicts_with = "from", value_parser = clap::value_parser!(u16).range(1..=i64::from(TILL_NUMBER_MAX)))]
    till: Option<u16>,

    /// CSV, .xlsx, .xls or .ods with a column code, and optionally a column till, such as the file of `device codes`
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Why, for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,

    #[command(flatten)]
    table: TableArgs,
}

#[derive(Default, Serialize)]
struct Tally {
    /// Codes that were open.
    withdrawn: u64,
    /// Tills that were named, and have used their codes.
    registered: Vec<String>,
    /// At least so many of the named tills and sites had neither an open nor a used code.
    without_code: usize,
    #[serde(flatten)]
    left_out: LeftOut,
}

pub(super) async fn run(args: WithdrawArgs, context: &CliContext) -> Result<Exit, Failure> {
    let mut tally = Tally::default();
    let mut lines = Vec::from_iter(args.site.map(|site| SiteLine {
        line: 0,
        site,
        number: args.till,
    }));
    if let Some(path) = &args.from {
        (lines, tally.left_out) = left_out::read_sites(
            path,
            &args.sheets,
            &args.table,
            context,
            tills::read_withdrawals,
        )?;
    }
    let operator = context.operator()?;
    for (done, lines) in lines.chunks(CODE_SITES_MAX).enumerate() {
        let named = |line: &SiteLine| CodeWithdrawal {
            site_code: line.site.to_string(),
            number: line.number.unwrap_or(0).into(),
        };
        let request = WithdrawEnrollmentCodesRequest {
            sites: lines.iter().map(named).collect(),
            reason: args.reason.clone(),
        };
        let answer = operator.change(
            request,
            AdminClient::withdraw_enrollment_codes,
            context.time_limit,
        );
        let answer = answer.await.map_err(|error| match Failure::from(error) {
            cause if done == 0 => cause,
            cause => {
                let what = format!(
                    "codes from {} on may still be valid: {}",
                    tally.left_out.sheets.line(lines[0].line),
                    cause.what
                );
                Failure::new(Exit::Unknown, what).next("run it again")
            }
        })?;
        if let Some(site) = args.site.filter(|_| !answer.unknown_sites.is_empty()) {
            return Err(Failure::usage(format!("there is no site {site}")));
        }
        let mut answered = answer.withdrawn as usize + answer.registered.len();
        for line in lines {
            if answer
                .unknown_sites
                .iter()
                .any(|it| it == line.site.as_str())
            {
                tally.left_out.add_site(line, left_out::NO_SUCH_SITE);
                answered += 1;
            }
        }
        tally.without_code += lines.len().saturating_sub(answered);
        tally.withdrawn += u64::from(answer.withdrawn);
        tally.registered.extend(answer.registered);
    }
    context
        .output
        .print(&tally, |painter| tally.render(painter))?;
    Ok(tally.left_out.exit())
}

impl Tally {
    fn render(&self, painter: Painter) -> String {
        let headline = format!(
            "{} withdrawn",
            counted_as(self.withdrawn, "open code is", "open codes are")
        );
        let mut lines = vec![
            painter.paint(Style::Good, &headline),
            "no earlier code of these tills works any more; tills that have registered go on selling".to_owned(),
        ];
        if self.without_code > 0 {
            let warning = format!(
                "warning: no open code was found for {} of those named: it is withdrawn or expired already, or the site or the till is mistyped",
                self.without_code
            );
            lines.push(painter.paint(Style::Warning, &warning));
        }
        if !self.registered.is_empty() {
            let count = counted(self.registered.len(), "till");
            let warning = format!(
                "warning: {count} had registered already; `quorate admin device revoke` locks one out"
            );
            lines.push(painter.paint(Style::Warning, &warning));
            lines.extend(
                self.registered
                    .iter()
                    .take(REGISTERED_LISTED)
                    .map(|till| format!("  {till}")),
            );
        }
        if self.registered.len() > REGISTERED_LISTED {
            lines.push("  `-o json` lists more".to_owned());
        }
        self.left_out.render(lines, painter)
    }
}
