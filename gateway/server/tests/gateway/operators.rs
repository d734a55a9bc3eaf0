//! Status, verification, imports, enrolment and programs. Who may call them is tested in `roles`.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use quorate_proto::{
    admin::{
        EnrollDeviceRequest, FinishUpgradeRequest, GetStatusRequest, GetUpgradeRequest, Health,
        HoldUpgradeRequest, ImportSitesRequest, PutProgramRequest, Site, VerifyRequest,
        VerifyResponse, admin_client::AdminClient,
    },
    cluster::{SettingChange, SystemOutcome},
    counts::{AuditedStock, RecordTotals, ShardSummary, ShardTotals, SoldUnits, StockAudit},
    ids::{RequestId, ShardId, SiteCode, SiteKey},
    internal::{ReplicaReport, StatusResponse},
    outcome::{Outcome, PutDeviceOutcome},
    program::{Program, sample},
    sale::SaleKind,
    status::ErrorReason,
    stock::{DeliveredRow, OutboxKind, OutboxRow, StockRecord},
};
use tonic::{Status, transport::Channel};

use crate::support::{
    DEVICE, Refused as _, SITE, TestCluster, assert_field, device_key,
    node::{Reply, product, site_sale, succeed},
    program, within,
};

fn site(code: &str) -> Site {
    Site {
        code: code.into(),
        name: "n".into(),
        address: "a".into(),
        site_type: "01".into(),
        latitude: None,
        longitude: None,
        region: "r".into(),
    }
}

/// The status of a healthy node; node 1 leads every shard.
fn status_of(node: u64) -> StatusResponse {
    let replica = |shard| ReplicaReport {
        shard,
        replica_id: node,
        term: 1,
        is_leader: node == 1,
        is_voter: true,
        last_index: 9,
        applied_index: 9,
        ..ReplicaReport::default()
    };
    StatusResponse {
        node_id: node,
        memory_bytes: 1,
        replicas: vec![replica(0), replica(1)],
        ..StatusResponse::default()
    }
}

#[tokio::test]
async fn nodes_that_do_not_answer_have_an_unknown_status() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    cluster.node(1).set_status(status_of(1));
    cluster.node(2).set_status(status_of(2));
    let status = client.get_status(GetStatusRequest {}).await.unwrap();
    let status = status.into_inner();
    assert_eq!(status.health(), Health::Unknown);
    let healths: Vec<_> = status.nodes.iter().map(|node| node.health()).collect();
    assert_eq!(healths, [Health::Ok, Health::Ok, Health::Unknown]);
    assert_eq!(status.shards[1].leader_node, 1);

    cluster.node(3).set_status(status_of(3));
    let status = client.get_status(GetStatusRequest {}).await.unwrap();
    assert_eq!(status.into_inner().health(), Health::Ok);
}

/// Three sales of five units.
fn summary(digest: u8) -> ShardSummary {
    ShardSummary {
        totals: ShardTotals {
            grants: 3,
            units_granted: 5,
            ..ShardTotals::default()
        },
        records: RecordTotals {
            grants: 3,
            units: 5,
            outbox_rows: 3,
            ..RecordTotals::default()
        },
        programs: vec![Program::try_from(program()).unwrap().with_version(1)],
        ..system_summary(digest)
    }
}

fn system_summary(digest: u8) -> ShardSummary {
    ShardSummary {
        was_split: false,
        registers: None,
        digest: [digest; 32],
        totals: ShardTotals::default(),
        records: RecordTotals::default(),
        programs: Vec::new(),
    }
}

/// Gives the node's replicas of the system shard and shard 1 the usual state.
pub(crate) fn agree(cluster: &TestCluster, node: u64) {
    cluster.node(node).set_summary(0, &system_summary(7));
    cluster.node(node).set_summary(1, &summary(7));
}

async fn verify(client: &mut AdminClient<Channel>) -> VerifyResponse {
    client.verify(VerifyRequest {}).await.unwrap().into_inner()
}

#[tokio::test]
async fn verify_compares_replicas_at_one_log_index() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    cluster.node(1).set_audits([Some(StockAudit::default())]);
    for node in 1..=2 {
        agree(&cluster, node);
    }
    assert_eq!(verify(&mut client).await.health(), Health::Unknown);

    agree(&cluster, 3);
    let verified = verify(&mut client).await;
    assert_eq!(verified.health(), Health::Ok, "{verified:?}");
    assert_eq!(verified.totals.unwrap().units_granted, 5);
    assert_eq!(verified.shards[1].log_index, 5, "that of the checkpoint");

    for (shard, other) in [(0, system_summary(8)), (1, summary(8))] {
        agree(&cluster, 3);
        cluster.node(3).set_summary(shard, &other);
        assert_eq!(verify(&mut client).await.health(), Health::Bad);
    }
}

