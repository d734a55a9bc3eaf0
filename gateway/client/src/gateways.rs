//! The channels to the gateways, and which gateway is in use.
//!
//! Operators have long streams, so their channels are tested by pings. Those of terminals have a [`Liveness`].

use std::{
    future::{poll_fn, ready},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use http::{Request, header::CONTENT_TYPE};
use http_body_util::Full;
use parking_lot::Mutex;
use quorate_link::{
    ChannelOptions, Env, TlsClient, certs::GATEWAY_SERVER_NAME, deferral::Deferral,
};
use tokio::runtime::Handle;
use tonic::{Status, body::Body, codegen::Service as _, transport::Channel};

use crate::{
    error::Failed,
    liveness::{Liveness, Probe},
};

/// The end of a deferral is not known in advance, but asking again sends nothing.
const DEFERRED_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Who makes the calls of a channel.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Operator,
    Terminal,
}

pub(crate) struct Gateways {
    addresses: Vec<String>,
    /// Index into `addresses`.
    in_use: AtomicUsize,
    /// Whether the first gateway was left because it was down while another one worked.
    was_first_down: AtomicBool,
    /// By that index and by [`Role`]. Each is made when it is first used, and again when it is lost.
    links: Mutex<Vec<[Option<Arc<Link>>; 2]>>,
    tls: TlsClient,
    options: ChannelOptions,
    /// Drives the channels, whichever thread uses them first.
    runtime: Handle,
    env: Env,
}

/// A channel, and what is known of its other end.
pub(crate) struct Link {
    pub(crate) channel: Channel,
    /// `None` if the channel has pings, or the options ask for no test at all.
    liveness: Option<Liveness>,
}

impl Gateways {
    pub(crate) fn new(
        addresses: &[String],
        tls: &TlsClient,
        options: ChannelOptions,
        env: Env,
    ) -> Arc<Self> {
        Arc::new(Self {
            addresses: addresses.to_vec(),
            in_use: AtomicUsize::new(0),
            was_first_down: AtomicBool::new(false),
            links: Mutex::new(vec![[None, None]; addresses.len()]),
            tls: tls.clone(),
            options,
            runtime: Handle::current(),
            env,
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.addresses.len()
    }

    /// The index and the address of the gateway in use.
    pub(crate) fn current(&self) -> (usize, &str) {
        let index = self.in_use.load(Relaxed);
        (index, &self.addresses[index])
    }

    pub(crate) fn link(self: &Arc<Self>, index: usize, role: Role) -> Arc<Link> {
        let link = &mut self.links.lock()[index][role as usize];
        link.take_if(|it| it.liveness.as_ref().is_some_and(Liveness::is_lost));
        link.get_or_insert_with(|| self.open(index, role)).clone()
    }

    /// Switches from gateway `index` to a later one, unless another call has left it already.
    pub(crate) fn leave(&self, index: usize, steps: usize) {
        let next = (index + steps) % self.count();
        if self
            .in_use
            .compare_exchange(index, next, Relaxed, Relaxed)
            .is_ok()
            && next != index
        {
            tracing::info!(
                from = self.addresses[index],
                to = self.addresses[next],
                "switching to another gateway"
            );
        }
    }

    /// Notes that the first gateway was down or not ready, and that the next attempt was answered.
    pub(crate) fn note_first_down(&self) {
        self.was_first_down.store(true, Relaxed);
    }

    /// Notes that the gateway in use is overloaded, and tries the first one again if that was down. After its restart, it would
    /// otherwise stay idle. A first gateway that was only slow is not tried: it is probably as busy, and a handshake adds to that.
    pub(crate) fn note_overload(&self) {
        if self.was_first_down.swap(false, Relaxed) {
            let (index, _) = self.current();
            self.leave(index, self.count() - index);
        }
    }

    fn open(self: &Arc<Self>, index: usize, role: Role) -> Arc<Link> {
        let (_runtime, mut options) = (self.runtime.enter(), self.options);
        let is_probed = role == Role::Terminal && !options.keepalive_while_idle;
        let interval = options.keepalive_interval.take_if(|_| is_probed);
        let (mut tls, deferral) = (self.tls.clone(), Deferral::new(self.env.clone()));
        if interval.is_some() {
            tls = tls.deferrable(deferral.clone());
        }
        let channel = tls
            .connect_lazy(&self.addresses[index], GATEWAY_SERVER_NAME, options)
            .expect("the name of gateways is a host name");
        let (probed, gateways) = (channel.clone(), Arc::downgrade(self));
        // As late as possible, because a probe adds load. The last quarter of the timeout is for the new connection.
        let probe = interval.map(|interval| Probe {
            after: interval.saturating_add(options.keepalive_timeout / 2),
            head_start: options.keepalive_timeout / 4,
            send: Box::new(move || check_health(probed.clone()).map(drop).boxed()),
            replace: Box::new(move |attempt| match gateways.upgrade() {
                Some(gateways) => gateways.replace(index, attempt as usize),
                None => ready(true).boxed(),
            }),
        });
        let liveness = probe.map(|probe| Liveness::new(probe, deferral, &self.env));
        Arc::new(Link { channel, liveness })
    }

    /// Returns whether a terminal can do without its silent link to gateway `index`. With one address, the new link is to the same.
    fn replace(self: Arc<Self>, index: usize, steps: usize) -> BoxFuture<'static, bool> {
        Box::pin(async move {
            if self.current().0 != index {
                return true;
            }
            let next = (index + steps) % self.count();
            let link = self.open(next, Role::Terminal);
            let time = self
                .options
                .connect_timeout
                .saturating_add(self.options.keepalive_timeout);
            let answer = self
                .env
                .timeout(time, check_health(link.channel.clone()))
                .await;
            let has_answered = matches!(answer, Ok(Ok(())));
            if has_answered {
                self.links.lock()[next][Role::Terminal as usize] = Some(link);
                self.leave(index, steps);
            }
            has_answered
        })
    }
}

impl Link {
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

    /// Fails if the gateway has deferred the connection, and does not read it again soon. The other gateways are probably as busy.
    pub(crate) async fn wait_until_read(&self, time_limit: Duration) -> Result<(), Failed> {
        match &self.liveness {
            Some(liveness) if !liveness.is_read_within(time_limit / 2).await => {
                Err(Failed::sent_back(DEFERRED_RETRY_AFTER))
            }
            _ => Ok(()),
        }
    }

    /// See [`Deferral::ended`].
    pub(crate) fn last_deferral(&self) -> Option<Range<Duration>> {
        self.liveness.as_ref()?.deferral().ended()
    }

    /// Whether a missing answer is no reason to leave the gateway: the connection is or was just deferred, or a probe will decide.
    pub(crate) fn is_busy(&self) -> bool {
        self.liveness.as_ref().is_some_and(Liveness::is_busy)
    }
}

/// The cheapest call: it needs no session, permit or node.
async fn check_health(mut channel: Channel) -> Result<(), tonic::transport::Error> {
    let empty_message = Bytes::from_static(&[0; 5]);
    let request = Request::post("/grpc.health.v1.Health/Check")
        .header(CONTENT_TYPE, "application/grpc")
        .body(Body::new(Full::new(empty_message)))
        .expect("the request is valid");
    poll_fn(|context| channel.poll_ready(context)).await?;
    channel.call(request).await.map(drop)
}
