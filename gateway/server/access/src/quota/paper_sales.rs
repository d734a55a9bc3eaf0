//! How many paper sales a device may record for one day.
//!
//! Slips are recorded whatever the rule says, so a stolen device could use up the rations of a town. Beyond the limit (see
//! [`limits::PAPER_SALES_PER_DAY_DEFAULT`]), slips stay in the terminal's journal until an operator has accepted them. A
//! sale counts for the day on which it was made, so the slips of a long outage can be uploaded together. Days begin at
//! midnight UTC.
//!
//! Each gateway counts for itself.

use std::collections::HashMap;

use parking_lot::Mutex;
use quorate_proto::ids::{DeviceId, SiteCode};

use crate::limits;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Each device's daily quota of paper sales.
pub struct PaperSales {
    per_day_max: u32,
    counts: Mutex<HashMap<DeviceDay, Count>>,
}

/// A device and the day of its sales.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeviceDay {
    site: SiteCode,
    device: DeviceId,
    day: i64,
}

impl DeviceDay {
    /// The day on which a slip was written, given in Unix milliseconds.
    pub fn new(site: SiteCode, device: DeviceId, sold_at_ms: i64) -> DeviceDay {
        DeviceDay {
            site,
            device,
            day: sold_at_ms.div_euclid(DAY_MS),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Count {
    sales: u32,
    is_logged: bool,
}

/// The device has recorded as many sales of that day as it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooMany {
    /// Paper sales that a device may record for one day.
    pub per_day_max: u32,
    /// Set once for a device and day.
    pub is_first: bool,
}

impl PaperSales {
    /// No sale is counted yet.
    pub fn new(per_day_max: u32) -> PaperSales {
        PaperSales {
            per_day_max,
            counts: Mutex::default(),
        }
    }

    /// Counts a sale before it is recorded.
    pub fn take(&self, of: DeviceDay) -> Result<(), TooMany> {
        let mut counts = self.counts.lock();
        if counts.len() >= limits::PAPER_SALE_DAYS_MAX && !counts.contains_key(&of) {
            // No device may be refused for want of memory.
            counts.clear();
        }
        let count = counts.entry(of).or_default();
        if count.sales < self.per_day_max {
            count.sales += 1;
            return Ok(());
        }
        Err(TooMany {
            per_day_max: self.per_day_max,
            is_first: !std::mem::replace(&mut count.is_logged, true),
        })
    }

    /// Counts a sale no longer: it was not recorded, or had been before.
    pub fn give_back(&self, of: DeviceDay) {
        let mut counts = self.counts.lock();
        if let Some(count) = counts.get_mut(&of) {
            count.sales = count.sales.saturating_sub(1);
            // Otherwise slips of impossible days would push out the counts of other devices.
            if count.sales == 0 {
                counts.remove(&of);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn device_day(device: &str, sold_at_ms: i64) -> DeviceDay {
        let site = SiteCode::parse("P-1").unwrap();
        DeviceDay::new(site, DeviceId::parse(device).unwrap(), sold_at_ms)
    }

    #[test]
    fn each_device_may_record_so_many_sales_of_each_day() {
        let sales = PaperSales::new(2);
        let (till, noon_ms) = ("till-1", DAY_MS / 2);
        let too_many = |is_first| {
            Err(TooMany {
                per_day_max: 2,
                is_first,
            })
        };
        assert_eq!(sales.take(device_day(till, noon_ms)), Ok(()));
        assert_eq!(sales.take(device_day(till, noon_ms + 1)), Ok(()));
        assert_eq!(sales.take(device_day(till, noon_ms)), too_many(true));
        assert_eq!(sales.take(device_day(till, DAY_MS - 1)), too_many(false));
        assert_eq!(sales.take(device_day(till, DAY_MS)), Ok(()), "the next day");
        assert_eq!(sales.take(device_day("till-2", noon_ms)), Ok(()));

        sales.give_back(device_day(till, noon_ms));
        assert_eq!(sales.take(device_day(till, noon_ms)), Ok(()));
        assert_eq!(sales.take(device_day(till, noon_ms)), too_many(false));
    }

    #[test]
    fn rejected_slips_leave_no_counts() {
        let sales = PaperSales::new(1);
        sales.take(device_day("till-1", 0)).unwrap();
        sales.give_back(device_day("till-1", 0));
        assert!(sales.counts.lock().is_empty());
    }

    #[test]
    fn the_counts_of_many_devices_are_bounded() {
        let sales = PaperSales::new(1);
        for number in 0..=limits::PAPER_SALE_DAYS_MAX {
            let day = device_day("till-1", number as i64 * DAY_MS);
            assert_eq!(sales.take(day), Ok(()));
        }
        assert_eq!(sales.counts.lock().len(), 1);
    }
}
