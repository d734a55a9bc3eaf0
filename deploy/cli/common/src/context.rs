//! The common options, and the connection of a command: as the context's terminal or as its operator.

use std::{
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use clap::Args;
use jiff::tz::TimeZone;
use prost::Name;
use quorate_client::{
    AdminClient, AdminError, Connection, ConnectionOptions, Context, NationalId, Operator, Pages,
    Rpc, Streaming, Terminal,
};
use quorate_link::{Env, TlsClient};
use quorate_proto::{
    admin::{GetHolderRequest, GetHolderResponse, GetStatusRequest, GetStatusResponse},
    ids::ProgramId,
    v1::ProgramSummary,
};

use crate::{
    context_file::{self, DEMO_CONTEXT},
    exit::{Exit, Failure},
    expiry::Expiry,
    log_format::LogFormat,
    ui::{
        counter::Counter,
        output::{Format, Output, Painter, Style},
        time::{self, Span},
    },
};

/// Calls that read every record get at least this long.
const FULL_READ_TIME_MIN: Duration = Duration::from_secs(300);

const COMMON: &str = "Common options";

/// Options that every command has.
#[derive(Args, Debug)]
pub struct CommonOptions {
    /// How results are printed
    #[arg(short, long, global = true, help_heading = COMMON, value_enum, default_value_t = Format::Table)]
    pub output: Format,

    /// Which cluster to use, and as whom [default: ./quorate-demo/context.toml]
    #[arg(long, global = true, help_heading = COMMON, value_name = "FILE", env = "QUORATE_CONTEXT")]
    context: Option<PathBuf>,

    /// Whether `context` is from the command line, and not from the environment.
    #[arg(skip)]
    pub is_context_typed: bool,

    /// Call this gateway and not those of the context, such as one that a load balancer hides while it is not ready
    #[arg(long, global = true, help_heading = COMMON, value_name = "HOST:PORT")]
    pub gateway: Option<String>,

    /// How long to wait for an answer, retries included, such as 500ms or 10s; reports, audits and verify get at least 5m
    #[arg(long, global = true, help_heading = COMMON, value_name = "TIME", default_value = "10s", value_parser = time::parse_span)]
    pub timeout: Span,

    /// What is logged to stderr, such as `info` or `quorate_node=debug`
    #[arg(
        long,
        global = true,
        help_heading = COMMON,
        value_name = "FILTER",
        env = "QUORATE_LOG",
        hide_env_values = true
    )]
    pub log: Option<String>,

    /// How the log and a final error are written
    #[arg(long, global = true, help_heading = COMMON, value_name = "FORMAT", value_enum, default_value_t, env = "QUORATE_LOG_FORMAT", hide_env_values = true)]
    pub log_format: LogFormat,
}

impl CommonOptions {
    /// The context, if the command line itself names one.
    pub fn typed_context(&self) -> Option<&Path> {
        self.context.as_deref().filter(|_| self.is_context_typed)
    }
}

/// What every command needs that calls a cluster.
pub struct CliContext {
    /// The context file, with the gateways and the identities.
    pub file: Context,
    /// The zone in which times are shown and typed.
    pub time_zone: TimeZone,
    /// For one call, retries included.
    pub time_limit: Span,
    /// Where results are printed.
    pub output: Output,
    /// The clock, randomness and tasks.
    pub env: Env,
    /// The gateways of the file, if `--gateway` has replaced them.
    replaced_gateways: Vec<String>,
    /// The warnings that were printed: a command opens many connections.
    warned: Mutex<Vec<Expiry>>,
}

impl CliContext {
    /// Reads the context that the options name, or else that of a demo in this directory.
    pub fn new(options: &CommonOptions, output: Output, env: Env) -> Result<Self, Failure> {
        let path = context_path(options.context.as_deref())?;
        Self::at(&path, options, output, env)
    }

