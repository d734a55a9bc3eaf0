//! `quorate terminal upload`: uploads a list of paper sales.
//!
//! Visits are compared with the ledger and recorded a few at a time, the oldest first. The new lines of a visit become one sale.
//! Invariants: a doubt about the file stops all lines, and a doubt whether a line is recorded holds back only that line; uploading
//! the same file again, also from another terminal of the site or after an upgrade, counts no line twice; a line that was
//! corrected since, or typed twice, adds a second sale only with `--yes-for`; a sale that this terminal has undone stays undone; a
//! line beside an open sale settles it with `--settle`, and is added to it only with `--yes-for`.

mod corrected_lines;
mod dry_run;
mod earlier_sales;
mod hazards;
mod list_baskets;
mod packing;
mod pump_sales;
mod report;
mod same_sale;
mod send;

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    path::PathBuf,
};

use clap::Args;
use indicatif::ProgressBar;
use quorate_client::{NationalId, PaperSale, ReadError, SignedSlip, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard,
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::progress,
};
use quorate_core::limits::RETENTION_MS;
use quorate_link::SealingKey;
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    status::ErrorReason,
    time::{timestamp, unix_ms},
    v1::{ProgramSummary, SlipOutcome, SlipRejection, UploadSlipsResponse},
};
use quorate_tables::paper_list::{self, Basket, Baskets, Line, ListContext, PaperList, Typos};
use quorate_terminal::{JournalError, SharedJournal};

use super::{
    answers, list_journal, open, read_slips, resend,
    uploaded_lines::{self, UploadedLine},
};
use earlier_sales::{EarlierSales, Found};
use list_baskets::ListBaskets;
use packing::Packing;
use report::{LeftOut, ListFormat};

pub(super) use send::upload;

/// Persons who are looked up before their lines are recorded, which gives the look-ups back. With those of a dry run, this stays
/// below the 120 that a gateway allows by default.
const LOOKUPS_AHEAD: usize = 32;

/// Lines that are recorded together if few need a look-up.
const BATCH_LINES: usize = 2048;

/// Gateways count a device's paper sales by the day in UTC.
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// The format of the file.
const UPLOAD_HELP: &str = "\
A header names the columns: date, time, id, quantity and, if needed, proxy_reason and product (or 날짜, 시각,
주민등록번호, 수량, 대리사유, 품목), in any order; times are in the context's time zone.
Uploading the same file again counts no sale twice, whichever terminal of the site does it.
If the program allows it, a quantity may have decimals, and a column exception may name a ground.
Lines with the same ID and time are one visit, and are recorded as one basket if the program allows that.
If the program has several products, each line needs one. An invalid line, or a sign of damage such as rounded
IDs or hidden rows, stops the whole list before anything is recorded.

A line is held back if it seems to correct one that was uploaded before: this site has another paper sale to the
same person on the same day or at the same time of another day, or this terminal has uploaded a line of the same
time that this one seems to replace, also in another file. So is a line that is typed twice, or that this site
sold online within 15 minutes, or whose buyer has a slip that still waits on this terminal.
--yes-for uploads it as a sale of its own. The check looks up every person, and the
gateway limits that: by default, after 120 visits that were not recorded, each further one takes a second.

A line is also held back if this site has an open sale of that product to the same person, such as a pump that was
authorised and never settled. --settle records the line as what was handed over of that sale.

The file contains readable national IDs. Keep it private, and delete it when every line is recorded. The
terminal keeps the lines with encrypted IDs for 35 days, and uploads them again if the cluster is restored.";

#[derive(Args, Debug)]
#[command(after_help = UPLOAD_HELP)]
pub(crate) struct UploadArgs {
    /// The list as CSV, .xlsx, .xls or .ods: date,time,id,quantity,proxy_reason
    #[arg(value_name = "FILE")]
    file: PathBuf,

    #[command(flatten)]
    sheets: SheetArgs,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// The product of all lines [default: that of each line]
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,

    /// The product of the lines that name none [default: the program's only one]
    #[arg(long, value_name = "ID", conflicts_with = "product")]
    default_product: Option<ProductId>,

    /// The scheme of the IDs [default: the program's only one; the context's if it has several or is in the older form]
    #[arg(long, value_name = "SCHEME")]
    id_scheme: Option<String>,

    /// Upload the visits of these lines although they seem to be recorded already, as in "7,12", or "Lima:7" on a sheet
    #[arg(long, value_name = "LINE,…", value_delimiter = ',')]
    yes_for: Vec<String>,

