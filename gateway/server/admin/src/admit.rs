//! Admits an operator's call by its row in the table of methods, and adds it to the audit log.

use std::time::Duration;

use quorate_gateway_access::{
    admission::{self, Call, OperatorPlace},
    auth::Person,
    errors,
    methods::{Callers, actions::REFUSED},
};
use quorate_gateway_api::{
    parse::{
        self,
        free_text::{self, AboutHolder},
    },
    service::Shared,
};
use quorate_gateway_view::directory::Target;
use quorate_link::{ClearId, Operator, OperatorRole, Staff};
use quorate_proto::{
    actor,
    audit::{OperatorAction, POSITION},
    command::CommandBody,
    deferred::DeferredWrite,
};
use tonic::{Request, Status};

use crate::{AdminService, deferred, limits};

/// An operator's call that was admitted.
pub(crate) struct Admitted {
    /// The name in the caller's certificate, or of the person for whom a console calls.
    pub(crate) operator: String,
    /// Who they are for approvals and budgets; see [`actor`].
    pub(crate) actor: String,
    pub(crate) is_registrar: bool,
    /// By the monotonic clock.
    pub(crate) deadline: Duration,
    _permit: OperatorPlace,
}

impl Admitted {
    /// Adds an entry with this action to the audit log. IDs are removed from the subject.
    pub(crate) async fn record_as(
        &self,
        shared: &Shared,
        action: &str,
        subject: &str,
    ) -> Result<(), Status> {
        let written = deferred::write::<()>(shared, self.entry(action, subject), self.deadline);
        written.await.map(drop)
    }

    fn entry(&self, action: &str, subject: &str) -> DeferredWrite {
        let subject = parse::without_ids(subject);
        DeferredWrite::Action(OperatorAction::new(&self.operator, action, &subject))
    }

    /// Adds an entry for each holder of a small table, so that a search for one of them finds this call.
    pub(crate) async fn record_each(
        &self,
        shared: &Shared,
        action: &str,
        holders: &[String],
    ) -> Result<(), Status> {
        if holders.len() <= limits::AUDITED_HOLDERS_MAX {
            for holder in holders {
                let entry =
                    DeferredWrite::Action(OperatorAction::new(&self.operator, action, holder));
                deferred::write::<()>(shared, entry, self.deadline).await?;
            }
        }
        Ok(())
    }

    /// Never deferred: an operator without a role could use up the room that revocations need.
    async fn record_refusal(&self, shared: &Shared, action: &str) -> Result<(), Status> {
        tracing::warn!(
            operator = self.operator,
            action,
            "refused: the operator has no role for this"
        );
        let refusal = OperatorAction::new(&self.operator, REFUSED, action);
        let command = CommandBody::RecordAction(refusal);
        let written = shared.write::<()>(Target::Position(POSITION), command, None, self.deadline);
        written.await.map(drop)
    }
}

/// A call that must be recorded before it does anything.
pub(crate) struct Unrecorded {
    pub(crate) admitted: Admitted,
    action: &'static str,
}

impl Unrecorded {
    /// The holder whom the call is about.
    pub(crate) async fn person(
        &self,
        shared: &Shared,
        id: Option<ClearId>,
        program: &str,
    ) -> Result<Person, Status> {
        shared.person(id, program, self.admitted.deadline).await
    }

    /// Adds the call to the audit log. `subject` is the site, person or program, and the operator's reason.
    pub(crate) async fn record(self, shared: &Shared, subject: &str) -> Result<Admitted, Status> {
        self.admitted
            .record_as(shared, self.action, subject)
            .await?;
        Ok(self.admitted)
    }

    /// The same, but goes on if the system shard is lost together with that of the log. Only for a call that cannot wait, and
    /// whose own result says who has made it, when and why.
    pub(crate) async fn record_if_possible(
        self,
        shared: &Shared,
        subject: &str,
    ) -> Result<Admitted, Status> {
        let deadline = deferred::step_deadline(shared, Duration::MAX, self.admitted.deadline);
        let entry = self.admitted.entry(self.action, subject);
        match deferred::write::<()>(shared, entry, deadline).await {
            Ok(_) => {}
            Err(status) if deferred::is_outage(&status) => tracing::warn!(
                operator = self.admitted.operator,
                action = self.action,
                subject = %parse::without_ids(subject),
                "the audit log does not answer and may lack this call"
            ),
            Err(status) => return Err(status),
        }
        Ok(self.admitted)
    }
}

impl AdminService {
    /// Admits an operator who has a role for the method. A refusal is recorded in the audit log, too.
    pub(crate) async fn admit<T>(&self, request: &Request<T>) -> Result<Unrecorded, Status> {
        let (shared, method) = (&*self.shared, Call::of(request).method);
        let Callers::Operators { roles, action } = method.callers else {
            unreachable!("{method:?} needs no role");
        };
        let operator = shared.auth.operator(request)?;
        let is_permitted = roles.iter().any(|role| operator.roles.contains(role));
        // Only those who run the cluster have something to do in one that is being restored.
        let runs_cluster = is_permitted && roles.contains(&OperatorRole::Cluster);
        if method.needs_cluster && !runs_cluster {
            self.refuse_during_restore(&operator)?;
        }
        let admitted = self.take_permit(request, operator)?;
        if !is_permitted {
            // Before the founding, there is no audit log.
            if method.needs_cluster {
                admitted.record_refusal(shared, action).await?;
            }
            return Err(errors::operator_role(roles));
        }
        if method.is_report {
            shared.admission.ensure_not_busy()?;
        }
        Ok(Unrecorded { admitted, action })
    }

    /// Admits any operator to a call that shows no sales and changes nothing.
    pub(crate) fn admit_reader<T>(&self, request: &Request<T>) -> Result<Admitted, Status> {
        let method = Call::of(request).method;
        assert_eq!(method.callers, Callers::AnyOperator, "{method:?}");
        self.take_permit(request, self.shared.auth.operator(request)?)
    }

    /// Admits a call about a holder, and keeps IDs out of its texts.
    pub(crate) async fn admit_about<T: AboutHolder>(
        &self,
        request: &mut Request<T>,
        holder: Option<&ClearId>,
    ) -> Result<Unrecorded, Status> {
        let call = self.admit(request).await?;
        let map = self.shared.shard_map(call.admitted.deadline).await?;
        free_text::screen_about(request.get_mut(), holder, &self.shared.auth, &map)?;
        Ok(call)
    }

    /// Until a restore begins, those who run the cluster may also decide to fill it by hand.
    fn refuse_during_restore(&self, operator: &Operator) -> Result<(), Status> {
        let directory = &self.shared.shards.directory;
        let may_fill = operator.roles.contains(&OperatorRole::Cluster)
            && directory
                .view()
                .is_some_and(|map| directory.awaits_restore(&map));
        if !may_fill && self.shared.is_being_restored() {
            return Err(errors::being_restored(self.shared.env()));
        }
        Ok(())
    }

    fn take_permit<T>(&self, request: &Request<T>, operator: Operator) -> Result<Admitted, Status> {
        let admission = &self.shared.admission;
        let account = Staff::stated_in(request).ok().and_then(|it| it?.account());
        Ok(Admitted {
            actor: match account {
                Some(account) => actor::with_account(&operator.name, &account),
                None => operator.name.clone(),
            },
            _permit: admission.admit_operator(&operator.name)?,
            is_registrar: operator.roles.contains(&OperatorRole::Registrar),
            operator: operator.name,
            deadline: admission.deadline(request, admission::OPERATOR)?,
        })
    }
}
