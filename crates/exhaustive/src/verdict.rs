//! What an exhaustive check has found, and whether that is a proof.

use std::collections::BTreeSet;

use rumormill_core::coverage::Probe;
use rumormill_core::property::{Gap, Rule, listed};
use serde::{Deserialize, Serialize};

use crate::Budgets;
use crate::space::Space;
use crate::{faults, limits};

/// The result of an exhaustive check. `Run` is the run of the simulator that confirms a violation.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Verdict<Run> {
    /// The number of peers.
    pub peers: u32,
    /// The budgets that were completed without a violation, apart from those that another includes.
    pub completed: Vec<Extent>,
    /// The budgets that were begun but not completed, and what ended them. They are not proved.
    pub unfinished: Option<(Extent, String)>,
    /// The properties that hold within the completed budgets. It is empty unless the verdict [is a
    /// proof](Verdict::is_proof).
    pub proved: Vec<String>,
    /// The properties that were checked and not violated within the completed budgets, whether or not that is a proof.
    #[serde(default)]
    pub held: Vec<String>,
    /// What keeps the check from being a proof, even if it is allowed: [`Gap::Sampled`] or [`Gap::HiddenState`].
    #[serde(default)]
    pub gaps: Vec<Gap>,
    /// The faults that the completed budgets cover.
    #[serde(default)]
    pub covered: Vec<String>,
    /// The faults of the plan that they do not cover.
    #[serde(default)]
    pub left_out: Vec<String>,
    /// The properties that were not checked, each with the reason.
    pub unchecked: Vec<(String, String)>,
    /// The `sometimes` and `reachable` assertions that some state satisfies.
    pub reached: Vec<String>,
    /// The assertions that no state within the completed budgets satisfies.
    pub unreached: Vec<String>,
    /// What was sampled, left out or assumed.
    pub limits: Vec<String>,
    /// A path after which a run without further faults reached no final state in which `eventually` holds.
    #[serde(default)]
    pub unsettled: Option<Counterpath>,
    /// The number of simulated runs that have cross-checked the result.
    #[serde(default)]
    pub cross_checks: u64,
    /// Whether the violation is one that the check missed, and the last of those runs found. Its path has no steps.
    #[serde(default)]
    pub is_found_by_cross_check: bool,
    /// A shortest path to a violation within the unfinished budgets.
    pub violation: Option<Counterpath>,
    /// That path as a run of the simulator, unless no timing was found for it.
    pub counterexample: Option<Box<Run>>,
    /// Why the check does not pass, although it has found no violation.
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

impl<Run> Default for Verdict<Run> {
    fn default() -> Self {
        Self {
            peers: Default::default(),
            completed: Default::default(),
            unfinished: Default::default(),
            proved: Default::default(),
            held: Default::default(),
            gaps: Default::default(),
            covered: Default::default(),
            left_out: Default::default(),
            unchecked: Default::default(),
            reached: Default::default(),
            unreached: Default::default(),
            limits: Default::default(),
            unsettled: Default::default(),
            cross_checks: Default::default(),
            is_found_by_cross_check: Default::default(),
            violation: Default::default(),
            counterexample: Default::default(),
            inconclusive: Default::default(),
            is_cancelled: Default::default(),
        }
    }
}

impl<Run> Verdict<Run> {
    /// Converts the run that confirms the violation, if there is one.
    pub fn map_counterexample<Other>(self, convert: impl FnOnce(Run) -> Other) -> Verdict<Other> {
        Verdict {
            peers: self.peers,
            completed: self.completed,
            unfinished: self.unfinished,
            proved: self.proved,
            held: self.held,
            gaps: self.gaps,
            covered: self.covered,
            left_out: self.left_out,
            unchecked: self.unchecked,
            reached: self.reached,
            unreached: self.unreached,
            limits: self.limits,
            unsettled: self.unsettled,
            cross_checks: self.cross_checks,
            is_found_by_cross_check: self.is_found_by_cross_check,
            violation: self.violation,
            counterexample: self.counterexample.map(|run| Box::new(convert(*run))),
            inconclusive: self.inconclusive,
            is_cancelled: self.is_cancelled,
        }
    }

