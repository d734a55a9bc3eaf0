//! The values that merges store, log and send.

use quorate_core::ledger::{Predecessors, ShardMeta, Watermark};
use quorate_proto::{
    cluster::ClusterView,
    encoding::encode,
    ids::{NodeId, ReplicaId},
    merge::{Merge, MergedShard},
    operation::OperationKind,
};

use crate::{common::*, samples};

fn merge() -> Merge {
    Merge {
        parts: [ShardId(1), ShardId(2)],
        new_shard: ShardId(3),
        replicas: vec![(ReplicaId(5), NodeId(1))],
    }
}

pub(crate) fn commands() -> [CommandBody; 2] {
    let source = ShardId(1);
    [
        CommandBody::Freeze(merge()),
        CommandBody::AcknowledgeInherited { source, seq: 7 },
    ]
}

pub(crate) fn query() -> Query {
    Query::Feeds {
        after: [(ShardId(1), 4)].into(),
        events_max: 10,
    }
}

pub(crate) fn view() -> ClusterView {
    let info = samples::view().shards.remove(0);
    ClusterView {
        merging: Some(merge()),
        merged: vec![MergedShard { info, repairs: 1 }],
        ..samples::view()
    }
}

pub(crate) fn facts() -> ShardMeta {
    ShardMeta {
        frozen: Some(merge()),
        heritage: Some(Predecessors {
            predecessors: [(ShardId(1), samples::shard_facts())].into(),
            outbox_rows_forgotten: 2,
        }),
        ..samples::shard_facts()
    }
}

pub(crate) fn watermark() -> Watermark {
    Watermark {
        ahead: vec![(RingRange::FULL, 300)],
        ..samples::watermark()
    }
}

pub(crate) fn encoded() -> Vec<(&'static str, Vec<u8>)> {
    let [freeze, acknowledge] = commands();
    let (shard, shards) = (ShardId(1), 3);
    vec![
        ("view-with-merges", encode(&view())),
        ("facts-with-merges", encode(&facts())),
        ("watermark-ahead", encode(&watermark())),
        ("freeze", encode(&freeze)),
        ("acknowledge-inherited", encode(&acknowledge)),
        ("query-feeds", encode(&query())),
        ("merge-shard", encode(&OperationKind::MergeShard { shard })),
        ("merge-until", encode(&OperationKind::MergeUntil { shards })),
    ]
}
