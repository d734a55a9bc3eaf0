//! `quorate open`: founds the cluster of a directory, and gives it its program, its sites, its register and its first terminal.
//!
//! Invariants: a directory founds one cluster, and notes that before the cluster can sell (`docs/internals/adr/0023`); an
//! interrupted run can be repeated; after a complete one, nothing is changed again.

use std::{fs, io, path::Path};

use clap::Args;
use quorate_common::{
    config_file,
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    files, sites_file,
    ui::{
        output::{Output, Style, counted},
        time::{self, Span},
    },
};
use quorate_link::Env;
use quorate_proto::{admin::GetStatusResponse, program::Program};
use serde_json::json;

use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, DirArg, NO_ARCHIVE_FILE, PROGRAM_FILE, SITES_FILES, TERMINAL,
        bundle::ARCHIVER_FILE, shell_word,
    },
    first_day::{self, FirstDay},
    founding::Founder,
};

/// Exists once the cluster is founded.
const FOUNDED_FILE: &str = "founded";
const FOUNDED: &str = "This directory has founded its cluster. `quorate open` never founds another one while this file exists.\n";
/// Follows [`FOUNDED`] after a complete run.
const OPENED: &str = "The cluster was opened.\n";

/// The arguments of `quorate open`.
#[derive(Args, Debug)]
pub struct OpenArgs {
    #[command(flatten)]
    dir: DirArg,

    /// How long each step waits for the nodes and the gateway
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = time::parse_span)]
    wait: Span,
}

/// Opens the cluster of a directory, or continues an opening that was interrupted.
pub async fn run(
    args: OpenArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let dir = ClusterDir::open_current(&args.dir.dir)?;
    let context = |path: &Path| CliContext::at(path, common, output, env.clone());
    let terminal = dir.path(TERMINAL).join(CONTEXT_FILE);
    let terminal = terminal.exists().then(|| context(&terminal)).transpose()?;
    let operator = context(&dir.path(CONTEXT_FILE))?;
    let founder = Founder::of_context(&operator, args.wait)?;

    let path = dir.path(PROGRAM_FILE);
    let has_program = path.exists();
    // The file may have been edited since `init`, and must stop the command before the cluster is founded.
    let program = if has_program && !is_opened(notes(&dir)?.as_deref()) {
        Some(quorate_policy::for_founding(
            &path,
            &config_file::read_text(&path)?,
        )?)
    } else {
        None
    };
    let (status, was_open) = found(&dir, &founder, output).await?;
    if !was_open {
        // The terminal of a cluster that is restored comes with the backup.
        let terminal = terminal.as_ref().filter(|_| has_program);
        fill(&dir, program, &operator, terminal, &founder, output).await?;
        note_opened(&dir)?;
    }

    let id = &status.cluster_id;
    let steps = first_day::steps(&args.dir.dir)?;
    let terminal = terminal.as_ref().map(|it| &it.file.path);
    let result = json!({
        "cluster_id": id,
        "was_open": was_open,
        "operator_context": operator.file.path.display().to_string(),
        "terminal_context": terminal.map(|path| path.display().to_string()),
        "next": steps.iter().map(|(command, _)| command).collect::<Vec<_>>(),
    });
    output.print(&result, |painter| {
        let headline = if was_open {
            format!("cluster {id} was opened before; nothing was changed")
        } else if has_program {
            format!("cluster {id} is open")
        } else {
            format!("cluster {id} is founded and empty: it waits for `quorate restore`")
        };
        let mut text = painter.paint(Style::Good, &headline);
        text += &format!(
            "\n\n  quorate --context {} admin status",
            shell_word(&operator.file.path)
        );
        for (command, purpose) in &steps {
            let purpose = painter.paint(Style::Faint, &format!("# {purpose}"));
            text += &format!("\n  {purpose}\n  {command}");
        }
        text
    })?;
    Ok(Exit::Ok)
}

