//! A socket that is read only in its [turns](quorate_link::intake).

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use quorate_link::intake::Inlet;
use tokio::{
    io::{AsyncRead, ReadBuf},
    net::tcp::OwnedReadHalf,
};

/// Without an inlet, it never waits for a turn.
pub(super) struct InTurn(pub(super) OwnedReadHalf, pub(super) Option<Inlet>);

impl AsyncRead for InTurn {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self(socket, inlet) = self.get_mut();
        let Some(inlet) = inlet else {
            return Pin::new(socket).poll_read(cx, buf);
        };
        let mut in_turn = ready!(inlet.poll_read_turn(socket.as_ref(), cx));
        Pin::new(socket).poll_read(&mut in_turn, buf)
    }
}
