//! A terminal that is a command: it reads a customer from each line of its input, and uploads its slips at the end of it.
//!
//! Invariant: no process of the command's group outlives its [`Running`].

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    process::Stdio,
};

use quorate_common::exit::Failure;
use quorate_driver::Log;
use quorate_link::Env;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command},
};

use super::Stop;
use crate::{
    local_cluster::directory::cannot_write,
    sandbox::{limits, transcript::Served},
};

/// The maker's command, which is started whenever it is needed and does not run.
pub(in crate::sandbox) struct TerminalCommand {
    command: Command,
    log: Log,
    running: Option<Running>,
    env: Env,
}

struct Running {
    child: Child,
    /// `None` once it is closed.
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
}

impl TerminalCommand {
    /// `words` are the program and its arguments, so there is at least one.
    pub(super) fn new(words: &[OsString], context: &Path, log: PathBuf, env: &Env) -> Self {
        let mut command = Command::new(&words[0]);
        command
            .args(&words[1..])
            .env("QUORATE_CONTEXT", context)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // The command may be a script that starts the terminal.
            .process_group(0);
        Self {
            command,
            log: Log(log),
            running: None,
            env: env.clone(),
        }
    }

    pub(super) async fn serve(&mut self, order: &str) -> Result<Served, Stop> {
        let mut running = self.take_running()?;
        let served = self
            .env
            .timeout(limits::ANSWER_TIME_MAX, running.serve(order));
        match served.await {
            Ok(Some(served)) => {
                self.running = Some(running);
                Ok(served)
            }
            Ok(None) => Err(self.stop("ended without printing `sold` or `refused`")),
            Err(_elapsed) => Err(self.late("printed neither `sold` nor `refused`")),
        }
    }

    pub(super) async fn kill(&mut self) {
        if let Some(mut running) = self.running.take() {
            running.kill();
            // Its locks must be free before it starts again.
            let _elapsed = self
                .env
                .timeout(limits::ANSWER_TIME_MAX, running.end())
                .await;
        }
    }

    pub(super) async fn hand_in(&mut self) -> Result<(), Stop> {
        let mut running = self.take_running()?;
        let ended = self.env.timeout(limits::ANSWER_TIME_MAX, running.end());
        let ended = ended.await;
        ended.map_err(|_| self.late("did not end after the end of its input"))
    }

    fn take_running(&mut self) -> Result<Running, Failure> {
        if let Some(running) = self.running.take() {
            return Ok(running);
        }
        let log = self.log.append();
        let log = log.map_err(|error| cannot_write(&self.log.0, &error))?;
        let mut child = self.command.stderr(log).spawn().map_err(|error| {
            let program = self.command.as_std().get_program();
            Failure::usage(format!("cannot start {}: {error}", program.display()))
                .next("after `--`, give the program and each of its arguments as a word of its own")
        })?;
        Ok(Running {
            input: child.stdin.take(),
            output: BufReader::new(child.stdout.take().expect("the output is piped")),
            child,
        })
    }

    fn late(&self, what: &str) -> Stop {
        let seconds = limits::ANSWER_TIME_MAX.as_secs();
        self.stop(&format!("{what} within {seconds} s"))
    }

    fn stop(&self, what: &str) -> Stop {
        Stop::Terminal(format!("the command {what}; see {}", self.log.0.display()))
    }
}

impl Running {
    /// `None`: the command has ended.
    async fn serve(&mut self, order: &str) -> Option<Served> {
        self.input
            .as_mut()?
            .write_all(order.as_bytes())
            .await
            .ok()?;
        loop {
            if let Some(served) = served_in(&self.line().await?) {
                return Some(served);
            }
        }
    }

    /// Closes the input, and waits until every process has closed the output.
    async fn end(&mut self) {
        self.input = None;
        while self.line().await.is_some() {}
        let _any_status = self.child.wait().await;
    }

    async fn line(&mut self) -> Option<String> {
        let mut line = Vec::new();
        let mut output = (&mut self.output).take(limits::LINE_BYTES_MAX);
        let length = output.read_until(b'\n', &mut line).await.ok()?;
        (length > 0).then(|| String::from_utf8_lossy(&line).into_owned())
    }

    fn kill(&self) {
        // There is no id after the child has been waited for.
        let id = self.child.id().and_then(|id| i32::try_from(id).ok());
        if let Some(group) = id.and_then(Pid::from_raw) {
            let _ended = kill_process_group(group, Signal::KILL);
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
    }
}

/// What the first word of a line says.
fn served_in(line: &str) -> Option<Served> {
    let line = line.trim_start_matches('\u{feff}');
    let word = line.split_whitespace().next()?;
    match word.trim_end_matches([':', ',', '.']) {
        "sold" => Some(Served::Sold),
        "refused" => Some(Served::Refused),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_word_counts() {
        for (line, served) in [
            ("sold\n", Some(Served::Sold)),
            ("\u{feff}sold\r\n", Some(Served::Sold)),
            ("refused: sold out\n", Some(Served::Refused)),
            ("not sold\n", None),
            ("soldier\n", None),
            ("\n", None),
        ] {
            assert_eq!(served_in(line), served, "{line:?}");
        }
    }
}
