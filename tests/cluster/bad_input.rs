//! Invalid requests of a terminal: the error names one reason and one field, and never echoes the input.

use std::time::Duration;

use anyhow::Context as _;
use ed25519_dalek::SigningKey;
use quorate_harness::{
    citizens,
    cluster::{Cluster, SALE_QUANTITY_MAX},
};
use quorate_proto::{
    status::ErrorReason::{
        InvalidCitizenId, InvalidQuantity, InvalidRequestId, MessageTooLarge, RequestIdConflict,
        SessionInvalid, SessionMissing, UnknownDevice, UnknownProgram, UnknownSite,
    },
    v1::{self, CheckRequest, RecordRequest},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use tonic::Code;

use crate::wire::{Answer as _, Raw, check_of, citizen, id, open_session, sale_of, void_of};

const CITIZEN: u64 = 90_001;

fn check(number: &str) -> CheckRequest {
    check_of(citizen(number))
}

async fn citizen_ids(raw: &Raw) -> anyhow::Result<()> {
    for number in [
        "9001011234",
        "90010112345678",
        "900101-12345678",
        "90O101-1234567",
        "9001011234ABC",
        "901301-1234567",
        "900230-1234567",
        "991231-3234567",
        "９００１０１１２３４５６",
        "",
        "             ",
    ] {
        let answer = raw.check(check(number)).await;
        answer.refuses(InvalidCitizenId, "citizen.number", number);
    }
    let no_citizen = CheckRequest {
        citizen: None,
        ..check("")
    };
    let answer = raw.check(no_citizen).await;
    answer.refuses(InvalidCitizenId, "citizen", "");
    let foreign = check_of(id("XX-SSN", &citizens::number(CITIZEN)));
    let answer = raw.check(foreign).await;
    answer.refuses(InvalidCitizenId, "citizen.scheme", "XX-SSN");

    // A wrong check digit is a warning, not an error.
    let number = citizens::number(CITIZEN);
    assert!(raw.check(check(&number)).await?.warnings.is_empty());
    let last = number.as_bytes()[12] - b'0';
    let mistyped = format!("{}{}", &number[..12], (last + 1) % 10);
    let warnings = raw.check(check(&mistyped)).await?.warnings;
    assert_eq!(warnings, [v1::Warning::IdChecksumMismatch as i32]);
    // The hyphen is optional.
    let hyphenated = format!("{}-{}", &number[..6], &number[6..]);
    assert!(raw.check(check(&hyphenated)).await?.warnings.is_empty());
    Ok(())
}

async fn quantities_and_programs(raw: &Raw, cluster: &Cluster) {
    for quantity in [0, SALE_QUANTITY_MAX + 1, u32::MAX] {
        let message = RecordRequest {
            quantity,
            ..sale_of(cluster, CITIZEN)
        };
        let answer = raw.record(message).await;
        answer.refuses(InvalidQuantity, "quantity", "");
        let message = CheckRequest {
            quantity,
            ..check(&citizens::number(CITIZEN))
        };
        let answer = raw.check(message).await;
        answer.refuses(InvalidQuantity, "quantity", "");
    }
    for program in ["unknown", "", "NOT A PROGRAM"] {
        let message = RecordRequest {
            program: program.to_owned(),
            ..sale_of(cluster, CITIZEN)
        };
        let answer = raw.record(message).await;
        answer.refuses(UnknownProgram, "program", "");
    }
}

async fn request_ids(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    for request_id in [
        "",
        "17",
        "not-a-uuid",
        "00000000-0000-0000-0000-000000000000",
    ] {
        let message = RecordRequest {
            request_id: request_id.to_owned(),
            ..sale_of(cluster, CITIZEN)
        };
        let answer = raw.record(message).await;
        answer.refuses(InvalidRequestId, "request_id", "");
    }
    let void = void_of(cluster, CITIZEN, "17");
    let answer = raw.ration().void(raw.request(void)).await;
    answer.refuses(InvalidRequestId, "sale_request_id", "");

    assert_eq!(
        raw.bought(CITIZEN).await?.len(),
        0,
        "something above was recorded"
    );
    let first = sale_of(cluster, CITIZEN);
    let answer = raw.record(first.clone()).await?;
    let verdict = answer.verdict.context("a verdict")?;
    assert_eq!(verdict.decision(), v1::Decision::Granted);
    let other = RecordRequest {
        quantity: 2,
        ..first.clone()
    };
    let answer = raw.record(other).await;
    answer.refuses(RequestIdConflict, "", "");
    assert!(raw.record(first).await?.repeated_answer);
    assert_eq!(raw.bought(CITIZEN).await?.len(), 1);
    Ok(())
}

async fn sessions(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let message = check(&citizens::number(CITIZEN));
    let answer = raw.ration().check(message.clone()).await;
    answer.refuses(SessionMissing, "", "");
    let tampered: String = raw.token.chars().rev().collect();
    for token in [tampered.as_str(), "v4.local.AAAA", "17"] {
        let answer = raw.with_token(token).check(message.clone()).await;
        answer.refuses(SessionInvalid, "", token);
    }

    let identity = cluster.identity(0);
    let key = SigningKey::from_bytes(&identity.key.seed());
    // Signed without the context that makes a signature a login.
    let open =
        async |site: &str, device: &str| open_session(&raw.channel, site, device, &key, b"").await;
    let (site, device) = (identity.site.to_string(), identity.device.to_string());
    let answer = open(&site, &device).await;
    answer.refuses(UnknownDevice, "", "");
    let answer = open(&site, "no-such-device").await;
    answer.refuses(UnknownDevice, "", "");
    let answer = open("no-such-site", &device).await;
    answer.refuses(UnknownSite, "site_code", "");
    let error = open("no such site!", &device)
        .await
        .expect_err("no site code");
    assert_eq!(error.code(), Code::InvalidArgument, "{error:?}");
    Ok(())
}

async fn sizes_and_deadlines(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let huge = RecordRequest {
        program: "x".repeat(8 << 20),
        ..sale_of(cluster, CITIZEN)
    };
    let answer = raw.record(huge).await;
    answer.refuses(MessageTooLarge, "", "xxxx");

    let before = raw.bought(CITIZEN).await?.len();
    let mut request = raw.request(sale_of(cluster, CITIZEN));
    request.metadata_mut().insert("grpc-timeout", "1n".parse()?);
    let answer = raw.ration().record(request).await;
    let error = answer.expect_err("a deadline in the past");
    // The client may report it first; in both cases nothing was done.
    assert!(
        matches!(error.code(), Code::DeadlineExceeded | Code::Cancelled),
        "{error:?}"
    );
    assert_eq!(
        raw.bought(CITIZEN).await?.len(),
        before,
        "recorded after its deadline"
    );
    Ok(())
}

/// Gateways and nodes accept TLS only, and survive other input.
async fn plaintext(cluster: &Cluster) -> anyhow::Result<()> {
    let mut addresses = cluster.gateway_addresses();
    addresses.push(cluster.node_address(1));
    for address in addresses {
        for noise in [
            &b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..],
            b"GET / HTTP/1.1\r\n\r\n",
            &[0; 64],
        ] {
            let mut stream = TcpStream::connect(&address).await?;
            stream.write_all(noise).await?;
            let mut answer = Vec::new();
            let read = cluster
                .env
                .timeout(Duration::from_secs(15), stream.read_to_end(&mut answer));
            // Closed, or reset: both are an end.
            let _closed = read.await.context("the connection was left open")?;
            // At most a TLS alert (record type 21), never HTTP.
            assert!(
                answer.is_empty() || answer[0] == 21,
                "{address} answered {answer:02x?}"
            );
        }
    }
    Ok(())
}

pub(crate) async fn wrong_requests(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    citizen_ids(raw).await?;
    quantities_and_programs(raw, cluster).await;
    request_ids(raw, cluster).await?;
    sessions(raw, cluster).await?;
    sizes_and_deadlines(raw, cluster).await?;
    plaintext(cluster).await?;
    let log = std::fs::read_to_string(cluster.path("logs/gateway-1.log"))?;
    let number = citizens::number(CITIZEN);
    anyhow::ensure!(
        !log.contains(&number),
        "a national ID is in the gateway's log"
    );
    Ok(())
}
