//! The public API of `rumormill_kernel` in release 977f1a26.

mod root {
    use rumormill_kernel::{EPOCH, Errno, MILLISECOND, SECOND, fs, net, state};

    fn items() {
        aliases! { Errno = i32; }
        constants! {
            MILLISECOND: u64;
            SECOND: u64;
            EPOCH: u64;
        }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod driver {
    use rumormill_kernel::driver::{Boot, Clocks, Driver, Effects, Input};

    use rumormill_core::{Context, Protocol, Rng};
    use rumormill_kernel::{fs::Record, net::Packet};
    use serde::{Serialize, de::DeserializeOwned};
    use std::hash::Hash;

    fn items() {
        literals! {
            Boot { journal: Vec<Vec<u8>>, situation: _, power_cut_seed: u64, rng: Rng }
            Clocks { monotonic: u64, realtime: u64 }
            Effects {
                losses: Vec<String>,
                omissions: Vec<String>,
                journal: Vec<Record>,
                packets: Vec<(u32, Packet)>,
                deadline: Option<u64>,
            }
        }
        implements! {
            Boot: Clone + DeserializeOwned + Send + Serialize + Sync;
            Clocks: Copy + Default + DeserializeOwned + Hash + Send + Serialize + Sync;
            Input: Clone + DeserializeOwned + Send + Serialize + Sync;
            Effects: Clone + Default + DeserializeOwned + Send + Serialize + Sync;
            Driver: Default + Send + Sync;
        }
        enums! { Input { Time, Packet(u32, Packet), Text(String), Unpark, Terminate, Kill } }
    }

    fn generic_1<P: Protocol>() {
        methods! {
            Driver {
                boot<P>(&mut Driver, &Context<'_, P>, u64, Rng) -> Boot;
                is_set_up<P>(&Context<'_, P>) -> bool;
                mark_set_up<P>(&mut Context<'_, P>);
                erase<P>(&mut Driver, &mut Context<'_, P>, &mut Boot);
                clocks<P>(&mut Driver, &Context<'_, P>, Option<u64>) -> Clocks;
            }
        }
    }

    fn generic_2<P: Protocol, A1: Fn(Packet) -> P::Message, A2: FnOnce(u64) -> P::Timer>() {
        methods! { Driver { apply<P>(&mut Driver, &mut Context<'_, P>, Effects, A1, A2) } }
    }
}

mod fs {
    use rumormill_kernel::fs::{
        Contents, FILE_BYTES_MAX, FileSystem, FileType, Listed, Lower, LowerFile, Mount, Node, Owner, ROOT, Record,
        Volume,
    };

    use rumormill_core::{Context, Protocol};
    use rumormill_kernel::Errno;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, hash::Hash, sync::Arc};

    fn items() {
        methods! {
            Contents {
                size(&Contents) -> usize;
                read(&Contents, usize, usize) -> Vec<u8>;
                chunks(&Contents);
            }
            LowerFile { kind(&LowerFile) -> FileType }
            FileSystem {
                write(&mut FileSystem, Node, u64, &[u8]);
                truncate(&mut FileSystem, Node, u64);
                sync(&mut FileSystem, Option<Node>);
                fail_sync(&mut FileSystem, Node);
                listing(&FileSystem) -> Vec<Listed>;
                durable(&FileSystem) -> FileSystem;
                lookup(&FileSystem, Node, &[u8]) -> Result<Node, Errno>;
                create(&mut FileSystem, Node, &[u8], bool) -> Result<Node, Errno>;
                link(&mut FileSystem, Node, Node, &[u8]) -> Result<(), Errno>;
                remove(&mut FileSystem, Node, &[u8], bool) -> Result<(), Errno>;
                rename(&mut FileSystem, (Node, &[u8]), (Node, &[u8])) -> Result<(), Errno>;
                replay(&[(String, String)], &[Vec<u8>]) -> FileSystem;
                recover(&[Vec<u8>], u64) -> (FileSystem, Vec<String>);
                cut_power(&mut FileSystem, u64) -> Vec<String>;
                entries(&FileSystem, Node) -> Result<&BTreeMap<Vec<u8>, Node>, Errno>;
                modified(&FileSystem, Node) -> u64;
                contents(&FileSystem, Node) -> Result<&Contents, Errno>;
            }
        }
        implements! {
            Contents: Clone + Default + DeserializeOwned + Send + Serialize + Sync;
            FileType: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Owner: Copy + DeserializeOwned + Eq + Send + Serialize + Sync;
            Record: Clone + DeserializeOwned + Hash + Send + Serialize + Sync;
            Listed: Send + Sync;
            Mount: Clone + Send + Sync;
            LowerFile: Clone + Hash + Send + Sync;
            Volume: Send + Sync;
            FileSystem: Clone + Send + Sync;
        }
        enums! {
            FileType { Regular, Directory, SymbolicLink, Fifo, Socket, Device }
            LowerFile { Regular { mode: u32, size: usize, modified: i128 }, Directory(u32), SymbolicLink(Vec<u8>) }
        }
        literals! {
            Owner { user: u32, group: u32 }
            Record { key: String, value: Vec<u8>, is_awaited: bool }
            Mount { path: Vec<u8>, is_read_only: bool, volume: Option<(Arc<Volume>, usize)> }
            Volume { number: u32, is_shared: bool, files: Vec<(Vec<u8>, LowerFile, Owner)> }
        }
        constants! {
            Owner::ROOT: Owner;
            Owner::USER: Owner;
            ROOT: Node;
            FILE_BYTES_MAX: u64;
        }
        fields! {
            Listed { path: Vec<u8>, kind: FileType, contents: Contents, origin: Option<Vec<u8>> }
            FileSystem { now: u64, journal: Vec<Record> }
        }
        let _: Option<&dyn Lower> = None;
        aliases! { Node = u64; }
    }

    fn generic_1<P: Protocol>() {
        methods! { Record { store<P>(Record, &mut Context<'_, P>) } }
    }

    fn generic_2<This: Lower>() {
        methods! {
            This as Lower {
                describe(&mut This, &[u8]) -> Result<(LowerFile, Owner), Errno>;
                list(&mut This, &[u8]) -> Result<Vec<(Vec<u8>, FileType)>, Errno>;
                read(&mut This, &[u8], usize, usize) -> Result<Vec<u8>, Errno>;
            }
        }
    }

    struct UserLower<This>(This);
    impl<This: Lower> Lower for UserLower<This> {
        fn describe(&mut self, _: &[u8]) -> Result<(LowerFile, Owner), Errno> {
            crate::value()
        }
        fn list(&mut self, _: &[u8]) -> Result<Vec<(Vec<u8>, FileType)>, Errno> {
            crate::value()
        }
        fn read(&mut self, _: &[u8], _: usize, _: usize) -> Result<Vec<u8>, Errno> {
            crate::value()
        }
    }
}

mod net {
    use rumormill_kernel::net::{Addresses, Network, Options, Packet, Readiness, SocketId, address_of};

    use rumormill_core::{Bytes, Rng, Wire};
    use rumormill_kernel::Errno;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, hash::Hash, net::IpAddr, net::Ipv4Addr, net::SocketAddr};

    fn items() {
        methods! {
            Addresses {
                new(&[Option<Ipv4Addr>]) -> Addresses;
                of(&Addresses, u32, bool) -> IpAddr;
            }
            Packet { to_ip(&Packet, u32, u32) -> Option<Vec<u8>> }
            Network {
                advance(&mut Network, u64);
                deadline(&Network) -> Option<u64>;
                receive(&mut Network, u32, Packet);
                flush(&mut Network, &mut dyn FnMut() -> bool);
                bind(&mut Network, SocketId, SocketAddr) -> Result<(), Errno>;
                new(u32, u32, Rng) -> Network;
                has_served(&Network) -> bool;
                socket(&mut Network, bool, bool) -> SocketId;
                socketpair(&mut Network) -> [SocketId; 2];
                listen(&mut Network, SocketId, usize) -> Result<(), Errno>;
                accept(&mut Network, SocketId) -> Result<(SocketId, SocketAddr), Errno>;
                connect(&mut Network, SocketId, SocketAddr) -> Result<(), Errno>;
                send(&mut Network, SocketId, &[u8], Option<SocketAddr>) -> Result<usize, Errno>;
                recv(&mut Network, SocketId, usize, bool) -> Result<(Bytes, Option<SocketAddr>), Errno>;
                shutdown(&mut Network, SocketId, bool, bool) -> Result<(), Errno>;
                close(&mut Network, SocketId);
                getsockname(&mut Network, SocketId) -> Result<SocketAddr, Errno>;
                getpeername(&mut Network, SocketId) -> Result<SocketAddr, Errno>;
                options(&mut Network, SocketId) -> Result<&mut Options, Errno>;
                take_error(&mut Network, SocketId) -> Option<Errno>;
                poll(&Network, SocketId) -> (Readiness, u64);
            }
        }
        implements! {
            Addresses: Clone + Default + Hash + Send + Sync;
            Options: Copy + Send + Sync;
            Packet: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire;
            Network: Clone + Send + Sync;
            Readiness: Copy + Default + Eq + Send + Sync;
        }
        functions! { address_of(u32, bool) -> IpAddr; }
        literals! {
            Options {
                reuses_address: bool,
                is_v6_only: bool,
                resets_on_close: bool,
                keeps_alive: bool,
                keepalive_idle: u64,
                keepalive_interval: u64,
                keepalive_probes: u32,
                user_timeout: u64,
            }
            Readiness { readable: bool, writable: bool, read_ended: bool, hung_up: bool, has_error: bool }
        }
        aliases! { SocketId = u64; }
        fields! { Network { outbox: Vec<(u32, Packet)>, changes: u64 } }
    }
}

mod state {
    use rumormill_kernel::state::{FileState, HostState, ProcessState, SocketState, ThreadState};

    use serde::Serialize;
    use std::{fmt::Debug, ops::Range};

    fn items() {
        literals! {
            HostState { is_up: bool, processes: Vec<ProcessState>, sockets: Vec<SocketState>, files: Vec<FileState> }
            ProcessState { pid: u32, parent: u32, command: Vec<String>, threads: Vec<ThreadState> }
            ThreadState { tid: u32, call: Option<String> }
            SocketState {
                protocol: &'static str,
                state: &'static str,
                local: String,
                remote: Option<String>,
                unread: usize,
                unacknowledged: usize,
            }
            FileState { path: String, size: Option<usize>, durable_size: Option<usize>, unsynced: Vec<Range<usize>> }
        }
        methods! { HostState { down(HostState) -> HostState } }
        implements! {
            HostState: Clone + Debug + Default + Send + Serialize + Sync;
            ProcessState: Clone + Debug + Send + Serialize + Sync;
            ThreadState: Clone + Debug + Send + Serialize + Sync;
            SocketState: Clone + Debug + Send + Serialize + Sync;
            FileState: Clone + Debug + Send + Serialize + Sync;
        }
    }
}
