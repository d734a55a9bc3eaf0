//! Invented data for demos, loads and replays. It depends on a seed only.

pub(crate) mod people;
pub(crate) mod prng;
