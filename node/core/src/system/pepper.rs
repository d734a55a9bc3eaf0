//! Which pepper the gateways must have.

use quorate_proto::{cluster::ClusterView, pepper::PepperName};

/// Names the pepper of a new cluster; `None` if it has one.
pub(super) fn name(mut view: ClusterView, name: PepperName) -> Option<ClusterView> {
    view.pepper.is_none().then(|| {
        view.pepper = Some(name);
        view
    })
}
