//! The public API of `rumormill_kernel::linux` in release 977f1a26.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux {
    use rumormill_kernel::linux::{
        CLOCK_READ_MAX, Call, ClockPage, Completion, Container, DESCRIPTORS_PER_HOST, DISK_BYTES, DISK_ERROR,
        DISK_FULL, Executable, Exit, Guest, HOME, Handler, Heritage, InitialFile, JIFFY, JOB_STREAMS, Kernel, Layout,
        Machine, MapRequest, Names, NewThread, Pid, REPORT_FILE, REPORT_STREAM, Remains, SPLIT_WRITE, SharedMemory,
        Source, Spawn, Step, Stop, Tenant, Tid, Tracer, VolumeUpdate, elf,
    };

    use rumormill_core::{Rng, plan::Strike};
    use rumormill_kernel::{
        Errno, driver::Boot, driver::Clocks, driver::Effects, driver::Input, fs::FileSystem, fs::Lower, fs::Mount,
        fs::Node, fs::Owner, fs::Record, linux::elf::Header, linux::elf::Segment, net::Addresses, state::HostState,
    };
    use std::{fmt::Debug, fmt::Display, hash::Hash, ops::Range, sync::Arc};

    fn items() {
        constants! {
            DISK_BYTES: u64;
            HOME: &str;
            JOB_STREAMS: [u8; 2];
            DESCRIPTORS_PER_HOST: u32;
            CLOCK_READ_MAX: u64;
            JIFFY: u64;
            SPLIT_WRITE: &str;
            DISK_FULL: &str;
            DISK_ERROR: &str;
            REPORT_FILE: &str;
            REPORT_STREAM: u8;
        }
        literals! {
            InitialFile { path: String, contents: Vec<u8>, mode: u32 }
            Machine { number: u32, hosts: u32, name: String, disk_bytes: u64, has_disk_errors: bool, tenant: Tenant }
            Container { user: Owner, groups: Vec<u32>, directory: String, mounts: Vec<Mount>, has_replicas: bool }
            Call { 0: i64, 1: [u64; 6] }
            ClockPage { realtime: u64, monotonic: u64, noise: u64, readings_left: u64 }
            Executable {
                source: Source,
                layout: Option<Layout>,
                path: Vec<u8>,
                arguments: Vec<Vec<u8>>,
                environment: Vec<Vec<u8>>,
                random: Vec<u8>,
                auxiliary: Vec<(u64, u64)>,
            }
            Handler {
                signal: i32,
                info: &[u8],
                is_fault: bool,
                address: u64,
                restorer: u64,
                is_on_stack: bool,
                mask: u64,
            }
            Layout { size: u64, header: Header, segments: Vec<Segment>, loader: Option<Source> }
            MapRequest { address: u64, length: u64, protection: u32, flags: u32, offset: u64, may_write: bool }
            NewThread { id: Tid, exit_word: u64 }
            Spawn { id: Tid, is_thread: bool, shares_memory: bool, stack: Option<u64>, storage: Option<u64> }
            Names { of_error: fn(Errno) -> String, of_signal: fn(i32) -> String }
        }
        implements! {
            InitialFile: Hash + Send + Sync;
            Machine: Clone + Send + Sync;
            Remains: Clone + Default + Hash + Send + Sync;
            Tenant: Clone + Send + Sync;
            Container: Clone + Send + Sync;
            Call: Copy + Hash + Send + Sync;
            ClockPage: Copy + Default + Eq + Hash + Send + Sync;
            Completion: Copy + Debug + Eq + Hash + Send + Sync;
            Executable: Clone + Hash + Send + Sync;
            Handler<'_>: Send + Sync;
            Layout: Clone + Hash + Send + Sync;
            MapRequest: Copy + Hash + Send + Sync;
            NewThread: Copy + Send + Sync;
            Source: Clone + Eq + Hash + Send + Sync;
            Spawn: Copy + Hash + Send + Sync;
            Step: Clone + Send + Sync;
            Stop: Clone + Debug + Eq + Send + Sync;
            Exit: Copy + Display + Send + Sync;
            Heritage: Clone + Send + Sync;
            VolumeUpdate: Clone + Hash + Send + Sync;
            Names: Copy + Send + Sync;
            Kernel: Clone + Send + Sync;
        }
        fields! {
            Remains { records: Vec<Record> }
            VolumeUpdate { volume: u32 }
        }
        enums! {
            Tenant {
                Programs { files: Vec<(String, String)>, copies: Arc<[InitialFile]>, is_root: bool, has_jitter: bool,
                    container: Option<Arc<Container>>, addresses: Addresses },
                Threads { main: NewThread, first_descriptor: i32, is_preemptive: bool },
            }
            Completion { Return(i64), Restart, Unchanged }
            Source { Real(Vec<u8>), Shared(Node) }
            Step {
                Call(Call),
                Spawned(NewThread),
                Fault { signal: i32, code: i32 },
                Spinning,
                SwitchPoint { index: usize, passes: u32 },
                Struck(Strike),
                Parked,
                Stopped(Stop),
            }
            Stop { Failed(String), Unsupported(String) }
        }
        methods! {
            Call {
                name(Call) -> &'static str;
                native_numbers();
                new(i64, &[u64]) -> Call;
                is_fork(Call) -> bool;
            }
            Completion { value(Completion) -> i64 }
            Exit {
                pid(Exit) -> Pid;
                name(Exit) -> String;
                signal(Exit) -> Option<i32>;
                code(Exit) -> i32;
                is_of_command(Exit) -> bool;
                fails_the_command(Exit) -> bool;
                is_examined(Exit) -> bool;
                crash_signal(Exit) -> Option<&'static str>;
            }
            VolumeUpdate { bytes(&VolumeUpdate) -> usize }
            Kernel {
                boot(Machine, Boot, Remains) -> Kernel;
                start_command(&mut Kernel, &mut dyn Guest, Pid, &[String], &[String]) -> Result<(), Errno>;
                free_pid(&Kernel, Pid) -> Pid;
                start_job(&mut Kernel, &mut dyn Guest, Pid, &[String], &[String]) -> Result<(), Errno>;
                reseed_choices(&mut Kernel, &mut Rng);
                reseed_entropy(&mut Kernel, Rng);
                may_leave_remains(&Kernel) -> bool;
                take_remains(&mut Kernel, &mut dyn Guest) -> Remains;
                unread_input(&Kernel) -> usize;
                clocks(&Kernel) -> Clocks;
                listens_at(&Kernel, u16) -> bool;
                awaits_input(&Kernel) -> bool;
                files(&Kernel, &mut dyn Guest) -> FileSystem;
                state(&Kernel, &mut dyn Guest) -> HostState;
                take_exits(&mut Kernel) -> Vec<Exit>;
                kill_job(&mut Kernel, &mut dyn Guest, Pid);
                heritage(&Kernel, Call) -> Result<Heritage, &'static str>;
                start_child(&mut Kernel, &mut dyn Guest, Pid, &str, &Heritage) -> Result<(), Errno>;
                draw_by_time(&mut Kernel, u64);
                is_busy(&Kernel) -> bool;
                take_volume_updates(&mut Kernel, &mut dyn Guest) -> Vec<VolumeUpdate>;
                apply_volume_updates(&mut Kernel, &mut dyn Guest, &[Arc<VolumeUpdate>]);
                watch_sites(&mut Kernel, _);
                log_calls(&mut Kernel, Names);
                take_logged_calls(&mut Kernel) -> Vec<String>;
                shown_clocks(&Kernel) -> [u64; 2];
                set_clocks(&mut Kernel, Clocks);
                run(&mut Kernel, &mut dyn Guest, Input) -> Result<(), Stop>;
                take_effects(&mut Kernel) -> Effects;
                deadline(&Kernel) -> Option<u64>;
                has_exited(&Kernel) -> bool;
                has_served(&Kernel) -> bool;
                memory_bytes(&Kernel) -> usize;
                sync(&mut Kernel);
                begin_setup(&mut Kernel);
                end_setup(&mut Kernel);
            }
        }
        let _: Option<&dyn Guest> = None;
        let _: Option<&dyn SharedMemory> = None;
        let _: Option<&dyn Tracer> = None;
        aliases! {
            Pid = u32;
            Tid = u32;
        }
    }

    fn generic_1<This: Guest>() {
        methods! {
            This as Guest {
                resume(&mut This, Tid, Completion) -> Step;
                read(&This, Pid, u64, &mut [u8]) -> Result<(), Errno>;
                string(&This, Pid, u64, usize) -> Result<Vec<u8>, Errno>;
                write(&mut This, Pid, u64, &[u8]) -> Result<(), Errno>;
                fault_point(&mut This, &str) -> bool;
                visit_site(&mut This, &str) -> Option<Strike>;
                output(&mut This, u8, &[u8]);
                ending(&mut This, Exit);
                clock_page(&mut This) -> Option<&mut ClockPage>;
                tracer(&mut This) -> Option<&mut dyn Tracer>;
            }
        }
    }

    fn generic_2<This: SharedMemory>() {
        methods! {
            This as SharedMemory {
                resize(&mut This, Node, usize) -> Result<(), Errno>;
                read(&This, Node, Range<usize>) -> Result<Vec<u8>, Errno>;
                write(&mut This, Node, usize, &[u8]) -> Result<(), Errno>;
                punch(&mut This, Node, Range<usize>) -> Result<(), Errno>;
                next_data(&This, Node, usize) -> Option<Range<usize>>;
                remove(&mut This, Node);
            }
        }
    }

    fn generic_3<This: Tracer>() {
        methods! {
            This as Tracer {
                lower(&mut This) -> &mut dyn Lower;
                shared_memory(&mut This) -> &mut dyn SharedMemory;
                execute(&mut This, Tid, Call) -> Result<u64, Errno>;
                map(&mut This, Tid, &Source, MapRequest) -> Result<u64, Errno>;
                spawn(&mut This, Tid, Spawn) -> Result<(), Errno>;
                exec(&mut This, Tid, &Executable) -> Result<(), Errno>;
                enter_handler(&mut This, Tid, Completion, &Handler<'_>) -> Result<(), Errno>;
                leave_handler(&mut This, Tid) -> Result<u64, Errno>;
                limit_memory(&mut This, Pid, u32, u64) -> Result<(), Errno>;
                memory_map(&This, Pid, &dyn Fn(Node) -> String) -> String;
                command_line(&This, Pid) -> Vec<u8>;
                auxiliary_vector(&This, Pid) -> Vec<u8>;
                remove_switch_point(&mut This, Tid);
                end_thread(&mut This, Tid);
                end_process(&mut This, Pid);
            }
        }
    }

    fn generic_4<A1: Fn(Pid) -> bool>() {
        methods! { Kernel { signal_command(&mut Kernel, i32, A1) } }
    }

    struct UserGuest<This>(This);
    impl<This: Guest> Guest for UserGuest<This> {
        fn resume(&mut self, _: Tid, _: Completion) -> Step {
            crate::value()
        }
        fn read(&self, _: Pid, _: u64, _: &mut [u8]) -> Result<(), Errno> {
            crate::value()
        }
        fn write(&mut self, _: Pid, _: u64, _: &[u8]) -> Result<(), Errno> {
            crate::value()
        }
        fn fault_point(&mut self, _: &str) -> bool {
            crate::value()
        }
        fn output(&mut self, _: u8, _: &[u8]) {
            crate::value()
        }
    }

    struct UserSharedMemory<This>(This);
    impl<This: SharedMemory> SharedMemory for UserSharedMemory<This> {
        fn resize(&mut self, _: Node, _: usize) -> Result<(), Errno> {
            crate::value()
        }
        fn read(&self, _: Node, _: Range<usize>) -> Result<Vec<u8>, Errno> {
            crate::value()
        }
        fn write(&mut self, _: Node, _: usize, _: &[u8]) -> Result<(), Errno> {
            crate::value()
        }
        fn punch(&mut self, _: Node, _: Range<usize>) -> Result<(), Errno> {
            crate::value()
        }
        fn next_data(&self, _: Node, _: usize) -> Option<Range<usize>> {
            crate::value()
        }
        fn remove(&mut self, _: Node) {
            crate::value()
        }
    }

    struct UserTracer<This>(This);
    impl<This: Tracer> Tracer for UserTracer<This> {
        fn lower(&mut self) -> &mut dyn Lower {
            crate::value()
        }
        fn shared_memory(&mut self) -> &mut dyn SharedMemory {
            crate::value()
        }
        fn execute(&mut self, _: Tid, _: Call) -> Result<u64, Errno> {
            crate::value()
        }
        fn map(&mut self, _: Tid, _: &Source, _: MapRequest) -> Result<u64, Errno> {
            crate::value()
        }
        fn spawn(&mut self, _: Tid, _: Spawn) -> Result<(), Errno> {
            crate::value()
        }
        fn exec(&mut self, _: Tid, _: &Executable) -> Result<(), Errno> {
            crate::value()
        }
        fn enter_handler(&mut self, _: Tid, _: Completion, _: &Handler<'_>) -> Result<(), Errno> {
            crate::value()
        }
        fn leave_handler(&mut self, _: Tid) -> Result<u64, Errno> {
            crate::value()
        }
        fn limit_memory(&mut self, _: Pid, _: u32, _: u64) -> Result<(), Errno> {
            crate::value()
        }
        fn memory_map(&self, _: Pid, _: &dyn Fn(Node) -> String) -> String {
            crate::value()
        }
        fn command_line(&self, _: Pid) -> Vec<u8> {
            crate::value()
        }
        fn auxiliary_vector(&self, _: Pid) -> Vec<u8> {
            crate::value()
        }
        fn remove_switch_point(&mut self, _: Tid) {
            crate::value()
        }
        fn end_thread(&mut self, _: Tid) {
            crate::value()
        }
        fn end_process(&mut self, _: Pid) {
            crate::value()
        }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux_elf {
    use rumormill_kernel::linux::elf::{Header, Segment, bytes_of, cast_slice};

    use std::hash::Hash;

    fn items() {
        fields! {
            Header { entry: u64, segments_offset: u64, segment_count: u16 }
            Segment { kind: u32, flags: u32, offset: u64, address: u64, file_bytes: u64, memory_bytes: u64 }
        }
        implements! {
            Header: Copy + Hash + Send + Sync;
            Segment: Copy + Hash + Send + Sync;
        }
        functions! {
            cast_slice<Header, Header>(&[Header]) -> &[Header];
            cast_slice<Segment, Segment>(&[Segment]) -> &[Segment];
        }
    }
}
