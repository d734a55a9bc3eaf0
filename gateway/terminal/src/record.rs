//! The records of a journal and their encoding. Pure.
//!
//! A body is its kind (1 byte) and its content. Kinds and layouts are durable: a journal may wait for 35 days and be
//! read by a later version. A record of an unknown kind is skipped.
//!
//! A journal without [`Record::Format`] has format 1, in which settled slips have no history. Format 2 only adds kinds, so the
//! releases before it can still use the journal. Format 3 is for extended programs. Earlier releases must refuse it, because they
//! would drop its settlements and the lines of its slips, so a journal gets it only with the first record that needs it. Format 4
//! is for open sales with their sealed ID and for voids of online sales, in the same way. Visits, a ban and the round trip raise no
//! format: a release that drops them loses only advice. Nor do acknowledged corrections, which the ledger has.

mod format1;

use std::time::Duration;

use prost::Message as _;
use quorate_client::SignedSlip;
use quorate_link::SealingKey;
use quorate_proto::{
    ids::{HistoryId, ProgramId, RequestId},
    v1::{GetRulesResponse, ProgramSummary, UploadSlipsResponse, VoidResponse},
};

use crate::{
    clock::KnownClock, correction::Correction, own_sale::OwnSale, programs::KnownProgram,
    resend::Resend, rules::KnownRules, settlement::Settlement, stored_void::StoredVoid, undo::Undo,
    visit::Visit,
};

/// The format that this release writes for programs that are not extended.
pub(crate) const FORMAT_PLAIN: u8 = 2;

/// The format for extended programs.
const FORMAT_EXTENDED: u8 = 3;

/// The format for sales with `or_less`, and for voids of online sales. It is the latest: this release refuses a journal of a later one.
pub(crate) const FORMAT_OPEN_SALES: u8 = 4;

/// The outcome of a slip.
#[derive(Clone, Debug, PartialEq)]
pub struct Settled {
    /// The gateway's answer.
    pub answer: UploadSlipsResponse,
    /// When it arrived, Unix milliseconds.
    pub at_ms: i64,
}

/// One record.
#[derive(Clone, Debug)]
pub(crate) enum Record {
    /// A sale on paper.
    Slip(SignedSlip),
    /// The outcome of one that is final.
    Settled(RequestId, Settled),
    /// Why one is not recorded yet: a rejection that is not final.
    Refused(RequestId, Settled),
    /// The gateways' key from now on.
    Key(SealingKey),
    /// Every later slip has a higher sequence.
    Sequence(u64),
    /// When no gateway could be reached, Unix milliseconds; `None`: one answered since.
    Outage(Option<i64>),
    /// How wrong this machine's clock is.
    Clock(KnownClock),
    /// The slip of this sale is to be undone, or the void was answered.
    Undo(RequestId, Undo),
    /// The programs from now on, the default first.
    Programs(Vec<KnownProgram>),
    /// The rules of this program from now on.
    Rules(ProgramId, KnownRules),
    /// The format of the journal from now on.
    Format(u8),
    /// The cluster's history from now on.
    History(HistoryId),
    /// The cluster may have lost every answer before this record.
    ResendAll,
    /// What became of one slip after that.
    Resend(RequestId, Resend),
    /// An extended program from now on.
    Summary(ProgramId, ProgramSummary),
    /// The keys that check cards from now on.
    CardKeys(Vec<[u8; 32]>),
    /// A sale with `or_less`, as it is from now on.
    OwnSale(RequestId, OwnSale),
    /// A settlement that waits, or its answer.
    Settlement(Settlement),
    /// A sale or a refusal, as it counts in an outage from now on.
    Visit(RequestId, Visit),
    /// The [`Record::OwnSale`], [`Record::Settlement`] and [`Record::Correction`] of this sale no longer hold.
    Forgotten(RequestId),
    /// The void of this online sale from now on.
    Void(RequestId, StoredVoid),
    /// The public key of the device that a gateway has called revoked; `None`: one has accepted the device since.
    Revoked(Option<[u8; 32]>),
    /// Whether a gateway has called the site suspended, and none has accepted it since.
    Suspended(bool),
    /// How slow the line is.
    RoundTrip(Duration),
    /// The ledger has acknowledged this settlement or void of an online sale. A [`Record::Settlement`] of the same request ends.
    Correction(RequestId, Correction),
}

