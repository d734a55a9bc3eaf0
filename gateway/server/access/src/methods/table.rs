//! Every method that a gateway serves. A test compares the list with the contract.

use quorate_gateway_router::nodes::repair;
use quorate_link::OperatorRole::{Auditor, Cluster, Registrar, RuleMaker, Support};

use super::{Callers, Method, actions::*, any_operator, anyone, method, operators, terminals};
use crate::{
    admission::Kind::{Check, Correction, Login, Sale},
    lockout::Purpose,
    metrics::LastBackup,
};

/// The full name of each service, with its methods.
#[rustfmt::skip]
pub(super) const SERVICES: &[(&str, &[Method])] = &[
    ("quorate.v1.Ration", &[
        terminals("Check").lane(Check).preceding_a_sale(),
        terminals("Record").lane(Sale),
        terminals("Void").lane(Correction),
        terminals("Settle").lane(Correction),
        terminals("ListSales").lane(Check),
        terminals("GetRules").lane(Check),
        terminals("WaitForCapacity"),
    ]),
    ("quorate.v1.Stock", &[
        terminals("ReceiveStock").lane(Check),
        terminals("AdjustStock").lane(Check),
        terminals("SetHeld").lane(Check),
        terminals("ChangeHeld").lane(Check),
        terminals("StopSales").lane(Check),
        terminals("ResumeSales").lane(Check),
        terminals("SetNotice").lane(Check),
        terminals("GetStock").lane(Check),
        terminals("ListSiteSales").lane(Check),
        method("GetStatement", Callers::Terminals(Purpose::Statement)).lane(Check),
    ]),
    ("quorate.v1.Slips", &[
        method("UploadSlips", Callers::Terminals(Purpose::Slips)).streaming(),
        method("HandInSlips", Callers::Terminals(Purpose::Slips)),
        method("RecordSlips", Callers::Terminals(Purpose::Slips)),
    ]),
    ("quorate.v1.Sessions", &[
        // It needs no node, so answering it costs no more than rejecting it.
        method("GetChallenge", Callers::Devices),
        method("OpenSession", Callers::Devices).lane(Login),
        method("EnrollWithCode", Callers::Devices).lane(Login),
    ]),
    ("quorate.v1.Holders", &[
        method("GetBalance", Callers::HolderApps),
        method("ListPurchases", Callers::HolderApps),
    ]),
    ("quorate.v1.Registration", &[
        method("RegisterHolder", Callers::HolderApps),
        method("GetCard", Callers::HolderApps),
        method("ReplaceLostCard", Callers::HolderApps),
    ]),
    ("quorate.v1.Feed", &[method("ReadFeed", Callers::FeedReaders)]),
    ("quorate.admin.v1.Admin", ADMIN),
    ("grpc.health.v1.Health", &[anyone("Check").reporting_reach(), anyone("Watch")]),
    ("grpc.reflection.v1.ServerReflection", REFLECTION),
    ("grpc.reflection.v1alpha.ServerReflection", REFLECTION),
];

const REFLECTION: &[Method] = &[anyone("ServerReflectionInfo").streaming()];

