//! Reads what an archive has from after the end of a restore: the trust that operators have withdrawn, and what else they did.
//!
//! The newest backup has all that was withdrawn before it, and its log has the rest. Unlike a replay, this passes over gaps and
//! damaged files, because they are often the reason for going back.

use std::{collections::BTreeSet, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorate_core::{
    CoreError, codec,
    distrust::Distrust,
    keys::{self, StateKind},
};
use quorate_proto::{
    audit::{AuditEntry, OperatorAction},
    backup::ClusterSettings,
    command::CommandBody,
    deferred::Deferred,
    portal::Portal,
};

use super::Recovery;
use crate::{
    archive::Archive,
    error::BackupError,
    limits,
    log::{LogStart, Segment, chain},
    store::StoreError,
    tenants::{Tenant, Tenants},
    verify::row_error,
};

/// How the names of the actions begin that change nothing which an operator would have to repeat.
const UNCHANGING: [&str; 10] = [
    "complete-backup",
    "copy-shards",
    "erase-people",
    "expect-archive",
    "follow-log",
    "get-",
    "list-",
    "refused",
    "report-",
    "restore-backup",
];

/// What a restore leaves behind.
#[derive(Debug, Default)]
pub struct Later {
    pub(super) distrust: Distrust,
    /// The last permissions of portals. `None`: no later settings were read.
    portals: Option<Vec<Portal>>,
    /// Actions up to this time are in the restored state, Unix milliseconds.
    restored_ms: i64,
    actions: BTreeSet<LostAction>,
    actions_unlisted: u64,
    faults: Vec<String>,
}

/// An entry of the audit log from after the end of a restore.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LostAction {
    /// Unix milliseconds.
    pub at_ms: i64,
    /// The operator's name.
    pub operator: String,
    /// Such as `import-register`.
    pub action: String,
    /// The site, person or program, and the operator's reason.
    pub subject: String,
}

impl Later {
    /// The changes that operators began, oldest first. The log does not say whether each has succeeded.
    pub fn actions(&self) -> impl ExactSizeIterator<Item = &LostAction> {
        self.actions.iter()
    }

    /// How many later ones there are.
    #[must_use]
    pub const fn actions_unlisted(&self) -> u64 {
        self.actions_unlisted
    }

    /// Why parts of it could not be read.
    #[must_use]
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    /// Whether anything may have to be applied again.
    #[must_use]
    pub fn has_distrust(&self) -> bool {
        !self.distrust.is_empty()
    }

    /// Takes from the restored permissions of portals what was withdrawn later.
    pub(super) fn narrow(&self, portals: &mut Vec<Portal>) {
        if let Some(later) = &self.portals {
            *portals = portals.iter().filter_map(|it| it.within(later)).collect();
        }
    }

    /// Reads the restored cluster, and those that have followed it. `is_cut`: the restore ends at a chosen instant.
    pub(super) async fn read(
        archive: &Archive,
        tenants: &Tenants,
        recovery: &Recovery,
        is_cut: bool,
    ) -> Result<Self, StoreError> {
        let mut later = Self {
            restored_ms: recovery.complete_until_ms(),
            ..Self::default()
        };
        let (base, log) = (&recovery.base, recovery.log.as_ref());
        let id = &*base.manifest.cluster_id;
        let lineage = tenants.lineage(id);
        // Oldest first, so that the commands about a site come in their order.
        for tenant in tenants.all().iter().rev() {
            let has_base = tenant.backups.contains(&base.name);
            let goes_further = match log.filter(|_| has_base) {
                Some(log) => {
                    let behind_ms = tenant.until_ms - later.restored_ms;
                    is_cut
                        || log.has_gap
                        || tenant.last_segment >= Some(log.next_segment)
                        || behind_ms > limits::LOG_ENDS_APART_MS_MAX
                }
                None => tenant.until_ms > later.restored_ms,
            };
            if !goes_further || !lineage.contains(&tenant.cluster_id) {
                continue;
            }
            // The owner has all that its predecessors have withdrawn. Any other cluster may have been an exercise.
            let counts = tenant.cluster_id == id || tenants.owner() == Some(&tenant.cluster_id);
            let kept =
                (!counts).then(|| (std::mem::take(&mut later.distrust), later.portals.take()));
            later.read_tenant(archive, tenant, &base.name).await?;
            if let Some(kept) = kept {
                (later.distrust, later.portals) = kept;
            }
        }
        Ok(later)
    }

