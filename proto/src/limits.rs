//! Bounds of the types defined in this crate, each with its reason.

// Times.

/// When to repeat a call that failed for a reason that has passed, such as its own deadline: soon, and after others had a
/// chance.
pub const RETRY_AFTER_DEFAULT: std::time::Duration = std::time::Duration::from_millis(50);

/// One day, milliseconds.
pub const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// How long a sale, denial or void is remembered after it was recorded, milliseconds. A repeated request gets its first
/// answer again for this long. 35 days are five calendar weeks: longer than any `window`, and longer than a terminal may
/// stay offline.
pub const RETENTION_MS: i64 = 35 * DAY_MS;

/// Latest time that is accepted anywhere, Unix milliseconds: the year 9000, well inside the calendar's range, so
/// that the end of a window is always inside too.
pub const TIME_MS_MAX: i64 = 221_845_392_000_000;

// Sites, stock and operators' calls.

/// Longest region name, bytes: 42 letters of an Indic script. It is stored with every sale.
pub const REGION_BYTES_MAX: usize = 128;

/// Suspensions of a site that are remembered, so that its slips are judged by the time of their sale. Few sites ever have two.
pub const SUSPENSIONS_KEPT_MAX: usize = 8;

/// Longest name or postal address of a site, bytes: several times the longest of the 2020 list.
pub const SITE_TEXT_BYTES_MAX: usize = 512;

/// Longest public notice of a site, or note of an adjustment, bytes.
pub const STOCK_TEXT_BYTES_MAX: usize = 200;

/// Units in one change of stock: a thousand times what a site gets in a day. Sums then stay far inside 63 bits.
pub const STOCK_QUANTITY_MAX: u32 = 1_000_000;

/// The same in steps of a product with decimals.
pub const STOCK_STEPS_MAX: u32 = STOCK_QUANTITY_MAX * 10_u32.pow(DECIMALS_MAX as u32);

/// Longest case number of a correction, bytes.
pub const CASE_NUMBER_BYTES_MAX: usize = 64;

/// Longest reason of a correction, and longest name of its operator, bytes. Both stay in the record.
pub const CORRECTION_TEXT_BYTES_MAX: usize = 200;

/// How long the site feed reports the revoked key of a device, milliseconds: longer than any session that was opened
/// with it. In a trial with a fast clock this is less real time.
pub const REVOCATION_PUBLISHED_MS: i64 = 8 * DAY_MS;

/// Longest subject of an entry of the audit log, bytes: several names, and the longest reason.
pub const AUDIT_SUBJECT_BYTES_MAX: usize = 400;

/// Rows in one page of an answer: about 100 KiB.
pub const PAGE_ROWS_MAX: u32 = 500;

/// Days before today that a statement can cover: a year and a month, so that a year can be audited after it has ended.
pub const STATEMENT_DAYS_KEPT: i32 = 400;

/// How long the feed keeps an event, in days, whether or not anybody has read it: a reader can be down over a long holiday.
pub const FEED_DAYS_KEPT: i64 = 7;

/// Items of a list for which memory is reserved before they are decoded: damaged bytes can claim any length.
pub const LIST_RESERVED_MAX: u64 = 8;

/// Vouchers that one call issues, by contract: 250 KiB, and about 20 ms of work.
pub const VOUCHERS_MAX: u32 = 10_000;

/// Numbers of tills that an enrolment code tells apart by its first character. Higher numbers share it with a lower one.
pub const ENROLLED_WITH_CODE_MAX: u8 = 32;

/// Highest number of a device that registers with a code: "till-1" and so on. More than a site's record holds, so that one is
/// always free.
pub const TILL_NUMBER_MAX: u16 = 1024;

/// Days on which an enrolment code is valid unless the operator chooses, that of its issue included.
pub const CODE_DAYS_DEFAULT: u16 = 7;

/// Days on which an enrolment code can be valid: enough for a print shop and the post, and less than a site remembers a revoked
/// till, so that no code works twice.
pub const CODE_DAYS_MAX: u16 = 60;

/// Sites for which one call issues or withdraws enrolment codes, by contract: an answer of about 1 MiB at most.
pub const CODE_SITES_MAX: usize = 250;

// Commands.

/// Commands in one log entry: bounds how long it delays the next entries.
pub const BATCH_COMMANDS_MAX: usize = 4096;

/// Sites in one command: about 300 KiB.
pub const SITES_PER_COMMAND_MAX: usize = 1000;

/// Rows in one delivery from another shard's outbox. At about 120 bytes a row well below the size of a log entry.
pub const DELIVERED_ROWS_MAX: usize = 512;

