//! `quorate admin sites import`.

use std::{collections::HashMap, path::PathBuf};

use clap::Args;
use quorate_client::{AdminClient, Operator};
use quorate_files::sites::SitesFile;
use quorate_proto::admin::{ImportSitesResponse, ListSitesRequest, Site};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    sheet_args::SheetArgs,
    sites_file,
    ui::{
        json,
        output::{Painter, Style, counted, counted_as, facts, table, thousands},
        progress,
    },
};
use serde_json::json;

/// Bad rows that are listed as text; JSON has all that the reader keeps.
const BAD_ROWS_LISTED: usize = 20;

#[derive(Args, Debug)]
pub(crate) struct ImportArgs {
    /// CSV, .xlsx, .xls or .ods with the columns addr, code, latitude, longitude, name, type, and optionally region
    file: PathBuf,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Count what would be added and replaced, and change nothing
    #[arg(long)]
    dry_run: bool,

    /// Has no effect: a row that was left out always gives exit code 2
    #[arg(long = "strict")]
    _strict: bool,
}

pub(super) async fn run(args: ImportArgs, context: &CliContext) -> Result<Exit, Failure> {
    let file = sites_file::read_sheet(&args.file, &args.sheets)?;
    let operator = context.operator()?;
    let changes = if args.dry_run {
        compare(&file.sites, &operator, context).await?
    } else {
        import(&file.sites, &operator, context).await?
    };
    let mut value = json::value(&changes);
    value["dry_run"] = json!(args.dry_run);
    value["without_coordinates"] = json!(file.without_coordinates());
    value["without_region"] = json!(file.without_region());
    value["left_out"] = json!(file.bad_rows);
    value["left_out_count"] = json!(file.bad_count);
    value["notes"] = json!(file.notes);
    if !file.sheets.is_empty() {
        value["sheets"] = json!(file.sheets);
    }
    let render = |painter| render(&changes, &file, args.dry_run, painter);
    context.output.print(&value, render)?;
    Ok(match file.bad_count {
        0 => Exit::Ok,
        _ => Exit::Usage,
    })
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

/// What an import would change.
async fn compare(
    sites: &[Site],
    operator: &Operator,
    context: &CliContext,
) -> Result<ImportSitesResponse, Failure> {
    let mut new: HashMap<_, _> = sites.iter().map(|site| (&*site.code, site)).collect();
    let mut changes = ImportSitesResponse::default();
    let (method, time_limit) = (AdminClient::list_sites, context.full_read_time_limit());
    let mut pages = operator
        .pages(ListSitesRequest {}, method, time_limit)
        .await?;
    while let Some(page) = pages.next().await? {
        for known in page.sites.into_iter().filter_map(|listed| listed.site) {
            match new.remove(&*known.code) {
                Some(site) if *site == known => changes.unchanged += 1,
                Some(_) => changes.replaced += 1,
                None => {}
            }
        }
    }
    changes.added = u32::try_from(new.len()).unwrap_or(u32::MAX);
    Ok(changes)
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
    for note in &file.notes {
        text.push('\n');
        text.push_str(&painter.paint(Style::Warning, &format!("note: {note}")));
    }
    text
}
