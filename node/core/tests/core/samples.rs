//! Values of every kind that is stored, logged or sent. Each sets the fields that its cluster version has.

use std::num::NonZeroU32;

use bytes::Bytes;
use quorate_core::ledger::{
    ClockCorrection, CountedSession, DayUnits, Denial, EarlyVoid, OlderSales, RepairFacts,
    RestoredBackup, RevokedKey, ShardMeta, SiteSessions, StockJournal, UnconfirmedSlip, Watermark,
};
use quorate_proto::{
    audit::{AuditEntry, OperatorAction},
    backup::{BackupId, ClusterSettings, Restore, RestoreStep, StoredRow},
    cluster::{
        AbsentReplica, ClusterView, JoiningReplica, NodeInfo, PendingChange, ProtectedChange,
        RestoredCluster, SessionLimit, SettingChange, ShardInfo, SystemCommand, SystemOutcome,
    },
    command::{AcceptDeviceSlips, CopyRecord, DeliverStock, RevokeDevice, Split, UnlistSlip},
    counts::{
        AuditedStock, DayCounts, DayKey, DeniedChecks, ReasonCounts, RecordTotals, ShadowCounts,
        ShadowRow, ShardSummary, ShardTotals, SoldUnits, StockAudit,
    },
    deferred::{Deferred, DeferredWrite},
    encoding,
    ids::{FoundingId, GroundId, NodeId, ProductId, ReplicaId, RingPosition, RuleId, SiteType},
    log::{EntryId, LogEntry, LogRun, LogWatermark, LoggedBatch},
    operation::{
        Operation, OperationKind, OperationResult, Plan, ReplicaMove, ShardSplit, Waiting,
    },
    outcome::{
        ClockOutcome, CommandError, CopyOutcome, PutDeviceOutcome, PutSitesOutcome, RecordOutcome,
        RevocationOutcome, SessionOutcome, SlipOutcome, StockOutcome, VoidOutcome,
    },
    placement::{GoalChange, PlacementGoal},
    program::{
        BirthYearLimit, BirthYears, Digits, Product, ProxyGround, Rotation, RotationDigit,
        RuleState, WindowKind, ZoneRules,
    },
    query::{DeviceAnswer, DevicesAnswer, PageRequest, StockAnswer, TimeRange},
    repair::{DataRepair, Refill, RepairSource, RepairedShard, ShardRepair},
    sale::{
        Claims, Confirmation, Copied, Goods, Proxy, Sale, SaleKind, SaleRequest, Verdict,
        VoidAttempt, VoidBy, Window,
    },
    site::{Coordinates, Device, KeyId, Revocation, SiteProfile, SiteRecord, SiteState},
    stock::{
        AdjustmentReason, DeliveredRow, ListedSale, OutboxRow, SiteSale, StockAdjustment,
        StockChange, StockRecord,
    },
    storage as raft,
    version::SupportedVersions,
};

use crate::common::{self, *};

const SPLIT: Split = Split {
    at: RingPosition(1 << 62),
    new_shard: ShardId(9),
};
const SHARD_SPLIT: ShardSplit = ShardSplit {
    shard: ShardId(1),
    at: SPLIT.at,
};

pub(crate) fn product() -> ProductId {
    ProductId::parse("kf94").unwrap()
}

fn ground() -> GroundId {
    GroundId::parse("family").unwrap()
}

/// At least one command of each kind.
pub(crate) fn commands() -> Vec<CommandBody> {
    let by_proxy = by_proxy();
    let commands = [
        sale(1, 7, 2, 1),
        record_sale(1, by_proxy),
        CommandBody::RecordSlip(unconfirmed_slip().slip),
        void(2, 7, 1, 1),
        correct(3, 7, 1),
        review(1, 7, true),
        CommandBody::PutSites(vec![site_profile(), profile(2, "")]),
        put_device(1, device_id(), 5, Some(stolen("kim"))),
        revoke_device(1, device_id(), "kim"),
        CommandBody::AcceptDeviceSlips(AcceptDeviceSlips {
            site_code: site_code(1),
            device_id: device_id(),
            until_ms: Some(NINE_MS),
        }),
        CommandBody::BlockKey {
            public_key: [6; 32],
        },
        CommandBody::PutProgram(program()),
        CommandBody::Checkpoint { id: 300 },
        adopt(RingRange::FULL),
        suspend(1, true, true),
        CommandBody::DeliverStock(delivery()),
        CommandBody::AcknowledgeOutbox { seq: 258 },
        CommandBody::Split(SPLIT),
        log_in(1, 1, 1),
        CommandBody::ForgetSessions {
            site_code: site_code(1),
        },
        set_back("operator", "wrong clock"),
        CommandBody::RecordAction(audit_entry().action),
        CommandBody::FollowPeppers(peppers(2)),
        CommandBody::CopyRecord(CopyRecord {
            citizen: citizen(7),
            program: mask(),
            after: b"after".to_vec(),
            page: frozen_record(),
        }),
        CommandBody::UnlistSlip(UnlistSlip {
            citizen: citizen(7),
            program: mask(),
            request_id: request(1),
        }),
    ];
    let changes = stock_changes().into_iter();
    let changes = changes.map(|change| CommandBody::ChangeStock {
        site_code: site_code(1),
        change,
    });
    let backup = BackupId::new([9; 16]);
    let restore = |step| CommandBody::Restore(Restore { backup, step });
    let restores = [
        restore(RestoreStep::Rows(vec![stored_row()])),
        restore(RestoreStep::End(shard_facts().totals)),
    ];
    commands
        .into_iter()
        .chain(changes)
        .chain(restores)
        .collect()
}

/// All of [`commands`].
pub(crate) fn batch() -> Batch {
    let commands = (0..).map(Epoch).zip(commands());
    Batch {
        time_ms: NINE_MS,
        commands: commands
            .map(|(epoch, body)| Command { epoch, body })
            .collect(),
    }
}

