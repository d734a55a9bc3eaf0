//! Seeded sequences of what operators do with several copies of one directory, beside a model of what the gateway must accept.
//!
//! Checks: nobody returns whose revocation was installed, and no key whose retirement was; no other certificate or key stops working;
//! a bundle is refused exactly if its copy has missed a change.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use clap::Parser;
use quorate_backup_format::KeyNames;
use quorate_common::{context_file, keys, ui::output::Format};
use quorate_link::certs::{Certificate, Trust};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

use super::*;
use crate::{
    cluster_dir::{CONTEXT_FILE, authority::read, secrets::Secret},
    deploy, init, install,
    successor::{self, Heritage},
};

const INVENTORY: &str = r#"
cluster_id = "c0"
population = 1000
program = "mask"
certificate_days = 900
archive = "none"
first_site = { code = "11000001", name = "Shop", address = "1 Example Road", type = "01" }
operators = [{ names = ["day", "night"], roles = ["support"] }]
machine = [
    { address = "a.example.org", zone = "a", roles = ["node", "gateway"] },
    { address = "b.example.org", zone = "b", roles = ["node"] },
    { address = "c.example.org", zone = "c", roles = ["node"] },
]
"#;

const NAMES: [&str; 2] = ["day", "night"];

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    common: CommonOptions,
    #[command(subcommand)]
    command: Typed,
}

#[derive(Subcommand)]
enum Typed {
    Init(init::InitArgs),
    Install(install::InstallArgs),
    Pki(PkiArgs),
}

/// The changes that somebody knows, by the number of their step.
type Known = BTreeSet<usize>;

struct World {
    place: TempDir,
    /// The copies of the directory.
    copies: Vec<(PathBuf, Known)>,
    /// What the gateway's machine has had.
    installed: Known,
    /// By step: `revoke NAME`, `retire KEY` or `restore KEY`.
    meanings: BTreeMap<usize, String>,
    /// Every certificate that any copy has made, with its name and what that copy knew.
    handed_out: Vec<(Certificate, &'static str, Known)>,
    /// Every card key that the machine has had.
    used_keys: BTreeSet<String>,
}

async fn quorate(line: &str) -> Result<(), String> {
    let Line { common, command } =
        Line::try_parse_from(format!("quorate {line}").split(' ')).unwrap();
    let (output, env) = (Output::new(Format::Json, true), Env::system());
    let ended = match command {
        Typed::Init(args) => init::run(&args, output, &env),
        Typed::Install(args) => install::run(&args, output, &env),
        Typed::Pki(args) => run(args, &common, output, &env).await,
    };
    ended.map(drop).map_err(|it| it.to_string())
}

fn card_keys(directory: &Path) -> Vec<String> {
    let keys = keys::read_keys(&directory.join("card-keys")).unwrap();
    keys.iter()
        .map(|key| Secret::CardKeys.name_of(key))
        .collect()
}

impl World {
    async fn new() -> Self {
        // Each step syncs dozens of files.
        let place = tempfile::tempdir_in("/dev/shm")
            .or_else(|_| tempfile::tempdir())
            .unwrap();
        fs::write(place.path().join("inventory.toml"), INVENTORY).unwrap();
        quorate(&format!(
            "init {0}/inventory.toml --dir {0}/first",
            place.path().display()
        ))
        .await
        .unwrap();
        let mut world = Self {
            copies: vec![(place.path().join("first"), Known::new())],
            place,
            installed: Known::new(),
            meanings: BTreeMap::new(),
            handed_out: Vec::new(),
            used_keys: BTreeSet::new(),
        };
        world.install(0).await.unwrap();
        world.hand_out(0);
        world
    }

    fn etc(&self) -> PathBuf {
        self.place.path().join("etc")
    }

    fn trust(&self) -> Trust {
        Trust::from_pem(&fs::read(self.etc().join("ca.pem")).unwrap()).unwrap()
    }

    async fn pki(&self, at: usize, words: &str) -> Result<(), String> {
        quorate(&format!(
            "pki --dir {} {words}",
            self.copies[at].0.display()
        ))
        .await
    }

    async fn install(&mut self, at: usize) -> Result<(), String> {
        let (path, known) = &self.copies[at];
        quorate(&format!(
            "install {}/machines/a --to {}",
            path.display(),
            self.etc().display()
        ))
        .await?;
        self.installed.extend(known);
        self.used_keys.extend(card_keys(&self.etc()));
        Ok(())
    }

