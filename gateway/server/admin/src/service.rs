//! The table of the operators' methods: how each call is admitted, and which handler answers it.

use quorate_gateway_access::auth::take_id;
use quorate_proto::admin::*;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    AdminService, Responses, accept_stock, activity, archive, audit, backup, cards, changes,
    citizen, clock, desk, devices, feed, fleet, founding, grant, holder, log, operations, pepper,
    placement, portals, program, records, register, repair, report, sessions, site_list, sites,
    status, upgrade, verify, vouchers,
};

/// Admits a call in the way that its row names, and runs the handler.
///
/// The handler of a call that needs a role gets it [unrecorded](crate::Unrecorded), and knows the subject for the audit log. IDs leave
/// the request before anything can fail, so that they are overwritten however the call ends.
macro_rules! handle {
    // Any operator reads the cluster view.
    (view, $service:ident, $request:ident, $handler:path) => {{
        let admitted = $service.admit_reader(&$request)?;
        Ok($handler(&*$service.shared.shard_map(admitted.deadline).await?))
    }};
    // Any operator reads what shows no sales.
    (reader, $service:ident, $request:ident, $handler:path) => {{
        let admitted = $service.admit_reader(&$request)?;
        $handler(&$service.shared, $request.into_inner(), admitted).await
    }};
    // An operator with a role for the method.
    (operator, $service:ident, $request:ident, $handler:path $(, $ids:ident)?) => {{
        let call = $service.admit(&$request).await?;
        $handler(&$service.shared, $($ids,)? $request.into_inner(), call).await
    }};
    // The request has a typed text, in which IDs are hidden.
    (screened, $service:ident, $request:ident, $handler:path) => {{
        let request = $service.shared.screened($request);
        handle!(operator, $service, request, $handler)
    }};
    // The request has an ID.
    (with_id, $service:ident, $request:ident, $handler:path) => {{
        let mut request = $request;
        let id = take_id(&mut request.get_mut().citizen);
        handle!(operator, $service, request, $handler, id)
    }};
    // The request has many IDs.
    (with_ids, $service:ident, $request:ident, $handler:path) => {{
        let mut request = $request;
        let ids = cards::take_ids(request.get_mut());
        handle!(operator, $service, request, $handler, ids)
    }};
    // The request has an ID and typed texts, which must not repeat the ID.
    (about_holder, $service:ident, $request:ident, $handler:path) => {{
        let mut request = $request;
        let id = take_id(&mut request.get_mut().citizen);
        let call = $service.admit_about(&mut request, id.as_ref()).await?;
        $handler(&$service.shared, id, request.into_inner(), call).await
    }};
    // No person watches the archiver's certificate, so the gateway notes when it expires.
    (archiver, $service:ident, $request:ident, $handler:path) => {{
        let (call, shared) = ($service.admit(&$request).await?, &*$service.shared);
        let certificate = $request.extensions().get();
        shared.auth.expiring.note(&call.admitted.operator, certificate, shared.env());
        $handler(shared, $request.into_inner(), call).await
    }};
}

macro_rules! methods {
    ($($admission:ident $method:ident($request:ty) -> $response:ty $(as $stream:ident)? = $handler:path;)*) => {
        #[tonic::async_trait]
        impl admin_server::Admin for AdminService {
            $(
                $(type $stream = $response;)?

                async fn $method(&self, request: Request<$request>) -> Result<Response<$response>, Status> {
                    handle!($admission, self, request, $handler).map(Response::new)
                }
            )*
        }
    };
}

