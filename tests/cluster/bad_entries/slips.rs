//! Slips: one for every rejection, in one stream with valid ones, which are recorded.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use ed25519_dalek::{Signer as _, SigningKey};
use quorate_client::new_request_id;
use quorate_harness::{
    citizens,
    cluster::{Cluster, PROGRAM as RATION, SITES},
};
use quorate_link::SealingKey;
use quorate_proto::{
    slip::signed_bytes,
    status::ErrorReason,
    v1::{
        Slip, SlipOutcome, SlipRejection, UploadSlipsRequest, UploadSlipsResponse,
        slips_client::SlipsClient,
    },
};
use tonic::Request;

use super::NO_ID;
use crate::wire::{Answer as _, Raw};

const DAY_MS: i64 = 86_400_000;
const MINUTE_MS: i64 = 60_000;
/// The first buyer.
const CITIZEN: u64 = 92_001;
const GREEDY: u64 = 92_900;

/// Writes valid and invalid slips of the first terminal's device.
struct Writer<'a> {
    cluster: &'a Cluster,
    key: SigningKey,
    sealing: SealingKey,
    now_ms: i64,
    sequence: u64,
}

impl<'a> Writer<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        Self {
            cluster,
            key: SigningKey::from_bytes(&cluster.identity(0).key.seed()),
            sealing: cluster.sealing_key(),
            now_ms: cluster.env.unix_ms(),
            sequence: 0,
        }
    }

    /// A valid slip of one unit, changed by `spoil` before it is signed.
    fn write(&mut self, number: &str, spoil: impl FnOnce(&mut Slip)) -> anyhow::Result<Slip> {
        let env = &self.cluster.env;
        let request_id = new_request_id(env);
        let identity = self.cluster.identity(0);
        self.sequence += 1;
        let sealed = self.sealing.seal("KR-RRN", number, request_id, env)?;
        let mut slip = Slip {
            site_code: identity.site.to_string(),
            device_id: identity.device.to_string(),
            sequence: self.sequence,
            request_id: request_id.to_string(),
            program: RATION.to_owned(),

            quantity: 1,
            sold_at: Some(at(self.now_ms - MINUTE_MS)),

            sealing_key_id: self.sealing.id().to_owned(),
            sealed_citizen: sealed.into(),

            ..Default::default()
        };
        spoil(&mut slip);
        self.sign(&mut slip);
        Ok(slip)
    }

    fn sign(&self, slip: &mut Slip) {
        let signature = self.key.sign(&signed_bytes(slip));
        slip.signature = signature.to_bytes().to_vec().into();
    }
}

fn at(unix_ms: i64) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: unix_ms.div_euclid(1000),
        nanos: 0,
    }
}

/// Uploads slips in one stream. Returns the answers by sequence, which is 0 for a message without a slip.
async fn hand_in(
    raw: &Raw,
    slips: Vec<Option<Slip>>,
) -> anyhow::Result<BTreeMap<u64, UploadSlipsResponse>> {
    let count = slips.len();
    let messages = slips.into_iter().map(|slip| UploadSlipsRequest { slip });
    let messages: Vec<_> = messages.collect();
    let stream = raw.request(futures_util::stream::iter(messages));
    let mut client = SlipsClient::new(raw.channel.clone());
    let mut answers = client.upload_slips(stream).await?.into_inner();
    let mut by_sequence = BTreeMap::new();
    while let Some(answer) = answers.message().await? {
        let twice = by_sequence.insert(answer.sequence, answer);
        ensure!(twice.is_none(), "answered twice: {twice:?}");
    }
    ensure!(
        by_sequence.len() == count,
        "{} answers to {count} slips",
        by_sequence.len()
    );
    Ok(by_sequence)
}

