//! The destination of a process's log.
//!
//! Invariant: logging a line neither fails nor waits. A thread writes the lines; if the destination is slow, full or closed,
//! they are dropped and counted.

use std::{
    collections::VecDeque,
    io::{self, Write},
    mem,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use parking_lot::{Condvar, Mutex};

use crate::{env::Env, limits};

/// A process has one log, so this count is the process's.
pub(crate) static DROPPED_LINES: AtomicU64 = AtomicU64::new(0);

/// A bounded queue of lines, and a thread that writes them. The thread runs until the process ends.
#[derive(Default)]
pub struct LogQueue {
    state: Mutex<State>,
    queued: Condvar,
    drained: Condvar,
}

#[derive(Default)]
struct State {
    lines: VecDeque<Vec<u8>>,
    /// The size of `lines`.
    bytes: usize,
    /// Whether the thread has taken a line and not finished writing it.
    is_writing: bool,
    /// Whether a flush has timed out since the thread last finished a write.
    is_stalled: bool,
    /// Dropped lines that the log does not mention yet.
    unreported: u64,
}

impl LogQueue {
    /// Starts the thread that writes to `destination`, which should have no buffer. `format` turns the queue's own warning about dropped lines into a line of this log.
    ///
    /// # Errors
    /// The thread cannot be created.
    pub fn start(
        destination: impl Write + Send + 'static,
        format: impl Fn(&str) -> String + Send + 'static,
        env: &Env,
    ) -> io::Result<Arc<Self>> {
        let queue = Arc::new(Self::default());
        let source = Arc::clone(&queue);
        env.spawn_blocking("log", async move { source.write_to(destination, format) })?;
        Ok(queue)
    }

    /// Queues a line, which includes its line break. A full queue drops its oldest lines: the newest say why a process ends.
    pub fn push(&self, line: Vec<u8>) {
        let mut state = self.state.lock();
        while state.bytes + line.len() > limits::LOG_QUEUE_BYTES_MAX && state.pop().is_some() {
            state.count_dropped();
        }
        state.bytes += line.len();
        state.lines.push_back(line);
        drop(state);
        self.queued.notify_one();
    }

    /// Waits until all lines are written or dropped, for at most [`limits::LOG_FLUSH_TIMEOUT`]. A stalled destination costs
    /// that time once.
    pub fn drain(&self) {
        let is_busy =
            |state: &mut State| !state.is_stalled && (state.is_writing || !state.lines.is_empty());
        let mut state = self.state.lock();
        let wait = self
            .drained
            .wait_while_for(&mut state, is_busy, limits::LOG_FLUSH_TIMEOUT);
        state.is_stalled |= wait.timed_out();
    }

    fn write_to(&self, mut destination: impl Write, format: impl Fn(&str) -> String) {
        loop {
            let (line, mut unreported) = self.take();
            if unreported > 0 {
                let notice = format(&format!(
                    "{unreported} log lines were dropped: their destination was slow, full or closed"
                ));
                // The line break ends a line that was written in part.
                let notice = format!("\n{notice}\n");
                if destination.write_all(notice.as_bytes()).is_ok() {
                    unreported = 0;
                }
            }
            let written = destination.write_all(&line);
            let mut state = self.state.lock();
            state.unreported += unreported;
            if written.is_err() {
                state.count_dropped();
            }
            (state.is_writing, state.is_stalled) = (false, false);
            if state.lines.is_empty() {
                self.drained.notify_all();
            }
        }
    }

    /// Waits for the next line. Returns it with the number of lines that were dropped before it.
    fn take(&self) -> (Vec<u8>, u64) {
        let mut state = self.state.lock();
        loop {
            if let Some(line) = state.pop() {
                state.is_writing = true;
                return (line, mem::take(&mut state.unreported));
            }
            self.queued.wait(&mut state);
        }
    }
}

impl State {
    fn pop(&mut self) -> Option<Vec<u8>> {
        let line = self.lines.pop_front()?;
        self.bytes -= line.len();
        Some(line)
    }

    fn count_dropped(&mut self) {
        self.unreported += 1;
        DROPPED_LINES.fetch_add(1, Relaxed);
    }
}

/// Each write is one line, as `tracing` writes them.
impl Write for &LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line.to_vec());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{
        io::{BufRead as _, BufReader},
        sync::mpsc,
    };

    use super::*;

    #[test]
    fn a_stalled_reader_blocks_no_caller_and_gets_the_newest_lines() {
        const LINES: usize = 3 * limits::LOG_QUEUE_BYTES_MAX / 1000;
        let (reader, writer) = io::pipe().unwrap();
        let queue = LogQueue::start(writer, str::to_owned, &Env::system()).unwrap();
        for number in 1..=LINES {
            queue.push(format!("{number:999}\n").into_bytes());
        }
        assert!(queue.state.lock().bytes <= limits::LOG_QUEUE_BYTES_MAX);
        queue.drain();
        assert!(queue.state.lock().is_stalled);

        let (mut read, mut dropped) = (0, 0);
        for line in BufReader::new(reader).lines().map(Result::unwrap) {
            match line.split_once(" log lines were dropped") {
                Some((count, _)) => dropped += count.parse::<usize>().unwrap(),
                None => read += usize::from(!line.is_empty()),
            }
            if line.trim() == LINES.to_string() {
                break;
            }
        }
        assert_eq!(read + dropped, LINES);
        assert!(dropped > 0 && DROPPED_LINES.load(Relaxed) >= dropped as u64);
    }

    /// Fails its first writes.
    struct FullDisk {
        failures: usize,
        written: mpsc::Sender<u8>,
    }

    impl Write for FullDisk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            if let Some(left) = self.failures.checked_sub(1) {
                self.failures = left;
                return Err(io::ErrorKind::StorageFull.into());
            }
            bytes.iter().for_each(|it| self.written.send(*it).unwrap());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_destination_that_works_again_learns_how_many_lines_it_missed() {
        let (written, bytes) = mpsc::channel();
        // Two lines, and the notice between them.
        let failures = 3;
        let queue = LogQueue::start(
            FullDisk { failures, written },
            str::to_owned,
            &Env::system(),
        )
        .unwrap();
        for line in ["one\n", "two\n", "three!"] {
            queue.push(line.into());
        }
        let text = bytes.iter().take_while(|byte| *byte != b'!').collect();
        let text = String::from_utf8(text).unwrap();
        assert!(text.starts_with("\n2 log lines were dropped"), "{text}");
        assert!(text.ends_with("\nthree"), "{text}");
    }
}
