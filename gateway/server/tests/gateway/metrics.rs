//! Calls, verdicts, logins and slips are counted.

use std::net::TcpListener;

use futures_util::StreamExt as _;
use quorate_gateway::TillsConfig;
use quorate_proto::v1::{HandInSlipsRequest, Slip, ration_client::RationClient};

use crate::{
    http_client::{get, request},
    slips::slip,
    support::{TestCluster, check, record},
};

#[tokio::test]
async fn calls_and_their_results_are_counted() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    terminal.sell().await.unwrap();
    terminal.record(record("no id")).await.unwrap_err();
    terminal.check(check()).await.unwrap();
    let mut without_session = RationClient::new(cluster.channel().await);
    without_session.check(check()).await.unwrap_err();
    let mut terminal = cluster.slips().await;
    let slips = vec![slip(&cluster, 1), Slip::default()];
    let slips = terminal.request(HandInSlipsRequest { slips });
    let answers = terminal.client.hand_in_slips(slips).await.unwrap();
    assert_eq!(answers.into_inner().count().await, 2);

    let metrics = get(cluster.metrics, "/metrics").await.body;
    for line in [
        r#"calls_total{method="Ration/Record",site_type="01"} 2"#,
        r#"call_duration_seconds_count{method="Ration/Record",site_type="01"} 2"#,
        r#"call_errors_total{method="Ration/Record",site_type="01",reason="INVALID_REQUEST_ID"} 1"#,
        r#"call_errors_total{method="Ration/Check",site_type="none",reason="SESSION_MISSING"} 1"#,
        r#"sales_total{result="decided"} 1"#,
        r#"sales_total{result="invalid"} 1"#,
        r#"sales_total{result="failed"} 0"#,
        r#"verdicts_total{call="sale",verdict="GRANTED"} 1"#,
        r#"verdicts_total{call="sale",verdict="OVER_LIMIT"} 0"#,
        r#"verdicts_total{call="check",verdict="GRANTED"} 1"#,
        r#"sessions_opened_total{site_type="01"} 2"#,
        r#"slips_total{outcome="ACCEPTED"} 1"#,
        r#"slips_rejected_total{reason="MALFORMED"} 1"#,
        r#"node_connected{node="1"} 1"#,
    ] {
        let line = format!("\nquorate_gateway_{line}\n");
        assert!(metrics.contains(&line), "{line} is missing:\n{metrics}");
    }
}

#[tokio::test]
async fn the_calls_of_browser_tills_are_counted() {
    let listen = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    let listen = listen.unwrap();
    let cluster = TestCluster::start_with(1, |config| {
        config.terminals.as_mut().unwrap().tills = Some(TillsConfig { listen });
    });
    let cluster = cluster.await;
    let header = "Content-Type: application/grpc-web+proto\r\n";
    request(listen, "POST", "/quorate.v1.Ration/Record", header).await;
    let metrics = get(cluster.metrics, "/metrics").await.body;
    let line = r#"quorate_gateway_calls_total{method="Ration/Record",site_type="none"} 1"#;
    assert!(metrics.contains(line), "{metrics}");
}

#[tokio::test]
async fn the_older_format_is_served_to_clients_that_accept_only_it() {
    let cluster = TestCluster::start().await;
    for (accept, expected) in [
        ("*/*", "application/openmetrics-text"),
        (
            "application/openmetrics-text,text/plain;q=0.5",
            "application/openmetrics-text",
        ),
        ("text/plain", "text/plain; version=0.0.4"),
    ] {
        let header = format!("Accept: {accept}\r\n");
        let answer = request(cluster.metrics, "GET", "/metrics", &header).await;
        let served = answer.header("content-type").unwrap();
        assert!(served.starts_with(expected), "{accept}: {served}");
    }
}
