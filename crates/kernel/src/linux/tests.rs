//! Tests of the kernel under a guest that makes given calls. `tests/cli/kernel` compares whole programs with Linux.

use std::collections::BTreeMap;

use libc::*;
use rumormill_core::Rng;
use rumormill_core::plan::Situation;

use super::process::Thread;
use super::{Call, Completion, Guest, Kernel, MachineSpec, Pid, Remains, Step, Stop, Tenant, Tid};
use crate::driver::{Boot, Clocks, Input};
use crate::{Errno, SECOND};

/// The first descriptor, and two places in memory. A path is at the first.
const FD: u64 = 3;
const PATH: u64 = 8;
const DATA: u64 = 64;

/// Two threads, each of which parks unless it has a call to make.
#[derive(Clone, Default)]
struct Script {
    memory: Vec<u8>,
    next: BTreeMap<Tid, Call>,
    /// The result of each thread's last call, once it has one.
    results: BTreeMap<Tid, Option<i64>>,
}

impl Guest for Script {
    fn resume(&mut self, thread: Tid, completion: Completion) -> Step {
        self.results.entry(thread).or_default().get_or_insert(completion.value());
        let Some(call) = self.next.remove(&thread) else { return Step::Parked };
        self.results.insert(thread, None);
        Step::Call(call)
    }

    fn read(&self, _: Pid, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        buffer
            .copy_from_slice(self.memory.get(address as usize..).and_then(|it| it.get(..buffer.len())).ok_or(EFAULT)?);
        Ok(())
    }

    fn write(&mut self, _: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        self.memory
            .get_mut(address as usize..)
            .and_then(|it| it.get_mut(..bytes.len()))
            .ok_or(EFAULT)?
            .copy_from_slice(bytes);
        Ok(())
    }

    fn fault_point(&mut self, _: &str) -> bool {
        false
    }

    fn output(&mut self, _: u8, _: &[u8]) {}
}

#[derive(Clone)]
struct TestHost {
    kernel: Kernel,
    script: Script,
}

impl TestHost {
    fn new() -> Self {
        let tenant = Tenant::default();
        let machine =
            MachineSpec { number: 1, hosts: 1, name: "a".into(), disk_bytes: 1 << 20, has_disk_errors: false, tenant };
        let boot = Boot { journal: Vec::new(), situation: Situation::default(), power_cut_seed: 0, rng: Rng::new(1) };
        let mut script = Script { memory: vec![0; 1024], ..Script::default() };
        script.memory[PATH as usize] = b'f';
        let mut kernel = Kernel::boot(machine, boot, Remains::default());
        kernel.add_command_process(1);
        kernel.threads.insert(2, Thread::new(1, 0));
        Self { kernel, script }
    }

    /// Returns the call's result, or `None` while it is blocked.
    fn try_call(&mut self, thread: Tid, number: i64, arguments: &[u64]) -> Result<Option<i64>, Stop> {
        self.script.next.insert(thread, Call::new(number, arguments));
        self.kernel.run(&mut self.script, Input::Unpark)?;
        Ok(self.script.results[&thread])
    }

    fn call(&mut self, number: i64, arguments: &[u64]) -> i64 {
        self.try_call(1, number, arguments).unwrap().unwrap()
    }

    fn advance_to(&mut self, time: u64) {
        self.kernel.set_clocks(Clocks::at(time));
        self.kernel.run(&mut self.script, Input::Time).unwrap();
    }
}

#[test]
fn a_clone_goes_on_independently_even_within_a_blocked_call() {
    let mut one = TestHost::new();
    one.call(SYS_pipe, &[DATA]);
    one.call(SYS_creat, &[PATH, 0o600]);
    assert_eq!(one.try_call(2, SYS_read, &[FD, DATA, 9]), Ok(None));
    let mut other = one.clone();
    for (host, length) in [(&mut one, 3), (&mut other, 5)] {
        assert_eq!(host.script.results[&2], None);
        host.call(SYS_write, &[FD + 1, DATA, length]);
        host.call(SYS_write, &[FD + 2, DATA, length]);
        assert_eq!(host.script.results[&2], Some(length as i64));
        assert_eq!(host.call(SYS_lseek, &[FD + 2, 0, SEEK_END as u64]), length as i64);
    }
}

