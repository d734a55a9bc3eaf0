//! The storage protos are in every Raft log, and nodes and gateways of two releases exchange the internal ones during an upgrade.
//!
//! `protos.txt` has both as the last release had them. No upgrade step can excuse a difference. Delete a line only for an
//! internal call or field that the last release never sends or reads.

use anyhow::ensure;

use super::super::baseline::{facts::Facts, protos, record};

#[test]
fn stored_and_internal_messages_keep_their_numbers_and_types() -> anyhow::Result<()> {
    let today = protos::facts(&["quorate.storage.v1", "quorate.internal.v1"]);
    record::write_if_recording("stored/protos.txt", &today)?;
    let breaks = Facts::parse(include_str!("protos.txt")).breaks(&today);
    ensure!(
        breaks.is_empty(),
        "the last release stores or sends these; restore them: {breaks:#?}"
    );
    Ok(())
}
