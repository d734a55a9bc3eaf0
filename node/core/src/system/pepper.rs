//! Which peppers the gateways must have.
//!
//! Invariants: there are at most two; the previous one stays until everything under it has expired; repeating a command
//! changes nothing.

use quorate_proto::{
    cluster::ClusterView,
    ids::PepperEpoch,
    pepper::{PepperName, Peppers, PreviousPepper},
};

use super::Decided;
use crate::limits::DAY_MS;

/// Names the pepper of a new cluster; `None` if it has one.
pub(super) fn name(mut view: ClusterView, name: PepperName) -> Option<ClusterView> {
    view.peppers.is_none().then(|| {
        view.peppers = Some(Peppers::first(name));
        view
    })
}

/// Begins the next epoch.
pub(super) fn replace(mut view: ClusterView, name: PepperName, now_ms: i64) -> Decided {
    let peppers = view.peppers.ok_or(
        "the cluster has no pepper before its first program: change the gateways' files instead",
    )?;
    if peppers.current == name {
        return Ok(None);
    }
    if let Some(PreviousPepper { name, .. }) = peppers.previous {
        return Err(format!("the previous pepper {name} must be retired first"));
    }
    let epoch = peppers.epoch.get().checked_add(1);
    view.peppers = Some(Peppers {
        epoch: PepperEpoch(epoch.ok_or("the cluster has had as many peppers as it may")?),
        current: name,
        previous: Some(PreviousPepper {
            name: peppers.current,
            replaced_at_ms: now_ms,
        }),
    });
    Ok(Some(view))
}

/// Gives up the previous pepper.
pub(super) fn retire(mut view: ClusterView, now_ms: i64) -> Decided {
    let Some(previous) = view.peppers.as_mut().and_then(|it| it.previous.take()) else {
        return Ok(None);
    };
    let left_ms = previous.needed_until_ms().saturating_sub(now_ms);
    if left_ms > 0 {
        let (name, days) = (previous.name, (left_ms - 1) / DAY_MS + 1);
        return Err(format!(
            "sales under pepper {name} still count: it can be retired in {days} days"
        ));
    }
    Ok(Some(view))
}