const SLIP: u8 = 1;
const SETTLED: u8 = 2;
const KEY: u8 = 3;
const SEQUENCE: u8 = 4;
const REFUSED: u8 = 5;
const OUTAGE: u8 = 6;
const CLOCK: u8 = 7;
/// The request ids of the sale and of the void (16 bytes each), then the void's answer, if there is one.
const UNDO: u8 = 8;
/// A line for each program: its id, a space, and the id of its first product.
const PROGRAMS: u8 = 9;
/// When they were read (8 bytes, big-endian), the length of the program's id (1), that id, then the gateway's message.
const RULES: u8 = 10;
const FORMAT: u8 = 11;
const HISTORY: u8 = 12;
const RESEND_ALL: u8 = 13;
/// The request id of the sale (16 bytes), then the number of its state (1).
const RESEND: u8 = 14;
const SUMMARY: u8 = 15;
const CARD_KEYS: u8 = 16;
/// The request id of the sale (16 bytes), then the message.
const OWN_SALE: u8 = 17;
const SETTLEMENT: u8 = 18;
/// The request id of the sale (16 bytes), then the message.
const VISIT: u8 = 19;
const FORGOTTEN: u8 = 20;
/// The request id of the sale (16 bytes), then the message.
const VOID: u8 = 21;
const REVOKED: u8 = 22;
const SUSPENDED: u8 = 23;
/// Milliseconds (2 bytes, big-endian).
const ROUND_TRIP: u8 = 24;
/// The request id of the sale (16 bytes), then the message.
const CORRECTION: u8 = 25;

/// Longest detail of an answer that is kept, bytes.
const DETAIL_BYTES_MAX: usize = 500;

impl Record {
    /// The format that a journal with this record has at least.
    pub(crate) fn format(&self) -> u8 {
        match self {
            Self::Slip(slip)
                if !slip.message().lines.is_empty() || !slip.message().exception.is_empty() =>
            {
                FORMAT_EXTENDED
            }
            Self::Summary(..) | Self::CardKeys(_) | Self::Settlement(_) => FORMAT_EXTENDED,
            Self::OwnSale(..) | Self::Forgotten(_) | Self::Void(..) => FORMAT_OPEN_SALES,
            _ => FORMAT_PLAIN,
        }
    }

