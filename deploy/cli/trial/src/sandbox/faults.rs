//! Which calls the front refuses, and which answers it loses. Pure.
//!
//! A fault begins with a call for its customer, and not at a time, so that a slow terminal meets the same faults as a fast one.

use std::{collections::BTreeSet, time::Duration};

use quorate_proto::{ids::RequestId, status::ErrorReason};

use super::{
    limits,
    transcript::{Call, Customer, Method},
};

/// What a customer's visit runs into.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Lose(Loss),
    ExpireSession,
    Overload,
    LimitLookups,
    /// The first answer about the customer is late.
    Delay,
    Settlement(SettlementFault),
}

/// What a settlement gets instead of the ledger's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SettlementFault {
    /// Both gateways are gone.
    Outage,
    /// It is refused with `TOO_LATE`, however often it is sent.
    TooLate,
}

/// What happens instead of the answer to a recorded sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// The connection breaks.
    Connection,
    /// The answer is `OUTCOME_UNKNOWN`.
    Outcome,
    /// The sale is undone, and the connection breaks.
    Sale,
    /// The sale is settled, and the connection breaks.
    Settled,
    /// Both gateways are gone.
    Gateways,
}

/// An error with which the front answers, without asking the gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) reason: ErrorReason,
    pub(super) retry_after: Option<Duration>,
}

/// The faults that wait for their call, and those that have begun. Times are monotonic.
#[derive(Debug, Default)]
pub(super) struct Faults {
    armed: Option<(Customer, Fault)>,
    expired_token: Option<Vec<u8>>,
    overloaded_at: Option<Duration>,
    limited_at: Option<Duration>,
    /// The request id of the sale that is too old to be settled.
    too_late: Option<String>,
    /// `Some` while the first upload of each slip is postponed: the slips that have had theirs.
    postponed: Option<BTreeSet<RequestId>>,
}

impl Faults {
    pub(super) const fn arm(&mut self, customer: Customer, fault: Fault) {
        self.armed = Some((customer, fault));
    }

    /// Ends the faults of a visit, so that a terminal that has failed one scene can play the next. An overload lasts for its time.
    pub(super) fn end_visit(&mut self) {
        (self.armed, self.expired_token, self.limited_at) = (None, None, None);
    }

    pub(super) fn postpone_first_uploads(&mut self, is_on: bool) {
        self.postponed = is_on.then(BTreeSet::new);
    }

    /// Whether this upload of a slip is answered with `NOT_DECIDED`.
    pub(super) fn postpones(&mut self, slip: RequestId) -> bool {
        let postponed = self.postponed.as_mut();
        postponed.is_some_and(|slips| slips.insert(slip))
    }

    /// Why a call that has just arrived with this `authorization` is not passed on.
    pub(super) fn refusal(&mut self, call: &Call, token: Option<&[u8]>) -> Option<Refusal> {
        let refuses = |fault| {
            matches!(
                fault,
                Fault::ExpireSession | Fault::Overload | Fault::LimitLookups
            )
        };
        match self.take(call, refuses) {
            Some(Fault::ExpireSession) => self.expired_token = token.map(<[u8]>::to_vec),
            Some(Fault::Overload) => self.overloaded_at = Some(call.at),
            Some(Fault::LimitLookups) => self.limited_at = Some(call.at),
            _ => {}
        }
        let left = |began: Option<Duration>, time: Duration| (began? + time).checked_sub(call.at);
        let refuse = |reason, retry_after| {
            Some(Refusal {
                reason,
                retry_after,
            })
        };
        if call.method != Method::WaitForCapacity && !self.overload_left(call.at).is_zero() {
            let delay = left(self.overloaded_at, limits::OVERLOAD_DELAY);
            return refuse(ErrorReason::Overloaded, delay);
        }
        // A login needs no session, so the gateway ignores a token that comes with it.
        let is_login = matches!(call.method, Method::GetChallenge | Method::OpenSession);
        if !is_login && token.is_some() && token == self.expired_token.as_deref() {
            return refuse(ErrorReason::SessionExpired, None);
        }
        let delay = left(self.limited_at, limits::LOOKUP_DELAY);
        let delay = delay.filter(|_| call.customer.is_some())?;
        refuse(ErrorReason::TooManyLookups, Some(delay))
    }

