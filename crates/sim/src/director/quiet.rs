//! Grants the times without faults for which programs ask, through `$ANTITHESIS_STOP_FAULTS`.
//!
//! A nemesis heals at once. But some faults have a fixed length, and a concrete plan cannot give way at all. So the
//! program waits until the plan really has such a time, and no shrinking can move a fault into it.

use std::collections::BTreeMap;

use rumormill_core::plan::Fault;
use rumormill_core::plan::templates::FAULTS_STOPPED;

use crate::steering::{Decided, RunView, one};

/// The interval between two checks whether the faults have ended, in nanoseconds.
const POLL: u64 = 20_000_000;

/// How much longer than asked a nemesis is suspended. A nemesis dates some of its faults back, by less than this.
const MARGIN: u64 = 50_000_000;

/// The requests for a time without faults.
#[derive(Clone, Default)]
pub(super) struct Quiet {
    /// The longest time for which each waiting host has asked.
    wanted: BTreeMap<u32, u64>,
    /// The time of the next check.
    pub(super) due: Option<u64>,
    /// The time before which no nemesis may act.
    pub(super) until: u64,
}

impl Quiet {
    /// Records a host's request for `length` nanoseconds without faults.
    pub(super) fn ask(&mut self, time: u64, peer: u32, length: u64) {
        let wanted = self.wanted.entry(peer).or_default();
        *wanted = length.max(*wanted);
        self.schedule_check(time);
    }

    /// If a host is waiting, schedules a check, and suspends the nemeses for long enough to grant the request then.
    fn schedule_check(&mut self, time: u64) {
        if let Some(longest) = self.wanted.values().max() {
            self.due.get_or_insert(time + POLL);
            self.until = self.until.max(time + POLL + longest + MARGIN);
        }
    }

    /// Answers each waiting host whose time without faults begins now.
    pub(super) fn wake(&mut self, time: u64, run_view: &dyn RunView, answers: &mut Decided) {
        if self.due.is_none_or(|due| due > time) {
            return;
        }
        self.due = None;
        for (peer, _) in self.wanted.extract_if(.., |_, length| run_view.is_calm(time..time + *length)) {
            answers.push((time, Fault::Request { peers: one(peer), text: FAULTS_STOPPED.into() }));
        }
        self.schedule_check(time);
    }
}
