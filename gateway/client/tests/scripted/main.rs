//! The client against scripted gateways: what is retried, where it is sent, and what the caller gets when no answer
//! arrives.

#![allow(clippy::unwrap_used, reason = "tests")]

mod dialling;
mod failover;
mod front;
mod gateway;
mod history;
mod operators;
mod orders;
mod stock;
mod stock_and_reports;

use std::time::Duration;

use futures_util::{StreamExt as _, future::join_all, stream};
use quorate_client::{
    AdminClient, AdminError, IMPORT_BATCH_SITES, NationalId, Order, ReadError, SaleLine,
    SaleRequest, SessionError, Terminal, WriteError, new_request_id, retry::Budget,
};
use quorate_link::Role;
use quorate_proto::{
    admin::{RestoreBackupRequest, Site, SuspendSiteRequest},
    ids::{NodeId, ProgramId, RequestId},
    status::ErrorReason,
    v1::RecordResponse,
};

use gateway::{Act, Testbed};

const TIME_LIMIT: Duration = Duration::from_secs(5);
const SHORT: Duration = Duration::from_millis(700);
const HOUR: Duration = Duration::from_secs(3600);

fn sale() -> SaleRequest {
    let citizen = NationalId::new(NationalId::KR_RRN, "900101-1234568");
    SaleRequest::new(citizen, ProgramId::parse("mask").unwrap(), 1)
}

async fn record(
    testbed: &Testbed,
    terminal: &Terminal,
    time_limit: Duration,
) -> (RequestId, Result<RecordResponse, WriteError>) {
    let request_id = new_request_id(&testbed.env);
    let answer = terminal.record(request_id, &sale(), time_limit).await;
    (request_id, answer)
}

/// Every kind of request that writes.
const WRITES: [&str; 3] = ["sale", "settlement", "stock"];

/// Makes one of the [`WRITES`], and returns whether it was carried out.
async fn write(
    kind: &str,
    terminal: &Terminal,
    id: RequestId,
    time_limit: Duration,
) -> Result<bool, WriteError> {
    let (order, product) = (Order::from(sale()), "kf-mask".parse().unwrap());
    Ok(match kind {
        "sale" => terminal
            .record_order(id, &order, time_limit)
            .await?
            .is_granted(),
        "settlement" => {
            let (sold, lines) = (
                order.recorded_as(terminal.new_request_id()),
                order.all_lines(),
            );
            let answer = terminal.settle(id, &sold, &lines, time_limit).await?;
            answer.settled && SaleLine::of_answer(&answer.lines) == lines
        }
        _ => {
            let answer = terminal.receive_stock(id, product, 250, time_limit).await?;
            answer
                .stock
                .is_some_and(|stock| (stock.received, &*stock.product) == (250, "kf-mask"))
        }
    })
}

#[tokio::test]
async fn a_write_is_retried_with_the_same_id_until_it_is_answered() {
    use ErrorReason::{OutcomeUnknown, Overloaded, SessionExpired, ShardUnavailable};
    let testbed = Testbed::new();
    for kind in WRITES {
        let script = [ShardUnavailable, OutcomeUnknown, SessionExpired, Overloaded];
        let (gateway, terminal) = testbed
            .counter(script.map(Act::Refuse).into(), Act::Grant)
            .await;
        let id = terminal.new_request_id();
        assert_eq!(write(kind, &terminal, id, TIME_LIMIT).await, Ok(true));
        assert_eq!(gateway.seen(), vec![id.to_string(); 5], "{kind}");
        assert_eq!(gateway.logins(), 2, "the session has expired once");
    }
}

#[tokio::test]
async fn a_change_has_an_unknown_outcome_if_any_attempt_had_one() {
    use ErrorReason::{OutcomeUnknown, ShardUnavailable, UnknownSite};
    let testbed = Testbed::new();
    for (first, is_unknown) in [(OutcomeUnknown, true), (ShardUnavailable, false)] {
        let script = vec![Act::Refuse(first)];
        let (_gateway, address) = testbed.gateway(script, Act::Refuse(UnknownSite)).await;
        let operator = testbed.operator(&[address]);
        let (request, method) = (SuspendSiteRequest::default(), AdminClient::suspend_site);
        let answer = operator.change(request, method, TIME_LIMIT).await;
        let unknown = matches!(answer, Err(AdminError::OutcomeUnknown(_)));
        assert_eq!(unknown, is_unknown, "{answer:?}");
    }
}

