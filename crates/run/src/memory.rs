//! Reads the memory limits of this process: those of the machine and of each enclosing cgroup (Linux only).

use std::fs;
use std::path::Path;

/// A simulation stops when less than `1 / RESERVE_PART` of the machine's or a cgroup's memory is available.
const RESERVE_PART: u64 = 16;

/// The available and total memory of the machine or of a cgroup, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Memory {
    /// Free memory plus the page cache, which the kernel reclaims on demand.
    pub(crate) available: u64,
    pub(crate) total: u64,
}

impl Memory {
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.available < self.total / RESERVE_PART
    }
}

/// The file names used by the memory controller of cgroup v1 or v2.
struct Controller {
    /// The controller's name in the second column of `/proc/self/cgroup`, and its folder in `/sys/fs/cgroup`.
    name: &'static str,
    limit: &'static str,
    usage: &'static str,
    /// The lines of `memory.stat` that count the page cache.
    cache: [&'static str; 2],
}

const CONTROLLERS: [Controller; 2] = [
    Controller { name: "", limit: "memory.max", usage: "memory.current", cache: ["active_file", "inactive_file"] },
    Controller {
        name: "memory",
        limit: "memory.limit_in_bytes",
        usage: "memory.usage_in_bytes",
        cache: ["total_active_file", "total_inactive_file"],
    },
];

/// Returns the machine and cgroup memory limits that apply to this process. Empty if the system does not report them.
pub(crate) fn pools() -> Vec<Memory> {
    pools_below(Path::new("/"))
}

/// The bytes of memory that this process can still use, where the system reports it.
#[must_use]
pub fn available_memory_bytes() -> Option<u64> {
    pools().iter().map(|pool| pool.available).min()
}

/// The peak resident memory of this process in bytes, where the system reports it.
#[must_use]
pub fn peak_memory_bytes() -> Option<u64> {
    Some(field(&fs::read_to_string("/proc/self/status").ok()?, "VmHWM:")? * 1024)
}

fn pools_below(root: &Path) -> Vec<Memory> {
    let mut pools = Vec::new();
    let meminfo = read_or_empty(&root.join("proc/meminfo"));
    if let (Some(available_kib), Some(total_kib)) = (field(&meminfo, "MemAvailable:"), field(&meminfo, "MemTotal:")) {
        pools.push(Memory { available: available_kib * 1024, total: total_kib * 1024 });
    }
    for line in read_or_empty(&root.join("proc/self/cgroup")).lines() {
        let &[_, names, path] = &line.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
        for controller in CONTROLLERS.iter().filter(|controller| names.split(',').any(|name| name == controller.name)) {
            // The limits of ancestor cgroups apply too. A container sees its own cgroup as the root, whatever the path.
            let top = root.join("sys/fs/cgroup").join(controller.name);
            let groups = Path::new(path.trim_start_matches('/')).ancestors();
            pools.extend(groups.filter_map(|group| controller.read(&top.join(group))));
        }
    }
    pools
}

impl Controller {
    /// Reads the memory limit and usage of the cgroup in this folder. Returns `None` if it has no limit.
    fn read(&self, group: &Path) -> Option<Memory> {
        // Without a limit, version 2 writes "max" and version 1 a number just below 2^63.
        let total = read_number(&group.join(self.limit)).filter(|&limit| limit < 1 << 62)?;
        let stat = read_or_empty(&group.join("memory.stat"));
        let cache: u64 = self.cache.iter().filter_map(|name| field(&stat, name)).sum();
        let used = read_number(&group.join(self.usage))?.saturating_sub(cache);
        Some(Memory { available: total.saturating_sub(used), total })
    }
}

fn read_or_empty(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_default()
}

fn read_number(file: &Path) -> Option<u64> {
    read_or_empty(file).trim().parse().ok()
}

/// Parses the number after `name` from lines such as `MemTotal: 4096 kB`.
fn field(text: &str, name: &str) -> Option<u64> {
    for line in text.lines() {
        let mut words = line.split_whitespace();
        if words.next() == Some(name) {
            return words.next()?.parse().ok();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const HOST: Memory = Memory { available: 60 << 30, total: 64 << 30 };

    /// Returns the memory limits detected on [`HOST`], given mock contents of `/proc/self/cgroup` and `/sys/fs/cgroup`.
    fn pools_with(cgroup: &str, files: &[(&str, String)]) -> Vec<Memory> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            fs::write(root.path().join(path), text).unwrap();
        };
        write("proc/meminfo", "MemTotal:  67108864 kB\nMemFree: 1 kB\nMemAvailable:  62914560 kB\n");
        write("proc/self/cgroup", cgroup);
        for (path, text) in files {
            write(&format!("sys/fs/cgroup/{path}"), text);
        }
        pools_below(root.path())
    }

    fn mib(count: u64) -> String {
        format!("{}\n", count * MIB)
    }

    #[test]
    fn container_memory_pressure_is_relative_to_cgroup_limit() {
        let pools = pools_with("0::/\n", &[("memory.max", mib(1024)), ("memory.current", mib(24))]);
        assert_eq!(pools, [HOST, Memory { available: 1000 * MIB, total: 1024 * MIB }]);
        assert!(!pools.iter().any(Memory::is_nearly_full));
    }

    #[test]
    fn page_cache_counts_as_available_memory() {
        let container = |stat: String| {
            pools_with("0::/\n", &[("memory.max", mib(1024)), ("memory.current", mib(1020)), ("memory.stat", stat)])[1]
        };
        let cached = container(format!("anon {}inactive_file {}active_file {}", mib(120), mib(600), mib(300)));
        assert_eq!((cached.available, cached.is_nearly_full()), (904 * MIB, false));
        let full = container(format!("anon {}inactive_file {}active_file 0", mib(1010), mib(10)));
        assert_eq!((full.available, full.is_nearly_full()), (14 * MIB, true));
    }

    #[test]
    fn parent_cgroup_limit_is_inherited() {
        let files = [
            ("job/step/memory.max", "max\n".into()),
            ("job/step/memory.current", mib(1)),
            ("job/memory.max", mib(512)),
            ("job/memory.current", mib(12)),
        ];
        assert_eq!(pools_with("0::/job/step\n", &files), [HOST, Memory { available: 500 * MIB, total: 512 * MIB }]);
    }

    #[test]
    fn cgroup_v1_limits_are_read() {
        let files = |limit| {
            [
                ("memory/memory.limit_in_bytes", limit),
                ("memory/memory.usage_in_bytes", mib(1000)),
                ("memory/memory.stat", format!("inactive_file 0\ntotal_inactive_file {}", mib(900))),
            ]
        };
        let cgroup = "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n";
        assert_eq!(pools_with(cgroup, &files(mib(1024))), [HOST, Memory { available: 924 * MIB, total: 1024 * MIB }]);
        assert_eq!(pools_with(cgroup, &files("9223372036854771712\n".into())), [HOST]);
    }

    #[test]
    fn missing_proc_and_cgroup_files_mean_no_limits() {
        assert_eq!(pools_below(tempfile::tempdir().unwrap().path()), []);
    }
}
