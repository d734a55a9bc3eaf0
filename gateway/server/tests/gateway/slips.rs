//! Uploads of slips: every result, every rejection, and that a slip that cannot be decided does not hold up the others.

use std::collections::BTreeMap;

use ed25519_dalek::{Signer as _, SigningKey};
use futures_util::{StreamExt as _, stream};
use prost_types::Timestamp;
use quorate_gateway::GatewayConfig;
use quorate_link::{SealingKey, SealingSecret};
use quorate_proto::{
    command::{CommandBody, RecordSlip},
    ids::{DeviceId, GroundId, ProgramId, RequestId, SiteType},
    internal::refusal::Kind,
    outcome::{Outcome, SlipOutcome, SlipResult},
    sale::{DenialReason, Proxy, SlipRejection},
    slip::signed_bytes,
    status::{ErrorReason, reason_of},
    v1::{
        self, Slip, SlipRejection as R, UploadSlipsRequest, UploadSlipsResponse, Warning,
        slips_client::SlipsClient,
    },
};
use tonic::{Request, Status, Streaming};

use crate::support::{
    CITIZEN, DEVICE, Refused as _, SITE, TestCluster, device_key, list_sales,
    node::{Reply, accept_slips, refuse, slip_outcome, succeed},
    with_authorization,
};

/// The key that seals with this secret. The gateway publishes 6 and still opens slips that were sealed to 7.
fn sealing(byte: u8) -> SealingKey {
    SealingSecret::from_bytes(&[byte; 32]).public().clone()
}

fn request_id(number: u8) -> RequestId {
    RequestId::from_bytes([number; 16]).unwrap()
}

/// An authentic slip. Its number is its sequence and its request id.
pub(crate) fn slip(cluster: &TestCluster, number: u8) -> Slip {
    sealed(cluster, number, CITIZEN, &sealing(6))
}

fn sealed(cluster: &TestCluster, number: u8, citizen: &str, key: &SealingKey) -> Slip {
    let id = request_id(number);
    let mut slip = Slip {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
        sequence: number.into(),
        request_id: id.to_string(),
        program: "mask".into(),
        product: String::new(),
        quantity: 2,
        sold_at: Some(Timestamp {
            seconds: 1_583_886_300,
            nanos: 250_000_000,
        }),
        proxy_ground: "age".into(),
        sealing_key_id: key.id().to_owned(),
        sealed_citizen: key
            .seal("KR-RRN", citizen, id, &cluster.env)
            .unwrap()
            .into(),
        signature: Default::default(),
        answered_at: None,
        ..Default::default()
    };
    sign(&mut slip, &device_key());
    slip
}

pub(crate) fn sign(slip: &mut Slip, key: &SigningKey) {
    slip.signature = key.sign(&signed_bytes(slip)).to_bytes().to_vec().into();
}

/// An authentic slip with something changed before it was signed.
fn changed(cluster: &TestCluster, number: u8, change: impl FnOnce(&mut Slip)) -> Slip {
    let mut slip = slip(cluster, number);
    change(&mut slip);
    sign(&mut slip, &device_key());
    slip
}

/// Sends one message for each slip, in the session of this token.
pub(crate) async fn open_upload(
    cluster: &TestCluster,
    token: &str,
    slips: impl IntoIterator<Item = Option<Slip>>,
) -> Result<Streaming<UploadSlipsResponse>, Status> {
    let messages = Vec::from_iter(slips.into_iter().map(|slip| UploadSlipsRequest { slip }));
    let request = with_authorization(stream::iter(messages), &format!("Bearer {token}"));
    let mut client = SlipsClient::new(cluster.channel().await);
    Ok(client.upload_slips(request).await?.into_inner())
}

/// Uploads the slips and returns the answers by sequence.
pub(crate) async fn upload(
    cluster: &TestCluster,
    slips: Vec<Slip>,
) -> BTreeMap<u64, UploadSlipsResponse> {
    let answers = open_upload(cluster, &cluster.token().await, slips.into_iter().map(Some)).await;
    let answers: Vec<_> = answers.unwrap().map(Result::unwrap).collect().await;
    let count = answers.len();
    let by_sequence: BTreeMap<_, _> = answers.into_iter().map(|a| (a.sequence, a)).collect();
    assert_eq!(by_sequence.len(), count, "each slip is answered once");
    by_sequence
}

