//! Keeps a revoked device and a suspended site from selling on paper.

use quorate_client::{Rejection, SessionError, WriteError};
use quorate_proto::status::ErrorReason;

use super::{PointOfSale, SellError};
use crate::online::Online;

impl<O: Online> PointOfSale<O> {
    pub(super) fn note_rejection(&self, rejection: &Rejection) {
        let mut journal = self.journal.lock();
        match rejection.reason {
            Some(ErrorReason::DeviceRevoked) => {
                journal.note_revoked(Some(self.online.identity().key.public()))
            }
            Some(ErrorReason::SiteSuspended) => journal.note_suspended(true),
            _ => {}
        }
    }

    /// A revocation holds for one key, so a device that is registered with a new key can keep its journal.
    pub(super) fn refuse_revoked(&self) -> Result<(), SellError> {
        if self.journal.lock().slips().revoked_key() != Some(self.online.identity().key.public()) {
            return Ok(());
        }
        Err(banned(
            ErrorReason::DeviceRevoked,
            "this device is revoked; ask an operator to register it with a new key",
        ))
    }

    /// Only for the terminal's own choice of paper. The clerk can ask for a slip and overrule the suspension; the ledger flags that slip.
    pub(super) fn refuse_suspended(&self) -> Result<(), SellError> {
        if !self.journal.lock().slips().is_suspended() {
            return Ok(());
        }
        Err(banned(
            ErrorReason::SiteSuspended,
            "this site is suspended; it may not sell until a gateway accepts it again",
        ))
    }
}

fn banned(reason: ErrorReason, message: &str) -> SellError {
    let rejection = Rejection::new(reason, message);
    SellError::Refused(WriteError::Session(SessionError::Rejected(rejection)))
}
