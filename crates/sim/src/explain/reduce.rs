//! Removes individual deliveries, timers and faults as long as the violation persists, following DEMi (Scott et al.,
//! "Minimizing Faulty Executions of Distributed Systems", NSDI 2016).

use rumormill_core::plan::Fault;

use super::journal::{Input, Step};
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
    reducer.attempt(|_| false).then_some(())?;
    let loose = if explainer.subject.hides_idle_steps { Matching::SameOrigin } else { Matching::Similar };
    // Run the strictest stage first, because a looser one could turn the failure into a different one. For example,
    // removing a lease's timer would keep the lease from expiring. The last stage drops exact matching, under which a
    // message that contains a counter can be delivered only if all earlier messages are kept.
    for (keeps_timers, matching, share) in
        [(true, Matching::Exact, 24), (false, Matching::Exact, 12), (false, loose, 6)]
    {
        if !keeps_timers && reducer.best.len() <= SHORT {
            break;
        }
        if matching == loose && (has_sessions || reducer.best.len() <= STEPS_MAX * 3 / 4) {
            break;
        }
        reducer.keeps_timers = keeps_timers;
        reducer.matching = matching;
        reducer.spent = 0;
        let budget = explainer.subject.shrink_budget / share;
        reducer.remove_classes(budget);
        while reducer.remove_chunks(budget) {}
    }
    Some(reducer.best)
}

struct Reducer<'a> {
    explainer: &'a Explainer<'a>,
    /// If links have sessions, the changes of links stay, and so do the faults that caused them.
    has_sessions: bool,
    best: Vec<Step>,
    matching: Matching,
    /// If set, a timer firing can be removed only together with the step that set the timer.
    keeps_timers: bool,
    spent: u64,
}

impl Reducer<'_> {
    fn is_removable(&self, step: &Step) -> bool {
        match step.input {
            Input::Timer { .. } => !self.keeps_timers,
            Input::Link(..) => false,
            Input::Fault(_) if self.has_sessions => matches!(self.explainer.fault(step), Some(Fault::Request { .. })),
            _ => {
                !step.is_lifecycle()
                    && !matches!(
                        self.explainer.fault(step),
                        Some(Fault::Set { .. } | Fault::EventLimit { .. } | Fault::Retime(_))
                    )
            }
        }
    }

    fn is_within(&self, budget: u64) -> bool {
        self.spent < budget && !(self.explainer.is_cancelled)()
    }

    /// Removes the selected steps and those that depend on them, if the violation still occurs without them.
    fn attempt(&mut self, is_selected: impl Fn(&Step) -> bool) -> bool {
        let mut steps = self.best.clone();
        steps.retain(|step| !(is_selected(step) && self.is_removable(step)));
        let Some(replay) = self.explainer.replay(self.explainer.settings, &steps, self.matching, false) else {
            self.spent += steps.len() as u64;
            return false;
        };
        self.spent += (self.explainer.subject.cost)(&replay.report) + steps.len() as u64;
        let is_kept = self.explainer.is_same_failure(&replay);
        if is_kept {
            self.best = replay.journal.steps;
        }
        is_kept
    }

    /// Tries to remove all steps of each peer, and then each kind of step at each peer, such as its heartbeats.
    fn remove_classes(&mut self, budget: u64) {
        for by_kind in [false, true] {
            let class = |step: &Step| (step.peer, if by_kind { step.input.without_content() } else { Input::Start });
            let mut tried = Vec::new();
            while self.is_within(budget / 2)
                && let Some(next) = self
                    .best
                    .iter()
                    .filter(|step| self.is_removable(step))
                    .map(class)
                    .find(|class| !tried.contains(class))
            {
                self.attempt(|step| class(step) == next);
                tried.push(next);
            }
        }
    }

    /// One pass of delta debugging: tries to remove ever smaller chunks, starting from the end.
    fn remove_chunks(&mut self, budget: u64) -> bool {
        let before = self.best.len();
        let mut size = self.best.len();
        while size > 1 {
            size = size.min(self.best.len()).div_ceil(2);
            let mut end = usize::MAX;
            while self.is_within(budget)
                && let Some(first) =
                    self.best.iter().rev().filter(|step| step.id < end && self.is_removable(step)).take(size).last()
            {
                let chunk = first.id..end;
                self.attempt(|step| chunk.contains(&step.id));
                end = chunk.start;
            }
        }
        self.best.len() < before
    }
}