pub(crate) fn decided(result: SlipResult) -> Reply {
    Reply::Outcome(Outcome::Slip(slip_outcome(result)))
}

/// Has node 1 reply to slips what `decide` returns for their sequence.
fn script(cluster: &TestCluster, decide: impl Fn(u64) -> Reply + Send + Sync + 'static) {
    cluster.script(1, move |received| match received.command() {
        Some(CommandBody::RecordSlip(slip)) => decide(slip.sequence),
        _ => succeed(received),
    });
}

/// The slips that node 1 received.
pub(crate) fn recorded(cluster: &TestCluster) -> Vec<RecordSlip> {
    let commands = cluster.node(1).commands().into_iter();
    commands
        .filter_map(|command| match command {
            CommandBody::RecordSlip(slip) => Some(slip),
            _ => None,
        })
        .collect()
}

fn sequences(cluster: &TestCluster) -> Vec<u64> {
    recorded(cluster).iter().map(|slip| slip.sequence).collect()
}

#[tokio::test]
async fn an_authentic_slip_reaches_the_citizens_shard_unchanged() {
    let cluster = TestCluster::start().await;
    let answers = upload(&cluster, vec![slip(&cluster, 7)]).await;
    let answer = &answers[&7];
    assert_eq!(answer.outcome(), v1::SlipOutcome::Accepted, "{answer:?}");
    assert_eq!(answer.request_id, request_id(7).to_string());
    assert_eq!(answer.position.as_ref().unwrap().log_index, 5);
    assert!(answer.warnings.is_empty());

    let slip = recorded(&cluster).remove(0);
    assert_eq!(slip.request_id, request_id(7));
    assert_eq!(slip.sold_at_ms, 1_583_886_300_250);
    assert_eq!(slip.device_id, DeviceId::parse(DEVICE).unwrap());
    assert_eq!(slip.sequence, 7);
    let sale = slip.sale;
    assert_eq!(sale.program, ProgramId::parse("mask").unwrap());
    assert_eq!(sale.goods.quantity.get(), 2);
    assert_eq!(sale.claims.birth_year, Some(1990));
    let proxy = Proxy {
        ground: GroundId::parse("age").unwrap(),
        buyer: None,
    };
    assert_eq!(sale.proxy, Some(proxy));
    assert_eq!(sale.site.code.as_str(), SITE);
    assert_eq!(sale.site.site_type, SiteType::PHARMACY);
}

#[tokio::test]
async fn every_outcome_of_a_shard_is_passed_on() {
    let cluster = TestCluster::start().await;
    let rejections = [
        (SlipRejection::TooOld, R::TooOld),
        (SlipRejection::InTheFuture, R::InTheFuture),
        (SlipRejection::UnknownProgram, R::UnknownProgram),
        (SlipRejection::UnknownProduct, R::UnknownProduct),
        (SlipRejection::InvalidQuantity, R::InvalidQuantity),
        (SlipRejection::RequestIdConflict, R::RequestIdConflict),
    ];
    script(&cluster, move |sequence| match sequence {
        1 => decided(SlipResult::Duplicate),
        2 => Reply::Outcome(Outcome::Slip(SlipOutcome {
            over_by: 1,
            irregularity: Some(DenialReason::NotYourDay),
            ..slip_outcome(SlipResult::OverQuotaRecorded)
        })),
        other => decided(SlipResult::Rejected(rejections[other as usize - 3].0)),
    });
    let slips = (1..=8).map(|number| slip(&cluster, number)).collect();
    let answers = upload(&cluster, slips).await;
    assert_eq!(answers[&1].outcome(), v1::SlipOutcome::Duplicate);
    let over = &answers[&2];
    assert_eq!(over.outcome(), v1::SlipOutcome::OverQuotaRecorded);
    assert_eq!(over.irregularity(), v1::DenialReason::NotYourDay);
    for (sequence, (_, rejection)) in (3..).zip(rejections) {
        let answer = &answers[&sequence];
        assert_eq!(answer.outcome(), v1::SlipOutcome::Rejected);
        assert_eq!(answer.rejection(), rejection);
        assert!(!answer.detail.is_empty(), "{rejection:?}");
    }
}

