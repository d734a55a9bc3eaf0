//! A terminal that continues to sell without a connection: the journal of slips, and their upload.
//!
//! [`PointOfSale`] sells: online if a gateway answers, on paper if none does. [`Journal`] keeps the slips in a file of
//! its own ([`file`]) and syncs each before the sale is reported. It uploads a batch of them after each online answer, and
//! [`hand_in`] uploads all, in any order, as often as necessary. [`PointOfSale::undo_sale`] undoes a sale, and [`PointOfSale::review_order`] applies the stored rule to a sale;
//! neither needs a connection. Settled slips are kept for 35 days, and [sent again](Resend) if the cluster may have lost them.
//! [`PointOfSale::sell_order`] and [`PointOfSale::settle`] also serve decimals, baskets, cards and pumps.
//! [`Slips::open_sales`] lists what is still to be settled, and [`Slips::problems`] what needs a person.
//!
//! Invariants: a sale has one request id, online and on paper, so that a sale whose online outcome is unknown is
//! recorded once; a slip is on disk before the goods are handed over; a slip is kept until a gateway has returned its
//! final outcome; a slip has the ledger's time, as far as it is known; a national ID is on disk only in sealed form and as a short tag. No slip is
//! written for a sale to which the stored rule or the terminal's memory objects, unless the clerk overrules that. Only
//! [`file::DiskFile`] uses the file system.
//!
//! # Selling through an outage
//!
//! `examples/counter.rs` is a complete terminal.
//!
//! ```no_run
//! # async fn sell() -> Result<(), Box<dyn std::error::Error>> {
//! use quorate_terminal::{PointOfSale, Sold, client::Order, limits::ONLINE_PATIENCE};
//!
//! let till = PointOfSale::from_context("quorate-demo/context.toml")?;
//! let program = till.online().program(ONLINE_PATIENCE).await?;
//! let order = Order::single(till.id_for("850504-1991415", program, "KR-RRN"), program, "2".parse()?);
//! match till.sell_order(till.online().new_request_id(), &order, ONLINE_PATIENCE).await? {
//!     Sold::Online(answer) => println!("hand over the goods: {}", answer.is_granted()),
//!     Sold::OnPaper(receipt) => println!("hand them over; this is slip {}", receipt.sequence),
//! }
//!
//! // Each online sale uploads a few waiting slips. This uploads the rest before the program ends.
//! println!("{} slips wait", till.hand_in().await.waiting);
//! # Ok(())
//! # }
//! ```

#![forbid(unsafe_code)]

mod allowance;
mod clock;
mod correction;
#[doc(hidden)]
pub mod decoders;
pub mod file;
mod frame;
mod goods;
mod hand_in;
mod history;
mod journal;
pub mod limits;
mod memory;
mod offline_rule;
mod online;
mod open;
mod orders;
mod own_sale;
mod point_of_sale;
mod problem;
mod programs;
mod ration;
mod record;
mod resend;
mod rules;
mod settlement;
mod slips;
mod stored_void;
mod undo;
#[doc(hidden)]
pub mod vectors;
mod visit;

pub use clock::KnownClock;
pub use hand_in::{HandInReport, hand_in};
pub use history::watch_history;
pub use journal::{Journal, JournalError, Recovery, SharedJournal};
pub use online::Online;
pub use open::SetupError;
pub use own_sale::OpenSale;
pub use point_of_sale::{HandedOver, PaperReceipt, PointOfSale, SellError, Sold};
pub use problem::{Problem, ProblemKind};
pub use programs::KnownProgram;
pub use quorate_client as client;
pub use record::Settled;
pub use resend::Resend;
pub use rules::{Objection, Review};
pub use settlement::{Settlement, Settling};
pub use slips::{Entry, Slips};
pub use undo::{Undo, UndoError, UndoState};
