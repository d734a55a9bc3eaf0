//! The readable log of a run, and hashes of messages and writes that identify a run.

use std::fmt;
use std::hash::{DefaultHasher, Hasher as _};
use std::sync::Arc;

use quorate_link::Env;

use crate::prng::mix;

/// Receives the lines of a run's log.
pub type LogSink = Arc<dyn Fn(&str) + Send + Sync>;

/// The log of a run. Cheap to clone.
#[derive(Clone)]
pub struct Log {
    env: Env,
    sink: Option<LogSink>,
}

impl Log {
    /// A log with the clock of `env`. Without a sink it discards everything.
    pub fn new(env: Env, sink: Option<LogSink>) -> Self {
        Self { env, sink }
    }

    /// Writes a line.
    pub fn write(&self, what: fmt::Arguments<'_>) {
        if let Some(sink) = &self.sink {
            let at = self.env.monotonic();
            sink(&format!("{:>9.3} s  {what}", at.as_secs_f64()));
        }
    }
}

/// A hash of byte strings in their order. The same in every process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct BytesHash(u64);

impl BytesHash {
    /// Appends a byte string.
    pub(crate) fn add(&mut self, bytes: &[u8]) {
        // `DefaultHasher::new` has fixed keys.
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        self.0 = mix(self.0 ^ hasher.finish());
    }

    /// The hash so far.
    pub(crate) fn get(self) -> u64 {
        self.0
    }
}
