//! Recent changes as server-sent events, kept for subscribers.
//!
//! Events are numbered without gaps. A subscriber only holds the number of the next event it needs, so a slow one uses
//! no more memory than a fast one. If that event is no longer kept, the subscriber gets a `reset` and has to read the
//! whole list again. Numbers are only valid within one process, so ids also contain the process's epoch, a random
//! number.

use std::{collections::VecDeque, fmt::Write as _, net::IpAddr, sync::Arc};

use bytes::Bytes;
use derive_more::Display;
use parking_lot::Mutex;
use quorate_link::{Env, Share, Shares};
use tokio::sync::watch;

use crate::limits;

/// A position in the stream of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
// The id of the last event before this position.
#[display("{epoch:08x}-{}", next - 1)]
pub(super) struct Cursor {
    epoch: u32,
    /// Number of the next event.
    next: u64,
}

impl Cursor {
    /// Reads the id of an event or the `version` of an answer.
    pub(super) fn parse(text: &str) -> Option<Cursor> {
        let (epoch, seen) = text.split_once('-')?;
        let seen: u64 = seen.parse().ok()?;
        Some(Cursor {
            epoch: u32::from_str_radix(epoch, 16).ok()?,
            next: seen.checked_add(1)?,
        })
    }
}

/// Events that were published together.
#[derive(Debug)]
struct Batch {
    /// Number of its first event.
    first: u64,
    /// Where each event starts in `text`.
    starts: Vec<usize>,
    text: Bytes,
}

impl Batch {
    fn end(&self) -> u64 {
        self.first + self.starts.len() as u64
    }
}

#[derive(Debug)]
struct Buffer {
    batches: VecDeque<Batch>,
    bytes: usize,
    /// Number of the next event.
    next: u64,
}

/// What a subscriber has not read yet.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unread {
    /// Events, and the position after them.
    Events(Bytes, Cursor),
    /// Events that are no longer kept. The subscriber reads the whole list and continues here.
    Reset(Cursor),
    Nothing,
}

/// A buffer of recent changes, as server-sent events.
#[derive(Debug)]
pub(super) struct Deltas {
    epoch: u32,
    buffer: Mutex<Buffer>,
    /// Number of the next event; `None`: the stream has ended.
    published: watch::Sender<Option<u64>>,
    subscribers: Arc<Shares>,
}

impl Deltas {
    pub(super) fn new(env: &Env) -> Deltas {
        let mut epoch = [0; 4];
        env.random.fill(&mut epoch);
        Deltas {
            epoch: u32::from_be_bytes(epoch),
            // An id names the event before a position, so the first event is not number 0.
            buffer: Mutex::new(Buffer {
                batches: VecDeque::new(),
                bytes: 0,
                next: 1,
            }),
            published: watch::Sender::new(Some(1)),
            subscribers: Shares::new(limits::DELTA_SUBSCRIBERS_MAX),
        }
    }

    pub(super) fn epoch(&self) -> u32 {
        self.epoch
    }

    /// Admits a subscriber until its share is dropped; `None`: there are too many, or its network has its share of them.
    pub(super) fn subscribe(&self, client: IpAddr) -> Option<Share> {
        self.subscribers.take(client, 1)
    }

    /// The position after the last event.
    pub(super) fn cursor(&self) -> Cursor {
        self.at(self.buffer.lock().next)
    }

