#![allow(clippy::unwrap_used, reason = "tests")]

use futures_util::FutureExt as _;
use quorate_proto::ids::SiteType;

use super::{replay::VirtualClock, *};

/// Time stands still, so that a slow machine does not end any period.
fn admission() -> Arc<Admission> {
    Admission::new(Env {
        clock: Arc::new(VirtualClock::default()),
        ..Env::system()
    })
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
    let sale = || admit(pharmacy(Kind::Sale)).now_or_never()?.ok();
    let mut sales: Vec<_> = std::iter::from_fn(sale).collect();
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
fn rejected_slips_delay_no_terminal() {
    let admission = admission();
    let (slip, sale) = (pharmacy(Kind::Slip), pharmacy(Kind::Sale));
    let (mut state, now) = (admission.state(), Duration::ZERO);
    let call = state.policy.limit.start(now).unwrap();
    state.policy.limit.finish(call, Duration::from_millis(50));
    for _ in 0..100_000 {
        state.reject(slip, now);
    }
    assert_eq!(state.call_back(sale, now), Ok(()));
    assert!(state.retry_after(sale, now) < Duration::from_secs(1));
    state.reject(sale, now);
    assert!(state.call_back(sale, now).is_err());
}

#[tokio::test]
async fn reports_are_rejected_while_terminals_are() {
    let (admission, caller) = (admission(), pharmacy(Kind::Sale));
    let mut served = Vec::new();
    while let Ok(permit) = admission.admit(caller, Duration::MAX).await {
        admission.ensure_not_busy().unwrap();
        served.push(permit);
    }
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

#[tokio::test]
async fn a_short_deadline_does_not_keep_reports_out() {
    let admission = admission();
    let call = admission
        .state()
        .policy
        .limit
        .start(Duration::ZERO)
        .unwrap();
    let took = Duration::from_millis(50);
    admission.state().policy.limit.finish(call, took);
    let rejected = admission.admit(Caller::login(None), Duration::from_millis(1));
    assert!(rejected.await.is_err());
    admission.ensure_not_busy().unwrap();
}

#[test]
fn new_connections_wait_while_calls_are_slow() {
    let hundredth_waits = |call_time: Duration| {
        let admission = Admission::new(Env::system());
        let mut state = admission.state();
        let calls: Vec<_> =
            std::iter::from_fn(|| state.policy.limit.start(Duration::ZERO)).collect();
        for call in calls {
            state.policy.limit.finish(call, call_time);
        }
        assert_eq!(
            state.pace_connection(call_time),
            Duration::ZERO,
            "the first one"
        );
        (1..100)
            .map(|_| state.pace_connection(call_time))
            .max()
            .unwrap()
    };
    let ms = Duration::from_millis;
    assert!(hundredth_waits(ms(2)) < ms(30));
    assert!(hundredth_waits(ms(100)) > ms(500));
    assert!(hundredth_waits(ms(5000)) < 100 * limits::CONNECTION_INTERVAL_MAX);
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
