//! The files of keys that all gateways for terminals share, and that of the backups.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use clap::ValueEnum;
use data_encoding::HEXLOWER;
use quorate_backup_format::{KeyName, KeyNames};
use quorate_common::{
    exit::Failure,
    files::{self, Tree},
    keys,
};
use quorate_link::{Env, SealingSecret};
use zeroize::Zeroizing;

use super::{ClusterDir, words_in};

/// The directory of the originals.
pub(crate) const SECRETS: &str = "secrets";

/// The key of the backups, among the originals and in the bundle of the archiver.
pub(crate) const BACKUP_KEY_FILE: &str = "backup.key";

/// Among the originals: the names of the keys of the backups that a promotion has replaced, one in a line.
const DEMOTED_FILE: &str = "backup.demoted";

/// The public key of the first sealing key, beside a terminal's context.
pub(crate) const SEALING_PUBLIC_FILE: &str = "sealing.pub";

/// A secret key, which is wiped when it is dropped.
pub type Key = Zeroizing<[u8; 32]>;

/// A file of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Secret {
    /// Turns national IDs into keys
    Pepper,
    /// Encrypt sessions and the codes of new tills
    TokenKeys,
    /// Decrypt the IDs on paper sales
    SealingKeys,
    /// Make the numbers of vouchers
    VoucherKeys,
    /// Sign ration cards
    CardKeys,
    /// Encrypts the backups and the archived log
    BackupKey,
}

impl Secret {
    pub(crate) fn file(self) -> &'static str {
        match self {
            Self::BackupKey => BACKUP_KEY_FILE,
            _ => self.into(),
        }
    }

    /// What stops working when one of its keys is taken from the servers.
    pub(crate) const fn effect_of_loss(self) -> &'static str {
        match self {
            Self::Pepper => "no purchase under it is found",
            Self::TokenKeys => {
                "open enrolment codes that were made with it are invalid, and terminals log in again"
            }
            Self::SealingKeys => "paper sales that were sealed with it cannot be uploaded",
            Self::VoucherKeys => "every voucher that was issued with it is refused",
            Self::CardKeys => "every card that was issued with it is refused",
            Self::BackupKey => "backups that were written with it cannot be read",
        }
    }

    /// No gateway gets the key of the backups.
    fn of_gateways() -> impl Iterator<Item = &'static Self> {
        let all = Self::value_variants().iter();
        all.filter(|it| **it != Self::BackupKey)
    }

    pub(crate) fn path(self, dir: &ClusterDir) -> PathBuf {
        dir.path(Path::new(SECRETS).join(self.file()))
    }

    /// Whether it is the file of card keys, in a directory of a release that had none.
    pub(crate) fn is_absent(self, dir: &ClusterDir) -> bool {
        self == Self::CardKeys && !self.path(dir).exists()
    }

    /// The name of one of its keys, as gateways and the archive give it.
    pub(crate) fn name_of(self, key: &Key) -> String {
        match self {
            Self::SealingKeys => SealingSecret::from_bytes(key).public().id().to_owned(),
            Self::BackupKey => KeyName::of(key).to_string(),
            _ => quorate_gateway::key_name(key),
        }
    }

    /// At least one key.
    pub(crate) fn read(self, dir: &ClusterDir) -> Result<Vec<Key>, Failure> {
        Ok(keys::read_keys(&self.path(dir))?)
    }
}

/// All files of keys that the gateways have.
#[derive(Clone)]
pub struct Secrets(Vec<(Secret, Vec<Key>)>);

impl Secrets {
    /// One new key for each file.
    pub fn generate(env: &Env) -> Self {
        let all = Secret::of_gateways();
        Self(all.map(|it| (*it, vec![random_key(env)])).collect())
    }

    pub(crate) fn read(dir: &ClusterDir) -> Result<Self, Failure> {
        let all = Secret::of_gateways();
        let read = all
            .filter(|it| !it.is_absent(dir))
            .map(|it| Ok((*it, it.read(dir)?)));
        read.collect::<Result<_, _>>().map(Self)
    }

