//! The client of the gateways, for terminals and operators. It returns the contract's own messages.
//!
//! A [`Connection`] knows several gateways and uses one at a time. A [`Terminal`] is a device at a site: it logs in,
//! renews its session, checks, records, settles, voids, lists, and keeps its site's stock. An [`Operator`] shows a client
//! certificate and makes any call of `quorate.admin.v1.Admin`.
//!
//! Invariants: a request that may have been recorded is never reported as refused or not done; a request is retried
//! only with the same id, only where the error table allows it, only inside its deadline, and at most once for ten
//! calls (changing to another gateway after a lost connection is free); a national ID is never printed. Clock,
//! randomness and tasks are injected. The journal of offline sales is in `quorate-terminal`.
//!
//! # A first sale
//!
//! With the [context file](context) of a demo. Without one, see [`Terminal::builder`].
//!
//! ```no_run
//! use quorate_client::{Order, TIME_LIMIT, Terminal, block_on};
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     block_on(async {
//!         let terminal = Terminal::from_context("quorate-demo/context.toml")?;
//!         terminal.log_in(TIME_LIMIT).await?;
//!         let program = terminal.program(TIME_LIMIT).await?;
//!         let order = Order::single(terminal.id_for("850504-1991415", program), program, "2".parse()?);
//!         let answer = terminal.record_order(terminal.new_request_id(), &order, TIME_LIMIT).await?;
//!         Ok(println!("hand over the goods: {}", answer.is_granted()))
//!     })
//! }
//! ```
//!
//! After [`WriteError::OutcomeUnknown`], repeat [`Terminal::record_order`] with the request id in the error.

#![forbid(unsafe_code)]

mod builder;
mod channel;
mod connection;
pub mod context;
mod deadline;
#[doc(hidden)]
pub mod decoders;
mod device_key;
mod dial;
mod error;
mod gateways;
mod hand_in;
mod health;
mod history;
mod holder;
mod import;
pub mod key_file;
mod line;
mod list_line;
mod liveness;
mod majority;
mod national_id;
mod operator;
mod order;
mod outcome;
mod pages;
mod paper_list_key;
mod pause;
mod programs;
pub mod public;
mod register;
mod restore;
pub mod retry;
mod round_trip;
mod rpc;
mod runtime;
mod sale;
mod second_attempt;
mod session;
mod slip;
mod slow_line;
mod stock;
mod stock_quantity;
mod terminal;
mod trace;
mod turn;
mod verification;

pub use builder::{EnrollError, TerminalBuilder};
pub use connection::{Connection, ConnectionOptions, OpenError};
pub use context::{Context, ContextError};
pub use device_key::DeviceKey;
pub use error::{
    AdminError, MalformedAnswer, Outage, ReadError, Rejection, SessionError, WriteError,
};
pub use history::KnownHistory;
pub use holder::{Holder, HolderError};
pub use import::{IMPORT_BATCH_SITES, ImportError};
pub use list_line::ListLine;
pub use national_id::{IdShapeError, NationalId};
pub use operator::Operator;
pub use order::{Order, SaleLine};
pub use pages::Pages;
pub use paper_list_key::PaperListKey;
pub use quorate_link::{self as link, Env, HttpProxy, SealingKey, TlsClient, trace::TraceParent};
pub use quorate_proto::{
    self as proto,
    ids::{DeviceId, GroundId, HistoryId, ProductId, ProgramId, RequestId, SiteCode},
    quantity::Amount,
    status::ErrorReason,
    v1,
};
pub use register::RegisterImportError;
pub use restore::Restore;
pub use rpc::{
    AdminClient, FeedClient, RationClient, Rpc, ServiceClient, SessionsClient, StockClient,
    WriteAnswer,
};
pub use runtime::block_on;
pub use sale::{Proxy, RecordedSale, SaleRequest};
pub use session::TerminalIdentity;
pub use slip::{NotASlip, PaperSale, SignedSlip};
pub use stock_quantity::StockQuantity;
pub use terminal::{TIME_LIMIT, Terminal, new_request_id};
pub use tonic::Streaming;
pub use trace::with_traceparent;
pub use verification::Verification;
