//! Sites, stock and holders that fit any program. They depend on the program alone, so every start invents the same ones.

pub(crate) mod holders;
mod places;
pub(crate) mod sites;