    /// Upload the valid lines although others are invalid. The exit code is still 2
    #[arg(long)]
    skip_bad_rows: bool,

    /// Let a line settle the open sale of the same person and product, instead of holding it back
    #[arg(long)]
    settle: bool,

    /// Go on although the times are read in the context's time zone, and the program's zone has another time
    #[arg(long)]
    other_time_zone: bool,

    /// Go on although this terminal's notes of earlier uploads cannot be read, so that a corrected ID would count as a second sale
    #[arg(long)]
    without_earlier_uploads: bool,

    /// Show how each line is read, and record nothing
    #[arg(long)]
    dry_run: bool,

    /// How the outcomes are printed; `-o json` prints one document
    #[arg(long, value_enum, default_value_t = ListFormat::Table)]
    format: ListFormat,

    #[command(flatten)]
    table: TableArgs,
}

pub(super) async fn run(args: UploadArgs, context: &CliContext) -> Result<Exit, Failure> {
    args.format.check(context)?;
    let terminal = context.terminal()?;
    // Gets the newest keys, and fails early if this device is not accepted.
    terminal
        .log_in(context.time_limit)
        .await
        .map_err(refused_login)?;
    let program = program(&args, &terminal, context)?;
    let (list, baskets, typos) = read(&args, &program, &terminal, context)?;
    let path = uploaded_lines::path(context)?;
    let (before, unreadable) = uploaded_lines::read(&path);
    let slips = read_slips(context)?;
    let hazards = hazards::of_list(&list, unreadable, &args, &program, context);
    if args.dry_run {
        // Its report lists the invalid lines, and then it fails too.
        hazard::refuse(hazards)?;
    } else {
        let invalid = hazards::of_invalid_lines(&list.findings, &args);
        hazard::confirm(hazards.into_iter().chain(invalid))?;
    }
    args.table.save(&list.findings.dialect)?;
    let (mut lines, mut left_out) = (list.lines, LeftOut::new(list.findings));
    if args.dry_run && left_out.count() > 0 && !args.skip_bad_rows {
        let note = "the upload would record nothing, because some lines are invalid";
        left_out.notes.push(note.to_owned());
    }
    let baskets = match baskets {
        Some(baskets) => Some(with_rule(baskets, &program, &terminal, context).await?),
        None => None,
    };
    let ledger_ms = baskets.as_ref().map(|it| it.ledger_ms);
    let confirmed = confirmed_visits(&args.yes_for, &lines, &left_out)?;
    let earlier = EarlierSales::new(&before, &mut lines, baskets, &args, &terminal, context);
    let earlier = earlier.with_confirmed(confirmed);
    earlier.hold_back_known(&before, &typos, &slips, &mut lines, &mut left_out);
    // If the device reaches its limit for a day, it is the last sales that wait.
    lines.sort_by_key(|line| (line.sale.sold_at_ms, line.visit));
    if args.dry_run {
        let kept = list_journal::read(context).unwrap_or_default();
        let earlier = earlier.with_journal(&kept);
        return dry_run::run(lines, left_out, &program, earlier, args.format, context).await;
    }
    let key = terminal.sealing_key().ok_or_else(unpublished)?;
    let journal = list_journal::open(context)?;
    resend::catch_up(&terminal, &journal, context).await;
    let mut upload = Upload {
        bar: progress::counter("lines", lines.len() as u64, context.output),
        terminal: &terminal,
        context,
        earlier,
        key,
        path,
        list: uploaded_lines::list_of(&before, &lines),
        journal,
        answers: BTreeMap::new(),
        left_out,
        too_old_until_ms: i64::MIN,
        ledger_ms,
    };
    let stopped_by = upload.all(&mut lines).await?;
    upload.bar.finish_and_clear();
    uploaded_lines::merge(&upload.path);
    let notes = upload.earlier.notes(&upload.left_out.sheets);
    upload.left_out.notes.extend(notes);
    report::print(&upload.answers, &upload.left_out, args.format, context)?;
    let file = args.file.display();
    let counts = |it: &UploadSlipsResponse| is_accepted(it) && it.undone_at.is_none();
    if upload.left_out.count() == 0 && upload.answers.values().all(counts) {
        tracing::warn!(%file, "the ledger has every line: delete this file, which contains readable IDs");
    } else {
        tracing::warn!(%file, "some lines do not count: keep this file and the paper until you have seen to them");
    }
    if let Some(error) = stopped_by {
        return Err(Failure::from(error).next("upload the same file again; no sale counts twice"));
    }
    Ok(match answers::exit(upload.answers.values()) {
        Exit::Unavailable => Exit::Unavailable,
        _ if upload.left_out.count() > 0 => Exit::Usage,
        exit => exit,
    })
}

