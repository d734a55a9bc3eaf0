//! Sites, their devices, their stock and their books. All of it is in the site's shard, which receives sales from the outboxes of
//! the holders' shards.
//!
//! | file | job |
//! |---|---|
//! | [`profile`], [`published`] | store and suspend a site, and read it for gateways |
//! | [`devices`], [`fleet`], [`sessions`] | revoked devices, enrolment codes, and the limit on logins |
//! | [`stock`] | changes that a site makes to its stock |
//! | [`deliver`], [`counted`] | apply the sales of other shards to the stock, and count each only once |
//! | [`listing`], [`unsettled`], [`sold_out`] | a site's recent, flagged and unsettled sales, and the count of sites that sell out |
//! | [`books`], [`acceptance`] | daily totals and statements, and differences that a repair has left |

pub(super) mod acceptance;
pub(super) mod books;
pub(super) mod counted;
pub(super) mod deliver;
pub(super) mod devices;
pub(super) mod fleet;
pub(super) mod listing;
pub(super) mod profile;
pub(super) mod published;
pub(super) mod sessions;
pub(super) mod sold_out;
pub(super) mod stock;
pub(super) mod unsettled;
