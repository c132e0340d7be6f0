//! Starts a process under ptrace and a seccomp filter, in which the kernel can then execute a host's command.
//!
//! Code between `fork` and `execve` would be `unsafe`. So a shell is started instead, and made to perform the system
//! calls that prepare its process.

use std::mem::offset_of;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, seccomp_data};
use nix::sys::personality::{self, Persona};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use rumormill_kernel::linux::{Call, Pid};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, Resource, getrlimit, pidfd_getfd, pidfd_open};

use super::stub::{self, Arguments};
use super::sys::notifications::Listener;
use super::{Process, RealId, Thread, Tracees, faulting, memory, reap, wait_for};

const STACK_BYTES: u64 = 8 << 20;

/// These are always ptrace stops. The real kernel goes on with `rt_sigreturn`, and the others nearly always need the stub.
const STOPPING_CALLS: [i64; 9] = [
    libc::SYS_rt_sigreturn,
    libc::SYS_mmap,
    libc::SYS_munmap,
    libc::SYS_clone,
    libc::SYS_clone3,
    libc::SYS_fork,
    libc::SYS_vfork,
    libc::SYS_execve,
    libc::SYS_exit,
];

/// A facility that this machine lacks, with the error.
type Lack = (&'static str, Errno);

impl Tracees {
    /// Adds a process that has yet to execute a program.
    pub fn start(&mut self, pid: Pid) -> Result<(), String> {
        // The shell inherits this from the supervisor's thread. At random addresses, its libraries could cover the stub's.
        personality::set(Persona::ADDR_NO_RANDOMIZE)
            .map_err(|errno| refusal(("turning off address randomization", errno)))?;
        faulting::allow_counter();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", "read _"]).env_clear().current_dir("/").process_group(0);
        command.stdin(Stdio::piped()).stderr(Stdio::null());
        let shell = self.tools.clocks.file.try_clone().and_then(|clocks| command.stdout(clocks).spawn());
        let shell = shell.map_err(|error| format!("cannot start /bin/sh: {error}"))?;
        let real = RealId::from_raw(shell.id().cast_signed());
        let may_notify = self.tools.waiter.is_some();
        let seized = seize(real, pid).map_err(|errno| ("ptrace", errno));
        let confined = seized.and_then(|thread| confine(&thread, may_notify).map(|listener| (thread, listener)));
        let (thread, listener) = confined.map_err(|lack| {
            _ = kill(real, Signal::SIGKILL);
            reap(real);
            refusal(lack)
        })?;
        if listener.is_some() {
            tracing::debug!("started a process; its calls are notifications");
        }
        faulting::match_tracees();
        self.threads.insert(pid, thread);
        self.processes.insert(pid, Process::new(real, listener.map(Rc::new)));
        Ok(())
    }
}

/// Starts a traced process, as every host does.
///
/// # Errors
/// When this machine does not allow that. The text follows a program's name, and says what to do.
pub fn try_tracing() -> Result<(), String> {
    if let Err(error) = super::skeleton::executable_file("probe") {
        return Err(format!(
            "cannot start from an image, because this machine allows no executable files in memory ({error}). Set the \
             sysctl vm.memfd_noexec to 0 or 1"
        ));
    }
    // A supervisor changes the settings of its thread.
    let supervisor = std::thread::spawn(|| {
        let tools = super::Tools::new(Default::default(), Default::default(), Default::default());
        let tools = tools.map_err(|error| format!("cannot get a page of shared memory: {error}"))?;
        Tracees::new(tools.into(), Default::default(), false).start(1)
    });
    supervisor.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn refusal((facility, errno): Lack) -> String {
    format!(
        "cannot be simulated, because this machine does not allow {facility} ({}). In Docker, add --security-opt \
         seccomp=unconfined. If the sysctl kernel.yama.ptrace_scope is 2, tracing needs CAP_SYS_PTRACE, and at 3 it is \
         impossible. Or test in real time, with `rumormill maelstrom test` or program(..) in an experiment",
        errno.desc()
    )
}

fn seize(real: RealId, pid: Pid) -> nix::Result<Thread> {
    let children = Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK;
    let stops = Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACEEXEC | Options::PTRACE_O_TRACESYSGOOD;
    ptrace::seize(real, Options::PTRACE_O_EXITKILL | children | stops)?;
    ptrace::interrupt(real)?;
    wait_for(Some(real))?;
    let mut thread = Thread::new(real, pid, ptrace::getregs(real)?);
    // The shell may still be within its `execve`.
    thread.run_to_call_boundary()?;
    thread.install_stub()?;
    Ok(thread)
}

/// Returns the listener of the new filter, if that notifies.
fn confine(thread: &Thread, may_notify: bool) -> Result<Option<Listener>, Lack> {
    let mut arguments = Arguments::default();
    let zeros = arguments.words(&[0, 0]);
    let [notifying, stopping] = [libc::SECCOMP_RET_USER_NOTIF, libc::SECCOMP_RET_TRACE].map(|action| {
        let instructions = filter(action);
        let program = [instructions.len() as u64, arguments.words(&instructions)];
        arguments.words(&program)
    });
    arguments.send(thread.real).map_err(|errno| ("ptrace", errno))?;
    memory::limit(thread.real, libc::RLIMIT_STACK, STACK_BYTES)
        .map_err(|error| ("a stack of 8 MiB", Errno::from_raw(error)))?;

    let need = |facility, number, arguments: &[u64]| thread.call(number, arguments).map_err(|errno| (facility, errno));
    need("close_range, which Linux has since 5.9", libc::SYS_close_range, &[stub::CLOCK_FILE + 1, u32::MAX.into()])?;
    need("ptrace", libc::SYS_rt_sigprocmask, &[libc::SIG_SETMASK as u64, zeros, 0, size_of::<u64>() as u64])?;
    need("turning off core dumps", libc::SYS_setrlimit, &[libc::RLIMIT_CORE.into(), zeros])?;
    need("trapping rdtsc", libc::SYS_prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64])?;
    need("seccomp filters", libc::SYS_prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, 1])?;
    let install = |program, flags| {
        let mode = [libc::SECCOMP_SET_MODE_FILTER.into(), libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW | flags, program];
        need("seccomp filters", libc::SYS_seccomp, &mode)
    };
    // A process can have only one listener, and a container's runtime may have taken that.
    if let Some(process) = may_notify.then(|| access_to_descriptors(thread.real)).flatten()
        && let Ok(theirs) = install(notifying, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER)
    {
        let ours = pidfd_getfd(process, theirs as i32, PidfdGetfdFlags::empty());
        let ours = ours.map_err(|errno| ("pidfd_getfd", Errno::from_raw(errno.raw_os_error())))?;
        need("ptrace", libc::SYS_close, &[theirs])?;
        return Ok(Some(Listener::new(ours)));
    }
    install(stopping, 0).map(|_| None)
}

