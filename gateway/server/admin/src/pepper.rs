//! Replaces the pepper, and retires the previous one.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::CallError, retry::Failure};
use quorate_proto::{
    admin::{
        GetPeppersRequest, GetPeppersResponse, Peppers, RegisterTotals, ReplacePepperRequest,
        ReplacePepperResponse, RetirePepperRequest, RetirePepperResponse,
    },
    cluster::SettingChange,
    pepper::PepperName,
    program::Program,
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::{Admitted, settings::propose, verify};
use crate::Unrecorded;

/// The peppers, as far as this gateway knows.
fn peppers(shared: &Shared, map: &ShardMap) -> Peppers {
    let peppers = map.view().peppers;
    let previous = peppers.and_then(|peppers| peppers.previous);
    let keys = shared.auth.keys();
    Peppers {
        epoch: peppers.map_or(0, |it| it.epoch.get().into()),
        current: peppers.map(|it| it.current.to_string()).unwrap_or_default(),
        previous: previous.map(|it| it.name.to_string()).unwrap_or_default(),
        previous_needed_until: map.view().pepper_needed_until_ms().map(timestamp),
        sales_abandoned_before: map.view().sales_abandoned_before_ms.map(timestamp),
        at_gateway: keys.pepper_names().map(|name| name.to_string()).collect(),
    }
}

pub(super) async fn get(
    shared: &Shared,
    _: GetPeppersRequest,
    admitted: Admitted,
) -> Result<GetPeppersResponse, Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    let peppers = Some(peppers(shared, &map));
    Ok(GetPeppersResponse { peppers })
}

pub(super) async fn replace(
    shared: &Shared,
    request: ReplacePepperRequest,
    call: Unrecorded,
) -> Result<ReplacePepperResponse, Status> {
    let name = own(shared, "name", &request.name)?;
    let admitted = call.record(shared, &format!("pepper {name}")).await?;
    let change = SettingChange::ReplacePepper {
        name,
        proposed_at_ms: 0,
    };
    let map = propose(shared, &change, "name", admitted.deadline).await?;
    let peppers = Some(peppers(shared, &map));
    Ok(ReplacePepperResponse { peppers })
}

/// For the audit log.
fn describe_retirement(request: &RetirePepperRequest) -> String {
    let mut subject = "the previous pepper".to_owned();
    let (rows, blocks) = (request.abandon_rows, request.abandon_blocks);
    if rows > 0 || blocks > 0 {
        subject += &format!(", abandoning up to {rows} rows of registers and {blocks} blocks");
    }
    if request.abandon_sales {
        subject += ", abandoning the sales that were not copied";
    }
    subject
}

pub(super) async fn retire(
    shared: &Shared,
    request: RetirePepperRequest,
    call: Unrecorded,
) -> Result<RetirePepperResponse, Status> {
    let admitted = &call.record(shared, &describe_retirement(&request)).await?;
    let map = shared.shard_map(admitted.deadline).await?;
    let previous = map.view().peppers.and_then(|peppers| peppers.previous);
    let has_registers = map.programs().iter().any(Program::is_extended);
    let change = match previous.filter(|_| has_registers || request.abandon_sales) {
        None => SettingChange::RetirePepper { proposed_at_ms: 0 },
        Some(previous) => {
            // Also while it is too early, because the system shard alone decides that. The counts stay true: the previous rows are
            // frozen, and no copy is deleted.
            if has_registers {
                let registers = count_registers(shared, &map, admitted).await?;
                let checked = check_losses(&registers, &request);
                checked.map_err(|why| errors::invalid("previous", why))?;
            }
            SettingChange::RetireCountedPepper {
                name: previous.name,
                abandon_sales: request.abandon_sales,
                proposed_at_ms: 0,
            }
        }
    };
    let map = propose(shared, &change, "previous", admitted.deadline).await?;
    let peppers = Some(peppers(shared, &map));
    Ok(RetirePepperResponse { peppers })
}

