//! The hosts of one run, on the thread that traces them. An activation goes in, and its effects come out.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_core::coverage::hash;
use rumormill_core::plan::{Ending, Situation};
use rumormill_core::{Rng, Wire};
use rumormill_host::Errno;
use rumormill_host::fs::{FileSystem, Record};
use rumormill_host::linux::{self, Kernel, NewThread, Process, Step, Stop, Tracer};
use rumormill_host::net::Packet;

use super::policy::{Fate, Policy, Restart};
use super::programs::{Host, Programs};
use super::runner::Progress;
use super::start::{FIRST_DESCRIPTOR, start};
use super::tracees::Tracees;

/// The maximum length of a line of output, and of a program's unread input.
const LINE_BYTES_MAX: usize = 16 << 20;
const INPUT_BYTES_MAX: usize = 256 << 20;

/// The maximum number of activations whose outcomes are kept for comparison.
const OUTCOMES_MAX: usize = 1 << 21;

const PAGE_BYTES: u64 = 4096;

/// Each start of a host has its own process ids, until they would exceed Linux's limit of 2^22.
const IDS_PER_START: u32 = 10_000;
const STARTS_MAX: u32 = 390;

pub(super) struct Activation {
    pub host: u32,
    pub monotonic: u64,
    pub realtime: u64,
    pub input: Input,
}

pub(super) enum Input {
    Boot {
        host: Host,
        hosts: u32,
        rng: Rng,
        journal: Vec<Vec<u8>>,
        situation: Situation,
    },
    /// Starts the command again, on a machine that has stayed up.
    Restart {
        host: Host,
        hosts: u32,
        rng: Rng,
    },
    Packet(u32, Packet),
    /// Text for the standard input.
    Text(String),
    Timer,
    /// Sends `SIGTERM` to all processes.
    Terminate,
    Kill,
}

#[derive(Default)]
pub(super) struct Effects {
    pub losses: Vec<String>,
    /// The lines of the standard output (1) and error (2).
    pub lines: Vec<(u8, String)>,
    pub journal: Vec<Record>,
    pub packets: Vec<(u32, Packet)>,
    pub deadline: Option<u64>,
    /// A hash of the host's system calls and output so far.
    pub calls: u64,
    pub fate: Fate,
    /// The ends of processes that the host's policy accepts, although they are failures.
    pub accepted: Vec<String>,
    /// Whether the host has been a server at some time in the run.
    pub has_served: bool,
    /// How the program has failed.
    pub failure: Option<String>,
}

pub(super) struct Machines {
    pub programs: Arc<Programs>,
    pub progress: Arc<Progress>,
    hosts: BTreeMap<u32, Machine>,
    /// How often each host has started its command.
    starts: BTreeMap<u32, u32>,
    servers: BTreeSet<u32>,
}

pub(super) struct Machine {
    kernel: Kernel,
    program: Program,
    /// `None` in a run of release 0.1.2, where the kernel judges the first process and no other.
    policy: Option<Policy>,
    fate: Fate,
}

struct Program {
    tracees: Tracees,
    /// Hashes of all that has gone in, and of all that it has done.
    inputs: u64,
    calls: u64,
    /// The incomplete last line of each stream.
    partial: [Vec<u8>; 2],
    lines: Vec<(u8, String)>,
}

impl Machines {
    pub fn new(programs: Arc<Programs>, progress: Arc<Progress>) -> Self {
        Self { programs, progress, hosts: BTreeMap::new(), starts: BTreeMap::new(), servers: BTreeSet::new() }
    }