fn stored_row() -> StoredRow {
    let (key, value) = (vec![1, 2], vec![3]);
    StoredRow { key, value }
}

/// A page that is not the last.
fn page<T>(rows: Vec<T>) -> Page<T> {
    let next = b"next".to_vec();
    Page { rows, next }
}

fn frozen_record() -> Page<StoredRow> {
    page(vec![stored_row()])
}

fn by_proxy() -> SaleRequest {
    let plain = sale_request(7, 2, 1);
    SaleRequest {
        goods: Goods {
            product: Some(product()),
            ..plain.goods
        },
        claims: Claims {
            birth_year: None,
            id_digit: Some(0),
        },
        proxy: Some(Proxy {
            ground: ground(),
            buyer: Some(Claims::default()),
        }),
        site_suspended: true,
        id_mismatch: true,
        ..plain
    }
}

/// At least one outcome of each kind.
pub(crate) fn outcomes() -> Vec<Outcome> {
    let rejected = SlipOutcome {
        result: SlipResult::Rejected(SlipRejection::TooOld),
        over_by: 0,
        remaining: 1,
        irregularity: None,
        irregularity_detail: None,
        product: None,
        undone_at_ms: None,
    };
    vec![
        Outcome::Record(RecordOutcome {
            verdict: verdict(),
            repeated: true,
            undone_at_ms: Some(NINE_MS + 3),
            settlement: None,
        }),
        Outcome::Slip(SlipOutcome {
            result: SlipResult::OverQuotaRecorded,
            over_by: 2,
            irregularity: Some(DenialReason::ProgramClosed),
            ..rejected
        }),
        Outcome::Slip(rejected),
        Outcome::Void(VoidOutcome {
            refused: Some(VoidRefusal::TooLate),
            quantity: 2,
            remaining: 1,
            decided_at_ms: NINE_MS,
            repeated: true,
            lines: Vec::new(),
        }),
        Outcome::PutSites(PutSitesOutcome {
            added: 1,
            replaced: 2,
            unchanged: 3,
        }),
        Outcome::PutDevice(PutDeviceOutcome::KeyConflict),
        Outcome::Revocation(RevocationOutcome::DeviceUnknown),
        Outcome::Revocation(RevocationOutcome::Done {
            revocation: revocation(),
            repeated: true,
        }),
        Outcome::Revocation(RevocationOutcome::SlipsAccepted(NINE_MS)),
        Outcome::Stock(StockOutcome::SiteUnknown),
        Outcome::Stock(StockOutcome::Changed {
            stock: Some((product(), stock_record())),
            repeated: true,
        }),
        Outcome::Done,
        Outcome::Copy(CopyOutcome {
            next: b"next".to_vec(),
        }),
        Outcome::Error(command_error()),
        Outcome::Session(SessionOutcome::Counted),
        Outcome::Session(SessionOutcome::Full {
            device_id: device_id(),
            ends_in_ms: 900_000,
        }),
        Outcome::Session(SessionOutcome::Forgotten(1)),
        Outcome::Clock(ClockOutcome {
            before_ms: NINE_MS + 1,
            now_ms: NINE_MS,
        }),
    ]
}

fn command_error() -> CommandError {
    CommandError::new(CommandErrorKind::UnknownProgram, "there is no such program")
}

fn verdict() -> Verdict {
    Verdict {
        denied: Some(DenialReason::OverLimit),
        remaining: 1,
        limit: 2,
        decided_at_ms: NINE_MS,
        rule: Some(rule_id()),
        window: Some(Window {
            start_ms: MONDAY_MS,
            end_ms: NINE_MS,
        }),
        next_eligible_ms: Some(NINE_MS + 1),
        sales: citizen_record().sales,
        details: None,
    }
}

fn rule_id() -> RuleId {
    RuleId::parse("2020-03-09").unwrap()
}

/// One query of each kind.
pub(crate) fn queries() -> Vec<Query> {
    let page = PageRequest {
        after: b"after".to_vec(),
        rows_max: 500,
    };
    let sold = TimeRange {
        from_ms: MONDAY_MS,
        to_ms: NINE_MS,
    };
    vec![
        Query::Check(by_proxy()),
        sales_query(citizen(7), page.after.clone()),
        device_query(1, device_id()),
        Query::Devices {
            site_code: site_code(1),
        },
        Query::KeyBlocked {
            public_key: [6; 32],
        },
        daily(20_200_309, 20_200_315, page.clone()),
        Query::Shadow { program: mask() },
        Query::Stock {
            site_code: site_code(1),
        },
        Query::SiteSales {
            site_code: site_code(1),
            sold,
            page: page.clone(),
        },
        Query::OverQuota { sold, page },
        Query::Audit {
            after: 1,
            entries_max: 500,
        },
        Query::LogPosition,
        Query::Log {
            after: Some(log_run().after),
        },
        Query::AwaitedSlips(first_page(500)),
        Query::FrozenRecord {
            citizen: citizen(7),
            program: mask(),
            after: b"after".to_vec(),
        },
    ]
}

fn log_run() -> LogRun {
    let id = |index| EntryId {
        term: 2,
        leader: 3,
        index,
    };
    let batch = LoggedBatch {
        version: ClusterVersion::FOURTH,
        bytes: vec![1, 2],
    };
    LogRun {
        shard: ShardId(1),
        after: id(4),
        entries: vec![LogEntry {
            id: id(5),
            batch: Some(batch),
        }],
        watermark: Some(LogWatermark {
            range: RingRange::FULL,
            until_ms: NINE_MS,
        }),
    }
}

