//! Sites of one type, and terminals at these sites that are logged in.

use std::{sync::OnceLock, time::Duration};

use anyhow::{Context as _, Result};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{RationClient, SessionError, Terminal, TerminalIdentity};
use quorate_proto::{
    admin::Site,
    ids::{DeviceId, SiteCode, SiteType},
    v1::CheckRequest,
};
use tonic::{Request, metadata::AsciiMetadataValue};

use crate::{
    citizens,
    cluster::{Cluster, program_id},
};

/// For one call of the preparation.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// Concurrent enrolments: gateways accept few calls of operators at a time.
const ENROLMENTS: usize = 8;
/// Concurrent logins.
pub(super) const LOGINS: usize = 64;

/// The terminals of a crowd. They share the devices and the connections in turn, and the devices share the sites.
#[derive(Clone, Copy, Debug)]
pub struct Tills {
    /// Begins the code of each site.
    pub name: &'static str,
    /// The type of all sites.
    pub site_type: SiteType,
    /// The number of new sites.
    pub sites: usize,
    /// The number of devices. A gateway remembers a delay for each, so terminals that share a device seem to ignore each other's delays.
    pub devices: usize,
    /// The number of terminals.
    pub terminals: usize,
    /// The number of connections.
    pub connections: usize,
}

impl Tills {
    /// Adds the sites and the devices, and returns the terminals when they have logged in.
    pub async fn open(self, cluster: &Cluster) -> Result<Vec<Terminal>> {
        let code = |number: usize| format!("{}-{}", self.name, number % self.sites);
        let site = |number| Site {
            code: code(number),
            name: code(number),
            address: format!("{number} Test Road"),
            site_type: self.site_type.to_string(),
            region: "Test".to_owned(),
            ..Site::default()
        };
        let founder = cluster.founder_as(cluster.operator()?);
        founder
            .import_sites(&Vec::from_iter((0..self.sites).map(site)))
            .await?;
        let enrol = async |number| {
            let device = TerminalIdentity {
                site: SiteCode::parse(&code(number))?,
                device: DeviceId::parse(&format!("till-{}", 1 + number / self.sites))?,
                ..cluster.identity(0)
            };
            founder.enrol(&device).await?;
            anyhow::Ok(device)
        };
        let devices: Vec<_> = stream::iter(0..self.devices)
            .map(enrol)
            .buffered(ENROLMENTS)
            .try_collect()
            .await?;
        let connections = (0..self.connections).map(|number| cluster.connection(number));
        let connections = connections.collect::<Result<Vec<_>>>()?;
        let log_in = async |number: usize| {
            let connection = connections[number % self.connections].clone();
            let terminal = Terminal::new(connection, devices[number % self.devices].clone());
            loop {
                match terminal.log_in(CALL_TIME_MAX).await {
                    Err(SessionError::Unavailable(outage))
                        if let Some(delay) = outage.retry_after =>
                    {
                        cluster.env.sleep(delay).await
                    }
                    ended => return Ok(ended.map(|()| terminal)?),
                }
            }
        };
        stream::iter(0..self.terminals)
            .map(log_in)
            .buffered(LOGINS)
            .try_collect()
            .await
    }
}

/// The session of a terminal, for calls that ignore the rules of our client.
#[derive(Clone)]
pub(super) struct BareSession {
    pub(super) client: RationClient,
    bearer: AsciiMetadataValue,
}

impl BareSession {
    /// Makes a check, and keeps the client and the token with which the terminal has made it.
    pub(super) async fn of(terminal: &Terminal) -> Result<Self> {
        let check = CheckRequest {
            citizen: Some(citizens::national_id(0).to_message()),
            program: program_id().to_string(),
            quantity: 1,
            ..CheckRequest::default()
        };
        let found = OnceLock::new();
        let method = super::method(|client, request: Request<CheckRequest>| {
            if let Some(bearer) = request.metadata().get("authorization").cloned() {
                found.get_or_init(|| Self {
                    client: client.clone(),
                    bearer,
                });
            }
            Box::pin(client.check(request))
        });
        terminal.read(check, method, CALL_TIME_MAX).await?;
        found.into_inner().context("a call without a session")
    }

    /// A request that must be answered within this time.
    pub(super) fn request<T>(&self, message: T, time_limit: Duration) -> Request<T> {
        let mut request = Request::new(message);
        request.set_timeout(time_limit);
        request
            .metadata_mut()
            .insert("authorization", self.bearer.clone());
        request
    }
}
