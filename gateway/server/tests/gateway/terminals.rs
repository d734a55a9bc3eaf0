//! Logins and sales of terminals: what is accepted, what is refused, and with which error.

use std::time::Duration;

use bytes::Bytes;
use ed25519_dalek::SigningKey;
use quorate_link::certs::CertificateAuthority;
use quorate_proto::{
    command::{CommandBody, RecordSale},
    ids::SiteType,
    outcome::{Outcome, RecordOutcome},
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    time::timestamp,
    v1::{
        Decision, GetChallengeRequest, ListSalesRequest, OpenSessionRequest, RecordRequest,
        VoidRequest, Warning, ration_client::RationClient, sessions_client::SessionsClient,
    },
};
use tonic::{Code, Status, metadata::AsciiMetadataKey};
use tonic_health::{
    ServingStatus,
    pb::{HealthCheckRequest, health_client::HealthClient},
};

use crate::support::{
    CITIZEN, DEVICE, REQUEST_ID, SITE, Terminal, TestCluster, challenge, check, citizen,
    device_key, gateway_config,
    node::{Reply, succeed},
    open_session, record, with_authorization,
};

#[tokio::test]
async fn terminals_sell_check_void_and_list() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;

    let request = terminal.request(record(REQUEST_ID));
    let response = terminal.client.record(request).await.unwrap().into_inner();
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

    let request = terminal.request(check());
    let response = terminal.client.check(request).await.unwrap().into_inner();
    assert_eq!(response.verdict.unwrap().remaining, 2);

    let void = VoidRequest {
        request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ac".into(),
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        sale_request_id: REQUEST_ID.into(),
        sealed_citizen: None,
    };
    let request = terminal.request(void);
    let response = terminal.client.void(request).await.unwrap().into_inner();
    assert!(response.voided);

    let list = ListSalesRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        for_paper_list: false,
    };
    let request = terminal.request(list);
    let response = terminal.client.list_sales(request).await.unwrap();
    assert!(response.into_inner().purchases.is_empty());
}

#[tokio::test]
async fn a_late_retry_says_that_the_sale_was_undone() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    cluster.script(1, |received| match succeed(received) {
        Reply::Outcome(Outcome::Record(record)) => Reply::Outcome(Outcome::Record(RecordOutcome {
            repeated: true,
            undone_at_ms: Some(9_000),
            ..record
        })),
        other => other,
    });
    let request = terminal.request(record(REQUEST_ID));
    let response = terminal.client.record(request).await.unwrap().into_inner();
    assert!(response.repeated_answer && !response.is_granted());
    assert_eq!(response.undone_at, Some(timestamp(9_000)));
}

#[tokio::test]
async fn a_wrong_korean_check_digit_is_a_warning() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let misread = RecordRequest {
        citizen: citizen("900101-1234567"),
        ..record(REQUEST_ID)
    };
    let request = terminal.request(misread);
    let response = terminal.client.record(request).await.unwrap().into_inner();
    let verdict = response.verdict.unwrap();
    assert_eq!(verdict.decision(), Decision::Granted);
    let warnings: Vec<_> = verdict.warnings().collect();
    assert_eq!(warnings, [Warning::IdChecksumMismatch]);
}

#[tokio::test]
async fn a_wrong_taiwanese_check_digit_buys_nothing_but_its_sales_can_be_voided() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let taiwanese = |number: &str| {
        Some(quorate_proto::v1::CitizenId {
            scheme: "TW-NID".into(),
            number: number.into(),
        })
    };
    let sale = |number| RecordRequest {
        citizen: taiwanese(number),
        ..record(REQUEST_ID)
    };
    let request = terminal.request(sale("A123456780"));
    let refused = terminal.client.record(request).await.unwrap_err();
    assert_eq!(reason_of(&refused), Some(ErrorReason::InvalidCitizenId));
    let request = terminal.request(sale("A123456789"));
    terminal.client.record(request).await.unwrap();

    let request = terminal.request(VoidRequest {
        request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ac".into(),
        citizen: taiwanese("A123456780"),
        program: "mask".into(),
        sale_request_id: REQUEST_ID.into(),
        sealed_citizen: None,
    });
    assert!(
        terminal
            .client
            .void(request)
            .await
            .unwrap()
            .into_inner()
            .voided
    );
}