/// With slips, a device could look up anybody.
#[tokio::test]
async fn the_answer_to_a_slip_does_not_say_what_the_person_has_left() {
    let cluster = TestCluster::start().await;
    let results = [
        SlipResult::Rejected(SlipRejection::TooOld),
        SlipResult::AwaitsConfirmation,
        SlipResult::Duplicate,
        SlipResult::Accepted,
        SlipResult::OverQuotaRecorded,
    ];
    script(&cluster, move |sequence| {
        Reply::Outcome(Outcome::Slip(SlipOutcome {
            over_by: 1,
            remaining: 2,
            ..slip_outcome(results[sequence as usize - 1])
        }))
    });
    let slips = (1..=5).map(|number| slip(&cluster, number)).collect();
    for answer in upload(&cluster, slips).await.values() {
        assert_eq!((answer.over_by, answer.remaining), (0, 0), "{answer:?}");
    }
}

#[tokio::test]
async fn paper_sales_beyond_the_limit_of_a_day_wait_for_an_operator() {
    let limit = |config: &mut GatewayConfig| {
        config.terminals.as_mut().unwrap().paper_sales_per_day = 2;
    };
    let cluster = TestCluster::start_configured(limit).await;
    let outcome = async |number: u8| {
        let answers = upload(&cluster, vec![slip(&cluster, number)]).await;
        answers[&u64::from(number)].clone()
    };
    // One that was recorded before does not count again.
    script(&cluster, |_| decided(SlipResult::Duplicate));
    assert_eq!(outcome(1).await.outcome(), v1::SlipOutcome::Duplicate);
    cluster.script(1, succeed);
    for number in [2, 3] {
        assert_eq!(outcome(number).await.outcome(), v1::SlipOutcome::Accepted);
    }
    let waits = outcome(4).await;
    assert_eq!(waits.outcome(), v1::SlipOutcome::NotDecided);
    assert!(!waits.is_final(), "it stays in the journal");
    assert!(waits.detail.contains("an operator"), "{waits:?}");

    cluster.script(1, |received| accept_slips(received, Some(i64::MAX)));
    assert_eq!(outcome(4).await.outcome(), v1::SlipOutcome::Accepted);
}

#[tokio::test]
async fn invalid_slips_are_rejected_without_asking_the_citizens_shard() {
    let cluster = TestCluster::start().await;
    let unsigned = |change: fn(&mut Slip), number| {
        let mut slip = slip(&cluster, number);
        change(&mut slip);
        slip
    };
    let signed = |number, change: fn(&mut Slip)| changed(&cluster, number, change);
    let from = slip(&cluster, 99).sealed_citizen;
    let moved = changed(&cluster, 9, |slip| slip.sealed_citizen = from);
    let mut by_another_key = slip(&cluster, 6);
    sign(&mut by_another_key, &SigningKey::from_bytes(&[9; 32]));
    let truncated = unsigned(|slip| slip.signature.truncate(63), 7);
    let foreign = signed(3, |slip| slip.site_code = "P-0002".into());
    let of_other_till = signed(4, |slip| slip.device_id = "till-9".into());
    let invalid_id = sealed(&cluster, 10, "901301-1234568", &sealing(6));
    let no_program = signed(12, |slip| slip.program = "MASK".into());
    let no_product = signed(13, |slip| slip.product = "KF 94".into());
    let cases = vec![
        (signed(1, |slip| slip.sold_at = None), R::Malformed),
        (signed(2, |slip| slip.request_id = "x".into()), R::Malformed),
        (foreign, R::ForeignDevice),
        (of_other_till, R::ForeignDevice),
        (unsigned(|slip| slip.quantity = 1, 5), R::BadSignature),
        (by_another_key, R::BadSignature),
        (truncated, R::BadSignature),
        (sealed(&cluster, 8, CITIZEN, &sealing(8)), R::UnreadableId),
        (moved, R::UnreadableId),
        (invalid_id, R::InvalidId),
        (signed(11, |slip| slip.quantity = 0), R::InvalidQuantity),
        (no_program, R::UnknownProgram),
        (no_product, R::UnknownProduct),
    ];
    let mut slips: Vec<_> = cases.iter().map(|(slip, _)| slip.clone()).collect();
    // A valid one among them.
    slips.insert(6, slip(&cluster, 50));
    let answers = upload(&cluster, slips).await;
    for (slip, rejection) in cases {
        let answer = &answers[&slip.sequence];
        assert_eq!(answer.outcome(), v1::SlipOutcome::Rejected, "{answer:?}");
        assert_eq!(answer.rejection(), rejection, "{answer:?}");
        assert_eq!(answer.request_id, slip.request_id);
        assert!(!answer.detail.is_empty() && !answer.detail.contains("9013"));
    }
    assert_eq!(answers[&50].outcome(), v1::SlipOutcome::Accepted);
    assert_eq!(sequences(&cluster), [50]);
}

