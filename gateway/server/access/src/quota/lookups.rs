//! How many people a device may look up without selling to them.
//!
//! Every answer about a person says what they bought. A shop looks up few people whom it does not serve, so a device that
//! goes on doing so is reading records. Each look-up takes a second or so from the device's budget (see
//! [`limits::LOOKUPS_PER_MINUTE_DEFAULT`]), which holds two minutes and refills with time. A sale to the person gives back
//! all that is still owed for them, whoever was looked up in between. Sales that are denied or undone are look-ups too, but have a budget of their own: a screen that asks too often must
//! not stop sales.
//!
//! So have the look-ups for a paper list, which must not stop checks. Those are made some dozens at a time, and each is given back
//! when the person's line is recorded. A duplicate gives nothing back: anybody who can list a sale can repeat it.
//!
//! Each gateway counts for itself.

use std::{
    collections::{HashMap, VecDeque},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_proto::ids::{CitizenKey, DeviceId, SiteCode};

use crate::{auth::Session, limits};

/// What a device asks about a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LookupKind {
    /// A check or a list.
    Read,
    /// A sale until it is granted, and each attempt to undo one: the answer says what the person has left.
    Sale,
    /// A list of the own site's sales, before a line of a paper list is uploaded.
    PaperList,
}

/// Each device's budget of look-ups without a sale.
pub struct Lookups {
    /// What one look-up takes from a budget.
    price: Duration,
    budgets: Mutex<HashMap<Key, Budget>>,
}

type Key = (SiteCode, DeviceId, LookupKind);

#[derive(Clone, Debug, Default)]
struct Budget {
    /// When it is full again, by the monotonic clock.
    full_at: Duration,
    /// The look-ups that time has not paid for yet, the newest at the back. `None`: no sale can pay for it.
    people: VecDeque<Option<CitizenKey>>,
    /// Sales that have taken a look-up and are not decided yet.
    undecided: usize,
    /// When a refusal was logged, by the monotonic clock.
    logged_at: Option<Duration>,
    /// Refusals since then.
    refused: u64,
}

impl Budget {
    /// Forgets the look-ups that time has paid for. Giving one of them back would pay for somebody else.
    fn forget_paid(&mut self, price: Duration, now: Duration) {
        let owed = self.full_at.saturating_sub(now).as_nanos();
        let owed = usize::try_from(owed.div_ceil(price.as_nanos())).unwrap_or(usize::MAX);
        let kept = owed.min(limits::LOOKUPS_REMEMBERED);
        self.people.drain(..self.people.len().saturating_sub(kept));
    }
}

/// Marks a sale as undecided until it is dropped.
pub struct UndecidedSale<'a> {
    lookups: &'a Lookups,
    key: Key,
}

impl Drop for UndecidedSale<'_> {
    fn drop(&mut self) {
        if let Some(budget) = self.lookups.budgets.lock().get_mut(&self.key) {
            // The budget may have been forgotten and made anew meanwhile.
            budget.undecided = budget.undecided.saturating_sub(1);
        }
    }
}

/// A look-up that is not allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    /// When the next one is.
    pub retry_after: Duration,
    /// Set once an hour for a device: the refusals that have not been logged.
    pub to_log: Option<u64>,
}

impl Lookups {
    /// `per_minute`: 1 or more.
    pub fn new(per_minute: u32) -> Lookups {
        Lookups {
            price: Duration::from_secs(60) / per_minute.max(1),
            budgets: Mutex::default(),
        }
    }

    /// Takes a look-up from the device's budget. `person` is `None` if the ID was not valid.
    pub fn take(
        &self,
        session: &Session,
        kind: LookupKind,
        person: Option<CitizenKey>,
        now: Duration,
    ) -> Result<(), Refused> {
        let mut budgets = self.budgets.lock();
        make_room(&mut budgets, now);
        let budget = budgets.entry(key(session, kind)).or_default();
        let full_at = budget.full_at.max(now) + self.price;
        let retry_after = full_at.saturating_sub(now + limits::LOOKUP_BUDGET);
        if retry_after.is_zero() {
            budget.full_at = full_at;
            budget.people.push_back(person);
            budget.forget_paid(self.price, now);
            return Ok(());
        }
        budget.refused += 1;
        let due = |at| now >= at + limits::LOOKUP_LOG_INTERVAL;
        let to_log = budget.logged_at.is_none_or(due).then(|| {
            budget.logged_at = Some(now);
            std::mem::take(&mut budget.refused)
        });
        Err(Refused {
            retry_after,
            to_log,
        })
    }