/// One answer of each kind.
pub(crate) fn answers() -> Vec<Answer> {
    let listed = ListedSale {
        request_id: request(1),
        sold_at_ms: NINE_MS,
        sale: site_sale(),
        awaits_confirmation: true,
    };
    vec![
        Answer::Check(verdict()),
        Answer::Sales(page(citizen_record().sales)),
        Answer::Device(DeviceAnswer {
            site: Some(site_profile()),
            public_key: Some([5; 32].into()),
            suspended: true,
            revoked: vec![revoked_device()],
            slips_until_ms: Some(NINE_MS),
            suspensions: Vec::new(),
        }),
        Answer::Devices(DevicesAnswer {
            codes: None,
            devices: Some(vec![revoked_device()]),
        }),
        Answer::KeyBlocked(true),
        Answer::Daily(page(vec![(day_key(), day_counts())])),
        Answer::Shadow(vec![ShadowRow {
            rule: rule_id(),
            counts: shadow_counts(),
        }]),
        Answer::Stock(StockAnswer {
            site: Some(site_state()),
            now_ms: NINE_MS,
        }),
        Answer::SiteSales(page(vec![listed])),
        Answer::OverQuota(page(vec![(Some(site_profile()), listed)])),
        Answer::Audit(vec![audit_entry()]),
        Answer::LogPosition,
        Answer::Log(Some(log_run())),
        Answer::FrozenRecord(frozen_record()),
        Answer::AwaitedSlips(page(vec![unconfirmed_slip().slip])),
        Answer::Error(command_error()),
    ]
}

/// The first entry of the audit log.
pub(crate) fn audit_entry() -> AuditEntry {
    let action = OperatorAction::new("kim", "suspend-site", "site P-1: suspended");
    AuditEntry::after(None, NINE_MS, action)
}

/// Two sales, one of them on paper, each with a void, and two denials.
pub(crate) fn citizen_record() -> CitizenRecord {
    let attempt = |id, refused, decided_at_ms| VoidAttempt {
        request_id: request(id),
        by: VoidBy::Site(site_code(2)),
        remaining: 1,
        decided_at_ms,
        refused,
        more_remaining: Vec::new(),
    };
    let request_without_product = sale_request(7, 2, 1);
    let sale = Sale {
        request_id: request(1),
        goods: request_without_product.goods,
        site: site(1),
        sold_at_ms: NINE_MS,
        recorded_at_ms: NINE_MS + 1,
        kind: SaleKind::Online,
        remaining: 0,
        limit: 2,
        rule: Some(rule_id()),
        next_eligible_ms: Some(NINE_MS + 6),
        proxy_ground: None,
        over_by: 0,
        irregularity: None,
        confirmation: None,
        postdated_ms: None,
        copied: None,
        void_attempts: vec![
            attempt(3, Some(VoidRefusal::OtherSite), NINE_MS + 2),
            attempt(4, None, NINE_MS + 3),
        ],
        details: None,
        day: None,
        flags: None,
        misdated: None,
    };
    let slip = Sale {
        request_id: request(2),
        goods: by_proxy().goods,
        recorded_at_ms: NINE_MS + 7,
        kind: SaleKind::Paper,
        rule: None,
        next_eligible_ms: None,
        proxy_ground: Some(ground()),
        over_by: 2,
        irregularity: Some(DenialReason::ProgramClosed),
        confirmation: Some(Confirmation::Given(correction())),
        postdated_ms: Some(NINE_MS + 60_000),
        void_attempts: vec![VoidAttempt {
            by: VoidBy::Administrator(correction()),
            ..attempt(7, None, NINE_MS + 8)
        }],
        copied: Some(Copied::Voided),
        ..sale.clone()
    };
    let denial = |id, rule| Denial {
        request_id: request(id),
        goods: by_proxy().goods,
        site_code: site_code(1),
        reason: DenialReason::OverLimit,
        remaining: 0,
        limit: 2,
        decided_at_ms: NINE_MS + 4,
        next_eligible_ms: Some(NINE_MS + 5),
        rule,
        proxy_ground: Some(ground()),
        details: None,
    };
    CitizenRecord {
        denials: vec![denial(5, Some(rule_id())), denial(6, None)],
        sales: vec![sale, slip],
        copying_after: Some(vec![1].into()),
        older: Some(OlderSales {
            rows: 2,
            days: vec![DayUnits {
                last_ms: NINE_MS - 1,
                sales: 1,
                units: 2,
                rule: Some(rule_id()),
                further_lines: None,
                product: None,
            }],
            checked: Some(request(8)),
        }),
        ..CitizenRecord::default()
    }
}

pub(crate) fn unconfirmed_slip() -> UnconfirmedSlip {
    UnconfirmedSlip {
        slip: RecordSlip {
            request_id: request(1),
            sale: by_proxy(),
            sold_at_ms: NINE_MS,
            device_id: device_id(),
            sequence: 12,
            answered_at_ms: Some(NINE_MS - 1),
        },
        product: product(),
        unlisted: true,
        uploaded_at_ms: NINE_MS + 1,
        rejected: citizen_record().sales[1].void_attempts.pop(),
        booked: None,
        grant: None,
        row_then: None,
    }
}

pub(crate) fn site_profile() -> SiteProfile {
    SiteProfile {
        coordinates: Coordinates::new(37.5665, 126.978),
        ..profile(1, "약국")
    }
}

fn revocation() -> Revocation {
    Revocation {
        at_ms: NINE_MS,
        order: stolen("kim"),
        slips_until_ms: Some(NINE_MS),
    }
}

fn revoked_device() -> Device {
    Device {
        device_id: device_id(),
        public_key: [6; 32],
        enrolled_at_ms: MONDAY_MS,
        revoked: Some(revocation()),
        slips_until_ms: None,
    }
}

pub(crate) fn site_record() -> SiteRecord {
    SiteRecord {
        profile: site_profile(),
        devices: vec![
            revoked_device(),
            Device {
                device_id: device_id(),
                public_key: [5; 32],
                enrolled_at_ms: NINE_MS,
                revoked: None,
                slips_until_ms: Some(NINE_MS + 1),
            },
        ],
        suspended: true,
        notice: "from 2 pm".to_owned(),
        updated_at_ms: NINE_MS,
        closed: true,
        suspensions: Vec::new(),
        codes: None,
    }
}