/// The visits of the lines that `--yes-for` names.
fn confirmed_visits(
    named: &[String],
    lines: &[Line],
    left_out: &LeftOut,
) -> Result<BTreeSet<u64>, Failure> {
    let visit_of = |name: &String| {
        let found = lines
            .iter()
            .find(|it| left_out.sheets.short(it.number) == name.trim());
        found.map(|line| line.visit).ok_or_else(|| {
            Failure::usage("--yes-for names a line that is no valid line of this list")
                .next("name each line as the report does; --dry-run shows them")
        })
    };
    named.iter().map(visit_of).collect()
}

/// Whether two lines belong to one visit. The lines of a visit are adjacent once the list is sorted.
const fn is_one_visit(one: &Line, next: &Line) -> bool {
    one.visit == next.visit
}

fn refused_login(error: impl Into<Failure>) -> Failure {
    let failure = error.into();
    if failure.reason != Some(ErrorReason::SiteSuspended) {
        return failure;
    }
    failure.next("unlike a slip, a paper list needs look-ups: upload it once the site is resumed, or let the help desk settle open sales")
}

fn unpublished() -> Failure {
    Failure::unexpected("the gateway published no keys for paper sales")
        .next("use a client of the gateways' version")
}

/// The program of the list. It is never the cluster's default, which can change between two uploads.
fn program(
    args: &UploadArgs,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<ProgramSummary, Failure> {
    let id = context.program(args.program)?;
    let program = terminal.known_program(id).ok_or_else(|| {
        Failure::usage(format!("there is no program \"{id}\"")).next("name one with --program")
    })?;
    let products: Vec<_> = program
        .products
        .iter()
        .map(|product| &*product.id)
        .collect();
    let named = args.product.or(args.default_product);
    if let Some(product) = named.filter(|it| !products.contains(&it.as_str())) {
        let what = format!("program \"{id}\" has no product \"{product}\"");
        return Err(Failure::usage(what).next(format!("it has {}", products.join(", "))));
    }
    Ok(program)
}

fn read(
    args: &UploadArgs,
    program: &ProgramSummary,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<(PaperList, Option<Baskets>, Typos), Failure> {
    let (preferred, card_keys) = (&context.file.value.id_scheme, terminal.card_keys());
    let default = NationalId::for_program("", preferred, Some(program));
    let list = ListContext {
        summary: program,
        card_keys: &card_keys,
        site: terminal.site(),
        key: &terminal.paper_list_key().ok_or_else(unpublished)?,
        program: context.program(args.program)?,
        product: args.product,
        unnamed_product: args.default_product,
        scheme: args.id_scheme.as_deref().unwrap_or(default.scheme()),
        zone: &context.time_zone,
        now_ms: context.now_ms(),
    };
    let source = args.sheets.choose(args.table.open(&args.file)?);
    let read = paper_list::read(source, &list);
    let read = read
        .map_err(|error| Failure::usage(format!("cannot read {}: {error}", args.file.display())))?;
    Ok((read, Baskets::new(&list), Typos::new(&list)))
}

/// Reads the rule that says how many lines one sale may have.
async fn with_rule(
    baskets: Baskets,
    program: &ProgramSummary,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<ListBaskets, Failure> {
    let id = context.program(program.id.parse().ok())?;
    let rules = terminal.rules(id, context.time_limit).await?;
    let packing = Packing::new(&rules.periods, &program.products);
    let ledger_ms = rules.read_at.as_ref().and_then(unix_ms);
    let ledger_ms = ledger_ms.unwrap_or_else(|| context.now_ms());
    Ok(ListBaskets::new(baskets, packing, ledger_ms))
}

/// An upload in progress.
struct Upload<'a> {
    terminal: &'a Terminal,
    context: &'a CliContext,
    earlier: EarlierSales<'a>,
    key: SealingKey,
    /// Where the recorded lines are noted.
    path: PathBuf,
    /// Names this list in those notes.
    list: Option<String>,
    /// Keeps their slips.
    journal: SharedJournal,
    bar: ProgressBar,
    /// By line; `NOT_DECIDED` if there was no answer.
    answers: BTreeMap<u64, UploadSlipsResponse>,
    left_out: LeftOut,
    /// Lines before this time will be rejected, so their buyers are not looked up. Unix milliseconds.
    too_old_until_ms: i64,
    /// The ledger's time when the upload began, if it is known. Unix milliseconds.
    ledger_ms: Option<i64>,
}

impl Upload<'_> {
    /// Gives each line an answer or holds it back. Returns the error that ended it early.
    async fn all(&mut self, mut lines: &mut [Line]) -> Result<Option<ReadError>, Failure> {
        while !lines.is_empty() {
            let length = self.batch_length(lines);
            let (batch, rest) = lines.split_at_mut(length);
            if let Some(error) = self.batch(batch).await? {
                self.leave_waiting(rest, "not answered");
                return Ok(Some(error));
            }
            lines = self.skip_waiting_day(batch, rest);
        }
        Ok(None)
    }

    fn needs_look_up(&self, visit: &[Line]) -> bool {
        visit[0].sale.sold_at_ms >= self.too_old_until_ms && self.earlier.needs_look_up(visit)
    }

    /// The number of lines in the next batch, which has only whole visits.
    fn batch_length(&self, lines: &[Line]) -> usize {
        let (mut length, mut look_ups) = (0, 0);
        for visit in lines.chunk_by(is_one_visit) {
            look_ups += usize::from(self.needs_look_up(visit));
            if length >= BATCH_LINES || look_ups > LOOKUPS_AHEAD {
                break;
            }
            length += visit.len();
        }
        length
    }

    /// Compares visits with the ledger, and records the lines that are not held back.
    async fn batch(&mut self, lines: &mut [Line]) -> Result<Option<ReadError>, Failure> {
        let visits = lines.chunk_by_mut(is_one_visit);
        let unchecked = visits.filter(|it| self.needs_look_up(it)).collect();
        let sheets = &self.left_out.sheets;
        let found = match self.earlier.look_up(unchecked, sheets, &self.bar).await {
            Ok(found) => found,
            Err(error) => {
                self.leave_waiting(lines, "not answered");
                return Ok(Some(error));
            }
        };
        let (mut cleared, mut slips) = (Vec::new(), BTreeMap::new());
        for line in &*lines {
            if let Some(Found::Other(message)) = found.get(&line.number) {
                self.left_out.hold_back(line.number, message);
                self.bar.inc(1);
                continue;
            }
            let request_id = self.earlier.slip_id(line);
            if let Some(answer) = self.undone(request_id) {
                self.answers.insert(line.number, answer);
                self.bar.inc(1);
                continue;
            }
            match slips.entry(request_id) {
                Entry::Vacant(entry) => {
                    entry.insert(self.slip(line)?);
                }
                // The answer to a slip moves the bar by one line only.
                Entry::Occupied(_) => self.bar.inc(1),
            }
            cleared.push(line);
        }
        let (answers, stopped_by) =
            send::send(self.terminal, slips.clone(), &self.bar, self.context).await;
        if let Err(error) = self.keep(slips, &answers) {
            tracing::warn!(%error, "some lines are not kept: upload the file again if the cluster is restored");
        }
        let mut recorded = Vec::new();
        for line in cleared {
            let answer = answers.get(&self.earlier.slip_id(line));
            let answer = answer.map(|it| for_line(it, line, self.earlier.basket_of(line)));
            let answer = answer.unwrap_or_else(|| waiting(line, "not answered"));
            if is_accepted(&answer) {
                recorded.push(self.note_recorded(line));
            }
            // This machine's clock is believed only once the ledger has agreed with it. With baskets, it never is: a line that
            // is recorded without a look-up may count twice.
            if answer.rejection() == SlipRejection::TooOld {
                let own_clock = || self.context.now_ms();
                self.too_old_until_ms = self.ledger_ms.unwrap_or_else(own_clock) - RETENTION_MS;
            }
            self.answers.insert(line.number, answer);
        }
        uploaded_lines::append(&self.path, &recorded);
        Ok(stopped_by)
    }

    /// The slip of a line, or of its basket.
    fn slip(&self, line: &Line) -> Result<SignedSlip, Failure> {
        let sale = PaperSale {
            request_id: self.earlier.slip_id(line),
            ..line.sale.clone()
        };
        let basket = self.earlier.basket_of(line).map(Basket::goods);
        let goods = basket.as_deref().unwrap_or(line.exact.as_slice());
        let (by, env) = (self.terminal.identity(), &self.context.env);
        SignedSlip::write_lines(&sale, goods, line.exception, by, &self.key, env)
            .map_err(|error| Failure::usage(error.to_string()))
    }

    /// Closes the sale that a recorded line has settled, if this terminal lists it as open. Returns what is kept of the line.
    fn note_recorded(&self, line: &Line) -> UploadedLine {
        let settled = self.earlier.settled_by(line);
        if let Some(sale) = settled
            && let Some(journal) = open::journal_if_free(self.context)
        {
            journal.lock().note_handed_over(sale, line.exact.as_slice());
        }
        UploadedLine {
            list: self.list.clone(),
            settles: settled.map(|sale| sale.to_string()),
            basket: self
                .earlier
                .basket_of(line)
                .map(|it| it.request_id.to_string()),
            ..UploadedLine::from(&line.sale)
        }
    }

    /// The answer for a sale that this terminal has undone. It is not sent: a cluster that has lost both would record it as a sale.
    fn undone(&self, sale: RequestId) -> Option<UploadSlipsResponse> {
        let void = self.journal.lock().slips().undo(sale)?.answer.clone();
        let now = || timestamp(self.context.now_ms());
        Some(UploadSlipsResponse {
            request_id: sale.to_string(),
            outcome: SlipOutcome::Duplicate.into(),
            undone_at: Some(void.and_then(|it| it.decided_at).unwrap_or_else(now)),
            ..UploadSlipsResponse::default()
        })
    }

    /// Stores the slips that the cluster has accepted.
    fn keep(
        &self,
        slips: BTreeMap<RequestId, SignedSlip>,
        answers: &BTreeMap<RequestId, UploadSlipsResponse>,
    ) -> Result<(), JournalError> {
        let (mut journal, now_ms) = (self.journal.lock(), self.context.now_ms());
        for (request_id, slip) in slips {
            if let Some(answer) = answers.get(&request_id).filter(|it| is_accepted(it)) {
                journal.add_settled(slip, answer.clone(), now_ms)?;
            }
        }
        journal.sync()
    }

    /// If no line of a batch was decided, the device has reached its limit for that day. The look-ups for the day's other lines
    /// would not be given back, so these wait as well. Returns the lines after them.
    fn skip_waiting_day<'a>(&mut self, batch: &[Line], rest: &'a mut [Line]) -> &'a mut [Line] {
        let mut answers = batch.iter().filter_map(|it| self.answers.get(&it.number));
        let all_wait = answers.clone().all(answers::is_undecided);
        let (true, Some(answer), Some(last)) = (all_wait, answers.next_back(), batch.last()) else {
            return rest;
        };
        let day = |line: &Line| line.sale.sold_at_ms.div_euclid(DAY_MS);
        let length = rest.partition_point(|line| day(line) == day(last));
        let (same_day, rest) = rest.split_at_mut(length);
        self.leave_waiting(same_day, &answer.detail.clone());
        rest
    }

    fn leave_waiting(&mut self, lines: &[Line], detail: &str) {
        let answers = lines.iter().map(|it| (it.number, waiting(it, detail)));
        self.answers.extend(answers);
    }
}

fn is_accepted(answer: &UploadSlipsResponse) -> bool {
    answer.is_final() && answer.outcome() != SlipOutcome::Rejected
}

/// The answer to a slip as one of its lines shows it. The quantities in an answer are those of a basket's first product.
fn for_line(
    answer: &UploadSlipsResponse,
    line: &Line,
    basket: Option<&Basket>,
) -> UploadSlipsResponse {
    if basket.is_none_or(|it| it.lines[0].0 == line.sale.request_id) {
        return answer.clone();
    }
    UploadSlipsResponse {
        over_by: 0,
        remaining: 0,
        decimal_over_by: String::new(),
        decimal_remaining: String::new(),
        ..answer.clone()
    }
}

fn waiting(line: &Line, detail: &str) -> UploadSlipsResponse {
    UploadSlipsResponse {
        request_id: line.sale.request_id.to_string(),
        outcome: SlipOutcome::NotDecided.into(),
        detail: detail.to_owned(),
        ..UploadSlipsResponse::default()
    }
}
