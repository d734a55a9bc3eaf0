//! The clusters that have written to an archive, and which of them owns what (`docs/internals/adr/0035`).
//!
//! Invariants: a cluster owns what it has written. It owns what another has written only after an operator's hand-over, and only
//! while that other one has added nothing since.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use quorate_proto::ids::FoundingId;

use crate::{
    archive::{Archive, Backup},
    error::BackupError,
    limits,
    log::LogStart,
    records::Record,
    seal::Kind,
    store::StoreError,
};

/// Everybody who has a backup in an archive that can be read.
#[derive(Debug)]
pub struct Tenants {
    /// The one that reaches furthest first.
    all: Vec<Tenant>,
    hand_over: Option<HandOver>,
}

/// What one founding of a cluster has written, or the single backups of a cluster.
#[derive(Clone, Debug)]
pub struct Tenant {
    /// The cluster.
    pub cluster_id: String,
    /// The base whose log begins last; `None`: these are single backups.
    pub base: Option<Base>,
    /// The names of its backups, oldest first.
    pub backups: Vec<String>,
    /// The number of its last segment.
    pub last_segment: Option<u64>,
    /// The time of its oldest backup, Unix milliseconds.
    pub from_ms: i64,
    /// The last instant of which it has anything, Unix milliseconds.
    pub until_ms: i64,
}

/// A backup that a log follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Base {
    /// Its name.
    pub name: String,
    /// Where its log begins.
    pub start: LogStart,
    /// See [`Manifest::created_at_ms`](crate::Manifest::created_at_ms).
    pub created_at_ms: i64,
    /// Its key is no longer the one that writes.
    pub has_former_key: bool,
}

/// An operator has given everything that the archive had to one cluster.
#[derive(Debug, Encode, Decode)]
struct HandOver {
    #[n(0)]
    owner: String,
    #[n(1)]
    taken: Vec<Taken>,
}

/// What a [`Tenant`] had at a hand-over.
#[derive(Debug, Encode, Decode)]
struct Taken {
    #[n(0)]
    cluster_id: String,
    #[n(1)]
    founding: Option<FoundingId>,
    #[n(2)]
    backups: Vec<String>,
    #[n(3)]
    last_segment: Option<u64>,
}

impl Record for HandOver {
    const FOLDER: &'static str = "hand-overs";
    const KIND: Kind = Kind::HandOver;
}

impl Archive {
    /// Reads all manifests, and the end of each log. A backup whose manifest or link is damaged belongs to nobody.
    ///
    /// # Errors
    /// The store does not answer.
    pub async fn tenants(&self) -> Result<Tenants, StoreError> {
        let mut all = BTreeMap::new();
        for name in self.backup_names().await? {
            let Some(backup) = usable(self.backup(Some(&name)).await)? else {
                continue;
            };
            let Some(start) = usable(self.log_start(&name).await)? else {
                continue;
            };
            let (id, founding) = (&backup.manifest.cluster_id, start.map(|it| it.founding));
            let tenant = all.entry((id.clone(), founding));
            let tenant = tenant.or_insert_with(|| Tenant::new(&backup));
            tenant.add(&backup, start.map(|start| self.base(&backup, start)));
        }
        let mut all: Vec<Tenant> = all.into_values().collect();
        for tenant in &mut all {
            self.find_end(tenant).await?;
        }
        all.sort_by_key(|it| std::cmp::Reverse(it.until_ms));
        let hand_over = usable(self.last_record(|_: &HandOver| true).await)?.flatten();
        Ok(Tenants { all, hand_over })
    }

    /// Gives all that these tenants have written so far to a cluster. Its archiver prunes it, and a restore prefers that cluster.
    ///
    /// # Errors
    /// The record cannot be written.
    pub async fn hand_over(&self, tenants: &Tenants, owner: &str) -> Result<(), StoreError> {
        let taken = |tenant: &Tenant| Taken {
            cluster_id: tenant.cluster_id.clone(),
            founding: tenant.founding(),
            backups: tenant.backups.clone(),
            last_segment: tenant.last_segment,
        };
        let hand_over = HandOver {
            owner: owner.to_owned(),
            taken: tenants.all.iter().map(taken).collect(),
        };
        self.append(&hand_over).await
    }

    /// A backup whose log begins at `start`.
    #[must_use]
    pub fn base(&self, backup: &Backup, start: LogStart) -> Base {
        Base {
            name: backup.name.clone(),
            start,
            created_at_ms: backup.manifest.created_at_ms(),
            has_former_key: !self.is_under_writing_key(backup),
        }
    }

