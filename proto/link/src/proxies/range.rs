//! An address or a network in a list of proxies.

use std::{net::IpAddr, str::FromStr};

use ipnet::IpNet;

/// One address, such as `10.0.0.5`, or a network, such as `10.0.0.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange(IpNet);

/// Why a text is no [`AddressRange`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RangeError {
    /// It has another shape, such as that of a host name.
    #[error("must be an IP address such as 10.0.0.5, or a network such as 10.0.0.0/24")]
    Shape,
    /// It could mean the address or its whole network.
    #[error("is ambiguous: write {address} for the address, or {network} for the network")]
    Ambiguous {
        /// Without the length of the prefix.
        address: IpAddr,
        /// With the host's bits cleared.
        network: String,
    },
}

impl FromStr for AddressRange {
    type Err = RangeError;

    fn from_str(text: &str) -> Result<AddressRange, RangeError> {
        let text = text.trim();
        if let Ok(address) = text.parse::<IpAddr>() {
            return Ok(AddressRange(address.to_canonical().into()));
        }
        let network: IpNet = text.parse().map_err(|_| RangeError::Shape)?;
        if network != network.trunc() {
            return Err(RangeError::Ambiguous {
                address: network.addr(),
                network: network.trunc().to_string(),
            });
        }
        Ok(AddressRange(network))
    }
}

/// A listener on `[::]` sees IPv4 peers as `::ffff:10.0.0.5`. They are found in either form.
pub(super) fn any_contains(ranges: &[AddressRange], address: IpAddr) -> bool {
    let contains = |AddressRange(network): &AddressRange| {
        network.contains(&address) || network.contains(&address.to_canonical())
    };
    ranges.iter().any(contains)
}
