//! A child process, and the file with its output.
//!
//! Invariant: a child does not outlive its handle. If this process is killed, the child has to notice that itself, as the servers do
//! with `--parent`.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{self, ChildStdout, Command, ExitStatus, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};

/// The lines of a log that explain a failure, and how much of its end is read for them.
const TAIL_LINES: usize = 8;
const TAIL_BYTES: u64 = 16 << 10;

/// A process that is killed and reaped when this is dropped.
#[derive(Debug)]
pub struct Child(process::Child);

impl Child {
    /// Starts the command without input, in a process group of its own. So Ctrl-C reaches only this process, which can then stop its
    /// children in order.
    pub fn start(command: &mut Command) -> io::Result<Self> {
        command
            .stdin(Stdio::null())
            .process_group(0)
            .spawn()
            .map(Self)
    }

    /// The process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.0.id()
    }

    /// Takes the standard output, if the command has piped it.
    pub const fn output(&mut self) -> Option<ChildStdout> {
        self.0.stdout.take()
    }

    /// Sends a signal. Do not call this once the child was seen to end: another process may have its id by then.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.0), signal)?)
    }

    /// The exit status; `None` while the child runs.
    pub fn try_end(&mut self) -> io::Result<Option<ExitStatus>> {
        self.0.try_wait()
    }

    /// Waits until the child ends. Cancel-safe.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        // Subscribe before the first look, so that an end between the look and the wait is not missed.
        let mut any_child_changed = signal(SignalKind::child())?;
        loop {
            if let Some(status) = self.try_end()? {
                return Ok(status);
            }
            any_child_changed.recv().await;
        }
    }

    /// Sends SIGKILL and waits. A child that had ended before keeps its own exit status.
    pub fn kill(&mut self) -> io::Result<ExitStatus> {
        self.0.kill().and_then(|()| self.0.wait())
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _status = self.kill();
    }
}

/// The file to which a process writes, over all its starts. A log that cannot be read counts as empty.
#[derive(Clone, Debug)]
pub struct Log(pub PathBuf);

impl Log {
    /// Opens the file for a new start.
    pub fn append(&self) -> io::Result<File> {
        File::options().create(true).append(true).open(&self.0)
    }

    /// The length in bytes.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.0.metadata().map_or(0, |file| file.len())
    }

    /// The text after the first `length` bytes.
    #[must_use]
    pub fn since(&self, length: u64) -> String {
        let mut bytes = Vec::new();
        let _unreadable = File::open(&self.0).and_then(|mut file| {
            file.seek(SeekFrom::Start(length))?;
            file.read_to_end(&mut bytes)
        });
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// The last lines.
    #[must_use]
    pub fn tail(&self) -> Vec<String> {
        let text = self.since(self.length().saturating_sub(TAIL_BYTES));
        let earlier = text.lines().count().saturating_sub(TAIL_LINES);
        text.lines().skip(earlier).map(str::to_owned).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use rustix::process::{WaitId, WaitIdOptions, waitid};

    use super::*;

    #[test]
    fn kill_returns_how_the_child_ended() -> io::Result<()> {
        let mut waits = Child::start(Command::new("sleep").arg("600"))?;
        assert_eq!(waits.kill()?.signal(), Some(9));
        let mut ends = Child::start(Command::new("sh").args(["-c", "exit 7"]))?;
        // Waits until the child has ended, and does not reap it.
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&ends.0)), options)?;
        assert_eq!(ends.kill()?.code(), Some(7));
        Ok(())
    }

    #[tokio::test]
    async fn a_log_is_read_from_an_offset_or_from_its_end() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let log = Log(directory.path().join("log"));
        assert!(log.length() == 0 && log.since(0).is_empty() && log.tail().is_empty());
        let mut counts = Child::start(Command::new("seq").arg("9999").stdout(log.append()?))?;
        assert!(counts.ended().await?.success());
        assert_eq!(log.since(log.length() - 5), "9999\n");
        let tail = log.tail();
        assert_eq!((tail.len(), &*tail[TAIL_LINES - 1]), (TAIL_LINES, "9999"));
        Ok(())
    }
}
