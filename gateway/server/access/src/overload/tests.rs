#![allow(clippy::unwrap_used, reason = "tests")]

use std::iter::from_fn;

use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::*;

const NOW: Duration = Duration::ZERO;

/// A policy whose permits are all taken. Each waiting call has a letter.
struct Full {
    policy: Policy<char>,
    permits: Vec<Started>,
}

impl Full {
    fn new() -> Self {
        let mut policy = Policy::new();
        let permits = from_fn(|| policy.permits.limit.start(NOW)).collect();
        Self { policy, permits }
    }

    fn overload(&mut self, caller: Caller) {
        let step = Duration::from_secs(1);
        self.policy
            .pressure
            .lengthen_delay(caller.lane(), step, limits::RETRY_AFTER_MAX, NOW);
    }

    fn queue(&mut self, caller: Caller, letters: &str) {
        for letter in letters.chars() {
            let decision = self.policy.arrive(caller, reads(NOW), NOW, || letter);
            assert!(matches!(decision, Decision::Wait(_)));
        }
    }

    /// The letters of all waiting calls, in the order in which they get a permit.
    fn serve(&mut self) -> String {
        let (policy, taken) = (&mut self.policy, &mut self.permits);
        let next = || {
            let early = policy.permits.next(&policy.pressure, NOW);
            assert!(early.is_none(), "beyond the limit");
            policy.permits.limit.abandon(taken.pop().unwrap(), NOW);
            let (letter, started) = policy.permits.next(&policy.pressure, NOW).unzip();
            taken.extend(started.or_else(|| policy.permits.limit.start(NOW)));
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
        source: Source {
            origin: Origin::Site(SiteCode::parse(&format!("site-{site}")).unwrap()),
            device: DeviceId::parse(&format!("till-{till}")).ok(),
        },
    }
}

/// Those of a gateway that lacks processor time.
fn reads(now: Duration) -> Activity {
    let mut reads = Activity::default();
    reads.slow_round_at = Some(now);
    reads
}

/// A call arrives at a gateway that lacks processor time.
fn arrive<T: Default>(policy: &mut Policy<T>, caller: Caller, now: Duration) -> Decision {
    policy.arrive(caller, reads(now), now, T::default)
}

/// The times of calls that follow each other closely, until a lag has lasted.
fn until_lasting(from: Duration) -> impl Iterator<Item = Duration> {
    let step = limits::LAG_KEPT / 2;
    (0..=limits::LASTING_LAG.div_duration_f64(step) as u32).map(move |it| from + it * step)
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
    let mut policy = Policy::<()>::new();
    let half = policy.permits.limit.places() as usize / 2;
    let mut started_at_once = |kind| {
        let decisions = (0..3 * half).map(|_| arrive(&mut policy, pharmacy(1, 1, kind), NOW));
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
    let weights = |it: &Full| {
        [own, post_office()].map(|caller| it.policy.pressure.weight(caller.lane(), NOW) as u8)
    };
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
            let started = it.policy.permits.limit.start_anyway(NOW);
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
    let (mut policy, check) = (Policy::<()>::new(), pharmacy(1, 1, Kind::Check));
    let late = Caller {
        kind: Kind::Sale,
        unread: 2 * limits::UNREAD_MAX,
        ..check
    };
    let decision = arrive(&mut policy, late, NOW);
    assert!(matches!(decision, Decision::Reject));
    let started = policy.permits.limit.start_anyway(NOW);
    policy.end(check, started, true, NOW);
    let decision = arrive(&mut policy, late, NOW);
    assert!(matches!(decision, Decision::Start(_)));
}

#[test]
fn a_full_lane_leaves_room_in_the_others() {
    let mut it = Full::new();
    it.queue(post_office(), &"o".repeat(limits::WAITING_MAX));
    let decision = arrive(&mut it.policy, post_office(), NOW);
    assert!(matches!(decision, Decision::Reject));
    it.queue(pharmacy(1, 1, Kind::Sale), "p");
    assert!(it.serve()[..2].contains('p'));
}

#[test]
fn a_terminal_that_returns_early_is_served_only_while_nobody_waits() {
    let (mut it, early) = (Full::new(), pharmacy(1, 1, Kind::Check));
    it.policy.pressure.note_answer(NOW);
    let first = it.policy.reject(early, NOW, 0.0);
    it.queue(early, "a");
    let decision = arrive(&mut it.policy, early, NOW);
    assert!(matches!(decision, Decision::Reject));
    let second = it.policy.reject(early, NOW, 0.0);
    assert!(second.is_repeated && !first.is_repeated);
    assert_eq!(second.delay, first.delay);
    let in_time = arrive(&mut it.policy, early, second.delay);
    assert!(matches!(in_time, Decision::Wait(_)));
}

#[test]
fn a_late_sale_gets_a_pause_which_counts_as_a_delay() {
    let (mut policy, sale) = (Policy::<()>::new(), pharmacy(1, 1, Kind::Sale));
    let late = |kind| Caller {
        kind,
        unread: 2 * limits::LAG_BEFORE_PAUSE,
        ..sale
    };
    policy.pressure.note_answer(NOW);
    for now in until_lasting(NOW) {
        assert!(
            now == limits::LASTING_LAG || policy.pause(sale, now, || 0.0).is_none(),
            "a stall"
        );
        arrive(&mut policy, late(Kind::Sale), now);
    }
    let now = limits::LASTING_LAG;
    // As on a new connection.
    arrive(&mut policy, sale, now);
    assert_eq!(policy.pause(late(Kind::Check), now, || 0.0), None);
    let pause = policy.pause(late(Kind::Sale), now, || 0.0).unwrap();

    let later = now + pause / 2;
    let early = arrive(&mut policy, late(Kind::Check), later);
    assert!(matches!(early, Decision::Reject));
    let rejection = policy.reject(late(Kind::Check), later, 0.0);
    assert!(rejection.is_repeated && now + pause == later + rejection.delay);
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
    for lacks_time in [true, false] {
        let (mut it, check) = (Full::new(), pharmacy(1, 1, Kind::Check));
        let reads = if lacks_time {
            reads(NOW)
        } else {
            Activity::default()
        };
        it.policy.arrive(check, reads, NOW, || 'a');
        for at in until_lasting(limits::WAIT_MAX) {
            it.policy.arrive(check, reads, at, || 'b');
        }
        let now = limits::WAIT_MAX + limits::LASTING_LAG;
        let mut is_paused = |caller| it.policy.pause(caller, now, || 0.0).is_some();
        assert_eq!(is_paused(pharmacy(1, 2, Kind::Sale)), lacks_time);
        assert!(!is_paused(pharmacy(2, 1, Kind::Sale)), "a small site");
        assert!(!is_paused(post_office()), "another lane");
    }
}

#[test]
fn short_waits_for_permits_cause_no_pauses_however_long_they_go_on() {
    let check = pharmacy(1, 1, Kind::Check);
    for (wait, lags) in [(limits::USUAL_WAIT_MAX, false), (limits::WAIT_MAX, true)] {
        let mut pressure = Pressure::default();
        until_lasting(NOW).for_each(|now| pressure.note_call(check, wait, reads(now), now));
        let lag = pressure.lasting_lag(check.lane(), limits::LASTING_LAG);
        assert_eq!(lag > limits::LAG_BEFORE_PAUSE, lags, "{wait:?}");
    }
}

#[test]
fn pauses_of_uploads_grow_with_their_rejections_and_end_after_them() {
    let mut policy = Policy::<()>::new();
    // As in a quiet gateway, where other delays grow by seconds with each rejection.
    policy.pressure.note_answer(NOW);
    let mut pause_after = |rejections, now| {
        (0..rejections).for_each(|_| policy.reject_upload(now));
        policy.upload_pause(now, || 1.0).map(|it| it.as_secs())
    };
    assert_eq!(pause_after(0, NOW), None);
    assert_eq!(pause_after(1, NOW), Some(2));
    assert_eq!(pause_after(1000, NOW), Some(360));
    assert_eq!(pause_after(0, limits::RETRY_AFTER_MAX), None);
}

const SECOND: Duration = Duration::from_secs(1);

/// It has answered so many calls in its first second that 100 terminals a second may return.
fn answering() -> Policy<()> {
    let mut policy = Policy::new();
    (0..100 * limits::CALLS_PER_REJECTION).for_each(|_| policy.pressure.note_answer(NOW));
    policy
}

fn longest_delay(policy: &mut Policy<()>, terminals: u32, now: Duration) -> Duration {
    let delays = (0..terminals).map(|_| policy.reject(Caller::login(None), now, 1.0).delay);
    delays.max().unwrap_or_default()
}

#[test]
fn delays_grow_with_the_crowd_of_their_own_lane() {
    for (terminals, delay) in [
        (1, limits::RETRY_AFTER_OVERLOADED),
        (300, 4 * SECOND),
        (100_000, limits::RETRY_AFTER_MAX),
    ] {
        let mut it = answering();
        assert_eq!(longest_delay(&mut it, terminals, SECOND), delay);
        assert_eq!(
            it.pressure.is_overloaded(Lane::Logins, SECOND),
            terminals > 1
        );
        assert!(!it.pressure.is_overloaded(Lane::Slips, SECOND));
        assert!(
            !it.pressure
                .is_overloaded(Lane::Logins, limits::RETRY_AFTER_MAX)
        );
    }
}

#[test]
fn neither_an_outage_nor_its_first_answer_makes_delays_long() {
    let (mut it, later) = (answering(), 300 * SECOND);
    assert_eq!(
        longest_delay(&mut it, 3000, later),
        limits::RETRY_AFTER_OVERLOADED
    );
    it.pressure.note_answer(later);
    assert_eq!(longest_delay(&mut it, 300, later), 4 * SECOND);
}

/// Notes a call that was answered after this wait for a permit.
fn note_call(pressure: &mut Pressure, wait: Duration, now: Duration) {
    pressure.note_call(post_office(), wait, Activity::default(), now);
    pressure.note_answer(now);
}

#[test]
fn only_lasting_waits_ask_for_batches_and_then_each_late_call_extends_that() {
    for (step, lasts) in [
        (limits::LATE_CALL_KEPT, false),
        (limits::LATE_CALL_KEPT / 2, true),
    ] {
        let mut pressure = Pressure::default();
        for now in (0..=20).map(|it| it * step) {
            note_call(&mut pressure, limits::LATE_CALL_WAIT, now);
            assert_eq!(
                pressure.wants_batches(now),
                lasts && now >= limits::LATE_BEFORE_BATCHES
            );
        }
        let last = 20 * step + limits::BATCHES_TIME - step;
        note_call(&mut pressure, limits::LATE_CALL_WAIT, last);
        assert_eq!(pressure.wants_batches(last + 2 * step), lasts);
        assert!(!pressure.wants_batches(last + limits::BATCHES_TIME));
    }
}

#[test]
fn batches_last_for_some_minutes_unless_fewer_calls_come() {
    let long = (limits::BATCHES_TIME_MAX + 2 * limits::BATCHES_TIME).as_secs() as u32;
    for (per_second, seconds, last) in [(90, 100, true), (50, 20, false), (90, long, false)] {
        let (mut pressure, mut now) = (Pressure::default(), NOW);
        for (wait, per_second, seconds) in [
            (limits::LATE_CALL_WAIT, 100, 3),
            (Duration::ZERO, per_second, seconds),
        ] {
            for _ in 0..per_second * seconds {
                now += SECOND / per_second;
                note_call(&mut pressure, wait, now);
            }
        }
        assert_eq!(
            pressure.wants_batches(now),
            last,
            "{per_second} for {seconds} s"
        );
    }
}

#[test]
fn a_rejection_is_held_for_a_short_delay_or_until_the_deadline_of_its_first_attempt() {
    let (caller, ms) = (pharmacy(1, 1, Kind::Check), Duration::from_millis);
    // The arrival of each attempt, its delay, and how long it is held.
    for attempts in [
        [(0, 1000, 1000), (2000, 1500, 2000), (4100, 9000, 4000)],
        [(0, 1000, 1000), (2000, 1000, 1000), (3500, 1000, 500)],
        [(0, 3000, 4000), (4100, 1000, 1000), (20_000, 9000, 4000)],
        [(0, 1000, 1000), (4500, 9000, 0), (4600, 9000, 4000)],
    ] {
        let mut policy = Policy::<()>::new();
        policy.reject(caller, Duration::ZERO, 0.0);
        for (at, delay, held) in attempts {
            let rejection = Rejection {
                delay: ms(delay),
                is_repeated: true,
            };
            let call = ms(at)..ms(at + 4000);
            assert_eq!(
                policy.terminals.hold(caller, rejection, call, ms(at)),
                ms(held),
                "at {at} of {attempts:?}"
            );
        }
    }
}
