//! What a cluster's directory remembers of its inventory for the first day, and the commands that lead to the first sale.

use std::{
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use quorate_common::{context::CliContext, context_file, exit::Failure, sites_file, table_args};
use quorate_link::Env;
use quorate_proto::program::Program;
use quorate_tables::{Findings, Source};
use serde::{Deserialize, Serialize};

use crate::{
    cluster_dir::{CONTEXT_FILE, PROGRAM_FILE, SITES_FILES, TERMINAL, shell_word},
    config,
    register_file::{RegisterFile, day_of, unreadable},
    register_import::{Importer, Pass},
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
        Ok(config::load_if_exists(&root.join(FIRST_DAY_FILE))?.unwrap_or_default())
    }

    pub(crate) fn text(&self) -> Result<String, Failure> {
        let text = toml::to_string(self);
        let text = text.map_err(|error| Failure::usage(format!("`register`: {error}")))?;
        Ok(format!("# For `quorate open`.\n\n{text}"))
    }
}

impl Register {
    /// Reads the whole table, and returns it for an import. A bad row or a sign of damage is an error.
    pub(crate) fn check(&self, program: &Program, env: &Env) -> Result<RegisterFile, Failure> {
        let source = Source::file(&self.file).and_then(Source::buffered);
        let file = RegisterFile {
            path: self.file.clone(),
            source: source.map_err(|error| unreadable(&self.file, &error))?,
            program: program.clone(),
            scheme: self.id_scheme.clone(),
            from_line: 1,
            repeats: Default::default(),
        };
        let mut rows = 0_u64;
        let count = |_| {
            rows += 1;
            ControlFlow::Continue(())
        };
        let dated = day_of(&self.file, program, env.unix_ms());
        self.accept(&file.read_holders(env.unix_ms(), dated, count)?)?;
        if rows == 0 {
            return Err(Failure::usage(format!(
                "{} has no rows",
                self.file.display()
            )));
        }
        Ok(file)
    }

    /// Imports the table, and returns the number of its rows. Repeating it is safe.
    pub(crate) async fn import(
        &self,
        program: &Program,
        context: &CliContext,
    ) -> Result<u64, Failure> {
        let env = context.file.on_cluster_clock(&context.env);
        // The table may have changed since the cluster's directory was made.
        let file = self.check(program, &env)?;
        let importer = Importer {
            context,
            dated: day_of(&self.file, program, env.unix_ms()).to_string(),
            file,
        };
        let mut done = Pass::default();
        let (sha256, plan) = (importer.file.sha256()?, importer.plan(false).await?);
        let import = importer.begin(&plan, &sha256, false, 0).await?;
        importer.write(import.number, &plan, &mut done).await?;
        match done.refused.first() {
            None => Ok(done.rows()),
            Some(row) => {
                let what = format!("{}:{}: {}", self.file.display(), row.line, row.message);
                Err(Failure::usage(what).next("correct the table, and run it again"))
            }
        }
    }

    fn accept(&self, findings: &Findings) -> Result<(), Failure> {
        table_args::refuse_damage(&self.file, &findings.suspicions)?;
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
