//! A bundle: the files that one machine has in `/etc/quorate`. It travels as a directory or as a tar archive.
//!
//! Invariants: a [`Bundle`] is flat, and its configuration files can be parsed.

use std::{
    collections::BTreeMap,
    io::{self, Read},
    path::{Component, Path, PathBuf},
};

use quorate_common::{
    config_file,
    exit::Failure,
    files::{self, Tree},
    keys,
};
use quorate_link::Env;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use zeroize::Zeroizing;

use super::CLUSTER_FILE;
use crate::config::{
    archiver::ArchiverFile, cluster::ClusterFile, console::ConsoleFile, gateway::GatewayFile,
    languages::Source, node::NodeFile,
};

pub(crate) const LABEL_FILE: &str = "bundle.toml";
pub(crate) const NODE_FILE: &str = "node.toml";
pub(crate) const GATEWAY_FILE: &str = "gateway.toml";
pub(crate) const PUBLIC_GATEWAY_FILE: &str = "public-gateway.toml";
pub(crate) const ARCHIVER_FILE: &str = "archiver.toml";
/// The credentials of the object store. The operator writes it, and the unit reads it.
pub(crate) const ARCHIVER_VARIABLES_FILE: &str = "archiver.env";
pub(crate) const CONSOLE_FILE: &str = "console.toml";
/// An archiver on the same machine has `context.toml`.
pub(crate) const CONSOLE_CONTEXT_FILE: &str = "console-context.toml";
pub(crate) const CLIENT_SECRET_FILE: &str = "console-client-secret";
pub(crate) const PROVIDER_CA_FILE: &str = "console-provider-ca.pem";
/// See [`super::rehearsal_copy`].
pub(crate) const REHEARSAL_FILE: &str = "rehearsal.tar";

/// A bundle has some kilobytes, and perhaps files of landmarks and languages.
const ARCHIVE_BYTES_MAX: u64 = 64 << 20;

/// `bundle.toml`.
#[derive(Deserialize, Serialize)]
pub(crate) struct Label {
    /// Drawn at random. It tells a newer state of this bundle from that of another machine or another `init`.
    pub(crate) id: String,
    /// The name of the machine.
    pub(crate) machine: String,
    /// Where `quorate deploy` logs in.
    pub(crate) ssh: String,
}

impl Label {
    /// The text of the file, for a new bundle.
    pub(crate) fn new_text(machine: &str, ssh: &str, env: &Env) -> String {
        let label = Self {
            id: format!("{:016x}", env.random_u64()),
            machine: machine.to_owned(),
            ssh: ssh.to_owned(),
        };
        let label = toml::to_string(&label).expect("it has only strings");
        format!("# For `quorate deploy` and `quorate install`.\n\n{label}")
    }
}

pub(crate) struct Bundle {
    pub(crate) label: Label,
    pub(crate) files: Tree,
}

impl Bundle {
    /// The bundles in these directories.
    pub(crate) fn read_all(directories: &[PathBuf]) -> Result<Vec<Self>, Failure> {
        directories
            .iter()
            .map(|directory| Self::from_directory(directory))
            .collect()
    }

    /// Reads the files of a directory, except hidden ones.
    pub(crate) fn from_directory(directory: &Path) -> Result<Self, Failure> {
        let mut tree = Tree::default();
        for path in files::list(directory)?.iter().filter(|it| it.is_file()) {
            tree.add(files::name_of(path), Zeroizing::new(keys::read(path)?));
        }
        Self::new(tree, directory)
    }

    /// The bundles in the directories below `parent` of a tree.
    pub(crate) fn all_in(tree: &Tree, parent: &Path) -> Result<Vec<Self>, Failure> {
        let mut all = BTreeMap::<&Path, Tree>::new();
        for (path, content) in tree.iter() {
            if let Some(home) = path.parent().filter(|it| it.parent() == Some(parent)) {
                all.entry(home)
                    .or_default()
                    .add(files::name_of(path), content);
            }
        }
        let bundles = all.into_iter().map(|(home, files)| Self::new(files, home));
        bundles.collect()
    }

    pub(crate) fn from_archive(archive: impl Read) -> Result<Self, Failure> {
        let tree = unpack(archive.take(ARCHIVE_BYTES_MAX)).map_err(|error| {
            Failure::usage(format!("the input is no tar archive of a bundle: {error}"))
        })?;
        Self::new(tree, Path::new("input"))
    }

    /// The label is last, so that an archive which is cut off is no bundle.
    pub(crate) fn to_archive(&self) -> io::Result<Zeroizing<Vec<u8>>> {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by_key(|(path, _)| path.ends_with(LABEL_FILE));
        pack(files)
    }