    pub(crate) fn to_body(&self) -> Vec<u8> {
        match self {
            Self::Slip(slip) => [&[SLIP][..], &slip.to_bytes()].concat(),
            Self::Settled(_, settled) => [&[SETTLED][..], &settled.to_bytes()].concat(),
            Self::Refused(_, refused) => [&[REFUSED][..], &refused.to_bytes()].concat(),
            Self::Key(key) => [&[KEY][..], key.public()].concat(),
            Self::Sequence(last) => [&[SEQUENCE][..], &last.to_be_bytes()].concat(),
            Self::Outage(None) => vec![OUTAGE],
            Self::Outage(Some(at_ms)) => [&[OUTAGE][..], &at_ms.to_be_bytes()].concat(),
            Self::Clock(clock) => {
                let times = [clock.ahead_ms, clock.answered_at_ms].map(i64::to_be_bytes);
                [&[CLOCK][..], times.as_flattened()].concat()
            }
            Self::Undo(sale, undo) => {
                let ids = [sale.get(), undo.request_id.get()];
                let answer = undo.answer.as_ref().map(VoidResponse::encode_to_vec);
                [&[UNDO][..], ids.as_flattened(), &answer.unwrap_or_default()].concat()
            }
            Self::Programs(programs) => {
                let line = |it: &KnownProgram| format!("{} {}\n", it.id, it.first_product);
                let lines: String = programs.iter().map(line).collect();
                [&[PROGRAMS][..], lines.as_bytes()].concat()
            }
            Self::Rules(program, rules) => {
                let (id, at_ms) = (program.to_string(), rules.asked_at_ms.to_be_bytes());
                let answer = rules.answer.encode_to_vec();
                [
                    &[RULES][..],
                    &at_ms,
                    &[id.len() as u8],
                    id.as_bytes(),
                    &answer,
                ]
                .concat()
            }
            Self::Format(format) => vec![FORMAT, *format],
            Self::History(history) => [&[HISTORY][..], history.as_bytes()].concat(),
            Self::ResendAll => vec![RESEND_ALL],
            Self::Resend(sale, resend) => {
                let number = match resend {
                    Resend::Waiting => 1,
                    Resend::VoidOnly => 2,
                    Resend::Recovered => 3,
                    Resend::TooOld => 4,
                };
                [&[RESEND][..], &sale.get(), &[number]].concat()
            }
            Self::Summary(_, summary) => [&[SUMMARY][..], &summary.encode_to_vec()].concat(),
            Self::CardKeys(keys) => [&[CARD_KEYS][..], keys.as_flattened()].concat(),
            Self::OwnSale(id, sale) => [&[OWN_SALE][..], &id.get(), &sale.encode_to_vec()].concat(),
            Self::Settlement(settlement) => [&[SETTLEMENT][..], &settlement.to_bytes()].concat(),
            Self::Visit(id, visit) => [&[VISIT][..], &id.get(), &visit.encode_to_vec()].concat(),
            Self::Void(sale, void) => [&[VOID][..], &sale.get(), &void.encode_to_vec()].concat(),
            Self::Correction(sale, it) => {
                [&[CORRECTION][..], &sale.get(), &it.encode_to_vec()].concat()
            }
            Self::Revoked(None) => vec![REVOKED],
            Self::Revoked(Some(key)) => [&[REVOKED][..], key].concat(),
            Self::Suspended(is_suspended) => vec![SUSPENDED, (*is_suspended).into()],
            Self::RoundTrip(time) => {
                let ms = u16::try_from(time.as_millis()).unwrap_or(u16::MAX);
                [&[ROUND_TRIP][..], &ms.to_be_bytes()].concat()
            }
            Self::Forgotten(sale) => [&[FORGOTTEN][..], &sale.get()].concat(),
        }
    }

    /// `None`: of an unknown kind, or not encoded as its kind is.
    pub(crate) fn from_body(body: &[u8]) -> Option<Self> {
        let (kind, rest) = body.split_first()?;
        Some(match *kind {
            SLIP => Self::Slip(SignedSlip::from_bytes(rest).ok()?),
            // Every rejection was final then. Those that no longer are let the slip wait again.
            SETTLED if let Some((request_id, settled)) = format1::outcome(rest) => {
                if settled.answer.is_final() {
                    Self::Settled(request_id, settled)
                } else {
                    Self::Refused(request_id, settled)
                }
            }
            SETTLED | REFUSED => {
                let (request_id, settled) = Settled::from_bytes(rest)?;
                match (*kind == SETTLED, settled.answer.is_final()) {
                    (true, true) => Self::Settled(request_id, settled),
                    (false, false) => Self::Refused(request_id, settled),
                    _ => return None,
                }
            }
            KEY => Self::Key(SealingKey::from_public(rest.try_into().ok()?)),
            SEQUENCE => Self::Sequence(u64::from_be_bytes(rest.try_into().ok()?)),
            OUTAGE if rest.is_empty() => Self::Outage(None),
            OUTAGE => Self::Outage(Some(i64::from_be_bytes(rest.try_into().ok()?))),
            CLOCK => {
                let (ahead_ms, answered_at_ms) = rest.split_first_chunk()?;
                Self::Clock(KnownClock {
                    ahead_ms: i64::from_be_bytes(*ahead_ms),
                    answered_at_ms: i64::from_be_bytes(answered_at_ms.try_into().ok()?),
                })
            }
            UNDO => undo(rest)?,
            PROGRAMS => programs(rest)?,
            RULES => rules(rest)?,
            FORMAT => Self::Format(*rest.first()?),
            HISTORY => Self::History(HistoryId::parse(str::from_utf8(rest).ok()?).ok()?),
            RESEND_ALL if rest.is_empty() => Self::ResendAll,
            RESEND => resend(rest)?,
            SUMMARY => {
                let summary = ProgramSummary::decode(rest).ok()?;
                Self::Summary(ProgramId::parse(&summary.id).ok()?, summary)
            }
            CARD_KEYS if let (keys, []) = rest.as_chunks() => Self::CardKeys(keys.to_vec()),
            OWN_SALE => of_sale(rest, Self::OwnSale)?,
            SETTLEMENT => Self::Settlement(Settlement::from_bytes(rest)?),
            VISIT => of_sale(rest, Self::Visit)?,
            CORRECTION => of_sale(rest, Self::Correction)?,
            VOID => of_sale(rest, Self::Void)?,
            REVOKED if rest.is_empty() => Self::Revoked(None),
            REVOKED => Self::Revoked(Some(rest.try_into().ok()?)),
            SUSPENDED if let [flag @ (0 | 1)] = rest => Self::Suspended(*flag == 1),
            ROUND_TRIP => Self::RoundTrip(Duration::from_millis(
                u16::from_be_bytes(rest.try_into().ok()?).into(),
            )),
            FORGOTTEN => Self::Forgotten(RequestId::from_bytes(rest.try_into().ok()?).ok()?),
            _ => return None,
        })
    }
}

