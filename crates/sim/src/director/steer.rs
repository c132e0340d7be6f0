//! The director's side of [`Steering`]: what it does when the engine wakes it, or reports a peer's action.

use std::mem::take;
use std::time::Duration;

use rumormill_check::workload::success_of;
use rumormill_core::facts::{Complaint, Site};
use rumormill_core::plan::{Fault, Intercept, SiteSet, Timed};
use rumormill_core::time::nanos;
use rumormill_core::trace::{COMPLETED, STOP_FAULTS};

use super::clients::NoOperations;
use super::final_reads::ActiveFinalReads;
use super::nemesis::ActiveNemesis;
use super::{ArmedTrigger, Cue, Director, Muted, Readiness, Turn, template};
use crate::event::Observed;
use crate::steering::{Aimed, Decisions, InFlight, RunView, Signal, Steering, one};

impl Steering for Director {
    fn release(&mut self, time: u64) {
        let Some(readiness) = self.readiness.take() else { return };
        let delay = readiness.delay(time);
        if self.failure.is_none() {
            self.failure = readiness.overrun(delay).map(Complaint::invalid);
        }
        if let Some(until) = &mut self.shared_until {
            *until = readiness.shared_until(*until, delay);
        }
        if let Some(final_reads) = &mut self.final_reads {
            final_reads.postpone(nanos(delay), time + 1);
        }
        if let Some(follower) = &mut self.follower {
            follower.postpone(nanos(delay));
        }
        for timed in readiness.delayed_by(delay) {
            self.add(timed);
        }
        self.take_turn(&Turn { time, ..self.last_turn.clone() });
    }

    fn shared_until(&self) -> Option<u64> {
        let until = self.shared_until?;
        Some(if self.readiness.is_some() { u64::MAX } else { until })
    }

    fn held(&self) -> &[Timed] {
        self.readiness.as_ref().map_or(&[], Readiness::held)
    }

    fn is_busy(&self) -> bool {
        self.readiness.is_some()
            || self.follower.as_ref().is_some_and(|follower| follower.due().is_some())
            || self.nemeses.iter().any(ActiveNemesis::is_busy)
            || self.final_reads.as_ref().is_some_and(|reads| reads.due().is_some())
    }

    fn has_given_up(&self) -> bool {
        self.final_reads.as_ref().is_some_and(ActiveFinalReads::has_given_up)
    }

    fn has_template(&self) -> bool {
        self.template.is_some()
    }

    fn unfinished_command(&self) -> Option<&str> {
        self.final_reads.as_ref()?.closing.as_ref()?.unfinished()
    }

    fn wake(&mut self, time: u64, run_view: &dyn RunView) {
        self.apply_role_faults(time, run_view);
        if self.readiness.is_none()
            && let Some(follower) = &mut self.follower
        {
            follower.wake(time, &mut self.decided);
        }
        self.quiet.wake(time, run_view, &mut self.finals);
        self.suspend_nemeses(time);
        self.wake_nemeses(time, run_view);
        self.end_calls_early(time);
        self.wake_clients(time, run_view);
        self.wake_drivers(time, run_view);
        let Some(readiness) = &mut self.readiness else {
            self.wake_final_reads(time, run_view);
            return;
        };
        if let Some(message) = readiness.expire(time)
            && self.failure.is_none()
        {
            self.failure = Some(Complaint::invalid(message));
        }
    }

    fn disturbed(&mut self, time: u64, is_minor: bool) {
        if let Some(final_reads) = &mut self.final_reads {
            final_reads.disturbed(time, is_minor);
        }
    }

    fn exited(&mut self, peer: u32, state: Option<&str>) {
        let Some(states) = self.roles.get_mut(&peer) else { return };
        match state {
            Some(state) => states.retain(|known| known != state),
            None => states.clear(),
        }
    }

    fn watches_note(&self, name: &str) -> bool {
        matches!(name, COMPLETED | STOP_FAULTS) || self.final_reads.is_some() || self.readiness.is_some()
    }

    fn noted(&mut self, time: u64, peer: u32, note: &Observed) {
        if note.name == COMPLETED {
            let is_success = success_of(&note.text);
            if self.wants_cues(time) {
                self.on_cue(time, Cue::Replied { id: note.value, is_success: is_success == Some(true) });
            }
            for clients in &mut self.clients {
                clients.completed(time, note.value);
            }
            self.on_reply(time, peer, is_success);
        } else if note.name == STOP_FAULTS && self.servers.is_some() {
            self.quiet.ask(time, peer, note.value);
            self.suspend_nemeses(time);
        }
        if let Some(drivers) = &mut self.drivers {
            drivers.noted(time, peer, note);
        }
        if let Some(final_reads) = &mut self.final_reads {
            final_reads.noted(time, peer, note);
        }
        if let Some(readiness) = &mut self.readiness {
            let is_ready = readiness.noted(time, peer, note, &mut self.finals);
            if is_ready {
                self.release(time);
            }
        }
    }

