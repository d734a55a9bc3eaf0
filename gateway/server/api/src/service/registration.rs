//! What a portal asks about one holder. Each call is decided and counted in the holder's shard, and is in no audit log.

use std::{sync::Arc, time::Duration};

use quorate_gateway_access::{
    admission::{self, LowPriorityCaller, LowPriorityPermit},
    auth::{Person, Printed, take_id},
    errors,
};
use quorate_link::{ClearId, IntegrationRole};
use quorate_proto::{
    admin::RowValues,
    command::CommandBody,
    portal::{Portal, PortalCall, PortalJob, PortalOutcome, PortalResult},
    program::Program,
    query::Query,
    register::{Entitlement, HolderAnswer, update::RowUpdate},
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
    v1::{
        GetCardRequest, HolderCard, RegisterHolderRequest, RegistrationResponse,
        RegistrationResult, ReplaceLostCardRequest, registration_server::Registration,
    },
};
use tonic::{Request, Response, Status};

use super::{Services, Shared, cards};
use crate::{
    card_serial::highest_serial,
    parse::{self, dates},
};

type Reply = Result<Response<RegistrationResponse>, Status>;

#[tonic::async_trait]
impl Registration for Services {
    async fn register_holder(&self, mut request: Request<RegisterHolderRequest>) -> Reply {
        let id = take_id(&mut request.get_mut().citizen);
        let message = request.get_ref();
        let call = Admitted::new(&self.shared, &request, id, &message.program).await?;
        let values = Box::new(call.values(message)?);
        call.refuse_closed_site(&values).await?;
        if call.program()?.cards().is_some() {
            cards::ensure_issuable(call.shared, call.program()?)?;
        }
        let job = PortalJob::Register(values, call.person.scheme_tag);
        let outcome = call.send(job).await?;
        call.answer(outcome).await
    }

    async fn get_card(&self, mut request: Request<GetCardRequest>) -> Reply {
        let id = take_id(&mut request.get_mut().citizen);
        let call = Admitted::new(&self.shared, &request, id, &request.get_ref().program).await?;
        cards::ensure_issuable(call.shared, call.program()?)?;
        let outcome = call.send(PortalJob::GetCard).await?;
        call.answer(outcome).await
    }

    async fn replace_lost_card(&self, mut request: Request<ReplaceLostCardRequest>) -> Reply {
        let id = take_id(&mut request.get_mut().citizen);
        let message = request.get_ref();
        let call = Admitted::new(&self.shared, &request, id, &message.program).await?;
        cards::ensure_issuable(call.shared, call.program()?)?;
        let why = "lost_serial is required: `GetCard` returns the serial of the holder's card";
        let lost_serial = message.lost_serial;
        let lost_serial = lost_serial.ok_or_else(|| errors::invalid("lost_serial", why))?;

        let found = call.find().await?;
        let row = found.row.unwrap_or_default();
        let outcome = match PortalResult::refusal(&row, found.class, &call.portal.classes) {
            // A restore applies every block that it finds in the log, so one that would be refused is not sent. The call is still counted.
            Some(result) => PortalOutcome {
                result,
                ..call.send(PortalJob::GetCard).await?
            },
            None => {
                if lost_serial > call.highest_serial(row.card_serial).await? {
                    let why = "no card has been issued with this serial";
                    return Err(errors::invalid("lost_serial", why));
                }
                let job = PortalJob::ReplaceCard {
                    lost_serial,
                    below_serial: lost_serial.saturating_add(1),
                };
                call.send(job).await?
            }
        };
        call.answer(outcome).await
    }
}

/// A call of a portal that may serve its program.
struct Admitted<'s> {
    shared: &'s Shared,
    map: Arc<ShardMap>,
    portal: Portal,
    id: ClearId,
    person: Person,
    /// By the monotonic clock.
    deadline: Duration,
    _permit: LowPriorityPermit,
}

impl<'s> Admitted<'s> {
    /// An ID that is not valid uses up the rate limit too.
    async fn new<T: Sync>(
        shared: &'s Shared,
        request: &Request<T>,
        id: Option<ClearId>,
        program: &str,
    ) -> Result<Self, Status> {
        let role = IntegrationRole::Registration;
        let system = shared.auth.integration(request, role)?;
        let admission = &shared.admission;
        let deadline = admission.deadline(request, admission::TERMINAL)?;
        let caller = LowPriorityCaller::Portal(&system.name);
        let permit = admission.admit_low_priority(caller, &shared.metrics)?;

        let map = shared.shard_map(deadline).await?;
        let portal = permission(&map, &system.name, parse::program(&map, program)?)?;
        let person = shared.person(id.as_ref().map(cards::copy), program, deadline);
        let person = person.await?;
        person.refuse_mistyped()?;
        let Some(id) = id.filter(|_| person.card_serial.is_none()) else {
            let why =
                "a portal must name the holder by their ID, because a thief could show the card";
            return Err(errors::plain(ErrorReason::InvalidCitizenId, why));
        };
        Ok(Self {
            shared,
            map,
            portal,
            id,
            person,
            deadline,
            _permit: permit,
        })
    }

    fn program(&self) -> Result<&Program, Status> {
        parse::program(&self.map, self.portal.program.as_str())
    }

