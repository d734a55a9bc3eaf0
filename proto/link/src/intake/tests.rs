#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use futures_util::{FutureExt as _, TryStreamExt as _, future::join_all};
use tokio::{io::AsyncWriteExt as _, net::TcpListener};
use tonic::transport::{Server, server::Connected as _};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use super::*;
use crate::{
    ChannelOptions, ClientAuth, Role, TlsClient, TlsServer,
    certs::{CertificateAuthority, GATEWAY_SERVER_NAME},
    deferral::Deferral,
};

fn has_turn(inlet: &Inlet) -> bool {
    inlet
        .poll_turn(1, &Context::from_waker(Waker::noop()))
        .is_ready()
}

/// So many connections that wait for a turn.
fn waiting(intake: &Arc<Intake>, class: Class, count: usize) -> Vec<Inlet> {
    intake.state.lock().credit = 0;
    let inlets = Vec::from_iter((0..count).map(|_| intake.inlet()));
    for inlet in &inlets {
        inlet.reader.lock().class = class;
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
    let classes = [(Some(1), 1000), (Some(2), 30), (None, 1000)];
    let classes = classes.map(|(class, count)| waiting(&intake, class, count));
    intake.state.lock().begin_round(45, Duration::ZERO);
    assert_eq!(classes.map(|it| turns(&it)), [20, 20, 5]);
}

#[test]
fn classes_share_the_reads_by_the_weights_that_are_set() {
    let intake = Intake::new(Env::system());
    intake.set_weights([(Some(2), 1.0), (None, 0.125)]);
    let classes = [Some(1), Some(2), None].map(|class| waiting(&intake, class, 100));
    intake.state.lock().begin_round(50, Duration::ZERO);
    assert_eq!(classes.map(|it| turns(&it)), [32, 16, 2]);
}

#[test]
fn reads_are_counted_whether_or_not_they_have_waited() {
    let intake = Intake::new(Env::system());
    let seen = || {
        (
            intake.activity().reads_total,
            intake.activity().is_exhausted,
        )
    };
    let inlets = [(); 20].map(|()| intake.inlet());
    let at_once = turns(&inlets) as u64;
    assert_eq!(seen(), (at_once, true));
    intake.state.lock().begin_round(100, Duration::ZERO);
    assert_eq!(seen(), (20, false));
}

#[test]
fn a_class_saves_no_turns_while_it_is_idle() {
    let intake = Intake::new(Env::system());
    let _busy = waiting(&intake, Some(1), 1000);
    intake.state.lock().begin_round(500, Duration::ZERO);
    let late = waiting(&intake, Some(2), 100);
    intake.state.lock().begin_round(20, Duration::ZERO);
    assert_eq!((turns(&late[..10]), turns(&late[10..])), (10, 0));
}

#[test]
fn a_class_that_is_far_behind_is_read_newest_first() {
    let (intake, hour) = (Intake::new(Env::system()), Duration::from_secs(3600));
    let inlets = waiting(&intake, None, 2);
    intake
        .state
        .lock()
        .begin_round(1, intake.env.monotonic() + hour);
    assert!(has_turn(&inlets[1]) && inlets[1].waited().own.is_zero());
    assert!(intake.longest_wait() >= hour);
    intake
        .state
        .lock()
        .begin_round(1, intake.env.monotonic() + hour);
    assert!(has_turn(&inlets[0]) && inlets[0].waited().own >= hour);
}

#[test]
fn a_deferred_connection_is_read_when_no_other_waits_or_when_it_is_overdue() {
    for (later, is_read_first) in [(Duration::ZERO, false), (limits::DEFERRAL_MAX, true)] {
        let intake = Intake::new(Env::system());
        let inlets = [intake.inlet(), intake.inlet()];
        inlets[0].allow_deferral();
        intake.state.lock().credit = 0;
        assert_eq!(turns(&inlets), 0);
        let late = intake.env.monotonic() + limits::READ_WAIT_BEFORE_DEFERRAL;
        intake.state.lock().begin_round(0, late);
        intake.state.lock().begin_round(1, late + later);
        assert_eq!(inlets[0].is_deferred(), !is_read_first);
        assert_eq!(has_turn(&inlets[1]), !is_read_first);
        intake.state.lock().begin_round(1, late + later);
        assert!(has_turn(&inlets[0]) && !inlets.iter().any(Inlet::is_deferred));
    }
}

#[test]
fn a_class_is_behind_for_as_long_as_any_connection_is_deferred() {
    let (intake, hour) = (Intake::new(Env::system()), Duration::from_secs(3600));
    let (deferred, timely) = (intake.inlet(), intake.inlet());
    deferred.allow_deferral();
    let mut state = intake.state.lock();
    for (inlet, since) in [(&deferred, hour - limits::READ_WAIT_MAX), (&timely, hour)] {
        let waiting = Waiting {
            reader: inlet.reader.clone(),
            cost: 1,
            since,
        };
        state.queue(Some(1)).push(waiting, &inlet.reader.lock());
    }
    state.begin_round(0, hour);
    state.begin_round(1, hour);
    assert_eq!(timely.waited().class, limits::READ_WAIT_BEFORE_DEFERRAL);
}

#[test]
fn a_read_may_go_ahead_but_not_three_times_in_a_row() {
    let intake = Intake::new(Env::system());
    let (_others, inlet) = (waiting(&intake, None, 10), intake.inlet());
    for is_first in [true, true, false] {
        inlet.go_first();
        assert!(!has_turn(&inlet));
        intake.state.lock().begin_round(1, Duration::ZERO);
        assert_eq!(has_turn(&inlet), is_first);
    }
}

#[test]
fn handshakes_wait_behind_the_connections_that_they_have_made() {
    let intake = Intake::new(Env::system());
    let _new = waiting(&intake, None, 10);
    let mut handshake = intake.handshake_turn().boxed();
    for _ in 0..2 {
        assert_eq!((&mut handshake).now_or_never(), None);
        intake.state.lock().begin_round(10, Duration::ZERO);
    }
    assert_eq!(handshake.now_or_never(), Some(1));
}

#[test]
fn handshakes_that_wait_begin_together() {
    let together = limits::HANDSHAKES_TOGETHER;
    for (waiting, expected) in [(0, 1), (3, 3), (1000, together as u32)] {
        let intake = Intake::new(Env::system());
        intake.set_handshakes_waiting(waiting);
        assert_eq!(intake.handshake_turn().now_or_never(), Some(expected));
    }
}

#[tokio::test]
async fn bytes_that_arrive_wake_their_task_only_in_its_turn() {
    #[derive(Default)]
    struct Task(AtomicBool);
    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Relaxed);
        }
    }

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    for credit in [0, 1] {
        let mut client = TcpStream::connect(address).await.unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        // tokio takes a new socket for readable until it has tried to read.
        socket.try_read(&mut [0]).unwrap_err();
        let intake = Intake::new(Env::system());
        let (inlet, task) = (intake.inlet(), Arc::new(Task::default()));
        let waker = task.clone().into();
        let may_read = || {
            let cx = Context::from_waker(&waker);
            inlet.poll_read_turn(&socket, &cx).is_ready()
        };
        intake.state.lock().credit = credit;
        assert!(may_read(), "nothing has arrived");

        client.write_all(b"a call").await.unwrap();
        socket.readable().await.unwrap();
        assert_eq!(task.0.load(Relaxed), credit > 0);
        intake.state.lock().begin_round(1, Duration::ZERO);
        assert!(task.0.load(Relaxed) && may_read());
        assert_eq!(intake.state.lock().credit, credit, "it has had one turn");
    }
}

