//! The kernel of release 0.1.2, which `rumormill-host` keeps on top of today's files and network.

use rumormill_core::Rng;
use rumormill_host::Errno;
use rumormill_host::fs::FileSystem;
use rumormill_host::linux::{Call, Kernel, Machine, NewThread, Process, Step};

const WRITE: i64 = 1;
const PREAD: i64 = 17;
const NANOSLEEP: i64 = 35;
const SOCKET: i64 = 41;
const LISTEN: i64 = 50;
const FSYNC: i64 = 74;
const OPENAT: i64 = 257;
const AT_FDCWD: u64 = -100_i64 as u64;
const CREATE_FOR_BOTH: u64 = 0o102;

/// Addresses in the program's memory.
const NAME: u64 = 16;
const BUFFER: u64 = 32;
const PAUSE: u64 = 48;

/// A program that makes these calls, one after the other.
struct Script {
    calls: std::vec::IntoIter<Call>,
    memory: [u8; 64],
    results: Vec<i64>,
    printed: Vec<u8>,
}

impl Process for Script {
    fn resume(&mut self, _: u32, result: i64) -> Step {
        self.results.push(result);
        self.calls.next().map_or(Step::Parked, Step::Call)
    }

    fn read(&self, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        buffer.copy_from_slice(&self.memory[address as usize..][..buffer.len()]);
        Ok(())
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        self.memory[address as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    }

    fn fault_point(&mut self, _: &str) -> bool {
        false
    }

    fn output(&mut self, _: u8, text: &[u8]) {
        self.printed.extend(text);
    }
}

#[test]
fn the_old_kernel_serves_files_sockets_and_time() {
    let calls = vec![
        Call(OPENAT, [AT_FDCWD, NAME, CREATE_FOR_BOTH, 0o600, 0, 0]),
        Call(WRITE, [3, NAME, 5, 0, 0, 0]),
        Call(FSYNC, [3, 0, 0, 0, 0, 0]),
        Call(SOCKET, [2, 1, 0, 0, 0, 0]),
        Call(LISTEN, [4, 1, 0, 0, 0, 0]),
        Call(NANOSLEEP, [PAUSE, 0, 0, 0, 0, 0]),
        Call(PREAD, [3, BUFFER, 16, 1, 0, 0]),
        Call(WRITE, [1, BUFFER, 4, 0, 0, 0]),
    ];
    let mut script = Script { calls: calls.into_iter(), memory: [0; 64], results: Vec::new(), printed: Vec::new() };
    script.write(NAME, b"/data").unwrap();
    script.write(PAUSE, &7_u64.to_le_bytes()).unwrap();
    let machine = Machine { number: 1, hosts: 1, name: "a".into(), first_descriptor: 3, has_disk_errors: false };
    let (files, _) = FileSystem::recover(&[], 0);
    let mut kernel = Kernel::new(machine, files, Rng::new(1), NewThread { id: 1, exit_word: 0 });
    let mut now = 0;
    while let Ok(Some(deadline)) = kernel.run(&mut script) {
        now = deadline;
        kernel.set_clocks(now, now);
    }
    assert_eq!(script.results[1..], [3, 5, 0, 4, 0, 0, 4, 4]);
    assert_eq!(script.printed, b"data");
    assert_eq!(now / 1_000_000_000, 7, "the virtual seconds of the sleep");
}
