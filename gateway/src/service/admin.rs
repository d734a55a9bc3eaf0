//! What operators call.
//!
//! Each call needs a role (`permissions`), and is in the audit log before it does anything. Exempt are calls that show no
//! sales, or only totals of the whole cluster, and change nothing, such as the status: they must work while no shard does. While the shard of the log is lost, the
//! system shard keeps the entries (`deferred`).

mod activity;
mod audit;
mod awaited;
mod backup;
mod cards;
mod changes;
mod citizen;
mod clock;
mod deferred;
mod devices;
mod founding;
mod holder;
mod log;
mod operations;
mod pepper;
mod permissions;
mod program;
mod register;
mod repair;
mod report;
mod sessions;
mod site_list;
mod sites;
mod status;
mod upgrade;
mod verify;
mod vouchers;

use std::time::Duration;

use futures_util::stream::BoxStream;
use quorate_link::OperatorRole;
use quorate_proto::{
    admin::{
        self, AcceptDeviceSlipsRequest, AcceptDeviceSlipsResponse, ApproveChangeRequest,
        ApproveChangeResponse, CancelOperationRequest, CancelOperationResponse, CopyShardsRequest,
        CopyShardsResponse, CorrectSaleRequest, CorrectSaleResponse, DiscardChangeRequest,
        DiscardChangeResponse, EnrollDeviceRequest, EnrollDeviceResponse, FinishUpgradeRequest,
        FinishUpgradeResponse, ForgetSessionsRequest, ForgetSessionsResponse, GetActivityRequest,
        GetActivityResponse, GetAdmissionRequest, GetAdmissionResponse, GetPeppersRequest,
        GetPeppersResponse, GetShadowCountsRequest, GetShadowCountsResponse, GetStatusRequest,
        GetStatusResponse, GetUpgradeRequest, GetUpgradeResponse, HoldUpgradeRequest,
        HoldUpgradeResponse, ImportSitesRequest, ImportSitesResponse, IssueEnrollmentCodeRequest,
        IssueEnrollmentCodeResponse, IssueVouchersRequest, IssueVouchersResponse,
        LimitSessionsRequest, LimitSessionsResponse, ListAuditRequest, ListAuditResponse,
        ListChangesRequest, ListChangesResponse, ListCitizenSalesRequest, ListCitizenSalesResponse,
        ListDevicesRequest, ListDevicesResponse, ListOperationsRequest, ListOperationsResponse,
        ListProgramsRequest, ListProgramsResponse, ListQuietTillsRequest, ListQuietTillsResponse,
        ListSessionLimitsRequest, ListSessionLimitsResponse, ListSitesRequest, ListSitesResponse,
        PutProgramRequest, PutProgramResponse, ReplacePepperRequest, ReplacePepperResponse,
        ReportDailyRequest, ReportDailyResponse, ReportOverQuotaRequest, ReportOverQuotaResponse,
        RequireApprovalRequest, RequireApprovalResponse, RestoreBackupRequest,
        RestoreBackupResponse, RetirePepperRequest, RetirePepperResponse, ReviewLargeSaleRequest,
        ReviewLargeSaleResponse, RevokeDeviceRequest, RevokeDeviceResponse, SetClockBackRequest,
        SetClockBackResponse, SetDefaultProgramRequest, SetDefaultProgramResponse,
        StartOperationRequest, StartOperationResponse, SuspendSiteRequest, SuspendSiteResponse,
        VerifyRequest, VerifyResponse, admin_server::Admin,
    },
    admin::{FollowLogRequest, FollowLogResponse, FoundClusterRequest, FoundClusterResponse},
    admin::{
        PlanRepairRequest, PlanRepairResponse, RefillShardRequest, RefillShardResponse,
        RepairShardsRequest, RepairShardsResponse,
    },
    admin::{RemoveProgramRequest, RemoveProgramResponse},
    admin::{RunVerificationRequest, RunVerificationResponse},
    audit::{OperatorAction, POSITION, pseudonym},
    cluster::SettingChange,
    command::GatewayCommand,
    deferred::DeferredWrite,
};
use tonic::{Request, Response, Status, Streaming};

use permissions::Permission;
use report::Report;

use super::{Services, Shared};
use crate::{
    admission::{self, OperatorPlace},
    auth::{Person, take_id},
    directory::Target,
    dispatch::Answered,
    errors, parse,
};

