//! Finds the most similar run that passes, and the step at which the failing run diverges from it.

use std::time::Duration;

use rumormill_core::plan::words::span;
use rumormill_core::plan::{Fault, Intercept};
use rumormill_core::{Instant, Outcome};

use super::journal::{Input, Journal, Step};
use super::{Explainer, Recorded, narrate};
use crate::engine::Control;
use crate::recoveries::{is_input, is_recovery};
use crate::search::gravity::Gravity;
use crate::search::liveness::without_faults;
use crate::search::subject::{Purpose, advance_within};
use crate::steering::InFlight;
use crate::{Settings, catch_panic};

/// The maximum number of variant runs to try for each kind of change: removing a fault or delaying a message.
const CANDIDATES_MAX: usize = 10;

pub(super) struct TurningPoint {
    pub passing: Recorded,
    /// A description of the passing run's outcome and of how its settings differ.
    difference: String,
    /// The fault that the passing run omits, or the delivery that it delays.
    pub step: Option<Step>,
    /// The time of the first activation that occurs in only one of the two runs.
    pub time: u64,
    /// The peer at which the two runs diverge, and its next step in each run (failing, then passing).
    parting: Option<(u32, [Option<Step>; 2])>,
}

/// Looks for a passing run that differs from the failing one by a single change. Changes to `relevant` steps are tried
/// first, starting with the latest, because those runs share the longest prefix with the failing one.
pub(super) fn find(explainer: &Explainer<'_>, run: &Recorded, relevant: &[Step]) -> Option<TurningPoint> {
    let whole = &run.journal;
    let names = &run.facts.names;
    let settings = explainer.concrete;
    let sent_at = |step: &Step| Some(whole.steps[whole.position(step.origin?)?].time);
    let affects = |fault: &Step, step: &Step| match (explainer.fault(fault), step.input) {
        (Some(Fault::Intercept { messages, .. }), Input::Message { from, kind, .. }) => {
            let flight = InFlight { from, to: step.peer, kind, arrives: 0 }.intercept(Intercept::Hold);
            matches!(flight, Fault::Intercept { messages: same, .. } if same == *messages)
                && sent_at(step).is_some_and(|sent| (sent..=step.time).contains(&fault.time))
        }
        (Some(Fault::Partition { .. } | Fault::Cut { .. } | Fault::Intercept { .. }), _) => false,
        _ => fault.id == step.id,
    };
    let mut faults: Vec<(&Step, &Fault)> =
        whole.steps.iter().rev().filter_map(|step| Some((step, explainer.fault(step)?))).collect();
    // Skip link conditions such as a loss rate, because removing them does not show which message caused the failure.
    faults.retain(|(_, fault)| {
        !is_input(fault) && !is_recovery(fault) && !matches!(fault, Fault::Link { .. } | Fault::Conditions(_))
    });
    // Without any one stall a fragile run may pass, which says little about its cause.
    faults.sort_by_key(|(_, fault)| Gravity::of(fault));
    let (needed, others) = faults.into_iter().partition(|(fault, _)| relevant.iter().any(|step| affects(fault, step)));
    let [needed, others] = [needed, others].map(|faults: Vec<(&Step, &Fault)>| {
        faults.into_iter().take(CANDIDATES_MAX).map(|(step, fault)| {
            // A fault point fires some time after its entry in the plan.
            let planned =
                if let Input::Fault(index) = step.input { explainer.settings.plan.faults.get(index) } else { None };
            let mut candidate = settings.clone();
            let at = planned.map_or(Duration::ZERO, |timed| timed.at);
            candidate.plan.faults.retain(|timed| (timed.at, &timed.fault) != (at, fault));
            let at = narrate::seconds(step.time);
            let fault = names.in_fault(&fault.describe(settings.peers));
            (candidate, format!("without the fault at {at} ({fault})"), Some(*step))
        })
    });
    // A race can occur without any fault. To reverse it, delay a message until after the message that it overtook or,
    // failing that, until after the receiver's next relevant step. Use the original run's steps, because a replay may
    // have substituted other messages.
    let relevant: &Vec<Step> =
        &relevant.iter().filter_map(|step| Some(whole.steps[whole.position(step.id)?])).collect();
    let [overtakings, races] = [true, false].map(|must_overtake| {
        let delays = relevant.iter().enumerate().rev().filter_map(move |(index, step)| {
            let Input::Message { from, kind, .. } = step.input else { return None };
            let is_overtaken = |next: &Step| {
                matches!(next.input, Input::Message { from: same, .. } if same == from) && next.origin < step.origin
            };
            let mut later = relevant[index + 1..].iter().filter(|next| next.peer == step.peer);
            let next = if must_overtake { later.rfind(|next| is_overtaken(next)) } else { later.next() }?;
            let delay = Duration::from_millis((next.time - step.time) / 1_000_000 + 1);
            let fault = InFlight { from, to: step.peer, kind, arrives: 0 }.intercept(Intercept::DelayNext(delay));
            let plan = settings.plan.clone().with_fault(Duration::from_nanos(step.time), fault);
            let from = names.of(from);
            let to = names.of(step.peer);
            let at = narrate::seconds(step.time);
            let delay = span(delay);
            let order = if must_overtake { ", after the one that it overtook" } else { "" };
            let text = format!("if {from}'s message that reaches {to} at {at} arrives {delay} later{order}");
            Some((Settings { plan, ..settings.clone() }, text, Some(*step)))
        });
        delays.take(CANDIDATES_MAX)
    });
    let fault_free =
        Some((without_faults(settings), "without any faults".into(), None)).filter(|(calm, ..)| calm != settings);
    let mut spent = 0;
    let mut verdict = |candidate: &Settings| {
        let left = (explainer.subject.shrink_budget / 8).checked_sub(spent).filter(|_| !(explainer.is_cancelled)())?;
        let mut run = explainer.subject.start(candidate, Purpose::Audit).ok()?;
        advance_within(&mut run, Instant::MAX, left, &mut |_| {}, explainer.is_cancelled);
        spent += (explainer.subject.cost)(&run.report());
        match (run.report().outcome, explainer.report.outcome) {
            (Outcome::Completed, _) => Some("passes"),
            (Outcome::TimeLimit, Outcome::Violated) => Some("reaches its time limit with no violation"),
            _ => None,
        }
    };
    let mut candidates = needed.chain(overtakings).chain(others).chain(races).chain(fault_free);
    let (difference, nearest, step) = candidates.find_map(|(candidate, difference, step)| {
        Some((format!("{} {difference}", catch_panic(|| verdict(&candidate)).ok()??), candidate, step))
    })?;
    let passing = explainer.record(&nearest, 0..whole.window.len(), u64::MAX, true).ok()?;
    let (time, parting) = match first_difference([whole, &passing.journal]) {
        Some((step, next)) => (step.time, Some((step.peer, next))),
        None => (u64::MAX, None),
    };
    Some(TurningPoint { passing, difference, step, time, parting })
}

