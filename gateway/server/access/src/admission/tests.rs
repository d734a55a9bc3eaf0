#![allow(clippy::unwrap_used, reason = "tests")]

use futures_util::{FutureExt as _, stream};
use quorate_proto::ids::SiteType;

use super::{replay::VirtualClock, *};

/// Time stands still, so that a slow machine does not end any period.
fn admission() -> Arc<Admission> {
    with_clock().0
}

/// Also returns a function that lets time pass.
fn with_clock() -> (Arc<Admission>, impl Fn(Duration)) {
    let (env, pass) = virtual_time();
    (Admission::new(env), pass)
}

/// The function lets time pass.
pub(super) fn virtual_time() -> (Env, impl Fn(Duration)) {
    let clock = Arc::new(VirtualClock::default());
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    (env.clone(), move |time| {
        clock.run_until(env.monotonic() + time, &mut stream::empty::<()>());
    })
}

/// Takes all permits.
fn fill(admission: &Arc<Admission>) -> Vec<Permit> {
    let sale = || {
        admission
            .admit(pharmacy(Kind::Sale), Duration::MAX)
            .now_or_never()?
            .ok()
    };
    std::iter::from_fn(sale).collect()
}

fn pharmacy(kind: Kind) -> Caller {
    Caller {
        class: Class::Sites(SiteType::PHARMACY),
        kind,
        ..Caller::login(None)
    }
}

#[test]
fn a_waiting_call_that_is_cancelled_keeps_no_permit() {
    let admission = admission();
    let admit = |caller| Box::pin(admission.admit(caller, Duration::MAX));
    let mut sales = fill(&admission);
    let mut logins = [(); 3].map(|()| admit(Caller::login(None)));
    assert!(logins.iter_mut().all(|it| it.now_or_never().is_none()));
    let [granted, queued, last] = logins;
    sales.pop();
    drop((queued, granted));
    assert!(matches!(last.now_or_never(), Some(Ok(_))));
    drop(sales);
    let mut classes = admission.counts().site_types.into_iter();
    assert!(classes.all(|it| it.serving == 0 && it.waiting == 0));
}

#[test]
fn a_waiting_call_gets_the_permit_of_a_stalled_one() {
    let (admission, pass) = with_clock();
    let _stalled = fill(&admission);
    let mut sale = admission.admit(pharmacy(Kind::Sale), Duration::MAX).boxed();
    assert!((&mut sale).now_or_never().is_none());
    pass(2 * limits::WAIT_CHECK_INTERVAL);
    assert!(matches!(sale.now_or_never(), Some(Ok(_))));
}

#[test]
fn a_gateway_is_behind_when_calls_keep_waiting_to_be_read_and_admitted() {
    let half = limits::LATE_CALL_WAIT / 2;
    for (unread, is_behind) in [(Duration::ZERO, false), (half, true)] {
        let (admission, pass) = with_clock();
        for _ in 0..=limits::LAG_BEFORE_BEHIND.as_millis() / half.as_millis() {
            assert!(!admission.is_behind());
            let others = fill(&admission);
            let mut sale = admission
                .admit(
                    Caller {
                        unread,
                        ..pharmacy(Kind::Sale)
                    },
                    Duration::MAX,
                )
                .boxed();
            assert!((&mut sale).now_or_never().is_none());
            pass(half);
            drop(others);
            assert!(matches!(sale.now_or_never(), Some(Ok(_))));
        }
        assert_eq!(admission.is_behind(), is_behind);
    }
}

#[test]
fn all_attempts_of_a_terminal_that_ignores_its_delay_end_within_one_deadline() {
    let ((admission, pass), time) = (with_clock(), limits::CALL_TIMEOUT_DEFAULT);
    fill(&admission).pop().unwrap().answered();
    let late = Caller {
        unread: time,
        ..pharmacy(Kind::Check)
    };
    let attempt = || admission.admit(late, time).boxed();
    assert!(matches!(attempt().now_or_never(), Some(Err(_))));
    pass(time / 2);
    let mut second = attempt();
    assert!((&mut second).now_or_never().is_none());
    pass(time / 2 - limits::HELD_REJECTION_MARGIN);
    assert!(matches!(second.now_or_never(), Some(Err(_))));
}

