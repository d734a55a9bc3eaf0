//! Reads the outcome of a slip as release 2891c27 wrote it. Its other records are those of today.
//!
//! Layout, with big-endian numbers: request id (16 bytes), sequence (8), instant (8), over by (4), remaining (4), and then
//! four texts, each after its length (2): outcome, rejection, irregularity and detail. The first three are names of the
//! contract without their prefix, or empty.

use quorate_proto::{
    ids::RequestId,
    v1::{DenialReason, SlipOutcome, SlipRejection, UploadSlipsResponse},
};

use super::Settled;

/// `None`: the bytes have another layout.
pub(super) fn outcome(mut bytes: &[u8]) -> Option<(RequestId, Settled)> {
    let rest = &mut bytes;
    let request_id = RequestId::from_bytes(take(rest)?).ok()?;
    let sequence = u64::from_be_bytes(take(rest)?);
    let at_ms = i64::from_be_bytes(take(rest)?);
    let over_by = u32::from_be_bytes(take(rest)?);
    let remaining = u32::from_be_bytes(take(rest)?);
    let outcome = SlipOutcome::from_str_name(&format!("SLIP_OUTCOME_{}", text(rest)?))?;
    let rejection = SlipRejection::from_str_name(&format!("SLIP_REJECTION_{}", text(rest)?));
    let irregularity = DenialReason::from_str_name(&format!("DENIAL_REASON_{}", text(rest)?));
    let answer = UploadSlipsResponse {
        sequence,
        request_id: request_id.to_string(),
        outcome: outcome.into(),
        rejection: rejection.unwrap_or_default().into(),
        irregularity: irregularity.unwrap_or_default().into(),
        over_by,
        remaining,
        detail: text(rest)?.to_owned(),
        ..UploadSlipsResponse::default()
    };
    rest.is_empty()
        .then_some((request_id, Settled { answer, at_ms }))
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn text<'b>(rest: &mut &'b [u8]) -> Option<&'b str> {
    let length = usize::from(u16::from_be_bytes(take(rest)?));
    std::str::from_utf8(rest.split_off(..length)?).ok()
}

#[cfg(test)]
mod tests {
    use super::{super::Record, *};

    fn body(texts: [&str; 4]) -> Vec<u8> {
        let mut body = [&[2][..], &[7; 16], &3u64.to_be_bytes(), &5i64.to_be_bytes()].concat();
        body.extend([0, 0, 0, 1, 0, 0, 0, 0]);
        for text in texts {
            body.extend((text.len() as u16).to_be_bytes());
            body.extend(text.as_bytes());
        }
        body
    }

    #[test]
    fn a_recorded_slip_stays_settled() {
        let read = Record::from_body(&body(["OVER_QUOTA_RECORDED", "", "NOT_YOUR_DAY", ""]));
        let Some(Record::Settled(_, Settled { answer, at_ms })) = read else {
            panic!("read as {read:?}");
        };
        assert_eq!((answer.sequence, answer.over_by, at_ms), (3, 1, 5));
        assert_eq!(answer.outcome(), SlipOutcome::OverQuotaRecorded);
        assert_eq!(answer.irregularity(), DenialReason::NotYourDay);
    }

    #[test]
    fn a_rejection_that_is_no_longer_final_lets_the_slip_wait_again() {
        let read = |rejection| Record::from_body(&body(["REJECTED", rejection, "", "why"]));
        assert!(matches!(read("UNREADABLE_ID"), Some(Record::Refused(..))));
        assert!(matches!(
            read("REQUEST_ID_CONFLICT"),
            Some(Record::Settled(..))
        ));
    }
}