pub(crate) fn stock_record() -> StockRecord {
    StockRecord {
        received: 250,
        adjusted: -7,
        sold: 300,
        voided: 2,
        held: 30,
        sales_stopped: true,
        updated_at_ms: NINE_MS + 1,
        last_received_ms: Some(NINE_MS),
        last_sold_ms: Some(NINE_MS + 1),
        ..StockRecord::default()
    }
}

/// One change of each kind.
fn stock_changes() -> Vec<StockChange> {
    let adjustment = StockAdjustment {
        delta: -7,
        reason: AdjustmentReason::Other,
        note: "given to a hospital".to_owned(),
    };
    [
        StockChangeKind::Received(product(), 250),
        StockChangeKind::Adjusted(product(), adjustment),
        StockChangeKind::Held(product(), 30),
        StockChangeKind::SalesStopped(product(), true),
        StockChangeKind::Notice("from 2 pm".to_owned()),
    ]
    .map(|kind| StockChange {
        request_id: request(5),
        kind,
        at_ms: NINE_MS,
        device_id: Some(device_id()),
    })
    .into()
}

pub(crate) fn stock_journal() -> StockJournal {
    StockJournal {
        changes: stock_changes(),
    }
}

pub(crate) fn site_sale() -> SiteSale {
    SiteSale {
        program: mask(),
        product: product(),
        quantity: 2,
        kind: SaleKind::Paper,
        over_by: 1,
        voided_at_ms: Some(NINE_MS),
        granted: None,
        line: None,
        flag: None,
    }
}

pub(crate) fn outbox_row(kind: OutboxKind) -> OutboxRow {
    OutboxRow {
        is_unsettled: false,
        kind,
        at_ms: NINE_MS + 1,
        site_code: site_code(1),
        request_id: request(1),
        sold_at_ms: NINE_MS,
        sale: site_sale(),
    }
}

fn delivery() -> DeliverStock {
    DeliverStock {
        source: ShardId(8),
        through: 300,
        rows: vec![DeliveredRow {
            seq: 258,
            row: outbox_row(OutboxKind::Voided),
        }],
        repairs: None,
    }
}

/// A different count for each denial reason.
fn reason_counts() -> ReasonCounts {
    let mut counts = ReasonCounts::default();
    for reason in DenialReason::ALL {
        for _ in 0..reason.number() {
            counts.add_one(*reason);
        }
    }
    counts
}

pub(crate) fn day_key() -> DayKey {
    DayKey {
        date: 20_200_311,
        site_type: SiteType::PHARMACY,
        region: site(1).region,
    }
}

pub(crate) fn day_counts() -> DayCounts {
    DayCounts {
        online_sales: 1,
        online_units: 2,
        paper_sales: 3,
        paper_units: 4,
        over_quota_sales: 5,
        voids: 6,
        voided_units: 7,
        denials: reason_counts(),
        id_mismatches: 8,
        ..DayCounts::default()
    }
}

pub(crate) fn shadow_counts() -> ShadowCounts {
    ShadowCounts {
        evaluated: 9,
        would_deny: reason_counts(),
        would_grant: 10,
    }
}

pub(crate) fn sold_units() -> SoldUnits {
    SoldUnits { sold: 3, voided: 1 }
}

pub(crate) fn site_sessions() -> SiteSessions {
    SiteSessions {
        sessions: vec![CountedSession {
            device_id: device_id(),
            ends_at_ms: NINE_MS,
        }],
    }
}

pub(crate) fn revoked_key() -> RevokedKey {
    RevokedKey { at_ms: NINE_MS }
}

pub(crate) fn watermark() -> Watermark {
    Watermark {
        seq: 258,
        ahead: Vec::new(),
    }
}

pub(crate) fn shard_facts() -> ShardMeta {
    ShardMeta {
        range: Some(RingRange::FULL),
        epoch: Epoch(1),
        clock_ms: NINE_MS,
        outbox_rows: 6,
        outbox_acknowledged: 5,
        outbox_trimmed: 3,
        outbox_trim_next: 4,
        outbox_trim_since_ms: NINE_MS - 1,
        totals: ShardTotals {
            grants: 1,
            units_granted: 2,
            slips: 3,
            units_on_slips: 4,
            slips_over_quota: 5,
            voids: 6,
            units_voided: 7,
            denials: reason_counts(),
            grants_retired: 8,
            units_retired: 9,
            further_rows: None,
        },
        clock_corrections: vec![ClockCorrection {
            before_ms: NINE_MS + 1,
            now_ms: NINE_MS,
            operator: "operator".to_owned(),
            reason: "wrong clock".to_owned(),
        }],
        restored: Some(RestoredBackup {
            backup: BackupId::new([9; 16]),
            outbox_rows: 7,
            actions: Some(vec![audit_entry()]),
        }),
        version: ClusterVersion(2),
        peppers: Some(peppers(2)),
        deleting_after: Some(vec![1].into()),
        ..ShardMeta::default()
    }
}

pub(crate) fn program() -> Program {
    let rules = [
        rule("2020-03-09", 0, 2, 2),
        rule("2020-04-27", NINE_MS, 3, 3),
    ];
    common::program(&rules, 9)
}

