//! The files of proc(5) and sysfs(5) that describe the whole machine: two processors, one disk and no control groups.

use rumormill_core::Rng;

use super::Item::{self, Fixed, OfMachine};
use crate::EPOCH;
use crate::linux::prelude::*;
use crate::linux::socket::interfaces;
use crate::linux::system::{MEMORY_BYTES, RELEASE};
use crate::linux::time::{Clock, TICK, UPTIME};

pub const MOUNTS: &str = "\
/dev/sda1 / ext4 rw,noatime 0 0
tmpfs /run tmpfs rw,noatime 0 0
proc /proc proc rw 0 0
sysfs /sys sysfs ro 0 0
";

pub const MOUNT_INFO: &str = "\
20 1 8:1 / / rw,noatime - ext4 /dev/sda1 rw
21 20 0:20 / /run rw,noatime - tmpfs tmpfs rw
22 20 0:21 / /proc rw - proc proc rw
23 20 0:21 / /sys ro - sysfs sysfs ro
";

const NETWORK_DEVICES: &str = "\
Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
  eth0: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
";

const ROUTES: &str = "\
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0
eth0\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0
";

pub const FILES: &[(&str, Item)] = &[
    ("/proc/cgroups", Fixed("#subsys_name\thierarchy\tnum_cgroups\tenabled\n")),
    ("/proc/cmdline", Fixed("root=/dev/sda1\n")),
    ("/proc/cpuinfo", OfMachine(|_| (0..2).map(processor).collect())),
    ("/proc/diskstats", Fixed("   8       1 sda1 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n")),
    ("/proc/filesystems", Fixed("nodev\tsysfs\nnodev\ttmpfs\nnodev\tproc\n\text4\n")),
    ("/proc/loadavg", OfMachine(|it| format!("0.00 0.00 0.00 1/{} {}\n", it.threads.len(), it.last_id))),
    ("/proc/meminfo", OfMachine(memory)),
    ("/proc/mounts", Fixed(MOUNTS)),
    ("/proc/net/dev", Fixed(NETWORK_DEVICES)),
    ("/proc/net/if_inet6", OfMachine(|it| interfaces::list_v6(it))),
    ("/proc/net/route", Fixed(ROUTES)),
    ("/proc/net/tcp", OfMachine(|it| it.list_tcp(false))),
    ("/proc/net/tcp6", OfMachine(|it| it.list_tcp(true))),
    ("/proc/stat", OfMachine(statistics)),
    ("/proc/swaps", Fixed("Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n")),
    ("/proc/sys/crypto/fips_enabled", Fixed("0\n")),
    ("/proc/sys/fs/aio-max-nr", Fixed("65536\n")),
    ("/proc/sys/fs/file-max", Fixed("1048576\n")),
    ("/proc/sys/fs/file-nr", OfMachine(|it| format!("{}\t0\t1048576\n", it.open.descriptions.len()))),
    ("/proc/sys/fs/inotify/max_queued_events", Fixed("16384\n")),
    ("/proc/sys/fs/inotify/max_user_instances", Fixed("65536\n")),
    ("/proc/sys/fs/inotify/max_user_watches", Fixed("1048576\n")),
    ("/proc/sys/fs/nr_open", Fixed("1048576\n")),
    ("/proc/sys/fs/pipe-max-size", Fixed("1048576\n")),
    ("/proc/sys/kernel/cap_last_cap", Fixed("40\n")),
    ("/proc/sys/kernel/core_pattern", Fixed("core\n")),
    ("/proc/sys/kernel/hostname", OfMachine(|it| format!("{}\n", it.machine.name))),
    ("/proc/sys/kernel/ngroups_max", Fixed("65536\n")),
    ("/proc/sys/kernel/osrelease", OfMachine(|_| format!("{RELEASE}\n"))),
    ("/proc/sys/kernel/ostype", Fixed("Linux\n")),
    ("/proc/sys/kernel/pid_max", Fixed("4194304\n")),
    ("/proc/sys/kernel/random/boot_id", OfMachine(|it| uuid(&mut Rng::new(it.boot_id)))),
    ("/proc/sys/kernel/random/entropy_avail", Fixed("256\n")),
    ("/proc/sys/kernel/random/uuid", OfMachine(|it| uuid(&mut it.entropy))),
    ("/proc/sys/kernel/sem", Fixed("32000\t1024000000\t500\t4096\n")),
    ("/proc/sys/kernel/shmall", OfMachine(|_| format!("{}\n", MEMORY_BYTES / PAGE_BYTES as u64))),
    ("/proc/sys/kernel/shmmax", OfMachine(|_| format!("{MEMORY_BYTES}\n"))),
    ("/proc/sys/kernel/shmmni", Fixed("4096\n")),
    ("/proc/sys/kernel/threads-max", Fixed("32768\n")),
    ("/proc/sys/net/core/rmem_max", Fixed("212992\n")),
    ("/proc/sys/net/core/somaxconn", Fixed("4096\n")),
    ("/proc/sys/net/core/wmem_max", Fixed("212992\n")),
    ("/proc/sys/net/ipv4/ip_local_port_range", Fixed("32768\t60999\n")),
    ("/proc/sys/net/ipv4/ip_unprivileged_port_start", Fixed("0\n")),
    ("/proc/sys/net/ipv4/ping_group_range", Fixed("0\t2147483647\n")),
    ("/proc/sys/net/ipv4/tcp_fastopen", Fixed("0\n")),
    ("/proc/sys/net/ipv4/tcp_rmem", Fixed("4096\t131072\t6291456\n")),
    ("/proc/sys/net/ipv4/tcp_wmem", Fixed("4096\t131072\t4194304\n")),
    ("/proc/sys/net/ipv6/bindv6only", Fixed("0\n")),
    ("/proc/sys/vm/max_map_count", Fixed("1048576\n")),
    ("/proc/sys/vm/overcommit_memory", Fixed("1\n")),
    ("/proc/sys/vm/swappiness", Fixed("1\n")),
    ("/proc/uptime", OfMachine(uptime)),
    ("/proc/version", OfMachine(|_| format!("Linux version {RELEASE} (rumormill) #1 SMP\n"))),
    ("/proc/vmstat", Fixed("pgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0\n")),
    ("/sys/class/net/eth0/address", OfMachine(|it| interfaces::hardware_address(it))),
    ("/sys/class/net/eth0/addr_len", Fixed("6\n")),
    ("/sys/class/net/eth0/broadcast", Fixed("ff:ff:ff:ff:ff:ff\n")),
    ("/sys/class/net/eth0/carrier", Fixed("1\n")),
    ("/sys/class/net/eth0/duplex", Fixed("full\n")),
    ("/sys/class/net/eth0/flags", Fixed("0x1003\n")),
    ("/sys/class/net/eth0/ifindex", Fixed("2\n")),
    ("/sys/class/net/eth0/iflink", Fixed("2\n")),
    ("/sys/class/net/eth0/mtu", Fixed("1500\n")),
    ("/sys/class/net/eth0/operstate", Fixed("up\n")),
    ("/sys/class/net/eth0/speed", Fixed("10000\n")),
    ("/sys/class/net/eth0/statistics/rx_bytes", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/rx_dropped", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/rx_errors", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/rx_packets", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/tx_bytes", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/tx_dropped", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/tx_errors", Fixed("0\n")),
    ("/sys/class/net/eth0/statistics/tx_packets", Fixed("0\n")),
    ("/sys/class/net/eth0/tx_queue_len", Fixed("1000\n")),
    ("/sys/class/net/eth0/type", Fixed("1\n")),
    ("/sys/class/net/lo/address", Fixed("00:00:00:00:00:00\n")),
    ("/sys/class/net/lo/addr_len", Fixed("6\n")),
    ("/sys/class/net/lo/broadcast", Fixed("00:00:00:00:00:00\n")),
    ("/sys/class/net/lo/carrier", Fixed("1\n")),
    ("/sys/class/net/lo/flags", Fixed("0x9\n")),
    ("/sys/class/net/lo/ifindex", Fixed("1\n")),
    ("/sys/class/net/lo/iflink", Fixed("1\n")),
    ("/sys/class/net/lo/mtu", Fixed("65536\n")),
    ("/sys/class/net/lo/operstate", Fixed("unknown\n")),
    ("/sys/class/net/lo/statistics/rx_bytes", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/rx_dropped", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/rx_errors", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/rx_packets", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/tx_bytes", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/tx_dropped", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/tx_errors", Fixed("0\n")),
    ("/sys/class/net/lo/statistics/tx_packets", Fixed("0\n")),
    ("/sys/class/net/lo/tx_queue_len", Fixed("1000\n")),
    ("/sys/class/net/lo/type", Fixed("772\n")),
    ("/sys/devices/system/cpu/cpu0/topology/core_id", Fixed("0\n")),
    ("/sys/devices/system/cpu/cpu0/topology/physical_package_id", Fixed("0\n")),
    ("/sys/devices/system/cpu/cpu0/topology/thread_siblings_list", Fixed("0\n")),
    ("/sys/devices/system/cpu/cpu1/topology/core_id", Fixed("1\n")),
    ("/sys/devices/system/cpu/cpu1/topology/physical_package_id", Fixed("0\n")),
    ("/sys/devices/system/cpu/cpu1/topology/thread_siblings_list", Fixed("1\n")),
    ("/sys/devices/system/cpu/kernel_max", Fixed("63\n")),
    ("/sys/devices/system/cpu/online", Fixed("0-1\n")),
    ("/sys/devices/system/cpu/possible", Fixed("0-1\n")),
    ("/sys/devices/system/cpu/present", Fixed("0-1\n")),
];

