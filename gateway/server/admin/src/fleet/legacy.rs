//! `IssueEnrollmentCode`, which `IssueEnrollmentCodes` has superseded.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::{
    parse,
    service::{Shared, enrollment::key_conflict},
};
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    admin::{IssueEnrollmentCodeRequest, IssueEnrollmentCodeResponse},
    fleet::{self, IssueCodes, TillCode, WantedTills},
    limits::{CODE_DAYS_DEFAULT, TILL_NUMBER_MAX},
    site::Device,
};
use tonic::Status;

use super::{NO_NUMBER, note, printed};

/// Issues a code for a device that is not in the site's list.
pub(crate) async fn issue_one(
    shared: &Shared,
    request: &IssueEnrollmentCodeRequest,
    deadline: Duration,
) -> Result<IssueEnrollmentCodeResponse, Status> {
    let site_code = parse::site_code(&request.site_code)?;
    let found = shared.devices(site_code, deadline).await?;
    let (known, _) = found.ok_or_else(errors::site_unknown)?;
    let number = new_number(&known, request.number)?;
    let wanted = match request.number {
        0 => WantedTills::Next,
        _ => WantedTills::Number(number),
    };
    let command = IssueCodes::new(site_code, wanted, shared.env().unix_ms(), CODE_DAYS_DEFAULT);
    let map = shared.shard_map(deadline).await?;
    if !Feature::EnrollmentCodes.is_on(&map) {
        let code = TillCode::new(number, 0, command.last_day);
        return Ok(printed(shared, &site_code, &code));
    }
    let issued = note(shared, command, deadline).await?;
    let issued = issued.ok_or_else(errors::site_unknown)?;
    let code = issued.codes.first();
    let (code, _) = code.ok_or_else(|| errors::invalid("number", NO_NUMBER))?;
    Ok(printed(shared, &site_code, code))
}

/// The number for a new till; `wanted` is 0 for the lowest that is free. A full site forgets devices that were revoked long ago,
/// which frees their numbers.
fn new_number(known: &[Device], wanted: u32) -> Result<u16, Status> {
    let number = match wanted {
        0 => (1..=TILL_NUMBER_MAX).find(|number| !fleet::is_used(known, *number)),
        wanted => u16::try_from(wanted)
            .ok()
            .filter(|it| *it <= TILL_NUMBER_MAX),
    };
    let Some(number) = number else {
        let message = format!("tills are numbered from 1 to {TILL_NUMBER_MAX}");
        return Err(errors::invalid("number", message));
    };
    if fleet::is_used(known, number) {
        return Err(key_conflict(
            "the site had this device before; choose another number",
        ));
    }
    if let Some(lower) = fleet::unused_predecessor(known, number) {
        let message = format!(
            "till {number} can get a code only after till {lower} has registered; choose a lower number"
        );
        return Err(errors::invalid("number", message));
    }
    Ok(number)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn number_after(used: impl IntoIterator<Item = u16>, wanted: u32) -> Option<u16> {
        let till = |number| Device {
            device_id: fleet::till(number).unwrap(),
            public_key: [0; 32],
            enrolled_at_ms: 0,
            revoked: None,
            slips_until_ms: None,
        };
        new_number(&used.into_iter().map(till).collect::<Vec<_>>(), wanted).ok()
    }

    #[test]
    fn a_site_never_runs_out_of_numbers() {
        assert_eq!(number_after([], 0), Some(1));
        assert_eq!(number_after(1..=32, 0), Some(33));
        assert_eq!(number_after(1..=1000, 0), Some(1001));
        assert_eq!(number_after(2..=1001, 0), Some(1), "till 1 was forgotten");
    }

    #[test]
    fn a_chosen_number_must_be_free_and_its_predecessor_used() {
        assert_eq!(number_after([], 32), Some(32));
        assert_eq!(number_after([8], 40), Some(40));
        for refused in [8, 41, 72, 1025, u32::MAX] {
            assert_eq!(number_after([8, 993], refused), None, "{refused}");
        }
    }
}
