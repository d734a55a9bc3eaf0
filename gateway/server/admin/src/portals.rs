//! The permissions of portals at which people register.

use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_link::identity::is_peer_name;
use quorate_proto::{
    admin::{self, ListPortalsResponse, SetPortalRequest, SetPortalResponse},
    cluster::SettingChange,
    ids::{ClassId, ProgramId},
    limits::MEMBERS_MAX,
    portal::Portal,
    shard_map::ShardMap,
};
use tonic::Status;

use super::{Unrecorded, settings};

pub(super) fn list(map: &ShardMap) -> ListPortalsResponse {
    let message = |portal: &Portal| admin::Portal {
        name: portal.name.clone(),
        program: portal.program.to_string(),
        classes: portal.classes.iter().map(ToString::to_string).collect(),
        members_max: portal.members_max.into(),
    };
    let portals = map.view().portals.iter().map(message).collect();
    ListPortalsResponse { portals }
}

/// Records a permission in the audit log, and sets it.
pub(super) async fn set(
    shared: &Shared,
    request: SetPortalRequest,
    call: Unrecorded,
) -> Result<SetPortalResponse, Status> {
    let message = &request.portal.unwrap_or_default();
    let deadline = call.admitted.deadline;
    let portal = read(message, &*shared.shard_map(deadline).await?)?;
    let classes: Vec<_> = portal.classes.iter().map(ClassId::as_str).collect();
    let what = match classes.join(", ") {
        classes if classes.is_empty() => "withdrawn".to_owned(),
        classes => format!("members up to {}, classes {classes}", portal.members_max),
    };
    let subject = format!("{} in program {}: {what}", portal.name, portal.program);
    let _admitted = call.record(shared, &subject).await?;
    let change = SettingChange::SetPortal(portal);
    settings::propose(shared, &change, "portal", deadline).await?;
    Ok(SetPortalResponse {})
}

fn read(message: &admin::Portal, map: &ShardMap) -> Result<Portal, Status> {
    if !is_peer_name(&message.name) {
        let why = "must be the name in the portal's certificate: letters, digits and '-'";
        return Err(errors::invalid("portal.name", why));
    }
    let members_max = u16::try_from(message.members_max.max(1)).ok();
    let members_max = members_max.filter(|it| *it <= MEMBERS_MAX).ok_or_else(|| {
        errors::invalid("portal.members_max", format!("must be 1 to {MEMBERS_MAX}"))
    })?;
    let (program, classes) = match ProgramId::parse(&message.program) {
        // A permission can be withdrawn also after its program was removed.
        Ok(id) if message.classes.is_empty() => (id, Vec::new()),
        _ => classes(message, map)?,
    };
    Ok(Portal {
        name: message.name.clone(),
        program,
        classes,
        members_max,
    })
}

/// The program, and the named classes in its order.
fn classes(message: &admin::Portal, map: &ShardMap) -> Result<(ProgramId, Vec<ClassId>), Status> {
    let program = parse::program(map, &message.program)?;
    let listed: Vec<_> = program.classes().iter().map(ClassId::as_str).collect();
    if !(message.classes.iter()).all(|it| listed.contains(&it.as_str())) {
        let why = match listed.join(", ") {
            listed if listed.is_empty() => {
                "the program has no classes, so it has nobody to register".to_owned()
            }
            listed => format!("must be among the classes {listed}"),
        };
        return Err(errors::invalid("portal.classes", why));
    }
    let is_named = |class: &ClassId| message.classes.iter().any(|it| it == class.as_str());
    let named = program.classes().iter().copied().filter(is_named);
    Ok((program.id(), named.collect()))
}