/// The request id of a sale, then a message.
fn of_sale<M: prost::Message + Default>(
    bytes: &[u8],
    record: fn(RequestId, M) -> Record,
) -> Option<Record> {
    let (sale, message) = bytes.split_first_chunk()?;
    Some(record(
        RequestId::from_bytes(*sale).ok()?,
        M::decode(message).ok()?,
    ))
}

fn undo(bytes: &[u8]) -> Option<Record> {
    let (sale, rest) = bytes.split_first_chunk()?;
    let (void, answer) = rest.split_first_chunk()?;
    let answer = match answer {
        [] => None,
        bytes => Some(
            VoidResponse::decode(bytes)
                .ok()
                .filter(VoidResponse::is_decided)?,
        ),
    };
    let request_id = RequestId::from_bytes(*void).ok()?;
    let sale = RequestId::from_bytes(*sale).ok()?;
    Some(Record::Undo(sale, Undo { request_id, answer }))
}

fn resend(bytes: &[u8]) -> Option<Record> {
    let (sale, number) = bytes.split_first_chunk()?;
    let resend = match number {
        [1] => Resend::Waiting,
        [2] => Resend::VoidOnly,
        [3] => Resend::Recovered,
        [4] => Resend::TooOld,
        _ => return None,
    };
    Some(Record::Resend(RequestId::from_bytes(*sale).ok()?, resend))
}

fn programs(bytes: &[u8]) -> Option<Record> {
    let programs = str::from_utf8(bytes).ok()?.lines().map(|line| {
        let (id, first_product) = line.split_once(' ')?;
        KnownProgram::parse(id, first_product)
    });
    programs.collect::<Option<_>>().map(Record::Programs)
}

fn rules(bytes: &[u8]) -> Option<Record> {
    let (asked_at_ms, rest) = bytes.split_first_chunk()?;
    let (length, rest) = rest.split_first()?;
    let (id, answer) = rest.split_at_checked(usize::from(*length))?;
    let program = ProgramId::parse(str::from_utf8(id).ok()?).ok()?;
    let answer = GetRulesResponse::decode(answer).ok()?;
    let rules = KnownRules::new(answer, i64::from_be_bytes(*asked_at_ms));
    Some(Record::Rules(program, rules))
}

impl Settled {
    /// The instant (8 bytes, big-endian), then the gateway's message.
    fn to_bytes(&self) -> Vec<u8> {
        let mut kept = self.answer.clone();
        kept.detail
            .truncate(kept.detail.floor_char_boundary(DETAIL_BYTES_MAX));
        [&self.at_ms.to_be_bytes()[..], &kept.encode_to_vec()].concat()
    }

