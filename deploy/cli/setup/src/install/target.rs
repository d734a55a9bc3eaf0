//! The directory into which a bundle is installed.
//!
//! Invariant: only what an earlier state of the same bundle has written is overwritten. Any other file may be the last copy of
//! a pepper, so it is replaced only on request, and a copy is kept. No key is dropped without a record.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use quorate_common::{
    exit::Failure,
    files::{self, Access, Tree},
    hazard::{self, Hazard},
};
use quorate_link::{Env, certs::Trust};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::order;
use crate::cluster_dir::{authority::TRUST_COPY, bundle::Bundle};

const RECEIPT_FILE: &str = ".installed";

/// A directory that exists, locked until it is dropped.
pub(super) struct Target<'a> {
    directory: &'a Path,
    /// For files; `None`: private to this user.
    access: Option<Access>,
    _lock: File,
}

/// What an installation has done, by the names of files.
#[derive(Default)]
pub(super) struct Placed {
    pub(super) written: Vec<String>,
    /// Changed on this machine, and not in the bundle.
    pub(super) kept: Vec<String>,
    /// The directory with the replaced files that may have no other copy.
    pub(super) copies: Option<PathBuf>,
    /// Each a sentence.
    pub(super) warnings: Vec<String>,
    /// Whether `ca.pem` has the same authorities and lists as before, so that no service needs a restart for it.
    pub(super) has_same_trust: bool,
}

/// What the last installation has brought.
#[derive(Default, Deserialize, Serialize)]
struct Receipt {
    bundle_id: String,
    /// SHA-256 of each file.
    files: BTreeMap<String, String>,
    /// SHA-256 of each file that an installation has overwritten. Edits by hand have no history, so only this shows one that is undone.
    #[serde(default)]
    overwritten: BTreeSet<String>,
}

impl<'a> Target<'a> {
    /// With a `group`, the files belong to root, and the group can only read them.
    pub(super) fn open(directory: &'a Path, group: Option<u32>) -> Result<Self, Failure> {
        let access = |mode| {
            group.map(|group| Access {
                user: 0,
                group,
                mode,
            })
        };
        if !directory.exists() {
            files::create_dir(directory)?;
            let given = access(0o750).map_or(Ok(()), |it| it.apply(directory));
            given.map_err(|error| files::cannot_write(directory, &error))?;
        }
        Ok(Self {
            directory,
            access: access(0o640),
            _lock: files::lock(directory)?,
        })
    }

    /// Writes nothing if a file is in the way, unless it may `replace` that.
    pub(super) fn place(
        &self,
        bundle: &Bundle,
        replace: bool,
        env: &Env,
    ) -> Result<Placed, Failure> {
        let last = self.read(RECEIPT_FILE)?;
        let last = last.and_then(|text| toml::from_slice::<Receipt>(&text).ok());
        let last = last
            .filter(|it| it.bundle_id == bundle.label.id)
            .unwrap_or_default();
        let mut receipt = Receipt {
            bundle_id: bundle.label.id.clone(),
            files: BTreeMap::new(),
            overwritten: last.overwritten.clone(),
        };
        let (mut placed, mut in_the_way) = (Placed::default(), Tree::default());
        let trust = |pem: &[u8]| Trust::from_pem(pem).ok();
        if let Some(installed) = self.read(TRUST_COPY)?.and_then(|it| trust(&it))
            && let Some(new) = bundle.files.get(TRUST_COPY).and_then(trust)
            // A recovery gives the bundles other ids.
            && (self.is_of(bundle, &last) || order::are_related(&new, &installed))
        {
            order::check(&new, &installed)?;
            placed.has_same_trust = installed.has_same_pem_blocks(&new);
        }
        for (path, content) in bundle.files.iter() {
            let name = files::name_of(path);
            let is_as_last_time = |content| last.files.get(&name) == Some(&digest(content));
            receipt.files.insert(name.clone(), digest(content));
            match self.read(&name)?.as_deref() {
                Some(found) if found == content => continue,
                Some(found) if is_as_last_time(found) => {
                    order::check_keys(bundle, &name, self.directory)?;
                    if last.overwritten.contains(&digest(content)) {
                        placed.warnings.push(format!("{name} went back to an earlier content; unless you meant that, install from the newest copy of the directory"));
                    }
                    receipt.overwritten.insert(digest(found));
                }
                Some(_) if is_as_last_time(content) && !replace => {
                    placed.kept.push(name);
                    continue;
                }
                Some(found) => in_the_way.add(path, found),
                None => {}
            }
            placed.written.push(name);
        }
        hazard::confirm(self.overwriting(&in_the_way, replace))?;
        placed.copies = self.set_aside(&in_the_way, env)?;
        for (path, content) in bundle.files.iter() {
            if placed.written.contains(&files::name_of(path)) {
                files::replace_as(&self.directory.join(path), content, self.access)?;
            } else if let Some(access) = self.access
                && !self.directory.join(path).is_symlink()
            {
                // It may have been copied here by hand.
                let path = self.directory.join(path);
                access
                    .apply(&path)
                    .map_err(|error| files::cannot_write(&path, &error))?;
            }
        }
        let receipt = toml::to_string(&receipt).expect("it has only strings");
        files::replace_as(&self.directory.join(RECEIPT_FILE), receipt.as_bytes(), None)?;
        Ok(placed)
    }

