//! Logins and sales of terminals: what is accepted, what is refused, and with which error.

use std::time::Duration;

use ed25519_dalek::SigningKey;
use quorate_link::certs::CertificateAuthority;
use quorate_proto::{
    command::{CommandBody, RecordSale},
    ids::SiteType,
    status::ErrorReason,
    time::timestamp,
    v1::{
        Decision, OpenSessionRequest, RecordRequest, VoidRequest, Warning,
        sessions_client::SessionsClient,
    },
};
use tonic::{Code, metadata::AsciiMetadataKey};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use crate::support::{
    REQUEST_ID, Refused as _, SITE, TestCluster, assert_field, challenge, check, device_at,
    device_key, gateway_config, id, list_sales, node::repeat, open_session, record, sale_to, void,
    with_authorization,
};

#[tokio::test]
async fn terminals_sell_check_void_and_list() {
    let (cluster, terminal) = TestCluster::with_terminal().await;

    let response = terminal.sell().await.unwrap();
    assert_eq!(response.request_id, REQUEST_ID);
    let verdict = response.verdict.unwrap();
    assert_eq!(verdict.decision(), Decision::Granted);
    assert_eq!((verdict.remaining, verdict.limit), (0, 2));
    let position = verdict.position.unwrap();
    let proof = (
        position.shard,
        position.term,
        position.log_index,
        position.ordinal,
    );
    assert_eq!(proof, (1, 4, 5, 6));
    assert!(verdict.warnings.is_empty());

    // The site comes from the session, and the national ID became a key.
    let received = cluster.node(1).received().remove(0);
    assert_eq!(received.epoch, 1);
    assert!((3000..=4000).contains(&received.time_left_ms));
    let Some(CommandBody::RecordSale(RecordSale { sale, .. })) = received.command() else {
        panic!("not a sale: {received:?}");
    };
    assert_eq!(sale.site.code.as_str(), SITE);
    assert_eq!(sale.site.site_type, SiteType::PHARMACY);
    assert_eq!(sale.claims.birth_year, Some(1990));

    let response = terminal.check(check()).await.unwrap();
    assert_eq!(response.verdict.unwrap().remaining, 2);

    let response = terminal.void(void()).await.unwrap();
    assert!(response.voided);

    let response = terminal.list_sales(list_sales(false)).await.unwrap();
    assert!(response.purchases.is_empty());
}

#[tokio::test]
async fn a_late_retry_says_that_the_sale_was_undone() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.script(1, |received| repeat(received, Some(9_000)));
    let response = terminal.sell().await.unwrap();
    assert!(response.repeated_answer && !response.is_granted());
    assert_eq!(response.undone_at, Some(timestamp(9_000)));
}

#[tokio::test]
async fn a_wrong_korean_check_digit_is_a_warning() {
    let (_cluster, terminal) = TestCluster::with_terminal().await;
    let misread = sale_to("KR-RRN", "900101-1234567");
    let response = terminal.record(misread).await.unwrap();
    let verdict = response.verdict.unwrap();
    assert_eq!(verdict.decision(), Decision::Granted);
    let warnings: Vec<_> = verdict.warnings().collect();
    assert_eq!(warnings, [Warning::IdChecksumMismatch]);
}

#[tokio::test]
async fn a_wrong_taiwanese_check_digit_buys_nothing_but_its_sales_can_be_voided() {
    let (_cluster, terminal) = TestCluster::with_terminal().await;
    let sale = |number| sale_to("TW-NID", number);
    let answer = terminal.record(sale("A123456780")).await;
    answer.refused(ErrorReason::InvalidCitizenId);
    terminal.record(sale("A123456789")).await.unwrap();

    let void = VoidRequest {
        citizen: Some(id("TW-NID", "A123456780")),
        ..void()
    };
    assert!(terminal.void(void).await.unwrap().voided);
}

