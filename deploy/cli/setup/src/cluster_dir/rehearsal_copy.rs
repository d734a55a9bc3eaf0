//! The copy of the directory with which a machine of the role `rehearsal` tries a recovery every night: a tar archive in its bundle.
//!
//! Invariant: it has the shared secrets, but no private key of a certificate and none of the archiver's credentials. So that machine
//! can neither call the cluster nor write to the archive.

use std::{fs::File, path::Path};

use quorate_common::{
    exit::Failure,
    files::{self, Tree},
    keys,
};
use zeroize::Zeroizing;

use super::{
    CLUSTER_FILE, CONTEXT_FILE, ClusterDir, FORMER_IDS_FILE, MACHINES,
    authority::TRUST_FILE,
    bundle::{
        self, ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE, Bundle, GATEWAY_FILE, LABEL_FILE, NODE_FILE,
        REHEARSAL_FILE,
    },
    secrets::SECRETS,
};

impl ClusterDir {
    /// Writes the copy again in each bundle that has one.
    pub(crate) fn update_rehearsal_copies(&self) -> Result<(), Failure> {
        for path in self.in_bundles(REHEARSAL_FILE)? {
            let packed = bundle::pack(self.copy_for(&path)?.iter());
            let packed = packed.map_err(|error| files::cannot_write(&path, &error))?;
            files::replace(&path, &packed)?;
        }
        Ok(())
    }

    /// `packed`: the copy in the bundle of the rehearsing machine. That bundle may have credentials of its own for the object store.
    fn copy_for(&self, packed: &Path) -> Result<Tree, Failure> {
        let mut tree = Tree::default();
        let mut copy = |from: &Path, to: &Path| {
            if from.is_file() {
                tree.add(to, Zeroizing::new(keys::read(from)?));
            }
            Ok::<_, Failure>(())
        };
        for name in [CLUSTER_FILE, CONTEXT_FILE, FORMER_IDS_FILE, TRUST_FILE] {
            copy(&self.path(name), name.as_ref())?;
        }
        for path in files::list(&self.path(SECRETS))? {
            copy(&path, &Path::new(SECRETS).join(files::name_of(&path)))?;
        }
        for path in self.bundles()? {
            let (bundle, inside) = (
                Bundle::from_directory(&path)?,
                Path::new(MACHINES).join(files::name_of(&path)),
            );
            let mut named = bundle.named_by(GATEWAY_FILE);
            named.extend(
                [
                    LABEL_FILE,
                    CLUSTER_FILE,
                    NODE_FILE,
                    GATEWAY_FILE,
                    ARCHIVER_FILE,
                ]
                .map(str::to_owned),
            );
            for name in named.iter().filter(|name| bundle.has(name)) {
                copy(&path.join(name), &inside.join(name))?;
            }
            if bundle.has(ARCHIVER_FILE) {
                copy(
                    &packed.with_file_name(ARCHIVER_VARIABLES_FILE),
                    &inside.join(ARCHIVER_VARIABLES_FILE),
                )?;
            }
        }
        Ok(tree)
    }
}

/// Unpacks a copy into a new directory.
pub(crate) fn unpack(copy: &Path, into: &Path) -> Result<(), Failure> {
    files::create_dir(into)?;
    let unpacked = File::open(copy).and_then(|file| tar::Archive::new(file).unpack(into));
    unpacked.map_err(|error| files::cannot_read(copy, &error))
}
