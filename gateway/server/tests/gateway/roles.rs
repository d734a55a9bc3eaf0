//! Which callers may use which service: every method of the contract with every kind of caller. The test fails for a
//! service that the table lacks, so that none is open by mistake.

use std::time::Duration;

use futures_util::stream;
use http::uri::PathAndQuery;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use quorate_link::{IntegrationRole, OperatorRole, Role};
use quorate_proto::{
    FILE_DESCRIPTOR_SET,
    ids::NodeId,
    status::{ErrorReason, reason_of},
};
use tonic::{Request, Status, client::Grpc, transport::Channel};
use tonic_prost::ProstCodec;

use crate::support::{TestCluster, operator_with};

/// Which callers a service admits.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Admits {
    /// Logins need no session.
    Everyone,
    Sessions,
    Operators,
    System(IntegrationRole),
}

const SERVICES: [(&str, Admits); 8] = [
    ("quorate.v1.Sessions", Admits::Everyone),
    ("quorate.v1.Ration", Admits::Sessions),
    ("quorate.v1.Stock", Admits::Sessions),
    ("quorate.v1.Slips", Admits::Sessions),
    ("quorate.v1.Feed", Admits::System(IntegrationRole::Feed)),
    (
        "quorate.v1.Holders",
        Admits::System(IntegrationRole::Holders),
    ),
    (
        "quorate.v1.Registration",
        Admits::System(IntegrationRole::Registration),
    ),
    ("quorate.admin.v1.Admin", Admits::Operators),
];

/// Every method of the public packages, as `(service, method)`.
fn methods() -> Vec<(String, String)> {
    let set = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
    let public = |package: &str| matches!(package, "quorate.v1" | "quorate.admin.v1");
    let files = set.file.iter().filter(|file| public(file.package()));
    let services = files.flat_map(|file| {
        let name = |service: &str| format!("{}.{service}", file.package());
        file.service.iter().map(move |s| (name(s.name()), s))
    });
    services
        .flat_map(|(name, service)| {
            let methods = service.method.iter();
            methods.map(move |method| (name.clone(), method.name().to_owned()))
        })
        .collect()
}

/// Sends one empty message, and returns the error of the call or of its first answer.
async fn call(
    channel: &Channel,
    service: &str,
    method: &str,
    token: Option<&str>,
) -> Result<(), Status> {
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.unwrap();
    let mut request = Request::new(stream::iter([()]));
    request.set_timeout(Duration::from_secs(2));
    if let Some(token) = token {
        let header = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", header);
    }
    let path: PathAndQuery = format!("/{service}/{method}").parse().unwrap();
    let codec: ProstCodec<(), ()> = ProstCodec::default();
    let answers = grpc.streaming(request, path, codec).await?;
    answers.into_inner().message().await.map(drop)
}

/// Why the caller was not admitted; other errors do not count.
fn denied(result: &Result<(), Status>) -> Option<ErrorReason> {
    let reason = result.as_ref().err().and_then(reason_of)?;
    let denials = [ErrorReason::SessionMissing, ErrorReason::RoleRequired];
    denials.contains(&reason).then_some(reason)
}

/// Methods for every operator: they show no sales and change nothing. They are not in the audit log.
const FOR_ALL_OPERATORS: [&str; 17] = [
    "GetActivity",
    "GetAdmission",
    "GetFeed",
    "GetHelpDeskGuards",
    "GetPeppers",
    "GetProgramVersion",
    "GetStatus",
    "GetUpgrade",
    "ListChanges",
    "ListOperations",
    "ListPortals",
    "ListPrograms",
    "ListSessionLimits",
    "ListSites",
    "PlanRepair",
    "RunVerification",
    "Verify",
];