#[tokio::test]
async fn verify_adds_up_the_records_of_shards_that_were_split() {
    let cluster = TestCluster::start_sharded(2).await;
    let mut client = cluster.operator().await;
    for (units, adds_up) in [([8, 2], true), ([8, 1], false)] {
        for node in 1..=3 {
            agree(&cluster, node);
            for (shard, units) in (1..).zip(units) {
                let mut part = ShardSummary {
                    was_split: true,
                    ..summary(7)
                };
                part.records.units = units;
                cluster.node(node).set_summary(shard, &part);
            }
        }
        let verified = verify(&mut client).await;
        assert_eq!(verified.detail.is_empty(), adds_up, "{verified:?}");
        assert_eq!(verified.health() != Health::Bad, adds_up, "{verified:?}");
    }
}

#[tokio::test]
async fn verify_compares_the_other_shards_if_one_does_not_answer() {
    let cluster = TestCluster::start_sharded(2).await;
    let mut client = cluster.operator().await;
    (1..=3).for_each(|node| agree(&cluster, node));
    cluster.script(1, |received| match received.shard {
        2 => Reply::Silence,
        _ => succeed(received),
    });
    let verified = client
        .verify(within(Duration::from_secs(2), VerifyRequest {}))
        .await;
    let shards = verified.unwrap().into_inner().shards;
    let healths: Vec<_> = shards.iter().map(|shard| shard.health()).collect();
    assert_eq!(healths, [Health::Ok, Health::Ok, Health::Unknown]);
}

/// The stock of a site whose shard has applied the outbox up to row 7, and the sales of citizens with row 8.
fn audits(sold: u64) -> [Option<StockAudit>; 2] {
    let code = SiteCode::parse(SITE).unwrap();
    let stock = StockRecord {
        received: 250,
        sold: 10,
        ..StockRecord::default()
    };
    let sites = StockAudit {
        clock_ms: 1_000,
        stock: vec![AuditedStock {
            site: SiteKey::of(&code),
            product: product(),
            stock,
            code: Some(code),
        }],
        watermarks: vec![(ShardId(1), 7)],
        ..StockAudit::default()
    };
    let row = OutboxRow {
        is_unsettled: false,
        kind: OutboxKind::Sold,
        at_ms: 0,
        site_code: code,
        request_id: RequestId::from_bytes([7; 16]).unwrap(),
        sold_at_ms: 0,
        sale: site_sale(SaleKind::Online, 2, 0),
    };
    let citizens = StockAudit {
        clock_ms: 2_000,
        sold: [((code, product()), SoldUnits { sold, voided: 0 })].into(),
        rows: vec![DeliveredRow { seq: 8, row }],
        ..StockAudit::default()
    };
    [Some(sites), Some(citizens)]
}

#[tokio::test]
async fn verify_compares_stock_with_sales_except_those_in_the_outbox() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    for node in 1..=3 {
        agree(&cluster, node);
    }
    let verified = verify(&mut client).await;
    assert_eq!(verified.health(), Health::Unknown, "no node can be read");
    assert_eq!(verified.stock.unwrap().health(), Health::Unknown);

    for (sold, health) in [(12, Health::Ok), (13, Health::Bad), (10, Health::Bad)] {
        cluster.node(1).set_audits(audits(sold));
        let verified = verify(&mut client).await;
        assert_eq!(verified.health(), health, "{verified:?}");
        let stock = verified.stock.unwrap();
        assert_eq!((stock.health(), stock.compared), (health, 1), "{stock:?}");
        if health == Health::Bad {
            let difference = &stock.differences[0];
            assert_eq!(difference.site_code, SITE);
            assert_eq!(difference.on_hand, 240);
            assert_eq!(difference.expected, 252 - sold as i64);
        }
    }

    // If one replica cannot be read, another one is.
    cluster.node(1).set_audits([None]);
    cluster.node(2).set_audits(audits(12));
    let verified = verify(&mut client).await;
    assert_eq!(verified.health(), Health::Ok, "{verified:?}");
}

#[tokio::test]
async fn each_batch_of_an_import_is_answered_in_order() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let batch = |count: u32| ImportSitesRequest {
        sites: (0..count).map(|n| site(&n.to_string())).collect(),
    };
    let batches = stream::iter([batch(1), batch(1000), batch(300)]);
    let answers = client.import_sites(batches).await.unwrap().into_inner();
    let added: Vec<u32> = answers.map(|answer| answer.unwrap().added).collect().await;
    assert_eq!(added, [1, 1000, 300]);
    let commands = cluster.node(1).commands().len();
    assert_eq!(commands, 1 + 4 + 2, "a command has at most 256 sites");
}