/// An operator's call that was admitted.
struct Admitted {
    /// Name in the caller's certificate.
    operator: String,
    /// By the monotonic clock.
    deadline: Duration,
    _permit: OperatorPlace,
}

/// A call that must be recorded before it does anything.
struct Unrecorded {
    admitted: Admitted,
    action: &'static str,
}

impl Unrecorded {
    /// Adds the call to the audit log. `subject` is the site, person or program, and the operator's reason.
    async fn record(self, shared: &Shared, subject: &str) -> Result<Admitted, Status> {
        deferred::write::<()>(shared, self.entry(subject), self.admitted.deadline).await?;
        Ok(self.admitted)
    }

    /// The same, but goes on if the system shard is lost together with that of the log. Only for a call that cannot wait, and
    /// whose own result says who has made it, when and why.
    async fn record_if_possible(self, shared: &Shared, subject: &str) -> Result<Admitted, Status> {
        let deadline = deferred::step_deadline(shared, Duration::MAX, self.admitted.deadline);
        match deferred::write::<()>(shared, self.entry(subject), deadline).await {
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

    fn entry(&self, subject: &str) -> DeferredWrite {
        let (operator, subject) = (&self.admitted.operator, parse::without_ids(subject));
        DeferredWrite::Action(OperatorAction::new(operator, self.action, &subject))
    }
}

impl Services {
    /// Admits any operator to a call that shows no sales and changes nothing.
    fn admit_reader<T>(&self, request: &Request<T>) -> Result<Admitted, Status> {
        let operator = self.shared.auth.operator(request)?;
        self.admit_operator(request, operator.name)
    }

    /// Admits an operator who has the permission. A refusal is recorded in the audit log, too.
    async fn admit<T>(
        &self,
        request: &Request<T>,
        permission: &Permission,
    ) -> Result<Unrecorded, Status> {
        let operator = self.shared.auth.operator(request)?;
        let is_permitted = permission.is_held_by(&operator);
        // Only those who run the cluster have something to do in it.
        let runs_cluster = is_permitted && permission.roles.contains(&OperatorRole::Cluster);
        if !runs_cluster && self.shared.is_being_restored() {
            return Err(errors::being_restored(self.shared.env()));
        }
        let admitted = self.admit_operator(request, operator.name)?;
        let action = permission.action;
        if is_permitted {
            return Ok(Unrecorded { admitted, action });
        }
        tracing::warn!(
            operator = admitted.operator,
            action,
            "refused: the operator has no role for this"
        );
        // Never deferred: an operator without a role could use up the room that revocations need.
        let refusal = OperatorAction::new(&admitted.operator, permissions::REFUSED, action);
        let (position, command) = (
            Target::Position(POSITION),
            GatewayCommand::RecordAction(refusal),
        );
        let _: Answered<()> = self
            .shared
            .write(position, command, None, admitted.deadline)
            .await?;
        Err(errors::operator_role(permission.roles))
    }

    fn admit_operator<T>(
        &self,
        request: &Request<T>,
        operator: String,
    ) -> Result<Admitted, Status> {
        let admission = &self.shared.admission;
        Ok(Admitted {
            _permit: admission.admit_operator(&operator)?,
            operator,
            deadline: admission.deadline(request, admission::OPERATOR)?,
        })
    }

    /// Admits any operator to a verification, unless the shards are still being filled.
    async fn admit_verification<T: Sync>(&self, request: &Request<T>) -> Result<Admitted, Status> {
        let admitted = self.admit_reader(request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        if map.view().is_being_restored() {
            return Err(errors::being_restored(self.shared.env()));
        }
        Ok(admitted)
    }

    /// Admits a call that reads much and can wait.
    async fn admit_report<T>(
        &self,
        request: &Request<T>,
        permission: &Permission,
    ) -> Result<Unrecorded, Status> {
        let admitted = self.admit(request, permission).await?;
        self.shared.admission.ensure_not_busy()?;
        Ok(admitted)
    }
}

/// A person in one program, as the audit log names them.
fn subject(person: &Person) -> String {
    format!(
        "{} in program {}",
        pseudonym(&person.citizen),
        person.record.program
    )
}

#[tonic::async_trait]
impl Admin for Services {
    async fn get_status(
        &self,
        request: Request<GetStatusRequest>,
    ) -> Result<Response<GetStatusResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = status::get(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    type ImportSitesStream = BoxStream<'static, Result<ImportSitesResponse, Status>>;

    async fn import_sites(
        &self,
        request: Request<Streaming<ImportSitesRequest>>,
    ) -> Result<Response<Self::ImportSitesStream>, Status> {
        let call = self.admit(&request, &permissions::IMPORT_SITES).await?;
        let batches = request.into_inner();
        let admitted = call.record(&self.shared, "a list of sites").await?;
        let responses = sites::import(self.shared.clone(), batches, admitted);
        Ok(Response::new(Box::pin(responses)))
    }

    type ImportRegisterStream = BoxStream<'static, Result<admin::ImportRegisterResponse, Status>>;

    async fn import_register(
        &self,
        request: Request<Streaming<admin::ImportRegisterRequest>>,
    ) -> Result<Response<Self::ImportRegisterStream>, Status> {
        let call = self.admit(&request, &permissions::IMPORT_REGISTER).await?;
        let responses = register::import(self.shared.clone(), request.into_inner(), call).await?;
        Ok(Response::new(responses))
    }

    type ListSitesStream = BoxStream<'static, Result<ListSitesResponse, Status>>;

    async fn list_sites(
        &self,
        request: Request<ListSitesRequest>,
    ) -> Result<Response<Self::ListSitesStream>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        Ok(Response::new(Box::pin(site_list::list(
            &self.shared,
            &map,
        )?)))
    }

    async fn enroll_device(
        &self,
        request: Request<EnrollDeviceRequest>,
    ) -> Result<Response<EnrollDeviceResponse>, Status> {
        let call = self.admit(&request, &permissions::ENROLL_DEVICE).await?;
        let request = request.into_inner();
        let subject = format!("device {} of site {}", request.device_id, request.site_code);
        let subject = match &*request.replace_reason {
            "" => subject,
            reason => format!("{subject}, replacing its key: {reason}"),
        };
        let admitted = call.record(&self.shared, &subject).await?;
        let response = sites::enroll(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn issue_enrollment_code(
        &self,
        request: Request<IssueEnrollmentCodeRequest>,
    ) -> Result<Response<IssueEnrollmentCodeResponse>, Status> {
        let call = self
            .admit(&request, &permissions::ISSUE_ENROLLMENT_CODE)
            .await?;
        let request = request.into_inner();
        let subject = format!("site {}", request.site_code);
        let admitted = call.record(&self.shared, &subject).await?;
        let deadline = admitted.deadline;
        let issued = self
            .shared
            .issue_enrollment_code(&request, deadline)
            .await?;
        Ok(Response::new(issued))
    }

    async fn list_devices(
        &self,
        request: Request<ListDevicesRequest>,
    ) -> Result<Response<ListDevicesResponse>, Status> {
        let call = self.admit(&request, &permissions::LIST_DEVICES).await?;
        let request = request.into_inner();
        let subject = format!("site {}", request.site_code);
        let admitted = call.record(&self.shared, &subject).await?;
        let response = devices::list(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn revoke_device(
        &self,
        request: Request<RevokeDeviceRequest>,
    ) -> Result<Response<RevokeDeviceResponse>, Status> {
        let call = self.admit(&request, &permissions::REVOKE_DEVICE).await?;
        let request = request.into_inner();
        let subject = format!(
            "device {} of site {}: {}",
            request.device_id, request.site_code, request.reason
        );
        let admitted = call.record_if_possible(&self.shared, &subject).await?;
        let response = devices::revoke(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn accept_device_slips(
        &self,
        request: Request<AcceptDeviceSlipsRequest>,
    ) -> Result<Response<AcceptDeviceSlipsResponse>, Status> {
        let call = self
            .admit(&request, &permissions::ACCEPT_DEVICE_SLIPS)
            .await?;
        let request = request.into_inner();
        let subject = format!("device {} of site {}", request.device_id, request.site_code);
        let admitted = call.record(&self.shared, &subject).await?;
        let response = devices::accept_slips(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn put_program(
        &self,
        request: Request<PutProgramRequest>,
    ) -> Result<Response<PutProgramResponse>, Status> {
        let call = self.admit(&request, &permissions::PUT_PROGRAM).await?;
        let request = request.into_inner();
        let id = request.program.as_ref().map(|program| &*program.id);
        let subject = format!("program {}", id.unwrap_or_default());
        let admitted = call.record(&self.shared, &subject).await?;
        let response = program::put(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_changes(
        &self,
        request: Request<ListChangesRequest>,
    ) -> Result<Response<ListChangesResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        Ok(Response::new(changes::list(&map)))
    }

    async fn approve_change(
        &self,
        request: Request<ApproveChangeRequest>,
    ) -> Result<Response<ApproveChangeResponse>, Status> {
        let call = self.admit(&request, &permissions::APPROVE_CHANGE).await?;
        let number = request.get_ref().number;
        let admitted = call
            .record(&self.shared, &format!("change {number}"))
            .await?;
        changes::approve(&self.shared, number, &admitted).await?;
        Ok(Response::new(ApproveChangeResponse {}))
    }

    async fn discard_change(
        &self,
        request: Request<DiscardChangeRequest>,
    ) -> Result<Response<DiscardChangeResponse>, Status> {
        let call = self.admit(&request, &permissions::DISCARD_CHANGE).await?;
        let number = request.get_ref().number;
        let admitted = call
            .record(&self.shared, &format!("change {number}"))
            .await?;
        changes::discard(&self.shared, number, admitted.deadline).await?;
        Ok(Response::new(DiscardChangeResponse {}))
    }

    async fn set_default_program(
        &self,
        request: Request<SetDefaultProgramRequest>,
    ) -> Result<Response<SetDefaultProgramResponse>, Status> {
        let call = self
            .admit(&request, &permissions::SET_DEFAULT_PROGRAM)
            .await?;
        let id = &request.get_ref().program;
        let admitted = call.record(&self.shared, &format!("program {id}")).await?;
        let response = program::set_default(&self.shared, id, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn remove_program(
        &self,
        request: Request<RemoveProgramRequest>,
    ) -> Result<Response<RemoveProgramResponse>, Status> {
        let call = self.admit(&request, &permissions::REMOVE_PROGRAM).await?;
        let id = &request.get_ref().program;
        let admitted = call.record(&self.shared, &format!("program {id}")).await?;
        let response = program::remove(&self.shared, id, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn require_approval(
        &self,
        request: Request<RequireApprovalRequest>,
    ) -> Result<Response<RequireApprovalResponse>, Status> {
        let call = self.admit(&request, &permissions::REQUIRE_APPROVAL).await?;
        let required = request.get_ref().required;
        let subject = match required {
            true => "changes of programs need a second operator",
            false => "one operator may change programs",
        };
        let admitted = call.record(&self.shared, subject).await?;
        let response = changes::require_approval(&self.shared, required, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn verify(
        &self,
        request: Request<VerifyRequest>,
    ) -> Result<Response<VerifyResponse>, Status> {
        let admitted = self.admit_verification(&request).await?;
        let response = verify::verify(&self.shared, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    type RunVerificationStream = BoxStream<'static, Result<RunVerificationResponse, Status>>;

    async fn run_verification(
        &self,
        request: Request<Streaming<RunVerificationRequest>>,
    ) -> Result<Response<Self::RunVerificationStream>, Status> {
        let (metadata, extensions, saved) = request.into_parts();
        let request = Request::from_parts(metadata, extensions, ());
        let admitted = self.admit_verification(&request).await?;
        let events = verify::reports::start(self.shared.clone(), saved, admitted);
        Ok(Response::new(Box::pin(events)))
    }

    async fn list_programs(
        &self,
        request: Request<ListProgramsRequest>,
    ) -> Result<Response<ListProgramsResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        Ok(Response::new(program::list(&map)))
    }

    async fn get_shadow_counts(
        &self,
        request: Request<GetShadowCountsRequest>,
    ) -> Result<Response<GetShadowCountsResponse>, Status> {
        let call = self
            .admit_report(&request, &permissions::GET_SHADOW_COUNTS)
            .await?;
        let request = request.into_inner();
        let subject = format!("program {}", request.program);
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response =
            program::shadow_counts(&self.shared, &map, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn suspend_site(
        &self,
        request: Request<SuspendSiteRequest>,
    ) -> Result<Response<SuspendSiteResponse>, Status> {
        let call = self.admit(&request, &permissions::SUSPEND_SITE).await?;
        let request = request.into_inner();
        let status = match (request.suspended, request.closed) {
            (_, true) => "closed",
            (true, false) => "suspended",
            (false, false) => "open",
        };
        let subject = format!("site {}: {status}", request.site_code);
        let admitted = call.record(&self.shared, &subject).await?;
        let response = sites::suspend(&self.shared, request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn limit_sessions(
        &self,
        request: Request<LimitSessionsRequest>,
    ) -> Result<Response<LimitSessionsResponse>, Status> {
        let call = self.admit(&request, &permissions::LIMIT_SESSIONS).await?;
        let request = request.into_inner();
        let most = request.terminals_max;
        let most = most.map_or_else(|| "any number of".to_owned(), |most| most.to_string());
        let subject = format!("{most} terminals for sites of type {}", request.site_type);
        let subject = operations::marked_if_planned(subject, request.dry_run);
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = sessions::limit(&self.shared, &map, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn list_session_limits(
        &self,
        request: Request<ListSessionLimitsRequest>,
    ) -> Result<Response<ListSessionLimitsResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        Ok(Response::new(sessions::list(&map)))
    }

    async fn forget_sessions(
        &self,
        request: Request<ForgetSessionsRequest>,
    ) -> Result<Response<ForgetSessionsResponse>, Status> {
        let call = self.admit(&request, &permissions::FORGET_SESSIONS).await?;
        let request = request.into_inner();
        let subject = format!("site {}", request.site_code);
        let admitted = call.record(&self.shared, &subject).await?;
        let response = sessions::forget(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn issue_vouchers(
        &self,
        request: Request<IssueVouchersRequest>,
    ) -> Result<Response<IssueVouchersResponse>, Status> {
        let call = self.admit(&request, &permissions::ISSUE_VOUCHERS).await?;
        let request = request.into_inner();
        let subject = format!("{} vouchers", request.count);
        let _admitted = call.record(&self.shared, &subject).await?;
        let response = vouchers::issue(&self.shared, &request)?;
        Ok(Response::new(response))
    }

    type ListCitizenSalesStream = BoxStream<'static, Result<ListCitizenSalesResponse, Status>>;

    async fn list_citizen_sales(
        &self,
        mut request: Request<ListCitizenSalesRequest>,
    ) -> Result<Response<Self::ListCitizenSalesStream>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit(&request, &permissions::LIST_CITIZEN_SALES)
            .await?;
        let person = self
            .shared
            .person(id, &request.get_ref().program, call.admitted.deadline)
            .await?;
        let admitted = call.record(&self.shared, &subject(&person)).await?;
        let pages = citizen::list(self.shared.clone(), person, admitted);
        Ok(Response::new(Box::pin(pages)))
    }

    async fn correct_sale(
        &self,
        mut request: Request<CorrectSaleRequest>,
    ) -> Result<Response<CorrectSaleResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::CORRECT_SALE).await?;
        let request = request.into_inner();
        let person = self
            .shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = format!(
            "{}, sale {}, case {}: {}",
            subject(&person),
            request.sale_request_id,
            request.case_number,
            request.reason
        );
        let admitted = call.record(&self.shared, &subject).await?;
        let response = citizen::correct(&self.shared, &person, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn settle_sale(
        &self,
        mut request: Request<admin::SettleSaleRequest>,
    ) -> Result<Response<admin::SettleSaleResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::SETTLE_SALE).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = format!(
            "{}, sale {}, case {}: {}",
            subject(&person),
            request.sale_request_id,
            request.case_number,
            request.reason
        );
        let admitted = call.record(shared, &subject).await?;
        let response = citizen::settle(shared, &person, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn get_holder(
        &self,
        mut request: Request<admin::GetHolderRequest>,
    ) -> Result<Response<admin::GetHolderResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::GET_HOLDER).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = subject(&person);
        let admitted = call.record(shared, &subject).await?;
        let response = holder::get(shared, &person, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn set_register_row(
        &self,
        mut request: Request<admin::SetRegisterRowRequest>,
    ) -> Result<Response<admin::SetRegisterRowResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::SET_REGISTER_ROW).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let entitlement = holder::entitlement(shared, &request, call.admitted.deadline).await?;
        let subject = format!(
            "{}, {}: {}",
            subject(&person),
            holder::describe(&entitlement),
            request.reason
        );
        let admitted = call.record(shared, &subject).await?;
        let response = holder::set(shared, &person, entitlement, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn issue_cards(
        &self,
        mut request: Request<admin::IssueCardsRequest>,
    ) -> Result<Response<admin::IssueCardsResponse>, Status> {
        let ids = cards::take_ids(request.get_mut());
        let call = self.admit(&request, &permissions::ISSUE_CARDS).await?;
        let response = cards::issue(&self.shared, &request.get_ref().program, ids, call).await?;
        Ok(Response::new(response))
    }

    async fn block_cards(
        &self,
        mut request: Request<admin::BlockCardsRequest>,
    ) -> Result<Response<admin::BlockCardsResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::BLOCK_CARDS).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = format!("{}: {}", subject(&person), request.reason);
        let admitted = call.record(shared, &subject).await?;
        let response = holder::block_cards(shared, &person, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn set_clock_back(
        &self,
        request: Request<SetClockBackRequest>,
    ) -> Result<Response<SetClockBackResponse>, Status> {
        let call = self.admit(&request, &permissions::SET_CLOCK_BACK).await?;
        let request = request.into_inner();
        let subject = format!("shard {}: {}", request.shard, request.reason);
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = clock::set_back(&self.shared, &map, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn plan_repair(
        &self,
        request: Request<PlanRepairRequest>,
    ) -> Result<Response<PlanRepairResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let response = repair::plan(&self.shared, request.get_ref(), admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn repair_shards(
        &self,
        request: Request<RepairShardsRequest>,
    ) -> Result<Response<RepairShardsResponse>, Status> {
        let call = self.admit(&request, &permissions::REPAIR_SHARDS).await?;
        let response = repair::repair(&self.shared, request.get_ref(), &call.admitted).await?;
        Ok(Response::new(response))
    }

    async fn refill_shard(
        &self,
        request: Request<RefillShardRequest>,
    ) -> Result<Response<RefillShardResponse>, Status> {
        let call = self.admit(&request, &permissions::REPAIR_SHARDS).await?;
        repair::refill(&self.shared, request.get_ref(), call.admitted.deadline).await?;
        Ok(Response::new(RefillShardResponse {}))
    }

    async fn review_large_sale(
        &self,
        mut request: Request<ReviewLargeSaleRequest>,
    ) -> Result<Response<ReviewLargeSaleResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit(&request, &permissions::REVIEW_LARGE_SALE)
            .await?;
        let request = request.into_inner();
        let person = match (id, &*request.site_code) {
            (id, "") => {
                let deadline = call.admitted.deadline;
                Some(self.shared.person(id, &request.program, deadline).await?)
            }
            (None, _) => None,
            (Some(_), _) => {
                return Err(errors::invalid(
                    "site_code",
                    "give the ID or the site, not both",
                ));
            }
        };
        // The request id and the reason may lead to the person, so this subject is erased like the others.
        let unnamed = || format!("person unnamed at site {}", request.site_code);
        let subject = format!(
            "{}, {} paper sale {}, case {}: {}",
            person.as_ref().map_or_else(unnamed, subject),
            if request.confirmed {
                "confirming"
            } else {
                "rejecting"
            },
            request.request_id,
            request.case_number,
            request.reason
        );
        let admitted = call.record(&self.shared, &subject).await?;
        let response = match person {
            Some(person) => citizen::review(&self.shared, person, request, &admitted).await?,
            None => citizen::review_at_site(&self.shared, request, &admitted).await?,
        };
        Ok(Response::new(response))
    }

    type ReportOverQuotaStream = BoxStream<'static, Result<ReportOverQuotaResponse, Status>>;

    async fn report_over_quota(
        &self,
        request: Request<ReportOverQuotaRequest>,
    ) -> Result<Response<Self::ReportOverQuotaStream>, Status> {
        let call = self
            .admit_report(&request, &permissions::REPORT_OVER_QUOTA)
            .await?;
        let sold = report::read_range(request.get_ref())?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::over_quota(report, sold))))
    }

    type ReportDailyStream = BoxStream<'static, Result<ReportDailyResponse, Status>>;

    async fn report_daily(
        &self,
        request: Request<ReportDailyRequest>,
    ) -> Result<Response<Self::ReportDailyStream>, Status> {
        let call = self
            .admit_report(&request, &permissions::REPORT_DAILY)
            .await?;
        let request = request.into_inner();
        let subject = format!("program {}", request.program);
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let days = report::Days::read(&request, &map)?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::daily(report, days))))
    }

    type CopyShardsStream = BoxStream<'static, Result<CopyShardsResponse, Status>>;

    async fn copy_shards(
        &self,
        request: Request<CopyShardsRequest>,
    ) -> Result<Response<Self::CopyShardsStream>, Status> {
        let call = self.admit(&request, &permissions::COPY_SHARDS).await?;
        let request = request.into_inner();
        if self.shared.is_being_restored() {
            let why = "a backup is being restored into this cluster: complete the restore first";
            return Err(errors::invalid("shards", why));
        }
        let subject = format!("{} shards, for a backup", request.shards.len());
        let admitted = call.record(&self.shared, &subject).await?;
        let rows = backup::copy(self.shared.clone(), request, admitted);
        Ok(Response::new(Box::pin(rows)))
    }

    type FollowLogStream = BoxStream<'static, Result<FollowLogResponse, Status>>;

    async fn follow_log(
        &self,
        request: Request<FollowLogRequest>,
    ) -> Result<Response<Self::FollowLogStream>, Status> {
        let call = self.admit(&request, &permissions::FOLLOW_LOG).await?;
        let map = self.shared.shard_map(call.admitted.deadline).await?;
        let positions = log::positions(request.get_ref(), &map)?;
        if map.view().founding.map(|id| id.get()) != Some(request.get_ref().founding) {
            let cluster = futures_util::stream::iter([Ok(log::cluster(&map))]);
            return Ok(Response::new(Box::pin(cluster)));
        }
        // The shards that still sell must be archived while others are lost.
        let subject = "all shards, for an archive";
        let admitted = call.record_if_possible(&self.shared, subject).await?;
        let runs = log::follow(self.shared.clone(), &map, positions, admitted);
        Ok(Response::new(Box::pin(runs)))
    }

    async fn record_backup(
        &self,
        request: Request<quorate_proto::admin::RecordBackupRequest>,
    ) -> Result<Response<quorate_proto::admin::RecordBackupResponse>, Status> {
        let call = self.admit(&request, &permissions::RECORD_BACKUP).await?;
        let subject = format!("backup {}", request.get_ref().backup);
        call.record(&self.shared, &subject).await?;
        Ok(Response::new(quorate_proto::admin::RecordBackupResponse {}))
    }

    type RestoreBackupStream = BoxStream<'static, Result<RestoreBackupResponse, Status>>;

    async fn restore_backup(
        &self,
        request: Request<Streaming<RestoreBackupRequest>>,
    ) -> Result<Response<Self::RestoreBackupStream>, Status> {
        let call = self.admit(&request, &permissions::RESTORE_BACKUP).await?;
        let mut steps = request.into_inner();
        let start = backup::start(&mut steps).await?;
        let subject = format!("backup {}", start.backup);
        let admitted = call.record(&self.shared, &subject).await?;
        let backup = backup::begin(&self.shared, &start, &admitted).await?;
        let answers = backup::restore(self.shared.clone(), steps, admitted, backup);
        Ok(Response::new(Box::pin(answers)))
    }

    type ListAuditStream = BoxStream<'static, Result<ListAuditResponse, Status>>;

    async fn list_audit(
        &self,
        mut request: Request<ListAuditRequest>,
    ) -> Result<Response<Self::ListAuditStream>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &permissions::LIST_AUDIT).await?;
        let person = id.map(|id| self.shared.auth.pseudonyms(id)).transpose()?;
        let about = person
            .iter()
            .flatten()
            .last()
            .map_or("all entries", String::as_str);
        let admitted = call.record(&self.shared, about).await?;
        let after = request.get_ref().after;
        let entries = audit::list(self.shared.clone(), admitted, after, person);
        Ok(Response::new(Box::pin(entries)))
    }

    async fn start_operation(
        &self,
        request: Request<StartOperationRequest>,
    ) -> Result<Response<StartOperationResponse>, Status> {
        let call = self.admit(&request, &permissions::START_OPERATION).await?;
        let request = request.into_inner();
        let subject = operations::subject(&request);
        let admitted = call.record(&self.shared, &subject).await?;
        let response = operations::start(&self.shared, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn cancel_operation(
        &self,
        request: Request<CancelOperationRequest>,
    ) -> Result<Response<CancelOperationResponse>, Status> {
        let call = self.admit(&request, &permissions::CANCEL_OPERATION).await?;
        let number = request.get_ref().number;
        let subject = format!("operation {number}");
        let admitted = call.record(&self.shared, &subject).await?;
        let response = operations::cancel(&self.shared, number, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_operations(
        &self,
        request: Request<ListOperationsRequest>,
    ) -> Result<Response<ListOperationsResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = operations::list(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    async fn get_admission(
        &self,
        request: Request<GetAdmissionRequest>,
    ) -> Result<Response<GetAdmissionResponse>, Status> {
        let _admitted = self.admit_reader(&request)?;
        let counts = self.shared.admission.counts();
        Ok(Response::new(self.shared.activity.completed(counts)))
    }

    async fn get_activity(
        &self,
        request: Request<GetActivityRequest>,
    ) -> Result<Response<GetActivityResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = activity::get(&self.shared, &map, request.get_ref(), admitted.deadline);
        Ok(Response::new(response.await?))
    }

    async fn list_quiet_tills(
        &self,
        request: Request<ListQuietTillsRequest>,
    ) -> Result<Response<ListQuietTillsResponse>, Status> {
        let call = self.admit(&request, &permissions::LIST_QUIET_TILLS).await?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response =
            activity::quiet_tills(&self.shared, &map, request.get_ref(), admitted.deadline);
        Ok(Response::new(response.await))
    }

    async fn get_peppers(
        &self,
        request: Request<GetPeppersRequest>,
    ) -> Result<Response<GetPeppersResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let peppers = Some(pepper::get(&self.shared, &map));
        Ok(Response::new(GetPeppersResponse { peppers }))
    }

    async fn replace_pepper(
        &self,
        request: Request<ReplacePepperRequest>,
    ) -> Result<Response<ReplacePepperResponse>, Status> {
        let call = self.admit(&request, &permissions::REPLACE_PEPPER).await?;
        let name = pepper::own(&self.shared, "name", &request.get_ref().name)?;
        let admitted = call.record(&self.shared, &format!("pepper {name}")).await?;
        let peppers = Some(pepper::replace(&self.shared, name, &admitted).await?);
        Ok(Response::new(ReplacePepperResponse { peppers }))
    }

    async fn retire_pepper(
        &self,
        request: Request<RetirePepperRequest>,
    ) -> Result<Response<RetirePepperResponse>, Status> {
        let call = self.admit(&request, &permissions::RETIRE_PEPPER).await?;
        let subject = pepper::describe_retirement(request.get_ref());
        let admitted = call.record(&self.shared, &subject).await?;
        let peppers = Some(pepper::retire(&self.shared, request.get_ref(), &admitted).await?);
        Ok(Response::new(RetirePepperResponse { peppers }))
    }

    async fn get_upgrade(
        &self,
        request: Request<GetUpgradeRequest>,
    ) -> Result<Response<GetUpgradeResponse>, Status> {
        let admitted = self.admit_reader(&request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let upgrade = Some(upgrade::get(&map));
        Ok(Response::new(GetUpgradeResponse { upgrade }))
    }

    async fn hold_upgrade(
        &self,
        request: Request<HoldUpgradeRequest>,
    ) -> Result<Response<HoldUpgradeResponse>, Status> {
        let call = self.admit(&request, &permissions::HOLD_UPGRADE).await?;
        let held = request.get_ref().held;
        let subject = match held {
            true => "the cluster version rises only when an upgrade is finished",
            false => "the cluster version rises by itself",
        };
        let admitted = call.record(&self.shared, subject).await?;
        let change = SettingChange::HoldVersion { held };
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(HoldUpgradeResponse { upgrade }))
    }

    async fn found_cluster(
        &self,
        request: Request<FoundClusterRequest>,
    ) -> Result<Response<FoundClusterResponse>, Status> {
        let operator = self.shared.auth.operator(&request)?;
        // There may be no audit log yet for a refusal.
        if !permissions::FOUND_CLUSTER.is_held_by(&operator) {
            return Err(errors::operator_role(permissions::FOUND_CLUSTER.roles));
        }
        let admitted = self.admit_operator(&request, operator.name)?;
        Ok(Response::new(
            founding::found(&self.shared, &admitted).await,
        ))
    }

    async fn finish_upgrade(
        &self,
        request: Request<FinishUpgradeRequest>,
    ) -> Result<Response<FinishUpgradeResponse>, Status> {
        let call = self.admit(&request, &permissions::FINISH_UPGRADE).await?;
        let admitted = call.record(&self.shared, "the cluster version").await?;
        let change = SettingChange::FinishUpgrade;
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(FinishUpgradeResponse { upgrade }))
    }
}
