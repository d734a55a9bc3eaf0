//! `quorate admin device code` and `codes`: enrolment codes for one till, or for those that many sites lack.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    process,
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::{
        output::{Painter, Style, counted, counted_as, thousands},
        progress, time,
    },
};
use quorate_proto::{
    admin::{CodeOrder, IssueEnrollmentCodesRequest, ReportTillsRequest, SiteEnrollmentCodes},
    ids::SiteCode,
    limits::{
        CODE_DAYS_DEFAULT, CODE_DAYS_MAX, CODE_SITES_MAX, ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX,
    },
};
use quorate_setup::code_files::{self, CodeFiles, TillUrl};
use quorate_tables::tills::{self, SiteLine};
use serde::Serialize;

use crate::admin::left_out::{self, LeftOut};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct CodeArgs {
    /// The site's code
    #[arg(long, value_name = "CODE")]
    site: SiteCode,

    /// The number of the till, from 1; if it has an open code, that is printed again. Above 32, the till 32 below it must have
    /// registered [default: the first that is free and has no open code]
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u32).range(1..=i64::from(TILL_NUMBER_MAX))
    )]
    till: Option<u32>,

    /// For how many days a new code is valid, today included [default: a week]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(CODE_DAYS_MAX)))]
    days: Option<u16>,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("sites").required(true).args(["from", "all"])))]
#[command(group(ArgGroup::new("files").required(true).multiple(true).args(["csv", "html"])))]
#[command(mut_group("TableArgs", |it| it.conflicts_with("all")))]
pub(crate) struct CodesArgs {
    /// CSV, .xlsx, .xls or .ods with a column code, such as the file of sites, and optionally a column tills
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Every site that is not closed
    #[arg(long, conflicts_with = "SheetArgs")]
    all: bool,

    /// How many tills a site should have, unless the table says so; its registered devices and open codes count
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=i64::from(ENROLLED_WITH_CODE_MAX)))]
    tills: u16,

    /// For how many days new codes are valid, today included
    #[arg(long, value_name = "N", default_value_t = CODE_DAYS_DEFAULT, value_parser = clap::value_parser!(u16).range(1..=i64::from(CODE_DAYS_MAX)))]
    days: u16,

    /// Write a new file with a row for each code; a workbook if its name ends with .xlsx
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,

    /// Write a new page with a letter for each site, to print from a browser; needs --url
    #[arg(long, value_name = "FILE", requires = "url")]
    html: Option<PathBuf>,

    /// Where browsers open the till, such as `https://tills.example.org`
    #[arg(long, value_name = "URL")]
    url: Option<TillUrl>,

    /// The language of the letters: the tag of a shipped one, or a language file
    #[arg(long, value_name = "TAG", default_value = "en")]
    language: String,

    /// The heading of the letters, such as the program, the sender and a number for help [default: that of the till's page]
    #[arg(long, value_name = "TEXT", requires = "html")]
    subject: Option<String>,

    #[command(flatten)]
    table: TableArgs,
}

/// What a run has done.
#[derive(Default, Serialize)]
struct Tally {
    /// In the files.
    codes: u64,
    /// Those of them that were open before.
    reprinted: u64,
    /// That have a code in the files.
    sites: u64,
    /// That lack no till.
    sites_equipped: u64,
    sites_closed: u64,
    /// When the first of the codes expires; empty: there is none.
    first_expires_at: String,
    #[serde(skip)]
    first_expiry: Option<prost_types::Timestamp>,
    files: Vec<String>,
    #[serde(flatten)]
    left_out: LeftOut,
}

pub(super) async fn one(args: CodeArgs, context: &CliContext) -> Result<Exit, Failure> {
    let order = CodeOrder {
        site_code: args.site.to_string(),
        tills: 0,
        number: args.till.unwrap_or(0),
    };
    let request = IssueEnrollmentCodesRequest {
        sites: vec![order],
        days: args.days.unwrap_or(0).into(),
    };
    let issued = context.change(request, AdminClient::issue_enrollment_codes);
    let mut site = issued.await?.sites.pop().ok_or_else(too_few_answers)?;
    let refused = || Failure::usage(format!("site {}: {}", args.site, site.error));
    let answer = site.codes.pop().ok_or_else(refused)?;
    context.show(&answer, |painter| {
        let until = time::short(answer.expires_at, &context.time_zone);
        let code = painter.paint(Style::Strong, &answer.code);
        format!("{code}\nfor {}, once, until {until}; --till names another till, or prints this code again", answer.device_id)
    })
}

pub(super) async fn many(args: CodesArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (language, zone) = (
        code_files::language(&args.language)?,
        context.time_zone.clone(),
    );
    let (table, letters) = (args.csv.as_deref(), args.html.as_deref());
    let files = CodeFiles::new(table, letters, args.url.clone(), language, zone)?
        .with_subject(args.subject.clone());
    let mut tally = Tally::default();
    // Dropping the run removes its unfinished files.
    let ended = tokio::select! {
        biased;
        () = process::shutdown_signal()? => Err(Failure::new(Exit::Unknown, "it was interrupted")),
        ended = issue(&args, files, &mut tally, context) => ended,
    };
    ended.map_err(|cause| tally.stopped_by(cause))?;
    tally.first_expires_at = time::rfc3339(tally.first_expiry, &context.time_zone);
    context
        .output
        .print(&tally, |painter| tally.render(context, painter))?;
    Ok(tally.left_out.exit())
}

