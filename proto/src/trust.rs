//! What a cluster remembers of the changes to its keys, certificates and revocations, so that it notices a server with older ones.

use std::str::FromStr;

use derive_more::{Constructor, Display};
use minicbor::{Decode, Encode};

/// Names one change in a cluster's directory. It is drawn at random, and written as 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor, Display)]
#[cbor(transparent)]
#[display("{_0:016x}")]
pub struct ChangeId(#[n(0)] u64);

/// The newest changes that any gateway has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct TrustMark {
    /// The last change of any kind. Every gateway needs it.
    #[n(0)]
    pub last: ChangeId,
    /// The last change of the authorities. Nodes need only this one, because they have no shared keys and accept no operators.
    #[n(1)]
    pub of_authorities: Option<ChangeId>,
}

impl FromStr for ChangeId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bits = u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16);
        bits.map(Self)
            .ok_or("the id of a change has 16 hexadecimal digits")
    }
}
