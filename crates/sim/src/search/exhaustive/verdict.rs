//! What an exhaustive check has proved, and its wording.

use std::collections::BTreeSet;
use std::fmt;

use rumormill_core::coverage::Probe;
use rumormill_core::property::{Rule, label, labels};
use serde::{Deserialize, Serialize};

use super::Budgets;
use super::model::{Model, RESULTS_MAX, SAMPLES};
use super::space::{Space, TIMED_RESULTS_MAX};
use crate::search::Counterexample;

/// The result of an exhaustive check.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Verdict {
    /// The number of peers.
    pub peers: u32,
    /// The budgets that were completed without a violation, apart from those that another includes.
    pub completed: Vec<Extent>,
    /// The budgets that were begun but not completed, and what ended them. They are not proved.
    pub unfinished: Option<(Extent, String)>,
    /// The properties that hold within the completed budgets.
    pub proved: Vec<String>,
    /// The properties that were not checked, each with the reason.
    pub unchecked: Vec<(String, String)>,
    /// The `sometimes` and `reachable` assertions that some state satisfies.
    pub reached: Vec<String>,
    /// The assertions that no state within the completed budgets satisfies.
    pub unreached: Vec<String>,
    /// What was sampled, left out or assumed.
    pub limits: Vec<String>,
    /// A shortest path to a violation within the unfinished budgets.
    pub violation: Option<Counterpath>,
    /// That path as a run of the simulator, unless no timing was found for it.
    pub counterexample: Option<Box<Counterexample>>,
    /// Why the check is no proof, although it has found no violation.
    pub inconclusive: Option<String>,
    /// Whether the check was cancelled.
    pub is_cancelled: bool,
}

/// How much was explored within some budgets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Extent {
    /// The budgets.
    pub budgets: Budgets,
    /// For each budget in order, whether it has prevented a step. If not, a larger one would add nothing.
    pub is_limiting: [bool; 4],
    /// The number of different global states.
    pub states: u64,
    /// The number of steps between them.
    pub transitions: u64,
    /// The number of states in which `eventually` was checked.
    pub final_states: u64,
    /// The number of steps to the farthest state, without the peers' first starts.
    pub depth: u64,
    /// An upper bound on the probability that two different states had one fingerprint.
    pub collision_chance: f64,
}

/// A path to a violation in the model without time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Counterpath {
    /// The property's name.
    pub property: String,
    /// Why it does not hold.
    pub text: String,
    /// The steps after the peers' first starts.
    pub steps: Vec<String>,
}

impl Verdict {
    /// Whether all of the protocol's properties hold within the completed budgets.
    #[must_use]
    pub fn is_proof(&self) -> bool {
        self.violation.is_none() && self.inconclusive.is_none()
    }

    /// Returns the completed budgets that go farthest in one kind, and the three that go farthest in all together.
    fn shown(&self) -> Vec<&Extent> {
        let volume = |it: &Extent| it.budgets.to_array().iter().map(|count| count + 1).product::<u32>();
        let is_shown = |extent: &&Extent| {
            let rank = |it: &Extent, kind: usize| (it.budgets.to_array()[kind], volume(it));
            self.completed.iter().filter(|other| volume(other) > volume(extent)).count() < 3
                || (0..4).any(|kind| self.completed.iter().all(|other| rank(other, kind) <= rank(extent, kind)))
        };
        self.completed.iter().filter(is_shown).collect()
    }

    /// Fills in what follows from the extents. `evidence` is that of the completed budgets.
    pub(super) fn conclude(&mut self, space: &Space<'_>, evidence: &BTreeSet<String>) {
        let (model, all) = (space.model, self.completed.clone());
        self.completed.retain(|it| {
            !all.iter().any(|other| other != it && other.covers(it.budgets.to_array()) && other.states >= it.states)
        });
        self.completed.sort_by_key(|extent| std::cmp::Reverse(extent.budgets.to_array()));
        self.peers = model.settings.peers;
        let unselected = model.subject.unchecked.iter().map(|name| (*name, "it was not selected"));
        let unchecked =
            model.unchecked.iter().copied().filter(|it| it.0 != "done_means_targets_met" || space.used.targets);
        self.unchecked.extend(unchecked.chain(unselected).map(|(name, why)| (name.into(), why.into())));
        for property in model.properties.iter().filter(|_| !all.is_empty() && self.violation.is_none()) {
            let why = match property.rule {
                _ if evidence.contains(property.name) => None,
                Rule::Eventually(_) => Some("no final state is within the budgets"),
                Rule::Trace(_) => Some("the budgets allow too few operations"),
                _ => None,
            };
            match why {
                Some(why) => self.unchecked.push((property.name.into(), why.into())),
                None => self.proved.push(property.name.into()),
            }
        }
        let assertions = model.subject.coverage.iter().filter(|item| !matches!(item.probe, Probe::States(_)));
        (self.reached, self.unreached) =
            assertions.map(|it| it.name.to_string()).partition(|it| space.evidence.contains(it));
        self.limits = limits(model, space, &all);
        let own = self.unchecked.iter().map(|it| &*it.0).filter(|name| model.subject.own.contains(name));
        self.inconclusive = match &*Vec::from_iter(own) {
            _ if self.violation.is_some() => None,
            _ if all.is_empty() => {
                Some("no budgets were completed; use fewer peers, lower budgets or higher limits".into())
            }
            own @ [_, ..] => Some(format!(
                "{} could not be checked; select the other properties, and search seeds for the rest",
                labels(own)
            )),
            _ if self.proved.is_empty() => Some("no property was checked".into()),
            _ if all.iter().all(|it| it.transitions == 0) => {
                Some("nothing happens within the budgets; raise them".into())
            }
            _ => None,
        };
    }
}

