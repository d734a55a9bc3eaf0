//! The key from which the request ids of typed-in sales are derived.
//!
//! The gateways give every terminal of a site the same key, so that a list counts once, whichever terminal uploads it.
//! Without the key, a request id reveals nothing of the ID on its line. When the key changes, earlier sales keep the
//! previous one.

use quorate_proto::{ids::RequestId, time::unix_ms, v1::OpenSessionResponse};
use zeroize::Zeroizing;

use crate::device_key::derived_request_id;

/// Derives the request ids of the lines of paper lists. Never printed; wiped when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("PaperListKey {{ .. }}")]
pub struct PaperListKey {
    current: Zeroizing<[u8; 32]>,
    /// For sales before this time, Unix milliseconds.
    previous: Option<(Zeroizing<[u8; 32]>, i64)>,
}

impl PaperListKey {
    /// `None`: it does not have 32 bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let bytes = <[u8; 32]>::try_from(bytes).ok()?;
        Some(Self {
            current: Zeroizing::new(bytes),
            previous: None,
        })
    }

    /// `None`: the answer has none, or is malformed.
    pub(crate) fn of_session(answer: &OpenSessionResponse) -> Option<Self> {
        let mut key = Self::from_bytes(&answer.paper_list_key)?;
        if let Some(previous) = &answer.previous_paper_list_key {
            let sold_before_ms = unix_ms(previous.sold_before.as_ref()?)?;
            key.previous = Some((Self::from_bytes(&previous.key)?.current, sold_before_ms));
        }
        Some(key)
    }

    /// The request id of a sale at this time, Unix milliseconds, with these parts; the same ones give the same id.
    #[must_use]
    pub fn request_id(&self, sold_at_ms: i64, parts: &[&[u8]]) -> RequestId {
        let key = match &self.previous {
            Some((previous, before_ms)) if sold_at_ms < *before_ms => previous,
            _ => &self.current,
        };
        derived_request_id(key, parts)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::{time::timestamp, v1::PreviousPaperListKey};

    use super::*;

    #[test]
    fn a_line_keeps_its_request_id_when_the_key_changes() {
        let both = PaperListKey::of_session(&OpenSessionResponse {
            paper_list_key: vec![2; 32].into(),
            previous_paper_list_key: Some(PreviousPaperListKey {
                key: vec![1; 32].into(),
                sold_before: Some(timestamp(1000)),
            }),
            ..OpenSessionResponse::default()
        });
        for (sold_at_ms, only) in [(999, [1; 32]), (1000, [2; 32])] {
            let id = |key: PaperListKey| key.request_id(sold_at_ms, &[b"line"]);
            assert_eq!(
                both.clone().map(id),
                PaperListKey::from_bytes(&only).map(id)
            );
        }
    }
}
