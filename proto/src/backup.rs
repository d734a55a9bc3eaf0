//! Backups: copies of the shards of a cluster, and how the empty shards of a new cluster are filled from them.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::{
    cluster::{ClusterView, SessionLimit},
    counts::ShardTotals,
    deferred::Deferred,
    desk::DeskGuards,
    encoding::added,
    ids::{ClusterVersion, ProgramId},
    pepper::Peppers,
    portal::Portal,
    program::Program,
};

/// Identifies a backup.
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode, Constructor, derive_more::Debug)]
#[cbor(transparent)]
#[debug("{:032x}", u128::from_be_bytes(*_0))]
pub struct BackupId(#[cbor(n(0), with = "minicbor::bytes")] [u8; 16]);

impl BackupId {
    /// Its 16 bytes.
    #[must_use]
    pub const fn bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

/// A row as a shard stores it.
#[derive(Clone, PartialEq, Eq, Encode, Decode, derive_more::Debug)]
// Omits the content, which may be about a person.
#[debug("StoredRow({} bytes)", self.size())]
pub struct StoredRow {
    /// Its key.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// Its value, with version and checksum.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub value: Vec<u8>,
}

impl StoredRow {
    /// Bytes of key and value.
    #[must_use]
    pub fn size(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

/// A step of filling an empty shard from a backup. Every step can be repeated. The first one closes the shard for
/// everything else.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Restore {
    /// A shard takes the steps of one backup only.
    #[n(0)]
    pub backup: BackupId,
    /// What to do.
    #[n(1)]
    pub step: RestoreStep,
}

/// See [`Restore`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum RestoreStep {
    /// Adds rows.
    #[n(0)]
    Rows(#[n(0)] Vec<StoredRow>),
    /// Sets the totals, and opens the shard: it has all its rows.
    #[n(1)]
    End(#[n(0)] ShardTotals),
}

/// What a backup holds of the system shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClusterSettings {
    /// Removed ones included. The others lack the rules of their time zones: the new cluster takes those of its build.
    #[n(0)]
    pub programs: Vec<Program>,
    /// See [`ClusterView::session_limits`].
    #[n(1)]
    pub session_limits: Vec<SessionLimit>,
    /// See [`ClusterView::approval_required`].
    #[n(2)]
    pub approval_required: bool,
    /// See [`ClusterView::peppers`].
    #[n(3)]
    pub peppers: Option<Peppers>,
    /// See [`ClusterView::deferred`].
    #[cbor(n(4), with = "added", has_nil)]
    pub deferred: Vec<Deferred>,
    /// See [`ClusterView::chosen_default`]. Without it, the first of `programs` becomes the default.
    #[n(5)]
    pub chosen_default: Option<ProgramId>,
    /// See [`ClusterView::desk_guards`].
    #[n(6)]
    pub desk_guards: Option<DeskGuards>,
    /// See [`ClusterView::portals`]. From cluster version 9 on.
    #[cbor(n(7), with = "added", has_nil)]
    pub portals: Vec<Portal>,
}

impl ClusterSettings {
    /// Moves a program to the front of [`Self::programs`], and keeps the order of the others.
    pub fn put_first(&mut self, program: ProgramId) {
        self.programs.sort_by_key(|it| it.id() != program);
    }
}

impl From<&ClusterView> for ClusterSettings {
    fn from(view: &ClusterView) -> Self {
        let programs = view.all_programs();
        // Until an upgrade is finished, the previous release must be able to read a backup.
        let has_portals = view.cluster_version >= ClusterVersion::NINTH;
        Self {
            programs: programs.map(Program::without_zone_rules).collect(),
            session_limits: view.session_limits.clone().unwrap_or_default(),
            approval_required: view.approval_required,
            peppers: view.peppers,
            deferred: view.deferred.clone(),
            chosen_default: view.chosen_default,
            desk_guards: view.desk_guards,
            portals: (view.portals.iter().filter(|_| has_portals).cloned()).collect(),
        }
    }
}
