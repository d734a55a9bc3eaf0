//! The memory and the processors that this process may use: those of its machine, or less in a container or a systemd unit.

use std::{
    fs,
    path::{Path, PathBuf},
};

use tokio::runtime::Handle;

/// The lowest of the machine's memory and the limits of this process's control groups. `None` without `/proc`.
pub fn memory_bytes() -> Option<usize> {
    memory_bytes_in(&|path| fs::read_to_string(path).unwrap_or_default())
}

/// The threads that run the tasks of this process.
pub fn worker_threads() -> usize {
    Handle::current().metrics().num_workers()
}

/// Returns the text of a file, which is empty if the file cannot be read.
type ReadFile<'a> = &'a dyn Fn(&Path) -> String;

fn memory_bytes_in(read: ReadFile) -> Option<usize> {
    let machine_kib = number_after("MemTotal:", &read(Path::new("/proc/meminfo")));
    let memberships = read(Path::new("/proc/self/cgroup"));
    let mounts = read(Path::new("/proc/self/mountinfo"));
    let hierarchies = mounts.lines().filter_map(Hierarchy::parse);
    let limits = hierarchies.filter_map(|hierarchy| hierarchy.limit(&memberships, read));
    limits.chain(machine_kib.map(|kib| kib << 10)).min()
}

/// A mounted hierarchy of control groups that can limit memory.
struct Hierarchy<'a> {
    version: Version,
    /// The group that is visible at the mount point. In a container, it may be the container's own.
    root: &'a Path,
    mount_point: &'a Path,
}

#[derive(Clone, Copy)]
enum Version {
    V1,
    V2,
}

impl<'a> Hierarchy<'a> {
    /// Reads a line of `mountinfo`; see proc(5). `None` for other mounts.
    fn parse(line: &'a str) -> Option<Self> {
        let (mount, file_system) = line.split_once(" - ")?;
        let version = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup", _, options] if names_memory(options) => Version::V1,
            ["cgroup2", ..] => Version::V2,
            _ => return None,
        };
        let mut paths = mount.split(' ').skip(3).map(Path::new);
        Some(Self {
            version,
            root: paths.next()?,
            mount_point: paths.next()?,
        })
    }

    /// The lowest limit of this process's group and of those above it.
    fn limit(&self, memberships: &str, read: ReadFile) -> Option<usize> {
        let own = self.own_directory(memberships)?;
        match self.version {
            Version::V1 => {
                number_after("hierarchical_memory_limit", &read(&own.join("memory.stat")))
            }
            Version::V2 => {
                let groups = own
                    .ancestors()
                    .take_while(|it| it.starts_with(self.mount_point));
                // Above `memory.high`, a process is not killed, but slowed down so much that a node is useless.
                let files = groups.flat_map(|it| [it.join("memory.max"), it.join("memory.high")]);
                // A file without a limit says `max`.
                files
                    .filter_map(|file| read(&file).trim().parse().ok())
                    .min()
            }
        }
    }

    /// The directory of this process's group. `memberships` has a line `id:controllers:group` for each hierarchy.
    fn own_directory(&self, memberships: &str) -> Option<PathBuf> {
        let group = memberships.lines().find_map(|line| {
            let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
            let is_this = match self.version {
                Version::V1 => names_memory(controllers),
                Version::V2 => controllers.is_empty(),
            };
            is_this.then_some(Path::new(group))
        })?;
        // The names differ if `mountinfo` has escaped a character in that of a container's group.
        let below_root = group.strip_prefix(self.root).unwrap_or(Path::new(""));
        Some(self.mount_point.join(below_root))
    }
}

fn names_memory(list: &str) -> bool {
    list.split(',').any(|name| name == "memory")
}

/// The number in the line whose first word is `name`.
fn number_after(name: &str, text: &str) -> Option<usize> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|word| *word == name)?;
        words.next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str = "35 24 0:30 / /cg rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate";
    const MACHINE_BYTES: usize = 8 << 20;

    fn memory_with(memberships: &str, mounts: &str, groups: &[(&str, &str)]) -> Option<usize> {
        let process = [
            ("/proc/meminfo", "MemTotal:    8192 kB\nMemFree:    1 kB\n"),
            ("/proc/self/cgroup", memberships),
            ("/proc/self/mountinfo", mounts),
        ];
        memory_bytes_in(&|path| {
            let mut files = process.iter().chain(groups);
            let file = files.find(|(name, _)| Path::new(name) == path);
            file.map_or("", |(_, text)| text).to_owned()
        })
    }

    #[test]
    fn version_2_has_the_lowest_limit_of_a_group_and_its_parents() {
        let unit = |groups| memory_with("0::/a.slice/b.service\n", V2, groups);
        let own = "/cg/a.slice/b.service/memory.max";
        let (unlimited, limited) = ([(own, "max\n")], [(own, "500\n")]);
        assert_eq!(unit(&unlimited), Some(MACHINE_BYTES));
        assert_eq!(unit(&limited), Some(500));
        let parent = [(own, "500\n"), ("/cg/a.slice/memory.high", "400\n")];
        assert_eq!(unit(&parent), Some(400));
        let container = memory_with("0::/\n", V2, &[("/cg/memory.max", "300\n")]);
        assert_eq!(container, Some(300));
    }

    #[test]
    fn version_1_is_found_on_a_host_and_in_a_container() {
        let memberships = "5:cpu,cpuacct:/other\n4:memory:/pods/a\n0::/\n";
        let limit = "cache 1\nhierarchical_memory_limit 500\n";
        let none = "hierarchical_memory_limit 9223372036854771712\n";
        for (root, file, text, expected) in [
            ("/", "/m/pods/a/memory.stat", limit, 500),
            ("/", "/m/pods/a/memory.stat", none, MACHINE_BYTES),
            ("/pods/a", "/m/memory.stat", limit, 500),
            ("/pods/\\141", "/m/memory.stat", limit, 500),
        ] {
            let mounts = format!("{V2}\n40 36 0:36 {root} /m ro - cgroup cgroup rw,memory");
            let found = memory_with(memberships, &mounts, &[(file, text)]);
            assert_eq!(found, Some(expected), "{root}");
        }
    }

    #[test]
    fn the_memory_is_unknown_only_without_proc() {
        assert_eq!(memory_bytes_in(&|_| String::new()), None);
        assert!(memory_bytes().is_some_and(|bytes| bytes > MACHINE_BYTES));
    }
}
