//! Combines queued messages into frames.

use futures_util::{Stream, StreamExt as _, stream};
use prost::Message as _;
use quorate_link::env::Elapsed;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{Envelope, PeerFrame};
use tokio::sync::mpsc;

use super::headers::Headers;
use crate::limits;

/// A stream of frames. Each contains everything that is queued when the frame is requested; no timer is involved.
///
/// A frame contains at most `items_max` items and is closed once their sizes reach `bytes_max`.
pub(crate) fn coalesce<T, F>(
    queue: mpsc::Receiver<T>,
    items_max: usize,
    bytes_max: usize,
    size_of: impl Fn(&T) -> usize + Send + 'static,
    into_frame: impl Fn(Vec<T>) -> F + Send + 'static,
) -> impl Stream<Item = F> + Send + 'static
where
    T: Send + 'static,
    F: Send + 'static,
{
    let state = (queue, size_of, into_frame);
    stream::unfold(state, move |(mut queue, size_of, into_frame)| async move {
        let first = queue.recv().await?;
        // Tasks that are ready to run add their messages to this frame.
        tokio::task::yield_now().await;
        let mut bytes = size_of(&first);
        let mut items = vec![first];
        while items.len() < items_max && bytes < bytes_max {
            let Ok(next) = queue.try_recv() else {
                break;
            };
            bytes += size_of(&next);
            items.push(next);
        }
        let frame = into_frame(items);
        Some((frame, (queue, size_of, into_frame)))
    })
}

/// The frames for one direction of a connection between nodes. An empty one comes first, and another after every
/// [`limits::CLOCK_SEND_INTERVAL`] without messages.
pub(crate) fn peer_frames(
    queue: mpsc::Receiver<Envelope>,
    headers: Headers,
    to: NodeId,
) -> impl Stream<Item = PeerFrame> + Send + 'static {
    let batches = coalesce(
        queue,
        limits::PEER_FRAME_ENVELOPES_MAX,
        limits::LINK_FRAME_BYTES,
        Envelope::encoded_len,
        |envelopes| envelopes,
    );
    let env = headers.system.env.clone();
    let batches = stream::unfold((Box::pin(batches), env), |(mut batches, env)| async move {
        let next = env.timeout(limits::CLOCK_SEND_INTERVAL, batches.next());
        let envelopes = match next.await {
            Ok(batch) => batch?,
            Err(Elapsed) => Vec::new(),
        };
        Some((envelopes, (batches, env)))
    });
    let batches = stream::iter([Vec::new()]).chain(batches);
    batches.map(move |envelopes| headers.frame(to, envelopes))
}

#[cfg(test)]
mod tests {
    use futures_executor::block_on;

    use super::*;

    fn frames(items: &[usize], items_max: usize, bytes_max: usize) -> Vec<Vec<usize>> {
        let (sender, queue) = mpsc::channel(items.len().max(1));
        for item in items {
            sender.try_send(*item).expect("the queue holds all items");
        }
        drop(sender);
        let stream = coalesce(queue, items_max, bytes_max, |size| *size, |items| items);
        block_on(stream.collect())
    }

    #[test]
    fn queued_items_share_a_frame() {
        assert_eq!(frames(&[1, 2, 3], 10, 100), [vec![1, 2, 3]]);
    }

    #[test]
    fn a_frame_is_closed_at_either_limit() {
        assert_eq!(frames(&[1, 1, 1], 2, 100), [vec![1, 1], vec![1]]);
        assert_eq!(frames(&[60, 50, 1], 10, 100), [vec![60, 50], vec![1]]);
    }

    #[test]
    fn an_empty_queue_produces_no_frame() {
        assert!(frames(&[], 10, 100).is_empty());
    }
}
