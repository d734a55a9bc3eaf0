//! The limits of plain HTTP and language files, each with its reason.

use std::time::Duration;

/// An idle HTTP/1.1 connection of a listed reverse proxy is closed after this time, at every listener. The proxy must close it first,
/// or a request that it sends at that moment fails. Google's load balancers wait for a fixed 600 s.
pub const PROXY_IDLE_MAX: Duration = Duration::from_secs(620);

/// Time for calls in progress when the gateway stops: more than the default deadline of a terminal, less than the
/// longest, which would delay an upgrade.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(8);

/// In a gateway that serves terminals, the public may use a fifth of one core. So may the files of tills.
pub(crate) const PAGES_CORE_PART: u32 = 5;

/// They may be this far ahead of that pace: 40 ms of work, as when a page is loaded with all its files.
pub(crate) const PAGES_AHEAD_MAX: Duration = Duration::from_millis(200);

/// No answer takes more processor time than this. If one seems to, the process was stopped meanwhile.
pub(crate) const PAGE_TIME_MAX: Duration = Duration::from_millis(200);

/// The processor time for reading a request and sending a short answer, which cannot be measured with the answer.
pub(crate) const PAGE_TRANSFER_TIME: Duration = Duration::from_micros(30);

/// Pause after accepting a connection failed, so that the listener does not spin.
pub(crate) const PUBLIC_ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// Time to send the head of a request. It includes the time for which a connection is idle.
pub(crate) const PUBLIC_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection whose client reads nothing of an answer for this long is closed.
pub(crate) const PUBLIC_WRITE_TIMEOUT: Duration = Duration::from_secs(20);

/// Largest head of a request, bytes: a percent-encoded address has less than 1 KiB, all headers of a browser less than
/// 4 KiB.
pub(crate) const PUBLIC_REQUEST_BYTES_MAX: usize = 16 << 10;

/// Answers from this size on are compressed, bytes: smaller ones fit into one packet.
pub(crate) const PUBLIC_COMPRESSED_BYTES_MIN: usize = 1024;

/// `Retry-After` when the service is full, seconds.
pub(crate) const PUBLIC_RETRY_AFTER_SECONDS: u64 = 2;

/// Language files of one gateway. Every till keeps them all; India has 22 scheduled languages.
pub(crate) const LANGUAGE_FILES_MAX: usize = 32;
/// One text of a language file, bytes: five times the longest English one, in a script with three bytes for each letter.
pub(crate) const LANGUAGE_TEXT_BYTES_MAX: usize = 2000;
