//! Converts what a shard stores about itself, and the cluster view.

use quorate_core::ledger::ShardMeta;
use quorate_proto::cluster::{ClusterView, NodeInfo, ShardInfo};
use quorate_proto::counts::{DayCounts, ShadowCounts, ShardTotals};
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{ClusterVersion, Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::version::SupportedVersions;

use super::fields::{self, each, valid};
use super::{program, stored};

pub(super) fn facts(old: stored::ShardFacts) -> Result<ShardMeta, DecodeError> {
    Ok(ShardMeta {
        range: fields::range(old.range_first, old.range_last, old.epoch)?,
        epoch: Epoch(old.epoch),
        clock_ms: old.clock_ms,
        outbox_rows: valid("next outbox row", old.outbox_next_seq.checked_sub(1))?,
        outbox_acknowledged: old.outbox_acknowledged_seq,
        outbox_trimmed: old.outbox_trimmed_seq,
        outbox_trim_next: old.outbox_trim_seq,
        outbox_trim_since_ms: old.outbox_trim_since_ms,
        totals: totals(valid("totals", old.totals)?)?,
        version: ClusterVersion::FIRST,
        ..ShardMeta::default()
    })
}

fn totals(old: stored::ShardTotals) -> Result<ShardTotals, DecodeError> {
    Ok(ShardTotals {
        grants: old.grants,
        units_granted: old.units_granted,
        slips: old.slips,
        units_on_slips: old.units_on_slips,
        slips_over_quota: old.slips_over_quota,
        voids: old.voids,
        units_voided: old.units_voided,
        denials: fields::reason_counts(&old.denials)?,
        grants_retired: old.grants_retired,
        units_retired: old.units_retired,
        further_rows: None,
    })
}

pub(super) fn day_counts(old: stored::DayCounts) -> Result<DayCounts, DecodeError> {
    Ok(DayCounts {
        denied_checks: None,
        online_sales: old.online_sales,
        online_units: old.online_units,
        paper_sales: old.paper_sales,
        paper_units: old.paper_units,
        over_quota_sales: old.over_quota_sales,
        voids: old.voids,
        voided_units: old.units_voided,
        denials: fields::reason_counts(&old.denials)?,
        // They were not counted.
        id_mismatches: 0,
        exceptions: None,
        products: None,
        sold_out_sites: None,
        irregular_sales: None,
        over_quota_cleared: None,
    })
}

pub(super) fn shadow_counts(old: stored::ShadowCounts) -> Result<ShadowCounts, DecodeError> {
    Ok(ShadowCounts {
        evaluated: old.evaluated,
        would_deny: fields::reason_counts(&old.would_deny)?,
        would_grant: old.would_grant,
    })
}

/// The view names no pepper. The first gateway names its own, as in a new cluster.
pub(super) fn view(old: stored::ClusterView) -> Result<ClusterView, DecodeError> {
    let node = |old: stored::NodeRecord| NodeInfo {
        id: NodeId(old.node_id),
        incarnation: old.incarnation,
        address: old.address,
        zone: old.zone,
        supported: SupportedVersions::only(ClusterVersion::FIRST),
    };
    Ok(ClusterView {
        version: old.version,
        cluster_id: old.cluster_id,
        fingerprint: old.fingerprint,
        nodes: old.nodes.into_iter().map(node).collect(),
        shards: each(old.shards, placement)?,
        programs: each(old.programs, program::program)?,
        cluster_version: ClusterVersion::FIRST,
        ..ClusterView::default()
    })
}

fn placement(old: stored::ShardRecord) -> Result<ShardInfo, DecodeError> {
    let range = fields::range(old.range_first, old.range_last, old.epoch)?;
    let replicas = old
        .replicas
        .iter()
        .map(|old| (ReplicaId(old.replica), NodeId(old.node)));
    Ok(ShardInfo {
        next_replica_id: ReplicaId(old.next_replica_id),
        forming: (old.forming_replica != 0).then_some(ReplicaId(old.forming_replica)),
        ..ShardInfo::new(
            ShardId(old.shard),
            range,
            Epoch(old.epoch),
            replicas.collect(),
        )
    })
}