/// Returns the first activation that occurs in only one of the two runs, and its peer's next step in each run.
fn first_difference(journals: [&Journal; 2]) -> Option<(Step, [Option<Step>; 2])> {
    let runs = journals.map(|journal| journal.steps.iter().filter(|step| step.peer > 0));
    let is_same = |(one, other): &(&Step, &Step)| {
        (one.time, one.peer) == (other.time, other.peer)
            && journals[0].details.get(&one.id) == journals[1].details.get(&other.id)
    };
    let shared = runs[0].clone().zip(runs[1].clone()).take_while(is_same).count();
    let rests = runs.map(|run| run.skip(shared));
    let is_known = |index: usize| {
        let Journal { window, count, .. } = journals[index];
        window.start == 0 && (*count <= window.end || rests[index].clone().next().is_some())
    };
    (is_known(0) && is_known(1)).then_some(())?;
    // Simultaneous steps at different peers may just be ordered differently, so prefer a peer whose steps differ.
    let mut firsts: Vec<&Step> = rests.clone().into_iter().filter_map(|mut rest| rest.next()).collect();
    let next = |peer: u32| rests.clone().map(|mut rest| rest.find(|step| step.peer == peer));
    firsts
        .sort_by_key(|step| (step.time, matches!(next(step.peer), [Some(one), Some(other)] if is_same(&(one, other)))));
    firsts.first().map(|first| (**first, next(first.peer).map(Option::<&Step>::copied)))
}

impl TurningPoint {
    pub fn describe(&self, failing: &Recorded) -> Vec<String> {
        let mut lines = vec![format!("Turning point: the run {}.", self.difference)];
        let Some((peer, next)) = self.parting else { return lines };
        let name = failing.facts.names.of(peer);
        lines.push(format!("The two runs part at {}, with the next step of {name}:", narrate::seconds(self.time)));
        let steps = [(failing, next[0]), (&self.passing, next[1])].map(|(run, step)| Some(narrate::alone(run, &step?)));
        let headlines = steps.each_ref().map(|step| step.as_ref().map(|step| (step.time, step.headline())));
        for (index, name) in ["failing", "passing"].into_iter().enumerate() {
            let Some((time, mut text)) = headlines[index].clone() else {
                lines.push(format!("  in the {name} run, it has none"));
                continue;
            };
            // Both runs handled the same input but with different effects, for example due to clock or disk state.
            if let (Some(step), Some(other), true) = (&steps[index], &steps[1 - index], headlines[0] == headlines[1]) {
                let changes =
                    step.changes.iter().filter(|change| !other.changes.contains(change)).map(ToString::to_string);
                let effects = step.effects.iter().filter(|effect| !other.effects.contains(effect)).cloned();
                text.extend(changes.chain(effects).take(3).map(|item| format!("; {item}")));
            }
            lines.push(format!("  in the {name} run, at {}, {text}", narrate::seconds(time.as_nanos())));
        }
        lines
    }
}
