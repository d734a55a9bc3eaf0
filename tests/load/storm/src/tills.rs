//! Sites of one type, and terminals at them that are logged in.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::Context as _;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use quorate_client::{
    AdminClient, Connection, RationClient, SessionError, Terminal, TerminalIdentity,
};
use quorate_harness::{
    citizens,
    cluster::{Cluster, program_id},
};
use quorate_link::Env;
use quorate_proto::{
    admin,
    ids::{DeviceId, SiteCode, SiteType},
    v1::{CheckRequest, CheckResponse},
};
use tonic::{
    Request, Response, Status,
    metadata::{Ascii, MetadataValue},
};

/// For one call of the preparation.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// Concurrent enrolments: gateways accept few calls of operators at a time.
const ENROLMENTS: usize = 8;
/// Concurrent logins of the preparation.
const LOGINS: usize = 64;

/// A terminal at which customers buy.
pub struct Till {
    /// The terminal.
    pub terminal: Terminal,
    bare: OnceLock<BareSession>,
}

/// A session without the rules of our client.
pub(crate) struct BareSession {
    client: RationClient,
    bearer: MetadataValue<Ascii>,
}

impl BareSession {
    pub(crate) fn client(&self) -> RationClient {
        self.client.clone()
    }

    /// A request that must be answered within this time.
    pub(crate) fn request<T>(&self, message: T, time_limit: Duration) -> Request<T> {
        let mut request = Request::new(message);
        request.set_timeout(time_limit);
        request
            .metadata_mut()
            .insert("authorization", self.bearer.clone());
        request
    }
}

/// Adds `count` sites of this type, enrols so many `devices` at them in turn, and returns those.
///
/// # Errors
/// A call was not answered.
pub async fn add_sites(
    cluster: &Cluster,
    site_type: SiteType,
    name: &str,
    count: usize,
    devices: usize,
) -> anyhow::Result<Vec<TerminalIdentity>> {
    let operator = cluster.operator()?;
    let code = |number: usize| format!("{name}-{number}");
    let sites: Vec<_> = (0..count)
        .map(|number| admin::Site {
            code: code(number),
            name: code(number),
            address: format!("{number} Test Road"),
            site_type: site_type.to_string(),
            region: "Test".to_owned(),
            ..admin::Site::default()
        })
        .collect();
    operator
        .import_sites(&sites, CALL_TIME_MAX, |_| {})
        .await
        .context("cannot import sites")?;
    let devices = (0..devices).map(|number| {
        Ok(TerminalIdentity {
            site: SiteCode::parse(&code(number % count))?,
            device: DeviceId::parse(&format!("till-{}", 1 + number / count))?,
            ..cluster.identity(0)
        })
    });
    let devices: Vec<_> = devices.collect::<anyhow::Result<_>>()?;
    let enrolments = devices.iter().map(|device| {
        operator.call(
            device.enrollment(),
            AdminClient::enroll_device,
            CALL_TIME_MAX,
        )
    });
    let enrolments: Vec<_> = enrolments.collect();
    stream::iter(enrolments)
        .buffer_unordered(ENROLMENTS)
        .try_for_each(|_| async { Ok(()) })
        .await
        .context("cannot enrol devices")?;
    Ok(devices)
}

impl Till {
    /// A terminal that is not logged in yet.
    #[must_use]
    pub fn new(connection: Connection, identity: TerminalIdentity) -> Self {
        Self {
            terminal: Terminal::new(connection, identity),
            bare: OnceLock::new(),
        }
    }

    /// So many terminals, logged in, that share these devices and connections.
    ///
    /// # Errors
    /// One cannot log in.
    pub async fn open(
        devices: &[TerminalIdentity],
        connections: &[Connection],
        count: usize,
        env: &Env,
    ) -> anyhow::Result<Vec<Self>> {
        let tills = (0..count).map(|number| {
            let connection = connections[number % connections.len()].clone();
            Self::new(connection, devices[number % devices.len()].clone())
        });
        let tills: Vec<_> = tills.collect();
        let logins: Vec<_> = tills.iter().map(|till| till.log_in(env)).collect();
        stream::iter(logins)
            .buffer_unordered(LOGINS)
            .try_for_each(|()| async { Ok(()) })
            .await?;
        Ok(tills)
    }

    /// Logs in, and returns when the service asks it to.
    ///
    /// # Errors
    /// The login is refused, or no gateway answers.
    pub async fn log_in(&self, env: &Env) -> Result<(), SessionError> {
        loop {
            match self.terminal.log_in(CALL_TIME_MAX).await {
                Err(SessionError::Unavailable(outage)) if outage.retry_after.is_some() => {
                    env.sleep(outage.retry_after.unwrap_or_default()).await;
                }
                ended => return ended,
            }
        }
    }

    /// Prepares the session for calls that ignore the rules of our client.
    ///
    /// # Errors
    /// A check was not answered.
    pub async fn open_bare(&self) -> anyhow::Result<()> {
        let citizen = citizens::national_id(0).to_message();
        let check = CheckRequest {
            citizen: Some(citizen),
            program: program_id().to_string(),
            quantity: 1,
            ..CheckRequest::default()
        };
        let found = Arc::new(OnceLock::new());
        self.terminal
            .read(check, keeping_session(found.clone()), CALL_TIME_MAX)
            .await?;
        let bare = Arc::into_inner(found).and_then(OnceLock::into_inner);
        let bare = bare.context("a call without a session")?;
        // Another call may have been faster.
        let _same = self.bare.set(bare);
        Ok(())
    }

    /// # Panics
    /// [`Till::open_bare`] was not called.
    pub(crate) fn bare(&self) -> &BareSession {
        self.bare.get().expect("the session is prepared")
    }
}

type Checked<'a> = BoxFuture<'a, Result<Response<CheckResponse>, Status>>;

/// Makes a check, and keeps the client and the token with which it is made.
fn keeping_session(
    found: Arc<OnceLock<BareSession>>,
) -> impl for<'a> Fn(&'a mut RationClient, Request<CheckRequest>) -> Checked<'a> + Send + Sync {
    move |client, request| {
        if let Some(bearer) = request.metadata().get("authorization") {
            let _first = found.set(BareSession {
                client: client.clone(),
                bearer: bearer.clone(),
            });
        }
        client.check(request).boxed()
    }
}
