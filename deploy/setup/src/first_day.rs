//! What a cluster's directory remembers of its inventory for the first day, and the commands that lead to the first sale.

use std::{
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use quorate_files::{
    Findings, Source, TableError,
    register::{self, RegisterContext},
};
use quorate_link::Env;
use quorate_proto::{admin::ImportRegisterRequest, program::Program};
use quorate_shell::{context::CliContext, context_file, exit::Failure, sites_file};
use serde::{Deserialize, Serialize};

use crate::{
    cluster_dir::{CONTEXT_FILE, PROGRAM_FILE, SITES_FILES, TERMINAL, shell_word},
    config,
    register_file::{RegisterFile, day_of},
};

/// In the cluster's directory, if the inventory has tills or a register.
pub(crate) const FIRST_DAY_FILE: &str = "first-day.toml";

/// A command, and what it does.
pub(crate) type Step = (String, &'static str);

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FirstDay {
    /// Where browsers open the till.
    pub(crate) tills_url: Option<String>,
    pub(crate) register: Option<Register>,
}

/// The table that `open` imports.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Register {
    /// An absolute path.
    pub(crate) file: PathBuf,
    pub(crate) id_scheme: String,
}

impl FirstDay {
    /// That of the cluster's directory `root`.
    pub(crate) fn read(root: &Path) -> Result<Self, Failure> {
        let path = root.join(FIRST_DAY_FILE);
        if !path.exists() {
            return Ok(Self::default());
        }
        Ok(config::load::<Self>(&path)?.value)
    }

    pub(crate) fn text(&self) -> Result<String, Failure> {
        let text = toml::to_string(self);
        let text = text.map_err(|error| Failure::usage(format!("`register`: {error}")))?;
        Ok(format!("# For `quorate open`.\n\n{text}"))
    }
}

impl Register {
    /// Reads the whole table. A bad row is an error.
    pub(crate) fn check(&self, program: &Program, env: &Env) -> Result<(), Failure> {
        let context = RegisterContext {
            program,
            scheme: &self.id_scheme,
            now_ms: env.unix_ms(),
        };
        let mut rows = 0_u64;
        let count = |_| {
            rows += 1;
            ControlFlow::Continue(())
        };
        self.accept(register::read(self.source()?, &context, count))?;
        if rows == 0 {
            return Err(Failure::usage(format!(
                "{} has no rows",
                self.file.display()
            )));
        }
        Ok(())
    }

    /// Imports the table, and returns the number of its rows. Repeating it is safe.
    pub(crate) async fn import(
        &self,
        program: &Program,
        context: &CliContext,
    ) -> Result<u64, Failure> {
        let env = context.file.on_cluster_clock(&context.env);
        let file = RegisterFile {
            source: self.source()?,
            program: program.clone(),
            scheme: self.id_scheme.clone(),
            from_line: 1,
        };
        let mut reading = file.read(&env)?;
        let (mut valid, mut refused) = (0, None);
        if let Some(rows) = reading.batches.recv().await {
            let start = ImportRegisterRequest {
                program: program.id().to_string(),
                dated: day_of(&self.file, program, env.unix_ms()).to_string(),
                dry_run: false,
                rows,
            };
            let operator = context.operator()?;
            let imported =
                operator.import_register(start, reading.batches, context.time_limit, |answer| {
                    valid += u64::from(answer.valid);
                    refused = refused.take().or(answer.refused.into_iter().next());
                });
            imported
                .await
                .map_err(|error| Failure::from(error.source))?;
        }
        let findings = reading.findings.await;
        self.accept(findings.map_err(|_| Failure::unexpected("the reading thread has ended"))?)?;
        match refused {
            None => Ok(valid),
            Some(row) => {
                let what = format!("{}:{}: {}", self.file.display(), row.line, row.message);
                Err(Failure::usage(what).next("correct the table, and run it again"))
            }
        }
    }

    fn source(&self) -> Result<Source<'static>, Failure> {
        Source::file(&self.file).map_err(|error| self.unreadable(&error))
    }

    fn accept(&self, read: Result<Findings, TableError>) -> Result<(), Failure> {
        let findings = read.map_err(|error| self.unreadable(&error))?;
        sites_file::log_dialect(&self.file, &findings.dialect);
        sites_file::log_notes(&self.file, &findings.notes());
        let Some(bad) = findings.bad_lines.first() else {
            return Ok(());
        };
        let next = format!(
            "correct the table, and run it again; invalid rows in all: {}",
            findings.bad_count
        );
        Err(Failure::usage(format!("{}: {bad}", self.file.display())).next(next))
    }

    fn unreadable(&self, error: &TableError) -> Failure {
        Failure::usage(format!("cannot read {}: {error}", self.file.display()))
    }
}

/// What follows `open` in the cluster's directory `root`: the first sale, and the first tills, as far as it has the means.
pub(crate) fn steps(root: &Path) -> Result<Vec<Step>, Failure> {
    let mut steps = Vec::new();
    let program = root.join(PROGRAM_FILE);
    if !program.exists() {
        return Ok(steps);
    }
    let (program, first_day) = (quorate_policy::load(&program)?, FirstDay::read(root)?);
    let as_user = |context: &Path, command: &str| {
        let options = format!("quorate --context {}", shell_word(context));
        command.replacen("quorate", &options, 1)
    };
    let operator = |command: &str| as_user(&root.join(CONTEXT_FILE), command);
    if !program.classes().is_empty() && first_day.register.is_none() {
        steps.push((
            operator("quorate admin register import FILE"),
            "give holders their classes, from a table with the columns id and class",
        ));
    }
    if program.cards().is_some() {
        steps.push((
            operator("quorate admin card issue"),
            "ask for a holder's ID, and show the text of their card",
        ));
    }
    let terminal = root.join(TERMINAL).join(CONTEXT_FILE);
    let mut first_site = None;
    if terminal.exists() {
        let purpose = match program.cards() {
            Some(_) => "sell at the first site; it asks for that text",
            None => "sell at the first site",
        };
        steps.push((as_user(&terminal, "quorate sell"), purpose));
        first_site = context_file::load(&terminal)?
            .value
            .terminal
            .map(|it| it.site);
    }
    if let Some(url) = &first_day.tills_url {
        let url = if url.contains('[') {
            format!("'{url}'")
        } else {
            url.clone()
        };
        if let Some(site) = first_site {
            steps.push((
                operator(&format!("quorate admin device code --site {site}")),
                "issue a code to enter at the address of the tills",
            ));
        }
        if SITES_FILES.iter().any(|name| root.join(name).exists()) {
            let letters = format!(
                "quorate admin device codes --all --tills 2 --days 30 --html letters.html --url {url}"
            );
            steps.push((
                operator(&letters),
                "write a letter to each site, with QR codes that open its tills",
            ));
        }
    }
    Ok(steps)
}