async fn issue(
    args: &CodesArgs,
    mut files: CodeFiles,
    tally: &mut Tally,
    context: &CliContext,
) -> Result<(), Failure> {
    let operator = context.operator()?;
    let mut lines = match &args.from {
        Some(path) => {
            let (lines, left_out) =
                left_out::read_sites(path, &args.sheets, &args.table, context, tills::read_orders)?;
            tally.left_out = left_out;
            lines
        }
        None => all_sites(context).await?,
    };
    tally.sites_equipped = lines.extract_if(.., |it| it.number == Some(0)).count() as u64;
    let bar = progress::counter("sites", lines.len() as u64, context.output);
    for lines in lines.chunks(CODE_SITES_MAX) {
        let order = |line: &SiteLine| CodeOrder {
            site_code: line.site.to_string(),
            tills: line.number.unwrap_or(args.tills).into(),
            number: 0,
        };
        let request = IssueEnrollmentCodesRequest {
            sites: lines.iter().map(order).collect(),
            days: args.days.into(),
        };
        let answer = operator.change(
            request,
            AdminClient::issue_enrollment_codes,
            context.time_limit,
        );
        let sites = answer.await?.sites;
        if sites.len() != lines.len() {
            return Err(too_few_answers());
        }
        for (line, site) in lines.iter().zip(&sites) {
            tally.add(line, site);
        }
        sites.iter().try_for_each(|site| files.add(site))?;
        bar.inc(lines.len() as u64);
    }
    bar.finish_and_clear();
    if tally.codes > 0 {
        files.finish()?;
        let paths = args.csv.iter().chain(&args.html);
        tally.files = paths.map(|path| path.display().to_string()).collect();
    }
    Ok(())
}

/// By code. The shards are asked, because the gateway's own list may lack a site that was imported a moment ago.
async fn all_sites(context: &CliContext) -> Result<Vec<SiteLine>, Failure> {
    let pages = context.pages(ReportTillsRequest {}, AdminClient::report_tills);
    let (mut pages, mut lines) = (pages.await?, Vec::new());
    while let Some(page) = pages.next().await? {
        for site in page.sites {
            let site = SiteCode::parse(&site.site_code);
            lines.push(SiteLine {
                line: 0,
                site: site.map_err(|error| {
                    Failure::unexpected(format!("the gateway has listed an invalid site: {error}"))
                })?,
                number: None,
            });
        }
    }
    if lines.is_empty() {
        return Err(
            Failure::usage("there are no sites").next("add some with `quorate admin sites import`")
        );
    }
    lines.sort_unstable_by_key(|it| it.site);
    Ok(lines)
}

fn too_few_answers() -> Failure {
    Failure::unexpected("the gateway has not answered for every site")
}

impl Tally {
    fn add(&mut self, line: &SiteLine, site: &SiteEnrollmentCodes) {
        self.codes += site.codes.len() as u64;
        self.reprinted += u64::from(site.reprinted);
        let expiries = site.codes.iter().filter_map(|it| it.expires_at);
        self.first_expiry = expiries
            .chain(self.first_expiry)
            .min_by_key(|it| it.seconds);
        if !site.error.is_empty() {
            self.left_out.add_site(line, &site.error);
        } else if site.closed {
            self.sites_closed += 1;
        } else if site.codes.is_empty() {
            self.sites_equipped += 1;
        } else {
            self.sites += 1;
        }
    }

    /// Says what has become of the codes, unless there can be none.
    fn stopped_by(&self, cause: Failure) -> Failure {
        if self.codes == 0 && cause.exit != Exit::Unknown {
            return cause;
        }
        let codes = thousands(self.codes);
        let effect = format!("no file was written, but {codes} or more codes are open");
        cause
            .with_effect(&effect)
            .next("run it again: it prints the same codes, and adds only those that are missing")
    }

    fn render(&self, context: &CliContext, painter: Painter) -> String {
        let headline = match self.codes {
            0 => "no code was issued, and no file was written".to_owned(),
            codes => format!(
                "{} for {}: {}",
                counted(codes, "code"),
                counted(self.sites, "site"),
                self.files.join(" and ")
            ),
        };
        let style = if self.codes > 0 {
            Style::Good
        } else {
            Style::Warning
        };
        let mut lines = vec![painter.paint(style, &headline)];
        if self.codes > 0 {
            let first = time::short(self.first_expiry, &context.time_zone);
            lines.push(format!("each works once; the first expires at {first}"));
        }
        for (count, one, several, rest) in [
            (
                self.reprinted,
                "code was",
                "codes were",
                "open already: same text, same last day",
            ),
            (
                self.sites_equipped,
                "site has",
                "sites have",
                "enough tills",
            ),
            (self.sites_closed, "site is", "sites are", "closed"),
        ] {
            lines
                .extend((count > 0).then(|| format!("{} {rest}", counted_as(count, one, several))));
        }
        self.left_out.render(lines, painter)
    }
}
