//! The text of a verdict.

use std::fmt;

use rumormill_core::explanation::{Explanation, SCREEN_LINES};
use rumormill_core::property::listed;

use crate::{Counterpath, Extent, Verdict};

/// Groups the digits of a number in threes.
fn count(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", count(number / 1000), number % 1000) }
}

fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

fn numbered(steps: &[String]) -> impl Iterator<Item = String> {
    (1..).zip(steps).map(|(number, step)| format!("{number:3}  {step}"))
}

/// The lines of a screen before and after the events of a counterexample.
const OTHER_LINES: usize = 9;

impl<Run: AsRef<Explanation>> fmt::Display for Verdict<Run> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = match (&self.violation, &self.unfinished) {
            (Some(path), Some((extent, _))) => self.violation_lines(path, extent),
            _ => [self.headline(), self.table(), self.remarks()].concat(),
        };
        f.write_str(&lines.join("\n"))
    }
}

impl<Run: AsRef<Explanation>> Verdict<Run> {
    fn violation_lines(&self, Counterpath { property, text, steps }: &Counterpath, extent: &Extent) -> Vec<String> {
        let budgets = extent.budgets;
        let states = counted(extent.states, "state");
        let mut lines = vec![format!("{} is violated: {text}", property)];
        lines.push(if self.is_found_by_cross_check {
            format!("The {states} within {budgets} did not show this, but the search that cross-checks them did.\n")
        } else {
            let length = counted(steps.len() as u64, "step");
            format!("A shortest path within {budgets} has {length} after the starts ({states}).\n")
        });
        match &self.counterexample {
            Some(found) => {
                let screen = Run::as_ref(found).screen("", "", SCREEN_LINES - OTHER_LINES);
                lines.extend(screen.into_iter().skip(1));
            }
            None => {
                lines.extend(numbered(steps));
                lines.push(
                    "\nNo real timing was found for these steps, so they are not saved as a run. They need wrong \
                     clocks, or timers that fire early or out of order. If the protocol may rely on time, as a lease \
                     does, search seeds instead."
                        .into(),
                );
            }
        }
        lines
    }

    fn headline(&self) -> Vec<String> {
        if self.held.is_empty() {
            return Vec::new();
        }
        let peers = counted(self.peers.into(), "peer");
        let states = self.completed.iter().map(|extent| extent.states).max().unwrap_or(0);
        let claim = match self.is_proof() {
            true => format!("proved for {peers}"),
            false => format!("no violation in {} of {peers}", counted(states, "state")),
        };
        vec![format!("{claim}: {}", listed(&self.held)), format!("faults covered: {}", self.covered.join(", "))]
    }

    fn table(&self) -> Vec<String> {
        if self.completed.is_empty() {
            return Vec::new();
        }
        let mut lines = vec!["  timeouts  crashes  duplicates  operations         states    transitions  depth".into()];
        let shown = self.shown();
        for Extent { budgets, is_limiting, states, transitions, depth, .. } in &shown {
            let [timeouts, crashes, duplicates, operations] = std::array::from_fn(|kind| {
                if is_limiting[kind] { budgets.to_array()[kind].to_string() } else { "any".into() }
            });
            let states = count(*states);
            let transitions = count(*transitions);
            lines.push(format!(
                "{timeouts:>10}{crashes:>9}{duplicates:>12}{operations:>12}{states:>15}{transitions:>15}{depth:>7}"
            ));
        }
        if let more @ 1.. = self.completed.len() - shown.len() {
            lines.push(format!("  and {more} more between these"));
        }
        let chance: f64 = self.completed.iter().map(|extent| extent.collision_chance).sum();
        lines.push(format!("the chance of a fingerprint collision is about {chance:.0e} at most"));
        lines
    }

    /// Returns the completed budgets that go farthest in one kind, and the three that go farthest in all together.
    fn shown(&self) -> Vec<&Extent> {
        let volume = |extent: &Extent| extent.budgets.to_array().iter().map(|count| count + 1).product::<u32>();
        let is_shown = |extent: &&Extent| {
            let rank = |extent: &Extent, kind: usize| (extent.budgets.to_array()[kind], volume(extent));
            self.completed.iter().filter(|other| volume(other) > volume(extent)).count() < 3
                || (0..4).any(|kind| self.completed.iter().all(|other| rank(other, kind) <= rank(extent, kind)))
        };
        self.completed.iter().filter(is_shown).collect()
    }

    fn remarks(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.cross_checks > 0 {
            lines.push(format!("cross-checked by {} within the budgets", counted(self.cross_checks, "simulated run")));
        }
        if let Some((Extent { budgets, states, depth, .. }, limit)) = &self.unfinished {
            // "Not proved" would suggest that the completed budgets are.
            let title = if self.is_proof() || self.completed.is_empty() { "not proved" } else { "not completed" };
            let states = counted(*states, "state");
            lines.push(format!("{title}: {budgets}, which {limit} ended at depth {depth}, after {states}"));
        }
        lines.extend(self.unchecked.iter().map(|(name, why)| format!("not checked: {}, because {why}", name)));
        if let Some(Counterpath { text, steps, .. }) = &self.unsettled {
            lines.push(format!("does not settle: {text}"));
            lines.extend(numbered(&[&["all peers start".into()], &steps[..]].concat()));
        }
        for (title, names) in [("reached", &self.reached), ("never reached", &self.unreached)] {
            if !names.is_empty() {
                lines.push(format!("{title}: {}", names.join("; ")));
            }
        }
        lines.extend(self.limits.iter().cloned());
        lines.extend(self.inconclusive.iter().map(|why| format!("inconclusive: {why}")));
        lines
    }
}
