//! Which calls a node accepts from which role.

use quorate_link::client::ChannelOptions;
use quorate_link::identity::Role;
use quorate_proto::cluster::{NodeInfo, SettingChange, SystemCommand};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ShardId};
use quorate_proto::internal::cluster_client::ClusterClient;
use quorate_proto::internal::peer_client::PeerClient;
use quorate_proto::internal::shard_client::ShardClient;
use quorate_proto::internal::{
    ActivityRequest, AuditStockRequest, AwaitMergeRequest, CallBackRequest, CompareSalesRequest,
    DeliverStockRequest, DigestRequest, IdentifyRequest, KeepCheckpointsRequest, KeptSalesRequest,
    PeerFrame, ProposeForNodeRequest, ProposeSystemRequest, StatusRequest, WatchRequest,
    WatchSitesRequest,
};
use quorate_proto::status::{ErrorReason, reason_of};
use quorate_proto::version::SupportedVersions;
use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::cluster::{CLUSTER_ID, Cluster, TIMEOUT};

impl Cluster {
    /// A connection to node 1 with the certificate of a role.
    async fn channel_as(&self, role: &Role) -> Channel {
        let name = "node-1.quorate.internal";
        let client = self.client(role);
        let channel = client.connect(&self.nodes[0].address, name, ChannelOptions::default());
        channel.await.unwrap()
    }

    async fn calls_as(&self, role: &Role) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel_as(role).await)
    }

    async fn calls_as_node(&self, id: u64) -> ClusterClient<Channel> {
        self.calls_as(&Role::Node(NodeId::new(id))).await
    }
}

fn refused<T>(answered: Result<Response<T>, Status>) -> bool {
    match answered {
        Ok(_) => false,
        Err(status) => reason_of(&status) == Some(ErrorReason::RoleRequired),
    }
}

fn sites_of(cluster_id: &str) -> WatchSitesRequest {
    WatchSitesRequest {
        cluster_id: cluster_id.to_owned(),
        stock_can_wait: false,
    }
}

/// The calls that the role may make, of all calls that nodes serve.
async fn allowed(cluster: &Cluster, role: &Role) -> Vec<&'static str> {
    let channel = cluster.channel_as(role).await;
    let mut shards = ShardClient::new(channel.clone());
    let mut peers = PeerClient::new(channel.clone());
    let mut calls = ClusterClient::new(channel);
    let watch = WatchRequest {
        cluster_id: CLUSTER_ID.to_owned(),
        reads_extended_programs: true,
    };
    let watch_sites = sites_of(CLUSTER_ID);
    let (shard, log_index) = (99, 1);
    let digest = DigestRequest { shard, log_index };
    let audit = AuditStockRequest {
        shard,
        log_index,
        sites_only: false,
    };
    let refusals = [
        ("Watch", refused(calls.watch(watch).await)),
        ("WatchSites", refused(calls.watch_sites(watch_sites).await)),
        (
            "ProposeSystem",
            refused(calls.propose_system(ProposeSystemRequest::default()).await),
        ),
        (
            "ProposeForNode",
            refused(
                calls
                    .propose_for_node(ProposeForNodeRequest::default())
                    .await,
            ),
        ),
        (
            "Activity",
            refused(calls.activity(ActivityRequest::default()).await),
        ),
        (
            "ReportActivity",
            refused(calls.report_activity(tokio_stream::empty()).await),
        ),
        ("Status", refused(calls.status(StatusRequest {}).await)),
        ("Digest", refused(calls.digest(digest).await)),
        ("AuditStock", refused(calls.audit_stock(audit).await)),
        (
            "KeepCheckpoints",
            refused(
                calls
                    .keep_checkpoints(KeepCheckpointsRequest::default())
                    .await,
            ),
        ),
        (
            "DeliverStock",
            refused(calls.deliver_stock(DeliverStockRequest::default()).await),
        ),
        (
            "CompareSales",
            refused(calls.compare_sales(CompareSalesRequest::default()).await),
        ),
        (
            "AwaitMerge",
            refused(calls.await_merge(AwaitMergeRequest::default()).await),
        ),
        (
            "KeptSales",
            refused(calls.kept_sales(KeptSalesRequest::default()).await),
        ),
        (
            "Shard/Exchange",
            refused(shards.exchange(tokio_stream::empty()).await),
        ),
        (
            "Peer/Exchange",
            refused(peers.exchange(tokio_stream::empty()).await),
        ),
        (
            "InstallSnapshot",
            refused(peers.install_snapshot(tokio_stream::empty()).await),
        ),
        (
            "Identify",
            refused(peers.identify(IdentifyRequest {}).await),
        ),
        (
            "CallBack",
            refused(peers.call_back(CallBackRequest::default()).await),
        ),
    ];
    let allowed = refusals.into_iter().filter(|(_, refused)| !refused);
    allowed.map(|(call, _)| call).collect()
}

/// The proposal of a node that does not know its founding yet.
fn proposal(command: &SystemCommand) -> ProposeForNodeRequest {
    ProposeForNodeRequest {
        command: encoding::encode(command).into(),
        founding: 0,
    }
}

