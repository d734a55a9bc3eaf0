//! The scripted gateway's service for operators.

use std::pin::Pin;

use futures_util::{Stream, StreamExt as _};
use quorate_proto::{
    admin::{self, admin_server::Admin},
    ids::RequestId,
    v1,
};
use tonic::{Request, Response, Status, Streaming};

use super::gateway::{Gateway, until_error};

/// Batches are recorded by the code of their first site.
#[tonic::async_trait]
impl Admin for Gateway {
    type ImportSitesStream =
        Pin<Box<dyn Stream<Item = Result<admin::ImportSitesResponse, Status>> + Send>>;

    async fn import_sites(
        &self,
        request: Request<Streaming<admin::ImportSitesRequest>>,
    ) -> Result<Response<Self::ImportSitesStream>, Status> {
        let gateway = self.clone();
        let answers = request.into_inner().then(move |batch| {
            let gateway = gateway.clone();
            async move {
                let sites = batch?.sites;
                gateway.act(sites[0].code.clone(), None).await?;
                Ok(admin::ImportSitesResponse {
                    added: sites.len() as u32,
                    ..admin::ImportSitesResponse::default()
                })
            }
        });
        Ok(Response::new(Box::pin(until_error(answers))))
    }

    type ImportRegisterStream =
        Pin<Box<dyn Stream<Item = Result<admin::ImportRegisterResponse, Status>> + Send>>;

    /// Requests with rows are recorded by their first line. A heartbeat precedes each response.
    async fn import_register(
        &self,
        request: Request<Streaming<admin::ImportRegisterRequest>>,
    ) -> Result<Response<Self::ImportRegisterStream>, Status> {
        let gateway = self.clone();
        let answers = request.into_inner().then(move |request| {
            let gateway = gateway.clone();
            async move {
                let rows = request?.rows;
                if let Some(first) = rows.first() {
                    gateway.act(first.line.to_string(), None).await?;
                }
                Ok(admin::ImportRegisterResponse {
                    valid: rows.len() as u32,
                    ..admin::ImportRegisterResponse::default()
                })
            }
        });
        let answers = futures_util::StreamExt::flat_map(answers, |answer| {
            let heartbeat = admin::ImportRegisterResponse {
                is_heartbeat: true,
                ..admin::ImportRegisterResponse::default()
            };
            futures_util::stream::iter([Ok(heartbeat), answer])
        });
        Ok(Response::new(Box::pin(until_error(answers))))
    }

    type ListSitesStream = futures_util::stream::Empty<Result<admin::ListSitesResponse, Status>>;

    async fn list_sites(
        &self,
        _: Request<admin::ListSitesRequest>,
    ) -> Result<Response<Self::ListSitesStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_status(
        &self,
        _: Request<admin::GetStatusRequest>,
    ) -> Result<Response<admin::GetStatusResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type FollowLogStream =
        Pin<Box<dyn Stream<Item = Result<admin::FollowLogResponse, Status>> + Send>>;

    async fn follow_log(
        &self,
        _: Request<admin::FollowLogRequest>,
    ) -> Result<Response<Self::FollowLogStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn report_archive(
        &self,
        _: Request<admin::ReportArchiveRequest>,
    ) -> Result<Response<admin::ReportArchiveResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn expect_archive(
        &self,
        _: Request<admin::ExpectArchiveRequest>,
    ) -> Result<Response<admin::ExpectArchiveResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_placement(
        &self,
        _: Request<admin::SetPlacementRequest>,
    ) -> Result<Response<admin::SetPlacementResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_portal(
        &self,
        _: Request<admin::SetPortalRequest>,
    ) -> Result<Response<admin::SetPortalResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_portals(
        &self,
        _: Request<admin::ListPortalsRequest>,
    ) -> Result<Response<admin::ListPortalsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_keys(
        &self,
        _: Request<admin::ListKeysRequest>,
    ) -> Result<Response<admin::ListKeysResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn record_backup(
        &self,
        _: Request<admin::RecordBackupRequest>,
    ) -> Result<Response<admin::RecordBackupResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn enroll_device(
        &self,
        _: Request<admin::EnrollDeviceRequest>,
    ) -> Result<Response<admin::EnrollDeviceResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn issue_enrollment_code(
        &self,
        _: Request<admin::IssueEnrollmentCodeRequest>,
    ) -> Result<Response<admin::IssueEnrollmentCodeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn issue_enrollment_codes(
        &self,
        _: Request<admin::IssueEnrollmentCodesRequest>,
    ) -> Result<Response<admin::IssueEnrollmentCodesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn withdraw_enrollment_codes(
        &self,
        _: Request<admin::WithdrawEnrollmentCodesRequest>,
    ) -> Result<Response<admin::WithdrawEnrollmentCodesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportTillsStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportTillsResponse, Status>> + Send>>;

