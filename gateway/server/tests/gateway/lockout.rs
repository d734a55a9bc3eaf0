//! Revoked devices and suspended sites are refused in every call, also by a gateway that has received nothing about them.

use std::time::Duration;

use ed25519_dalek::SigningKey;
use quorate_proto::{
    admin::{
        AcceptDeviceSlipsRequest, EnrollDeviceRequest, ListDevicesRequest, RevokeDeviceRequest,
        admin_client::AdminClient,
    },
    command::{AcceptDeviceSlips, CommandBody, PutDevice, RevokeDevice},
    ids::{DeviceId, SiteCode},
    internal::{SiteFrame, refusal::Kind},
    outcome::{Outcome, RevocationOutcome},
    query::{Answer, DeviceAnswer, DevicesAnswer, Query},
    site::{Device, KeyId, Revocation, RevocationOrder, SiteState},
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    v1::{
        AdjustStockRequest, GetStockRequest, ListSiteSalesRequest, ReceiveStockRequest,
        ResumeSalesRequest, SetHeldRequest, SetNoticeRequest, Slip, SlipOutcome, StopSalesRequest,
        UploadSlipsRequest, WaitForCapacityRequest, ration_client::RationClient,
        slips_client::SlipsClient, stock_client::StockClient,
    },
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, transport::Channel};

use crate::{
    slips::{open_upload, sign, slip},
    support::{
        DEVICE, REQUEST_ID, Refused as _, SITE, TestCluster, check, device_key, list_sales,
        node::{Received, Reply, refuse, site, site_frame, site_state, succeed},
        record, void, with_authorization,
    },
};

/// When the slips of the tests were sold is a second before.
const REVOKED_MS: i64 = 1_583_886_301_250;

fn public_key() -> [u8; 32] {
    device_key().verifying_key().to_bytes()
}

fn order() -> RevocationOrder {
    RevocationOrder {
        operator: "kim".to_owned(),
        reason: "stolen".to_owned(),
    }
}

fn revoked(device: &str, public_key: [u8; 32], slips_until_ms: Option<i64>) -> Device {
    Device {
        device_id: DeviceId::parse(device).unwrap(),
        public_key,
        enrolled_at_ms: 1,
        revoked: Some(Revocation {
            at_ms: REVOKED_MS,
            order: order(),
            slips_until_ms,
        }),
        slips_until_ms: None,
    }
}

/// All sites of shard 1, as its leader reports them.
fn report(suspended: bool, revoked_keys: Vec<KeyId>) -> SiteFrame {
    let state = SiteState {
        suspended,
        revoked_keys,
        ..site_state()
    };
    site_frame(1, true, &[state])
}

/// Has node 1 answer logins like this.
fn script_device(
    cluster: &TestCluster,
    answer: impl Fn(&DeviceId) -> Reply + Send + Sync + 'static,
) {
    cluster.script(1, move |received: &Received| match received.query() {
        Some(Query::Device { device_id, .. }) => answer(device_id),
        _ => succeed(received),
    });
}

fn device_answer(key: Option<[u8; 32]>, suspended: bool, revoked: Vec<Device>) -> Reply {
    Reply::Answer(Answer::Device(DeviceAnswer {
        site: Some(site()),
        public_key: key.map(Into::into),
        suspended,
        revoked,
        slips_until_ms: None,
        suspensions: Vec::new(),
    }))
}

fn device_is_enrolled(cluster: &TestCluster, is_suspended: bool) {
    let answer = device_answer(Some(public_key()), is_suspended, vec![]);
    script_device(cluster, move |_| answer.clone());
}

fn device_is_revoked(cluster: &TestCluster) {
    script_device(cluster, |_| {
        device_answer(None, false, vec![revoked(DEVICE, public_key(), None)])
    });
}

/// Revokes the device, and waits until the gateway refuses its session.
async fn revoke_device(cluster: &TestCluster, token: &str) {
    device_is_revoked(cluster);
    let frame = report(false, vec![KeyId::of(&public_key())]);
    cluster.node(1).set_site_snapshot(vec![frame]);
    refused(cluster, token, ErrorReason::DeviceRevoked).await;
}

fn reason<T>(answer: Result<T, Status>) -> Option<ErrorReason> {
    answer.err().and_then(|status| reason_of(&status))
}

