//! Places that clients share, such as open connections, so that one address cannot take all of them.
//!
//! Many clients may have the same address, behind a load balancer for instance. While there are enough places, everybody
//! gets one. The last ones are kept for networks that hold few, and it takes dozens of networks to use them up.

use std::{collections::HashMap, net::IpAddr, sync::Arc};

use ipnet::IpNet;
use parking_lot::Mutex;

use crate::limits;

/// The part of an address that one client usually controls: /24 for IPv4, /56 for IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Network(IpAddr);

impl Network {
    /// The network of an address.
    #[must_use]
    pub fn of(address: IpAddr) -> Network {
        let address = address.to_canonical();
        let bits = if address.is_ipv4() {
            limits::NETWORK_BITS_V4
        } else {
            limits::NETWORK_BITS_V6
        };
        Network(IpNet::new_assert(address, bits).network())
    }
}

/// A bounded number of places; see the module's documentation.
#[derive(Debug)]
pub struct Shares {
    max: usize,
    taken: Mutex<Taken>,
    /// Where a client is placed that gets none of these.
    overflow: Option<Arc<Shares>>,
}

#[derive(Debug, Default)]
struct Taken {
    all: usize,
    refused: u64,
    by_network: HashMap<Network, usize>,
}

/// Places that one client holds until this is dropped.
#[derive(Debug)]
pub struct Share {
    shares: Arc<Shares>,
    network: Network,
    places: usize,
}

impl Shares {
    /// So many places.
    #[must_use]
    pub fn new(max: usize) -> Arc<Shares> {
        Arc::new(Shares {
            max,
            taken: Mutex::default(),
            overflow: None,
        })
    }

    /// So many places, and beyond them those that are free in `overflow`, which also counts the refusals.
    #[must_use]
    pub fn with_overflow(max: usize, overflow: Arc<Shares>) -> Arc<Shares> {
        Arc::new(Shares {
            max,
            taken: Mutex::default(),
            overflow: Some(overflow),
        })
    }

    /// The places that are taken now.
    #[must_use]
    pub fn in_use(&self) -> usize {
        self.taken.lock().all
    }

    /// How often a client has got no place.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.taken.lock().refused
    }

    /// Takes places for a client; `None` if there are not enough, or if few are left and its network has its share.
    pub fn take(self: &Arc<Self>, address: IpAddr, places: usize) -> Option<Share> {
        self.take_own(Network::of(address), places).or_else(|| {
            if let Some(overflow) = &self.overflow {
                return overflow.take(address, places);
            }
            self.taken.lock().refused += 1;
            None
        })
    }

    fn take_own(self: &Arc<Self>, network: Network, places: usize) -> Option<Share> {
        let mut taken = self.taken.lock();
        let all = taken.all.checked_add(places)?;
        if all > self.max {
            return None;
        }
        let before = taken.by_network.get(&network).copied();
        let own = before.unwrap_or(0) + places;
        let scarce = all > self.max - self.max / limits::KEPT_FOR_OTHERS_PART;
        let holds_few = before.is_none() || own <= (self.max - all) / limits::KEPT_FOR_OTHERS_PART;
        if scarce && places > 0 && !holds_few {
            return None;
        }
        taken.all = all;
        taken.by_network.insert(network, own);
        Some(Share {
            shares: self.clone(),
            network,
            places,
        })
    }
}

impl Share {
    /// Whether it counts for the network of this address.
    #[must_use]
    pub fn is_of(&self, address: IpAddr) -> bool {
        self.network == Network::of(address)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut taken = self.shares.taken.lock();
        taken.all -= self.places;
        if let Some(own) = taken.by_network.get_mut(&self.network) {
            *own -= self.places;
            if *own == 0 {
                taken.by_network.remove(&self.network);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn clients_overflow_into_other_places_before_they_are_refused() {
        let (common, address) = (Shares::new(3), IpAddr::from([192, 0, 2, 1]));
        let own = Shares::with_overflow(2, common.clone());
        let mut held: Vec<_> = std::iter::from_fn(|| own.take(address, 1)).collect();
        assert_eq!((held.len(), common.refused()), (5, 1));
        held.pop();
        assert!(common.take(address, 1).is_some());
    }

    #[test]
    fn one_address_cannot_take_every_place() {
        let shares = Shares::new(80);
        let take = |from: &str| shares.take(address(from), 1);
        let first: Vec<_> = std::iter::from_fn(|| take("192.0.2.1")).collect();
        assert_eq!(first.len(), 70);
        assert!(take("192.0.2.200").is_none(), "the same network");
        let others: Vec<_> = std::iter::from_fn(|| take("198.51.100.1")).collect();
        assert_eq!(others.len(), 1);
        drop(first);
        assert!(take("192.0.2.1").is_some());
        drop(others);
        assert_eq!(shares.taken.lock().all, 0);
        assert!(shares.taken.lock().by_network.is_empty());
    }

    #[test]
    fn a_few_networks_cannot_either() {
        let shares = Shares::new(2560);
        let all_it_can = |network: u8| -> Vec<_> {
            std::iter::from_fn(|| shares.take([10, 0, network, 1].into(), 1)).collect()
        };
        let held: Vec<_> = (0..30).map(all_it_can).collect();
        assert_eq!((held[0].len(), held[1].len()), (2240, 35));
        assert!(shares.take(address("192.0.2.1"), 1).is_some());
    }

    #[test]
    fn a_single_place_can_be_taken() {
        let shares = Shares::new(1);
        let place = shares.take(address("::1"), 1).unwrap();
        assert!(shares.take(address("192.0.2.1"), 1).is_none());
        drop(place);
        assert!(shares.take(address("192.0.2.1"), 1).is_some());
    }

    #[test]
    fn addresses_of_one_client_are_one_network() {
        let network = |text| Network::of(address(text));
        assert_eq!(network("192.0.2.1"), network("::ffff:192.0.2.77"));
        assert_ne!(network("192.0.2.1"), network("192.0.3.1"));
        assert_eq!(network("2001:db8:0:1::1"), network("2001:db8:0:ff::2"));
        assert_ne!(network("2001:db8:0:1::1"), network("2001:db8:0:100::1"));
    }
}