#[tokio::test]
async fn invalid_input_is_reported_with_reason_and_field() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    type Change = fn(&mut RecordRequest);
    use ErrorReason as R;
    let cases: [(Change, R, &str); 14] = [
        (|r| r.citizen = None, R::InvalidCitizenId, "citizen"),
        (
            |r| r.citizen = citizen("90010112"),
            R::InvalidCitizenId,
            "citizen.number",
        ),
        (
            |r| r.citizen = citizen("9001011234a68"),
            R::InvalidCitizenId,
            "citizen.number",
        ),
        (
            |r| r.citizen = citizen("900230-1234567"),
            R::InvalidCitizenId,
            "citizen.number",
        ),
        (
            |r| r.citizen = citizen("990101-3234567"),
            R::InvalidCitizenId,
            "citizen.number",
        ),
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
    for (change, reason, field) in cases {
        let mut message = record(REQUEST_ID);
        change(&mut message);
        let request = terminal.request(message);
        let status = terminal.client.record(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(reason), "{status:?}");
        let named = metadata_of(&status, METADATA_FIELD);
        assert_eq!(named.as_deref(), Some(field), "{status:?}");
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_message_that_is_too_large_is_refused_with_a_reason() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let large = RecordRequest {
        program: "m".repeat(65 << 10),
        ..record(REQUEST_ID)
    };
    let request = terminal.request(large);
    let status = terminal.client.record(request).await.unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::MessageTooLarge));
    assert_eq!(status.code(), Code::ResourceExhausted);
}

#[tokio::test]
async fn sales_need_a_session_token_of_this_cluster() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let status = terminal
        .client
        .record(record(REQUEST_ID))
        .await
        .unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::SessionMissing));
    for header in ["Basic abc", "Bearer"] {
        let request = with_authorization(record(REQUEST_ID), header);
        let status = terminal.client.record(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(ErrorReason::SessionMissing));
    }
    let mut forged = terminal.token.clone();
    forged.replace_range(20..21, if &forged[20..21] == "A" { "B" } else { "A" });
    for token in [&*forged, "v4.local.AAAA", "garbage"] {
        let request = with_authorization(record(REQUEST_ID), &format!("Bearer {token}"));
        let status = terminal.client.record(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(ErrorReason::SessionInvalid));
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
    let mut cluster = TestCluster::start().await;
    let Terminal { token, .. } = cluster.ration().await;
    let sell = async |cluster: &TestCluster| {
        let mut client = RationClient::new(cluster.channel().await);
        let request = with_authorization(record(REQUEST_ID), &format!("Bearer {token}"));
        client.record(request).await.unwrap();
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
    let cases: [(OpenSessionRequest, ErrorReason); 5] = [
        (
            open_session(good.challenge.clone(), &other_key),
            ErrorReason::UnknownDevice,
        ),
        (
            OpenSessionRequest {
                signature: Bytes::new(),
                ..good.clone()
            },
            ErrorReason::UnknownDevice,
        ),
        (
            OpenSessionRequest {
                device_id: "till-2".into(),
                ..good.clone()
            },
            ErrorReason::InvalidField,
        ),
        (
            OpenSessionRequest {
                site_code: "B".into(),
                ..good.clone()
            },
            ErrorReason::InvalidField,
        ),
        (
            OpenSessionRequest {
                challenge: Bytes::from_static(b"garbage"),
                ..good
            },
            ErrorReason::InvalidField,
        ),
    ];
    for (request, reason) in cases {
        let status = sessions.open_session(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(reason), "{status:?}");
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
        assert!(config.open_files() <= limit, "{config:?}");
        assert!(config.open_files() > limit - 3, "{config:?}");
    }
    config.fit_open_files(0);
    assert_eq!(config.connections_max, 1);
}

#[tokio::test]
async fn an_unknown_site_cannot_log_in() {
    let cluster = TestCluster::start().await;
    let mut sessions = SessionsClient::new(cluster.channel().await);
    let request = GetChallengeRequest {
        site_code: "B".into(),
        device_id: DEVICE.into(),
    };
    let response = sessions.get_challenge(request).await.unwrap();
    let request = OpenSessionRequest {
        site_code: "B".into(),
        ..open_session(response.into_inner().challenge, &device_key())
    };
    let status = sessions.open_session(request).await.unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::UnknownSite));
}

