//! A socket whose writes time out: they fail if the client reads nothing for [`limits::PUBLIC_WRITE_TIMEOUT`].
//!
//! Without this, a client that requests a long list and does not read it would keep the list in memory for ever.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use quorate_link::{Env, env::BoxFuture};
use tokio::{io::AsyncWrite, net::tcp::OwnedWriteHalf};

use crate::limits;

/// The write half of a socket, which fails if the client stops reading.
pub(super) struct WriteTimeout {
    socket: OwnedWriteHalf,
    env: Env,
    /// Runs while a write is pending.
    timer: Option<BoxFuture<'static, ()>>,
}

impl WriteTimeout {
    pub(super) fn new(socket: OwnedWriteHalf, env: Env) -> WriteTimeout {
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

impl AsyncWrite for WriteTimeout {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(cx, buf);
        self.check(written, cx)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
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
