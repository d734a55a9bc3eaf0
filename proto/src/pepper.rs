//! What the cluster knows of the pepper, the gateways' secret with which national IDs become keys.

use std::fmt;

use minicbor::{Decode, Encode};

/// Names a pepper without revealing it. Written as 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct PepperName(#[n(0)] pub u64);

impl fmt::Display for PepperName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
