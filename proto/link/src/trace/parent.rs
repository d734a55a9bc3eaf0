//! The `traceparent` of W3C Trace Context, and its shorter form between gateways and nodes.

use std::{fmt, str::FromStr};

/// The span that has caused a call, such as `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceParent {
    pub(super) trace_id: u128,
    pub(super) span_id: u64,
    /// Whether the caller records the trace, and asks others to.
    pub(super) is_sampled: bool,
}

/// A text is no [`TraceParent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a traceparent has four parts of 2, 32, 16 and 2 hexadecimal digits in lower case, with hyphens between them"
)]
pub struct InvalidTraceParent;

const SAMPLED: u128 = 1;

impl TraceParent {
    /// The name of its header.
    pub const HEADER: &'static str = "traceparent";

    /// Ids that are zero are invalid.
    fn new(trace_id: u128, span_id: u64, is_sampled: bool) -> Option<TraceParent> {
        (trace_id != 0 && span_id != 0).then_some(TraceParent {
            trace_id,
            span_id,
            is_sampled,
        })
    }

    pub(super) fn to_context(self) -> Vec<u8> {
        [
            &self.trace_id.to_be_bytes()[..],
            &self.span_id.to_be_bytes(),
        ]
        .concat()
    }

    pub(super) fn from_context(context: &[u8]) -> Option<TraceParent> {
        let (trace_id, span_id) = context.split_first_chunk()?;
        let span_id = u64::from_be_bytes(span_id.try_into().ok()?);
        TraceParent::new(u128::from_be_bytes(*trace_id), span_id, true)
    }

    fn parse(text: &str) -> Option<TraceParent> {
        let mut parts = text.trim().split('-');
        let mut next = |digits| hexadecimal(parts.next()?, digits);
        let (version, trace_id, span_id, flags) = (next(2)?, next(32)?, next(16)?, next(2)?);
        // Later versions may append parts.
        if version == 0xff || (version == 0 && parts.next().is_some()) {
            return None;
        }
        TraceParent::new(trace_id, span_id.try_into().ok()?, flags & SAMPLED != 0)
    }
}

fn hexadecimal(text: &str, digits: usize) -> Option<u128> {
    let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let is_valid = text.len() == digits && text.bytes().all(is_digit);
    u128::from_str_radix(text, 16).ok().filter(|_| is_valid)
}

impl FromStr for TraceParent {
    type Err = InvalidTraceParent;

    fn from_str(text: &str) -> Result<TraceParent, InvalidTraceParent> {
        TraceParent::parse(text).ok_or(InvalidTraceParent)
    }
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = u8::from(self.is_sampled);
        write!(
            f,
            "00-{:032x}-{:016x}-{flags:02x}",
            self.trace_id, self.span_id
        )
    }
}
