//! The addresses of processes, and the nodes whose certificates they have.

use std::sync::Arc;

use quorate_node::seams::AddressBook;
use quorate_proto::ids::NodeId;

use super::{Broken, Connection, Network, ProcessId};

/// The process of a node's clone has the number of the node plus this.
const CLONES: ProcessId = 200;

/// The address at which a process listens.
pub fn address(process: ProcessId) -> String {
    format!("node-{process}:1")
}

/// The addresses of these nodes.
pub fn address_book(nodes: impl Iterator<Item = ProcessId>) -> Arc<AddressBook> {
    AddressBook::new(nodes.map(|node| (NodeId::new(node), address(node))))
}

/// The process that runs a copy of this node on another machine.
pub fn clone_of(node: ProcessId) -> ProcessId {
    CLONES + node
}

/// The node in the certificate of a process.
pub fn node_of(process: ProcessId) -> NodeId {
    NodeId::new(process % CLONES)
}

fn process_at(address: &str) -> Option<ProcessId> {
    let number = address.strip_prefix("node-")?.strip_suffix(":1")?;
    number.parse().ok()
}

impl Network {
    /// Connects to the process at an address, which must have the certificate of `node` if that is given.
    ///
    /// # Errors
    /// Nothing answers there, or another node does.
    pub async fn dial(
        &self,
        from: ProcessId,
        node: Option<NodeId>,
        address: &str,
    ) -> Result<Connection, Broken> {
        let to = process_at(address).ok_or(Broken::REFUSED)?;
        let connection = self.connect(from, to).await?;
        if node.is_some_and(|node| node != node_of(to)) {
            return Err(Broken("the certificate is that of another node"));
        }
        Ok(connection)
    }
}
