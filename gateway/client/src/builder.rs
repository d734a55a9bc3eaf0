//! Makes a [`Terminal`] from its settings, or enrols a new one.

use std::{path::Path, time::Duration};

use bytes::Bytes;
use quorate_link::{Env, HttpProxy, TlsClient};
use quorate_proto::{ids::ProgramId, v1};
use thiserror::Error;

use crate::{
    connection::{Connection, ConnectionOptions, OpenError},
    context::{Context, ContextError},
    deadline::Deadline,
    device_key::DeviceKey,
    error::{MalformedAnswer, ReadError},
    programs::SaleDefaults,
    rpc::{SessionsClient, unary},
    session::{TerminalIdentity, timed},
    terminal::Terminal,
};

/// The settings of a terminal; see [`Terminal::builder`].
#[derive(Clone)]
#[must_use]
pub struct TerminalBuilder {
    gateways: Vec<String>,
    ca_pem: Vec<u8>,
    defaults: SaleDefaults,
    options: ConnectionOptions,
    proxy: Option<HttpProxy>,
    env: Env,
}

/// Why a device was not enrolled.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum EnrollError {
    /// The settings are wrong.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The code was refused, or no gateway answered. Without an answer the code may be used up: repeat the call with the
    /// same key.
    #[error(transparent)]
    Call(#[from] ReadError),
}

impl Terminal {
    /// The terminal of a [context file](crate::context). Must be called inside the runtime that will drive its calls.
    ///
    /// # Errors
    /// See [`ContextError`].
    pub fn from_context(path: impl AsRef<Path>) -> Result<Self, ContextError> {
        Context::read(path)?.open_terminal()
    }

    /// Begins a terminal that calls `gateways` (`host:port`), whose certificates are issued by the authority `ca_pem`.
    ///
    /// ```no_run
    /// # async fn enrol(code: &str) -> Result<(), Box<dyn std::error::Error>> {
    /// use quorate_client::{DeviceKey, Env, TIME_LIMIT, Terminal, key_file};
    ///
    /// let gateways = ["gateway-1.example:7400", "gateway-2.example:7400"];
    /// let builder = Terminal::builder(gateways, std::fs::read("ca.pem")?);
    ///
    /// // Store the key first, and keep it for another attempt: the code works for one key only.
    /// let path = std::path::Path::new("device.key");
    /// if !path.exists() {
    ///     key_file::write_key(path, &DeviceKey::generate(&Env::system()).seed())?;
    /// }
    /// let key = DeviceKey::from_seed(&*key_file::read_key(path)?);
    /// let identity = builder.enroll(code, key, TIME_LIMIT).await?;
    /// println!("this is {} at site {}", identity.device, identity.site);
    ///
    /// let terminal = builder.build(identity)?;
    /// println!("it sells {}", terminal.program(TIME_LIMIT).await?);
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(
        gateways: impl IntoIterator<Item = impl Into<String>>,
        ca_pem: impl Into<Vec<u8>>,
    ) -> TerminalBuilder {
        TerminalBuilder {
            gateways: gateways.into_iter().map(Into::into).collect(),
            ca_pem: ca_pem.into(),
            defaults: SaleDefaults::default(),
            options: ConnectionOptions::default(),
            proxy: None,
            env: Env::system(),
        }
    }
}

impl TerminalBuilder {
    /// The program of [`Terminal::sale`]. Default: the cluster's default program.
    pub fn program(mut self, program: ProgramId) -> Self {
        self.defaults.program = Some(program);
        self
    }

    /// The scheme of the IDs in [`Terminal::sale`]. Default: `KR-RRN`.
    pub fn id_scheme(mut self, scheme: impl Into<String>) -> Self {
        self.defaults.id_scheme = scheme.into();
        self
    }

    /// Pauses and timeouts of the connection.
    pub fn options(mut self, options: ConnectionOptions) -> Self {
        self.options = options;
        self
    }

    /// The HTTP proxy through which the gateways are reached. Default: none, whatever `HTTPS_PROXY` says.
    pub fn proxy(mut self, proxy: Option<HttpProxy>) -> Self {
        self.proxy = proxy;
        self
    }

    /// The clock, randomness and tasks. Default: [`Env::system`].
    pub fn env(mut self, env: Env) -> Self {
        self.env = env;
        self
    }

    /// The terminal of an enrolled device. It logs in with its first call. Must be called inside the runtime that will drive
    /// the calls.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn build(self, identity: TerminalIdentity) -> Result<Terminal, OpenError> {
        let terminal = Terminal::new(self.connection()?, identity);
        Ok(terminal.with_defaults(self.defaults))
    }

    /// Registers the key of a new device with a code of `quorate admin device code`. Repeating it with the same key is safe.
    ///
    /// # Errors
    /// See [`EnrollError`].
    pub async fn enroll(
        &self,
        code: &str,
        key: DeviceKey,
        time_limit: Duration,
    ) -> Result<TerminalIdentity, EnrollError> {
        let request = v1::EnrollWithCodeRequest {
            code: code.trim().to_owned(),
            public_key: Bytes::copy_from_slice(&key.public()),
        };
        let connection = self.connection()?;
        let deadline = Deadline::after(&self.env, time_limit);
        let answer = connection.call(deadline, |channel, left| {
            let request = timed(request.clone(), left);
            unary(&SessionsClient::enroll_with_code, channel, request)
        });
        let answer = answer.await.map_err(|failed| failed.into_read())?;
        let (Ok(site), Ok(device)) = (answer.site_code.parse(), answer.device_id.parse()) else {
            return Err(ReadError::Malformed(MalformedAnswer("an invalid site or device")).into());
        };
        Ok(TerminalIdentity { site, device, key })
    }

    fn connection(&self) -> Result<Connection, OpenError> {
        let tls = TlsClient::anonymous(&self.ca_pem, &self.env)?.through(self.proxy.clone());
        Connection::open(&self.gateways, &tls, self.options, self.env.clone())
    }
}
