//! The hosts of one run, on the thread that traces them. An activation goes in, and its effects come out.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_core::coverage::hash;
use rumormill_core::{Rng, Wire};
use rumormill_host::Errno;
use rumormill_host::fs::{FileSystem, Record};
use rumormill_host::linux::{self, Kernel, NewThread, Process, Step, Stop, Tracer};
use rumormill_host::net::Packet;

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
    },
    Packet(u32, Packet),
    /// Text for the standard input.
    Text(String),
    Timer,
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
    pub has_exited: bool,
    /// How the program has failed.
    pub failure: Option<String>,
}

pub(super) struct Machines {
    pub programs: Arc<Programs>,
    pub progress: Arc<Progress>,
    pub hosts: BTreeMap<u32, Machine>,
}

pub(super) struct Machine {
    kernel: Kernel,
    program: Program,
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
    /// Returns the effects, or why the run cannot be simulated.
    pub fn activate(
        &mut self,
        activation: Activation,
        fault_point: &mut dyn FnMut(&str) -> bool,
    ) -> Result<Effects, String> {
        let (Activation { host: number, monotonic, realtime, input }, mut effects) = (activation, Effects::default());
        if let Input::Boot { host, hosts, rng, journal } = &input {
            self.hosts.remove(&number);
            let machine = self.boot(number, (host, *hosts), rng.clone(), journal, &mut effects)?;
            self.hosts.insert(number, machine);
        }
        let Some(Machine { kernel, program }) = self.hosts.get_mut(&number) else { return Ok(effects) };
        kernel.set_clocks(monotonic, realtime);
        program.tracees.counter = program.tracees.counter.max(kernel.clock(nix::libc::CLOCK_MONOTONIC));
        let mut running = Running { program, fault_point, is_line_too_long: false };
        let input = match input {
            Input::Boot { host, hosts, mut rng, journal } => hash(&(number, host, hosts, rng.next_u64(), journal)),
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
            Input::Kill => {
                kernel.kill_all(&mut running);
                kernel.files.sync(None);
                1
            }
        };
        let (result, Running { program, is_line_too_long, .. }) = (kernel.run(&mut running), running);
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
        (effects.lines, effects.has_exited) = (std::mem::take(&mut program.lines), kernel.has_exited());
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
        &self,
        number: u32,
        (host, hosts): (&Host, u32),
        mut rng: Rng,
        journal: &[Vec<u8>],
        effects: &mut Effects,
    ) -> Result<Machine, String> {
        let (id, mut files) = (1000 * number, FileSystem::replay(&host.files, journal));
        if self.programs.has_power_cuts {
            effects.losses = files.cut_power(rng.next_u64());
        }
        let real = start(&host.command, &host.environment)?;
        let tracees = Tracees::new(real, id, Rng::new(rng.next_u64()), Arc::clone(&self.progress));
        let tracees = tracees.map_err(|error| format!("cannot be traced: {}", error.desc()))?;
        let (name, has_disk_errors) = (host.name.clone(), self.programs.has_disk_errors);
        let machine = linux::Machine { number, hosts, name, first_descriptor: FIRST_DESCRIPTOR, has_disk_errors };
        let kernel = Kernel::new(machine, files, rng, NewThread { id, exit_word: 0 }).for_programs();
        let (partial, lines) = Default::default();
        Ok(Machine { kernel, program: Program { tracees, inputs: 0, calls: 0, partial, lines } })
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
