//! Code shared by clients and servers.
//!
//! * [`tls`] and [`client`]: TLS 1.3 for listeners and for outgoing connections.
//! * [`rotation`]: certificates that are replaced while a process runs.
//! * [`identity`]: a peer's role, read from its certificate and nothing else; [`operator`]: what operators may do.
//! * [`integration`]: the identity of a connected system.
//! * [`certs`]: a certificate authority: it issues, renews and revokes certificates.
//! * [`staff`]: the person on whose behalf a console calls.
//! * [`concurrency`]: how many calls a process serves at once.
//! * [`intake`]: in which order a busy server reads its connections; [`deferral`]: how it tells a client to wait.
//! * [`aging`]: connections that end after some time, so that clients spread over new servers.
//! * [`shares`]: places that clients share, such as connections, so that one address cannot take all of them.
//! * [`proxies`]: the addresses of clients behind load balancers.
//! * [`trace`]: how long the steps of sampled calls took.
//! * [`log`]: a log that never stops or blocks the process.
//! * [`durable`]: files that are replaced atomically.
//! * [`monitoring`]: the server for metrics and probes.
//! * [`sealing`]: encryption of national IDs on offline slips.
//! * [`env`](mod@env): time, randomness and task spawning, passed explicitly. [`SetClock`] gives a trial cluster its
//!   own wall clock.
//!
//! The process-wide TLS provider of rustls is neither installed nor used.

#![forbid(unsafe_code)]

mod accept;
pub mod aging;
mod backlog;
pub mod certs;
pub mod client;
pub mod concurrency;
#[doc(hidden)]
pub mod decoders;
pub mod deferral;
pub mod durable;
pub mod env;
mod gathered;
mod handshakes;
pub mod identity;
pub mod intake;
pub mod integration;
pub mod limits;
pub mod log;
pub mod monitoring;
pub mod operator;
pub mod proxies;
pub mod rotation;
pub mod sealing;
mod set_clock;
pub mod shares;
pub mod staff;
pub mod tls;
pub mod trace;

pub use client::{ChannelOptions, ConnectError, HttpProxy, TlsClient};
pub use concurrency::{ConcurrencyLimit, Started};
pub use env::{BoxFuture, Clock, Elapsed, Env, Random, Spawner, TaskEnd, TaskHandle};
pub use identity::{IdentityError, Role, peer_role, role_of};
pub use integration::{Integration, IntegrationRole, peer_integration};
pub use operator::{Operator, OperatorRole};
pub use rotation::{CertificateState, Certificates, Reloadable};
pub use sealing::{ClearId, SealError, SealingKey, SealingSecret, UnsealError};
pub use set_clock::{CLOCK_SPEED_MAX, SetClock};
pub use shares::{Share, Shares};
pub use staff::{Staff, StaffError};
pub use tls::{ClientAuth, PeerInfo, ServerLimits, TlsError, TlsMaterial, TlsServer, TlsStream};
