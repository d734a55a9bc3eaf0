//! Everything in the gateway that reads untrusted bytes, for fuzzers. None of it may panic or allocate much more than
//! it reads.

use prost::Message;
use quorate_gateway_access::{
    admission,
    auth::{Challenger, NationalId, Tokens, Vouchers, session_of, signed_by, signed_challenge},
};
use quorate_gateway_api::parse;
use quorate_gateway_public as public;
use quorate_gateway_router::{dispatch, nodes::calls};
use quorate_gateway_view::{directory::ClusterUpdate, sites};
use quorate_proto::{
    admin,
    ids::{DeviceId, SiteCode},
    internal,
    program::Program,
    sale::contract::Ordered,
    v1,
};
use zeroize::Zeroizing;

use crate::listeners::connect;

pub mod valid;

#[cfg(test)]
mod tests;

use valid::{CLUSTER_ID, DEVICE, KEY};

/// A name, and a function that reads bytes.
pub type Decoder = (&'static str, fn(&[u8]));

/// By name.
pub const ALL: &[Decoder] = &[
    ("gateway-record", record),
    ("gateway-json", json),
    ("gateway-slip", slip),
    ("gateway-slip-upload", slip_upload),
    ("gateway-session-token", session_token),
    ("gateway-session-claims", session_claims),
    ("gateway-challenge", challenge),
    ("gateway-national-id", national_id),
    ("gateway-program", program),
    ("gateway-import", import_sites),
    ("gateway-deadline", deadline),
    ("gateway-node-replies", node_replies),
    ("gateway-node-reports", node_reports),
    ("gateway-stock-audit", stock_audit),
    ("gateway-cluster-event", cluster_event),
    ("gateway-site-frame", site_frame),
    ("gateway-public-legacy", public_legacy),
    ("gateway-public-page", public_page),
    ("gateway-public-v1", public_v1),
    ("gateway-public-deltas", public_deltas),
];

/// 11 March 2020, 09:00 in Seoul, Unix milliseconds.
const NOW_MS: i64 = 1_583_884_800_000;

fn record(bytes: &[u8]) {
    let Ok(mut request) = v1::RecordRequest::decode(bytes) else {
        return;
    };
    let _ = parse::request_id("request_id", &request.request_id);
    let _ = Ordered::from(&request)
        .read(None)
        .map_err(parse::wrong_lines);
    if let Some(id) = request.citizen.take() {
        let _ = NationalId::parse(
            &id.scheme,
            Zeroizing::new(id.number),
            NOW_MS,
            &Vouchers::new(&[KEY.into()]),
        );
    }
}

/// A sale in JSON. What is accepted must be a message that the service can decode.
fn json(bytes: &[u8]) {
    let method = connect::method("/quorate.v1.Ration/Record").expect("the contract has it");
    if let Ok(message) = connect::json::read(&method.input(), bytes) {
        v1::RecordRequest::decode(&*message.encode_to_vec()).expect("a valid message");
    }
}

fn slip(bytes: &[u8]) {
    if let Ok(slip) = v1::Slip::decode(bytes) {
        read_slip(&slip);
    }
}

fn slip_upload(bytes: &[u8]) {
    if let Ok(v1::UploadSlipsRequest { slip: Some(slip) }) = v1::UploadSlipsRequest::decode(bytes) {
        read_slip(&slip);
    }
}

fn read_slip(slip: &v1::Slip) {
    let _ = parse::slip::parse(slip);
    let _ = Ordered::from(slip).read(None).map_err(parse::wrong_lines);
    let signed = quorate_proto::slip::signed_bytes(slip);
    signed_by(&DEVICE, &signed, &slip.signature);
}

fn session_token(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        let _ = Tokens::new(&[KEY.into()], CLUSTER_ID).verify(text, NOW_MS);
    }
}

/// The claims of a decrypted token.
fn session_claims(bytes: &[u8]) {
    if let Ok(claims) = std::str::from_utf8(bytes) {
        let _ = session_of(claims);
    }
}

fn challenge(bytes: &[u8]) {
    let (Ok(site), Ok(device)) = (SiteCode::parse("P-1"), DeviceId::parse("till-1")) else {
        return;
    };
    let _ = Challenger::new(&[KEY.into()], CLUSTER_ID).check(bytes, &site, &device, NOW_MS);
    let (public, rest) = bytes.split_at(bytes.len().min(32));
    let (signature, challenge) = rest.split_at(rest.len().min(64));
    signed_challenge(public, challenge, signature);
}

fn national_id(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let vouchers = Vouchers::new(&[KEY.into()]);
    for scheme in ["KR-RRN", "TW-NID", "VOUCHER", text] {
        let _ = NationalId::parse(scheme, Zeroizing::new(text.to_owned()), NOW_MS, &vouchers);
    }
}

fn program(bytes: &[u8]) {
    if let Ok(admin::PutProgramRequest {
        program: Some(program),
        ..
    }) = admin::PutProgramRequest::decode(bytes)
    {
        let _ = Program::try_from(program);
    }
}

/// A batch of sites.
fn import_sites(bytes: &[u8]) {
    if let Ok(batch) = admin::ImportSitesRequest::decode(bytes) {
        drop(parse::sites::batch(batch));
    }
}

/// The `grpc-timeout` header. No call may get more time than its service allows.
fn deadline(header: &[u8]) {
    for limits in [admission::TERMINAL, admission::OPERATOR] {
        let time = admission::time_for_answer(admission::read_timeout(header), limits);
        assert!(time <= limits.max, "{time:?} is more than {:?}", limits.max);
    }
}

fn node_replies(bytes: &[u8]) {
    let Ok(frame) = internal::ReplyFrame::decode(bytes) else {
        return;
    };
    let replies = frame.replies.into_iter();
    replies
        .filter_map(|reply| reply.body)
        .for_each(dispatch::read_any);
}

fn node_reports(bytes: &[u8]) {
    let _ = internal::StatusResponse::decode(bytes);
    if let Ok(response) = internal::DigestResponse::decode(bytes) {
        let _ = calls::read_summary(&response);
    }
}

fn stock_audit(bytes: &[u8]) {
    if let Ok(part) = internal::AuditStockResponse::decode(bytes) {
        let _ = calls::read_audit_part(&part);
    }
}

fn cluster_event(bytes: &[u8]) {
    if let Ok(event) = internal::ClusterEvent::decode(bytes) {
        drop(ClusterUpdate::read(&event));
    }
}

fn site_frame(bytes: &[u8]) {
    if let Ok(frame) = internal::SiteFrame::decode(bytes) {
        drop(sites::read_sites(&frame.sites));
    }
}

fn public_page(bytes: &[u8]) {
    if let Ok(target) = std::str::from_utf8(bytes) {
        public::page::read(target);
    }
}

fn public_legacy(bytes: &[u8]) {
    if let Ok(query) = std::str::from_utf8(bytes) {
        public::legacy::read(query);
    }
}

fn public_v1(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        let (query, accept) = text.split_once('\n').unwrap_or((text, ""));
        public::v1::read(query, accept);
    }
}

/// The query, and after a line break the id of the last event.
fn public_deltas(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        let (query, last_id) = text.split_once('\n').unwrap_or((text, ""));
        public::v1::deltas::read(query, last_id);
    }
}
