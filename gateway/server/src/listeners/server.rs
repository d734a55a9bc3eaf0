//! Serves all services on one listener: as gRPC, and those of `quorate.v1` also by the [Connect protocol](super::connect).
//!
//! The health service reports `SERVING` while the gateway can sell (see [`readiness`](quorate_gateway_access::readiness)).
//! When it is stopped, calls in progress have [`limits::DRAIN_TIMEOUT`] to finish.

use std::{
    future::{Future, ready},
    sync::Arc,
};

use futures_util::{
    FutureExt as _, TryStreamExt as _,
    future::{Either, join, select},
};
use quorate_gateway_access::{admission::ErrorBodies, readiness::Readiness};
use quorate_gateway_admin::AdminService;
use quorate_gateway_api::service::{Services, Shared, pepper};
use quorate_link::{TaskHandle, TlsServer, aging};
use quorate_proto::{
    FILE_DESCRIPTOR_SET,
    admin::admin_server::{AdminServer, SERVICE_NAME as ADMIN},
    v1::{
        feed_server::{FeedServer, SERVICE_NAME as FEED},
        holders_server::{HoldersServer, SERVICE_NAME as HOLDERS},
        ration_server::SERVICE_NAME as RATION,
        registration_server::{RegistrationServer, SERVICE_NAME as REGISTRATION},
        sessions_server::SERVICE_NAME as SESSIONS,
        slips_server::SERVICE_NAME as SLIPS,
        stock_server::SERVICE_NAME as STOCK,
    },
};
use tokio::{net::TcpListener, sync::oneshot};
use tonic::{service::Routes, transport::Server};
use tonic_health::{ServingStatus, server::HealthReporter};
use tower::layer::layer_fn;

use super::{connect, generations, http1_clients::Http1Clients, routes};
use crate::limits;

/// The services of the contract.
const SERVICES: [&str; 8] = [
    RATION,
    SESSIONS,
    STOCK,
    SLIPS,
    FEED,
    HOLDERS,
    REGISTRATION,
    ADMIN,
];

/// Serves until `shutdown`, then drains.
pub(crate) async fn serve(
    shared: Arc<Shared>,
    tls: TlsServer,
    listener: TcpListener,
    shutdown: impl Future<Output = ()>,
) -> Result<(), tonic::transport::Error> {
    let env = shared.env().clone();
    let (reporter, health) = tonic_health::server::health_reporter();
    set_health(&reporter, ServingStatus::NotServing).await;
    let mut healthy = env.spawn(
        "health",
        report_health(shared.readiness.clone(), reporter.clone()),
    );
    let naming = env.spawn("pepper", pepper::name(shared.clone()));

    let reflection = || {
        let builder = tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
            // The details of errors, which no file of the contract imports.
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
            .with_service_name("grpc.health.v1.Health");
        SERVICES
            .into_iter()
            .fold(builder, |builder, name| builder.with_service_name(name))
    };
    let valid = "the descriptors of the contract are valid";
    let reflection_v1 = reflection().build_v1().expect(valid);
    // Most tools in use know only this version.
    let reflection_v1alpha = reflection().build_v1alpha().expect(valid);
    let gate = routes::gate(&shared);
    let error_bodies = ErrorBodies::new(env.clone());
    let stalled = [&gate.open_calls, &error_bodies.open]
        .map(|calls| env.spawn("stalled-calls", calls.clone().close_stalled()));
    let admin = AdminService::new(shared.clone());
    let services = Services {
        shared: shared.clone(),
    };
    let (small, large) = (
        limits::TERMINAL_MESSAGE_BYTES_MAX,
        limits::OPERATOR_MESSAGE_BYTES_MAX,
    );
    let holders = HoldersServer::new(services.clone()).max_decoding_message_size(small);
    let registration = RegistrationServer::new(services.clone()).max_decoding_message_size(small);
    let feed = FeedServer::new(services).max_decoding_message_size(large);
    let admin = AdminServer::new(admin).max_decoding_message_size(large);
    let health = health.max_decoding_message_size(small);
    let reflection_v1 = reflection_v1.max_decoding_message_size(small);
    let reflection_v1alpha = reflection_v1alpha.max_decoding_message_size(small);

    let routes = routes::terminal_routes(shared)
        .add_service(holders)
        .add_service(registration)
        .add_service(feed)
        .add_service(admin)
        .add_service(health)
        .add_service(reflection_v1)
        .add_service(reflection_v1alpha)
        .prepare();
    let front = {
        let gate = gate.clone();
        move |routes: Routes| connect::guard(&gate, &error_bodies, routes)
    };
    let http1_clients =
        Http1Clients::new(front(routes.clone()), gate.readiness.clone(), env.clone());

    let (stop, stopped) = oneshot::channel::<()>();
    let router = |age| {
        Server::builder()
            .layer(layer_fn(front.clone()))
            .max_connection_age(age)
            .http2_keepalive_interval(Some(limits::KEEPALIVE_INTERVAL))
            .http2_keepalive_timeout(Some(limits::KEEPALIVE_TIMEOUT))
            .max_concurrent_streams(limits::STREAMS_PER_CONNECTION_MAX)
            .http2_max_header_list_size(limits::HEADER_BYTES_READ_MAX)
            .initial_connection_window_size(limits::PUBLIC_CONNECTION_WINDOW_BYTES)
            .initial_stream_window_size(limits::PUBLIC_STREAM_WINDOW_BYTES)
            .add_routes(routes.clone())
    };
    let admitted = tls
        .with_http1()
        .with_connections(gate.admission.connections.clone())
        .with_intake(gate.admission.intake.clone())
        .incoming(listener)
        .inspect_ok(|connection| gate.admission.note_connection(connection));
    let http2 = admitted.try_filter_map(|connection| {
        if connection.is_http2() {
            return ready(Ok(Some(connection)));
        }
        http1_clients.serve(connection);
        ready(Ok(None))
    });
    let server = generations::serve(
        http2,
        stopped.map(drop),
        &gate.readiness,
        |connections, ended| {
            let ages = aging::spread_ages(limits::CONNECTION_AGE_MEAN, limits::CONNECTION_AGES);
            aging::serve(ages.map(router).collect(), connections, ended, &env).boxed()
        },
    );

    let served = match select(Box::pin(shutdown), Box::pin(server)).await {
        Either::Left(((), server)) => {
            healthy.abort();
            healthy.finished().await;
            set_health(&reporter, ServingStatus::NotServing).await;
            drop(stop);
            let drained = join(server, http1_clients.drain()).map(|(served, ())| served);
            env.timeout(limits::DRAIN_TIMEOUT, drained)
                .await
                .unwrap_or_else(|_| {
                    tracing::warn!("calls were still under way when the gateway stopped");
                    Ok(())
                })
        }
        Either::Right((served, _)) => served,
    };
    healthy.abort();
    stalled.iter().for_each(TaskHandle::abort);
    naming.abort();
    served
}

async fn set_health(reporter: &HealthReporter, status: ServingStatus) {
    // The empty name stands for the whole server.
    for name in SERVICES.into_iter().chain([""]) {
        reporter.set_service_status(name, status).await;
    }
}

async fn report_health(readiness: Arc<Readiness>, reporter: HealthReporter) {
    let mut states = readiness.subscribe();
    states.mark_changed();
    while states.changed().await.is_ok() {
        let status = match *states.borrow_and_update() {
            Ok(()) => ServingStatus::Serving,
            Err(_) => ServingStatus::NotServing,
        };
        set_health(&reporter, status).await;
    }
}
