//! A proxy in front of the store that speaks only TLS 1.2, answers some requests itself, and delays others.

use std::{
    collections::VecDeque,
    io::{self, BufRead as _, BufReader, Read, Write},
    iter,
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use quorate_link::{Role, certs::CertificateAuthority};
use rustls::{
    ServerConfig, ServerConnection, StreamOwned,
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
    /// Each is played once, for the next request whose first line has both texts.
    pub(crate) faults: Vec<([&'static str; 2], Fault)>,
    /// It is played for every request whose first line has both texts.
    pub(crate) lasting: Option<([&'static str; 2], Fault)>,
}

/// What happens to a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// It gets no answer.
    Silence,
    /// The answer stops before its last byte.
    Stall,
    /// The answer's body comes at this many bytes a second.
    Trickle(usize),
    /// The connection is closed before the answer's last byte.
    BreakOff,
    /// The answer is this late.
    Delay(Duration),
    /// It is forbidden, with this code of the protocol.
    Forbidden(&'static str),
}

impl State {
    fn fault_for(&mut self, head: &str) -> Option<Fault> {
        let line = head.lines().next().unwrap_or_default();
        let fits = |(texts, _): &([&str; 2], Fault)| texts.iter().all(|it| line.contains(it));
        let once = self.faults.iter().position(fits);
        let once = once.map(|at| self.faults.remove(at));
        Some(once.or(self.lasting.filter(fits))?.1)
    }
}

impl Front {
    pub(crate) fn start(store: SocketAddr) -> anyhow::Result<Self> {
        let authority = CertificateAuthority::new("store")?;
        // The certificate of a gateway is valid for loopback.
        let issued = authority.issue(&Role::Gateway("store".to_owned()), &[])?;
        let chain = vec![CertificateDer::from_pem_slice(issued.cert_pem.as_bytes())?];
        let key = PrivateKeyDer::from_pem_slice(issued.key_pem.as_bytes())?;
        let tls = ServerConfig::builder_with_provider(quorate_link::tls::provider())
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
    let fault = lock(state).fault_for(&head);
    let mut client = client.into_inner();
    let forward = || -> io::Result<Vec<u8>> {
        let (mut store, mut answer) = (TcpStream::connect(store)?, Vec::new());
        store.write_all(&[head.as_bytes(), b"connection: close\r\n\r\n", &body].concat())?;
        store.read_to_end(&mut answer)?;
        Ok(answer)
    };
    match (refusal, fault) {
        (Some(status), _) => refuse(&mut client, &status, "")?,
        (None, Some(fault)) => play(fault, &mut client, forward)?,
        (None, None) => client.write_all(&forward()?)?,
    }
    client.conn.send_close_notify();
    Ok(client.flush()?)
}

fn refuse(client: &mut impl Write, status: &str, body: &str) -> io::Result<()> {
    let length = body.len();
    write!(
        client,
        "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
    )
}

/// `forward` gets the store's answer.
#[expect(clippy::disallowed_methods, reason = "it plays a slow network")]
fn play(
    fault: Fault,
    client: &mut (impl Read + Write),
    forward: impl Fn() -> io::Result<Vec<u8>>,
) -> io::Result<()> {
    match fault {
        Fault::Forbidden(code) => {
            let body = format!("<Error><Code>{code}</Code></Error>");
            refuse(client, "403 Forbidden", &body)?;
        }
        Fault::Delay(delay) => {
            thread::sleep(delay);
            client.write_all(&forward()?)?;
        }
        Fault::Trickle(rate) => {
            let answer = forward()?;
            let head = answer.windows(4).position(|it| it == b"\r\n\r\n");
            let (head, body) = answer.split_at(head.map_or(0, |at| at + 4));
            for part in iter::once(head).chain(body.chunks(rate)) {
                client.write_all(part)?;
                client.flush()?;
                thread::sleep(Duration::from_secs(1));
            }
        }
        Fault::Stall | Fault::BreakOff => {
            let answer = forward()?;
            client.write_all(&answer[..answer.len().saturating_sub(1)])?;
            client.flush()?;
        }
        Fault::Silence => {}
    }
    if matches!(fault, Fault::Silence | Fault::Stall) {
        // Until the client gives up.
        client.read_to_end(&mut Vec::new())?;
    }
    Ok(())
}
