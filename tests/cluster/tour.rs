//! Follows pages of the manual as a reader does: runs their commands, and compares the output with what they show.
//!
//! [`page`] describes how a page is written. To test another page, add a test that calls [`follow`].
#![expect(
    clippy::disallowed_methods,
    reason = "waits for processes, in real time"
)]

mod json;
mod page;
mod shell;

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use page::{Step, Values};
use quorate_harness::need;
use quorate_link::Env;
use shell::Shell;

use crate::{
    PROGRAM,
    demo::{READY_TIME_MAX, free_port_base},
    setup::take_turn,
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The ports that pages name: those of a demo with the default port base, which is the first.
const PORTS: [u16; 4] = [7400, 7450, 7501, 7551];

/// Commands that start a demo, and so run in the first terminal.
const DEMOS: [&str; 2] = ["quorate demo", "make demo"];

/// Commands that change nothing, and whose output follows an earlier step with a delay. They are repeated until it fits.
const POLLED: [&str; 3] = ["curl ", "quorate admin status", "quorate admin report "];

#[test]
fn the_tour() -> anyhow::Result<()> {
    need("curl")?;
    follow("docs/start.md")
}

#[test]
fn the_readme_sells_and_denies() -> anyhow::Result<()> {
    follow("README.md")
}

#[test]
fn a_shop_sells_with_curl() -> anyhow::Result<()> {
    need("json-tools")?;
    follow("docs/terminals/https-and-json.md")
}

#[test]
fn a_portal_registers_a_vehicle() -> anyhow::Result<()> {
    need("python")?;
    follow("docs/operating/registration.md")
}

#[test]
fn a_decree_becomes_a_program() -> anyhow::Result<()> {
    follow("docs/policy/from-a-decree.md")
}

#[test]
fn a_program_is_written() -> anyhow::Result<()> {
    follow("docs/policy/write-a-program.md")
}

#[test]
fn a_rule_is_changed() -> anyhow::Result<()> {
    follow("docs/policy/change-a-rule.md")
}

#[test]
fn reports_are_read() -> anyhow::Result<()> {
    follow("docs/policy/reports.md")
}

/// Runs the steps of a page in a new directory, on free ports.
fn follow(path: &str) -> anyhow::Result<()> {
    let (env, _turn) = (Env::system(), take_turn()?);
    let place = tempfile::tempdir()?;
    for folder in ["deploy", "gateway"] {
        symlink(Path::new(ROOT).join(folder), place.path().join(folder))?;
    }
    let port_base = free_port_base(&env)?;

    let programs = Path::new(PROGRAM).parent().context("a directory")?;
    let mut text = fs::read_to_string(Path::new(ROOT).join(path))?;
    text = text.replace(
        "~/.cache/quorate/target/release",
        &programs.to_string_lossy(),
    );
    for port in PORTS {
        let free = port_base + (port - PORTS[0]);
        text = text.replace(&format!(":{port}"), &format!(":{free}"));
    }
    let steps = page::steps(&text);
    ensure!(!steps.is_empty(), "{path} has no steps");

    let mut reader = Reader {
        directory: place.path(),
        programs,
        port_base,
        demo: None,
        shell: Shell::open(place.path(), programs)?,
        values: Values::default(),
    };
    for step in &steps {
        let done = reader.take(step);
        done.with_context(|| format!("{path}: {step:#?}"))?;
    }
    reader.end_demo()
}

/// A reader with two terminals.
struct Reader<'a> {
    directory: &'a Path,
    /// The directory of `quorate`.
    programs: &'a Path,
    port_base: u16,
    /// The first terminal.
    demo: Option<Shell>,
    /// The second terminal.
    shell: Shell,
    values: Values,
}

impl Reader<'_> {
    fn take(&mut self, step: &Step) -> anyhow::Result<()> {
        match step {
            Step::Save { name, content } => Ok(fs::write(self.directory.join(name), content)?),
            Step::Run { command, shown } if DEMOS.iter().any(|it| command.starts_with(it)) => {
                self.start_demo(command)?;
                self.watch_demo(shown)
            }
            Step::Run { command, shown } => self.run(&self.values.fill(command), shown),
            Step::Watch { shown } => self.watch_demo(shown),
        }
    }

    fn run(&mut self, command: &str, shown: &[String]) -> anyhow::Result<()> {
        let is_polled = POLLED.iter().any(|start| command.starts_with(start));
        let deadline = Instant::now() + READY_TIME_MAX;
        loop {
            let (code, printed) = self.shell.run(command)?;
            if self.values.fit(shown, &printed) && (code == 0 || !shown.is_empty()) {
                return Ok(());
            }
            let printed = printed.join("\n");
            ensure!(
                is_polled && Instant::now() < deadline,
                "it exited with {code}, and printed:\n{printed}"
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Starts a demo on free ports. For `make demo`, does what the Makefile does after the build.
    fn start_demo(&mut self, command: &str) -> anyhow::Result<()> {
        self.end_demo()?;
        let mut terminal = Shell::open(self.directory, self.programs)?;
        let command = if let Some(variables) = command.strip_prefix("make demo") {
            terminal.enter(&format!("DEMO_DIR=quorate-demo DEMO_FLAGS= {variables}"))?;
            "quorate demo --dir $DEMO_DIR $DEMO_FLAGS"
        } else {
            command
        };
        terminal.enter(&format!("exec {command} --port-base {}", self.port_base))?;
        self.demo = Some(terminal);
        Ok(())
    }

    fn watch_demo(&mut self, shown: &[String]) -> anyhow::Result<()> {
        let demo = self.demo.as_ref().context("no demo is running")?;
        let printed = demo.read_until(|printed| self.values.fit(shown, printed));
        printed.map(drop)
    }

    fn end_demo(&mut self) -> anyhow::Result<()> {
        self.demo.take().map_or(Ok(()), Shell::interrupt)
    }
}