/// The rows of all shards; an error if any shard is missing in them.
async fn count_registers(
    shared: &Shared,
    map: &ShardMap,
    admitted: &Admitted,
) -> Result<Vec<RegisterTotals>, Status> {
    let verified = verify::until(shared, admitted.deadline).await?;
    for info in map.shards() {
        let mut shards = verified.shards.iter();
        if !shards.any(|it| it.shard == info.shard.get() && it.totals.is_some()) {
            let failure = CallError::Failed(Failure::Unavailable);
            return Err(errors::at_shard(failure, info.shard, shared.env()));
        }
    }
    let newest = shared.shard_map(admitted.deadline).await?;
    let totals = verified.totals.filter(|_| newest.has_same_ranges(map));
    let totals = totals.ok_or_else(|| errors::unavailable(shared.env()))?;
    Ok(totals.registers)
}

/// Says what would be lost, if that is more than the request allows.
fn check_losses(registers: &[RegisterTotals], request: &RetirePepperRequest) -> Result<(), String> {
    let (mut rows, mut blocks, mut programs) = (0, 0, Vec::new());
    for register in registers {
        let own_rows = register.previous_rows.saturating_sub(register.copied_rows);
        let own_blocks = register
            .previous_blocks
            .saturating_sub(register.copied_blocks);
        if own_rows > 0 || own_blocks > 0 {
            programs.push(register.program.as_str());
        }
        (rows, blocks) = (rows + own_rows, blocks + own_blocks);
    }
    if rows <= request.abandon_rows && blocks <= request.abandon_blocks {
        return Ok(());
    }
    Err(format!(
        "{rows} rows of the register of {} were not copied to the current pepper and would be lost, {blocks} of them with blocked \
         cards, and a portal could register those who were ended: import the register again and look up the others, or abandon \
         that many once the time that `quorate admin pepper status` shows has come",
        programs.join(" and ")
    ))
}

/// Reads the name of a pepper that this gateway has. Other text is not repeated: it may be the pepper itself.
pub(super) fn own(shared: &Shared, field: &str, name: &str) -> Result<PepperName, Status> {
    let why = match name.parse() {
        Ok(name) if shared.auth.keys().has_pepper(name) => return Ok(name),
        Ok(name) => format!(
            "this gateway lacks pepper {name}: add it to the file `pepper` of every gateway first"
        ),
        Err(_) => "the name of a pepper has 16 hexadecimal digits".to_owned(),
    };
    Err(errors::invalid(field, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_rows_and_abandoned_rows_do_not_hide_a_lost_block() {
        let registers = [RegisterTotals {
            program: "fuel".to_owned(),
            rows: 500,
            previous_rows: 100,
            previous_blocks: 3,
            copied_rows: 98,
            copied_blocks: 2,
        }];
        let allows = |abandon_rows, abandon_blocks| {
            let request = RetirePepperRequest {
                abandon_rows,
                abandon_blocks,
                abandon_sales: false,
            };
            check_losses(&registers, &request).is_ok()
        };
        assert!(!allows(0, 0) && !allows(1, 1) && !allows(100, 0));
        assert!(allows(2, 1));
    }

    #[test]
    fn a_refusal_names_only_the_registers_that_were_not_copied() {
        let register = |program: &str, copied_rows| RegisterTotals {
            program: program.to_owned(),
            previous_rows: 10,
            copied_rows,
            ..RegisterTotals::default()
        };
        let registers = [
            register("fuel", 10),
            register("gas", 9),
            register("rice", 4),
        ];
        let request = RetirePepperRequest::default();
        assert_eq!(check_losses(&registers[..1], &request), Ok(()));
        let why = check_losses(&registers, &request).expect_err("rows would be lost");
        assert!(
            why.starts_with("7 rows of the register of gas and rice "),
            "{why}"
        );
    }
}