/// How far each repair advances terms, epochs, view versions and the numbers of outbox rows: further than the replicas that it gives
/// up can get. At one step a second, they need 30 years.
pub const REPAIR_STEP: u64 = 1_000_000_000;

/// Rows of a backup in one command. Usually their size is the limit: see [`RESTORED_BYTES`].
pub const RESTORED_ROWS_MAX: usize = 4096;

/// Rows of a backup are sent together up to this size, bytes: well below the size of a log entry.
pub const RESTORED_BYTES: usize = 192 << 10;

// Replacing the pepper.

/// Rows of one person that are copied in one step after the pepper was replaced: a few tens of KiB. Nearly everybody has one.
pub const COPIED_ROWS_MAX: usize = 64;

/// How long after a pepper was replaced it may still be used for something new, milliseconds. Shards and gateways learn of
/// the change within seconds; a terminal that reads a paper list has logged in shortly before.
pub const PEPPER_CHANGE_MS: i64 = DAY_MS;

/// How soon after it was replaced a pepper can be retired if its sales are abandoned, milliseconds: [`PEPPER_CHANGE_MS`], the
/// retention time, and a day for differences of clocks.
pub const PEPPER_KEPT_MS: i64 = RETENTION_MS + PEPPER_AFTER_WINDOW_MS;

/// How long a pepper is needed beyond the time for which its sales are kept, milliseconds: the same two days.
pub const PEPPER_AFTER_WINDOW_MS: i64 = 2 * DAY_MS;

// Erasure.

/// Days after which sales and denials are erased, unless their program says otherwise: twice the time in which a request can be
/// repeated.
pub const ERASE_AFTER_DAYS_DEFAULT: u16 = 70;

/// The fewest days that a program can choose, if no window of it is longer than a week: the 35 days in which a request can be
/// repeated, and the window whose sales its answer lists.
pub const ERASE_AFTER_DAYS_MIN: u16 = 42;

/// The most days that a program can choose: ten years. More is a typing error.
pub const ERASE_AFTER_DAYS_MAX: u16 = 3660;

/// How long an entry of the audit log names a person, milliseconds: two quarterly audits can see it.
pub const AUDIT_PEOPLE_KEPT_MS: i64 = 180 * DAY_MS;

/// How long an operator's acceptance of a device's slips also covers those that are too old, milliseconds: as long as it covers
/// any others.
pub const LATE_SLIPS_ACCEPTED_MS: i64 = RETENTION_MS;

// Programs.

/// Longest `window` of a rule, local days: a month. It ends before a sale in it expires. A verdict lists the sales of as many days.
pub const WINDOW_DAYS_MAX: u8 = 31;

/// The last sales of a holder, voided ones included, that an answer can list. A person rarely buys more often in a month. The
/// request ids of voids and settlements are recognised among as many sales.
pub const SALES_KEPT_MAX: usize = 128;

/// Rule versions of one program: a change every working day for three months. All of them are read with each log
/// entry.
pub const RULES_MAX: usize = 64;

/// How long a rule stays in its program after it has ended, milliseconds: as long as records keep the sales that name it,
/// by default.
pub const ENDED_RULE_KEPT_MS: i64 = 70 * DAY_MS;

/// Products of one program: sizes and kinds; every site keeps stock of each.
pub const PRODUCTS_MAX: usize = 32;

/// Holidays of one program: several years of them.
pub const HOLIDAYS_MAX: usize = 366;

/// Limits by birth year in one rule.
pub const BIRTH_YEAR_LIMITS_MAX: usize = 16;

/// Grounds for proxies in one rule: the longest list of 2020 had nine.
pub const PROXIES_MAX: usize = 32;

/// Longest name of a product or note to a proxy ground, bytes. Programs are sent whole with the cluster view.
pub const LABEL_BYTES_MAX: usize = 160;

/// Units a rule may allow in one window. Keeps every sum over a record far inside 64 bits.
pub const RULE_LIMIT_MAX: u32 = 1_000_000;

/// Longest period of a limit in the list `allow`, local days: a year.
pub const PERIOD_DAYS_MAX: u16 = 366;

/// Limits in the list `allow` of one rule. Each that applies to a holder is stored with every sale.
pub const ALLOW_MAX: usize = 32;

/// Products in one sale. A slip with as many, and with a card, stays below 1,024 bytes.
pub const LINES_MAX: usize = 6;

/// Grants in one holder's record; a further one is refused until the oldest is erased. It is enough for one a week under a
/// limit for a year.
pub const GRANTS_KEPT_MAX: usize = 64;

/// Digits after the point of a quantity. The largest quantity then has 10^9 steps, which fit into 31 bits.
pub const DECIMALS_MAX: u8 = 3;

/// Largest weight of a product. A line then counts at most 10^24 trillionths, far inside 128 bits.
pub const WEIGHT_MAX: u32 = 1_000_000;

