//! The records of a batch are read together, and that changes no result.

use std::cell::RefCell;

use quorate_core::{CoreError, Overlay, ReadError, RowRead, StateReader, VisitRow};

use crate::common::*;

/// Notes the keys of each read, and cannot read the record of citizen 9.
struct Disk {
    shard: Shard,
    reads: RefCell<Vec<Vec<Vec<u8>>>>,
}

impl Disk {
    fn new() -> Self {
        let mut shard = Shard::new(2, 2);
        shard.sell(100, 1, 1);
        let reads = RefCell::default();
        Self { shard, reads }
    }

    /// Applies the entries as a replica does that has fallen behind: all before any is written.
    fn apply(&self, entries: Vec<Vec<Command>>) -> Result<Vec<Outcome>, CoreError> {
        let (mut overlay, mut outcomes) = (Overlay::new(self), Vec::new());
        for commands in entries {
            let time_ms = self.shard.now_ms;
            let batch = Batch { time_ms, commands };
            outcomes.extend(ledger::apply_batch(&mut overlay, SHARD, version(), &batch)?);
        }
        Ok(outcomes)
    }

    fn read(&self, key: &[u8]) -> RowRead {
        if key == record_key(9) {
            return Err(ReadError::new("wrong checksum"));
        }
        StateReader::get(&self.shard.rows, key)
    }
}

impl StateReader for Disk {
    fn get(&self, key: &[u8]) -> RowRead {
        self.get_many(&[key]).remove(0)
    }

    fn get_many(&self, keys: &[&[u8]]) -> Vec<RowRead> {
        let read = keys.iter().map(|key| key.to_vec());
        self.reads.borrow_mut().push(read.collect());
        keys.iter().map(|key| self.read(key)).collect()
    }

    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError> {
        self.shard.rows.scan(first, end, visit)
    }
}

/// One unit for each of these citizens.
fn sales(first_id: u64, citizens: &[u64]) -> Vec<Command> {
    let sales = (first_id..).zip(citizens);
    sales
        .map(|(id, who)| command(sale(id, *who, 1, 1)))
        .collect()
}

#[test]
fn a_batch_reads_its_records_at_once() {
    let disk = Disk::new();
    disk.apply(vec![sales(1, &[3, 1, 2, 1])]).unwrap();
    let mut records = vec![record_key(1), record_key(2), record_key(3)];
    records.sort();
    let mut reads = disk.reads.into_inner();
    reads.retain(|keys| keys.iter().any(|key| records.contains(key)));
    assert_eq!(reads, [records]);
}

#[test]
fn a_sale_sees_those_before_it_that_are_not_written_yet() {
    let entries = vec![sales(1, &[1, 1, 2, 2]), sales(5, &[2, 3])];
    let outcomes = Disk::new().apply(entries).unwrap().into_iter();
    let granted = outcomes.map(|it| recorded(it).verdict.denied.is_none());
    assert_eq!(
        Vec::from_iter(granted),
        [true, false, true, true, false, true]
    );
}

#[test]
fn a_damaged_record_is_an_error_if_a_command_needs_it() {
    let mut commands = sales(1, &[2, 9]);
    let damaged = CoreError::Read(ReadError::new("wrong checksum"));
    assert_eq!(Disk::new().apply(vec![commands.clone()]), Err(damaged));

    commands[1].epoch = Epoch(77);
    let outcomes = Disk::new().apply(vec![commands]).unwrap();
    assert!(matches!(
        outcomes[..],
        [Outcome::Record(_), Outcome::Error(_)]
    ));
}
