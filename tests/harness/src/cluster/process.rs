//! A server of a test cluster, over all its starts: it can be stopped, killed and frozen.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use quorate_driver::{Child, Log};
use quorate_link::Env;
use rustix::process::Signal;

use crate::machine::{self, Thread};

/// How often the exit status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How often the state of its threads is polled.
const FREEZE_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How long a process may take to hand over its work and end.
const STOP_TIME_MAX: Duration = Duration::from_secs(30);

/// One process, running or not. Its output goes to one log, over all its starts.
#[derive(Debug)]
pub struct Process {
    /// Such as `node-1`.
    pub name: String,
    program: PathBuf,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
    /// The file of its network namespace; `None`: that of the test.
    network: Option<PathBuf>,
    log: Log,
    child: Option<Child>,
}

impl Process {
    pub(super) fn new(name: &str, program: &Path, arguments: Vec<String>, log: PathBuf) -> Self {
        Self {
            name: name.to_owned(),
            program: program.to_owned(),
            arguments,
            environment: Vec::new(),
            network: None,
            log: Log(log),
            child: None,
        }
    }

    /// Sets an environment variable, from the next start on.
    pub fn environment(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Runs it in the network namespace of this file, from the next start on. That needs root and `nsenter`.
    pub fn join_network(&mut self, namespace: PathBuf) {
        self.network = Some(namespace);
    }

    /// Runs another build of the program, from the next start on.
    pub fn install(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// Starts it, with extra arguments for this start only.
    ///
    /// # Errors
    /// It runs already, or cannot be started.
    pub fn start(&mut self, once: &[&str]) -> anyhow::Result<()> {
        self.start_with_output(once, self.log.append()?)
    }

    /// The same, with another destination for its output than its log.
    ///
    /// # Errors
    /// It runs already, or cannot be started.
    pub fn start_with_output(&mut self, once: &[&str], log: File) -> anyhow::Result<()> {
        if self.is_running() {
            bail!("{} runs already", self.name);
        }
        let mut command = self.command();
        command
            .args(&self.arguments)
            .args(["--parent", &std::process::id().to_string()])
            .args(once);
        command.envs(self.environment.iter().cloned());
        let child = Child::start(command.stdout(log.try_clone()?).stderr(log));
        self.child = Some(child.with_context(|| format!("start {}", self.name))?);
        Ok(())
    }

    fn command(&self) -> Command {
        let Some(namespace) = &self.network else {
            return Command::new(&self.program);
        };
        // `nsenter` does not fork, so signals reach the program.
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", namespace.display()));
        command.arg(&self.program);
        command
    }

    /// Sends SIGKILL and waits. Returns the exit status, which is another than that signal's if the process had ended by
    /// itself before; `None` if it did not run.
    pub fn kill(&mut self) -> Option<ExitStatus> {
        self.child.take()?.kill().ok()
    }

    /// Sends SIGTERM.
    ///
    /// # Errors
    /// It does not run.
    pub fn ask_to_end(&self) -> anyhow::Result<()> {
        self.signal(Signal::TERM)
    }

    /// Sends SIGTERM and waits, as `systemctl stop` does.
    ///
    /// # Errors
    /// It does not run, does not end, or ends with a failure.
    pub async fn stop(&mut self, env: &Env) -> anyhow::Result<()> {
        self.ask_to_end()?;
        let ended = self.ended(env, STOP_TIME_MAX).await?;
        ensure!(ended.success(), "{} ended with {ended}", self.name);
        Ok(())
    }

    /// Has it read its certificates and keys again, by SIGHUP.
    ///
    /// # Errors
    /// It does not run.
    pub fn reload(&self) -> anyhow::Result<()> {
        self.signal(Signal::HUP)
    }

    /// Sends SIGSTOP. On a busy machine its threads run on for a moment, see [`Process::frozen`].
    ///
    /// # Errors
    /// It does not run.
    pub fn freeze(&self) -> anyhow::Result<()> {
        self.signal(Signal::STOP)
    }

    /// Waits until every thread of a frozen process is stopped. System calls that were under way are done by then.
    ///
    /// # Errors
    /// It does not run, or a thread still runs after `time_limit`.
    pub async fn frozen(&self, env: &Env, time_limit: Duration) -> anyhow::Result<()> {
        let deadline = env.monotonic() + time_limit;
        while !self.is_frozen()? {
            if env.monotonic() > deadline {
                bail!("a thread of {} still runs after {time_limit:?}", self.name);
            }
            env.sleep(FREEZE_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Whether all its threads are stopped.
    ///
    /// # Errors
    /// It does not run.
    pub fn is_frozen(&self) -> anyhow::Result<bool> {
        Ok(machine::threads(self.running()?.pid())?
            .iter()
            .all(Thread::is_stopped))
    }

    /// Sends SIGCONT.
    ///
    /// # Errors
    /// It does not run.
    pub fn thaw(&self) -> anyhow::Result<()> {
        self.signal(Signal::CONT)
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        Ok(self.running()?.signal(signal)?)
    }

    fn running(&self) -> anyhow::Result<&Child> {
        self.child
            .as_ref()
            .with_context(|| format!("{} does not run", self.name))
    }

    /// The process id, if it runs.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::pid)
    }

    /// Whether it runs. Reaps it if it has ended by itself.
    pub fn is_running(&mut self) -> bool {
        matches!(self.try_end(), Ok(None)) && self.child.is_some()
    }

    /// The exit status, once, if it has ended by itself; it is reaped then.
    ///
    /// # Errors
    /// The status cannot be read.
    pub fn try_end(&mut self) -> io::Result<Option<ExitStatus>> {
        let Some(child) = &mut self.child else {
            return Ok(None);
        };
        let status = child.try_end()?;
        if status.is_some() {
            self.child = None;
        }
        Ok(status)
    }

    /// Waits until it ends by itself.
    ///
    /// # Errors
    /// It still runs after `time_limit`, or did not run.
    pub async fn ended(&mut self, env: &Env, time_limit: Duration) -> anyhow::Result<ExitStatus> {
        let deadline = env.monotonic() + time_limit;
        loop {
            if let Some(status) = self.try_end()? {
                return Ok(status);
            }
            if self.child.is_none() {
                bail!("{} did not run", self.name);
            }
            if env.monotonic() > deadline {
                bail!("{} still runs after {time_limit:?}", self.name);
            }
            env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Its whole output, over all its starts.
    #[must_use]
    pub fn log(&self) -> String {
        self.log_since(0)
    }

    /// The length of its output, over all its starts, bytes.
    #[must_use]
    pub fn log_length(&self) -> u64 {
        self.log.length()
    }

    /// Its output after the first `length` bytes.
    #[must_use]
    pub fn log_since(&self, length: u64) -> String {
        self.log.since(length)
    }

    /// The last lines of its output.
    #[must_use]
    pub fn log_tail(&self) -> Vec<String> {
        self.log.tail()
    }

    /// Empties the log.
    ///
    /// # Errors
    /// The log cannot be emptied.
    pub fn clear_log(&self) -> io::Result<()> {
        File::create(&self.log.0).map(|_| ())
    }
}