#[tokio::test]
async fn each_role_may_only_make_its_own_calls() {
    let cluster = Cluster::start().await;
    let public = Role::PublicGateway("web".to_owned());
    assert_eq!(allowed(&cluster, &public).await, ["Watch", "WatchSites"]);
    let operator = Role::operator("kim");
    assert!(allowed(&cluster, &operator).await.is_empty());
    let gateway = Role::Gateway("a".to_owned());
    let of_gateways = [
        "Watch",
        "WatchSites",
        "ProposeSystem",
        "Activity",
        "ReportActivity",
        "Status",
        "Digest",
        "AuditStock",
        "KeepCheckpoints",
        "KeptSales",
        "Shard/Exchange",
    ];
    assert_eq!(allowed(&cluster, &gateway).await, of_gateways);
    let of_nodes = [
        "Watch",
        "ProposeForNode",
        "DeliverStock",
        "CompareSales",
        "AwaitMerge",
        "Peer/Exchange",
        "InstallSnapshot",
        "Identify",
        "CallBack",
    ];
    let member = Role::Node(NodeId::new(2));
    assert_eq!(allowed(&cluster, &member).await, of_nodes);
    // It may join, but sends no Raft messages, snapshots or deliveries before it has.
    let stranger = Role::Node(NodeId::new(9));
    let of_strangers = ["Watch", "ProposeForNode", "Identify", "CallBack"];
    assert_eq!(allowed(&cluster, &stranger).await, of_strangers);
    cluster.stop().await;
}

/// Its holder faces the internet.
#[tokio::test]
async fn the_key_of_a_public_gateway_takes_little_of_a_node() {
    let cluster = Cluster::start().await;
    let client = async |name: &str| {
        let role = Role::PublicGateway(name.to_owned());
        cluster.calls_as(&role).await
    };
    let watch = async |name: &str, cluster_id: &str| {
        let mut calls = client(name).await;
        calls.watch_sites(sites_of(cluster_id)).await
    };
    let large = "x".repeat(100_000);
    assert_eq!(
        watch("web", &large).await.unwrap_err().code(),
        Code::OutOfRange
    );
    // Refused for its role and not for its size, so it was not read.
    let change = vec![0; 17 << 20].into();
    assert!(refused(
        client("web")
            .await
            .propose_system(ProposeSystemRequest { change })
            .await
    ));

    let mut feeds = Vec::new();
    let refusal = loop {
        match watch("web", CLUSTER_ID).await {
            Ok(feed) => feeds.push(feed),
            Err(status) => break status,
        }
        assert!(feeds.len() <= 32);
    };
    assert_eq!(reason_of(&refusal), Some(ErrorReason::Overloaded));
    watch("other", CLUSTER_ID).await.unwrap();

    feeds.pop().unwrap();
    let freed = async { while watch("web", CLUSTER_ID).await.is_err() {} };
    cluster.env.timeout(TIMEOUT, freed).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_registers_only_itself() {
    let cluster = Cluster::start().await;
    let register = |id: u64| {
        let command = SystemCommand::RegisterNode {
            node: NodeInfo {
                id: NodeId::new(id),
                incarnation: 1,
                address: "127.0.0.1:1".to_owned(),
                zone: String::new(),
                supported: SupportedVersions::default(),
            },
            fingerprint: "of another configuration".to_owned(),
            has_system_replica: false,
        };
        proposal(&command)
    };
    let mut calls = cluster.calls_as_node(2).await;
    let refused = calls.propose_for_node(register(3)).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().contains("cannot register node 3"));
    // Its own registration reaches the system shard, if node 1 leads it.
    if let Err(status) = calls.propose_for_node(register(2)).await {
        assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
    }
    cluster.stop().await;
}

/// With these reports, the holder of a join token could add a shard to the view that no node has.
#[tokio::test]
async fn a_node_reports_only_about_its_own_shards() {
    let cluster = Cluster::start().await;
    let mut calls = cluster.calls_as_node(9).await;
    let (shard, epoch) = (ShardId::new(1), Epoch::new(1));
    for command in [
        SystemCommand::ShardOutgrown { shard, epoch },
        SystemCommand::SplitFinished { new_shard: shard },
    ] {
        let refused = calls.propose_for_node(proposal(&command));
        let refused = refused.await.unwrap_err();
        assert!(refused.message().contains("has no replica"), "{refused}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_cannot_change_settings() {
    let cluster = Cluster::start().await;
    let command = SystemCommand::ChangeSetting(SettingChange::FinishUpgrade);
    let request = proposal(&command);
    let mut calls = cluster.calls_as_node(2).await;
    let refused = calls.propose_for_node(request).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().contains("only a gateway"), "{refused}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_cannot_send_messages_in_the_name_of_another() {
    let cluster = Cluster::start().await;
    let channel = cluster.channel_as(&Role::Node(NodeId::new(2))).await;
    let frame = PeerFrame {
        cluster_id: CLUSTER_ID.to_owned(),
        from_node: 3,
        ..PeerFrame::default()
    };
    // The caller's side stays open.
    let frames = tokio_stream::once(frame).chain(tokio_stream::pending());
    let replies = PeerClient::new(channel).exchange(frames).await.unwrap();
    // A node introduces itself before it reads anything.
    let replies = replies.into_inner().collect::<Result<Vec<PeerFrame>, _>>();
    let replies = cluster.env.timeout(TIMEOUT, replies).await;
    let replies = replies.expect("the stream ends").unwrap();
    assert!(replies.iter().all(|frame| frame.envelopes.is_empty()));
    cluster.stop().await;
}
