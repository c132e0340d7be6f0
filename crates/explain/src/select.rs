//! The rules that choose the steps of an explanation. A *candidate* is a step that may be shown at all.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rumormill_core::plan::{Fault, Intercept};
use rumormill_core::time::nanos;
use rumormill_sim::recoveries::is_input;
use rumormill_sim::report::counted;

use super::facts::Operation;
use super::journal::{Input, Journal, Step};
use super::rank::Scores;
use super::{Explainer, Recorded, STEPS_MAX, exchanges, routine};

/// The maximum number of faults to show when no replay has confirmed that they are needed for the failure.
const FAULTS_MAX: usize = 10;

/// How many of a machine's last steps before the decisive crash are favoured. Each sync begins a step.
const INTERRUPTED_MAX: usize = 6;

/// How many steps are shown of a service that stays unhealthy.
const ONSET_STEPS: usize = 4;

impl Explainer<'_> {
    /// Returns the steps that may be shown. Excludes the start steps of uninvolved peers, changes of links and steps of
    /// a kernel that have no effect, and faults that another step already makes evident, such as a restart or a message
    /// loss.
    pub(super) fn candidates(&self, journal: &Journal, named: &BTreeSet<u32>) -> Vec<Step> {
        let origins: BTreeSet<usize> = journal.steps.iter().filter_map(|step| step.origin).collect();
        // The peers that do more than start.
        let active: BTreeSet<u32> =
            journal.steps.iter().filter(|step| step.activation > 0).map(|step| step.peer).collect();

        let mut candidates = Vec::new();
        for step in &journal.steps {
            let causes_a_step = origins.contains(&step.id);
            let is_candidate = match self.fault(step) {
                Some(Fault::Request { .. }) => !causes_a_step,
                Some(fault) => self.is_shown_as_step(fault),
                None if self.is_shown_only_for_effects(step) => journal.has_effects(step),
                None => active.is_empty() || active.contains(&step.peer) || named.contains(&step.peer) || causes_a_step,
            };
            if is_candidate {
                candidates.push(*step);
            }
        }
        candidates
    }

    /// Whether a fault needs a step of its own, because no other step makes it evident.
    fn is_shown_as_step(&self, fault: &Fault) -> bool {
        match fault {
            Fault::Restart { .. } | Fault::Join { .. } | Fault::Shutdown { .. } => false,
            // A machine has a step of its own when it is killed.
            Fault::Kill { .. } => self.settings.plan.file_system().is_none(),
            _ if fault.is_setting() => false,
            Fault::AwaitReady { .. } | Fault::Retime(_) => false,
            Fault::Wait | Fault::DropInFlight | Fault::Link { .. } | Fault::Conditions(_) => false,
            Fault::FaultPoint { .. } | Fault::Strike { .. } | Fault::Reseed { .. } => false,
            Fault::Intercept { action, .. } => {
                !matches!(action, Intercept::DropNext | Intercept::DelayNext(_) | Intercept::DuplicateNext(_))
            }
            _ => true,
        }
    }

    fn is_shown_only_for_effects(&self, step: &Step) -> bool {
        match step.input {
            Input::Link(..) => true,
            Input::Timer { .. } => self.has_machines(),
            input => input.is_transport(),
        }
    }

    /// Returns the ids of the steps in which machines call, serve and complete the cited operations.
    pub(super) fn cited(&self, whole: &Recorded) -> BTreeSet<usize> {
        let mut ids = BTreeSet::new();
        if !self.has_machines() {
            return ids;
        }
        for operation in whole.facts.operations.values() {
            let own_steps = whole.journal.steps.iter().filter(|step| begins_or_completes(step, operation));
            ids.extend(own_steps.map(|step| step.id));
            if let Some(exchange) = exchanges::of(whole, operation).pop() {
                ids.extend(exchange.requests.iter().map(|step| step.id));
                ids.extend(exchange.answer.map(|step| step.id));
            }
        }
        ids
    }

    /// Returns the peers that a step crashes or kills.
    pub(super) fn taken_down(&self, step: &Step) -> Vec<u32> {
        match self.fault(step) {
            Some(Fault::Crash { peers } | Fault::Kill { peers }) => self.resolve(peers),
            _ => Vec::new(),
        }
    }

    /// Returns the ids of the last steps with effects before a crash, the latest first. They look like routine, but
    /// were left half done.
    pub(super) fn interrupted(&self, whole: &Journal, crash: &Step) -> Vec<usize> {
        let peers = self.taken_down(crash);
        let earlier = whole.steps.iter().rev().filter(|step| step.id < crash.id && peers.contains(&step.peer));
        earlier.filter(|step| whole.has_effects(step)).take(INTERRUPTED_MAX).map(|step| step.id).collect()
    }

    /// Returns the candidate that stands for a step. For the kill of a machine, that is the machine's own step.
    pub(super) fn shown_as(&self, step: &Step, candidates: &[Step]) -> Option<Step> {
        let killed = self.taken_down(step);
        for candidate in candidates {
            let is_stop_by_kill =
                candidate.input == Input::Stop && candidate.time == step.time && killed.contains(&candidate.peer);
            if candidate.id == step.id || is_stop_by_kill {
                return Some(*candidate);
            }
        }
        None
    }

    /// Keeps only the faults, and the service's last inputs before it became unhealthy. The minutes of health checks
    /// that follow say nothing.
    pub(super) fn keep_onset(&self, whole: &Recorded, steps: &mut Vec<Step>) {
        let peer = self.report.violations.first().map_or(0, |violation| violation.peer);
        let onset = whole.facts.commands.unhealthy_since(peer).unwrap_or(u64::MAX);
        let inputs = steps.iter().filter(|step| {
            step.peer == peer && step.time <= onset && matches!(step.input, Input::Message { .. } | Input::Start)
        });
        let last_inputs: BTreeSet<usize> = inputs.rev().take(ONSET_STEPS).map(|step| step.id).collect();
        steps.retain(|step| step.is_fault() || last_inputs.contains(&step.id));
    }

    /// Removes the start-up of machines from many `steps`, and their heartbeats if there are still too many. The last
    /// step and those in `kept` stay. Returns a phrase for each kind of step that was removed.
    pub(super) fn fold(&self, whole: &Journal, kept: &BTreeSet<usize>, steps: &mut Vec<Step>) -> Vec<String> {
        let mut folded = Vec::new();
        let Some(last) = steps.last().map(|step| step.id) else { return folded };
        if !self.has_machines() {
            return folded;
        }
        let mut kept = kept.clone();
        kept.insert(last);

        if steps.len() > STEPS_MAX / 4 {
            let count = remove_steps(steps, &self.start_up(whole, last), &kept);
            if count > 0 {
                folded.push(format!("{} of start-up", counted(count, "step")));
            }
        }
        if steps.len() > STEPS_MAX {
            let count = remove_steps(steps, &routine::heartbeats(whole), &kept);
            if count > 0 {
                folded.push(format!("{} of heartbeats and other repeated messages", counted(count, "step")));
            }
        }
        folded
    }

    /// Returns the ids of the steps in which machines first start up. `last` is the id of the last step to be shown.
    fn start_up(&self, whole: &Journal, last: usize) -> BTreeSet<usize> {
        let first_fault = whole.steps.iter().find(|step| self.fault(step).is_some_and(|fault| !is_input(fault)));
        let mut ids = routine::start_up(whole, first_fault.map_or(usize::MAX, |step| step.id));
        // The first command of a test template is a call, and yet part of the start.
        let ready = whole.steps.iter().find(|step| matches!(self.fault(step), Some(Fault::AwaitReady { .. })));
        if let Some(ready) = ready
            && !ids.is_empty()
            && ready.id < last
        {
            let before_ready = whole.steps.iter().filter(|step| step.is_activation() && step.id < ready.id);
            ids.extend(before_ready.map(|step| step.id));
        }
        ids
    }

    /// Returns the ids of the deliveries that the last few intercept faults have affected.
    pub(super) fn intercepted(&self, whole: &Journal) -> BTreeSet<usize> {
        let latest_first = (0..whole.steps.len()).rev();
        let deliveries = latest_first.filter_map(|index| self.first_intercepted(&whole.steps[index..]));
        deliveries.take(FAULTS_MAX / 2).collect()
    }

    /// If `steps` begin with an intercept fault, returns the id of the first matching delivery: the delayed message,
    /// the duplicate, or the retransmission of a dropped message.
    fn first_intercepted(&self, steps: &[Step]) -> Option<usize> {
        let fault_step = steps.first()?;
        let Some(Fault::Intercept { messages, action }) = self.fault(fault_step) else { return None };
        let senders = self.resolve(&messages.from);
        let receivers = self.resolve(&messages.to);
        let delay = if let Intercept::DelayNext(delay) = action { nanos(*delay) } else { 0 };
        let duplicates = matches!(action, Intercept::DuplicateNext(_));
        for step in steps {
            if let Input::Message { from, kind, .. } = step.input
                && senders.contains(&from)
                && messages.kind.as_deref().is_none_or(|wanted| wanted == kind)
                && receivers.contains(&step.peer)
                && step.time >= fault_step.time + delay
                && step.is_duplicate == duplicates
            {
                return Some(step.id);
            }
        }
        None
    }

    /// Adds partitions and pauses to `shown` if there are few. Replays do not need them, but they explain delays.
    pub(super) fn add_context(&self, whole: &Journal, shown: &mut Vec<Step>) {
        let Some(last) = shown.last() else { return };
        let mut context = self.candidates(whole, &BTreeSet::new());
        context.retain(|step| step.id < last.id && self.fault(step).is_some_and(explains_delays));
        if context.len() <= (FAULTS_MAX / 2).min(STEPS_MAX - shown.len()) {
            shown.extend(context);
        }
    }
}

