//! `quorate admin sites`: lists, imports, suspends, closes and resumes sites.

mod import;
mod list;

use clap::{Args, Subcommand};
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{
        ListDevicesRequest, ListProgramsRequest, ListSitesRequest, ListedSite, SuspendSiteRequest,
    },
    ids::SiteCode,
    program::Program,
};

#[derive(Debug, Subcommand)]
pub(crate) enum SitesCommand {
    /// List all sites, also suspended and closed ones
    List(list::ListArgs),
    /// Add or replace sites. Ends with exit code 2 if a row had to be left out
    Import(import::ImportArgs),
    /// Deny every sale of a site
    Suspend(SiteArgs),
    /// Close a site: it cannot sell, and the public no longer sees it. Its sales stay on record, and `resume` opens it again
    Close(CloseArgs),
    /// Let a site sell that was suspended or closed
    Resume(SiteArgs),
}

#[derive(Args, Debug)]
pub(crate) struct SiteArgs {
    /// The site's code
    #[arg(value_name = "CODE")]
    site: SiteCode,
}

#[derive(Args, Debug)]
pub(crate) struct CloseArgs {
    #[command(flatten)]
    named: SiteArgs,

    /// Close it although a rule ties holders to their own site: those whom the register still ties to this one cannot buy
    #[arg(long)]
    strand_holders: bool,
}

pub(crate) async fn run(command: SitesCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        SitesCommand::List(args) => list::run(args, context).await,
        SitesCommand::Import(args) => import::run(args, context).await,
        SitesCommand::Suspend(args) => set(args.site, Status::Suspended, context).await,
        SitesCommand::Close(args) => close(args, context).await,
        SitesCommand::Resume(args) => set(args.site, Status::Open, context).await,
    }
}

/// What the help desk says of a holder's own site, unless it is open. The rest of its answer must not fail for want of this.
pub(crate) async fn unless_open(
    code: &str,
    operator: &Operator,
    context: &CliContext,
) -> Option<&'static str> {
    if code.is_empty() {
        return None;
    }
    match status_of(code, operator, context).await {
        Ok(Some(Status::Open)) => None,
        Ok(Some(status)) => Some(status.name()),
        Ok(None) | Err(_) => Some("unknown"),
    }
}

/// The programs whose holders may be unable to buy once this site is closed. The cluster cannot count the holders of one site.
pub(crate) async fn stranding_programs(
    code: &str,
    operator: &Operator,
    context: &CliContext,
) -> Result<Vec<String>, Failure> {
    let time_limit = context.time_limit;
    let listed = operator.call(
        ListProgramsRequest {},
        AdminClient::list_programs,
        time_limit,
    );
    let programs = Stored::of(listed.await?)?.programs;
    let tying = programs
        .iter()
        .filter(|program| ties_holders(program, context.now_ms()));
    let tying: Vec<_> = tying.map(|program| program.id().to_string()).collect();
    if tying.is_empty() || status_of(code, operator, context).await? == Some(Status::Closed) {
        return Ok(Vec::new());
    }
    let request = ListDevicesRequest {
        site_code: code.to_owned(),
    };
    let listed = operator.call(request, AdminClient::list_devices, time_limit);
    // Nobody could ever buy at a site that never had a terminal, so closing it takes nothing away.
    let has_sold = !listed.await?.devices.is_empty();
    Ok(if has_sold { tying } else { Vec::new() })
}

/// Whether the rule in force, or an announced one, has `own_site`.
fn ties_holders(program: &Program, now_ms: i64) -> bool {
    let instants = std::iter::successors(Some(now_ms), |at_ms| program.next_change_ms(*at_ms));
    let mut rules = instants.filter_map(|at_ms| program.rule_at(at_ms));
    rules.any(|rule| rule.own_site.is_some())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Open,
    Suspended,
    Closed,
}

impl Status {
    const fn of(listed: &ListedSite) -> Self {
        Self::new(listed.closed, listed.suspended)
    }

    pub(super) const fn new(is_closed: bool, is_suspended: bool) -> Self {
        match (is_closed, is_suspended) {
            (true, _) => Self::Closed,
            (false, true) => Self::Suspended,
            (false, false) => Self::Open,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Suspended => "suspended",
            Self::Closed => "closed",
        }
    }
}

/// `None`: the gateway knows no such site.
async fn status_of(
    code: &str,
    operator: &Operator,
    context: &CliContext,
) -> Result<Option<Status>, Failure> {
    let request = ListSitesRequest {
        site_code: code.to_owned(),
    };
    let pages = operator.pages(request, AdminClient::list_sites, context.time_limit);
    let mut pages = pages.await?;
    // A gateway of 1.2.0 sends all sites.
    while let Some(page) = pages.next().await? {
        let has_code =
            |listed: &&ListedSite| listed.site.as_ref().is_some_and(|site| site.code == code);
        if let Some(listed) = page.sites.iter().find(has_code) {
            return Ok(Some(Status::of(listed)));
        }
    }
    Ok(None)
}

async fn close(args: CloseArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (site, operator) = (args.named.site, context.operator()?);
    let programs = stranding_programs(site.as_str(), &operator, context).await?;
    hazard::confirm(programs.iter().map(|program| {
        let effect =
            format!("in program {program}, holders whose own site is {site} could no longer buy");
        Hazard::new(effect, "--strand-holders", args.strand_holders)
            .remedy("first import their rows with another own_site")
    }))?;
    set(site, Status::Closed, context).await
}

async fn set(site: SiteCode, status: Status, context: &CliContext) -> Result<Exit, Failure> {
    let request = SuspendSiteRequest {
        site_code: site.to_string(),
        suspended: status != Status::Open,
        closed: status == Status::Closed,
    };
    let answer = context.change(request, AdminClient::suspend_site).await?;
    let text = match (status, answer.changed) {
        (Status::Suspended, true) => {
            format!(
                "site {site} is suspended: its terminals are refused within seconds, except for slips"
            )
        }
        (Status::Suspended, false) => format!("site {site} was suspended already"),
        (Status::Closed, true) => format!(
            "site {site} is closed: within seconds, its terminals are refused, except for slips, and the public no longer sees it"
        ),
        (Status::Closed, false) => format!("site {site} was closed already"),
        (Status::Open, true) => format!("site {site} may sell again within seconds"),
        (Status::Open, false) => format!("site {site} was neither suspended nor closed"),
    };
    context.done(&answer, &text)
}