#[tokio::test]
async fn an_invalid_batch_changes_nothing() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let cases = [
        (vec![site("A"), site("a b")], "sites[1].code"),
        (vec![site("A"); 1001], "sites"),
    ];
    for (sites, field) in cases {
        let batches = stream::iter([ImportSitesRequest { sites }]);
        let mut answers = client.import_sites(batches).await.unwrap().into_inner();
        let status = answers.next().await.unwrap().unwrap_err();
        assert_field(&status, ErrorReason::InvalidField, field);
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn devices_are_enrolled_with_a_valid_key() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let key = device_key().verifying_key();
    let enroll = |key: &[u8]| EnrollDeviceRequest {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
        public_key: Bytes::copy_from_slice(key),
        replace_reason: String::new(),
    };
    let response = client.enroll_device(enroll(key.as_bytes())).await.unwrap();
    assert!(!response.into_inner().already_enrolled);

    for too_short in [&key.as_bytes()[..31], &[]] {
        let answer = client.enroll_device(enroll(too_short)).await;
        answer.refused(ErrorReason::InvalidField);
    }
    let refusals = [
        (PutDeviceOutcome::SiteUnknown, ErrorReason::UnknownSite),
        (
            PutDeviceOutcome::KeyConflict,
            ErrorReason::DeviceKeyConflict,
        ),
        (PutDeviceOutcome::KeyRevoked, ErrorReason::DeviceKeyConflict),
    ];
    for (outcome, reason) in refusals {
        cluster.script(1, move |received| match received.command() {
            Some(_) => Reply::Outcome(Outcome::PutDevice(outcome)),
            None => succeed(received),
        });
        let request = enroll(key.as_bytes());
        client.enroll_device(request).await.refused(reason);
    }
}

#[tokio::test]
async fn a_program_is_proposed_to_the_leader_of_the_system_shard() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let request = PutProgramRequest {
        program: Some(program()),
        ..PutProgramRequest::default()
    };
    client.put_program(request).await.unwrap();
    let program = Program::try_from(program()).unwrap();
    let expected = SettingChange::program(program, false, "kim");
    assert_eq!(cluster.node(1).proposals(), [expected]);

    let empty = PutProgramRequest::default();
    let answer = client.put_program(empty).await;
    answer.refused(ErrorReason::InvalidField);
}

/// The refusal may be a consequence of the first attempt, whose answer was lost.
#[tokio::test]
async fn a_change_that_may_have_been_recorded_is_not_reported_as_refused() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let refused = SystemOutcome {
        refused: Some("the upgrade is finished".to_owned()),
        ..SystemOutcome::default()
    };
    for node in &cluster.nodes {
        node.decide(Ok(refused.clone()));
    }
    let finish = || FinishUpgradeRequest {};
    let answer = operator.finish_upgrade(finish()).await;
    answer.refused(ErrorReason::InvalidField);

    let lost = Status::unknown("the connection was lost");
    cluster.node(1).decide(Err(lost));
    let answer = operator.finish_upgrade(finish()).await;
    answer.refused(ErrorReason::OutcomeUnknown);
}

#[tokio::test]
async fn a_change_that_no_node_accepts_is_reported_as_not_made() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    for node in &cluster.nodes {
        node.decide(Err(Status::failed_precondition("another node leads")));
    }
    let request = within(Duration::from_secs(2), FinishUpgradeRequest {});
    let answer = operator.finish_upgrade(request).await;
    answer.refused(ErrorReason::ShardUnavailable);
}

#[tokio::test]
async fn an_operator_holds_and_finishes_an_upgrade() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let known = operator.get_upgrade(GetUpgradeRequest {}).await.unwrap();
    let known = known.into_inner().upgrade.unwrap();
    assert_eq!((known.cluster_version, known.held), (8, false));
    assert!(known.nodes.iter().all(|node| node.last == 8));
    assert_eq!(cluster.node(1).proposals(), []);

    let release = HoldUpgradeRequest { held: false };
    let answer = operator.hold_upgrade(release).await;
    answer.refused(ErrorReason::InvalidField);

    let hold = HoldUpgradeRequest { held: true };
    operator.hold_upgrade(hold).await.unwrap();
    operator
        .finish_upgrade(FinishUpgradeRequest {})
        .await
        .unwrap();
    let expected = [
        SettingChange::HoldVersion { held: true },
        SettingChange::FinishUpgrade,
    ];
    assert_eq!(cluster.node(1).proposals(), expected);
}

#[tokio::test]
async fn a_file_with_old_rules_does_not_bring_back_those_that_were_dropped() {
    let cluster = TestCluster::start().await;
    let with_rules = |ids: &[&str]| {
        let starts = ["a", "b", "c", "d"].into_iter().zip(1..);
        let rules = starts.filter(|(id, _)| ids.contains(id));
        let rules = rules.map(|(id, day)| sample::rule(id, day * 86_400_000, 2));
        Program::new(sample::draft(rules.collect()))
            .unwrap()
            .with_version(0)
    };
    let mut view = cluster.view(2);
    view.programs = vec![with_rules(&["b", "d"]).with_version(9)];
    cluster.publish(&view).await;
    let mut client = cluster.operator().await;
    let request = PutProgramRequest {
        program: Some((&with_rules(&["a", "b", "c", "d"])).into()),
        ..PutProgramRequest::default()
    };
    client.put_program(request).await.unwrap();
    // A rule between the stored ones is the operator's own change.
    let expected = SettingChange::program(with_rules(&["b", "c", "d"]), false, "kim");
    assert_eq!(cluster.node(1).proposals(), [expected]);
}