    /// Whether an earlier state of this bundle is here. One that was copied by hand has no receipt.
    fn is_of(&self, bundle: &Bundle, last: &Receipt) -> bool {
        let id = &bundle.label.id;
        last.bundle_id == *id
            || Bundle::from_directory(self.directory).is_ok_and(|it| it.label.id == *id)
    }

    fn overwriting(&self, in_the_way: &Tree, replace: bool) -> Option<Hazard> {
        let names: Vec<_> = in_the_way
            .iter()
            .map(|(path, _)| files::name_of(path))
            .collect();
        let effect = format!(
            "these files in {} were changed here, or are of another bundle, and would be moved to a subdirectory: {}",
            self.directory.display(),
            names.join(", ")
        );
        (!names.is_empty()).then(|| Hazard::new(effect, "--replace", replace))
    }

    /// Copies the files into a new subdirectory, if there are any.
    fn set_aside(&self, found: &Tree, env: &Env) -> Result<Option<PathBuf>, Failure> {
        if found.iter().next().is_none() {
            return Ok(None);
        }
        let copies = self.directory.join(format!("replaced-{}", env.unix_ms()));
        found.create(&copies)?;
        Ok(Some(copies))
    }

    fn read(&self, name: &str) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
        let path = self.directory.join(name);
        match fs::read(&path) {
            Ok(content) => Ok(Some(Zeroizing::new(content))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(files::cannot_read(&path, &error)),
        }
    }
}

fn digest(content: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(content))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::cluster_dir::bundle::Label;

    fn place(
        directory: &Path,
        id: &str,
        contents: [&str; 2],
        replace: bool,
    ) -> Result<Placed, Failure> {
        let mut files = Tree::default();
        files.add("ca.pem", contents[0]);
        files.add("pepper", contents[1]);
        let [id, machine, ssh] = [id; 3].map(str::to_owned);
        let bundle = Bundle {
            label: Label { id, machine, ssh },
            files,
        };
        Target::open(directory, None)?.place(&bundle, replace, &Env::system())
    }

    fn contents(directory: &Path) -> [String; 2] {
        ["ca.pem", "pepper"].map(|name| fs::read_to_string(directory.join(name)).unwrap())
    }

    #[test]
    fn a_change_on_the_machine_is_kept_and_holds_up_no_other_file() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        place(dir, "a", ["1", "1"], false).unwrap();
        fs::write(dir.join("pepper"), "edited").unwrap();
        assert_eq!(place(dir, "a", ["2", "1"], false).unwrap().kept, ["pepper"]);
        assert!(place(dir, "a", ["3", "3"], false).is_err());
        assert_eq!(contents(dir), ["2", "edited"]);
    }

    #[test]
    fn another_bundle_replaces_files_only_on_request_and_keeps_copies() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        place(dir, "a", ["1", "1"], false).unwrap();
        assert!(place(dir, "b", ["2", "2"], false).is_err());
        assert_eq!(contents(dir), ["1", "1"]);
        let copies = place(dir, "b", ["2", "2"], true).unwrap().copies.unwrap();
        assert_eq!([contents(dir), contents(&copies)], [["2", "2"], ["1", "1"]]);
    }
}
