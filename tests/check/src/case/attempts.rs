//! Requests with all their attempts.

use quorate_proto::{ids::RequestId, sale::VoidRefusal};

use crate::{
    history::{Call, Record, Reply, Verdict},
    refusals::{self, Answered, Attempt, Kept, RefusalList},
};

/// All attempts of one request.
#[derive(Clone, Debug)]
pub(crate) struct Request<'h> {
    pub(crate) id: RequestId,
    pub(crate) call: &'h Call,
    /// Attempts with their indexes in the history, in its order.
    pub(crate) attempts: Vec<(usize, &'h Record)>,
    /// Start of the first attempt that may have changed something.
    pub(crate) start_us: u64,
    /// End of the first attempt with an answer.
    pub(crate) answered_us: Option<u64>,
    /// The attempt with the original answer, or with a repeated one if the original is unknown.
    pub(crate) answer: Option<(usize, &'h Record)>,
    /// Whether `answer` is the original answer.
    pub(crate) fresh: bool,
    /// Whether an attempt ended without an answer.
    pub(crate) maybe_done: bool,
}

impl<'h> Request<'h> {
    pub(crate) fn verdict(&self) -> Option<&'h Verdict> {
        match &self.answer?.1.reply {
            Reply::Verdict(verdict) => Some(verdict),
            _ => None,
        }
    }

    /// Whether the sale is known to be recorded.
    pub(crate) fn is_recorded(&self) -> bool {
        match self.answer.map(|(_, record)| &record.reply) {
            Some(Reply::Verdict(verdict)) => verdict.granted(),
            Some(Reply::HandedIn(reply)) => reply.recorded(),
            _ => false,
        }
    }

    /// Whether it is an operation: it was answered or may have been done, and is not a rejected slip.
    pub(crate) fn is_operation(&self) -> bool {
        match self.answer.map(|(_, record)| &record.reply) {
            Some(Reply::HandedIn(reply)) => reply.recorded(),
            Some(_) => true,
            None => self.maybe_done,
        }
    }

    /// Whether it may be recorded, according to its own attempts.
    pub(crate) fn may_be_recorded(&self) -> bool {
        self.is_recorded() || (self.answer.is_none() && self.maybe_done)
    }
}

/// Requests of one citizen, ascending by id. A sale and a slip with the same id are two requests.
pub(crate) fn requests<'h>(records: &[(usize, &'h Record)]) -> Vec<Request<'h>> {
    let mut sorted: Vec<(RequestId, u8, usize)> = records
        .iter()
        .enumerate()
        .filter_map(|(at, (_, record))| Some((record.call.request()?, rank(&record.call), at)))
        .collect();
    sorted.sort_unstable();
    let mut requests: Vec<Request<'h>> = Vec::with_capacity(sorted.len());
    for (id, rank_of, at) in sorted {
        let (place, record) = records[at];
        match requests.last_mut() {
            Some(last) if last.id == id && rank(last.call) == rank_of => last.add(place, record),
            _ => requests.push(Request::new(id, &record.call, &[(place, record)])),
        }
    }
    requests
}

/// Leaves each request its last decision, and returns the earlier ones, which the ledger has forgotten.
pub(crate) fn split_off_forgotten<'h>(
    requests: &mut [Request<'h>],
    records: &[(usize, &'h Record)],
) -> Vec<Request<'h>> {
    let mut forgotten = Vec::new();
    for request in requests.iter_mut().filter(|it| it.attempts.len() > 1) {
        let (id, call) = (request.id, request.call);
        let earlier = refusals::split_off_forgotten(&mut request.attempts, records);
        forgotten.extend(earlier.iter().map(|it| Request::new(id, call, it)));
        *request = Request::new(id, call, &request.attempts);
    }
    forgotten
}

fn rank(call: &Call) -> u8 {
    match call {
        Call::Sell { .. } => 0,
        Call::Slip { .. } => 1,
        Call::Void { .. } => 2,
        Call::Correct { .. } => 3,
        Call::Check { .. } | Call::List => 4,
    }
}

/// Whether it is an answered read, which is an operation by itself.
pub(crate) fn is_answered_read(record: &Record) -> bool {
    record.call.request().is_none() && record.reply.position().is_some() && fits(record)
}

/// Whether the call can have such a reply.
pub(crate) fn fits(record: &Record) -> bool {
    match (&record.call, &record.reply) {
        (_, Reply::NotDone { .. } | Reply::Unknown { .. })
        | (Call::Check { .. } | Call::Sell { .. }, Reply::Verdict(_))
        | (Call::Void { .. } | Call::Correct { .. }, Reply::Voided(_))
        | (Call::Slip { .. }, Reply::HandedIn(_))
        | (Call::List, Reply::Listed(_)) => record.start_us <= record.end_us,
        _ => false,
    }
}

impl Attempt for Record {
    fn list(&self) -> Option<RefusalList> {
        match self.call {
            Call::Sell { .. } => Some(RefusalList::Denials),
            Call::Void { sale, .. } | Call::Correct { sale, .. } => {
                Some(RefusalList::VoidsOf { sale })
            }
            Call::Slip { .. } | Call::Check { .. } | Call::List => None,
        }
    }

    fn answered(&self) -> Option<Answered> {
        let (kept, decided_ms) = match &self.reply {
            Reply::Verdict(it) if it.granted() => (Kept::Always, Some(it.decided_ms)),
            Reply::Verdict(it) => (Kept::InList, Some(it.decided_ms)),
            Reply::Voided(it) => match it.refused {
                None => (Kept::Always, Some(it.decided_ms)),
                Some(VoidRefusal::SaleNotFound) => (Kept::Never, Some(it.decided_ms)),
                Some(_) => (Kept::InList, Some(it.decided_ms)),
            },
            Reply::HandedIn(it) if it.recorded() => (Kept::Always, None),
            Reply::HandedIn(_) => (Kept::Never, None),
            Reply::Listed(_) | Reply::NotDone { .. } | Reply::Unknown { .. } => return None,
        };
        Some(Answered {
            kept,
            decided_ms,
            repeated: self.reply.repeated(),
            position: self.reply.position()?,
        })
    }

    fn is_unknown(&self) -> bool {
        matches!(self.reply, Reply::Unknown { .. })
    }

    fn has_content_of(&self, other: &Self) -> bool {
        self.call == other.call
    }
}

impl<'h> Request<'h> {
    fn new(id: RequestId, call: &'h Call, attempts: &[(usize, &'h Record)]) -> Self {
        let mut request = Self {
            id,
            call,
            attempts: Vec::with_capacity(attempts.len()),
            start_us: u64::MAX,
            answered_us: None,
            answer: None,
            fresh: false,
            maybe_done: false,
        };
        for &(place, record) in attempts {
            request.add(place, record);
        }
        request
    }

    fn add(&mut self, place: usize, record: &'h Record) {
        self.attempts.push((place, record));
        match &record.reply {
            Reply::NotDone { .. } => return,
            Reply::Unknown { .. } => self.maybe_done = true,
            _ if !fits(record) => return,
            reply => {
                let fresh = !reply.repeated();
                if self.answer.is_none() || (fresh && !self.fresh) {
                    self.answer = Some((place, record));
                    self.fresh = fresh;
                }
                let answered_us = self.answered_us.get_or_insert(record.end_us);
                *answered_us = record.end_us.min(*answered_us);
            }
        }
        self.start_us = self.start_us.min(record.start_us);
    }
}