    /// Reads a context that the command has chosen, and applies the other options to it.
    pub fn at(
        path: &Path,
        options: &CommonOptions,
        output: Output,
        env: Env,
    ) -> Result<Self, Failure> {
        let mut context = Self::from_file(path, options.timeout, output, env)?;
        if let Some(gateway) = &options.gateway {
            let listed = &mut context.file.value.gateways;
            context.replaced_gateways = std::mem::replace(listed, vec![gateway.clone()]);
        }
        Ok(context)
    }

    /// The time of the cluster, which may have a clock of its own; Unix milliseconds.
    pub fn now_ms(&self) -> i64 {
        self.file.on_cluster_clock(&self.env).unix_ms()
    }

    /// With a context file that the command line does not name. `time_limit` is for one call.
    pub fn from_file(
        path: &Path,
        time_limit: Span,
        output: Output,
        env: Env,
    ) -> Result<Self, Failure> {
        let file = context_file::load(path)?;
        Ok(Self {
            time_zone: file.time_zone()?,
            file,
            time_limit,
            output,
            env,
            replaced_gateways: Vec::new(),
            warned: Mutex::default(),
        })
    }

    /// Writes the answers of this program.
    pub const fn counter<'a>(&'a self, program: &'a ProgramSummary) -> Counter<'a> {
        Counter {
            program,
            zone: &self.time_zone,
            painter: self.output.painter(),
        }
    }

    /// `named`, or the context's program.
    pub fn program(&self, named: Option<ProgramId>) -> Result<ProgramId, Failure> {
        match named {
            Some(program) => Ok(program),
            None => Ok(self.file.program()?),
        }
    }

    /// The first public listener.
    pub fn public_address(&self) -> Result<String, Failure> {
        let first = self.file.value.public.first().cloned();
        first.ok_or_else(|| {
            Failure::from(self.file.invalid("`public` names no listener"))
                .next("add the `host:port` of a gateway that serves the public")
        })
    }

    /// A connection without a client certificate.
    pub fn connection(&self) -> Result<Connection, Failure> {
        Ok(self.connections(1)?.remove(0))
    }

    /// So many connections without a client certificate, spread over the gateways.
    pub fn connections(&self, count: usize) -> Result<Vec<Connection>, Failure> {
        let ca_pem = self.file.ca_pem()?;
        self.warn_of_expiry(&ca_pem, None);
        let tls = TlsClient::anonymous(&ca_pem, &self.env)
            .map_err(|error| self.file.invalid(format!("`ca`: {error}")))?
            .through(self.file.proxy.clone());
        (0..count).map(|first| self.open(&tls, first)).collect()
    }

    /// The terminal of the context.
    pub fn terminal(&self) -> Result<Terminal, Failure> {
        Ok(Terminal::new(self.connection()?, self.file.terminal()?))
    }

    /// The operator of the context.
    pub fn operator(&self) -> Result<Operator, Failure> {
        Ok(Operator::new(self.open(&self.operator_tls()?, 0)?))
    }

    /// The operator of the context at each gateway, for what a gateway knows only of itself.
    pub fn operator_at_each(&self) -> Result<Vec<Operator>, Failure> {
        self.operator_at(&self.file.value.gateways)
    }

    /// The same with the addresses, and also at the gateways of the context file that `--gateway` has replaced.
    pub fn operator_at_all_known(&self) -> Result<Vec<(String, Operator)>, Failure> {
        let mut gateways = [&self.file.value.gateways[..], &self.replaced_gateways].concat();
        gateways.sort();
        gateways.dedup();
        let operators = self.operator_at(&gateways)?;
        Ok(gateways.into_iter().zip(operators).collect())
    }

    fn operator_at(&self, gateways: &[String]) -> Result<Vec<Operator>, Failure> {
        let tls = self.operator_tls()?;
        let connections = gateways.iter().map(|gateway| {
            let options = ConnectionOptions::default();
            let gateway = std::slice::from_ref(gateway);
            Connection::open(gateway, &tls, options, self.env.clone())
        });
        let connections = connections.map(|opened| Ok(Operator::new(opened?)));
        connections.collect()
    }

