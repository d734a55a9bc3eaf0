//! Starts, watches and stops the processes of a local cluster.
//!
//! Invariant: a child ends with this process, however that ends: by a signal, on failure (dropping a handle kills the
//! child), or killed itself (the kernel signals the child).

use std::{
    fs,
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::{Command, ExitStatus, Stdio},
    time::Duration,
};

use futures_util::{
    FutureExt as _,
    future::{select_all, try_join},
};
use quorate_common::{exit::Failure, threads::ThreadArgs};
use quorate_driver::{Child, Log};
use quorate_link::{Env, env::Elapsed};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::ChildStdout,
};

use super::{
    checklist::Checklist,
    directory::cannot_write,
    layout::{Layout, ProcessId},
    populate,
};

/// A child that is not ready in this time has failed.
const READY_TIME_MAX: Duration = Duration::from_secs(60);

/// Time between SIGTERM and SIGKILL. A node flushes its state meanwhile.
const STOP_TIME_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Children {
    layout: Layout,
    executable: PathBuf,
    /// Worker threads of each.
    pub(crate) threads: u16,
    running: Vec<Running>,
    /// It has no state, so it ends when this is dropped.
    console: Option<Child>,
    env: Env,
}

struct Running {
    who: ProcessId,
    child: Child,
}

/// A child that ended by itself.
pub(crate) struct Ended {
    pub(crate) who: ProcessId,
    pub(crate) how: String,
    /// Whether it ended without an error, as it does after SIGTERM.
    pub(crate) was_stopped: bool,
    /// The last lines of its log; none if it was stopped or killed, because they do not say why.
    pub(crate) log: Vec<String>,
}

impl Ended {
    fn new(who: ProcessId, status: Option<ExitStatus>, log: Vec<String>) -> Self {
        let was_killed = status.and_then(|status| status.signal()) == Some(Signal::KILL.as_raw());
        let was_stopped = status.is_some_and(|status| status.success());
        Self {
            who,
            how: describe(status),
            was_stopped,
            log: if was_killed || was_stopped {
                Vec::new()
            } else {
                log
            },
        }
    }

    /// The failure of a command that needs every process.
    pub(crate) fn failure(&self) -> Failure {
        Failure::unexpected(format!("{} {}", self.who.name(), self.how)).next(self.log.join(" | "))
    }

    /// Whether it is a node that an operator has removed from the cluster. It cannot be started again.
    pub(crate) fn was_removed(&self) -> bool {
        self.log
            .iter()
            .any(|line| line.contains(quorate_node::REMOVED))
    }
}

impl Children {
    pub(crate) fn new(layout: &Layout, env: &Env) -> Result<Self, Failure> {
        let executable = std::env::current_exe().map_err(|error| {
            Failure::unexpected(format!("this program cannot be found: {error}"))
        })?;
        Ok(Self {
            layout: layout.clone(),
            executable,
            threads: ThreadArgs::IN_LOCAL_CLUSTER,
            running: Vec::new(),
            console: None,
            env: env.clone(),
        })
    }

    /// Starts all nodes and gateways, and founds the cluster if it is new.
    pub(crate) async fn start_servers(&mut self, checklist: &Checklist) -> Result<(), Failure> {
        let (layout, env) = (self.layout.clone(), self.env.clone());
        let servers = || layout.nodes().chain(layout.gateways());
        servers().try_for_each(|who| self.start(who))?;
        let ready = async {
            for who in servers() {
                self.await_ready(who, checklist).await?;
            }
            Ok(())
        };
        // No server is ready before the founding, and one that fails to start must end the wait for it.
        try_join(ready, populate::found_once(&layout, checklist, &env)).await?;
        Ok(())
    }