/// Makes every call of a terminal that is logged in, except for uploads, and returns why each was refused.
async fn refusals(cluster: &TestCluster, token: &str) -> Vec<Option<ErrorReason>> {
    let channel = cluster.channel().await;
    let bearer = format!("Bearer {token}");
    let mut ration = RationClient::new(channel.clone());
    let mut stock = StockClient::new(channel);
    let id = || REQUEST_ID.to_owned();
    macro_rules! call {
        ($client:ident.$method:ident($message:expr)) => {
            reason($client.$method(with_authorization($message, &bearer)).await)
        };
    }
    vec![
        call!(ration.check(check())),
        call!(ration.record(record(REQUEST_ID))),
        call!(ration.void(void())),
        call!(ration.list_sales(list_sales(false))),
        call!(ration.wait_for_capacity(WaitForCapacityRequest {})),
        call!(stock.receive_stock(ReceiveStockRequest {
            request_id: id(),
            quantity: 1,
            ..ReceiveStockRequest::default()
        })),
        call!(stock.adjust_stock(AdjustStockRequest {
            request_id: id(),
            delta: 1,
            reason: quorate_proto::v1::AdjustmentReason::Damaged.into(),
            ..AdjustStockRequest::default()
        })),
        call!(stock.set_held(SetHeldRequest {
            request_id: id(),
            held: 1,
            ..SetHeldRequest::default()
        })),
        call!(stock.stop_sales(StopSalesRequest {
            request_id: id(),
            ..StopSalesRequest::default()
        })),
        call!(stock.resume_sales(ResumeSalesRequest {
            request_id: id(),
            ..ResumeSalesRequest::default()
        })),
        call!(stock.set_notice(SetNoticeRequest {
            request_id: id(),
            notice: "closed".into(),
        })),
        call!(stock.get_stock(GetStockRequest {})),
        call!(stock.list_site_sales(ListSiteSalesRequest::default())),
    ]
}

async fn assert_all_refused(cluster: &TestCluster, token: &str, expected: ErrorReason) {
    let reasons = refusals(cluster, token).await;
    assert_eq!(reasons, vec![Some(expected); reasons.len()]);
}

/// Repeats a check until it is refused for this reason.
async fn refused(cluster: &TestCluster, token: &str, expected: ErrorReason) {
    let terminal = cluster.resume(token).await;
    let is_refused = async || reason(terminal.check(check()).await) == Some(expected);
    cluster.until(&format!("{expected:?}"), is_refused).await;
}

/// Uploads one slip and returns its outcome.
async fn upload_one(cluster: &TestCluster, token: &str, slip: Slip) -> SlipOutcome {
    let answers = open_upload(cluster, token, [Some(slip)]).await;
    answers.unwrap().message().await.unwrap().unwrap().outcome()
}

#[tokio::test]
async fn a_revoked_device_is_refused_in_every_call() {
    let (cluster, token) = TestCluster::with_token().await;
    let before = refusals(&cluster, &token).await;
    assert!(!before.contains(&Some(ErrorReason::DeviceRevoked)));
    let commands = cluster.node(1).commands().len();

    revoke_device(&cluster, &token).await;
    assert_all_refused(&cluster, &token, ErrorReason::DeviceRevoked).await;

    let uploaded = open_upload(&cluster, &token, [Some(slip(&cluster, 1))]).await;
    assert_eq!(reason(uploaded), Some(ErrorReason::DeviceRevoked));
    for for_slips in [false, true] {
        let answer = cluster.log_in(for_slips).await;
        answer.refused(ErrorReason::DeviceRevoked);
    }
    let after = cluster.node(1).commands().len();
    assert_eq!(after, commands, "nothing reached a shard");
}

#[tokio::test]
async fn a_key_that_another_site_has_revoked_is_refused_before_its_own_site_knows() {
    let (cluster, token) = TestCluster::with_token().await;
    let mut other = site_state();
    other.profile.code = SiteCode::parse("other").unwrap();
    other.revoked_keys = vec![KeyId::of(&public_key())];
    let frame = site_frame(1, true, &[site_state(), other]);
    cluster.node(1).set_site_snapshot(vec![frame]);
    refused(&cluster, &token, ErrorReason::DeviceRevoked).await;
    let answer = cluster.log_in(true).await;
    answer.refused(ErrorReason::DeviceRevoked);
}

