//! Waits until a server has accepted the client's certificate.
//!
//! In TLS 1.3, the client's handshake ends before the server has checked that certificate. A refusal would arrive during the
//! first call, where HTTP/2 reports only a closed connection. So the client sends the preface of HTTP/2 itself, and waits for the
//! server's first bytes. That costs one round trip.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf,
};

/// The first bytes of every HTTP/2 client (RFC 9113, section 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A connection that is ready for an HTTP/2 client. It leaves out the part of the preface that was sent already.
pub(super) struct Accepted<S> {
    stream: S,
    /// What remains to be left out.
    sent_ahead: usize,
}

impl<S: AsyncBufRead + AsyncWrite + Unpin> Accepted<S> {
    /// For a client without a certificate: it has nothing to wait for.
    pub(super) fn at_once(stream: S) -> Self {
        Self {
            stream,
            sent_ahead: 0,
        }
    }

    /// # Errors
    /// The server has sent an alert, or closed the connection.
    pub(super) async fn wait(mut stream: S) -> io::Result<Self> {
        let sent = async {
            stream.write_all(PREFACE).await?;
            stream.flush().await
        };
        // If the server has closed the connection already, its alert can still be read, and says more.
        let sent = sent.await;
        if stream.fill_buf().await?.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        sent.map(|()| Self {
            stream,
            sent_ahead: PREFACE.len(),
        })
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Accepted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Accepted<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.sent_ahead == 0 {
            return Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        }
        let offered: usize = bufs.iter().map(|buf| buf.len()).sum();
        let left_out = offered.min(self.sent_ahead);
        self.sent_ahead -= left_out;
        Poll::Ready(Ok(left_out))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