/// Returns a pidfd with which we can take a descriptor of a process. Snapshots keep theirs, so half of ours is the limit.
fn access_to_descriptors(process: RealId) -> Option<OwnedFd> {
    let process = pidfd_open(rustix::process::Pid::from_raw(process.as_raw())?, PidfdFlags::empty()).ok()?;
    let taken = pidfd_getfd(&process, stub::CLOCK_FILE as i32, PidfdGetfdFlags::empty()).ok()?;
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    (u64::from(taken.as_raw_fd().cast_unsigned()) < limit / 2).then_some(process)
}

/// Returns a filter with this action for all calls but the native ones, those of the stub, and plain allocations.
fn filter(action: u32) -> Vec<u64> {
    const X86_64: u32 = 0xc000_003e;
    // A `sock_filter` has a code, how many instructions to skip if a test holds and if not, and an operand.
    let instruction = |code: u32, if_true: u64, if_false: u64, operand: u32| {
        u64::from(code) | if_true << 16 | if_false << 24 | u64::from(operand) << 32
    };
    let load = |offset: usize| instruction(BPF_LD | BPF_ABS, 0, 0, offset as u32);
    let skip_if = |test, operand, count| instruction(BPF_JMP | test, count, 0, operand);
    let skip_unless = |test, operand, count| instruction(BPF_JMP | test, 0, count, operand);
    let end = |action| instruction(BPF_RET, 0, 0, action);
    let allow = end(libc::SECCOMP_RET_ALLOW);

    let mut filter =
        vec![load(offset_of!(seccomp_data, arch)), skip_if(BPF_JEQ, X86_64, 1), end(libc::SECCOMP_RET_KILL_PROCESS)];
    filter.push(load(offset_of!(seccomp_data, nr)));
    for number in Call::native_numbers() {
        filter.extend([skip_unless(BPF_JEQ, number as u32, 1), allow]);
    }
    let noteworthy = libc::MAP_SHARED | libc::MAP_FIXED | libc::MAP_HUGETLB | libc::MAP_LOCKED;
    let after_call = offset_of!(seccomp_data, instruction_pointer);
    filter.extend([
        skip_unless(BPF_JEQ, libc::SYS_mmap as u32, 4),
        load(offset_of!(seccomp_data, args) + 3 * size_of::<u64>()),
        skip_unless(BPF_JSET, libc::MAP_ANONYMOUS as u32, 2),
        skip_if(BPF_JSET, noteworthy as u32, 1),
        allow,
        load(after_call),
        skip_unless(BPF_JEQ, stub::BREAKPOINT as u32, 3),
        load(after_call + size_of::<u32>()),
        skip_unless(BPF_JEQ, (stub::BREAKPOINT >> u32::BITS) as u32, 1),
        allow,
        load(offset_of!(seccomp_data, nr)),
    ]);
    for number in STOPPING_CALLS {
        filter.extend([skip_unless(BPF_JEQ, number as u32, 1), end(libc::SECCOMP_RET_TRACE)]);
    }
    filter.push(end(action));
    filter
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;
    use std::sync::Arc;

    use super::super::{Tools, Tracees, regions};

    #[test]
    fn no_shell_starts_at_random_addresses() {
        let tools = Tools::new(Arc::default(), Arc::default(), Arc::default()).unwrap();
        let mut tracees = Tracees::new(Rc::new(tools), Arc::default(), false);
        let [first, second] = [1, 2].map(|pid| {
            tracees.start(pid).unwrap();
            regions::read(tracees.processes[&pid].real, "maps").unwrap()[0].range.start
        });
        assert_eq!(first, second);
    }
}
