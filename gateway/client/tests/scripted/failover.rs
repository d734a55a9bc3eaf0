//! Terminals leave a gateway that answers but fails their calls, and operators one that reaches no majority.

use std::time::Duration;

use quorate_client::{AdminClient, Connection, Operator, Terminal, WriteError};
use quorate_proto::{
    admin::{RestoreBackupRequest, Site, SuspendSiteRequest},
    status::ErrorReason,
};

use crate::{
    HOUR, TIME_LIMIT,
    front::Front,
    gateway::{Act, Gateway, Testbed},
    record,
};

const MINUTE: Duration = Duration::from_secs(60);

/// One gateway at an address for each front, so that they share the script and the session.
async fn behind(
    testbed: &Testbed,
    script: Vec<Act>,
    fronts: &[Front],
) -> (Gateway, Vec<String>, Connection) {
    let (gateway, _) = testbed.gateway(script, Act::Grant).await;
    let mut addresses = Vec::new();
    for front in fronts {
        addresses.push(testbed.serve_behind(&gateway, front).await);
    }
    let connection = testbed.connection(&addresses);
    (gateway, addresses, connection)
}

fn terminal(testbed: &Testbed, addresses: &[String], connection: &Connection) -> Terminal {
    testbed.terminal(addresses).over(connection.clone())
}

async fn until(testbed: &Testbed, condition: impl Fn() -> bool) {
    let holds = async {
        while !condition() {
            testbed.env.sleep(Duration::from_millis(10)).await;
        }
    };
    testbed.env.timeout(MINUTE, holds).await.unwrap();
}

async fn suspend(operator: &Operator) {
    let (request, method) = (SuspendSiteRequest::default(), AdminClient::suspend_site);
    operator.change(request, method, MINUTE).await.unwrap();
}

async fn read(operator: &Operator) {
    let (request, method) = (SuspendSiteRequest::default(), AdminClient::suspend_site);
    operator.call(request, method, MINUTE).await.unwrap();
}

#[tokio::test]
async fn a_terminal_leaves_a_gateway_that_fails_its_sale_for_one_that_is_ready() {
    for reason in [ErrorReason::OutcomeUnknown, ErrorReason::ShardUnavailable] {
        let testbed = Testbed::new();
        let fronts = [5, 1, 5].map(Front::reaching);
        let script = vec![Act::Refuse(reason)];
        let (gateway, addresses, connection) = behind(&testbed, script, &fronts).await;
        let terminal = terminal(&testbed, &addresses, &connection);
        let (request_id, answer) = record(&testbed, &terminal, MINUTE).await;
        answer.unwrap();
        assert_eq!(gateway.seen(), vec![request_id.to_string(); 2]);
        until(&testbed, || connection.gateway() == addresses[2]).await;
    }
}

#[tokio::test]
async fn a_sale_that_a_gateway_leaves_unanswered_is_made_at_the_next() {
    let testbed = Testbed::new();
    let fronts = [Front::default(), Front::default()];
    let (gateway, addresses, connection) = behind(&testbed, vec![Act::Hang], &fronts).await;
    let terminal = terminal(&testbed, &addresses, &connection);
    let (request_id, answer) = record(&testbed, &terminal, MINUTE).await;
    answer.unwrap();
    assert_eq!(gateway.seen(), vec![request_id.to_string(); 2]);
    assert_eq!(connection.gateway(), addresses[1]);
}

#[tokio::test]
async fn a_late_answer_counts_although_the_next_gateway_is_being_asked() {
    let testbed = Testbed::new();
    let fronts = [Front::default(), Front::default()];
    let script = vec![Act::GrantAfterNext, Act::Hang];
    let (gateway, addresses, connection) = behind(&testbed, script, &fronts).await;
    let terminal = terminal(&testbed, &addresses, &connection);
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    assert_eq!(gateway.seen().len(), 2);
}

#[tokio::test]
async fn a_terminal_asks_no_other_gateway_after_an_overload() {
    let testbed = Testbed::new();
    let fronts = [Front::default(), Front::default()];
    let reasons = [ErrorReason::Overloaded, ErrorReason::ShardUnavailable];
    let script = reasons.map(Act::Refuse).into_iter().chain([Act::Hang]);
    let (gateway, addresses, connection) = behind(&testbed, script.collect(), &fronts).await;
    let terminal = terminal(&testbed, &addresses, &connection);
    terminal.log_in(MINUTE).await.unwrap();
    record(&testbed, &terminal, TIME_LIMIT).await.1.unwrap_err();
    assert_eq!((gateway.seen().len(), fronts[1].health_checks()), (3, 0));
    assert_eq!(connection.gateway(), addresses[0]);
}