    async fn report_tills(
        &self,
        _: Request<admin::ReportTillsRequest>,
    ) -> Result<Response<Self::ReportTillsStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_devices(
        &self,
        _: Request<admin::ListDevicesRequest>,
    ) -> Result<Response<admin::ListDevicesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn revoke_device(
        &self,
        _: Request<admin::RevokeDeviceRequest>,
    ) -> Result<Response<admin::RevokeDeviceResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn accept_device_slips(
        &self,
        _: Request<admin::AcceptDeviceSlipsRequest>,
    ) -> Result<Response<admin::AcceptDeviceSlipsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn put_program(
        &self,
        _: Request<admin::PutProgramRequest>,
    ) -> Result<Response<admin::PutProgramResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn put_supplemented_program(
        &self,
        _: Request<admin::PutSupplementedProgramRequest>,
    ) -> Result<Response<admin::PutProgramResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_programs(
        &self,
        _: Request<admin::ListProgramsRequest>,
    ) -> Result<Response<admin::ListProgramsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_program_version(
        &self,
        _: Request<admin::GetProgramVersionRequest>,
    ) -> Result<Response<admin::GetProgramVersionResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_shadow_counts(
        &self,
        _: Request<admin::GetShadowCountsRequest>,
    ) -> Result<Response<admin::GetShadowCountsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn suspend_site(
        &self,
        request: Request<admin::SuspendSiteRequest>,
    ) -> Result<Response<admin::SuspendSiteResponse>, Status> {
        let changed = request.get_ref().suspended;
        self.act(request.into_inner().site_code, None).await?;
        Ok(Response::new(admin::SuspendSiteResponse { changed }))
    }

    async fn limit_sessions(
        &self,
        _: Request<admin::LimitSessionsRequest>,
    ) -> Result<Response<admin::LimitSessionsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_session_limits(
        &self,
        _: Request<admin::ListSessionLimitsRequest>,
    ) -> Result<Response<admin::ListSessionLimitsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn forget_sessions(
        &self,
        _: Request<admin::ForgetSessionsRequest>,
    ) -> Result<Response<admin::ForgetSessionsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_clock_back(
        &self,
        _: Request<admin::SetClockBackRequest>,
    ) -> Result<Response<admin::SetClockBackResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn accept_stock(
        &self,
        _: Request<admin::AcceptStockRequest>,
    ) -> Result<Response<admin::AcceptStockResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn rebuild_records(
        &self,
        _: Request<admin::RebuildRecordsRequest>,
    ) -> Result<Response<admin::RebuildRecordsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ListSetAsideStream =
        Pin<Box<dyn Stream<Item = Result<admin::ListSetAsideResponse, Status>> + Send>>;

    async fn list_set_aside(
        &self,
        _: Request<admin::ListSetAsideRequest>,
    ) -> Result<Response<Self::ListSetAsideStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportIrregularStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportIrregularResponse, Status>> + Send>>;

