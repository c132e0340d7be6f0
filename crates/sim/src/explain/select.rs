//! Chooses the steps that an explanation shows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rumormill_core::plan::{Fault, Intercept};
use rumormill_core::time::nanos;

use super::journal::{Input, Journal, Step};
use super::{Explainer, Recorded, STEPS_MAX, exchanges, rank, routine};
use crate::recoveries::is_input;
use crate::report::counted;

/// The maximum number of faults to show when no replay has confirmed that they are needed for the failure.
const FAULTS_MAX: usize = 10;

/// How many of a machine's last steps before the decisive crash are favoured. Each sync begins a step.
const INTERRUPTED_MAX: usize = 6;

impl Explainer<'_> {
    /// Returns the steps that may be shown. Excludes the start steps of uninvolved peers, changes of links and steps of
    /// a kernel that have no effect, and faults that another step already makes evident, such as a restart or a message
    /// loss.
    pub(super) fn candidates(&self, journal: &Journal, named: &BTreeSet<u32>) -> Vec<Step> {
        let origins: BTreeSet<usize> = journal.steps.iter().filter_map(|step| step.origin).collect();
        let active: BTreeSet<u32> =
            journal.steps.iter().filter(|step| step.activation > 0).map(|step| step.peer).collect();
        let is_candidate = |step: &&Step| match self.fault(step) {
            None if self.is_shown_only_for_effects(step) => {
                journal.details.get(&step.id).is_some_and(|details| !(details.only_sends() && details.sends.is_empty()))
            }
            None => {
                active.is_empty()
                    || active.contains(&step.peer)
                    || named.contains(&step.peer)
                    || origins.contains(&step.id)
            }
            Some(Fault::Request { .. }) => !origins.contains(&step.id),
            Some(Fault::Restart { .. } | Fault::Join { .. } | Fault::Shutdown { .. }) => false,
            // A machine has a step of its own when it is killed.
            Some(Fault::Kill { .. }) => self.settings.plan.file_system().is_none(),
            Some(fault) if fault.is_setting() => false,
            Some(Fault::AwaitReady { .. } | Fault::Retime(_)) => false,
            Some(Fault::Wait | Fault::DropInFlight | Fault::Link { .. } | Fault::Conditions(_)) => false,
            Some(Fault::FaultPoint { .. } | Fault::Strike { .. } | Fault::Reseed { .. }) => false,
            Some(Fault::Intercept { action, .. }) => {
                !matches!(action, Intercept::DropNext | Intercept::DelayNext(_) | Intercept::DuplicateNext(_))
            }
            Some(_) => true,
        };
        journal.steps.iter().filter(is_candidate).copied().collect()
    }

    /// Returns the ids of the steps in which machines call, serve and complete the cited operations.
    pub(super) fn cited(&self, whole: &Recorded) -> BTreeSet<usize> {
        let mut ids = BTreeSet::new();
        for operation in whole.facts.operations.values().filter(|_| self.subject.hides_idle_steps) {
            let is_own = |step: &&Step| match step.input {
                Input::Request(_) => step.time == operation.invoked,
                _ => operation.reply.as_ref().is_some_and(|reply| (reply.time, reply.peer) == (step.time, step.peer)),
            };
            let exchange = exchanges::of(whole, operation)
                .pop()
                .into_iter()
                .flat_map(|it| it.requests.into_iter().chain(it.answer));
            ids.extend(whole.journal.steps.iter().filter(is_own).chain(exchange).map(|step| step.id));
        }
        ids
    }

    /// Returns the peers that a step crashes or kills.
    pub(super) fn taken_down(&self, step: &Step) -> Vec<u32> {
        let Some(Fault::Crash { peers } | Fault::Kill { peers }) = self.fault(step) else { return Vec::new() };
        peers.resolve(self.settings.seed, self.settings.peers)
    }

    /// Returns the ids of the last steps with effects before a crash. They look like routine, but were left half done.
    pub(super) fn interrupted(&self, whole: &Journal, crash: &Step) -> Vec<usize> {
        let peers = self.taken_down(crash);
        let own = whole.steps.iter().rev().filter(|step| step.id < crash.id && peers.contains(&step.peer));
        let has_effects = |id: &usize| {
            whole.details.get(id).is_some_and(|details| !(details.only_sends() && details.sends.is_empty()))
        };
        own.map(|step| step.id).filter(has_effects).take(INTERRUPTED_MAX).collect()
    }

    /// Returns the candidate that stands for a step. For the kill of a machine, that is the machine's own step.
    pub(super) fn shown_as(&self, step: &Step, candidates: &[Step]) -> Option<Step> {
        let killed = self.taken_down(step);
        let is_its_stop =
            |other: &Step| other.input == Input::Stop && other.time == step.time && killed.contains(&other.peer);
        candidates.iter().find(|other| other.id == step.id || is_its_stop(other)).copied()
    }

    /// Removes the start-up of machines from many `steps`, and their heartbeats if there are still too many. The last
    /// step and those in `kept` stay. Returns a sentence that counts the others.
    pub(super) fn fold(&self, whole: &Journal, kept: &BTreeSet<usize>, steps: &mut Vec<Step>) -> Option<String> {
        let last = steps.last().filter(|_| self.subject.hides_idle_steps)?.id;
        let first_fault = whole.steps.iter().find(|step| self.fault(step).is_some_and(|fault| !is_input(fault)));
        let mut start_up = routine::start_up(whole, first_fault.map_or(usize::MAX, |step| step.id));
        // The first command of a test template is a call, and yet part of the start.
        let ready = whole.steps.iter().find(|step| matches!(self.fault(step), Some(Fault::AwaitReady { .. })));
        if let Some(ready) = ready.filter(|ready| !start_up.is_empty() && ready.id < last) {
            start_up.extend(whole.steps.iter().filter(|step| step.peer > 0 && step.id < ready.id).map(|step| step.id));
        }
        let mut folded = Vec::new();
        for (ids, limit, what) in [
            (start_up, STEPS_MAX / 4, "of start-up"),
            (routine::heartbeats(whole), STEPS_MAX, "of heartbeats and other repeated messages"),
        ] {
            let before = steps.len();
            steps.retain(|step| {
                before <= limit || step.id == last || kept.contains(&step.id) || !ids.contains(&step.id)
            });
            if steps.len() < before {
                folded.push(format!("{} {what}", counted(before - steps.len(), "step")));
            }
        }
        (!folded.is_empty()).then(|| format!("Folded: {}.", folded.join(", and ")))
    }

    fn is_shown_only_for_effects(&self, step: &Step) -> bool {
        match step.input {
            Input::Link(..) => true,
            Input::Timer { .. } => self.subject.hides_idle_steps,
            input => input.is_transport(),
        }
    }

    /// For each of the last few intercept faults, returns the first matching delivery after it: the delayed message,
    /// the duplicate, or the retransmission of a dropped message.
    pub(super) fn targeted(&self, whole: &Journal) -> BTreeSet<usize> {
        let target = |(index, fault): (usize, &Step)| {
            let Some(Fault::Intercept { messages, action }) = self.fault(fault) else { return None };
            let [senders, receivers] =
                [&messages.from, &messages.to].map(|peers| peers.resolve(self.settings.seed, self.settings.peers));
            let delay = if let Intercept::DelayNext(delay) = action { nanos(*delay) } else { 0 };
            let is_selected = |step: &&Step| {
                matches!(step.input, Input::Message { from, kind, .. }
                    if senders.contains(&from) && messages.kind.as_deref().is_none_or(|wanted| wanted == kind))
                    && receivers.contains(&step.peer)
                    && step.time >= fault.time + delay
                    && step.is_duplicate == matches!(action, Intercept::DuplicateNext(_))
            };
            whole.steps[index..].iter().find(is_selected).map(|step| step.id)
        };
        whole.steps.iter().enumerate().rev().filter_map(target).take(FAULTS_MAX / 2).collect()
    }

    /// Adds partitions and pauses to `shown` if there are few. Replays do not need them, but they explain delays.
    pub(super) fn add_context(&self, whole: &Journal, shown: &mut Vec<Step>) {
        use Fault::{Cut, Heal, Intercept, Nat, Partition, Pause, Resume, Slow};
        let mut context = self.candidates(whole, &BTreeSet::new());
        context.retain(|step| {
            let fault = self.fault(step);
            shown.last().is_some_and(|last| step.id < last.id)
                && (matches!(fault, Some(Partition { .. } | Cut { .. } | Heal | Intercept { .. } | Nat { .. }))
                    || matches!(fault, Some(Pause { .. } | Resume { .. } | Slow { .. })))
        });
        if context.len() <= (FAULTS_MAX / 2).min(STEPS_MAX - shown.len()) {
            shown.extend(context);
        }
    }
}

