//! `quorate admin sites import`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueEnum};
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard,
    sheet_args::SheetArgs,
    sites_file,
    table_args::TableArgs,
    ui::{
        json,
        output::{Painter, Style, counted, counted_as, facts, table, thousands},
        progress,
    },
};
use quorate_policy::stored;
use quorate_proto::{
    admin::{ImportSitesResponse, ListSitesRequest, Site},
    program::{Names, Program},
};
use quorate_tables::sites::{SimilarCodes, SimilarCodesError, SitesFile, Types};
use serde_json::json;

/// Bad rows that are listed as text; JSON has all that the reader keeps.
const BAD_ROWS_LISTED: usize = 20;

/// How long a change of a site may take to reach a gateway's list: twice the longest pause of a shard's feed.
const LIST_DELAY: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct ImportArgs {
    /// CSV, .xlsx, .xls or .ods with the columns code, name, addr and type, and optionally latitude, longitude and region
    file: PathBuf,

    #[command(flatten)]
    sheets: SheetArgs,

    /// The type of new sites whose rows have none, as a number or a name. The file then needs no column `type`
    #[arg(long, value_name = "TYPE")]
    default_type: Option<String>,

    /// What a new code means whose row looks like another site, as if a spreadsheet had changed the code [default: stop]
    #[arg(long, value_name = "MEANING", value_enum)]
    similar_codes: Option<Meaning>,

    /// Count what would be added and replaced, and change nothing
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    table: TableArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Meaning {
    /// That site, which keeps its code
    Same,
    /// Another site
    New,
}

pub(super) async fn run(args: ImportArgs, context: &CliContext) -> Result<Exit, Failure> {
    // A fault of the file is reported first, also without a cluster.
    let source = args.table.open(&args.file)?.local_to(&context.time_zone);
    let languages = languages(context).await;
    let types = Types {
        languages: languages.as_deref().unwrap_or_default(),
        default: args.default_type.as_deref(),
    };
    let mut file = sites_file::read_source(&args.file, args.sheets.choose(source), types)?;
    languages?;
    let operator = context.operator()?;
    let stored = stored_sites(context).await?;
    let meaning = args.similar_codes.map(|it| match it {
        Meaning::Same => SimilarCodes::Same,
        Meaning::New => SimilarCodes::New,
    });
    let planned = file
        .compare(&stored, meaning)
        .map_err(|error| stopped_by(&error))?;
    drop(stored);
    let hazards = args.table.hazards(&file.suspicions);
    if args.dry_run {
        hazard::refuse(hazards)?;
    } else {
        hazard::confirm(hazards)?;
    }
    args.table.save(&file.dialect)?;
    let changes = if args.dry_run {
        planned
    } else {
        import(&file.sites, &operator, context).await?
    };
    let mut value = json::value(&changes);
    value["dry_run"] = json!(args.dry_run);
    value["without_coordinates"] = json!(file.without_coordinates());
    value["without_region"] = json!(file.without_region());
    value["left_out"] = json!(file.bad_rows);
    value["left_out_count"] = json!(file.bad_count);
    value["dialect"] = json!(file.dialect);
    value["notes"] = json!(file.notes);
    if !file.sheets.is_empty() {
        value["sheets"] = json!(file.sheets);
    }
    let render = |painter| render(&changes, &file, args.dry_run, painter);
    context.output.print(&value, render)?;
    Ok(Exit::complete(file.bad_count == 0))
}

async fn import(
    sites: &[Site],
    operator: &Operator,
    context: &CliContext,
) -> Result<ImportSitesResponse, Failure> {
    let bar = progress::counter("sites", sites.len() as u64, context.output);
    let show = |done| bar.set_position(done as u64);
    let changes = operator.import_sites(sites, context.time_limit, show).await;
    bar.finish_and_clear();
    Ok(changes?)
}

/// The names of all programs. A program that this build cannot read has none.
async fn languages(context: &CliContext) -> Result<Vec<Names>, Failure> {
    let programs = stored::listed(context).await?.programs.into_iter();
    let programs = programs.filter_map(|program| Program::try_from(program).ok());
    Ok(programs.flat_map(|it| it.languages().to_vec()).collect())
}

/// All sites, with those of an import that has ended just before this one.
async fn stored_sites(context: &CliContext) -> Result<Vec<Site>, Failure> {
    context.env.sleep(LIST_DELAY).await;
    let pages = context.pages(ListSitesRequest::default(), AdminClient::list_sites);
    let (mut pages, mut sites) = (pages.await?, Vec::new());
    while let Some(page) = pages.next().await? {
        sites.extend(page.sites.into_iter().filter_map(|listed| listed.site));
    }
    Ok(sites)
}

fn stopped_by(error: &SimilarCodesError) -> Failure {
    let remedy = match error {
        SimilarCodesError::Undecided(_) => {
            "`--similar-codes same` imports such a row under the code that its site has, and `--similar-codes new` adds a second site"
        }
        SimilarCodesError::NotUnique(_) => {
            "these rows and sites do not match one to one: correct their codes or delete the repeated rows, or give `--similar-codes new`"
        }
    };
    Failure::usage(format!("nothing was imported: {error}")).next(remedy)
}

fn render(
    answer: &ImportSitesResponse,
    file: &SitesFile,
    is_dry_run: bool,
    painter: Painter,
) -> String {
    let [added, replaced, unchanged] =
        [answer.added, answer.replaced, answer.unchanged].map(u64::from);
    let bad_rows = &file.bad_rows;
    let count = added + replaced + unchanged;
    let headline = if is_dry_run {
        let sites = counted(count, "site");
        format!("dry run: {sites} would be in place; nothing was changed")
    } else {
        format!("{} in place", counted_as(count, "site is", "sites are"))
    };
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
        ("left out", thousands(file.bad_count as u64)),
    ]));
    if !bad_rows.is_empty() {
        let rows = bad_rows
            .iter()
            .take(BAD_ROWS_LISTED)
            .map(|row| [file.sheets.short(row.line), row.fault.clone()]);
        text.push_str("\n\n");
        text.push_str(&painter.paint(Style::Warning, "these rows were left out:"));
        text.push('\n');
        text.push_str(&table(["line", "why"], &[0], rows));
    }
    if file.bad_count > BAD_ROWS_LISTED {
        let (more, kept) = (file.bad_count - BAD_ROWS_LISTED, bad_rows.len());
        text.push_str(&format!("\nand {more} more: `-o json` lists {kept}"));
    }
    text.push_str(&format!("\n{}", file.dialect));
    for note in &file.notes {
        text.push('\n');
        text.push_str(&painter.paint(Style::Warning, &format!("note: {note}")));
    }
    text
}