    async fn find_end(&self, tenant: &mut Tenant) -> Result<(), StoreError> {
        let Some(base) = &tenant.base else {
            return Ok(());
        };
        let names = self.segments(base.start).await?;
        tenant.last_segment = names.last().map(|name| name.number);
        for name in names.iter().rev().take(limits::LAST_SEGMENTS_TRIED_MAX) {
            if let Some(ms) = usable(self.segment(*name).await)?.and_then(|it| it.newest_ms()) {
                tenant.until_ms = tenant.until_ms.max(ms);
                break;
            }
        }
        Ok(())
    }
}

impl Tenants {
    /// The one that reaches furthest first.
    #[must_use]
    pub fn all(&self) -> &[Tenant] {
        &self.all
    }

    /// The cluster of the last hand-over.
    #[must_use]
    pub fn owner(&self) -> Option<&str> {
        self.hand_over.as_ref().map(|it| &*it.owner)
    }

    /// Whether the tenant was handed over to [`Self::owner`], and has written nothing since.
    #[must_use]
    pub fn is_handed_over(&self, tenant: &Tenant) -> bool {
        let mut taken = self.hand_over.iter().flat_map(|it| &it.taken);
        taken.any(|taken| {
            (&taken.cluster_id, taken.founding) == (&tenant.cluster_id, tenant.founding())
                && tenant.last_segment <= taken.last_segment
                && tenant.backups.iter().all(|it| taken.backups.contains(it))
        })
    }

    /// Whether the archiver of this founding of this cluster may delete what the tenant has written.
    #[must_use]
    pub fn belongs_to(&self, tenant: &Tenant, cluster_id: &str, founding: FoundingId) -> bool {
        let is_own =
            tenant.cluster_id == cluster_id && tenant.founding().is_none_or(|it| it == founding);
        is_own || self.owner() == Some(cluster_id) && self.is_handed_over(tenant)
    }

    /// Whether another cluster has taken over all that this one has written.
    #[must_use]
    pub fn is_superseded(&self, cluster_id: &str) -> bool {
        let mut own = self.all.iter().filter(|it| it.cluster_id == cluster_id);
        self.owner().is_some_and(|it| it != cluster_id) && own.all(|it| self.is_handed_over(it))
    }

    /// The cluster, and after a hand-over all that the owner has taken over with it. The one that reaches furthest first.
    #[must_use]
    pub fn lineage(&self, cluster_id: &str) -> Vec<String> {
        let is_in_line = |id: &str| self.owner() == Some(id) || self.is_superseded(id);
        let ids = self.ends().into_iter().map(|(id, _)| id);
        ids.filter(|id| id == cluster_id || is_in_line(cluster_id) && is_in_line(id))
            .collect()
    }

    /// Each cluster with the last instant of which the archive has anything, Unix milliseconds. The latest first.
    #[must_use]
    pub fn ends(&self) -> Vec<(String, i64)> {
        let mut ends: Vec<(String, i64)> = Vec::new();
        for tenant in &self.all {
            if ends.iter().all(|(id, _)| *id != tenant.cluster_id) {
                ends.push((tenant.cluster_id.clone(), tenant.until_ms));
            }
        }
        ends
    }

    /// The tenants whose logs have grown since an `earlier` look.
    pub fn grown_since<'t>(&'t self, earlier: &'t Self) -> impl Iterator<Item = &'t Tenant> {
        self.all.iter().filter(|now| {
            let before = earlier
                .all
                .iter()
                .find(|it| it.founding() == now.founding());
            now.last_segment > before.and_then(|it| it.last_segment)
        })
    }
}

impl Tenant {
    /// `None`: these are single backups.
    #[must_use]
    pub fn founding(&self) -> Option<FoundingId> {
        self.base.as_ref().map(|base| base.start.founding)
    }

    fn new(first: &Backup) -> Self {
        let created_at_ms = first.manifest.created_at_ms();
        Self {
            cluster_id: first.manifest.cluster_id.clone(),
            base: None,
            backups: Vec::new(),
            last_segment: None,
            from_ms: created_at_ms,
            until_ms: created_at_ms,
        }
    }

    fn add(&mut self, backup: &Backup, base: Option<Base>) {
        self.backups.push(backup.name.clone());
        // A wrong clock may have dated an earlier base ahead.
        let start = |base: &Option<Base>| base.as_ref().map(|it| it.start);
        if start(&base) >= start(&self.base) {
            self.until_ms = backup.manifest.created_at_ms();
            self.base = base;
        }
    }
}

/// `None`: the file is missing, damaged, or has another key.
pub(crate) fn usable<T>(read: Result<T, BackupError>) -> Result<Option<T>, StoreError> {
    match read {
        Ok(value) => Ok(Some(value)),
        Err(BackupError::Store(error)) if !error.is_in_cold_storage() => Err(error),
        Err(_) => Ok(None),
    }
}
