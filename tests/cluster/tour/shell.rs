//! A terminal with `bash`, which keeps its variables and jobs from one command to the next.

use std::{
    env,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    time::Instant,
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use crate::demo::READY_TIME_MAX;

/// Printed after the output of a command, before its exit code.
const END: &str = "the command has ended with ";

/// Dropping it kills the shell and its jobs.
pub(super) struct Shell {
    child: Child,
    /// Of standard output and standard error.
    lines: Receiver<String>,
}

impl Shell {
    /// Starts in `directory`, with `programs` first in its `PATH`.
    pub(super) fn open(directory: &Path, programs: &Path) -> anyhow::Result<Self> {
        let mut child = Command::new("bash")
            .current_dir(directory)
            .env(
                "PATH",
                format!("{}:{}", programs.display(), env::var("PATH")?),
            )
            .env("no_proxy", "localhost")
            .env_remove("QUORATE_CONTEXT")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .context("cannot start bash")?;
        let output = child.stdout.take().context("its output is piped")?;
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            let mut lines = BufReader::new(output).lines().map_while(Result::ok);
            lines.try_for_each(|line| sender.send(line))
        });
        let mut shell = Self { child, lines };
        shell.enter("exec 2>&1")?;
        Ok(shell)
    }

    /// Types a line, without waiting for its output.
    pub(super) fn enter(&mut self, line: &str) -> anyhow::Result<()> {
        let input = self.child.stdin.as_mut().context("its input is piped")?;
        Ok(writeln!(input, "{line}")?)
    }

    /// Returns the exit code and the output. The next command finds the code in `$?`.
    pub(super) fn run(&mut self, command: &str) -> anyhow::Result<(u8, Vec<String>)> {
        self.enter(&format!(
            "{{ {command}\n}} </dev/null; code=$?; printf '\\n{END}%s\\n' $code; (exit $code)"
        ))?;
        let code = |printed: &[String]| printed.last()?.strip_prefix(END)?.parse().ok();
        let mut printed = self.read_until(|printed| code(printed).is_some())?;
        let code = code(&printed).context("an exit code")?;
        printed.pop();
        Ok((code, printed))
    }

    /// Reads lines until they are complete.
    pub(super) fn read_until(
        &self,
        mut are_complete: impl FnMut(&[String]) -> bool,
    ) -> anyhow::Result<Vec<String>> {
        let deadline = Instant::now() + READY_TIME_MAX;
        let mut printed = Vec::new();
        while !are_complete(&printed) {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => printed.push(line),
                Err(error) => bail!("{error}; it printed:\n{}", printed.join("\n")),
            }
        }
        Ok(printed)
    }

    /// Presses Ctrl-C in a program that has replaced the shell, and waits until it has ended without an error.
    pub(super) fn interrupt(mut self) -> anyhow::Result<()> {
        kill_process(Pid::from_child(&self.child), Signal::INT)?;
        loop {
            match self.lines.recv_timeout(READY_TIME_MAX) {
                Ok(_line) => {}
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => bail!("it did not end after Ctrl-C"),
            }
        }
        let status = self.child.wait()?;
        ensure!(status.success(), "it ended with {status}");
        Ok(())
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // Once the shell has been waited for, its id may belong to another process.
        if let Ok(None) = self.child.try_wait() {
            let _ended = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
            let _status = self.child.wait();
        }
    }
}
