//! A terminal that continues to sell without a connection: the journal of slips, and their upload.
//!
//! [`PointOfSale`] sells: online if a gateway answers, on paper if none does. [`Journal`] keeps the slips in a file of
//! its own ([`file`]) and syncs each before the sale is reported. [`hand_in`] uploads them to a gateway, in any order,
//! as often as necessary.
//!
//! Invariants: a sale has one request id, online and on paper, so that a sale whose online outcome is unknown is
//! recorded once; a slip is on disk before the goods are handed over; a slip is kept until a gateway has returned its
//! final outcome; a slip has the ledger's time, as far as it is known; a national ID is on disk in sealed form only. While no
//! gateway can be reached, the clerk decides whether to sell: this crate makes no decision about the ration. Only
//! [`file::DiskFile`] uses the file system.
//!
//! # Selling through an outage
//!
//! The documentation of `quorate-client` shows how to make the `Terminal`.
//!
//! ```no_run
//! use std::{path::Path, time::Duration};
//!
//! use quorate_client::{SaleRequest, Terminal, new_request_id};
//! use quorate_link::Env;
//! use quorate_terminal::{Journal, PointOfSale, SharedJournal, Sold, file::DiskFile, hand_in};
//!
//! # async fn sell(terminal: Terminal, sale: SaleRequest) -> Result<(), Box<dyn std::error::Error>> {
//! let env = Env::system();
//! let file = DiskFile::open(Path::new("till-1.journal"))?;
//! let (journal, _recovery) = Journal::open(Box::new(file))?;
//! let till = PointOfSale::new(terminal, SharedJournal::new(journal), None, env.clone());
//!
//! match till.sell(new_request_id(&env), &sale, Duration::from_secs(3)).await? {
//!     Sold::Online(answer) => println!("granted: {}", answer.is_granted()),
//!     Sold::OnPaper(receipt) => println!("slip {}, because {}", receipt.sequence, receipt.cause),
//! }
//!
//! // Repeat this until no slip waits. A slip that is uploaded twice is recorded once.
//! let report = hand_in(till.online(), till.journal(), &env, || {}).await;
//! println!("{} slips wait", report.waiting);
//! # Ok(())
//! # }
//! ```

#![forbid(unsafe_code)]

mod clock;
#[doc(hidden)]
pub mod decoders;
pub mod file;
mod frame;
mod hand_in;
mod journal;
pub mod limits;
mod online;
mod point_of_sale;
mod record;
mod slips;

pub use clock::KnownClock;
pub use hand_in::{HandInReport, hand_in};
pub use journal::{Journal, JournalError, Recovery, SharedJournal};
pub use online::Online;
pub use point_of_sale::{PaperReceipt, PointOfSale, SellError, Sold};
pub use record::Settled;
pub use slips::{Entry, Slips};
