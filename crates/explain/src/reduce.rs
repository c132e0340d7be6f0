//! Removes individual deliveries, timers and faults as long as the violation persists, following DEMi (Scott et al.,
//! "Minimizing Faulty Executions of Distributed Systems", NSDI 2016).

use std::ops::Range;

use rumormill_core::plan::Fault;

use super::journal::{Input, Step};
use super::runs::Depth;
use super::script::Matching;
use super::{Explainer, STEPS_MAX};

/// A replay of up to this many steps is easy to read, so no timer is skipped to shorten it.
const SHORT: usize = 12;

/// Returns a subsequence of `steps` that ends in the same violation, with the same text and at the same time. Returns
/// `None` if even the full sequence does not reproduce it.
pub(super) fn reduce(explainer: &Explainer<'_>, steps: &[Step]) -> Option<Vec<Step>> {
    let has_sessions = steps.iter().any(|step| matches!(explainer.fault(step), Some(Fault::Sessions { .. })));
    let mut reducer = Reducer {
        explainer,
        has_sessions,
        best: steps.to_vec(),
        matching: Matching::Exact,
        keeps_timers: true,
        spent: 0,
    };
    if !reducer.attempt(steps) {
        return None;
    }

    // The strictest stage comes first, because a looser one could turn the failure into a different one. For example,
    // removing a lease's timer would keep the lease from expiring.
    let budget = explainer.subject.shrink_budget;
    reducer.run_stage(budget / 24);
    if reducer.best.len() <= SHORT {
        return Some(reducer.best);
    }

    reducer.keeps_timers = false;
    reducer.run_stage(budget / 12);
    if has_sessions || reducer.best.len() <= STEPS_MAX * 3 / 4 {
        return Some(reducer.best);
    }

    // Under exact matching, a message that contains a counter can be delivered only if all earlier messages are kept.
    reducer.matching = if explainer.has_machines() { Matching::SameOrigin } else { Matching::Similar };
    reducer.run_stage(budget / 6);
    Some(reducer.best)
}

struct Reducer<'a> {
    explainer: &'a Explainer<'a>,
    /// Whether links have sessions. If so, the changes of links stay, and so do the faults that caused them.
    has_sessions: bool,
    /// The fewest steps so far that end in the violation.
    best: Vec<Step>,
    matching: Matching,
    /// If set, a timer firing can be removed only together with the step that set the timer.
    keeps_timers: bool,
    /// The cost of the current stage's replays.
    spent: u64,
}

/// Steps that are tried together: all those of a peer, or those with one kind of input.
#[derive(PartialEq)]
struct Class {
    peer: u32,
    kind: Option<Input>,
}

impl Class {
    fn of_peer(step: &Step) -> Self {
        Self { peer: step.peer, kind: None }
    }

    fn of_kind(step: &Step) -> Self {
        Self { peer: step.peer, kind: Some(step.input.without_content()) }
    }
}

impl Reducer<'_> {
    /// Tries to remove all steps of each peer, then each kind of step at each peer, such as its heartbeats, and then
    /// chunks of steps.
    fn run_stage(&mut self, budget: u64) {
        self.spent = 0;
        self.remove_classes(Class::of_peer, budget / 2);
        self.remove_classes(Class::of_kind, budget / 2);
        while self.remove_chunks(budget) {}
    }

    fn remove_classes(&mut self, class_of: fn(&Step) -> Class, budget: u64) {
        let mut tried = Vec::new();
        while self.is_within(budget) {
            let mut classes = self.best.iter().filter(|step| self.is_removable(step)).map(class_of);
            let Some(class) = classes.find(|class| !tried.contains(class)) else { return };
            self.attempt_without(|step| class_of(step) == class);
            tried.push(class);
        }
    }

    /// One pass of delta debugging: tries to remove ever smaller chunks, starting from the end. Returns whether it has
    /// removed any.
    fn remove_chunks(&mut self, budget: u64) -> bool {
        let before = self.best.len();
        let mut size = self.best.len();
        while size > 1 {
            size = size.min(self.best.len()).div_ceil(2);
            let mut end = usize::MAX;
            while self.is_within(budget)
                && let Some(chunk) = self.chunk_before(end, size)
            {
                self.attempt_without(|step| chunk.contains(&step.id));
                end = chunk.start;
            }
        }
        self.best.len() < before
    }

    /// Returns the range of ids that covers the last `size` removable steps before the id `end`.
    fn chunk_before(&self, end: usize, size: usize) -> Option<Range<usize>> {
        let removable = self.best.iter().rev().filter(|step| step.id < end && self.is_removable(step));
        let first = removable.take(size).last()?;
        Some(first.id..end)
    }

    fn is_removable(&self, step: &Step) -> bool {
        let fault = self.explainer.fault(step);
        match step.input {
            Input::Start | Input::Stop | Input::Link(..) => false,
            Input::Message { .. } | Input::Request(_) => true,
            Input::Timer { .. } => !self.keeps_timers,
            Input::Fault(_) if self.has_sessions => matches!(fault, Some(Fault::Request { .. })),
            Input::Fault(_) => !matches!(fault, Some(Fault::Set { .. } | Fault::EventLimit { .. } | Fault::Retime(_))),
        }
    }

    fn is_within(&self, budget: u64) -> bool {
        self.spent < budget && !(self.explainer.is_cancelled)()
    }

    /// Removes the selected steps and those that depend on them, if the violation still occurs without them.
    fn attempt_without(&mut self, is_selected: impl Fn(&Step) -> bool) {
        let mut steps = self.best.clone();
        steps.retain(|step| !(is_selected(step) && self.is_removable(step)));
        self.attempt(&steps);
    }

    /// Replays `steps`, and returns whether the violation occurs. If so, the steps that did happen become the best.
    fn attempt(&mut self, steps: &[Step]) -> bool {
        let explainer = self.explainer;
        self.spent += steps.len() as u64;
        let Some(replay) = explainer.replay(&explainer.settings, steps, self.matching, Depth::Steps) else {
            return false;
        };
        self.spent += (explainer.subject.cost)(&replay.report);
        if !explainer.is_same_failure(&replay) {
            return false;
        }
        self.best = replay.journal.steps;
        true
    }
}
