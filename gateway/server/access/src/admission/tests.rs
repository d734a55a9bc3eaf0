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
    let clock = Arc::new(VirtualClock::default());
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    (Admission::new(env.clone()), move |time| {
        clock.run_until(env.monotonic() + time, &mut stream::empty::<()>());
    })
}

/// Takes all permits.
fn fill(admission: &Arc<Admission>) -> Vec<Permit> {
    let sale = || admission.admit(pharmacy(Kind::Sale), Duration::MAX);
    std::iter::from_fn(|| sale().now_or_never()?.ok()).collect()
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
fn a_gateway_asks_for_batches_when_calls_keep_waiting_to_be_read_and_admitted() {
    let half = limits::LATE_CALL_WAIT / 2;
    for (unread, wants_batches) in [(Duration::ZERO, false), (half, true)] {
        let (admission, pass) = with_clock();
        let caller = Caller {
            unread,
            ..pharmacy(Kind::Sale)
        };
        for _ in 0..=limits::LATE_BEFORE_BATCHES.as_millis() / half.as_millis() {
            assert!(!admission.wants_batches());
            let others = fill(&admission);
            let mut sales = [(); 2].map(|()| admission.admit(caller, Duration::MAX).boxed());
            assert!((&mut sales[0]).now_or_never().is_none());
            pass(half);
            assert!((&mut sales[1]).now_or_never().is_none());
            drop(others);
            for sale in sales {
                assert!(matches!(sale.now_or_never(), Some(Ok(_))));
            }
        }
        assert_eq!(admission.wants_batches(), wants_batches);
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
fn a_few_terminals_may_wait_for_the_end_of_an_overload() {
    let ((admission, pass), caller) = (with_clock(), Caller::login(None));
    let (sales, took) = (fill(&admission), Duration::from_millis(100));
    pass(took);
    sales.into_iter().for_each(Permit::answered);
    (0..10_000).for_each(|_| _ = admission.state().policy.reject(caller, took, 0.0));
    let wait = |()| admission.wait_for_capacity(caller, Duration::MAX).boxed();
    let mut waits = [(); limits::CAPACITY_WAITS_MAX].map(wait);
    assert!(waits.iter_mut().all(|it| it.now_or_never().is_none()));
    assert!(matches!(wait(()).now_or_never(), Some(Err(_))));
    pass(limits::BUSY_TIME);
    for wait in &mut waits {
        assert!(matches!(wait.now_or_never(), Some(Ok(()))));
    }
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
    admission.state().policy.reject(caller, Duration::ZERO, 0.0);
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
