//! Copies of shards for a backup, and the steps of a restore.

use futures_util::{StreamExt as _, stream};
use quorate_link::OperatorRole;
use quorate_proto::{
    admin::{
        CopyShardsRequest, CopyShardsResponse, GetStatusRequest, Health, PutProgramRequest,
        RestoreBackupRequest, RestoreStart, ShardPart, VerifyRequest, admin_client::AdminClient,
        restore_backup_request::Step,
    },
    backup::{BackupId, ClusterSettings, Restore, RestoreStep},
    cluster::{ClusterView, RestoredCluster, SettingChange},
    command::CommandBody,
    encoding::{decode, encode},
    internal::{SnapshotFrame, SnapshotRow},
    program::Program,
    status::{ErrorReason, reason_of},
    v1::sessions_client::SessionsClient,
};
use tonic::Status;

use crate::support::{
    Refused as _, SITE, TestCluster, assert_field, device_at, operator_with, program,
};

/// A copy with one row for each of these keys.
fn copy_of(keys: &[&'static str]) -> Vec<SnapshotFrame> {
    let row = |key: &&'static str| SnapshotRow {
        key: key.as_bytes().into(),
        value: "v".into(),
    };
    let rows = SnapshotFrame {
        rows: keys.iter().map(row).collect(),
        ..SnapshotFrame::default()
    };
    let end = SnapshotFrame {
        rows_total: Some(keys.len() as u64),
        ..SnapshotFrame::default()
    };
    vec![rows, end]
}

/// Copies the only data shard.
async fn copy(cluster: &TestCluster) -> Vec<Result<CopyShardsResponse, Status>> {
    let request = CopyShardsRequest { shards: vec![1] };
    let copied = cluster.operator().await.copy_shards(request).await;
    copied.unwrap().into_inner().collect().await
}

#[tokio::test]
async fn a_shard_is_copied_from_a_follower_if_one_is_ready() {
    let cluster = TestCluster::start().await;
    let unavailable = copy(&cluster).await;
    let status = unavailable.last().unwrap().as_ref().unwrap_err();
    assert_eq!(reason_of(status), Some(ErrorReason::ShardUnavailable));

    // Node 1 leads the shard.
    cluster.node(1).set_copy(copy_of(&["leader"]));
    let copied = copy(&cluster).await;
    let rows = &copied[0].as_ref().unwrap().rows;
    assert_eq!(rows[0].key, "leader", "no follower copies it");

    cluster.node(3).set_copy(copy_of(&["a", "b"]));
    let copied = copy(&cluster).await;
    let [Ok(rows), Ok(end), Ok(last)] = &copied[..] else {
        panic!("{copied:?}");
    };
    let keys: Vec<_> = rows.rows.iter().map(|row| &row.key[..]).collect();
    assert_eq!((rows.shard, keys), (1, vec![&b"a"[..], b"b"]));
    assert_eq!(end.rows_total, Some(2));
    let settings: ClusterSettings = decode("settings", &last.settings).unwrap();
    assert_eq!(settings.programs.len(), 1);
    assert!(settings.peppers.is_some());
}

#[tokio::test]
async fn a_copy_that_breaks_off_is_an_error() {
    let cluster = TestCluster::start().await;
    let mut frames = copy_of(&["a"]);
    frames.pop();
    cluster.node(2).set_copy(frames);
    let copied = copy(&cluster).await;
    assert_eq!(copied.len(), 2, "{copied:?}");
    let status = copied[1].as_ref().unwrap_err();
    assert_eq!(reason_of(status), Some(ErrorReason::ShardUnavailable));
}

fn start(peppers: Vec<String>) -> RestoreBackupRequest {
    let start = RestoreStart {
        backup: "first".into(),
        peppers,
        backup_id: vec![7; 16].into(),
    };
    RestoreBackupRequest {
        step: Some(Step::Start(start)),
    }
}

#[tokio::test]
async fn a_backup_of_gateways_with_another_pepper_is_refused() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let steps = stream::iter([start(vec!["1".repeat(16)])]);
    let status = client.restore_backup(steps).await.unwrap_err();
    assert_field(&status, ErrorReason::InvalidField, "peppers");
    assert_eq!(
        cluster.node(1).audited().len(),
        1,
        "the attempt is recorded"
    );
}

#[tokio::test]
async fn the_role_cluster_is_enough_for_a_restore() {
    let cluster = TestCluster::start().await;
    let operator = operator_with("lee", OperatorRole::Cluster);
    let mut client = AdminClient::new(cluster.channel_as(operator).await);
    let backup = BackupId::new([7; 16]);
    let step = Restore {
        backup,
        step: RestoreStep::Rows(Vec::new()),
    };
    let settings = ClusterSettings {
        programs: vec![Program::try_from(program()).unwrap()],
        ..ClusterSettings::default()
    };
    let part = ShardPart {
        shard: 1,
        step: encode(&step).into(),
    };
    let steps = [Step::Shard(part), Step::Settings(encode(&settings).into())];
    let steps = steps.map(|step| RestoreBackupRequest { step: Some(step) });
    let steps = stream::iter([start(Vec::new())].into_iter().chain(steps));
    let answers = client.restore_backup(steps).await.unwrap().into_inner();
    let answers: Vec<_> = answers.collect().await;
    assert_eq!(answers.len(), 3);
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    assert_eq!(cluster.node(1).commands(), [CommandBody::Restore(step)]);
    let proposed = [
        SettingChange::BeginRestore { backup },
        SettingChange::FinishRestore { backup, settings },
    ];
    assert_eq!(cluster.node(1).proposals(), proposed);
}

/// The cluster view of a restore in progress, also after it was interrupted.
#[tokio::test]
async fn a_cluster_that_is_being_restored_says_so() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let restored = RestoredCluster {
        backup: BackupId::new([7; 16]),
        complete: false,
    };
    let view = ClusterView {
        programs: Vec::new(),
        restored: Some(restored),
        ..cluster.view(2)
    };
    cluster.publish(&view).await;

    let status = operator.get_status(GetStatusRequest {}).await.unwrap();
    let status = status.into_inner();
    assert!(status.being_restored);
    assert_eq!(status.health(), Health::Bad);
    assert!(status.detail.starts_with("a backup is being restored"));
    let mut sessions = SessionsClient::new(cluster.channel().await);
    let login = sessions.get_challenge(device_at(SITE)).await;
    let put = operator.put_program(PutProgramRequest::default()).await;
    let verified = operator.verify(VerifyRequest {}).await;
    for answer in [login.map(drop), put.map(drop), verified.map(drop)] {
        let status = answer.refused(ErrorReason::ShardUnavailable);
        let why = status.message();
        assert!(why.contains("a backup is being restored"), "{why}");
    }
    let copied = operator.copy_shards(CopyShardsRequest::default()).await;
    let refused = copied.map(drop).unwrap_err();
    assert!(refused.message().contains("complete the restore first"));
}
