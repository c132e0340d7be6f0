//! Connects a shard to its director, which exists only in single-shard runs.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{Churn, Fault, Intercept, Timed};
use rumormill_core::time::nanos;
use rumormill_core::trace::{Kind, REACHED};
use rumormill_core::{Rng, Wire};

use super::activity::is_disturbance;
use super::buffer::Effect;
use super::{CauseOf, Shard, Shared};
use crate::event::{Event, Input, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::network::{Fate, Loss, Packet};
use crate::peers::{AWAY, STOPPING, UP};
use crate::recoveries::active_faults;
use crate::steering::{InFlight, Kinds, MovedWait, RunView, Signal, Steering};

/// How often the final reads look whether a peer has stopped, or is back from churn.
const POLL: u64 = 100_000_000;

/// What a fault or a recovery means for the evidence of a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Disturbance {
    /// A fault that affects only some messages, or one handler.
    Minor,
    Major,
    Restart,
}

impl<P: Simulable, F: Layout<P>> RunView for Shard<P, F> {
    fn is_up(&self, peer: u32) -> bool {
        self.cells[(peer - self.first) as usize].meta.is(UP)
    }

    fn stopping(&self, peers: &mut dyn Iterator<Item = u32>) -> usize {
        if self.stopping == 0 {
            return 0;
        }
        peers.filter(|peer| self.cells[(peer - self.first) as usize].meta.is(STOPPING)).count()
    }

    fn requests(&self) -> Vec<&str> {
        let mut entries: Vec<&ScheduledFault> = self.applied().collect();
        entries.sort_by_key(|entry| entry.at);
        let mut texts = Vec::new();
        for entry in entries {
            if let Fault::Request { text, .. } = &entry.fault {
                texts.push(text.as_str());
            }
        }
        texts
    }

    fn busy_until(&self, time: u64) -> u64 {
        let limit = self.shared.time_limit;
        let churn_end = match &self.shared.churn {
            Some(Churn::Exponential { until, .. }) => nanos(*until),
            Some(Churn::Schedule { absences, .. }) => absences.iter().map(|(_, _, end)| nanos(*end)).max().unwrap_or(0),
            _ => 0,
        };
        let entries = self.timeline.iter().filter(|entry| entry.at <= limit);
        let planned_end = entries.map(|entry| entry.end()).fold(churn_end, u64::max).min(limit);
        let is_away = time <= limit && self.cells.iter().any(|cell| cell.meta.is(AWAY));
        if self.stopping > 0 || is_away { planned_end.max(time + POLL) } else { planned_end }
    }

    fn has_active_faults(&self, time: u64) -> bool {
        let mut faults = Vec::new();
        for entry in self.applied() {
            if is_disturbance(&entry.fault) {
                faults.push(Timed { at: Duration::from_nanos(entry.at), fault: entry.fault.clone() });
            }
        }
        faults.sort_by_key(|timed| timed.at);
        let Shared { seed, peers, conditions, .. } = *self.shared;
        !active_faults(&mut faults, seed, peers, conditions).is_empty()
            || self.applied().any(|entry| entry.end() > time)
            || self.cells.iter().any(|cell| cell.meta.is(AWAY | STOPPING))
    }

    fn is_calm(&self, period: std::ops::Range<u64>) -> bool {
        for entry in &self.timeline {
            if !is_disturbance(&entry.fault) || entry.at > self.shared.time_limit {
                continue;
            }
            let end = match &entry.fault {
                Fault::Strike { strike, .. } => entry.at + strike.length().map_or(0, nanos),
                _ => entry.end(),
            };
            if entry.at <= period.end && end >= period.start {
                return false;
            }
        }
        !self.has_active_faults(period.start)
    }

    fn is_pending(&self, time: u64, source: u32) -> bool {
        self.calendar.has_open(time, source)
    }

    fn operation(&self, rng: &mut Rng, id: u64) -> Option<String> {
        P::draw_operation(&self.config, rng, id)
    }