/// Founds the cluster unless the directory has done so, and waits for its leaders. Also returns whether it was opened before.
pub(crate) async fn found(
    dir: &ClusterDir,
    founder: &Founder,
    output: Output,
) -> Result<(GetStatusResponse, bool), Failure> {
    let marker = dir.path(FOUNDED_FILE);
    let noted = notes(dir)?;
    if noted.is_none() {
        step("founding the cluster", founder.found(), output).await?;
        files::replace(&marker, FOUNDED.as_bytes())?;
    }
    let leaders = step(
        "waiting for the leaders of the shards",
        founder.await_leaders(),
        output,
    );
    let status = leaders.await.map_err(|failure| match noted {
        Some(_) if failure.exit == Exit::Unavailable => failure.next(format!(
            "{} shows that the cluster was founded, so it is not founded again: start its nodes with their disks, or see docs/operating/recovery.md",
            marker.display()
        )),
        _ => failure,
    })?;
    let was_open = is_opened(noted.as_deref());
    let has_archiver = !dir.in_bundles(ARCHIVER_FILE)?.is_empty();
    if !was_open && (has_archiver || dir.path(NO_ARCHIVE_FILE).exists()) {
        founder.expect_archive(has_archiver).await;
    }
    Ok((status, was_open))
}

/// The text of [`FOUNDED_FILE`]; `None`: the directory has founded no cluster.
fn notes(dir: &ClusterDir) -> Result<Option<String>, Failure> {
    let marker = dir.path(FOUNDED_FILE);
    match fs::read_to_string(&marker) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(files::cannot_read(&marker, &error)),
    }
}

fn is_opened(notes: Option<&str>) -> bool {
    notes.is_some_and(|text| text.contains(OPENED))
}

/// Keeps `quorate open` from changing anything again.
pub(crate) fn note_opened(dir: &ClusterDir) -> Result<(), Failure> {
    files::replace(
        &dir.path(FOUNDED_FILE),
        [FOUNDED, OPENED].concat().as_bytes(),
    )
}

/// Gives the cluster the program, the sites, the register and the terminal, as far as the directory has them.
async fn fill(
    dir: &ClusterDir,
    program: Option<Program>,
    operator: &CliContext,
    terminal: Option<&CliContext>,
    founder: &Founder,
    output: Output,
) -> Result<(), Failure> {
    let existing = |name| Some(dir.path(name)).filter(|path| path.exists());
    let (mut languages, mut register) = (Vec::new(), None);
    if let Some(program) = program {
        languages = program.languages().to_vec();
        let name = format!("applying program {}", program.id());
        step(&name, founder.apply_program(&program), output).await?;
        register = FirstDay::read(&dir.path(""))?.register.zip(Some(program));
    }
    for path in SITES_FILES.into_iter().filter_map(existing) {
        let sites = sites_file::read_whole(&path, &languages)?.sites;
        let name = format!("importing {}", path.display());
        step(&name, founder.import_sites(&sites), output).await?;
    }
    // Its rows may name sites.
    if let Some((register, program)) = register {
        let name = format!("importing {}", register.file.display());
        let rows = step(&name, register.import(&program, operator), output).await?;
        output.print_progress(&format!("the register has {}", counted(rows, "row")));
    }
    if let Some(context) = terminal {
        let terminal = context.terminal()?;
        let name = format!(
            "enrolling {} at site {}",
            terminal.device(),
            terminal.site()
        );
        let served = async {
            founder.enrol(terminal.identity()).await?;
            founder.await_service(&terminal).await
        };
        step(&name, served, output).await?;
    }
    Ok(())
}

/// Announces a step, and names it if it fails.
pub(crate) async fn step<T>(
    name: &str,
    work: impl Future<Output = Result<T, Failure>>,
    output: Output,
) -> Result<T, Failure> {
    output.print_progress(name);
    work.await.map_err(|failure| Failure {
        what: format!("{name}: {}", failure.what),
        ..failure
    })
}
