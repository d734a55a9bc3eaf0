//! Connections from this node to the others: batching, retries and pauses.
//!
//! Each connection is opened on first use and then maintained in the background. Messages are sent through
//! [`Calls`](crate::calls::Calls), so all of this also runs in the simulator. Addresses and certificates are handled in
//! `transport`.

mod frames;
mod headers;
mod peers;
mod probe;

pub(crate) use frames::{coalesce, peer_frames};
pub(crate) use headers::{Direction, Headers};
pub(crate) use peers::PeerLinks;
