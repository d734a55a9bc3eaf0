//! `quorate admin register import`: plans, checks the plan, and writes.
//!
//! Invariant: every stop but the last comes before the first row is written. The last one comes before the first holder is ended.

mod origin;
mod report;
mod stops;

use std::path::PathBuf;

use clap::Args;
use jiff::civil::Date;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    process,
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::{output::counted_as, time},
};
use quorate_proto::{
    admin::{
        CountRegisterRequest, EndLackingRequest, ImportState, ListImportsResponse, RegisterImport,
        count_register_request::Only,
    },
    ids::ProgramId,
    program::Program,
};
use quorate_setup::{
    register_file::{RegisterFile, day_of, unreadable},
    register_import::{self, Importer, Pass},
};
use quorate_tables::{Damage, register::counts_members};

use self::{report::Report, stops::Stops};
use super::count::{self, Counts};

#[derive(Args, Debug)]
pub(crate) struct ImportArgs {
    /// CSV, .xlsx, .xls or .ods with the columns id and class, and optionally members, first_day, until, then, own_site and feed_reference
    file: PathBuf,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// The day whose state the file has. Rows of later files, and corrections from that day on, stay [default: the day on which
    /// the file was last changed; where the guards require a date, that of an earlier import of the same file]
    #[arg(long, value_name = "DATE", value_parser = time::parse_date)]
    dated: Option<Date>,

    /// The scheme of the IDs [default: the program's only one, or else the context's]
    #[arg(long, value_name = "SCHEME")]
    id_scheme: Option<String>,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Import only the rest of a file: earlier lines are only checked. With --all-sheets, line 5 of the second sheet is 20000005
    #[arg(long, value_name = "N", default_value_t = 1)]
    from_line: u64,

    /// Check every row and show the effect, but change nothing
    #[arg(long)]
    dry_run: bool,

    /// The file has every holder of its ID scheme whom files list: end the rations of those that it lacks
    #[arg(long, conflicts_with = "from_line")]
    complete: bool,

    /// With --complete: also end holders whom only a portal or an operator has added
    #[arg(long, requires = "complete")]
    end_unlisted: bool,

    /// Go on even if a large share of the holders is ended, reduced, given more members or another class, or made permanent
    #[arg(long)]
    allow_mass_change: bool,

    /// With --complete: go on even if holders are ended whose rows do not know their ID scheme
    #[arg(long)]
    allow_unknown_schemes: bool,

    /// Import the valid rows although others are bad. The exit code is still 2
    #[arg(long, conflicts_with = "complete")]
    skip_bad_rows: bool,

    /// Go on although a file of a later day has other values for some rows, which then stay
    #[arg(long)]
    keep_newer_rows: bool,

    /// As the second operator: approve and make the import with this number, from your own copy of its file
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    approve: Option<u32>,

    #[command(flatten)]
    table: TableArgs,
}

/// Where the date of a file comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DatedBy {
    Operator,
    /// The import with this number has had the same bytes.
    Original(u32),
    FileSystem,
}

/// One run of the command.
struct Run<'c> {
    args: &'c ImportArgs,
    importer: Importer<'c>,
    report: Report,
    /// By the option, or by the proposal that this run approves.
    ends_unlisted: bool,
    /// The rows that are written so far.
    done: Pass,
}

pub(super) async fn run(args: ImportArgs, context: &CliContext) -> Result<Exit, Failure> {
    let path = &args.file;
    let source = args.sheets.choose(args.table.open(path)?).buffered();
    let source = source.map_err(|error| unreadable(path, &error))?;
    let program = super::with_register(context.program(args.program)?, context).await?;
    let history = register_import::history(&program, context).await?;
    let now_ms = context.now_ms();
    let dated = args.dated.unwrap_or_else(|| day_of(path, &program, now_ms));
    let file = RegisterFile {
        path: path.clone(),
        source,
        scheme: scheme(args.id_scheme.clone(), &program, context)?,
        program,
        from_line: args.from_line,
        repeats: Default::default(),
    };
    let mut run = Run {
        report: Report::new(&file, args.dry_run, args.complete)?,
        ends_unlisted: args.end_unlisted,
        importer: Importer {
            context,
            file,
            dated: dated.to_string(),
        },
        args: &args,
        done: Pass::default(),
    };
    let interrupted = process::shutdown_signal()?;
    let imported = tokio::select! {
        biased;
        imported = run.import(history) => imported,
        () = interrupted => Err(Failure::new(Exit::Unknown, "it was interrupted")),
    };
    imported.map_err(|cause| run.stopped_by(cause))?;
    let report = &run.report;
    context
        .output
        .print(report, |painter| report.render(painter))?;
    let is_held_up = report.would_stop.is_some() || report.awaits_approval;
    Ok(Exit::complete(report.left_out_count == 0 && !is_held_up))
}

