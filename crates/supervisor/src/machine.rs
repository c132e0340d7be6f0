//! One life of a host: its kernel and its processes. An activation goes in, and its outcome comes out.

pub(crate) mod activation;
pub(crate) mod function_sites;
pub(crate) mod guest;
pub(crate) mod harness;
mod inspect;
pub(crate) mod job;
pub(crate) mod preemption;
pub(crate) mod sdk;
pub(crate) mod template;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use nix::errno::Errno;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::hash;
use rumormill_core::facts::{Refusal, STUCK};
use rumormill_core::{Rng, Wire};
use rumormill_kernel::driver::{Clocks, Effects, Input};
use rumormill_kernel::linux::{INIT, JOB_STREAMS, Kernel, Pid, Stop};

use crate::deployment::HostSpec;
use crate::deployment::declared::Ready;
use crate::deployment::policy::{Fate, Policy, Restart};
use crate::reuse::cache::Key;
use crate::reuse::divergence::Mark;
use crate::reuse::snapshot_cache::SnapshotCache;
use crate::reuse::tape::Processes;
use crate::roles::hosted::Code;
use crate::tracer::{FrozenProcesses, LockChoice, Tracees};
use activation::{Activation, Answer, Birth, Breakdown, Cause, Outcome, Question};
use guest::{Program, Running};
use harness::{Harness, Role};
use job::{ENDING_SIGNALS, Job, JobEnd, Purpose};
use preemption::KnownLoops;
use template::Template;

/// The maximum length of a program's unread input.
const INPUT_BYTES_MAX: usize = 256 << 20;

/// How often a host of a stress run stops at its switch points before any is removed. After that, a process stops at
/// most as often at the locks of one file: it has many points for a while, or few for long.
const LOCK_PASSES: u32 = 4096;

pub(crate) struct Machine {
    state: State,
    processes: Processes,
}

pub(crate) struct Snapshot {
    state: State,
    image: FrozenProcesses,
}

/// All of a machine that a snapshot can simply clone.
#[derive(Clone)]
struct State {
    host: Rc<HostSpec>,
    kernel: Kernel,
    program: Program,
    fate: Fate,
    /// The least id of a job.
    first_pid: Pid,
    /// How often its command has started.
    starts: u32,
    jobs: BTreeMap<Pid, Job>,
    is_first_life: bool,
    /// What each start of the host's command is forked from.
    template: Option<Rc<Template>>,
}

fn interrupt(jobs: &mut BTreeMap<Pid, Job>) -> impl Iterator<Item = (Job, JobEnd)> {
    std::mem::take(jobs).into_values().map(|job| (job, JobEnd::Interrupted))
}

impl Snapshot {
    pub fn name(&self) -> &str {
        &self.state.host.name
    }

    pub fn restore(&self) -> nix::Result<Machine> {
        Ok(Machine { state: self.state.clone(), processes: Processes::new(self.image.thaw()?, None) })
    }
}

impl Machine {
    /// Boots a kernel, whose command has yet to be started.
    pub fn boot(
        Birth { host, boot, remains, own_seed, pid, watch, .. }: Birth,
        tracees: Tracees,
        tapes: Option<Rc<SnapshotCache>>,
    ) -> Self {
        let behaviours = boot.situation.behaviours();
        let is_first_life = boot.situation.incarnation == 0;
        let mut kernel = Kernel::boot(host.machine(behaviours), boot, remains);
        kernel.set_privileges(host.privileges);
        kernel.ignore(host.mutant.clone());
        kernel.serve_names(Arc::clone(&host.names));
        if let Some(container) = host.container.as_ref().filter(|_| behaviours.has(Behaviour::DockerRuntime)) {
            kernel.isolate(container.isolation.clone());
        }
        if let Some(seed) = own_seed {
            kernel.reseed_choices(&mut Rng::new(seed));
        }
        watch.iter().for_each(|watch| watch.begin(&mut kernel));
        let mut program = Program::default();
        program.watch = watch;
        let state = State {
            host: host.into(),
            kernel,
            program,
            first_pid: pid.max(INIT + 1),
            starts: 0,
            jobs: BTreeMap::new(),
            fate: Fate::default(),
            is_first_life,
            template: None,
        };
        Self { state, processes: Processes::new(tracees, tapes) }
    }

