//! Starts a program under ptrace and a seccomp filter.
//!
//! Code between `fork` and `execve` would be `unsafe`. So a shell is started instead, and made to perform the system
//! calls that prepare its process, and then the `execve`.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct as Registers};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::Pid;
use rumormill_host::linux::Call;

/// The lowest descriptor of a simulated file or socket. The real kernel gives out only lower ones.
pub(super) const FIRST_DESCRIPTOR: i32 = 512;

/// The length of the `syscall` instruction.
pub(super) const SYSCALL_BYTES: u64 = 2;

/// The calls that affect only the process itself, and in the same way in each run.
const UNTRACED: [i64; 12] = {
    use libc::*;
    [
        SYS_brk,
        SYS_munmap,
        SYS_mremap,
        SYS_mprotect,
        SYS_madvise,
        SYS_msync,
        SYS_rt_sigaction,
        SYS_rt_sigprocmask,
        SYS_rt_sigreturn,
        SYS_sigaltstack,
        SYS_arch_prctl,
        SYS_set_robust_list,
    ]
};

pub(super) fn with_call(registers: Registers, Call(number, [rdi, rsi, rdx, r10, r8, r9]): Call) -> Registers {
    Registers { orig_rax: number as u64, rdi, rsi, rdx, r10, r8, r9, ..registers }
}

pub(super) fn memory_of(pid: Pid) -> nix::Result<File> {
    let file = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"));
    file.map_err(|error| Errno::from_raw(error.raw_os_error().unwrap_or(0)))
}

/// Returns a process that has stopped at the start of the program. `words[0]` is the path of its executable.
pub(super) fn start(words: &[String], environment: &[String]) -> Result<Pid, String> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", "read _"]).env_clear().current_dir("/").process_group(0);
    let shell = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let shell = shell.map_err(|error| format!("cannot start /bin/sh: {error}"))?;
    let pid = Pid::from_raw(shell.id() as i32);
    let mut facility = "ptrace";
    prepare(pid, words, environment, &mut facility).map(|()| pid).map_err(|error| {
        _ = kill(pid, Signal::SIGKILL).and_then(|()| waitpid(pid, None));
        match facility {
            "execve" => format!("cannot execute {}: {}. A script needs a first line such as #!/bin/sh", words[0], error.desc()),
            _ => format!(
                "cannot be simulated, because this machine does not allow {facility} ({}). In Docker, add --security-opt \
                 seccomp=unconfined. Or test in real time, with `rumormill maelstrom test` or program(..) in an experiment",
                error.desc()
            ),
        }
    })
}

