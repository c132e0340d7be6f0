//! The faults of a plan that wait for a trigger ([`Fault::When`]), and those that name a role.

use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Timed, Trigger};
use rumormill_core::time::nanos;

use super::{Director, Muted};
use crate::steering::{RunView, Signal, one};

/// A [`Fault::When`] that has not fired.
#[derive(Clone)]
pub(super) struct ArmedTrigger {
    /// The time from which signals count.
    pub(super) from: u64,
    pub(super) trigger: Trigger,
    /// The peers whose signals count.
    pub(super) peers: Peers,
    /// The trigger fires at this matching signal, counted from 1.
    pub(super) nth: u32,
    /// The number of matching signals that are still needed.
    pub(super) remaining: u32,
    /// The faults to apply, with their times after the signal.
    pub(super) faults: Vec<Timed>,
}

impl ArmedTrigger {
    /// Returns the entry of the plan that this trigger was made from.
    pub(super) fn entry(&self) -> Timed {
        let Self { from, trigger, peers, nth, faults, .. } = self.clone();
        Timed { at: Duration::from_nanos(from), fault: Fault::When { trigger, peers, nth, faults } }
    }

    fn awaits(&self, signal: Signal<'_>) -> bool {
        match (&self.trigger, signal) {
            (Trigger::AfterWrite, Signal::Wrote) | (Trigger::BeforeSend(None), Signal::Sent(_)) => true,
            (Trigger::BeforeSend(Some(wanted)), Signal::Sent(kinds)) => {
                wanted == kinds.current || wanted == kinds.former
            }
            (Trigger::Entered(wanted), Signal::Entered(name)) | (Trigger::Reached(wanted), Signal::Reached(name)) => {
                wanted == name
            }
            _ => false,
        }
    }
}

impl Director {
    /// Counts a signal for each trigger that awaits it, and schedules the faults of the triggers that fire.
    pub(super) fn fire_triggers(&mut self, time: u64, peer: u32, signal: Signal<'_>) {
        let mut index = 0;
        while let Some(armed) = self.triggers.get(index) {
            if armed.awaits(signal) && time >= armed.from && self.is_among(peer, &armed.peers) {
                self.triggers[index].remaining -= 1;
            }
            if self.triggers[index].remaining > 0 {
                index += 1;
                continue;
            }
            if let Signal::Sent(_) = signal {
                self.muted = Muted { peer, time };
            }
            let fired = self.triggers.remove(index);
            self.schedule_triggered_faults(time, peer, fired.faults);
        }
    }

    /// Whether a peer is one of `peers` at this moment.
    fn is_among(&self, peer: u32, peers: &Peers) -> bool {
        match peers {
            Peers::All => true,
            Peers::Role(role) => self.roles.get(&peer).is_some_and(|states| states.contains(role)),
            _ => peers.resolve(self.seed, self.peers).contains(&peer),
        }
    }

    /// Schedules the faults of a trigger that `peer` has fired at `time`.
    fn schedule_triggered_faults(&mut self, time: u64, peer: u32, faults: Vec<Timed>) {
        for Timed { at, mut fault } in faults {
            for peers in fault.peers_mut() {
                if *peers == Peers::Triggering {
                    *peers = one(peer);
                }
            }
            let list = if fault.is_adaptive() { &mut self.role_faults } else { &mut self.decided };
            list.push((time + 1 + nanos(at), fault));
        }
    }

    /// Applies each due fault that names a role to the peers that have the role now.
    pub(super) fn apply_role_faults(&mut self, time: u64, run_view: &dyn RunView) {
        let due: Vec<_> = self.role_faults.extract_if(.., |(at, _)| *at <= time).collect();
        for (at, fault) in due {
            match self.resolve_roles(&fault, run_view) {
                Some(concrete) => self.decided.push((time, concrete)),
                None => self.missed.push(Timed { at: Duration::from_nanos(at), fault }),
            }
        }
    }

    /// Returns a fault with each role replaced by the running peers that have it, or `None` if a role has no such peer.
    fn resolve_roles(&self, fault: &Fault, run_view: &dyn RunView) -> Option<Fault> {
        let mut fault = fault.clone();
        for peers in fault.peers_mut() {
            let Peers::Role(role) = peers else { continue };
            let mut numbers = Vec::new();
            for (&peer, states) in &self.roles {
                if run_view.is_up(peer) && states.contains(role) {
                    numbers.push(peer);
                }
            }
            if numbers.is_empty() {
                return None;
            }
            *peers = Peers::Numbers(numbers);
        }
        Some(fault)
    }
}
