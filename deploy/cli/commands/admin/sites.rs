//! `quorate admin sites`: lists, imports, suspends, closes and resumes sites.

mod list;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_files::sites::SitesFile;
use quorate_proto::{
    admin::{ImportSitesResponse, SuspendSiteRequest},
    ids::SiteCode,
};
use serde_json::json;

use crate::{
    context::CliContext,
    exit::{Exit, Failure},
    sites_file,
    ui::{
        json,
        output::{Painter, Style, facts, table, thousands},
        progress,
    },
};

/// Bad rows that are listed as text; JSON has all of them.
const BAD_ROWS_LISTED: usize = 20;

#[derive(Debug, Subcommand)]
pub(crate) enum SitesCommand {
    /// List all sites, also suspended and closed ones
    List(list::ListArgs),
    /// Add or replace sites. Ends with exit code 2 if a row had to be left out
    Import {
        /// CSV with the columns addr, code, latitude, longitude, name, type
        file: PathBuf,

        /// Has no effect: a row that was left out always gives exit code 2
        #[arg(long)]
        strict: bool,
    },
    /// Deny every sale of a site
    Suspend(SiteArgs),
    /// Close a site for good: it cannot sell, and the public no longer sees it. Its sales stay on record
    Close(SiteArgs),
    /// Let a site sell that was suspended or closed
    Resume(SiteArgs),
}

#[derive(Args, Debug)]
pub(crate) struct SiteArgs {
    /// The site's code
    #[arg(value_name = "CODE")]
    site: SiteCode,
}

pub(crate) async fn run(command: SitesCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        SitesCommand::List(args) => list::run(args, context).await,
        SitesCommand::Import { file, strict: _ } => import(&file, context).await,
        SitesCommand::Suspend(args) => set(args.site, Status::Suspended, context).await,
        SitesCommand::Close(args) => set(args.site, Status::Closed, context).await,
        SitesCommand::Resume(args) => set(args.site, Status::Open, context).await,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    Open,
    Suspended,
    Closed,
}

async fn set(site: SiteCode, status: Status, context: &CliContext) -> Result<Exit, Failure> {
    let request = SuspendSiteRequest {
        site_code: site.to_string(),
        suspended: status != Status::Open,
        closed: status == Status::Closed,
    };
    let answer = context.change(request, AdminClient::suspend_site).await?;
    context.output.print_message(&answer, |painter| {
        let text = match (status, answer.changed) {
            (Status::Suspended, true) => {
                format!("site {site} is suspended: its terminals are refused within seconds, except for slips")
            }
            (Status::Suspended, false) => format!("site {site} was suspended already"),
            (Status::Closed, true) => format!(
                "site {site} is closed: within seconds, its terminals are refused, except for slips, and the public no longer sees it"
            ),
            (Status::Closed, false) => format!("site {site} was closed already"),
            (Status::Open, true) => format!("site {site} may sell again within seconds"),
            (Status::Open, false) => format!("site {site} was neither suspended nor closed"),
        };
        painter.paint(Style::Good, &text)
    })?;
    Ok(Exit::Ok)
}

async fn import(path: &Path, context: &CliContext) -> Result<Exit, Failure> {
    let file = sites_file::read(path)?;
    let operator = context.operator()?;
    let bar = progress::counter("sites", file.sites.len() as u64, context.output);
    let answer = operator
        .import_sites(&file.sites, context.time_limit, |done| {
            bar.set_position(done as u64);
        })
        .await;
    bar.finish_and_clear();
    let answer = answer?;
    let mut value = json::value(&answer);
    value["without_coordinates"] = json!(file.without_coordinates());
    value["without_region"] = json!(file.without_region());
    value["left_out"] = json!(file.bad_rows);
    context
        .output
        .print(&value, |painter| render(&answer, &file, painter))?;
    Ok(match file.bad_rows.is_empty() {
        true => Exit::Ok,
        false => Exit::Usage,
    })
}

fn render(answer: &ImportSitesResponse, file: &SitesFile, painter: Painter) -> String {
    let [added, replaced, unchanged] =
        [answer.added, answer.replaced, answer.unchanged].map(u64::from);
    let bad_rows = &file.bad_rows;
    let headline = format!(
        "{} sites are in place",
        thousands(added + replaced + unchanged)
    );
    let mut text = painter.paint(Style::Good, &headline);
    text.push('\n');
    text.push_str(&facts([
        ("added", thousands(added)),
        ("replaced", thousands(replaced)),
        ("unchanged", thousands(unchanged)),
        (
            "without coordinates",
            thousands(file.without_coordinates() as u64),
        ),
        ("without region", thousands(file.without_region() as u64)),
        ("left out", thousands(bad_rows.len() as u64)),
    ]));
    if !bad_rows.is_empty() {
        let rows = bad_rows
            .iter()
            .take(BAD_ROWS_LISTED)
            .map(|row| [row.line.to_string(), row.fault.clone()]);
        text.push_str("\n\n");
        text.push_str(&painter.paint(Style::Warning, "these rows were left out:"));
        text.push('\n');
        text.push_str(&table(["line", "why"], &[0], rows));
    }
    if bad_rows.len() > BAD_ROWS_LISTED {
        let more = bad_rows.len() - BAD_ROWS_LISTED;
        text.push_str(&format!("\nand {more} more: `-o json` lists them all"));
    }
    text
}
