//! Turns an operator's call away from a gateway that is cut off, if the caller has another gateway to ask. See [`quorate_proto::reach`].

use http::{HeaderMap, HeaderValue};
use quorate_gateway_router::nodes::Reached;
use quorate_link::Env;
use quorate_proto::reach::{HAS_MAJORITY_HEADER, NEEDS_MAJORITY_HEADER, NODES_REACHED_HEADER};
use tonic::{Status, metadata::MetadataValue};

use crate::errors;

pub(super) fn is_needed(request: &HeaderMap) -> bool {
    request.contains_key(NEEDS_MAJORITY_HEADER)
}

pub(super) fn check(reached: Reached, env: &Env) -> Result<(), Status> {
    if reached.is_majority {
        return Ok(());
    }
    let mut status = errors::no_majority(env);
    let no = MetadataValue::from_static("false");
    status.metadata_mut().insert(HAS_MAJORITY_HEADER, no);
    Err(status)
}

/// Adds what the caller needs to choose among gateways.
pub(super) fn describe(reached: Reached, response: &mut HeaderMap) {
    let has_majority = if reached.is_majority { "true" } else { "false" };
    response.insert(HAS_MAJORITY_HEADER, HeaderValue::from_static(has_majority));
    response.insert(NODES_REACHED_HEADER, reached.nodes.into());
}
