//! Churn: peers that leave and rejoin on their own schedules.

use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::{Churn, DiskFate};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;

use super::{CauseOf, Shard};
use crate::event::{Event, Input, Layout, Simulable};
use crate::peers::{AWAY, UP};

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    pub(super) fn plan_churn(&mut self) {
        let shared = std::sync::Arc::clone(&self.shared);
        let own = self.first..self.first + self.cells.len() as u32;
        match &shared.churn {
            Some(Churn::Exponential { peers, .. }) => {
                let numbers = peers.resolve(shared.seed, shared.peers);
                numbers.into_iter().filter(|number| own.contains(number)).for_each(|number| self.plan_leave(0, number));
            }
            Some(Churn::Schedule { absences, disk }) => {
                for &(number, from, to) in absences.iter().filter(|absence| own.contains(&absence.0)) {
                    self.push_planned(nanos(from), number, Input::Leave);
                    self.push_planned(nanos(to), number, Input::Return(*disk));
                }
            }
            _ => {}
        }
    }

    /// Crashes a peer that leaves through churn, and schedules its next churn event.
    pub(super) fn leave(&mut self, time: u64, index: usize) {
        let number = self.first + index as u32;
        let was_up = self.cells[index].meta.is(UP);
        let shared = std::sync::Arc::clone(&self.shared);
        if let Some(Churn::Exponential { mean_down, disk, .. }) = &shared.churn {
            if was_up {
                let absence = self.exponential(*mean_down, number, 1);
                self.push_planned(time.saturating_add(absence), number, Input::Return(*disk));
            } else {
                self.plan_leave(time, number);
            }
        }
        if was_up {
            self.cells[index].meta.set(AWAY, true);
            self.crash(time, index, "churn");
        }
    }

    /// Restarts a peer that left, unless a fault has already restarted it.
    pub(super) fn rejoin(&mut self, time: u64, index: usize, disk: DiskFate) {
        if self.cells[index].meta.is(AWAY) {
            self.reboot(time, index, disk);
        }
        self.plan_leave(time, self.first + index as u32);
    }

    /// Schedules a peer's next departure if session lengths are exponential.
    fn plan_leave(&mut self, time: u64, number: u32) {
        let shared = std::sync::Arc::clone(&self.shared);
        if let Some(Churn::Exponential { mean_up, until, .. }) = &shared.churn {
            let at = time.saturating_add(self.exponential(*mean_up, number, 0));
            if at <= nanos(*until) {
                self.push_planned(at, number, Input::Leave);
            }
        }
    }

    /// Samples an exponential duration by inverse transform. `which` is 0 for an uptime and 1 for a downtime.
    fn exponential(&self, mean: Duration, number: u32, which: u64) -> u64 {
        let meta = self.cells[(number - self.first) as usize].meta;
        let incarnation = u64::from(number) << 32 | u64::from(meta.activations);
        let mut draw = Rng::new(mix(self.shared.seed ^ 0x0063_6875_726e ^ which << 60) ^ incarnation);
        (-libm::log(1.0 - draw.unit()) * nanos(mean) as f64) as u64
    }

    fn push_planned(&mut self, at: u64, number: u32, input: Input<F::Message, F::Timer>) {
        self.calendar.push(at, Event::planned(number, CauseOf::<P, F>::default(), input));
    }
}
