//! An operator corrects the clock of a shard.

use quorate_proto::{
    admin::SetClockBackRequest,
    command::{CommandBody, SetClockBack},
    outcome::{ClockOutcome, Outcome},
    status::ErrorReason,
    time::timestamp,
};

use crate::support::{TestCluster, assert_field, node::Reply};

fn request(shard: u32, reason: &str) -> SetClockBackRequest {
    SetClockBackRequest {
        shard,
        reason: reason.to_owned(),
    }
}

#[tokio::test]
async fn the_command_names_the_operator_and_the_reason() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let corrected = ClockOutcome {
        before_ms: 9_000,
        now_ms: 1_000,
    };
    cluster.script(1, move |_| Reply::Outcome(Outcome::Clock(corrected)));
    let answer = client.set_clock_back(request(1, "bad time server")).await;
    let answer = answer.unwrap().into_inner();
    assert_eq!(answer.before, Some(timestamp(9_000)));
    assert_eq!(answer.now, Some(timestamp(1_000)));
    let expected = CommandBody::SetClockBack(SetClockBack {
        operator: "kim".to_owned(),
        reason: "bad time server".to_owned(),
    });
    assert_eq!(cluster.node(1).commands(), [expected]);
}

#[tokio::test]
async fn an_unknown_shard_and_a_missing_reason_are_refused() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    for (wrong, field) in [
        // The system shard has no clock.
        (request(0, "bad time server"), "shard"),
        (request(99, "bad time server"), "shard"),
        (request(1, " "), "reason"),
    ] {
        let status = client.set_clock_back(wrong).await.unwrap_err();
        assert_field(&status, ErrorReason::InvalidField, field);
    }
    assert_eq!(cluster.node(1).commands(), []);
}
