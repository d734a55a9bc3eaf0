//! A TCP listener that returns each connection with the address of its client.

use std::{io, net::SocketAddr, sync::Arc};

use futures_util::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use tokio::net::{TcpListener, TcpStream};

use super::{
    Mistake, Proxies,
    header::{self, HeaderError},
    range,
};
use crate::{
    env::{BoxFuture, Env},
    limits,
};

type Connection = (TcpStream, SocketAddr);

/// Accepts connections, and reads the PROXY headers of listed proxies. One that is late does not delay other connections.
pub struct Listener {
    socket: TcpListener,
    proxies: Arc<Proxies>,
    /// Connections whose header has not arrived yet.
    waiting: FuturesUnordered<BoxFuture<'static, Option<Connection>>>,
    env: Env,
}

impl Listener {
    /// A listener behind these proxies.
    #[must_use]
    pub fn new(socket: TcpListener, proxies: Arc<Proxies>, env: Env) -> Listener {
        Listener {
            socket,
            proxies,
            waiting: FuturesUnordered::new(),
            env,
        }
    }

    /// The proxies in front of it.
    #[must_use]
    pub fn proxies(&self) -> &Arc<Proxies> {
        &self.proxies
    }

    /// The next connection, and its client. Cancel-safe.
    ///
    /// # Errors
    /// The operating system has accepted no connection, for example because the process has too many open files.
    pub async fn accept(&mut self) -> io::Result<Connection> {
        loop {
            let is_full = self.waiting.len() >= limits::PROXY_HEADERS_AWAITED_MAX;
            let env = &self.env;
            tokio::select! {
                biased;
                Some(read) = self.waiting.next() => {
                    if let Some(connection) = read {
                        return Ok(connection);
                    }
                }
                accepted = self.socket.accept(), if !is_full => {
                    let (socket, peer) = accepted?;
                    if !range::any_contains(&self.proxies.trusted.proxy_protocol, peer.ip()) {
                        return Ok((socket, peer));
                    }
                    let read = read_header(socket, peer, self.proxies.clone(), env.clone());
                    self.waiting.push(read.boxed());
                }
                // Some load balancers send the header only with the client's first bytes, so silent clients can cause this.
                () = async { env.sleep(limits::SILENCE_MAX).await }, if is_full => {
                    tracing::debug!("too many PROXY headers are late; closing their connections");
                    self.waiting.clear();
                }
            }
        }
    }
}

/// `None`: the connection is closed.
async fn read_header(
    mut socket: TcpStream,
    proxy: SocketAddr,
    proxies: Arc<Proxies>,
    env: Env,
) -> Option<Connection> {
    let read = env.timeout(limits::PROXY_HEADER_TIMEOUT, header::read(&mut socket));
    let late = || HeaderError::Read(io::ErrorKind::TimedOut.into());
    match read.await.unwrap_or_else(|_| Err(late())) {
        Ok(Some(client)) => {
            tracing::debug!(%client, %proxy, "forwarded connection");
            return Some((socket, client));
        }
        Ok(None) => return Some((socket, proxy)),
        Err(HeaderError::Missing) => proxies.log_once(Mistake::MissingHeader, proxy.ip()),
        Err(HeaderError::Invalid) => proxies.log_once(Mistake::InvalidHeader, proxy.ip()),
        // Many health checks only connect.
        Err(HeaderError::Read(error)) => tracing::debug!(%proxy, %error, "no PROXY header arrived"),
    }
    None
}
