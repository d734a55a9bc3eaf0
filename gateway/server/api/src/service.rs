//! What terminals and connected systems call, and the state that the operators' API shares with them.

pub mod cards;
pub mod enrollment;
mod feed;
pub mod holders;
pub mod pepper;
mod ration;
mod registration;
mod sessions;
pub mod settle;
pub mod slips;
pub mod statements;
pub mod stock;

use std::{sync::Arc, time::Duration};

use jiff::tz::TimeZone;
use quorate_gateway_access::{admission::Call, methods::Callers};
use quorate_link::{ClearId, Env, trace::Tracer};
use quorate_proto::{
    command::CommandBody,
    ids::{CitizenKey, ProgramId, RequestId, SiteCode},
    outcome::Outcome,
    pepper::Peppers,
    program::{Program, Rule},
    query::{Answer, Query},
    sale::{
        Proxy, SaleRequest, SaleSite,
        contract::{LinesError, Ordered},
    },
    shard_map::ShardMap,
    v1::Warning,
};
use tokio::sync::Semaphore;
use tonic::{Request, Status};

use quorate_gateway_access::{
    activity::Activity,
    admission::{self, Admission},
    auth::{Auth, Person, Session},
    errors,
    lockout::{Lockout, Purpose},
    metrics::{LastBackup, Metrics},
    quota::{LookupKind, Lookups, PaperSales, Refused},
    readiness::Readiness,
};
use quorate_gateway_router::dispatch::{Answered, Dispatcher};
use quorate_gateway_view::{directory::Target, sites::Snapshot};

use crate::{
    answers::Reader,
    limits,
    parse::{
        free_text::{self, FreeText},
        harmless_id,
    },
};

/// What all services use.
pub struct Shared {
    /// The history of calls, for operators.
    pub activity: Arc<Activity>,
    /// The keys, and who a caller is.
    pub auth: Arc<Auth>,
    /// The permits of calls.
    pub admission: Arc<Admission>,
    /// When the last backup was completed.
    pub last_backup: Arc<LastBackup>,
    /// Each device's budget of look-ups.
    pub lookups: Lookups,
    /// Each device's budget of paper sales.
    pub paper_sales: PaperSales,
    /// The counters of calls.
    pub metrics: Arc<Metrics>,
    /// See [`TerminalsConfig`](quorate_gateway_access::config::TerminalsConfig).
    pub purchases_in_full: bool,
    /// Sends commands and queries to the shards.
    pub shards: Dispatcher,
    /// Knows which sites are suspended. Session tokens do not, because a suspension must take effect before the next
    /// login.
    pub snapshot: Arc<Snapshot>,
    /// Knows revoked devices and suspended sites.
    pub lockout: Arc<Lockout>,
    /// Samples the calls of terminals.
    pub tracer: Tracer,
    /// Whether the gateway can sell.
    pub readiness: Arc<Readiness>,
    /// A permit for each verification that may run.
    pub verifications: Semaphore,
}

/// Implements every service, each in a module of its own.
#[derive(Clone)]
pub struct Services {
    /// The state of the gateway.
    pub shared: Arc<Shared>,
}

/// A terminal's call.
struct TerminalCall {
    session: Session,
    /// By the monotonic clock.
    deadline: Duration,
}

impl Shared {
    /// The clock, the random numbers and the spawner.
    pub fn env(&self) -> &Env {
        &self.shards.env
    }

    /// The call of a terminal, unless its device or site is locked out, or the cluster is too old for it.
    async fn terminal_call<T: Sync>(&self, request: &Request<T>) -> Result<TerminalCall, Status> {
        let call = Call::of(request);
        let Callers::Terminals(purpose) = call.method.callers else {
            unreachable!("{:?} is no method of terminals", call.method);
        };
        let deadline = self.admission.deadline(request, admission::TERMINAL)?;
        let session = call.session()?;
        self.check_access(&session, purpose, deadline).await?;
        Ok(TerminalCall { session, deadline })
    }

