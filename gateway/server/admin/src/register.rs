//! The calls about a whole register, and what they share.
//!
//! | module | calls |
//! |---|---|
//! | [`imports`] | begins and lists imports, and sets their guards |
//! | [`numbered`] | plans or writes the rows of an import |
//! | [`scan`] | counts a register, ends the holders that a file lacks, and undoes an import |

mod batch;
pub(super) mod imports;
pub(super) mod numbered;
pub(super) mod own_sites;
pub(super) mod scan;
mod sender;

use jiff::civil::Date;
use quorate_gateway_access::errors;
use quorate_gateway_api::parse;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{program::Program, shard_map::ShardMap};
use tonic::Status;

/// The program with this id, if it has a register.
pub(super) fn program<'m>(map: &'m ShardMap, id: &str) -> Result<&'m Program, Status> {
    let program = parse::program(map, id)?;
    if !program.lists_limits() {
        let why = "the program has no register: none of its rules has a list `allow`";
        return Err(errors::invalid("program", why));
    }
    Ok(program)
}

/// The field of the log for that of a request. Cluster version 8 has no such field, and always ends unlisted holders.
fn ends_unlisted(is_asked: bool, map: &ShardMap) -> Option<bool> {
    (is_asked && Feature::UnlistedHolders.is_on(map)).then_some(true)
}

/// The start of the file's day. A date in the future would make every file until then outdated.
fn start_ms(date: Option<Date>, program: &Program, now_ms: i64) -> Result<i64, Status> {
    let start = date.and_then(|date| date.to_zoned_datetime(program.zone().clone()).ok());
    let start_ms = start.map(|start| start.timestamp().as_millisecond());
    let why = match start_ms {
        Some(start_ms) if (0..=now_ms).contains(&start_ms) => return Ok(start_ms),
        Some(1..) => "the date of the file is in the future",
        _ => "the date of the file must be a date after 1970, such as 2026-05-14",
    };
    Err(errors::invalid("dated", why))
}

/// The program's local day at an instant, Unix milliseconds.
pub(super) fn day(program: &Program, at_ms: i64) -> Date {
    let at = jiff::Timestamp::from_millisecond(at_ms).unwrap_or_default();
    program.zone().to_datetime(at).date()
}