/// The flags are those of x86-64-v2. Programs that need more ask the processor itself.
fn processor(number: u32) -> String {
    format!(
        "processor\t: {number}\nvendor_id\t: GenuineIntel\ncpu family\t: 6\nmodel\t\t: 26\n\
         model name\t: Simulated x86-64 processor\nstepping\t: 0\ncpu MHz\t\t: 1000.000\ncache size\t: 8192 KB\n\
         physical id\t: 0\nsiblings\t: 2\ncore id\t\t: {number}\ncpu cores\t: 2\n\
         flags\t\t: fpu tsc cx8 cmov mmx fxsr sse sse2 syscall lm pni ssse3 cx16 sse4_1 sse4_2 popcnt lahf_lm\n\
         bogomips\t: 2000.00\ncache_alignment\t: 64\n\n"
    )
}

fn memory(_: &mut Kernel) -> String {
    let (total, half) = (MEMORY_BYTES >> 10, MEMORY_BYTES >> 11);
    let sizes = [("MemTotal:", total), ("MemFree:", half), ("MemAvailable:", half)];
    let unused =
        "Buffers: Cached: SwapCached: Active: Inactive: SwapTotal: SwapFree: Dirty: Shmem: Slab: SReclaimable:";
    let more = [("CommitLimit:", total), ("Committed_AS:", half), ("Hugepagesize:", 2048)];
    let lines = sizes.into_iter().chain(unused.split(' ').map(|name| (name, 0))).chain(more);
    lines.map(|(name, kibibytes)| format!("{name:<16}{kibibytes:>8} kB\n")).collect()
}

fn statistics(kernel: &mut Kernel) -> String {
    let idle = kernel.read_clock(Clock::Monotonic) / TICK;
    let times = |idle: u64| format!("0 0 0 {idle} 0 0 0 0 0 0");
    format!(
        "cpu  {}\ncpu0 {each}\ncpu1 {each}\nintr 0\nctxt 0\nbtime {}\nprocesses {}\nprocs_running 1\nprocs_blocked 0\n",
        times(2 * idle),
        (EPOCH - UPTIME) / SECOND,
        kernel.last_id,
        each = times(idle),
    )
}

fn uptime(kernel: &mut Kernel) -> String {
    let ticks = kernel.read_clock(Clock::Monotonic) / TICK;
    format!("{0}.{1:02} {0}.{1:02}\n", ticks / 100, ticks % 100)
}

/// Returns a UUID of version 4 (RFC 9562).
fn uuid(rng: &mut Rng) -> String {
    let digits = format!("{:016x}{:016x}", rng.next_u64(), rng.next_u64());
    format!("{}-{}-4{}-8{}-{}\n", &digits[..8], &digits[8..12], &digits[13..16], &digits[17..20], &digits[20..])
}