    async fn report_irregular(
        &self,
        _: Request<admin::ReportIrregularRequest>,
    ) -> Result<Response<Self::ReportIrregularStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn plan_repair(
        &self,
        _: Request<admin::PlanRepairRequest>,
    ) -> Result<Response<admin::PlanRepairResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn repair_shards(
        &self,
        _: Request<admin::RepairShardsRequest>,
    ) -> Result<Response<admin::RepairShardsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn mend_repair(
        &self,
        _: Request<admin::MendRepairRequest>,
    ) -> Result<Response<admin::MendRepairResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn refill_shard(
        &self,
        _: Request<admin::RefillShardRequest>,
    ) -> Result<Response<admin::RefillShardResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_changes(
        &self,
        _: Request<admin::ListChangesRequest>,
    ) -> Result<Response<admin::ListChangesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn approve_change(
        &self,
        _: Request<admin::ApproveChangeRequest>,
    ) -> Result<Response<admin::ApproveChangeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn discard_change(
        &self,
        _: Request<admin::DiscardChangeRequest>,
    ) -> Result<Response<admin::DiscardChangeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn require_approval(
        &self,
        _: Request<admin::RequireApprovalRequest>,
    ) -> Result<Response<admin::RequireApprovalResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn remove_program(
        &self,
        _: Request<admin::RemoveProgramRequest>,
    ) -> Result<Response<admin::RemoveProgramResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_default_program(
        &self,
        _: Request<admin::SetDefaultProgramRequest>,
    ) -> Result<Response<admin::SetDefaultProgramResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn start_operation(
        &self,
        _: Request<admin::StartOperationRequest>,
    ) -> Result<Response<admin::StartOperationResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn cancel_operation(
        &self,
        _: Request<admin::CancelOperationRequest>,
    ) -> Result<Response<admin::CancelOperationResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_operations(
        &self,
        _: Request<admin::ListOperationsRequest>,
    ) -> Result<Response<admin::ListOperationsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_admission(
        &self,
        _: Request<admin::GetAdmissionRequest>,
    ) -> Result<Response<admin::GetAdmissionResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_activity(
        &self,
        _: Request<admin::GetActivityRequest>,
    ) -> Result<Response<admin::GetActivityResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_quiet_tills(
        &self,
        _: Request<admin::ListQuietTillsRequest>,
    ) -> Result<Response<admin::ListQuietTillsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_upgrade(
        &self,
        _: Request<admin::GetUpgradeRequest>,
    ) -> Result<Response<admin::GetUpgradeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn hold_upgrade(
        &self,
        _: Request<admin::HoldUpgradeRequest>,
    ) -> Result<Response<admin::HoldUpgradeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_peppers(
        &self,
        _: Request<admin::GetPeppersRequest>,
    ) -> Result<Response<admin::GetPeppersResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn replace_pepper(
        &self,
        _: Request<admin::ReplacePepperRequest>,
    ) -> Result<Response<admin::ReplacePepperResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn retire_pepper(
        &self,
        _: Request<admin::RetirePepperRequest>,
    ) -> Result<Response<admin::RetirePepperResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn found_cluster(
        &self,
        _: Request<admin::FoundClusterRequest>,
    ) -> Result<Response<admin::FoundClusterResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn finish_upgrade(
        &self,
        _: Request<admin::FinishUpgradeRequest>,
    ) -> Result<Response<admin::FinishUpgradeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ListAuditStream =
        Pin<Box<dyn Stream<Item = Result<admin::ListAuditResponse, Status>> + Send>>;

    async fn list_audit(
        &self,
        _: Request<admin::ListAuditRequest>,
    ) -> Result<Response<Self::ListAuditStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn issue_vouchers(
        &self,
        _: Request<admin::IssueVouchersRequest>,
    ) -> Result<Response<admin::IssueVouchersResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ListCitizenSalesStream =
        Pin<Box<dyn Stream<Item = Result<admin::ListCitizenSalesResponse, Status>> + Send>>;