/// Invalid slips that need no earlier sale, with their rejections.
fn wrong_ones(writer: &mut Writer<'_>) -> anyhow::Result<Vec<(Slip, SlipRejection)>> {
    use SlipRejection as Why;
    let now_ms = writer.now_ms;
    let number = citizens::number(CITIZEN);
    let other_key = writer.sealing.id().chars().rev().collect::<String>();
    let stolen = writer.write(&number, |_| {})?.sealed_citizen;
    let sold = |ms| move |slip: &mut Slip| slip.sold_at = Some(at(ms));
    let at_the_end_of_time =
        |slip: &mut Slip| slip.sold_at.get_or_insert_default().seconds = i64::MAX;
    type Spoil<'s> = &'s dyn Fn(&mut Slip);
    let spoils: [(Why, Spoil); 21] = [
        (Why::TooOld, &sold(now_ms - 35 * DAY_MS - MINUTE_MS)),
        (Why::TooOld, &sold(-DAY_MS)),
        (Why::InTheFuture, &sold(now_ms + 20 * MINUTE_MS)),
        (Why::ForeignDevice, &|slip| slip.site_code = SITES[1].into()),
        (Why::ForeignDevice, &|slip| {
            slip.device_id = "no-till".into()
        }),
        (Why::UnreadableId, &|slip| {
            slip.sealing_key_id = other_key.clone()
        }),
        (Why::UnreadableId, &|slip| {
            slip.sealed_citizen = vec![7; 80].into()
        }),
        (Why::UnreadableId, &|slip| slip.sealed_citizen.clear()),
        // An ID sealed for another slip.
        (Why::UnreadableId, &|slip| {
            slip.sealed_citizen = stolen.clone()
        }),
        (Why::UnknownProgram, &|slip| slip.program = "soap".into()),
        (Why::UnknownProgram, &|slip| {
            slip.program = "NO PROGRAM!".into()
        }),
        (Why::UnknownProgram, &|slip| slip.program.clear()),
        (Why::UnknownProduct, &|slip| slip.product = "soap".into()),
        (Why::UnknownProduct, &|slip| {
            slip.product = "NO PRODUCT!".into()
        }),
        (Why::InvalidQuantity, &|slip| slip.quantity = 0),
        (Why::Malformed, &|slip| slip.sold_at = None),
        (Why::Malformed, &|slip| slip.request_id = "17".into()),
        (Why::Malformed, &|slip| slip.site_code = "no site!".into()),
        (Why::Malformed, &|slip| slip.device_id.clear()),
        (Why::Malformed, &|slip| slip.proxy_ground = "MY AUNT".into()),
        (Why::Malformed, &at_the_end_of_time),
    ];
    let mut wrong = Vec::new();
    for (why, spoil) in spoils {
        wrong.push((writer.write(&number, spoil)?, why));
    }
    wrong.push((writer.write(NO_ID, |_| {})?, Why::InvalidId));
    let altered: [fn(&mut Slip); 4] = [
        |slip| slip.quantity = 2,
        |slip| slip.product = "soap".to_owned(),
        |slip| slip.signature.clear(),
        |slip| slip.signature = vec![0; 64].into(),
    ];
    for alter in altered {
        let mut slip = writer.write(&number, |_| {})?;
        alter(&mut slip);
        wrong.push((slip, Why::BadSignature));
    }
    Ok(wrong)
}

fn expect_rejected(answer: &UploadSlipsResponse, why: SlipRejection) -> anyhow::Result<()> {
    ensure!(
        answer.outcome() == SlipOutcome::Rejected && answer.rejection() == why,
        "not rejected as {why:?}: {answer:?}"
    );
    ensure!(!answer.detail.is_empty(), "without a detail: {answer:?}");
    let printed = format!("{answer:?}");
    let ids = [NO_ID.to_owned(), citizens::number(CITIZEN)];
    let echoed = ids.iter().any(|id| printed.contains(id));
    ensure!(!echoed, "an ID is echoed: {printed}");
    Ok(())
}

pub(crate) async fn wrong_slips_among_good_ones(
    raw: &Raw,
    cluster: &Cluster,
) -> anyhow::Result<()> {
    let mut writer = Writer::new(cluster);
    let wrong = wrong_ones(&mut writer)?;
    let mut good = Vec::new();
    let mut stream = vec![None];
    for (person, (slip, _)) in (CITIZEN + 1..).zip(&wrong) {
        let written = writer.write(&citizens::number(person), |_| {})?;
        stream.push(Some(written.clone()));
        stream.push(Some(slip.clone()));
        good.push(written);
    }
    for outcome in [SlipOutcome::Accepted, SlipOutcome::Duplicate] {
        let answers = hand_in(raw, stream.clone()).await?;
        let answer = |slip: &Slip| answers.get(&slip.sequence).context("not answered");
        expect_rejected(
            answers.get(&0).context("not answered")?,
            SlipRejection::Malformed,
        )?;
        for (slip, why) in &wrong {
            expect_rejected(answer(slip)?, *why)?;
        }
        for slip in &good {
            let answer = answer(slip)?;
            ensure!(answer.outcome() == outcome, "{answer:?}");
            ensure!(answer.request_id == slip.request_id, "{answer:?}");
        }
    }

    // The same request id for another sale of the same person, with valid signature and seal.
    let mut other = good[0].clone();
    other.quantity = 2;
    other.sequence = 1_000_000;
    writer.sign(&mut other);
    let answers = hand_in(raw, vec![Some(other)]).await?;
    let answer = answers.get(&1_000_000).context("not answered")?;
    expect_rejected(answer, SlipRejection::RequestIdConflict)?;

    let recorded = raw.bought(CITIZEN).await?;
    ensure!(
        recorded.is_empty(),
        "an invalid slip was recorded: {recorded:?}"
    );
    for person in (CITIZEN + 1..).take(good.len()) {
        let sold = raw.bought(person).await?;
        ensure!(sold == [1], "{sold:?}");
    }

    let stream = Request::new(futures_util::stream::iter([]));
    let mut client = SlipsClient::new(raw.channel.clone());
    let answer = client.upload_slips(stream).await;
    answer.refuses(ErrorReason::SessionMissing, "", "");
    Ok(())
}

/// Any quantity on a slip is kept and listed. What no sale may have does not count.
pub(crate) async fn huge_quantities(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let mut writer = Writer::new(cluster);
    let number = citizens::number(GREEDY);
    let mut slips = Vec::new();
    for _ in 0..3 {
        let slip = writer.write(&number, |slip| slip.quantity = u32::MAX)?;
        slips.push(Some(slip));
    }
    for _ in 0..2 {
        for answer in hand_in(raw, slips.clone()).await?.values() {
            let kept = answer.outcome() == SlipOutcome::AwaitsConfirmation;
            ensure!(kept, "{answer:?}");
        }
    }
    let sold = raw.bought(GREEDY).await?;
    ensure!(sold == [u32::MAX; 3], "{sold:?}");
    Ok(())
}
