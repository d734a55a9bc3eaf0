//! One citizen's part of a history: requests with their attempts, the table of sales, and operations.
//!
//! An operation is a read, or all attempts of one request. Windows are computed here once, so that searches only add up
//! quantities.

mod attempts;
mod operation;

use quorate_proto::{ids::RequestId, sale::Window};

pub(crate) use self::{
    attempts::{Request, fits, is_answered_read, requests},
    operation::{Act, Answer, Mismatch, Operation, Stamp},
};
use crate::{
    calendar::{Calendar, Frame},
    history::{Call, Record},
    model::{Sale, Terms},
};

/// Data of a run that all citizens share.
#[derive(Clone, Debug)]
pub(crate) struct Run<'r> {
    pub(crate) calendar: Calendar<'r>,
    /// Every window in a verdict of the run, after a time inside it; `None`: closed.
    pub(crate) windows: &'r [(i64, Option<Window>)],
}

/// One citizen's part of a history.
pub(crate) struct Case<'h> {
    pub(crate) citizen: u64,
    pub(crate) born: Option<u16>,
    /// Index in the history, and the record; in the order of the history.
    pub(crate) records: &'h [(usize, &'h Record)],
    /// Ascending by id. A sale and a slip with the same id are two requests.
    pub(crate) requests: Vec<Request<'h>>,
    /// Earlier decisions of requests that were decided again; see [`crate::refusals`].
    forgotten: Vec<Request<'h>>,
    /// Every requested sale, ascending by id.
    ids: Vec<RequestId>,
    pub(crate) sales: Vec<Sale>,
}

impl<'h> Case<'h> {
    pub(crate) fn new(citizen: u64, born: Option<u16>, records: &'h [(usize, &'h Record)]) -> Self {
        let mut requests = requests(records);
        let forgotten = attempts::split_off_forgotten(&mut requests, records);
        let mut case = Self {
            citizen,
            born,
            records,
            requests,
            forgotten,
            ids: Vec::new(),
            sales: Vec::new(),
        };
        case.list_sales();
        case
    }

    /// Lists every sale and slip. The time of a sale is that of its answer.
    fn list_sales(&mut self) {
        for request in &self.requests {
            let (quantity, at_ms) = match *request.call {
                Call::Sell { quantity, .. } => {
                    let verdict = request.verdict().filter(|verdict| verdict.granted());
                    (quantity, verdict.map(|verdict| verdict.decided_ms))
                }
                Call::Slip {
                    quantity, sold_ms, ..
                } => (quantity, Some(sold_ms)),
                _ => continue,
            };
            if self.ids.last() == Some(&request.id) {
                // Tried online, then sold on paper. A sale granted online keeps its time.
                if let Some(known) = self.sales.last_mut() {
                    known.at_ms = known.at_ms.or(at_ms);
                }
                continue;
            }
            self.ids.push(request.id);
            self.sales.push(Sale { quantity, at_ms });
        }
    }

    /// Every request, once for each of its decisions.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = &Request<'h>> {
        self.forgotten.iter().chain(&self.requests)
    }

    /// The index of a sale in the table.
    pub(crate) fn sale(&self, id: RequestId) -> Option<usize> {
        self.ids.binary_search(&id).ok()
    }

    pub(crate) fn sale_id(&self, sale: usize) -> RequestId {
        self.ids[sale]
    }

    /// Every request with this id: a sale, a slip, or both.
    pub(crate) fn sale_requests(&self, id: RequestId) -> &[Request<'h>] {
        let from = self.requests.partition_point(|request| request.id < id);
        let same = self.requests[from..].partition_point(|request| request.id == id);
        &self.requests[from..from + same]
    }

    /// The rule at a time, Unix milliseconds. `answered`: the window in the answer, if it has one.
    pub(crate) fn terms(&self, run: &mut Run<'_>, at_ms: i64, answered: Option<Window>) -> Terms {
        let (rule, window) = match run.calendar.frame(at_ms) {
            Frame::Closed => {
                return Terms {
                    closed: true,
                    ..Terms::default()
                };
            }
            Frame::Open { rule, window } => (rule, Some(window)),
            Frame::AsAnswered { rule } => {
                let known = || {
                    let mut windows = run.windows.iter().filter_map(|(_, window)| *window);
                    windows.find(|window| window.contains(at_ms))
                };
                (rule, answered.or_else(known))
            }
        };
        let inside = |sale: &Sale| match (sale.at_ms, window) {
            (Some(at_ms), Some(window)) => window.contains(at_ms),
            _ => true,
        };
        let places = self.sales.iter().enumerate();
        Terms {
            closed: false,
            limit: rule.limit_for(self.born),
            single_visit: rule.single_visit,
            may_deny: rule.may_deny.clone(),
            counted: places
                .filter(|(_, sale)| inside(sale))
                .map(|(place, _)| place)
                .collect(),
        }
    }
}
