//! Counts the handler calls, operations and faults of one run.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::workload::success_of;
use rumormill_core::coverage::hash;
use rumormill_core::explanation::Names;
use rumormill_core::facts::{ClientCall, HostCommand, OnFailure};
use rumormill_core::plan::Fault;
use rumormill_core::trace::{COMMAND_SUCCEEDED, COMPLETED, LABEL, OMITTED, PROGRAM};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};

use super::Shard;
use crate::calls::{self, kind_of};
use crate::digest::Entry;
use crate::event::{Input, Layout, Observed, Simulable};
use crate::evidence::{Activity, Handlers, Runs};
use crate::peers::UP;

/// Counts the handler calls and operations of a shard's peers, and tracks their programs and commands.
#[derive(Default)]
pub struct ActivityRecorder {
    handlers: Handlers,
    calls: Table,
    /// The operations that peers initiated themselves, as opposed to client calls.
    begun: Table,
    has_restarted: bool,
    /// For each peer that is a program: its name, and whether it is running.
    programs: BTreeMap<u32, (String, bool)>,
    omitted: BTreeSet<String>,
    /// The host and the hash of each command that has succeeded.
    commands: BTreeSet<(u32, u64)>,
    names: Names,
}

/// Operation counts by kind, with the operations in flight by (peer, id). Client calls use peer 0.
#[derive(Default)]
struct Table {
    activity: Activity,
    /// Each operation's kind, and whether it began after a restart.
    in_flight: BTreeMap<(u32, u64), (String, bool)>,
}

impl Table {
    fn invoke(&mut self, key: (u32, u64), text: &str, follows_restart: bool) {
        let kind = kind_of(text);
        self.activity.operations_of(&kind).invoked += 1;
        self.activity.runs.with_calls = 1;
        self.activity.runs.called_after_restart |= u64::from(follows_restart);
        self.in_flight.insert(key, (kind, follows_restart));
    }

    fn complete(&mut self, key: (u32, u64), has_succeeded: bool) {
        let Some((kind, follows_restart)) = self.in_flight.remove(&key) else { return };
        if !has_succeeded {
            return self.activity.operations_of(&kind).failed += 1;
        }
        self.activity.operations_of(&kind).succeeded += 1;
        let runs = &mut self.activity.runs;
        (runs.with_success, runs.with_success_after_faults) = (1, 1);
        runs.answered_after_restart |= u64::from(follows_restart);
    }
}

impl ActivityRecorder {
    /// Counts a handler call. The digest's `entry` and `content` values identify the handler.
    #[inline]
    pub(super) fn activated(&mut self, entry: Entry, content: u64) {
        let Handlers { start, message, timer, request, stop, link } = &mut self.handlers;
        *match entry {
            Entry::Boot => start,
            Entry::Message => message,
            Entry::Timer => timer,
            Entry::Link => link,
            _ if content == 0 => request,
            _ => stop,
        } += 1;
    }

    /// Counts a request as a client call if it has an `id` or its text begins with `#ID`.
    pub(super) fn requested(&mut self, id: Option<u64>, text: &str) {
        let call = match id {
            Some(id) => Some(ClientCall { id, operation: calls::operation_of(text) }),
            None => ClientCall::parse(text).filter(|call| !self.calls.in_flight.contains_key(&(0, call.id))),
        };
        if let Some(ClientCall { id, operation }) = call {
            self.calls.invoke((0, id), operation, self.has_restarted);
        }
    }

    /// Records a fault or a recovery, which earlier successes do not follow.
    pub(super) fn disturbed(&mut self, is_restart: bool) {
        self.has_restarted |= is_restart;
        for table in [&mut self.calls, &mut self.begun] {
            let runs = &mut table.activity.runs;
            runs.with_success_after_faults = 0;
            if is_restart {
                (runs.called_before_restart, runs.answered_before_restart) = (runs.with_calls, runs.with_success);
            }
        }
    }

