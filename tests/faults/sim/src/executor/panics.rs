//! Catches panics of tasks, with message and location.

use std::cell::RefCell;
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

/// A panic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Panic {
    /// Its message.
    pub message: String,
    /// `file:line:column`; empty if unknown.
    pub location: String,
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.message, self.location)
    }
}

thread_local! {
    /// The panic of the task that runs on this thread; `None` outside tasks.
    static SEEN: RefCell<Option<Panic>> = const { RefCell::new(None) };
}

/// Runs `work` and catches its panic without printing it.
pub(super) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let default_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let seen = Panic {
                message: info
                    .payload_as_str()
                    .unwrap_or("a panic without a message")
                    .to_owned(),
                location: info.location().map(ToString::to_string).unwrap_or_default(),
            };
            let inside = SEEN.with_borrow_mut(|inside| {
                // Only the first panic is kept; destructors can cause more.
                if let Some(known) = inside
                    && *known == Panic::default()
                {
                    *known = seen;
                }
                inside.is_some()
            });
            if !inside {
                default_hook(info);
            }
        }));
    });
    SEEN.set(Some(Panic::default()));
    let caught = panic::catch_unwind(AssertUnwindSafe(work));
    let seen = SEEN.take().unwrap_or_default();
    caught.map_err(|_| seen)
}
