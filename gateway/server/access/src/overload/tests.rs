#![allow(clippy::unwrap_used, reason = "tests")]

use std::iter::from_fn;

use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::*;
use crate::admission::caller::{Class, Kind, Origin, Source};

const NOW: Duration = Duration::ZERO;

/// A policy whose permits are all taken. Each waiting call has a letter.
struct Full {
    policy: Policy<char>,
    permits: Vec<Started>,
}

impl Full {
    fn new() -> Self {
        let mut policy = Policy::new();
        let permits = from_fn(|| policy.limit.start(NOW)).collect();
        Self { policy, permits }
    }

    fn overload(&mut self, caller: Caller) {
        self.policy.retries.note_answer(NOW);
        self.policy
            .retries
            .add(caller, 1.0, limits::RETRY_AFTER_MAX, NOW);
    }

    fn queue(&mut self, caller: Caller, letters: &str) {
        for letter in letters.chars() {
            let decision = self.policy.arrive(caller, NOW, || letter);
            assert!(matches!(decision, Decision::Wait(_)));
        }
    }

    /// The letters of all waiting calls, in the order in which they get a permit.
    fn serve(&mut self) -> String {
        let next = || {
            assert!(self.policy.next(NOW).is_none(), "beyond the limit");
            self.policy.limit.abandon(self.permits.pop().unwrap(), NOW);
            let (letter, started) = self.policy.next(NOW).unzip();
            self.permits
                .extend(started.or_else(|| self.policy.limit.start(NOW)));
            letter
        };
        from_fn(next).collect()
    }
}

fn pharmacy(site: u32, till: u32, kind: Kind) -> Caller {
    Caller {
        class: Class::Sites(SiteType::PHARMACY),
        kind,
        unread: Duration::ZERO,
        gateway_lacks_time: true,
        source: Source {
            origin: Origin::Site(SiteCode::parse(&format!("site-{site}")).unwrap()),
            device: DeviceId::parse(&format!("till-{till}")).ok(),
        },
    }
}

fn post_office() -> Caller {
    Caller {
        class: Class::Sites(SiteType::POST_OFFICE),
        ..pharmacy(9, 1, Kind::Sale)
    }
}

#[test]
fn sites_take_turns_and_so_do_their_terminals() {
    let mut it = Full::new();
    it.queue(pharmacy(1, 1, Kind::Sale), "abc");
    it.queue(pharmacy(1, 2, Kind::Sale), "AB");
    it.queue(pharmacy(2, 1, Kind::Check), "123");
    assert_eq!(it.serve(), "a1A2b3Bc");
}

#[test]
fn logins_take_turns_by_network() {
    let mut it = Full::new();
    for port in 1..=3 {
        it.queue(Caller::login(Some(([192, 0, 2, 1], port).into())), "a");
    }
    it.queue(Caller::login(Some(([198, 51, 100, 1], 1).into())), "b");
    assert_eq!(it.serve(), "abaa");
}

#[test]
fn under_overload_a_site_that_was_just_served_waits_for_the_others() {
    for (is_overloaded, order) in [(false, "ab"), (true, "ba")] {
        let mut it = Full::new();
        if is_overloaded {
            it.overload(pharmacy(1, 1, Kind::Sale));
        }
        it.queue(pharmacy(1, 1, Kind::Sale), "a");
        it.serve();
        it.queue(pharmacy(1, 2, Kind::Sale), "a");
        it.queue(pharmacy(2, 1, Kind::Sale), "b");
        assert_eq!(it.serve(), order);
    }
}

#[test]
fn lanes_share_the_permits_by_weight() {
    let mut it = Full::new();
    it.overload(post_office());
    it.queue(pharmacy(1, 1, Kind::Slip), &"s".repeat(100));
    it.queue(Caller::login(None), &"l".repeat(100));
    it.queue(post_office(), &"o".repeat(1000));
    it.queue(pharmacy(1, 1, Kind::Check), &"p".repeat(100));
    let first = &it.serve()[..113];
    assert_eq!(
        ["p", "o", "l", "s"].map(|it| first.matches(it).count()),
        [64, 32, 16, 1]
    );
}

