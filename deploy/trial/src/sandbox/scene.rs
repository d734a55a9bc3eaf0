//! The scenes that the sandbox plays.

use std::fmt;

use clap::ValueEnum;

use super::wish::Wish;

/// A situation at the counter. Scenes are played in this order, because a revocation is final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Scene {
    /// An ordinary customer
    Sale,
    /// A customer who has bought the whole ration elsewhere
    Denial,
    /// A sale is recorded, but the connection breaks; another one gets OUTCOME_UNKNOWN
    LostAnswer,
    /// An answer is lost, and the sale is undone before the terminal asks again
    UndoneSale,
    /// With --pump: an answer is lost, and the sale is settled before the terminal asks again
    SettledSale,
    /// The session has expired
    ExpiredSession,
    /// The gateways are overloaded
    Overload,
    /// The gateway in use is gone
    DeadGateway,
    /// The terminal has looked up too many people
    LookUps,
    /// Both gateways are gone, and the terminal is killed before they return
    Outage,
    /// The device is revoked, and then both gateways are gone
    Revocation,
}

impl Scene {
    /// Whether a terminal for this wish can get into it.
    pub(super) fn applies_to(self, wish: Wish) -> bool {
        self != Self::SettledSale || wish == Wish::Fuel
    }
}

/// As on the command line.
impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no scene is hidden");
        f.write_str(value.get_name())
    }
}
