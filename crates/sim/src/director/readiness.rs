//! Holds back a plan until its hosts are ready: see [`Fault::AwaitReady`].
//!
//! A concrete plan keeps the entry, at the time at which they were. So it repeats its run without any delay, and still
//! waits if shrinking or a fix makes the hosts slower.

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
    pub(super) first: Option<Command>,
    time_limit: Duration,
    /// The time limit, until it has passed.
    pub(super) deadline: Option<u64>,
}

#[derive(Clone, Default)]
struct Starting {
    /// The text of its last [`READY`] note.
    obstacle: String,
    last_lines: VecDeque<String>,
}

impl Readiness {
    /// If a schedule waits for hosts, takes the entries that this delays. Final reads stay, and are postponed instead.
    pub(crate) fn take_from(schedule: &mut Vec<&Timed>, settings: &Settings) -> Option<Self> {
        let (from, peers) = schedule.iter().find_map(|timed| match &timed.fault {
            Fault::AwaitReady { peers } if timed.fault.needs_director() => Some((timed.at, peers)),
            _ => None,
        })?;
        let starting = peers.resolve(settings.seed, settings.peers).into_iter().map(|peer| (peer, Starting::default()));
        let is_held = |timed: &mut &Timed| {
            timed.at >= from && !timed.fault.is_setting() && !matches!(timed.fault, Fault::FinalReads(_))
        };
        let held = schedule.extract_if(.., is_held).cloned().collect();
        let time_limit = settings.time_limit;
        Some(Self {
            from,
            held,
            starting: starting.collect(),
            awaits_setup: false,
            is_compose_file: false,
            first: None,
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
            (name @ ("" | OUTPUT), Some(Starting { last_lines, .. })) => {
                // Such a note begins with the rest of the previous line.
                for line in note.text.split('\n').skip(usize::from(name == OUTPUT)) {
                    last_lines.drain(..last_lines.len().saturating_sub(LINES_MAX - 1));
                    last_lines.push_back(line.chars().take(LINE_CHARS_MAX).collect());
                }
            }
            _ => {}
        }
        if !self.starting.is_empty() || self.awaits_setup {
            return false;
        }
        let Some(first) = self.first.take() else { return true };
        calls.push((time + 1, call(&first, FIRST_CALL)));
        self.starting
            .insert(first.peer, Starting { obstacle: format!("{} has not ended", first.name), ..Starting::default() });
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

    pub(super) fn delayed_by(&self, delay: Duration) -> impl Iterator<Item = Timed> {
        self.held.iter().map(move |timed| Timed { at: timed.at + delay, fault: timed.fault.clone() })
    }

    /// Returns an error if only the delay keeps the plan from ending in time, for which no program is to blame.
    pub(super) fn overrun(&self, delay: Duration) -> Option<String> {
        let end = self.held.iter().map(Timed::end).filter(|end| *end <= self.time_limit).max()? + delay;
        let [ready, end_text, limit] = [self.from + delay, end, self.time_limit].map(span);
        let how = self.how_to_wait();
        (end > self.time_limit).then(|| {
            format!(
                "the hosts were ready at {ready}, so the plan lasts until {end_text}. Raise the time limit of \
                 {limit}, with {how}"
            )
        })
    }

    /// Returns the error for a host that is not ready at the time limit.
    pub(super) fn expire(&mut self, time: u64) -> Option<String> {
        self.deadline.take_if(|deadline| *deadline <= time).map(|_| self.timeout())
    }

    fn how_to_wait(&self) -> &'static str {
        if self.is_compose_file { "--start-within" } else { "stop = targets_met(within = ..)" }
    }

    fn timeout(&self) -> String {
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