fn limits(model: &Model<'_>, space: &Space<'_>, completed: &[super::Extent]) -> Vec<String> {
    let results = if model.is_timed { TIMED_RESULTS_MAX } else { RESULTS_MAX };
    let crashing = Vec::from_iter((1..).zip(&model.roles).filter(|it| it.1.may_crash).map(|it| it.0));
    let called = Vec::from_iter((1..).zip(&model.roles).filter(|it| it.1.takes_calls).map(|it| it.0));
    let named = |peers: &[u32]| rumormill_core::plan::Peers::Numbers(peers.into());
    let [has_crashes, has_calls] = [1, 3].map(|kind| completed.iter().any(|it| it.budgets.to_array()[kind] > 0));
    let ends = if model.is_lossy { "the messages that are left are lost" } else { "every message has been delivered" };
    let lines = [
        (
            space.used.randomness,
            format!(
                "sampled: a handler that draws random numbers ran with {SAMPLES} draws, or until it had {results} results"
            ),
        ),
        (
            model.has_random_init,
            format!("sampled: the peers are created with the random numbers of seed {}", model.settings.seed),
        ),
        (
            model.is_timed,
            "sampled: a handler reads the clock, which showed only the deadline of the peer's last timer".into(),
        ),
        (space.used.clock && !model.is_timed, "sampled: the time, which made no difference where it was tried".into()),
        (
            has_calls,
            format!("sampled: each operation is one of the first {RESULTS_MAX} different ones of {SAMPLES} draws"),
        ),
        (has_calls && called.len() < model.roles.len(), format!("assumed: clients call only {}", named(&called))),
        (
            has_crashes && crashing.len() < model.roles.len(),
            format!("assumed: no peer crashes but {}", named(&crashing)),
        ),
        (
            has_crashes && model.down_max < model.settings.peers,
            format!("assumed: at most {} down at once", model.down_max),
        ),
        (
            completed.iter().any(|it| it.final_states > 0),
            format!("assumed: in a final state all peers have restarted, no timer is left, and {ends}"),
        ),
        (
            space.used.incomplete.is_some(),
            format!(
                "assumed: {} has a field that is not serialized, and states that differ only in it behave alike",
                space.used.incomplete.unwrap_or_default()
            ),
        ),
        (
            space.symmetry.order() > 1,
            format!("counted once: states that differ only by one of {} renumberings", space.symmetry.order()),
        ),
        (
            !model.ignored.is_empty(),
            format!("left out of the plan: {}", Vec::from_iter(model.ignored.iter().copied()).join(", ")),
        ),
    ];
    lines.into_iter().filter(|line| line.0).map(|line| line.1).collect()
}

/// Groups the digits of a number in threes.
fn count(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", count(number / 1000), number % 1000) }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = Vec::new();
        if let (Some(Counterpath { property, text, steps }), Some((extent, _))) = (&self.violation, &self.unfinished) {
            lines.push(format!("{} is violated: {text}", label(property)));
            let (steps_count, states) = (steps.len(), count(extent.states));
            let plural = if steps_count == 1 { "" } else { "s" };
            lines.push(format!(
                "A shortest path within {} has {steps_count} step{plural} after the starts ({states} states).\n",
                extent.budgets
            ));
            match &self.counterexample {
                Some(found) => lines.extend(found.explanation.iter().cloned()),
                None => {
                    lines.extend((1..).zip(steps).map(|(number, step)| format!("{number:3}  {step}")));
                    lines.push(
                        "\nNo real timing was found for these steps, so they are not saved as a run. They need wrong \
                         clocks, or timers that fire early or out of order. If the protocol may rely on time, as a lease \
                         does, search seeds instead."
                            .into(),
                    );
                }
            }
            return f.write_str(&lines.join("\n"));
        }
        if !self.proved.is_empty() {
            lines.push(format!(
                "proved for {} peers, in every order and with any loss: {}",
                self.peers,
                labels(&self.proved)
            ));
        }
        if !self.completed.is_empty() {
            lines.push("  timeouts  crashes  duplicates  operations         states    transitions  depth".into());
        }
        let shown = self.shown();
        for Extent { budgets, is_limiting, states, transitions, depth, .. } in &shown {
            let [timeouts, crashes, duplicates, operations] = std::array::from_fn(|kind| {
                if is_limiting[kind] { budgets.to_array()[kind].to_string() } else { "any".into() }
            });
            let (states, transitions) = (count(*states), count(*transitions));
            lines.push(format!(
                "{timeouts:>10}{crashes:>9}{duplicates:>12}{operations:>12}{states:>15}{transitions:>15}{depth:>7}"
            ));
        }
        if let more @ 1.. = self.completed.len() - shown.len() {
            lines.push(format!("  and {more} more between these"));
        }
        let chance = self.completed.iter().map(|extent| extent.collision_chance).reduce(|sum, chance| sum + chance);
        lines.extend(
            chance.map(|chance| format!("the chance of a fingerprint collision is about {chance:.0e} at most")),
        );
        if let Some((Extent { budgets, states, depth, .. }, limit)) = &self.unfinished {
            lines.push(format!(
                "not proved: {budgets}, which {limit} ended at depth {depth}, after {} states",
                count(*states)
            ));
        }
        lines.extend(self.unchecked.iter().map(|(name, why)| format!("not checked: {}, because {why}", label(name))));
        for (title, names) in [("reached", &self.reached), ("never reached", &self.unreached)] {
            lines.extend((!names.is_empty()).then(|| format!("{title}: {}", names.join("; "))));
        }
        lines.extend(
            self.limits.iter().cloned().chain(self.inconclusive.iter().map(|why| format!("inconclusive: {why}"))),
        );
        f.write_str(&lines.join("\n"))
    }
}