#[tokio::test]
async fn older_sealing_keys_are_accepted_and_a_wrong_check_digit_is_a_warning() {
    let cluster = TestCluster::start().await;
    let older = sealed(&cluster, 1, CITIZEN, &sealing(7));
    let mistyped = sealed(&cluster, 2, "900101-1234567", &sealing(6));
    // Online, this number is refused.
    let taiwanese = changed(&cluster, 3, |slip| {
        let sealed = sealing(6).seal("TW-NID", "A123456780", request_id(3), &cluster.env);
        slip.sealed_citizen = sealed.unwrap().into();
    });
    let answers = upload(&cluster, vec![older, mistyped, taiwanese]).await;
    assert_eq!(answers[&3].outcome(), v1::SlipOutcome::Accepted);
    assert_eq!(answers[&1].outcome(), v1::SlipOutcome::Accepted);
    assert_eq!(answers[&2].outcome(), v1::SlipOutcome::Accepted);
    let warnings: Vec<_> = answers[&2].warnings().collect();
    assert_eq!(warnings, [Warning::IdChecksumMismatch]);
}

#[tokio::test]
async fn an_undecided_slip_does_not_delay_the_others() {
    let cluster = TestCluster::start().await;
    script(&cluster, |sequence| match sequence {
        1 => Reply::Silence,
        2 => refuse(Kind::Malformed),
        _ => decided(SlipResult::Accepted),
    });
    let slips = (1..=40).map(|number| slip(&cluster, number)).collect();
    let answers = upload(&cluster, slips).await;
    assert_eq!(answers.len(), 40);
    for stuck in [1, 2] {
        let answer = &answers[&stuck];
        assert_eq!(answer.outcome(), v1::SlipOutcome::NotDecided);
        assert!(!answer.detail.is_empty());
    }
    for (_, answer) in answers.range(3..) {
        assert_eq!(answer.outcome(), v1::SlipOutcome::Accepted);
    }
}

#[tokio::test]
async fn an_empty_message_is_rejected_without_ending_the_stream() {
    let (cluster, token) = TestCluster::with_token().await;
    let answers = open_upload(&cluster, &token, [None, Some(slip(&cluster, 1))]).await;
    let outcomes = answers.unwrap().map(|answer| answer.unwrap().outcome());
    let mut outcomes: Vec<_> = outcomes.collect().await;
    outcomes.sort_unstable();
    assert_eq!(
        outcomes,
        [v1::SlipOutcome::Accepted, v1::SlipOutcome::Rejected]
    );
}

#[tokio::test]
async fn an_id_in_the_wrong_field_reaches_no_node() {
    let cluster = TestCluster::start().await;
    let scanned = changed(&cluster, 1, |slip| {
        [slip.program, slip.product, slip.proxy_ground] = [CITIZEN; 3].map(String::from);
    });
    upload(&cluster, vec![scanned]).await;
    let sale = recorded(&cluster).remove(0).sale;
    let (product, proxy) = (sale.goods.product.unwrap(), sale.proxy.unwrap());
    assert_eq!(
        [
            sale.program.as_str(),
            product.as_str(),
            proxy.ground.as_str()
        ],
        ["hidden-id"; 3]
    );
}

#[tokio::test]
async fn a_large_slip_gets_a_small_answer() {
    let cluster = TestCluster::start().await;
    let large = vec![
        changed(&cluster, 1, |slip| slip.request_id = "x".repeat(60_000)),
        changed(&cluster, 2, |slip| slip.sealing_key_id = "x".repeat(60_000)),
    ];
    let answers = upload(&cluster, large).await;
    for answer in [&answers[&1], &answers[&2]] {
        assert_eq!(answer.rejection(), v1::SlipRejection::Malformed);
        assert!(prost::Message::encoded_len(answer) < 256);
    }
}

#[tokio::test]
async fn an_upload_needs_a_session_and_small_messages() {
    let cluster = TestCluster::start().await;
    let mut client = SlipsClient::new(cluster.channel().await);
    let anonymous = Request::new(stream::iter(Vec::<UploadSlipsRequest>::new()));
    let answer = client.upload_slips(anonymous).await;
    answer.refused(ErrorReason::SessionMissing);

    let large = changed(&cluster, 1, |slip| slip.program = "x".repeat(70_000));
    let answers = open_upload(&cluster, &cluster.token().await, [Some(large)]).await;
    let first = answers.unwrap().message().await;
    first.refused(ErrorReason::MessageTooLarge);
}