/// Classes of holders in one program.
pub const CLASSES_MAX: usize = 64;

/// Members of one household.
pub const MEMBERS_MAX: u16 = 999;

/// Grounds of exceptions in one program.
pub const EXCEPTIONS_MAX: usize = 32;

/// Schemes of IDs that one program defines.
pub const DEFINED_SCHEMES_MAX: usize = 8;

/// Shapes, and check digits, of one defined scheme. Every ID is matched against them.
pub const SHAPES_MAX: usize = 16;

/// Characters of an ID of a defined scheme, and of the scheme's name. A card has room for as many.
pub const DEFINED_ID_CHARACTERS_MAX: usize = 24;

/// Languages of one program.
pub const LANGUAGES_MAX: usize = 8;

/// All names in all languages of one program, bytes. The program is read with each log entry, and sent with each login.
pub const NAMES_BYTES_MAX: usize = 16 << 10;

/// Longest unit or icon, bytes.
pub const SYMBOL_BYTES_MAX: usize = 32;

/// Longest card, bytes: a QR code of this size can be read from a cheap print.
pub const CARD_BYTES_MAX: usize = 200;

/// Rows of the register in one command: about 50 KiB, which take a shard a few milliseconds.
pub const REGISTER_ROWS_PER_COMMAND_MAX: usize = 1000;

/// Rows of the register in one request of an import, by contract: about 500 KiB, and enough to fill the commands of ten shards.
pub const REGISTER_ROWS_PER_REQUEST_MAX: usize = 10_000;

/// Batches of one numbered import: 500 million rows, whose digests fit into one request.
pub const IMPORT_BATCHES_MAX: usize = 50_000;

/// Bytes of the name of an imported file. With its hash and counts, it fits into a subject of the audit log.
pub const IMPORT_NAME_BYTES_MAX: usize = 100;

/// Bytes of the dialect of an imported file: enough for the headers of 150 columns.
pub const IMPORT_DIALECT_BYTES_MAX: usize = 4096;

/// Imports of a list that have their dialect, so that an answer stays below 512 KiB.
pub const IMPORT_DIALECTS_LISTED_MAX: usize = 100;

/// Days in which an import that has stopped can be continued under its number.
pub const IMPORT_OPEN_DAYS: i64 = 7;

/// Days in which an import can be undone. Rows remember their earlier values for the program's period of erasure, which is longer.
pub const IMPORT_UNDO_DAYS: i64 = 35;
const _: () = assert!(IMPORT_UNDO_DAYS < ERASE_AFTER_DAYS_MIN as i64);

/// Imports that a row remembers, and that can be undone in it: the nights of a weekend. Each adds about 25 bytes to every sale's record.
pub const IMPORTS_REMEMBERED: usize = 3;

/// Flagged slips that an undo names. They take 50 bytes each in one answer; the reports have all.
pub const UNDO_SLIPS_LISTED_MAX: usize = 1000;

/// The share of the holders beyond which a change is a mass change, unless the cluster has its own, percent. Births, deaths and
/// moves change a few percent of a register in a year.
pub const MASS_CHANGE_PERCENT_DEFAULT: u8 = 10;

/// Longest time zone name, bytes; the longest of the IANA database has 32.
pub const TIME_ZONE_BYTES_MAX: usize = 64;

/// The shortest step in the history of calls, milliseconds: an outage of half a minute is visible.
pub const ACTIVITY_STEP_MS: u32 = 10_000;

/// How long gateways and nodes keep the history of calls, and nodes remember a gateway that is gone: a morning of sales. It takes
/// about half a megabyte for each gateway.
pub const ACTIVITY_KEPT: std::time::Duration = std::time::Duration::from_secs(6 * 3600);

/// How long the last call of a till is remembered: one that sold yesterday and does not start today is listed as quiet.
pub const TILL_KEPT: std::time::Duration = std::time::Duration::from_secs(24 * 3600);

/// Tills whose last call a gateway or a node remembers, at about 200 bytes each. Further ones sell, but are not counted.
pub const TILLS_MAX: usize = 1 << 17;

/// Quiet tills in one list. With more, the cause is not at the tills.
pub const QUIET_TILLS_LISTED_MAX: u32 = 1000;

/// Merged shards that the cluster view remembers. An archiver needs them for the minute in which nodes keep their logs, and by default
/// a merge takes more than two seconds. The view is always sent whole, and each takes about 60 bytes.
pub const MERGED_SHARDS_MAX: usize = 64;

/// From this use of its processors on, a server has no room for more sales: its queues grow quickly, and it cannot take over from another.
pub const PROCESSOR_BUSY_PERCENT: u32 = 80;