    /// Starts the operator's page, and returns its address.
    pub(crate) async fn start_console(&mut self) -> Result<String, Failure> {
        let mut command = Command::new(&self.executable);
        command
            .args(["--output", "json", "--context"])
            .arg(self.layout.context_file());
        command
            .args(["console", "--allow-changes"])
            .stderr(Stdio::null());
        let mut child = start("the console", &mut command)?;
        let failed = |why: String| Failure::unexpected(format!("the console did not start: {why}"));
        let line = first_line(&mut child, &self.env).await.ok().flatten();
        let line = line.ok_or_else(|| failed("it has printed nothing".to_owned()))?;
        let ready: Value =
            serde_json::from_str(&line).map_err(|error| failed(error.to_string()))?;
        let address = ready["address"].as_str().map(str::to_owned);
        self.console = Some(child);
        address.ok_or_else(|| failed(line))
    }

    /// The process id of a running child.
    pub(crate) fn pid(&self, who: ProcessId) -> Option<u32> {
        let running = self.running.iter().find(|running| running.who == who);
        running.map(|running| running.child.pid())
    }

    /// Waits until a child ends by itself; forever if none is left.
    pub(crate) async fn next_end(&mut self) -> Ended {
        if self.running.is_empty() {
            return std::future::pending().await;
        }
        let waits = self
            .running
            .iter_mut()
            .map(|running| running.child.ended().boxed());
        let (status, index, _) = select_all(waits).await;
        let ended = self.running.swap_remove(index);
        if let Err(failure) = self.write_pids() {
            tracing::warn!(%failure, "the list of processes is not up to date");
        }
        let log = Log(self.layout.log_file(ended.who)).tail();
        Ended::new(ended.who, status.ok(), log)
    }

    /// Stops gateways first, so that no request is interrupted. When `kill_now` completes, the rest is killed.
    pub(crate) async fn stop(mut self, kill_now: impl Future<Output = ()>, checklist: &Checklist) {
        if self.running.is_empty() {
            return;
        }
        let step = checklist.begin("stopping");
        let ended_well = tokio::select! {
            biased;
            () = kill_now => false,
            () = async {
                self.end_all(|who| matches!(who, ProcessId::Gateway(_))).await;
                self.end_all(|_| true).await;
            } => true,
        };
        self.running.clear();
        // Fails if it was never written.
        let _removed = fs::remove_file(self.layout.pids_file());
        step.done(match ended_well {
            true => "everything stopped",
            false => "everything killed; the next start recovers",
        });
    }

    async fn end_all(&mut self, whom: impl Fn(ProcessId) -> bool) {
        let asked = Vec::from_iter(self.running.extract_if(.., |running| whom(running.who)));
        for running in &asked {
            let _has_ended = running.child.signal(Signal::TERM);
        }
        for Running { who, mut child } in asked {
            if self
                .env
                .timeout(STOP_TIME_MAX, child.ended())
                .await
                .is_err()
            {
                tracing::warn!(name = who.name(), "did not end in time: killed");
            }
        }
    }

    fn start(&mut self, who: ProcessId) -> Result<(), Failure> {
        let log = Log(self.layout.log_file(who));
        let mut command = Command::new(&self.executable);
        command
            .args(["--output", "json", who.kind(), "--config"])
            .arg(self.layout.config_file(who))
            .args(["--threads", &self.threads.to_string()])
            .stderr(log.append().map_err(|error| cannot_write(&log.0, &error))?);
        if matches!(who, ProcessId::Node(_)) {
            // Migrating is safe: this process starts all nodes, so no node of an earlier release runs.
            command.arg("--migrate");
        }
        let child = start(&who.name(), &mut command)?;
        self.running.push(Running { who, child });
        self.write_pids()
    }

