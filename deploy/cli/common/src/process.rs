//! This process: log, runtime, signals, parent.

use std::{
    env,
    io::{self, IsTerminal as _},
    sync::Arc,
};

use quorate_link::trace::TraceParent;
use rustix::{
    fs::Mode,
    process::{
        DumpableBehavior, Pid, Resource, Rlimit, Signal, getrlimit, set_dumpable_behavior,
        setrlimit,
    },
};
use signal_hook::consts::{SIGHUP, SIGUSR1, SIGUSR2, SIGXFSZ};
use tokio::{
    runtime::{self, Runtime},
    signal::unix::{self, SignalKind},
};
use tracing_subscriber::EnvFilter;

use crate::{
    exit::{Exit, Failure},
    log_format::LogFormat,
    streams,
};

/// Whether the environment forbids colours (<https://no-color.org>).
pub fn plain_output() -> bool {
    #[expect(
        clippy::disallowed_methods,
        reason = "the program is where the environment is read"
    )]
    let no_color = env::var_os("NO_COLOR");
    no_color.is_some_and(|value| !value.is_empty())
}

/// The variables of the environment that are text.
pub fn variables() -> impl Iterator<Item = (String, String)> {
    env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// The trace in `TRACEPARENT`, which the calls of a terminal continue. An invalid one must not prevent a sale.
pub fn traceparent() -> Option<TraceParent> {
    let (_, text) = variables().find(|(name, text)| name == "TRACEPARENT" && !text.is_empty())?;
    let parsed = text.parse::<TraceParent>();
    parsed
        .inspect_err(|error| tracing::warn!("TRACEPARENT is ignored: {error}"))
        .ok()
}

/// Logs to stderr.
pub fn log_to_stderr(filter: &str, format: LogFormat) -> Result<(), Failure> {
    let filter: EnvFilter = filter
        .parse()
        .map_err(|error| Failure::usage(format!("--log {filter:?} is no filter: {error}")))?;
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(streams::log())
        // They are printed with `eprintln!`, which panics if stderr is closed or full.
        .log_internal_errors(false);
    match format {
        LogFormat::Text => log
            .with_ansi(io::stderr().is_terminal() && !plain_output())
            .init(),
        LogFormat::Json => log
            .json()
            .flatten_event(true)
            .with_current_span(false)
            .with_span_list(false)
            .init(),
    }
    Ok(())
}

/// New files and directories are readable by this user only.
pub fn keep_files_private() {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
}

/// Keeps the memory of this process off the disk if it crashes: it contains keys and national IDs.
pub fn forbid_core_dumps() -> Result<(), Failure> {
    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    setrlimit(Resource::Core, none)
        .map_err(|error| Failure::unexpected(format!("cannot forbid core dumps: {error}")))
}

/// Hides the memory of this process from debuggers and from programs that collect crashes, which the limit for core dumps
/// does not stop. Processes of a local cluster (`parent`) stay visible, because the parent reads their statistics.
pub fn hide_memory(parent: Option<u32>) -> Result<(), Failure> {
    if parent.is_some() {
        return Ok(());
    }
    set_dumpable_behavior(DumpableBehavior::NotDumpable)
        .map_err(|error| Failure::unexpected(format!("cannot hide its memory: {error}")))
}

/// The niceness of a node with `--low-priority`: on a busy core, it gets a fifth of the time of another process. With a third,
/// three nodes and their threads delay the rejections of a gateway by more than 100 ms. With a ninth, a gateway that rejects
/// thousands of calls a second starves them.
const NICENESS: i32 = 7;

/// Lowers the priority of this thread and of all that it starts.
pub fn lower_priority() {
    if let Err(error) = rustix::process::nice(NICENESS) {
        tracing::warn!(%error, "cannot lower the priority of this process");
    }
}

/// Makes this process use only small pages. With huge ones, the unused parts of buffers take memory too: 15 KiB for each idle
/// connection.
pub fn avoid_huge_pages() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "cannot turn off huge pages; connections will take more memory");
    }
}

/// A runtime with this many worker threads. A single one is the calling thread.
pub fn runtime(threads: u16) -> Result<Runtime, Failure> {
    let mut builder = match threads {
        1 => runtime::Builder::new_current_thread(),
        _ => runtime::Builder::new_multi_thread(),
    };
    builder
        .worker_threads(usize::from(threads))
        .enable_all()
        .build()
        .map_err(|error| Failure::unexpected(format!("cannot start: {error}")))
}

