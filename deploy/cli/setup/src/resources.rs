//! The memory and the processors that this process may use: those of its machine, or less in a container or a systemd unit.

use std::path::Path;

use quorate_link::env::cgroups::{ControlGroup, ReadFile, number_after, read_file};
use tokio::runtime::Handle;

/// The lowest of the machine's memory and the limits of this process's control groups. `None` without `/proc`.
pub fn memory_bytes() -> Option<usize> {
    memory_bytes_in(&read_file)
}

/// The threads that run the tasks of this process.
pub fn worker_threads() -> usize {
    Handle::current().metrics().num_workers()
}

fn memory_bytes_in(read: ReadFile) -> Option<usize> {
    let machine_kib = number_after("MemTotal:", &read(Path::new("/proc/meminfo")));
    let groups = ControlGroup::all_with("memory", read);
    let limits = groups.iter().filter_map(|it| memory_limit(it, read));
    limits.chain(machine_kib.map(|kib| kib << 10)).min()
}

/// The lowest limit of a group and of those above it.
fn memory_limit(group: &ControlGroup, read: ReadFile) -> Option<usize> {
    let statistics = read(&group.directory.join("memory.stat"));
    let in_version_1 = number_after("hierarchical_memory_limit", &statistics);
    // Above `memory.high`, a process is not killed, but slowed down so much that a node is useless.
    let files = group
        .with_parents()
        .flat_map(|it| [it.join("memory.max"), it.join("memory.high")]);
    // A file without a limit says `max`.
    let in_version_2 = files.filter_map(|file| read(&file).trim().parse().ok());
    in_version_2.chain(in_version_1).min()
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
