//! The hosts of one run, on the simulator's side. A host has no processes for as long as its inputs are those of an
//! earlier run.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::behaviour::{Behaviour, Behaviours};
use rumormill_core::facts::Refusal;
use rumormill_kernel::driver::Clocks;
use rumormill_kernel::fs::SetUpFiles;
use rumormill_kernel::linux::{Pid, Remains};

use super::cache::Key;
use super::memo::{Entry, Memo};
use crate::deployment::Deployment;
use crate::machine::Machine;
use crate::machine::activation::{Activation, Answer, Cause, Outcome, Question, Task};
use crate::runner::Lease;

/// Each start of a host has its own process ids, until they would exceed Linux's limit of 2^22.
const IDS_PER_HOST: u32 = 1000;
const IDS_PER_START: u32 = 10_000;
const STARTS_MAX: u32 = 390;

pub(crate) struct Lives {
    hosts: BTreeMap<u32, HostState>,
    deployment: Arc<Deployment>,
    /// If not, or without memory, the run is *cold*. It is still compared with earlier ones.
    pub may_reuse: bool,
}

#[derive(Default)]
struct HostState {
    life: Option<Life>,
    /// How often the host has started its command.
    starts: u32,
    has_served: bool,
    /// It sets up again after it has lost its disk.
    set_ups: Vec<SetUpFiles>,
}

#[derive(Default)]
struct Life {
    key: Key,
    /// The activations whose outcomes were known. The processes catch up with them at the first that is not.
    backlog: Vec<Task>,
    processes: Option<Lease>,
    may_leave_remains: bool,
    /// After a failure it gets no further activation, and stays only to be looked at.
    has_failed: bool,
}

impl Lives {
    pub fn new(deployment: Arc<Deployment>) -> Self {
        Self { hosts: BTreeMap::new(), may_reuse: false, deployment }
    }

    /// Returns the id of a host's next command.
    pub fn next_pid(&mut self, host: u32, behaviours: Behaviours) -> Pid {
        let starts = &mut self.hosts.entry(host).or_default().starts;
        let pid = IDS_PER_HOST * host + *starts % STARTS_MAX * IDS_PER_START;
        if behaviours.has(Behaviour::FreshProcessIds) {
            *starts += 1;
        }
        pid
    }

    /// Whether a host has been a server at some time in the run.
    pub fn has_served(&self, host: u32) -> bool {
        self.hosts.get(&host).is_some_and(|state| state.has_served)
    }

    /// Ends a host's life, if it has one, and makes room for the next.
    pub fn renew(&mut self, host: u32) -> Result<Remains, Refusal> {
        let mut remains = Remains::default();
        if self.hosts.get(&host).and_then(|state| state.life.as_ref()).is_some_and(|life| life.may_leave_remains) {
            remains = self.activate(host, Activation::new(Clocks::default(), Cause::End), &|_| None)?.remains;
        }
        let state = self.hosts.entry(host).or_default();
        state.life = Some(Life::default());
        remains.set_ups.clone_from(&state.set_ups);
        Ok(remains)
    }

    /// Returns the outcome, or why the run cannot be simulated.
    pub fn activate(
        &mut self,
        host: u32,
        activation: Activation,
        simulator: &dyn Fn(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        let state = self.hosts.entry(host).or_default();
        let Some(life) = state.life.as_mut().filter(|life| !life.has_failed) else { return Ok(Outcome::default()) };
        let mut task = Task { before: life.key, key: life.key.then(&activation), activation, answers: Vec::new() };
        life.key = task.key;
        let may_recall = self.may_reuse && self.deployment.memo.budget > 0 && life.processes.is_none();
        let known = may_recall.then(|| life.recall(&self.deployment.memo, &mut task.answers, simulator)).flatten();
        life.backlog.push(task);
        let outcome = match known {
            Some(outcome) => outcome,
            None => life.catch_up(&self.deployment, self.may_reuse, simulator)?,
        };
        life.may_leave_remains = outcome.may_leave_remains;
        state.has_served |= outcome.has_served;
        state.set_ups.extend(outcome.set_up.clone());
        life.has_failed = outcome.failure.is_some();
        Ok(outcome)
    }

    /// Calls a function with the machine of a host's latest life.
    pub fn visit<T: Send + 'static>(
        &mut self,
        host: u32,
        visit: impl FnOnce(&mut Machine) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let life = self.hosts.get_mut(&host).and_then(|state| state.life.as_mut()).ok_or("has not started yet")?;
        if !life.backlog.is_empty() {
            life.catch_up(&self.deployment, self.may_reuse, &|_| None)?;
        }
        life.processes.as_ref().ok_or("has lost its processes")?.visit(visit)
    }
}

impl Life {
    /// Follows an earlier run through an activation, and adds the answers to its questions to `answers`.
    fn recall(
        &mut self,
        memo: &Memo,
        answers: &mut Vec<Answer>,
        simulator: &dyn Fn(&Question) -> Answer,
    ) -> Option<Outcome> {
        loop {
            match memo.get(self.key)? {
                Entry::Asks(question) => answers.push(ask(&mut self.key, &question, simulator)),
                Entry::Ends { outcome, .. } => return outcome.map(Arc::unwrap_or_clone),
            }
        }
    }

    fn catch_up(
        &mut self,
        deployment: &Deployment,
        may_reuse: bool,
        simulator: &dyn Fn(&Question) -> Answer,
    ) -> Result<Outcome, Refusal> {
        let processes = self.processes.get_or_insert_with(|| deployment.lease(may_reuse));
        processes.perform(std::mem::take(&mut self.backlog), &mut |question| ask(&mut self.key, question, simulator))
    }
}

fn ask(key: &mut Key, question: &Question, simulator: &dyn Fn(&Question) -> Answer) -> Answer {
    let answer = simulator(question);
    *key = key.then(&answer);
    answer
}
