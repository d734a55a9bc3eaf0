//! Carries the settings of an old cluster's bundles over to those of a new one, where the inventory does not set them.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use quorate_common::{config_file, exit::Failure, files::Tree};
use toml::{Table, Value};

use crate::cluster_dir::{
    CLUSTER_FILE, ClusterDir,
    bundle::{
        ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE, Bundle, CLIENT_SECRET_FILE, CONSOLE_FILE,
        GATEWAY_FILE, NODE_FILE, PUBLIC_GATEWAY_FILE,
    },
};

const CONFIG_FILES: [&str; 6] = [
    CLUSTER_FILE,
    NODE_FILE,
    GATEWAY_FILE,
    PUBLIC_GATEWAY_FILE,
    ARCHIVER_FILE,
    CONSOLE_FILE,
];

/// Keys that say who and where a process is. They follow from the machines of the new cluster.
const OF_MACHINES: [&str; 17] = [
    "advertise",
    "cluster",
    "cluster_id",
    "context",
    "data_dir",
    "former_cluster_ids",
    "initial_nodes",
    "key",
    "listen",
    "metrics_listen",
    "name",
    "node_id",
    "secrets",
    "seeds",
    "shards",
    "tls",
    "zone",
];

/// Each process gets the settings of the old one on the machine of the same name, or else of the first of its kind. Returns what was
/// taken over, and what the inventory has changed.
pub(super) fn carry_over(old: &ClusterDir, tree: &mut Tree) -> Result<Vec<String>, Failure> {
    let bundles = Bundle::read_all(&old.bundles()?)?;
    let mut notes = BTreeSet::new();
    for (name, path) in CONFIG_FILES
        .iter()
        .flat_map(|name| {
            files_named(tree, name)
                .into_iter()
                .map(move |path| (*name, path))
        })
        .collect::<Vec<_>>()
    {
        let home = path.parent().unwrap_or(Path::new(""));
        let mut sources = bundles.iter().filter(|it| it.has(name));
        // All nodes must have the same `cluster.toml`.
        let is_namesake = |it: &&Bundle| name != CLUSTER_FILE && home.ends_with(&it.label.machine);
        let Some(source) = sources.clone().find(is_namesake).or_else(|| sources.next()) else {
            continue;
        };
        let mut settings: Table = source.config(name)?.unwrap_or_default();
        if name == CONSOLE_FILE {
            keep_access(source, &mut settings, tree, &path, &mut notes)?;
        }
        edit(tree, &path, |table| {
            merge(table, &settings, &format!("{name}: `"), &mut notes);
        })?;
        let variables = (name == ARCHIVER_FILE).then(|| ARCHIVER_VARIABLES_FILE.to_owned());
        for file in source.named_by(name).into_iter().chain(variables) {
            let path = home.join(&file);
            let is_new = tree.get(&path.to_string_lossy()).is_none();
            if let Some(content) = source.files.get(&file).filter(|_| is_new) {
                tree.add(path, content);
            }
        }
    }
    Ok(notes.into_iter().collect())
}

/// Groups and the client's secret are changed in the bundle, so there they are newer than in the inventory. Takes from `settings` what
/// must not be merged.
fn keep_access(
    source: &Bundle,
    settings: &mut Table,
    tree: &mut Tree,
    path: &Path,
    notes: &mut BTreeSet<String>,
) -> Result<(), Failure> {
    let client =
        |table: &Table| ["issuer", "client_id"].map(|key| table.get("provider")?.get(key).cloned());
    if table(tree, path)?.is_none_or(|new| client(&new) != client(settings)) {
        notes.insert(format!("{CONSOLE_FILE}: the inventory names another provider or client, so no setting of the old console is kept"));
        settings.clear();
        return Ok(());
    }
    // How browsers reach it follows from its new machine.
    settings.retain(|key, _| !["https", "proxies"].contains(&key));
    let roles = settings.remove("roles");
    edit(tree, path, |new| {
        if let Some(roles) = roles.filter(|it| new.get("roles") != Some(it)) {
            notes.insert(format!("{CONSOLE_FILE}: `roles` stays {roles} as in the old cluster, although the inventory differs"));
            new.insert("roles".to_owned(), roles);
        }
    })?;
    let secret = path.with_file_name(CLIENT_SECRET_FILE);
    if let Some(old) = source
        .files
        .get(CLIENT_SECRET_FILE)
        .filter(|old| tree.get(&secret.to_string_lossy()) != Some(old))
    {
        notes.insert(format!("{CLIENT_SECRET_FILE} stays as in the old cluster, although the inventory's file differs"));
        tree.add(secret, old);
    }
    Ok(())
}

/// Lets every gateway in the tree accept the operators of these clusters.
pub(crate) fn accept_operators_of(ids: &[String], tree: &mut Tree) -> Result<(), Failure> {
    if ids.is_empty() {
        return Ok(());
    }
    for path in files_named(tree, GATEWAY_FILE) {
        edit(tree, &path, |table| {
            table.insert("former_cluster_ids".to_owned(), ids.to_vec().into());
        })?;
    }
    Ok(())
}

/// Changes a TOML file of the tree, if it is there. A file that changes keeps only the comments at its top.
pub(crate) fn edit(
    tree: &mut Tree,
    path: &Path,
    change: impl FnOnce(&mut Table),
) -> Result<(), Failure> {
    let Some(before) = table(tree, path)? else {
        return Ok(());
    };
    let mut after = before.clone();
    change(&mut after);
    if after != before {
        let text = text(tree, path)?.unwrap_or_default();
        let heading = text.lines().take_while(|line| line.starts_with('#'));
        let heading: String = heading.flat_map(|line| [line, "\n"]).collect();
        tree.add(path, format!("{heading}\n{after}").trim_start());
    }
    Ok(())
}

pub(super) fn table(tree: &Tree, path: &Path) -> Result<Option<Table>, Failure> {
    let table = text(tree, path)?.map(|text| config_file::parse_toml(path, &text));
    Ok(table.transpose()?)
}

fn text(tree: &Tree, path: &Path) -> Result<Option<String>, Failure> {
    let bytes = tree.get(&path.to_string_lossy());
    Ok(bytes.map(|it| config_file::decode(path, it)).transpose()?)
}

fn files_named(tree: &Tree, name: &str) -> Vec<PathBuf> {
    let paths = tree.iter().map(|(path, _)| path);
    let paths = paths.filter(|path| path.ends_with(name));
    paths.map(Path::to_owned).collect()
}

/// `prefix`: how a note about one of these keys begins.
fn merge(new: &mut Table, old: &Table, prefix: &str, notes: &mut BTreeSet<String>) {
    for (key, was) in old
        .iter()
        .filter(|(key, _)| !OF_MACHINES.contains(&key.as_str()))
    {
        match (new.get_mut(key), was) {
            (None, _) => {
                new.insert(key.clone(), was.clone());
                notes.insert(format!("{prefix}{key}` is taken over from the old cluster"));
            }
            (Some(Value::Table(new)), Value::Table(old)) => {
                merge(new, old, &format!("{prefix}{key}."), notes);
            }
            (Some(is), _) if is != was => {
                notes.insert(format!(
                    "{prefix}{key}` was {was} in the old cluster, and is {is} by the inventory"
                ));
            }
            (Some(_), _) => {}
        }
    }
}
