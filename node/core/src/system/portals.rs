//! The permissions of portals.

use quorate_proto::{cluster::ClusterView, portal::Portal};

use super::Decided;
use crate::limits;

/// Replaces the permission of a portal in a program, or withdraws it. Idempotent.
pub(super) fn set(mut view: ClusterView, portal: &Portal) -> Decided {
    let before = view.portals.clone();
    let portals = &mut view.portals;
    portals.retain(|it| (&it.name, it.program) != (&portal.name, portal.program));
    if !portal.classes.is_empty() {
        if portals.len() >= limits::PORTALS_MAX {
            let most = limits::PORTALS_MAX;
            return Err(format!(
                "a cluster has at most {most} permissions for portals"
            ));
        }
        portals.push(portal.clone());
        portals.sort_by_key(|it| (it.name.clone(), it.program));
    }
    Ok((view.portals != before).then_some(view))
}
