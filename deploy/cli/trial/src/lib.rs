//! Tries Quorate with invented data: a [`local_cluster`], and the commands [`demo`], [`load`], [`replay`] and [`sandbox`].

#![forbid(unsafe_code)]

pub mod demo;
pub mod load;
mod local_cluster;
mod purpose;
pub mod replay;
pub mod sandbox;
