//! A backup timer that nobody has upgraded: the old binary backs up a new cluster, and the new binary restores that backup.

use anyhow::ensure;
use quorate_harness::{citizens, cli::Cli};
use quorate_released::copies::{DEFAULT_PROGRAM, aged_cluster};

use crate::trial::Builds;

pub(crate) async fn run(builds: &Builds) -> anyhow::Result<()> {
    let mut cluster = aged_cluster(&builds.new).await?;
    let [place, key] = ["backups", "backup.key"].map(|it| cluster.path(it).display().to_string());
    let old = Cli::new(&builds.old, &cluster.context());
    cluster.cli().run(0, &["pki", "key", "new", &key])?;
    old.run(0, &["sell", &citizens::number(1)])?;
    old.run(0, &["admin", "backup", "create", &place, "--key", &key])?;

    let successor = cluster.successor(1).await?;
    let (new, context) = (successor.cli(), successor.context().display().to_string());
    let restored = new.run(0, &["restore", &place, "--key", &key, "--config", &context])?;
    ensure!(restored["sales"] == 1, "the sale is lost: {restored}");
    let default = new.run(0, &["admin", "program", "default"])?;
    ensure!(
        default["default_program"] == DEFAULT_PROGRAM,
        "the default program is lost: {default}"
    );
    Ok(())
}
