//! Which operators may make which call, and what the audit log calls it.

use quorate_link::{
    Operator,
    OperatorRole::{self, Auditor, Cluster, Registrar, RuleMaker, Support},
};

use crate::{metrics::LastBackup, nodes::repair};

/// What the audit log calls an attempt without the permission. Its subject is the action that was attempted.
pub(super) const REFUSED: &str = "refused";

/// The permission for one kind of call.
pub(super) struct Permission {
    /// Its name in the audit log.
    pub(super) action: &'static str,
    /// Operators with one of these roles have it.
    pub(super) roles: &'static [OperatorRole],
}

impl Permission {
    pub(super) fn is_held_by(&self, operator: &Operator) -> bool {
        self.roles.iter().any(|role| operator.roles.contains(role))
    }
}

const fn permission(action: &'static str, roles: &'static [OperatorRole]) -> Permission {
    Permission { action, roles }
}

pub(super) const IMPORT_SITES: Permission = permission("import-sites", &[Registrar]);
pub(super) const IMPORT_REGISTER: Permission = permission("import-register", &[Registrar]);
pub(super) const PLAN_IMPORT: Permission = permission("plan-import", &[Registrar]);
pub(super) const END_LACKING: Permission = permission("end-lacking", &[Registrar]);
pub(super) const UNDO_IMPORT: Permission = permission("undo-import", &[Registrar]);
pub(super) const SET_IMPORT_GUARDS: Permission = permission("set-import-guards", &[Registrar]);
pub(super) const LIST_IMPORTS: Permission = permission("list-imports", &[Auditor, Registrar]);
pub(super) const COUNT_REGISTER: Permission = permission("count-register", &[Auditor, Registrar]);
pub(super) const SUSPEND_SITE: Permission = permission("suspend-site", &[Registrar]);
pub(super) const ENROLL_DEVICE: Permission = permission("enroll-device", &[Registrar]);
pub(super) const ISSUE_ENROLLMENT_CODE: Permission =
    permission("issue-enrollment-code", &[Registrar]);
pub(super) const WITHDRAW_ENROLLMENT_CODES: Permission =
    permission("withdraw-enrollment-codes", &[Registrar]);
pub(super) const REPORT_TILLS: Permission = permission("report-tills", &[Auditor, Registrar]);
pub(super) const LIST_DEVICES: Permission = permission("list-devices", &[Auditor, Registrar]);
pub(super) const LIST_QUIET_TILLS: Permission =
    permission("list-quiet-tills", &[Auditor, Registrar]);
pub(super) const REVOKE_DEVICE: Permission = permission("revoke-device", &[Registrar]);
pub(super) const ACCEPT_DEVICE_SLIPS: Permission = permission("accept-device-slips", &[Registrar]);
pub(super) const FORGET_SESSIONS: Permission = permission("forget-sessions", &[Registrar]);
pub(super) const ISSUE_CARDS: Permission = permission("issue-cards", &[Registrar]);
pub(super) const ISSUE_VOUCHERS: Permission = permission("issue-vouchers", &[Registrar]);

pub(super) const LIST_CITIZEN_SALES: Permission = permission("list-citizen-sales", &[Support]);
pub(super) const CORRECT_SALE: Permission = permission("correct-sale", &[Support]);
pub(super) const SETTLE_SALE: Permission = permission("settle-sale", &[Support]);
pub(super) const GRANT: Permission = permission("grant", &[Support]);
pub(super) const GET_HOLDER: Permission = permission("get-holder", &[Registrar, Support]);
pub(super) const SET_REGISTER_ROW: Permission =
    permission("set-register-row", &[Registrar, Support]);
pub(super) const SET_HOLD: Permission = permission("set-hold", &[Registrar, Support]);
pub(super) const BLOCK_CARDS: Permission = permission("block-cards", &[Registrar, Support]);
pub(super) const REPLACE_CARD: Permission = permission("replace-card", &[Registrar, Support]);
pub(super) const REVIEW_LARGE_SALE: Permission = permission("review-large-sale", &[Support]);
pub(super) const REPORT_OVER_QUOTA: Permission =
    permission("report-over-quota", &[Auditor, Support]);