    fn copy(&mut self, at: usize, step: usize) {
        let ((from, known), to) = (
            self.copies[at].clone(),
            self.place.path().join(step.to_string()),
        );
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([&from, &to])
                .status()
                .unwrap()
                .success()
        );
        self.copies.push((to, known));
    }

    fn hand_out(&mut self, at: usize) {
        let (path, known) = &self.copies[at];
        for name in NAMES {
            let certificate = read(&path.join(format!("operators/{name}/operator.pem"))).unwrap();
            if self.handed_out.iter().all(|it| it.0 != certificate) {
                self.handed_out.push((certificate, name, known.clone()));
            }
        }
    }

    /// Returns whether the command was accepted.
    async fn change(&mut self, at: usize, step: usize, words: &str) -> bool {
        let keys = || BTreeSet::from_iter(card_keys(&self.copies[at].0.join("secrets")));
        let before = keys();
        if self.pki(at, words).await.is_err() {
            return false;
        }
        let meaning = match (
            words.split(' ').nth(1),
            before.symmetric_difference(&keys()).next(),
        ) {
            (Some(verb @ ("retire" | "restore")), Some(key)) => format!("{verb} {key}"),
            _ => words.to_owned(),
        };
        self.meanings.insert(step, meaning);
        self.copies[at].1.insert(step);
        true
    }

    async fn catch_up(&mut self, at: usize, step: usize) {
        let words = format!("catch-up {} --accept-missing-keys", self.etc().display());
        assert!(self.change(at, step, &words).await);
        self.copies[at].1.extend(&self.installed);
    }

    /// Loses the machine and all other copies. Returns false if `recover` would stop, because this copy lacks a key.
    async fn recover(&mut self, at: usize, step: usize) -> bool {
        let ((path, mut known), env) = (self.copies[at].clone(), Env::system());
        let (old, in_use) = (ClusterDir::open(&path).unwrap(), card_keys(&self.etc()));
        if !in_use
            .iter()
            .all(|key| card_keys(&path.join("secrets")).contains(key))
        {
            return false;
        }
        let archived = KeyNames {
            cluster_id: old.cluster.cluster_id.clone(),
            retired: self
                .used_keys
                .iter()
                .filter(|it| !in_use.contains(it))
                .cloned()
                .collect(),
            files: [("card-keys".to_owned(), in_use)].into(),
            trust_pem: self.trust().pem(),
        };
        let heritage = Heritage::of(&old, &format!("r{step}"), Some(&archived), &env).unwrap();
        let (bundles, context) = (
            deploy::bundles(&old, &[]).unwrap(),
            context_file::load(&old.path(CONTEXT_FILE)).unwrap(),
        );
        let mut files =
            successor::with_same_machines(&heritage, bundles, 3, &context.value, &env).unwrap();
        heritage.hand_down(&mut files).unwrap();
        let into = self.place.path().join(step.to_string());
        files.create(&into).unwrap();
        known.extend(&self.installed);
        self.copies = vec![(into, known)];
        fs::remove_dir_all(self.etc()).unwrap();
        self.install(0).await.unwrap();
        true
    }

    fn check(&self, place: &str) {
        let installed = |meaning: String| {
            self.installed
                .iter()
                .filter(move |step| self.meanings[step] == meaning)
        };
        let (trust, accepted) = (self.trust(), card_keys(&self.etc()));
        for (certificate, name, known) in &self.handed_out {
            let is_revoked = installed(format!("revoke {name}")).any(|step| !known.contains(step));
            assert_eq!(trust.is_revoked(certificate), is_revoked, "{place}: {name}");
        }
        for key in &self.used_keys {
            let [is_retired, is_restored] =
                ["retire", "restore"].map(|verb| installed(format!("{verb} {key}")).count() > 0);
            assert!(
                accepted.contains(key) || is_retired,
                "{place}: a key is lost"
            );
            assert!(
                !accepted.contains(key) || !is_retired || is_restored,
                "{place}: a retired key is back"
            );
        }
    }
}