    /// Like [`Machine::boot`], for hosted code.
    pub fn boot_hosted(birth: Birth, tracees: Tracees, code: Arc<Code>, template: Option<Rc<Template>>) -> Self {
        let mut harness = Harness::new(Arc::clone(&code), Role::HostSpec);
        if template.is_none() {
            harness.orders.extend(code.greeting.bytes());
        }
        harness.behaviours = birth.boot.situation.behaviours();
        harness.add_order(birth.order.as_deref().unwrap_or_default());
        let mut machine = Self::boot(birth, tracees, None);
        machine.state.template = template;
        machine.state.program = Program::of(Some(harness));
        machine
    }

    pub fn name(&self) -> &str {
        &self.state.host.name
    }

    /// Returns the marks of its steps since the last call.
    pub fn take_marks(&mut self) -> Arc<[Mark]> {
        self.state.program.marks.drain(..).collect()
    }

    pub fn expect_loops(&mut self, loops: &KnownLoops) {
        self.state.program.preemption.known.clone_from(loops);
    }

    /// Returns the loop in which it has got stuck.
    pub fn found_loop(&self) -> Option<(u64, u64)> {
        self.state.program.preemption.found
    }

    pub fn is_first_life(&self) -> bool {
        self.state.is_first_life
    }

    /// Returns a snapshot of at most `budget` bytes with its size, or why there is none.
    pub fn snapshot(&self, budget: usize) -> Result<(Snapshot, usize), String> {
        let kernel_bytes = self.state.kernel.memory_bytes();
        let image = self.processes.real().freeze(budget.saturating_sub(kernel_bytes))?;
        let bytes = kernel_bytes + image.bytes;
        Ok((Snapshot { state: self.state.clone(), image }, bytes))
    }

