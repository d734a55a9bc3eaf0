//! Tells apart clusters that were founded with the same id and certificates, such as a rehearsal and the real one.
//!
//! A node of another founding has other records, and would grant used rations again. A cluster gets a random id with its second
//! version. Views from before then are recognised by the disks that they list.

use quorate_proto::{
    cluster::ClusterView,
    ids::{FoundingId, NodeId},
};

/// Whether a node is of the same founding as a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kinship {
    Own,
    /// A later view of the node will show it.
    Unproven,
    Foreign,
}

/// Compares `own` with what a node has sent: the id of its founding, and its view.
pub(super) fn kinship(
    own: &ClusterView,
    founding: Option<FoundingId>,
    view: Option<&ClusterView>,
) -> Kinship {
    let founding = founding.or(view.and_then(|view| view.founding));
    let is_own = match (own.founding.zip(founding), view) {
        (_, Some(view)) if view.cluster_id != own.cluster_id => false,
        (Some((own, other)), _) => own == other,
        // The first view of a new cluster has nothing to compare.
        (None, Some(_)) if own.founding.is_none() && disks(own).next().is_none() => true,
        (None, Some(view)) if disks(view).next().is_some() => {
            disks(view).any(|disk| disks(own).any(|own| own == disk))
        }
        (None, _) => return Kinship::Unproven,
    };
    if is_own {
        Kinship::Own
    } else {
        Kinship::Foreign
    }
}

/// The disks that have ever joined, by their random incarnations.
fn disks(view: &ClusterView) -> impl Iterator<Item = (NodeId, u64)> {
    let current = view.nodes.iter().map(|node| (node.id, node.incarnation));
    let absent = view.absent.iter().map(|it| (it.node, it.disk));
    let all = current.chain(absent).chain(view.removed.iter().copied());
    // 0: the node has not registered yet.
    all.filter(|(_, incarnation)| *incarnation != 0)
}

#[cfg(test)]
pub(super) mod tests {
    use super::{Kinship::*, *};

    /// A view whose three nodes have disks with this incarnation. A `founding` of 0 is none.
    pub(in crate::nodes) fn view(founding: u64, incarnation: u64) -> ClusterView {
        let mut view = quorate_gateway_view::fixtures::view(1, "demo", 1)
            .view()
            .clone();
        view.founding = (founding != 0).then_some(FoundingId::new(founding));
        for node in &mut view.nodes {
            node.incarnation = incarnation;
        }
        view
    }

    #[test]
    fn ids_decide_and_otherwise_disks() {
        let cases = [
            ((7, 30), (7, 31), Own),
            ((7, 30), (8, 30), Foreign),
            // During an upgrade, one of the two has the id first.
            ((7, 30), (0, 30), Own),
            ((0, 30), (7, 30), Own),
            ((7, 30), (0, 31), Foreign),
            ((0, 30), (7, 31), Foreign),
            ((0, 30), (0, 31), Foreign),
            // A cluster that is being founded.
            ((7, 30), (0, 0), Unproven),
            ((0, 0), (7, 30), Own),
        ];
        for (own, other, expected) in cases {
            let found = kinship(&view(own.0, own.1), None, Some(&view(other.0, other.1)));
            assert_eq!(found, expected, "{own:?} {other:?}");
        }
    }

    #[test]
    fn an_event_without_a_view_is_judged_by_its_id() {
        let judge = |id: Option<u64>| kinship(&view(7, 30), id.map(FoundingId::new), None);
        assert_eq!(
            [Some(7), Some(8), None].map(judge),
            [Own, Foreign, Unproven]
        );
    }
}
