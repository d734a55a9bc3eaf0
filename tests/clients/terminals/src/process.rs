//! The process of an adapter. Invariants: every wait has a deadline; nothing that it has started outlives it.

use std::{
    ffi::OsString,
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::Duration,
};

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::protocol::{Answer, Request};

/// How long an adapter may take to end by itself. A browser closes its profile.
const ENDS_IN: Duration = Duration::from_secs(10);

/// How to start an adapter.
#[derive(Clone, Debug, Default)]
pub struct Adapter {
    /// The program, and its arguments.
    pub command: Vec<OsString>,
    /// Added to its environment.
    pub variables: Vec<(String, OsString)>,
}

/// A running adapter. Dropping it is a power cut.
pub(crate) struct Process {
    child: Child,
    answers: Receiver<String>,
}

impl Process {
    /// Its stderr is appended to `log`.
    pub(crate) fn start(adapter: &Adapter, log: &Path) -> anyhow::Result<Self> {
        let (program, arguments) = adapter.command.split_first().context("no adapter")?;
        let mut child = Command::new(program)
            .args(arguments)
            .envs(adapter.variables.clone())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::options().create(true).append(true).open(log)?)
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        let (sender, answers) = mpsc::channel();
        thread::spawn(move || {
            let mut lines = output.lines().map_while(Result::ok);
            lines.try_for_each(|line| {
                if line.starts_with('{') {
                    sender.send(line)?;
                }
                anyhow::Ok(())
            })
        });
        Ok(Self { child, answers })
    }

    pub(crate) fn send(&mut self, request: &Request) -> anyhow::Result<()> {
        let input = self.child.stdin.as_mut().context("no input")?;
        writeln!(input, "{}", serde_json::to_string(request)?).context("the adapter has ended")
    }

    /// `None`: it has not answered in this time.
    pub(crate) fn receive(&self, time_limit: Duration) -> anyhow::Result<Option<Answer>> {
        let line = match self.answers.recv_timeout(time_limit) {
            Ok(line) => line,
            Err(RecvTimeoutError::Timeout) => return Ok(None),
            Err(RecvTimeoutError::Disconnected) => bail!("the adapter has ended"),
        };
        let answer: Answer = serde_json::from_str(&line).context(line)?;
        if let Some(error) = &answer.error {
            bail!("the adapter has failed: {error}");
        }
        Ok(Some(answer))
    }

    /// Ends its input, and waits until it has closed its output.
    pub(crate) fn end(mut self) {
        drop(self.child.stdin.take());
        while self.answers.recv_timeout(ENDS_IN).is_ok() {}
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The child is not reaped yet, so its id cannot have been given to another group.
        let _ended_before = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _status = self.child.wait();
    }
}
