//! A light load: a few terminals that sell at a steady pace, whatever the answers are.

use std::time::Duration;

use quorate_client::{SaleRequest, Terminal, new_request_id};
use quorate_harness::{
    citizens,
    cluster::{Cluster, program_id},
};
use quorate_link::{Env, TaskHandle};
use quorate_proto::ids::ProgramId;

/// Two at each gateway.
pub(crate) const TERMINALS: usize = 4;
pub(crate) const PAUSE: Duration = Duration::from_millis(250);
const SALE_TIME_MAX: Duration = Duration::from_secs(5);

/// One in so many sales names a program that does not exist, so that there are errors to show.
const SALES_PER_MISTAKE: u64 = 20;

/// Sells until it is dropped.
pub(crate) struct Sales(Vec<TaskHandle>);

impl Drop for Sales {
    fn drop(&mut self) {
        self.0.iter().for_each(TaskHandle::abort);
    }
}

pub(crate) fn start(cluster: &Cluster) -> anyhow::Result<Sales> {
    let (env, unknown) = (&cluster.env, ProgramId::parse("unknown")?);
    let seller = |number| {
        let sell = sell(cluster.terminal(number)?, unknown, env.clone());
        anyhow::Ok(env.spawn("sales", sell))
    };
    let sellers: anyhow::Result<_> = (0..TERMINALS).map(seller).collect();
    Ok(Sales(sellers?))
}

async fn sell(terminal: Terminal, unknown: ProgramId, env: Env) {
    for buyer in 0..u64::MAX {
        let is_mistake = buyer.is_multiple_of(SALES_PER_MISTAKE);
        let program = if is_mistake { unknown } else { program_id() };
        let sale = SaleRequest::new(citizens::national_id(buyer), program, 1);
        let recorded = terminal.record(new_request_id(&env), &sale, SALE_TIME_MAX);
        let _counted_by_the_gateway = recorded.await;
        env.sleep(PAUSE).await;
    }
}
