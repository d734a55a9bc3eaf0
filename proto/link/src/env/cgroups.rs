//! Finds the control groups of this process, in version 1 and 2.

use std::{
    fs,
    path::{Path, PathBuf},
};

use procfs_core::{FromBufRead as _, ProcessCGroups, process::MountInfo};

/// Returns the text of a file, which is empty if the file cannot be read.
pub type ReadFile<'a> = &'a dyn Fn(&Path) -> String;

/// The group of this process in one mounted hierarchy.
pub struct ControlGroup {
    /// Contains the group's limits and counters.
    pub directory: PathBuf,
    mount_point: PathBuf,
}

impl ControlGroup {
    /// The groups in which a controller, such as `memory`, can limit this process. Empty without `/proc`.
    pub fn all_with(controller: &str, read: ReadFile) -> Vec<Self> {
        let memberships = read(Path::new("/proc/self/cgroup"));
        let Ok(memberships) = ProcessCGroups::from_buf_read(memberships.as_bytes()) else {
            return Vec::new();
        };
        read(Path::new("/proc/self/mountinfo"))
            .lines()
            // A host can have thousands of other mounts, and a server calls this every few seconds.
            .filter(|line| line.contains(" - cgroup"))
            .filter_map(|line| {
                Self::find(controller, MountInfo::from_line(line).ok()?, &memberships)
            })
            .collect()
    }

    /// The directories of this group and of the visible groups above it, whose limits apply too.
    pub fn with_parents(&self) -> impl Iterator<Item = &Path> {
        self.directory
            .ancestors()
            .take_while(|it| it.starts_with(&self.mount_point))
    }

    fn find(controller: &str, mount: MountInfo, memberships: &ProcessCGroups) -> Option<Self> {
        let group = memberships.0.iter().find(|group| match &*mount.fs_type {
            // Version 2 has one hierarchy for all controllers, and lists none of them.
            "cgroup2" => group.controllers.is_empty(),
            _ => {
                mount.super_options.contains_key(controller)
                    && group.controllers.iter().any(|name| name == controller)
            }
        })?;
        // `root` is the group that is visible at the mount point. In a container, it may be the container's own.
        // The names differ if `mountinfo` has escaped a character in that of a container's group.
        let below_root = Path::new(&group.pathname).strip_prefix(&mount.root);
        Some(Self {
            directory: mount.mount_point.join(below_root.unwrap_or(Path::new(""))),
            mount_point: mount.mount_point,
        })
    }
}

/// The [`ReadFile`] of the real file system.
pub fn read_file(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The number in the line whose first word is `name`.
pub fn number_after(name: &str, text: &str) -> Option<usize> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|word| *word == name)?;
        words.next()?.parse().ok()
    })
}