    /// Returns the outcome, or why the run cannot be simulated. The key stands for all inputs so far.
    pub fn activate(
        &mut self,
        activation: Activation,
        key: Key,
        ask: &mut dyn FnMut(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        let mut outcome = Outcome::default();
        match activation.cause {
            Cause::Reseed(seed) => return Ok(self.reseed(seed)),
            Cause::Interleave(seed) => return Ok(self.interleave(seed)),
            Cause::End => return Ok(self.end()),
            _ => self.set_clocks(activation.clocks),
        }
        self.state.kernel.watch_sites(activation.watched);
        self.state.program.functions.watch(activation.watched);
        self.with_guest(|kernel, guest| kernel.apply_volume_updates(guest, &activation.updates));
        let ends_setup = matches!(activation.cause, Cause::EndSetup);
        let input = self.prepare(activation.cause, &mut outcome)?;
        let result = self.run(input, ask, &mut outcome);
        outcome.updates =
            self.with_guest(|kernel, guest| kernel.take_volume_updates(guest)).into_iter().map(Arc::new).collect();
        let State { kernel, program, .. } = &mut self.state;
        outcome.set_up = ends_setup.then(|| kernel.keep_setup(key.into()));
        outcome.ended_at = kernel.now();
        program.watch.iter().for_each(|watch| watch.pass_on_calls(kernel, activation.clocks));
        match result {
            Err(Stop::Unsupported(what)) => return Err(self.refusal(&what)),
            Err(Stop::Failed(symptom, why)) => outcome.failure = Some(Breakdown { symptom: *symptom, why }),
            Ok(()) => {}
        }
        self.collect(&mut outcome)?;
        Ok(outcome)
    }

    fn with_guest<T>(&mut self, act: impl FnOnce(&mut Kernel, &mut Running<'_>) -> T) -> T {
        let Self { state: State { kernel, program, .. }, processes, .. } = self;
        act(kernel, &mut Running { program, processes, ask: &mut |_| None })
    }

    fn kill_jobs(&mut self, is_meant: impl Fn(&Job) -> bool, outcome: &mut Outcome) {
        for (pid, job) in Vec::from_iter(self.state.jobs.extract_if(.., |_, job| is_meant(job))) {
            self.with_guest(|kernel, guest| kernel.kill_job(guest, pid));
            outcome.ended_jobs.push((job, JobEnd::Interrupted));
        }
    }

    /// Does what a cause asks for, and returns the input with which the kernel then runs.
    fn prepare(&mut self, cause: Cause, outcome: &mut Outcome) -> Result<Input, String> {
        let State { host, kernel, program, fate, jobs, .. } = &mut self.state;
        match cause {
            Cause::Boot(_) | Cause::Reseed(_) | Cause::Interleave(_) | Cause::End => {
                unreachable!("these run no thread")
            }
            // Docker signals only the first process of a container.
            Cause::Input(Input::Terminate) if let Some(container) = &host.container => {
                fate.is_stopping = true;
                kernel.signal_command(container.stop_signal as i32, |pid| jobs.contains_key(&pid));
                self.kill_jobs(|_| true, outcome);
            }
            Cause::Input(input) => return Ok(input),
            Cause::KillJobs(purposes) => self.kill_jobs(|job| purposes.contains(&job.purpose), outcome),
            Cause::SetFrozen(is_frozen) => kernel.set_frozen(is_frozen),
            Cause::EndSetup => return Ok(Input::Kill),
            Cause::Order(order) => {
                program.harness.iter_mut().for_each(|harness| harness.add_order(&order));
                return Ok(Input::Unpark);
            }
            Cause::Restart(pid) => {
                // A container begins its process ids anew, so no job may be left.
                if host.container.is_some() && !kernel.has_exited() {
                    outcome.ended_jobs.extend(interrupt(jobs));
                    _ = self.with_guest(|kernel, guest| kernel.run(guest, Input::Kill));
                }
                self.start(pid)?;
            }
            Cause::Job(job) => self.start_job(job, outcome)?,
            Cause::Signal(signal) => {
                fate.is_signalled |= ENDING_SIGNALS.contains(&signal);
                kernel.signal_command(signal as i32, |pid| jobs.contains_key(&pid));
            }
        }
        Ok(Input::Time)
    }

    fn start_job(&mut self, job: Job, outcome: &mut Outcome) -> Result<(), String> {
        let Self { state: State { host, kernel, program, first_pid, jobs, .. }, processes, .. } = self;
        if matches!(job.purpose, Purpose::Setup) {
            kernel.begin_setup();
        }
        let pid = kernel.free_pid(*first_pid);
        processes.start(pid)?;
        let mut guest = Running { program, processes, ask: &mut |_| None };
        match kernel.start_job(&mut guest, pid, &job.command, &host.environment) {
            Ok(()) => _ = jobs.insert(pid, job),
            Err(errno) => outcome.ended_jobs.push((job, JobEnd::NotStarted(Errno::from_raw(errno).desc()))),
        }
        Ok(())
    }

    fn refusal(&self, what: &str) -> Refusal {
        let setting = self.state.program.harness.as_ref().map(|harness| harness.code.timeout_setting);
        let setting = setting.unwrap_or(self.state.host.timeout_setting);
        match self.processes.real().take_stuck() {
            Some(timeout) => Refusal::Stuck(format!(
                "has run for {timeout:?} {STUCK} {what}. That may be an endless loop, or a long busy wait. \
                 If it is only slow, raise {setting}"
            )),
            None => Refusal::Invalid(format!(
                "used {what}, which is not simulated. Turn that part of the program off, or replace it in the test"
            )),
        }
    }

    fn reseed(&mut self, seed: u64) -> Outcome {
        let mut rng = Rng::new(seed);
        self.state.kernel.reseed_choices(&mut rng);
        self.state.kernel.reseed_entropy(rng);
        self.processes.real();
        Outcome::default()
    }

    fn interleave(&mut self, seed: u64) -> Outcome {
        let mut rng = Rng::new(seed);
        let State { kernel, program, .. } = &mut self.state;
        kernel.keep_switch_points(LOCK_PASSES);
        // Hosted code has had its jitter and its switch points from the start.
        if program.harness.is_none() {
            let passes_max = kernel.interleave(&mut rng);
            let choice = LockChoice { seed: rng.next_u64(), count: (LOCK_PASSES / passes_max).into() };
            // A program checks or copies its own code as it starts, so only hidden breakpoints may be in later ones.
            if crate::has_protection_keys() {
                program.locks = Some(choice);
            } else {
                self.processes.real().break_at_locks_of_all(choice);
            }
        }
        Outcome::default()
    }

    fn end(&mut self) -> Outcome {
        let remains = self.with_guest(|kernel, guest| kernel.take_remains(guest));
        Outcome { calls: hash(&remains), remains, ..Outcome::default() }
    }

    fn set_clocks(&mut self, clocks: Clocks) {
        let State { host, kernel, program, .. } = &mut self.state;
        if host.draws_by_time && kernel.has(Behaviour::DrawsByTime) {
            kernel.draw_by_time(clocks.monotonic);
        }
        kernel.set_clocks(clocks);
        let [_, monotonic] = kernel.shown_clocks();
        program.time.counter = monotonic.max(program.time.counter);
    }

    fn start(&mut self, pid: u32) -> Result<(), String> {
        let Self { state: State { host, kernel, program, fate, starts, template, .. }, processes } = self;
        let HostSpec { command, environment, .. } = &**host;
        *fate = Fate { restarts: *starts, ..Fate::default() };
        *starts += 1;
        program.harness.iter_mut().for_each(|harness| harness.begin());
        match template {
            Some(template) => *processes = Processes::new(template.fork(pid)?, None),
            None => processes.start(pid)?,
        }
        let mut guest = Running { program, processes, ask: &mut |_| None };
        let started = match template {
            Some(template) => kernel.start_child(&mut guest, pid, &command[0], &template.heritage),
            None => kernel.start_command(&mut guest, pid, command, environment),
        };
        started.map_err(|errno| {
            let why = Errno::from_raw(errno).desc();
            let advice = match host.container {
                Some(_) if errno == Errno::ENOENT as i32 => {
                    "Its image lacks that file, or the loader or interpreter that it names; check a script for carriage returns"
                }
                Some(_) if errno == Errno::EACCES as i32 => "Its user must be allowed to execute it; try chmod +x",
                _ => "A script needs a first line such as #!/bin/sh",
            };
            format!("cannot execute {}: {why}. {advice}", command[0])
        })
    }

    fn run(
        &mut self,
        input: Input,
        ask: &mut dyn FnMut(&Question) -> Answer,
        outcome: &mut Outcome,
    ) -> Result<(), Stop> {
        let Self { state: State { host, kernel, program, fate, jobs, .. }, processes, .. } = self;
        fate.is_stopping |= matches!(input, Input::Terminate | Input::Kill);
        if matches!(input, Input::Terminate | Input::Kill) {
            outcome.ended_jobs.extend(interrupt(jobs));
        }
        if !kernel.has(Behaviour::OrderlyStops) && matches!(input, Input::Kill) {
            kernel.sync();
        }
        let mut guest = Running { program, processes, ask };
        kernel.run(&mut guest, input)?;
        if !kernel.is_busy() && guest.program.harness.as_mut().is_some_and(|harness| harness.become_idle()) {
            kernel.run(&mut guest, Input::Unpark)?;
        }
        fate.restart = guest.program.harness.as_ref().and_then(|harness| harness.restart);
        let policy = Policy { restart: host.policy.restart_after(*fate), ..host.policy };
        if !kernel.has(Behaviour::EveryExitIsJudged) {
            let failed = kernel.take_exits().into_iter().find(|exit| exit.fails_the_command());
            outcome.failure = failed.map(|exit| {
                Breakdown::of_exit(exit.status(), guest.program.ends.remove(&exit.pid()), exit.to_string())
            });
            return Ok(());
        }
        for exit in kernel.take_exits() {
            let place = guest.program.ends.remove(&exit.pid());
            if let Some(job) = jobs.remove(&exit.pid()) {
                guest.program.end_lines(JOB_STREAMS);
                outcome.ended_jobs.push((job, JobEnd::Exited(exit.code())));
                continue;
            }
            let has_failed = exit.crash_signal().is_some() || exit.fails_the_command() && !fate.is_stopping;
            fate.has_failed |= has_failed;
            match policy.failure(exit, fate.is_stopping || fate.is_signalled) {
                Some(why) => _ = outcome.failure.get_or_insert(Breakdown::of_exit(exit.status(), place, why)),
                None => outcome.accepted.extend(has_failed.then(|| exit.to_string())),
            }
            // As under systemd, the other processes of a service do not outlive the failure of its main one.
            let ends_service =
                exit.fails_the_command() && !fate.is_stopping && (policy.restart != Restart::No || fate.is_signalled);
            // Those of a container do not outlive its first one at all.
            if ends_service || exit.is_of_command() && host.container.is_some() {
                outcome.ended_jobs.extend(interrupt(jobs));
                kernel.run(&mut guest, Input::Kill)?;
            }
        }
        Ok(())
    }

    /// Adds what the host has done, unless that exceeds a limit.
    fn collect(&mut self, outcome: &mut Outcome) -> Result<(), String> {
        let State { host, kernel, program, fate, .. } = &mut self.state;
        program.excess.take().map_or(Ok(()), Err)?;
        if kernel.unread_input() > INPUT_BYTES_MAX {
            return Err(format!("has left {} MiB of its input unread", INPUT_BYTES_MAX >> 20));
        }
        // A later job does not bring the command back.
        fate.has_ended |= kernel.has_exited();
        if fate.has_ended && !fate.is_stopping {
            program.end_lines([1, 2]);
        }
        outcome.fate = *fate;
        if fate.has_ended || outcome.failure.is_some() || !outcome.ended_jobs.is_empty() {
            outcome.recent_omissions = kernel.recent_omissions();
        }
        outcome.has_served = kernel.has_served();
        outcome.is_listening = match host.ready {
            Some(Ready::Port(port)) => kernel.listens_at(port.get()),
            _ => host.is_client && kernel.awaits_input(),
        };
        if host.container.is_some() {
            outcome.ports = kernel.open_ports();
        }
        outcome.shared_ports = kernel.shared_ports();
        outcome.is_busy = kernel.is_busy();
        outcome.oldest_loop = program.oldest_loop(kernel);
        outcome.may_leave_remains = kernel.may_leave_remains();
        outcome.safeguards = kernel.take_safeguards();
        outcome.effects = kernel.take_effects();
        outcome.lines = std::mem::take(&mut program.lines);
        let Effects { packets, journal, deadline, .. } = &outcome.effects;
        let packets: Vec<_> = packets.iter().map(|(to, packet)| (to, packet.measure().hash)).collect();
        let records: Vec<_> = journal.iter().map(|record| &record.value).collect();
        program.calls = hash(&(program.calls, &outcome.lines, packets, records, deadline));
        if !outcome.updates.is_empty() {
            program.calls = hash(&(program.calls, &outcome.updates));
        }
        outcome.calls = program.calls;
        outcome.steps = program.steps;
        outcome.reached = self.processes.take_reached();
        Ok(())
    }
}
