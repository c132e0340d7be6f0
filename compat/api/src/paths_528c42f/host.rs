//! The public API of `rumormill_host` in release 528c42f.

mod root {
    use rumormill_host::{Errno, fs, net};

    fn items() {
        aliases! { Errno = i32; }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod root_on_linux {
    use rumormill_host::linux;
}

mod fs {
    use rumormill_host::fs::{Contents, FILE_BYTES_MAX, FileSystem, Node, ROOT, Record};

    use rumormill_core::{Context, Protocol};
    use rumormill_host::Errno;
    use serde::{Serialize, de::DeserializeOwned};
    use std::collections::BTreeMap;

    fn items() {
        methods! {
            Contents { size(&Contents) -> usize; read(&Contents, usize, usize) -> Vec<u8> }
            FileSystem {
                recover(&[Vec<u8>], u64) -> (FileSystem, Vec<String>);
                replay(&[(String, String)], &[Vec<u8>]) -> FileSystem; cut_power(&mut FileSystem, u64) -> Vec<String>;
                lookup(&FileSystem, Node, &[u8]) -> Result<Node, Errno>;
                entries(&FileSystem, Node) -> Result<&BTreeMap<Vec<u8>, Node>, Errno>;
                modified(&FileSystem, Node) -> u64; contents(&FileSystem, Node) -> Result<&Contents, Errno>;
                create(&mut FileSystem, Node, &[u8], bool) -> Result<Node, Errno>;
                link(&mut FileSystem, Node, Node, &[u8]) -> Result<(), Errno>;
                remove(&mut FileSystem, Node, &[u8], bool) -> Result<(), Errno>;
                rename(&mut FileSystem, (Node, &[u8]), (Node, &[u8])) -> Result<(), Errno>;
                write(&mut FileSystem, Node, u64, &[u8]); truncate(&mut FileSystem, Node, u64);
                sync(&mut FileSystem, Option<Node>); fail_sync(&mut FileSystem, Node);
            }
        }
        implements! {
            Contents: Clone + Default + Send + Sync; Record: DeserializeOwned + Send + Serialize + Sync;
            FileSystem: Send + Sync;
        }
        aliases! { Node = u64; }
        constants! { ROOT: Node; FILE_BYTES_MAX: u64; }
        literals! { Record { key: String, value: Vec<u8>, is_awaited: bool } }
        fields! { FileSystem { now: u64, journal: Vec<Record> } }
    }

    fn generic_1<P: Protocol>() {
        methods! { Record { store<P>(Record, &mut Context<'_, P>) } }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux {
    use rumormill_host::linux::{
        Call, DISK_ERROR, DISK_FULL, HOME, INTERRUPTED, Kernel, Machine, NATIVE, NewThread, Process, SPLIT_WRITE, Step,
        Stop, Tracer,
    };

    use rumormill_core::Rng;
    use rumormill_host::{Errno, fs::FileSystem, net::Network};

    fn items() {
        constants! { HOME: &str; INTERRUPTED: i64; NATIVE: i64; SPLIT_WRITE: &str; DISK_FULL: &str; DISK_ERROR: &str; }
        let _: Option<&dyn Tracer> = None;
        let _: Option<&dyn Process> = None;
        enums! {
            Step {
                Call(Call), Spawned(NewThread), Forked(u32, bool), Executed, Killed(i32), Unsupported(String), Parked,
                Failed(String),
            }
            Stop { Failed(String), Unsupported(String) }
        }
        implements! { Step, Stop, Machine, Kernel: Send + Sync; Call, NewThread: Copy + Send + Sync; }
        literals! {
            Call { 0: i64, 1: [u64; 6] } NewThread { id: u32, exit_word: u64 }
            Machine { number: u32, hosts: u32, name: String, first_descriptor: i32, has_disk_errors: bool }
        }
        fields! { Kernel { network: Network, files: FileSystem } }
        methods! {
            Kernel {
                kill_all(&mut Kernel, &mut dyn Process); has_exited(&Kernel) -> bool; unpark(&mut Kernel);
                clock(&Kernel, i32) -> u64; for_programs(Kernel) -> Kernel; input(&mut Kernel, &[u8]) -> usize;
                new(Machine, FileSystem, Rng, NewThread) -> Kernel; without_preemption(Kernel) -> Kernel;
                set_clocks(&mut Kernel, u64, u64); run(&mut Kernel, &mut dyn Process) -> Result<Option<u64>, Stop>;
            }
        }
    }

    fn generic_1<This: Tracer>() {
        methods! {
            This as Tracer {
                select(&mut This, u32); execute(&mut This, u32, Call) -> i64; signal(&mut This, u32, i32) -> bool;
                blocks(&This, u32, i32) -> bool; pending(&This, u32) -> u64; end_thread(&mut This, u32);
                end_process(&mut This, u32);
            }
        }
    }

    fn generic_2<This: Process>() {
        methods! {
            This as Process {
                resume(&mut This, u32, i64) -> Step; read(&This, u64, &mut [u8]) -> Result<(), Errno>;
                string(&This, u64, usize) -> Result<Vec<u8>, Errno>; write(&mut This, u64, &[u8]) -> Result<(), Errno>;
                fault_point(&mut This, &str) -> bool; output(&mut This, u8, &[u8]);
                tracer(&mut This) -> Option<&mut dyn Tracer>;
            }
        }
    }

    struct UserTracer<This>(This);
    impl<This: Tracer> Tracer for UserTracer<This> {
        fn select(&mut self, _: u32) {
            crate::value()
        }
        fn execute(&mut self, _: u32, _: Call) -> i64 {
            crate::value()
        }
        fn signal(&mut self, _: u32, _: i32) -> bool {
            crate::value()
        }
        fn blocks(&self, _: u32, _: i32) -> bool {
            crate::value()
        }
        fn pending(&self, _: u32) -> u64 {
            crate::value()
        }
        fn end_thread(&mut self, _: u32) {
            crate::value()
        }
        fn end_process(&mut self, _: u32) {
            crate::value()
        }
    }

    struct UserProcess<This>(This);
    impl<This: Process> Process for UserProcess<This> {
        fn resume(&mut self, _: u32, _: i64) -> Step {
            crate::value()
        }
        fn read(&self, _: u64, _: &mut [u8]) -> Result<(), Errno> {
            crate::value()
        }
        fn write(&mut self, _: u64, _: &[u8]) -> Result<(), Errno> {
            crate::value()
        }
        fn fault_point(&mut self, _: &str) -> bool {
            crate::value()
        }
        fn output(&mut self, _: u8, _: &[u8]) {
            crate::value()
        }
    }
}

mod net {
    use rumormill_host::net::{Network, Options, Packet, Readiness, SocketId, address_of};

    use rumormill_core::{Bytes, Rng, Wire};
    use rumormill_host::Errno;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, net::IpAddr, net::SocketAddr};

    fn items() {
        functions! { address_of(u32, bool) -> IpAddr; }
        implements! {
            Packet: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire; Network: Send + Sync;
            Options: Copy + Send + Sync; Readiness: Copy + Default + Eq + Send + Sync;
        }
        aliases! { SocketId = u64; }
        fields! { Network { outbox: Vec<(u32, Packet)>, changes: u64 } }
        methods! {
            Network {
                advance(&mut Network, u64); deadline(&Network) -> Option<u64>; receive(&mut Network, u32, Packet);
                flush(&mut Network, &mut dyn FnMut() -> bool); new(u32, u32, Rng) -> Network;
                socket(&mut Network, bool, bool) -> SocketId; socketpair(&mut Network) -> [SocketId; 2];
                bind(&mut Network, SocketId, SocketAddr) -> Result<(), Errno>;
                listen(&mut Network, SocketId, usize) -> Result<(), Errno>;
                accept(&mut Network, SocketId) -> Result<(SocketId, SocketAddr), Errno>;
                connect(&mut Network, SocketId, SocketAddr) -> Result<(), Errno>;
                send(&mut Network, SocketId, &[u8], Option<SocketAddr>) -> Result<usize, Errno>;
                recv(&mut Network, SocketId, usize, bool) -> Result<(Bytes, Option<SocketAddr>), Errno>;
                shutdown(&mut Network, SocketId, bool, bool) -> Result<(), Errno>; close(&mut Network, SocketId);
                getsockname(&mut Network, SocketId) -> Result<SocketAddr, Errno>;
                getpeername(&mut Network, SocketId) -> Result<SocketAddr, Errno>;
                options(&mut Network, SocketId) -> Result<&mut Options, Errno>;
                take_error(&mut Network, SocketId) -> Option<Errno>; poll(&Network, SocketId) -> (Readiness, u64);
            }
        }
        literals! {
            Options {
                reuses_address: bool, is_v6_only: bool, resets_on_close: bool, keeps_alive: bool, keepalive_idle: u64,
                keepalive_interval: u64, keepalive_probes: u32, user_timeout: u64,
            }
            Readiness { readable: bool, writable: bool, read_ended: bool, hung_up: bool, has_error: bool }
        }
    }
}
