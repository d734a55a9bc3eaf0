//! Converts the rows of a shard's state, and counts what they hold.
//!
//! Values have the same envelope as today, with a protobuf message in it. Keys are the same as today, except that those of
//! citizens lack the epoch of the pepper.

use std::collections::BTreeMap;

use prost::Message;
use quorate_core::codec::{self, Stored};
use quorate_core::keys::{self, StateKind};
use quorate_core::ledger::{self, Watermark};
use quorate_proto::counts::SoldUnits;
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{CitizenKey, ProgramId};
use quorate_proto::program::Program;

use super::fields::{parse, valid};
use super::{citizen, program, shard, site, stored};
use crate::migrate::recount::Counts;
use crate::storage::Row;

/// Converts the rows of one shard, which must be passed in key order.
#[derive(Default)]
pub(crate) struct RowConverter {
    /// They come before the citizens.
    programs: BTreeMap<ProgramId, Program>,
    /// Taken from the old values, before they are converted.
    pub(crate) counts: Counts,
}

impl RowConverter {
    /// The rows that replace an old one.
    pub(crate) fn convert(&mut self, key: &[u8], value: Vec<u8>) -> Result<Vec<Row>, DecodeError> {
        if let Some((person, program)) = citizen_of(key) {
            return self.convert_citizen(&person, program, value);
        }
        let value = match valid("key", StateKind::of(key))? {
            // Raft's own record has not changed.
            StateKind::Applied => value,
            StateKind::Facts => recode(value, shard::facts)?,
            StateKind::Program => recode(value, |old| {
                let program = program::program(old)?;
                self.programs.insert(program.id(), program.clone());
                Ok(program)
            })?,
            StateKind::ClusterView => recode(value, shard::view)?,
            StateKind::Watermark => recode(value, |stored::Watermark { seq }| {
                Ok(Watermark {
                    seq,
                    ahead: Vec::new(),
                })
            })?,
            StateKind::DayCounts => recode(value, shard::day_counts)?,
            StateKind::ShadowCounts => recode(value, shard::shadow_counts)?,
            StateKind::Retired => recode(value, |stored::RetiredUnits { sold, voided }| {
                self.counts.units_voided += voided;
                Ok(SoldUnits { sold, voided })
            })?,
            StateKind::Site => recode(value, |old| {
                self.counts.sites += 1;
                site::record(old)
            })?,
            StateKind::Stock => recode(value, |old: stored::StockRecord| {
                self.counts.units_on_hand += old.on_hand;
                Ok(site::stock(old))
            })?,
            StateKind::StockJournal => recode(value, site::journal)?,
            StateKind::SiteSale | StateKind::OverQuotaSale => recode(value, site::sale)?,
            StateKind::Outbox => recode(value, |old| {
                self.counts.outbox_rows += 1;
                site::outbox_row(old)
            })?,
            // Format 1 has no other kinds.
            _ => return valid("key", None),
        };
        Ok(vec![(key.to_vec(), value)])
    }

    fn convert_citizen(
        &mut self,
        person: &CitizenKey,
        program: &str,
        value: Vec<u8>,
    ) -> Result<Vec<Row>, DecodeError> {
        let id = parse("program", program)?;
        let program = valid("program", self.programs.get(&id))?;
        let old: stored::CitizenRecord = codec::open("citizen record", value)?;
        self.counts.citizens += 1;
        for sale in &old.sales {
            let is_voided = sale
                .void_attempts
                .iter()
                .any(|attempt| attempt.refusal == 0);
            self.counts.sales += 1;
            self.counts.units += u64::from(sale.quantity);
            self.counts.units_voided += u64::from(sale.quantity) * u64::from(is_voided);
        }
        let rows = ledger::citizen_rows(keys::citizen(person, &id), citizen::record(old)?, program);
        let rows = rows.map_err(|why| DecodeError::invalid("citizen record", why))?;
        Ok(rows.into_iter().collect())
    }
}

/// Decodes an old value, converts it, and encodes the result.
fn recode<Old: Message + Default, New: Stored>(
    value: Vec<u8>,
    convert: impl FnOnce(Old) -> Result<New, DecodeError>,
) -> Result<Vec<u8>, DecodeError> {
    Ok(codec::encode(&convert(codec::open(New::NAME, value)?)?))
}

/// The person and the program of a key `0x01 ‖ first half of the hash (8) ‖ 0x01 ‖ second half (8) ‖ program id`.
fn citizen_of(key: &[u8]) -> Option<(CitizenKey, &str)> {
    let (first_half, rest) = key.strip_prefix(&[0x01])?.split_at_checked(8)?;
    let (second_half, program) = rest.strip_prefix(&[0x01])?.split_at_checked(8)?;
    let hash = [first_half, second_half].concat().try_into().ok()?;
    Some((CitizenKey::new(hash), std::str::from_utf8(program).ok()?))
}