#[test]
fn slips_beyond_their_share_leave_half_of_the_permits_to_customers() {
    let mut policy = Policy::new();
    let half = policy.limit.places() as usize / 2;
    let mut started_at_once = |kind| {
        let decisions = (0..3 * half).map(|_| policy.arrive(pharmacy(1, 1, kind), NOW, || ()));
        decisions
            .filter(|it| matches!(it, Decision::Start(_)))
            .count()
    };
    assert_eq!(started_at_once(Kind::Slip), half);
    assert_eq!(started_at_once(Kind::Check), half);
}

#[test]
fn a_lane_with_few_rejections_keeps_its_weight_beside_one_with_many() {
    let (mut it, own) = (Full::new(), pharmacy(1, 1, Kind::Check));
    let weights =
        |it: &Full| [own, post_office()].map(|caller| it.policy.weight(caller.lane(), NOW) as u8);
    it.overload(own);
    assert_eq!(weights(&it), [1, 2]);
    (0..30).for_each(|_| it.overload(post_office()));
    assert_eq!(weights(&it), [2, 1]);
}

#[test]
fn each_answer_lets_one_call_continue_its_visit() {
    for (first, next) in [(Kind::Check, Kind::Sale), (Kind::Sale, Kind::Correction)] {
        let mut it = Full::new();
        for is_answered in [true, false] {
            let started = it.policy.limit.start_anyway(NOW);
            it.policy
                .end(pharmacy(1, 1, first), started, is_answered, NOW);
        }
        it.queue(pharmacy(2, 1, next), "1");
        it.queue(pharmacy(1, 1, next), "ab");
        assert_eq!(it.serve(), "a1b");
    }
}

#[test]
fn a_call_that_was_read_late_is_rejected_unless_it_continues_a_visit() {
    let (mut policy, check) = (Policy::new(), pharmacy(1, 1, Kind::Check));
    let late = Caller {
        kind: Kind::Sale,
        unread: 2 * limits::UNREAD_MAX,
        ..check
    };
    assert!(matches!(policy.arrive(late, NOW, || ()), Decision::Reject));
    let started = policy.limit.start_anyway(NOW);
    policy.end(check, started, true, NOW);
    assert!(matches!(
        policy.arrive(late, NOW, || ()),
        Decision::Start(_)
    ));
}

#[test]
fn a_full_lane_leaves_room_in_the_others() {
    let mut it = Full::new();
    it.queue(post_office(), &"o".repeat(limits::WAITING_MAX));
    assert!(matches!(
        it.policy.arrive(post_office(), NOW, || 'o'),
        Decision::Reject
    ));
    it.queue(pharmacy(1, 1, Kind::Sale), "p");
    assert!(it.serve()[..2].contains('p'));
}

#[test]
fn a_terminal_that_returns_early_is_served_only_while_nobody_waits() {
    let (mut it, early) = (Full::new(), pharmacy(1, 1, Kind::Check));
    it.policy.retries.note_answer(NOW);
    let first = it.policy.reject(early, NOW, 0.0);
    it.queue(early, "a");
    assert!(matches!(
        it.policy.arrive(early, NOW, || 'b'),
        Decision::Reject
    ));
    let second = it.policy.reject(early, NOW, 0.0);
    assert!(second.is_repeated && !first.is_repeated);
    assert!(second.delay > first.delay);
    let in_time = it.policy.arrive(early, second.delay, || 'c');
    assert!(matches!(in_time, Decision::Wait(_)));
}