/// An operator needs one of the roles. The text is the method's name in the audit log.
#[rustfmt::skip]
const ADMIN: &[Method] = &[
    // These show no sales, or only totals of the whole cluster, and change nothing. They must work while no shard does.
    any_operator("GetStatus"),
    any_operator("ListSites"),
    any_operator("ListChanges"),
    any_operator("Verify"),
    any_operator("RunVerification").streaming(),
    any_operator("ListPrograms"),
    any_operator("GetProgramVersion"),
    any_operator("ListSessionLimits"),
    any_operator("PlanRepair"),
    any_operator("GetHelpDeskGuards"),
    any_operator("ListPortals"),
    any_operator("GetFeed"),
    any_operator("ListOperations"),
    any_operator("GetAdmission"),
    any_operator("GetActivity"),
    any_operator("GetPeppers"),
    any_operator("GetUpgrade"),

    // Sites, devices, the register and cards.
    operators("ImportSites", &[Registrar], "import-sites").streaming(),
    operators("BeginImport", &[Registrar], IMPORT_REGISTER),
    operators("ImportRows", &[Registrar], PLAN_IMPORT).streaming(),
    operators("EndLacking", &[Registrar], END_LACKING),
    operators("UndoImport", &[Registrar], UNDO_IMPORT),
    operators("SetImportGuards", &[Registrar], "set-import-guards"),
    operators("SetPortal", &[Registrar], "set-portal"),
    operators("EnrollDevice", &[Registrar], "enroll-device"),
    operators("IssueEnrollmentCode", &[Registrar], "issue-enrollment-code"),
    operators("IssueEnrollmentCodes", &[Registrar], "issue-enrollment-code"),
    operators("WithdrawEnrollmentCodes", &[Registrar], "withdraw-enrollment-codes"),
    operators("RevokeDevice", &[Registrar], "revoke-device"),
    operators("AcceptDeviceSlips", &[Registrar], "accept-device-slips"),
    operators("SuspendSite", &[Registrar], "suspend-site"),
    operators("ForgetSessions", &[Registrar], "forget-sessions"),
    operators("IssueVouchers", &[Registrar], "issue-vouchers"),
    operators("GetHolder", &[Registrar, Support], "get-holder"),
    operators("CorrectRegisterRow", &[Registrar, Support], "set-register-row"),
    operators("SetHold", &[Registrar, Support], "set-hold"),
    operators("IssueCards", &[Registrar], ISSUE_CARDS),
    operators("BlockCards", &[Registrar, Support], BLOCK_CARDS),
    operators("ReplaceCard", &[Registrar, Support], "replace-card"),

    // The help desk.
    operators("ListCitizenSales", &[Support], "list-citizen-sales"),
    operators("CorrectSale", &[Support], "correct-sale"),
    operators("SettleSale", &[Support], "settle-sale"),
    operators("Grant", &[Support], "grant"),
    operators("ReviewLargeSale", &[Support], "review-large-sale"),

    // Programs.
    operators("PutProgram", &[RuleMaker], "put-program"),
    operators("ApproveChange", &[RuleMaker], "approve-change"),
    operators("DiscardChange", &[RuleMaker], "discard-change"),
    operators("SetDefaultProgram", &[RuleMaker], "set-default-program"),
    operators("RemoveProgram", &[RuleMaker], "remove-program"),
    operators("RequireApproval", &[RuleMaker], "require-approval"),

    // Lists and reports.
    operators("ListImports", &[Auditor, Registrar], "list-imports"),
    operators("CountRegister", &[Auditor, Registrar], "count-register"),
    operators("ReportTills", &[Auditor, Registrar], "report-tills").report(),
    operators("ListDevices", &[Auditor, Registrar], "list-devices"),
    operators("GetShadowCounts", &[Auditor, RuleMaker], "get-shadow-counts").report(),
    operators("ReportOverQuota", &[Auditor, Support], "report-over-quota").report(),
    operators("ReportIrregular", &[Auditor, Support], "report-irregular").report(),
    operators("ReportDaily", &[Auditor, RuleMaker], "report-daily").report(),
    operators("ReportUnsettled", &[Auditor, Support], "report-unsettled").report(),
    operators("ReportHelpDesk", &[Auditor], "report-help-desk").report(),
    operators("ReportSites", &[Auditor], "report-sites").report(),
    operators("ListAudit", &[Auditor], "list-audit"),
    operators("ListQuietTills", &[Auditor, Registrar], "list-quiet-tills"),

    // Running the cluster.
    operators("AcceptStock", &[Cluster], "accept-stock"),
    operators("ListSetAside", &[Cluster, Support], "list-set-aside"),
    operators("RebuildRecords", &[Cluster, Support], "rebuild-records"),
    operators("LimitSessions", &[Cluster], "limit-sessions"),
    operators("SetClockBack", &[Cluster], "set-clock-back"),
    operators("RepairShards", &[Cluster], repair::ACTION),
    operators("MendRepair", &[Cluster], "mend-repair"),
    operators("RefillShard", &[Cluster], repair::ACTION),
    operators("SetHelpDeskGuards", &[Cluster], "set-help-desk-guards"),
    operators("SetFeed", &[Cluster], "set-feed"),
    operators("CopyShards", &[Cluster], "copy-shards"),
    operators("FollowLog", &[Cluster], "follow-log"),
    operators("RecordBackup", &[Cluster], LastBackup::ACTION),
    operators("ReportArchive", &[Cluster], "report-archive"),
    operators("ExpectArchive", &[Cluster], "expect-archive"),
    operators("ListKeys", &[Cluster], "list-keys"),
    operators("RestoreBackup", &[Cluster], "restore-backup").streaming(),
    operators("StartOperation", &[Cluster], "start-operation"),
    operators("SetPlacement", &[Cluster], "set-placement"),
    operators("CancelOperation", &[Cluster], "cancel-operation"),
    operators("ReplacePepper", &[Cluster], REPLACE_PEPPER),
    operators("RetirePepper", &[Cluster], "retire-pepper"),
    operators("HoldUpgrade", &[Cluster], "hold-upgrade"),
    operators("FoundCluster", &[Cluster], "found-cluster").without_cluster(),
    operators("FinishUpgrade", &[Cluster], "finish-upgrade"),
];