    /// Refuses a revoked device, and a suspended site except for slips and its statement. Calls that take long check it again.
    async fn check_access(
        &self,
        session: &Session,
        purpose: Purpose,
        deadline: Duration,
    ) -> Result<(), Status> {
        let checked = self.lockout.check(&self.shards, session, purpose, deadline);
        checked.await
    }

    /// The person whom a terminal asks about, if its budget allows it. IDs that are not valid use it up too, so that
    /// nobody can search for valid ones.
    async fn look_up(
        &self,
        call: &TerminalCall,
        kind: LookupKind,
        id: Option<ClearId>,
        program: &str,
    ) -> Result<Person, Status> {
        let session = &call.session;
        let peppers = self.peppers(call.deadline).await?;
        let person = self.identify(id, program, peppers);
        let citizen = person.as_ref().ok().map(|person| person.citizen);
        let mut now = self.env().monotonic();
        while self.lookups.awaits_sales(session, kind, now)
            && now + limits::LOOKUP_WAIT_INTERVAL < call.deadline
        {
            self.env().sleep(limits::LOOKUP_WAIT_INTERVAL).await;
            now = self.env().monotonic();
        }
        let taken = self.lookups.take(session, kind, citizen, now);
        taken.map_err(|refused| {
            self.metrics.lookups_refused.inc();
            refusal(session, refused)
        })?;
        person
    }

    /// The person of a slip, or of an operator's call.
    pub async fn person(
        &self,
        id: Option<ClearId>,
        program: &str,
        deadline: Duration,
    ) -> Result<Person, Status> {
        let peppers = self.peppers(deadline).await?;
        self.identify(id, program, peppers)
    }

    /// See [`free_text::screen`].
    pub fn screened<T: FreeText>(&self, mut request: Request<T>) -> Request<T> {
        free_text::screen(request.get_mut(), self.shards.directory.view().as_deref());
        request
    }

    fn identify(
        &self,
        id: Option<ClearId>,
        program: &str,
        peppers: Peppers,
    ) -> Result<Person, Status> {
        let mut person = self.auth.person(id, program, peppers)?;
        let is_known = || self.any_program(|known| known.id() == person.record.program);
        person.record.program = harmless_id(person.record.program, program, is_known);
        Ok(person)
    }

    /// A gateway's file that was copied from a trial must not show real people's purchases.
    fn shows_purchases_in_full(&self) -> bool {
        self.purchases_in_full && !self.shards.directory.is_production()
    }

    /// The newest shard map; waits for the first one.
    pub async fn shard_map(&self, deadline: Duration) -> Result<Arc<ShardMap>, Status> {
        self.shard_map_with(deadline, |_| true).await
    }

    /// Waits for a shard map that meets the condition.
    pub async fn shard_map_with(
        &self,
        deadline: Duration,
        condition: impl Fn(&ShardMap) -> bool,
    ) -> Result<Arc<ShardMap>, Status> {
        let directory = &self.shards.directory;
        loop {
            let seen = directory.revision();
            if let Some(map) = directory.view().filter(|map| condition(map)) {
                return Ok(map);
            }
            let time_left = deadline.saturating_sub(self.env().monotonic());
            let changed = directory.changed_since(seen);
            if self.env().timeout(time_left, changed).await.is_err() {
                return Err(errors::unavailable(self.env()));
            }
        }
    }

    /// Whether a site is closed, as far as this gateway knows.
    pub fn is_closed(&self, site: &SiteCode) -> bool {
        self.snapshot
            .site(site)
            .is_some_and(|site| site.state().closed)
    }

    /// Whether the cluster is being filled from a backup, as far as this gateway knows.
    pub fn is_being_restored(&self) -> bool {
        self.shards.directory.is_being_restored()
    }

    /// A terminal of `own_site`, or an operator if that is `None`, to whom sales under a program are shown.
    pub fn reader(&self, program: ProgramId, own_site: Option<SiteCode>) -> Reader {
        let map = self.shards.directory.view();
        let (id, program) = (program, map.as_ref().and_then(|map| map.program(&program)));
        Reader {
            with_lines: map
                .clone()
                .filter(|_| program.is_some_and(Program::takes_lines))
                .map(|map| (map, id)),
            own_site,
            in_full: self.shows_purchases_in_full(),
            first_product: program.map(|program| program.first_product()),
            zone: program.map_or(TimeZone::UTC, |program| program.zone().clone()),
        }
    }

