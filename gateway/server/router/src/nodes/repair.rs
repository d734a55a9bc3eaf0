//! Repairs shards that have lost their majority (`docs/internals/adr/0031`).
//!
//! The gateway asks every node what it has, and plans from that. It keeps nothing: a repair that was interrupted is either in the
//! cluster view, and the nodes finish it, or the shard is still lost and is planned again.

mod mend;
mod plan;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use quorate_proto::{
    admin::{LostShard, PlanRepairResponse, RepairShardsResponse},
    audit::OperatorAction,
    cluster::SettingChange,
    encoding,
    ids::{NodeId, ShardId},
    internal::RepairSystemRequest,
    limits::REPAIR_STEP,
    repair::{DataRepair, Inventory, SystemRepair},
    shard_map::ShardMap,
};

use self::plan::{Loss, Survey};
use super::{Context, NodeCallError, Nodes, SystemError};
use crate::limits;

/// The name of a repair in the audit log.
pub const ACTION: &str = "repair-shards";

/// Why shards were not planned or repaired.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// It must not be done.
    #[error("{0}")]
    Refused(String),
    /// No node answers, or the system shard does not.
    #[error("the cluster cannot be reached")]
    Unavailable,
    /// Some shards may be repaired.
    #[error("it is not known whether the repair is complete")]
    OutcomeUnknown,
}

impl From<SystemError> for RepairError {
    fn from(error: SystemError) -> Self {
        match error {
            SystemError::Refused(why) => Self::Refused(why),
            SystemError::Unavailable => Self::Unavailable,
            SystemError::OutcomeUnknown => Self::OutcomeUnknown,
        }
    }
}

impl Nodes {
    /// How these shards would be repaired, with those that they depend on; if none is named, all that are lost.
    pub async fn plan_repair(&self, shards: &[ShardId]) -> Result<PlanRepairResponse, RepairError> {
        let survey = self.survey().await?;
        let losses = survey.plan(shards).map_err(RepairError::Refused)?;
        Ok(PlanRepairResponse {
            shards: losses.iter().map(Loss::to_contract).collect(),
            warnings: survey.warnings(&losses),
        })
    }

    /// Repairs the shards of a plan, and waits until each has a leader. `deadline` is by the monotonic clock.
    pub async fn repair(
        &self,
        planned: &[LostShard],
        operator: &str,
        deadline: Duration,
    ) -> Result<RepairShardsResponse, RepairError> {
        let mut response = RepairShardsResponse::default();
        let (mut survey, mut losses) = self.confirm(planned).await?;
        if let Some(system) = losses.first().filter(|loss| loss.shard.is_system()) {
            let number = self.repair_system(&survey, system, operator).await?;
            self.await_leaders(&[ShardId::SYSTEM], number, deadline)
                .await?;
            response.shards.push(system.to_contract());
            let data: Vec<LostShard> = planned.iter().filter(|it| it.shard != 0).cloned().collect();
            if data.is_empty() {
                return Ok(response);
            }
            // The view of the new system shard may be newer than the one that was planned with.
            (survey, losses) = self.confirm(&data).await.map_err(after_system)?;
        }
        let repaired = self.repair_data(&survey, &losses, operator, deadline).await;
        let number = repaired.map_err(|error| {
            if response.shards.is_empty() {
                error
            } else {
                after_system(error)
            }
        })?;
        response.shards.extend(losses.iter().map(Loss::to_contract));
        response.epoch = number * REPAIR_STEP;
        Ok(response)
    }

    /// Plans the same shards again. Refuses them if the operator has not seen what would be lost now.
    async fn confirm(&self, planned: &[LostShard]) -> Result<(Survey, Vec<Loss>), RepairError> {
        let shards: Vec<ShardId> = planned.iter().map(|it| ShardId(it.shard)).collect();
        if shards.is_empty() {
            return Err(RepairError::Refused("no shard is named".to_owned()));
        }
        let survey = self.survey().await?.following(planned);
        let losses = survey.plan(&shards).map_err(RepairError::Refused)?;
        if let Some(loss) = losses
            .iter()
            .find(|loss| !planned.iter().any(|it| loss.is_as_planned(it)))
        {
            let why = format!(
                "shard {} is not as it was planned: plan the repair again",
                loss.shard
            );
            return Err(RepairError::Refused(why));
        }
        Ok((survey, losses))
    }

