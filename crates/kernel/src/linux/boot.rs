//! Starts a kernel and its first process.

use std::net::IpAddr;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::plan::Ending;

use super::prelude::*;
use super::process::credentials::Credentials;
use super::process::{OUTSIDE, Process, Thread};
use super::scheduler::{Jitter, Priorities, Scheduler};
use super::{Container, Guest, Privileges};
use crate::driver::{Boot, Clocks};
use crate::fs::{FileSystem, Owner, ROOT, Record, SetUpFiles};
use crate::net::{Addresses, Network};

/// The folder in which a whole program starts.
pub const HOME: &str = "/host";

/// The default size of a host's disk.
pub const DISK_BYTES: u64 = 2 << 30;

/// The streams with which a guest gets the standard output and error of a [job](Kernel::start_job).
pub const JOB_STREAMS: [u8; 2] = [5, 6];

/// A file of any contents with which a host starts.
#[derive(Hash)]
pub struct InitialFile {
    /// Its absolute path. One that ends with a slash is a directory.
    pub path: String,
    /// Its bytes.
    pub contents: Vec<u8>,
    /// Its permissions.
    pub mode: u32,
}

/// The identity of a host, and its differences from others.
#[derive(Clone)]
pub struct MachineSpec {
    /// The host's number, from 1.
    pub number: u32,
    /// The number of hosts.
    pub hosts: u32,
    /// The host's name.
    pub name: String,
    /// The size of its disk.
    pub disk_bytes: u64,
    /// Whether the disk has the fault points [`DISK_FULL`](super::DISK_FULL) and [`DISK_ERROR`](super::DISK_ERROR).
    pub has_disk_errors: bool,
    /// What it runs.
    pub tenant: Tenant,
}

/// What a host runs: real processes under a [`Tracer`](super::Tracer), which [`Kernel::start_command`] starts.
#[derive(Clone, Default)]
pub struct Tenant {
    /// The absolute paths and the contents of the files with which the host starts.
    pub files: Vec<(String, String)>,
    /// Further ones. They do not replace those of `files`.
    pub copies: Arc<[InitialFile]>,
    /// Whether the command runs as root, and not as the ordinary user 1000.
    pub is_root: bool,
    /// Whether threads are sometimes late, as on a busy machine, and epoll lists ready files in any order.
    pub has_jitter: bool,
    /// Set if the lower layer is an image, which then has all files. `is_root` must be set too.
    pub container: Option<Arc<Container>>,
    /// The addresses of all hosts.
    pub addresses: Addresses,
}

/// What a host's next life needs besides its journal, such as what its processes had stored in mapped files.
#[derive(Clone, Default, Hash)]
pub struct Remains {
    /// The position in the journal that the records follow.
    position: u64,
    /// Those stores, as writes that were not synced.
    pub records: Vec<Record>,
    refusal: Option<&'static str>,
    /// The results of [`Kernel::keep_setup`] in all earlier lives, which the caller adds.
    pub set_ups: Vec<SetUpFiles>,
}

impl MachineSpec {
    pub(super) fn container(&self) -> Option<Arc<Container>> {
        self.tenant.container.clone()
    }

    fn owner(&self) -> Owner {
        if self.tenant.is_root { Owner::ROOT } else { Owner::USER }
    }

    fn initial_files(&self, boot: &Boot) -> FileSystem {
        let situation = boot.situation;
        if let Some(container) = self.container() {
            return container.initial_files(situation);
        }
        let Tenant { files, copies, .. } = &self.tenant;
        let tmpfs = situation.has(Behaviour::SharedMemoryFolder).then(|| ("/run/shm/".into(), String::new()));
        let mut files = FileSystem::new(&[files, tmpfs.as_slice()].concat(), self.owner(), situation);
        files.add_initial(copies.iter().map(|copy| (&*copy.path, &*copy.contents)));
        for copy in copies.iter() {
            files.prepare(&copy.path, |inode| inode.attributes.mode = copy.mode);
        }
        for path in ["/", "/etc", "/run", "/tmp"] {
            files.merge(path);
        }
        for path in ["/run", "/run/shm"] {
            files.prepare(path, |inode| inode.is_volatile = true);
        }
        files.prepare("/run/shm", |inode| inode.attributes.mode = 0o1777);
        files
    }
}

impl Kernel {
    /// Whether the run follows this rule.
    pub fn has(&self, behaviour: Behaviour) -> bool {
        self.files.behaviours().has(behaviour)
    }

    /// Boots a kernel. `remains` are those of the host's previous one.
    #[must_use]
    pub fn boot(machine: MachineSpec, boot: Boot, remains: Remains) -> Self {
        let mut files = machine.initial_files(&boot);
        files.load(&boot.journal, &remains.set_ups);
        // If the simulator's disk has lost earlier records, or has been wiped, these are lost too.
        if files.position() == remains.position {
            files.load(&remains.records.iter().map(|record| record.value.clone()).collect::<Vec<_>>(), &[]);
            files.journal = remains.records;
        }
        let losses = files.mount(boot.situation.ending, boot.power_cut_seed);
        let mut rng = boot.rng;
        let mut kernel = Self {
            network: Network::new(machine.number, machine.hosts, Rng::new(rng.next_u64())),
            entropy: Rng::new(rng.next_u64()),
            scheduler: Scheduler::new(&mut rng),
            boot_id: rng.next_u64(),
            machine,
            files,
            clocks: Clocks::default(),
            threads: Table::default(),
            processes: Table::default(),
            watched: Default::default(),
            safeguards: Default::default(),
            disk_full_until: 0,
            store_scans: Default::default(),
            first_pid: 0,
            last_id: 0,
            open: Default::default(),
            inodes: Table::default(),
            timers: Table::default(),
            ipc: Default::default(),
            sharing: Default::default(),
            omissions: Default::default(),
            privileges: Privileges::default(),
            isolation: None,
            reports: None,
            losses,
            exits: Vec::new(),
            refusal: remains.refusal,
            call_log: None,
        };
        kernel.sharing.power_cut = (boot.situation.ending == Ending::PowerCut).then_some(boot.power_cut_seed);
        kernel.sharing.powerless = boot.situation.powerless;
        kernel.network.addresses = kernel.machine.tenant.addresses.clone();
        if kernel.machine.tenant.has_jitter {
            kernel.scheduler.jitter = Some(Jitter::draw(&mut rng));
            kernel.scheduler.priorities = kernel.has(Behaviour::ThreadPriorities).then(|| Priorities::draw(&mut rng));
        }
        kernel
    }

