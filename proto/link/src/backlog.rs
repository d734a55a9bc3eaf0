//! Connections that are accepted and wait for their handshake.
//!
//! A busy server has time for few handshakes, and takes the newest connections for them. In
//! the order of arrival, each handshake would begin just when its client gives up, and none would succeed. Clients that keep waiting get
//! their handshakes when fewer new ones arrive.

use std::{collections::VecDeque, io, iter, net::SocketAddr, sync::Arc};

use futures_util::FutureExt as _;
use tokio::{io::Interest, net::TcpStream};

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
    accepts_since_sweep: u32,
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
            accepts_since_sweep: 0,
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
            let newest = iter::from_fn(|| self.waiting.pop_back()).find(is_open);
            if let Some(intake) = &self.intake {
                intake.set_handshakes_waiting(self.waiting.len());
            }
            if let Some(newest) = newest {
                return Ok(newest);
            }
            let connection = self.listener.accept().await?;
            self.add(connection);
        }
    }

    fn add(&mut self, (socket, address): (TcpStream, SocketAddr)) {
        self.accepts_since_sweep = (self.accepts_since_sweep + 1) % limits::ACCEPTS_PER_SWEEP;
        if self.accepts_since_sweep == 0 {
            self.waiting.retain(is_open);
        }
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

/// Whether its client still waits, as far as the runtime knows. It makes no system call.
fn is_open((socket, ..): &Accepted) -> bool {
    let ready = socket.ready(Interest::READABLE).now_or_never();
    !matches!(ready, Some(Ok(ready)) if ready.is_read_closed())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use tokio::net::TcpListener;

    use super::*;
    use crate::env::Env;

    #[tokio::test]
    async fn clients_that_have_given_up_take_neither_the_place_nor_the_turn_of_one_that_waits() {
        let bound = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = bound.local_addr().unwrap();
        let listener = Listener::new(bound, Arc::default(), Env::system());
        let mut backlog = Backlog::new(listener, Shares::new(limits::CONNECTIONS_MAX), None);
        let patient = TcpStream::connect(address).await.unwrap();
        let accepted = backlog.listener.accept().await.unwrap();
        backlog.add(accepted);
        for _ in 0..limits::ACCEPTS_PER_SWEEP {
            drop(TcpStream::connect(address).await.unwrap());
            let accepted = backlog.listener.accept().await.unwrap();
            backlog.add(accepted);
            while backlog.waiting.back().is_some_and(is_open) {
                tokio::task::yield_now().await;
            }
        }
        assert_eq!(backlog.waiting.len(), 3, "two have come since the sweep");
        assert_eq!(
            backlog.next().await.unwrap().1,
            patient.local_addr().unwrap()
        );
    }
}
