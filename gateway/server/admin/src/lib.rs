//! The operators' API. No sale depends on this crate.
//!
//! `service` has the handlers. Each admits its call (`admit`) by the roles in the gateway's table of methods, and passes it on to the
//! module of its subject. A call is in the audit log before it does anything. Exempt are calls that show no sales, or only totals of the
//! whole cluster, and change nothing, such as the status: they must work while no shard does. While the shard of the log is lost, the
//! system shard keeps the entries (`deferred`).
//!
//! A call that a later one has superseded is in a `legacy.rs` below its module. `Verify` is not, because retiring a pepper uses it.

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
mod site_list;
mod sites;
pub mod status;
mod upgrade;
mod verify;
mod vouchers;

use std::sync::Arc;

use quorate_gateway_access::auth::Person;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    audit::pseudonym,
    ids::{CitizenKey, ProgramId},
};

use admit::{Admitted, Unrecorded};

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

/// A person in one program, as the audit log names them.
fn subject(person: &Person) -> String {
    holder_in(&person.citizen, person.record.program)
}

fn holder_in(citizen: &CitizenKey, program: ProgramId) -> String {
    format!("{} in program {program}", pseudonym(citizen))
}
