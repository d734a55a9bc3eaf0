//! Samples of one cluster version: a story that uses every new field, with all that it logs, answers and stores.

use quorate_core::codec;
use quorate_proto::{
    command::{Batch, CommandBody},
    encoding,
    outcome::Outcome,
    query::{Answer, Query},
};

use crate::common::{NINE_MS, Shard, citizen, command, mask};

pub(crate) struct Story {
    pub(crate) commands: Vec<CommandBody>,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) queries: Vec<Query>,
    pub(crate) answers: Vec<Answer>,
    pub(crate) shard: Shard,
}

impl Story {
    /// With the rows of the shard, now and after the sales were erased.
    pub(crate) fn encoded(mut self) -> Vec<(&'static str, Vec<u8>)> {
        let mut values = Vec::new();
        values.extend(self.batches().map(|it| ("batch", codec::encode(&it))));
        values.extend(
            self.outcomes
                .iter()
                .map(|it| ("outcome", encoding::encode(it))),
        );
        values.extend(
            self.queries
                .iter()
                .map(|it| ("query", encoding::encode(it))),
        );
        values.extend(
            self.answers
                .iter()
                .map(|it| ("answer", encoding::encode(it))),
        );
        for (key, value) in self.shard.rows.clone() {
            values.extend([("key", key), ("value", value)]);
        }
        self.shard.pass_days(90);
        let record = &self.shard.rows[&quorate_core::keys::citizen(&citizen(1), &mask())];
        values.push(("citizen-with-totals", record.clone()));
        values
    }

    pub(crate) fn batches(&self) -> impl Iterator<Item = Batch> {
        self.commands.iter().map(|body| Batch {
            time_ms: NINE_MS,
            commands: vec![command(body.clone())],
        })
    }
}