#[tokio::test]
async fn a_final_error_is_not_retried() {
    let testbed = Testbed::new();
    for reason in ErrorReason::ALL.iter().copied() {
        let over = matches!(
            reason,
            ErrorReason::SessionMissing | ErrorReason::SessionExpired | ErrorReason::SessionInvalid
        );
        if reason.retryable() || over {
            continue;
        }
        let (gateway, terminal) = testbed.counter(vec![], Act::Refuse(reason)).await;
        let (_, answer) = record(&testbed, &terminal, TIME_LIMIT).await;
        assert!(answer.is_err());
        assert_eq!(gateway.seen().len(), 1, "{reason:?}");
    }
}

#[tokio::test]
async fn an_unreachable_gateway_is_skipped() {
    let testbed = Testbed::new();
    let (gateway, address) = testbed.gateway(vec![], Act::Grant).await;
    let terminal = testbed.terminal(&[
        testbed.unused_address().await,
        testbed.unused_address().await,
        address,
    ]);
    for _ in 0..3 {
        let (_, answer) = record(&testbed, &terminal, TIME_LIMIT).await;
        answer.unwrap();
    }
    assert_eq!(gateway.seen().len(), 3);
}

#[tokio::test]
async fn a_gateway_that_cannot_sell_is_left_at_once() {
    let testbed = Testbed::new();
    // Both addresses are the same gateway, so that they share the session.
    let (gateway, first) = testbed.gateway(vec![Act::NotReady], Act::Grant).await;
    let second = testbed.serve(&gateway).await;
    let connection = testbed.connection(&[first.clone(), second.clone()]);
    let terminal = testbed.terminal(&[first]).over(connection.clone());
    let (request_id, answer) = record(&testbed, &terminal, TIME_LIMIT).await;
    assert!(answer.unwrap().is_granted());
    assert_eq!(gateway.seen(), vec![request_id.to_string(); 2]);
    assert_eq!(connection.gateway(), second);
}

#[tokio::test]
async fn an_overload_sends_a_terminal_back_to_its_first_gateway_unless_that_was_only_slow() {
    let overloaded = Act::RefuseFor(ErrorReason::Overloaded, HOUR);
    // Without an act, the first gateway refuses connections.
    let faults = [None, Some(Act::NotReady), Some(Act::Hang)];
    for (fault, pauses) in faults.iter().flat_map(|it| [(it, false), (it, true)]) {
        let (testbed, is_slow) = (Testbed::new(), matches!(fault, Some(Act::Hang)));
        let script = fault.iter().cloned().chain([Act::Grant]).collect();
        let afterwards = if pauses {
            Act::Grant
        } else {
            overloaded.clone()
        };
        let (gateway, second) = testbed.gateway(script, afterwards).await;
        let first = if fault.is_none() {
            testbed.unused_address().await
        } else {
            testbed.serve(&gateway).await
        };
        let addresses = [first, second];
        let connection = testbed.connection(&addresses);
        let terminal = testbed.terminal(&addresses).over(connection.clone());
        terminal.log_in(TIME_LIMIT).await.unwrap();
        if is_slow {
            record(&testbed, &terminal, 2 * SHORT).await.1.unwrap_err();
        }
        record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
        assert_eq!(connection.gateway(), addresses[1]);
        assert!(terminal.upload_delay() < TIME_LIMIT);

        gateway.ask_for_pauses(HOUR);
        let (_, answer) = record(&testbed, &terminal, TIME_LIMIT).await;
        assert_eq!(answer.is_ok(), pauses);
        assert_eq!(
            connection.gateway(),
            addresses[usize::from(is_slow)],
            "{fault:?}"
        );
        assert!(terminal.upload_delay() > HOUR / 60);
    }
}

#[tokio::test]
async fn a_silent_gateway_does_not_get_the_next_call() {
    let testbed = Testbed::new();
    let (_, silent) = testbed.gateway(vec![], Act::Hang).await;
    let (_, working) = testbed.gateway(vec![], Act::Grant).await;
    let operator = testbed.operator(&[silent, working]);
    let suspend = |time_limit| {
        let request = SuspendSiteRequest::default();
        operator.change(request, AdminClient::suspend_site, time_limit)
    };
    suspend(SHORT).await.unwrap_err();
    suspend(TIME_LIMIT).await.unwrap();
}

