//! Work on a whole shard: erasing old data, splitting and merging, and recovering from a loss or a wrong clock.
//!
//! | file | job |
//! |---|---|
//! | [`erasure`], [`sweep`] | the time by which a shard erases, and the daily pass that erases |
//! | [`split`] | divides a shard in two |
//! | [`merge`], [`predecessors`] | make one shard of two, and take over what they have left |
//! | [`restore`] | fills an empty shard from a backup |
//! | [`repair`], [`mending`] | reopen a shard that has lost its majority, and find the sales that it lacks |
//! | [`clock`] | sets a shard's clock back |

pub(super) mod clock;
pub(super) mod erasure;
pub(super) mod mending;
pub(super) mod merge;
pub(super) mod predecessors;
pub(super) mod repair;
pub(super) mod restore;
pub(super) mod split;
pub(super) mod sweep;
