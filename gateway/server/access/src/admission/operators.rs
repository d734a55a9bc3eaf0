//! Fixed limits on the calls of operators and connected systems, so that none of them crowds out another.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_link::identity::is_peer_name;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError};

use crate::limits;

/// The calls that are under way.
pub(super) struct OperatorCalls {
    all: Arc<Semaphore>,
    /// Of these, the calls that consoles make for staff.
    of_staff: Arc<Semaphore>,
    /// For those who have a call under way.
    by_name: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// The permits of an operator's call.
pub struct OperatorPlace {
    _own: OwnedSemaphorePermit,
    _of_staff: Option<OwnedSemaphorePermit>,
    _shared: OwnedSemaphorePermit,
}

impl OperatorCalls {
    pub(super) fn new() -> Self {
        Self {
            all: Arc::new(Semaphore::new(limits::ADMIN_CALLS_MAX)),
            of_staff: Arc::new(Semaphore::new(limits::STAFF_CALLS_MAX)),
            by_name: Mutex::default(),
        }
    }

    pub(super) fn admit(&self, name: &str) -> Result<OperatorPlace, TryAcquireError> {
        let own = {
            let mut calls = self.by_name.lock();
            // A console can state any number of names. Each permit keeps a reference to its semaphore.
            calls.retain(|_, own| Arc::strong_count(own) > 1);
            let own = calls.entry(name.to_owned());
            let own =
                own.or_insert_with(|| Arc::new(Semaphore::new(limits::CALLS_PER_OPERATOR_MAX)));
            Arc::clone(own)
        };
        // Only staff have names that no certificate can have.
        let of_staff = (!is_peer_name(name)).then(|| self.of_staff.clone().try_acquire_owned());
        Ok(OperatorPlace {
            _own: own.try_acquire_owned()?,
            _of_staff: of_staff.transpose()?,
            _shared: self.all.clone().try_acquire_owned()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    #[test]
    fn one_operator_leaves_places_for_others() {
        let calls = OperatorCalls::new();
        let places: Vec<_> = from_fn(|| calls.admit("kim").ok()).collect();
        assert_eq!(places.len(), limits::CALLS_PER_OPERATOR_MAX);
        assert!(calls.admit("lee").is_ok());
        drop(places);
        assert!(calls.admit("kim").is_ok());
    }

    #[test]
    fn staff_leave_room_for_operators_with_certificates_and_are_forgotten() {
        let calls = OperatorCalls::new();
        let of_staff = (0..).map_while(|number| calls.admit(&format!("staff:{number}")).ok());
        let of_staff: Vec<_> = of_staff.collect();
        assert_eq!(of_staff.len(), limits::STAFF_CALLS_MAX);
        let own: Vec<_> = from_fn(|| calls.admit("first").ok()).collect();
        assert_eq!(own.len(), limits::CALLS_PER_OPERATOR_MAX);
        drop((of_staff, own));
        assert!(calls.admit("staff:late").is_ok());
        assert_eq!(calls.by_name.lock().len(), 1);
    }
}
