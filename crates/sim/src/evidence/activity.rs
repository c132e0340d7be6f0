//! Statistics on the handlers, operations and faults that a search exercised.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use rumormill_core::plan::words::span;
use rumormill_core::property::listed;
use serde::{Deserialize, Serialize};

/// The maximum number of distinct operation kinds. Further kinds count as `other`.
const KINDS_MAX: usize = 16;

/// Statistics on what the passing runs of a search exercised. Runs that branched from them are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Activity {
    /// The total simulated time of all runs.
    pub virtual_time: Duration,
    /// Call counts by handler.
    pub handlers: Handlers,
    /// Operation counts by kind. Counts client calls or, in a run without any, the operations that peers
    /// [began](rumormill_core::Context::begin_operation).
    pub operations: BTreeMap<String, Operations>,
    /// The faults that were applied, by [name](rumormill_core::plan::Fault::name).
    pub faults: BTreeMap<String, u64>,
    /// The number of runs that ended at time zero with timers or messages pending.
    pub ended_at_zero: u64,
    /// The number of runs that ended as soon as their hosts were ready.
    #[serde(default)]
    pub ended_when_ready: u64,
    /// How many runs had each kind of evidence.
    #[serde(default)]
    pub runs: Runs,
    /// For each host that runs a program, the number of runs at whose end it had not finished.
    #[serde(default)]
    pub unfinished: BTreeMap<String, u64>,
    /// For each such host, the number of runs at whose end it had no process left.
    #[serde(default)]
    pub ended: BTreeMap<String, u64>,
    /// What the simulated Linux has ignored, or declined as a kernel without that facility would.
    #[serde(default)]
    pub omitted: BTreeSet<String>,
    /// For each host and each request that runs a command there, the number of runs in which that has succeeded.
    #[serde(default)]
    pub commands: BTreeMap<String, u64>,
    /// Those among them that may fail.
    #[serde(default)]
    pub optional_commands: BTreeSet<String>,
    /// The invariants that a run of more than [`EXACT_PEERS`](crate::EXACT_PEERS) peers has checked only now and then.
    #[serde(default)]
    pub sampled: BTreeSet<String>,
}

/// Numbers of runs. Evidence counts for each run, because the successes of one say nothing about another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Runs {
    /// Runs in which an operation was invoked.
    pub with_calls: u64,
    /// Runs in which an operation succeeded.
    pub with_success: u64,
    /// Runs in which an operation succeeded after the last fault or recovery.
    pub with_success_after_faults: u64,
    /// Runs with final reads in which an operation was invoked before a restart.
    pub called_before_restart: u64,
    /// Runs in which an operation succeeded before a restart.
    pub answered_before_restart: u64,
    /// Runs in which an operation was invoked after a restart.
    pub called_after_restart: u64,
    /// Runs in which such an operation succeeded.
    pub answered_after_restart: u64,
    /// Runs whose final reads were given up.
    pub unrecovered: u64,
    /// Runs whose history lacked the operations that a property needs.
    pub with_vacuous_history: u64,
}

impl Runs {
    pub(crate) fn counts(&mut self) -> [&mut u64; 9] {
        [
            &mut self.with_calls,
            &mut self.with_success,
            &mut self.with_success_after_faults,
            &mut self.called_before_restart,
            &mut self.answered_before_restart,
            &mut self.called_after_restart,
            &mut self.answered_after_restart,
            &mut self.unrecovered,
            &mut self.with_vacuous_history,
        ]
    }
}

/// The number of calls of each handler of a [`Protocol`](rumormill_core::Protocol).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Handlers {
    /// Calls to `on_start`, including restarts.
    pub start: u64,
    /// Calls to `on_message`.
    pub message: u64,
    /// Calls to `on_timer`.
    pub timer: u64,
    /// Calls to `on_request`.
    pub request: u64,
    /// Calls to `on_stop`.
    pub stop: u64,
    /// Calls to `on_link`.
    #[serde(default)]
    pub link: u64,
}

/// Counts for one kind of operation. Operations that neither succeeded nor failed have an unknown outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Operations {
    /// The number of operations invoked.
    pub invoked: u64,
    /// The number of operations that completed with a result.
    pub succeeded: u64,
    /// The number of operations that were rejected.
    pub failed: u64,
}

impl Operations {
    const fn add(&mut self, other: Self) {
        self.invoked += other.invoked;
        self.succeeded += other.succeeded;
        self.failed += other.failed;
    }
}

