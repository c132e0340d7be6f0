//! Turns a nemesis's action into a concrete fault and its recovery.

use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, FaultKind, Intercept, Messages, Peers};
use rumormill_core::time::nanos;

use super::ActiveNemesis;
use crate::director::swarm::Action;
use crate::draws::pick;
use crate::steering::{Decided, RunView, one};

/// The probabilities of the draws in this file.
mod odds {
    /// Bad conditions affect a message. Each such fault picks one.
    pub const AFFECTED: [f64; 3] = [0.1, 0.3, 0.6];
    /// A cut also drops the messages on their way.
    pub const DROP_IN_FLIGHT: f64 = 0.5;
    /// A fault of messages affects all links.
    pub const ALL_LINKS: f64 = 0.5;
    /// A request goes to all peers.
    pub const REQUEST_TO_ALL: f64 = 0.5;
    /// A crash loses a disk that may be lost.
    pub const LOST_DISK: f64 = 0.5;
    /// A cut affects both directions.
    pub const BOTH_WAYS: f64 = 0.5;
    /// A peer is on the target's side.
    pub const GROUP_MEMBER: f64 = 0.5;
    /// A fault affects the target's links with all peers.
    pub const ALL_PARTNERS: f64 = 0.4;
    /// A fault affects what the target sends, and not what it gets.
    pub const OUTBOUND: f64 = 0.6;
}

impl ActiveNemesis {
    /// Adds the fault for an action at `target` to `out`, and schedules its recovery for `length` later.
    pub(super) fn inject(
        &mut self,
        time: u64,
        action: Action,
        length: Duration,
        target: u32,
        run_view: &dyn RunView,
        out: &mut Decided,
    ) {
        if time < self.quiet_until {
            return;
        }
        let is_running_victim = self.is_victim(target) && run_view.is_up(target);
        let peers = one(target);
        let (fault, recovery) = match action {
            Action::Crash | Action::Reboot | Action::CrashSeveral | Action::Kill => {
                let length = if action == Action::Reboot { 1 } else { nanos(length) };
                let targets = if action == Action::CrashSeveral { self.draw_group(target) } else { vec![target] };
                let end = if action == Action::Kill { None } else { Some(time + length) };
                for target in targets {
                    let way = self.swarm.way_down(&self.nemesis.kinds, time, target);
                    self.crash(time, end, target, way, run_view, out);
                }
                return;
            }
            Action::Pause | Action::Clock | Action::Reset | Action::Forget if !is_running_victim => return,
            Action::Reset => (Fault::ResetConnections { peers }, None),
            Action::Forget => (Fault::ForgetConnections { peers }, None),
            Action::Recreate if !self.may_take_down(target, run_view) => return,
            Action::Recreate => (Fault::Recreate { peers }, None),
            Action::Pause => (Fault::Pause { peers: peers.clone() }, Some(Fault::Resume { peers })),
            Action::Clock => {
                let offset_ns = nanos(length) as i64 * pick(&mut self.rng, [-1, 1]);
                let drift_ppm = pick(&mut self.rng, [-200_000, 0, 0, 200_000]);
                let reset = Fault::Clock { peers: peers.clone(), offset_ns: 0, drift_ppm: 0 };
                (Fault::Clock { peers, offset_ns, drift_ppm }, Some(reset))
            }
            Action::Isolate | Action::Split | Action::Cut => {
                if self.rng.chance(odds::DROP_IN_FLIGHT) {
                    out.push((time, Fault::DropInFlight));
                }
                (self.draw_partition(action, target), Some(Fault::Heal))
            }
            Action::Drop | Action::Hold => {
                self.lasts_until = self.lasts_until.max(time + nanos(length));
                let (from, to) = self.draw_links(target);
                let action =
                    if action == Action::Drop { Intercept::DropFor(length) } else { Intercept::HoldFor(length) };
                (Fault::Intercept { messages: Messages { from, to, kind: None }, action }, None)
            }
            Action::Lossy | Action::Reorder | Action::Duplicate | Action::Demote => {
                let (from, to) = match action {
                    Action::Demote => {
                        let receiver = self.any_peer();
                        (peers, Peers::Numbers(self.draw_group(receiver)))
                    }
                    _ if self.rng.chance(odds::ALL_LINKS) => (Peers::All, Peers::All),
                    _ => self.draw_links(target),
                };
                let conditions = Some(self.draw_conditions(action, length));
                let reset = Fault::Link { from: from.clone(), to: to.clone(), conditions: None };
                (Fault::Link { from, to, conditions }, Some(reset))
            }
            Action::Request(index) => {
                let other = self.any_peer();
                let text = self.nemesis.requests[index].replace("{peer}", &other.to_string());
                let peers = if self.rng.chance(odds::REQUEST_TO_ALL) { Peers::All } else { peers };
                (Fault::Request { peers, text }, None)
            }
        };
        out.push((time, fault));
        self.note_fault();
        if let Some(recovery) = recovery {
            self.recoveries.retain(|(_, known)| *known != recovery);
            self.recoveries.push((time + nanos(length), recovery));
        }
    }

