//! Messages that gateways receive.

use prost::Message;
use quorate_gateway::decoders::valid;
use quorate_proto::{
    admin,
    internal::{self, shard_reply::Body},
    v1,
};

use super::{SOLD_AT_MS, paper, text};
use crate::golden;

pub(super) fn of(name: &str) -> Vec<Vec<u8>> {
    match name {
        "gateway-record" => vec![record().encode_to_vec()],
        "gateway-json" => vec![text(concat!(
            r#"{"request_id":"0190f3a2-7c1b-7d4e-8f00-1234567890ab","citizen":{"scheme":"KR-RRN","number":"900101-1234568"},"#,
            r#""program":"fuel","quantity":0,"proxy":null,"lines":[{"product":"petrol","quantity":"12.5"}],"orLess":true}"#,
        ))],
        "gateway-slip" => paper::slips(),
        "gateway-slip-upload" => paper::slips().iter().map(|slip| upload(slip)).collect(),
        "gateway-session-token" => vec![text(valid::SESSION_TOKEN)],
        "gateway-session-claims" => vec![
            text(concat!(
                r#"{"sub":"P-1","dev":"till-1","key":7,"typ":1,"reg":"Seoul","#,
                r#""iat":"2020-03-11T00:00:00Z","exp":"2020-03-11T12:00:00Z"}"#,
            )),
            text(concat!(
                r#"{"reg":"\u0022\uc11c\uc6b8\u0022","typ":2,"key":18446744073709551615,"dev":"d","sub":"5038300744","#,
                r#""exp":"2020-03-11T12:00:00.250+09:00","iat":"2020-03-11 00:00Z"}"#,
            )),
        ],
        "gateway-challenge" => vec![
            valid::CHALLENGE.to_vec(),
            [&valid::DEVICE[..], &valid::SIGNATURE, &valid::CHALLENGE].concat(),
        ],
        "gateway-national-id" => vec![
            text("900101-1234568"),
            text("9001011234568"),
            text("A123456789"),
            text("01234-56789-ABCDE-FGHJK"),
        ],
        "gateway-program" => vec![
            admin::PutProgramRequest {
                program: Some(program()),
                ..admin::PutProgramRequest::default()
            }
            .encode_to_vec(),
        ],
        "gateway-import" => vec![import().encode_to_vec()],
        "link-proxy-header" => vec![
            text("PROXY TCP4 192.0.2.7 10.0.0.1 4711 7400\r\n"),
            text("PROXY TCP6 2001:db8::7 2001:db8::1 4711 7400\r\n"),
            [&b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c"[..], &[7; 12]].concat(),
        ],
        "link-forwarded-for" => vec![text("192.0.2.7, [2001:db8::7]:4711, 127.0.0.1")],
        "link-traceparent" => vec![text(
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        )],
        "gateway-deadline" => ["4900m", "30S", "99999999H", "0n"].map(text).to_vec(),
        "gateway-node-replies" => vec![replies().encode_to_vec()],
        "gateway-node-reports" => reports(),
        "gateway-stock-audit" => stock_audits(),
        "gateway-cluster-event" => vec![cluster_event().encode_to_vec()],
        "gateway-site-frame" => vec![site_frame().encode_to_vec()],
        "gateway-public-legacy" => vec![
            text("lat=37.5&lng=126.9&m=1000"),
            text("page=2&perPage=500&address=%EC%84%9C%EC%9A%B8%ED%8A%B9%EB%B3%84%EC%8B%9C"),
        ],
        "gateway-public-page" => vec![
            text("/?q=%EB%85%B8%EB%9F%89%EC%A7%84&near=37.513,126.942&product=mask&all=1&lang=en"),
            text("/map/15/27938/12695.svg"),
        ],
        "gateway-public-v1" => vec![
            text("near=37.5,126.9&radius_m=500&type=01&per_page=20\ntext/csv;q=0.9,*/*"),
            text("bbox=126.9,37.4,127.1,37.6&product=kf94&format=geojson&address=%EC%84%9C"),
        ],
        "gateway-public-deltas" => vec![
            text("since=0000002a-7"),
            text("since=0000002a-7\n0000002a-18446744073709551614"),
        ],
        _ => Vec::new(),
    }
}

fn record() -> v1::RecordRequest {
    v1::RecordRequest {
        request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ab".to_owned(),
        citizen: Some(citizen()),
        program: "mask".to_owned(),
        quantity: 2,
        product: "kf94".to_owned(),
        proxy: Some(v1::Proxy {
            ground: "family".to_owned(),
            buyer: Some(citizen()),
        }),
        ..Default::default()
    }
}

fn citizen() -> v1::CitizenId {
    v1::CitizenId {
        scheme: "KR-RRN".to_owned(),
        number: "900101-1234568".to_owned(),
    }
}

/// A message of an upload.
fn upload(slip: &[u8]) -> Vec<u8> {
    let slip = v1::Slip::decode(slip).expect("a slip");
    v1::UploadSlipsRequest { slip: Some(slip) }.encode_to_vec()
}

fn program() -> admin::Program {
    let week = admin::rule_version::Window::CalendarWeek(admin::CalendarWeek {});
    admin::Program {
        id: "mask".to_owned(),
        time_zone: "Asia/Seoul".to_owned(),
        rules: vec![admin::RuleVersion {
            id: "first".to_owned(),
            effective_from_ms: 1,
            limit: 2,
            sale_quantity_max: 2,
            window: Some(week),
            site_types: vec!["01".to_owned()],
            ..admin::RuleVersion::default()
        }],
        id_schemes: vec!["KR-RRN".to_owned()],
        ..admin::Program::default()
    }
}

/// A site with coordinates and one without.
fn import() -> admin::ImportSitesRequest {
    let site = admin::Site {
        code: "5038300744".to_owned(),
        name: "을지로우체국".to_owned(),
        address: "서울특별시 중구 을지로 1".to_owned(),
        site_type: "02".to_owned(),
        latitude: Some(37.566),
        longitude: Some(126.982),
        region: "서울특별시".to_owned(),
    };
    let without_coordinates = admin::Site {
        code: "P-2".to_owned(),
        latitude: None,
        longitude: None,
        region: String::new(),
        ..site.clone()
    };
    admin::ImportSitesRequest {
        sites: vec![site, without_coordinates],
    }
}

/// A reply of each kind.
fn replies() -> internal::ReplyFrame {
    let writes = golden::sent("outcome").into_iter().map(|outcome| {
        Body::Write(internal::WriteReply {
            outcome: outcome.into(),
            term: 2,
            log_index: 7,
            ordinal: 1,
        })
    });
    let reads = golden::sent("answer").into_iter().map(|answer| {
        Body::Query(internal::QueryReply {
            answer: answer.into(),
            term: 2,
            log_index: 7,
        })
    });
    let refusal = Body::Refusal(internal::Refusal {
        kind: internal::refusal::Kind::NotLeader.into(),
        leader_node: 2,
        detail: "node 2 leads the shard".to_owned(),
    });
    let bodies = writes.chain(reads).chain([refusal]);
    let reply = |(body, correlation)| internal::ShardReply {
        correlation,
        body: Some(body),
    };
    internal::ReplyFrame {
        replies: bodies.zip(1..).map(reply).collect(),
    }
}

/// The status of a node and the summary of a replica.
fn reports() -> Vec<Vec<u8>> {
    let status = internal::StatusResponse {
        trust: Some(Default::default()),
        node_id: 2,
        view_version: 5,
        memory_bytes: 1 << 30,
        faults: vec!["the disk hangs".to_owned()],
        disk_hangs: true,
        processor_percent: Some(40),
        disk_full: false,
        disk_free_bytes: 1 << 34,
        disk_capacity_bytes: 1 << 36,
        gateways: Vec::new(),
        links: vec![quorate_proto::admin::LinkStatus {
            node_id: 3,
            up: true,
            round_trip_us: 80_000,
        }],
        sync_us: 900,
        kept_sales: 7,
        written_bytes: 1 << 40,
        replicas: vec![internal::ReplicaReport {
            shard: 1,
            replica_id: 4,
            is_leader: true,
            program_versions: [("mask".to_owned(), 3)].into(),
            ..internal::ReplicaReport::default()
        }],
        clock: Some(internal::ClockReport {
            ahead_ms: -12_000,
            wrong: true,
            detail: "the clock is 12 seconds behind".to_owned(),
        }),
        certificate: Some(internal::CertificateReport {
            expires_ms: 1_800_000_000_000,
            authority_expires_ms: 1_900_000_000_000,
            expired: false,
            detail: "the certificate expires on 2027-01-15".to_owned(),
        }),
        release: "1.2.0".to_owned(),
    };
    let digests = golden::sent("shard-summary").into_iter().map(|summary| {
        let digest = internal::DigestResponse {
            replica_id: 4,
            summary: summary.into(),
        };
        digest.encode_to_vec()
    });
    digests.chain([status.encode_to_vec()]).collect()
}

fn stock_audits() -> Vec<Vec<u8>> {
    let parts = golden::sent("stock-audit").into_iter();
    let message = |part: Vec<u8>| internal::AuditStockResponse { part: part.into() };
    parts.map(|part| message(part).encode_to_vec()).collect()
}

/// A cluster view and two leaders.
fn cluster_event() -> internal::ClusterEvent {
    let leader = |shard| internal::Leadership {
        shard,
        term: 3,
        leader_node: 2,
        leader_replica: 2,
    };
    internal::ClusterEvent {
        view: Some(golden::body(&golden::value("view")).to_vec().into()),
        leaderships: vec![leader(1), leader(2)],
        founding: 7,
        trial: true,
    }
}

fn site_frame() -> internal::SiteFrame {
    let sites = golden::sent("site-state").into_iter();
    internal::SiteFrame {
        range_end: Some(1 << 63),
        shard: 1,
        term: 2,
        log_index: 7,
        snapshot_start: true,
        snapshot_end: true,
        sites: sites.map(Into::into).collect(),
        clock_ms: SOLD_AT_MS,
        outbox_lag_ms: 12,
        sent_at_ms: SOLD_AT_MS,
    }
}
