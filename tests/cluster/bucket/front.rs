//! A proxy in front of the store that speaks only TLS 1.2, and answers some requests itself.

use std::{
    collections::VecDeque,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
};

use quorate_link::{Role, certs::CertificateAuthority};
use rustls::{
    ServerConfig, ServerConnection, StreamOwned,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    version::TLS12,
};

/// Serves until the test process ends.
pub(crate) struct Front {
    pub(crate) endpoint: String,
    /// The certificate of its authority, as PEM.
    pub(crate) authority: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The status, and perhaps headers, with which each of the next requests is refused.
    pub(crate) refusals: VecDeque<String>,
    /// The first line and the headers of each request.
    pub(crate) requests: Vec<String>,
}

impl Front {
    pub(crate) fn start(store: SocketAddr) -> anyhow::Result<Self> {
        let authority = CertificateAuthority::new("store")?;
        // The certificate of a gateway is valid for loopback.
        let issued = authority.issue(&Role::Gateway("store".to_owned()), &[])?;
        let chain = vec![CertificateDer::from_pem_slice(issued.cert_pem.as_bytes())?];
        let key = PrivateKeyDer::from_pem_slice(issued.key_pem.as_bytes())?;
        let tls = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_protocol_versions(&[&TLS12])?
            .with_no_client_auth()
            .with_single_cert(chain, key)?;
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let front = Self {
            endpoint: format!("https://{}", listener.local_addr()?),
            authority: authority.cert_pem().to_owned(),
            state: Arc::default(),
        };
        let (tls, state) = (Arc::new(tls), Arc::clone(&front.state));
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (tls, state) = (Arc::clone(&tls), Arc::clone(&state));
                thread::spawn(move || drop(serve(client, tls, store, &state)));
            }
        });
        Ok(front)
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Answers one request, and closes the connection.
fn serve(
    client: TcpStream,
    tls: Arc<ServerConfig>,
    store: SocketAddr,
    state: &Mutex<State>,
) -> anyhow::Result<()> {
    let mut client = BufReader::new(StreamOwned::new(ServerConnection::new(tls)?, client));
    let (mut head, mut length) = (String::new(), 0);
    for line in client.by_ref().lines() {
        let line = line?;
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("content-length: ") {
            length = value.parse()?;
        }
        head += &(line + "\r\n");
    }
    let mut body = vec![0; length];
    client.read_exact(&mut body)?;
    lock(state).requests.push(head.clone());
    let refusal = lock(state).refusals.pop_front();
    let mut client = client.into_inner();
    if let Some(status) = refusal {
        write!(
            client,
            "HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        )?;
    } else {
        let mut store = TcpStream::connect(store)?;
        store.write_all(&[head.as_bytes(), b"connection: close\r\n\r\n", &body].concat())?;
        io::copy(&mut store, &mut client)?;
    }
    client.conn.send_close_notify();
    Ok(client.flush()?)
}
