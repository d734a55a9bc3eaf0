//! Reads from a shard that has no leader.

use std::time::Duration;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorate_gateway_view::directory::Target;
use quorate_proto::query::{Answer, Query};

use super::{Answered, CallError, Decider, Dispatcher, Tried, query_body, typed};
use crate::{limits, retry::Failure};

impl Dispatcher {
    /// Asks all reachable replicas of a shard at once, and returns the answer of the one that has applied most.
    ///
    /// The answer may lack acknowledged writes. The query is not repeated: without a replica that answers it, the call fails with
    /// [`Failure::Unavailable`]. Nodes of the release before answer only as leaders.
    pub async fn read_any_replica<T: TryFrom<Answer>>(
        &self,
        target: impl Into<Target>,
        query: &Query,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        self.read_any_replica_if(target, query, |_| true, deadline)
            .await
    }

    /// The same, among the answers that are `useful`.
    pub async fn read_any_replica_if<T: TryFrom<Answer>>(
        &self,
        target: impl Into<Target>,
        query: &Query,
        useful: impl Fn(&Answer) -> bool,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let body = query_body(query);
        let mut asked = FuturesUnordered::new();
        for route in self.directory.routes_to_replicas(target.into()) {
            asked.push(self.send::<Answer>(route, Decider::AnyReplica, &body, deadline));
        }
        let mut newest = Err(CallError::Failed(Failure::Unavailable));
        let mut until = deadline;
        while let Ok(Some(tried)) = self.env.timeout(self.time_left(until), asked.next()).await {
            let index = |answered: &Answered<Answer>| answered.position.log_index;
            match tried {
                Tried::Answered(answered) if !useful(&answered.answer) => {}
                Tried::Answered(answered) => {
                    until = until.min(self.env.monotonic() + limits::OTHER_REPLICAS_WAIT);
                    if newest.as_ref().ok().map(index) < Some(index(&answered)) {
                        newest = Ok(answered);
                    }
                }
                Tried::Rejected(error) => newest = newest.or(Err(CallError::Rejected(error))),
                Tried::Failed(..) => {}
            }
        }
        typed(newest?)
    }
}
