//! Deletes the backups that have expired, and the files that no other backup needs.
//!
//! Invariants: a backup is deleted before the files that it needs, so an interruption leaves every listed backup whole; only
//! files with our own names are deleted; nothing is deleted if a manifest or a link cannot be read.

mod claims;
mod retention;

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::ids::FoundingId;

use self::{
    claims::{CLAIMS, NOTICES},
    retention::StoredBackup,
};
use crate::{
    archive::{Archive, BACKUPS, DATA, is_backup_name, is_content_name},
    error::BackupError,
    limits::LEFTOVER_AGE_MS_MIN,
    log::names::{LOG_STARTS, SEGMENTS, SegmentName},
    store::{DatedFile, StoreError, draft_of},
    tenants::Tenant,
};

/// What [`Archive::prune`] has deleted, or would delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pruned {
    /// The names of the expired backups, oldest first.
    pub backups: Vec<String>,
    /// Number of log segments.
    pub segments: usize,
    /// Number of data files.
    pub data_files: usize,
    /// Number of backups that remain.
    pub backups_kept: usize,
    /// The time of the oldest backup that remains, Unix milliseconds.
    pub oldest_kept_ms: i64,
    /// The store keeps deleted files as older versions, which may be locked. Their rows exist until the store removes them.
    pub versions_remain: bool,
}

/// Whether a name in a folder is one of ours.
type IsOurs = fn(&str) -> bool;

/// Our files in an archive.
#[derive(Default)]
struct Listing {
    claims: Vec<DatedFile>,
    links: Vec<DatedFile>,
    backups: Vec<DatedFile>,
    segments: Vec<DatedFile>,
    data: Vec<DatedFile>,
    notices: Vec<DatedFile>,
    /// Incomplete files, by folder.
    drafts: BTreeMap<&'static str, Vec<DatedFile>>,
}

/// The names to delete, by folder.
struct Plan {
    claims: Vec<String>,
    links: Vec<String>,
    backups: Vec<String>,
    segments: Vec<String>,
    data: BTreeSet<String>,
    drafts: Vec<(&'static str, Vec<String>)>,
}

impl Archive {
    /// Deletes what is not needed to restore any instant of the last `keep_ms` milliseconds. These end at the ledger time of
    /// the second newest backup, so that no clock and no single backup decides. The newest backup always remains.
    ///
    /// It can run beside backups and the archiver, and can be repeated after an interruption. Run one at a time.
    ///
    /// # Errors
    /// There is no backup, a manifest or a link cannot be read, or the store refuses to delete a file.
    pub async fn prune(&self, keep_ms: i64, dry_run: bool) -> Result<Pruned, BackupError> {
        self.prune_within(None, keep_ms, dry_run).await
    }

    /// As [`Self::prune`], for the archiver of this founding of this cluster. It leaves alone what belongs to others, and their
    /// backups do not say how far time has come.
    ///
    /// # Errors
    /// See [`Self::prune`].
    pub async fn prune_own(
        &self,
        cluster_id: &str,
        founding: FoundingId,
        keep_ms: i64,
    ) -> Result<Pruned, BackupError> {
        let tenants = self.tenants().await?;
        let all = tenants.all().iter();
        let own = all.filter(|it| tenants.belongs_to(it, cluster_id, founding));
        let own = Vec::from_iter(own);
        self.prune_within(Some(&own), keep_ms, false).await
    }

    /// `own`: `None` for all tenants.
    async fn prune_within(
        &self,
        own: Option<&[&Tenant]>,
        keep_ms: i64,
        dry_run: bool,
    ) -> Result<Pruned, BackupError> {
        let is_own = |test: &dyn Fn(&Tenant) -> bool| {
            own.is_none_or(|own| own.iter().any(|tenant| test(tenant)))
        };
        let mut listing = self.listing().await?;
        listing.segments.retain(|file| {
            let founding = SegmentName::parse(&file.name).map(|it| it.founding);
            is_own(&|tenant| tenant.founding() == founding)
        });
        let backups = self.stored_backups(&listing.backups).await?.into_iter();
        let (backups, foreign): (Vec<_>, Vec<_>) =
            backups.partition(|it| is_own(&|tenant| tenant.backups.contains(&it.backup.name)));
        let Some(last) = listing.backups.iter().max_by_key(|it| it.written_at_ms) else {
            return Err(BackupError::NotFound("backup".to_owned()));
        };
        let last_file = format!("{BACKUPS}/{}", last.name);
        let versions_remain = self.store.has_versions(&last_file).await?;
        let (expired, mut kept) = retention::split(&backups, &listing.log_ends(), keep_ms);
        kept.extend(&foreign);
        let leftover_before_ms = last.written_at_ms.saturating_sub(LEFTOVER_AGE_MS_MIN);
        let mut plan = listing.plan(&expired, &kept, leftover_before_ms);

        let mut known: BTreeSet<String> = names(&listing.backups, |_| true).collect();
        known.extend(plan.claims.iter().cloned());
        self.spare_claimed(&mut plan.data, &known).await?;
        if !dry_run {
            self.delete_planned(&mut plan, &known).await?;
            // Those of interrupted runs.
            let notices: Vec<String> = names(&listing.notices, |_| true).collect();
            self.store.delete(NOTICES, &notices).await?;
        }
        Ok(Pruned {
            backups: plan.backups,
            segments: plan.segments.len(),
            data_files: plan.data.len(),
            backups_kept: kept.len(),
            oldest_kept_ms: kept.first().map_or(0, |it| it.created_at_ms()),
            versions_remain,
        })
    }