    /// Notes that a sale has taken its look-up, and may give it back in a moment.
    pub fn undecided_sale(&self, session: &Session) -> UndecidedSale<'_> {
        let key = key(session, LookupKind::Sale);
        if let Some(budget) = self.budgets.lock().get_mut(&key) {
            budget.undecided += 1;
        }
        UndecidedSale { lookups: self, key }
    }

    /// Whether the budget is used up, but an undecided sale may yet give its look-up back. It is then too early to refuse.
    pub fn awaits_sales(&self, session: &Session, kind: LookupKind, now: Duration) -> bool {
        self.budgets
            .lock()
            .get(&key(session, kind))
            .is_some_and(|budget| {
                budget.undecided > 0 && budget.full_at + self.price > now + limits::LOOKUP_BUDGET
            })
    }

    /// Gives back every look-up of this person at the counter: the device has served them.
    pub fn served(&self, session: &Session, person: CitizenKey) {
        let mut budgets = self.budgets.lock();
        for kind in [LookupKind::Read, LookupKind::Sale] {
            if let Some(budget) = budgets.get_mut(&key(session, kind)) {
                let before = budget.people.len();
                budget.people.retain(|it| *it != Some(person));
                let returned = (before - budget.people.len()) as u32;
                budget.full_at = budget.full_at.saturating_sub(self.price * returned);
            }
        }
    }

    /// Makes the look-up of a void final. Otherwise the next sale to the person would pay for it, and could be undone in turn.
    pub fn undone(&self, session: &Session, person: CitizenKey) {
        if let Some(budget) = self.budgets.lock().get_mut(&key(session, LookupKind::Sale))
            && let Some(last) = budget.people.iter_mut().rfind(|it| **it == Some(person))
        {
            *last = None;
        }
    }

    /// Gives back one look-up of this person: the call revealed nothing, or its line was recorded.
    pub fn give_back(&self, session: &Session, kind: LookupKind, person: CitizenKey) {
        if let Some(budget) = self.budgets.lock().get_mut(&key(session, kind))
            && let Some(index) = budget.people.iter().rposition(|it| *it == Some(person))
        {
            budget.people.remove(index);
            budget.full_at = budget.full_at.saturating_sub(self.price);
        }
    }
}

fn key(session: &Session, kind: LookupKind) -> Key {
    (session.site.code, session.device, kind)
}

