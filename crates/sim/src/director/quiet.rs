//! Grants the times without faults for which programs ask, through `$ANTITHESIS_STOP_FAULTS`.
//!
//! A nemesis heals at once. But some faults have a fixed length, and a concrete plan cannot give way at all. So the
//! program waits until the plan really has such a time, and no shrinking can move a fault into it.

use std::collections::BTreeMap;

use rumormill_core::plan::Fault;
use rumormill_core::plan::templates::FAULTS_STOPPED;

use crate::steering::{Decided, RunView, one};

/// How often it looks whether the faults have ended, in nanoseconds.
const POLL: u64 = 20_000_000;

/// A nemesis dates some of its faults back, by less than this.
const MARGIN: u64 = 50_000_000;

#[derive(Clone, Default)]
pub(super) struct Quiet {
    /// The longest time for which each waiting host has asked.
    wanted: BTreeMap<u32, u64>,
    pub(super) due: Option<u64>,
    /// The time before which no nemesis may act.
    pub(super) until: u64,
}

impl Quiet {
    pub(super) fn ask(&mut self, time: u64, peer: u32, length: u64) {
        let wanted = self.wanted.entry(peer).or_default();
        *wanted = length.max(*wanted);
        self.look_later(time);
    }

    fn look_later(&mut self, time: u64) {
        if let Some(longest) = self.wanted.values().max() {
            self.due.get_or_insert(time + POLL);
            self.until = self.until.max(time + POLL + longest + MARGIN);
        }
    }

    pub(super) fn wake(&mut self, time: u64, run_view: &dyn RunView, answers: &mut Decided) {
        if self.due.take_if(|due| *due <= time).is_some() {
            let granted = self.wanted.extract_if(.., |_, length| run_view.is_calm(time..time + *length));
            answers.extend(
                granted.map(|(peer, _)| (time, Fault::Request { peers: one(peer), text: FAULTS_STOPPED.into() })),
            );
            self.look_later(time);
        }
    }
}
