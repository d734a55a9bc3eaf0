//! A socket whose writes time out: they fail if the client reads nothing for [`limits::PUBLIC_WRITE_TIMEOUT`].
//!
//! Without this, a client that requests a long list and does not read it would keep the list in memory for ever.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use quorate_link::{Env, env::BoxFuture};
use tokio::io::AsyncWrite;

use crate::limits;

/// The write half of a socket, which fails if the client stops reading.
pub(super) struct WriteTimeout<W> {
    socket: W,
    env: Env,
    /// Runs while a write is pending.
    timer: Option<BoxFuture<'static, ()>>,
}

impl<W> WriteTimeout<W> {
    pub(super) fn new(socket: W, env: Env) -> WriteTimeout<W> {
        WriteTimeout {
            socket,
            env,
            timer: None,
        }
    }

    /// The result of a write, or an error if it has been pending for too long.
    fn check<T>(
        &mut self,
        written: Poll<io::Result<T>>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.timer = None;
            return written;
        }
        let env = &self.env;
        let timer = self
            .timer
            .get_or_insert_with(|| env.sleep(limits::PUBLIC_WRITE_TIMEOUT));
        timer.as_mut().poll(cx).map(|()| {
            let message = "the client does not read";
            Err(io::Error::new(io::ErrorKind::TimedOut, message))
        })
    }
}

impl<W: AsyncWrite + Unpin> AsyncWrite for WriteTimeout<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(cx, buf);
        self.check(written, cx)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // TLS has a buffer of its own. A flush that succeeds says nothing about a pending write, so the timer goes on.
        match Pin::new(&mut self.socket).poll_flush(cx) {
            Poll::Pending => self.check(Poll::Pending, cx),
            flushed => flushed,
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let ended = Pin::new(&mut self.socket).poll_shutdown(cx);
        self.check(ended, cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(cx, bufs);
        self.check(written, cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }
}
