//! Replaces the pepper, and retires the previous one.

use quorate_proto::{
    admin::Peppers, cluster::SettingChange, pepper::PepperName, shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::{Admitted, program::propose};
use crate::{errors, service::Shared};

/// The peppers, as far as this gateway knows.
pub(super) fn get(shared: &Shared, map: &ShardMap) -> Peppers {
    let peppers = map.view().peppers;
    let previous = peppers.and_then(|peppers| peppers.previous);
    let keys = shared.auth.keys();
    Peppers {
        epoch: peppers.map_or(0, |it| it.epoch.get().into()),
        current: peppers.map(|it| it.current.to_string()).unwrap_or_default(),
        previous: previous.map(|it| it.name.to_string()).unwrap_or_default(),
        previous_needed_until: previous.map(|it| timestamp(it.needed_until_ms())),
        at_gateway: keys.pepper_names().map(|name| name.to_string()).collect(),
    }
}

pub(super) async fn replace(
    shared: &Shared,
    name: PepperName,
    admitted: &Admitted,
) -> Result<Peppers, Status> {
    let change = SettingChange::ReplacePepper {
        name,
        proposed_at_ms: 0,
    };
    let map = propose(shared, &change, "name", admitted.deadline).await?;
    Ok(get(shared, &map))
}

pub(super) async fn retire(shared: &Shared, admitted: &Admitted) -> Result<Peppers, Status> {
    let change = SettingChange::RetirePepper { proposed_at_ms: 0 };
    let map = propose(shared, &change, "previous", admitted.deadline).await?;
    Ok(get(shared, &map))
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