#[test]
fn a_late_sale_gets_a_pause_and_a_terminal_that_ignores_it_gets_the_rest_as_a_delay() {
    let (mut policy, sale) = (Policy::new(), pharmacy(1, 1, Kind::Sale));
    let late = |kind| Caller {
        kind,
        unread: 2 * limits::LAG_BEFORE_PAUSE,
        ..sale
    };
    policy.retries.note_answer(NOW);
    policy.arrive(late(Kind::Sale), NOW, || ());
    assert_eq!(policy.pause(late(Kind::Sale), NOW, || 0.0), None, "a stall");
    let now = NOW + limits::BEHIND_BEFORE_FIRST_PAUSE;
    policy.arrive(late(Kind::Sale), now, || ());
    // As on a new connection.
    policy.arrive(sale, now, || ());
    assert_eq!(policy.pause(sale, now, || 0.0), None);
    assert_eq!(policy.pause(late(Kind::Check), now, || 0.0), None);
    assert_eq!(policy.upload_pause(now, || 1.0), None);
    let pause = policy.pause(late(Kind::Sale), now, || 0.0).unwrap();
    assert!(policy.upload_pause(now, || 1.0).is_some());
    let sent_before = policy.arrive(late(Kind::Check), now, || ());
    assert!(matches!(sent_before, Decision::Start(_)));

    let later = now + pause / 2;
    assert!(matches!(
        policy.arrive(late(Kind::Check), later, || ()),
        Decision::Reject
    ));
    let [first, second] = [(); 2].map(|()| policy.reject(late(Kind::Check), later, 0.0));
    assert_eq!(
        (first.delay, first.is_repeated, second.is_repeated),
        (pause / 2, false, true)
    );
}

#[test]
fn only_the_first_login_of_a_terminal_lets_its_customer_go_ahead() {
    let (mut it, new) = (Full::new(), pharmacy(1, 1, Kind::Check));
    for order in ["a1b", "1ab"] {
        it.policy.terminals.note_login(new);
        it.queue(pharmacy(2, 1, Kind::Check), "1");
        it.queue(new, "ab");
        assert_eq!(it.serve(), order);
    }
}

#[test]
fn sales_get_pauses_while_calls_keep_waiting_for_permits_unless_their_site_is_small() {
    let (mut it, now) = (
        Full::new(),
        limits::BEHIND_BEFORE_FIRST_PAUSE + limits::WAIT_MAX,
    );
    it.queue(pharmacy(1, 1, Kind::Check), "a");
    for at in [[limits::WAIT_MAX; 10], [now; 10]].concat() {
        it.policy.arrive(pharmacy(1, 1, Kind::Check), at, || 'b');
    }
    let mut is_paused = |caller| it.policy.pause(caller, now, || 0.0).is_some();
    assert!(is_paused(pharmacy(1, 2, Kind::Sale)));
    assert!(!is_paused(pharmacy(2, 1, Kind::Sale)), "a small site");
    assert!(!is_paused(post_office()), "another lane");
    let at_idle_gateway = Caller {
        gateway_lacks_time: false,
        ..pharmacy(1, 3, Kind::Sale)
    };
    assert!(!is_paused(at_idle_gateway));
}

#[test]
fn short_waits_for_permits_cause_no_pauses_however_long_they_go_on() {
    let (check, sale) = (pharmacy(1, 1, Kind::Check), pharmacy(1, 2, Kind::Sale));
    for (wait, is_paused) in [(limits::PERMIT_WAIT_USUAL, false), (limits::WAIT_MAX, true)] {
        let (mut it, mut tickets) = (Full::new(), Vec::new());
        let mut pause = None;
        for now in (0..100).map(|step| step * wait) {
            let decision = it.policy.arrive(check, now, || 'a');
            pause = it.policy.pause(sale, now, || 0.0);
            if let Some(earlier) = tickets.pop() {
                it.policy.give_up(check, earlier);
            }
            let Decision::Wait(ticket) = decision else {
                panic!("it arrives while another call waits");
            };
            tickets.push(ticket);
        }
        assert_eq!(pause.is_some(), is_paused, "{wait:?}");
    }
}

#[test]
fn pauses_of_uploads_grow_with_their_rejections_and_end_after_them() {
    let mut policy = Policy::<()>::new();
    // As in a quiet gateway, where other delays grow by seconds with each rejection.
    policy.retries.note_answer(NOW);
    let mut pause_after = |rejections, now| {
        (0..rejections).for_each(|_| policy.reject_upload(now));
        policy.upload_pause(now, || 1.0).map(|it| it.as_secs())
    };
    assert_eq!(pause_after(0, NOW), None);
    assert_eq!(pause_after(1, NOW), Some(2));
    assert_eq!(pause_after(1000, NOW), Some(360));
    assert_eq!(pause_after(0, limits::RETRY_AFTER_MAX), None);
}
