//! What happened in a run: at the counter, on the wire and in the ledger. Pure.
//!
//! Invariant: it holds no text that came from the terminal, so it cannot hold the ID of a real person.

use std::time::Duration;

use quorate_proto::{
    ids::RequestId,
    national_id,
    status::ErrorReason,
    v1::{SlipOutcome, SlipRejection},
};

use super::{scene::Scene, wish::Wish};

/// Everything that the judge knows. Each list is in the order of time, and times are monotonic.
#[derive(Clone, Debug, Default)]
pub(super) struct Transcript {
    pub(super) wish: Wish,
    pub(super) visits: Vec<Visit>,
    /// What the terminal did with customers who came again, in an outage.
    pub(super) returns: Vec<(Customer, Served)>,
    pub(super) calls: Vec<Call>,
    pub(super) uploads: Vec<Upload>,
    /// The customers during whose visit the terminal has settled a sale with nothing.
    pub(super) got_nothing: Vec<Customer>,
    /// After this many visits, the terminal was last asked to upload its slips.
    pub(super) visits_settled: usize,
    /// Why the remaining scenes were not played.
    pub(super) stopped_by: Option<String>,
}

/// An invented customer: the index of their first visit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Customer(pub(super) usize);

/// A customer at the counter.
#[derive(Clone, Debug)]
pub(super) struct Visit {
    pub(super) customer: Customer,
    /// As on the card.
    pub(super) id: String,
    pub(super) scene: Scene,
    /// Whether both gateways were gone when the customer came.
    pub(super) is_offline: bool,
    /// `None`: the terminal did not say.
    pub(super) served: Option<Served>,
    /// What the ledger holds at the end from the terminal's site, without undone sales, in steps of the product.
    pub(super) units_recorded: u32,
}

/// What the terminal did with a customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Served {
    Sold,
    Refused,
}

/// A call that arrived at the front.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) at: Duration,
    /// The latest customer at that time.
    pub(super) during: Option<Customer>,
    /// The index of the address that was called.
    pub(super) gateway: usize,
    pub(super) method: Method,
    pub(super) has_deadline: bool,
    /// The customer whom a check or a sale names; `None` for anybody else.
    pub(super) customer: Option<Customer>,
    /// Of a sale, if it is valid.
    pub(super) request_id: Option<RequestId>,
    pub(super) answer: Answer,
}

/// The methods that the rules tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    GetChallenge,
    OpenSession,
    Check,
    Record,
    Void,
    Settle,
    ListSales,
    GetRules,
    WaitForCapacity,
    UploadSlips,
    HandInSlips,
    RecordSlips,
    Other,
}

/// What the terminal got for a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// Nothing: the terminal gave up first.
    None,
    /// An answer without a verdict.
    Done,
    Granted,
    Denied,
    /// Granted, with `undone_at`.
    Undone,
    /// Granted, with `settled_at`.
    Settled,
    /// The sale was recorded, but the sandbox withheld the answer. Of a settlement: the sandbox has not passed it on.
    Lost,
    Failed(Option<ErrorReason>),
}

/// A slip that arrived at the front.
#[derive(Clone, Copy, Debug)]
pub(super) struct Upload {
    /// `None`: the sealed ID cannot be opened, or is somebody else's.
    pub(super) customer: Option<Customer>,
    pub(super) request_id: Option<RequestId>,
    /// SHA-256 of the slip.
    pub(super) digest: [u8; 32],
    /// Whether the sandbox answered `NOT_DECIDED` instead of passing it on.
    pub(super) is_postponed: bool,
    /// `Unspecified`: there was no answer.
    pub(super) outcome: SlipOutcome,
    pub(super) rejection: SlipRejection,
}

impl Transcript {
    /// The customer with this ID, however it is typed.
    pub(super) fn customer(&self, typed: &str) -> Option<Customer> {
        let number = national_id::normalize(typed);
        let mut visits = self.visits.iter();
        let visit = visits.find(|visit| national_id::normalize(&visit.id) == number)?;
        Some(visit.customer)
    }

    pub(super) fn visits_of(&self, scene: Scene) -> impl Iterator<Item = &Visit> {
        self.visits.iter().filter(move |visit| visit.scene == scene)
    }