#[tokio::test]
async fn without_any_gateway_nothing_was_recorded() {
    let testbed = Testbed::new();
    let terminal = testbed.terminal(&[testbed.unused_address().await]);
    let (_, answer) = record(&testbed, &terminal, SHORT).await;
    let error = answer.unwrap_err();
    assert!(
        matches!(error, WriteError::Session(SessionError::Unavailable(_))),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_client_connects_only_to_a_gateway_for_terminals() {
    let testbed = Testbed::new();
    let (gateway, _) = testbed.gateway(vec![], Act::Grant).await;
    for role in [
        Role::PublicGateway("web".to_owned()),
        Role::operator("kim"),
        Role::Node(NodeId::new(1)),
    ] {
        let address = testbed.serve_as(&gateway, &role).await;
        let terminal = testbed.terminal(&[address]);
        let (_, answer) = record(&testbed, &terminal, SHORT).await;
        assert!(answer.is_err(), "a terminal accepted {role}");
    }
    assert_eq!((gateway.logins(), gateway.seen().len()), (0, 0));
}

#[tokio::test]
async fn an_expired_session_is_replaced_once() {
    let testbed = Testbed::new();
    let expired = || Act::Refuse(ErrorReason::SessionExpired);
    let (gateway, address) = testbed.gateway(vec![expired()], Act::Grant).await;
    let (request_id, answer) = record(&testbed, &testbed.terminal(&[address]), TIME_LIMIT).await;
    answer.unwrap();
    assert_eq!(gateway.seen(), vec![request_id.to_string(); 2]);
    assert_eq!(gateway.logins(), 2);

    let (gateway, address) = testbed.gateway(vec![], expired()).await;
    let (_, answer) = record(&testbed, &testbed.terminal(&[address]), TIME_LIMIT).await;
    assert!(matches!(answer, Err(WriteError::Rejected(_))));
    assert_eq!(gateway.logins(), 2);
}

#[tokio::test]
async fn a_session_is_kept_over_new_connections_and_at_other_gateways() {
    let testbed = Testbed::new();
    let (gateway, address) = testbed.gateway(vec![], Act::Grant).await;
    let terminal = testbed.terminal(std::slice::from_ref(&address));
    let other_address = testbed.serve(&gateway).await;
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    for address in [address, other_address] {
        let terminal = terminal.over(testbed.connection(&[address]));
        record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    }
    assert_eq!(gateway.seen().len(), 3);
    assert_eq!(gateway.logins(), 1);
}

#[tokio::test]
async fn many_calls_share_one_login() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    let answers: Vec<_> = stream::iter(0..200)
        .map(|_| record(&testbed, &terminal, TIME_LIMIT))
        .buffer_unordered(100)
        .collect()
        .await;
    assert!(answers.iter().all(|(_, answer)| answer.is_ok()));
    assert_eq!(gateway.logins(), 1);
}

#[tokio::test]
async fn a_gateway_that_hangs_leaves_a_write_unknown_and_a_read_unanswered() {
    let testbed = Testbed::new();
    let (_, address) = testbed.gateway(vec![], Act::Hang).await;
    let logged_in = async || {
        let terminal = testbed.terminal(std::slice::from_ref(&address));
        terminal.log_in(TIME_LIMIT).await.unwrap();
        terminal
    };
    for kind in WRITES {
        let id = new_request_id(&testbed.env);
        let answer = write(kind, &logged_in().await, id, SHORT).await;
        assert!(
            matches!(answer, Err(WriteError::OutcomeUnknown { request_id, .. }) if request_id == id),
            "{kind}"
        );
    }
    for error in [
        logged_in().await.check(&sale(), SHORT).await.err(),
        logged_in().await.stock(SHORT).await.err(),
        logged_in().await.site_sales(None, SHORT).await.err(),
    ] {
        assert!(matches!(error, Some(ReadError::Unavailable(_))));
    }
}

#[tokio::test]
async fn a_terminal_whose_login_is_rejected_returns_when_it_is_asked_to() {
    let testbed = Testbed::new();
    let (gateway, address) = testbed.gateway(vec![], Act::Grant).await;
    gateway.delay_logins(HOUR);
    let terminal = testbed.terminal(&[address]);
    for _ in 0..3 {
        assert!(record(&testbed, &terminal, TIME_LIMIT).await.1.is_err());
    }
    assert_eq!(gateway.logins(), 1);
}

#[tokio::test]
async fn after_a_call_without_an_answer_the_next_one_waits() {
    let testbed = Testbed::new();
    let (_, terminal) = testbed.counter(vec![Act::Hang], Act::Grant).await;
    assert!(record(&testbed, &terminal, SHORT).await.1.is_err());
    let start = testbed.env.monotonic();
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    assert!(testbed.env.monotonic() - start >= Duration::from_millis(250));
}

#[tokio::test]
async fn an_unknown_outcome_stays_unknown_after_later_refusals() {
    let testbed = Testbed::new();
    let script = vec![Act::Refuse(ErrorReason::OutcomeUnknown)];
    // Every later attempt is certain to have done nothing; the first may have recorded it.
    let afterwards = Act::Refuse(ErrorReason::ShardUnavailable);
    let (gateway, address) = testbed.gateway(script, afterwards).await;
    let (_, answer) = record(&testbed, &testbed.terminal(&[address]), SHORT).await;
    assert!(matches!(answer, Err(WriteError::OutcomeUnknown { .. })));
    assert!(gateway.seen().len() > 1);

    let (_, address) = testbed
        .gateway(vec![], Act::Refuse(ErrorReason::ShardUnavailable))
        .await;
    let (_, answer) = record(&testbed, &testbed.terminal(&[address]), SHORT).await;
    assert!(matches!(answer, Err(WriteError::Unavailable(_))));
}

#[tokio::test]
async fn the_requested_delay_is_kept() {
    let testbed = Testbed::new();
    let asked = Duration::from_millis(400);
    let script = vec![Act::RefuseFor(ErrorReason::Overloaded, asked)];
    let (_, address) = testbed.gateway(script, Act::Grant).await;
    let terminal = testbed.terminal(std::slice::from_ref(&address));
    let start = testbed.env.monotonic();
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    assert!(testbed.env.monotonic() - start >= asked);

    // A delay beyond the deadline is not waited for: the caller gets the error at once.
    let afterwards = Act::RefuseFor(ErrorReason::Overloaded, HOUR);
    let (_, terminal) = testbed.counter(vec![], afterwards).await;
    let recorded = record(&testbed, &terminal, HOUR / 2);
    let (_, answer) = testbed.env.timeout(HOUR / 60, recorded).await.unwrap();
    let Err(WriteError::Unavailable(outage)) = answer else {
        panic!("nothing was done: {answer:?}");
    };
    assert_eq!(outage.retry_after, Some(HOUR));
}

#[tokio::test]
async fn a_turn_is_not_spent_on_a_customer_whose_time_is_almost_over() {
    let testbed = Testbed::new();
    let script = vec![Act::RefuseFor(ErrorReason::Overloaded, TIME_LIMIT * 2 / 3)];
    let (gateway, address) = testbed.gateway(script, Act::Grant).await;
    let (_, answer) = record(&testbed, &testbed.terminal(&[address]), TIME_LIMIT).await;
    assert!(matches!(answer, Err(WriteError::Unavailable(_))));
    assert_eq!(gateway.seen().len(), 1);
}

#[tokio::test]
async fn a_long_wait_is_kept_if_the_gateway_does_not_call_back() {
    let testbed = Testbed::new();
    let script = vec![Act::RefuseFor(ErrorReason::Overloaded, HOUR)];
    let (gateway, terminal) = testbed.counter(script, Act::Grant).await;
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap_err();
    let next = testbed
        .env
        .timeout(SHORT, record(&testbed, &terminal, 2 * HOUR));
    assert!(next.await.is_err());
    assert_eq!(gateway.seen().len(), 1);
}

#[tokio::test]
async fn calls_that_waited_are_not_sent_after_the_first_of_them_was_rejected() {
    let testbed = Testbed::new();
    let reject = |wait| Act::RefuseFor(ErrorReason::Overloaded, wait);
    let (gateway, terminal) = testbed
        .counter(vec![reject(SHORT)], reject(TIME_LIMIT))
        .await;
    terminal.log_in(TIME_LIMIT).await.unwrap();
    record(&testbed, &terminal, SHORT).await.1.unwrap_err();
    for (_, answer) in join_all((0..10).map(|_| record(&testbed, &terminal, TIME_LIMIT))).await {
        assert!(matches!(answer, Err(WriteError::Unavailable(_))));
    }
    assert_eq!(gateway.seen().len(), 2);
}

#[tokio::test]
async fn a_pause_holds_back_customers_and_uploads_but_no_settlement() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    gateway.ask_for_pauses(HOUR);
    let (sale_id, first) = record(&testbed, &terminal, TIME_LIMIT).await;
    assert!(first.unwrap().is_granted());

    let (_, second) = record(&testbed, &terminal, TIME_LIMIT).await;
    assert!(
        matches!(second, Err(WriteError::Unavailable(outage)) if outage.retry_after <= Some(HOUR / 30))
    );
    terminal.check(&sale(), TIME_LIMIT).await.unwrap_err();
    let upload = terminal.hand_in(&[], TIME_LIMIT, |_, _| {}).await;
    assert!(matches!(upload, Err(ReadError::Unavailable(outage)) if outage.attempts == 0));
    assert_eq!(gateway.seen().len(), 1);

    let sold = Order::from(sale()).recorded_as(sale_id);
    terminal
        .settle(terminal.new_request_id(), &sold, &[], TIME_LIMIT)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_pause_of_uploads_holds_back_no_customer_and_the_next_sale_can_end_it() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    gateway.ask_for_upload_pauses(Some(HOUR));
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    terminal.check(&sale(), TIME_LIMIT).await.unwrap();
    assert!((HOUR / 30..=HOUR / 6).contains(&terminal.upload_delay()));
    let upload = terminal.hand_in(&[], TIME_LIMIT, |_, _| {}).await;
    assert!(matches!(upload, Err(ReadError::Unavailable(outage)) if outage.attempts == 0));

    gateway.ask_for_upload_pauses(None);
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap();
    assert_eq!(terminal.upload_delay(), Duration::ZERO);
}

