//! What a process may use, and what it has used: see getrlimit(2) and getrusage(2).

use libc::RLIM_INFINITY;

use crate::linux::abi::{Limit, SignalInfo, Timeval, Usage};
use crate::linux::prelude::*;
use crate::linux::signal::Target;
use crate::linux::time::{Clock, TICK};

const RESOURCES: usize = 16;

/// Linux's `fs.nr_open`, which even root cannot exceed.
const DESCRIPTORS_MAX: u64 = 1 << 20;

/// What every process is said to have in memory. The true figure varies from run to run.
pub const RESIDENT_BYTES: u64 = 32 << 20;

#[derive(Clone)]
pub struct Limits([Limit; RESOURCES]);

impl Default for Limits {
    fn default() -> Self {
        Self(std::array::from_fn(|resource| match resource as u32 {
            libc::RLIMIT_STACK => Limit { soft: 8 << 20, hard: RLIM_INFINITY },
            libc::RLIMIT_CORE => Limit { soft: 0, hard: RLIM_INFINITY },
            // Some programs close each possible descriptor, so the soft limit is modest.
            libc::RLIMIT_NOFILE => Limit { soft: 4096, hard: 65_536 },
            libc::RLIMIT_SIGPENDING => Limit { soft: 16_384, hard: 16_384 },
            libc::RLIMIT_NICE | libc::RLIMIT_RTPRIO => Limit { soft: 0, hard: 0 },
            _ => Limit { soft: RLIM_INFINITY, hard: RLIM_INFINITY },
        }))
    }
}

impl Limits {
    pub fn get(&self, resource: u32) -> Limit {
        self.0[resource as usize]
    }

    pub fn soft(&self, resource: u32) -> u64 {
        self.get(resource).soft
    }
}

impl Kernel {
    /// getrlimit(2): from its soft limit on, a process gets `SIGXCPU` once a second, and at its hard limit `SIGKILL`.
    pub(in crate::linux) fn enforce_cpu_limit(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        let seconds = process.cpu_time / SECOND;
        let limit = &mut process.limits.0[libc::RLIMIT_CPU as usize];
        if seconds >= limit.hard {
            self.send_signal(Target::Process(pid), SignalInfo::of_kernel(libc::SIGKILL));
        } else if seconds >= limit.soft {
            limit.soft += 1;
            self.send_signal(Target::Process(pid), SignalInfo::of_kernel(libc::SIGXCPU));
        }
    }
}

pub fn sys_getrlimit(cx: &mut Context<'_>, resource: u32, limit: Pointer<Limit>) -> Result {
    sys_prlimit64(cx, 0, resource, Pointer::NULL, limit)
}

pub fn sys_setrlimit(cx: &mut Context<'_>, resource: u32, limit: Pointer<Limit>) -> Result {
    sys_prlimit64(cx, 0, resource, limit, Pointer::NULL)
}

pub fn sys_prlimit64(
    cx: &mut Context<'_>,
    pid: i32,
    resource: u32,
    new: Pointer<Limit>,
    old: Pointer<Limit>,
) -> Result {
    let pid = cx.named_process(pid)?;
    ensure((resource as usize) < RESOURCES, EINVAL)?;
    let current = cx.kernel.processes[pid].limits.get(resource);
    if let Some(new) = cx.read_optional(new)? {
        ensure(new.soft <= new.hard, EINVAL)?;
        ensure(new.hard <= current.hard || cx.is_root() || cx.can(Capability::SYS_RESOURCE), EPERM)?;
        ensure(resource != libc::RLIMIT_NOFILE || new.hard <= DESCRIPTORS_MAX, EPERM)?;
        match resource {
            _ if new.soft == current.soft => {}
            libc::RLIMIT_STACK | libc::RLIMIT_DATA | libc::RLIMIT_AS => {
                cx.tracer("a limit on memory")?.limit_memory(pid, resource, new.soft)?;
            }
            libc::RLIMIT_MEMLOCK => cx.ignore("RLIMIT_MEMLOCK"),
            _ => {}
        }
        cx.kernel.processes[pid].limits.0[resource as usize] = new;
    }
    cx.write_optional(old, current)
}

pub fn usage(cpu_time: u64) -> Usage {
    Usage { user_time: Timeval::new(cpu_time), peak_kibibytes: RESIDENT_BYTES >> 10, ..Zeroable::zeroed() }
}

pub fn sys_getrusage(cx: &mut Context<'_>, who: i32, result: Pointer<Usage>) -> Result {
    let cpu_time = match who {
        libc::RUSAGE_SELF => cx.process().cpu_time,
        libc::RUSAGE_THREAD => cx.thread().cpu_time,
        libc::RUSAGE_CHILDREN => cx.process().children_cpu_time,
        _ => return Err(EINVAL.into()),
    };
    cx.write(result, usage(cpu_time))
}

pub fn sys_times(cx: &mut Context<'_>, result: Pointer<abi::Times>) -> Result<u64> {
    let user = cx.process().cpu_time / TICK;
    let children_user = cx.process().children_cpu_time / TICK;
    cx.write_optional(result, abi::Times { user, children_user, ..Zeroable::zeroed() })?;
    Ok(cx.kernel.read_clock(Clock::Monotonic) / TICK)
}