#[tokio::test]
async fn trust_only_moves_forward_whichever_copy_is_used() {
    let (mut refusals, mut recoveries) = (0, 0);
    for seed in 0..24 {
        let mut world = World::new().await;
        for step in 0..50 {
            let place = format!("seed {seed}, step {step}");
            let dice = Sha256::digest(&place);
            let draw = |index: usize, sides: usize| usize::from(dice[index]) % sides;
            let (at, name) = (draw(0, world.copies.len()), NAMES[draw(1, 2)]);
            match draw(2, 16) {
                0 | 1 => world.copy(at, step),
                2 => assert!(world.change(at, step, "renew").await, "{place}"),
                3 | 4 => assert!(
                    world.change(at, step, &format!("revoke {name}")).await,
                    "{place}"
                ),
                5 | 6 => drop(
                    world
                        .pki(at, &format!("issue operator {name} --roles auditor"))
                        .await,
                ),
                7..=10 => {
                    let verb = [
                        "add",
                        "add",
                        "promote --yes",
                        "retire --yes",
                        "restore --yes",
                    ][draw(3, 5)];
                    world
                        .change(at, step, &format!("key {verb} card-keys"))
                        .await;
                }
                11 => recoveries += usize::from(world.recover(at, step).await),
                _ => {
                    let is_older = !world.copies[at].1.is_superset(&world.installed);
                    let ended = world.install(at).await;
                    assert_eq!(ended.is_err(), is_older, "{place}: {ended:?}");
                    refusals += usize::from(is_older);
                    if is_older && draw(3, 2) == 0 {
                        world.catch_up(at, step).await;
                        world.install(at).await.unwrap();
                    }
                }
            }
            world.hand_out(at.min(world.copies.len() - 1));
            world.check(&place);
        }
    }
    assert!(
        refusals >= 20 && recoveries >= 20,
        "{refusals}, {recoveries}"
    );
}

#[tokio::test]
async fn a_copy_of_an_earlier_release_undoes_no_revocation_and_destroys_no_key() {
    let mut world = World::new().await;
    world.copy(0, 0);
    let bundle = world.copies[0].0.join("machines/a/ca.pem");
    let erase_history = || {
        let text = fs::read_to_string(&bundle).unwrap();
        fs::write(&bundle, &text[text.find("-----").unwrap()..]).unwrap();
    };
    world.pki(0, "key add card-keys").await.unwrap();
    erase_history();
    world.install(0).await.unwrap();
    let both = card_keys(&world.etc());
    let refusal = world.install(1).await.unwrap_err();
    assert!(refusal.contains("without having retired it"), "{refusal}");
    assert_eq!(card_keys(&world.etc()), both);

    world.pki(0, "revoke night").await.unwrap();
    erase_history();
    world.install(0).await.unwrap();
    assert!(world.install(1).await.unwrap_err().contains("older copy"));
    // Both copies now have a list with the number 1.
    world.pki(1, "revoke day").await.unwrap();
    world.catch_up(1, 1).await;
    world.install(1).await.unwrap();
    assert!(
        world
            .handed_out
            .iter()
            .all(|it| world.trust().is_revoked(&it.0))
    );
    assert_eq!(card_keys(&world.etc()), both);
}

#[tokio::test]
async fn catching_up_repeats_what_an_earlier_release_did_to_keys() {
    let [add, promote, retire] = ["add", "promote --yes", "retire --yes"];
    for (unrecorded, recorded) in [
        (&[add, promote][..], &[][..]),
        (&[add, promote, retire], &[]),
        (&[add], &[promote]),
        (&[add, promote], &[retire]),
    ] {
        let mut world = World::new().await;
        world.copy(0, 0);
        let trust = world.copies[0].0.join("ca/ca.pem");
        let before = fs::read(&trust).unwrap();
        for verb in unrecorded {
            let words = format!("key {verb} card-keys");
            world.pki(0, &words).await.unwrap();
        }
        let dir = ClusterDir::open(&world.copies[0].0).unwrap().unlocked();
        dir.replace_everywhere(&trust, &before).unwrap();
        for verb in recorded {
            let words = format!("key {verb} card-keys");
            world.pki(0, &words).await.unwrap();
        }
        // The earlier release has installed its keys without comparing them.
        fs::remove_file(world.etc().join("card-keys")).unwrap();
        world.install(0).await.unwrap();

        let words = format!("catch-up {}", world.etc().display());
        let stopped = world.pki(1, &words).await.err().unwrap_or_default();
        let is_named = stopped.contains("has probably retired it");
        assert_eq!(is_named, unrecorded.contains(&retire), "{stopped}");
        world.catch_up(1, 1).await;
        assert_eq!(
            card_keys(&world.copies[1].0.join("secrets")),
            card_keys(&world.etc()),
            "{unrecorded:?}, then {recorded:?}"
        );
    }
}

#[tokio::test]
async fn a_bundle_from_before_a_recovery_is_refused_even_with_replace() {
    let mut world = World::new().await;
    let bundle = world.copies[0].0.join("machines/a");
    assert!(world.recover(0, 0).await);
    let (from, to) = (bundle.display(), world.etc());
    let ended = quorate(&format!("install {from} --to {} --replace", to.display())).await;
    assert!(ended.unwrap_err().contains("`quorate recover` has written"));
}

