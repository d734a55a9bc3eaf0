//! The limits of signing in, each with its reason.

use std::time::Duration;

/// Sessions of one console, of about 300 bytes each. Further people cannot sign in until one ends.
pub const SESSIONS_MAX: usize = 2000;

/// Sessions of one person, so that nobody fills the console. A further one ends their oldest.
pub const SESSIONS_PER_PERSON_MAX: usize = 5;

/// The time that a person has at the provider, for a password and a second factor.
pub const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(600);

/// The time for one request to the provider. A person waits for it.
pub const PROVIDER_TIME_MAX: Duration = Duration::from_secs(10);

/// Largest answer of the provider, bytes: a token with a thousand groups has a tenth of it.
pub const PROVIDER_ANSWER_BYTES_MAX: usize = 1 << 20;

/// How long the provider's description, or its silence, is remembered. Anybody can begin to sign in, and must not be able to flood it.
pub const DISCOVERY_AGE_MAX: Duration = Duration::from_secs(2);

/// Credentials that were shown this long before an attempt still count for it. The provider's times are rounded, and of several servers.
pub const AUTHENTICATION_SLACK: Duration = Duration::from_secs(10);

/// Open connections of an operator's browser: each window has up to six.
pub(crate) const CONSOLE_CONNECTIONS_MAX: usize = 64;

/// Open connections of a console that is served to staff: 150 browsers with six each, within the usual limit of 1,024 open files.
pub(crate) const STAFF_CONNECTIONS_MAX: usize = 900;

/// Largest request of the console's page, bytes: it sends whole program files.
pub(crate) const CONSOLE_REQUEST_BYTES_MAX: usize = 4 << 20;

/// Attempts to sign in that one browser keeps, one for each tab.
pub(crate) const SIGN_IN_ATTEMPTS_MAX: usize = 8;
