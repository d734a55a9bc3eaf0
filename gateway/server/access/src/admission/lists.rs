//! Lists of a site's sales, from the first page until the client has taken the last one.
//!
//! Their number is bounded, for all devices together and for each one, so that a device that reads none of its lists keeps no
//! other from getting its own.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use quorate_proto::ids::{DeviceId, SiteCode};

use crate::{auth::Session, limits};

type Device = (SiteCode, DeviceId);

/// Tracks the lists of sites' sales that are being sent.
#[derive(Default)]
pub(crate) struct Lists {
    /// By device; never 0.
    open: Mutex<HashMap<Device, usize>>,
}

/// The place of one list, until it is dropped.
pub struct ListPlace {
    lists: Arc<Lists>,
    device: Device,
}

impl Lists {
    /// A place for a list; `None` if there are too many.
    pub(super) fn open(self: &Arc<Self>, session: &Session) -> Option<ListPlace> {
        let device = (session.site.code, session.device);
        let mut open = self.open.lock();
        let own = open.get(&device).copied().unwrap_or(0);
        let all: usize = open.values().sum();
        if own >= limits::LISTS_PER_DEVICE_MAX || all >= limits::LISTS_MAX {
            return None;
        }
        open.insert(device, own + 1);
        let lists = self.clone();
        Some(ListPlace { lists, device })
    }
}

impl Drop for ListPlace {
    fn drop(&mut self) {
        let mut open = self.lists.open.lock();
        if let Some(own) = open.get_mut(&self.device) {
            *own -= 1;
            if *own == 0 {
                open.remove(&self.device);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::{
        ids::SiteType,
        sale::SaleSite,
        site::{KeyId, Region},
    };

    use super::*;

    fn device(number: usize) -> Session {
        Session {
            site: SaleSite {
                code: SiteCode::parse("P-1").unwrap(),
                site_type: SiteType::PHARMACY,
                region: Region::new("Busan").unwrap(),
            },
            device: DeviceId::parse(&format!("till-{number}")).unwrap(),
            key: KeyId::of(&[7; 32]),
            expires_ms: 0,
        }
    }

    #[test]
    fn unread_lists_of_one_device_keep_no_other_from_reading() {
        let lists = Arc::new(Lists::default());
        let open_all = |number| {
            let places = std::iter::from_fn(|| lists.open(&device(number)));
            places.collect::<Vec<_>>()
        };
        let unread = open_all(1);
        assert_eq!(unread.len(), limits::LISTS_PER_DEVICE_MAX);
        let others: Vec<_> = (2..1000).flat_map(open_all).collect();
        assert_eq!(unread.len() + others.len(), limits::LISTS_MAX);
        drop(unread);
        assert!(lists.open(&device(1)).is_some());
        drop(others);
        assert!(lists.open.lock().is_empty());
    }
}
