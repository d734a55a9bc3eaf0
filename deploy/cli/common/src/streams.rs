//! Standard output and standard error.
//!
//! A command writes to them directly, and waits for a slow reader. A server must neither wait nor fail, so [`detach`] puts a queue
//! in front of each.

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    fs::File,
    io::{self, Write as _},
    os::fd::{AsFd as _, BorrowedFd},
    panic::{self, PanicHookInfo},
    sync::{Arc, OnceLock},
    thread,
};

use quorate_link::{Env, log::LogQueue};
use tracing::Level;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

use crate::{exit::Failure, log_format::LogFormat};

/// Set in servers. The streams belong to the process, and the panic hook needs them too.
static QUEUES: OnceLock<Queues> = OnceLock::new();

struct Queues {
    stdout: Arc<LogQueue>,
    stderr: Arc<LogQueue>,
}

/// From now on, lines that a stream does not take are dropped. That includes the messages of panics.
pub fn detach(format: LogFormat, env: &Env) -> Result<(), Failure> {
    // With a descriptor of its own, a stalled thread holds no lock of the standard library.
    let queue = |stream: BorrowedFd<'_>| {
        let file = stream.try_clone_to_owned().map(File::from);
        let warning = move |text: &str| format.line(Level::WARN, text);
        file.and_then(|file| LogQueue::start(file, warning, env))
            .map_err(|error| Failure::unexpected(format!("cannot start the log: {error}")))
    };
    let queues = Queues {
        stdout: queue(io::stdout().as_fd())?,
        stderr: queue(io::stderr().as_fd())?,
    };
    QUEUES.get_or_init(|| queues);
    panic::set_hook(Box::new(move |panic| report_panic(panic, format)));
    Ok(())
}

/// Where the log goes: standard error.
pub(crate) fn log() -> BoxMakeWriter {
    match QUEUES.get() {
        Some(queues) => BoxMakeWriter::new(Arc::clone(&queues.stderr)),
        None => BoxMakeWriter::new(io::stderr),
    }
}

/// Prints a line to standard output.
pub fn print(line: &str) -> io::Result<()> {
    if let Some(queues) = QUEUES.get() {
        send(&queues.stdout, line);
        return Ok(());
    }
    let mut stdout = io::stdout().lock();
    writeln!(stdout, "{line}").and_then(|()| stdout.flush())
}

/// Prints a line to standard error. If that fails, there is nothing left to report to.
pub fn print_error(line: &str) {
    match QUEUES.get() {
        Some(queues) => send(&queues.stderr, line),
        None => drop(writeln!(io::stderr().lock(), "{line}")),
    }
}

/// Writes what is left, before the process ends.
pub(crate) fn flush() {
    match QUEUES.get() {
        Some(queues) => queues.stderr.drain(),
        // The reader may have gone.
        None => drop(io::stdout().flush()),
    }
}

/// Waits briefly for the line, so that it is out before a spinner is drawn or the process ends.
fn send(queue: &LogQueue, line: &str) {
    queue.push(format!("{line}\n").into_bytes());
    queue.drain();
}

fn report_panic(panic: &PanicHookInfo<'_>, format: LogFormat) {
    let thread = thread::current();
    let mut text = format!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text = format!("{text}\n{backtrace}");
    }
    print_error(&format.line(Level::ERROR, &text));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Runs itself in a second process, which aborts as soon as it has panicked.
    #[test]
    fn a_panic_and_the_lines_before_it_are_written_before_an_abort() {
        const IS_CHILD: &str = "QUORATE_TEST_PANICS";
        const LINES: usize = 2_000;
        if crate::process::variables().any(|(name, _)| name == IS_CHILD) {
            crate::process::forbid_core_dumps().expect("a limit can be lowered");
            detach(LogFormat::Text, &Env::system()).expect("threads can be started");
            let queues = QUEUES.get().expect("they are detached");
            (0..LINES).for_each(|_| queues.stderr.push(b"a line\n".into()));
            let _caught = panic::catch_unwind(|| panic!("the last words"));
            std::process::abort();
        }
        let test = thread::current();
        let output = Command::new(std::env::current_exe().expect("this program"))
            .args(["--exact", test.name().expect("named after its test")])
            .env(IS_CHILD, "1")
            .output()
            .expect("it starts");
        let log = String::from_utf8_lossy(&output.stderr);
        assert_eq!(log.matches("a line\n").count(), LINES);
        assert!(log.contains("panicked at") && log.contains("the last words"));
    }
}
