//! Which software and which line each terminal has. Pure.

use std::time::Duration;

use crate::size::Size;

/// The round trip of a slow line: that of a geostationary satellite.
pub(crate) const SLOW_ROUND_TRIP: Duration = Duration::from_millis(700);
/// A prime, so that each kind of terminal and each gateway has its part of the slow lines.
const SLOW_ONE_IN: u32 = 19;
/// Of so many consecutive terminals, some are tills, one sends JSON, and the others use our library.
const GROUP: u32 = 10;

/// The software of a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Software {
    /// Our client library, over gRPC.
    Library,
    /// The requests of a browser till, over gRPC-web.
    Till,
    /// A plain JSON client that ignores retry-after delays.
    Json,
}

impl Software {
    pub(crate) const ALL: [Self; 3] = [Self::Library, Self::Till, Self::Json];

    pub(crate) const fn of(terminal: u32, size: &Size) -> Self {
        match (terminal + GROUP - 4) % GROUP {
            0 => Self::Json,
            place if place >= GROUP - size.tills_in_ten => Self::Till,
            _ => Self::Library,
        }
    }
}

pub(crate) const fn has_slow_line(terminal: u32) -> bool {
    terminal % SLOW_ONE_IN == SLOW_ONE_IN - 1
}

/// The two gateways that a terminal knows, the preferred one first. Each gateway gets the same mix.
pub(crate) fn gateways(terminal: u32, all: &[String]) -> Vec<String> {
    let first = (terminal / GROUP) as usize % all.len();
    let known = all.iter().cycle().skip(first).take(all.len().min(2));
    known.cloned().collect()
}
