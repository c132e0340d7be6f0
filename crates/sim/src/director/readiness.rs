//! Holds back a plan until its hosts are ready: see [`Fault::AwaitReady`].
//!
//! A concrete plan keeps the entry, at the time at which the hosts were ready. So it repeats its run without any
//! delay, and still waits if shrinking or a fix makes the hosts slower.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::plan::templates::Command;
use rumormill_core::plan::words::span;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::time::nanos;
use rumormill_core::trace::{COMPLETED, OUTPUT, READY, SETUP_COMPLETE};
use rumormill_core::{Duration, escape};

use super::template::{FIRST_CALL, call};
use crate::Settings;
use crate::event::Observed;
use crate::steering::Decided;

/// How much of the end of a host's log an error shows.
const LINES_MAX: usize = 12;
const LINE_CHARS_MAX: usize = 500;

/// The part of a plan that waits for hosts, and the hosts that it waits for.
#[derive(Clone)]
pub(crate) struct Readiness {
    /// The time of the entry that waits.
    from: Duration,
    /// That entry and those that it delays, in the order of their times.
    held: Vec<Timed>,
    starting: BTreeMap<u32, Starting>,
    /// Whether some program has yet to say that the whole system is ready.
    pub(super) awaits_setup: bool,
    pub(super) is_compose_file: bool,
    /// The first command of a test template, until it starts.
    pub(super) first_command: Option<Command>,
    time_limit: Duration,
    /// The time limit, until it has passed.
    pub(super) deadline: Option<u64>,
}

/// A host that is not ready, with what an error must say if it never gets ready.
#[derive(Clone, Default)]
struct Starting {
    /// What the host still waits for: the text of its last [`READY`] note.
    obstacle: String,
    last_lines: VecDeque<String>,
}

impl Starting {
    /// Adds a line to the end of the log, of which only the last lines are kept.
    fn log(&mut self, line: &str) {
        if self.last_lines.len() == LINES_MAX {
            self.last_lines.pop_front();
        }
        self.last_lines.push_back(line.chars().take(LINE_CHARS_MAX).collect());
    }
}

/// Whether an entry has to wait for hosts that the plan awaits at the time `from`.
fn is_held(timed: &Timed, from: Duration) -> bool {
    timed.at >= from && !timed.fault.is_setting() && !matches!(timed.fault, Fault::FinalReads(_))
}

impl Readiness {
    /// If a schedule waits for hosts, takes the entries that this delays. Final reads stay, and are postponed instead.
    pub(crate) fn take_from(schedule: &mut Vec<&Timed>, settings: &Settings) -> Option<Self> {
        let (from, peers) = schedule.iter().find_map(|timed| match &timed.fault {
            Fault::AwaitReady { peers } if timed.fault.needs_director() => Some((timed.at, peers)),
            _ => None,
        })?;
        let starting = peers.resolve(settings.seed, settings.peers).into_iter().map(|peer| (peer, Starting::default()));
        let held = schedule.extract_if(.., |timed| is_held(timed, from)).cloned().collect();
        let time_limit = settings.time_limit;
        Some(Self {
            from,
            held,
            starting: starting.collect(),
            awaits_setup: false,
            is_compose_file: false,
            first_command: None,
            time_limit,
            deadline: Some(nanos(time_limit)),
        })
    }

    pub(super) fn held(&self) -> &[Timed] {
        &self.held
    }

    /// Takes in a note, and returns whether the plan may now go on. The call of a first command goes to `calls`.
    pub(super) fn noted(&mut self, time: u64, peer: u32, note: &Observed, calls: &mut Decided) -> bool {
        match (note.name.as_str(), self.starting.get_mut(&peer)) {
            (READY, Some(_)) if note.value == 1 => _ = self.starting.remove(&peer),
            (COMPLETED, Some(_)) if note.value == FIRST_CALL => _ = self.starting.remove(&peer),
            (SETUP_COMPLETE, _) => self.awaits_setup = false,
            (READY, Some(host)) => host.obstacle.clone_from(&note.text),
            (name @ ("" | OUTPUT), Some(host)) => {
                // An `OUTPUT` note begins with the rest of the previous line.
                for line in note.text.split('\n').skip(usize::from(name == OUTPUT)) {
                    host.log(line);
                }
            }
            _ => {}
        }
        if !self.starting.is_empty() || self.awaits_setup {
            return false;
        }
        let Some(command) = self.first_command.take() else { return true };
        calls.push((time + 1, call(&command, FIRST_CALL)));
        // The command's host counts as starting until the command has ended.
        let obstacle = format!("{} has not ended", command.name);
        self.starting.insert(command.peer, Starting { obstacle, ..Starting::default() });
        false
    }

    /// Returns by how much the plan is delayed if the last host gets ready at this time.
    pub(super) fn delay(&self, time: u64) -> Duration {
        Duration::from_nanos(time + 1).saturating_sub(self.from)
    }

    /// Returns when a shared start that was planned to end at `until` really does.
    pub(super) fn shared_until(&self, until: u64, delay: Duration) -> u64 {
        until.max(nanos(self.from)) + nanos(delay)
    }

    /// Returns the held entries, each `delay` later than planned.
    pub(super) fn delayed_by(&self, delay: Duration) -> impl Iterator<Item = Timed> {
        self.held.iter().map(move |timed| Timed { at: timed.at + delay, fault: timed.fault.clone() })
    }

    /// Returns an error if only the delay keeps the plan from ending in time, for which no program is to blame.
    pub(super) fn overrun(&self, delay: Duration) -> Option<String> {
        let end = self.held.iter().map(Timed::end).filter(|end| *end <= self.time_limit).max()? + delay;
        if end <= self.time_limit {
            return None;
        }
        Some(format!(
            "the hosts were ready at {}, so the plan lasts until {}. Raise the time limit of {}, with {}",
            span(self.from + delay),
            span(end),
            span(self.time_limit),
            self.how_to_wait()
        ))
    }

    /// Returns the error for a host that is not ready at the time limit. Only the first call after the limit does so.
    pub(super) fn expire(&mut self, time: u64) -> Option<String> {
        if self.deadline? > time {
            return None;
        }
        self.deadline = None;
        Some(self.timeout_message())
    }

    /// Returns the option with which a user raises the time limit.
    fn how_to_wait(&self) -> &'static str {
        if self.is_compose_file { "--start-within" } else { "stop = targets_met(within = ..)" }
    }

    fn timeout_message(&self) -> String {
        let how = self.how_to_wait();
        let limit = span(self.time_limit);
        if self.starting.is_empty() && self.awaits_setup {
            let instead =
                if self.is_compose_file { "raise --start-within" } else { "write servers(.., setup_complete = False)" };
            return format!(
                "all hosts have started, but after {limit} no program has reported setup_complete. Report it from an \
                 entry point, or {instead}"
            );
        }
        let Some(Starting { obstacle, last_lines }) = self.starting.values().find(|host| !host.obstacle.is_empty())
        else {
            return format!("await_ready() has waited for {limit}; it is for hosts of servers(..) that are up");
        };
        let lines: String = last_lines.iter().map(|line| format!("\n    {}", escape::terminal(line))).collect();
        let log = if lines.is_empty() { "It has printed nothing".into() } else { format!("Its last lines:{lines}") };
        format!(
            "a host never got ready: after {limit}, {obstacle}. If it is only slow, raise the time limit with {how}. {log}"
        )
    }
}
