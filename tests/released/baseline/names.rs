//! All values of the enumerations that commands print outside of messages. A tour sees only some of them.

use quorate_proto::{status::ErrorReason, v1::DenialReason};
use quorate_tables::level::Level;
use serde_json::json;

use super::{facts::Facts, protos::DESCRIPTORS};

pub(crate) fn add(facts: &mut Facts) {
    for reason in ErrorReason::ALL {
        let name = json!(reason.name());
        facts.add("a failure .error.reason", format!("may be {name}"));
        facts.add("load .not_answered", format!("may have the key {name}"));
    }
    let denials = DESCRIPTORS.get_enum_by_name("quorate.v1.DenialReason");
    for value in denials.iter().flat_map(|denials| denials.values()) {
        let reason = DenialReason::try_from(value.number()).expect("it is in the descriptor");
        let name = json!(reason.short_name());
        facts.add("load .sales.denied", format!("may have the key {name}"));
    }
    for level in Level::ALL {
        facts.add("replay .levels[].level", format!("may be {}", json!(level)));
    }
}
