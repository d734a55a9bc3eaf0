//! What operators call.
//!
//! Each call needs a role (`permissions`), and is in the audit log before it does anything. Exempt are calls that show no
//! sales, or only totals of the whole cluster, and change nothing, such as the status: they must work while no shard does. While the shard of the log is lost, the
//! system shard keeps the entries (`deferred`).

mod accept_stock;
mod activity;
mod archive;
mod audit;
mod awaited;
mod backup;
mod card_serial;
mod cards;
mod changes;
mod citizen;
mod clock;
mod deferred;
mod desk;
mod devices;
mod feed;
mod fleet;
mod founding;
mod grant;
mod holder;
mod key_holders;
mod log;
mod operations;
mod pepper;
mod permissions;
mod program;
mod records;
mod register;
mod repair;
mod report;
mod sessions;
mod site_list;
mod sites;
pub(crate) mod status;
mod upgrade;
mod verify;
mod vouchers;

use std::{sync::Arc, time::Duration};

use futures_util::stream::BoxStream;
use quorate_link::{ClearId, OperatorRole, Staff};
use quorate_proto::{
    actor,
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
    desk::DeskAction,
    ids::{CitizenKey, ClusterVersion, ProgramId, SiteCode},
    register::statement::Statement,
    shard_map::ShardMap,
};
use tonic::{Request, Response, Status, Streaming};

use desk::Work;
use permissions::*;
use report::Report;

use super::{Services, Shared, statements};
use crate::{
    admission::{self, OperatorPlace},
    auth::{Person, take_id},
    directory::Target,
    dispatch::Answered,
    errors, limits,
    parse::{
        self,
        free_text::{self, AboutHolder},
    },
};

type Reply<T> = Result<Response<T>, Status>;

/// An operator's call that was admitted.
struct Admitted {
    /// The name in the caller's certificate, or of the person for whom a console calls.
    operator: String,
    /// Who they are for approvals and budgets; see [`actor`].
    actor: String,
    is_registrar: bool,
    /// By the monotonic clock.
    deadline: Duration,
    _permit: OperatorPlace,
}

impl Admitted {
    /// Adds an entry for each holder of a small table, so that a search for one of them finds this call.
    async fn record_each(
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
        self.admit_operator(request, operator)
    }

    /// As [`Self::admit_reader`], and waits for the shard map.
    async fn admit_to_map<T: Sync>(
        &self,
        request: &Request<T>,
    ) -> Result<(Admitted, Arc<ShardMap>), Status> {
        let admitted = self.admit_reader(request)?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        Ok((admitted, map))
    }