#[tokio::test]
async fn the_revoked_key_of_another_device_does_not_matter() {
    let (cluster, token) = TestCluster::with_token().await;
    let other = SigningKey::from_bytes(&[9; 32]).verifying_key();
    let revoked_keys = vec![KeyId::of(&other.to_bytes())];
    let leader = cluster.node(1);
    leader.set_site_snapshot(vec![report(true, Vec::new())]);
    // Once the gateway follows the feed, lift the suspension and report the other key in one frame.
    device_is_enrolled(&cluster, true);
    refused(&cluster, &token, ErrorReason::SiteSuspended).await;
    device_is_enrolled(&cluster, false);
    leader.set_site_snapshot(vec![report(false, revoked_keys)]);
    let terminal = cluster.resume(&token).await;
    let is_served = async || {
        let Err(status) = terminal.check(check()).await else {
            return true;
        };
        assert_eq!(reason_of(&status), Some(ErrorReason::SiteSuspended));
        false
    };
    cluster.until("the end of the suspension", is_served).await;
}

#[tokio::test]
async fn an_open_upload_ends_when_its_device_is_revoked() {
    let (cluster, token) = TestCluster::with_token().await;
    let (sender, receiver) = mpsc::unbounded_channel();
    let send = |number| {
        let slip = Some(slip(&cluster, number));
        sender.send(UploadSlipsRequest { slip }).unwrap();
    };
    send(1);
    let messages = UnboundedReceiverStream::new(receiver);
    let request = with_authorization(messages, &format!("Bearer {token}"));
    let mut client = SlipsClient::new(cluster.channel().await);
    let mut answers = client.upload_slips(request).await.unwrap().into_inner();
    let first = answers.message().await.unwrap().unwrap();
    assert_eq!(first.outcome(), SlipOutcome::Accepted);

    revoke_device(&cluster, &token).await;
    let commands = cluster.node(1).commands().len();
    send(2);
    answers.message().await.refused(ErrorReason::DeviceRevoked);
    assert_eq!(cluster.node(1).commands().len(), commands);
}

#[tokio::test]
async fn a_gateway_without_a_site_feed_asks_the_shard() {
    let (mut cluster, token) = TestCluster::with_token().await;
    device_is_revoked(&cluster);
    // It has the same keys, so it accepts the token, but it has received nothing about devices.
    cluster.change_gateway().await;
    assert_all_refused(&cluster, &token, ErrorReason::DeviceRevoked).await;
    assert_eq!(cluster.node(1).commands(), []);
}

#[tokio::test]
async fn a_silent_site_feed_is_not_relied_on() {
    let (cluster, token) = TestCluster::with_token().await;
    // The only report that ever arrives is older than the revocation.
    let leader = cluster.node(1);
    leader.set_site_snapshot(vec![report(false, Vec::new())]);
    device_is_revoked(&cluster);
    refused(&cluster, &token, ErrorReason::DeviceRevoked).await;
}

#[tokio::test]
async fn sales_go_on_while_the_sites_shard_does_not_answer() {
    let (mut cluster, token) = TestCluster::with_token().await;
    let asked = cluster.node(1).device_keys_read();
    script_device(&cluster, |_| Reply::Silence);
    let terminal = cluster.resume(&token).await;
    let has_asked_again = async || {
        terminal.sell().await.unwrap();
        cluster.node(1).device_keys_read() > asked
    };
    cluster
        .until("a query without an answer", has_asked_again)
        .await;
    terminal.sell().await.unwrap();

    // A gateway that has never known anything about the device lets nobody in.
    cluster.change_gateway().await;
    let commands = cluster.node(1).commands().len();
    let terminal = cluster.resume(&token).await;
    let sold = terminal.sell_within(Duration::from_millis(500)).await;
    let status = sold.unwrap_err();
    let reason = reason_of(&status);
    assert!(reason.is_none_or(ErrorReason::retryable), "{status:?}");
    assert_eq!(cluster.node(1).commands().len(), commands);
}

#[tokio::test]
async fn what_a_replica_lacks_is_no_reason_to_refuse_a_device_for_good() {
    let cluster = TestCluster::start().await;
    let replicas_answer = |key: Option<[u8; 32]>| {
        cluster.script(1, |_| refuse(Kind::NotLeader));
        for node in [2, 3] {
            cluster.script(node, move |_| device_answer(key, false, Vec::new()));
        }
    };
    replicas_answer(None);
    let refused = cluster.log_in(false).await.unwrap_err();
    assert!(reason_of(&refused).unwrap().retryable(), "{refused:?}");
    replicas_answer(Some(public_key()));
    cluster.token().await;
}

