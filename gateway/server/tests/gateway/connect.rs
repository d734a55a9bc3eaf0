//! HTTPS and JSON: the same calls, guards and errors as with gRPC, over both versions of HTTP.

mod http1;

use std::future::poll_fn;

use bytes::Bytes;
use futures_util::future::join_all;
use http::{HeaderMap, Request, request::Builder};
use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use quorate_link::{IntegrationRole, Role};
use quorate_proto::v1::RecordResponse;
use serde_json::{Value, json};
use tonic::{body::Body, transport::Channel};
use tower::Service as _;

use crate::{
    holders, http_client,
    support::{CITIZEN, REQUEST_ID, TestCluster, node::Reply, record},
};

const RECORD: &str = "/quorate.v1.Ration/Record";
const CHECK: &str = "/quorate.v1.Ration/Check";

const JSON: &str = "application/json";
const INVALID_FIELD: &str = "400 invalid_argument INVALID_FIELD";
const ROLE_REQUIRED: &str = "403 permission_denied ROLE_REQUIRED";

struct Answer {
    status: u16,
    headers: HeaderMap,
    body: Bytes,
}

impl Answer {
    fn json(&self) -> Value {
        assert_eq!(self.headers["content-type"], JSON);
        serde_json::from_slice(&self.body).unwrap()
    }

    /// The HTTP status, the code and the reason of an error.
    fn error(&self) -> String {
        let (error, reason) = (self.json(), &self.headers["quorate-reason"]);
        let reason = reason.to_str().unwrap();
        assert_eq!(self.info()["reason"], reason);
        format!(
            "{} {} {reason}",
            self.status,
            error["code"].as_str().unwrap()
        )
    }

    fn info(&self) -> Value {
        self.json()["details"][0]["debug"].clone()
    }
}

/// A logged-in terminal with HTTP/2.
struct Shop {
    channel: Channel,
    token: String,
}

impl Shop {
    async fn open(cluster: &TestCluster) -> Shop {
        let (channel, token) = (cluster.channel().await, cluster.token().await);
        Shop { channel, token }
    }

    fn sale_with(&self, name: &'static str, value: &str) -> Builder {
        with(self.post(RECORD), name, value)
    }

    fn post(&self, path: &str) -> Builder {
        post(path).header("authorization", format!("Bearer {}", self.token))
    }

    async fn send(&self, head: Builder, body: impl Into<Bytes>) -> Answer {
        send(&self.channel, head, body).await
    }
}

fn post(path: &str) -> Builder {
    Request::post(path).header("content-type", JSON)
}

/// Replaces a header.
fn with(mut head: Builder, name: &'static str, value: &str) -> Builder {
    head.headers_mut()
        .unwrap()
        .insert(name, value.parse().unwrap());
    head
}

async fn send(channel: &Channel, head: Builder, body: impl Into<Bytes>) -> Answer {
    let request = head.body(Body::new(Full::new(body.into()))).unwrap();
    let mut channel = channel.clone();
    poll_fn(|cx| channel.poll_ready(cx)).await.unwrap();
    let (head, body) = channel.call(request).await.unwrap().into_parts();
    Answer {
        status: head.status.as_u16(),
        headers: head.headers,
        body: body.collect().await.unwrap().to_bytes(),
    }
}

/// The same as [`record`].
fn sale() -> String {
    let citizen = json!({"scheme": "KR-RRN", "number": CITIZEN});
    json!({"request_id": REQUEST_ID, "citizen": citizen, "program": "mask", "quantity": 2})
        .to_string()
}

#[tokio::test]
async fn a_sale_is_the_same_in_json_in_binary_and_in_grpc() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    let by_grpc = terminal.sell().await.unwrap();

    let shop = Shop::open(&cluster).await;
    let head = shop.sale_with("content-type", "application/proto");
    let binary = shop.send(head, record(REQUEST_ID).encode_to_vec()).await;
    assert_eq!(binary.headers["content-type"], "application/proto");
    assert_eq!(RecordResponse::decode(binary.body).unwrap(), by_grpc);

    let head = shop.sale_with("content-type", "Application/JSON; charset=UTF-8");
    let answer = shop.send(head, sale()).await;
    assert_eq!(answer.status, 200);
    assert_eq!(answer.headers["cache-control"], "no-store");
    let answer = answer.json();
    assert_eq!(answer["repeated_answer"], false);
    assert_eq!(answer["verdict"]["decision"], "DECISION_GRANTED");
    assert_eq!(answer["verdict"]["remaining"], 0);
    assert_eq!(answer["verdict"]["position"]["log_index"], "5");

    let commands = cluster.node(1).commands();
    assert_eq!(commands, vec![commands[0].clone(); 3]);
    let metrics = http_client::get(cluster.metrics, "/metrics").await.body;
    let mut counts = metrics.lines().filter(|it| it.contains("Ration/Record"));
    assert!(counts.any(|it| it.ends_with(" 3")), "{metrics}");
}