#[test]
fn a_blocked_call_keeps_its_file_open() {
    let mut host = TestHost::new();
    host.script.write(0, DATA, &SIG_IGN.to_ne_bytes()).unwrap();
    host.call(SYS_rt_sigaction, &[SIGPIPE as u64, DATA, 0, 8]);
    host.call(SYS_pipe, &[DATA]);
    host.try_call(2, SYS_read, &[FD, DATA, 9]).unwrap();
    host.call(SYS_close, &[FD]);
    assert_eq!([(); 2].map(|()| host.call(SYS_write, &[FD + 1, DATA, 1])), [1, -i64::from(EPIPE)]);
}

#[test]
fn a_timeout_counts_from_the_first_try() {
    let mut host = TestHost::new();
    host.call(SYS_eventfd, &[0]);
    host.script.write(0, DATA, &FD.to_ne_bytes()).unwrap();
    host.try_call(2, SYS_poll, &[DATA, 1, 2000]).unwrap();
    host.advance_to(SECOND);
    host.call(SYS_write, &[FD, DATA, 8]);
    assert_eq!((host.script.results[&2], host.kernel.take_effects().deadline), (None, Some(2 * SECOND)));
    host.advance_to(2 * SECOND);
    assert_eq!(host.script.results[&2], Some(0));
}

#[test]
fn what_is_left_out_is_named_once() {
    let mut host = TestHost::new();
    let missing = -i64::from(ENOSYS);
    assert_eq!(
        [SYS_io_uring_setup, SYS_mlockall, SYS_io_uring_setup].map(|it| host.call(it, &[])),
        [missing, 0, missing]
    );
    assert_eq!(host.kernel.take_effects().omissions, ["declined io_uring_setup", "ignored mlockall"]);
    assert_eq!(host.try_call(1, SYS_mount, &[]), Err(Stop::Unsupported("the system call mount".into())));
}

#[test]
fn random_calls_never_panic_and_the_end_of_their_process_frees_everything() {
    let values = [
        0,
        0,
        0,
        1,
        1,
        2,
        4,
        16,
        PATH,
        PATH,
        DATA,
        DATA,
        FD,
        FD + 1,
        FD + 2,
        FD + 3,
        FD + 4,
        FD + 5,
        1 << 62,
        u64::MAX,
    ];
    let words = [0, 0, 1, 2, PATH, DATA, FD, i64::MAX as u64, u64::MAX];
    for seed in 0..40 {
        let (mut host, mut rng) = (TestHost::new(), Rng::new(seed));
        host.call(SYS_open, &[PATH, (O_CREAT | O_RDWR) as u64, 0o600]);
        host.call(SYS_pipe2, &[DATA, O_NONBLOCK as u64]);
        host.call(SYS_socketpair, &[AF_UNIX as u64, 1 + seed % 2, 0, DATA]);
        host.call(SYS_socket, &[AF_INET as u64, 1 + seed % 2]);
        for second in 1..1000 {
            let word = rng.choose(&words).unwrap().to_ne_bytes();
            host.script.write(0, DATA + 8 * rng.below(8), &word).unwrap();
            let arguments = [(); 6].map(|()| *rng.choose(&values).unwrap());
            let mut next = host.clone();
            next.kernel.set_clocks(Clocks { monotonic: second * SECOND, realtime: 0 });
            let is_allowed = next.try_call(1, rng.below(460) as i64, &arguments).is_ok();
            // A call that is refused, or that would end the sequence, is taken back.
            if is_allowed && next.script.results[&1].is_some() {
                host = next;
            }
        }
        host.kernel.run(&mut host.script, Input::Kill).unwrap();
        let Kernel { open, processes, timers, .. } = &host.kernel;
        // The kernel itself keeps the standard input open.
        assert_eq!([open.descriptions.len(), processes.len(), timers.len()], [1, 0, 0], "seed {seed}");
    }
}
