//! Keeps an archiver out of a place that another cluster still writes to, as that of a restore which is only an exercise.

use std::time::Duration;

use quorate_backup_format::{StoreError, Tenants};

use super::{Archiver, Cluster, limits, status::Topic};

/// The tenants of the archive at a time of the monotonic clock.
pub(super) struct Look {
    pub(super) tenants: Tenants,
    at: Duration,
}

impl Look {
    pub(super) async fn take(archiver: &Archiver) -> Result<Self, StoreError> {
        Ok(Self {
            tenants: archiver.archive.tenants().await?,
            at: archiver.context.env.monotonic(),
        })
    }
}

/// Returns when the cluster may write: it has a log here already, it was given the place, or no other log has grown lately.
pub(super) async fn await_turn(
    archiver: &Archiver,
    cluster: &Cluster,
    mut earlier: Look,
) -> Result<Tenants, StoreError> {
    let env = &archiver.context.env;
    let mut free_at = earlier.at + limits::TENANTS_WATCHED_MIN;
    loop {
        let look = Look::take(archiver).await?;
        if let Some(other) = look.tenants.grown_since(&earlier.tenants).next() {
            free_at = look.at + limits::TENANT_ALIVE_TIME;
            archiver.status.set_obstacle(Some(format!(
                "cluster {} still writes there, so nothing of this one is archived. Stop that archiver, choose another place, or run \
                 `quorate admin archive hand-over`",
                other.cluster_id
            )));
        }
        let mut foundings = look.tenants.all().iter().filter_map(|it| it.founding());
        let is_alone = foundings.clone().next().is_none();
        let is_at_home = foundings.any(|it| it == cluster.founding);
        let is_owner = look.tenants.owner() == Some(&cluster.id);
        if is_alone || is_at_home || is_owner || look.at >= free_at {
            archiver.status.set_obstacle(None);
            return Ok(look.tenants);
        }
        earlier = look;
        let left = free_at.saturating_sub(env.monotonic());
        env.sleep(left.min(2 * limits::TENANTS_WATCHED_MIN)).await;
    }
}

/// Tells operators about backups that this archiver will never delete.
pub(super) fn note_others(archiver: &Archiver, cluster: &Cluster, tenants: &Tenants) {
    let all = tenants.all().iter();
    let others = all.filter(|it| !tenants.belongs_to(it, &cluster.id, cluster.founding));
    let mut others: Vec<_> = others.map(|it| &*it.cluster_id).collect();
    others.sort_unstable();
    others.dedup();
    let note = (!others.is_empty()).then(|| {
        format!(
            "it also has backups of {}, which this archiver never prunes; see `quorate admin archive list`",
            others.join(", ")
        )
    });
    archiver.status.set_note(Topic::Others, note);
}
