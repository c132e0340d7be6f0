//! Creates threads and processes: see clone(2) and fork(2).

use super::{Life, Process};
use crate::linux::abi::{Argument, CloneArguments};
use crate::linux::file::pidfd;
use crate::linux::prelude::*;
use crate::linux::wait::{State, Then, Wait};
use crate::linux::{Completion, Spawn};

/// The most threads of a host. Each is a real one.
pub const THREADS_MAX: usize = 2048;

/// The bits of `clone`'s flags that hold the exit signal.
const SIGNAL_BITS: u64 = 0xff;

/// A flag of `clone3` alone.
const CLONE_CLEAR_SIGHAND: u64 = 1 << 32;

flags! {
    CloneFlags, unknown: Some(EINVAL);
    CLONE_VM, CLONE_FS, CLONE_FILES, CLONE_SIGHAND, CLONE_PIDFD, CLONE_PTRACE, CLONE_VFORK, CLONE_PARENT, CLONE_THREAD,
    CLONE_SYSVSEM, CLONE_SETTLS, CLONE_PARENT_SETTID, CLONE_CHILD_CLEARTID, CLONE_DETACHED, CLONE_UNTRACED,
    CLONE_CHILD_SETTID, CLONE_IO,
    NAMESPACES = libc::CLONE_NEWNS | libc::CLONE_NEWCGROUP | libc::CLONE_NEWUTS | libc::CLONE_NEWIPC
        | libc::CLONE_NEWUSER | libc::CLONE_NEWPID | libc::CLONE_NEWNET,
}

pub fn sys_fork(cx: &mut Context<'_>) -> Result<State> {
    clone(cx, CloneArguments { exit_signal: libc::SIGCHLD as u64, ..Zeroable::zeroed() })
}

pub fn sys_vfork(cx: &mut Context<'_>) -> Result<State> {
    let flags = (CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK).bits().into();
    clone(cx, CloneArguments { flags, exit_signal: libc::SIGCHLD as u64, ..Zeroable::zeroed() })
}

pub fn sys_clone(
    cx: &mut Context<'_>,
    flags: u32,
    stack: u64,
    parent_word: Pointer<u32>,
    child_word: Pointer<u32>,
    storage: u64,
) -> Result<State> {
    let exit_signal = u64::from(flags) & SIGNAL_BITS;
    let flags = u64::from(flags) & !SIGNAL_BITS;
    let pid_fd = parent_word.cast();
    clone(cx, CloneArguments { flags, pid_fd, child_word, parent_word, exit_signal, stack, stack_size: 0, storage })
}

pub fn sys_clone3(cx: &mut Context<'_>, arguments: Pointer<CloneArguments>, size: usize) -> Result<State> {
    ensure(size >= size_of::<CloneArguments>(), EINVAL)?;
    let arguments = cx.read(arguments)?;
    if arguments.flags >= 2 * CLONE_CLEAR_SIGHAND {
        return cx.decline("CLONE_INTO_CGROUP", EINVAL);
    }
    clone(cx, arguments)
}

fn check(cx: &mut Context<'_>, flags: CloneFlags) -> Result {
    if flags.intersects(CloneFlags::NAMESPACES) {
        return cx.decline("new namespaces", EPERM);
    }
    let of_threads =
        CloneFlags::CLONE_THREAD | CloneFlags::CLONE_SIGHAND | CloneFlags::CLONE_FILES | CloneFlags::CLONE_FS;
    if flags.intersects(of_threads) && !flags.contains(of_threads | CloneFlags::CLONE_VM) {
        let names: Vec<&str> = flags.iter_names().map(|(name, _)| name).collect();
        return refuse(format!("clone with {}, for something between a thread and a process", names.join("|")));
    }
    let threads = cx.kernel.threads.len();
    if threads >= THREADS_MAX {
        return refuse(format!("more than {THREADS_MAX} threads and processes"));
    }
    ensure(cx.is_root() || (threads as u64) < cx.process().limits.soft(libc::RLIMIT_NPROC), EAGAIN)
}

