//! The handler of each method: it admits the call, says what the audit log is to record, and passes the call on to its module.

use futures_util::{StreamExt as _, TryStreamExt as _, stream::BoxStream};
use quorate_gateway_access::{auth::take_id, errors};
use quorate_gateway_api::{parse, service::statements};
use quorate_proto::{
    admin::{self, admin_server::Admin},
    cluster::SettingChange,
    desk::DeskAction,
    ids::SiteCode,
    register::statement::Statement,
};
use tonic::{Request, Response, Status, Streaming};

use crate::{
    AdminService, accept_stock, activity, archive, audit, backup, cards, changes, citizen, clock,
    desk::{self, Work},
    devices, feed, fleet, founding, grant, holder, log, operations, pepper, placement, program,
    records, register, repair,
    report::{self, Report},
    sessions, site_list, sites, status, subject, upgrade, verify, vouchers,
};

type Reply<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Admin for AdminService {
    async fn get_status(
        &self,
        request: Request<admin::GetStatusRequest>,
    ) -> Reply<admin::GetStatusResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = status::get(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    type ImportSitesStream = BoxStream<'static, Result<admin::ImportSitesResponse, Status>>;

    async fn import_sites(
        &self,
        request: Request<Streaming<admin::ImportSitesRequest>>,
    ) -> Reply<Self::ImportSitesStream> {
        let call = self.admit(&request).await?;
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
        let call = self.admit(&request).await?;
        let requests = request.into_inner();
        let responses = register::legacy::import(self.shared.clone(), requests, call).await?;
        Ok(Response::new(responses))
    }

    async fn begin_import(
        &self,
        request: Request<admin::BeginImportRequest>,
    ) -> Reply<admin::BeginImportResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request).await?;
        let import = Some(register::imports::begin(&self.shared, request.get_ref(), call).await?);
        Ok(Response::new(admin::BeginImportResponse { import }))
    }

    type ImportRowsStream = BoxStream<'static, Result<admin::ImportRowsResponse, Status>>;

    async fn import_rows(
        &self,
        request: Request<Streaming<admin::ImportRowsRequest>>,
    ) -> Reply<Self::ImportRowsStream> {
        let call = self.admit(&request).await?;
        let requests = request
            .into_inner()
            .map_ok(admin::ImportHolderRowsRequest::from);
        let responses = register::numbered::import(self.shared.clone(), requests.boxed(), call);
        Ok(Response::new(responses.await?))
    }

    type ImportHolderRowsStream = Self::ImportRowsStream;

    async fn import_holder_rows(
        &self,
        request: Request<Streaming<admin::ImportHolderRowsRequest>>,
    ) -> Reply<Self::ImportHolderRowsStream> {
        let call = self.admit(&request).await?;
        let requests = request.into_inner().boxed();
        let responses = register::numbered::import(self.shared.clone(), requests, call).await?;
        Ok(Response::new(responses))
    }

    async fn end_lacking(
        &self,
        request: Request<admin::EndLackingRequest>,
    ) -> Reply<admin::EndLackingResponse> {
        let call = self.admit(&request).await?;
        let import = register::scan::end_lacking(&self.shared, request.get_ref(), call).await?;
        let import = Some(import);
        Ok(Response::new(admin::EndLackingResponse { import }))
    }

    async fn undo_import(
        &self,
        request: Request<admin::UndoImportRequest>,
    ) -> Reply<admin::UndoImportResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request).await?;
        let import = Some(register::scan::undo(&self.shared, request.get_ref(), call).await?);
        Ok(Response::new(admin::UndoImportResponse { import }))
    }

    async fn list_imports(
        &self,
        request: Request<admin::ListImportsRequest>,
    ) -> Reply<admin::ListImportsResponse> {
        let call = self.admit(&request).await?;
        call.check_version(&self.shared).await?;
        let list = register::imports::list(&self.shared, request.get_ref(), &call.admitted);
        Ok(Response::new(list.await?))
    }

    async fn count_register(
        &self,
        request: Request<admin::CountRegisterRequest>,
    ) -> Reply<admin::CountRegisterResponse> {
        let call = self.admit(&request).await?;
        let counted = register::scan::count(&self.shared, request.get_ref(), &call.admitted);
        Ok(Response::new(counted.await?))
    }

    async fn set_import_guards(
        &self,
        request: Request<admin::SetImportGuardsRequest>,
    ) -> Reply<admin::SetImportGuardsResponse> {
        let subject = register::imports::describe_guards;
        let (request, admitted) = self.audited(request, subject).await?;
        let guards = Some(register::imports::set_guards(&self.shared, &request, &admitted).await?);
        Ok(Response::new(admin::SetImportGuardsResponse { guards }))
    }

    type ListSitesStream = BoxStream<'static, Result<admin::ListSitesResponse, Status>>;

    async fn list_sites(
        &self,
        request: Request<admin::ListSitesRequest>,
    ) -> Reply<Self::ListSitesStream> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(Box::pin(site_list::list(
            &self.shared,
            &map,
            &request.get_ref().site_code,
        )?)))
    }

    async fn enroll_device(
        &self,
        request: Request<admin::EnrollDeviceRequest>,
    ) -> Reply<admin::EnrollDeviceResponse> {
        let request = self.shared.screened(request);
        let subject = |it: &admin::EnrollDeviceRequest| {
            let subject = format!("device {} of site {}", it.device_id, it.site_code);
            match &*it.replace_reason {
                "" => subject,
                reason => format!("{subject}, replacing its key: {reason}"),
            }
        };
        let (request, admitted) = self.audited(request, subject).await?;
        let response = sites::enroll(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn issue_enrollment_code(
        &self,
        request: Request<admin::IssueEnrollmentCodeRequest>,
    ) -> Reply<admin::IssueEnrollmentCodeResponse> {
        let subject = |it: &admin::IssueEnrollmentCodeRequest| format!("site {}", it.site_code);
        let (request, admitted) = self.audited(request, subject).await?;
        let issued = fleet::legacy::issue_one(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(issued))
    }

    async fn issue_enrollment_codes(
        &self,
        request: Request<admin::IssueEnrollmentCodesRequest>,
    ) -> Reply<admin::IssueEnrollmentCodesResponse> {
        let subject = |it: &admin::IssueEnrollmentCodesRequest| {
            fleet::subject(it.sites.iter().map(|site| &*site.site_code))
        };
        let (request, admitted) = self.audited(request, subject).await?;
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
        let (request, admitted) = self.audited(request, subject).await?;
        let withdrawn = fleet::withdraw(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(withdrawn))
    }

    type ReportTillsStream = BoxStream<'static, Result<admin::ReportTillsResponse, Status>>;

    async fn report_tills(
        &self,
        request: Request<admin::ReportTillsRequest>,
    ) -> Reply<Self::ReportTillsStream> {
        let call = self.admit(&request).await?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        let sites = fleet::report(report, self.shared.env().unix_ms());
        Ok(Response::new(Box::pin(sites)))
    }

    async fn list_devices(
        &self,
        request: Request<admin::ListDevicesRequest>,
    ) -> Reply<admin::ListDevicesResponse> {
        let subject = |it: &admin::ListDevicesRequest| format!("site {}", it.site_code);
        let (request, admitted) = self.audited(request, subject).await?;
        let response = devices::list(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn revoke_device(
        &self,
        request: Request<admin::RevokeDeviceRequest>,
    ) -> Reply<admin::RevokeDeviceResponse> {
        let request = self.shared.screened(request);
        let call = self.admit(&request).await?;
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
        request: Request<admin::AcceptDeviceSlipsRequest>,
    ) -> Reply<admin::AcceptDeviceSlipsResponse> {
        let subject = |it: &admin::AcceptDeviceSlipsRequest| {
            format!("device {} of site {}", it.device_id, it.site_code)
        };
        let (request, admitted) = self.audited(request, subject).await?;
        let response = devices::accept_slips(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn put_program(
        &self,
        request: Request<admin::PutProgramRequest>,
    ) -> Reply<admin::PutProgramResponse> {
        let subject = |it: &admin::PutProgramRequest| program::subject(Some(it));
        let (request, admitted) = self.audited(request, subject).await?;
        let response = program::put_plain(&self.shared, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn put_supplemented_program(
        &self,
        request: Request<admin::PutSupplementedProgramRequest>,
    ) -> Reply<admin::PutProgramResponse> {
        let subject =
            |it: &admin::PutSupplementedProgramRequest| program::subject(it.request.as_ref());
        let (put, admitted) = self.audited(request, subject).await?;
        let (request, supplement) = (put.request.unwrap_or_default(), put.supplement.as_ref());
        let response = program::put(&self.shared, request, supplement, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_changes(
        &self,
        request: Request<admin::ListChangesRequest>,
    ) -> Reply<admin::ListChangesResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(changes::list(&map)))
    }

    async fn approve_change(
        &self,
        request: Request<admin::ApproveChangeRequest>,
    ) -> Reply<admin::ApproveChangeResponse> {
        let subject = |it: &admin::ApproveChangeRequest| format!("change {}", it.number);
        let (request, admitted) = self.audited(request, subject).await?;
        changes::approve(&self.shared, request.number, &admitted).await?;
        Ok(Response::new(admin::ApproveChangeResponse {}))
    }

    async fn discard_change(
        &self,
        request: Request<admin::DiscardChangeRequest>,
    ) -> Reply<admin::DiscardChangeResponse> {
        let subject = |it: &admin::DiscardChangeRequest| format!("change {}", it.number);
        let (request, admitted) = self.audited(request, subject).await?;
        changes::discard(&self.shared, request.number, admitted.deadline).await?;
        Ok(Response::new(admin::DiscardChangeResponse {}))
    }

    async fn set_default_program(
        &self,
        request: Request<admin::SetDefaultProgramRequest>,
    ) -> Reply<admin::SetDefaultProgramResponse> {
        let subject = |it: &admin::SetDefaultProgramRequest| format!("program {}", it.program);
        let (request, admitted) = self.audited(request, subject).await?;
        let response = program::set_default(&self.shared, &request.program, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn remove_program(
        &self,
        request: Request<admin::RemoveProgramRequest>,
    ) -> Reply<admin::RemoveProgramResponse> {
        let subject = |it: &admin::RemoveProgramRequest| format!("program {}", it.program);
        let (request, admitted) = self.audited(request, subject).await?;
        let response = program::remove(&self.shared, &request.program, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn require_approval(
        &self,
        request: Request<admin::RequireApprovalRequest>,
    ) -> Reply<admin::RequireApprovalResponse> {
        let subject = |it: &admin::RequireApprovalRequest| {
            String::from(if it.required {
                "changes of programs need a second operator"
            } else {
                "one operator may change programs"
            })
        };
        let (request, admitted) = self.audited(request, subject).await?;
        let response = changes::require_approval(&self.shared, request.required, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn verify(&self, request: Request<admin::VerifyRequest>) -> Reply<admin::VerifyResponse> {
        let admitted = self.admit_verification(&request).await?;
        let response = verify::verify(&self.shared, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    type RunVerificationStream = BoxStream<'static, Result<admin::RunVerificationResponse, Status>>;

    async fn run_verification(
        &self,
        request: Request<Streaming<admin::RunVerificationRequest>>,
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
        let (request, admitted) = self.audited(request, accept_stock::describe).await?;
        accept_stock::accept(&self.shared, request, admitted.deadline).await?;
        Ok(Response::new(admin::AcceptStockResponse {}))
    }

    type ListSetAsideStream = BoxStream<'static, Result<admin::ListSetAsideResponse, Status>>;

    async fn list_set_aside(
        &self,
        request: Request<admin::ListSetAsideRequest>,
    ) -> Reply<Self::ListSetAsideStream> {
        let subject = |_: &admin::ListSetAsideRequest| "all shards".to_owned();
        let (_, admitted) = self.audited(request, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(records::list(report))))
    }

    async fn rebuild_records(
        &self,
        mut request: Request<admin::RebuildRecordsRequest>,
    ) -> Reply<admin::RebuildRecordsResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request).await?;
        let (shared, deadline) = (&*self.shared, call.admitted.deadline);
        let wanted = records::Wanted::read(shared, id, request.into_inner(), deadline).await?;
        let admitted = call.record(shared, &wanted.subject()).await?;
        let rebuilt = records::rebuild(shared, &wanted, admitted.deadline).await?;
        Ok(Response::new(admin::RebuildRecordsResponse { rebuilt }))
    }

    async fn list_programs(
        &self,
        request: Request<admin::ListProgramsRequest>,
    ) -> Reply<admin::ListProgramsResponse> {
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
        request: Request<admin::GetShadowCountsRequest>,
    ) -> Reply<admin::GetShadowCountsResponse> {
        let call = self.admit(&request).await?;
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
        request: Request<admin::SuspendSiteRequest>,
    ) -> Reply<admin::SuspendSiteResponse> {
        let subject = |it: &admin::SuspendSiteRequest| {
            let status = match (it.suspended, it.closed) {
                (_, true) => "closed",
                (true, false) => "suspended",
                (false, false) => "open",
            };
            format!("site {}: {status}", it.site_code)
        };
        let (request, admitted) = self.audited(request, subject).await?;
        let response = sites::suspend(&self.shared, request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn limit_sessions(
        &self,
        request: Request<admin::LimitSessionsRequest>,
    ) -> Reply<admin::LimitSessionsResponse> {
        let subject = |it: &admin::LimitSessionsRequest| {
            let most = it.terminals_max;
            let most = most.map_or_else(|| "any number of".to_owned(), |most| most.to_string());
            let subject = format!("{most} terminals for sites of type {}", it.site_type);
            operations::marked_if_planned(subject, it.dry_run)
        };
        let (request, admitted) = self.audited(request, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = sessions::limit(&self.shared, &map, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn list_session_limits(
        &self,
        request: Request<admin::ListSessionLimitsRequest>,
    ) -> Reply<admin::ListSessionLimitsResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        Ok(Response::new(sessions::list(&map)))
    }

    async fn forget_sessions(
        &self,
        request: Request<admin::ForgetSessionsRequest>,
    ) -> Reply<admin::ForgetSessionsResponse> {
        let subject = |it: &admin::ForgetSessionsRequest| format!("site {}", it.site_code);
        let (request, admitted) = self.audited(request, subject).await?;
        let response = sessions::forget(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn issue_vouchers(
        &self,
        request: Request<admin::IssueVouchersRequest>,
    ) -> Reply<admin::IssueVouchersResponse> {
        let subject = |it: &admin::IssueVouchersRequest| format!("{} vouchers", it.count);
        let (request, _admitted) = self.audited(request, subject).await?;
        let response = vouchers::issue(&self.shared, &request)?;
        Ok(Response::new(response))
    }

    type ListCitizenSalesStream =
        BoxStream<'static, Result<admin::ListCitizenSalesResponse, Status>>;

    async fn list_citizen_sales(
        &self,
        mut request: Request<admin::ListCitizenSalesRequest>,
    ) -> Reply<Self::ListCitizenSalesStream> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request).await?;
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
        mut request: Request<admin::CorrectSaleRequest>,
    ) -> Reply<admin::CorrectSaleResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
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
        let call = self.admit_about(&mut request, id.as_ref()).await?;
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
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let response = grant::give(&self.shared, id, request.get_ref(), call).await?;
        Ok(Response::new(response))
    }

    async fn get_holder(
        &self,
        mut request: Request<admin::GetHolderRequest>,
    ) -> Reply<admin::GetHolderResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request).await?;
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
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let (shared, request) = (&*self.shared, request.into_inner());
        let person = shared
            .person(id, &request.program, call.admitted.deadline)
            .await?;
        let entitlement =
            holder::legacy::entitlement(shared, &request, call.admitted.deadline).await?;
        let subject = format!(
            "{}, {}: {}",
            subject(&person),
            holder::describe(&Statement::of(entitlement)),
            request.reason
        );
        let admitted = call.record(shared, &subject).await?;
        let response = holder::legacy::set(shared, &person, entitlement, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn correct_register_row(
        &self,
        mut request: Request<admin::CorrectRegisterRowRequest>,
    ) -> Reply<admin::CorrectRegisterRowResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let response = holder::correct(&self.shared, id, request.get_ref(), None, call).await?;
        Ok(Response::new(response))
    }

    async fn correct_holder_row(
        &self,
        mut request: Request<admin::CorrectHolderRowRequest>,
    ) -> Reply<admin::CorrectRegisterRowResponse> {
        let additions = request.get_mut().additions.take();
        let mut request = request.map(|it| it.correction.unwrap_or_default());
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let corrected = holder::correct(&self.shared, id, request.get_ref(), additions, call);
        Ok(Response::new(corrected.await?))
    }

    async fn set_hold(
        &self,
        mut request: Request<admin::SetHoldRequest>,
    ) -> Reply<admin::SetHoldResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let response = holder::set_hold(&self.shared, id, request.get_ref(), call).await?;
        Ok(Response::new(response))
    }

    async fn issue_cards(
        &self,
        mut request: Request<admin::IssueCardsRequest>,
    ) -> Reply<admin::IssueCardsResponse> {
        let ids = cards::take_ids(request.get_mut());
        let call = self.admit(&request).await?;
        let response = cards::issue(&self.shared, &request.get_ref().program, ids, call).await?;
        Ok(Response::new(response))
    }

    async fn block_cards(
        &self,
        mut request: Request<admin::BlockCardsRequest>,
    ) -> Reply<admin::BlockCardsResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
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
        let call = self.admit_about(&mut request, id.as_ref()).await?;
        let response = cards::replace(&self.shared, id, request.into_inner(), call).await?;
        Ok(Response::new(response))
    }

    async fn set_clock_back(
        &self,
        request: Request<admin::SetClockBackRequest>,
    ) -> Reply<admin::SetClockBackResponse> {
        let request = self.shared.screened(request);
        let subject =
            |it: &admin::SetClockBackRequest| format!("shard {}: {}", it.shard, it.reason);
        let (request, admitted) = self.audited(request, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = clock::set_back(&self.shared, &map, request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn plan_repair(
        &self,
        request: Request<admin::PlanRepairRequest>,
    ) -> Reply<admin::PlanRepairResponse> {
        let admitted = self.admit_reader(&request).await?;
        let response = repair::plan(&self.shared, request.get_ref(), admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn repair_shards(
        &self,
        request: Request<admin::RepairShardsRequest>,
    ) -> Reply<admin::RepairShardsResponse> {
        let call = self.admit(&request).await?;
        let response = repair::repair(&self.shared, request.get_ref(), &call.admitted).await?;
        Ok(Response::new(response))
    }

    async fn mend_repair(
        &self,
        request: Request<admin::MendRepairRequest>,
    ) -> Reply<admin::MendRepairResponse> {
        let subject = repair::describe_mending;
        let (request, admitted) = self.audited(request, subject).await?;
        let response = repair::mend(&self.shared, &request, admitted.deadline).await?;
        Ok(Response::new(response))
    }

    async fn refill_shard(
        &self,
        request: Request<admin::RefillShardRequest>,
    ) -> Reply<admin::RefillShardResponse> {
        let call = self.admit(&request).await?;
        repair::refill(&self.shared, request.get_ref(), call.admitted.deadline).await?;
        Ok(Response::new(admin::RefillShardResponse {}))
    }

    async fn review_large_sale(
        &self,
        mut request: Request<admin::ReviewLargeSaleRequest>,
    ) -> Reply<admin::ReviewLargeSaleResponse> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit_about(&mut request, id.as_ref()).await?;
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

    type ReportOverQuotaStream = BoxStream<'static, Result<admin::ReportOverQuotaResponse, Status>>;

    async fn report_over_quota(
        &self,
        request: Request<admin::ReportOverQuotaRequest>,
    ) -> Reply<Self::ReportOverQuotaStream> {
        let call = self.admit(&request).await?;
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
        let call = self.admit(&request).await?;
        let sold = report::read_range(request.get_ref().from, request.get_ref().to)?;
        let admitted = call.record(&self.shared, "all sites").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(Box::pin(report::irregular(report, sold))))
    }

    type ReportDailyStream = BoxStream<'static, Result<admin::ReportDailyResponse, Status>>;

    async fn report_daily(
        &self,
        request: Request<admin::ReportDailyRequest>,
    ) -> Reply<Self::ReportDailyStream> {
        let call = self.admit(&request).await?;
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
        let call = self.admit(&request).await?;
        let (site, subject) = site_or_all(&request.get_ref().site_code)?;
        let admitted = call.record(&self.shared, &subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        Ok(Response::new(report::unsettled(report, site).await?))
    }

    type ReportHelpDeskStream = BoxStream<'static, Result<admin::ReportHelpDeskResponse, Status>>;

    async fn report_help_desk(
        &self,
        request: Request<admin::ReportHelpDeskRequest>,
    ) -> Reply<Self::ReportHelpDeskStream> {
        let call = self.admit(&request).await?;
        let admitted = call.record(&self.shared, "all operators").await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let report = Report::new(self.shared.clone(), admitted, &map);
        let days = report::help_desk(report, request.get_ref()).await?;
        Ok(Response::new(days))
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
        let call = self.admit(&request).await?;
        // A request without the field must not lift the guards.
        let guards = request
            .into_inner()
            .guards
            .ok_or_else(|| errors::invalid("guards", "is required"))?;
        desk::set_guards(&self.shared, guards, call).await?;
        Ok(Response::new(admin::SetHelpDeskGuardsResponse {}))
    }

    async fn set_portal(
        &self,
        request: Request<admin::SetPortalRequest>,
    ) -> Reply<admin::SetPortalResponse> {
        let call = self.admit(&request).await?;
        let portal = request.into_inner().portal.unwrap_or_default();
        crate::portals::set(&self.shared, &portal, call).await?;
        Ok(Response::new(admin::SetPortalResponse {}))
    }

    async fn list_portals(
        &self,
        request: Request<admin::ListPortalsRequest>,
    ) -> Reply<admin::ListPortalsResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let portals = crate::portals::list(&map);
        Ok(Response::new(admin::ListPortalsResponse { portals }))
    }

    type ReportSitesStream = BoxStream<'static, Result<admin::ReportSitesResponse, Status>>;

    async fn report_sites(
        &self,
        request: Request<admin::ReportSitesRequest>,
    ) -> Reply<Self::ReportSitesStream> {
        let call = self.admit(&request).await?;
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
        let (request, admitted) = self.audited(request, subject).await?;
        feed::set(&self.shared, request.is_on, admitted.deadline).await?;
        Ok(Response::new(admin::SetFeedResponse {}))
    }

    async fn get_feed(
        &self,
        request: Request<admin::GetFeedRequest>,
    ) -> Reply<admin::GetFeedResponse> {
        let admitted = self.admit_reader(&request).await?;
        Ok(Response::new(
            feed::get(&self.shared, admitted.deadline).await?,
        ))
    }

    type CopyShardsStream = BoxStream<'static, Result<admin::CopyShardsResponse, Status>>;

    async fn copy_shards(
        &self,
        request: Request<admin::CopyShardsRequest>,
    ) -> Reply<Self::CopyShardsStream> {
        let call = self.admit(&request).await?;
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

    type FollowLogStream = BoxStream<'static, Result<admin::FollowLogResponse, Status>>;

    async fn follow_log(
        &self,
        request: Request<admin::FollowLogRequest>,
    ) -> Reply<Self::FollowLogStream> {
        let call = self.admit(&request).await?;
        call.check_version(&self.shared).await?;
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
        self.audited(request, subject).await?;
        Ok(Response::new(admin::RecordBackupResponse {}))
    }

    async fn report_archive(
        &self,
        request: Request<admin::ReportArchiveRequest>,
    ) -> Reply<admin::ReportArchiveResponse> {
        let call = self.admit(&request).await?;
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
        let (request, admitted) = self.audited(request, subject).await?;
        archive::expect(&self.shared, request.expected, admitted.deadline).await?;
        Ok(Response::new(admin::ExpectArchiveResponse {}))
    }

    async fn list_keys(
        &self,
        request: Request<admin::ListKeysRequest>,
    ) -> Reply<admin::ListKeysResponse> {
        let _unrecorded = self.admit(&request).await?;
        let files = self.shared.auth.keys().files().into();
        Ok(Response::new(admin::ListKeysResponse { files }))
    }

    type RestoreBackupStream = BoxStream<'static, Result<admin::RestoreBackupResponse, Status>>;

    async fn restore_backup(
        &self,
        request: Request<Streaming<admin::RestoreBackupRequest>>,
    ) -> Reply<Self::RestoreBackupStream> {
        let call = self.admit(&request).await?;
        let mut steps = request.into_inner();
        let start = backup::start(&mut steps).await?;
        let subject = format!("backup {}", start.backup);
        let admitted = call.record(&self.shared, &subject).await?;
        let backup = backup::begin(&self.shared, &start, &admitted).await?;
        let answers = backup::restore(self.shared.clone(), steps, admitted, backup);
        Ok(Response::new(Box::pin(answers)))
    }

    type ListAuditStream = BoxStream<'static, Result<admin::ListAuditResponse, Status>>;

    async fn list_audit(
        &self,
        mut request: Request<admin::ListAuditRequest>,
    ) -> Reply<Self::ListAuditStream> {
        let id = take_id(&mut request.get_mut().citizen);
        let call = self.admit(&request).await?;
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
        request: Request<admin::StartOperationRequest>,
    ) -> Reply<admin::StartOperationResponse> {
        let (request, admitted) = self.audited(request, operations::subject).await?;
        let response = operations::start(&self.shared, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn set_placement(
        &self,
        request: Request<admin::SetPlacementRequest>,
    ) -> Reply<admin::SetPlacementResponse> {
        let (request, admitted) = self.audited(request, placement::subject).await?;
        let response = placement::set(&self.shared, &request, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn cancel_operation(
        &self,
        request: Request<admin::CancelOperationRequest>,
    ) -> Reply<admin::CancelOperationResponse> {
        let subject = |it: &admin::CancelOperationRequest| format!("operation {}", it.number);
        let (request, admitted) = self.audited(request, subject).await?;
        let response = operations::cancel(&self.shared, request.number, &admitted).await?;
        Ok(Response::new(response))
    }

    async fn list_operations(
        &self,
        request: Request<admin::ListOperationsRequest>,
    ) -> Reply<admin::ListOperationsResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = operations::list(&self.shared, &map, admitted.deadline).await;
        Ok(Response::new(response))
    }

    async fn get_admission(
        &self,
        request: Request<admin::GetAdmissionRequest>,
    ) -> Reply<admin::GetAdmissionResponse> {
        let _admitted = self.admit_reader(&request).await?;
        let counts = self.shared.admission.counts();
        Ok(Response::new(self.shared.activity.completed(counts)))
    }

    async fn get_activity(
        &self,
        request: Request<admin::GetActivityRequest>,
    ) -> Reply<admin::GetActivityResponse> {
        let (admitted, map) = self.admit_to_map(&request).await?;
        let response = activity::get(&self.shared, &map, request.get_ref(), admitted.deadline);
        Ok(Response::new(response.await?))
    }

    async fn list_quiet_tills(
        &self,
        request: Request<admin::ListQuietTillsRequest>,
    ) -> Reply<admin::ListQuietTillsResponse> {
        let subject = |_: &_| "all sites".to_owned();
        let (request, admitted) = self.audited(request, subject).await?;
        let map = self.shared.shard_map(admitted.deadline).await?;
        let response = activity::quiet_tills(&self.shared, &map, &request, admitted.deadline);
        Ok(Response::new(response.await))
    }

    async fn get_peppers(
        &self,
        request: Request<admin::GetPeppersRequest>,
    ) -> Reply<admin::GetPeppersResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let peppers = Some(pepper::get(&self.shared, &map));
        Ok(Response::new(admin::GetPeppersResponse { peppers }))
    }

    async fn replace_pepper(
        &self,
        request: Request<admin::ReplacePepperRequest>,
    ) -> Reply<admin::ReplacePepperResponse> {
        let call = self.admit(&request).await?;
        let name = pepper::own(&self.shared, "name", &request.get_ref().name)?;
        let admitted = call.record(&self.shared, &format!("pepper {name}")).await?;
        let peppers = Some(pepper::replace(&self.shared, name, &admitted).await?);
        Ok(Response::new(admin::ReplacePepperResponse { peppers }))
    }

    async fn retire_pepper(
        &self,
        request: Request<admin::RetirePepperRequest>,
    ) -> Reply<admin::RetirePepperResponse> {
        let (request, admitted) = self.audited(request, pepper::describe_retirement).await?;
        let peppers = Some(pepper::retire(&self.shared, &request, &admitted).await?);
        Ok(Response::new(admin::RetirePepperResponse { peppers }))
    }

    async fn get_upgrade(
        &self,
        request: Request<admin::GetUpgradeRequest>,
    ) -> Reply<admin::GetUpgradeResponse> {
        let (_admitted, map) = self.admit_to_map(&request).await?;
        let upgrade = Some(upgrade::get(&map));
        Ok(Response::new(admin::GetUpgradeResponse { upgrade }))
    }

    async fn hold_upgrade(
        &self,
        request: Request<admin::HoldUpgradeRequest>,
    ) -> Reply<admin::HoldUpgradeResponse> {
        let subject =
            |_: &_| "the cluster version rises only when an upgrade is finished".to_owned();
        let (request, admitted) = self.audited(request, subject).await?;
        if !request.held {
            let why = "must be true: only FinishUpgrade raises the cluster version";
            return Err(errors::invalid("held", why));
        }
        let change = SettingChange::HoldVersion { held: true };
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(admin::HoldUpgradeResponse { upgrade }))
    }

    async fn found_cluster(
        &self,
        request: Request<admin::FoundClusterRequest>,
    ) -> Reply<admin::FoundClusterResponse> {
        let admitted = self.admit(&request).await?.admitted;
        Ok(Response::new(
            founding::found(&self.shared, &admitted).await,
        ))
    }

    async fn finish_upgrade(
        &self,
        request: Request<admin::FinishUpgradeRequest>,
    ) -> Reply<admin::FinishUpgradeResponse> {
        let subject = |_: &_| "the cluster version".to_owned();
        let (_, admitted) = self.audited(request, subject).await?;
        let change = SettingChange::FinishUpgrade;
        let upgrade = Some(upgrade::change(&self.shared, change, &admitted).await?);
        Ok(Response::new(admin::FinishUpgradeResponse { upgrade }))
    }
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