    async fn list_citizen_sales(
        &self,
        _: Request<admin::ListCitizenSalesRequest>,
    ) -> Result<Response<Self::ListCitizenSalesStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn settle_sale(
        &self,
        _: Request<admin::SettleSaleRequest>,
    ) -> Result<Response<admin::SettleSaleResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn grant(
        &self,
        _: Request<admin::GrantRequest>,
    ) -> Result<Response<admin::GrantResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_holder(
        &self,
        _: Request<admin::GetHolderRequest>,
    ) -> Result<Response<admin::GetHolderResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_register_row(
        &self,
        _: Request<admin::SetRegisterRowRequest>,
    ) -> Result<Response<admin::SetRegisterRowResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn issue_cards(
        &self,
        _: Request<admin::IssueCardsRequest>,
    ) -> Result<Response<admin::IssueCardsResponse>, Status> {
        Err(Status::unimplemented("IssueCards"))
    }

    async fn replace_card(
        &self,
        _: Request<admin::ReplaceCardRequest>,
    ) -> Result<Response<admin::ReplaceCardResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn block_cards(
        &self,
        _: Request<admin::BlockCardsRequest>,
    ) -> Result<Response<admin::BlockCardsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn correct_sale(
        &self,
        request: Request<admin::CorrectSaleRequest>,
    ) -> Result<Response<admin::CorrectSaleResponse>, Status> {
        let request_id = request.into_inner().request_id;
        self.act(request_id.clone(), None).await?;
        let result = v1::VoidResponse {
            voided: true,
            quantity: 2,
            decided_at: Some(prost_types::Timestamp::default()),
            position: Some(v1::LogPosition::default()),
            request_id,
            ..v1::VoidResponse::default()
        };
        Ok(Response::new(admin::CorrectSaleResponse {
            result: Some(result),
        }))
    }

    async fn review_large_sale(
        &self,
        _: Request<admin::ReviewLargeSaleRequest>,
    ) -> Result<Response<admin::ReviewLargeSaleResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportOverQuotaStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportOverQuotaResponse, Status>> + Send>>;

    async fn report_over_quota(
        &self,
        _: Request<admin::ReportOverQuotaRequest>,
    ) -> Result<Response<Self::ReportOverQuotaStream>, Status> {
        let pages = self.pages("over quota", |page| {
            let request_id = RequestId::from_bytes([page; 16]).expect("not nil");
            let sale = admin::OverQuotaSale {
                over_by: page.into(),
                sold_at: Some(prost_types::Timestamp::default()),
                request_id: request_id.to_string(),
                ..admin::OverQuotaSale::default()
            };
            admin::ReportOverQuotaResponse { sales: vec![sale] }
        });
        Ok(Response::new(Box::pin(pages)))
    }

    async fn set_feed(
        &self,
        _: Request<admin::SetFeedRequest>,
    ) -> Result<Response<admin::SetFeedResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_feed(
        &self,
        _: Request<admin::GetFeedRequest>,
    ) -> Result<Response<admin::GetFeedResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportSitesStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportSitesResponse, Status>> + Send>>;

    async fn report_sites(
        &self,
        _: Request<admin::ReportSitesRequest>,
    ) -> Result<Response<Self::ReportSitesStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportUnsettledStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportUnsettledResponse, Status>> + Send>>;

    async fn report_unsettled(
        &self,
        _: Request<admin::ReportUnsettledRequest>,
    ) -> Result<Response<Self::ReportUnsettledStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportHelpDeskStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportHelpDeskResponse, Status>> + Send>>;

    async fn report_help_desk(
        &self,
        _: Request<admin::ReportHelpDeskRequest>,
    ) -> Result<Response<Self::ReportHelpDeskStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_help_desk_guards(
        &self,
        _: Request<admin::GetHelpDeskGuardsRequest>,
    ) -> Result<Response<admin::GetHelpDeskGuardsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_help_desk_guards(
        &self,
        _: Request<admin::SetHelpDeskGuardsRequest>,
    ) -> Result<Response<admin::SetHelpDeskGuardsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ReportDailyStream =
        Pin<Box<dyn Stream<Item = Result<admin::ReportDailyResponse, Status>> + Send>>;

