//! The client of the gateways, for terminals and operators. It returns the contract's own messages.
//!
//! A [`Connection`] knows several gateways and uses one at a time. A [`Terminal`] is a device at a site: it logs in,
//! renews its session, checks, records, voids, lists, and keeps its site's stock. An [`Operator`] shows a client
//! certificate and makes any call of `quorate.admin.v1.Admin`.
//!
//! Invariants: a request that may have been recorded is never reported as refused or not done; a request is retried
//! only with the same id, only where the error table allows it, only inside its deadline, and at most once for ten
//! calls (changing to another gateway after a lost connection is free); a national ID is never printed. Clock,
//! randomness and tasks are injected. The journal of offline sales is in `quorate-terminal`.
//!
//! # A first sale
//!
//! An operator has enrolled the device's public key at its site, and has given it the certificate of the cluster's authority.
//!
//! ```no_run
//! use std::{fs, time::Duration};
//!
//! use quorate_client::{
//!     Connection, ConnectionOptions, DeviceKey, NationalId, SaleRequest, Terminal,
//!     TerminalIdentity, WriteError, new_request_id,
//! };
//! use quorate_link::{Env, TlsClient};
//! use quorate_proto::ids::{DeviceId, ProgramId, SiteCode};
//!
//! # async fn sell(seed: [u8; 32], number: &str) -> Result<(), Box<dyn std::error::Error>> {
//! let env = Env::system();
//! let tls = TlsClient::anonymous(&fs::read("ca.pem")?, &env)?;
//! let gateways = ["gateway-1.example:7400".to_owned(), "gateway-2.example:7400".to_owned()];
//! let connection = Connection::open(&gateways, &tls, ConnectionOptions::default(), env.clone())?;
//! let identity = TerminalIdentity {
//!     site: SiteCode::parse("11000001")?,
//!     device: DeviceId::parse("till-1")?,
//!     key: DeviceKey::from_seed(&seed),
//! };
//! let terminal = Terminal::new(connection, identity);
//!
//! let citizen = NationalId::new(NationalId::KR_RRN, number);
//! let sale = SaleRequest::new(citizen, ProgramId::parse("mask")?, 2);
//! // One id for the sale, however often it is sent.
//! let request_id = new_request_id(&env);
//! match terminal.record(request_id, &sale, Duration::from_secs(5)).await {
//!     Ok(answer) if answer.is_granted() => println!("hand over the goods"),
//!     Ok(answer) => println!("not granted: {:?}", answer.verdict),
//!     Err(WriteError::OutcomeUnknown { .. }) => println!("send it again with the id {request_id}"),
//!     Err(error) => println!("{error}"),
//! }
//! # Ok(())
//! # }
//! ```

#![forbid(unsafe_code)]

mod connection;
mod deadline;
#[doc(hidden)]
pub mod decoders;
mod device_key;
mod error;
mod hand_in;
mod import;
mod line;
mod national_id;
mod operator;
mod outcome;
mod pages;
mod paper_list_key;
pub mod public;
mod restore;
pub mod retry;
mod rpc;
mod sale;
mod session;
mod slip;
mod terminal;
mod trace;
mod turn;

pub use connection::{Connection, ConnectionOptions, OpenError};
pub use device_key::DeviceKey;
pub use error::{
    AdminError, MalformedAnswer, Outage, ReadError, Rejection, SessionError, WriteError,
};
pub use import::{IMPORT_BATCH_SITES, ImportError};
pub use national_id::{IdShapeError, NationalId};
pub use operator::Operator;
pub use pages::Pages;
pub use paper_list_key::PaperListKey;
pub use quorate_link::trace::TraceParent;
pub use restore::Restore;
pub use rpc::{
    AdminClient, RationClient, Rpc, ServiceClient, SessionsClient, StockClient, WriteAnswer,
};
pub use sale::{Proxy, RecordedSale, SaleRequest};
pub use session::TerminalIdentity;
pub use slip::{NotASlip, PaperSale, SignedSlip};
pub use terminal::{Terminal, new_request_id};
pub use trace::with_traceparent;