methods! {
    // The state of the cluster.
    reader get_status(GetStatusRequest) -> GetStatusResponse = status::get;
    reader get_activity(GetActivityRequest) -> GetActivityResponse = activity::get;
    reader get_admission(GetAdmissionRequest) -> GetAdmissionResponse = activity::admission;
    operator list_quiet_tills(ListQuietTillsRequest) -> ListQuietTillsResponse = activity::quiet_tills;
    with_id list_audit(ListAuditRequest) -> Responses<ListAuditResponse> as ListAuditStream = audit::list;

    // Sites and devices.
    operator import_sites(Streaming<ImportSitesRequest>) -> Responses<ImportSitesResponse> as ImportSitesStream = sites::import;
    reader list_sites(ListSitesRequest) -> Responses<ListSitesResponse> as ListSitesStream = site_list::list;
    operator suspend_site(SuspendSiteRequest) -> SuspendSiteResponse = sites::suspend;
    screened enroll_device(EnrollDeviceRequest) -> EnrollDeviceResponse = sites::enroll;
    operator list_devices(ListDevicesRequest) -> ListDevicesResponse = devices::list;
    screened revoke_device(RevokeDeviceRequest) -> RevokeDeviceResponse = devices::revoke;
    operator accept_device_slips(AcceptDeviceSlipsRequest) -> AcceptDeviceSlipsResponse = devices::accept_slips;
    operator issue_enrollment_codes(IssueEnrollmentCodesRequest) -> IssueEnrollmentCodesResponse = fleet::issue;
    operator issue_enrollment_code(IssueEnrollmentCodeRequest) -> IssueEnrollmentCodeResponse = fleet::issue_one;
    screened withdraw_enrollment_codes(WithdrawEnrollmentCodesRequest) -> WithdrawEnrollmentCodesResponse = fleet::withdraw;
    operator report_tills(ReportTillsRequest) -> Responses<ReportTillsResponse> as ReportTillsStream = fleet::report;
    operator limit_sessions(LimitSessionsRequest) -> LimitSessionsResponse = sessions::limit;
    view list_session_limits(ListSessionLimitsRequest) -> ListSessionLimitsResponse = sessions::list;
    operator forget_sessions(ForgetSessionsRequest) -> ForgetSessionsResponse = sessions::forget;

    // Programs.
    view list_programs(ListProgramsRequest) -> ListProgramsResponse = program::list;
    reader get_program_version(GetProgramVersionRequest) -> GetProgramVersionResponse = program::version;
    operator put_program(PutProgramRequest) -> PutProgramResponse = program::put;
    operator set_default_program(SetDefaultProgramRequest) -> SetDefaultProgramResponse = program::set_default;
    operator remove_program(RemoveProgramRequest) -> RemoveProgramResponse = program::remove;
    operator get_shadow_counts(GetShadowCountsRequest) -> GetShadowCountsResponse = program::shadow_counts;
    view list_changes(ListChangesRequest) -> ListChangesResponse = changes::list;
    operator approve_change(ApproveChangeRequest) -> ApproveChangeResponse = changes::approve;
    operator discard_change(DiscardChangeRequest) -> DiscardChangeResponse = changes::discard;
    operator require_approval(RequireApprovalRequest) -> RequireApprovalResponse = changes::require_approval;

    // Registers.
    screened begin_import(BeginImportRequest) -> BeginImportResponse = register::imports::begin;
    operator import_rows(Streaming<ImportRowsRequest>) -> Responses<ImportRowsResponse> as ImportRowsStream = register::numbered::import;
    operator end_lacking(EndLackingRequest) -> EndLackingResponse = register::scan::end_lacking;
    screened undo_import(UndoImportRequest) -> UndoImportResponse = register::scan::undo;
    operator list_imports(ListImportsRequest) -> ListImportsResponse = register::imports::list;
    operator count_register(CountRegisterRequest) -> CountRegisterResponse = register::scan::count;
    operator set_import_guards(SetImportGuardsRequest) -> SetImportGuardsResponse = register::imports::set_guards;
    operator set_portal(SetPortalRequest) -> SetPortalResponse = portals::set;
    view list_portals(ListPortalsRequest) -> ListPortalsResponse = portals::list;

    // One holder.
    with_id get_holder(GetHolderRequest) -> GetHolderResponse = holder::get;
    about_holder correct_register_row(CorrectRegisterRowRequest) -> CorrectRegisterRowResponse = holder::correct;
    about_holder set_hold(SetHoldRequest) -> SetHoldResponse = holder::set_hold;
    with_ids issue_cards(IssueCardsRequest) -> IssueCardsResponse = cards::issue;
    about_holder block_cards(BlockCardsRequest) -> BlockCardsResponse = cards::block;
    about_holder replace_card(ReplaceCardRequest) -> ReplaceCardResponse = cards::replace;
    operator issue_vouchers(IssueVouchersRequest) -> IssueVouchersResponse = vouchers::issue;
    with_id list_citizen_sales(ListCitizenSalesRequest) -> Responses<ListCitizenSalesResponse> as ListCitizenSalesStream = citizen::list;
    about_holder correct_sale(CorrectSaleRequest) -> CorrectSaleResponse = citizen::correct;
    about_holder settle_sale(SettleSaleRequest) -> SettleSaleResponse = citizen::settle;
    about_holder grant(GrantRequest) -> GrantResponse = grant::give;
    about_holder review_large_sale(ReviewLargeSaleRequest) -> ReviewLargeSaleResponse = citizen::review;
    view get_help_desk_guards(GetHelpDeskGuardsRequest) -> GetHelpDeskGuardsResponse = desk::guards;
    operator set_help_desk_guards(SetHelpDeskGuardsRequest) -> SetHelpDeskGuardsResponse = desk::set_guards;

    // Reports.
    operator report_over_quota(ReportOverQuotaRequest) -> Responses<ReportOverQuotaResponse> as ReportOverQuotaStream = report::flagged::over_quota;
    operator report_irregular(ReportIrregularRequest) -> Responses<ReportIrregularResponse> as ReportIrregularStream = report::flagged::irregular;
    operator report_daily(ReportDailyRequest) -> Responses<ReportDailyResponse> as ReportDailyStream = report::daily::daily;
    operator report_sites(ReportSitesRequest) -> Responses<ReportSitesResponse> as ReportSitesStream = report::sites::sites;
    operator report_unsettled(ReportUnsettledRequest) -> Responses<ReportUnsettledResponse> as ReportUnsettledStream = report::unsettled::unsettled;
    operator report_help_desk(ReportHelpDeskRequest) -> Responses<ReportHelpDeskResponse> as ReportHelpDeskStream = report::help_desk::help_desk;
    operator set_feed(SetFeedRequest) -> SetFeedResponse = feed::set;
    reader get_feed(GetFeedRequest) -> GetFeedResponse = feed::get;

    // Verification and repair.
    reader verify(VerifyRequest) -> VerifyResponse = verify::in_one_call;
    reader run_verification(Streaming<RunVerificationRequest>) -> Responses<RunVerificationResponse> as RunVerificationStream = verify::reports::start;
    screened accept_stock(AcceptStockRequest) -> AcceptStockResponse = accept_stock::accept;
    operator list_set_aside(ListSetAsideRequest) -> Responses<ListSetAsideResponse> as ListSetAsideStream = records::list;
    with_id rebuild_records(RebuildRecordsRequest) -> RebuildRecordsResponse = records::rebuild;
    screened set_clock_back(SetClockBackRequest) -> SetClockBackResponse = clock::set_back;
    reader plan_repair(PlanRepairRequest) -> PlanRepairResponse = repair::plan;
    operator repair_shards(RepairShardsRequest) -> RepairShardsResponse = repair::repair;
    operator refill_shard(RefillShardRequest) -> RefillShardResponse = repair::refill;
    operator mend_repair(MendRepairRequest) -> MendRepairResponse = repair::mend;

    // Backups and the archive.
    operator copy_shards(CopyShardsRequest) -> Responses<CopyShardsResponse> as CopyShardsStream = backup::copy;
    operator record_backup(RecordBackupRequest) -> RecordBackupResponse = backup::record;
    operator list_keys(ListKeysRequest) -> ListKeysResponse = backup::list_keys;
    operator restore_backup(Streaming<RestoreBackupRequest>) -> Responses<RestoreBackupResponse> as RestoreBackupStream = backup::restore;
    operator follow_log(FollowLogRequest) -> Responses<FollowLogResponse> as FollowLogStream = log::follow;
    archiver report_archive(ReportArchiveRequest) -> ReportArchiveResponse = archive::report;
    operator expect_archive(ExpectArchiveRequest) -> ExpectArchiveResponse = archive::expect;

    // Running the cluster.
    operator found_cluster(FoundClusterRequest) -> FoundClusterResponse = founding::found;
    operator start_operation(StartOperationRequest) -> StartOperationResponse = operations::start;
    operator cancel_operation(CancelOperationRequest) -> CancelOperationResponse = operations::cancel;
    reader list_operations(ListOperationsRequest) -> ListOperationsResponse = operations::list;
    operator set_placement(SetPlacementRequest) -> SetPlacementResponse = placement::set;
    reader get_peppers(GetPeppersRequest) -> GetPeppersResponse = pepper::get;
    operator replace_pepper(ReplacePepperRequest) -> ReplacePepperResponse = pepper::replace;
    operator retire_pepper(RetirePepperRequest) -> RetirePepperResponse = pepper::retire;
    view get_upgrade(GetUpgradeRequest) -> GetUpgradeResponse = upgrade::get;
    operator hold_upgrade(HoldUpgradeRequest) -> HoldUpgradeResponse = upgrade::hold;
    operator finish_upgrade(FinishUpgradeRequest) -> FinishUpgradeResponse = upgrade::finish;
}
