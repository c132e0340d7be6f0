//! Tells the faults that matter, and what they have interrupted.

use rumormill_core::facts::ClientCall;
use rumormill_core::facts::health::FaultsEnded;
use rumormill_core::plan::Fault;
use rumormill_core::time::nanos;
use rumormill_sim::recoveries::{is_input, is_recovery};
use rumormill_sim::severity::Severity;

use super::{Story, rank};
use crate::details::Details;
use crate::journal::{Input, Step};
use crate::wording;

/// The maximum number of faults that are told.
const FAULTS_MAX: usize = 6;

/// The maximum number of renames and removals that are told before a crash.
const RENAMES_MAX: usize = 2;

/// A fault with the step that applies it.
#[derive(Clone, Copy)]
struct FaultStep<'a> {
    step: &'a Step,
    fault: &'a Fault,
}

impl<'a> Story<'a> {
    /// Tells the key faults, then the gravest, and among those the nearest to the first cited operation.
    pub(super) fn add_faults(&mut self) {
        let mut faults = self.faults_to_tell();
        // What an operation has done is at risk soon after it, however much later that is noticed.
        let focus = self.run.facts.operations.values().map(|operation| operation.end()).min().unwrap_or(self.end);
        let key_faults = self.key_faults(&faults, focus);

        faults.sort_by_key(|FaultStep { step, fault }| {
            let is_mild = matches!(fault, Fault::Link { .. } | Fault::Conditions(_) | Fault::Intercept { .. });
            (!key_faults.contains(&step.id), is_mild, Severity::of(fault), step.time.abs_diff(focus))
        });
        self.omit(faults.len().saturating_sub(FAULTS_MAX), "fault");
        faults.truncate(FAULTS_MAX);
        faults.sort_by_key(|fault| fault.step.id);

        for FaultStep { step, fault } in faults {
            let rank = if key_faults.contains(&step.id) {
                rank::ESSENTIAL
            } else if !self.explainer.has_machines() {
                // The steps of a protocol show what its faults have done.
                match fault {
                    Fault::Restart { .. } => rank::BACKGROUND,
                    Fault::Crash { .. } | Fault::Kill { .. } => rank::BACKGROUND + 2,
                    _ => rank::FILLER,
                }
            } else if is_recovery(fault) {
                rank::DETAIL
            } else {
                rank::IMPORTANT
            };
            self.add_step(step, rank);
            if let Some(request) = self.interrupted_request(step) {
                self.add_step(request, rank::DETAIL);
            }
            if let Some(activation) = self.last_activity_before(step, fault) {
                self.add_step(activation, rank::DETAIL);
            }
            self.add_last_renames_before(step);
        }
    }

