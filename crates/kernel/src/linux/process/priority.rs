//! Priorities and processors: see sched(7). They read back, but the scheduler tries all orders regardless, as Linux may
//! for any policy but those of real time, which need a privilege that nobody has.

use libc::{SCHED_BATCH, SCHED_FIFO, SCHED_IDLE, SCHED_OTHER, SCHED_RR};

use crate::linux::prelude::*;

/// A bit for each of the processors that a host reports. It is the number of workers in a multi-thread runtime.
const ALL_PROCESSORS: u64 = 0b11;

const NICE: std::ops::RangeInclusive<i32> = -20..=19;

#[derive(Clone, Copy)]
pub struct Priority {
    pub nice: i32,
    policy: i32,
    io: i32,
    processors: u64,
}

impl Default for Priority {
    fn default() -> Self {
        Self { nice: 0, policy: SCHED_OTHER, io: 0, processors: ALL_PROCESSORS }
    }
}

fn priority_of<'a>(cx: &'a mut Context<'_>, tid: i32) -> Result<&'a mut Priority> {
    ensure(tid >= 0, EINVAL)?;
    let tid = cx.named_thread(tid)?;
    Ok(&mut cx.kernel.threads[tid].priority)
}

/// Returns the threads that the arguments of getpriority(2) name.
fn select(cx: &Context<'_>, which: u32, who: u32) -> Result<Vec<Tid>> {
    let id_of = |pid: Pid| {
        let process = &cx.kernel.processes[pid];
        if which == libc::PRIO_PGRP { process.group } else { process.credentials.user.real }
    };
    let wanted = if who == 0 { id_of(cx.pid) } else { who };
    let threads = match which {
        libc::PRIO_PROCESS => vec![cx.named_thread(who.cast_signed())?],
        libc::PRIO_PGRP | libc::PRIO_USER => cx.kernel.threads.keys_where(|thread| id_of(thread.process) == wanted),
        _ => return Err(EINVAL.into()),
    };
    ensure(!threads.is_empty(), ESRCH)?;
    Ok(threads)
}

/// The system call returns 20 minus the nice value, so that it is never negative.
pub fn sys_getpriority(cx: &mut Context<'_>, which: u32, who: u32) -> Result<i32> {
    Ok(select(cx, which, who)?.into_iter().map(|tid| 20 - cx.kernel.threads[tid].priority.nice).max().unwrap_or(0))
}

pub fn sys_setpriority(cx: &mut Context<'_>, which: u32, who: u32, nice: i32) -> Result {
    let nice = nice.clamp(*NICE.start(), *NICE.end());
    for tid in select(cx, which, who)? {
        ensure(cx.is_root() || cx.can(Capability::SYS_NICE) || nice >= cx.kernel.threads[tid].priority.nice, EACCES)?;
        cx.kernel.threads[tid].priority.nice = nice;
    }
    Ok(())
}

/// Its `which` counts from 1.
pub fn sys_ioprio_get(cx: &mut Context<'_>, which: u32, who: u32) -> Result<i32> {
    Ok(cx.kernel.threads[select(cx, which.wrapping_sub(1), who)?[0]].priority.io)
}

pub fn sys_ioprio_set(cx: &mut Context<'_>, which: u32, who: u32, priority: i32) -> Result {
    for tid in select(cx, which.wrapping_sub(1), who)? {
        cx.kernel.threads[tid].priority.io = priority;
    }
    Ok(())
}

fn is_real_time(policy: i32) -> Result<bool> {
    ensure([SCHED_OTHER, SCHED_BATCH, SCHED_IDLE, SCHED_FIFO, SCHED_RR].contains(&policy), EINVAL)?;
    Ok([SCHED_FIFO, SCHED_RR].contains(&policy))
}

pub fn sys_sched_get_priority_min(_: &mut Context<'_>, policy: i32) -> Result<i32> {
    Ok(if is_real_time(policy)? { 1 } else { 0 })
}

pub fn sys_sched_get_priority_max(_: &mut Context<'_>, policy: i32) -> Result<i32> {
    Ok(if is_real_time(policy)? { 99 } else { 0 })
}

pub fn sys_sched_getscheduler(cx: &mut Context<'_>, tid: i32) -> Result<i32> {
    Ok(priority_of(cx, tid)?.policy)
}

pub fn sys_sched_setscheduler(cx: &mut Context<'_>, tid: i32, policy: i32, level: Pointer<i32>) -> Result {
    if is_real_time(policy & !libc::SCHED_RESET_ON_FORK)? {
        return cx.decline("real-time scheduling", EPERM);
    }
    sys_sched_setparam(cx, tid, level)?;
    priority_of(cx, tid)?.policy = policy;
    Ok(())
}

/// Outside real time, the only level is 0.
pub fn sys_sched_getparam(cx: &mut Context<'_>, tid: i32, level: Pointer<i32>) -> Result {
    priority_of(cx, tid)?;
    cx.write(level, 0)
}

pub fn sys_sched_setparam(cx: &mut Context<'_>, tid: i32, level: Pointer<i32>) -> Result {
    priority_of(cx, tid)?;
    ensure(cx.read_optional(level)? == Some(0), EINVAL)
}

pub fn sys_sched_rr_get_interval(cx: &mut Context<'_>, tid: i32, interval: Pointer<abi::Timespec>) -> Result {
    priority_of(cx, tid)?;
    cx.write(interval, abi::Timespec::new(crate::linux::time::JIFFY))
}

pub fn sys_sched_getaffinity(cx: &mut Context<'_>, tid: i32, size: u32, set: Pointer<u64>) -> Result<usize> {
    ensure(size > 0 && (size as usize).is_multiple_of(size_of::<u64>()), EINVAL)?;
    cx.write(set, cx.kernel.threads[cx.named_thread(tid)?].priority.processors)?;
    Ok(size_of::<u64>())
}

pub fn sys_sched_setaffinity(cx: &mut Context<'_>, tid: i32, size: u32, set: Address) -> Result {
    let tid = cx.named_thread(tid)?;
    let processors = if size == 0 { 0 } else { u64::from(cx.read(set)?) & ALL_PROCESSORS };
    ensure(processors != 0, EINVAL)?;
    cx.kernel.threads[tid].priority.processors = processors;
    Ok(())
}

pub fn sys_getcpu(cx: &mut Context<'_>, processor: Pointer<u32>, node: Pointer<u32>) -> Result {
    cx.write_optional(processor, cx.thread().priority.processors.trailing_zeros())?;
    cx.write_optional(node, 0)
}

/// A restartable sequence makes no system call, so no other thread can come between, and it never has to restart.
pub fn sys_rseq(cx: &mut Context<'_>, processor_fields: Pointer<[i32; 2]>, _size: u32, flags: u32) -> Result {
    const UNREGISTER: u32 = 1;
    ensure(flags <= UNREGISTER, EINVAL)?;
    cx.write(processor_fields, [0, if flags == UNREGISTER { -1 } else { 0 }])
}

/// All other threads are stopped, so each barrier already holds.
pub fn sys_membarrier(_: &mut Context<'_>, command: u32, flags: u32) -> Result<u32> {
    const QUERY: u32 = 0;
    const ALL_COMMANDS: u32 = 0x1ff;
    /// The only command that takes a flag.
    const PRIVATE_EXPEDITED_RSEQ: u32 = 1 << 7;

    ensure(flags == 0 || command == PRIVATE_EXPEDITED_RSEQ, EINVAL)?;
    ensure(command.count_ones() <= 1 && command <= ALL_COMMANDS, EINVAL)?;
    Ok(if command == QUERY { ALL_COMMANDS } else { 0 })
}
