//! What the listeners of terminals and of tills have in common.

use std::sync::Arc;

use quorate_gateway_access::admission::{Gate, OpenCalls};
use quorate_gateway_api::service::{Services, Shared};
use quorate_proto::v1::{
    ration_server::RationServer, sessions_server::SessionsServer, slips_server::SlipsServer,
    stock_server::StockServer,
};
use tonic::service::Routes;

use crate::limits::TERMINAL_MESSAGE_BYTES_MAX;

/// The gate of one listener.
pub(super) fn gate(shared: &Shared) -> Gate {
    Gate {
        auth: shared.auth.clone(),
        admission: shared.admission.clone(),
        open_calls: OpenCalls::new(shared.env().clone()),
        lockout: shared.lockout.clone(),
        tills: shared.activity.tills.clone(),
        tracer: shared.tracer.clone(),
        readiness: shared.readiness.clone(),
        metrics: shared.metrics.clone(),
        env: shared.env().clone(),
    }
}

/// The services that terminals and tills call.
pub(super) fn terminal_routes(shared: Arc<Shared>) -> Routes {
    let (services, small) = (Services { shared }, TERMINAL_MESSAGE_BYTES_MAX);
    Routes::new(RationServer::new(services.clone()).max_decoding_message_size(small))
        .add_service(SessionsServer::new(services.clone()).max_decoding_message_size(small))
        .add_service(StockServer::new(services.clone()).max_decoding_message_size(small))
        .add_service(SlipsServer::new(services).max_decoding_message_size(small))
}