async fn health(cluster: &TestCluster) -> Result<ServingStatus, Status> {
    let mut health = HealthClient::new(cluster.channel().await);
    let request = HealthCheckRequest {
        service: "quorate.v1.Ration".into(),
    };
    let response = health.check(request).await?.into_inner();
    Ok(match response.status {
        1 => ServingStatus::Serving,
        2 => ServingStatus::NotServing,
        _ => ServingStatus::Unknown,
    })
}

#[tokio::test]
async fn health_is_serving_once_every_shard_has_a_leader() {
    let cluster = TestCluster::start_leaderless().await;
    assert_eq!(health(&cluster).await.unwrap(), ServingStatus::NotServing);
    cluster.elect(2, 1);
    let is_serving = async || health(&cluster).await.unwrap() == ServingStatus::Serving;
    cluster.until("a healthy gateway", is_serving).await;
}

#[tokio::test]
async fn reflection_lists_exactly_the_public_services() {
    use tonic_reflection::pb::v1::{
        ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
        server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
    };
    let cluster = TestCluster::start().await;
    let mut client = ServerReflectionClient::new(cluster.channel().await);
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let requests = futures_util::stream::iter([request]);
    let mut answers = client
        .server_reflection_info(requests)
        .await
        .unwrap()
        .into_inner();
    let answer = answers.message().await.unwrap().unwrap();
    let Some(MessageResponse::ListServicesResponse(list)) = answer.message_response else {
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
    use tonic_reflection::pb::v1::{
        ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
        server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
    };
    let cluster = TestCluster::start().await;
    let mut client = ServerReflectionClient::new(cluster.channel().await);
    for wanted in [
        MessageRequest::FileContainingSymbol("google.rpc.ErrorInfo".to_owned()),
        MessageRequest::FileContainingSymbol("google.rpc.RetryInfo".to_owned()),
        MessageRequest::FileByFilename("google/protobuf/duration.proto".to_owned()),
    ] {
        let requests = futures_util::stream::iter([ServerReflectionRequest {
            host: String::new(),
            message_request: Some(wanted.clone()),
        }]);
        let answers = client.server_reflection_info(requests).await.unwrap();
        let answer = answers.into_inner().message().await.unwrap().unwrap();
        let found = answer.message_response;
        assert!(
            matches!(found, Some(MessageResponse::FileDescriptorResponse(_))),
            "{wanted:?}: {found:?}"
        );
    }
}

/// Each takes a hundred times its size in memory, before anybody has logged in.
#[tokio::test]
async fn a_request_with_hundreds_of_headers_is_refused() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let mut request = terminal.request(record(REQUEST_ID));
    for number in 0..470 {
        let name = format!("x{number}");
        let name = AsciiMetadataKey::from_bytes(name.as_bytes()).unwrap();
        request.metadata_mut().insert(name, "1".parse().unwrap());
    }
    assert!(terminal.client.record(request).await.is_err());
    assert!(cluster.node(1).commands().is_empty());
    let usual = terminal.request(record(REQUEST_ID));
    terminal.client.record(usual).await.unwrap();
}

#[tokio::test]
async fn compression_and_large_metadata_are_rejected_with_a_reason() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    let mut record_with = async |name: &'static str, value: &str| {
        let mut request = terminal.request(record(REQUEST_ID));
        request.metadata_mut().insert(name, value.parse().unwrap());
        terminal.client.record(request).await
    };
    let compressed = record_with("grpc-encoding", "gzip").await.unwrap_err();
    assert_eq!(reason_of(&compressed), Some(ErrorReason::InvalidField));
    assert_eq!(
        metadata_of(&compressed, METADATA_FIELD).unwrap(),
        "grpc-encoding"
    );
    assert_eq!(
        compressed.metadata().get("grpc-accept-encoding").unwrap(),
        "identity"
    );
    for bytes in [4 << 10, 15 << 10] {
        let large = record_with("baggage", &"a".repeat(bytes))
            .await
            .unwrap_err();
        assert_eq!(reason_of(&large), Some(ErrorReason::MessageTooLarge));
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
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.ration().await;
    cluster.node(1).delay_replies(Duration::from_millis(200));
    let request = terminal.request(record(REQUEST_ID));
    let mut client = terminal.client.clone();
    let stop = async {
        cluster.node(1).await_command().await;
        cluster.stop().await
    };
    let (response, stopped) = tokio::join!(client.record(request), stop);
    response.unwrap();
    stopped.unwrap();
    let request = terminal.request_within(Duration::from_secs(1), record(REQUEST_ID));
    assert!(terminal.client.record(request).await.is_err());
}