#[tokio::test]
async fn a_suspended_site_can_only_upload_slips() {
    let (cluster, token) = TestCluster::with_token().await;
    device_is_enrolled(&cluster, true);
    cluster
        .node(1)
        .set_site_snapshot(vec![report(true, Vec::new())]);
    refused(&cluster, &token, ErrorReason::SiteSuspended).await;
    assert_all_refused(&cluster, &token, ErrorReason::SiteSuspended).await;

    let answer = cluster.log_in(false).await;
    answer.refused(ErrorReason::SiteSuspended);
    let for_slips = cluster.log_in(true).await.unwrap().token;
    for (number, token) in [(1, &token), (2, &for_slips)] {
        let outcome = upload_one(&cluster, token, slip(&cluster, number)).await;
        assert_eq!(outcome, SlipOutcome::Accepted);
    }
    assert_all_refused(&cluster, &for_slips, ErrorReason::SiteSuspended).await;
}

#[tokio::test]
async fn slips_of_a_revoked_device_wait_for_an_operator() {
    let cluster = TestCluster::start().await;
    let lost = SigningKey::from_bytes(&[9; 32]);
    let lost_key = lost.verifying_key().to_bytes();
    let answer = move |slips_until_ms| {
        move |device: &DeviceId| match device.as_str() {
            DEVICE => device_answer(Some(public_key()), false, vec![]),
            _ => device_answer(
                None,
                false,
                vec![revoked("till-2", lost_key, slips_until_ms)],
            ),
        }
    };
    let token = cluster.token().await;
    let by_lost_device = |number| {
        let mut slip = slip(&cluster, number);
        slip.device_id = "till-2".into();
        sign(&mut slip, &lost);
        slip
    };
    // Not accepted, and accepted up to the moment of the sale.
    for slips_until_ms in [None, Some(REVOKED_MS - 1000)] {
        script_device(&cluster, answer(slips_until_ms));
        let outcome = upload_one(&cluster, &token, by_lost_device(1)).await;
        assert_eq!(outcome, SlipOutcome::NotDecided, "the journal keeps it");
    }
    assert_eq!(cluster.node(1).commands(), [], "it does not count");
    script_device(&cluster, answer(Some(REVOKED_MS)));
    let outcome = upload_one(&cluster, &token, by_lost_device(1)).await;
    assert_eq!(outcome, SlipOutcome::Accepted);
    let mut forged = by_lost_device(2);
    forged.quantity = 1;
    let outcome = upload_one(&cluster, &token, forged).await;
    assert_eq!(outcome, SlipOutcome::Rejected);
}

fn enrolment(device_id: &str, replace_reason: &str) -> EnrollDeviceRequest {
    EnrollDeviceRequest {
        site_code: SITE.into(),
        device_id: device_id.into(),
        public_key: public_key().to_vec().into(),
        replace_reason: replace_reason.into(),
    }
}

/// Errors name the device if the site has none of that name.
async fn unknown_device(cluster: &TestCluster, client: &mut AdminClient<Channel>) {
    cluster.script(1, |_| {
        Reply::Outcome(Outcome::Revocation(RevocationOutcome::DeviceUnknown))
    });
    let revoke = RevokeDeviceRequest {
        site_code: SITE.into(),
        device_id: "till-9".into(),
        reason: "stolen".into(),
    };
    let accept = AcceptDeviceSlipsRequest {
        site_code: SITE.into(),
        device_id: "till-9".into(),
        sold_until: None,
    };
    let statuses = [
        client.revoke_device(revoke).await.unwrap_err(),
        client.accept_device_slips(accept).await.unwrap_err(),
    ];
    for status in statuses {
        let field = metadata_of(&status, METADATA_FIELD);
        assert_eq!(field.as_deref(), Some("device_id"), "{status:?}");
    }
}

