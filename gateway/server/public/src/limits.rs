//! The limits of the public API and its page, each with its reason.

use std::time::Duration;

pub(crate) use quorate_gateway_view::limits::PUBLIC_TIME_STEP_MS;

// The public API.

/// Open connections of the public listener unless configured otherwise: a proxy in front keeps those of the users.
pub(crate) const PUBLIC_CONNECTIONS_DEFAULT: usize = 2048;

/// Total size of answers that clients have not read yet, bytes: forty of the longest lists, or 10,000 usual answers.
/// Above it requests are refused with a time to retry after.
pub(crate) const PUBLIC_ANSWER_BYTES_MAX: usize = 64 << 20;

/// Largest number of sites in a page of `/v1/sites`.
pub(crate) const PUBLIC_PAGE_ROWS_MAX: usize = 1000;
/// Default number of sites in a page.
pub(crate) const PUBLIC_PAGE_ROWS_DEFAULT: usize = 100;

/// Largest radius of `near`, metres: across a province, so that the nearest site of a village is found.
pub(crate) const PUBLIC_RADIUS_M_MAX: f64 = 50_000.0;
/// Default radius of `near`, metres.
pub(crate) const PUBLIC_RADIUS_M_DEFAULT: f64 = 5_000.0;

/// Longest address in a search, bytes: twice the longest in the 2020 data.
pub(crate) const PUBLIC_ADDRESS_BYTES_MAX: usize = 256;

// The public page.

/// Shortest radius around a place in which sites are listed as nearby, metres: a quarter of an hour on foot.
pub(crate) const PAGE_RADIUS_M_MIN: f64 = 1000.0;
/// Longest such radius, metres: across a large district.
pub(crate) const PAGE_RADIUS_M_MAX: f64 = 10_000.0;

/// Places of one name that are closer than this are one place, metres: the parts of a street in neighbouring districts.
pub(crate) const PAGE_PLACE_M_MIN: f64 = 5000.0;

/// Largest number of places to choose from: the districts of the largest province.
pub(crate) const PAGE_CHOICES_MAX: usize = 60;
/// Other places that are offered beside the chosen one: two lines on a phone.
pub(crate) const PAGE_ALTERNATIVES_MAX: usize = 4;
/// Sites that were asked for by name come first, with stock or without, if there are no more than this: one screen.
pub(crate) const PAGE_NAMED_SITES_MAX: usize = 6;
/// Sites with stock that are listed beyond a place that has none.
pub(crate) const PAGE_FURTHER_SITES_MAX: usize = 10;
/// Entries of an `Accept-Language` header that are read. Browsers send a handful.
pub(crate) const PAGE_ACCEPTED_LANGUAGES_MAX: usize = 32;

/// Words of a search that are read: a whole address up to the number of its building has six.
pub(crate) const SEARCH_WORDS_MAX: usize = 8;
/// Words of a search outside Korea. The name of a shop with its town and region has more than a Korean address.
pub(crate) const SEARCH_PLAIN_WORDS_MAX: usize = 16;
/// Longest name of an area, Korean letters or Latin words. With the next two it bounds the work of one search.
pub(crate) const SEARCH_NAME_LETTERS_MAX: usize = 12;
/// Readings of a query's first words that are followed further.
pub(crate) const SEARCH_READINGS_MAX: usize = 16;

/// Sites in the list: more would not fit into the first packets of the answer.
pub(crate) const PAGE_SITES_MAX: usize = 50;
/// Sites in a list for another website.
pub(crate) const PAGE_EMBEDDED_SITES_MAX: usize = 5;

/// Sites with a number on the small map.
pub(crate) const PAGE_PINS_MAX: usize = 60;
/// Sites with a dot on the small map.
pub(crate) const PAGE_DOTS_MAX: usize = 200;
/// Sites with stock that the map shows on a phone.
pub(crate) const PAGE_PINS_ON_PHONE: usize = 6;
/// The largest scale of the small map: a phone shows 600 m.
pub(crate) const PAGE_METRES_PER_PIXEL_MIN: f64 = 1.5;
/// On smaller scales, streets are too short to be drawn.
pub(crate) const PAGE_STREETS_METRES_PER_PIXEL_MAX: f64 = 8.0;

/// An answer is called old when its age exceeds this, seconds.
pub(crate) const PAGE_OLD_SECONDS: u64 = 30;

/// Stock that has not changed for a day is not sure, milliseconds: the site may have stopped reporting. Opening hours are
/// not known.
pub(crate) const PAGE_STOCK_KNOWN_MS: i64 = 24 * 60 * 60 * 1000;

/// The age of a sale that has not reached its site is rounded up to this.
pub(crate) const PUBLIC_LAG_STEP_MS: u64 = 1000;

/// Clients of the stream of changes. Each has a connection and a task, and gets every change. To serve more, put a
/// proxy in front that distributes the stream.
pub(crate) const DELTA_SUBSCRIBERS_MAX: usize = 512;

/// Changes are collected for this long before they are sent, so that several sales of a site become one.
pub(crate) const DELTA_INTERVAL: Duration = Duration::from_millis(200);

/// Changes kept for clients that reconnect, bytes: about 16,000 of 500 bytes, five seconds of the morning's load or an
/// hour of a quiet day.
pub(crate) const DELTA_BUFFER_BYTES_MAX: usize = 8 << 20;

/// How often clients get the age of the data, even if nothing changes.
pub(crate) const DELTA_STATUS_INTERVAL: Duration = Duration::from_secs(5);

/// The pause after a build of the indexes is as long as the build, and at most this long. During an import, the builds then leave a
/// part of the processor even to other work of low priority.
pub(crate) const INDEX_PAUSE_MAX: Duration = Duration::from_secs(2);