fn explains_delays(fault: &Fault) -> bool {
    use Fault::{Cut, Heal, Intercept, Nat, Partition, Pause, Resume, Slow};
    matches!(fault, Partition { .. } | Cut { .. } | Heal | Intercept { .. } | Nat { .. })
        || matches!(fault, Pause { .. } | Resume { .. } | Slow { .. })
}

/// Whether a step happens when an operation is called, or when and where it completes.
fn begins_or_completes(step: &Step, operation: &Operation) -> bool {
    match step.input {
        Input::Request(_) => step.time == operation.invoked,
        _ => operation.reply.as_ref().is_some_and(|reply| reply.time == step.time && reply.peer == step.peer),
    }
}

/// Removes the steps with these `ids`, except for those in `kept`. Returns how many were removed.
fn remove_steps(steps: &mut Vec<Step>, ids: &BTreeSet<usize>, kept: &BTreeSet<usize>) -> usize {
    let before = steps.len();
    steps.retain(|step| kept.contains(&step.id) || !ids.contains(&step.id));
    before - steps.len()
}

/// Adds the last step of each of the `named` peers that has none in `shown`. If `shown` is full, that step replaces the
/// earliest step of a peer that has several.
pub(super) fn add_named(journal: &Journal, named: &BTreeSet<u32>, shown: &mut Vec<Step>) {
    for &peer in named {
        if count_steps_of(peer, shown) > 0 {
            continue;
        }
        let Some(&last) = journal.steps.iter().rfind(|step| step.peer == peer) else { continue };
        if shown.len() < STEPS_MAX {
            shown.push(last);
            continue;
        }
        let spare = shown.iter().position(|step| step.is_activation() && count_steps_of(step.peer, shown) > 1);
        if let Some(index) = spare {
            shown[index] = last;
        }
    }
}

fn count_steps_of(peer: u32, steps: &[Step]) -> usize {
    steps.iter().filter(|step| step.peer == peer).count()
}

/// Returns the latest faults and the highest-ranking activations among `candidates`, in execution order.
pub(super) fn best(candidates: &[Step], scores: &Scores) -> Vec<Step> {
    let mut activations: Vec<&Step> = candidates.iter().filter(|step| scores.of(step) > 0).collect();
    activations.sort_by_key(|step| Reverse(scores.of(step)));
    let faults = candidates.iter().rev().filter(|step| step.is_fault()).take(FAULTS_MAX);
    let mut best: Vec<Step> = faults.chain(activations).take(STEPS_MAX).copied().collect();
    best.sort_by_key(|step| step.id);
    best
}