    async fn survey(&self) -> Result<Survey, RepairError> {
        let map: Arc<ShardMap> = self
            .context
            .directory
            .view()
            .ok_or(RepairError::Unavailable)?;
        let ask = async |node: NodeId| {
            let asked = self.connected(node).ok()?.inventory();
            let answer = self.in_time(limits::INVENTORY_TIMEOUT, asked).await.ok()?;
            Some((
                node,
                encoding::decode_lenient("inventory", &answer.inventory).ok()?,
            ))
        };
        let nodes: Vec<NodeId> = map.nodes().map(|info| info.id).collect();
        let inventories = join_all(nodes.into_iter().map(ask)).await;
        let inventories: BTreeMap<NodeId, Inventory> = inventories.into_iter().flatten().collect();
        // By an older view, a shard whose replicas have moved would look lost.
        let newest = inventories.values().map(|it| it.view_version).max();
        let map = self.view_from(newest.unwrap_or(0)).await.unwrap_or(map);
        Survey::new(&map, inventories).ok_or(RepairError::Unavailable)
    }

    /// This gateway's view, once it has this version or the time for that has passed.
    async fn view_from(&self, version: u64) -> Option<Arc<ShardMap>> {
        let Context { directory, env, .. } = &*self.context;
        let has_arrived = || directory.view().is_some_and(|map| map.version() >= version);
        let arrives = directory.wait_until(has_arrived);
        // A real loss must stay repairable even if that view never arrives.
        let _ = env.timeout(limits::NEWER_VIEW_WAIT, arrives).await;
        directory.view()
    }

    /// Returns the number of the repair.
    async fn repair_system(
        &self,
        survey: &Survey,
        loss: &Loss,
        operator: &str,
    ) -> Result<u64, RepairError> {
        let repair = SystemRepair {
            repairs_before: survey.repairs(),
            node: loss.host,
            unresponsive: survey.unresponsive(),
            action: action(operator, std::slice::from_ref(loss)),
        };
        let request = RepairSystemRequest {
            repair: encoding::encode(&repair).into(),
        };
        let connection = self
            .connected(loss.source_node)
            .or(Err(RepairError::Unavailable))?;
        match self
            .in_time(limits::INVENTORY_TIMEOUT, connection.repair_system(request))
            .await
        {
            Ok(response) => Ok(response.number),
            Err(NodeCallError::Refused(why)) => Err(RepairError::Refused(why)),
            Err(_) => Err(RepairError::OutcomeUnknown),
        }
    }

    /// Returns the number of the repair.
    async fn repair_data(
        &self,
        survey: &Survey,
        losses: &[Loss],
        operator: &str,
        deadline: Duration,
    ) -> Result<u64, RepairError> {
        let change = SettingChange::RepairShards {
            repair: DataRepair {
                repairs_before: survey.repairs(),
                shards: losses.iter().filter_map(Loss::to_repaired).collect(),
                action: action(operator, losses),
            },
            // Set by the node that proposes it.
            proposed_at_ms: 0,
        };
        self.propose(
            &change,
            deadline.saturating_sub(self.context.env.monotonic()),
        )
        .await?;
        let shards: Vec<ShardId> = losses.iter().map(|loss| loss.shard).collect();
        let number = survey.repairs() + 1;
        self.await_leaders(&shards, number, deadline).await?;
        Ok(number)
    }

    /// Waits until this gateway knows the repair with this number, and a leader of each shard since then.
    async fn await_leaders(
        &self,
        shards: &[ShardId],
        number: u64,
        deadline: Duration,
    ) -> Result<(), RepairError> {
        let Context { directory, env, .. } = &*self.context;
        let is_led = |shard: &ShardId| {
            directory
                .leader(*shard)
                .is_some_and(|it| it.term >= number * REPAIR_STEP)
        };
        let repairs = || directory.view().map(|map| map.view().repairs());
        let led = directory.wait_until(|| repairs() >= Some(number) && shards.iter().all(is_led));
        let time_left = deadline.saturating_sub(env.monotonic());
        env.timeout(time_left, led)
            .await
            .or(Err(RepairError::OutcomeUnknown))
    }
}

/// An error must not say that nothing was done once the system shard is repaired.
fn after_system(error: RepairError) -> RepairError {
    match error {
        RepairError::Refused(why) => {
            RepairError::Refused(format!("the system shard is repaired, but {why}"))
        }
        RepairError::Unavailable | RepairError::OutcomeUnknown => RepairError::OutcomeUnknown,
    }
}

fn action(operator: &str, losses: &[Loss]) -> OperatorAction {
    let shards: Vec<String> = losses.iter().map(Loss::to_string).collect();
    OperatorAction::new(operator, ACTION, &shards.join("; "))
}
