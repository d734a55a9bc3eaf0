//! Paper sales: slips, sealed IDs, journals, and files typed by people.

use std::sync::Arc;

use prost::Message as _;
use quorate_client::{DeviceKey, NationalId, PaperSale, SaleRequest, SignedSlip, TerminalIdentity};
use quorate_gateway::decoders::valid;
use quorate_link::{Env, Random, SealingSecret, decoders as link};
use quorate_proto::{
    ids::{DeviceId, ProgramId, RequestId, SiteCode},
    v1::{DenialReason, SlipOutcome, SlipRejection, UploadSlipsResponse},
};

use super::{SOLD_AT_MS, text};

const NUMBER: &str = "900101-1234568";

pub(super) fn of(name: &str) -> Vec<Vec<u8>> {
    match name {
        "link-sealed-id" => vec![sealed(NationalId::KR_RRN, NUMBER), sealed("VOUCHER", "AB")],
        "link-packed-id" => vec![packed(NationalId::KR_RRN, NUMBER), packed("VOUCHER", "AB")],
        "terminal-record" => records(),
        "file-paper-list" => paper_lists(),
        "file-sites" => sites(),
        "file-tills" => vec![text("code,tills,till\n11000001,3,till-2\nP-1,,\n")],
        "file-landmarks" => vec![text("name,latitude,longitude\n노량진역,37.5141,126.9417\n")],
        "file-register" => vec![text(
            "id,class,members,until,then\nCAB-1234,small,3,2026-05-14,large\n012345678901,Large household,,,\n",
        )],
        "file-record" => vec![
            include_bytes!("../../../../../../deploy/replay/two-sites.csv").to_vec(),
            text(concat!(
                "site_code,date,stock_at_previous_day,plenty_at,some_at,few_at,empty_at,break_at\n",
                "31897100,2020-03-18,2020-03-17T17:01:00,17:06:32,18:56:29,20:51:55,,20:21:44\n",
            )),
        ],
        _ => Vec::new(),
    }
}

/// Slips signed by the device that the gateway's decoder knows.
pub(crate) fn slips() -> Vec<Vec<u8>> {
    let by = TerminalIdentity {
        site: SiteCode::parse("P-1").expect("a code"),
        device: DeviceId::parse("till-1").expect("a device"),
        key: DeviceKey::from_seed(&valid::KEY),
    };
    let citizen = NationalId::new(NationalId::KR_RRN, NUMBER);
    let program = ProgramId::parse("mask").expect("a program");
    let sale = PaperSale {
        request_id: request(),
        sequence: 1,
        sold_at_ms: SOLD_AT_MS,
        answered_at_ms: Some(SOLD_AT_MS),
        sale: SaleRequest::new(citizen, program, 2),
    };
    let secret = SealingSecret::from_bytes(&link::SECRET);
    let slip = SignedSlip::write_lines(&sale, &[], None, &by, secret.public(), &fixed_env());
    vec![slip.expect("an ID of this length").to_bytes()]
}

fn request() -> RequestId {
    RequestId::from_bytes(link::REQUEST).expect("a request id")
}

/// A sealed ID; always the same bytes.
fn sealed(scheme: &str, number: &str) -> Vec<u8> {
    let secret = SealingSecret::from_bytes(&link::SECRET);
    let sealed = secret
        .public()
        .seal(scheme, number, request(), &fixed_env());
    sealed.expect("an ID of this length")
}

/// Scheme and number, each after its length, padded with zeros.
fn packed(scheme: &str, number: &str) -> Vec<u8> {
    let part = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let mut packed = [part(scheme), part(number)].concat();
    packed.resize(quorate_link::limits::SEALED_TEXT_BYTES, 0);
    packed
}

/// Random bytes are always 7.
fn fixed_env() -> Env {
    struct Sevens;

    impl Random for Sevens {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(7);
        }
    }

    Env {
        random: Arc::new(Sevens),
        ..Env::system()
    }
}

/// Records of a journal: a slip, its answers, a key, a sequence, an outage and its end, a change of history.
fn records() -> Vec<Vec<u8>> {
    let slip = slips().concat();
    let mut refused = settled(SlipOutcome::Rejected, SlipRejection::UnreadableId);
    refused[0] = 5;
    vec![
        [&[1][..], &slip].concat(),
        settled(SlipOutcome::Accepted, SlipRejection::Unspecified),
        settled(SlipOutcome::Rejected, SlipRejection::RequestIdConflict),
        [&[3][..], &[9; 32]].concat(),
        [&[4][..], &7_u64.to_be_bytes()].concat(),
        refused,
        [&[6][..], &SOLD_AT_MS.to_be_bytes()].concat(),
        vec![6],
        [&[7][..], &[0; 16]].concat(),
        vec![11, 2],
        b"\x0cfirst".to_vec(),
        vec![13],
        [&[14][..], &request().get(), &[1]].concat(),
    ]
}

fn settled(outcome: SlipOutcome, rejection: SlipRejection) -> Vec<u8> {
    let answer = UploadSlipsResponse {
        sequence: 1,
        request_id: request().to_string(),
        outcome: outcome.into(),
        rejection: rejection.into(),
        irregularity: DenialReason::NotYourDay.into(),
        detail: "왜 안 되는지".to_owned(),
        ..UploadSlipsResponse::default()
    };
    [&[2][..], &SOLD_AT_MS.to_be_bytes(), &answer.encode_to_vec()].concat()
}

/// Journals of frames: magic number, length, checksum, body.
pub(crate) fn journals() -> Vec<Vec<u8>> {
    let frame = |body: &[u8]| {
        let length = (body.len() as u32).to_be_bytes();
        let checksum = crc32c::crc32c(body).to_be_bytes();
        [b"QSJ1", &length[..], &checksum[..], body].concat()
    };
    let records = records();
    let all = records.iter().map(|record| frame(record));
    vec![frame(&records[0]), all.collect::<Vec<_>>().concat()]
}

fn paper_lists() -> Vec<Vec<u8>> {
    let lines = concat!(
        "2020-03-11,09:05,900101-1234568,2,\n",
        "2020/03/11,09:05:30,8001011234560,1,family\n",
        "2020.03.11,09:05,900101-1234568,2,\n",
    );
    let english = "date,time,id,quantity,proxy_reason";
    let korean = "\u{feff}날짜,시각,주민등록번호,수량,대리사유";
    [english, korean]
        .map(|head| format!("{head}\n{lines}").into())
        .to_vec()
}

fn sites() -> Vec<Vec<u8>> {
    vec![
        text(concat!(
            "addr,code,latitude,longitude,name,type\n",
            "\"서울 중구, 을지로 1\",5038300744,35.6791963,128.2422529,우체국,02\n",
            "경북  고령군,11,,,약국,01\n",
        )),
        text("\u{feff}type,name,code,addr,extra,latitude,longitude\n01,one,7,\"a\nb\",?,,\n"),
    ]
}