/// Catches signals whose default action would end the process. After SIGXFSZ, the write that exceeds the limit on file sizes fails
/// instead. Servers also get the signals of tools that reload services and rotate logs. Rust itself ignores SIGPIPE.
pub fn survive_signals(is_server: bool) -> Result<(), Failure> {
    let of_servers = [SIGHUP, SIGUSR1, SIGUSR2].into_iter();
    for signal in of_servers.filter(|_| is_server).chain([SIGXFSZ]) {
        signal_hook::flag::register(signal, Arc::default()).map_err(cannot_catch)?;
    }
    Ok(())
}

/// Completes on SIGTERM or SIGINT. Signals are caught from this call on.
pub fn shutdown_signal() -> Result<impl Future<Output = ()> + Send + 'static, Failure> {
    let mut terminate = catch(SignalKind::terminate())?;
    let mut interrupt = catch(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            biased;
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Receives each SIGHUP from this call on.
pub fn hangups() -> Result<unix::Signal, Failure> {
    catch(SignalKind::hangup())
}

fn catch(kind: SignalKind) -> Result<unix::Signal, Failure> {
    unix::signal(kind).map_err(cannot_catch)
}

fn cannot_catch(error: io::Error) -> Failure {
    Failure::unexpected(format!("cannot catch signals: {error}"))
}

/// Ends this process without running the destructors of C++. Those of RocksDB abort it if a thread that reads or flushes the
/// database has not ended yet, and such a thread can take minutes.
pub fn end(exit: Exit) -> ! {
    streams::flush();
    signal_hook::low_level::exit(exit as i32)
}

/// Ends this process when process `parent` ends, which must have started it.
pub fn end_with_parent(parent: Option<u32>) -> Result<(), Failure> {
    let Some(parent) = parent else {
        return Ok(());
    };
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL)).map_err(|error| {
        Failure::unexpected(format!("cannot watch the parent process: {error}"))
    })?;
    // It may have ended before the signal was set.
    let parent = i32::try_from(parent).ok().and_then(Pid::from_raw);
    if rustix::process::getppid() == parent {
        Ok(())
    } else {
        Err(Failure::unexpected("the parent process has ended"))
    }
}

/// This process may open fewer files than it needs.
#[derive(Debug, thiserror::Error)]
#[error(
    "this process may open only {limit} files and needs {needed}: set LimitNOFILE={needed} in its systemd unit, or \
     run `ulimit -n {needed}` as root before it starts"
)]
pub struct FewOpenFiles {
    /// How many files this process may have open.
    pub limit: usize,
    needed: usize,
}

/// Raises this process's limit of open files as far as the system allows. Fails if that is less than `needed`.
pub fn raise_open_files(needed: usize) -> Result<(), FewOpenFiles> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: maximum,
        maximum,
    };
    let limit = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => maximum,
        Err(error) => {
            tracing::debug!(%error, "cannot raise the limit of open files");
            current
        }
    };
    let limit = limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX));
    match limit < needed {
        true => Err(FewOpenFiles { limit, needed }),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::dumpable_behavior;

    use super::*;

    #[test]
    fn a_crash_writes_no_memory_to_the_disk() {
        forbid_core_dumps().expect("a limit can be lowered");
        assert_eq!(getrlimit(Resource::Core).maximum, Some(0));
        hide_memory(Some(1)).expect("nothing to do");
        assert_eq!(dumpable_behavior(), Ok(DumpableBehavior::Dumpable));
        hide_memory(None).expect("always allowed");
        assert_eq!(dumpable_behavior(), Ok(DumpableBehavior::NotDumpable));
        // Other tests of this process read `/proc/self`.
        set_dumpable_behavior(DumpableBehavior::Dumpable).expect("always allowed");
    }

    #[test]
    fn the_limit_of_open_files_is_raised_or_named() {
        assert!(raise_open_files(1).is_ok());
        let limits = getrlimit(Resource::Nofile);
        assert_eq!(limits.current, limits.maximum);
        if let Some(maximum) = limits.maximum {
            let needed = usize::try_from(maximum).expect("a usual limit") + 1;
            let few = raise_open_files(needed).expect_err("it is one too few");
            let text = few.to_string();
            assert!(text.contains(&format!("only {maximum} files")), "{text}");
            assert!(text.contains(&format!("LimitNOFILE={needed}")), "{text}");
        }
    }
}