    /// Sets the capabilities of the commands that start from now on.
    pub fn set_privileges(&mut self, privileges: Privileges) {
        self.privileges = privileges;
    }

    /// Starts a [name server](crate::net::NAME_SERVER) that knows these addresses and names.
    pub fn serve_names(&mut self, names: Arc<[(IpAddr, String)]>) {
        self.network.names = names;
    }

    /// Executes a command in the tracer's new process `pid`.
    ///
    /// # Errors
    /// Those of execve(2).
    pub fn start_command(
        &mut self,
        guest: &mut dyn Guest,
        pid: Pid,
        command: &[String],
        environment: &[String],
    ) -> Result<(), Errno> {
        if self.processes.is_empty() {
            self.files.reset_tmpfs();
        }
        self.add_command_process(pid);
        if self.isolation.is_some() {
            self.lead_container(pid);
        }
        self.execute(guest, pid, command, environment)
    }

    /// Returns an id for a new process, which is `least` if the host has had none.
    #[must_use]
    pub fn free_pid(&self, least: Pid) -> Pid {
        least.max(self.last_id + 1)
    }

    /// Like [`Kernel::start_command`], for a job: a command that runs beside the host's own, without any input.
    ///
    /// # Errors
    /// Those of execve(2). The process has then ended.
    pub fn start_job(
        &mut self,
        guest: &mut dyn Guest,
        pid: Pid,
        command: &[String],
        environment: &[String],
    ) -> Result<(), Errno> {
        self.add_process(pid);
        // The id before its own may be that of one of the server's groups.
        (self.processes[pid].group, self.processes[pid].session) = (pid, pid);
        if self.isolation.is_some() {
            self.processes[pid].parent = OUTSIDE;
        }
        self.open_standard_streams(pid, false, JOB_STREAMS);
        self.execute(guest, pid, command, environment).inspect_err(|_| _ = self.end_process(guest, pid, 0))
    }

    fn execute(
        &mut self,
        guest: &mut dyn Guest,
        pid: Pid,
        command: &[String],
        environment: &[String],
    ) -> Result<(), Errno> {
        let bytes = |words: &[String]| words.iter().map(|word| word.as_bytes().to_vec()).collect::<Vec<_>>();
        let mut cx = Context::new(self, guest, pid, pid);
        let mut path = command.first().ok_or(ENOENT)?.clone();
        if let Some(container) = cx.kernel.machine.container() {
            cx.enter(&container).map_err(Error::errno)?;
            path = cx.search_path(&path, environment).map_err(Error::errno)?;
        }
        let path = path.as_bytes();
        let place = cx.find(Fd::HERE, path, AtFlags::empty());
        place.and_then(|place| cx.exec(place, path, bytes(command), bytes(environment))).map_err(Error::errno)
    }

    fn home(&self) -> Node {
        self.files.lookup(ROOT, HOME.as_bytes()).unwrap_or(ROOT)
    }

    pub(super) fn add_command_process(&mut self, pid: Pid) {
        self.first_pid = pid;
        self.add_process(pid);
        self.open_standard_streams(pid, true, [1, 2]);
    }

    fn add_process(&mut self, pid: Pid) {
        let directory = self.home();
        self.last_id = pid;
        let process = Process::first(
            pid,
            Credentials::new(self.machine.owner(), self.privileges),
            directory,
            self.clocks.monotonic,
        );
        for place in process.places() {
            self.hold(&place);
        }
        self.processes.insert(pid, process);
        self.threads.insert(pid, Thread::new(pid, 0));
    }

    /// Draws the further choices of the scheduler and the network from another stream.
    pub fn reseed_choices(&mut self, rng: &mut Rng) {
        self.network.rng = Rng::new(rng.next_u64());
        self.scheduler.reseed(rng);
    }

    /// Draws the further random numbers that programs ask for from another stream.
    pub fn reseed_entropy(&mut self, rng: Rng) {
        self.entropy = rng;
    }

    /// Whether [`Kernel::take_remains`] could find anything.
    #[must_use]
    pub fn may_leave_remains(&self) -> bool {
        let mut dirty =
            self.inodes.iter().filter(|(_, it)| it.mirror.as_ref().is_some_and(|mirror| mirror.may_be_dirty));
        dirty.any(|(node, _)| self.files.inode(*node).links > 0)
    }

    /// Ends a kernel whose host has gone down. Stores to a mapped file make no system call, so they are found only now.
    #[must_use]
    pub fn take_remains(&mut self, guest: &mut dyn Guest) -> Remains {
        let position = self.files.position();
        self.write_back_all(guest);
        Remains {
            position,
            records: std::mem::take(&mut self.files.journal),
            refusal: self.refusal,
            set_ups: Vec::new(),
        }
    }
}
