//! What a program allows: functions of a rule, a holder and an instant. They read and write no rows.
//!
//! | file | job |
//! |---|---|
//! | [`judge`] | applies a rule to a sale; checks, sales and slips are all decided here |
//! | [`ration`] | what the limits of a rule leave to a holder |
//! | [`usage`] | what a holder has bought, as limits count it |
//! | [`calendar`] | days and windows in the time zone of a program |
//! | [`eligible`] | when the next sale could be made |
//! | [`explain`], [`inquiry`] | explain a decision in words, and find out what a program allows |

pub(super) mod calendar;
pub(super) mod eligible;
pub(super) mod explain;
pub(super) mod inquiry;
pub(super) mod judge;
pub(super) mod ration;
pub(super) mod usage;
