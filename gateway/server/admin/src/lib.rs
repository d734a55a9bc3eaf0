//! The operators' API. No sale depends on this crate.
//!
//! `service` has the table of handlers. It admits each call (`admit`) by the roles in the gateway's table of methods, and passes it on
//! to the module of its subject. A call is in the audit log before it does anything. Exempt are calls that show no sales, or only totals of
//! the whole cluster, and change nothing, such as the status: they must work while no shard does. While the shard of the log is lost, the
//! system shard keeps the entries (`deferred`).

#![forbid(unsafe_code)]

mod accept_stock;
mod activity;
mod admit;
mod archive;
mod audit;
mod awaited;
mod backup;
mod cards;
mod changes;
mod citizen;
mod clock;
mod deferred;
mod desk;
mod devices;
mod feed;
mod fleet;
mod founding;
mod grant;
mod holder;
mod key_holders;
pub mod limits;
mod log;
mod operations;
mod pages;
mod pepper;
mod placement;
mod portals;
mod program;
mod records;
mod register;
mod repair;
mod report;
mod service;
mod sessions;
mod settings;
mod site_list;
mod sites;
pub mod status;
mod upgrade;
mod verify;
mod vouchers;

use std::{sync::Arc, time::Duration};

use futures_util::stream::BoxStream;
use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    audit::pseudonym,
    ids::{CitizenKey, ProgramId, ShardId},
    query::{Answer, Query},
    shard_map::ShardMap,
};
use tonic::Status;

use admit::{Admitted, Unrecorded};

/// The responses of a call that streams.
type Responses<Response> = BoxStream<'static, Result<Response, Status>>;

/// Implements `quorate.admin.v1.Admin`.
#[derive(Clone)]
pub struct AdminService {
    shared: Arc<Shared>,
}

impl AdminService {
    /// The service of the gateway with this state.
    #[must_use]
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }
}

/// The data shards.
fn shard_ids(map: &ShardMap) -> Vec<ShardId> {
    map.shards().iter().map(|info| info.shard).collect()
}

/// Asks the leader of one shard among all. An error names the shard.
async fn read_shard<T: TryFrom<Answer>>(
    shared: &Shared,
    shard: ShardId,
    query: Query,
    deadline: Duration,
) -> Result<T, Status> {
    let answered = shared.shards.read(shard, &query, deadline).await;
    Ok(answered
        .map_err(|error| errors::at_shard(error, shard, shared.env()))?
        .answer)
}

/// A person in one program, as the audit log names them.
fn subject(person: &Person) -> String {
    holder_in(&person.citizen, person.record.program)
}

fn holder_in(citizen: &CitizenKey, program: ProgramId) -> String {
    format!("{} in program {program}", pseudonym(citizen))
}
