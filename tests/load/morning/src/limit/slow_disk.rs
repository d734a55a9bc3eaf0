//! Delays the syncs of all nodes, with the library that the chaos tests preload.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_harness::cluster::Cluster;

const SOURCE: &str = include_str!("../../../../faults/chaos/c/shim.c");
const CONTROL_BYTES: u64 = 4096;
/// The offsets of `sync_delay_us` and `syncs_delayed` in its `struct control`.
const DELAY_OFFSET: u64 = 5 * 8;
const DELAYED_OFFSET: u64 = 10 * 8;

pub(crate) struct SlowDisk {
    /// The nodes map this file.
    control: File,
}

impl SlowDisk {
    /// Preloads the library from the nodes' next start on. It delays nothing yet.
    pub(crate) fn install(cluster: &mut Cluster) -> anyhow::Result<Self> {
        let [source, library, path] =
            ["shim.c", "shim.so", "shim.control"].map(|it| cluster.path(it));
        fs::write(&source, SOURCE)?;
        let compiled = Command::new("cc")
            .args(["-O2", "-shared", "-fPIC", "-o"])
            .args([&library, &source])
            .arg("-ldl")
            .status();
        ensure!(
            compiled
                .context("a slow disk needs cc, the C compiler")?
                .success(),
            "cc has failed"
        );
        let control = File::create_new(&path)?;
        control.set_len(CONTROL_BYTES)?;
        for node in &mut cluster.nodes {
            node.environment("LD_PRELOAD", &library.to_string_lossy());
            node.environment("QUORATE_CHAOS_CONTROL", &path.to_string_lossy());
        }
        Ok(Self { control })
    }

    pub(super) fn delay_syncs(&self, by: Duration) -> anyhow::Result<()> {
        let delay_us = i64::try_from(by.as_micros())?;
        Ok(self
            .control
            .write_all_at(&delay_us.to_ne_bytes(), DELAY_OFFSET)?)
    }

    /// Fails if no sync was delayed so far, as with a statically linked binary.
    pub(crate) fn check_effect(&self) -> anyhow::Result<()> {
        let mut count = [0; 8];
        self.control.read_exact_at(&mut count, DELAYED_OFFSET)?;
        ensure!(count != [0; 8], "no sync was delayed");
        Ok(())
    }
}