/// Adds the last step of each of the `named` peers that has none in `shown`. It takes the place of the earliest step
/// of a peer that has several, if `shown` is full.
pub(super) fn add_named(journal: &Journal, named: &BTreeSet<u32>, shown: &mut Vec<Step>) {
    let count = |shown: &[Step], peer: u32| shown.iter().filter(|step| step.peer == peer).count();
    for &peer in named {
        let Some(last) = journal.steps.iter().rfind(|step| step.peer == peer).filter(|_| count(shown, peer) == 0)
        else {
            continue;
        };
        if shown.len() < STEPS_MAX {
            shown.push(*last);
        } else if let Some(spare) = shown.iter().position(|step| step.peer > 0 && count(shown, step.peer) > 1) {
            shown[spare] = *last;
        }
    }
}

/// Returns the latest faults and the highest-ranking activations among `candidates`, in execution order.
pub(super) fn best(journal: &Journal, candidates: &[Step], clues: &rank::Clues<'_>) -> Vec<Step> {
    let scores = rank::scores(journal, clues);
    let score = |step: &Step| journal.position(step.id).map_or(0, |index| scores[index]);
    let mut activations: Vec<&Step> = candidates.iter().filter(|step| score(step) > 0).collect();
    activations.sort_by_key(|step| Reverse(score(step)));
    let faults = candidates.iter().rev().filter(|step| step.peer == 0).take(FAULTS_MAX);
    let mut best: Vec<Step> = faults.chain(activations).take(STEPS_MAX).copied().collect();
    best.sort_by_key(|step| step.id);
    best
}
