//! Applies the faults of a plan to real processes.

use rumormill_core::Instant;
use rumormill_core::plan::{DiskFate, Fault, Peers};
use rustix::process::Signal;

use super::coordinator::{Condition, Coordinator};
use super::timeline::Action;
use crate::control::{Down, TimedFault};

/// Maximum length of the fault history that is replayed to new processes. `Fault::Heal` clears its link faults.
const MAX_FAULT_HISTORY: usize = 4_096;

impl Coordinator {
    pub(super) async fn act(&mut self, action: Action) {
        match action {
            Action::Fault(fault) => self.apply_fault(fault, self.clock.now()).await,
            Action::Leave(peerid) => self.crash(peerid),
            Action::Return(peerid, disk) => self.restart(peerid, disk).await,
            Action::Respawn(index) => {
                let mut killed = self.units[index].peers.clone();
                killed.retain(|&peerid| self.peer(peerid).killed);
                self.boot(&killed, DiskFate::Kept).await;
            }
        }
    }

    /// Preloads the fault history with link faults scheduled at time zero, so that they affect the first messages.
    pub(super) fn apply_initial_faults(&mut self) {
        for action in std::iter::from_fn(|| self.timeline.due(Instant::ZERO)).collect::<Vec<_>>() {
            match action {
                Action::Fault(fault) if is_link_fault(&fault) || fault == Fault::Heal => {
                    self.fault(Instant::ZERO, fault.name(), fault.describe(self.launch.peers));
                    self.remember(TimedFault { at: Instant::ZERO, fault });
                }
                _ => _ = self.timeline.push(Instant::ZERO, action),
            }
        }
    }

    /// Applies a planned or manually injected fault.
    pub(super) async fn apply_fault(&mut self, fault: Fault, now: Instant) {
        self.fault(now, fault.name(), fault.describe(self.launch.peers));
        match &fault {
            // A real machine keeps its power, so both are a kill.
            Fault::Crash { peers } | Fault::Kill { peers } => {
                self.resolve(peers).into_iter().for_each(|peerid| self.crash(peerid));
            }
            Fault::Restart { peers, disk } => {
                for peerid in self.resolve(peers) {
                    if self.peer(peerid).condition != Condition::NotStarted {
                        self.restart(peerid, *disk).await;
                    }
                }
            }
            Fault::Join { peers } => {
                for peerid in self.resolve(peers) {
                    if self.peer(peerid).condition == Condition::NotStarted {
                        self.boot(&[peerid], DiskFate::Kept).await;
                    }
                }
            }
            Fault::Pause { peers } => self.resolve(peers).into_iter().for_each(|peerid| self.pause(peerid, true)),
            Fault::Resume { peers } => self.resolve(peers).into_iter().for_each(|peerid| self.pause(peerid, false)),
            Fault::Request { peers, text } => {
                self.resolve(peers).into_iter().for_each(|peerid| self.request(peerid, text.clone()));
            }
            // Already rejected by validation: a process's parameters cannot change after it starts.
            Fault::Set { .. } => {}
            _ => self.broadcast(fault),
        }
    }

    fn resolve(&self, peers: &Peers) -> Vec<u32> {
        peers.resolve(self.launch.seed, self.launch.peers)
    }

    /// Broadcasts a fault to all processes, and stores it for replay to processes that start later.
    fn broadcast(&mut self, fault: Fault) {
        let timed = TimedFault { at: self.clock.now(), fault };
        self.units.iter_mut().for_each(|unit| unit.send_if_ready(&timed));
        self.remember(timed);
    }

    fn remember(&mut self, timed: TimedFault) {
        if timed.fault == Fault::Heal {
            self.past.retain(|timed| !is_link_fault(&timed.fault));
        } else if self.past.len() < MAX_FAULT_HISTORY {
            self.past.push(timed);
        }
    }

    /// Crashes a peer. If the peer has a dedicated process, that process is killed.
    fn crash(&mut self, peerid: u32) {
        let index = self.peer(peerid).unit;
        if self.peer(peerid).condition != Condition::Up {
            return;
        }
        if self.units[index].dedicated() {
            self.peer_mut(peerid).condition = Condition::Dying;
            self.signal(index, Signal::KILL);
        } else {
            self.units[index].send_command(Down::Crash { peerid });
            let peer = self.peer_mut(peerid);
            peer.condition = Condition::Down;
            peer.paused = false;
            self.crashed(peerid, "dropped within its process");
        }
    }

    /// Restarts a crashed peer, as soon as its process has exited.
    async fn restart(&mut self, peerid: u32, disk: DiskFate) {
        match self.peer(peerid).condition {
            Condition::Dying => self.peer_mut(peerid).pending_restart = Some(disk),
            Condition::Down => self.boot(&[peerid], disk).await,
            Condition::Up | Condition::NotStarted => {}
        }
    }

    fn pause(&mut self, peerid: u32, paused: bool) {
        let index = self.peer(peerid).unit;
        if self.peer(peerid).condition != Condition::Up || self.peer(peerid).paused == paused {
            return;
        }
        self.peer_mut(peerid).paused = paused;
        if self.units[index].dedicated() {
            self.signal(index, if paused { Signal::STOP } else { Signal::CONT });
        } else {
            self.units[index].send_command(Down::Pause { peerid, paused });
        }
    }
}

/// Whether a fault affects links, so that a heal undoes it.
fn is_link_fault(fault: &Fault) -> bool {
    matches!(fault, Fault::Partition { .. } | Fault::Cut { .. } | Fault::Link { .. })
}

impl super::coordinator::Unit {
    /// Sends a fault if the process is ready. Otherwise the process later receives it as part of the fault history.
    fn send_if_ready(&mut self, timed: &TimedFault) {
        if self.ready {
            self.send_command(Down::Fault(timed.clone()));
        }
    }
}