    /// Whether it has this file.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.files.get(name).is_some()
    }

    /// One of its configuration files; `None`: it has none of this name.
    pub(crate) fn config<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Failure> {
        parse(&self.files, Path::new(&self.label.machine), name)
    }

    /// The further files that the gateway or the console with this configuration file reads at its start; none for another process.
    pub(crate) fn named_by(&self, config: &str) -> Vec<String> {
        if let Ok(Some(ConsoleFile { provider, .. })) = self.config(config) {
            let paths = provider.client_secret_file.iter().chain(&provider.ca);
            return paths.map(|path| name_in_bundle(path)).collect();
        }
        let Ok(Some(gateway)) = parse::<GatewayFile>(&self.files, Path::new(""), config) else {
            return Vec::new();
        };
        let landmarks = gateway.public.and_then(|it| it.landmarks);
        let paths = gateway.languages.iter().chain(&landmarks);
        paths.map(|path| name_in_bundle(path)).collect()
    }

    /// `origin` is for messages.
    fn new(files: Tree, origin: &Path) -> Result<Self, Failure> {
        let label = parse(&files, origin, LABEL_FILE)?.ok_or_else(|| {
            Failure::usage(format!("{} has no {LABEL_FILE}", origin.display()))
                .next("a bundle is one of the directories in machines/ that `quorate init` writes")
        })?;
        // A mistake must not wait on the machine for its next restart.
        parse::<ClusterFile>(&files, origin, CLUSTER_FILE)?;
        parse::<NodeFile>(&files, origin, NODE_FILE)?;
        for name in [GATEWAY_FILE, PUBLIC_GATEWAY_FILE] {
            let gateway = parse::<GatewayFile>(&files, origin, name)?;
            for path in gateway.iter().flat_map(|it| &it.languages) {
                // Any other may be on the machine already.
                if let Some(bytes) = files.get(&name_in_bundle(path)) {
                    let path = origin.join(path);
                    Source::parse(&path, config_file::decode(&path, bytes)?)?;
                }
            }
        }
        parse::<ArchiverFile>(&files, origin, ARCHIVER_FILE)?;
        parse::<ConsoleFile>(&files, origin, CONSOLE_FILE)?;
        Ok(Self { label, files })
    }
}

/// Of a path in one of the bundle's configuration files.
pub(crate) fn name_in_bundle(path: &Path) -> String {
    let inside = path
        .strip_prefix(".")
        .or_else(|_| path.strip_prefix(crate::install::ETC));
    inside.unwrap_or(path).to_string_lossy().into_owned()
}

fn parse<T: DeserializeOwned>(
    files: &Tree,
    origin: &Path,
    name: &str,
) -> Result<Option<T>, Failure> {
    let path = origin.join(name);
    let text = files
        .get(name)
        .map(|bytes| config_file::decode(&path, bytes));
    let parsed = text.map(|text| config_file::parse_toml(&path, &text?));
    Ok(parsed.transpose()?)
}

/// A tar archive of private files. The same files give the same bytes.
pub(super) fn pack<'f>(
    files: impl IntoIterator<Item = (&'f Path, &'f [u8])>,
) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        archive.append_data(&mut header, path, content)?;
    }
    archive.into_inner().map(Zeroizing::new)
}

fn unpack(archive: impl Read) -> io::Result<Tree> {
    let mut tree = Tree::default();
    for entry in tar::Archive::new(archive).entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let parts: Vec<_> = path
            .components()
            .filter(|part| *part != Component::CurDir)
            .collect();
        let name = match parts[..] {
            [] => continue,
            [Component::Normal(name)] if entry.header().entry_type().is_file() => name,
            _ => {
                let what = format!("{} is not a file at its top", path.display());
                return Err(io::Error::other(what));
            }
        };
        let mut content = Zeroizing::new(Vec::new());
        if entry.read_to_end(&mut content)? as u64 != entry.size() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if !name.as_encoded_bytes().starts_with(b".") {
            tree.add(name, content);
        }
    }
    Ok(tree)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn archive(name: &str) -> Zeroizing<Vec<u8>> {
        let mut files = Tree::default();
        files.add(LABEL_FILE, "id = '1'\nmachine = 'a'\nssh = 'a'");
        files.add(name, [7; 700]);
        let bundle = Bundle::new(files, Path::new("a")).unwrap();
        bundle.to_archive().unwrap()
    }

    #[test]
    fn an_archive_is_read_whole_or_not_at_all() {
        let archive = archive("pepper");
        assert!(Bundle::from_archive(&archive[..]).is_ok());
        for length in (0..archive.len()).step_by(16) {
            if let Ok(bundle) = Bundle::from_archive(&archive[..length]) {
                assert_eq!(bundle.files.get("pepper"), Some(&[7; 700][..]));
            }
        }
    }

    #[test]
    fn a_gateways_language_file_is_checked_and_counts_as_its_configuration() {
        let bundle = |french: &str| {
            let sample = include_str!("../../../../config/public-gateway.toml");
            let config = sample
                .replace("# languages", "languages")
                .replace("# landmarks", "landmarks");
            let mut files = Tree::default();
            files.add(LABEL_FILE, "id = '1'\nmachine = 'a'\nssh = 'a'");
            files.add(PUBLIC_GATEWAY_FILE, config);
            files.add("fr.json", french);
            Bundle::new(files, Path::new("a"))
        };
        let good = bundle(r#"{"language": "fr", "public": {}}"#).unwrap();
        assert_eq!(
            good.named_by(PUBLIC_GATEWAY_FILE),
            ["fr.json", "stations.csv"]
        );
        assert!(bundle("{").err().unwrap().what.contains("a/fr.json"));
    }

    #[test]
    fn an_archive_with_a_directory_is_refused() {
        let refused = Bundle::from_archive(&archive("node-1/pepper")[..]);
        assert!(refused.err().unwrap().what.contains("node-1/pepper"));
    }
}
