//! The first steps for a failed assertion of a program. It often fails in a run's last command, long after its cause.

use rumormill_core::plan::{Fault, Timed};

use super::Shrinker;
use crate::Settings;
use crate::recoveries::is_input;
use crate::search::liveness::without_faults;

/// The faults and commands get this part of their time, in at most so many runs.
const ROUNDS: [(u32, u32); 2] = [(8, 8), (3, 4)];

fn shortened(adaptive: &Settings, part: u32) -> Settings {
    let mut short = adaptive.clone();
    for timed in &mut short.plan.faults {
        match &mut timed.fault {
            Fault::Nemesis(nemesis) => nemesis.duration /= part,
            Fault::Clients(clients) => {
                clients.duration /= part;
                clients.count = clients.count.div_ceil(part);
            }
            _ => {}
        }
    }
    short
}

impl Shrinker<'_> {
    pub(super) fn shrink_assertion(&mut self, is_rare: bool) {
        let calm = without_faults(&self.best);
        if calm == self.best || self.attempt(calm) {
            return;
        }
        // All that precedes a late cause gives it its timing, and so cannot be removed.
        let may_retry = !is_rare && self.adaptive.plan.is_adaptive();
        for (part, runs) in ROUNDS.into_iter().filter(|_| may_retry) {
            let short = shortened(&self.adaptive, part);
            if (0..runs).any(|_| self.retry(&short)) {
                break;
            }
        }
        self.attempt_plan(|plan| plan.faults.retain(|timed| !matches!(timed.fault, Fault::Strike { .. })));
        // The services differ, and mostly the faults of only one matter.
        let Settings { seed, peers, .. } = self.best;
        for peer in 1..=peers {
            let hits_it =
                |timed: &Timed| matches!(timed.fault.peers()[..], [only] if only.resolve(seed, peers) == [peer]);
            self.attempt_plan(|plan| plan.faults.retain(|timed| is_input(&timed.fault) || !hits_it(timed)));
        }
    }
}