#[tokio::test]
async fn operators_revoke_replace_and_list_devices() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let (site_code, device_id) = (
        SiteCode::parse(SITE).unwrap(),
        DeviceId::parse(DEVICE).unwrap(),
    );
    let lost = || revoked(DEVICE, [9; 32], None);
    cluster.script(1, move |received| {
        match (received.command(), received.query()) {
            (_, Some(Query::Devices { .. })) => Reply::Answer(Answer::Devices(DevicesAnswer {
                devices: Some(vec![lost()]),
                codes: None,
            })),
            (_, Some(Query::Device { .. })) => {
                device_answer(Some(public_key()), false, vec![lost()])
            }
            (Some(CommandBody::RevokeDevice(_) | CommandBody::AcceptDeviceSlips(_)), _) => {
                Reply::Outcome(Outcome::Revocation(RevocationOutcome::Done {
                    revocation: lost().revoked.unwrap(),
                    repeated: true,
                }))
            }
            _ => succeed(received),
        }
    });
    let revoke = |reason: &str| RevokeDeviceRequest {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
        reason: reason.into(),
    };
    let answer = client.revoke_device(revoke("stolen")).await.unwrap();
    let answer = answer.into_inner();
    assert!(answer.already_revoked);
    let revocation = answer.revocation.unwrap();
    assert_eq!(
        (&*revocation.operator, &*revocation.reason),
        ("kim", "stolen")
    );
    let answer = client.revoke_device(revoke(" ")).await;
    answer.refused(ErrorReason::InvalidField);

    let accept = AcceptDeviceSlipsRequest {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
        sold_until: None,
    };
    client.accept_device_slips(accept).await.unwrap();
    let replace = enrolment(DEVICE, "stolen");
    client.enroll_device(replace).await.unwrap();
    // Other sites refuse the key, too.
    let block = CommandBody::BlockKey {
        public_key: [9; 32],
    };
    let expected = [
        CommandBody::RevokeDevice(RevokeDevice {
            site_code,
            device_id,
            order: order(),
        }),
        block.clone(),
        CommandBody::AcceptDeviceSlips(AcceptDeviceSlips {
            site_code,
            device_id,
            until_ms: None,
        }),
        CommandBody::PutDevice(PutDevice {
            site_code,
            device_id,
            public_key: public_key(),
            replace: Some(order()),
        }),
        block,
    ];
    assert_eq!(cluster.node(1).commands(), expected);

    let list = ListDevicesRequest {
        site_code: SITE.into(),
    };
    let listed = client.list_devices(list).await.unwrap().into_inner();
    assert_eq!(listed.devices.len(), 1);
    assert_eq!(listed.devices[0].device_id, DEVICE);
    assert_eq!(listed.devices[0].revocation.as_ref(), Some(&revocation));
    unknown_device(&cluster, &mut client).await;
}

#[tokio::test]
async fn a_key_that_is_revoked_while_it_is_enrolled_is_revoked_at_its_new_site() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let is_blocked = std::sync::atomic::AtomicBool::new(false);
    cluster.script(1, move |received| {
        match (received.command(), received.query()) {
            (_, Some(Query::KeyBlocked { .. })) => {
                let was_blocked = is_blocked.swap(true, std::sync::atomic::Ordering::SeqCst);
                Reply::Answer(Answer::KeyBlocked(was_blocked))
            }
            (Some(CommandBody::RevokeDevice(_)), _) => {
                Reply::Outcome(Outcome::Revocation(RevocationOutcome::Done {
                    revocation: revoked(DEVICE, public_key(), None).revoked.unwrap(),
                    repeated: false,
                }))
            }
            _ => succeed(received),
        }
    });
    let enroll = enrolment(DEVICE, "");
    let answer = client.enroll_device(enroll).await;
    answer.refused(ErrorReason::DeviceKeyConflict);
    let commands = cluster.node(1).commands();
    assert!(
        matches!(
            commands[..],
            [CommandBody::PutDevice(_), CommandBody::RevokeDevice(_)]
        ),
        "{commands:?}"
    );
}

#[tokio::test]
async fn a_key_that_any_site_has_revoked_is_not_enrolled() {
    let cluster = TestCluster::start().await;
    cluster.script(1, |received| match received.query() {
        Some(Query::KeyBlocked { public_key: key }) => {
            Reply::Answer(Answer::KeyBlocked(*key == public_key()))
        }
        _ => succeed(received),
    });
    let mut client = cluster.operator().await;
    let enroll = enrolment("till-9", "");
    let answer = client.enroll_device(enroll).await;
    answer.refused(ErrorReason::DeviceKeyConflict);
    assert_eq!(cluster.node(1).commands(), []);
}