#[test]
fn a_held_rejection_leaves_time_for_a_whole_attempt_or_for_none() {
    let (caller, ms) = (pharmacy(Kind::Check), Duration::from_millis);
    // The arrival of each attempt, its delay, and how long it is held.
    for attempts in [
        [(0, 1000, 1000), (2000, 1500, 2000), (4100, 9000, 4000)],
        [(0, 1000, 1000), (2000, 1000, 1000), (3500, 1000, 500)],
        [(0, 3000, 4000), (4100, 1000, 1000), (20_000, 9000, 4000)],
        [(0, 2000, 2000), (4500, 9000, 0), (4600, 9000, 4000)],
    ] {
        let mut terminals = terminals::Terminals::default();
        terminals.note_answer(caller);
        for (at, delay, held) in attempts {
            let rejection = Rejection {
                delay: ms(delay),
                is_repeated: true,
            };
            let call = ms(at)..ms(at + 4000);
            assert_eq!(
                terminals.hold(caller, rejection, call, ms(at)),
                ms(held),
                "at {at} of {attempts:?}"
            );
        }
    }
}

#[test]
fn a_pause_is_not_repeated_as_a_delay_to_a_terminal_that_has_ignored_one() {
    let (caller, long) = (pharmacy(Kind::Check), limits::RETRY_AFTER_MAX);
    let mut policy = Policy::<()>::new();
    let call = Duration::ZERO..limits::CALL_TIMEOUT_DEFAULT;
    let mut is_held_after_pause = || {
        policy.terminals.pause(caller, call.start, long);
        [(); 2].map(|()| {
            let rejection = policy.reject(caller, call.start, 0.0);
            let terminals = &mut policy.terminals;
            !terminals
                .hold(caller, rejection, call.clone(), call.start)
                .is_zero()
        })
    };
    assert_eq!(is_held_after_pause(), [false, true]);
    assert_eq!(is_held_after_pause(), [true, true]);
}

#[test]
fn uploads_are_few_only_while_customers_wait() {
    let (admission, pass) = with_clock();
    let _sales = fill(&admission);
    let slip = |()| admission.admit_slip(pharmacy(Kind::Slip)).boxed();
    let mut slips = [(); limits::BUSY_SLIP_STREAMS_MAX].map(slip);
    for time in [Duration::ZERO, limits::WAIT_CHECK_INTERVAL] {
        pass(time);
        assert!(slips.iter_mut().all(|it| it.now_or_never().is_none()));
    }
    assert!(admission.admit_slip_stream().is_ok());
    admission
        .state()
        .reject(pharmacy(Kind::Sale), Duration::ZERO, 0.0);
    assert!(admission.admit_slip_stream().is_err());
    drop(slips);
    assert!(admission.admit_slip_stream().is_ok());
}

#[test]
fn uploads_are_rejected_while_slips_wait_for_long() {
    let (admission, pass) = with_clock();
    let _sales = fill(&admission);
    let mut slip = admission.admit_slip(pharmacy(Kind::Slip)).boxed();
    assert!((&mut slip).now_or_never().is_none());
    pass(2 * limits::SLIP_WAIT_MAX);
    assert!(admission.admit_slip_stream().is_err());
    assert!(matches!(slip.now_or_never(), Some(Ok(_))));
    assert!(admission.admit_slip_stream().is_ok());
}

#[test]
fn a_rejected_upload_is_held_only_if_it_ignores_a_delay_and_states_its_deadline() {
    let ((admission, pass), deadline) = (with_clock(), limits::CALL_TIMEOUT_MAX);
    let hold = |deadline| {
        admission
            .hold_upload(pharmacy(Kind::Slip), deadline)
            .boxed()
    };
    assert!(hold(Some(deadline)).now_or_never().is_some());
    admission
        .state()
        .reject(pharmacy(Kind::Check), Duration::ZERO, 0.0);
    assert!(hold(None).now_or_never().is_some());
    let mut held = hold(Some(deadline));
    assert!((&mut held).now_or_never().is_none());
    pass(deadline - limits::HELD_REJECTION_MARGIN);
    assert!(held.now_or_never().is_some());
}

