//! A line between two processes: its distance, its width, and what it loses.

use std::time::Duration;

use crate::prng::Prng;

/// The payload of one packet, bytes.
pub const PACKET_BYTES: usize = 1_400;

/// What TCP waits, beyond a round trip, before it sends a lost packet again.
const RETRANSMISSION_WAIT: Duration = Duration::from_millis(200);

/// The same in both directions. The default is a sound line within one machine room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Line {
    /// The time for the way there and back.
    pub round_trip: Duration,
    /// What it carries for one stream; `None`: any amount.
    pub bytes_per_second: Option<u64>,
    /// Lost packets in a thousand.
    pub loss_per_mille: u64,
    /// What it never carries.
    pub drops: Drops,
}

/// The messages that never arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Drops {
    /// All arrive.
    #[default]
    Nothing,
    /// Those that fill a packet, as in a tunnel with a wrong MTU. Later messages of their stream wait behind them.
    LargeFrames,
    /// The line is cut.
    Everything,
}

impl Line {
    /// Bytes a second that a stream gets. TCP slows down after each loss, as in the formula of Mathis and others.
    #[must_use]
    pub fn rate(&self) -> Option<u64> {
        let after_losses = (self.loss_per_mille > 0).then(|| {
            let packets_per_round_trip = (1_500 / self.loss_per_mille).isqrt();
            let round_trip_ms = self.round_trip.as_millis().max(1) as u64;
            packets_per_round_trip * PACKET_BYTES as u64 * 1_000 / round_trip_ms
        });
        self.bytes_per_second.into_iter().chain(after_losses).min()
    }

    /// How long a stream needs to send so many bytes.
    #[must_use]
    pub fn time_for(&self, bytes: usize) -> Duration {
        let time = |rate| Duration::from_micros(bytes as u64 * 1_000_000 / rate);
        self.rate().map_or(Duration::ZERO, time)
    }

    /// The round trip, with the time for a lost packet if the line loses any.
    #[must_use]
    pub fn round_trip_with_loss(&self) -> Duration {
        self.round_trip + self.retransmission() * u32::from(self.loss_per_mille > 0)
    }

    /// The time from the end of sending a message to its arrival.
    pub(super) fn delay(&self, prng: &mut Prng) -> Duration {
        let (mut delay, mut wait) = (self.round_trip / 2, self.retransmission());
        while self.loss_per_mille > 0 && prng.permille(self.loss_per_mille) {
            delay += wait;
            wait *= 2;
        }
        delay
    }

    fn retransmission(&self) -> Duration {
        RETRANSMISSION_WAIT + self.round_trip
    }
}
