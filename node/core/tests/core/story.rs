//! Samples of one cluster version: a story that uses every new field, with all that it logs, answers and stores.

use crate::{common::*, samples};

pub(crate) struct Story {
    pub(crate) commands: Vec<CommandBody>,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) queries: Vec<Query>,
    pub(crate) answers: Vec<Answer>,
    pub(crate) shard: Shard,
}

impl Story {
    /// Ends a story with these queries. The shard has decided the commands already.
    pub(crate) fn asking(
        queries: Vec<Query>,
        shard: Shard,
        commands: Vec<CommandBody>,
        outcomes: Vec<Outcome>,
    ) -> Self {
        Self {
            commands,
            outcomes,
            answers: queries.iter().map(|query| shard.answer(query)).collect(),
            queries,
            shard,
        }
    }

    /// With the rows of the shard, now and after the sales were erased.
    pub(crate) fn encoded(mut self) -> Vec<(&'static str, Vec<u8>)> {
        let batch = |body| ("batch", codec::encode(&batch_of(NINE_MS, body)));
        let mut values: Vec<_> = self.commands.into_iter().map(batch).collect();
        values.extend(samples::sent("outcome", &self.outcomes));
        values.extend(samples::sent("query", &self.queries));
        values.extend(samples::sent("answer", &self.answers));
        for (key, value) in self.shard.rows.clone() {
            values.extend([("key", key), ("value", value)]);
        }
        self.shard.pass_days(90);
        let record = &self.shard.rows[&record_key(1)];
        values.push(("citizen-with-totals", record.clone()));
        values
    }
}
