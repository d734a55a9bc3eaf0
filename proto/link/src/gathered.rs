//! Fewer and larger writes to a connection.
//!
//! HTTP/2 writes as soon as one of its streams has something to send. Under load, many streams have, one right after the
//! other, and each write costs a TLS record, a system call and a packet. So the first write after a flush waits until the
//! tasks that are ready to run have had their turn, and contains what they add. No timer is involved: an idle process writes
//! at once.

use std::{
    io, mem,
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream that combines small writes into larger ones.
#[derive(Debug)]
pub(crate) struct Gathered<S> {
    stream: S,
    /// Whether the tasks that were ready have had their turn since the last flush.
    waited: bool,
}

impl<S> Gathered<S> {
    pub(crate) fn new(stream: S) -> Gathered<S> {
        Gathered {
            stream,
            waited: false,
        }
    }

    pub(crate) fn get_ref(&self) -> &S {
        &self.stream
    }

    pub(crate) fn get_mut(&mut self) -> &mut S {
        &mut self.stream
    }

    fn wait_for_others(&mut self, cx: &Context<'_>) -> Poll<()> {
        if mem::replace(&mut self.waited, true) {
            return Poll::Ready(());
        }
        // A task that wakes itself runs after all that are ready.
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Gathered<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Gathered<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.wait_for_others(cx));
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.wait_for_others(cx));
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = ready!(Pin::new(&mut self.stream).poll_flush(cx));
        self.waited = false;
        Poll::Ready(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, rc::Rc};

    use futures_util::future::{join, poll_fn};
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    /// Counts the writes to it.
    #[derive(Default)]
    struct Writes(Vec<Vec<u8>>);

    impl AsyncWrite for Writes {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buf: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.0.push(buf.to_vec());
            Poll::Ready(Ok(buf.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    /// As HTTP/2 does, the connection sends what its streams have added when it can write.
    #[tokio::test]
    async fn a_write_contains_what_ready_tasks_add() {
        let queue = Rc::new(RefCell::new(b"first".to_vec()));
        let mut connection = Gathered::new(Writes::default());
        for (added, written) in [(" second", "first second"), (" third", " third")] {
            let add = async { queue.borrow_mut().extend_from_slice(added.as_bytes()) };
            let send = async {
                let write = poll_fn(|cx| {
                    let queue = queue.borrow();
                    Pin::new(&mut connection).poll_write(cx, &queue)
                });
                let sent = write.await.expect("it takes everything");
                queue.borrow_mut().drain(..sent);
                connection.flush().await.expect("it can be flushed");
            };
            join(send, add).await;
            let last = connection.stream.0.last().expect("something was written");
            assert_eq!(String::from_utf8_lossy(last), written);
        }
        assert_eq!(connection.stream.0.len(), 2);
    }
}
