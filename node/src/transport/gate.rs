//! Stands in front of all services: who may call a method, with how large a message, and how often at once.
//!
//! This is decided before a message is read, so a caller cannot make the node buffer one that it may not send.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ready};
use http::{Request, Response};
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use quorate_link::identity::{Role, peer_role};
use quorate_proto::internal::cluster_server::ClusterServer;
use quorate_proto::internal::peer_server::PeerServer;
use quorate_proto::internal::shard_server::ShardServer;
use quorate_proto::status::{ErrorReason, to_status};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use tonic::body::Body;
use tower::Service;

use super::server::Services;
use crate::limits;

// Kinds of callers, as in the certificate's role.
const GATEWAY: &str = "gateway";
const PUBLIC: &str = "public";
const NODE: &str = "node";

/// Middleware that checks the role, message size and concurrency of each call.
#[derive(Clone)]
pub(super) struct Gate {
    services: Arc<Services>,
    /// Places for the calls that watch this node. Only the cluster's authority makes new roles.
    watches: Arc<Mutex<HashMap<Role, Arc<Semaphore>>>>,
}

/// Methods with the same limits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Of the service `Peer`.
    Peer,
    /// Of the service `Shard`.
    Shard,
    /// Of the service `Cluster`, with a stream that lasts as long as the connection.
    Watch,
    /// Of the service `Cluster`, with a request that only names something.
    Question,
    /// Of the service `Cluster`, with commands.
    Change,
    /// Of the service `Cluster`, with the reports of a gateway.
    Report,
}

/// The kind of a method, and who may call it.
fn method(path: &str) -> Option<(Kind, &'static [&'static str])> {
    Some(match path.strip_prefix("/quorate.internal.v1.")? {
        "Peer/Exchange" | "Peer/InstallSnapshot" | "Peer/Identify" | "Peer/CallBack" => {
            (Kind::Peer, &[NODE])
        }
        "Shard/Exchange" => (Kind::Shard, &[GATEWAY]),
        "Cluster/Watch" => (Kind::Watch, &[GATEWAY, PUBLIC, NODE]),
        "Cluster/WatchSites" => (Kind::Watch, &[GATEWAY, PUBLIC]),
        "Cluster/Status" | "Cluster/Digest" | "Cluster/AuditStock" | "Cluster/CopyShard" => {
            (Kind::Question, &[GATEWAY])
        }
        "Cluster/Activity" | "Cluster/KeepCheckpoints" => (Kind::Question, &[GATEWAY]),
        "Cluster/Inventory" | "Cluster/KeptSales" => (Kind::Question, &[GATEWAY]),
        "Cluster/RepairSystem" => (Kind::Change, &[GATEWAY]),
        "Cluster/CompareSales" | "Cluster/AwaitMerge" => (Kind::Change, &[NODE]),
        "Cluster/ReportActivity" => (Kind::Report, &[GATEWAY]),
        "Cluster/ProposeSystem" | "Cluster/AllowFounding" => (Kind::Change, &[GATEWAY]),
        "Cluster/ProposeForNode" | "Cluster/DeliverStock" => (Kind::Change, &[NODE]),
        _ => return None,
    })
}

type Answer = BoxFuture<'static, Result<Response<Body>, Infallible>>;

impl Service<Request<Body>> for Gate {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Answer;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Answer {
        match self.admit(&request) {
            Ok((kind, None)) => self.serve(kind, request),
            Ok((kind, Some(place))) => {
                let answer = self.serve(kind, request);
                answer
                    .map(|it| Ok(it?.map(|body| holding(body, place))))
                    .boxed()
            }
            Err(status) => ready(Ok(status.into_http())).boxed(),
        }
    }
}

impl Gate {
    pub(super) fn new(services: Services) -> Self {
        Self {
            services: Arc::new(services),
            watches: Arc::default(),
        }
    }

    /// The kind of a call that may be made, and its place if it needs one.
    fn admit(
        &self,
        request: &Request<Body>,
    ) -> Result<(Kind, Option<OwnedSemaphorePermit>), Status> {
        let known = method(request.uri().path());
        let (kind, callers) = known.ok_or_else(|| Status::unimplemented("no such method"))?;
        let mut caller = tonic::Request::new(());
        *caller.extensions_mut() = request.extensions().clone();
        let role = peer_role(&caller, &self.services.node.system.cluster_id)?;
        require(&role, callers)?;
        let place = (kind == Kind::Watch).then(|| self.place_to_watch(role));
        Ok((kind, place.transpose()?))
    }

    fn place_to_watch(&self, role: Role) -> Result<OwnedSemaphorePermit, Status> {
        let max = limits::WATCHES_PER_CERTIFICATE_MAX;
        let mut watches = self.watches.lock();
        let places = watches
            .entry(role)
            .or_insert_with(|| Arc::new(Semaphore::new(max)));
        Arc::clone(places).try_acquire_owned().map_err(|_| {
            let why = format!(
                "{max} streams are open under the name in this certificate; give each gateway a certificate with a name of its own"
            );
            to_status(ErrorReason::Overloaded, why, &[], None)
        })
    }

    fn serve(&self, kind: Kind, request: Request<Body>) -> Answer {
        let services = || Arc::clone(&self.services);
        let cluster = |bytes| ClusterServer::from_arc(services()).max_decoding_message_size(bytes);
        match kind {
            Kind::Peer => PeerServer::from_arc(services())
                .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
                .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
                .call(request),
            Kind::Shard => ShardServer::from_arc(services())
                .max_decoding_message_size(limits::GATEWAY_MESSAGE_BYTES_MAX)
                .max_encoding_message_size(limits::GATEWAY_MESSAGE_BYTES_MAX)
                .call(request),
            Kind::Watch | Kind::Question => cluster(limits::QUESTION_BYTES_MAX).call(request),
            Kind::Report => cluster(limits::GATEWAY_REPORT_BYTES_MAX).call(request),
            Kind::Change => cluster(limits::PEER_MESSAGE_BYTES_MAX).call(request),
        }
    }
}

/// Checks that the caller is of one of these kinds.
fn require(role: &Role, callers: &[&str]) -> Result<(), Status> {
    let caller = match role {
        Role::Gateway(_) => GATEWAY,
        Role::PublicGateway(_) => PUBLIC,
        Role::Node(_) => NODE,
        Role::Operator(_) => "operator",
    };
    if callers.contains(&caller) {
        return Ok(());
    }
    let callers = callers.join(" or ");
    let why = format!("this call needs a certificate with the role {callers}");
    Err(to_status(ErrorReason::RoleRequired, why, &[], None))
}

/// The same body, which keeps the place until it is dropped.
fn holding(body: Body, place: OwnedSemaphorePermit) -> Body {
    Body::new(body.map_frame(move |frame| {
        let _held = &place;
        frame
    }))
}
