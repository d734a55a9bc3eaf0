//! Messages that terminals receive from gateways.

use prost::Message;
use prost_types::Timestamp;
use quorate_client::decoders::REQUEST;
use quorate_proto::{ids::RequestId, v1};

use super::{SOLD_AT_MS, text};

pub(super) fn of(name: &str) -> Vec<Vec<u8>> {
    match name {
        "client-ration-answer" => ration(),
        "client-slip-answer" => vec![slip().encode_to_vec()],
        "client-session" => vec![session().encode_to_vec()],
        "client-event" => vec![
            text("id: 0000002a-7\nevent: site\ndata: {\"code\":\ndata: \"P-1\"}\n\n"),
            text(": hello\n\nretry: 5\r\nid: 1\r\ndata:x\r\n\r\ndata: y\n\n"),
        ],
        _ => Vec::new(),
    }
}

fn ration() -> Vec<Vec<u8>> {
    let check = v1::CheckResponse {
        verdict: Some(verdict()),
    };
    let record = v1::RecordResponse {
        verdict: Some(verdict()),
        request_id: request(),
        repeated_answer: true,
        undone_at: Some(at()),
        ..v1::RecordResponse::default()
    };
    let list = v1::ListSalesResponse {
        incomplete: false,
        purchases: vec![purchase(), purchase()],
        position: Some(position()),
        warnings: vec![v1::Warning::IdChecksumMismatch.into()],
    };
    vec![
        check.encode_to_vec(),
        record.encode_to_vec(),
        voided().encode_to_vec(),
        list.encode_to_vec(),
    ]
}

fn slip() -> v1::UploadSlipsResponse {
    v1::UploadSlipsResponse {
        sequence: 7,
        request_id: request(),
        outcome: v1::SlipOutcome::Rejected.into(),
        rejection: v1::SlipRejection::TooOld.into(),
        irregularity: v1::DenialReason::NotYourDay.into(),
        over_by: 1,
        remaining: 1,
        detail: "too old".to_owned(),
        position: Some(position()),
        warnings: vec![v1::Warning::IdChecksumMismatch.into()],
        ..Default::default()
    }
}

fn session() -> v1::OpenSessionResponse {
    v1::OpenSessionResponse {
        token: "v4.local.CQkJCQ".to_owned(),
        expires_at: Some(at()),
        site_name: "Eulji".to_owned(),
        site_type: "01".to_owned(),
        sealing_key: Some(v1::SealingKey {
            id: "first".to_owned(),
            public_key: vec![7; 32].into(),
        }),
        paper_list_key: vec![8; 32].into(),
        previous_paper_list_key: None,
        history_id: "first".to_owned(),
        programs: Vec::new(),
        ..Default::default()
    }
}

fn verdict() -> v1::Verdict {
    v1::Verdict {
        decision: v1::Decision::Denied.into(),
        reason: v1::DenialReason::OverLimit.into(),
        remaining: 1,
        limit: 2,
        next_eligible_time: Some(at()),
        window_start: Some(at()),
        window_end: Some(at()),
        rule_version: "first".to_owned(),
        decided_at: Some(at()),
        purchases: vec![purchase()],
        position: Some(position()),
        warnings: vec![v1::Warning::IdChecksumMismatch.into()],
        ..Default::default()
    }
}

fn voided() -> v1::VoidResponse {
    v1::VoidResponse {
        voided: false,
        refusal: v1::VoidRefusal::TooLate.into(),
        quantity: 2,
        remaining: 1,
        decided_at: Some(at()),
        position: Some(position()),
        request_id: request(),
        repeated_answer: true,
        ..Default::default()
    }
}

fn purchase() -> v1::Purchase {
    v1::Purchase {
        request_id: request(),
        quantity: 1,
        sold_at: Some(at()),
        site_type: "01".to_owned(),
        region: "Seoul".to_owned(),
        voided_at: Some(at()),
        own_site: true,
        kind: v1::SaleKind::Online.into(),
        product: "kf94".to_owned(),
        rule_version: "first".to_owned(),
        over_by: 1,
        irregularity: v1::DenialReason::NotYourDay.into(),
        proxy_ground: "family".to_owned(),
        void_case_number: "k9".to_owned(),
        awaits_confirmation: true,
        confirmation_case_number: "k8".to_owned(),
        ..Default::default()
    }
}

fn position() -> v1::LogPosition {
    v1::LogPosition {
        shard: 1,
        term: 2,
        log_index: 7,
        ordinal: 1,
    }
}

fn at() -> Timestamp {
    Timestamp {
        seconds: SOLD_AT_MS / 1_000,
        nanos: 250_000_000,
    }
}

fn request() -> String {
    let request = RequestId::from_bytes(REQUEST).expect("a request id");
    request.to_string()
}
