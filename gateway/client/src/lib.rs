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
pub use restore::Restore;
pub use rpc::{
    AdminClient, RationClient, Rpc, ServiceClient, SessionsClient, StockClient, WriteAnswer,
};
pub use sale::{Proxy, RecordedSale, SaleRequest};
pub use session::TerminalIdentity;
pub use slip::{NotASlip, PaperSale, SignedSlip};
pub use terminal::{Terminal, new_request_id};
