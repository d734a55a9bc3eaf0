//! Measures how slow a terminal's line is.

use std::time::Duration;

use parking_lot::Mutex;

/// Of so many calls, one has usually waited neither for a busy gateway nor for an election.
const SAMPLES: usize = 4;

/// A longer time says more about the gateway than about the line.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(3);

/// The times of the last calls on the newest connection.
#[derive(Default)]
pub(crate) struct RoundTrip(Mutex<Option<[Duration; SAMPLES]>>);

impl RoundTrip {
    /// `None`: no connection has been made yet.
    pub(crate) fn get(&self) -> Option<Duration> {
        (*self.0.lock())?.into_iter().chain([ROUND_TRIP_MAX]).min()
    }

    /// TCP and TLS take one round trip each. A new connection may use another line, so earlier samples are dropped.
    pub(crate) fn note_handshake(&self, time: Duration) {
        *self.0.lock() = Some([time / 2; SAMPLES]);
    }

    pub(crate) fn note_call(&self, time: Duration) {
        if let Some(samples) = &mut *self.0.lock() {
            samples.rotate_right(1);
            samples[0] = time;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_late_answer_is_not_a_slow_line_but_several_are() {
        let (measured, ms) = (RoundTrip::default(), Duration::from_millis);
        assert_eq!(measured.get(), None);
        measured.note_handshake(ms(40));
        for _ in 0..SAMPLES {
            assert_eq!(measured.get(), Some(ms(20)));
            measured.note_call(ms(700));
        }
        assert_eq!(measured.get(), Some(ms(700)));
        measured.note_handshake(ms(60_000));
        assert_eq!(measured.get(), Some(ROUND_TRIP_MAX));
    }
}
