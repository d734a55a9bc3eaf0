//! When a terminal makes a new connection, and when it keeps the one that it has.

use std::time::Duration;

use futures_util::future::join;
use quorate_client::{AdminClient, ConnectionOptions, WriteError};
use quorate_proto::{admin::SuspendSiteRequest, status::ErrorReason};
use tokio::{
    io::{AsyncReadExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::{
    SHORT,
    gateway::{Act, Testbed},
    record,
};

const MINUTE: Duration = Duration::from_secs(60);

/// Its connections are made by the operating system, and then wait.
async fn silent() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

/// Returns when the terminal has closed the first connection that it has made.
async fn await_closed(testbed: &Testbed, listener: &TcpListener) {
    let ((mut socket, _), mut hello) = (listener.accept().await.unwrap(), Vec::new());
    let read = testbed.env.timeout(MINUTE, socket.read_to_end(&mut hello));
    read.await.unwrap().unwrap();
}

/// Passes a waiting connection on to a gateway.
async fn relay(testbed: &Testbed, mut waiting: TcpStream, gateway: &str) {
    let mut upstream = TcpStream::connect(gateway).await.unwrap();
    drop(testbed.env.spawn("relay", async move {
        let _ends_with_the_test = copy_bidirectional(&mut waiting, &mut upstream).await;
    }));
}

#[tokio::test]
async fn a_handshake_that_is_too_late_for_one_customer_serves_the_next() {
    let testbed = Testbed::new();
    let (_, gateway) = testbed.gateway(vec![], Act::Grant).await;
    let ((first, one), (second, other)) = (silent().await, silent().await);
    let logged_in = testbed.terminal(std::slice::from_ref(&gateway));
    logged_in.log_in(MINUTE).await.unwrap();
    let terminal = logged_in.over(testbed.connection(&[one, other]));
    let connect_timeout = ConnectionOptions::default().channel.connect_timeout;
    for time_limit in [SHORT, 2 * connect_timeout, SHORT] {
        let (_, answer) = record(&testbed, &terminal, time_limit).await;
        assert!(
            matches!(answer, Err(WriteError::Unavailable(_))),
            "nothing was sent: {answer:?}"
        );
    }

    relay(&testbed, first.accept().await.unwrap().0, &gateway).await;
    await_closed(&testbed, &second).await;
    for listener in [&first, &second] {
        assert!(testbed.env.timeout(SHORT, listener.accept()).await.is_err());
    }
    assert!(
        record(&testbed, &terminal, MINUTE)
            .await
            .1
            .unwrap()
            .is_granted()
    );
    assert_eq!(
        terminal.upload_delay(),
        Duration::ZERO,
        "the sale has asked for no pause"
    );
}

#[tokio::test]
async fn a_late_handshake_holds_back_the_upload_that_has_waited_for_it() {
    let testbed = Testbed::new();
    let (_, gateway) = testbed.gateway(vec![], Act::Grant).await;
    let (listener, busy) = silent().await;
    let logged_in = testbed.terminal(std::slice::from_ref(&gateway));
    logged_in.log_in(MINUTE).await.unwrap();
    let terminal = logged_in.over(testbed.connection(&[busy]));
    let connect_timeout = ConnectionOptions::default().channel.connect_timeout;
    let began_at = testbed.env.monotonic();
    let late_handshake = async {
        let (waiting, _) = listener.accept().await.unwrap();
        testbed.env.sleep(connect_timeout + SHORT).await;
        relay(&testbed, waiting, &gateway).await;
    };
    let (upload, ()) = join(terminal.hand_in(&[], MINUTE, |_, _| {}), late_handshake).await;
    upload.expect_err("this gateway takes no slips");
    assert!(testbed.env.monotonic() >= began_at + connect_timeout + 4 * SHORT);
}

#[tokio::test]
async fn a_frozen_gateway_is_passed_over() {
    let testbed = Testbed::new();
    let ((frozen, first), (_, second)) =
        (silent().await, testbed.gateway(vec![], Act::Grant).await);
    let addresses = [first, second];
    let connection = testbed.connection(&addresses);
    let terminal = testbed.terminal(&addresses).over(connection.clone());
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    assert_eq!(connection.gateway(), addresses[1]);
    await_closed(&testbed, &frozen).await;
}

#[tokio::test]
async fn dialling_ends_with_its_terminal() {
    let (testbed, (listener, address)) = (Testbed::new(), silent().await);
    testbed
        .terminal(&[address])
        .log_in(SHORT)
        .await
        .unwrap_err();
    await_closed(&testbed, &listener).await;
}

#[tokio::test]
async fn a_late_answer_of_an_overloaded_gateway_is_no_reason_to_leave() {
    let testbed = Testbed::new();
    let script = vec![Act::Refuse(ErrorReason::Overloaded), Act::Grant];
    let (gateway, first) = testbed.gateway(script, Act::Hang).await;
    let addresses = [first, testbed.serve(&gateway).await];
    let connection = testbed.connection(&addresses);
    let terminal = testbed.terminal(&addresses).over(connection.clone());
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    record(&testbed, &terminal, SHORT).await.1.unwrap_err();
    assert_eq!(connection.gateway(), addresses[0]);
}

#[tokio::test]
async fn a_login_that_is_too_late_for_one_customer_goes_on_without_a_call() {
    let testbed = Testbed::new();
    let (gateway, address) = testbed.gateway(vec![], Act::Grant).await;
    let (listener, slow) = silent().await;
    let terminal = testbed.terminal(&[slow]);
    terminal.log_in(SHORT).await.unwrap_err();
    terminal.log_in_later();
    // It does not hold up the next customer for longer than their own time.
    terminal.log_in(SHORT).await.unwrap_err();

    relay(&testbed, listener.accept().await.unwrap().0, &address).await;
    let logged_in = async {
        while gateway.logins() == 0 {
            testbed.env.sleep(SHORT / 10).await;
        }
    };
    testbed.env.timeout(MINUTE, logged_in).await.unwrap();
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    assert_eq!(gateway.logins(), 1);
    assert!(terminal.round_trip().is_some());
}

#[tokio::test]
async fn an_operator_gives_each_handshake_more_time_than_the_last() {
    let testbed = Testbed::new();
    let (_, gateway) = testbed.gateway(vec![], Act::Grant).await;
    let (listener, address) = silent().await;
    let connect_timeout = ConnectionOptions::default().channel.connect_timeout;
    let slow_line = async {
        loop {
            let (waiting, _) = listener.accept().await.unwrap();
            testbed.env.sleep(connect_timeout + SHORT).await;
            relay(&testbed, waiting, &gateway).await;
        }
    };
    let operator = testbed.operator(&[address]);
    let (request, method) = (SuspendSiteRequest::default(), AdminClient::suspend_site);
    tokio::select! {
        answer = operator.change(request, method, MINUTE) => assert!(answer.is_ok(), "{answer:?}"),
        () = slow_line => {}
    }
}
