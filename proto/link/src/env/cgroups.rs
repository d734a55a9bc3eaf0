//! Finds the control groups of this process, in version 1 and 2.

use std::{
    fs,
    path::{Path, PathBuf},
};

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
        read(Path::new("/proc/self/mountinfo"))
            .lines()
            .filter_map(|mount| Self::find(controller, mount, &memberships))
            .collect()
    }

    /// The directories of this group and of the visible groups above it, whose limits apply too.
    pub fn with_parents(&self) -> impl Iterator<Item = &Path> {
        self.directory
            .ancestors()
            .take_while(|it| it.starts_with(&self.mount_point))
    }

    /// `mount` is a line of `mountinfo`; see proc(5). `memberships` has a line `id:controllers:group` for each hierarchy.
    fn find(controller: &str, mount: &str, memberships: &str) -> Option<Self> {
        let names = |list: &str, name: &str| list.split(',').any(|it| it == name);
        let (mount, file_system) = mount.split_once(" - ")?;
        let listed_as = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup", _, options] if names(options, controller) => controller,
            // Version 2 has one hierarchy for all controllers, and lists none of them.
            ["cgroup2", ..] => "",
            _ => return None,
        };
        // `root` is the group that is visible at the mount point. In a container, it may be the container's own.
        let mut paths = mount.split(' ').skip(3).map(Path::new);
        let (root, mount_point) = (paths.next()?, paths.next()?);
        let group = memberships.lines().find_map(|line| {
            let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
            names(controllers, listed_as).then_some(Path::new(group))
        })?;
        // The names differ if `mountinfo` has escaped a character in that of a container's group.
        let below_root = group.strip_prefix(root).unwrap_or(Path::new(""));
        Some(Self {
            directory: mount_point.join(below_root),
            mount_point: mount_point.to_owned(),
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