fn clone(cx: &mut Context<'_>, arguments: CloneArguments) -> Result<State> {
    let flags = CloneFlags::decode(arguments.flags)?;
    ensure(arguments.exit_signal <= crate::linux::signal::SIGNAL_MAX as u64, EINVAL)?;
    check(cx, flags)?;
    if flags.contains(CloneFlags::CLONE_PIDFD) {
        cx.free_descriptor(0)?;
    }
    let (caller, id) = (cx.tid, cx.kernel.last_id + 1);
    let spawn = Spawn {
        id,
        is_thread: flags.contains(CloneFlags::CLONE_THREAD),
        shares_memory: flags.contains(CloneFlags::CLONE_VM),
        stack: (arguments.stack != 0).then_some(arguments.stack.wrapping_add(arguments.stack_size)),
        storage: flags.contains(CloneFlags::CLONE_SETTLS).then_some(arguments.storage),
    };
    cx.tracer("a child process")?.spawn(caller, spawn)?;
    cx.kernel.last_id = id;

    let pid = if spawn.is_thread { cx.pid } else { id };
    if !spawn.is_thread {
        let parent = if flags.contains(CloneFlags::CLONE_PARENT) { cx.process().parent } else { cx.pid };
        fork(cx, id, parent, arguments.exit_signal as i32);
        if arguments.flags & CLONE_CLEAR_SIGHAND != 0 {
            cx.kernel.processes[id].signals.reset_handlers();
        }
    }
    let exit_word = if flags.contains(CloneFlags::CLONE_CHILD_CLEARTID) { arguments.child_word.0 } else { 0 };
    let thread = cx.thread().child(pid, exit_word);
    cx.kernel.threads.insert(id, thread);

    // Linux too ignores a fault at these addresses.
    if flags.contains(CloneFlags::CLONE_PARENT_SETTID) {
        _ = cx.write(arguments.parent_word, id);
    }
    if flags.contains(CloneFlags::CLONE_CHILD_SETTID) {
        _ = cx.guest.write(pid, arguments.child_word.0, bytes_of(&id));
    }
    if flags.contains(CloneFlags::CLONE_PIDFD) {
        let fd = pidfd::sys_pidfd_open(cx, id.cast_signed(), 0)?;
        cx.write(arguments.pid_fd, fd)?;
    }
    let completion = Completion::Return(id.into());
    Ok(if flags.contains(CloneFlags::CLONE_VFORK) {
        State::Waiting(Wait { channels: vec![Channel::Vfork(id)], deadline: None, then: Then::Complete(completion) })
    } else {
        State::Ready(completion)
    })
}

/// Adds a copy of the calling process. By fork(2) it has no pending signals, record locks, timers or CPU time.
fn fork(cx: &mut Context<'_>, pid: Pid, parent: Pid, exit_signal: i32) {
    let mut child = Process {
        parent,
        parent_thread: cx.tid,
        life: Life::Running,
        report: None,
        exit_signal,
        has_executed: false,
        settings: cx.process().settings.inherited(),
        started: cx.kernel.clocks.monotonic,
        cpu_time: 0,
        children_cpu_time: 0,
        ..cx.process().clone()
    };
    child.signals.pending.clear();
    child.signals.is_of_init = false;
    for (_, descriptor) in child.descriptors.all() {
        cx.kernel.retain_file(descriptor.file);
    }
    for mapping in &child.mappings {
        cx.kernel.retain_mapping(mapping);
    }
    for place in child.places() {
        cx.kernel.hold(&place);
    }
    cx.kernel.processes.insert(pid, child);
}

pub fn sys_set_tid_address(cx: &mut Context<'_>, word: Pointer<u32>) -> Result<Tid> {
    cx.thread_mut().exit_word = word;
    Ok(cx.tid)
}
