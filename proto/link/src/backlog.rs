//! Connections that are accepted and wait for their handshake.
//!
//! A busy server has time for few handshakes, and takes the newest connections for them. In
//! the order of arrival, each handshake would begin just when its client gives up, and none would succeed.

use std::{collections::VecDeque, io, net::SocketAddr, sync::Arc};

use futures_util::FutureExt as _;
use tokio::net::TcpStream;

use crate::{
    intake::Intake,
    limits,
    proxies::Listener,
    shares::{Share, Shares},
};

/// A connection, its client, and its place among the open connections.
pub(crate) type Accepted = (TcpStream, SocketAddr, Share);

/// Takes connections from a listener, and returns them as the server has time for them.
pub(crate) struct Backlog {
    listener: Listener,
    connections: Arc<Shares>,
    /// Oldest first.
    waiting: VecDeque<Accepted>,
    intake: Option<Arc<Intake>>,
    /// Handshakes that the intake has allowed, and that have not begun.
    allowed: u32,
}

impl Backlog {
    pub(crate) fn new(
        listener: Listener,
        connections: Arc<Shares>,
        intake: Option<Arc<Intake>>,
    ) -> Self {
        Self {
            listener,
            connections,
            waiting: VecDeque::new(),
            intake,
            allowed: 0,
        }
    }

    /// The connection whose handshake begins next.
    pub(crate) async fn next(&mut self) -> io::Result<Accepted> {
        // Open connections go first.
        match &self.intake {
            Some(_) if self.allowed > 0 => self.allowed -= 1,
            Some(intake) => self.allowed = intake.handshake_turn().await - 1,
            None => tokio::task::yield_now().await,
        }
        for _ in 0..limits::ACCEPTS_PER_HANDSHAKE {
            // An error comes again below.
            let Some(Ok(connection)) = self.listener.accept().now_or_never() else {
                break;
            };
            self.add(connection);
        }
        loop {
            if let Some(newest) = self.waiting.pop_back() {
                if let Some(intake) = &self.intake {
                    intake.set_handshakes_waiting(self.waiting.len());
                }
                return Ok(newest);
            }
            let connection = self.listener.accept().await?;
            self.add(connection);
        }
    }

    fn add(&mut self, (socket, address): (TcpStream, SocketAddr)) {
        if self.waiting.len() >= limits::BACKLOG_MAX {
            self.waiting.pop_front();
        }
        // At the limit: close at once, so that the peer can try another server instead of waiting.
        match self.connections.take(address.ip(), 1) {
            Some(share) => self.waiting.push_back((socket, address, share)),
            None => tracing::debug!(%address, "too many connections; closing the new one"),
        }
    }
}
