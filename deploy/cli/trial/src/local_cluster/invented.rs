//! Sites and stock that fit any program. They depend on the program alone, so every start invents the same ones.

mod places;
pub(crate) mod sites;