    fn operator_tls(&self) -> Result<TlsClient, Failure> {
        let material = self.file.operator()?;
        self.warn_of_expiry(&material.ca_pem, Some(&material.cert_pem));
        let tls = TlsClient::new(&material, &self.env)
            .map_err(|error| self.file.invalid(format!("`operator`: {error}")))?;
        Ok(tls.through(self.file.proxy.clone()))
    }

    /// The dates of these certificates that need action now.
    pub fn expiries(&self, ca_pem: &[u8], cert_pem: Option<&[u8]>) -> Vec<Expiry> {
        // Certificates go by the machine's time, also in a trial.
        Expiry::due(ca_pem, cert_pem, self.env.clock.wall_time().machine_ms)
    }

    fn warn_of_expiry(&self, ca_pem: &[u8], cert_pem: Option<&[u8]>) {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        for expiry in self.expiries(ca_pem, cert_pem) {
            if !warned.contains(&expiry) {
                tracing::warn!("{}", expiry.text(&self.time_zone));
                warned.push(expiry);
            }
        }
    }

    /// Reads as the operator, with a method such as `AdminClient::get_status`.
    pub async fn admin<Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
    ) -> Result<Answer, Failure> {
        let operator = self.operator()?;
        Ok(operator.call(request, method, self.time_limit).await?)
    }

    /// Changes something as the operator, with a method such as `AdminClient::suspend_site`.
    pub async fn change<Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
    ) -> Result<Answer, Failure> {
        let operator = self.operator()?;
        Ok(operator.change(request, method, self.time_limit).await?)
    }

    /// Makes a call as the operator that reads many records, and is answered in pages.
    pub async fn pages<Message: Clone + Send + Sync, Page: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Streaming<Page>>,
    ) -> Result<Pages<Page, AdminError>, Failure> {
        let (operator, time_limit) = (self.operator()?, self.full_read_time_limit());
        Ok(operator.pages(request, method, time_limit).await?)
    }

    /// The status of the cluster, as the operator sees it.
    pub async fn status(&self) -> Result<GetStatusResponse, Failure> {
        self.admin(GetStatusRequest {}, AdminClient::get_status)
            .await
    }

    /// A holder's row, limits and balance. The call counts as a look-up at the help desk.
    pub async fn holder(
        &self,
        id: &NationalId,
        program: ProgramId,
    ) -> Result<GetHolderResponse, Failure> {
        let request = GetHolderRequest {
            citizen: Some(id.to_message()),
            program: program.to_string(),
        };
        self.admin(request, AdminClient::get_holder).await
    }

    /// Ends a command with a message of the contract, as JSON or as the text that `render` returns.
    pub fn show(
        &self,
        message: &impl Name,
        render: impl FnOnce(Painter) -> String,
    ) -> Result<Exit, Failure> {
        self.output.print_message(message, render)?;
        Ok(Exit::Ok)
    }

    /// As [`Self::show`], with a text that reports a success.
    pub fn done(&self, message: &impl Name, text: &str) -> Result<Exit, Failure> {
        self.show(message, |painter| painter.paint(Style::Good, text))
    }

    /// The time limit of a call that reads every record.
    pub fn full_read_time_limit(&self) -> Duration {
        self.time_limit.max(FULL_READ_TIME_MIN)
    }

    /// A connection that tries the gateway at index `first` first.
    fn open(&self, tls: &TlsClient, first: usize) -> Result<Connection, Failure> {
        let mut gateways = self.file.value.gateways.clone();
        let count = gateways.len().max(1);
        gateways.rotate_left(first % count);
        let options = ConnectionOptions::default();
        Ok(Connection::open(&gateways, tls, options, self.env.clone())?)
    }
}

fn context_path(named: Option<&Path>) -> Result<PathBuf, Failure> {
    if let Some(path) = named {
        return Ok(path.to_owned());
    }
    let demo = PathBuf::from(DEMO_CONTEXT);
    if demo.exists() {
        return Ok(demo);
    }
    Err(
        Failure::usage(format!("no cluster is named: there is no ./{DEMO_CONTEXT}")).next(
            "start `quorate demo` here, or name a context file with --context or QUORATE_CONTEXT",
        ),
    )
}
