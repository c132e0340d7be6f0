//! The hosts of one run, on the thread that traces them. An activation goes in, and its outcome comes out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use nix::errno::Errno;
use rumormill_core::Wire;
use rumormill_core::coverage::hash;
use rumormill_kernel::driver::{Boot, Clocks, Effects, Input};
use rumormill_kernel::linux::{self, Kernel, Stop, Tenant};

use super::guest::{Program, Running};
use super::policy::{Fate, Restart};
use super::programs::{Host, Programs};
use super::runner::Progress;

/// The maximum length of a program's unread input.
const INPUT_BYTES_MAX: usize = 256 << 20;

/// The maximum number of activations whose outcomes are kept for comparison.
const OUTCOMES_MAX: usize = 1 << 21;

/// Each start of a host has its own process ids, until they would exceed Linux's limit of 2^22.
const IDS_PER_HOST: u32 = 1000;
const IDS_PER_START: u32 = 10_000;
const STARTS_MAX: u32 = 390;

pub(super) struct Activation {
    pub host: u32,
    pub clocks: Clocks,
    pub cause: Cause,
}

pub(super) enum Cause {
    Boot {
        host: Box<Host>,
        hosts: u32,
        boot: Boot,
    },
    /// Starts the command again, on a machine that has stayed up.
    Restart,
    Input(Input),
}

#[derive(Default)]
pub(super) struct Outcome {
    pub effects: Effects,
    /// The lines of the standard output (1) and error (2).
    pub lines: Vec<(u8, String)>,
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
    programs: Arc<Programs>,
    progress: Arc<Progress>,
    hosts: BTreeMap<u32, Machine>,
    /// How often each host has started its command.
    starts: BTreeMap<u32, u32>,
    servers: BTreeSet<u32>,
}

struct Machine {
    host: Host,
    kernel: Kernel,
    program: Program,
    fate: Fate,
    /// In a run of release 0.1.2, only the first process is judged, process ids repeat, and a kill syncs.
    is_of_0_1_2: bool,
}

impl Machines {
    pub fn new(programs: Arc<Programs>, progress: Arc<Progress>) -> Self {
        Self { programs, progress, hosts: BTreeMap::new(), starts: BTreeMap::new(), servers: BTreeSet::new() }
    }

    /// Returns the outcome, or why the run cannot be simulated.
    pub fn activate(
        &mut self,
        activation: Activation,
        fault_point: &mut dyn FnMut(&str) -> bool,
    ) -> Result<Outcome, String> {
        let Activation { host: number, clocks, cause } = activation;
        let input = match cause {
            Cause::Boot { host, hosts, boot } => {
                self.boot(number, *host, hosts, boot);
                None
            }
            Cause::Restart => None,
            Cause::Input(input) => Some(input),
        };
        let Some(machine) = self.hosts.get_mut(&number) else { return Ok(Outcome::default()) };
        machine.set_clocks(clocks);
        if input.is_none() {
            let starts = self.starts.entry(number).or_default();
            machine.start(IDS_PER_HOST * number + *starts % STARTS_MAX * IDS_PER_START)?;
            *starts += u32::from(!machine.is_of_0_1_2);
        }
        let mut outcome = Outcome::default();
        match machine.run(input.unwrap_or(Input::Time), fault_point, &mut outcome) {
            Err(Stop::Unsupported(address)) if self.progress.is_stuck.load(Relaxed) => {
                return Err(format!(
                    "has run for {:?} without a system call, and is at the address {address}. Another thread gets its \
                     turn only at a system call, or in a loop that changes nothing. If it is only slow, raise `timeout` \
                     in the experiment",
                    self.programs.timeout
                ));
            }
            Err(Stop::Unsupported(what)) => return Err(format!("used {what}, which is not simulated")),
            Err(Stop::Failed(why)) => outcome.failure = Some(why),
            Ok(()) => {}
        }
        machine.collect(&mut outcome)?;
        self.servers.extend(machine.kernel.has_served().then_some(number));
        outcome.has_served = self.servers.contains(&number);
        let inputs = machine.program.inputs;
        self.compare_with_earlier_runs(inputs, outcome.calls, clocks)?;
        if outcome.failure.is_some() {
            self.hosts.remove(&number);
        }
        Ok(outcome)
    }

    fn compare_with_earlier_runs(&self, inputs: u64, calls: u64, clocks: Clocks) -> Result<(), String> {
        let mut outcomes = self.programs.outcomes();
        if outcomes.len() >= OUTCOMES_MAX {
            outcomes.clear();
        }
        if *outcomes.entry(inputs).or_insert(calls) == calls {
            return Ok(());
        }
        Err(format!(
            "has diverged at {:.6} s: after the same inputs as in an earlier run, its system calls or its output \
             differ. It may use the CPU's random instructions (rdrand, rdseed), or read a real file that changes",
            clocks.monotonic as f64 / 1e9
        ))
    }

