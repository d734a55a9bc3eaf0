//! Turns checks, sales and lists into the records of a history.

use quorate_client::{ReadError, RequestId, WriteError, v1};

use crate::{
    Holders, Sale,
    history::{Call, Enrolled, Fact, History, Order, Record, Reply, Row, answers::Answers},
    model,
};

/// Who has made a call, and when.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The index of its site.
    pub site: u64,
    /// When the call started, on the clock of the history.
    pub start_us: u64,
    /// When the reply arrived.
    pub end_us: u64,
}

impl Holders {
    /// A history of their program, without calls.
    #[must_use]
    pub fn history(&self) -> History {
        History::new(model::program(self.program()))
    }

    /// Adds what the checker must know about these holders: their first rows, and what rules read from their IDs.
    pub fn describe(&self, holders: impl IntoIterator<Item = u64>, history: &mut History) {
        history.facts.extend(holders.into_iter().map(|index| {
            let holder = self.get(index);
            let row = self.have_rows().then(|| Row {
                class: holder.entitlement.class.to_string(),
                members: holder.entitlement.members,
                until: None,
                then: None,
            });
            Fact::Enrolled(Enrolled {
                holder: index,
                row,
                born: holder.claims.birth_year,
                id_digit: holder.claims.id_digit,
            })
        }));
    }

    /// The record of a list of a holder's sales.
    #[must_use]
    pub fn listed(
        &self,
        by: Caller,
        holder: u64,
        answer: &Result<v1::ListSalesResponse, ReadError>,
    ) -> Record {
        by.record(holder, Call::List, self.answers().listed(answer))
    }

    pub(crate) fn answers(&self) -> Answers {
        let program = self.program();
        Answers {
            single_product: (!program.takes_lines()).then(|| program.first_product()),
        }
    }
}

impl Sale {
    /// The record of a check.
    #[must_use]
    pub fn checked(&self, by: Caller, answer: &Result<v1::Verdict, ReadError>) -> Record {
        let order = self.ordered();
        let reply = self.answers.checked(&order, answer);
        by.record(self.holder, Call::Check(order), reply)
    }

    /// The record of an attempt to sell.
    #[must_use]
    pub fn recorded(
        &self,
        by: Caller,
        request: RequestId,
        answer: &Result<v1::RecordResponse, WriteError>,
    ) -> Record {
        let order = self.ordered();
        let reply = self.answers.recorded(&order, answer);
        by.record(self.holder, Call::Sell { request, order }, reply)
    }

    fn ordered(&self) -> Order {
        Order {
            card: self.card,
            ..Order::of(self.goods.product, model::decimal(self.goods.amount()))
        }
    }
}

impl Caller {
    const fn record(self, holder: u64, call: Call, reply: Reply) -> Record {
        Record {
            site: Some(self.site),
            start_us: self.start_us,
            end_us: self.end_us,
            holder,
            call,
            reply,
        }
    }
}
