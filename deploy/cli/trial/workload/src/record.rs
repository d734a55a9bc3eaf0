//! Turns checks, sales and lists into the records of a history, in the format of their program.

use quorate_check::{
    AnyHistory, AnyRecord,
    extended::{
        answers,
        history::{Call, Enrolled, Fact, Order, Record, Reply, Row},
    },
    facts, history as plain,
};
use quorate_client::{ReadError, RequestId, WriteError, v1};

use crate::{Holders, Sale, model};

/// Who has made a call, and when.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// Calls of one client do not overlap.
    pub client: u32,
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
    pub fn history(&self) -> AnyHistory {
        model::empty_history(self.program())
    }

    /// Adds what the checker must know about these holders: their first rows, and what rules read from their IDs.
    pub fn describe(&self, holders: impl IntoIterator<Item = u64>, history: &mut AnyHistory) {
        let holders = holders.into_iter().map(|index| (index, self.get(index)));
        match history {
            AnyHistory::Plain(history) => {
                if history
                    .rules
                    .rules
                    .iter()
                    .any(|rule| !rule.birth_year_limits.is_empty())
                {
                    history.facts.extend(holders.filter_map(|(citizen, it)| {
                        it.claims
                            .birth_year
                            .map(|year| facts::Fact::Born { citizen, year })
                    }));
                }
            }
            AnyHistory::Extended(history) => history.facts.extend(holders.map(|(holder, it)| {
                let row = Row {
                    class: it.entitlement.class.to_string(),
                    members: it.entitlement.members,
                    until: None,
                    then: None,
                };
                Fact::Enrolled(Enrolled {
                    holder,
                    row: self.have_rows().then_some(row),
                    born: it.claims.birth_year,
                    id_digit: it.claims.id_digit,
                })
            })),
        }
    }

    /// The record of a list of a holder's sales.
    #[must_use]
    pub fn listed(
        &self,
        by: Caller,
        holder: u64,
        answer: &Result<v1::ListSalesResponse, ReadError>,
    ) -> AnyRecord {
        if self.program().takes_lines() {
            by.with_lines(holder, Call::List, answers::listed(answer))
        } else {
            by.plain(holder, plain::Call::List, plain::answers::listed(answer))
        }
    }
}

impl Sale {
    /// The record of a check.
    #[must_use]
    pub fn checked(&self, by: Caller, answer: &Result<v1::Verdict, ReadError>) -> AnyRecord {
        if self.order.is_plain() {
            let call = plain::Call::Check {
                quantity: self.goods.steps,
            };
            by.plain(self.holder, call, plain::answers::checked(answer))
        } else {
            by.with_lines(
                self.holder,
                Call::Check(self.ordered()),
                answers::checked(answer),
            )
        }
    }

    /// The record of an attempt to sell.
    #[must_use]
    pub fn recorded(
        &self,
        by: Caller,
        request: RequestId,
        answer: &Result<v1::RecordResponse, WriteError>,
    ) -> AnyRecord {
        if self.order.is_plain() {
            let call = plain::Call::Sell {
                request,
                quantity: self.goods.steps,
            };
            by.plain(self.holder, call, plain::answers::recorded(answer))
        } else {
            let order = self.ordered();
            by.with_lines(
                self.holder,
                Call::Sell { request, order },
                answers::recorded(answer),
            )
        }
    }

    fn ordered(&self) -> Order {
        Order {
            lines: vec![(
                self.goods.product.to_string(),
                model::decimal(self.goods.amount()),
            )],
            card: self.card,
            ..Order::default()
        }
    }
}

impl Caller {
    const fn plain(self, citizen: u64, call: plain::Call, reply: plain::Reply) -> AnyRecord {
        let Self {
            client,
            start_us,
            end_us,
            ..
        } = self;
        AnyRecord::Plain(plain::Record {
            client,
            start_us,
            end_us,
            citizen,
            call,
            reply,
        })
    }

    const fn with_lines(self, holder: u64, call: Call, reply: Reply) -> AnyRecord {
        let Self {
            site,
            start_us,
            end_us,
            ..
        } = self;
        AnyRecord::Extended(Record {
            site: Some(site),
            start_us,
            end_us,
            holder,
            call,
            reply,
        })
    }
}
