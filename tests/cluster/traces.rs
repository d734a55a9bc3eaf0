//! Traces from a terminal to a receiver of OTLP, and logs in JSON.

use std::{
    fs::{self, OpenOptions},
    io::Write as _,
    process::Command,
    time::Duration,
};

use anyhow::{Result, ensure};
use data_encoding::HEXLOWER;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    common::v1::any_value,
    trace::v1::{ResourceSpans, Span},
};
use quorate_harness::{
    citizens,
    cluster::{Cluster, SITES},
};
use quorate_link::{Env, Role, certs::CertificateAuthority};
use serde_json::Value;
use tokio::sync::watch;
use tonic::{
    Request, Response, Status,
    transport::{Identity, Server, ServerTlsConfig, server::TcpIncoming},
};

use crate::{
    PROGRAM,
    commands::{Commands as _, json_lines},
    setup::with_shards,
};

const WAIT_TIME_MAX: Duration = Duration::from_secs(60);
const TERMINAL_SPAN: &str = "00f067aa0ba902b7";
const REQUEST_ID: &str = "0190f3a2-7c1b-7d4e-8f00-1234567890ab";

#[derive(Clone, Default)]
struct Receiver(watch::Sender<Received>);

#[derive(Default)]
struct Received {
    spans: Vec<ResourceSpans>,
    /// Whether it answers no further messages.
    hangs: bool,
    unanswered: usize,
}

#[tonic::async_trait]
impl TraceService for Receiver {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        if self.0.borrow().hangs {
            self.0.send_modify(|received| received.unanswered += 1);
            return std::future::pending().await;
        }
        let spans = request.into_inner().resource_spans;
        self.0.send_modify(|received| received.spans.extend(spans));
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

impl Receiver {
    /// Serves on a free port, which it returns.
    fn serve(&self, mut server: Server, env: &Env) -> Result<u16> {
        let incoming = TcpIncoming::bind("127.0.0.1:0".parse()?)?;
        let port = incoming.local_addr()?.port();
        let router = server.add_service(TraceServiceServer::new(self.clone()));
        env.spawn("receiver", async {
            let served = router.serve_with_incoming(incoming).await;
            served.expect("the receiver runs until the test ends");
        });
        Ok(port)
    }

    async fn until(&self, env: &Env, condition: impl Fn(&Received) -> bool) -> Result<()> {
        let mut changes = self.0.subscribe();
        let waited = env.timeout(WAIT_TIME_MAX, changes.wait_for(condition));
        let arrived = waited.await.is_ok();
        ensure!(arrived, "it has only {:#?}", self.0.borrow().spans);
        Ok(())
    }
}

impl Received {
    /// Each span with the name of its service.
    fn all(&self) -> impl Iterator<Item = (&str, &Span)> {
        self.spans.iter().flat_map(|batch| {
            let attributes = batch.resource.iter().flat_map(|it| &it.attributes);
            let mut names = attributes.filter(|it| it.key == "service.name");
            let service = match names.find_map(|it| it.value.as_ref()?.value.as_ref()) {
                Some(any_value::Value::StringValue(name)) => name.as_str(),
                _ => "",
            };
            let spans = batch.scope_spans.iter().flat_map(|scope| &scope.spans);
            spans.map(move |span| (service, span))
        })
    }

    /// Whether a trace has these spans below the terminal's, each the child of the one before, and within its time.
    fn has_path(&self, trace: u8, path: &[(&str, &str)]) -> bool {
        let terminal = Span {
            trace_id: vec![trace; 16],
            span_id: HEXLOWER.decode(TERMINAL_SPAN.as_bytes()).expect("digits"),
            end_time_unix_nano: u64::MAX,
            ..Span::default()
        };
        self.has_below(&terminal, path)
    }

    fn has_below(&self, parent: &Span, path: &[(&str, &str)]) -> bool {
        /// Each batch is converted to the time of day on its own, by a thread that the machine can interrupt.
        const TOLERANCE_NS: u64 = 1_000_000_000;
        let Some((next, rest)) = path.split_first() else {
            return true;
        };
        self.all().any(|(service, span)| {
            (service, span.name.as_str()) == *next
                && (&span.trace_id, &span.parent_span_id) == (&parent.trace_id, &parent.span_id)
                && span.start_time_unix_nano + TOLERANCE_NS >= parent.start_time_unix_nano
                && span.start_time_unix_nano <= span.end_time_unix_nano
                && span.end_time_unix_nano - TOLERANCE_NS <= parent.end_time_unix_nano
                && self.has_below(span, rest)
        })
    }