    async fn report_daily(
        &self,
        _: Request<admin::ReportDailyRequest>,
    ) -> Result<Response<Self::ReportDailyStream>, Status> {
        let pages = self.pages("day", |page| {
            let day = admin::DailyCounts {
                date: format!("2020-03-{:02}", 8 + page),
                ..admin::DailyCounts::default()
            };
            admin::ReportDailyResponse { days: vec![day] }
        });
        Ok(Response::new(Box::pin(pages)))
    }

    type CopyShardsStream =
        Pin<Box<dyn Stream<Item = Result<admin::CopyShardsResponse, Status>> + Send>>;

    async fn copy_shards(
        &self,
        _: Request<admin::CopyShardsRequest>,
    ) -> Result<Response<Self::CopyShardsStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type RestoreBackupStream =
        Pin<Box<dyn Stream<Item = Result<admin::RestoreBackupResponse, Status>> + Send>>;

    async fn restore_backup(
        &self,
        request: Request<Streaming<admin::RestoreBackupRequest>>,
    ) -> Result<Response<Self::RestoreBackupStream>, Status> {
        let gateway = self.clone();
        let answers = request.into_inner().then(move |step| {
            let gateway = gateway.clone();
            async move {
                step?;
                gateway.act("step".to_owned(), None).await?;
                Ok(admin::RestoreBackupResponse {})
            }
        });
        Ok(Response::new(Box::pin(until_error(answers))))
    }

    async fn correct_register_row(
        &self,
        _: Request<admin::CorrectRegisterRowRequest>,
    ) -> Result<Response<admin::CorrectRegisterRowResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn correct_holder_row(
        &self,
        _: Request<admin::CorrectHolderRowRequest>,
    ) -> Result<Response<admin::CorrectRegisterRowResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ImportHolderRowsStream = Self::ImportRowsStream;

    async fn import_holder_rows(
        &self,
        _: Request<Streaming<admin::ImportHolderRowsRequest>>,
    ) -> Result<Response<Self::ImportHolderRowsStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_hold(
        &self,
        _: Request<admin::SetHoldRequest>,
    ) -> Result<Response<admin::SetHoldResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn begin_import(
        &self,
        _: Request<admin::BeginImportRequest>,
    ) -> Result<Response<admin::BeginImportResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn end_lacking(
        &self,
        _: Request<admin::EndLackingRequest>,
    ) -> Result<Response<admin::EndLackingResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn undo_import(
        &self,
        _: Request<admin::UndoImportRequest>,
    ) -> Result<Response<admin::UndoImportResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_imports(
        &self,
        _: Request<admin::ListImportsRequest>,
    ) -> Result<Response<admin::ListImportsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn count_register(
        &self,
        _: Request<admin::CountRegisterRequest>,
    ) -> Result<Response<admin::CountRegisterResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_import_guards(
        &self,
        _: Request<admin::SetImportGuardsRequest>,
    ) -> Result<Response<admin::SetImportGuardsResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    type ImportRowsStream =
        Pin<Box<dyn Stream<Item = Result<admin::ImportRowsResponse, Status>> + Send>>;

    /// Requests with rows are recorded by their batch and their first line.
    async fn import_rows(
        &self,
        request: Request<Streaming<admin::ImportRowsRequest>>,
    ) -> Result<Response<Self::ImportRowsStream>, Status> {
        let gateway = self.clone();
        let answers = request.into_inner().then(move |request| {
            let gateway = gateway.clone();
            async move {
                let request = request?;
                if let Some(first) = request.rows.first() {
                    gateway
                        .act(format!("{}:{}", request.batch, first.line), None)
                        .await?;
                }
                Ok(admin::ImportRowsResponse::default())
            }
        });
        Ok(Response::new(Box::pin(until_error(answers))))
    }

    type RunVerificationStream =
        Pin<Box<dyn Stream<Item = Result<admin::RunVerificationResponse, Status>> + Send>>;

    async fn run_verification(
        &self,
        _: Request<Streaming<admin::RunVerificationRequest>>,
    ) -> Result<Response<Self::RunVerificationStream>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn verify(
        &self,
        _: Request<admin::VerifyRequest>,
    ) -> Result<Response<admin::VerifyResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }
}
