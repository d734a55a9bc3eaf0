//! Asks the leaders of shards what they lack of kept sales, and answers that question.

use std::collections::BTreeMap;

use futures_util::future::{FutureExt as _, join_all, select_ok};
use quorate_core::ledger::{self, BookNotes};
use quorate_core::{CoreError, codec};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ShardId};
use quorate_proto::internal::{CompareSalesRequest, CompareSalesResponse};
use quorate_proto::mending::{KeptSale, Mending};
use quorate_proto::shard_map::ShardInfo;

use crate::limits;
use crate::running::RunningNode;
use crate::shard::ReplicaSet;

/// No leader of a shard has compared the sales.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the holder's shard does not answer")]
pub(super) struct Unanswered;

/// The answer of a shard's leader.
pub(super) struct Compared {
    mendings: Vec<Mending>,
    /// `None` if the shard has no notes yet.
    pub(super) notes: Option<BookNotes>,
}

/// What the ledger lacks of each sale, by the shards of the newest view.
pub(super) async fn sales(
    replicas: &ReplicaSet,
    sales: &[KeptSale],
) -> Vec<Result<Mending, Unanswered>> {
    let map = replicas.system.views.borrow().clone();
    let mut by_shard = BTreeMap::<ShardId, (&ShardInfo, Vec<usize>)>::new();
    for (at, kept) in sales.iter().enumerate() {
        if let Some(info) = map
            .as_ref()
            .and_then(|it| it.shard_at(kept.citizen.position()))
        {
            let (_, places) = by_shard.entry(info.shard).or_insert((info, Vec::new()));
            places.push(at);
        }
    }
    let mut calls = Vec::new();
    for (info, places) in by_shard.values() {
        let own = places.iter().map(|at| sales[*at].clone());
        calls.push(with_shard(replicas, info, own.collect()));
    }
    let compared = join_all(calls).await;
    let mut answers = vec![Err(Unanswered); sales.len()];
    for ((_, places), compared) in by_shard.values().zip(compared) {
        match compared {
            Ok(compared) => {
                for (at, mending) in places.iter().zip(compared.mendings) {
                    answers[*at] = Ok(mending);
                }
            }
            Err(why) => places.iter().for_each(|at| answers[*at] = Err(why)),
        }
    }
    answers
}

/// Asks all nodes of the shard at once. Only its leader answers, so the answer has every write that was acknowledged.
pub(super) async fn with_shard(
    replicas: &ReplicaSet,
    info: &ShardInfo,
    sales: Vec<KeptSale>,
) -> Result<Compared, Unanswered> {
    let request = CompareSalesRequest {
        founding: replicas.system.founding(),
        shard: info.shard.get(),
        epoch: info.epoch.get(),
        sales: encoding::encode(&sales).into(),
    };
    let asked = |(_, node)| ask(replicas, node, request.clone()).boxed();
    // `select_ok` needs at least one call, and every shard has a replica.
    let (compared, _) = select_ok(info.placed().map(asked)).await?;
    Ok(compared)
}

/// Fails if the node does not lead, or does not answer.
async fn ask(
    replicas: &ReplicaSet,
    node: NodeId,
    request: CompareSalesRequest,
) -> Result<Compared, Unanswered> {
    let system = &replicas.system;
    let response = if node == system.this {
        answer(replicas, &request)
    } else {
        let call = system.calls.compare_sales(node, request);
        let answered = system.env.timeout(limits::COMPARISON_TIMEOUT, call).await;
        answered.or(Err(Unanswered))?.or(Err(Unanswered))?
    };
    let mendings = response.mendings.ok_or(Unanswered)?;
    Ok(Compared {
        // Strictly: a gateway must not send a part of a later release's command.
        mendings: encoding::decode("mendings", &mendings).or(Err(Unanswered))?,
        notes: codec::decode(&response.notes).ok(),
    })
}

impl RunningNode {
    /// Says what a shard that this node leads lacks of the sales that another node has kept.
    #[must_use]
    pub fn compare_sales(&self, request: &CompareSalesRequest) -> CompareSalesResponse {
        if self.system.accepts_call(request.founding) {
            answer(&self.replicas, request)
        } else {
            CompareSalesResponse::default()
        }
    }
}

fn answer(replicas: &ReplicaSet, request: &CompareSalesRequest) -> CompareSalesResponse {
    let (system, shard) = (&replicas.system, ShardId::new(request.shard));
    let group = replicas.group(shard).filter(|it| it.vitals().leads);
    let sales = encoding::decode_lenient::<Vec<KeptSale>>("kept sales", &request.sales);
    let sales = sales
        .ok()
        .filter(|it| it.len() <= limits::KEPT_SALES_PER_PAGE);
    let Some((group, sales)) = group.zip(sales) else {
        return CompareSalesResponse::default();
    };
    // Without a clock, the time of the shard is used.
    let now_ms = system.clock.unix_ms().unwrap_or(0);
    let read = group.state().read(|state, _| {
        // A replica that was given up never reaches the epoch of the repair.
        if ledger::facts(state, shard)?.epoch != Epoch::new(request.epoch) {
            return Ok(CompareSalesResponse::default());
        }
        let mendings = ledger::mendings(state, shard, &sales, now_ms)?;
        let notes = ledger::book_notes(state, shard)?;
        Ok(CompareSalesResponse {
            mendings: mendings.map(|it| encoding::encode(&it).into()),
            notes: notes
                .map(|it| codec::encode(&it))
                .unwrap_or_default()
                .into(),
        })
    });
    let read: Result<_, CoreError> = read.unwrap_or_else(|| Ok(CompareSalesResponse::default()));
    read.inspect_err(|error| system.failure.read_failed(shard, error))
        .unwrap_or_default()
}