    /// Returns the effects, or why the run cannot be simulated.
    pub fn activate(
        &mut self,
        activation: Activation,
        fault_point: &mut dyn FnMut(&str) -> bool,
    ) -> Result<Effects, String> {
        let (Activation { host: number, monotonic, realtime, input }, mut effects) = (activation, Effects::default());
        match &input {
            Input::Boot { host, hosts, rng, journal, situation } => {
                self.boot(number, (host, *hosts), rng.clone(), journal, *situation, &mut effects)?;
            }
            Input::Restart { host, hosts, rng } => self.restart(number, (host, *hosts), rng.clone())?,
            _ => {}
        }
        let Some(Machine { kernel, program, policy, fate }) = self.hosts.get_mut(&number) else { return Ok(effects) };
        kernel.set_clocks(monotonic, realtime);
        program.tracees.counter = program.tracees.counter.max(kernel.clock(nix::libc::CLOCK_MONOTONIC));
        let mut running = Running { program, fault_point, is_line_too_long: false };
        let input = match input {
            Input::Boot { host, hosts, mut rng, journal, situation } => {
                hash(&(number, host, hosts, rng.next_u64(), journal, situation))
            }
            Input::Restart { mut rng, .. } => rng.next_u64(),
            Input::Packet(from, packet) => {
                let input = hash(&(from, packet.measure().hash));
                kernel.network.receive(from, packet);
                input
            }
            Input::Text(text) if kernel.input(text.as_bytes()) > INPUT_BYTES_MAX => {
                return Err(format!("has left {} MiB of its input unread", INPUT_BYTES_MAX >> 20));
            }
            Input::Text(text) => hash(&text),
            Input::Timer => 0,
            Input::Terminate => {
                fate.is_stopping = true;
                kernel.terminate_all(&mut running);
                2
            }
            Input::Kill => {
                fate.is_stopping = true;
                kernel.kill_all(&mut running);
                policy.is_none().then(|| kernel.files.sync(None));
                1
            }
        };
        let mut result = kernel.run(&mut running);
        for (exit, policy) in kernel.take_exits().into_iter().filter_map(|exit| Some((exit, (*policy)?))) {
            let has_failed = exit.crash_signal().is_some() || exit.fails_the_command() && !fate.is_stopping;
            fate.has_failed |= has_failed;
            match policy.failure(exit, fate.is_stopping) {
                Some(why) => _ = effects.failure.get_or_insert(why),
                None => effects.accepted.extend(has_failed.then(|| exit.to_string())),
            }
            // As under systemd, the other processes of a service do not outlive the failure of its main one.
            if exit.fails_the_command() && !fate.is_stopping && policy.restart != Restart::No && result.is_ok() {
                kernel.kill_all(&mut running);
                result = kernel.run(&mut running);
            }
        }
        let Running { program, is_line_too_long, .. } = running;
        match result {
            Err(Stop::Unsupported(address)) if self.progress.is_stuck.load(Relaxed) => {
                return Err(format!(
                    "has run for {:?} without a system call, and is at the address {address}. Its threads are switched \
                     only at system calls, so one that spins until another acts never ends. If it is only slow, raise \
                     `timeout` in the experiment",
                    self.programs.timeout
                ));
            }
            _ if is_line_too_long => return Err(format!("printed a line of more than {} MiB", LINE_BYTES_MAX >> 20)),
            Ok(deadline) => effects.deadline = deadline,
            Err(Stop::Failed(why)) => effects.failure = Some(why),
            Err(Stop::Unsupported(what)) => return Err(format!("used {what}, which is not simulated")),
        }
        (effects.journal, effects.packets) =
            (std::mem::take(&mut kernel.files.journal), std::mem::take(&mut kernel.network.outbox));
        fate.has_ended = kernel.has_exited();
        (effects.lines, effects.fate) = (std::mem::take(&mut program.lines), *fate);
        self.servers.extend(kernel.network.has_served().then_some(number));
        effects.has_served = self.servers.contains(&number);
        let packets: Vec<_> = effects.packets.iter().map(|(to, packet)| (to, packet.measure().hash)).collect();
        let records: Vec<_> = effects.journal.iter().map(|record| &record.value).collect();
        program.calls = hash(&(program.calls, &effects.lines, packets, records, effects.deadline));
        (program.inputs, effects.calls) = (hash(&(program.inputs, monotonic, realtime, input)), program.calls);

        let mut outcomes = self.programs.outcomes();
        if outcomes.len() >= OUTCOMES_MAX {
            outcomes.clear();
        }
        if *outcomes.entry(program.inputs).or_insert(program.calls) != program.calls {
            return Err(format!(
                "has diverged at {:.6} s: after the same inputs as in an earlier run, its system calls or its output \
                 differ. It may use the CPU's random instructions (rdrand, rdseed), or read a real file that changes",
                monotonic as f64 / 1e9
            ));
        }
        drop(outcomes);
        if effects.failure.is_some() {
            self.hosts.remove(&number);
        }
        Ok(effects)
    }

    fn boot(
        &mut self,
        number: u32,
        (host, hosts): (&Host, u32),
        mut rng: Rng,
        journal: &[Vec<u8>],
        situation: Situation,
        effects: &mut Effects,
    ) -> Result<(), String> {
        self.hosts.remove(&number);
        let (ending, seed) =
            if self.programs.has_power_cuts { (situation.ending, rng.next_u64()) } else { (Ending::Kill, 0) };
        let (files, losses) = FileSystem::mount(&host.files, journal, Situation { ending, ..situation }, seed);
        effects.losses = losses;
        let machine = self.start(number, (host, hosts), rng, files, situation.file_system.map(|_| host.policy))?;
        self.hosts.insert(number, machine);
        Ok(())
    }