    fn watches_sends(&self, time: u64) -> bool {
        !self.triggers.is_empty()
            || self.wants_cues(time)
            || self.muted.time == time
            || self.nemeses.iter().any(|nemesis| nemesis.watches_signals(time))
    }

    fn signal(&mut self, time: u64, peer: u32, signal: Signal<'_>, flight: Option<InFlight>) {
        if self.wants_cues(time)
            && let Some(cue) = Cue::of(peer, signal, flight)
        {
            self.on_cue(time, cue);
        }
        if let Signal::Entered(state) = signal {
            self.exited(peer, Some(state));
            self.roles.entry(peer).or_default().push(state.into());
        }
        self.fire_triggers(time, peer, signal);
        if let Some(flight) = flight
            && self.muted == (Muted { peer, time })
        {
            self.decided.push((flight.arrives, flight.intercept(Intercept::DropNext)));
        }
        for nemesis in &mut self.nemeses {
            nemesis.on_signal(time, peer, signal, flight, &mut self.decided);
        }
    }

    fn fires(&self, time: u64, peer: u32, point: &str) -> bool {
        self.nemeses.iter().any(|nemesis| nemesis.fires(time, peer, point))
    }

    fn outstanding(&self) -> Vec<Timed> {
        let mut entries = self.decided.clone();
        for nemesis in &self.nemeses {
            entries.extend(nemesis.outstanding());
        }
        if let Some(follower) = self.active_follower() {
            entries.extend(follower.outstanding());
        }
        entries.into_iter().map(|(at, fault)| Timed { at: Duration::from_nanos(at), fault }).collect()
    }

    fn outstanding_final_reads(&self) -> Option<Timed> {
        self.final_reads.as_ref()?.outstanding()
    }

    fn unapplied(&self) -> Vec<Timed> {
        let mut entries = self.missed.clone();
        for (at, fault) in &self.role_faults {
            entries.push(Timed { at: Duration::from_nanos(*at), fault: fault.clone() });
        }
        entries.extend(self.triggers.iter().map(ArmedTrigger::entry));
        entries
    }

    fn watched_sites(&self, time: u64, peer: u32) -> SiteSet {
        self.sites_to_watch(time, peer)
    }

    fn aim_at(&self, time: u64, peer: u32, site: &Site) -> Option<Aimed> {
        self.strike_at(time, peer, site)
    }

    fn visited(&mut self, time: u64, peer: u32, site: &Site, aimed: Option<Aimed>) {
        if self.wants_cues(time) {
            self.on_cue(time, Cue::Visited { peer, site: site.name().into() });
        }
        self.on_visit(time, peer, site, aimed);
    }

    fn take_decisions(&mut self) -> Decisions {
        Decisions {
            calls: take(&mut self.calls),
            faults: take(&mut self.decided),
            finals: take(&mut self.finals),
            deferrals: self.nemeses.iter_mut().flat_map(ActiveNemesis::take_deferrals).collect(),
            earlier_waits: take(&mut self.earlier_waits),
            shared_until: self.shared_until(),
            due: self.due(),
            failure: self.failure.take(),
        }
    }

    fn duplicate(&self) -> Box<dyn Steering> {
        Box::new(self.clone())
    }
}

impl Director {
    /// Lets the nemeses inject what is due, and passes the bursts of calls that they ask for to the clients.
    fn wake_nemeses(&mut self, time: u64, run_view: &dyn RunView) {
        for nemesis in &mut self.nemeses {
            nemesis.wake(time, run_view, &mut self.decided);
            for burst in nemesis.bursts.drain(..) {
                for clients in &mut self.clients {
                    clients.begin_burst(time, burst);
                }
            }
        }
    }

    /// Makes the calls that are due.
    fn wake_clients(&mut self, time: u64, run_view: &dyn RunView) {
        for clients in &mut self.clients {
            let outcome = clients.wake(time, run_view, &mut |peer, rng| {
                let id = self.next_operation;
                let text = run_view.operation(rng, id).ok_or(NoOperations)?;
                self.next_operation += 1;
                self.calls.push((id, text.clone()));
                self.decided.push((time, Fault::Request { peers: one(peer), text }));
                Ok(id)
            });
            if let Err(error) = outcome {
                self.failure = Some(Complaint::failure(error.to_string()));
            }
        }
    }

    /// Starts a command of the test template, if one is due.
    fn wake_drivers(&mut self, time: u64, run_view: &dyn RunView) {
        if let Some(drivers) = &mut self.drivers
            && let Some(command) = drivers.wake(time, run_view, self.next_operation)
        {
            self.decided.push((time, template::call(&command, self.next_operation)));
            self.next_operation += 1;
        }
    }
}