pub(crate) fn program_with_everything() -> Program {
    let mut days = [Digits::ALL; 7];
    days[0] = Digits::new([1, 6]).unwrap();
    let rolling = Rule {
        window: WindowKind::RollingDays(7),
        birth_year_limits: vec![BirthYearLimit {
            born: BirthYears {
                first: Some(2002),
                last: None,
            },
            limit: 5,
        }],
        rotation: Some(Rotation {
            digit: RotationDigit::Id,
            days,
            holidays_open: true,
            dates: None,
        }),
        single_visit: true,
        site_types: vec![SiteType::PHARMACY, SiteType::MART],
        proxies: vec![ProxyGround {
            id: ground(),
            born: BirthYears {
                first: None,
                last: Some(1940),
            },
            note: "with a certificate".to_owned(),
        }],
        proxy_either_day: true,
        state: RuleState::Shadow,
        ..rule("rolling", 1, 3, 3)
    };
    let fixed = Rule {
        window: WindowKind::FixedDates {
            first: "2020-03-06".parse().unwrap(),
            last: "2020-03-08".parse().unwrap(),
        },
        closed: true,
        state: RuleState::Withdrawn,
        ..rule("fixed", 2, 0, 0)
    };
    Program::new(ProgramDraft {
        products: vec![Product::new(product(), "KF94")],
        holidays: vec!["2020-05-05".parse().unwrap()],
        ..common::draft(&[rolling, fixed], 3)
    })
    .unwrap()
}

fn node() -> NodeInfo {
    NodeInfo {
        id: NodeId(1),
        incarnation: 77,
        address: "127.0.0.1:7101".to_owned(),
        zone: "a".to_owned(),
        supported: SupportedVersions {
            first: ClusterVersion(2),
            last: ClusterVersion(3),
        },
    }
}

pub(crate) fn view() -> ClusterView {
    ClusterView {
        version: 3,
        cluster_id: "demo".to_owned(),
        fingerprint: "ab".repeat(32),
        nodes: vec![node()],
        shards: vec![ShardInfo {
            splitting: Some(SPLIT),
            chosen_leader: Some(NodeId(2)),
            pinned_leader: None,
            leaving: None,
            repair: None,
            shard: ShardId(1),
            range: Some(RingRange::FULL),
            epoch: Epoch(1),
            replicas: vec![(ReplicaId(4), NodeId(1)), (ReplicaId(2), NodeId(2))],
            next_replica_id: ReplicaId(5),
            forming: Some(ReplicaId(2)),
            refilling: vec![ReplicaId(4)],
            joining: Some(JoiningReplica {
                replica: ReplicaId(3),
                node: NodeId(3),
                replaces: NodeId(1),
                operation: 8,
            }),
        }],
        programs: vec![program()],
        session_limits: Some(vec![SessionLimit {
            site_type: SiteType::POST_OFFICE,
            terminals_max: NonZeroU32::MIN,
        }]),
        approval_required: true,
        pending_changes: vec![PendingChange {
            number: 7,
            operator: "kim".to_owned(),
            change: ProtectedChange::RequireApproval { required: false },
        }],
        operations: operations(),
        drained: vec![NodeId(1)],
        removed: vec![(NodeId(4), 78)],
        cluster_version: ClusterVersion(2),
        version_held: true,
        silent: vec![NodeId(1)],
        restored: Some(RestoredCluster {
            backup: BackupId::new([8; 16]),
            complete: false,
        }),
        peppers: Some(peppers(2)),
        ..ClusterView::default()
    }
}

/// With what the second cluster version has added.
pub(crate) fn second_view() -> ClusterView {
    ClusterView {
        founding: Some(FoundingId(0x0123_4567_89ab_cdef)),
        absent: vec![AbsentReplica {
            shard: ShardId(1),
            replica: ReplicaId(1),
            node: NodeId(1),
            disk: 76,
        }],
        unresponsive: vec![NodeId(2)],
        deferred: deferred(),
        ..view()
    }
}

/// The stored values that the third cluster version has extended.
pub(crate) fn third_values() -> Vec<(&'static str, Vec<u8>)> {
    let view = ClusterView {
        chosen_default: Some(mask()),
        ..second_view()
    };
    let early_void = EarlyVoid {
        sale_request_id: request(9),
        site_code: site_code(1),
        decided_at_ms: NINE_MS,
    };
    let record = CitizenRecord {
        early_voids: Some(vec![early_void]),
        ..CitizenRecord::default()
    };
    let counts = DayCounts {
        denied_checks: Some(3),
        ..day_counts()
    };
    vec![
        ("view-third", codec::encode(&view)),
        ("citizen-third", codec::encode(&record)),
        ("day-counts-third", codec::encode(&counts)),
    ]
}

/// One for each command that the third cluster version has added.
pub(crate) fn third_commands() -> Vec<(&'static str, CommandBody)> {
    let rule = RuleId::parse("r2").unwrap();
    let counts = CommandBody::CountChecks(DeniedChecks {
        days: [((mask(), day_key()), day_counts().denials)].into(),
        shadows: [((mask(), rule), shadow_counts())].into(),
    });
    let held = change_stock(9, 1, StockChangeKind::HeldChanged(product(), -2));
    vec![("batch-count-checks", counts), ("batch-change-held", held)]
}

/// The stored values that the fourth cluster version has extended.
pub(crate) fn fourth_values() -> Vec<(&'static str, Vec<u8>)> {
    let view = ClusterView {
        removed_programs: vec![program().removed(NINE_MS)],
        ..second_view()
    };
    let erasure = quorate_core::ledger::Erasure {
        trusted_ms: NINE_MS - 2,
        on_probation_ms: NINE_MS - 1,
        probation_left_ms: 3,
        sweep_began_ms: NINE_MS,
        sweeping_after: Some(vec![1].into()),
        audit: quorate_proto::audit::Seal {
            through: 4,
            hash: [5; 32],
        },
    };
    let facts = ShardMeta {
        erasure: Some(erasure),
        ..shard_facts()
    };
    vec![
        ("view-fourth", codec::encode(&view)),
        ("facts-fourth", codec::encode(&facts)),
        ("view-repaired", codec::encode(&repaired_view())),
        ("facts-repaired", codec::encode(&repaired_facts())),
    ]
}