    fn any_program(&self, condition: impl Fn(&Program) -> bool) -> bool {
        let map = self.shards.directory.view();
        map.is_some_and(|map| map.programs().iter().any(condition))
    }

    /// The sale that a message asks for.
    fn sale_request(
        &self,
        person: &Person,
        ordered: Ordered<'_>,
        mut proxy: Option<Proxy>,
        site: SaleSite,
    ) -> Result<SaleRequest, LinesError> {
        let map = self.shards.directory.view();
        let program = map
            .as_ref()
            .and_then(|map| map.program(&person.record.program));
        let (mut goods, mut terms) = ordered.read(program)?;
        if let Some(terms) = &mut terms {
            terms.card_serial = person.card_serial;
            if let Some(ground) = &mut terms.exception {
                let is_known = || program.is_some_and(|it| it.exception(*ground).is_some());
                *ground = harmless_id(*ground, ground.as_str(), is_known);
            }
        }
        if let Some(product) = goods.product {
            let is_known = || self.any_program(|program| program.has_product(product));
            goods.product = Some(harmless_id(product, product.as_str(), is_known));
        }
        if let Some(Proxy { ground, .. }) = &mut proxy {
            let has_ground = |rule: &Rule| rule.proxies.iter().any(|it| it.id == *ground);
            let is_known = || self.any_program(|program| program.rules().iter().any(has_ground));
            *ground = harmless_id(*ground, ground.as_str(), is_known);
        }
        Ok(SaleRequest {
            citizen: person.citizen,
            program: person.record.program,
            goods,
            site,
            claims: person.claims,
            proxy,
            site_suspended: self.snapshot.is_suspended(&site.code),
            id_scheme: person.id_scheme,
            id_mismatch: person.warnings.contains(&Warning::IdChecksumMismatch),
            terms: terms.map(Box::new),
        })
    }

    /// `request_id` is that of the command, if it has one.
    pub async fn write<T: TryFrom<Outcome>>(
        &self,
        target: impl Into<Target>,
        command: CommandBody,
        request_id: Option<RequestId>,
        deadline: Duration,
    ) -> Result<Answered<T>, Status> {
        let answered = self.shards.write(target, &command, deadline).await;
        answered.map_err(|error| errors::call(error, request_id, self.env()))
    }

    /// `command` makes the command for the person's key, which changes with the pepper.
    pub async fn write_about<T: TryFrom<Outcome>>(
        &self,
        person: &Person,
        command: impl Fn(CitizenKey) -> CommandBody,
        request_id: RequestId,
        deadline: Duration,
    ) -> Result<Answered<T>, Status> {
        let answered = self
            .shards
            .write_about(&person.record, command, deadline)
            .await;
        answered.map_err(|error| errors::call(error, Some(request_id), self.env()))
    }

    /// Reads about a person. `query` makes the query for their key, which changes with the pepper.
    pub async fn read_about<T: TryFrom<Answer>>(
        &self,
        person: &Person,
        query: impl Fn(CitizenKey) -> Query,
        deadline: Duration,
    ) -> Result<Answered<T>, Status> {
        let answered = self
            .shards
            .read_about(&person.record, query, deadline)
            .await;
        answered.map_err(|error| errors::call(error, None, self.env()))
    }

    /// Sends a query to the leader of a shard.
    pub async fn read<T: TryFrom<Answer>>(
        &self,
        target: impl Into<Target>,
        query: Query,
        deadline: Duration,
    ) -> Result<Answered<T>, Status> {
        let answered = self.shards.read(target, &query, deadline).await;
        answered.map_err(|error| errors::call(error, None, self.env()))
    }
}

fn refusal(session: &Session, refused: Refused) -> Status {
    if let Some(refusals) = refused.to_log {
        tracing::warn!(
            site = %session.site.code,
            device = %session.device,
            refusals,
            "this device asks about many people and does not sell to them; its look-ups are limited"
        );
    }
    errors::too_many_lookups(refused.retry_after)
}
