use futures_util::{FutureExt as _, future::join_all};

use super::*;

fn has_turn(inlet: &Inlet) -> bool {
    inlet
        .poll_turn(1, &Context::from_waker(Waker::noop()))
        .is_ready()
}

/// So many connections that wait for a turn.
fn waiting(intake: &Arc<Intake>, class: Class, count: usize) -> Vec<Inlet> {
    lock(&intake.state).credit = 0;
    let inlets = Vec::from_iter((0..count).map(|_| intake.inlet()));
    for inlet in &inlets {
        lock(&inlet.reader).class = class;
        assert!(!has_turn(inlet));
    }
    inlets
}

fn turns(inlets: &[Inlet]) -> usize {
    inlets.iter().filter(|it| has_turn(it)).count()
}

#[test]
fn classes_share_the_reads_however_many_connections_they_have() {
    let intake = Intake::new(Env::system());
    let classes = [
        (Class::Known(1), 1000),
        (Class::Known(2), 30),
        (Class::Unknown, 1000),
    ];
    let classes = classes.map(|(class, count)| waiting(&intake, class, count));
    lock(&intake.state).begin_round(45, Duration::ZERO);
    assert_eq!(classes.map(|it| turns(&it)), [20, 20, 5]);
}

#[test]
fn a_class_saves_no_turns_while_it_is_idle() {
    let intake = Intake::new(Env::system());
    let _busy = waiting(&intake, Class::Known(1), 1000);
    lock(&intake.state).begin_round(500, Duration::ZERO);
    let late = waiting(&intake, Class::Known(2), 100);
    lock(&intake.state).begin_round(20, Duration::ZERO);
    assert_eq!((turns(&late[..10]), turns(&late[10..])), (10, 0));
}

#[test]
fn a_class_that_is_far_behind_is_read_newest_first() {
    let (intake, hour) = (Intake::new(Env::system()), Duration::from_secs(3600));
    let inlets = waiting(&intake, Class::Unknown, 2);
    lock(&intake.state).begin_round(1, intake.env.monotonic() + hour);
    assert!(has_turn(&inlets[1]) && inlets[1].waited().own.is_zero());
    assert!(intake.longest_wait() >= hour);
    lock(&intake.state).begin_round(1, intake.env.monotonic() + hour);
    assert!(has_turn(&inlets[0]) && inlets[0].waited().own >= hour);
}

#[test]
fn a_read_may_go_ahead_but_not_twice_in_a_row() {
    let intake = Intake::new(Env::system());
    let (_others, inlet) = (waiting(&intake, Class::Unknown, 10), intake.inlet());
    for is_first in [true, false] {
        inlet.go_first();
        assert!(!has_turn(&inlet));
        lock(&intake.state).begin_round(1, Duration::ZERO);
        assert_eq!(has_turn(&inlet), is_first);
    }
}

#[test]
fn handshakes_wait_behind_the_connections_that_they_have_made() {
    let intake = Intake::new(Env::system());
    let _new = waiting(&intake, Class::Unknown, 10);
    let mut handshake = intake.handshake_turn().boxed();
    for _ in 0..2 {
        assert_eq!((&mut handshake).now_or_never(), None);
        lock(&intake.state).begin_round(10, Duration::ZERO);
    }
    assert_eq!(handshake.now_or_never(), Some(1));
}

#[tokio::test]
async fn all_get_their_turns_also_behind_connections_that_have_closed() {
    let (env, intake) = (Env::system(), Intake::new(Env::system()));
    while has_turn(&intake.inlet()) {}
    drop(waiting(&intake, Class::Unknown, 100));
    env.spawn("intake", intake.clone().run());
    let all = join_all((0..1000).map(|_| intake.handshake_turn()));
    assert!(env.timeout(Duration::from_secs(60), all).await.is_ok());
}