#[tokio::test]
async fn uploads_and_logins_wait_after_an_overload_too() {
    let testbed = Testbed::new();
    let overloaded = Act::RefuseFor(ErrorReason::Overloaded, HOUR);
    let (gateway, address) = testbed.gateway(vec![], overloaded).await;
    let terminal = testbed.terminal(std::slice::from_ref(&address));
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap_err();
    let upload = terminal.hand_in(&[], TIME_LIMIT, |_, _| {}).await;
    assert!(matches!(upload, Err(ReadError::Unavailable(outage)) if outage.attempts == 0));

    gateway.delay_logins(HOUR);
    let other = testbed.terminal(&[address]);
    for _ in 0..3 {
        other.log_in(TIME_LIMIT).await.unwrap_err();
    }
    assert_eq!(gateway.logins(), 2, "one of each terminal");
}

#[tokio::test]
async fn a_terminal_without_a_program_asks_again_for_the_default() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    for logins in 1..=2 {
        let error = terminal.program(TIME_LIMIT).await.unwrap_err();
        assert_eq!(error.to_string(), "the cluster has no program yet");
        assert_eq!(gateway.logins(), logins);
    }
}

#[tokio::test]
async fn retries_stay_within_their_budget_during_an_outage() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed
        .counter(vec![], Act::Refuse(ErrorReason::ShardUnavailable))
        .await;
    let calls = 500;
    let answers: Vec<_> = stream::iter(0..calls)
        .map(|_| record(&testbed, &terminal, SHORT))
        .buffer_unordered(100)
        .collect()
        .await;
    assert!(answers.iter().all(|(_, answer)| answer.is_err()));
    let allowed = calls + calls / 10 + Budget::BURST as usize;
    let seen = gateway.seen().len();
    assert!((calls..=allowed).contains(&seen), "{seen} of {allowed}");
}

