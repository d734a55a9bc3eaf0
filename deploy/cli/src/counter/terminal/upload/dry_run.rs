//! `--dry-run`: shows how each line is read, and which would be refused or held back. Records nothing.

use indicatif::ProgressBar;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Painter, Style, table},
        time,
    },
};
use quorate_core::limits::{RETENTION_MS, SLIP_AHEAD_MS_MAX};
use quorate_proto::{
    time::timestamp,
    v1::{ProgramSummary, SlipRejection},
};
use quorate_tables::paper_list::Line;
use serde::Serialize;

use super::{
    earlier_sales::{EarlierSales, Found},
    is_one_visit,
    report::{CsvRecord, LeftOut, ListFormat},
};

/// Persons who are looked up. No sale gives these look-ups back, and the upload that follows needs some of the 120.
const LOOKUPS_MAX: usize = 80;

/// The document of `-o json`.
#[derive(Serialize)]
struct Document {
    dry_run: bool,
    program: String,
    lines: Vec<ReadLine>,
    #[serde(flatten)]
    left_out: LeftOut,
}

/// A line that would be uploaded.
#[derive(Serialize)]
struct ReadLine {
    line: u64,
    /// Its own, or that of its basket.
    request_id: String,
    sold_at_ms: i64,
    product: String,
    quantity: u32,
    /// `quantity` exactly, if the program takes lines.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimal_quantity: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exception: Option<String>,
    proxy_ground: String,
    check_digit_fits: bool,
    /// Whether it would be a duplicate. `None`: it was not compared with the ledger.
    is_recorded: Option<bool>,
    /// Its sale was recorded and undone, and would stay so.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_undone: bool,
    /// The request id of the open sale that it settles.
    #[serde(skip_serializing_if = "Option::is_none")]
    settles: Option<String>,
    /// The products of its sale, if that has several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    basket: Vec<String>,
}

pub(super) async fn run(
    mut lines: Vec<Line>,
    mut left_out: LeftOut,
    program: &ProgramSummary,
    mut earlier: EarlierSales<'_>,
    format: ListFormat,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let now_ms = context.now_ms();
    lines.retain(|line| {
        let rejection = rejection(line, now_ms).filter(|_| !earlier.is_uploaded(line));
        if let Some(rejection) = rejection {
            let message = format!("it would be rejected: {}", rejection.text());
            left_out.add(line.number, "date", message);
        }
        rejection.is_none()
    });
    let visits = lines.chunk_by_mut(is_one_visit);
    let mut unchecked: Vec<_> = visits.filter(|it| earlier.needs_look_up(it)).collect();
    let not_compared = unchecked.split_off(unchecked.len().min(LOOKUPS_MAX));
    let no_bar = ProgressBar::hidden();
    let found = earlier
        .look_up(unchecked, &left_out.sheets, &no_bar)
        .await?;
    for visit in not_compared {
        earlier.assume_new(visit);
    }
    left_out.notes.extend(earlier.notes(&left_out.sheets));
    lines.sort_by_key(|line| line.number);
    let lines = lines.iter().filter_map(|line| {
        let is_recorded = match found.get(&line.number) {
            Some(Found::Other(why)) => {
                left_out.hold_back(line.number, why);
                return None;
            }
            Some(found) => Some(*found == Found::Itself),
            None => earlier.is_uploaded(line).then_some(true),
        };
        Some(ReadLine::new(line, is_recorded, &earlier, now_ms))
    });
    let document = Document {
        dry_run: true,
        program: program.id.clone(),
        lines: lines.collect(),
        left_out,
    };
    if format.has_records(context) {
        let records = document.lines.iter().map(ReadLine::as_record);
        document.left_out.print_records(records, format, context)?;
    } else {
        let as_text = |painter| as_text(&document, painter, context);
        context.output.print(&document, as_text)?;
    }
    Ok(Exit::complete(document.left_out.count() == 0))
}