/// One for each command that the fourth cluster version has added or extended.
pub(crate) fn fourth_commands() -> Vec<(&'static str, CommandBody)> {
    let sweep = CommandBody::Sweep {
        elapsed_ms: 3_600_000,
    };
    let late_slip = CommandBody::RecordLateSlip(unconfirmed_slip().slip);
    let review = CommandBody::ReviewListedSlip(slip_review(1, 7, true));
    let period = put_program(ProgramDraft {
        erase_after_days: Some(90),
        ..program().to_draft()
    });
    let removed = CommandBody::PutProgram(program().removed(NINE_MS));
    let reopen = reopen(RingRange::FULL, Epoch(7), Some(2));
    let refill = CommandBody::Refill(Refill {
        epoch: Epoch(7),
        rows: vec![stored_row()],
        facts: Some(vec![4].into()),
        predecessors: Vec::new(),
    });
    let rewind = CommandBody::RewindOutbox { repairs: 1 };
    vec![
        ("batch-sweep", sweep),
        ("batch-late-slip", late_slip),
        ("batch-review-listed", review),
        ("batch-put-period", period),
        ("batch-put-removed", removed),
        ("batch-reopen", reopen),
        ("batch-refill", refill),
        ("batch-rewind-outbox", rewind),
    ]
}

fn protected(change: ProtectedChange) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::Protected {
        change,
        operator: "kim".to_owned(),
        proposed_at_ms: NINE_MS,
    })
}

fn finish_restore(settings: ClusterSettings) -> SystemCommand {
    let backup = BackupId::new([8; 16]);
    SystemCommand::ChangeSetting(SettingChange::FinishRestore { backup, settings })
}

/// Those that need the fourth cluster version.
pub(crate) fn fourth_system_commands() -> Vec<(&'static str, SystemCommand)> {
    let remove = protected(ProtectedChange::RemoveProgram { program: mask() });
    let restore = finish_restore(ClusterSettings {
        programs: vec![program().removed(NINE_MS)],
        chosen_default: Some(mask()),
        ..ClusterSettings::default()
    });
    let shard = RepairedShard {
        shard: ShardId(1),
        range: RingRange::FULL,
        node: NodeId(2),
        source: RepairSource::Archive,
    };
    let repair = SettingChange::RepairShards {
        repair: DataRepair {
            repairs_before: 1,
            shards: vec![shard],
            action: OperatorAction::new("kim", "repair-shards", "shard 1"),
        },
        proposed_at_ms: NINE_MS,
    };
    let adopt = SystemCommand::AdoptView(Box::new(repaired_view()));
    vec![
        ("system-remove-program", remove),
        ("system-restore-fourth", restore),
        ("system-repair-shards", SystemCommand::ChangeSetting(repair)),
        ("system-adopt-view", adopt),
    ]
}

pub(crate) fn repaired_view() -> ClusterView {
    let mut view = second_view();
    view.last_repair = Some(1);
    view.shards[0].repair = Some(ShardRepair {
        number: 1,
        replica: ReplicaId(1_004),
        pending: Some(RepairSource::Replica),
        replicas_wanted: 3,
        avoided: Some(NodeId(2)),
    });
    view
}

pub(crate) fn repaired_facts() -> ShardMeta {
    let repairs = RepairFacts {
        is_refilling: true,
        rewound_for: 1,
        outbox_offsets: vec![(2, 3)],
    };
    ShardMeta {
        repairs: Some(repairs),
        ..shard_facts()
    }
}

/// Those that need the third cluster version.
pub(crate) fn third_system_commands() -> Vec<(&'static str, SystemCommand)> {
    let choose = protected(ProtectedChange::DefaultProgram { program: mask() });
    let restore = finish_restore(ClusterSettings {
        chosen_default: Some(mask()),
        ..ClusterSettings::default()
    });
    vec![
        ("system-default-program", choose),
        ("system-restore-third", restore),
    ]
}

/// One write of each kind.
pub(crate) fn deferred() -> Vec<Deferred> {
    let revocation = RevokeDevice {
        site_code: site_code(1),
        device_id: device_id(),
        order: stolen("kim"),
    };
    let writes = [
        DeferredWrite::Action(OperatorAction::new("kim", "revoke-device", "P-1")),
        DeferredWrite::Revocation(revocation),
        DeferredWrite::BlockedKey([6; 32]),
    ];
    let deferred = |(number, write)| Deferred {
        number,
        at_ms: NINE_MS,
        write,
    };
    (4096..).zip(writes).map(deferred).collect()
}