fn prepare(pid: Pid, words: &[String], environment: &[String], facility: &mut &'static str) -> nix::Result<()> {
    let children = Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
    let stops = Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACEEXEC | Options::PTRACE_O_TRACESYSGOOD;
    ptrace::seize(pid, Options::PTRACE_O_EXITKILL | children | stops)?;
    ptrace::interrupt(pid).and_then(|()| waitpid(pid, None))?;
    let step = || ptrace::syscall(pid, None).and_then(|()| waitpid(pid, None));
    let entry = loop {
        if let (WaitStatus::PtraceSyscall(_), registers) = (step()?, ptrace::getregs(pid)?)
            && registers.rax as i64 == -i64::from(libc::ENOSYS)
        {
            break registers;
        }
    };
    let mut perform = |name, number, given: &[u64]| {
        *facility = name;
        let call = Call(number, std::array::from_fn(|index| given.get(index).copied().unwrap_or(0)));
        ptrace::setregs(pid, with_call(entry, call))?;
        while !matches!(step()?, WaitStatus::PtraceSyscall(_)) {}
        let result = ptrace::getregs(pid)?.rax;
        if (-4095..0).contains(&(result as i64)) {
            return Err(Errno::from_raw(-(result as i32)));
        } else if number != libc::SYS_execve {
            ptrace::setregs(pid, Registers { rip: entry.rip - SYSCALL_BYTES, rax: entry.orig_rax, ..entry })?;
            step()?;
        }
        Ok(result)
    };

    let size = 4096 + words.iter().chain(environment).map(|word| word.len() as u64 + 16).sum::<u64>();
    let (protection, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let start = perform("ptrace", libc::SYS_mmap, &[0, size, protection as u64, flags as u64, u64::MAX])?;
    let mut data = Vec::new();
    let mut place = |bytes: &[u8]| {
        data.resize(data.len().next_multiple_of(8), 0);
        data.extend(bytes);
        start + (data.len() - bytes.len()) as u64
    };
    let as_bytes = |words: &[u64]| words.iter().flat_map(|word| word.to_ne_bytes()).collect::<Vec<u8>>();
    let [(path, words), (_, environment)] = [words, environment].map(|texts| {
        let pointers: Vec<u64> = texts.iter().map(|text| place(format!("{text}\0").as_bytes())).chain([0]).collect();
        (pointers[0], place(&as_bytes(&pointers)))
    });
    let limits =
        [(libc::RLIMIT_STACK, 8 << 20), (libc::RLIMIT_NOFILE, FIRST_DESCRIPTOR as u64), (libc::RLIMIT_CORE, 0)];
    let limits = limits.map(|(resource, value)| [resource.into(), place(&as_bytes(&[value; 2]))]);
    let instructions = filter();
    let filter = [instructions.len() as u64, place(&as_bytes(&instructions))];
    let filter = place(&as_bytes(&filter));
    memory_of(pid)?.write_all_at(&data, start).or(Err(Errno::EIO))?;

    perform("close_range, which Linux has since 5.9", libc::SYS_close_range, &[3, u32::MAX.into()])?;
    limits.iter().try_for_each(|limit| perform("a stack of 8 MiB", libc::SYS_setrlimit, limit).map(drop))?;
    perform("turning off address randomization", libc::SYS_personality, &[libc::ADDR_NO_RANDOMIZE as u64])?;
    perform("trapping rdtsc", libc::SYS_prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64])?;
    perform("seccomp filters", libc::SYS_prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, 1])?;
    let mode = [libc::SECCOMP_SET_MODE_FILTER.into(), libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW, filter];
    perform("seccomp filters", libc::SYS_seccomp, &mode)?;
    perform("execve", libc::SYS_execve, &[path, words, environment]).map(drop)
}

/// Returns the instructions of a filter that traces all calls but [`UNTRACED`] and anonymous `mmap`.
fn filter() -> Vec<u64> {
    use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET};
    const X86_64: u32 = 0xc000_003e;
    let instruction = |code: u32, if_true: u64, if_false: u64, k: u32| {
        u64::from(code) | if_true << 16 | if_false << 24 | u64::from(k) << 32
    };
    let (load, end) =
        (|offset| instruction(BPF_LD | BPF_ABS, 0, 0, offset), |action| instruction(BPF_RET, 0, 0, action));
    // The offsets are those of `seccomp_data`.
    let mut filter =
        vec![load(4), instruction(BPF_JMP | BPF_JEQ, 1, 0, X86_64), end(libc::SECCOMP_RET_KILL_PROCESS), load(0)];
    for (call, later) in UNTRACED.into_iter().zip((0..UNTRACED.len() as u64).rev()) {
        filter.push(instruction(BPF_JMP | BPF_JEQ, later + 4, 0, call as u32));
    }
    filter.extend([instruction(BPF_JMP | BPF_JEQ, 0, 2, libc::SYS_mmap as u32), load(40)]);
    filter.push(instruction(BPF_JMP | BPF_JSET, 1, 0, libc::MAP_ANONYMOUS as u32));
    filter.extend([end(libc::SECCOMP_RET_TRACE), end(libc::SECCOMP_RET_ALLOW)]);
    filter
}
