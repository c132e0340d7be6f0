//! The hosts that have processes, on the thread that traces them.
//!
//! A host that has run from the memo so far is restored from its latest snapshot, and repeats the rest. Snapshots are
//! taken during such a repetition, since it shows that these inputs recur, and at the end of a shared start. New work takes
//! none: after a `fork`, each first store to a page costs a fault.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::facts::Refusal;
use rumormill_kernel::driver::Input;
use rustix::time::{ClockId, clock_gettime};

use super::cores::Pin;
use super::history::History;
use crate::deployment::HostSpec;
use crate::lock;
use crate::machine::activation::{Answer, Birth, Cause, Outcome, Question, Task};
use crate::machine::template::Template;
use crate::machine::{Machine, Snapshot};
use crate::reuse::cache::Key;
use crate::reuse::memo::{Entry, Memo};
use crate::reuse::snapshot_cache::{SnapshotCache, WORK_MIN};
use crate::roles::hosted::Code;
use crate::tracer::faulting::now;
use crate::tracer::{Tools, Tracees};

/// Within a repetition, there is this many times as much work between two snapshots as before one at its end.
const SPACING: u32 = 6;

/// Names one life of a host in one run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket {
    pub number: u64,
    pub is_cold: bool,
    /// An audit has no breakpoints for coverage, and so shows whether they change what a program does.
    pub may_cover: bool,
}

pub(crate) struct Machines {
    running: BTreeMap<Ticket, Running>,
    histories: BTreeMap<Ticket, History>,
    snapshots: Rc<SnapshotCache>,
    /// The shared starts that have been saved. One that is saved again has had to be repeated.
    saved_starts: BTreeSet<Key>,
    tools: Rc<Tools>,
    /// The code of all hosts, if they share it, and the host on which its template starts.
    hosted: Option<(Arc<Code>, HostSpec)>,
    /// The templates, by whether they are for cold runs. So audits find one that is not deterministic.
    templates: BTreeMap<bool, Option<Rc<Template>>>,
    /// Whether the thread keeps to one core while it has hosts.
    is_pinned: bool,
    pin: Option<Pin>,
}

struct Running {
    machine: Machine,
    /// The real time that its activations have taken since its last snapshot.
    unsaved_work: Duration,
    /// The real time that it last took to save or restore one.
    snapshot_cost: Duration,
}

impl Machines {
    pub fn new(memo: Arc<Memo>, tools: Tools, hosted: Option<(Arc<Code>, HostSpec)>, is_pinned: bool) -> Self {
        let snapshots = Rc::new(SnapshotCache::new(memo));
        Self {
            running: BTreeMap::new(),
            histories: BTreeMap::new(),
            snapshots,
            saved_starts: BTreeSet::new(),
            tools: Rc::new(tools),
            hosted,
            templates: BTreeMap::new(),
            is_pinned,
            pin: None,
        }
    }

    pub fn get(&mut self, ticket: Ticket) -> Option<&mut Machine> {
        self.running.get_mut(&ticket).map(|running| &mut running.machine)
    }

    pub fn remove(&mut self, ticket: Ticket) {
        self.running.remove(&ticket);
        self.histories.remove(&ticket);
        // Between runs, Linux may find a core that other programs leave free.
        self.pin.take_if(|_| self.running.is_empty());
    }