/// The least that RFC 9636 allows: nine hours ahead of UTC for ever.
fn zone_rules() -> ZoneRules {
    let counts = [0_u32, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let local_time = [&32_400_i32.to_be_bytes()[..], &[0, 0], b"KST\0"].concat();
    let block = [&b"TZif2"[..], &[0; 15], &counts, &local_time].concat();
    ZoneRules {
        release: "2026a".to_owned(),
        tzif: [&block[..], &block, b"\nKST-9\n"].concat(),
    }
}

pub(crate) fn program_with_zone_rules() -> Program {
    program().with_zone_rules(&zone_rules()).unwrap()
}

/// The commands that need the second cluster version, with their names.
pub(crate) fn second_system_commands() -> Vec<(&'static str, SystemCommand)> {
    let name_founding = SystemCommand::NameFounding {
        founding: FoundingId(7),
    };
    let update_zone_rules = SystemCommand::UpdateZoneRules {
        time_zone: "Asia/Seoul".to_owned(),
        rules: zone_rules(),
    };
    let nodes_unresponsive = SystemCommand::NodesUnresponsive {
        nodes: vec![NodeId(2)],
    };
    let deferred_written = SystemCommand::DeferredWritten {
        shard: ShardId(1),
        through: 4096,
    };
    let defer = SystemCommand::ChangeSetting(SettingChange::Defer {
        write: DeferredWrite::BlockedKey([6; 32]),
        proposed_at_ms: NINE_MS,
    });
    let finish_restore = finish_restore(ClusterSettings::from(&second_view()));
    vec![
        ("system-name-founding", name_founding),
        ("system-update-zone-rules", update_zone_rules),
        ("system-nodes-unresponsive", nodes_unresponsive),
        ("system-deferred-written", deferred_written),
        ("system-defer", defer),
        ("system-finish-restore-with-deferred", finish_restore),
    ]
}

fn replica_move() -> ReplicaMove {
    ReplicaMove {
        shard: ShardId(1),
        from: NodeId(1),
        to: NodeId(3),
    }
}

/// One operation of each kind, with each result.
fn operations() -> Vec<Operation> {
    let (shard, node) = (ShardId(1), NodeId(1));
    let failed = OperationResult::Failed("node 3 does not answer".to_owned());
    let operations = [
        (OperationKind::DrainNode { node }, None),
        (
            OperationKind::ReturnNode { node },
            Some(OperationResult::Done),
        ),
        (
            OperationKind::RemoveNode { node },
            Some(OperationResult::Cancelled),
        ),
        (OperationKind::MoveReplica(replica_move()), Some(failed)),
        (OperationKind::TransferLeader { shard, to: node }, None),
        (OperationKind::Rebalance, None),
        (OperationKind::SplitShard(SHARD_SPLIT), None),
        (OperationKind::SplitUntil { shards: 64 }, None),
    ];
    let operations = (8..).zip(operations);
    let operation = |(number, (kind, result))| Operation {
        number,
        kind,
        started_by: "kim".to_owned(),
        done: 2,
        left: 1,
        changing: vec![shard],
        waits: Some(Waiting {
            shard,
            reason: "node 3 is receiving its copy".to_owned(),
        }),
        silent: vec![NodeId(2)],
        result,
    };
    operations.map(operation).collect()
}

/// One command of each kind that the first cluster version has, with its name.
pub(crate) fn system_commands() -> Vec<(&'static str, SystemCommand)> {
    let bootstrap = SystemCommand::Bootstrap {
        cluster_id: "demo".to_owned(),
        fingerprint: "ab".repeat(32),
        shards: 8,
        nodes: vec![node()],
    };
    let register_node = SystemCommand::RegisterNode {
        node: node(),
        fingerprint: "ab".repeat(32),
        has_system_replica: true,
    };
    let shard_formed = SystemCommand::ShardFormed {
        shard: ShardId(1),
        replica: ReplicaId(2),
    };
    let put_program = protected(ProtectedChange::Program {
        program: program(),
        expected_version: 8,
        immediate: true,
    });
    let require_approval = protected(ProtectedChange::RequireApproval { required: true });
    let approve = SystemCommand::ChangeSetting(SettingChange::Approve {
        number: 9,
        operator: "lee".to_owned(),
        proposed_at_ms: NINE_MS,
    });
    let discard = SystemCommand::ChangeSetting(SettingChange::Discard { number: 9 });
    let limit_sessions = SystemCommand::ChangeSetting(SettingChange::LimitSessions {
        site_type: SiteType::POST_OFFICE,
        terminals_max: Some(NonZeroU32::MIN),
    });
    let replica_filled = SystemCommand::ReplicaFilled {
        shard: ShardId(1),
        replica: ReplicaId(4),
    };
    let (shard, replica) = (ShardId(1), ReplicaId(3));
    let replica_ready = SystemCommand::ReplicaReady { shard, replica };
    let replica_silent = SystemCommand::ReplicaSilent { shard, replica };
    let leader_transferred = SystemCommand::LeaderTransferred {
        shard,
        node: NodeId(3),
    };
    let start_operation = SystemCommand::ChangeSetting(SettingChange::StartOperation {
        kind: OperationKind::MoveReplica(replica_move()),
        operator: "kim".to_owned(),
        dry_run: true,
    });
    let cancel_operation =
        SystemCommand::ChangeSetting(SettingChange::CancelOperation { number: 9 });
    let hold_version = SystemCommand::ChangeSetting(SettingChange::HoldVersion { held: true });
    let finish_upgrade = SystemCommand::ChangeSetting(SettingChange::FinishUpgrade);
    let node = NodeId(3);
    let backup = BackupId::new([8; 16]);
    let begin_restore = SystemCommand::ChangeSetting(SettingChange::BeginRestore { backup });
    let finish_restore = finish_restore(ClusterSettings {
        programs: vec![program()],
        approval_required: true,
        peppers: view().peppers,
        ..ClusterSettings::default()
    });
    let (name, proposed_at_ms) = (peppers(2).current, NINE_MS);
    let [name_pepper, replace_pepper, retire_pepper] = [
        SettingChange::NamePepper { name },
        SettingChange::ReplacePepper {
            name,
            proposed_at_ms,
        },
        SettingChange::RetirePepper { proposed_at_ms },
    ]
    .map(SystemCommand::ChangeSetting);
    vec![
        ("system-bootstrap", bootstrap),
        ("system-register-node", register_node),
        ("system-shard-formed", shard_formed),
        ("system-put-program", put_program),
        ("system-require-approval", require_approval),
        ("system-approve", approve),
        ("system-discard", discard),
        ("system-limit-sessions", limit_sessions),
        ("system-replica-filled", replica_filled),
        ("system-replica-ready", replica_ready),
        ("system-replica-silent", replica_silent),
        ("system-leader-transferred", leader_transferred),
        ("system-start-operation", start_operation),
        ("system-cancel-operation", cancel_operation),
        ("system-hold-version", hold_version),
        ("system-finish-upgrade", finish_upgrade),
        ("system-name-pepper", name_pepper),
        ("system-replace-pepper", replace_pepper),
        ("system-retire-pepper", retire_pepper),
        ("system-node-silent", SystemCommand::NodeSilent { node }),
        ("system-node-answers", SystemCommand::NodeAnswers { node }),
        (
            "system-split-finished",
            SystemCommand::SplitFinished {
                new_shard: SPLIT.new_shard,
            },
        ),
        (
            "system-shard-outgrown",
            SystemCommand::ShardOutgrown {
                shard: ShardId(1),
                epoch: Epoch(2),
            },
        ),
        ("system-begin-restore", begin_restore),
        ("system-finish-restore", finish_restore),
    ]
}

/// Raft's own records as they are stored, with their names.
pub(crate) fn raft_rows() -> Vec<(&'static str, Vec<u8>)> {
    use raft::log_entry::Payload;
    let log_id = raft::LogId {
        term: 2,
        leader_replica: 3,
        index: 258,
    };
    let membership = raft::Membership {
        log_id: Some(log_id),
        configs: vec![raft::VoterSet {
            replicas: vec![1, 2, 3],
        }],
        members: vec![raft::Member {
            replica: 1,
            node: 10,
        }],
    };
    let entry = |payload| {
        codec::seal(&raft::LogEntry {
            log_id: Some(log_id),
            payload: Some(payload),
        })
    };
    let vote = raft::Vote {
        term: 2,
        leader_replica: 3,
        committed: true,
    };
    let point = raft::AppliedPoint {
        log_id: Some(log_id),
        membership: Some(membership.clone()),
    };
    let (first, end) = keys::data_range(RingRange::FULL);
    let installing = raft::PendingInstall {
        point: Some(point.clone()),
        tables: vec!["1-0000.sst".to_owned()],
        clears: vec![raft::KeyRange {
            first: first.into(),
            end: end.into(),
        }],
    };
    let heard_of_disk = raft::HeardOfDisk {
        incarnation: 77,
        commits: 70_000,
        mac: 5,
    };
    vec![
        ("log-entry-blank", entry(Payload::Blank(raft::Blank {}))),
        (
            "log-entry-normal",
            entry(Payload::Normal(raft::Command {
                version: 2,
                body: Bytes::from_static(b"payload"),
            })),
        ),
        (
            "log-entry-membership",
            entry(Payload::Membership(membership)),
        ),
        ("log-vote", codec::seal(&vote)),
        ("log-id", codec::seal(&log_id)),
        (
            "log-replica",
            codec::seal(&raft::HostedReplica {
                epoch: 2,
                range_first: 7,
                range_last: 9,
                replica: 4,
                deleted: true,
                clears: installing.clears.clone(),
            }),
        ),
        (
            "disk-commits",
            codec::seal(&raft::DiskCommits { commits: 70_000 }),
        ),
        ("heard-of-disk", codec::seal(&heard_of_disk)),
        ("applied-point", codec::seal(&point)),
        ("log-installing", codec::seal(&installing)),
    ]
}

/// The values as they are sent, all under one name.
pub(crate) fn sent<T: minicbor::Encode<()>>(
    name: &'static str,
    values: &[T],
) -> Vec<(&'static str, Vec<u8>)> {
    let named = |value| (name, encoding::encode(value));
    values.iter().map(named).collect()
}

/// Values sent between processes, by name.
pub(crate) fn sent_values() -> Vec<(&'static str, Vec<u8>)> {
    let system_outcomes =
        [None, Some("there is no shard 9".to_owned())].map(|refused| SystemOutcome {
            refused_for_now: refused.is_some(),
            refused,
            view_version: 7,
            plan: Plan {
                moves: vec![replica_move()],
                splits: vec![SHARD_SPLIT],
                merges: Vec::new(),
            },
            log_index: 9,
        });
    [
        sent("command", &commands()),
        sent("outcome", &outcomes()),
        sent("query", &queries()),
        sent("answer", &answers()),
        sent("delivery", &[delivery()]),
        sent("system-outcome", &system_outcomes),
        sent("site-state", &[site_state()]),
        sent("shard-summary", &[shard_summary()]),
        sent("stock-audit", &[stock_audit()]),
    ]
    .concat()
}

fn site_state() -> SiteState {
    let site = site_record();
    SiteState {
        profile: site.profile,
        suspended: site.suspended,
        notice: site.notice,
        updated_at_ms: site.updated_at_ms,
        products: vec![(product(), stock_record())],
        closed: site.closed,
        revoked_keys: vec![KeyId(7)],
    }
}

fn shard_summary() -> ShardSummary {
    ShardSummary {
        was_split: true,
        registers: None,
        digest: [9; 32],
        totals: shard_facts().totals,
        records: RecordTotals {
            citizens: 1,
            sites: 2,
            grants: 3,
            units: 4,
            records_over_limit: 5,
            outbox_rows: 6,
        },
        programs: vec![program()],
    }
}

fn stock_audit() -> StockAudit {
    StockAudit {
        clock_ms: NINE_MS,
        stock: vec![AuditedStock {
            site: site_key(1),
            product: product(),
            stock: stock_record(),
            code: Some(site_code(1)),
        }],
        watermarks: vec![(ShardId(8), 300)],
        sold: [((site_code(1), product()), sold_units())].into(),
        rows: delivery().rows,
        ..StockAudit::default()
    }
}

pub(crate) fn goal() -> PlacementGoal {
    PlacementGoal {
        replicas: 5,
        leader_zones: vec!["a".to_owned(), "b".to_owned()],
    }
}

/// The commands that the eighth cluster version has added.
pub(crate) fn eighth_system_commands() -> Vec<(&'static str, SystemCommand)> {
    let (shard, replica) = (ShardId(1), ReplicaId(1));
    let change = SettingChange::ChangeGoal {
        change: GoalChange {
            replicas: Some(3),
            leader_zones: Some(Vec::new()),
        },
        operator: "kim".to_owned(),
        dry_run: true,
    };
    vec![
        ("system-adopt-goal", SystemCommand::AdoptGoal(goal())),
        ("system-change-goal", SystemCommand::ChangeSetting(change)),
        (
            "system-replica-left",
            SystemCommand::ReplicaLeft { shard, replica },
        ),
        ("system-confirm-view", SystemCommand::ConfirmView),
        ("system-set-portal", crate::portal::system_command()),
    ]
}