#[tokio::test]
async fn a_rotation_that_another_copy_has_begun_is_named() {
    let mut world = World::new().await;
    world.copy(0, 0);
    let path = world.copies[1].0.clone();
    let unfinished = || rotate::progress::unfinished(&ClusterDir::open(&path).unwrap()).unwrap();
    world.pki(0, "key add card-keys").await.unwrap();
    world.install(0).await.unwrap();
    assert!(unfinished().is_empty());
    world.catch_up(1, 1).await;
    assert!(matches!(&unfinished()[..], [only] if only.contains("pki rotate card-keys")));
}

#[tokio::test]
async fn new_certificates_are_no_remedy_for_a_theft() {
    let world = World::new().await;
    let refusal = world.pki(0, "rotate certificates --stolen").await;
    assert!(refusal.unwrap_err().contains("pki revoke"));
}

#[tokio::test]
async fn catching_up_stops_before_a_key_or_an_authority_is_lost() {
    for (change, cause, other_option) in [
        ("key add card-keys", "every card", "--accept-old-authority"),
        (
            "authority add",
            "authority was changed",
            "--accept-missing-keys",
        ),
    ] {
        let mut world = World::new().await;
        world.copy(0, 0);
        world.pki(0, change).await.unwrap();
        world.install(0).await.unwrap();
        let from_node = format!("catch-up {}/machines/b", world.copies[0].0.display());
        let with_other_option = format!("{from_node} {other_option}");
        let refusal = world.pki(1, &with_other_option).await.unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
        assert!(world.install(1).await.is_err());
        let last = world.trust().history().mark().unwrap().last;
        world
            .pki(1, &format!("catch-up --abandon {last}"))
            .await
            .unwrap();
        // To abandon a change is not to give up a key that the machine still has.
        if change.starts_with("key") {
            assert!(world.install(1).await.unwrap_err().contains(cause));
            fs::remove_file(world.etc().join("card-keys")).unwrap();
        }
        world.install(1).await.unwrap();
    }
}

#[tokio::test]
async fn yes_skips_no_other_check() {
    let world = World::new().await;
    let first = world.copies[0].0.join("secrets/backup.key");
    let first = format!("key new {}", first.display());
    for words in [first.as_str(), "key add backup-key", "authority add"] {
        world.pki(0, words).await.unwrap();
    }
    for (words, cause) in [
        ("key retire backup-key --yes", "whether a backup needs"),
        ("authority retire --yes", "still from an old authority"),
    ] {
        let refusal = world.pki(0, words).await.unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
    }
}

#[tokio::test]
async fn the_lifetime_of_the_inventory_holds_through_a_recovery_and_a_renewal() {
    let mut world = World::new().await;
    assert!(world.recover(0, 0).await);
    world.pki(0, "renew").await.unwrap();
    let gateway = read(&world.copies[0].0.join("machines/a/gateway.pem")).unwrap();
    // It is valid from the day before.
    assert_eq!(
        (gateway.expires_ms() - gateway.valid_from_ms()) / 86_400_000,
        901
    );
}

#[tokio::test]
async fn terminals_and_connected_systems_get_only_the_certificates_of_the_authorities() {
    let mut world = World::new().await;
    let check = |world: &World, step: &str| {
        let file = |home: &str| fs::read_to_string(world.copies[0].0.join(home).join("ca.pem"));
        let whole = file("ca").unwrap();
        assert!(whole.starts_with("# quorate change"), "{step}: {whole}");
        let trust = Trust::from_pem(whole.as_bytes()).unwrap();
        let bare = String::from_iter(trust.authorities().iter().map(Certificate::pem));
        for home in ["terminal", "integrations/app"] {
            assert_eq!(file(home).unwrap(), bare, "{step}: {home}");
        }
        for home in ["machines/a", "operators/day", "integrations/desk"] {
            assert_eq!(file(home).unwrap(), whole, "{step}: {home}");
        }
    };
    for words in [
        "revoke night",
        "issue integration app --role feed",
        "issue integration desk --role console",
    ] {
        world.pki(0, words).await.unwrap();
    }
    check(&world, "issue");
    for words in ["authority add", "renew", "authority retire --yes"] {
        world.pki(0, words).await.unwrap();
        check(&world, words);
    }
    world.install(0).await.unwrap();
    assert!(world.recover(0, 1).await);
    check(&world, "recover");
}
