//! Mistakes that operators make with a node: a wrong disk, a wrong address, a copy that runs beside the original.

use std::{fs, path::Path, process::Command};

use anyhow::ensure;
use quorate_setup::{
    config::node::NodeFile,
    local_files::{self, DATA_DIR, loopback},
};

use super::{Cluster, Process};

/// Below the directory of a node: the data that it had in the rehearsal, and a mount point without its volume.
const REHEARSAL_DIRECTORY: &str = "rehearsal";
const UNMOUNTED_DIRECTORY: &str = "unmounted";

/// What is wrong with the configuration of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// It has the disk of the rehearsal, see [`ClusterOptions::rehearsed`](super::ClusterOptions).
    RehearsalDisk,
    /// Its volume is not mounted, so its data directory is empty.
    MissingVolume,
    /// Nothing listens at the address that it advertises.
    WrongAddress,
}

/// Words of the message with which a node refuses the disk of the rehearsal.
pub const FOUNDING_COMPLAINT: &str = "this data directory is of another founding";
/// Words of the message with which a node reports a wrong address.
pub const ADDRESS_COMPLAINT: &str = "do not find this one at `advertise`";
/// Words of the messages with which the copy of a node stops. Either may come first.
pub const CLONE_COMPLAINTS: [&str; 2] = ["this is a copy of it", "restored from an older copy"];

impl Cluster {
    /// Configures a node with a mistake, or without any, from its next start on. Its own disk is not touched.
    ///
    /// # Errors
    /// The files cannot be written, or there was no rehearsal.
    pub fn configure(&self, id: u16, mistake: Option<Mistake>) -> anyhow::Result<()> {
        let directory = self.path(&format!("node-{id}"));
        let mut settings = self.files.node(id).clone();
        match mistake {
            None => {}
            Some(Mistake::RehearsalDisk) => {
                ensure!(self.options.rehearsed, "the cluster had no rehearsal");
                settings.data_dir = REHEARSAL_DIRECTORY.into();
            }
            Some(Mistake::MissingVolume) => {
                let unmounted = directory.join(UNMOUNTED_DIRECTORY);
                if unmounted.exists() {
                    fs::remove_dir_all(unmounted)?;
                }
                settings.data_dir = UNMOUNTED_DIRECTORY.into();
            }
            Some(Mistake::WrongAddress) => settings.advertise = self.files.spare_address(),
        }
        write_node(&directory, &settings)
    }

    /// Ends a [`Mistake::MissingVolume`] of a stopped node: what it has written without its volume replaces the data there.
    ///
    /// # Errors
    /// The files cannot be copied.
    pub fn move_to_volume(&self, id: u16) -> anyhow::Result<()> {
        let directory = self.path(&format!("node-{id}"));
        let volume = directory.join(DATA_DIR);
        for entry in fs::read_dir(&volume)? {
            let path = entry?.path();
            if path.is_dir() {
                fs::remove_dir_all(path)?;
            } else {
                fs::remove_file(path)?;
            }
        }
        let written = directory.join(UNMOUNTED_DIRECTORY).join(".");
        let copied = Command::new("cp")
            .arg("-a")
            .args([written, volume])
            .status();
        ensure!(copied?.success(), "cannot copy the data of node {id}");
        self.configure(id, None)
    }

    /// Copies the disk and the certificate of a node that is stopped or frozen. Returns a process, not started yet, that
    /// runs the copy at another address. It replaces an earlier copy.
    ///
    /// # Errors
    /// The files cannot be copied.
    pub fn clone_node(&self, id: u16) -> anyhow::Result<Process> {
        const NAME: &str = "clone";
        let (original, copy) = (self.path(&format!("node-{id}")), self.path(NAME));
        if copy.exists() {
            fs::remove_dir_all(&copy)?;
        }
        fs::create_dir(&copy)?;
        let files = [DATA_DIR, "node.pem", "node.key"].map(|name| original.join(name));
        let copied = Command::new("cp").arg("-a").args(files).arg(&copy).status();
        ensure!(copied?.success(), "cannot copy {}", original.display());
        let mut settings = self.files.node(id).clone();
        settings.listen = loopback(self.files.spare_port);
        settings.advertise = self.files.spare_address();
        settings.metrics_listen = None;
        write_node(&copy, &settings)?;
        let clone = Self::process(&self.options, &self.files, "node", NAME);
        clone.clear_log()?;
        Ok(clone)
    }

    /// Founds the cluster on other disks and stops it again.
    pub(super) async fn rehearse(&mut self) -> anyhow::Result<()> {
        let mut founders = 1..=self.options.nodes;
        for id in founders.clone() {
            self.configure(id, Some(Mistake::RehearsalDisk))?;
        }
        self.found_empty().await?;
        self.populate().await?;
        self.kill_all();
        founders.try_for_each(|id| self.configure(id, None))
    }
}

fn write_node(directory: &Path, settings: &NodeFile) -> anyhow::Result<()> {
    let text = local_files::text(settings);
    Ok(fs::write(directory.join("node.toml"), text)?)
}