impl Activity {
    /// Returns the operation counts summed over all kinds.
    #[must_use]
    pub fn all_operations(&self) -> Operations {
        let mut all = Operations::default();
        self.operations.values().for_each(|counts| all.add(*counts));
        all
    }

    /// Says which invariants were sampled, as something that was not tried.
    #[must_use]
    pub fn unchecked_steps(&self) -> Option<String> {
        if self.sampled.is_empty() {
            return None;
        }
        let names = listed(&Vec::from_iter(self.sampled.iter().map(String::as_str)));
        Some(format!("{names} after every step (sampled above {} peers)", crate::EXACT_PEERS))
    }

    pub(crate) fn operations_of(&mut self, kind: &str) -> &mut Operations {
        let has_room = self.operations.len() < KINDS_MAX || self.operations.contains_key(kind);
        self.operations.entry(if has_room { kind } else { "other" }.into()).or_default()
    }

    /// Adds the virtual time, the counts and the names of `other`.
    pub fn add(&mut self, other: &Self) {
        self.virtual_time = self.virtual_time.saturating_add(other.virtual_time);
        self.handlers.start += other.handlers.start;
        self.handlers.message += other.handlers.message;
        self.handlers.timer += other.handlers.timer;
        self.handlers.request += other.handlers.request;
        self.handlers.stop += other.handlers.stop;
        self.handlers.link += other.handlers.link;
        other.operations.iter().for_each(|(kind, counts)| self.operations_of(kind).add(*counts));
        other.faults.iter().for_each(|(name, count)| *self.faults.entry(name.clone()).or_default() += count);
        self.optional_commands.extend(other.optional_commands.iter().cloned());
        self.omitted.extend(other.omitted.iter().cloned());
        self.sampled.extend(other.sampled.iter().cloned());
        self.ended_at_zero += other.ended_at_zero;
        self.ended_when_ready += other.ended_when_ready;
        self.runs.counts().into_iter().zip({ other.runs }.counts()).for_each(|(sum, count)| *sum += *count);
        for (sums, counts) in [
            (&mut self.unfinished, &other.unfinished),
            (&mut self.ended, &other.ended),
            (&mut self.commands, &other.commands),
        ] {
            counts.iter().for_each(|(name, count)| *sums.entry(name.clone()).or_default() += count);
        }
    }
}

/// Formats one line each for the time, the handlers, the operations, the runs, the programs and the faults.
impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |items: Vec<String>, between| if items.is_empty() { "none".into() } else { items.join(between) };
        let Handlers { start, message, timer, request, stop, link } = self.handlers;
        let rare = [(stop, "on_stop"), (link, "on_link")].into_iter().filter(|(count, _)| *count > 0);
        let rare: String = rare.map(|(count, name)| format!(", {count} {name}")).collect();
        writeln!(f, "simulated time: {}", span(self.virtual_time))?;
        writeln!(
            f,
            "handler calls: {start} on_start, {message} on_message, {timer} on_timer, {request} on_request{rare}"
        )?;
        let operations = self.operations.iter().map(|(kind, Operations { invoked, succeeded, failed })| {
            format!("{kind} {invoked} invoked, {succeeded} succeeded, {failed} failed")
        });
        writeln!(f, "operations: {}", list(operations.collect(), "; "))?;
        let Runs { with_calls, with_success_after_faults, .. } = self.runs;
        if with_calls > 0 {
            writeln!(f, "runs with successes after their last fault: {with_success_after_faults} of {with_calls}")?;
        }
        for (title, hosts) in [("programs that had not finished", &self.unfinished), ("no process left", &self.ended)] {
            let name =
                |(name, &runs): (&String, _)| if runs == 1 { name.clone() } else { format!("{name} ({runs} runs)") };
            if !hosts.is_empty() {
                writeln!(f, "{title}: {}", list(hosts.iter().map(name).collect(), ", "))?;
            }
        }
        if let Some(least) = self.commands.values().min() {
            writeln!(f, "commands on hosts: {}; the fewest runs in which one succeeded: {least}", self.commands.len())?;
        }
        if !self.omitted.is_empty() {
            writeln!(f, "the simulated Linux: {}", list(self.omitted.iter().cloned().collect(), ", "))?;
        }
        if let Some(steps) = self.unchecked_steps() {
            writeln!(f, "not tried: {steps}")?;
        }
        let faults = self.faults.iter().map(|(name, count)| format!("{count} {name}"));
        write!(f, "faults applied: {}", list(faults.collect(), ", "))
    }
}
