//! A scenario, as `proto/vectors/scenarios.json` has it.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

const VECTORS: &str = include_str!("../../../../proto/vectors/scenarios.json");

#[derive(Deserialize)]
pub(crate) struct Vectors {
    /// Program files, by their id.
    pub(crate) programs: BTreeMap<String, Value>,
    scenarios: Vec<Scenario>,
}

/// The events at one site, and what must hold after them.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Such as `long-outage`.
    pub name: String,
    pub(crate) rule: String,
    pub(crate) program: String,
    /// `None`: the program's first.
    pub(crate) product: Option<String>,
    pub(crate) customers: BTreeMap<String, Shown>,
    /// The number of its first customer, so that a seed always has the same people.
    #[serde(skip)]
    pub(crate) first_holder: Option<u64>,
    pub(crate) steps: Vec<Step>,
    /// `None` in a random scenario, where the ledger must have whatever was handed over.
    pub(crate) ledger: Option<BTreeMap<String, String>>,
    /// Sales for which a problem may take the place of the right quantity.
    #[serde(default)]
    pub(crate) or_problem: Vec<String>,
}

/// How a customer is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Shown {
    Card,
    Id,
    /// By an ID that the register does not have.
    Unregistered,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Step {
    /// The terminal, from 1.
    #[serde(default = "first")]
    pub(crate) at: u8,
    #[serde(flatten)]
    pub(crate) event: Event,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Event {
    Order(Order),
    Settle {
        sale: String,
        quantity: String,
    },
    Finish {
        sale: String,
        quantity: String,
    },
    Undo {
        sale: String,
    },
    Correct {
        sale: String,
    },
    Repeat,
    HandIn,
    Save,
    HandInFile,
    Look {
        open: Vec<String>,
    },
    Link {
        state: Link,
    },
    PowerCut,
    SetClock {
        wrong_by_minutes: i64,
        power_cut: bool,
    },
    Lose,
    BuyElsewhere {
        customer: String,
        quantity: String,
    },
    Hold {
        customer: String,
    },
    Release {
        customer: String,
    },
    Block {
        customer: String,
    },
    Suspend,
    Resume,
    HoursPass {
        hours: u32,
    },
    Backup,
    Restore,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Order {
    pub(crate) customer: String,
    pub(crate) quantity: String,
    #[serde(default)]
    pub(crate) or_less: bool,
    pub(crate) sale: Option<String>,
    #[serde(default)]
    pub(crate) power_cut: bool,
    pub(crate) expect: Option<Expected>,
    /// The seed of a clerk who does not wait for the screen.
    pub(crate) haste: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Expected {
    Refused,
    #[serde(untagged)]
    Granted {
        granted: String,
        on_paper: bool,
    },
}

/// The state of the link between a terminal and the gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Link {
    Up,
    Far,
    Slow,
    Deaf,
    Silent,
    Down,
}

impl Link {
    pub(crate) const fn works(self) -> bool {
        matches!(self, Self::Up | Self::Far | Self::Slow)
    }
}

impl Event {
    /// Whether it happens to the whole cluster, and so to every scenario that is under way.
    pub(crate) const fn is_shared(&self) -> bool {
        matches!(self, Self::HoursPass { .. } | Self::Backup | Self::Restore)
    }
}

impl Scenario {
    pub(crate) fn shared_events(&self) -> Vec<&Event> {
        let events = self.steps.iter().map(|step| &step.event);
        events.filter(|event| event.is_shared()).collect()
    }
}

/// The written scenarios.
#[must_use]
pub fn written() -> Vec<Scenario> {
    vectors().scenarios
}

pub(crate) fn vectors() -> Vectors {
    serde_json::from_str(VECTORS).expect("the vectors are valid")
}

const fn first() -> u8 {
    1
}
