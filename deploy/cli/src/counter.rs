//! The commands of a clerk: sales, settlements, stock, and the terminal with its journal.

pub(crate) mod args;
pub(crate) mod goods;
pub(crate) mod order;
pub(crate) mod sale;
pub(crate) mod settle;
pub(crate) mod settlement;
mod sold;
pub(crate) mod stock;
pub(crate) mod terminal;
mod ticket;
