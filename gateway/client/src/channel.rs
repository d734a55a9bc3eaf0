//! A channel to one gateway, and what is known of its other end.
//!
//! Operators have long streams, so their channels are tested by pings. Those of terminals have a [`Liveness`].

use std::{ops::Range, time::Duration};

use futures_util::FutureExt as _;
use quorate_link::{
    ChannelOptions, Env, TlsClient,
    certs::GATEWAY_SERVER_NAME,
    client::{ConnectError, Connectivity, cause_of},
    deferral::Deferral,
};
use tonic::{Status, transport::Channel};

use crate::{
    error::Failed,
    health,
    liveness::{Liveness, Probe, Replace},
};

/// The end of a deferral is not known in advance, but asking again sends nothing.
const DEFERRED_RETRY_AFTER: Duration = Duration::from_secs(1);

pub(crate) struct Link {
    pub(crate) channel: Channel,
    /// The time for a connection that the channel makes by itself.
    pub(crate) connect_timeout: Duration,
    /// `None` for an operator, whose channel connects again by itself.
    connectivity: Option<Connectivity>,
    /// `None` if the channel has pings, or the options ask for no test at all.
    liveness: Option<Liveness>,
    /// The monotonic times between which its connecting took longer than usual. Mostly empty.
    overdue: Range<Duration>,
}

impl Link {
    /// It connects with its first call.
    pub(crate) fn for_operator(address: &str, tls: &TlsClient, options: ChannelOptions) -> Self {
        let channel = tls.connect_lazy(address, GATEWAY_SERVER_NAME, options);
        Self {
            channel: channel.expect("the name of gateways is a host name"),
            connect_timeout: options.connect_timeout,
            connectivity: None,
            liveness: None,
            overdue: Range::default(),
        }
    }

    /// Connects. The error is that of a call which was never sent.
    pub(crate) async fn for_terminal(
        address: String,
        mut tls: TlsClient,
        mut options: ChannelOptions,
        replace: Replace,
        env: Env,
    ) -> Result<Self, Status> {
        let is_probed = !options.keepalive_while_idle;
        let interval = options.keepalive_interval.take_if(|_| is_probed);
        let deferral = Deferral::new(env.clone());
        if interval.is_some() {
            tls = tls.deferrable(deferral.clone());
        }
        let due_at = env.monotonic().saturating_add(options.connect_timeout);
        let connected = tls
            .connect_patiently(&address, GATEWAY_SERVER_NAME, options)
            .await;
        let (channel, connectivity) = connected.map_err(|error| match error {
            ConnectError::Connect { source, .. } => {
                let cause = std::error::Error::source(&source).unwrap_or(&source);
                not_connected(cause_of(cause))
            }
            ConnectError::Name(error) => not_connected(error.to_string()),
        })?;
        let probed = channel.clone();
        // As late as possible, because a probe adds load. The last quarter of the timeout is for the new connection.
        let probe = interval.map(|interval| Probe {
            after: interval.saturating_add(options.keepalive_timeout / 2),
            head_start: options.keepalive_timeout / 4,
            send: Box::new(move || health::check(probed.clone()).map(drop).boxed()),
            replace,
        });
        Ok(Self {
            channel,
            connect_timeout: options.connect_timeout,
            connectivity: Some(connectivity),
            liveness: probe.map(|probe| Liveness::new(probe, deferral, &env)),
            overdue: due_at..env.monotonic(),
        })
    }

    /// Runs a call on this channel. It fails as on a broken connection if the gateway is gone. The caller enforces `time_limit`.
    pub(crate) async fn run<T>(
        &self,
        call: impl Future<Output = Result<T, Status>> + Unpin,
        time_limit: Duration,
    ) -> Result<T, Status> {
        let Some(liveness) = &self.liveness else {
            return call.await;
        };
        let answer = liveness.during(call, time_limit).await;
        answer.ok_or_else(|| Status::unavailable("it has stopped answering"))?
    }

    /// Whether the gateway answers a health check, whatever it says.
    pub(crate) async fn answers(&self) -> bool {
        health::check(self.channel.clone()).await.is_some()
    }

    /// Fails if the gateway has deferred the connection, and does not read it again soon. The other gateways are probably as busy.
    pub(crate) async fn wait_until_read(&self, time_limit: Duration) -> Result<(), Failed> {
        match &self.liveness {
            Some(liveness) if !liveness.is_read_within(time_limit / 2).await => {
                Err(Failed::sent_back(DEFERRED_RETRY_AFTER))
            }
            _ => Ok(()),
        }
    }

    /// See [`Deferral::ended`]. A late handshake counts as one, because a busy gateway lets new connections wait without a notice.
    pub(crate) fn last_deferral(&self) -> Option<Range<Duration>> {
        let noticed = self.liveness.as_ref().and_then(|it| it.deferral().ended());
        noticed.or_else(|| Some(self.overdue.clone()).filter(|it| !it.is_empty()))
    }

    /// Notes that the gateway has rejected a call, or has asked for a pause.
    pub(crate) fn note_overload(&self) {
        self.liveness.iter().for_each(Liveness::note_overload);
    }

    /// Whether a missing answer is no reason to leave the gateway: it is known to be overloaded, or a probe will decide.
    pub(crate) fn is_busy(&self) -> bool {
        self.liveness.as_ref().is_some_and(Liveness::is_busy)
    }

    /// Whether the next call needs a new link.
    pub(crate) fn is_lost(&self) -> bool {
        self.connectivity
            .as_ref()
            .is_some_and(|it| !it.is_connected())
            || self.liveness.as_ref().is_some_and(Liveness::is_lost)
    }
}

/// The status of a call that was never sent, for lack of a connection.
pub(crate) fn not_connected(cause: String) -> Status {
    Status::from_error(Box::new(tonic::ConnectError(cause.into())))
}