#[test]
fn a_few_terminals_may_wait_for_the_end_of_an_overload() {
    let ((admission, pass), caller) = (with_clock(), Caller::login(None));
    let (sales, took) = (fill(&admission), Duration::from_millis(100));
    pass(took);
    sales.into_iter().for_each(Permit::answered);
    (0..10_000).for_each(|_| _ = admission.state().reject(caller, took, 0.0));
    let wait = |()| admission.wait_for_capacity(caller, Duration::MAX).boxed();
    let mut waits = [(); limits::CAPACITY_WAITS_MAX].map(wait);
    assert!(waits.iter_mut().all(|it| it.now_or_never().is_none()));
    assert!(matches!(wait(()).now_or_never(), Some(Err(_))));
    pass(limits::BUSY_TIME);
    assert!(
        waits
            .iter_mut()
            .all(|it| matches!(it.now_or_never(), Some(Ok(()))))
    );
}

#[test]
fn reports_are_rejected_while_terminals_are() {
    let ((admission, pass), time) = (with_clock(), Duration::from_millis(200));
    let served = fill(&admission);
    let mut sale = admission.admit(pharmacy(Kind::Sale), time).boxed();
    assert!((&mut sale).now_or_never().is_none());
    admission.ensure_not_busy().unwrap();
    pass(time / 2);
    assert!(matches!(sale.now_or_never(), Some(Err(_))));
    let rejected = admission.ensure_not_busy().unwrap_err();
    assert!(rejected.message().contains("before reports"), "{rejected}");

    let counts = admission.counts();
    let pharmacies = &counts.site_types[0];
    assert_eq!(pharmacies.site_type, "01");
    assert_eq!(pharmacies.serving as usize, served.len());
    assert_eq!(pharmacies.guaranteed, counts.places);
    assert_eq!(pharmacies.served_total as usize, served.len());
    assert_eq!((pharmacies.waiting, pharmacies.rejected_total), (0, 1));
    drop(served);
    assert_eq!(admission.counts().site_types[0].serving, 0);
}

#[test]
fn the_delay_of_a_type_of_site_is_reported_until_its_overload_has_ended() {
    let (admission, pass) = with_clock();
    let delay = || Duration::from_millis(admission.counts().site_types[0].delay_ms);
    fill(&admission).pop().unwrap().answered();
    assert_eq!(delay(), Duration::ZERO);
    let caller = pharmacy(Kind::Check);
    admission.state().reject(caller, Duration::ZERO, 0.0);
    assert_eq!(delay(), Duration::from_secs(limits::CALLS_PER_REJECTION));
    pass(limits::RETRY_AFTER_MAX);
    assert_eq!(delay(), Duration::ZERO);
}

#[test]
fn a_short_deadline_does_not_keep_reports_out() {
    let (admission, pass) = with_clock();
    let sales = fill(&admission);
    pass(Duration::from_millis(50));
    sales.into_iter().for_each(Permit::answered);
    let hasty = || admission.admit(Caller::login(None), Duration::from_millis(1));
    assert!(
        matches!(hasty().now_or_never(), Some(Ok(_))),
        "without load"
    );
    let _sales = fill(&admission);
    assert!(matches!(hasty().now_or_never(), Some(Err(_))));
    admission.ensure_not_busy().unwrap();
}

#[test]
fn one_operator_leaves_places_for_others() {
    let admission = Admission::new(Env::system());
    let places = std::iter::from_fn(|| admission.admit_operator("kim").ok());
    let places: Vec<_> = places.collect();
    assert_eq!(places.len(), limits::CALLS_PER_OPERATOR_MAX);
    assert!(admission.admit_operator("lee").is_ok());
    drop(places);
    assert!(admission.admit_operator("kim").is_ok());
}

#[test]
fn staff_leave_room_for_operators_with_certificates_and_are_forgotten() {
    let admission = admission();
    let of_staff =
        (0..).map_while(|number| admission.admit_operator(&format!("staff:{number}")).ok());
    let of_staff: Vec<_> = of_staff.collect();
    assert_eq!(of_staff.len(), limits::STAFF_CALLS_MAX);
    let own: Vec<_> = std::iter::from_fn(|| admission.admit_operator("first").ok()).collect();
    assert_eq!(own.len(), limits::CALLS_PER_OPERATOR_MAX);
    drop((of_staff, own));
    assert!(admission.admit_operator("staff:late").is_ok());
    assert_eq!(admission.calls_by_operator.lock().len(), 1);
}
