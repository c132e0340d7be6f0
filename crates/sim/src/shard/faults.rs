//! Applies the plan's faults to the peers of a shard.

use std::sync::Arc;

use rumormill_core::facts::Complaint;
use rumormill_core::facts::health::{FORGET_CONNECTIONS, FREEZE, RESET_CONNECTIONS, THAW};
use rumormill_core::plan::{DiskFate, Fault};
use rumormill_core::time::nanos;
use rumormill_core::trace::Kind;
use rumormill_core::{Parameters, PeerId, Rng};

use super::activate::Trigger;
use super::activity::is_disturbance;
use super::director_hooks::Disturbance;
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::digest::{Entry, hash_bytes};
use crate::event::{Event, Input, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::peers::clock::Clock;
use crate::peers::{BACKLOGGED, CRASHED, INTERCEPTED, RESTARTS, SKEWED, STOPPING, UP, WIPES};
use crate::recording::Recording;

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Applies the fault at this timeline index, and returns its trace event.
    pub fn fault(&mut self, time: u64, place: usize) -> CauseOf<P, F> {
        let scheduled = Arc::clone(&self.timeline[place]);
        let cause = self.record_fault(time, place);
        let is_scripted = self.notify(&Trigger { time, index: 0, cause }, Hook::Fault(place));
        self.network.apply(&scheduled);
        match &scheduled.fault {
            Fault::Set { parameters } => self.set(parameters),
            Fault::Request { .. } if is_scripted => return cause,
            Fault::Request { text, .. } => self.activity.iter_mut().for_each(|it| it.requested(None, text)),
            Fault::Reseed { .. } => self.reseeded_at = time,
            Fault::Wait => {
                (self.waits, self.tally.done_at) = (self.waits.saturating_sub(1), time);
                self.overran_to = if self.shared.has_final_reads { time } else { self.overran_to };
            }
            Fault::EventLimit { events } => self.event_limit = *events,
            Fault::DropInFlight | Fault::Nat { .. } => {
                self.cells.iter_mut().for_each(|cell| cell.meta.set(INTERCEPTED, true))
            }
            Fault::Partition { .. } | Fault::Cut { .. } | Fault::Heal => self.review_sessions(time),
            Fault::Intercept { .. } => {
                for index in 0..self.cells.len() {
                    if scheduled.sets().all()[1].contains(self.first + index as u32) {
                        self.add_intercept(time, index, place);
                    }
                }
            }
            _ => {}
        }
        if scheduled.affects_peers() {
            self.tally.acted_at = time;
            for index in 0..self.cells.len() {
                if scheduled.names(self.first + index as u32) {
                    self.fault_at(Trigger { time, index, cause }, place, &scheduled.fault);
                }
            }
        }
        cause
    }

    /// Marks the fault at this timeline index as applied, and adds it to the digest and the trace.
    pub(super) fn record_fault(&mut self, time: u64, place: usize) -> CauseOf<P, F> {
        self.happened[place] = true;
        match &self.timeline[place].fault {
            Fault::Intercept { .. } | Fault::FaultPoint { .. } | Fault::Strike { .. } => {
                self.disturb(time, Disturbance::Minor)
            }
            fault if is_disturbance(fault) => self.disturb(time, Disturbance::Major),
            _ => {}
        }
        let fault = &self.timeline[place].fault;
        if self.is_first() {
            // Hash the number of faults applied so far. The timeline index depends on whether a fault was injected.
            self.tally.digest.add(Entry::Fault, time, self.faults, content(fault));
        }
        self.faults += 1;
        self.recorder.write(time, 0, Kind::Fault, CauseOf::<P, F>::default(), |event| {
            event.name = fault.name().into();
            event.text = fault.as_applied(time, &self.shared.situation).describe(self.shared.peers);
        })
    }

    /// Returns the random numbers of a peer's next activation.
    #[inline]
    pub(super) fn rng(&self, time: u64, index: usize) -> Rng {
        let number = self.first + index as u32;
        let reseeding = |scheduled: &Arc<ScheduledFault>| match scheduled.fault {
            Fault::Reseed { seed, .. } if scheduled.at == time && scheduled.names(number) => Some(seed),
            _ => None,
        };
        match if self.reseeded_at == time { self.timeline.iter().rev().find_map(reseeding) } else { None } {
            Some(seed) => Rng::new(seed.into()),
            None => {
                let seed = self.network.timing.vary(self.shared.seed);
                Rng::for_activation(seed, PeerId(number.into()), self.cells[index].meta.activations.into())
            }
        }
    }

    /// Changes some parameters and rebuilds the configuration.
    fn set(&mut self, changes: &Parameters) {
        self.parameters.0.extend(changes.0.clone());
        match P::reconfigure(&self.config, &self.parameters) {
            Ok(config) => self.config = Arc::new(config),
            // The plan was validated, so this fails only if the protocol's validation is inconsistent.
            Err(error) => _ = self.failure.get_or_insert(Complaint::failure(error.to_string())),
        }
    }

    /// Applies a fault to one of its peers.
    fn fault_at(&mut self, trigger: Trigger<CauseOf<P, F>>, place: usize, fault: &Fault) {
        let Trigger { time, index, cause } = trigger;
        let meta = self.cells[index].meta;
        match fault {
            Fault::Crash { .. } => self.crash(time, index, "crashed by the plan"),
            Fault::Kill { .. } => self.kill(trigger),
            Fault::Shutdown { .. } => self.shut_down(trigger),
            Fault::Disk { fault, .. } => self.disk_fault(time, index, *fault),
            Fault::Restart { disk, .. } if meta.is(CRASHED) => self.reboot(time, index, *disk),
            Fault::Restart { disk, .. } if meta.is(STOPPING) => {
                self.cells[index].meta.set(if *disk == DiskFate::Lost { RESTARTS | WIPES } else { RESTARTS }, true);
            }
            Fault::Join { .. } if !meta.is(UP | CRASHED) => self.boot(time, index, Kind::Started),
            Fault::Recreate { .. } if meta.is(UP) => self.recreate(trigger),
            _ if let Some(request) = self.request_for(fault) => {
                if meta.is(UP) && !meta.is(STOPPING) {
                    self.request(trigger, request);
                }
            }
            Fault::Pause { .. } if meta.is(UP) && !meta.is(STOPPING) || !self.begun => {
                self.backlogs.entry(index as u64).or_default().paused = true;
                self.cells[index].meta.set(BACKLOGGED, true);
            }
            Fault::Resume { .. } => self.resume(time, index),
            Fault::Slow { by, .. } => {
                self.backlogs.entry(index as u64).or_default().by = nanos(*by);
                self.cells[index].meta.set(BACKLOGGED, true);
                self.drain_backlog(time, index);
            }
            Fault::Clock { offset_ns, drift_ppm, .. } => {
                self.clocks.insert(index as u64, Clock::new(time, *offset_ns, *drift_ppm));
                self.cells[index].meta.set(SKEWED, true);
            }
            Fault::Request { .. } if meta.is(UP) => {
                let (to, from) = (self.first + index as u32, u32::from(meta.incarnation));
                self.admit(time, Event { to, from, cause, input: Input::Fault(place as u32) });
            }
            _ => {}
        }
    }

    /// Returns the request that stands for a fault which a host's own kernel applies.
    fn request_for(&self, fault: &Fault) -> Option<P::Request> {
        let (text, needs_compose_file) = match fault {
            Fault::Pause { .. } => (FREEZE, true),
            Fault::Resume { .. } => (THAW, true),
            Fault::ResetConnections { .. } => (RESET_CONNECTIONS, false),
            Fault::ForgetConnections { .. } => (FORGET_CONNECTIONS, false),
            _ => return None,
        };
        if !P::tested_servers(&self.config)?.is_compose_file && needs_compose_file {
            return None;
        }
        P::parse_request(&self.config, text)
    }

    pub(super) fn resume(&mut self, time: u64, index: usize) {
        if self.cells[index].meta.is(BACKLOGGED) {
            self.backlogs.entry(index as u64).or_default().paused = false;
            self.drain_backlog(time, index);
        }
    }

    /// Submits the request at this timeline index to a peer.
    pub fn submit_request(&mut self, trigger: Trigger<CauseOf<P, F>>, place: usize) {
        let scheduled = Arc::clone(&self.timeline[place]);
        if let Fault::Request { text, .. } = &scheduled.fault
            && let Some(request) = P::parse_request(&self.config, text)
        {
            self.notify(&trigger, Hook::Request(place));
            self.request(trigger, request);
        }
    }
}

/// Hashes the contents of a request or parameter change. Other faults change the digest only through their effects.
fn content(fault: &Fault) -> u64 {
    match fault {
        Fault::Request { text, .. } => hash_bytes(text.as_bytes()),
        Fault::Set { .. } => hash_bytes(fault.to_string().as_bytes()),
        _ => 0,
    }
}