#[tokio::test]
async fn the_content_of_a_refused_message_is_not_read_as_further_slips() {
    let cluster = TestCluster::start().await;
    let message = |slip| UploadSlipsRequest { slip: Some(slip) };
    // An authentic slip in a gRPC frame, inside a message that is too large.
    let inner = prost::Message::encode_to_vec(&message(slip(&cluster, 1)));
    let length = u32::try_from(inner.len()).unwrap().to_be_bytes();
    let mut content = [&[0][..], &length[..], &inner[..]].concat();
    content.resize(70_000, 0xff);
    let large = Slip {
        sealed_citizen: content.into(),
        ..Slip::default()
    };
    let slips = [large, slip(&cluster, 2)].map(Some);
    let answers = open_upload(&cluster, &cluster.token().await, slips).await;
    let first = answers.unwrap().message().await;
    first.refused(ErrorReason::MessageTooLarge);

    // A slip of the first upload would reach the node before this one is answered.
    upload(&cluster, vec![slip(&cluster, 3)]).await;
    assert_eq!(sequences(&cluster), [3]);
}

#[tokio::test]
async fn the_login_response_contains_the_keys_for_paper_sales() {
    let cluster = TestCluster::start().await;
    let opened = cluster.log_in(false).await.unwrap();
    let key = opened.sealing_key.unwrap();
    assert_eq!(key.public_key, sealing(6).public().as_slice());
    assert_eq!(key.id, sealing(6).id());

    // The same at every login, so that each terminal of the site derives the same request ids.
    let again = cluster.log_in(false).await.unwrap();
    assert_eq!(opened.paper_list_key.len(), 32);
    assert_eq!(opened.paper_list_key, again.paper_list_key);
}

/// One look-up a minute, so that two are allowed and time does not matter.
#[tokio::test]
async fn look_ups_for_a_list_have_a_budget_that_only_its_new_lines_give_back() {
    let cluster = TestCluster::start_limited(1).await;
    let terminal = cluster.ration().await;
    let look_up = async |for_paper_list| {
        let answer = terminal.list_sales(list_sales(for_paper_list)).await;
        answer.map(drop).map_err(|status| reason_of(&status))
    };
    let refused = Err(Some(ErrorReason::TooManyLookups));
    let line = |number| changed(&cluster, number, |slip| slip.sequence = 0);
    for expected in [Ok(()), Ok(()), refused] {
        assert_eq!(look_up(true).await, expected);
    }
    assert_eq!(look_up(false).await, Ok(()), "the counter has its own");

    script(&cluster, |_| decided(SlipResult::Duplicate));
    upload(&cluster, vec![line(1)]).await;
    script(&cluster, |_| decided(SlipResult::Accepted));
    upload(&cluster, vec![slip(&cluster, 2)]).await;
    assert_eq!(look_up(true).await, refused);

    upload(&cluster, vec![line(3)]).await;
    for expected in [Ok(()), refused] {
        assert_eq!(look_up(true).await, expected);
    }
}

#[tokio::test]
async fn one_unary_call_answers_each_slip_and_says_which_sale_was_undone() {
    let cluster = TestCluster::start().await;
    script(&cluster, |sequence| {
        let mut reply = decided(SlipResult::Duplicate);
        if let Reply::Outcome(Outcome::Slip(outcome)) = &mut reply {
            outcome.undone_at_ms = (sequence == 2).then_some(5_000);
        }
        reply
    });
    let slips = vec![Slip::default(), slip(&cluster, 1), slip(&cluster, 2)];
    let mut terminal = cluster.slips().await;
    let request = terminal.request(v1::HandInSlipsRequest { slips });
    let recorded = terminal.client.record_slips(request).await;
    let mut answers = recorded.unwrap().into_inner().answers;
    answers.sort_by_key(|it| it.sequence);
    let answers: Vec<_> = answers
        .iter()
        .map(|it| (it.outcome(), it.undone_at.map(|at| at.seconds)))
        .collect();
    use v1::SlipOutcome::{Duplicate, Rejected};
    assert_eq!(
        answers,
        [(Rejected, None), (Duplicate, None), (Duplicate, Some(5))]
    );
}