#[tokio::test]
async fn an_operator_needs_a_role_and_leaves_an_entry() {
    let cluster = TestCluster::start().await;
    let mut callers = Vec::new();
    for role in OperatorRole::ALL {
        let operator = operator_with(role.name(), role);
        callers.push((role, cluster.channel_as(operator).await));
    }
    let admin = methods().into_iter();
    for (service, method) in admin.filter(|(service, _)| service == "quorate.admin.v1.Admin") {
        let mut admitted = Vec::new();
        let before = cluster.node(1).audited().len();
        for (role, channel) in &callers {
            let result = call(channel, &service, &method, None).await;
            if denied(&result).is_none() {
                admitted.push(role.name());
            }
        }
        let audited = cluster.node(1).audited();
        // It is for a cluster that has no audit log yet.
        if method == "FoundCluster" {
            assert_eq!((&*admitted, audited.len()), (&["cluster"][..], before));
            continue;
        }
        let (refusals, entries): (Vec<_>, Vec<_>) = audited[before..]
            .iter()
            .partition(|it| it.action == "refused");
        assert_eq!(refusals.len(), callers.len() - admitted.len(), "{method}");
        let entries: Vec<_> = entries.iter().map(|it| &*it.operator).collect();
        if method == "ImportRows" {
            assert_eq!(admitted, ["registrar"]);
        }
        if FOR_ALL_OPERATORS.contains(&&*method) {
            assert_eq!(admitted.len(), OperatorRole::ALL.len(), "{method}");
            assert!(entries.is_empty(), "{method}: {entries:?}");
        } else {
            assert!((1..=2).contains(&admitted.len()), "{method}: {admitted:?}");
            // An empty request may be refused before it is recorded, but only because it names nobody, no backup, no shard, no cluster, no import, no guards or no pepper.
            let named_nobody = [
                "ListCitizenSales",
                "CorrectSale",
                "SettleSale",
                "Grant",
                "GetHolder",
                "CorrectRegisterRow",
                "SetHold",
                "BeginImport",
                "ImportRows",
                "EndLacking",
                "UndoImport",
                "BlockCards",
                "ReplaceCard",
                "ReviewLargeSale",
                "RebuildRecords",
                "RepairShards",
                "RefillShard",
                "RestoreBackup",
                "FollowLog",
                "ReplacePepper",
                "SetHelpDeskGuards",
                "SetPortal",
            ];
            // An archiver makes them every few seconds. They show no sales.
            if ["ReportArchive", "ListKeys"].contains(&&*method) {
                assert_eq!((&*admitted, entries.len()), (&["cluster"][..], 0));
            } else if ["ListImports", "CountRegister"].contains(&&*method) {
                // They show only totals.
                assert_eq!(
                    (&*admitted, entries.len()),
                    (&["auditor", "registrar"][..], 0)
                );
            } else if !named_nobody.contains(&&*method) {
                assert_eq!(entries, admitted, "{method}");
            }
        }
    }
}

#[tokio::test]
async fn every_method_admits_only_its_callers() {
    let (cluster, token) = TestCluster::with_token().await;
    let anonymous = cluster.channel().await;
    let node = cluster.channel_as(Role::Node(NodeId(1))).await;
    let gateway = cluster.channel_as(Role::Gateway("one".into())).await;
    let public = cluster.channel_as(Role::PublicGateway("web".into())).await;
    let operator = cluster.channel_as(Role::operator("kim")).await;
    let app = cluster.channel_of(IntegrationRole::Holders).await;
    let feed = cluster.channel_of(IntegrationRole::Feed).await;
    let portal = cluster.channel_of(IntegrationRole::Registration).await;
    let callers = [
        ("registration", &portal, None),
        ("feed", &feed, None),
        ("an anonymous caller", &anonymous, None),
        ("a terminal", &anonymous, Some(&*token)),
        ("a node", &node, None),
        ("a gateway", &gateway, None),
        ("a public gateway", &public, None),
        ("an operator", &operator, None),
        ("holders", &app, None),
    ];

    let methods = methods();
    assert!(methods.len() > 25, "{methods:?}");
    for (service, method) in methods {
        let known = SERVICES.iter().find(|(name, _)| *name == service);
        let (_, admits) = known.unwrap_or_else(|| panic!("{service} is missing in SERVICES"));
        for (caller, channel, token) in callers {
            let result = call(channel, &service, &method, token).await;
            let expected = match admits {
                Admits::Everyone => None,
                Admits::Sessions if caller == "a terminal" => None,
                Admits::Sessions => Some(ErrorReason::SessionMissing),
                Admits::Operators if caller == "an operator" => None,
                Admits::Operators => Some(ErrorReason::RoleRequired),
                Admits::System(role) if caller == role.name() => None,
                Admits::System(_) => Some(ErrorReason::RoleRequired),
            };
            assert_eq!(
                denied(&result),
                expected,
                "{caller} calls {service}/{method}: {result:?}"
            );
        }
    }
}
