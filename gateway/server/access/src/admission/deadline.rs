//! How long a caller waits, from its `grpc-timeout` header.

use std::time::Duration;

use crate::limits;

/// The header in which a gRPC client says how long it waits.
pub const HEADER: &str = "grpc-timeout";

/// How long calls of a service may take.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimits {
    /// For calls without a deadline.
    pub(crate) default: Duration,
    /// Longest deadline that is honoured.
    pub max: Duration,
}

/// For terminals.
pub const TERMINAL: TimeLimits = TimeLimits {
    default: limits::CALL_TIMEOUT_DEFAULT,
    max: limits::CALL_TIMEOUT_MAX,
};

/// For operators.
pub const OPERATOR: TimeLimits = TimeLimits {
    default: limits::ADMIN_TIMEOUT_DEFAULT,
    max: limits::ADMIN_TIMEOUT_MAX,
};

/// The time within which the answer must be sent; zero: the deadline has passed. `timeout`: what the caller allows.
pub fn time_for_answer(timeout: Option<Duration>, allowed: TimeLimits) -> Duration {
    let granted = timeout.unwrap_or(allowed.default).min(allowed.max);
    granted - limits::ANSWER_MARGIN_MAX.min(granted / 10)
}

/// Whether the deadline has passed already. Nodes count in whole milliseconds, so less than one counts as zero.
pub(super) fn has_passed(timeout: Duration) -> bool {
    timeout < limits::TIME_LEFT_MIN
}

/// Reads the header: one to eight digits and a unit. As in other gRPC implementations, anything else counts as no header.
pub fn read(header: &[u8]) -> Option<Duration> {
    let (unit, digits) = header.split_last()?;
    if digits.is_empty() || digits.len() > 8 {
        return None;
    }
    let mut value: u64 = 0;
    for digit in digits {
        if !digit.is_ascii_digit() {
            return None;
        }
        value = value * 10 + u64::from(digit - b'0');
    }
    Some(match unit {
        b'H' => Duration::from_secs(value * 3600),
        b'M' => Duration::from_secs(value * 60),
        b'S' => Duration::from_secs(value),
        b'm' => Duration::from_millis(value),
        b'u' => Duration::from_micros(value),
        b'n' => Duration::from_nanos(value),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_read_as_the_protocol_specifies() {
        let cases: [(&str, Option<Duration>); 14] = [
            ("1H", Some(Duration::from_secs(3600))),
            ("2M", Some(Duration::from_secs(120))),
            ("3S", Some(Duration::from_secs(3))),
            ("4m", Some(Duration::from_millis(4))),
            ("5u", Some(Duration::from_micros(5))),
            ("6n", Some(Duration::from_nanos(6))),
            ("99999999H", Some(Duration::from_secs(99_999_999 * 3600))),
            ("0m", Some(Duration::ZERO)),
            ("", None),
            ("S", None),
            ("5", None),
            ("-1S", None),
            ("123456789S", None),
            ("1s", None),
        ];
        for (header, expected) in cases {
            assert_eq!(read(header.as_bytes()), expected, "{header:?}");
        }
    }

    #[test]
    fn the_answer_is_sent_before_the_deadline() {
        let ms = Duration::from_millis;
        let terminal = |header: Option<&str>| {
            time_for_answer(header.and_then(|it| read(it.as_bytes())), TERMINAL)
        };
        assert_eq!(terminal(Some("100m")), ms(90));
        assert_eq!(terminal(Some("2S")), ms(1850));
        assert_eq!(terminal(None), ms(4850));
        assert_eq!(terminal(Some("soon")), ms(4850));
        assert_eq!(terminal(Some("1H")), ms(29_850));
        assert_eq!(terminal(Some("0n")), Duration::ZERO);
    }

    #[test]
    fn less_than_a_millisecond_counts_as_passed() {
        for (header, passed) in [("0S", true), ("999u", true), ("1m", false), ("x", false)] {
            assert_eq!(
                read(header.as_bytes()).is_some_and(has_passed),
                passed,
                "{header}"
            );
        }
    }
}