    /// Publishes events: their type, and their data as one line of JSON.
    pub(super) fn publish(&self, events: impl Iterator<Item = (&'static str, String)>) {
        let mut buffer = self.buffer.lock();
        let first = buffer.next;
        let (mut text, mut starts) = (String::new(), Vec::new());
        for ((kind, data), number) in events.zip(first..) {
            starts.push(text.len());
            let id = self.at(number + 1);
            writeln!(text, "id: {id}\nevent: {kind}\ndata: {data}\n")
                .expect("writing to a string does not fail");
        }
        buffer.push(Batch {
            first,
            starts,
            text: text.into(),
        });
        self.announce(buffer.next);
    }

    /// Makes every subscriber read the whole list again.
    pub(super) fn reset(&self) {
        let mut buffer = self.buffer.lock();
        buffer.batches.clear();
        buffer.bytes = 0;
        // Every existing position is now before the first event that is kept.
        buffer.next += 1;
        self.announce(buffer.next);
    }

    /// Wakes the subscribers, unless their streams have ended.
    fn announce(&self, end: u64) {
        self.published.send_if_modified(|published| {
            let open = published.is_some();
            *published = published.map(|_| end);
            open
        });
    }

    /// Ends the stream of every subscriber.
    pub(super) fn close(&self) {
        self.published.send_replace(None);
    }

    /// The events after a position.
    pub(super) fn read(&self, cursor: Cursor) -> Unread {
        let buffer = self.buffer.lock();
        let kept = buffer
            .batches
            .front()
            .map_or(buffer.next, |batch| batch.first);
        if cursor.epoch != self.epoch || !(kept..=buffer.next).contains(&cursor.next) {
            return Unread::Reset(self.at(buffer.next));
        }
        let at = buffer
            .batches
            .partition_point(|batch| batch.end() <= cursor.next);
        let Some(batch) = buffer.batches.get(at) else {
            return Unread::Nothing;
        };
        let skipped = usize::try_from(cursor.next - batch.first).expect("less than the batch has");
        let text = batch.text.slice(batch.starts[skipped]..);
        Unread::Events(text, self.at(batch.end()))
    }

    /// Waits for an event after a position. Returns false if the stream has ended.
    pub(super) async fn wait(&self, cursor: Cursor) -> bool {
        let mut published = self.published.subscribe();
        let has_more = |next: &Option<u64>| next.is_none_or(|next| next > cursor.next);
        let next = published.wait_for(has_more).await;
        // `self` owns the sender, so waiting cannot fail.
        next.is_ok_and(|next| next.is_some())
    }

    fn at(&self, next: u64) -> Cursor {
        Cursor {
            epoch: self.epoch,
            next,
        }
    }
}

impl Buffer {
    fn push(&mut self, batch: Batch) {
        if batch.starts.is_empty() {
            return;
        }
        self.next = batch.end();
        self.bytes += batch.text.len();
        self.batches.push_back(batch);
        while self.bytes > limits::DELTA_BUFFER_BYTES_MAX
            && let Some(oldest) = self.batches.pop_front()
        {
            self.bytes -= oldest.text.len();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;

    use super::*;

    fn publish(deltas: &Deltas, data: &[&str]) {
        deltas.publish(data.iter().map(|data| ("site", (*data).to_owned())));
    }

    fn events(unread: Unread) -> (String, Cursor) {
        match unread {
            Unread::Events(text, cursor) => (String::from_utf8(text.to_vec()).unwrap(), cursor),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_subscriber_reads_every_event_once() {
        let deltas = Deltas::new(&Env::system());
        let start = deltas.cursor();
        assert_eq!(deltas.read(start), Unread::Nothing);
        publish(&deltas, &["A", "B"]);
        publish(&deltas, &["C"]);
        let (text, next) = events(deltas.read(start));
        let epoch = deltas.epoch();
        assert_eq!(
            text,
            format!(
                "id: {epoch:08x}-1\nevent: site\ndata: A\n\nid: {epoch:08x}-2\nevent: site\ndata: B\n\n"
            )
        );
        let (text, next) = events(deltas.read(next));
        assert!(text.contains("data: C") && !text.contains("data: B"));
        assert_eq!(deltas.read(next), Unread::Nothing);
        assert_eq!(next, deltas.cursor());
    }

    #[test]
    fn a_closed_stream_stays_closed() {
        let deltas = Deltas::new(&Env::system());
        let start = deltas.cursor();
        assert_eq!(deltas.wait(start).now_or_never(), None);
        deltas.close();
        publish(&deltas, &["A"]);
        deltas.reset();
        assert_eq!(deltas.wait(start).now_or_never(), Some(false));
    }

    #[test]
    fn a_stream_resumes_after_any_event_id() {
        let deltas = Deltas::new(&Env::system());
        publish(&deltas, &["A", "B", "C"]);
        let seen = Cursor::parse(&format!("{:08x}-2", deltas.epoch())).unwrap();
        let (text, _) = events(deltas.read(seen));
        assert!(
            text.contains("data: C") && !text.contains("data: B"),
            "{text}"
        );
        assert_eq!(Cursor::parse(&seen.to_string()), Some(seen));
        for invalid in ["", "7", "x-7", "1-x", "1-18446744073709551615"] {
            assert_eq!(Cursor::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn positions_that_are_foreign_too_new_or_too_old_are_reset() {
        let deltas = Deltas::new(&Env::system());
        let start = deltas.cursor();
        let foreign = Cursor {
            epoch: start.epoch ^ 1,
            ..start
        };
        assert_eq!(deltas.read(foreign), Unread::Reset(start));
        let too_new = Cursor { next: 99, ..start };
        assert_eq!(deltas.read(too_new), Unread::Reset(start));
        let large = "x".repeat(limits::DELTA_BUFFER_BYTES_MAX / 2);
        publish(&deltas, &[&large]);
        publish(&deltas, &[&large]);
        assert_eq!(deltas.read(start), Unread::Reset(deltas.cursor()));
        deltas.reset();
        let now = deltas.cursor();
        assert_eq!(deltas.read(start), Unread::Reset(now));
        assert_eq!(deltas.read(now), Unread::Nothing);
    }

    #[test]
    fn waiting_ends_with_an_event_or_the_end_of_the_stream() {
        let deltas = Deltas::new(&Env::system());
        let start = deltas.cursor();
        assert_eq!(deltas.wait(start).now_or_never(), None);
        publish(&deltas, &["A"]);
        assert_eq!(deltas.wait(start).now_or_never(), Some(true));
        deltas.close();
        assert_eq!(deltas.wait(deltas.cursor()).now_or_never(), Some(false));
    }

    #[test]
    fn the_number_of_subscribers_is_bounded() {
        let deltas = Deltas::new(&Env::system());
        let subscribe = |client: [u8; 4]| deltas.subscribe(client.into());
        let greedy: Vec<_> = std::iter::from_fn(|| subscribe([192, 0, 2, 1])).collect();
        let others = (0..=255).map_while(|network| subscribe([10, 0, network, 1]));
        let others: Vec<_> = others.collect();
        assert!(!others.is_empty(), "one client took every place");
        assert_eq!(greedy.len() + others.len(), limits::DELTA_SUBSCRIBERS_MAX);
        assert!(subscribe([203, 0, 113, 1]).is_none());
        drop(greedy);
        assert!(subscribe([203, 0, 113, 1]).is_some());
    }
}
