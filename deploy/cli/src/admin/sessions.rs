//! `quorate admin sessions`: how many terminals of a site may be logged in at the same time.

use std::num::NonZeroU32;

use clap::{Args, Subcommand, builder::TypedValueParser as _};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::table,
};
use quorate_proto::{
    admin::{
        ForgetSessionsRequest, LimitSessionsRequest, LimitSessionsResponse,
        ListSessionLimitsRequest,
    },
    ids::{SiteCode, SiteType},
};

#[derive(Debug, Subcommand)]
pub(crate) enum SessionsCommand {
    /// Limit how many terminals of each site of a type may be logged in at the same time
    Limit(LimitArgs),
    /// List these limits
    Limits,
    /// Free the places of a site's terminals, for example after one was replaced
    Forget {
        /// The site's code
        #[arg(value_name = "CODE")]
        site: SiteCode,
    },
}

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct LimitArgs {
    /// 01 pharmacies, 02 post offices, 03 marts
    #[arg(long, value_name = "TYPE", value_parser = SiteType::parse)]
    site_type: SiteType,

    /// Terminals of one site
    #[arg(long, value_name = "NUMBER", required_unless_present = "unlimited")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..).try_map(NonZeroU32::try_from))]
    terminals: Option<NonZeroU32>,

    /// Allow any number of terminals again
    #[arg(long, conflicts_with = "terminals")]
    unlimited: bool,

    /// Change nothing, and show what would change
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn run(command: SessionsCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        SessionsCommand::Limit(args) => limit(args, context).await,
        SessionsCommand::Limits => limits(context).await,
        SessionsCommand::Forget { site } => forget(site, context).await,
    }
}

async fn limit(args: LimitArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request = LimitSessionsRequest {
        site_type: args.site_type.to_string(),
        terminals_max: args.terminals.map(NonZeroU32::get),
        dry_run: args.dry_run,
    };
    let answer = context.change(request, AdminClient::limit_sessions).await?;
    context.done(&answer, &describe(args, &answer))
}

fn describe(args: LimitArgs, answer: &LimitSessionsResponse) -> String {
    let site_type = args.site_type;
    let at_once = match args.terminals.map(NonZeroU32::get) {
        None => "any number of terminals".to_owned(),
        Some(1) => "one terminal".to_owned(),
        Some(terminals) => format!("{terminals} terminals"),
    };
    let before = match answer.previous_terminals_max {
        None => "any number".to_owned(),
        Some(previous) => previous.to_string(),
    };
    match (answer.changed, args.dry_run) {
        (false, _) => format!("a site of type {site_type} could have {at_once} logged in already"),
        (true, true) => {
            format!("a site of type {site_type} could have {at_once} logged in, now: {before}")
        }
        (true, false) => format!(
            "a site of type {site_type} can have {at_once} logged in, before: {before}; this applies to new logins \
             within seconds"
        ),
    }
}

async fn limits(context: &CliContext) -> Result<Exit, Failure> {
    let method = AdminClient::list_session_limits;
    let answer = context.admin(ListSessionLimitsRequest {}, method).await?;
    context.show(&answer, |_| {
        if answer.limits.is_empty() {
            return "every site can have any number of terminals logged in".to_owned();
        }
        let limits = answer.limits.iter();
        let rows = limits.map(|limit| [limit.site_type.clone(), limit.terminals_max.to_string()]);
        table(["site type", "terminals of a site"], &[1], rows)
    })
}

async fn forget(site: SiteCode, context: &CliContext) -> Result<Exit, Failure> {
    let request = ForgetSessionsRequest {
        site_code: site.to_string(),
    };
    let method = AdminClient::forget_sessions;
    let answer = context.change(request, method).await?;
    let text = match answer.terminals {
        0 => format!("no terminal of site {site} was counted"),
        terminals => format!("places freed at site {site}: {terminals}"),
    };
    context.done(&answer, &text)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::cli::Cli;

    #[test]
    fn a_limit_is_a_number_or_none() {
        let limit = |rest: &[&str]| {
            let command = ["quorate", "admin", "sessions", "limit", "--site-type", "02"];
            Cli::try_parse_from([&command, rest].concat()).is_ok()
        };
        assert!(limit(&["--terminals", "1"]));
        assert!(limit(&["--unlimited", "--dry-run"]));
        assert!(!limit(&["--terminals", "0"]));
        assert!(!limit(&["--terminals", "1", "--unlimited"]));
        assert!(!limit(&[]));
    }
}