    /// Takes a peer down until `end`, or permanently for `None`, unless that would exceed the fault model.
    fn crash(
        &mut self,
        time: u64,
        end: Option<u64>,
        peer: u32,
        way: FaultKind,
        run_view: &dyn RunView,
        out: &mut Decided,
    ) {
        if !self.may_take_down(peer, run_view) {
            return;
        }
        // Only a minority of the victims may stay down for good.
        if end.is_none() && 2 * (self.killed + 1) >= self.scope.victims.len() {
            return;
        }
        self.down.push(peer);
        self.note_fault();
        let fault = match way {
            FaultKind::Sigkill => Fault::Kill { peers: one(peer) },
            FaultKind::Shutdown => Fault::Shutdown { peers: one(peer) },
            _ => Fault::Crash { peers: one(peer) },
        };
        out.push((time, fault));
        let Some(end) = end else {
            self.killed += 1;
            return;
        };
        let is_lost = self.may_lose_disk.binary_search(&peer).is_ok() && self.rng.chance(odds::LOST_DISK);
        let disk = if is_lost { DiskFate::Lost } else { DiskFate::Kept };
        self.recoveries.push((end, Fault::Restart { peers: one(peer), disk }));
    }

    fn may_take_down(&self, peer: u32, run_view: &dyn RunView) -> bool {
        let is_running = run_view.is_up(peer) && run_view.stopping(&mut [peer].into_iter()) == 0;
        self.is_victim(peer) && is_running && !self.down.contains(&peer) && !self.is_at_down_max(run_view)
    }

    fn is_victim(&self, peer: u32) -> bool {
        self.scope.victims.binary_search(&peer).is_ok()
    }

    /// Whether as many peers are down as the nemesis allows.
    fn is_at_down_max(&self, run_view: &dyn RunView) -> bool {
        let Some(down_max) = self.nemesis.down_max else { return false };
        // A restart waits for a graceful stop, so a peer can still be stopping after its fault has ended.
        let mut others = self.scope.victims.iter().copied().filter(|peer| !self.down.contains(peer));
        self.down.len() + run_view.stopping(&mut others) >= down_max as usize
    }

    /// Draws the partition or the cut for an action.
    fn draw_partition(&mut self, action: Action, target: u32) -> Fault {
        match action {
            Action::Isolate => Fault::Partition { groups: vec![one(target)] },
            Action::Split => Fault::Partition { groups: vec![Peers::Numbers(self.draw_group(target))] },
            _ => {
                let (from, to) = self.draw_links(target);
                Fault::Cut { from, to, both: self.rng.chance(odds::BOTH_WAYS) }
            }
        }
    }

    /// Draws the conditions of the links that an action degrades.
    fn draw_conditions(&mut self, action: Action, length: Duration) -> Conditions {
        let share = pick(&mut self.rng, odds::AFFECTED);
        let reordered = Conditions { reordering: share, reordering_by: length, ..Conditions::default() };
        match action {
            Action::Lossy => Conditions { loss: share, ..Conditions::default() },
            Action::Duplicate => Conditions { duplication: share, ..reordered },
            Action::Demote => Conditions { delay: length, ..Conditions::default() },
            _ => reordered,
        }
    }

    /// Returns `target` plus each other peer with probability 1/2.
    fn draw_group(&mut self, target: u32) -> Vec<u32> {
        (1..=self.peers).filter(|&peer| peer == target || self.rng.chance(odds::GROUP_MEMBER)).collect()
    }

    /// Picks random inbound or outbound links of `target`, as (senders, receivers).
    fn draw_links(&mut self, target: u32) -> (Peers, Peers) {
        let other = self.any_peer();
        let others = if other == target || self.rng.chance(odds::ALL_PARTNERS) { Peers::All } else { one(other) };
        if self.rng.chance(odds::OUTBOUND) { (one(target), others) } else { (others, one(target)) }
    }
}