#[tokio::test]
async fn invalid_input_is_reported_with_reason_and_field() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    type Change = fn(&mut RecordRequest);
    use ErrorReason as R;
    let cases: [(Change, R, &str); 10] = [
        (|r| r.citizen = None, R::InvalidCitizenId, "citizen"),
        (
            |r| r.citizen.as_mut().unwrap().scheme = "XX".into(),
            R::InvalidCitizenId,
            "citizen.scheme",
        ),
        (|r| r.quantity = 0, R::InvalidQuantity, "quantity"),
        (|r| r.request_id.clear(), R::InvalidRequestId, "request_id"),
        (
            |r| r.request_id = "17".into(),
            R::InvalidRequestId,
            "request_id",
        ),
        (
            |r| r.request_id = "00000000-0000-0000-0000-000000000000".into(),
            R::InvalidRequestId,
            "request_id",
        ),
        (|r| r.program.clear(), R::UnknownProgram, "program"),
        (
            |r| {
                r.program.clear();
                r.citizen.as_mut().unwrap().scheme = "LK-PLATE".into();
            },
            R::UnknownProgram,
            "program",
        ),
        (|r| r.program = "Mask".into(), R::UnknownProgram, "program"),
        (|r| r.program = "m".repeat(33), R::UnknownProgram, "program"),
    ];
    for number in [
        "90010112",
        "9001011234a68",
        "900230-1234567",
        "990101-3234567",
    ] {
        let message = sale_to("KR-RRN", number);
        let status = terminal.record(message).await.unwrap_err();
        assert_field(&status, R::InvalidCitizenId, "citizen.number");
    }
    for (change, reason, field) in cases {
        let mut message = record(REQUEST_ID);
        change(&mut message);
        let status = terminal.record(message).await.unwrap_err();
        assert_field(&status, reason, field);
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_message_that_is_too_large_is_refused_with_a_reason() {
    let (_cluster, terminal) = TestCluster::with_terminal().await;
    let large = RecordRequest {
        program: "m".repeat(65 << 10),
        ..record(REQUEST_ID)
    };
    let answer = terminal.record(large).await;
    let status = answer.refused(ErrorReason::MessageTooLarge);
    assert_eq!(status.code(), Code::ResourceExhausted);
}

#[tokio::test]
async fn sales_need_a_session_token_of_this_cluster() {
    let (cluster, mut terminal) = TestCluster::with_terminal().await;
    let answer = terminal.client.record(record(REQUEST_ID)).await;
    answer.refused(ErrorReason::SessionMissing);
    for header in ["Basic abc", "Bearer"] {
        let request = with_authorization(record(REQUEST_ID), header);
        let answer = terminal.client.record(request).await;
        answer.refused(ErrorReason::SessionMissing);
    }
    let mut forged = terminal.token.clone();
    forged.replace_range(20..21, if &forged[20..21] == "A" { "B" } else { "A" });
    for token in [&*forged, "v4.local.AAAA", "garbage"] {
        let request = with_authorization(record(REQUEST_ID), &format!("Bearer {token}"));
        let answer = terminal.client.record(request).await;
        answer.refused(ErrorReason::SessionInvalid);
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_login_reads_one_device_key_and_writes_nothing() {
    let cluster = TestCluster::start().await;
    for logins in 1..=3 {
        cluster.token().await;
        assert_eq!(cluster.node(1).device_keys_read(), logins);
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_session_outlives_its_connection_and_its_gateway() {
    let (mut cluster, token) = TestCluster::with_token().await;
    let sell = async |cluster: &TestCluster| {
        cluster.resume(&token).await.sell().await.unwrap();
    };
    sell(&cluster).await;
    sell(&cluster).await;
    cluster.change_gateway().await;
    sell(&cluster).await;
    assert_eq!(cluster.node(1).commands().len(), 3);
}

#[tokio::test]
async fn only_the_devices_own_key_opens_a_session() {
    let cluster = TestCluster::start().await;
    let mut sessions = SessionsClient::new(cluster.channel().await);
    let good = open_session(challenge(&mut sessions).await, &device_key());
    let response = sessions.open_session(good.clone()).await.unwrap();
    let response = response.into_inner();
    assert_eq!(
        (&*response.site_name, &*response.site_type),
        ("보승약국", "01")
    );

    let other_key = SigningKey::from_bytes(&[6; 32]);
    let forged = open_session(good.challenge.clone(), &other_key);
    let answer = sessions.open_session(forged).await;
    answer.refused(ErrorReason::UnknownDevice);
    type Change = fn(&mut OpenSessionRequest);
    use ErrorReason::{InvalidField, UnknownDevice};
    let cases: [(Change, ErrorReason); 4] = [
        (|login| login.signature.clear(), UnknownDevice),
        (|login| login.device_id = "till-2".into(), InvalidField),
        (|login| login.site_code = "B".into(), InvalidField),
        (|login| login.challenge = "garbage".into(), InvalidField),
    ];
    for (change, reason) in cases {
        let mut login = good.clone();
        change(&mut login);
        sessions.open_session(login).await.refused(reason);
    }
}

#[test]
fn connections_fit_into_the_memory() {
    let authority = CertificateAuthority::new("demo").unwrap();
    let mut config = gateway_config(&authority, Vec::new());
    config.connections_max = 30_000;
    config.public.as_mut().unwrap().connections_max = 2_000;
    config.fit_memory(2 << 30);
    assert_eq!(config.connections_max, 30_000);
    config.fit_memory(config.memory_bytes() / 4);
    assert_eq!(config.connections_max, 7_500);
    assert_eq!(config.public.unwrap().connections_max, 500);
}

#[test]
fn connections_fit_into_the_limit_of_open_files() {
    let authority = CertificateAuthority::new("demo").unwrap();
    let mut config = gateway_config(&authority, Vec::new());
    config.connections_max = 30_000;
    config.public.as_mut().unwrap().connections_max = 10_000;
    let needed = config.open_files();
    config.fit_open_files(needed);
    assert_eq!(
        (config.connections_max, config.open_files()),
        (30_000, needed)
    );
    for limit in [needed - 1, 20_000, 1024] {
        config.fit_open_files(limit);
        assert!(config.open_files() <= limit, "{limit}");
        assert!(config.open_files() > limit - 3, "{limit}");
    }
    config.fit_open_files(0);
    assert_eq!(config.connections_max, 1);
}

#[tokio::test]
async fn an_unknown_site_cannot_log_in() {
    let cluster = TestCluster::start().await;
    let mut sessions = SessionsClient::new(cluster.channel().await);
    let response = sessions.get_challenge(device_at("B")).await.unwrap();
    let request = OpenSessionRequest {
        site_code: "B".into(),
        ..open_session(response.into_inner().challenge, &device_key())
    };
    let answer = sessions.open_session(request).await;
    answer.refused(ErrorReason::UnknownSite);
}

async fn health(cluster: &TestCluster) -> ServingStatus {
    let mut health = HealthClient::new(cluster.channel().await);
    let request = HealthCheckRequest {
        service: "quorate.v1.Ration".into(),
    };
    health.check(request).await.unwrap().get_ref().status()
}

#[tokio::test]
async fn health_is_serving_once_every_shard_has_a_leader() {
    let cluster = TestCluster::start_leaderless().await;
    assert_eq!(health(&cluster).await, ServingStatus::NotServing);
    cluster.elect(2, 1);
    let is_serving = async || health(&cluster).await == ServingStatus::Serving;
    cluster.until("a healthy gateway", is_serving).await;
}

async fn reflect(cluster: &TestCluster, wanted: MessageRequest) -> MessageResponse {
    let mut client = ServerReflectionClient::new(cluster.channel().await);
    let requests = futures_util::stream::iter([ServerReflectionRequest {
        host: String::new(),
        message_request: Some(wanted),
    }]);
    let answers = client.server_reflection_info(requests).await.unwrap();
    let answer = answers.into_inner().message().await.unwrap().unwrap();
    answer.message_response.unwrap()
}

#[tokio::test]
async fn reflection_lists_exactly_the_public_services() {
    let cluster = TestCluster::start().await;
    let answer = reflect(&cluster, MessageRequest::ListServices(String::new())).await;
    let MessageResponse::ListServicesResponse(list) = answer else {
        panic!("not a list: {answer:?}");
    };
    let mut names: Vec<_> = list.service.into_iter().map(|s| s.name).collect();
    names.sort();
    let expected = [
        "grpc.health.v1.Health",
        "quorate.admin.v1.Admin",
        "quorate.v1.Feed",
        "quorate.v1.Holders",
        "quorate.v1.Ration",
        "quorate.v1.Registration",
        "quorate.v1.Sessions",
        "quorate.v1.Slips",
        "quorate.v1.Stock",
    ];
    assert_eq!(names, expected);
}

/// Without them, tools such as grpcurl print the reason of an error as base64.
#[tokio::test]
async fn reflection_describes_the_details_of_errors() {
    let cluster = TestCluster::start().await;
    for wanted in [
        MessageRequest::FileContainingSymbol("google.rpc.ErrorInfo".to_owned()),
        MessageRequest::FileContainingSymbol("google.rpc.RetryInfo".to_owned()),
        MessageRequest::FileByFilename("google/protobuf/duration.proto".to_owned()),
    ] {
        let found = reflect(&cluster, wanted.clone()).await;
        let is_file = matches!(found, MessageResponse::FileDescriptorResponse(_));
        assert!(is_file, "{wanted:?}: {found:?}");
    }
}

/// Each takes a hundred times its size in memory, before anybody has logged in.
#[tokio::test]
async fn a_request_with_hundreds_of_headers_is_refused() {
    let (cluster, mut terminal) = TestCluster::with_terminal().await;
    let mut request = terminal.request(record(REQUEST_ID));
    for number in 0..470 {
        let name = format!("x{number}");
        let name = AsciiMetadataKey::from_bytes(name.as_bytes()).unwrap();
        request.metadata_mut().insert(name, "1".parse().unwrap());
    }
    assert!(terminal.client.record(request).await.is_err());
    assert!(cluster.node(1).commands().is_empty());
    terminal.sell().await.unwrap();
}

#[tokio::test]
async fn compression_and_large_metadata_are_rejected_with_a_reason() {
    let (cluster, mut terminal) = TestCluster::with_terminal().await;
    let mut record_with = async |name: &'static str, value: &str| {
        let mut request = terminal.request(record(REQUEST_ID));
        request.metadata_mut().insert(name, value.parse().unwrap());
        terminal.client.record(request).await
    };
    let compressed = record_with("grpc-encoding", "gzip").await.unwrap_err();
    assert_field(&compressed, ErrorReason::InvalidField, "grpc-encoding");
    assert_eq!(
        compressed.metadata().get("grpc-accept-encoding").unwrap(),
        "identity"
    );
    for bytes in [4 << 10, 15 << 10] {
        let answer = record_with("baggage", &"a".repeat(bytes)).await;
        let large = answer.refused(ErrorReason::MessageTooLarge);
        assert!(large.message().contains("metadata"), "{large}");
    }
    assert!(cluster.node(1).commands().is_empty());
    record_with("grpc-encoding", "identity").await.unwrap();
    record_with("baggage", &"a".repeat(3 << 10)).await.unwrap();
}

/// Current Python packages and older graphical tools know only this version.
#[tokio::test]
async fn reflection_serves_the_older_version_too() {
    use tonic_reflection::pb::v1alpha::{
        ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
        server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
    };
    let cluster = TestCluster::start().await;
    let mut client = ServerReflectionClient::new(cluster.channel().await);
    let symbol = MessageRequest::FileContainingSymbol("quorate.v1.Ration".to_owned());
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(symbol),
    };
    let requests = futures_util::stream::iter([request]);
    let answers = client.server_reflection_info(requests).await.unwrap();
    let answer = answers.into_inner().message().await.unwrap().unwrap();
    let found = answer.message_response;
    assert!(
        matches!(found, Some(MessageResponse::FileDescriptorResponse(_))),
        "{found:?}"
    );
}

#[tokio::test]
async fn calls_in_progress_finish_when_the_gateway_stops() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.node(1).delay_replies(Duration::from_millis(200));
    let stop = async {
        cluster.node(1).await_command().await;
        cluster.stop().await
    };
    let (response, stopped) = tokio::join!(terminal.sell(), stop);
    response.unwrap();
    stopped.unwrap();
    assert!(terminal.sell_within(Duration::from_secs(1)).await.is_err());
}
