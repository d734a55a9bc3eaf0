//! Maintains the connection to one node: dials, opens the streams, and starts again when one of them ends.
//!
//! The pipeline is open exactly while the node accepts commands or, in a public gateway, which sends none, while the node
//! sends cluster events. When a connection ends, all commands in progress are
//! lost before the next one is dialled.
//!
//! Nothing of a node is used, and it gets no commands, until its events have shown that it is of this gateway's founding.

use std::{
    convert::Infallible,
    pin::pin,
    sync::Arc,
    task::{Poll, ready},
    time::Duration,
};

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{Either, pending, select, try_join},
    stream::{self, BoxStream},
};
use quorate_link::{
    Env,
    client::{LoggedCauses, cause_of},
};
use quorate_proto::{
    ids::NodeId,
    internal::{CommandFrame, ReplyFrame},
};

use super::{
    Context,
    dial::{Incoming, LinkError, NodeConnection},
    events::{Events, EventsEnd, Report},
    founding::Kinship,
    pipeline::{Generation, Pipeline},
    reports, sites,
};
use crate::limits;

/// What is wrong with a node of another founding, and what to do.
pub(super) const OTHER_FOUNDING: &str = "it is of another founding of the cluster than this gateway, such as a rehearsal: start \
    it with its own data directory, or restart the gateway if the cluster was founded anew";

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum ConnectionEnd {
    #[error("cannot connect")]
    Connect(#[source] LinkError),
    #[error("the stream of commands was refused or broken")]
    Exchange(#[source] LinkError),
    #[error(transparent)]
    Events(#[from] EventsEnd),
    #[error("the node ended the stream of commands")]
    Ended,
    #[error("the node has stopped answering commands")]
    Stalled,
    #[error("{OTHER_FOUNDING}")]
    OtherFounding,
}

/// The state of the connection to a node, for single calls.
#[derive(Clone, Default)]
pub(super) enum Contact {
    #[default]
    Lost,
    /// Its machine has refused the last connection.
    Refused,
    /// It has not shown its founding yet, and is only asked for its status.
    Unproven(Arc<dyn NodeConnection>),
    Own(Arc<dyn NodeConnection>),
    /// The last connection ended because it is of another founding.
    Foreign,
}

/// The current [`Contact`] with a node.
pub(super) type Connected = tokio::sync::watch::Sender<Contact>;

/// Pause between connections: doubles up to a maximum, with jitter, so that gateways that lost a node together do not
/// reconnect together.
pub(super) struct Backoff {
    next: Duration,
}

impl Backoff {
    pub(super) fn new() -> Backoff {
        Backoff {
            next: limits::RECONNECT_PAUSE_MIN,
        }
    }

    pub(super) async fn pause(&mut self, env: &Env) {
        let pause = self.next / 2 + env.random_up_to(self.next / 2);
        self.next = limits::RECONNECT_PAUSE_MAX.min(self.next * 2);
        env.sleep(pause).await;
    }

    pub(super) fn reset(&mut self) {
        *self = Backoff::new();
    }
}

/// Never returns; aborted when the node leaves the view.
pub(super) async fn maintain(
    context: Arc<Context>,
    node: NodeId,
    address: String,
    pipeline: Arc<Pipeline>,
    connected: Arc<Connected>,
) {
    let mut backoff = Backoff::new();
    let mut logged = LoggedCauses::default();
    loop {
        let end = match dial(&context, node, &address, &connected).await {
            Ok(connection) => match introduce(&context, &connection, &connected).await {
                Ok(events) => serve(&context, node, &*connection, events, &pipeline).await,
                Err(end) => end,
            },
            Err(error) => ConnectionEnd::Connect(error),
        };
        // The node had accepted commands: the next failure is reported again.
        if pipeline.is_open() {
            backoff.reset();
            logged = LoggedCauses::default();
        }
        pipeline.close();
        let is_foreign = matches!(end, ConnectionEnd::OtherFounding);
        connected.send_replace(match &end {
            ConnectionEnd::OtherFounding => Contact::Foreign,
            ConnectionEnd::Connect(error) if error.is_refusal() => Contact::Refused,
            _ => Contact::Lost,
        });
        let error = cause_of(&end);
        if logged.is_new(&error) {
            let node = node.get();
            if is_foreign {
                tracing::error!(node, address, error, "a node is ignored");
            } else {
                tracing::warn!(node, address, error, "lost a node");
            }
        }
        backoff.pause(&context.env).await;
    }
}

/// Connects to a node. An attempt that gets no quick answer says nothing about the process, whatever the last one has shown.
async fn dial(
    context: &Context,
    node: NodeId,
    address: &str,
    connected: &Connected,
) -> Result<Arc<dyn NodeConnection>, LinkError> {
    let mut attempt = context.dial.dial(Some(node), address);
    let quick = context
        .env
        .timeout(limits::NODE_CONNECT_TIMEOUT, &mut attempt);
    if let Ok(dialled) = quick.await {
        return dialled;
    }
    connected.send_replace(Contact::Lost);
    attempt.await
}

/// Reads the node's events until they show that it is of this gateway's founding, and applies them.
async fn introduce(
    context: &Context,
    connection: &Arc<dyn NodeConnection>,
    connected: &Connected,
) -> Result<Events, ConnectionEnd> {
    let mut events = Events::open(context, &**connection).await?;
    let mut report = Report::default();
    loop {
        events.read_into(&mut report).await?;
        match report.kinship_in(&context.directory) {
            Kinship::Own => break,
            Kinship::Unproven => connected.send_replace(Contact::Unproven(connection.clone())),
            Kinship::Foreign => return Err(ConnectionEnd::OtherFounding),
        };
    }
    connected.send_replace(Contact::Own(connection.clone()));
    context.directory.apply(report.update);
    Ok(events)
}

/// Runs both streams over one connection until either ends.
async fn serve(
    context: &Arc<Context>,
    node: NodeId,
    connection: &dyn NodeConnection,
    events: Events,
    pipeline: &Arc<Pipeline>,
) -> ConnectionEnd {
    if !context.sends_commands {
        pipeline.open(pipeline.attach(context.env.monotonic()));
        context.directory.notify();
    }
    let events = watch(context, events);
    let commands = async {
        match context.sends_commands {
            true => exchange(context, node, connection, pipeline).await,
            false => pending().await,
        }
    };
    let streams = pin!(try_join(events, commands));
    // Independent of sales: if the site feed ends, it is opened again over the same connection.
    let sites = pin!(sites::follow(context, node, connection));
    let reports = pin!(reports::send(context, connection));
    let beside = select(sites, reports).map(|ended| ended.factor_first().0);
    match select(streams, beside).await {
        Either::Left((Ok((never, _)), _)) | Either::Right((never, _)) => match never {},
        Either::Left((Err(end), _)) => end,
    }
}

async fn watch(context: &Context, mut events: Events) -> Result<Infallible, ConnectionEnd> {
    loop {
        let mut report = Report::default();
        events.read_into(&mut report).await?;
        // The gateway may have accepted the node when its own view could not tell foundings apart yet.
        if report.kinship_in(&context.directory) == Kinship::Foreign {
            return Err(ConnectionEnd::OtherFounding);
        }
        context.directory.apply(report.update);
    }
}

async fn exchange(
    context: &Arc<Context>,
    node: NodeId,
    connection: &dyn NodeConnection,
    pipeline: &Arc<Pipeline>,
) -> Result<Infallible, ConnectionEnd> {
    let generation = pipeline.attach(context.env.monotonic());
    let frames = frames(generation, pipeline.clone(), context.env.clone());
    let gateway = context.clone();
    let frames = frames.map(move |frame| CommandFrame {
        is_behind: gateway.activity.as_ref().is_some_and(|it| it.is_behind()),
        cannot_sell: !gateway.could_sell(),
        ..frame
    });
    let accepted = connection.exchange(frames.boxed()).await;
    let replies = accepted.map_err(ConnectionEnd::Exchange)?;
    pipeline.open(generation);
    context.directory.notify();
    tracing::info!(node = node.get(), "connected to a node");
    let deliver = deliver(context, generation, pipeline, replies);
    let overdue = find_overdue(context, pipeline);
    tokio::select! {
        biased;
        end = deliver => Err(end),
        end = overdue => Err(end),
    }
}

async fn deliver(
    context: &Context,
    generation: Generation,
    pipeline: &Pipeline,
    mut replies: Incoming<ReplyFrame>,
) -> ConnectionEnd {
    loop {
        match replies.next().await {
            Some(Ok(frame)) => {
                pipeline.deliver(generation, frame.replies, context.env.monotonic());
            }
            None => return ConnectionEnd::Ended,
            Some(Err(error)) => return ConnectionEnd::Exchange(error),
        }
    }
}

async fn find_overdue(context: &Context, pipeline: &Pipeline) -> ConnectionEnd {
    loop {
        context.env.sleep(limits::OVERDUE_CHECK_INTERVAL).await;
        if pipeline.drop_overdue(context.env.monotonic()) {
            return ConnectionEnd::Stalled;
        }
    }
}

/// A greeting, then the outgoing commands. Whenever the connection can take more, everything in the queue is sent as one
/// frame: the first command is never delayed, and under load commands are sent in groups. An idle stream gets empty frames,
/// by which a leader knows that this gateway reaches it.
fn frames(
    generation: Generation,
    pipeline: Arc<Pipeline>,
    env: Env,
) -> BoxStream<'static, CommandFrame> {
    let greeting = stream::iter([pipeline.empty_frame()]);
    let mut keepalive = env.sleep(limits::KEEPALIVE_FRAME_INTERVAL);
    let commands = stream::poll_fn(move |cx| {
        let frame = pipeline.poll_frame(generation, env.monotonic(), cx);
        if frame.is_ready() {
            return frame;
        }
        ready!(keepalive.poll_unpin(cx));
        keepalive = env.sleep(limits::KEEPALIVE_FRAME_INTERVAL);
        Poll::Ready(Some(pipeline.empty_frame()))
    });
    greeting.chain(commands).boxed()
}