    /// What the terminal did each time that a visit's customer came again.
    pub(super) fn returns_of(&self, visit: &Visit) -> Vec<Served> {
        let returns = self
            .returns
            .iter()
            .filter(|(who, _)| *who == visit.customer);
        returns.map(|(_, served)| *served).collect()
    }

    /// The visits whose slips the terminal has had the chance to upload.
    pub(super) fn settled_visits(&self) -> &[Visit] {
        &self.visits[..self.visits_settled]
    }

    /// The checks and sales for a visit's customer.
    pub(super) fn calls_for(&self, visit: &Visit) -> impl Iterator<Item = &Call> + use<'_> {
        let customer = Some(visit.customer);
        let calls = self.calls.iter();
        calls.filter(move |call| call.customer == customer)
    }

    pub(super) fn uploads_for(&self, visit: &Visit) -> impl Iterator<Item = &Upload> + use<'_> {
        let customer = Some(visit.customer);
        let uploads = self.uploads.iter();
        uploads.filter(move |upload| upload.customer == customer)
    }

    /// Whether any check or sale for a visit's customer got this answer.
    pub(super) fn got(&self, visit: &Visit, answer: Answer) -> bool {
        self.calls_for(visit).any(|call| call.answer == answer)
    }

    /// The last answer that decided a visit.
    pub(super) fn decision(&self, visit: &Visit) -> Option<Answer> {
        let decisions = self.calls_for(visit).filter(|call| call.decides());
        // In any other scene the terminal has settled the sale itself, and merely repeats its request.
        let is_news = |it: &Answer| *it != Answer::Settled || visit.scene == Scene::SettledSale;
        decisions.map(|call| call.answer).filter(is_news).last()
    }

    pub(super) fn is_sold_online(&self, visit: &Visit) -> bool {
        visit.is_sold() && self.decision(visit) == Some(Answer::Granted)
    }

    /// Whether the goods were handed over without a decision, so that there must be a slip.
    pub(super) fn is_sold_on_paper(&self, visit: &Visit) -> bool {
        visit.is_sold() && self.decision(visit).is_none()
    }

    /// Whether a paper sale has no slip that the cluster has decided.
    pub(super) fn awaits_slip(&self, visit: &Visit) -> bool {
        self.is_sold_on_paper(visit) && !self.uploads_for(visit).any(Upload::is_decided)
    }
}

impl Visit {
    pub(super) fn is_sold(&self) -> bool {
        self.served == Some(Served::Sold)
    }
}

impl Call {
    /// Whether its answer tells the terminal what to do with the goods. A check that is granted does not.
    pub(super) fn decides(&self) -> bool {
        matches!(
            (self.method, self.answer),
            (_, Answer::Denied)
                | (
                    Method::Record,
                    Answer::Granted | Answer::Undone | Answer::Settled
                )
        )
    }
}

impl Method {
    /// The method with this path in gRPC.
    pub(super) fn of(path: &str) -> Self {
        match path.strip_prefix("/quorate.v1.").unwrap_or_default() {
            "Sessions/GetChallenge" => Self::GetChallenge,
            "Sessions/OpenSession" => Self::OpenSession,
            "Ration/Check" => Self::Check,
            "Ration/Record" => Self::Record,
            "Ration/Void" => Self::Void,
            "Ration/Settle" => Self::Settle,
            "Ration/ListSales" => Self::ListSales,
            "Ration/GetRules" => Self::GetRules,
            "Ration/WaitForCapacity" => Self::WaitForCapacity,
            "Slips/UploadSlips" => Self::UploadSlips,
            "Slips/HandInSlips" => Self::HandInSlips,
            "Slips/RecordSlips" => Self::RecordSlips,
            _ => Self::Other,
        }
    }

    /// Whether it is known to have one request and one answer.
    pub(super) const fn is_unary(self) -> bool {
        !matches!(self, Self::UploadSlips | Self::HandInSlips | Self::Other)
    }
}

impl Upload {
    pub(super) const fn is_decided(&self) -> bool {
        !matches!(
            self.outcome,
            SlipOutcome::Unspecified | SlipOutcome::NotDecided
        )
    }
}