    /// Those that `quorate pki key retire` has set aside.
    pub(crate) fn read_retired(dir: &ClusterDir) -> Result<Self, Failure> {
        let paths = Secret::of_gateways().map(|it| (*it, it.path(dir).with_extension("retired")));
        let read = paths.filter(|(_, path)| path.exists());
        let read = read.map(|(secret, path)| Ok((secret, keys::read_keys(&path)?)));
        read.collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn has(&self, secret: Secret) -> bool {
        self.0.iter().any(|(it, _)| *it == secret)
    }

    pub(crate) fn files(&self) -> Tree {
        let mut tree = Tree::default();
        for (secret, keys) in &self.0 {
            tree.add(secret.file(), text_of(keys));
        }
        tree
    }

    /// The names of the keys, by their files.
    pub(crate) fn names(&self) -> BTreeMap<String, Vec<String>> {
        let of_file = |(secret, keys): &(Secret, Vec<Key>)| {
            let names = keys.iter().map(|key| secret.name_of(key));
            (secret.file().to_owned(), names.collect())
        };
        self.0.iter().map(of_file).collect()
    }

    /// Repeats what a cluster has done to these keys later: leaves out those that it has retired, and puts the one first that it has
    /// promoted. A file without a key gets a new one. Returns the changes, each a sentence.
    ///
    /// Peppers stay: they admit nobody, and an earlier instant may need them.
    pub(crate) fn catch_up(&mut self, later: &KeyNames, env: &Env) -> Vec<String> {
        let mut changes = Vec::new();
        for (secret, keys) in self.0.iter_mut().filter(|it| it.0 != Secret::Pepper) {
            let (file, before) = (secret.file(), keys.len());
            keys.retain(|key| !later.retired.contains(&secret.name_of(key)));
            if keys.len() < before {
                changes.push(format!("a key that was retired is left out of {file}"));
            }
            if keys.is_empty() {
                keys.push(random_key(env));
            }
            let order = later.files.get(file).map_or(&[][..], Vec::as_slice);
            let rank = |key: &Key| order.iter().position(|it| *it == secret.name_of(key));
            // A first key that the cluster did not know yet is the newer promotion.
            if rank(&keys[0]) > Some(0) && keys.iter().any(|key| rank(key) == Some(0)) {
                keys.sort_by_key(|key| rank(key).unwrap_or(usize::MAX));
                changes.push(format!("the key that was promoted is the first of {file}"));
            }
        }
        changes
    }

    /// As the secrets of releases before 0.3.0.
    #[must_use]
    pub fn without_card_keys(mut self) -> Self {
        self.0.retain(|(secret, _)| *secret != Secret::CardKeys);
        self
    }

    /// The secret half of the key to which terminals seal IDs.
    pub fn sealing_key(&self) -> &Key {
        let sealing = self.0.iter().find(|(it, _)| *it == Secret::SealingKeys);
        &sealing.expect("only card keys may be absent").1[0]
    }

    /// The contents of a terminal's `sealing.pub`.
    pub fn sealing_public(&self) -> String {
        sealing_public(self.sealing_key())
    }
}

/// The names of the keys of the backups that wrote once, and are not to write again.
pub(crate) fn demoted_backup_keys(dir: &ClusterDir) -> Result<Vec<String>, Failure> {
    words_in(&dir.path(SECRETS).join(DEMOTED_FILE))
}

/// Adds one to them.
pub(crate) fn demote_backup_key(key: &Key, dir: &ClusterDir) -> Result<(), Failure> {
    let mut names = demoted_backup_keys(dir)?;
    names.push(KeyName::of(key).to_string());
    let text = names.join("\n") + "\n";
    files::replace(&dir.path(SECRETS).join(DEMOTED_FILE), text.as_bytes())
}

/// A new key from the environment's source of randomness.
pub(crate) fn random_key(env: &Env) -> Key {
    let mut key = Zeroizing::new([0; 32]);
    env.random.fill(key.as_mut_slice());
    key
}

/// The line with the public key of a sealing key.
pub(crate) fn sealing_public(key: &Key) -> String {
    HEXLOWER.encode(SealingSecret::from_bytes(key).public().public()) + "\n"
}

/// One line for each key.
pub fn text_of(keys: &[Key]) -> Zeroizing<String> {
    // It never grows, so that no copy is left behind.
    let mut text = Zeroizing::new(String::with_capacity(65 * keys.len()));
    for key in keys {
        HEXLOWER.encode_append(key.as_slice(), &mut text);
        text.push('\n');
    }
    text
}