/// Forgets full budgets when there are too many. If most are still in use, all are forgotten, because no device may be
/// refused for want of memory.
fn make_room(budgets: &mut HashMap<Key, Budget>, now: Duration) {
    if budgets.len() < limits::LOOKUP_BUDGETS_MAX {
        return;
    }
    budgets.retain(|_, budget| {
        let logged_at = budget.logged_at;
        budget.full_at > now || logged_at.is_some_and(|at| now < at + limits::LOOKUP_LOG_INTERVAL)
    });
    if budgets.len() > limits::LOOKUP_BUDGETS_MAX / 2 {
        budgets.clear();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::{
        ids::SiteType,
        sale::SaleSite,
        site::{KeyId, Region},
    };

    use super::*;

    const START: Duration = Duration::from_secs(1000);

    fn device(name: &str) -> Session {
        Session {
            site: SaleSite {
                code: SiteCode::parse("P-1").unwrap(),
                site_type: SiteType::PHARMACY,
                region: Region::new("Busan").unwrap(),
            },
            device: DeviceId::parse(name).unwrap(),
            key: KeyId::of(&[7; 32]),
            expires_ms: 0,
        }
    }

    fn person(number: u8) -> CitizenKey {
        CitizenKey::new([number; 16])
    }

    /// Looks up people until one is refused.
    fn use_up(lookups: &Lookups, session: &Session, now: Duration) -> (u32, Refused) {
        let mut allowed = 0;
        loop {
            match lookups.take(session, LookupKind::Read, Some(person(1)), now) {
                Ok(()) => allowed += 1,
                Err(refused) => return (allowed, refused),
            }
        }
    }

    #[test]
    fn a_device_may_look_up_120_people_at_once_and_then_one_a_second() {
        let lookups = Lookups::new(60);
        let one = device("one");
        let (allowed, refused) = use_up(&lookups, &one, START);
        assert_eq!(allowed, 120);
        assert_eq!(refused.retry_after, Duration::from_secs(1));
        for seconds in 1..10 {
            let now = START + Duration::from_secs(seconds);
            assert_eq!(use_up(&lookups, &one, now).0, 1, "after {seconds} s");
        }
        assert_eq!(use_up(&lookups, &device("two"), START).0, 120);
        let sale = lookups.take(&one, LookupKind::Sale, Some(person(1)), START);
        assert_eq!(sale, Ok(()), "sales have a budget of their own");
        let rested = START + Duration::from_secs(3600);
        assert_eq!(use_up(&lookups, &one, rested).0, 120, "no more than that");
    }

    #[test]
    fn people_who_are_served_cost_nothing() {
        let lookups = Lookups::new(60);
        let session = device("one");
        for number in 0..=255 {
            for kind in [LookupKind::Read, LookupKind::Sale] {
                let taken = lookups.take(&session, kind, Some(person(number)), START);
                assert_eq!(taken, Ok(()), "{number}");
            }
            lookups.served(&session, person(number));
        }
        // Selling to one person does not pay for others, and pays once.
        lookups
            .take(&session, LookupKind::Read, Some(person(1)), START)
            .unwrap();
        lookups.served(&session, person(2));
        assert_eq!(use_up(&lookups, &session, START).0, 119);
        lookups.served(&session, person(1));
        lookups.served(&session, person(1));
        assert_eq!(use_up(&lookups, &session, START).0, 120);
    }

    #[test]
    fn people_who_are_served_cost_nothing_in_any_order() {
        let lookups = Lookups::new(60);
        let session = device("one");
        // 40 customers at a time, each checked for three products. They are served in another order each time.
        for step in [1, 3, 7, 11, 39] {
            for kind in [LookupKind::Read; 3].into_iter().chain([LookupKind::Sale]) {
                for number in 0..40 {
                    let taken = lookups.take(&session, kind, Some(person(number)), START);
                    assert_eq!(taken, Ok(()), "{step} {number}");
                }
            }
            for turn in 0..40_u16 {
                lookups.served(&session, person((turn * step % 40) as u8));
            }
        }
        assert_eq!(use_up(&lookups, &session, START).0, 120);
    }

    #[test]
    fn a_look_up_that_time_has_paid_for_is_not_given_back() {
        let lookups = Lookups::new(60);
        let session = device("one");
        for _ in 0..5 {
            let taken = lookups.take(&session, LookupKind::Read, Some(person(2)), START);
            assert_eq!(taken, Ok(()));
        }
        let later = START + Duration::from_secs(5);
        assert_eq!(use_up(&lookups, &session, later).0, 120);
        lookups.served(&session, person(2));
        assert_eq!(use_up(&lookups, &session, later).0, 0);
    }

    #[test]
    fn a_failed_call_gives_back_only_its_own_look_up() {
        let lookups = Lookups::new(60);
        let session = device("one");
        for kind in [LookupKind::Read, LookupKind::Read, LookupKind::Sale] {
            lookups
                .take(&session, kind, Some(person(1)), START)
                .unwrap();
        }
        lookups.give_back(&session, LookupKind::Sale, person(1));
        assert_eq!(use_up(&lookups, &session, START).0, 118);
    }

    #[test]
    fn refusals_are_logged_once_an_hour_with_their_number() {
        let lookups = Lookups::new(60);
        let session = device("one");
        assert_eq!(use_up(&lookups, &session, START).1.to_log, Some(1));
        assert_eq!(use_up(&lookups, &session, START).1.to_log, None);
        assert_eq!(use_up(&lookups, &session, START).1.to_log, None);
        let later = START + limits::LOOKUP_LOG_INTERVAL;
        assert_eq!(use_up(&lookups, &session, later).1.to_log, Some(3));
    }

    #[test]
    fn the_budgets_of_many_devices_are_bounded() {
        let lookups = Lookups::new(60);
        for number in 0..=limits::LOOKUP_BUDGETS_MAX {
            let session = device(&format!("till-{number}"));
            // By then the first ones are full again.
            let now = START + Duration::from_millis(number as u64);
            assert_eq!(lookups.take(&session, LookupKind::Read, None, now), Ok(()));
        }
        let kept = lookups.budgets.lock().len();
        assert!((1000..=1001).contains(&kept), "{kept}");
    }
}