    /// How the answer to a sale that was just granted is lost.
    pub(super) fn loss(&mut self, call: &Call) -> Option<Loss> {
        match self.take(call, |fault| matches!(fault, Fault::Lose(_)))? {
            Fault::Lose(loss) => Some(loss),
            _ => None,
        }
    }

    /// Whether the answer to this call is late.
    pub(super) fn delays(&mut self, call: &Call) -> bool {
        self.take(call, |fault| fault == Fault::Delay).is_some()
    }

    /// What happens to a settlement of `sale`. It may have a sealed ID, so it is taken for that of the customer at the counter.
    pub(super) fn of_settlement(&mut self, call: &Call, sale: &str) -> Option<SettlementFault> {
        if self.too_late.as_deref() == Some(sale) {
            return Some(SettlementFault::TooLate);
        }
        let call = Call {
            customer: call.during,
            ..*call
        };
        let Fault::Settlement(fault) = self.take(&call, |it| matches!(it, Fault::Settlement(_)))?
        else {
            return None;
        };
        if fault == SettlementFault::TooLate {
            self.too_late = Some(sale.to_owned());
        }
        Some(fault)
    }

    pub(super) fn overload_left(&self, now: Duration) -> Duration {
        let end = self.overloaded_at.map(|at| at + limits::OVERLOAD_TIME);
        end.unwrap_or_default().saturating_sub(now)
    }

    fn take(&mut self, call: &Call, is_due: impl Fn(Fault) -> bool) -> Option<Fault> {
        let armed = &mut self.armed;
        let taken = armed.take_if(|(whose, fault)| call.customer == Some(*whose) && is_due(*fault));
        taken.map(|(_, fault)| fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::transcript::Answer;

    fn call(method: Method, customer: Option<usize>, at_ms: u64) -> Call {
        Call {
            at: Duration::from_millis(at_ms),
            during: None,
            gateway: 0,
            method,
            has_deadline: true,
            customer: customer.map(Customer),
            request_id: None,
            answer: Answer::None,
        }
    }

    fn armed(fault: Fault) -> Faults {
        let mut faults = Faults::default();
        faults.arm(Customer(1), fault);
        faults
    }

    #[test]
    fn an_overload_begins_with_its_customer_and_outlasts_the_visit() {
        let mut faults = armed(Fault::Overload);
        let delay_ms = |faults: &mut Faults, method, customer, at_ms| {
            let refusal = faults.refusal(&call(method, customer, at_ms), None)?;
            Some(refusal.retry_after?.as_millis())
        };
        assert_eq!(delay_ms(&mut faults, Method::Record, Some(0), 0), None);
        assert_eq!(
            delay_ms(&mut faults, Method::Check, Some(1), 100),
            Some(2000)
        );
        faults.end_visit();
        assert_eq!(
            delay_ms(&mut faults, Method::UploadSlips, None, 600),
            Some(1500)
        );
        assert_eq!(
            delay_ms(&mut faults, Method::WaitForCapacity, None, 600),
            None
        );
        assert_eq!(delay_ms(&mut faults, Method::Record, Some(2), 2050), None);
    }

    #[test]
    fn only_the_old_session_has_expired() {
        let mut faults = armed(Fault::ExpireSession);
        let (sale, login) = (
            call(Method::Record, Some(1), 0),
            call(Method::OpenSession, None, 0),
        );
        assert!(faults.refusal(&sale, Some(b"old")).is_some());
        assert!(faults.refusal(&login, Some(b"old")).is_none());
        assert!(faults.refusal(&sale, Some(b"old")).is_some());
        assert!(faults.refusal(&sale, Some(b"new")).is_none());
    }

    #[test]
    fn one_answer_is_lost() {
        let mut faults = armed(Fault::Lose(Loss::Outcome));
        let sale = call(Method::Record, Some(1), 0);
        assert_eq!(faults.refusal(&sale, None), None);
        assert_eq!(faults.loss(&sale), Some(Loss::Outcome));
        assert_eq!(faults.loss(&sale), None);
    }
}
