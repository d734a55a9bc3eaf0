//! What the guard has found out about a call. Its handler gets that with the request, and parses no header again.

use std::time::Duration;

use tonic::{Request, Status};

use crate::{auth::Session, methods::Method};

/// A call that has passed the guard.
#[derive(Clone)]
pub struct Call {
    /// Its row in the table of methods.
    pub method: &'static Method,
    /// The session of its token, or why it has none.
    pub(super) session: Result<Session, Status>,
    /// The time that the caller allows, less what the call has waited. `None`: the caller has set no deadline.
    pub(super) timeout: Option<Duration>,
}

impl Call {
    /// The call of a request.
    ///
    /// # Panics
    /// The service does not stand behind a guard.
    pub fn of<T>(request: &Request<T>) -> &Call {
        let call = request.extensions().get();
        call.expect("every service stands behind the guard")
    }

    /// The device that calls.
    ///
    /// # Errors
    /// The call has no valid session token.
    pub fn session(&self) -> Result<Session, Status> {
        self.session.clone()
    }
}
