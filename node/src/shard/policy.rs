//! Keeps a leader from deciding by older programs or peppers than its node knows.
//!
//! The reconciler gives them to the shard in the background. A sale must not overtake it: a rule may have come into force while the
//! shard had no leader, or while this node had no view.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use crate::raft::Group;
use crate::system::System;

/// Gives a shard that this node leads what its state lacks of the view. Returns whether it has everything now.
pub(crate) type CatchUp = fn(Arc<Group>, Arc<System>) -> BoxFuture<'static, bool>;

/// What must hold before a leader decides anything.
pub(super) trait Precondition: Send {
    /// Makes it hold. Returns false if that is not possible now.
    fn ensure(&mut self) -> impl Future<Output = bool> + Send;
}

/// The shard has the programs and peppers of the node's view.
pub(super) struct CurrentPolicy {
    pub(super) group: Arc<Group>,
    pub(super) system: Arc<System>,
    pub(super) catch_up: CatchUp,
    /// The policy version that the shard's state is known to have.
    pub(super) applied: Option<u64>,
}

impl Precondition for CurrentPolicy {
    async fn ensure(&mut self) -> bool {
        let wanted = Some(self.system.policy_version());
        if self.applied < wanted
            && (self.catch_up)(Arc::clone(&self.group), Arc::clone(&self.system)).await
        {
            self.applied = wanted;
        }
        self.applied >= wanted
    }
}