    /// Waits for the one line that a child prints when it is ready.
    async fn await_ready(&mut self, who: ProcessId, checklist: &Checklist) -> Result<(), Failure> {
        let (name, log) = (who.name(), Log(self.layout.log_file(who)));
        let step = checklist.begin(&name);
        let index = self.running.iter().position(|running| running.who == who);
        let index = index.expect("a child that was started runs until it is seen to end");
        let child = &mut self.running[index].child;
        let what = match first_line(child, &self.env).await {
            Ok(Some(_ready)) => {
                let (pid, address) = (child.pid(), self.layout.address(who));
                step.done(&format!("{name:<10} {address:<16} process {pid}"));
                return Ok(());
            }
            Ok(None) => {
                let how = describe(child.ended().await.ok());
                // Its id is free now, so it must get no signal when the others are stopped.
                self.running.remove(index);
                drop(step);
                checklist.failed(&format!("{name} {how}"));
                format!("{name} {how} while starting")
            }
            Err(Elapsed) => {
                drop(step);
                format!("{name} was not ready after {} s", READY_TIME_MAX.as_secs())
            }
        };
        checklist.quote(&log.tail());
        Err(Failure::unexpected(what).next(format!("see {}", log.0.display())))
    }

    /// Writes the process ids to a file, for people and tests that kill processes.
    fn write_pids(&self) -> Result<(), Failure> {
        let list = |kind: &str| {
            self.running
                .iter()
                .filter(|running| running.who.kind() == kind)
                .map(|running| {
                    json!({
                        "name": running.who.name(),
                        "pid": running.child.pid(),
                        "address": self.layout.address(running.who),
                    })
                })
                .collect::<Vec<_>>()
        };
        let pids = json!({
            "demo": std::process::id(),
            "nodes": list("node"),
            "gateways": list("gateway"),
        });
        // Renamed, so that readers never see a partial file.
        let path = self.layout.pids_file();
        let new = path.with_extension("json.new");
        fs::write(&new, format!("{pids:#}\n"))
            .and_then(|()| fs::rename(&new, &path))
            .map_err(|error| cannot_write(&path, &error))
    }
}

/// Starts a command of this binary, which ends by itself if this process is killed.
fn start(name: &str, command: &mut Command) -> Result<Child, Failure> {
    command.args(["--parent", &std::process::id().to_string()]);
    Child::start(command.stdout(Stdio::piped()))
        .map_err(|error| Failure::unexpected(format!("cannot start {name}: {error}")))
}

/// The first line that a child prints; `None`: the child has ended without a line.
async fn first_line(child: &mut Child, env: &Env) -> Result<Option<String>, Elapsed> {
    let output = ChildStdout::from_std(child.output().expect("the output is piped"));
    let mut lines = BufReader::new(output.expect("a pipe can be polled")).lines();
    let first = env.timeout(READY_TIME_MAX, lines.next_line()).await?;
    // The pipe stays open, so that the child can print until it ends.
    env.spawn("child-output", async move {
        while let Ok(Some(_)) = lines.next_line().await {}
    });
    Ok(first.ok().flatten())
}

/// The exit status, to follow the name of a process.
fn describe(status: Option<ExitStatus>) -> String {
    let Some(status) = status else {
        return "ended".to_owned();
    };
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("ended with exit code {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => "ended".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_statuses_are_described() {
        let ended = |raw| describe(Some(ExitStatus::from_raw(raw)));
        assert_eq!(ended(9), "was killed by signal 9");
        assert_eq!(ended(2 << 8), "ended with exit code 2");
    }

    #[test]
    fn the_log_explains_an_end_unless_the_process_was_stopped_or_killed() {
        let ended = |raw, line: &str| {
            let status = Some(ExitStatus::from_raw(raw));
            Ended::new(ProcessId::Node(1), status, vec![format!("error: {line}")])
        };
        assert!(ended(1 << 8, quorate_node::REMOVED).was_removed());
        assert!(!ended(1 << 8, "the disk is full").was_removed());
        assert!(!ended(1 << 8, "the disk is full").was_stopped);
        assert!(ended(9, "cannot connect to a node").log.is_empty());
        let stopped = ended(0, "cannot connect to a node");
        assert!(stopped.was_stopped && stopped.log.is_empty());
    }
}