    /// The row that a request asks for, if the portal may register it.
    fn values(&self, request: &RegisterHolderRequest) -> Result<Entitlement, Status> {
        let Portal {
            classes,
            members_max,
            ..
        } = &self.portal;
        if !classes.iter().any(|it| it.as_str() == request.holder_class) {
            let classes: Vec<_> = classes.iter().map(ToString::to_string).collect();
            let why = format!(
                "holder_class: this portal may register only {}",
                classes.join(", ")
            );
            return Err(errors::invalid("holder_class", why));
        }
        if request.members > u32::from(*members_max) {
            let why =
                format!("members: this portal may register households of at most {members_max}");
            return Err(errors::invalid("members", why));
        }
        let mut values = RowValues::default();
        values.class.clone_from(&request.holder_class);
        values.members = Some(request.members);
        values.until = Some(request.last_day.clone());
        values.feed_reference = Some(request.feed_reference.clone());
        let read = RowUpdate::read(&values, self.program()?).map_err(|error| {
            let field = error.field.replace("until", "last_day");
            errors::invalid(&field, format!("{field}: {}", error.why))
        });
        let mut values = read?.values;
        // Such a row would give nothing, and no portal could correct it.
        let today = dates::date_at(self.shared.snapshot.now_ms(), self.program()?.zone());
        if values.until.is_some() && values.until < today {
            return Err(errors::invalid("last_day", "last_day: this day has passed"));
        }
        if !request.site_code.is_empty() {
            let code = parse::site_code(&request.site_code)?;
            let site = self.shared.snapshot.site(&code).map(|_| code);
            let why = "site_code: this gateway knows no site with this code";
            values.site = Some(site.ok_or_else(|| errors::invalid("site_code", why))?);
        }
        Ok(values)
    }

    /// The holder could buy nowhere, and no portal could move them. A call that repeats the stored row passes, so it stays idempotent.
    async fn refuse_closed_site(&self, values: &Entitlement) -> Result<(), Status> {
        if !values.site.is_some_and(|site| self.shared.is_closed(&site)) {
            return Ok(());
        }
        let row = self.find().await?.row;
        if row.is_some_and(|row| row.entitlement == *values) {
            return Ok(());
        }
        Err(errors::invalid(
            "site_code",
            "site_code: this site is closed",
        ))
    }

    async fn find(&self) -> Result<HolderAnswer, Status> {
        let query = |citizen| Query::Holder {
            citizen,
            program: self.portal.program,
            claims: self.person.claims,
        };
        let found = self.shared.read_about(&self.person, query, self.deadline);
        Ok(found.await?.answer)
    }

    async fn highest_serial(&self, valid_from: u32) -> Result<u32, Status> {
        // Read again: a repaired shard answers only once the view has its repair.
        let map = self.shared.shard_map(self.deadline).await?;
        let now_ms = self.shared.snapshot.now_ms();
        Ok(highest_serial(valid_from, map.view(), now_ms))
    }

    async fn send(&self, job: PortalJob) -> Result<PortalOutcome, Status> {
        let command = |citizen| {
            CommandBody::PortalCall(PortalCall {
                citizen,
                program: self.portal.program,
                portal: self.portal.name.clone(),
                classes: self.portal.classes.clone(),
                job: job.clone(),
            })
        };
        let shards = &self.shared.shards;
        let sent = shards.write_about(&self.person.record, command, self.deadline);
        let failed = |error| errors::call(error, None, self.shared.env());
        Ok(sent.await.map_err(failed)?.answer)
    }

    async fn answer(&self, outcome: PortalOutcome) -> Reply {
        let (program, mut card) = (self.program()?, None);
        if outcome.result.has_card() && program.cards().is_some() {
            let printed = Printed {
                class: outcome.class,
                members: outcome.members,
                serial: outcome.card_serial,
            };
            let id = cards::copy(&self.id);
            let text = self.shared.auth.issue_card(id, program, printed)?.to_text();
            card = Some(HolderCard {
                text,
                serial: self.highest_serial(printed.serial).await?,
                holder_class: printed.class.to_string(),
                members: printed.members.into(),
            });
        }
        let result = match outcome.result {
            PortalResult::Done => RegistrationResult::Done,
            PortalResult::Unchanged => RegistrationResult::Unchanged,
            PortalResult::OtherValues => RegistrationResult::OtherValues,
            PortalResult::NotRegistered => RegistrationResult::NotRegistered,
            PortalResult::HelpDeskNeeded => RegistrationResult::HelpDeskNeeded,
        };
        let warnings = self.person.warnings.iter().copied();
        Ok(Response::new(RegistrationResponse {
            result: result.into(),
            card,
            warnings: warnings.map(i32::from).collect(),
        }))
    }
}

fn permission(map: &ShardMap, name: &str, program: &Program) -> Result<Portal, Status> {
    let (mut portals, id) = (map.view().portals.iter(), program.id());
    let found = portals.find(|it| it.name == name && it.program == id);
    found.cloned().ok_or_else(|| {
        let why = format!(
            "the portal {name} may not serve the program {id}: a registrar allows that with `quorate admin portal allow`"
        );
        to_status(ErrorReason::RoleRequired, why, &[], None)
    })
}