#[tokio::test]
async fn slowed_handshakes_wait_for_their_share_although_no_reader_waits() {
    let (env, intake) = (Env::system(), Intake::new(Env::system()));
    let share = limits::READS_PER_SLOWED_HANDSHAKE as u32;
    for (reads, slow_until) in [(share, Duration::MAX), (0, Duration::ZERO)] {
        intake.state.lock().begin_round(2 * share, Duration::ZERO);
        intake.slow_handshakes(Duration::MAX);
        let mut handshake = intake.handshake_turn().boxed();
        let early = env.timeout(3 * limits::ROUND_TIME_TARGET, &mut handshake);
        assert!(early.await.is_err());
        assert!((0..reads).all(|_| has_turn(&intake.inlet())));
        intake.slow_handshakes(slow_until);
        assert_eq!(handshake.await == 1, reads > 0);
    }
}

#[tokio::test]
async fn all_get_their_turns_also_behind_connections_that_have_closed() {
    let (env, intake) = (Env::system(), Intake::new(Env::system()));
    while has_turn(&intake.inlet()) {}
    drop(waiting(&intake, None, 100));
    env.spawn("intake", intake.clone().run());
    let all = join_all((0..1000).map(|_| intake.handshake_turn()));
    assert!(env.timeout(Duration::from_secs(60), all).await.is_ok());
}

#[tokio::test]
async fn a_client_learns_of_a_deferral_and_of_its_end_and_its_call_goes_on() {
    let (env, intake, minute) = (
        Env::system(),
        Intake::new(Env::system()),
        Duration::from_secs(60),
    );
    let authority = CertificateAuthority::new("test").unwrap();
    let material = authority.material(
        &authority
            .issue(&Role::Gateway("one".to_owned()), &[])
            .unwrap(),
    );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let tls = TlsServer::new(&material, ClientAuth::Optional, &env)
        .unwrap()
        .with_intake(intake.clone());
    let incoming = tls
        .incoming(listener)
        .inspect_ok(|it| it.connect_info().inlet().unwrap().allow_deferral());
    let server = Server::builder().add_service(tonic_health::server::health_reporter().1);
    env.spawn(
        "server",
        server.serve_with_incoming(incoming).map(Result::unwrap),
    );

    let deferral = Deferral::new(env.clone());
    let client = TlsClient::anonymous(authority.cert_pem().as_bytes(), &env)
        .unwrap()
        .deferrable(deferral.clone());
    let options = ChannelOptions {
        connect_timeout: minute,
        keepalive_interval: None,
        ..ChannelOptions::default()
    };
    let mut health = HealthClient::new(
        client
            .connect_lazy(&address, GATEWAY_SERVER_NAME, options)
            .unwrap(),
    );
    let round = |reads| {
        intake
            .state
            .lock()
            .begin_round(reads, env.monotonic() + minute)
    };
    intake.state.lock().begin_round(1000, Duration::ZERO);
    health.check(HealthCheckRequest::default()).await.unwrap();

    round(0);
    let mut call = Box::pin(health.check(HealthCheckRequest::default()));
    let deferred = async {
        while deferral.age().is_none() {
            assert!(
                env.timeout(Duration::from_millis(5), &mut call)
                    .await
                    .is_err()
            );
            round(0);
        }
    };
    env.timeout(minute, deferred).await.unwrap();
    round(1000);
    call.await.unwrap();
    env.timeout(minute, deferral.end()).await.unwrap();
}
