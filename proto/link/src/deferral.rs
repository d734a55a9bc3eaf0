//! Tells a client that an overloaded server does not read its connection for now.
//!
//! Without that, the client takes the silence for a failure and connects again, which costs the server several calls. The notice cannot
//! be an answer, because no call was read. It is an extension frame of HTTP/2 (RFC 9113, section 5.5), which the client's HTTP/2 library
//! ignores. Only clients that ask for it are deferred.

use std::{ops::Range, time::Duration};

use tokio::sync::watch;

use crate::{env::Env, limits};

/// The user agent of a client that understands deferrals begins with this.
pub const USER_AGENT: &str = "quorate-deferrable";

/// Length 8, type 0xf5, no flags, stream 0. That is not UTF-8, so no text in an answer looks like it.
const BEGIN: &[u8; 17] = b"\0\0\x08\xf5\0\0\0\0\0quorate1";
const END: &[u8; 17] = b"\0\0\x08\xf5\0\0\0\0\0quorate0";

const OPEN: Duration = Duration::MAX;

/// What a server has said about the connection of one channel. Clones share it.
#[derive(Clone)]
pub struct Deferral {
    /// The latest one, by the monotonic clock. While it lasts, its end is [`OPEN`].
    latest: watch::Sender<Range<Duration>>,
    env: Env,
}

/// Finds the notices among the bytes of one connection. Its deferral ends when this is dropped.
pub(crate) struct NoticeReader(pub(crate) Deferral);

impl Deferral {
    /// For a new channel.
    #[must_use]
    pub fn new(env: Env) -> Self {
        let latest = watch::Sender::new(Duration::ZERO..Duration::ZERO);
        Self { latest, env }
    }

    /// For how long the connection has been deferred. `None`: it is not, or the server should have read it by now.
    #[must_use]
    pub fn age(&self) -> Option<Duration> {
        let Range { start, end } = *self.latest.borrow();
        let age = (end == OPEN).then(|| self.env.monotonic().saturating_sub(start));
        age.filter(|it| *it < limits::DEFERRAL_BELIEVED)
    }

    /// The monotonic times of the latest one, if it has ended.
    #[must_use]
    pub fn ended(&self) -> Option<Range<Duration>> {
        Some(self.latest.borrow().clone()).filter(|it| it.end != OPEN && !it.is_empty())
    }

    /// Waits until the server reads the connection again.
    pub async fn end(&self) {
        let mut notices = self.latest.subscribe();
        let _has_a_sender = notices.wait_for(|it| it.end != OPEN).await;
    }

    /// Notes that a deferral begins or ends.
    pub fn set(&self, is_deferred: bool) {
        let now = self.env.monotonic();
        self.latest.send_modify(|it| {
            *it = if is_deferred {
                now..OPEN
            } else {
                it.start..it.end.min(now)
            }
        });
    }
}

impl NoticeReader {
    /// A notice is a TLS record of its own, so only a full buffer splits it. A lost one costs a new connection, or some time.
    pub(crate) fn read(&self, bytes: &[u8]) {
        if let Some(last) = bytes
            .windows(BEGIN.len())
            .rfind(|it| it == BEGIN || it == END)
        {
            self.0.set(last == BEGIN);
        }
    }
}

impl Drop for NoticeReader {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

/// The frame that a server sends when a deferral begins or ends.
pub(crate) const fn notice(is_deferred: bool) -> &'static [u8] {
    if is_deferred { BEGIN } else { END }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_notice_counts_until_its_connection_closes() {
        let deferral = Deferral::new(Env::system());
        let reader = NoticeReader(deferral.clone());
        for is_deferred in [true, false, true] {
            reader.read(
                &[
                    b"a frame",
                    notice(!is_deferred),
                    notice(is_deferred),
                    b"another",
                ]
                .concat(),
            );
            reader.read(b"a ping, which changes nothing");
            assert_eq!(deferral.age().is_some(), is_deferred);
        }
        drop(reader);
        assert_eq!(deferral.age(), None);
    }
}
