//! What a scripted gateway says about itself at one address: its health, and how many of five nodes it reaches.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU32, Ordering::SeqCst},
};

use futures_util::stream::Empty;
use quorate_proto::{
    reach::{HAS_MAJORITY_HEADER, NEEDS_MAJORITY_HEADER, NODES_REACHED_HEADER},
    status::{ErrorReason, METADATA_GATEWAY_NOT_READY, to_status},
};
use tonic::{Request, Response, Status, service::Interceptor};
use tonic_health::pb::{
    HealthCheckRequest, HealthCheckResponse, health_check_response::ServingStatus,
    health_server::Health,
};

/// By default that of a gateway that reaches all nodes. Clones are the same one.
#[derive(Clone, Default)]
pub(crate) struct Front {
    /// `None`: all.
    nodes: Arc<Mutex<Option<u32>>>,
    health_checks: Arc<AtomicU32>,
}

impl Front {
    pub(crate) fn reaching(nodes: u32) -> Self {
        let front = Self::default();
        front.reach(nodes);
        front
    }

    pub(crate) fn reach(&self, nodes: u32) {
        *self.nodes.lock().unwrap() = Some(nodes);
    }

    pub(crate) fn health_checks(&self) -> u32 {
        self.health_checks.load(SeqCst)
    }

    fn nodes(&self) -> u32 {
        self.nodes.lock().unwrap().unwrap_or(5)
    }

    fn has_majority(&self) -> bool {
        self.nodes() >= 3
    }
}

impl Interceptor for Front {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let is_asked = request.metadata().contains_key(NEEDS_MAJORITY_HEADER);
        if !is_asked || self.has_majority() {
            return Ok(request);
        }
        let metadata = [(METADATA_GATEWAY_NOT_READY, "true")];
        let mut status = to_status(ErrorReason::ShardUnavailable, "cut off", &metadata, None);
        let no = "false".parse().unwrap();
        status.metadata_mut().insert(HAS_MAJORITY_HEADER, no);
        Err(status)
    }
}

#[tonic::async_trait]
impl Health for Front {
    async fn check(
        &self,
        _: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        self.health_checks.fetch_add(1, SeqCst);
        let status = if self.has_majority() {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        };
        let mut response = Response::new(HealthCheckResponse {
            status: status.into(),
        });
        let has_majority = self.has_majority().to_string().parse().unwrap();
        let headers = response.metadata_mut();
        headers.insert(HAS_MAJORITY_HEADER, has_majority);
        headers.insert(NODES_REACHED_HEADER, self.nodes().into());
        Ok(response)
    }

    type WatchStream = Empty<Result<HealthCheckResponse, Status>>;

    async fn watch(
        &self,
        _: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }
}
