//! When each till has last called this gateway.

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::RwLock;
use quorate_proto::{
    ids::{DeviceId, SiteCode},
    internal::TillContact,
    limits::{TILL_KEPT, TILLS_MAX},
};

use crate::limits::TILL_TABLE_PARTS;

type Till = (SiteCode, DeviceId);

/// Seconds of monotonic time, by till.
type Part = HashMap<Till, AtomicU64>;

/// The last calls of at most [`TILLS_MAX`] tills. Only a till's first call allocates memory or takes an exclusive lock.
pub struct Tills {
    parts: [RwLock<Part>; TILL_TABLE_PARTS],
}

impl Default for Tills {
    fn default() -> Tills {
        Tills {
            parts: std::array::from_fn(|_| RwLock::default()),
        }
    }
}

impl Tills {
    /// `now` is by the monotonic clock, here and below.
    pub(crate) fn note_call(&self, till: Till, now: Duration) {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(till);
        let part = &self.parts[hash as usize % TILL_TABLE_PARTS];
        let has_room = |tills: &Part| tills.len() < TILLS_MAX / TILL_TABLE_PARTS;
        let tills = part.read();
        if let Some(called_at) = tills.get(&till) {
            called_at.store(now.as_secs(), Relaxed);
        } else if has_room(&tills) {
            drop(tills);
            let mut tills = part.write();
            if has_room(&tills) {
                tills.insert(till, now.as_secs().into());
            }
        }
    }

    /// The tills that have called in the second of `since`, or later. A part of the table is read when its tills are needed.
    pub(super) fn contacts(
        self: Arc<Self>,
        since: Duration,
        now: Duration,
    ) -> impl Iterator<Item = TillContact> + Send {
        let contact = move |((site, device), called_at): (&Till, &AtomicU64)| {
            let called_at = Some(called_at.load(Relaxed)).filter(|at| *at >= since.as_secs())?;
            let quiet_seconds = now.as_secs().saturating_sub(called_at);
            Some(TillContact {
                site_code: site.to_string(),
                device_id: device.to_string(),
                quiet_seconds: u32::try_from(quiet_seconds).unwrap_or(u32::MAX),
            })
        };
        (0..TILL_TABLE_PARTS).flat_map(move |part| {
            Vec::from_iter(self.parts[part].read().iter().filter_map(contact))
        })
    }

    pub(super) fn count(&self) -> usize {
        self.parts.iter().map(|part| part.read().len()).sum()
    }

    /// Forgets the tills whose last call is older than [`TILL_KEPT`], in one part of the table each second.
    pub(super) fn sweep(&self, now: Duration) {
        let part = &self.parts[now.as_secs() as usize % TILL_TABLE_PARTS];
        let oldest = now.saturating_sub(TILL_KEPT).as_secs();
        if part.read().values().any(|at| at.load(Relaxed) < oldest) {
            part.write().retain(|_, at| at.load(Relaxed) >= oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn till(number: usize) -> Till {
        ("S1".parse().unwrap(), number.to_string().parse().unwrap())
    }

    #[test]
    fn only_tills_that_have_called_since_are_reported() {
        let tills = Tills::default();
        tills.note_call(till(1), SECOND);
        tills.note_call(till(2), SECOND);
        tills.note_call(till(2), SECOND * 5);
        let contacts = Arc::new(tills).contacts(SECOND * 5, SECOND * 8);
        let [contact] = &Vec::from_iter(contacts)[..] else {
            panic!("one till has called since");
        };
        assert_eq!((&*contact.device_id, contact.quiet_seconds), ("2", 3));
    }

    #[test]
    fn the_table_is_bounded_and_forgets_tills_after_a_day() {
        let tills = Tills::default();
        (0..TILLS_MAX + 5000).for_each(|number| tills.note_call(till(number), SECOND));
        assert!((TILLS_MAX * 9 / 10..=TILLS_MAX).contains(&tills.count()));
        tills.note_call(till(0), TILL_KEPT);
        (2..2 + TILL_TABLE_PARTS as u32).for_each(|at| tills.sweep(TILL_KEPT + SECOND * at));
        assert_eq!(tills.count(), 1);
    }
}