#[tokio::test]
async fn a_terminal_stays_with_a_failing_gateway_while_the_other_is_down() {
    let testbed = Testbed::new();
    let lost = Act::RefuseFor(ErrorReason::ShardUnavailable, HOUR);
    let (_, address) = testbed.gateway(vec![lost], Act::Grant).await;
    let addresses = [address, testbed.unused_address().await];
    let connection = testbed.connection(&addresses);
    let terminal = terminal(&testbed, &addresses, &connection);
    let (_, answer) = record(&testbed, &terminal, MINUTE).await;
    assert!(matches!(answer, Err(WriteError::Unavailable(it)) if it.reason.is_some()));
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    assert_eq!(
        (connection.gateway(), connection.retries()),
        (&*addresses[0], 0)
    );
}

#[tokio::test]
async fn a_terminal_with_one_address_connects_anew_after_a_failure() {
    let testbed = Testbed::new();
    let fronts = [Front::default()];
    let script = vec![Act::Refuse(ErrorReason::OutcomeUnknown)];
    let (_, addresses, connection) = behind(&testbed, script, &fronts).await;
    let terminal = terminal(&testbed, &addresses, &connection);
    record(&testbed, &terminal, MINUTE).await.1.unwrap();
    until(&testbed, || fronts[0].health_checks() == 1).await;
}

#[tokio::test]
async fn a_login_that_needs_more_time_than_a_customer_has_goes_on_apart() {
    let testbed = Testbed::new();
    let (gateway, address) = testbed.gateway(vec![], Act::Grant).await;
    gateway.slow_down_logins(Duration::from_secs(3));
    let terminal = testbed.terminal(&[address]);
    terminal.connect(MINUTE).await;
    let logs_in = async { while terminal.log_in(Duration::from_secs(2)).await.is_err() {} };
    testbed.env.timeout(MINUTE, logs_in).await.unwrap();
}

#[tokio::test]
async fn an_operator_goes_to_the_gateway_that_reaches_most_nodes() {
    let new = Front::reaching;
    let cases = [
        (vec![new(1), new(2), new(3)], 2),
        (vec![new(0), new(2), new(1)], 1),
        (vec![new(1), new(1)], 0),
        (vec![new(0)], 0),
    ];
    for (fronts, chosen) in cases {
        let testbed = Testbed::new();
        let (gateway, addresses, connection) = behind(&testbed, vec![], &fronts).await;
        suspend(&Operator::new(connection.clone())).await;
        assert_eq!(connection.gateway(), addresses[chosen]);
        assert_eq!(gateway.seen().len(), 1);
    }
}

#[tokio::test]
async fn an_operator_asks_nothing_more_until_its_gateway_is_cut_off() {
    let testbed = Testbed::new();
    let fronts = [5, 5].map(Front::reaching);
    let (_, addresses, connection) = behind(&testbed, vec![], &fronts).await;
    let operator = Operator::new(connection.clone());
    for _ in 0..3 {
        read(&operator).await;
    }
    assert_eq!(fronts.each_ref().map(Front::health_checks), [0, 0]);
    fronts[0].reach(2);
    suspend(&operator).await;
    assert_eq!(connection.gateway(), addresses[1]);
}

#[tokio::test]
async fn an_operator_sends_no_field_that_a_running_gateway_would_drop() {
    let testbed = Testbed::new();
    let (_, _, connection) = behind(&testbed, vec![], &[Front::default()]).await;
    let operator = Operator::new(connection);
    let checked = operator.require_upgraded_gateways(MINUTE).await;
    let refusal = checked.unwrap_err().to_string();
    assert!(
        refusal.contains("gateway old runs release 1.2.0"),
        "{refusal}"
    );
}

#[tokio::test]
async fn an_operator_keeps_a_gateway_without_a_majority_if_the_others_are_down() {
    let testbed = Testbed::new();
    let (_, alive, _) = behind(&testbed, vec![], &[Front::reaching(1)]).await;
    let (before, after) = (
        testbed.unused_address().await,
        testbed.unused_address().await,
    );
    suspend(&testbed.operator(&[before, alive[0].clone(), after])).await;
}

#[tokio::test]
async fn the_streams_of_an_operator_prefer_a_majority_too() {
    for is_import in [true, false] {
        let testbed = Testbed::new();
        let fronts = [1, 4].map(Front::reaching);
        let (_, addresses, connection) = behind(&testbed, vec![], &fronts).await;
        let operator = Operator::new(connection.clone());
        if is_import {
            let sites = [Site::default()];
            operator.import_sites(&sites, MINUTE, |_| {}).await.unwrap();
        } else {
            let start = RestoreBackupRequest::default();
            operator.restore(start, MINUTE).await.unwrap();
        }
        assert_eq!(connection.gateway(), addresses[1]);
    }
}