    fn restart(&mut self, number: u32, host: (&Host, u32), rng: Rng) -> Result<(), String> {
        let Some(Machine { kernel, program, policy, .. }) = self.hosts.remove(&number) else { return Ok(()) };
        let mut machine = self.start(number, host, rng, kernel.files, policy)?;
        machine.kernel.network = kernel.network;
        machine.program.inputs ^= program.inputs;
        self.hosts.insert(number, machine);
        Ok(())
    }

    /// Starts a host's command under a new kernel.
    fn start(
        &mut self,
        number: u32,
        (host, hosts): (&Host, u32),
        mut rng: Rng,
        files: FileSystem,
        policy: Option<Policy>,
    ) -> Result<Machine, String> {
        let starts = self.starts.entry(number).or_default();
        let id = 1000 * number + *starts % STARTS_MAX * IDS_PER_START;
        *starts += u32::from(policy.is_some());
        let real = start(&host.command, &host.environment)?;
        let tracees = Tracees::new(real, id, Rng::new(rng.next_u64()), Arc::clone(&self.progress));
        let tracees = tracees.map_err(|error| format!("cannot be traced: {}", error.desc()))?;
        let (name, has_disk_errors) = (host.name.clone(), self.programs.has_disk_errors);
        let machine = linux::Machine { number, hosts, name, first_descriptor: FIRST_DESCRIPTOR, has_disk_errors };
        let kernel = Kernel::new(machine, files, rng, NewThread { id, exit_word: 0 }).for_programs();
        let kernel = if policy.is_some() { kernel.reporting_exits() } else { kernel };
        let (partial, lines, fate) = Default::default();
        Ok(Machine { kernel, program: Program { tracees, inputs: id.into(), calls: 0, partial, lines }, policy, fate })
    }
}

/// A program during an activation.
struct Running<'a> {
    program: &'a mut Program,
    fault_point: &'a mut dyn FnMut(&str) -> bool,
    is_line_too_long: bool,
}

impl Process for Running<'_> {
    fn resume(&mut self, thread: u32, result: i64) -> Step {
        match self.program.tracees.resume(thread, result) {
            Ok((step, place)) => {
                let number = if let Step::Call(call) = step { call.0 } else { -1 };
                self.program.calls = hash(&(self.program.calls, thread, result, number, place));
                step
            }
            Err(error) => Step::Unsupported(format!("a process that could not be traced ({})", error.desc())),
        }
    }

    fn read(&self, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        self.program.tracees.memory()?.read_exact_at(buffer, address).or(Err(nix::libc::EFAULT))
    }

    fn string(&self, address: u64, limit: usize) -> Result<Vec<u8>, Errno> {
        let (mut text, mut chunk) = (Vec::new(), [0; 256]);
        while text.len() < limit {
            let start = address + text.len() as u64;
            let chunk = &mut chunk[..(PAGE_BYTES - start % PAGE_BYTES).min(256) as usize];
            self.read(start, chunk)?;
            text.extend(chunk.iter().take_while(|byte| **byte != 0));
            if chunk.contains(&0) {
                break;
            }
        }
        Ok(text)
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        self.program.tracees.memory()?.write_all_at(bytes, address).or(Err(nix::libc::EFAULT))
    }

    fn fault_point(&mut self, name: &str) -> bool {
        let fires = (self.fault_point)(name);
        self.program.inputs = hash(&(self.program.inputs, fires));
        fires
    }

    fn output(&mut self, stream: u8, text: &[u8]) {
        let partial = &mut self.program.partial[usize::from(stream == 2)];
        for part in text.split_inclusive(|byte| *byte == b'\n') {
            self.is_line_too_long |= partial.len() + part.len() > LINE_BYTES_MAX;
            partial.extend(part.iter().filter(|_| !self.is_line_too_long));
            if part.ends_with(b"\n") {
                self.program.lines.push((stream, String::from_utf8_lossy(partial.trim_ascii_end()).into()));
                partial.clear();
            }
        }
    }

    fn tracer(&mut self) -> Option<&mut dyn Tracer> {
        Some(&mut self.program.tracees)
    }
}
