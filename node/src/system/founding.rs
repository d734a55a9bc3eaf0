//! Keeps apart clusters that were founded with the same configuration and certificates, such as a rehearsal and the real one.
//!
//! Their logs have the same terms and indexes with other entries, so one replica of the wrong founding could lead, and grant used
//! rations again. The cluster view has a random id, which each disk stores and each message between nodes carries. A cluster gets it
//! with its second version. A disk from before then is recognised by its incarnation: the view lists those of its own founding.
//!
//! Invariant: once a node's view has an id, it acts on no message and no view with another one.

use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::{FoundingId, NodeId};

use super::System;
use crate::failure::Cause;
use crate::limits;

/// Whether something is of this node's founding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kinship {
    Own,
    /// It may be used, but proves nothing about this node.
    Assumed,
    /// It must not be used yet.
    Unproven,
    Foreign,
}

impl System {
    /// The id of this node's founding as messages carry it; 0 if it has none yet.
    pub(crate) fn founding(&self) -> u64 {
        let known = self.views.borrow();
        let founding = known.as_ref().and_then(|map| map.view().founding);
        founding.map_or(0, FoundingId::get)
    }

    /// Whether a call with this id may be served. Callers repeat their calls, and have the id within a second.
    pub(crate) fn accepts_call(&self, founding: u64) -> bool {
        [0, founding].contains(&self.founding())
    }

    /// Whether a frame with this id may be handled, which a node has sent from this disk.
    pub(crate) fn accepts_frame(&self, from: NodeId, founding: u64, disk: u64) -> bool {
        let kinship = match &*self.views.borrow() {
            Some(map) => of_frame(map.view(), (from, disk), founding),
            None => Kinship::Assumed,
        };
        self.accepts(from, kinship)
    }

    /// Whether a view that a node has sent may be used.
    pub(super) fn accepts_view(&self, from: NodeId, view: &ClusterView) -> bool {
        let disk = (self.this, self.process.incarnation);
        let kinship = match &*self.views.borrow() {
            Some(map) => of_view(map.view(), disk, view),
            None => Kinship::Own,
        };
        self.accepts(from, kinship)
    }

    /// Waits until a node of this founding has answered, or for a moment if none does. A node without a view does not wait.
    pub(crate) async fn await_introduction(&self) {
        if self.view_version() > 0 {
            let until = self.started_at + limits::INTRODUCTION_TIME_MAX;
            let time_left = until.saturating_sub(self.env.monotonic());
            // It may be the only node that runs.
            let _ = self
                .env
                .timeout(time_left, self.contacts.introduced())
                .await;
        }
    }

    fn accepts(&self, from: NodeId, kinship: Kinship) -> bool {
        match kinship {
            Kinship::Own => self.contacts.introduce(),
            Kinship::Foreign => self.met_foreign(from),
            Kinship::Assumed | Kinship::Unproven => {}
        }
        matches!(kinship, Kinship::Own | Kinship::Assumed)
    }

    /// Stops this node if it is the one with the wrong disk.
    fn met_foreign(&self, node: NodeId) {
        let Some(foreign) = self.contacts.add_foreign(node) else {
            return;
        };
        if self.contacts.is_introduced() || foreign.len() < limits::FOREIGN_NODES_MAX {
            return tracing::error!(
                %node,
                "a node has the same cluster id, but its data directory and this one are of different foundings; it is ignored"
            );
        }
        let nodes: Vec<String> = foreign.iter().map(NodeId::to_string).collect();
        let why = format!(
            "this data directory is of another founding of cluster {:?} than those of nodes {}, such as a rehearsal: start the \
             node with its own data directory, or with an empty one",
            self.cluster_id,
            nodes.join(" and ")
        );
        self.failure.raise(Cause::new("joining the cluster", why));
    }
}

fn of_frame(own: &ClusterView, disk: (NodeId, u64), founding: u64) -> Kinship {
    match (own.founding.map(FoundingId::get), founding) {
        (None, 0) => Kinship::Own,
        // The sender's view will show it.
        (None, _) => Kinship::Assumed,
        (Some(_), 0) if lists(own, disk) => Kinship::Assumed,
        (Some(_), 0) => Kinship::Unproven,
        (Some(own), _) if own == founding => Kinship::Own,
        (Some(_), _) => Kinship::Foreign,
    }
}

/// `disk`: that of this node.
fn of_view(own: &ClusterView, disk: (NodeId, u64), other: &ClusterView) -> Kinship {
    match (own.founding, other.founding) {
        (Some(_), None) => Kinship::Unproven,
        (Some(own), Some(other)) if own != other => Kinship::Foreign,
        // A later view of the same founding would list the disk, too.
        (None, Some(_)) if lists(own, disk) && !lists(other, disk) => Kinship::Foreign,
        _ => Kinship::Own,
    }
}

/// Whether a disk has ever joined the cluster.
fn lists(view: &ClusterView, disk: (NodeId, u64)) -> bool {
    let mut nodes = view.nodes.iter();
    nodes.any(|node| (node.id, node.incarnation) == disk) || view.removed.contains(&disk)
}

#[cfg(test)]
mod tests {
    use quorate_proto::cluster::NodeInfo;
    use quorate_proto::version::SupportedVersions;

    use super::*;

    const NODE: NodeId = NodeId::new(3);

    fn view(founding: Option<u64>, incarnation: u64) -> ClusterView {
        ClusterView {
            founding: founding.map(FoundingId::new),
            nodes: vec![NodeInfo {
                id: NODE,
                incarnation,
                address: "node-3:1".to_owned(),
                zone: "a".to_owned(),
                supported: SupportedVersions::default(),
            }],
            ..ClusterView::default()
        }
    }

    #[test]
    fn a_disk_without_an_id_is_recognised_by_its_incarnation() {
        let real = view(Some(7), 30);
        assert_eq!(of_frame(&real, (NODE, 30), 0), Kinship::Assumed);
        assert_eq!(of_frame(&real, (NODE, 31), 0), Kinship::Unproven);
        assert_eq!(of_view(&view(None, 30), (NODE, 30), &real), Kinship::Own);
        let rehearsal = view(None, 31);
        assert_eq!(of_view(&rehearsal, (NODE, 31), &real), Kinship::Foreign);
        assert_eq!(of_view(&real, (NODE, 30), &rehearsal), Kinship::Unproven);
        // A new disk that has yet to register.
        assert_eq!(of_view(&view(None, 30), (NODE, 32), &real), Kinship::Own);
    }

    #[test]
    fn another_id_is_foreign_whatever_the_disk() {
        let real = view(Some(7), 30);
        assert_eq!(of_frame(&real, (NODE, 30), 8), Kinship::Foreign);
        assert_eq!(of_frame(&real, (NODE, 31), 7), Kinship::Own);
        let other = view(Some(8), 30);
        assert_eq!(of_view(&real, (NODE, 30), &other), Kinship::Foreign);
    }
}