    /// Reads its newest backup that is whole, or none if that is the `restored` one, and the log from there on.
    async fn read_tenant(
        &mut self,
        archive: &Archive,
        tenant: &Tenant,
        restored: &str,
    ) -> Result<(), StoreError> {
        let mut start = None;
        for name in tenant.backups.iter().rev() {
            let own = self.tolerate(archive.log_start(name).await)?.flatten();
            start = own.into_iter().chain(start).min();
            if name == restored {
                break;
            }
            let read = self.read_rows(archive, name).await;
            if self.tolerate(read)?.is_some() {
                break;
            }
        }
        match start {
            Some(start) => self.read_log(archive, start).await,
            None => Ok(()),
        }
    }

    async fn read_rows(&mut self, archive: &Archive, name: &str) -> Result<(), BackupError> {
        let manifest = archive.backup(Some(name)).await?.manifest;
        for copy in &manifest.shards {
            for file in 0..copy.files() {
                for row in archive.read_rows(copy, file).await? {
                    let noted = self.note_row(&row.key, &row.value);
                    noted.map_err(row_error(copy.shard))?;
                }
            }
        }
        self.note_settings(&manifest.settings);
        Ok(())
    }

    async fn read_log(&mut self, archive: &Archive, start: LogStart) -> Result<(), StoreError> {
        let names = stream::iter(archive.segments(start).await?);
        let segments = names.map(async |name| (name.number, archive.segment(name).await));
        let mut segments = pin!(segments.buffered(limits::SEGMENTS_READ_AT_ONCE));
        let mut next = start;
        while let Some((number, segment)) = segments.next().await {
            if number > next.segment {
                self.tolerate::<()>(Err(BackupError::Missing { file: next.files() }))?;
            }
            next.segment = number + 1;
            let noted = segment.and_then(|segment| self.note_segment(&segment));
            self.tolerate(noted)?;
        }
        Ok(())
    }

    fn note_row(&mut self, key: &[u8], value: &[u8]) -> Result<(), CoreError> {
        if StateKind::of(key) == Some(StateKind::AuditEntry) && key != keys::last_audit_entry() {
            let entry: AuditEntry = codec::decode(value)?;
            self.note_action(&entry.action, entry.at_ms);
        }
        self.distrust.note_row(key, value)
    }

    fn note_segment(&mut self, segment: &Segment) -> Result<(), BackupError> {
        for run in &segment.runs {
            for entry in &run.entries {
                let Some(logged) = &entry.batch else {
                    continue;
                };
                let committed = chain::decode(entry.id.index, logged);
                let batch = committed.map_err(row_error(run.shard))?.batch;
                for command in &batch.commands {
                    if let CommandBody::RecordAction(action) = &command.body {
                        self.note_action(action, batch.time_ms);
                    }
                    self.distrust.note_command(&command.body, batch.time_ms);
                }
            }
        }
        segment
            .settings
            .iter()
            .for_each(|it| self.note_settings(it));
        Ok(())
    }

    fn note_settings(&mut self, settings: &ClusterSettings) {
        // A successor has no settings until its restore is complete.
        if !settings.programs.is_empty() {
            self.portals = Some(settings.portals.clone());
        }
        // A revocation may never have reached its shard.
        for deferred @ Deferred { at_ms, .. } in &settings.deferred {
            self.distrust.note_command(&deferred.command(), *at_ms);
        }
    }

    fn note_action(&mut self, action: &OperatorAction, at_ms: i64) {
        let is_change = !UNCHANGING.iter().any(|it| action.action.starts_with(it));
        if at_ms <= self.restored_ms || !is_change {
            return;
        }
        self.actions.insert(LostAction {
            at_ms,
            operator: action.operator.clone(),
            action: action.action.clone(),
            subject: action.subject.clone(),
        });
        if self.actions.len() > limits::LOST_ACTIONS_MAX {
            self.actions.pop_last();
            self.actions_unlisted += 1;
        }
    }

    /// Notes a file that cannot be used. Only a store that does not answer is an error.
    fn tolerate<T>(&mut self, read: Result<T, BackupError>) -> Result<Option<T>, StoreError> {
        let fault = read.as_ref().err().map(ToString::to_string);
        let value = crate::tenants::usable(read)?;
        self.faults.extend(fault);
        Ok(value)
    }
}