#[tokio::test]
async fn a_gateway_of_another_authority_is_not_used() {
    let (testbed, other) = (Testbed::new(), Testbed::new());
    let (_, address) = other.gateway(vec![], Act::Grant).await;
    let terminal = testbed.terminal(&[address]);
    let answer = terminal.log_in(SHORT).await;
    assert!(matches!(answer, Err(SessionError::Unavailable(_))));
}

#[tokio::test]
async fn an_import_continues_where_its_stream_broke() {
    let testbed = Testbed::new();
    let sites = sites(2 * IMPORT_BATCH_SITES + 1);
    let broken = Act::Refuse(ErrorReason::ShardUnavailable);
    let script = vec![Act::Grant, broken];
    let (gateway, address) = testbed.gateway(script, Act::Grant).await;
    let operator = testbed.operator(&[testbed.unused_address().await, address]);
    let mut progress = Vec::new();
    let changes = operator
        .import_sites(&sites, TIME_LIMIT, |done| progress.push(done))
        .await
        .unwrap();
    assert_eq!(changes.added as usize, sites.len());
    let batches = [0, IMPORT_BATCH_SITES, 2 * IMPORT_BATCH_SITES];
    let code = |index: usize| sites[index].code.clone();
    let [first, second, third] = batches.map(code);
    assert_eq!(gateway.seen(), [first, second.clone(), second, third]);
    assert_eq!(
        progress,
        [IMPORT_BATCH_SITES, 2 * IMPORT_BATCH_SITES, sites.len()]
    );
}

