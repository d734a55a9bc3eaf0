//! How a server finds out which nodes it reaches, and how an operator's client learns that.

use std::time::Duration;

use crate::ids::ShardId;

/// The size of a large probe between two servers, bytes: more than a jumbo frame, so that it fills a packet on every path.
pub const LARGE_PROBE_BYTES: usize = 9_500;

/// How often a connection between two servers gets one after its first. That takes 19 kbit/s.
pub const LARGE_PROBE_INTERVAL: Duration = Duration::from_secs(4);

/// No cluster has this shard. A query for it is a probe, which the node sends back as the answer.
pub const PROBE_SHARD: ShardId = ShardId(u32::MAX);

/// A header of a request. A gateway that reaches no majority of the system shard's nodes rejects the call before it does anything. It
/// answers a health check with the next two headers.
pub const NEEDS_MAJORITY_HEADER: &str = "quorate-needs-majority";

/// `true` or `false`: whether the gateway reaches that majority. That rejection has it too.
pub const HAS_MAJORITY_HEADER: &str = "quorate-has-majority";

/// How many nodes answer the gateway.
pub const NODES_REACHED_HEADER: &str = "quorate-nodes-reached";