    fn from_bytes(bytes: &[u8]) -> Option<(RequestId, Self)> {
        let (at_ms, answer) = bytes.split_first_chunk()?;
        let answer = UploadSlipsResponse::decode(answer).ok()?;
        let request_id = RequestId::parse(&answer.request_id).ok()?;
        let at_ms = i64::from_be_bytes(*at_ms);
        Some((request_id, Self { answer, at_ms }))
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1::{DenialReason, SlipOutcome, SlipRejection};

    use super::*;

    fn settled(detail: &str) -> Settled {
        let request_id = RequestId::from_bytes([7; 16]).expect("not nil");
        Settled {
            answer: UploadSlipsResponse {
                sequence: 3,
                request_id: request_id.to_string(),
                outcome: SlipOutcome::OverQuotaRecorded.into(),
                irregularity: DenialReason::NotYourDay.into(),
                over_by: 1,
                remaining: 2,
                detail: detail.to_owned(),
                ..UploadSlipsResponse::default()
            },
            at_ms: -5,
        }
    }

    fn read_back(settled: Settled) -> Settled {
        let request_id = RequestId::from_bytes([7; 16]).expect("not nil");
        let body = Record::Settled(request_id, settled).to_body();
        match Record::from_body(&body) {
            Some(Record::Settled(id, settled)) if id == request_id => settled,
            other => panic!("read back as {other:?}"),
        }
    }

    #[test]
    fn outcomes_survive_their_bytes() {
        let written = settled("왜 안 되는지");
        assert_eq!(read_back(written.clone()), written);
    }

    #[test]
    fn a_rejection_is_read_back_as_what_it_is() {
        let request_id = RequestId::from_bytes([7; 16]).expect("not nil");
        let rejected = |rejection: SlipRejection| Settled {
            answer: UploadSlipsResponse {
                request_id: request_id.to_string(),
                outcome: SlipOutcome::Rejected.into(),
                rejection: rejection.into(),
                ..UploadSlipsResponse::default()
            },
            at_ms: 5,
        };
        let waits = Record::Refused(request_id, rejected(SlipRejection::UnreadableId)).to_body();
        assert!(matches!(
            Record::from_body(&waits),
            Some(Record::Refused(id, _)) if id == request_id
        ));
        // A rejection that is not final settles nothing, whoever wrote it.
        let settles = Record::Settled(request_id, rejected(SlipRejection::UnreadableId)).to_body();
        assert!(Record::from_body(&settles).is_none());
    }

    #[test]
    fn what_is_known_of_the_clock_survives_its_bytes() {
        let clock = KnownClock {
            ahead_ms: -259_200_000,
            answered_at_ms: 1_583_886_300_000,
        };
        let body = Record::Clock(clock).to_body();
        assert!(matches!(Record::from_body(&body), Some(Record::Clock(read)) if read == clock));
        assert!(Record::from_body(&body[..16]).is_none());
    }

    #[test]
    fn a_revocation_keeps_its_layout() {
        let revoked = [&[22][..], &[9; 32]].concat();
        for (key, body) in [(Some([9; 32]), revoked), (None, vec![22])] {
            assert_eq!(Record::Revoked(key).to_body(), body);
            assert!(matches!(Record::from_body(&body), Some(Record::Revoked(read)) if read == key));
        }
    }

    #[test]
    fn long_details_are_cut_between_characters() {
        let read = read_back(settled(&"약".repeat(1000)));
        assert_eq!(read.answer.detail, "약".repeat(DETAIL_BYTES_MAX / 3));
    }

    #[test]
    fn unknown_and_damaged_records_are_skipped() {
        let undecided = [&[SETTLED][..], &[0; 8]].concat();
        for body in [
            &b""[..],
            b"\x7flater",
            b"\x01no slip",
            b"\x03short",
            b"\x04",
            &undecided,
        ] {
            assert!(Record::from_body(body).is_none(), "{body:?}");
        }
    }
}