pub(super) const REPORT_IRREGULAR: Permission = permission("report-irregular", &[Auditor, Support]);
pub(super) const REPORT_DAILY: Permission = permission("report-daily", &[Auditor, RuleMaker]);
pub(super) const REPORT_SITES: Permission = permission("report-sites", &[Auditor]);
pub(super) const REPORT_UNSETTLED: Permission = permission("report-unsettled", &[Auditor, Support]);
pub(super) const REPORT_HELP_DESK: Permission = permission("report-help-desk", &[Auditor]);

pub(super) const PUT_PROGRAM: Permission = permission("put-program", &[RuleMaker]);
pub(super) const SET_DEFAULT_PROGRAM: Permission = permission("set-default-program", &[RuleMaker]);
pub(super) const REMOVE_PROGRAM: Permission = permission("remove-program", &[RuleMaker]);
pub(super) const GET_SHADOW_COUNTS: Permission =
    permission("get-shadow-counts", &[Auditor, RuleMaker]);
pub(super) const APPROVE_CHANGE: Permission = permission("approve-change", &[RuleMaker]);
pub(super) const DISCARD_CHANGE: Permission = permission("discard-change", &[RuleMaker]);
pub(super) const REQUIRE_APPROVAL: Permission = permission("require-approval", &[RuleMaker]);

pub(super) const FOUND_CLUSTER: Permission = permission("found-cluster", &[Cluster]);
pub(super) const LIMIT_SESSIONS: Permission = permission("limit-sessions", &[Cluster]);
pub(super) const START_OPERATION: Permission = permission("start-operation", &[Cluster]);
pub(super) const CANCEL_OPERATION: Permission = permission("cancel-operation", &[Cluster]);
pub(super) const HOLD_UPGRADE: Permission = permission("hold-upgrade", &[Cluster]);
pub(super) const FINISH_UPGRADE: Permission = permission("finish-upgrade", &[Cluster]);
pub(super) const SET_CLOCK_BACK: Permission = permission("set-clock-back", &[Cluster]);
pub(super) const REPAIR_SHARDS: Permission = permission(repair::ACTION, &[Cluster]);
pub(super) const MEND_REPAIR: Permission = permission("mend-repair", &[Cluster]);
pub(super) const ACCEPT_STOCK: Permission = permission("accept-stock", &[Cluster]);
pub(super) const LIST_SET_ASIDE: Permission = permission("list-set-aside", &[Cluster, Support]);
pub(super) const REBUILD_RECORDS: Permission = permission("rebuild-records", &[Cluster, Support]);
pub(super) const REPLACE_PEPPER: Permission = permission("replace-pepper", &[Cluster]);
pub(super) const RETIRE_PEPPER: Permission = permission("retire-pepper", &[Cluster]);
pub(super) const COPY_SHARDS: Permission = permission("copy-shards", &[Cluster]);
pub(super) const FOLLOW_LOG: Permission = permission("follow-log", &[Cluster]);
pub(super) const RECORD_BACKUP: Permission = permission(LastBackup::ACTION, &[Cluster]);
pub(super) const REPORT_ARCHIVE: Permission = permission("report-archive", &[Cluster]);
pub(super) const EXPECT_ARCHIVE: Permission = permission("expect-archive", &[Cluster]);
pub(super) const SET_FEED: Permission = permission("set-feed", &[Cluster]);
pub(super) const SET_HELP_DESK_GUARDS: Permission = permission("set-help-desk-guards", &[Cluster]);
pub(super) const LIST_KEYS: Permission = permission("list-keys", &[Cluster]);
pub(super) const RESTORE_BACKUP: Permission = permission("restore-backup", &[Cluster]);

pub(super) const LIST_AUDIT: Permission = permission("list-audit", &[Auditor]);