/// The scheme of the IDs in a file.
pub(in crate::admin) fn scheme(
    named: Option<String>,
    program: &Program,
    context: &CliContext,
) -> Result<String, Failure> {
    let schemes: Vec<_> = program.id_scheme_names().collect();
    let scheme = match (&named, &schemes[..]) {
        (Some(named), _) => named.as_str(),
        (None, [only]) => *only,
        (None, _) => context.file.value.id_scheme.as_str(),
    };
    if !schemes.contains(&scheme) {
        let what = format!(
            "program {} has the ID schemes {}",
            program.id(),
            schemes.join(", ")
        );
        return Err(Failure::usage(what).next("name that of the file with --id-scheme"));
    }
    Ok(scheme.to_owned())
}

impl Run<'_> {
    async fn import(&mut self, mut history: ListImportsResponse) -> Result<(), Failure> {
        let guards = super::guards::in_force(history.guards.take());
        let (imports, context) = (&history.imports, self.importer.context);
        let now_ms = context.now_ms();
        let origin = origin::inherit(&mut self.importer.file, &history, now_ms);
        let dated_by = self.recall(imports, guards.date_required).await?;
        let mut plan = self.importer.plan(self.ends_unlisted).await?;
        self.note(&plan)?;
        if plan.rows() == 0 {
            return Ok(());
        }
        let standing = || imports.iter().filter(|it| super::history::stands(it));
        let has_schemes = self.importer.file.program.id_scheme_names().count() > 1;
        let stops = Stops {
            guards,
            counts_members: counts_members(&self.importer.file.program),
            keeps_newer_rows: self.args.keep_newer_rows,
            newer: standing()
                .find(|it| it.dated > self.importer.dated)
                .map(|it| (it.number, it.dated.clone())),
            last: standing()
                .next()
                .map(|it| (it.number, it.added + it.changed + it.ended + it.lacking)),
            doubts_schemes: has_schemes && !standing().any(|it| it.is_complete),
            allows_unknown_schemes: self.args.allow_unknown_schemes,
            is_complete: self.report.complete,
            allows_mass_change: self.args.allow_mass_change,
            dated_by,
        };
        let mut register = Counts::default();
        // A small file of changes can have the same header, and must not hide the list before it.
        let last_list = origin.filter(|it| stops::lists_all(it));
        let last_list =
            last_list.or_else(|| origin.and_then(|_| standing().find(|it| stops::lists_all(it))));
        let relisted = last_list.filter(|earlier| stops.replaces_ids(&plan, earlier));
        if stops.needs_count(&plan) || relisted.is_some() {
            register = self
                .count(Only::EndableBy(self.importer.dated.clone()))
                .await?;
        }
        if stops.is_complete {
            self.report.plan_lacking(&register, &plan);
            plan.findings
                .suspect_missed_sheet("a complete file would end its holders");
        }
        self.report.note_date(dated_by);
        let lacking = self.report.lacking;
        let holders = register.holders();
        let unlisted = register.without(&plan).holders();
        if let Some(sign) = relisted.and_then(|earlier| stops::new_ids(&plan, earlier, unlisted)) {
            plan.findings.suspect(Damage::NewIds, || sign);
        }
        let mut hazards = Vec::from_iter(stops.undated(&plan, lacking));
        hazards.extend(stops.incomplete(&plan));
        hazards.extend(self.hazards_of_file(&plan));
        hazards.extend(stops.outdated(&plan));
        hazards.extend(stops.unknown_schemes(lacking.min(register.of_unknown_scheme)));
        hazards.extend(stops.mass_change(&plan, lacking, holders));
        if !self.args.dry_run {
            let may_stop = hazard::check(hazards.clone()).is_err();
            let output = self.importer.context.output;
            output.print_progress(&self.report.render_plan(may_stop));
        }
        self.decide(hazards, &plan)?;
        if self.args.dry_run {
            return Ok(());
        }
        let (sha256, approves) = (&self.report.sha256, self.args.approve.unwrap_or(0));
        let begun = self
            .importer
            .begin(&plan, sha256, stops.is_complete, approves);
        let import = begun.await?;
        self.report.number = Some(import.number);
        if import.state() == ImportState::AwaitsApproval {
            self.report.awaits_approval = true;
            return Ok(());
        }
        self.importer
            .write(import.number, &plan, &mut self.done)
            .await?;
        self.report.set_rows(&self.done);
        if stops.is_complete {
            self.end_lacking(&import, &stops, holders).await?;
        }
        Ok(())
    }

    /// What is wrong with the file, whatever the register holds.
    fn hazards_of_file(&self, plan: &Pass) -> Vec<Hazard> {
        let mut hazards = self.args.table.hazards(&plan.findings.suspicions);
        // A complete file has a stop of its own for them.
        let bad_row = self.report.first_bad_row();
        hazards.extend(bad_row.filter(|_| !self.report.complete).map(|first| {
            let rows = counted_as(plan.left_out(), "row is", "rows are");
            let effect = format!("{rows} bad, the first at {first}");
            Hazard::new(effect, "--skip-bad-rows", self.args.skip_bad_rows)
        }));
        hazards
    }

    /// Fails if the import must stop. A dry run puts the reason into its report instead, which still shows the effect.
    fn decide(&mut self, hazards: Vec<Hazard>, plan: &Pass) -> Result<(), Failure> {
        if !self.args.dry_run {
            hazard::confirm(hazards)?;
        } else if let Err(stop) = hazard::check(hazards) {
            self.report.would_stop = Some(stop.to_string());
            return Ok(());
        }
        self.args.table.save(&plan.findings.dialect)
    }

    /// Takes the date and whether the file is complete from a proposal. If the file system may not date the file, an earlier import of
    /// the same bytes does.
    async fn recall(
        &mut self,
        newest_first: &[RegisterImport],
        is_date_required: bool,
    ) -> Result<DatedBy, Failure> {
        let (args, sha256) = (self.args, &self.report.sha256);
        if let Some(number) = args.approve {
            let proposal = newest_first
                .iter()
                .find(|it| it.number == number)
                .ok_or_else(|| {
                    Failure::usage(format!("there is no import {number}"))
                        .next("list them with `quorate admin register imports`")
                })?;
            self.report.complete |= proposal.is_complete;
            self.ends_unlisted |= proposal.ends_unlisted;
            if args.dated.is_none() {
                self.importer.dated.clone_from(&proposal.dated);
            }
        }
        if args.dated.is_some() || args.approve.is_some() {
            return Ok(DatedBy::Operator);
        }
        let Importer { file, context, .. } = &self.importer;
        let original = register_import::original(&file.program, sha256, context).await?;
        let Some(original) = original.filter(|_| is_date_required) else {
            return Ok(DatedBy::FileSystem);
        };
        self.importer.dated.clone_from(&original.dated);
        Ok(DatedBy::Original(original.number))
    }

    /// Reports the first pass over the file.
    fn note(&mut self, pass: &Pass) -> Result<(), Failure> {
        if pass.rows() == 0 && pass.left_out() == 0 {
            let (path, line) = (self.args.file.display(), self.args.from_line);
            let from = (line > 1).then(|| format!(" from line {line} on"));
            return Err(Failure::usage(format!(
                "{path} has no rows{}",
                from.unwrap_or_default()
            )));
        }
        self.report.dated.clone_from(&self.importer.dated);
        self.report.set_rows(pass);
        let file = &self.importer.file;
        if pass.rows() == 0 && file.program.id_scheme_names().count() > 1 {
            self.report.note_scheme(&file.scheme);
        }
        Ok(())
    }

    /// The register may have changed since the plan, so the holders that the file lacks are counted again.
    async fn end_lacking(
        &mut self,
        import: &RegisterImport,
        stops: &Stops,
        holders: u64,
    ) -> Result<(), Failure> {
        let lacking = self.count(Only::LackingIn(import.number)).await?;
        let planned = self.report.lacking;
        self.report.set_lacking(lacking);
        hazard::check(stops.incomplete(&self.done))?;
        // The operator has already answered for the planned number.
        if self.report.lacking > planned {
            hazard::check(stops.mass_change(&self.done, self.report.lacking, holders))?;
        }
        if import.state() == ImportState::Done && self.report.lacking == 0 {
            return Ok(());
        }
        let request = EndLackingRequest {
            program: self.report.program.clone(),
            number: import.number,
        };
        let context = self.importer.context;
        let step = async || {
            let ended = context.change(request.clone(), AdminClient::end_lacking);
            Ok(ended.await?.import.unwrap_or_default())
        };
        super::history::until_scanned(step, context).await.map(drop)
    }

    async fn count(&self, only: Only) -> Result<Counts, Failure> {
        // The count for an import that has begun already leaves out whom it spares.
        let scheme = matches!(only, Only::EndableBy(_)).then_some(&*self.importer.file.scheme);
        let request = CountRegisterRequest {
            program: self.report.program.clone(),
            only: Some(only),
            // A file of changes ends nobody, and is measured against the whole register.
            ends_unlisted: self.ends_unlisted || !self.report.complete,
            from: 0,
        };
        count::count(request, scheme, self.importer.context).await
    }

    /// Says how to continue, if any row may be in place.
    fn stopped_by(&self, cause: Failure) -> Failure {
        let Some(number) = self.report.number else {
            return cause;
        };
        let effect =
            format!("import {number} stopped, and some or all of its rows may be in place");
        let advice = cause.next.as_deref().filter(|_| cause.exit == Exit::Usage);
        let advice = advice.unwrap_or("run it again, and it keeps its number");
        let next = format!("{advice}; `quorate admin register undo {number}` takes it back");
        // The code for an outage would say that nothing was done.
        let exit = match cause.exit {
            Exit::Unavailable if self.done.rows() > 0 => Exit::Unknown,
            exit => exit,
        };
        Failure { exit, ..cause }.with_effect(&effect).next(next)
    }
}
