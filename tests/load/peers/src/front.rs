//! A minimal gRPC service that terminals could call: TLS, a keyed hash of the national ID, and a [`Backend`]. It runs in a process of
//! its own, with one thread.

mod log;
mod tables;

use std::{fs, net::Ipv4Addr, path::Path};

use ring::hmac;
use rustix::process::Signal;
use tonic::{
    Request, Response, Status,
    transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity, ServerTlsConfig},
};
use uuid::Uuid;

pub(crate) use self::{
    log::{Log, replicate},
    tables::{Tables, TablesInZones},
};
use crate::{
    sale::{Calls, Load, Peer, Sale},
    servers::{Server, free_ports, this_program},
};

mod api {
    tonic::include_proto!("front");
}

const SERVER_NAME: &str = "localhost";
const CERTIFICATE: &str = "front.pem";
const KEY: &str = "front.key";

/// What decides and records sales behind the front.
pub(crate) trait Backend: Sized + Send + Sync + 'static {
    /// Its processes, which end when this is dropped.
    type Servers;

    /// The subcommand that serves the front with it.
    const COMMAND: &str;

    /// Whether it checks the limit at all.
    const DECIDES: bool = true;

    /// Starts its processes with their data below `directory`, and returns them with their port.
    async fn start(directory: &Path) -> anyhow::Result<(Self::Servers, u16)>;

    /// In the process of the front.
    async fn connect(port: u16) -> anyhow::Result<Self>;

    /// Whether the sale is granted. If so, it is synced in two copies, unless it is a check.
    fn decide(&self, sale: HashedSale) -> impl Future<Output = anyhow::Result<bool>> + Send;
}

/// A sale as a backend gets it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HashedSale {
    citizen: [u8; 16],
    request: Uuid,
    site: u32,
    is_check: bool,
}

/// Grants everything, and so shows what the front alone costs.
pub(crate) struct Nothing;

impl Backend for Nothing {
    type Servers = ();

    const COMMAND: &str = "bare-front";
    const DECIDES: bool = false;

    async fn start(_: &Path) -> anyhow::Result<((), u16)> {
        Ok(((), 0))
    }

    async fn connect(_: u16) -> anyhow::Result<Self> {
        Ok(Self)
    }

    async fn decide(&self, _: HashedSale) -> anyhow::Result<bool> {
        Ok(true)
    }
}

/// A running front with its backend.
pub(crate) struct Front<B: Backend> {
    // Dropped in this order.
    _front: Server,
    _backend: B::Servers,
    endpoint: Endpoint,
}

impl<B: Backend> Peer for Front<B> {
    type Connection = Connection;

    const DECIDES: bool = B::DECIDES;

    async fn start(directory: &Path) -> anyhow::Result<Self> {
        let (backend, backend_port) = B::start(directory).await?;
        // The same kind of key as Quorate has.
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = rcgen::CertificateParams::new([SERVER_NAME.to_owned()])?
            .self_signed(&key)?
            .pem();
        fs::write(directory.join(CERTIFICATE), &certificate)?;
        fs::write(directory.join(KEY), key.serialize_pem())?;

        let port = free_ports(&[0])?;
        let mut command = this_program(B::COMMAND, directory)?;
        command.args([port, backend_port].map(|port| port.to_string()));
        let mut front = Server::start(command, "front", directory, Signal::KILL)?;
        front.await_port(port)?;
        let tls = ClientTlsConfig::new()
            .domain_name(SERVER_NAME)
            .ca_certificate(Certificate::from_pem(certificate));
        Ok(Self {
            _front: front,
            _backend: backend,
            endpoint: Endpoint::from_shared(format!("https://127.0.0.1:{port}"))?
                .tls_config(tls)?,
        })
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let channel = self.endpoint.connect().await?;
        Ok(Connection(api::front_client::FrontClient::new(channel)))
    }

    fn connections(load: Load) -> usize {
        load.shared_connections()
    }
}

/// A client as tonic generates it.
pub(crate) struct Connection(api::front_client::FrontClient<Channel>);

impl Connection {
    async fn decide(&self, sale: Sale, is_check: bool) -> anyhow::Result<bool> {
        let message = api::Sale {
            national_id: sale.citizen.cast_unsigned().to_string(),
            request_id: sale.request.to_string(),
            site: sale.site(),
            is_check,
        };
        Ok(self.0.clone().decide(message).await?.into_inner().granted)
    }
}

impl Calls for Connection {
    async fn sell(&self, sale: Sale) -> anyhow::Result<bool> {
        self.decide(sale, false).await
    }

    async fn check(&self, sale: Sale) -> anyhow::Result<bool> {
        self.decide(sale, true).await
    }
}

struct Service<B> {
    pepper: hmac::Key,
    backend: B,
}

#[tonic::async_trait]
impl<B: Backend> api::front_server::Front for Service<B> {
    async fn decide(&self, sale: Request<api::Sale>) -> Result<Response<api::Verdict>, Status> {
        let sale = sale.into_inner();
        let hash = hmac::sign(&self.pepper, sale.national_id.as_bytes());
        let request = sale.request_id.parse();
        let hashed = HashedSale {
            citizen: *hash.as_ref().first_chunk().expect("a hash has 32 bytes"),
            request: request.map_err(|_| Status::invalid_argument("no request id"))?,
            site: sale.site,
            is_check: sale.is_check,
        };
        match self.backend.decide(hashed).await {
            Ok(granted) => Ok(Response::new(api::Verdict { granted })),
            Err(error) => Err(Status::internal(format!("{error:#}"))),
        }
    }
}

/// Serves until the process is killed.
pub(crate) async fn serve<B: Backend>(
    directory: &Path,
    port: u16,
    backend_port: u16,
) -> anyhow::Result<()> {
    let service = Service {
        pepper: hmac::Key::new(hmac::HMAC_SHA256, b"the pepper of a benchmark"),
        backend: B::connect(backend_port).await?,
    };
    let read = |name| fs::read(directory.join(name));
    let identity = Identity::from_pem(read(CERTIFICATE)?, read(KEY)?);
    tonic::transport::Server::builder()
        .tls_config(ServerTlsConfig::new().identity(identity))?
        .add_service(api::front_server::FrontServer::new(service))
        .serve((Ipv4Addr::LOCALHOST, port).into())
        .await?;
    Ok(())
}