    /// Admits a call and adds it to the audit log under its `subject`. Returns the message only after both have succeeded.
    async fn audited<T>(
        &self,
        request: Request<T>,
        permission: &Permission,
        subject: impl FnOnce(&T) -> String,
    ) -> Result<(T, Admitted), Status> {
        let call = self.admit(&request, permission).await?;
        let message = request.into_inner();
        let admitted = call.record(&self.shared, &subject(&message)).await?;
        Ok((message, admitted))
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
        // Until a restore begins, they may also decide to fill the cluster by hand.
        let directory = &self.shared.shards.directory;
        let may_fill = operator.roles.contains(&OperatorRole::Cluster)
            && directory
                .view()
                .is_some_and(|map| directory.awaits_restore(&map));
        if !runs_cluster && !may_fill && self.shared.is_being_restored() {
            return Err(errors::being_restored(self.shared.env()));
        }
        let admitted = self.admit_operator(request, operator)?;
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
        let refusal = OperatorAction::new(&admitted.operator, REFUSED, action);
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

    /// Admits a call about a holder, and keeps IDs out of its texts.
    async fn admit_about<T: AboutHolder>(
        &self,
        request: &mut Request<T>,
        holder: Option<&ClearId>,
        permission: &Permission,
    ) -> Result<Unrecorded, Status> {
        let call = self.admit(request, permission).await?;
        let map = self.shared.shard_map(call.admitted.deadline).await?;
        free_text::screen_about(request.get_mut(), holder, &self.shared.auth, &map)?;
        Ok(call)
    }

    fn admit_operator<T>(
        &self,
        request: &Request<T>,
        operator: quorate_link::Operator,
    ) -> Result<Admitted, Status> {
        let admission = &self.shared.admission;
        let map = self.shared.shards.directory.view();
        let has_accounts =
            map.is_some_and(|it| it.view().cluster_version >= ClusterVersion::SEVENTH);
        let account = Staff::stated_in(request).ok().and_then(|it| it?.account());
        Ok(Admitted {
            actor: match account {
                Some(account) if has_accounts => actor::with_account(&operator.name, &account),
                _ => operator.name.clone(),
            },
            _permit: admission.admit_operator(&operator.name)?,
            is_registrar: operator.roles.contains(&OperatorRole::Registrar),
            operator: operator.name,
            deadline: admission.deadline(request, admission::OPERATOR)?,
        })
    }

    /// Admits any operator to a verification, unless the shards are still being filled.
    async fn admit_verification<T: Sync>(&self, request: &Request<T>) -> Result<Admitted, Status> {
        let (admitted, map) = self.admit_to_map(request).await?;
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
    holder_in(&person.citizen, person.record.program)
}

fn holder_in(citizen: &CitizenKey, program: ProgramId) -> String {
    format!("{} in program {program}", pseudonym(citizen))
}

/// The site of a report, and how the audit log names it. An empty code means all sites.
fn site_or_all(code: &str) -> Result<(Option<SiteCode>, String), Status> {
    let site = (!code.is_empty())
        .then(|| parse::site_code(code))
        .transpose()?;
    Ok((
        site,
        site.map_or_else(|| "all sites".to_owned(), |code| format!("site {code}")),
    ))
}

#[tonic::async_trait]
impl Admin for Services {
    async fn get_status(&self, request: Request<GetStatusRequest>) -> Reply<GetStatusResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = status::get(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    type ImportSitesStream = BoxStream<'static, Result<ImportSitesResponse, Status>>;

    async fn import_sites(
        &self,
        request: Request<Streaming<ImportSitesRequest>>,
    ) -> Reply<Self::ImportSitesStream> {
        let call = self.admit(&request, &IMPORT_SITES).await?;
        let batches = request.into_inner();
        let admitted = call.record(&self.shared, "a list of sites").await?;
        let responses = sites::import(self.shared.clone(), batches, admitted);
        Ok(Response::new(Box::pin(responses)))
    }

    type ImportRegisterStream = BoxStream<'static, Result<admin::ImportRegisterResponse, Status>>;

    async fn import_register(
        &self,
        request: Request<Streaming<admin::ImportRegisterRequest>>,
    ) -> Reply<Self::ImportRegisterStream> {
        let call = self.admit(&request, &IMPORT_REGISTER).await?;
        let requests = request.into_inner();
        let responses = register::unnumbered::import(self.shared.clone(), requests, call).await?;
        Ok(Response::new(responses))
    }

    async fn begin_import(
        &self,
        request: Request<admin::BeginImportRequest>,
    ) -> Reply<admin::BeginImportResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request, &IMPORT_REGISTER).await?;
        let import = Some(register::imports::begin(&self.shared, request.get_ref(), call).await?);
        Ok(Response::new(admin::BeginImportResponse { import }))
    }

    type ImportRowsStream = BoxStream<'static, Result<admin::ImportRowsResponse, Status>>;

    async fn import_rows(
        &self,
        request: Request<Streaming<admin::ImportRowsRequest>>,
    ) -> Reply<Self::ImportRowsStream> {
        let call = self.admit(&request, &PLAN_IMPORT).await?;
        let requests = request.into_inner();
        let responses = register::numbered::import(self.shared.clone(), requests, call).await?;
        Ok(Response::new(responses))
    }

    async fn end_lacking(
        &self,
        request: Request<admin::EndLackingRequest>,
    ) -> Reply<admin::EndLackingResponse> {
        let call = self.admit(&request, &END_LACKING).await?;
        let import = register::scan::end_lacking(&self.shared, request.get_ref(), call).await?;
        let import = Some(import);
        Ok(Response::new(admin::EndLackingResponse { import }))
    }

    async fn undo_import(
        &self,
        request: Request<admin::UndoImportRequest>,
    ) -> Reply<admin::UndoImportResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request, &UNDO_IMPORT).await?;
        let import = Some(register::scan::undo(&self.shared, request.get_ref(), call).await?);
        Ok(Response::new(admin::UndoImportResponse { import }))
    }

    async fn list_imports(
        &self,
        request: Request<admin::ListImportsRequest>,
    ) -> Reply<admin::ListImportsResponse> {
        let call = self.admit(&request, &LIST_IMPORTS).await?;
        let list = register::imports::list(&self.shared, request.get_ref(), &call.admitted);
        Ok(Response::new(list.await?))
    }

    async fn count_register(
        &self,
        request: Request<admin::CountRegisterRequest>,
    ) -> Reply<admin::CountRegisterResponse> {
        let call = self.admit(&request, &COUNT_REGISTER).await?;
        let counted = register::scan::count(&self.shared, request.get_ref(), &call.admitted);
        Ok(Response::new(counted.await?))
    }

    async fn set_import_guards(
        &self,
        request: Request<admin::SetImportGuardsRequest>,
    ) -> Reply<admin::SetImportGuardsResponse> {
        let subject = register::imports::describe_guards;
        let (request, admitted) = self.audited(request, &SET_IMPORT_GUARDS, subject).await?;
        let guards = Some(register::imports::set_guards(&self.shared, &request, &admitted).await?);
        Ok(Response::new(admin::SetImportGuardsResponse { guards }))
    }

    type ListSitesStream = BoxStream<'static, Result<ListSitesResponse, Status>>;

    async fn list_sites(&self, request: Request<ListSitesRequest>) -> Reply<Self::ListSitesStream> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(Box::pin(site_list::list(
            &self.shared,
            &map,
        )?)))
    }

    async fn enroll_device(
        &self,
        request: Request<EnrollDeviceRequest>,
    ) -> Reply<EnrollDeviceResponse> {
        let request = self.shared.screened(request);
        let subject = |it: &EnrollDeviceRequest| {
            let subject = format!("device {} of site {}", it.device_id, it.site_code);
            match &*it.replace_reason {
                "" => subject,
                reason => format!("{subject}, replacing its key: {reason}"),
            }
        };
        let (request, admitted) = self.audited(request, &ENROLL_DEVICE, subject).await?;
        let response = sites::enroll(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn issue_enrollment_code(
        &self,
        request: Request<IssueEnrollmentCodeRequest>,
    ) -> Reply<IssueEnrollmentCodeResponse> {
        let subject = |it: &IssueEnrollmentCodeRequest| format!("site {}", it.site_code);
        let (request, admitted) = self
            .audited(request, &ISSUE_ENROLLMENT_CODE, subject)
            .await?;
        let issued = fleet::issue_one(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(issued))
    }

    async fn issue_enrollment_codes(
        &self,
        request: Request<admin::IssueEnrollmentCodesRequest>,
    ) -> Reply<admin::IssueEnrollmentCodesResponse> {
        let subject = |it: &admin::IssueEnrollmentCodesRequest| {
            fleet::subject(it.sites.iter().map(|site| &*site.site_code))
        };
        let (request, admitted) = self
            .audited(request, &ISSUE_ENROLLMENT_CODE, subject)
            .await?;
        let issued = fleet::issue(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(issued))
    }

    async fn withdraw_enrollment_codes(
        &self,
        request: Request<admin::WithdrawEnrollmentCodesRequest>,
    ) -> Reply<admin::WithdrawEnrollmentCodesResponse> {
        let request = self.shared.screened(request);
        let subject = |it: &admin::WithdrawEnrollmentCodesRequest| {
            let sites = fleet::subject(it.sites.iter().map(|site| &*site.site_code));
            match &it.sites[..] {
                [one] if one.number > 0 => format!("till-{} of {sites}: {}", one.number, it.reason),
                _ => format!("{sites}: {}", it.reason),
            }
        };
        let (request, admitted) = self
            .audited(request, &WITHDRAW_ENROLLMENT_CODES, subject)
            .await?;
        let withdrawn = fleet::withdraw(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(withdrawn))
    }

    type ReportTillsStream = BoxStream<'static, Result<admin::ReportTillsResponse, Status>>;

    async fn report_tills(
        &self,
        request: Request<admin::ReportTillsRequest>,
    ) -> Reply<Self::ReportTillsStream> {
        let call = self.admit_report(&request, &REPORT_TILLS).await?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        parse::require_version(&map, ClusterVersion::SIXTH, "")?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        let sites = fleet::report(report, self.shared.env().unix_ms());
        Ok(Response::new(Box::pin(sites)))
    }

    async fn list_devices(
        &self,
        request: Request<ListDevicesRequest>,
    ) -> Reply<ListDevicesResponse> {
        let subject = |it: &ListDevicesRequest| format!("site {}", it.site_code);
        let (request, admitted) = self.audited(request, &LIST_DEVICES, subject).await?;
        let response = devices::list(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn revoke_device(
        &self,
        request: Request<RevokeDeviceRequest>,
    ) -> Reply<RevokeDeviceResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request, &REVOKE_DEVICE).await?;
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
    ) -> Reply<AcceptDeviceSlipsResponse> {
        let subject = |it: &AcceptDeviceSlipsRequest| {
            format!("device {} of site {}", it.device_id, it.site_code)
        };
        let (request, admitted) = self.audited(request, &ACCEPT_DEVICE_SLIPS, subject).await?;
        let response = devices::accept_slips(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn put_program(&self, request: Request<PutProgramRequest>) -> Reply<PutProgramResponse> {
        let subject = |it: &PutProgramRequest| {
            let id = it.program.as_ref().map(|program| &*program.id);
            format!("program {}", id.unwrap_or_default())
        };
        let (request, admitted) = self.audited(request, &PUT_PROGRAM, subject).await?;
        let response = program::put(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_changes(
        &self,
        request: Request<ListChangesRequest>,
    ) -> Reply<ListChangesResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(changes::list(&map)))
    }

    async fn approve_change(
        &self,
        request: Request<ApproveChangeRequest>,
    ) -> Reply<ApproveChangeResponse> {
        let subject = |it: &ApproveChangeRequest| format!("change {}", it.number);
        let (request, admitted) = self.audited(request, &APPROVE_CHANGE, subject).await?;
        changes::approve(&self.shared, request.number, &admitted).await?;
        Ok(Response::new(ApproveChangeResponse {}))
    }

    async fn discard_change(
        &self,
        request: Request<DiscardChangeRequest>,
    ) -> Reply<DiscardChangeResponse> {
        let subject = |it: &DiscardChangeRequest| format!("change {}", it.number);
        let (request, admitted) = self.audited(request, &DISCARD_CHANGE, subject).await?;
        changes::discard(&self.shared, request.number, admitted.deadline).await?;
        Ok(Response::new(DiscardChangeResponse {}))
    }

    async fn set_default_program(
        &self,
        request: Request<SetDefaultProgramRequest>,
    ) -> Reply<SetDefaultProgramResponse> {
        let subject = |it: &SetDefaultProgramRequest| format!("program {}", it.program);
        let (request, admitted) = self.audited(request, &SET_DEFAULT_PROGRAM, subject).await?;
        let response = program::set_default(&self.shared, &request.program, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn remove_program(
        &self,
        request: Request<RemoveProgramRequest>,
    ) -> Reply<RemoveProgramResponse> {
        let subject = |it: &RemoveProgramRequest| format!("program {}", it.program);
        let (request, admitted) = self.audited(request, &REMOVE_PROGRAM, subject).await?;
        let response = program::remove(&self.shared, &request.program, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn require_approval(
        &self,
        request: Request<RequireApprovalRequest>,
    ) -> Reply<RequireApprovalResponse> {
        let subject = |it: &RequireApprovalRequest| {
            String::from(if it.required {
                "changes of programs need a second operator"
            } else {
                "one operator may change programs"
            })
        };
        let (request, admitted) = self.audited(request, &REQUIRE_APPROVAL, subject).await?;
        let response = changes::require_approval(&self.shared, request.required, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn verify(&self, request: Request<VerifyRequest>) -> Reply<VerifyResponse> {
        let admitted = self.admit_verification(&request).await?;
        let response = verify::verify(&self.shared, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    type RunVerificationStream = BoxStream<'static, Result<RunVerificationResponse, Status>>;

    async fn run_verification(
        &self,
        request: Request<Streaming<RunVerificationRequest>>,
    ) -> Reply<Self::RunVerificationStream> {
        let (metadata, extensions, saved) = request.into_parts();
        let request = Request::from_parts(metadata, extensions, ());
        let admitted = self.admit_verification(&request).await?;
        let events = verify::reports::start(self.shared.clone(), saved, admitted);
        Ok(Response::new(Box::pin(events)))
    }

    async fn accept_stock(
        &self,
        request: Request<admin::AcceptStockRequest>,
    ) -> Reply<admin::AcceptStockResponse> {
        let request = self.shared.screened(request);
        let (request, admitted) = self
            .audited(request, &ACCEPT_STOCK, accept_stock::describe)
            .await?;
        accept_stock::accept(&self.shared, request, admitted.deadline).await?;
        Ok(Response::new(admin::AcceptStockResponse {}))
    }

    type ListSetAsideStream = BoxStream<'static, Result<admin::ListSetAsideResponse, Status>>;

    async fn list_set_aside(
        &self,
        request: Request<admin::ListSetAsideRequest>,
    ) -> Reply<Self::ListSetAsideStream> {
        let subject = |_: &admin::ListSetAsideRequest| "all shards".to_owned();
        let (_, admitted) = self.audited(request, &LIST_SET_ASIDE, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        parse::require_version(&map, ClusterVersion::SIXTH, "")?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(records::list(report))))
    }

    async fn rebuild_records(
        &self,
        mut request: Request<admin::RebuildRecordsRequest>,
    ) -> Reply<admin::RebuildRecordsResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &REBUILD_RECORDS).await?;
        let (shared, deadline) = (&*self.shared, call.admitted.deadline);
        let wanted = records::Wanted::read(shared, id, request.into_inner(), deadline).await?;
        let admitted = call.record(shared, &wanted.subject()).await?;
        let rebuilt = records::rebuild(shared, &wanted, admitted.deadline).await?;
        Ok(Response::new(admin::RebuildRecordsResponse { rebuilt }))
    }

    async fn list_programs(
        &self,
        request: Request<ListProgramsRequest>,
    ) -> Reply<ListProgramsResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(program::list(&map)))
    }

    async fn get_program_version(
        &self,
        request: Request<admin::GetProgramVersionRequest>,
    ) -> Reply<admin::GetProgramVersionResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let found = program::version(&self.shared, &map, request.get_ref(), admitted.deadline);
        Ok(Response::new(found.await?))
    }

    async fn get_shadow_counts(
        &self,
        request: Request<GetShadowCountsRequest>,
    ) -> Reply<GetShadowCountsResponse> {
        let call = self.admit_report(&request, &GET_SHADOW_COUNTS).await?;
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
    ) -> Reply<SuspendSiteResponse> {
        let subject = |it: &SuspendSiteRequest| {
            let status = match (it.suspended, it.closed) {
                (_, true) => "closed",
                (true, false) => "suspended",
                (false, false) => "open",
            };
            format!("site {}: {status}", it.site_code)
        };
        let (request, admitted) = self.audited(request, &SUSPEND_SITE, subject).await?;
        let response = sites::suspend(&self.shared, request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn limit_sessions(
        &self,
        request: Request<LimitSessionsRequest>,
    ) -> Reply<LimitSessionsResponse> {
        let subject = |it: &LimitSessionsRequest| {
            let most = it.terminals_max;
            let most = most.map_or_else(|| "any number of".to_owned(), |most| most.to_string());
            let subject = format!("{most} terminals for sites of type {}", it.site_type);
            operations::marked_if_planned(subject, it.dry_run)
        };
        let (request, admitted) = self.audited(request, &LIMIT_SESSIONS, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = sessions::limit(&self.shared, &map, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn list_session_limits(
        &self,
        request: Request<ListSessionLimitsRequest>,
    ) -> Reply<ListSessionLimitsResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(sessions::list(&map)))
    }

    async fn forget_sessions(
        &self,
        request: Request<ForgetSessionsRequest>,
    ) -> Reply<ForgetSessionsResponse> {
        let subject = |it: &ForgetSessionsRequest| format!("site {}", it.site_code);
        let (request, admitted) = self.audited(request, &FORGET_SESSIONS, subject).await?;
        let response = sessions::forget(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn issue_vouchers(
        &self,
        request: Request<IssueVouchersRequest>,
    ) -> Reply<IssueVouchersResponse> {
        let subject = |it: &IssueVouchersRequest| format!("{} vouchers", it.count);
        let (request, _admitted) = self.audited(request, &ISSUE_VOUCHERS, subject).await?;
        let response = vouchers::issue(&self.shared, &request)?;
        Ok(Response::new(response))
    }

    type ListCitizenSalesStream = BoxStream<'static, Result<ListCitizenSalesResponse, Status>>;

    async fn list_citizen_sales(
        &self,
        mut request: Request<ListCitizenSalesRequest>,
    ) -> Reply<Self::ListCitizenSalesStream> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &LIST_CITIZEN_SALES).await?;
        let person = self
            .shared
            .person(id, &request.get_ref().program, call.admitted.deadline)
            .await?;
        let admitted = call.record(&self.shared, &subject(&person)).await?;
        Work::new(DeskAction::Lookup, &subject(&person))
            .begin(&self.shared, &admitted)
            .await?;
        let pages = citizen::list(self.shared.clone(), person, admitted);
        Ok(Response::new(Box::pin(pages)))
    }

    async fn correct_sale(
        &self,
        mut request: Request<CorrectSaleRequest>,
    ) -> Reply<CorrectSaleResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &CORRECT_SALE)
            .await?;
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
        Work::new(DeskAction::Correction, &subject)
            .begin(&self.shared, &admitted)
            .await?;
        let response = citizen::correct(&self.shared, &person, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn settle_sale(
        &self,
        mut request: Request<admin::SettleSaleRequest>,
    ) -> Reply<admin::SettleSaleResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &SETTLE_SALE)
            .await?;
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
        Work::new(DeskAction::Correction, &subject)
            .begin(&self.shared, &admitted)
            .await?;
        let response = citizen::settle(shared, &person, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn grant(
        &self,
        mut request: Request<admin::GrantRequest>,
    ) -> Reply<admin::GrantResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref(), &GRANT).await?;
        let response = grant::give(&self.shared, id, request.get_ref(), call).await?;
        Ok(Response::new(response))
    }

    async fn get_holder(
        &self,
        mut request: Request<admin::GetHolderRequest>,
    ) -> Reply<admin::GetHolderResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &GET_HOLDER).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = subject(&person);
        let admitted = call.record(shared, &subject).await?;
        Work::new(DeskAction::Lookup, &subject)
            .begin(shared, &admitted)
            .await?;
        let response = holder::get(shared, &person, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn set_register_row(
        &self,
        mut request: Request<admin::SetRegisterRowRequest>,
    ) -> Reply<admin::SetRegisterRowResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &SET_REGISTER_ROW)
            .await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let entitlement = holder::entitlement(shared, &request, call.admitted.deadline).await?;
        let subject = format!(
            "{}, {}: {}",
            subject(&person),
            holder::describe(&Statement::of(entitlement)),
            request.reason
        );
        let admitted = call.record(shared, &subject).await?;
        let response = holder::set(shared, &person, entitlement, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn correct_register_row(
        &self,
        mut request: Request<admin::CorrectRegisterRowRequest>,
    ) -> Reply<admin::CorrectRegisterRowResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &SET_REGISTER_ROW)
            .await?;
        let response = holder::correct(&self.shared, id, request.get_ref(), call).await?;
        Ok(Response::new(response))
    }

    async fn set_hold(
        &self,
        mut request: Request<admin::SetHoldRequest>,
    ) -> Reply<admin::SetHoldResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &SET_HOLD)
            .await?;
        let response = holder::set_hold(&self.shared, id, request.get_ref(), call).await?;
        Ok(Response::new(response))
    }

    async fn issue_cards(
        &self,
        mut request: Request<admin::IssueCardsRequest>,
    ) -> Reply<admin::IssueCardsResponse> {
        let ids = cards::take_ids(request.get_mut());
        let call = self.admit(&request, &ISSUE_CARDS).await?;
        let response = cards::issue(&self.shared, &request.get_ref().program, ids, call).await?;
        Ok(Response::new(response))
    }

    async fn block_cards(
        &self,
        mut request: Request<admin::BlockCardsRequest>,
    ) -> Reply<admin::BlockCardsResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &BLOCK_CARDS)
            .await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let subject = format!("{}: {}", subject(&person), request.reason);
        let admitted = call.record(shared, &subject).await?;
        let response = holder::block_cards(shared, &person, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn replace_card(
        &self,
        mut request: Request<admin::ReplaceCardRequest>,
    ) -> Reply<admin::ReplaceCardResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &REPLACE_CARD)
            .await?;
        let response = cards::replace(&self.shared, id, request.into_inner(), call).await?;
        Ok(Response::new(response))
    }

    async fn set_clock_back(
        &self,
        request: Request<SetClockBackRequest>,
    ) -> Reply<SetClockBackResponse> {
        let request = self.shared.screened(request);
        let subject = |it: &SetClockBackRequest| format!("shard {}: {}", it.shard, it.reason);
        let (request, admitted) = self.audited(request, &SET_CLOCK_BACK, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = clock::set_back(&self.shared, &map, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn plan_repair(&self, request: Request<PlanRepairRequest>) -> Reply<PlanRepairResponse> {
        let admitted = self.admit_reader(&request)?;
        let response = repair::plan(&self.shared, request.get_ref(), admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn repair_shards(
        &self,
        request: Request<RepairShardsRequest>,
    ) -> Reply<RepairShardsResponse> {
        let call = self.admit(&request, &REPAIR_SHARDS).await?;
        let response = repair::repair(&self.shared, request.get_ref(), &call.admitted).await?;
        Ok(Response::new(response))
    }

    async fn mend_repair(
        &self,
        request: Request<admin::MendRepairRequest>,
    ) -> Reply<admin::MendRepairResponse> {
        let subject = repair::describe_mending;
        let (request, admitted) = self.audited(request, &MEND_REPAIR, subject).await?;
        let response = repair::mend(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn refill_shard(
        &self,
        request: Request<RefillShardRequest>,
    ) -> Reply<RefillShardResponse> {
        let call = self.admit(&request, &REPAIR_SHARDS).await?;
        repair::refill(&self.shared, request.get_ref(), call.admitted.deadline).await?;
        Ok(Response::new(RefillShardResponse {}))
    }

    async fn review_large_sale(
        &self,
        mut request: Request<ReviewLargeSaleRequest>,
    ) -> Reply<ReviewLargeSaleResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self
            .admit_about(&mut request, id.as_ref(), &REVIEW_LARGE_SALE)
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
        let unnamed = || format!("{} at site {}", audit::UNNAMED, request.site_code);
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
        Work::new(DeskAction::Correction, &subject)
            .begin(&self.shared, &admitted)
            .await?;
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
    ) -> Reply<Self::ReportOverQuotaStream> {
        let call = self.admit_report(&request, &REPORT_OVER_QUOTA).await?;
        let sold = report::read_range(request.get_ref().from, request.get_ref().to)?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::over_quota(report, sold))))
    }

    type ReportIrregularStream = BoxStream<'static, Result<admin::ReportIrregularResponse, Status>>;

    async fn report_irregular(
        &self,
        request: Request<admin::ReportIrregularRequest>,
    ) -> Reply<Self::ReportIrregularStream> {
        let call = self.admit_report(&request, &REPORT_IRREGULAR).await?;
        let sold = report::read_range(request.get_ref().from, request.get_ref().to)?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        parse::require_version(&map, ClusterVersion::SIXTH, "")?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::irregular(report, sold))))
    }

    type ReportDailyStream = BoxStream<'static, Result<ReportDailyResponse, Status>>;

    async fn report_daily(
        &self,
        request: Request<ReportDailyRequest>,
    ) -> Reply<Self::ReportDailyStream> {
        let call = self.admit_report(&request, &REPORT_DAILY).await?;
        let request = request.into_inner();
        let subject = format!("program {}", request.program);
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let days = report::Days::read(&request, &map)?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::daily(report, days))))
    }

    type ReportUnsettledStream = BoxStream<'static, Result<admin::ReportUnsettledResponse, Status>>;

    async fn report_unsettled(
        &self,
        request: Request<admin::ReportUnsettledRequest>,
    ) -> Reply<Self::ReportUnsettledStream> {
        let call = self.admit_report(&request, &REPORT_UNSETTLED).await?;
        let (site, subject) = site_or_all(&request.get_ref().site_code)?;
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        parse::require_version(&map, ClusterVersion::SEVENTH, "")?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(report::unsettled(report, site).await?))
    }

    type ReportHelpDeskStream = BoxStream<'static, Result<admin::ReportHelpDeskResponse, Status>>;

    async fn report_help_desk(
        &self,
        request: Request<admin::ReportHelpDeskRequest>,
    ) -> Reply<Self::ReportHelpDeskStream> {
        let call = self.admit_report(&request, &REPORT_HELP_DESK).await?;
        let admitted = call.record(&self.shared, "all operators").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        parse::require_version(&map, ClusterVersion::SEVENTH, "")?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(report::help_desk(report, request.get_ref())?))
    }

    async fn get_help_desk_guards(
        &self,
        request: Request<admin::GetHelpDeskGuardsRequest>,
    ) -> Reply<admin::GetHelpDeskGuardsResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let guards = Some(desk::guards(&map));
        Ok(Response::new(admin::GetHelpDeskGuardsResponse { guards }))
    }

    async fn set_help_desk_guards(
        &self,
        request: Request<admin::SetHelpDeskGuardsRequest>,
    ) -> Reply<admin::SetHelpDeskGuardsResponse> {
        let call = self.admit(&request, &SET_HELP_DESK_GUARDS).await?;
        // A request without the field must not lift the guards.
        let guards = request
            .into_inner()
            .guards
            .ok_or_else(|| errors::invalid("guards", "is required"))?;
        desk::set_guards(&self.shared, guards, call).await?;
        Ok(Response::new(admin::SetHelpDeskGuardsResponse {}))
    }

    type ReportSitesStream = BoxStream<'static, Result<admin::ReportSitesResponse, Status>>;

    async fn report_sites(
        &self,
        request: Request<admin::ReportSitesRequest>,
    ) -> Reply<Self::ReportSitesStream> {
        let call = self.admit_report(&request, &REPORT_SITES).await?;
        let admin::ReportSitesRequest { period, site_code } = request.into_inner();
        let (site, subject) = site_or_all(&site_code)?;
        let admitted = call.record(&self.shared, &subject).await?;
        let period = period.unwrap_or_default();
        let wanted =
            statements::Wanted::read(&self.shared, &period, site, admitted.deadline).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(report::sites(report, wanted)))
    }

    async fn set_feed(
        &self,
        request: Request<admin::SetFeedRequest>,
    ) -> Reply<admin::SetFeedResponse> {
        let subject =
            |it: &admin::SetFeedRequest| String::from(if it.is_on { "on" } else { "off" });
        let (request, admitted) = self.audited(request, &SET_FEED, subject).await?;
        feed::set(&self.shared, request.is_on, admitted.deadline).await?;
        Ok(Response::new(admin::SetFeedResponse {}))
    }

    async fn get_feed(
        &self,
        request: Request<admin::GetFeedRequest>,
    ) -> Reply<admin::GetFeedResponse> {
        let admitted = self.admit_reader(&request)?;
        Ok(Response::new(
            feed::get(&self.shared, admitted.deadline).await?,
        ))
    }

    type CopyShardsStream = BoxStream<'static, Result<CopyShardsResponse, Status>>;

    async fn copy_shards(
        &self,
        request: Request<CopyShardsRequest>,
    ) -> Reply<Self::CopyShardsStream> {
        let call = self.admit(&request, &COPY_SHARDS).await?;
        let request = request.into_inner();
        if self.shared.is_being_restored() {
            let why = "a backup is being restored into this cluster: complete the restore first";
            return Err(errors::invalid("shards", why));
        }
        let subject = format!("{} shards, for a backup", request.shards.len());
        let admitted = call.record(&self.shared, &subject).await?;
        let rows = backup::copy(self.shared.clone(), request, admitted).await?;
        Ok(Response::new(Box::pin(rows)))
    }

    type FollowLogStream = BoxStream<'static, Result<FollowLogResponse, Status>>;

    async fn follow_log(&self, request: Request<FollowLogRequest>) -> Reply<Self::FollowLogStream> {
        let call = self.admit(&request, &FOLLOW_LOG).await?;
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
        request: Request<admin::RecordBackupRequest>,
    ) -> Reply<admin::RecordBackupResponse> {
        let subject = |it: &admin::RecordBackupRequest| format!("backup {}", it.backup);
        self.audited(request, &RECORD_BACKUP, subject).await?;
        Ok(Response::new(admin::RecordBackupResponse {}))
    }

    async fn report_archive(
        &self,
        request: Request<admin::ReportArchiveRequest>,
    ) -> Reply<admin::ReportArchiveResponse> {
        let call = self.admit(&request, &REPORT_ARCHIVE).await?;
        self.shared.auth.expiring.note(
            &call.admitted.operator,
            request.extensions().get(),
            self.shared.env(),
        );
        archive::report(&self.shared, request.into_inner(), call.admitted.deadline).await?;
        Ok(Response::new(admin::ReportArchiveResponse {}))
    }

    async fn expect_archive(
        &self,
        request: Request<admin::ExpectArchiveRequest>,
    ) -> Reply<admin::ExpectArchiveResponse> {
        let subject = |it: &admin::ExpectArchiveRequest| format!("expected: {}", it.expected);
        let (request, admitted) = self.audited(request, &EXPECT_ARCHIVE, subject).await?;
        archive::expect(&self.shared, request.expected, admitted.deadline).await?;
        Ok(Response::new(admin::ExpectArchiveResponse {}))
    }

    async fn list_keys(
        &self,
        request: Request<admin::ListKeysRequest>,
    ) -> Reply<admin::ListKeysResponse> {
        let _unrecorded = self.admit(&request, &LIST_KEYS).await?;
        let files = self.shared.auth.keys().files().into();
        Ok(Response::new(admin::ListKeysResponse { files }))
    }

    type RestoreBackupStream = BoxStream<'static, Result<RestoreBackupResponse, Status>>;

    async fn restore_backup(
        &self,
        request: Request<Streaming<RestoreBackupRequest>>,
    ) -> Reply<Self::RestoreBackupStream> {
        let call = self.admit(&request, &RESTORE_BACKUP).await?;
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
    ) -> Reply<Self::ListAuditStream> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request, &LIST_AUDIT).await?;
        let person = id.map(|id| self.shared.auth.pseudonyms(id)).transpose()?;
        let about = person
            .iter()
            .flatten()
            .last()
            .map_or("all entries", String::as_str);
        let admitted = call.record(&self.shared, about).await?;
        let after = request.get_ref().after;
        let entries = audit::list(self.shared.clone(), admitted, after, person).await?;
        Ok(Response::new(Box::pin(entries)))
    }

    async fn start_operation(
        &self,
        request: Request<StartOperationRequest>,
    ) -> Reply<StartOperationResponse> {
        let (request, admitted) = self
            .audited(request, &START_OPERATION, operations::subject)
            .await?;
        let response = operations::start(&self.shared, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn cancel_operation(
        &self,
        request: Request<CancelOperationRequest>,
    ) -> Reply<CancelOperationResponse> {
        let subject = |it: &CancelOperationRequest| format!("operation {}", it.number);
        let (request, admitted) = self.audited(request, &CANCEL_OPERATION, subject).await?;
        let response = operations::cancel(&self.shared, request.number, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_operations(
        &self,
        request: Request<ListOperationsRequest>,
    ) -> Reply<ListOperationsResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = operations::list(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    async fn get_admission(
        &self,
        request: Request<GetAdmissionRequest>,
    ) -> Reply<GetAdmissionResponse> {
        let _admitted = self.admit_reader(&request)?;
        let counts = self.shared.admission.counts();
        Ok(Response::new(self.shared.activity.completed(counts)))
    }

    async fn get_activity(
        &self,
        request: Request<GetActivityRequest>,
    ) -> Reply<GetActivityResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = activity::get(&self.shared, &map, request.get_ref(), admitted.deadline);
        Ok(Response::new(response.await?))
    }

    async fn list_quiet_tills(
        &self,
        request: Request<ListQuietTillsRequest>,
    ) -> Reply<ListQuietTillsResponse> {
        let subject = |_: &_| "all sites".to_owned();
        let (request, admitted) = self.audited(request, &LIST_QUIET_TILLS, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = activity::quiet_tills(&self.shared, &map, &request, admitted.deadline);
        Ok(Response::new(response.await))
    }

    async fn get_peppers(&self, request: Request<GetPeppersRequest>) -> Reply<GetPeppersResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let peppers = Some(pepper::get(&self.shared, &map));
        Ok(Response::new(GetPeppersResponse { peppers }))
    }

    async fn replace_pepper(
        &self,
        request: Request<ReplacePepperRequest>,
    ) -> Reply<ReplacePepperResponse> {
        let call = self.admit(&request, &REPLACE_PEPPER).await?;
        let name = pepper::own(&self.shared, "name", &request.get_ref().name)?;
        let admitted = call.record(&self.shared, &format!("pepper {name}")).await?;
        let peppers = Some(pepper::replace(&self.shared, name, &admitted).await?);
        Ok(Response::new(ReplacePepperResponse { peppers }))
    }

    async fn retire_pepper(
        &self,
        request: Request<RetirePepperRequest>,
    ) -> Reply<RetirePepperResponse> {
        let (request, admitted) = self
            .audited(request, &RETIRE_PEPPER, pepper::describe_retirement)
            .await?;
        let peppers = Some(pepper::retire(&self.shared, &request, &admitted).await?);
        Ok(Response::new(RetirePepperResponse { peppers }))
    }

    async fn get_upgrade(&self, request: Request<GetUpgradeRequest>) -> Reply<GetUpgradeResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let upgrade = Some(upgrade::get(&map));
        Ok(Response::new(GetUpgradeResponse { upgrade }))
    }

    async fn hold_upgrade(
        &self,
        request: Request<HoldUpgradeRequest>,
    ) -> Reply<HoldUpgradeResponse> {
        let subject = |it: &HoldUpgradeRequest| {
            String::from(if it.held {
                "the cluster version rises only when an upgrade is finished"
            } else {
                "the cluster version rises by itself"
            })
        };
        let (request, admitted) = self.audited(request, &HOLD_UPGRADE, subject).await?;
        let change = SettingChange::HoldVersion { held: request.held };
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(HoldUpgradeResponse { upgrade }))
    }

    async fn found_cluster(
        &self,
        request: Request<FoundClusterRequest>,
    ) -> Reply<FoundClusterResponse> {
        let operator = self.shared.auth.operator(&request)?;
        // There may be no audit log yet for a refusal.
        if !FOUND_CLUSTER.is_held_by(&operator) {
            return Err(errors::operator_role(FOUND_CLUSTER.roles));
        }
        let admitted = self.admit_operator(&request, operator)?;
        Ok(Response::new(
            founding::found(&self.shared, &admitted).await,
        ))
    }

    async fn finish_upgrade(
        &self,
        request: Request<FinishUpgradeRequest>,
    ) -> Reply<FinishUpgradeResponse> {
        let subject = |_: &_| "the cluster version".to_owned();
        let (_, admitted) = self.audited(request, &FINISH_UPGRADE, subject).await?;
        let change = SettingChange::FinishUpgrade;
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(FinishUpgradeResponse { upgrade }))
    }
}
