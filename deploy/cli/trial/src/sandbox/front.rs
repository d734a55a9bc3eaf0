//! What the terminal takes for two gateways: two addresses on loopback, with the gateway's certificate, that can be closed and
//! opened again. [`relay`] passes their calls on to the one real gateway.

mod raw;
mod relay;

use std::{
    convert::Infallible,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use futures_util::{FutureExt as _, TryStreamExt as _};
use parking_lot::{Mutex, MutexGuard};
use quorate_common::{exit::Failure, keys};
use quorate_link::{
    ChannelOptions, ClientAuth, Env, PeerInfo, SealingSecret, TaskHandle, TlsClient, TlsServer,
    certs::GATEWAY_SERVER_NAME,
};
use quorate_setup::config::{self, gateway::GatewayFile};
use tokio::net::TcpListener;
use tonic::transport::{Channel, Server, server::Connected as _};
use tower::service_fn;

use super::{faults::Faults, limits, transcript::Transcript};
use crate::local_cluster::{
    layout::{Layout, ProcessId},
    prepare::SEALING_KEYS_FILE,
};
use relay::Relay;

/// Addresses of the front: one to lose, and one to fail over to.
const GATEWAYS: usize = 2;

/// The two addresses. Clones share everything.
#[derive(Clone)]
pub(super) struct Front(Arc<Shared>);

struct Shared {
    addresses: [SocketAddr; GATEWAYS],
    tls: TlsServer,
    /// The real gateway.
    upstream: Channel,
    /// Opens slips, to tell whose they are.
    sealing: SealingSecret,
    listeners: Mutex<[Option<Listener>; GATEWAYS]>,
    faults: Mutex<Faults>,
    transcript: Mutex<Transcript>,
    env: Env,
}

/// An open address. Dropping it closes the address and its connections.
struct Listener {
    server: TaskHandle,
    connections: Arc<Mutex<Vec<PeerInfo>>>,
}

impl Front {
    /// Listens on the ports after that of the cluster's gateway, which need not run yet.
    pub(super) async fn open(layout: &Layout, env: &Env) -> Result<Self, Failure> {
        let gateway = ProcessId::Gateway(1);
        let file = config::load::<GatewayFile>(&layout.config_file(gateway))?;
        let material = file.value.tls.read(&file)?;
        let no_tls = |error| Failure::unexpected(format!("cannot set up TLS: {error}"));
        let client = TlsClient::anonymous(&material.ca_pem, env).map_err(no_tls)?;
        let (address, options) = (layout.address(gateway), ChannelOptions::default());
        let upstream = client.connect_lazy(&address, GATEWAY_SERVER_NAME, options);
        let sealing = keys::read_key(&layout.path(SEALING_KEYS_FILE))?;
        let tls = TlsServer::new(&material, ClientAuth::Optional, env);
        let front = Self(Arc::new(Shared {
            addresses: [1, 2]
                .map(|after| (Ipv4Addr::LOCALHOST, layout.port(gateway) + after).into()),
            tls: tls.map_err(no_tls)?.with_http1(),
            upstream: upstream.map_err(no_tls)?,
            sealing: SealingSecret::from_bytes(&sealing),
            listeners: Mutex::default(),
            faults: Mutex::default(),
            transcript: Mutex::default(),
            env: env.clone(),
        }));
        front.open_all().await?;
        Ok(front)
    }

    pub(super) fn addresses(&self) -> Vec<String> {
        self.0.addresses.iter().map(ToString::to_string).collect()
    }

    pub(super) fn faults(&self) -> MutexGuard<'_, Faults> {
        self.0.faults.lock()
    }

    pub(super) fn transcript(&self) -> MutexGuard<'_, Transcript> {
        self.0.transcript.lock()
    }

    /// Breaks the connections to one address, and refuses new ones.
    pub(super) fn close(&self, gateway: usize) {
        self.0.listeners.lock()[gateway] = None;
    }

    pub(super) fn close_all(&self) {
        (0..GATEWAYS).for_each(|gateway| self.close(gateway));
    }

    pub(super) fn is_closed(&self) -> bool {
        self.0.listeners.lock().iter().all(Option::is_none)
    }

    /// Opens the addresses that are closed.
    pub(super) async fn open_all(&self) -> Result<(), Failure> {
        for gateway in 0..GATEWAYS {
            if self.0.listeners.lock()[gateway].is_none() {
                let socket = self.bind(self.0.addresses[gateway]).await?;
                self.0.listeners.lock()[gateway] = Some(self.serve(gateway, socket));
            }
        }
        Ok(())
    }

    async fn bind(&self, address: SocketAddr) -> Result<TcpListener, Failure> {
        if let Ok(socket) = TcpListener::bind(address).await {
            return Ok(socket);
        }
        // The tasks of a listener that was just closed have yet to run.
        self.0.env.sleep(limits::POLL_INTERVAL).await;
        TcpListener::bind(address).await.map_err(|error| {
            Failure::usage(format!("the sandbox cannot listen on {address}: {error}"))
                .next("choose other ports with --port-base")
        })
    }

    fn serve(&self, gateway: usize, socket: TcpListener) -> Listener {
        let connections = Arc::<Mutex<Vec<PeerInfo>>>::default();
        let accepted = connections.clone();
        let incoming = self.0.tls.clone().incoming(socket);
        let incoming = incoming.inspect_ok(move |it| accepted.lock().push(it.connect_info()));
        let front = self.clone();
        let relay = Relay { front, gateway };
        let relay = service_fn(move |request| relay.serve(request).map(Ok::<_, Infallible>));
        let server = self.0.env.spawn("sandbox-front", async move {
            let server = Server::builder().accept_http1(true);
            if let Err(error) = server.serve_with_incoming(relay, incoming).await {
                tracing::warn!(%error, gateway, "an address of the sandbox has failed");
            }
        });
        Listener {
            server,
            connections,
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.server.abort();
        self.connections
            .lock()
            .iter()
            .for_each(PeerInfo::disconnect);
    }
}