#[tokio::test]
async fn a_refused_import_stops_and_reports_its_position() {
    let testbed = Testbed::new();
    let sites = sites(2 * IMPORT_BATCH_SITES);
    let refused = Act::Refuse(ErrorReason::InvalidField);
    let (gateway, address) = testbed.gateway(vec![Act::Grant], refused).await;
    let error = testbed
        .operator(&[address])
        .import_sites(&sites, TIME_LIMIT, |_| {})
        .await
        .unwrap_err();
    assert_eq!(error.sites_done, IMPORT_BATCH_SITES);
    assert!(matches!(error.source, AdminError::Rejected(_)), "{error}");
    assert_eq!(gateway.seen().len(), 2);
}

#[tokio::test]
async fn a_batch_of_rows_keeps_its_index_in_another_stream_and_a_refusal_ends_the_import() {
    use quorate_proto::admin::{FileRow, ImportRowsRequest};

    let testbed = Testbed::new();
    let broken = Act::Refuse(ErrorReason::ShardUnavailable);
    let script = vec![Act::Grant, broken, Act::Grant, Act::Grant];
    let refused = Act::Refuse(ErrorReason::InvalidField);
    let (gateway, address) = testbed.gateway(script, refused).await;
    let batch = |line| {
        let row = FileRow {
            line,
            ..FileRow::default()
        };
        vec![row; line as usize]
    };
    let (sender, batches) = tokio::sync::mpsc::channel(4);
    for line in 2..=5 {
        sender.send(batch(line)).await.unwrap();
    }
    drop(sender);
    let start = ImportRowsRequest {
        rows: batch(1),
        ..ImportRowsRequest::default()
    };
    let operator = testbed.operator(&[testbed.unused_address().await, address]);
    let mut answers = 0;
    let imported = operator.import_rows(start, batches, TIME_LIMIT, |_| answers += 1);
    let error = imported.await.unwrap_err();
    assert_eq!(gateway.seen(), ["0:1", "1:2", "1:2", "2:3", "3:4"]);
    assert_eq!((answers, error.rows_done), (3, 6));
    assert!(matches!(error.source, AdminError::Rejected(_)), "{error}");
}

#[tokio::test]
async fn a_restore_sends_every_step_and_stops_at_a_refusal() {
    const STEPS: usize = 100;
    let testbed = Testbed::new();
    for refused_at in [None, Some(1), Some(50), Some(STEPS)] {
        let mut script = vec![Act::Grant; STEPS];
        if let Some(step) = refused_at {
            script[step - 1] = Act::Refuse(ErrorReason::InvalidField);
        }
        let (gateway, address) = testbed.gateway(script, Act::Grant).await;
        let operator = testbed.operator(&[address]);
        let restored = async {
            let mut restore = operator
                .restore(RestoreBackupRequest::default(), TIME_LIMIT)
                .await?;
            for _ in 1..STEPS {
                restore.step(RestoreBackupRequest::default()).await?;
            }
            restore.settle().await
        };
        match (refused_at, restored.await) {
            (None, Ok(())) => assert_eq!(gateway.seen().len(), STEPS),
            (Some(step), Err(AdminError::Rejected(_))) => assert_eq!(gateway.seen().len(), step),
            (_, restored) => panic!("refused at {refused_at:?}: {restored:?}"),
        }
    }
}

fn sites(count: usize) -> Vec<Site> {
    let site = |number| Site {
        code: format!("{number}"),
        ..Site::default()
    };
    (0..count).map(site).collect()
}
