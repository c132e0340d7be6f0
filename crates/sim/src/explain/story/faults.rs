//! Tells the faults that matter, and what they have interrupted.

use rumormill_core::facts::ClientCall;
use rumormill_core::facts::health::FaultsEnded;
use rumormill_core::plan::Fault;
use rumormill_core::time::nanos;

use super::{Story, rank};
use crate::explain::details::Details;
use crate::explain::journal::{Input, Step};
use crate::explain::wording;
use crate::recoveries::{is_input, is_recovery};
use crate::search::gravity::Gravity;

// How many of each are told.
const FAULTS_MAX: usize = 6;
const RENAMES_MAX: usize = 2;

/// Returns the step of the last strike that still lasts at the step `lead`. Its site tells what a crash has interrupted.
fn strike_in_effect(faults: &[(&Step, &Fault)], lead: usize) -> Option<usize> {
    let (lead, _) = faults.iter().find(|(step, _)| step.id == lead)?;
    faults.iter().rev().find_map(|(step, fault)| {
        let Fault::Strike { strike, .. } = fault else { return None };
        (step.id < lead.id && lead.time <= step.time + nanos(strike.length()?)).then_some(step.id)
    })
}

impl Story<'_> {
    pub(super) fn add_faults(&mut self) {
        let steps = self.run.journal.steps.iter().filter(|step| step.time <= self.end);
        let mut faults = Vec::from_iter(steps.filter_map(|step| Some((step, self.explainer.fault(step)?))));
        // A request to a host that is no call is an operator's command or signal.
        let is_action = |fault: &Fault| {
            self.explainer.subject.hides_idle_steps
                && matches!(fault, Fault::Request { text, .. } if ClientCall::parse(text).is_none() && FaultsEnded::parse(text).is_none())
        };
        faults.retain(|(_, fault)| is_action(fault) || !is_input(fault));
        faults.retain(|(_, fault)| !matches!(fault, Fault::DropInFlight | Fault::Sessions { .. }));
        // Without a jump, the best lead is the fault that ends the steepest rise.
        let risen = self.cause.rise.map(|[_, high]| high.time.as_nanos());
        let at_rise = faults.iter().find(|(step, _)| Some(step.time) == risen).map(|(step, _)| step.id);
        let decisive = self.cause.step().map(|step| step.id).or(at_rise);
        // What an operation has done is at risk soon after it, however much later that is noticed.
        let focus =
            self.run.facts.operations.values().map(|operation| *operation.span().end()).min().unwrap_or(self.end);
        let ends_life = |fault: &Fault| matches!(fault, Fault::Crash { .. } | Fault::Kill { .. });
        let crashes = faults.iter().filter(|(_, fault)| self.explainer.subject.hides_idle_steps && ends_life(fault));
        let next_crash = crashes.map(|(step, _)| step).find(|step| step.time >= focus).map(|step| step.id);
        let struck = [decisive, next_crash].map(|lead| strike_in_effect(&faults, lead?));
        let is_lead = |step: &Step| [decisive, next_crash].contains(&Some(step.id)) || struck.contains(&Some(step.id));
        faults.sort_by_key(|(step, fault)| {
            let is_mild = matches!(fault, Fault::Link { .. } | Fault::Conditions(_) | Fault::Intercept { .. });
            (!is_lead(step), is_mild, Gravity::of(fault), step.time.abs_diff(focus))
        });
        self.omit(faults.len().saturating_sub(FAULTS_MAX), "fault");
        faults.truncate(FAULTS_MAX);
        faults.sort_by_key(|(step, _)| step.id);
        for (step, fault) in faults {
            let rank = if is_recovery(fault) { rank::DETAIL } else { rank::LEAD };
            self.add_step(step, if is_lead(step) { rank::ESSENTIAL } else { rank });
            let last_input = self.is_cause(step).then(|| self.last_input_before(step)).flatten();
            for interrupted in last_input.into_iter().chain(self.last_act_before(step, fault)) {
                self.add_step(&interrupted, rank::DETAIL);
            }
            self.add_last_renames_before(step);
        }
    }

    /// An assertion cites no operation, so what a fault has interrupted is often the only lead.
    fn last_act_before(&self, fault_step: &Step, fault: &Fault) -> Option<Step> {
        let (Fault::Crash { peers } | Fault::Kill { peers } | Fault::Shutdown { peers } | Fault::Pause { peers }) =
            fault
        else {
            return None;
        };
        let journal = &self.run.journal;
        let settings = self.explainer.settings;
        let hit = self.explainer.is_of_assertion().then(|| peers.resolve(settings.seed, settings.peers))?;
        let mut own = journal.steps.iter().rev().filter(|step| step.id < fault_step.id && hit.contains(&step.peer));
        let is_active = |step: &&Step| {
            let has_data = |details: &Details| details.payload.is_some() && details.has_payload();
            journal.details.get(&step.id).is_some_and(|details| has_data(details) || !details.only_sends())
        };
        own.find(is_active).copied()
    }

    /// What a machine has forgotten is often the request that it was serving.
    fn last_input_before(&self, crash: &Step) -> Option<Step> {
        let journal = &self.run.journal;
        if self.explainer.is_of_assertion() || !self.explainer.subject.hides_idle_steps {
            return None;
        }
        let ids = self.explainer.interrupted(journal, crash).into_iter();
        let mut steps = ids.filter_map(|id| Some(journal.steps[journal.position(id)?]));
        let step = steps
            .find(|step| matches!(step.input, Input::Message { .. }) && journal.details[&step.id].has_payload())?;
        (!self.explainer.cited(self.run).contains(&step.id)).then_some(step)
    }

    /// A crash can leave a rotation or a checkpoint half done, without the loss of any change. Those of a start are routine.
    fn add_last_renames_before(&mut self, crash: &Step) {
        let journal = &self.run.journal;
        let [peer] = self.explainer.taken_down(crash)[..] else { return };
        let is_input =
            |step: &&Step| step.peer == peer && matches!(step.input, Input::Message { .. } | Input::Request(_));
        let start =
            journal.steps.iter().rfind(|step| step.peer == peer && step.input == Input::Start && step.id < crash.id);
        let serving =
            start.and_then(|start| journal.steps.iter().filter(is_input).find(|step| step.id > start.id)).or(start);
        let Some((serving, describer)) = serving.zip(journal.describer.as_ref()) else { return };
        let changes = describer.losses.renames_and_removals(peer);
        for (time, change) in changes.filter(|(time, _)| (serving.time..crash.time).contains(time)).take(RENAMES_MAX) {
            self.add(time, peer, rank::DETAIL, wording::file_change(change));
        }
    }
}