    /// Whether a trace has the gateway's spans of this method, and these steps of the node.
    fn has_call(&self, trace: u8, method: &str, steps: &[&str]) -> bool {
        let (gateway, node) = ("quorate-gateway", "quorate-node");
        let call = (gateway, method);
        let has_step = |step: &&str| {
            let path = [call, (gateway, "call node"), (node, "decide"), (node, step)];
            self.has_path(trace, &path)
        };
        self.has_path(trace, &[call, (gateway, "admission queue")]) && steps.iter().all(has_step)
    }
}

/// Nodes send to the receiver without TLS, and the gateway with it. All log in JSON.
async fn traced_cluster(receiver: &Receiver) -> Result<Cluster> {
    let mut cluster = Cluster::lay_out(with_shards(1)).await?;
    let authority = CertificateAuthority::new("receiver")?;
    fs::write(cluster.path("receiver.pem"), authority.cert_pem())?;
    let issued = authority.issue(&Role::Gateway("receiver".into()), &["127.0.0.1"])?;
    let tls =
        ServerTlsConfig::new().identity(Identity::from_pem(&issued.cert_pem, &*issued.key_pem));
    let secure = receiver.serve(Server::builder().tls_config(tls)?, &cluster.env)?;
    let plain = receiver.serve(Server::builder(), &cluster.env)?;
    let configure = |file: &str, keys: &str| {
        let mut file = OpenOptions::new().append(true).open(cluster.path(file))?;
        writeln!(file, "\n[traces]\n{keys}")
    };
    let keys = format!(
        "endpoint = 'https://127.0.0.1:{secure}'\nca = '../receiver.pem'\nsample_one_in = 0"
    );
    configure("gateway-1/gateway.toml", &keys)?;
    for id in 1..=3 {
        let keys = format!("endpoint = 'http://127.0.0.1:{plain}'");
        configure(&format!("node-{id}/node.toml"), &keys)?;
    }
    for process in cluster.nodes.iter_mut().chain(&mut cluster.gateways) {
        process.environment("QUORATE_LOG_FORMAT", "json");
    }
    cluster.found().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sale_is_traced_from_the_terminal_to_the_ledger_without_an_id() -> Result<()> {
    let receiver = Receiver::default();
    let mut cluster = traced_cluster(&receiver).await?;
    let (env, cli, id) = (cluster.env.clone(), cluster.cli(), citizens::number(7));
    let in_trace = |trace: u8, flags: &str| {
        let parent = format!(
            "00-{}-{TERMINAL_SPAN}-{flags}",
            HEXLOWER.encode(&[trace; 16])
        );
        let variables = vec![("TRACEPARENT".to_owned(), parent)];
        cli.clone().with_variables(variables)
    };

    cli.ok(&format!("sell {id}"))?;
    in_trace(1, "00").run(0, &["sell", &id])?;
    in_trace(2, "invalid").run(0, &["sell", &id])?;
    in_trace(3, "01").run(0, &["sell", &id, "--request-id", REQUEST_ID])?;
    in_trace(4, "01").run(0, &["check", &id])?;
    in_trace(5, "01").error(2, &["check", &id, "--program", "unknown"])?;
    let complete = |received: &Received| {
        let failed = |(_, span): (&str, &Span)| {
            let status = span.status.as_ref();
            status.is_some_and(|status| status.message == "UNKNOWN_PROGRAM")
        };
        received.has_call(3, "quorate.v1.Ration/Record", &["queue", "sync", "apply"])
            && received.has_call(
                4,
                "quorate.v1.Ration/Check",
                &["queue", "confirm leadership"],
            )
            && received.all().any(failed)
    };
    receiver.until(&env, complete).await?;
    {
        let received = receiver.0.borrow();
        let was_asked_for = |span: &Span| [3, 4, 5].iter().any(|it| span.trace_id == [*it; 16]);
        ensure!(received.all().all(|(_, span)| was_asked_for(span)));
        let text = format!("{:?}", received.spans);
        for secret in [&id, REQUEST_ID, SITES[0], "till-1"] {
            ensure!(!text.contains(secret), "{secret} is in {text}");
        }
    }

    receiver.0.send_modify(|received| received.hangs = true);
    in_trace(6, "01").run(0, &["sell", &id])?;
    receiver.until(&env, |it| it.unanswered >= 2).await?;
    in_trace(7, "01").run(0, &["sell", &id])?;
    for process in cluster.gateways.iter_mut().chain(&mut cluster.nodes[..1]) {
        process.stop(&env).await?;
        let log = process.log();
        let lines = json_lines(&log)?;
        ensure!(lines.iter().any(|line| line["ready"].is_string()), "{log}");
        let says = |line: &Value| line["message"] == "sending traces" && line["level"] == "INFO";
        ensure!(lines.iter().any(says), "{log}");
    }
    Ok(())
}

#[test]
fn the_final_error_of_a_server_is_a_line_of_its_json_log() -> Result<()> {
    let directory = tempfile::tempdir()?;
    for server in ["node", "gateway"] {
        let output = Command::new(PROGRAM)
            .args([server, "--log-format", "json", "--config"])
            .arg(directory.path().join("missing.toml"))
            .output()?;
        let line: Value = serde_json::from_slice(&output.stderr)?;
        assert_eq!(
            (output.status.code(), &line["exit_code"]),
            (Some(2), &2.into())
        );
        assert_eq!(line["level"], "ERROR");
        let text = |field: &str| line[field].as_str().unwrap_or_default();
        assert!(text("message").contains("missing.toml"), "{line}");
        text("timestamp").parse::<jiff::Timestamp>()?;
    }
    Ok(())
}