#[tokio::test]
async fn json_is_decoded_only_after_the_call_was_admitted() {
    let cluster = TestCluster::start().await;
    let shop = Shop::open(&cluster).await;
    let stranger = shop.send(post(RECORD), "{").await;
    assert_eq!(stranger.error(), "401 unauthenticated SESSION_MISSING");
    assert_eq!(stranger.headers["www-authenticate"], "Bearer");
    let forged = shop.sale_with("authorization", "Bearer x");
    let late = shop.sale_with("connect-timeout-ms", "0");
    for (head, error) in [
        (forged, "401 unauthenticated SESSION_INVALID"),
        (late, "504 deadline_exceeded DEADLINE_PASSED"),
        (shop.post(RECORD), INVALID_FIELD),
    ] {
        assert_eq!(shop.send(head, "{").await.error(), error);
    }
}

#[tokio::test]
async fn a_mistyped_field_sells_nothing_and_no_error_has_the_id() {
    let cluster = TestCluster::start().await;
    let shop = Shop::open(&cluster).await;
    let digits = CITIZEN.replace('-', "");
    let quoted = format!("\"{CITIZEN}\"");
    for (body, field) in [
        (
            sale().replacen('{', r#"{"prodcut": "kf94", "#, 1),
            "prodcut",
        ),
        (sale().replace(&quoted, &digits), "citizen.number"),
        (sale().replace("\"program\"", &quoted), "body"),
    ] {
        let answer = shop.send(shop.post(RECORD), body).await;
        assert_eq!(answer.error(), INVALID_FIELD);
        assert_eq!(answer.info()["metadata"]["field"], field);
        assert!(!answer.json().to_string().contains(&digits[6..]));
    }
    let head = shop.sale_with("content-type", "application/proto");
    assert_eq!(shop.send(head, sale()).await.error(), INVALID_FIELD);
    assert!(cluster.node(1).commands().is_empty());
}

#[tokio::test]
async fn the_limits_of_grpc_hold_for_json() {
    let cluster = TestCluster::start_limited(1).await;
    let shop = Shop::open(&cluster).await;
    let padded = |bytes: usize| sale() + &" ".repeat(bytes - sale().len());
    assert_eq!(
        shop.send(shop.post(RECORD), padded(64 << 10)).await.status,
        200
    );
    let too_large = "429 resource_exhausted MESSAGE_TOO_LARGE";
    for (path, bytes) in [
        (RECORD, (64 << 10) + 1),
        (RECORD, 100 << 10),
        ("/quorate.v1.Ration/WaitForCapacity", 100 << 10),
    ] {
        let answer = shop.send(shop.post(path), padded(bytes)).await;
        assert_eq!(answer.error(), too_large);
        assert!(!answer.headers.contains_key("retry-after"));
    }
    let head = shop.sale_with("x-padding", &"x".repeat(4096));
    assert_eq!(shop.send(head, sale()).await.error(), too_large);

    for person in 0..10 {
        let citizen = json!({"scheme": "KR-RRN", "number": format!("900101-100000{person}")});
        let check = json!({"citizen": citizen, "program": "mask", "quantity": 1});
        let answer = shop.send(shop.post(CHECK), check.to_string()).await;
        if answer.status != 200 {
            assert_eq!(answer.error(), "429 resource_exhausted TOO_MANY_LOOKUPS");
            let seconds = answer.headers["retry-after"].to_str().unwrap();
            assert!((1..=120).contains(&seconds.parse::<u32>().unwrap()));
            return;
        }
    }
    panic!("look-ups are not limited");
}

#[tokio::test]
async fn the_timeout_reaches_the_node_and_a_lost_answer_is_unknown() {
    let cluster = TestCluster::start().await;
    let shop = Shop::open(&cluster).await;
    let within = |time_ms| shop.sale_with("connect-timeout-ms", time_ms);
    assert_eq!(shop.send(within("9999999999"), sale()).await.status, 200);
    let time_left_ms = cluster.node(1).received().remove(0).time_left_ms;
    assert!((10_000..=30_000).contains(&time_left_ms), "{time_left_ms}");

    cluster.script(1, |_| Reply::Silence);
    let answer = shop.send(within("1500"), sale()).await;
    assert_eq!(answer.error(), "504 deadline_exceeded OUTCOME_UNKNOWN");
    assert_eq!(answer.info()["metadata"]["request_id"], REQUEST_ID);
    assert!(answer.headers.contains_key("retry-after"));
}

#[tokio::test]
async fn a_request_that_is_no_call_is_told_what_to_change() {
    let cluster = TestCluster::start().await;
    let shop = Shop::open(&cluster).await;
    let header = |name, value| shop.sale_with(name, value);
    let of_type = |value| header("content-type", value);
    let within = |time| header("connect-timeout-ms", time);
    let with_id = format!("/citizens/{CITIZEN}");
    let cases = [
        (post("/"), 404, "the services are "),
        (post(&with_id), 404, "Registration, Sessions"),
        (
            post("/v1/ration/record/"),
            404,
            "did you mean /quorate.v1.Ration/Record?",
        ),
        (post("/quorate.v1.Ration/Sell"), 404, "it has Check, "),
        (post("/quorate.v1.Slips/HandInSlips"), 501, "is a stream"),
        (shop.post(RECORD).method("GET"), 405, "POST"),
        (
            shop.post(&format!("{RECORD}?citizen={CITIZEN}")),
            400,
            "in the body",
        ),
        (of_type("application/x-www-form-urlencoded"), 415, JSON),
        (of_type("application/json; charset=euc-kr"), 415, "UTF-8"),
        (of_type("application/connect+json"), 415, JSON),
        (Request::post(RECORD), 415, JSON),
        (header("content-encoding", "gzip"), 501, "identity"),
        (header("connect-protocol-version", "2"), 400, "version 1"),
        (within("5s"), 400, "milliseconds"),
        (within("12345678901"), 400, "milliseconds"),
    ];
    for (head, status, part) in cases {
        let answer = shop.send(head, sale()).await;
        let code = if matches!(status, 404 | 501) {
            "unimplemented"
        } else {
            "invalid_argument"
        };
        let error = answer.json();
        assert_eq!(
            answer.error(),
            format!("{status} {code} INVALID_FIELD"),
            "{error}"
        );
        assert!(error["message"].as_str().unwrap().contains(part), "{error}");
        assert!(!error.to_string().contains(CITIZEN), "{error}");
        assert_eq!(answer.headers.contains_key("allow"), status == 405);
    }
    assert!(cluster.node(1).commands().is_empty());
}

#[tokio::test]
async fn json_reaches_no_call_of_operators() {
    let cluster = TestCluster::start().await;
    let channel = cluster.channel_as(Role::operator("kim")).await;
    let answer = send(&channel, post("/quorate.admin.v1.Admin/GetStatus"), "{}").await;
    assert_eq!(answer.error(), "404 unimplemented INVALID_FIELD");
    assert_eq!(
        answer.json()["message"],
        "the calls of operators are served only as gRPC"
    );
}

#[tokio::test]
async fn a_connected_system_is_known_by_its_certificate() {
    let cluster = TestCluster::start().await;
    let read_feed = async |channel: Channel| {
        let head = post("/quorate.v1.Feed/ReadFeed");
        send(&channel, head, r#"{"cursor": "damaged"}"#)
            .await
            .error()
    };
    for channel in [
        cluster.channel().await,
        cluster.channel_of(IntegrationRole::Holders).await,
    ] {
        assert_eq!(read_feed(channel).await, ROLE_REQUIRED);
    }
    let reader = cluster.channel_of(IntegrationRole::Feed).await;
    assert_eq!(read_feed(reader).await, INVALID_FIELD);
}

#[tokio::test]
async fn an_app_reads_a_balance_in_json_within_its_budget() {
    let (cluster, app) = holders::start(5).await;
    let citizen = json!({"scheme": "KR-RRN", "number": CITIZEN});
    let request = json!({"citizen": citizen, "program": "mask"}).to_string();
    let head = || post("/quorate.v1.Holders/GetBalance");
    let stranger = send(&cluster.channel().await, head(), request.clone()).await;
    assert_eq!(stranger.error(), ROLE_REQUIRED);

    let answer = send(&app, head(), request.clone()).await;
    assert_eq!(answer.status, 200, "{}", answer.json());
    // One read after the other could be slower than the budget.
    let flood = (0..30).map(|_| send(&app, head(), request.clone()));
    let mut answers = join_all(flood).await.into_iter();
    let answer = answers.find(|it| it.status != 200).unwrap();
    assert!(answer.error().starts_with("429 resource_exhausted"));
    assert!(answer.headers.contains_key("retry-after"));
}