    /// Whether all of the protocol's properties hold within the completed budgets, with nothing sampled or hidden.
    #[must_use]
    pub fn is_proof(&self) -> bool {
        self.is_pass() && self.gaps.is_empty()
    }

    /// Whether the verdict is a proof, or would be one but for gaps that are allowed.
    #[must_use]
    pub fn is_pass(&self) -> bool {
        self.violation.is_none() && self.inconclusive.is_none()
    }

    /// Fills in what follows from the extents. `evidence` is that of the completed budgets.
    pub(crate) fn conclude(&mut self, space: &Space<'_>, evidence: &BTreeSet<String>, allowed: &[Gap]) {
        let model = space.model;
        let all = self.completed.clone();
        self.completed.retain(|extent| {
            !all.iter().any(|other| {
                other != extent && other.covers(extent.budgets.to_array()) && other.states >= extent.states
            })
        });
        self.completed.sort_by_key(|extent| std::cmp::Reverse(extent.budgets.to_array()));
        self.peers = model.settings.peers;
        self.sort_properties(space, evidence);
        let assertions = model.subject.coverage.iter().filter(|item| !matches!(item.probe, Probe::States(_)));
        (self.reached, self.unreached) =
            assertions.map(|item| item.name.to_string()).partition(|name| space.evidence.contains(name));
        if !self.held.is_empty() {
            self.covered = faults::covered(model, &all, &self.held);
            self.left_out = faults::left_out(model, &all);
        }
        (self.limits, self.gaps) = limits::of(space, &all, &self.left_out);
        if self.is_pass() {
            self.inconclusive = self.objection(space, allowed);
        }
        if self.is_proof() {
            self.proved = self.held.clone();
        }
    }

    /// Sorts the properties into those that held and those that were not checked.
    fn sort_properties(&mut self, space: &Space<'_>, evidence: &BTreeSet<String>) {
        let model = space.model;
        let unselected = model.subject.unchecked.iter().map(|name| (*name, "it was not selected"));
        let unchecked =
            model.unchecked.iter().copied().filter(|(name, _)| *name != "done_means_targets_met" || space.used.targets);
        self.unchecked.extend(unchecked.chain(unselected).map(|(name, why)| (name.into(), why.into())));
        if self.completed.is_empty() || self.violation.is_some() {
            return;
        }
        let has_final_states = self.completed.iter().any(|extent| extent.final_states > 0);
        for property in &model.properties {
            let why = match property.rule {
                Rule::Eventually(_) if !has_final_states => Some("no final state is within the budgets"),
                Rule::Eventually(_) if self.unsettled.is_some() => {
                    Some("some executions never reach a final state in which it holds")
                }
                Rule::Trace(_) if !evidence.contains(property.name) => {
                    Some("the budgets allow too few operations, or too few of them succeed")
                }
                _ => None,
            };
            match why {
                Some(why) => self.unchecked.push((property.name.into(), why.into())),
                None => self.held.push(property.name.into()),
            }
        }
    }

    /// Returns why a check without a violation does not pass.
    fn objection(&self, space: &Space<'_>, allowed: &[Gap]) -> Option<String> {
        let unchecked = self.unchecked.iter().map(|(name, _)| name.as_str());
        let own = Vec::from_iter(unchecked.filter(|name| space.model.subject.own.contains(name)));
        let is_idle = !space.used.inputs || self.completed.iter().all(|extent| extent.transitions == 0);
        let gaps = Vec::from_iter(self.gaps.iter().copied().filter(|gap| !allowed.contains(gap)));
        let why = if self.completed.is_empty() {
            "no budgets were completed; use fewer peers, lower budgets or higher limits".into()
        } else if self.unsettled.is_some() {
            "some executions never reach a final state with the properties satisfied; see whether the steps above \
             leave a peer waiting for ever, and search seeds for a run that shows it"
                .into()
        } else if !own.is_empty() {
            format!("{} could not be checked; select the other properties, and search seeds for the rest", listed(&own))
        } else if self.held.is_empty() {
            "no property was checked".into()
        } else if is_idle && !allowed.contains(&Gap::Idle) {
            "nothing happens within the budgets but the peers' starts; raise them".into()
        } else if !gaps.is_empty() {
            limits::objection(&gaps)
        } else {
            return None;
        };
        Some(why)
    }
}
