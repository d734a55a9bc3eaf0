//! Asks every gateway of the context whether the shards of a plan are lost. The one that made the plan may only be cut off.

use std::time::Duration;

use futures_util::future::{join, join_all};
use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::admin::{GatewayState, LostShard, PlanRepairRequest};

/// Whatever `--timeout` says. A gateway waits five seconds for a silent node, and the one that sees a majority has such a node.
const ANSWER_TIME_MIN: Duration = Duration::from_secs(10);

/// Returns warnings about the gateways that cannot be asked.
///
/// # Errors
/// A gateway sees a majority of one of these shards.
pub(super) async fn confirm(
    planned: &[LostShard],
    context: &CliContext,
) -> Result<Vec<String>, Failure> {
    let time_limit = context.time_limit.max(ANSWER_TIME_MIN);
    let gateways = context.operator_at_all_known()?;
    let asked = gateways.iter().map(|(_, operator)| {
        let request = PlanRepairRequest::default();
        operator.call(request, AdminClient::plan_repair, time_limit)
    });
    let status = context.status();
    let (plans, status) = join(join_all(asked), status).await;
    let mut unasked = Vec::new();
    for ((address, _), plan) in gateways.iter().zip(plans) {
        let Ok(plan) = plan else {
            unasked.push(address.clone());
            continue;
        };
        if let Some(living) = planned.iter().find(|it| !is_among(it, &plan.shards)) {
            let why = format!(
                "shard {} has a majority, which the gateway at {address} reaches: a repair would lose its sales; nothing was changed",
                living.shard
            );
            let next = format!(
                "mend the network; for the shards that this gateway has lost too, run the command with --gateway {address}"
            );
            return Err(Failure::usage(why).next(next));
        }
    }
    let known = status.map(|it| it.gateways).unwrap_or_default();
    let gone = known
        .iter()
        .filter(|it| it.state() == GatewayState::Gone && !it.public);
    let gone: Vec<&str> = gone.map(|it| it.name.as_str()).collect();
    let mut warnings = Vec::new();
    if !unasked.is_empty() {
        warnings.push(format!(
            "these gateways of the context cannot be asked, and may be selling with the lost nodes: {}",
            unasked.join(", ")
        ));
    }
    if !gone.is_empty() {
        warnings.push(format!(
            "these gateways have no contact with the nodes that are left, and may be selling with the lost ones: {}",
            gone.join(", ")
        ));
    }
    Ok(warnings)
}

/// By ranges, because another gateway may know of a split more or less. `lost` is in any order.
fn is_among(shard: &LostShard, lost: &[LostShard]) -> bool {
    if shard.shard == 0 {
        return lost.iter().any(|it| it.shard == 0);
    }
    let mut first = shard.range_first;
    let owner = |at| {
        let mut data = lost.iter().filter(|it| it.shard != 0);
        data.find(|it| (it.range_first..=it.range_last).contains(&at))
    };
    while let Some(part) = owner(first) {
        if part.range_last >= shard.range_last {
            return true;
        }
        first = part.range_last + 1;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lost(shard: u32, range_first: u64, range_last: u64) -> LostShard {
        LostShard {
            shard,
            range_first,
            range_last,
            ..LostShard::default()
        }
    }

    #[test]
    fn a_shard_is_lost_for_another_gateway_only_if_all_of_its_range_is() {
        let (system, whole) = (lost(0, 0, 0), lost(1, 0, u64::MAX));
        let parts = [lost(2, 10, u64::MAX), lost(1, 0, 9)];
        assert!(is_among(&whole, &parts));
        assert!(is_among(&parts[0], std::slice::from_ref(&whole)));
        assert!(!is_among(&whole, &parts[..1]));
        assert!(!is_among(&whole, &parts[1..]));
        assert!(!is_among(&system, &parts));
        assert!(!is_among(&lost(1, 0, 0), &[system]));
    }
}