    fn boot(&mut self, number: u32, host: Host, hosts: u32, boot: Boot) {
        let remains = self.hosts.remove(&number).map(|Machine { kernel, mut program, .. }| {
            kernel.into_remains(&mut Running { program: &mut program, fault_point: &mut |_| false })
        });
        let remains = remains.unwrap_or_default();
        let is_of_0_1_2 = boot.situation.file_system.is_none();
        let mut files = host.files.clone();
        if !is_of_0_1_2 {
            files.extend(host.system_files.iter().cloned());
        }
        let machine = linux::Machine {
            number,
            hosts,
            name: host.name.clone(),
            disk_bytes: host.disk_bytes,
            has_disk_errors: self.programs.has_disk_errors,
            tenant: Tenant::Programs { files, is_root: host.is_root },
        };
        let mut program = Program::new(Arc::clone(&self.progress));
        let stored: Vec<_> = remains.records.iter().map(|record| &record.value).collect();
        let randomness = (boot.power_cut_seed, boot.rng.clone().next_u64());
        program.inputs = hash(&(number, &host, hosts, randomness, &boot.journal, stored, boot.situation));
        let kernel = Kernel::boot(machine, boot, remains);
        self.hosts.insert(number, Machine { host, kernel, program, fate: Fate::default(), is_of_0_1_2 });
    }
}

impl Machine {
    fn set_clocks(&mut self, clocks: Clocks) {
        self.kernel.set_clocks(clocks);
        let [_, monotonic] = self.kernel.shown_clocks();
        let counter = &mut self.program.tracees.processor.counter;
        *counter = monotonic.max(*counter);
        self.program.inputs = hash(&(self.program.inputs, clocks));
    }

    fn start(&mut self, pid: u32) -> Result<(), String> {
        let Self { host: Host { command, environment, .. }, kernel, program, fate, .. } = self;
        *fate = Fate::default();
        program.inputs = hash(&(program.inputs, pid));
        program.tracees.start(pid)?;
        let mut guest = Running { program, fault_point: &mut |_| false };
        kernel.start_command(&mut guest, pid, command, environment).map_err(|errno| {
            let why = Errno::from_raw(errno).desc();
            format!("cannot execute {}: {why}. A script needs a first line such as #!/bin/sh", command[0])
        })
    }

    fn run(
        &mut self,
        input: Input,
        fault_point: &mut dyn FnMut(&str) -> bool,
        outcome: &mut Outcome,
    ) -> Result<(), Stop> {
        let Self { host: Host { policy, .. }, kernel, program, fate, is_of_0_1_2 } = self;
        let content = match &input {
            Input::Packet(from, packet) => hash(&(from, packet.measure().hash)),
            Input::Text(text) => hash(text),
            _ => 0,
        };
        program.inputs = hash(&(program.inputs, std::mem::discriminant(&input), content));
        fate.is_stopping |= matches!(input, Input::Terminate | Input::Kill);
        if *is_of_0_1_2 && matches!(input, Input::Kill) {
            kernel.sync();
        }
        let mut guest = Running { program, fault_point };
        kernel.run(&mut guest, input)?;
        if *is_of_0_1_2 {
            let failed = kernel.take_exits().into_iter().find(|exit| exit.fails_the_command());
            return failed.map_or(Ok(()), |exit| Err(Stop::Failed(exit.to_string())));
        }
        for exit in kernel.take_exits() {
            let has_failed = exit.crash_signal().is_some() || exit.fails_the_command() && !fate.is_stopping;
            fate.has_failed |= has_failed;
            match policy.failure(exit, fate.is_stopping) {
                Some(why) => _ = outcome.failure.get_or_insert(why),
                None => outcome.accepted.extend(has_failed.then(|| exit.to_string())),
            }
            // As under systemd, the other processes of a service do not outlive the failure of its main one.
            if exit.fails_the_command() && !fate.is_stopping && policy.restart != Restart::No {
                kernel.run(&mut guest, Input::Kill)?;
            }
        }
        Ok(())
    }

    /// Adds what the host has done, unless that exceeds a limit.
    fn collect(&mut self, outcome: &mut Outcome) -> Result<(), String> {
        let Self { kernel, program, fate, .. } = self;
        program.excess.take().map_or(Ok(()), Err)?;
        if kernel.unread_input() > INPUT_BYTES_MAX {
            return Err(format!("has left {} MiB of its input unread", INPUT_BYTES_MAX >> 20));
        }
        fate.has_ended = kernel.has_exited();
        if fate.has_ended && !fate.is_stopping {
            program.end_lines();
        }
        outcome.fate = *fate;
        outcome.effects = kernel.take_effects();
        outcome.lines = std::mem::take(&mut program.lines);
        let Effects { packets, journal, deadline, .. } = &outcome.effects;
        let packets: Vec<_> = packets.iter().map(|(to, packet)| (to, packet.measure().hash)).collect();
        let records: Vec<_> = journal.iter().map(|record| &record.value).collect();
        program.calls = hash(&(program.calls, &outcome.lines, packets, records, deadline));
        outcome.calls = program.calls;
        Ok(())
    }
}