    /// Counts a note if it invokes or completes an operation, or has a name or the status of a program.
    pub(super) fn noted(&mut self, peer: u32, note: &Observed) {
        match note.name.as_str() {
            COMPLETED => {
                success_of(&note.text).into_iter().for_each(|success| self.calls.complete((0, note.value), success));
            }
            INVOKED => self.begun.invoke((peer, note.value), &note.text, self.has_restarted),
            name @ (RETURNED | FAILED) => self.begun.complete((peer, note.value), name == RETURNED),
            LABEL => self.names.insert(peer, &note.text),
            COMMAND_SUCCEEDED => _ = self.commands.insert((peer, note.value)),
            OMITTED => _ = self.omitted.insert(note.text.clone()),
            PROGRAM => _ = self.programs.insert(peer, (note.text.clone(), note.value == 1)),
            _ => {}
        }
    }
}

/// Returns the activity of a run with these shards, apart from its time and the verdicts of its properties.
pub fn activity_of<P: Simulable, F: Layout<P>>(shards: &[Shard<P, F>], has_ended_at_zero: bool) -> Activity {
    let (first, mut activity) = (&shards[0], Activity::default());
    // Prefer client calls if there are any, because peer-initiated operations are then only parts of those calls.
    let has_calls = first.activity.as_ref().is_some_and(|it| !it.calls.activity.operations.is_empty());
    for shard in shards {
        let Some(recorder) = &shard.activity else { continue };
        let table = if has_calls { &recorder.calls } else { &recorder.begun };
        let mut part = Activity { handlers: recorder.handlers, ..table.activity.clone() };
        part.omitted.clone_from(&recorder.omitted);
        for scheduled in shard.timeline.iter().filter(|_| shard.shared.situation.file_system.is_some()) {
            let Some(command) = HostCommand::of(&scheduled.fault) else { continue };
            let names = names_of(shards);
            for peer in (1..=shard.shared.peers).filter(|peer| scheduled.names(*peer)) {
                let has_succeeded = recorder.commands.contains(&(peer, hash(command.request)));
                let label = format!("at {}, {}", names.of(peer), command.request);
                if command.on_failure == OnFailure::Ignore {
                    part.optional_commands.insert(label.clone());
                }
                part.commands.insert(label, has_succeeded.into());
            }
        }
        // Every shard sees every call.
        if has_calls && !shard.is_first() {
            part.operations.values_mut().for_each(|counts| counts.invoked = 0);
        }
        for (peer, (name, is_running)) in &recorder.programs {
            if shard.cells[(peer - shard.first) as usize].meta.is(UP) {
                *if *is_running { &mut part.unfinished } else { &mut part.ended }.entry(name.clone()).or_default() += 1;
            }
        }
        if has_ended_at_zero {
            let mut pending = shard.calendar.entries().into_iter();
            let is_cut_short = pending.any(|(_, event)| matches!(event.input, Input::Timer(_) | Input::Message(_)));
            part.ended_at_zero = u64::from(is_cut_short && activity.ended_at_zero == 0);
        }
        activity.add(&part);
    }
    activity.runs.counts().into_iter().for_each(|count| *count = (*count).min(1));
    let unrecovered = first.director.as_ref().is_some_and(|director| director.has_given_up()).into();
    activity.runs = Runs { unrecovered, ..activity.runs };
    // Only the successes of final reads can hide that nothing succeeded before.
    activity.runs.called_before_restart &= u64::from(first.shared.has_final_reads);
    for (scheduled, _) in first.timeline.iter().zip(&first.happened).filter(|(_, happened)| **happened) {
        if is_disturbance(&scheduled.fault) {
            *activity.faults.entry(scheduled.fault.name().into()).or_default() += 1;
        }
    }
    activity
}

/// Returns the names that the peers of these shards have given themselves.
pub fn names_of<P: Simulable, F: Layout<P>>(shards: &[Shard<P, F>]) -> Names {
    let mut names = Names::default();
    let recorders = shards.iter().filter_map(|shard| shard.activity.as_ref());
    recorders.flat_map(|recorder| recorder.names.iter()).for_each(|(peer, name)| names.insert(peer, name));
    names
}

/// Returns whether an entry of a plan counts as a fault.
pub fn is_disturbance(fault: &Fault) -> bool {
    !fault.is_scaffolding() && !matches!(fault, Fault::Request { .. })
}
