//! Sends the spans of a server to a receiver, as OTLP over gRPC.
//!
//! Invariant: nothing waits for the receiver. The export has a thread and a runtime of its own, which end with the process. Spans
//! that are still queued then are lost, and so are those that the receiver does not accept at the first attempt.

use std::{
    error::Error,
    time::{Duration, SystemTime},
};

use opentelemetry::{
    InstrumentationScope, KeyValue, trace as otel,
    trace::{SpanContext, SpanId, TraceFlags, TraceState},
};
use opentelemetry_otlp::{RetryPolicy, SpanExporter, WithTonicConfig as _};
use opentelemetry_sdk::{
    Resource,
    trace::{SpanData, SpanEvents, SpanExporter as _, SpanLinks},
};
use quorate_common::{exit::Failure, process};
use quorate_link::{
    Env, limits,
    trace::{EndedSpans, SpanKind, SpanRecord, Tracer, Value},
};
use quorate_setup::config::traces::TracesConfig;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint};

/// The process that spans come from.
pub(crate) struct Service {
    /// `quorate-node` or `quorate-gateway`.
    pub(crate) name: &'static str,
    pub(crate) cluster_id: String,
    /// The node's id, or the gateway's name.
    pub(crate) instance: String,
}

/// The tracer of this process, whose spans are exported from now on. Without a configuration, it starts none.
pub(crate) fn start(
    config: Option<TracesConfig>,
    service: Service,
    env: &Env,
) -> Result<Tracer, Failure> {
    let Some(config) = config else {
        return Ok(Tracer::default());
    };
    let (tracer, spans) = Tracer::new(config.sampling, env.clone());
    let own_env = env.clone();
    let thread = env.spawn_blocking("traces", async move {
        let runtime = process::runtime(1).map_err(|failure| failure.what.into());
        let export = export(&config, service, spans, &own_env);
        if let Err(error) = runtime.and_then(|runtime| runtime.block_on(export)) {
            tracing::error!(%error, "no traces are sent");
        }
    });
    thread.map_err(|error| Failure::unexpected(format!("cannot start to send traces: {error}")))?;
    Ok(tracer)
}

async fn export(
    config: &TracesConfig,
    service: Service,
    mut spans: EndedSpans,
    env: &Env,
) -> Result<(), Box<dyn Error>> {
    let exporter = exporter(config, service)?;
    let endpoint = &config.endpoint;
    tracing::info!(%endpoint, "sending traces");
    let (mut dropped, mut quiet_until) = (0, Duration::ZERO);
    while let Some(batch) = spans.next_batch().await {
        let count = batch.len() as u64;
        let cause = match send(&exporter, batch, env).await {
            Ok(()) => "the receiver has not kept up".to_owned(),
            Err(cause) => {
                dropped += count;
                cause
            }
        };
        dropped += spans.take_dropped();
        if dropped > 0 && env.monotonic() >= quiet_until {
            tracing::warn!(%endpoint, dropped, cause, "spans were dropped; sales are not affected");
            (dropped, quiet_until) = (0, env.monotonic() + limits::SPAN_WARNING_INTERVAL);
        }
        env.sleep(limits::SPAN_EXPORT_PAUSE).await;
    }
    Ok(())
}

/// With a channel of ours, the library takes no address from the environment or from its defaults.
fn exporter(config: &TracesConfig, service: Service) -> Result<SpanExporter, Box<dyn Error>> {
    let mut endpoint = Endpoint::from(config.endpoint.clone())
        .connect_timeout(limits::SPAN_EXPORT_TIMEOUT)
        // Replaces a connection whose receiver has vanished.
        .http2_keep_alive_interval(limits::SPAN_EXPORT_TIMEOUT / 2);
    if let Some(pem) = &config.ca_pem {
        let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(pem));
        endpoint = endpoint.tls_config(tls.timeout(limits::SPAN_EXPORT_TIMEOUT))?;
    }
    let mut exporter = SpanExporter::builder()
        .with_tonic()
        .with_channel(endpoint.connect_lazy())
        .with_retry_policy(RetryPolicy::disabled())
        .build()?;
    let resource = Resource::builder_empty().with_attributes([
        KeyValue::new("service.name", service.name),
        KeyValue::new("service.namespace", service.cluster_id),
        KeyValue::new("service.instance.id", service.instance),
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
    ]);
    exporter.set_resource(&resource.build());
    Ok(exporter)
}

async fn send(exporter: &SpanExporter, batch: Vec<SpanRecord>, env: &Env) -> Result<(), String> {
    #[expect(
        clippy::disallowed_methods,
        reason = "spans need microseconds, and the real time in a trial too"
    )]
    let origin = SystemTime::now() - env.monotonic();
    let batch = batch.into_iter().map(|span| span_data(span, origin));
    let sent = env.timeout(
        limits::SPAN_EXPORT_TIMEOUT,
        exporter.export(batch.collect()),
    );
    let sent = sent.await.map_err(|elapsed| elapsed.to_string())?;
    sent.map_err(|error| error.to_string())
}

/// `origin`: when the monotonic clock showed zero.
fn span_data(span: SpanRecord, origin: SystemTime) -> SpanData {
    let attribute = |(name, value)| match value {
        Value::Number(number) => KeyValue::new(name, i64::try_from(number).unwrap_or(i64::MAX)),
        Value::Text(text) => KeyValue::new(name, text),
    };
    SpanData {
        span_context: SpanContext::new(
            span.trace_id.into(),
            span.span_id.into(),
            TraceFlags::SAMPLED,
            false,
            TraceState::NONE,
        ),
        parent_span_id: span.parent_id.map_or(SpanId::INVALID, SpanId::from),
        parent_span_is_remote: span.kind == SpanKind::Server && span.parent_id.is_some(),
        span_kind: match span.kind {
            SpanKind::Server => otel::SpanKind::Server,
            SpanKind::Client => otel::SpanKind::Client,
            SpanKind::Internal => otel::SpanKind::Internal,
        },
        name: span.name.into(),
        start_time: origin + span.started_at,
        end_time: origin + span.ended_at,
        attributes: span.attributes.into_iter().map(attribute).collect(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: span.error.map_or(otel::Status::Unset, otel::Status::error),
        instrumentation_scope: InstrumentationScope::builder("quorate").build(),
    }
}