    async fn listing(&self) -> Result<Listing, StoreError> {
        let mut listing = Listing::default();
        let folders: [(_, IsOurs, _); 6] = [
            (CLAIMS, is_backup_name, &mut listing.claims),
            (LOG_STARTS, is_backup_name, &mut listing.links),
            (BACKUPS, is_backup_name, &mut listing.backups),
            (SEGMENTS, is_segment_name, &mut listing.segments),
            (DATA, is_content_name, &mut listing.data),
            (NOTICES, is_content_name, &mut listing.notices),
        ];
        for (folder, is_ours, files) in folders {
            for file in self.store.list_dated(folder).await? {
                if is_ours(&file.name) {
                    files.push(file);
                } else if draft_of(&file.name).is_some_and(is_ours) {
                    listing.drafts.entry(folder).or_default().push(file);
                }
            }
        }
        Ok(listing)
    }

    /// Oldest first.
    async fn stored_backups(&self, files: &[DatedFile]) -> Result<Vec<StoredBackup>, BackupError> {
        let mut backups = Vec::new();
        for file in files {
            backups.push(StoredBackup {
                backup: self.backup(Some(&file.name)).await?,
                log: self.log_start(&file.name).await?,
                written_at_ms: file.written_at_ms,
            });
        }
        backups.sort_by_key(StoredBackup::created_at_ms);
        Ok(backups)
    }

    /// `known`: the backups and claims that the plan has considered.
    async fn delete_planned(
        &self,
        plan: &mut Plan,
        known: &BTreeSet<String>,
    ) -> Result<(), BackupError> {
        self.store.delete(CLAIMS, &plan.claims).await?;
        self.store.delete(LOG_STARTS, &plan.links).await?;
        self.store.delete(BACKUPS, &plan.backups).await?;
        self.store.delete(SEGMENTS, &plan.segments).await?;
        for (folder, drafts) in &plan.drafts {
            self.store.delete(folder, drafts).await?;
        }
        self.delete_unclaimed(&mut plan.data, known).await
    }
}

impl Listing {
    /// When the store received the last segment of each cluster, Unix milliseconds.
    fn log_ends(&self) -> BTreeMap<FoundingId, i64> {
        let mut ends = BTreeMap::new();
        for (segment, file) in self.parsed_segments() {
            let end = ends.entry(segment.founding).or_insert(i64::MIN);
            *end = file.written_at_ms.max(*end);
        }
        ends
    }

    /// A file that no backup has ever needed may be one of a running backup, unless it was written before
    /// `leftover_before_ms` by the store's clock.
    fn plan(
        &self,
        expired: &[&StoredBackup],
        kept: &[&StoredBackup],
        leftover_before_ms: i64,
    ) -> Plan {
        let is_leftover = |file: &DatedFile| file.written_at_ms < leftover_before_ms;
        let is_of = |backups: &[&StoredBackup], file: &DatedFile| {
            backups.iter().any(|it| it.backup.name == file.name)
        };
        let files_of = |backups: &[&StoredBackup]| -> BTreeSet<String> {
            let manifests = backups.iter().map(|it| &it.backup.manifest);
            manifests.flat_map(claims::data_files).collect()
        };
        let (released, needed) = (files_of(expired), files_of(kept));
        let claims = names(&self.claims, |file| {
            is_of(expired, file) || is_of(kept, file) || is_leftover(file)
        });
        let links = names(&self.links, |file| {
            !is_of(kept, file) && (is_of(expired, file) || is_leftover(file))
        });
        let data = names(&self.data, |file| {
            !needed.contains(&file.name) && (released.contains(&file.name) || is_leftover(file))
        });
        let drafts = self.drafts.iter();
        Plan {
            claims: claims.collect(),
            links: links.collect(),
            backups: expired.iter().map(|it| it.backup.name.clone()).collect(),
            segments: self.unneeded_segments(expired, kept, is_leftover),
            data: data.collect(),
            drafts: drafts
                .map(|(folder, files)| (*folder, names(files, is_leftover).collect()))
                .collect(),
        }
    }

    fn unneeded_segments(
        &self,
        expired: &[&StoredBackup],
        kept: &[&StoredBackup],
        is_leftover: impl Fn(&DatedFile) -> bool,
    ) -> Vec<String> {
        let mut first_needed = BTreeMap::new();
        for start in kept.iter().filter_map(|it| it.log) {
            let first = first_needed.entry(start.founding).or_insert(u64::MAX);
            *first = start.segment.min(*first);
        }
        let numbers = self
            .parsed_segments()
            .map(|(it, _)| (it.founding, it.number));
        // The archiver continues with the number after the last one.
        let last: BTreeMap<FoundingId, u64> = numbers.collect();
        let ended: BTreeSet<_> = expired.iter().filter_map(|it| it.founding()).collect();
        let unneeded = self.parsed_segments().filter(|(segment, file)| {
            match first_needed.get(&segment.founding) {
                Some(first) => segment.number < last[&segment.founding].min(*first),
                None => ended.contains(&segment.founding) || is_leftover(file),
            }
        });
        unneeded.map(|(_, file)| file.name.clone()).collect()
    }

    /// In order.
    fn parsed_segments(&self) -> impl Iterator<Item = (SegmentName, &DatedFile)> {
        let files = self.segments.iter();
        files.filter_map(|file| Some((SegmentName::parse(&file.name)?, file)))
    }
}

fn is_segment_name(name: &str) -> bool {
    SegmentName::parse(name).is_some()
}

fn names(files: &[DatedFile], select: impl Fn(&DatedFile) -> bool) -> impl Iterator<Item = String> {
    let selected = files.iter().filter(move |file| select(file));
    selected.map(|file| file.name.clone())
}
