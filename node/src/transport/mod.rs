//! gRPC: the only module of the node that uses tonic.
//!
//! Checks the role of each caller, and passes requests on to `serve`.

mod cluster_service;
mod gate;
mod node_calls;
mod server;
mod streams;

pub(crate) use node_calls::NodeCalls;
pub(crate) use server::serve;
