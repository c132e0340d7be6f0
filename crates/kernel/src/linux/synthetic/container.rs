//! The files that only a container has.

use super::Item::{self, Fixed, OfMachine};
use crate::linux::file::device::Device;
use crate::linux::prelude::*;
use crate::linux::process::limits::RESIDENT_BYTES;

/// A control group of version 2 without limits: see cgroups(7). Scripts size their pools by these files.
pub const CONTROL_GROUP: &[(&str, Item)] = &[
    ("/sys/fs/cgroup/cgroup.controllers", Fixed("cpuset cpu memory pids\n")),
    ("/sys/fs/cgroup/cpu.max", Fixed("max 100000\n")),
    ("/sys/fs/cgroup/cpu.weight", Fixed("100\n")),
    ("/sys/fs/cgroup/cpuset.cpus.effective", Fixed("0-1\n")),
    ("/sys/fs/cgroup/memory.current", OfMachine(|_| format!("{RESIDENT_BYTES}\n"))),
    ("/sys/fs/cgroup/memory.high", Fixed("max\n")),
    ("/sys/fs/cgroup/memory.max", Fixed("max\n")),
    ("/sys/fs/cgroup/memory.swap.max", Fixed("max\n")),
    ("/sys/fs/cgroup/pids.max", Fixed("max\n")),
];

/// Returns what programs use of Docker's init, which is no process of the table.
pub fn item_of_init(path: &str) -> Option<Item> {
    Some(match path.strip_prefix("/proc/1")? {
        "" | "/fd" => Item::Directory,
        "/cgroup" => Fixed("0::/\n"),
        "/cmdline" => Fixed("/sbin/docker-init\0"),
        "/comm" => Fixed("docker-init\n"),
        "/environ" => OfMachine(environment),
        "/fd/1" => Item::Device(Device::Output(1), 0),
        "/fd/2" => Item::Device(Device::Output(2), 0),
        _ => return None,
    })
}

/// The oldest process has inherited it.
fn environment(kernel: &mut Kernel) -> String {
    let variables = kernel.processes.values().take(1).flat_map(|process| &process.program.environment);
    variables.map(|variable| String::from_utf8_lossy(variable) + "\0").collect()
}