    /// Returns the faults, recoveries and operator's actions up to the failure, in order.
    fn faults_to_tell(&self) -> Vec<FaultStep<'a>> {
        let mut faults = Vec::new();
        for step in self.run.journal.steps.iter().filter(|step| step.time <= self.end) {
            if let Some(fault) = self.explainer.fault(step)
                && (self.is_operator_action(fault) || !is_input(fault))
                && !matches!(fault, Fault::DropInFlight | Fault::Sessions { .. })
            {
                faults.push(FaultStep { step, fault });
            }
        }
        faults
    }

    /// Whether an entry is an operator's command or signal, which is a request to a machine that is no client's call.
    fn is_operator_action(&self, fault: &Fault) -> bool {
        let Fault::Request { text, .. } = fault else { return false };
        self.explainer.has_machines() && ClientCall::parse(text).is_none() && FaultsEnded::parse(text).is_none()
    }

    /// Returns the ids of the steps that must be told: the decisive one, the first crash of a machine from the time
    /// `focus` on, and the strikes that are in effect at those two.
    fn key_faults(&self, faults: &[FaultStep<'_>], focus: u64) -> Vec<usize> {
        let mut ids = Vec::new();
        ids.extend(self.decisive_step(faults));
        if self.explainer.has_machines() {
            let mut crashes =
                faults.iter().filter(|told| matches!(told.fault, Fault::Crash { .. } | Fault::Kill { .. }));
            if let Some(crash) = crashes.find(|crash| crash.step.time >= focus) {
                ids.push(crash.step.id);
            }
        }
        let strikes: Vec<usize> = ids.iter().filter_map(|&id| strike_in_effect(faults, id)).collect();
        ids.extend(strikes);
        ids
    }

    /// Returns the id of the cause. If the curve has no jump, the best guess is the fault that ends its steepest rise.
    fn decisive_step(&self, faults: &[FaultStep<'_>]) -> Option<usize> {
        if let Some(step) = self.cause.step {
            return Some(step.id);
        }
        let end_of_rise = self.cause.rise?.after.time.as_nanos();
        faults.iter().find(|fault| fault.step.time == end_of_rise).map(|fault| fault.step.id)
    }

    /// Returns the last step in which a peer did something before a fault stopped it, if an assertion has failed. An
    /// assertion cites no operation, so that step is often the only clue.
    fn last_activity_before(&self, fault_step: &Step, fault: &Fault) -> Option<&'a Step> {
        if !self.explainer.is_failed_assertion() {
            return None;
        }
        let (Fault::Crash { peers } | Fault::Kill { peers } | Fault::Shutdown { peers } | Fault::Pause { peers }) =
            fault
        else {
            return None;
        };
        let journal = &self.run.journal;
        let stopped = self.explainer.resolve(peers);
        journal.steps.iter().rfind(|step| {
            step.id < fault_step.id
                && stopped.contains(&step.peer)
                && journal.details.get(&step.id).is_some_and(shows_activity)
        })
    }

    /// Returns the last delivery of data to a machine before a crash that is the cause, unless it belongs to a cited
    /// operation. What a machine has forgotten is often the request that it was serving.
    fn interrupted_request(&self, crash: &Step) -> Option<&'a Step> {
        if !self.is_cause(crash) || self.explainer.is_failed_assertion() || !self.explainer.has_machines() {
            return None;
        }
        let journal = &self.run.journal;
        let mut interrupted = self.explainer.interrupted(journal, crash).into_iter().filter_map(|id| journal.step(id));
        let request = interrupted
            .find(|step| matches!(step.input, Input::Message { .. }) && journal.details[&step.id].has_payload())?;
        if self.explainer.cited(self.run).contains(&request.id) { None } else { Some(request) }
    }

    /// Tells the last renames and removals before a crash of one machine. A crash can leave a rotation or a checkpoint
    /// half done, without the loss of any change.
    fn add_last_renames_before(&mut self, crash: &Step) {
        let [peer] = self.explainer.taken_down(crash)[..] else { return };
        let Some(describer) = &self.run.journal.describer else { return };
        // The renames of a start are routine.
        let Some(serving_since) = self.serving_since(peer, crash) else { return };
        let changes = describer.losses.renames_and_removals(peer);
        for (time, change) in changes.filter(|(time, _)| (serving_since..crash.time).contains(time)).take(RENAMES_MAX) {
            self.add(time, peer, rank::DETAIL, wording::file_change(change));
        }
    }

    /// Returns the time of a peer's first message or request after its last start before `crash`. If it gets none, that
    /// is the time of the start.
    fn serving_since(&self, peer: u32, crash: &Step) -> Option<u64> {
        let own_steps = self.run.journal.steps.iter().filter(|step| step.peer == peer);
        let start = own_steps.clone().rfind(|step| step.input == Input::Start && step.id < crash.id)?;
        let mut inputs = own_steps.filter(|step| matches!(step.input, Input::Message { .. } | Input::Request(_)));
        Some(inputs.find(|step| step.id > start.id).unwrap_or(start).time)
    }
}

/// Whether an activation gets a packet with data, or does more than send messages.
fn shows_activity(details: &Details) -> bool {
    (details.payload.is_some() && details.has_payload()) || !details.only_sends()
}

/// Returns the id of the last strike that still lasts at the fault with this id. The strike's site tells what a crash
/// has interrupted.
fn strike_in_effect(faults: &[FaultStep<'_>], id: usize) -> Option<usize> {
    let time = faults.iter().find(|fault| fault.step.id == id)?.step.time;
    for FaultStep { step, fault } in faults.iter().rev() {
        if let Fault::Strike { strike, .. } = fault
            && step.id < id
            && let Some(length) = strike.length()
            && time <= step.time + nanos(length)
        {
            return Some(step.id);
        }
    }
    None
}
