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
    /// A denial takes 2.5 s
    LateAnswer,
    /// A customer who was denied returns in an outage, after the terminal was killed
    OfflineRefusal,
    /// A customer returns in an outage until the ration is used, and the terminal is killed meanwhile
    OfflineLimit,
    /// With --pump: both gateways are gone when the sale is settled, and the terminal is killed before they return
    LostSettlement,
    /// With --pump: a settlement is refused as too late
    LateSettlement,
    /// The device is revoked, and then both gateways are gone
    Revocation,
}

impl Scene {
    /// Whether a terminal for this wish can get into it.
    pub(super) fn applies_to(self, wish: Wish) -> bool {
        let needs_pump = matches!(
            self,
            Self::SettledSale | Self::LostSettlement | Self::LateSettlement
        );
        !needs_pump || wish == Wish::Fuel
    }

    /// Whether its customer comes more than once.
    pub(super) const fn has_returns(self) -> bool {
        matches!(self, Self::OfflineRefusal | Self::OfflineLimit)
    }

    /// Whether its customer has bought the whole ration at another site.
    pub(super) const fn begins_elsewhere(self) -> bool {
        matches!(self, Self::Denial | Self::LateAnswer | Self::OfflineRefusal)
    }
}

/// As on the command line.
impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no scene is hidden");
        f.write_str(value.get_name())
    }
}
