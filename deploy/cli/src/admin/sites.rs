//! `quorate admin sites`: lists, imports, suspends, closes and resumes sites.

mod import;
mod list;

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::Style,
};
use quorate_proto::{admin::SuspendSiteRequest, ids::SiteCode};

#[derive(Debug, Subcommand)]
pub(crate) enum SitesCommand {
    /// List all sites, also suspended and closed ones
    List(list::ListArgs),
    /// Add or replace sites. Ends with exit code 2 if a row had to be left out
    Import(import::ImportArgs),
    /// Deny every sale of a site
    Suspend(SiteArgs),
    /// Close a site: it cannot sell, and the public no longer sees it. Its sales stay on record, and `resume` opens it again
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
        SitesCommand::Import(args) => import::run(args, context).await,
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