    fn think_time(&self) -> Option<std::time::Duration> {
        P::client_think_time(&self.config)
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Returns the entries of the timeline that have been applied.
    pub fn applied(&self) -> impl Iterator<Item = &ScheduledFault> {
        self.timeline.iter().zip(&self.happened).filter(|(_, happened)| **happened).map(|(entry, _)| &**entry)
    }

    /// Reports a fault or a recovery to the activity recorder and the final reads.
    pub(super) fn disturb(&mut self, time: u64, disturbance: Disturbance) {
        self.is_disturbed = true;
        if let Some(activity) = &mut self.activity {
            activity.disturbed(disturbance == Disturbance::Restart);
        }
        if self.shared.has_final_reads {
            self.direct(|director, _| director.disturbed(time, disturbance == Disturbance::Minor));
        }
    }

    /// Calls the director, if there is one, then schedules its new faults and its next wake-up.
    pub(crate) fn direct(&mut self, call: impl FnOnce(&mut dyn Steering, &Self)) {
        let Some(mut director) = self.director.take() else { return };
        call(&mut *director, self);
        let decisions = director.take_decisions();
        if let Some(activity) = &mut self.activity {
            for (id, text) in decisions.calls {
                activity.requested(Some(id), &text);
            }
        }
        for (at, fault) in decisions.faults {
            debug_assert!(!fault.is_adaptive(), "a director adds only concrete entries, which replay without it");
            self.add_fault(Arc::new(ScheduledFault::new(at, fault, self.shared.seed, self.shared.peers)));
        }
        for (at, fault) in decisions.finals {
            debug_assert!(!fault.is_adaptive(), "final reads are concrete entries too");
            let scheduled = ScheduledFault::new(at, fault, self.shared.seed, self.shared.peers);
            self.add_fault(Arc::new(scheduled.of_final_reads()));
        }
        for wait in decisions.earlier_waits {
            self.bring_wait_forward(wait);
        }
        if let Some(until) = decisions.shared_until {
            self.network.start.until = until;
        }
        for deferral in decisions.deferrals {
            self.apply_deferral(deferral);
        }
        if let Some(due) = decisions.due
            && self.director_due.is_none_or(|known| due < known)
        {
            self.director_due = Some(due);
            self.calendar.push(due, Event::planned(0, CauseOf::<P, F>::default(), Input::Direct));
        }
        if self.failure.is_none() {
            self.failure = decisions.failure;
        }
        self.director = Some(director);
    }

    /// Moves a [`Fault::Wait`] to an earlier time. The event at the old time stays in the calendar, and will find that
    /// its entry has happened.
    fn bring_wait_forward(&mut self, MovedWait { old, new }: MovedWait) {
        let Some(place) = self.timeline.iter().position(|entry| entry.at == old && entry.fault == Fault::Wait) else {
            return;
        };
        self.timeline[place] = Arc::new(ScheduledFault::new(new, Fault::Wait, self.shared.seed, self.shared.peers));
        self.calendar.push(new, Event::planned(0, CauseOf::<P, F>::default(), Input::Fault(place as u32)));
    }

    /// Wakes the director, unless this wake-up has been superseded.
    pub(super) fn wake_director(&mut self, time: u64) {
        if self.director_due.take_if(|due| *due == time).is_some() {
            self.direct(|director, shard| director.wake(time, shard));
        }
    }

    /// Reports the current activation's disk writes, state changes and trigger points to the director.
    pub(super) fn signal_activation(&mut self, time: u64, peer: u32, wrote: bool) {
        if !wrote && !self.effects.iter().any(|effect| matches!(effect, Effect::Observe(_))) {
            return;
        }
        self.direct(|director, shard| {
            for effect in &shard.effects {
                let Effect::Observe(observed) = effect else { continue };
                match observed.kind {
                    Kind::Entered => director.signal(time, peer, Signal::Entered(&observed.name), None),
                    Kind::Exited => director.exited(peer, Some(&observed.name)),
                    Kind::Note if observed.name == REACHED => {
                        director.signal(time, peer, Signal::Reached(&observed.text), None)
                    }
                    _ => {}
                }
            }
            if wrote {
                director.signal(time, peer, Signal::Wrote, None);
            }
        });
    }

    /// Reports a sent message to the director, and records its random loss, delay or duplication as a fault.
    pub(super) fn signal_send(&mut self, packet: Packet, message: &P::Message, fate: Fate) {
        if let Some((itemized, latency)) = &mut self.itemized {
            let plain = match latency {
                Some(latency) => packet.time + nanos(*latency),
                None => self.network.plain_arrival(packet),
            };
            itemize(in_flight(packet, message, plain), fate, itemized);
        }
        if !self.director.as_ref().is_some_and(|director| director.watches_sends(packet.time)) {
            return;
        }
        let flight = match fate {
            Fate::Arrives(at) | Fate::Duplicated(at, _) => Some(in_flight(packet, message, at)),
            Fate::Lost(_) => None,
        };
        let signal = Signal::Sent(Kinds { current: message.kind(), former: message.former_kind() });
        self.direct(|director, _| director.signal(packet.time, packet.from, signal, flight));
    }
}

fn in_flight(packet: Packet, message: &impl Wire, arrives: u64) -> InFlight {
    InFlight { from: packet.from, to: packet.to, kind: message.former_kind(), arrives }
}

/// Adds the entries that give a message its random fate on a network without randomness. `plain` is the message as it
/// would travel on that network.
fn itemize(plain: InFlight, fate: Fate, entries: &mut Vec<Timed>) {
    let first_arrival = match fate {
        Fate::Lost(Loss::Link | Loss::Full) => {
            entries.push(intercept_at(plain.arrives, plain, Intercept::DropNext));
            return;
        }
        Fate::Lost(_) => return,
        // The copy can overtake the original.
        Fate::Duplicated(original, copy) if (plain.arrives..original).contains(&copy) => copy,
        Fate::Arrives(at) | Fate::Duplicated(at, _) => at,
    };
    if first_arrival > plain.arrives {
        let delay = Duration::from_nanos(first_arrival - plain.arrives);
        entries.push(intercept_at(plain.arrives, plain, Intercept::DelayNext(delay)));
    }
    if let Fate::Duplicated(original, copy) = fate {
        let gap = Duration::from_nanos(copy.abs_diff(original));
        entries.push(intercept_at(first_arrival, plain, Intercept::DuplicateNext(gap)));
    }
}

fn intercept_at(time: u64, flight: InFlight, action: Intercept) -> Timed {
    Timed { at: Duration::from_nanos(time), fault: flight.intercept(action) }
}
