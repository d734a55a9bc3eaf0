//! The key of the backups is replaced beside a running archiver.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_harness::{archive::Archiver, with_cluster};

use crate::{checks::Text as _, setup::with_shards, station::rows};

#[test]
fn a_log_under_two_keys_is_restored_and_a_needed_key_is_not_retired() {
    with_cluster(with_shards(2), async |cluster| {
        let mut archiver = Archiver::start(cluster).await?;
        let (cli, env) = (cluster.cli(), cluster.env.clone());
        let (place, key) = (archiver.archive.place.clone(), archiver.archive.key.clone());
        // A cluster's directory with a bundle for the archiver.
        let dir = cluster.path("kept");
        let (original, bundle) = (dir.join("secrets/backup.key"), dir.join("machines/a"));
        fs::create_dir_all(dir.join("secrets"))?;
        fs::create_dir_all(&bundle)?;
        fs::write(dir.join("cluster.toml"), cluster.cluster_toml(2))?;
        fs::copy(
            cluster.path("archiver/archiver.toml"),
            bundle.join("archiver.toml"),
        )?;
        fs::copy(&key, &original)?;
        fs::copy(&key, bundle.join("backup.key"))?;
        let dir_option = format!("--dir={}", dir.display());
        let pki = |step| vec!["pki", "key", step, "backup-key", &dir_option];
        let deploy = || fs::copy(bundle.join("backup.key"), &key);

        let added = cli.run(0, &pki("add"))?;
        let [old, new] = [0, 1].map(|at| added["names"][at].clone());
        let old_name = old.as_str().context("no name")?;
        ensure!(cli.run(0, &pki("promote"))?["names"][0] == new);
        archiver.process.stop(&env).await?;
        deploy()?;
        archiver.process.start(&[])?;
        archiver.await_current(cluster).await?;
        archiver.process.stop(&env).await?;
        let list = archiver.archive.arguments(&["admin", "backup", "list"]);
        ensure!(cli.run(0, &list)?[0]["key"] == old);

        let refused = cli.error(2, &pki("retire"))?;
        refused.says(&format!("need the key {old_name}"))?;
        let elsewhere = format!("--archive={place}-elsewhere");
        let refused = cli.error(2, &[pki("retire"), vec![&elsewhere]].concat())?;
        refused.says("cannot tell whether")?;
        let second = archiver.archive.create(cluster)?;
        let listed = cli.run(0, &list)?;
        let last = rows(&listed).last().context("empty")?;
        ensure!(last["backup"] == second && last["key"] == new, "{listed}");
        // With only the first base, the restore reads the log under both keys.
        let first = listed[0]["backup"].as_str().context("no name")?;
        let (manifests, aside) = (cluster.path("backups/backups"), cluster.path("aside"));
        fs::rename(&manifests, &aside)?;
        fs::create_dir(&manifests)?;
        fs::copy(aside.join(first), manifests.join(first))?;
        let successor = cluster.successor(1).await?;
        let restored = archiver.restore(&successor, &[])?;
        ensure!(restored["log_entries"].as_u64() > Some(0), "{restored}");
        fs::copy(aside.join(&second), manifests.join(&second))?;

        let both = fs::read(&original)?;
        cli.run(0, &[pki("retire"), vec!["--unchecked"]].concat())?;
        deploy()?;
        let verify = ["admin", "backup", "verify", "--backup", first];
        let refused = cli.error(2, &archiver.archive.arguments(&verify))?;
        refused.says(old_name)?.says("backup.retired")?;
        ensure!(dir.join("secrets/backup.retired").exists());

        // As after the prune of the last backup under the old key.
        fs::write(&original, both)?;
        fs::remove_file(manifests.join(first))?;
        ensure!(cli.run(0, &pki("retire"))?["names"] == serde_json::json!([new]));
        Ok(())
    });
}