    /// Returns the outcome of the last task, or why the run cannot be simulated.
    pub fn perform(
        &mut self,
        ticket: Ticket,
        mut tasks: Vec<Task>,
        ask: &mut dyn FnMut(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        if self.is_pinned {
            self.pin.get_or_insert_with(Pin::here);
        }
        self.histories.entry(ticket).or_default().extend(&tasks);
        loop {
            let mut answers = Vec::new();
            let result = self.attempt(ticket, tasks, &mut |question| {
                let answer = ask(question);
                answers.push(answer);
                answer
            });
            self.histories.entry(ticket).or_default().add_answers(answers);
            match self.rewind_from_loop(ticket) {
                Some(all) => tasks = all,
                None => return result,
            }
        }
    }

    /// If a host has got stuck in a loop that can be preempted, ends its processes and returns all of its tasks.
    fn rewind_from_loop(&mut self, ticket: Ticket) -> Option<Vec<Task>> {
        let (step, head) = self.get(ticket)?.found_loop()?;
        let tasks = self.histories.get_mut(&ticket)?.rewind()?;
        tracing::debug!("running {} again, to preempt its loop at {head:#x}", self.get(ticket)?.name());
        lock(&self.snapshots.memo.loops).entry(step).or_insert(head);
        self.running.remove(&ticket);
        Some(tasks)
    }

    fn attempt(
        &mut self,
        ticket: Ticket,
        mut tasks: Vec<Task>,
        ask: &mut dyn FnMut(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        let is_repeating = tasks.len() > 1 && !ticket.is_cold;
        if is_repeating && let Some((index, running)) = self.restore(&tasks) {
            self.running.insert(ticket, running);
            tasks.drain(..index);
        }
        let mut outcome = Outcome::default();
        for (left, task) in (0..tasks.len()).rev().zip(tasks) {
            if let Some(running) = self.running.get_mut(&ticket).filter(|_| !ticket.is_cold) {
                let ends_shared_start =
                    matches!(task.activation.cause, Cause::Reseed(_)) && running.machine.is_first_life();
                let spacing = if ends_shared_start || left == 0 { 1 } else { SPACING };
                let is_worth_it = running.unsaved_work >= spacing * running.snapshot_cost.max(WORK_MIN);
                if (is_repeating || ends_shared_start) && is_worth_it {
                    running.save(&self.snapshots, task.before, ends_shared_start);
                    if ends_shared_start && !self.saved_starts.insert(task.before) {
                        let why = "the starts that seeds share need more than --snapshot-memory";
                        note_obstacle(&self.snapshots, running.machine.name(), why.into());
                    }
                }
            }
            // The simulator has already moved past the questions of the earlier tasks.
            outcome = self.activate(ticket, task, &mut |question| (left == 0).then(|| ask(question))?)?;
        }
        Ok(outcome)
    }

    /// Returns the latest snapshot that precedes one of the tasks, with the index of that task.
    fn restore(&self, tasks: &[Task]) -> Option<(usize, Running)> {
        tasks.iter().enumerate().rev().find_map(|(index, task)| {
            let snapshot = self.snapshots.get::<Snapshot>(task.before)?;
            let began = now();
            let machine = snapshot.restore().inspect_err(|errno| {
                note_obstacle(
                    &self.snapshots,
                    snapshot.name(),
                    format!("a snapshot could not be restored ({})", errno.desc()),
                );
                self.snapshots.remove(task.before);
            });
            tracing::debug!(
                "restored {} in {:?}, {} activations behind",
                snapshot.name(),
                now() - began,
                tasks.len() - 1 - index
            );
            Some((
                index,
                Running { machine: machine.ok()?, unsaved_work: Duration::ZERO, snapshot_cost: now() - began },
            ))
        })
    }

    fn boot(&mut self, birth: Birth, Ticket { is_cold, may_cover, .. }: Ticket) -> Machine {
        let is_covered = birth.host.is_covered && may_cover;
        let tracees = Tracees::new(Rc::clone(&self.tools), Arc::clone(&birth.host.root), is_covered);
        let Some((code, host)) = &self.hosted else {
            let tapes = (birth.own_seed.is_some() && !is_cold).then(|| Rc::clone(&self.snapshots));
            return Machine::boot(birth, tracees, tapes);
        };
        let template = self.templates.entry(is_cold).or_insert_with(|| {
            let template = Template::new(host, code, Rc::clone(&self.tools));
            template.map(Rc::new).map_err(|why| note_obstacle(&self.snapshots, "the start that hosts share", why)).ok()
        });
        Machine::boot_hosted(birth, tracees, Arc::clone(code), template.clone())
    }

    /// Performs a task, and compares it with earlier runs.
    fn activate(
        &mut self,
        ticket: Ticket,
        task: Task,
        ask: &mut dyn FnMut(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        let Task { mut activation, mut key, answers, .. } = task;
        if let Cause::Boot(birth) = activation.cause {
            activation.cause = if birth.is_idle { Cause::Input(Input::Time) } else { Cause::Restart(birth.pid) };
            let machine = self.boot(*birth, ticket);
            self.running
                .insert(ticket, Running { machine, unsaved_work: Duration::ZERO, snapshot_cost: Duration::ZERO });
        }
        let began = coarse_now();
        let running = self.running.get_mut(&ticket).ok_or("has lost its processes")?;
        let seconds = activation.clocks.monotonic as f64 / 1e9;
        tracing::trace!("activation of {} at {seconds:.9} s", running.machine.name());

        let memo = &self.snapshots.memo;
        running.machine.expect_loops(&lock(&memo.loops));
        let mut answers = answers.into_iter();
        let mut difference = None;
        let is_shared = activation.is_shared;
        let outcome = running.machine.activate(activation, key, &mut |question| {
            difference = difference.take().or(memo.add(key, Entry::Asks(question.clone()), is_shared).err());
            let answer = answers.next().unwrap_or_else(|| ask(question));
            key = key.then(&answer);
            answer
        })?;
        tracing::trace!("end of the activation {key:x?}");
        running.unsaved_work += coarse_now() - began;
        let kept = (!ticket.is_cold).then(|| Arc::new(outcome.clone()));
        let end = Entry::Ends { calls: outcome.calls, marks: running.machine.take_marks(), outcome: kept };
        let Some(difference) = difference.or_else(|| memo.add(key, end, is_shared).err()) else { return Ok(outcome) };
        self.tools.code_coverage.note_divergence();
        Err(Refusal::Invalid(format!(
            "has diverged at {seconds:.6} s: after the same inputs as in an earlier run, {difference}. \
             It may use the CPU's random instructions (rdrand, rdseed), or read a real file that changes"
        )))
    }
}

impl Running {
    fn save(&mut self, snapshots: &SnapshotCache, key: Key, is_start: bool) {
        let began = now();
        match self.machine.snapshot(snapshots.memo.snapshot_budget()) {
            Ok((snapshot, bytes)) => {
                tracing::debug!("saved {} in {:?}, {} KiB", snapshot.name(), now() - began, bytes >> 10);
                if is_start { snapshots.put_start(key, snapshot, bytes) } else { snapshots.put(key, snapshot, bytes) }
            }
            Err(why) => note_obstacle(snapshots, self.machine.name(), why),
        }
        self.unsaved_work = Duration::ZERO;
        self.snapshot_cost = now() - began;
    }
}

/// Returns the time of Linux's last tick, which unlike [`now`] needs no system call. The errors cancel out in a sum.
fn coarse_now() -> Duration {
    clock_gettime(ClockId::MonotonicCoarse).try_into().unwrap_or_default()
}

fn note_obstacle(snapshots: &SnapshotCache, host: &str, why: String) {
    lock(&snapshots.memo.obstacles).entry(host.into()).or_insert(why);
}