/// Why the ledger would reject the line, by this machine's clock.
fn rejection(line: &Line, now_ms: i64) -> Option<SlipRejection> {
    match line.sale.sold_at_ms - now_ms {
        ahead_ms if ahead_ms <= -RETENTION_MS => Some(SlipRejection::TooOld),
        ahead_ms if ahead_ms > SLIP_AHEAD_MS_MAX => Some(SlipRejection::InTheFuture),
        _ => None,
    }
}

fn as_text(document: &Document, painter: Painter, context: &CliContext) -> String {
    let undone = document.lines.iter().filter(|line| line.is_undone).count();
    let count = |is_recorded| {
        let lines = document.lines.iter().filter(|line| !line.is_undone);
        lines.filter(|line| line.is_recorded == is_recorded).count()
    };
    let summary = format!(
        "dry run for program {}: {} new, {} duplicate, {undone} undone, {} not compared with the ledger; nothing was recorded",
        document.program,
        count(Some(false)),
        count(Some(true)),
        count(None),
    );
    let rows = document.lines.iter().map(|line| {
        [
            document.left_out.sheets.short(line.line),
            time::short(timestamp(line.sold_at_ms), &context.time_zone),
            line.product.clone(),
            line.decimal_quantity
                .clone()
                .unwrap_or_else(|| line.quantity.to_string()),
            format!(
                "{} {}",
                line.proxy_ground,
                line.exception.as_deref().unwrap_or_default()
            )
            .trim()
            .to_owned(),
            line.outcome(),
        ]
    });
    let head = ["line", "sold", "product", "units", "ground", "outcome"];
    let summary = painter.paint(Style::Strong, &summary);
    document
        .left_out
        .around(&summary, &table(head, &[0, 3], rows), painter)
}

impl ReadLine {
    fn new(
        line: &Line,
        is_recorded: Option<bool>,
        earlier: &EarlierSales<'_>,
        now_ms: i64,
    ) -> Self {
        let sale = &line.sale.sale;
        let reading = sale.citizen.read(now_ms).ok().flatten();
        let ground = sale.proxy.as_ref().map(|proxy| proxy.ground.to_string());
        let basket = earlier.basket_of(line);
        let goods = basket.iter().flat_map(|it| it.goods());
        Self {
            line: line.number,
            request_id: basket
                .map_or(line.sale.request_id, |it| it.request_id)
                .to_string(),
            sold_at_ms: line.sale.sold_at_ms,
            product: sale.product.map(|id| id.to_string()).unwrap_or_default(),
            quantity: sale.quantity,
            decimal_quantity: line.exact.map(|it| it.quantity.to_string()),
            exception: line.exception.map(|it| it.to_string()),
            proxy_ground: ground.unwrap_or_default(),
            check_digit_fits: reading.is_none_or(|reading| reading.check_digit_fits),
            is_recorded,
            is_undone: earlier.is_undone(line),
            settles: earlier.settled_by(line).map(|sale| sale.to_string()),
            basket: goods.map(|it| it.to_message().product).collect(),
        }
    }

    fn outcome(&self) -> String {
        let outcome = match self.is_recorded {
            _ if self.is_undone => "NOT COUNTED: undone",
            Some(true) => "duplicate",
            Some(false) if self.settles.is_some() => "settles an open sale",
            Some(false) => "new",
            None => "valid",
        };
        let outcome = match &self.basket[..] {
            [] => outcome.to_owned(),
            products => format!("{outcome}, in a basket of {}", products.join("+")),
        };
        if self.check_digit_fits {
            return outcome;
        }
        format!("{outcome} (note: the check digit of the ID does not fit)")
    }

    fn as_record(&self) -> CsvRecord {
        let (line, request_id) = (self.line.to_string(), self.request_id.clone());
        [line, request_id, "DRY_RUN".to_owned(), self.outcome()]
    }
}
