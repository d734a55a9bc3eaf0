//! A holder's record: how it is stored, opened for a decision, and kept consistent.
//!
//! | file | job |
//! |---|---|
//! | [`record`], [`outside`] | the stored record, and the entries that it has no room for |
//! | [`account`] | a record at an instant, which every command about a holder works on |
//! | [`balance`] | what the holder can buy now |
//! | [`history`], [`earlier`] | the record, the program and the row of the register as they were at an earlier time |
//! | [`read_ahead`] | reads the records of a batch together |
//! | [`pepper`] | copies a record when the pepper is replaced |
//! | [`set_aside`], [`rebuild`], [`redate`] | isolate a record that contradicts itself, count its sales again, and correct the dates of a wrong clock |

pub(super) mod account;
pub(super) mod balance;
pub(super) mod earlier;
pub(super) mod history;
pub(super) mod outside;
pub(super) mod pepper;
pub(super) mod read_ahead;
pub(super) mod rebuild;
pub(super) mod record;
pub(super) mod redate;
pub(super) mod set_aside;
