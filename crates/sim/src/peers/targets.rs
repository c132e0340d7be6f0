//! Tracks the progress targets that peers report, and which peers meet them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::TargetReport;
use crate::digest::hash_bytes;

/// The targets of a shard's peers. There are few, so lookup is linear.
#[derive(Clone)]
pub struct Targets {
    peers: usize,
    all: Vec<Target>,
}

#[derive(Clone)]
struct Target {
    name: Cow<'static, str>,
    hash: u64,
    target_states: Vec<TargetState>,
    met: u32,
    reported: u32,
}

/// One peer's status for one progress target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TargetState {
    /// Never reported.
    Unknown,
    /// The peer reported the target before its last crash, but not since.
    Past,
    /// Reported and not met.
    Unmet,
    Met,
}

impl Targets {
    /// Creates an empty set of targets for a shard with this number of peers.
    pub fn new(peers: u32) -> Self {
        Self { peers: peers as usize, all: Vec::new() }
    }

    /// Returns the index of the target with this name, registering it if it is new.
    #[inline]
    pub(crate) fn number(&mut self, name: &'static str) -> u16 {
        match self.all.iter().position(|target| target.name == name) {
            Some(number) => number as u16,
            None => self.add(Cow::Borrowed(name)),
        }
    }

    fn add(&mut self, name: Cow<'static, str>) -> u16 {
        assert!(self.all.len() < usize::from(u16::MAX), "a protocol with 65,535 targets");
        let hash = hash_bytes(name.as_bytes());
        self.all.push(Target {
            name,
            hash,
            target_states: vec![TargetState::Unknown; self.peers],
            met: 0,
            reported: 0,
        });
        self.all.len() as u16 - 1
    }

    pub(crate) fn name(&self, number: u16) -> Cow<'static, str> {
        self.all[usize::from(number)].name.clone()
    }

    /// Returns a hash of the target's name. The run digest uses this instead of the index, which varies by shard.
    pub(crate) fn hash(&self, number: u16) -> u64 {
        self.all[usize::from(number)].hash
    }

    /// Records whether a peer meets a target, and returns its previous status.
    #[inline]
    pub(crate) fn report(&mut self, number: u16, index: usize, met: bool) -> TargetState {
        let target = &mut self.all[usize::from(number)];
        let now = if met { TargetState::Met } else { TargetState::Unmet };
        let before = std::mem::replace(&mut target.target_states[index], now);
        target.reported += u32::from(before == TargetState::Unknown);
        target.met += u32::from(met);
        target.met -= u32::from(before == TargetState::Met);
        before
    }

    /// Marks the target reports of a crashed peer as stale.
    pub(crate) fn forget(&mut self, index: usize) {
        for target in &mut self.all {
            let target_state = &mut target.target_states[index];
            target.met -= u32::from(*target_state == TargetState::Met);
            if *target_state != TargetState::Unknown {
                *target_state = TargetState::Past;
            }
        }
    }

    /// Adds this shard's counts to `total`.
    pub(crate) fn sum_into(&self, total: &mut BTreeMap<String, TargetReport>) {
        for target in &self.all {
            let sum = total.entry(target.name.clone().into_owned()).or_default();
            sum.met += target.met;
            sum.peers += target.reported;
        }
    }

    /// Returns each target's name and per-peer statuses, for a snapshot.
    pub(crate) fn store(&self) -> impl Iterator<Item = (&str, &[TargetState])> {
        self.all.iter().map(|target| (target.name.as_ref(), target.target_states.as_slice()))
    }

    /// Like `number`, but takes a non-static name, as read from a snapshot.
    pub(crate) fn number_of_stored(&mut self, name: &str) -> u16 {
        match self.all.iter().position(|target| target.name == name) {
            Some(number) => number as u16,
            None => self.add(Cow::Owned(name.to_string())),
        }
    }

    /// Restores a peer's status from a snapshot.
    pub(crate) fn restore(&mut self, number: u16, index: usize, target_state: TargetState) {
        let target = &mut self.all[usize::from(number)];
        target.target_states[index] = target_state;
        target.reported += u32::from(target_state != TargetState::Unknown);
        target.met += u32::from(target_state == TargetState::Met);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_progress_reports_count_a_peer_only_once() {
        let mut targets = Targets::new(3);
        let heard = targets.number("heard");
        assert_eq!((heard, targets.number("seen"), targets.number("heard")), (0, 1, 0));
        assert_eq!(targets.report(heard, 0, false), TargetState::Unknown);
        assert_eq!(targets.report(heard, 0, true), TargetState::Unmet);
        assert_eq!(targets.report(heard, 0, true), TargetState::Met);
        assert_eq!(targets.report(heard, 2, true), TargetState::Unknown);
        targets.forget(0);
        let mut total = BTreeMap::new();
        targets.sum_into(&mut total);
        assert_eq!(total["heard"], TargetReport { met: 1, peers: 2 });
        assert_eq!(total["seen"], TargetReport::default());
        assert_eq!(targets.report(heard, 0, false), TargetState::Past);
    }
}
