//! Applies the faults of a plan to real processes.

use rumormill_core::Instant;
use rumormill_core::plan::{DiskFate, Fault, Peers};
use rustix::process::Signal;

use super::coordinator::{Condition, Coordinator};
use super::timeline::Action;
use crate::control::{Down, Happened};

/// Faults that later processes are told, at most; the oldest of the network's own are forgotten after a heal.
const MAX_PAST: usize = 4_096;

impl Coordinator {
    /// Does what the timeline has in store for now.
    pub(super) async fn act(&mut self, action: Action) {
        match action {
            Action::Fault(fault) => self.carry_out(fault, self.clock.now()).await,
            Action::Leave(peerid) => self.crash(peerid),
            Action::Return(peerid, disk) => self.restart(peerid, disk).await,
            Action::Respawn(index) => {
                let mut killed = self.units[index].peers.clone();
                killed.retain(|&peerid| self.peer(peerid).killed);
                self.boot(&killed, DiskFate::Kept).await;
            }
        }
    }

    /// Before the run begins: makes the network's faults at time zero part of the past, so that no message outruns them.
    pub(super) fn apply_initial_faults(&mut self) {
        for action in std::iter::from_fn(|| self.timeline.due(Instant::ZERO)).collect::<Vec<_>>() {
            match action {
                Action::Fault(fault) if is_of_links(&fault) || fault == Fault::Heal => {
                    self.fault(Instant::ZERO, fault.name(), fault.to_string());
                    self.remember(Happened { at: Instant::ZERO, fault });
                }
                _ => _ = self.timeline.push(Instant::ZERO, action),
            }
        }
    }

    /// Carries out a fault, of the plan or by hand, now.
    pub(super) async fn carry_out(&mut self, fault: Fault, now: Instant) {
        self.fault(now, fault.name(), fault.to_string());
        match &fault {
            Fault::Crash { peers } => self.resolve(peers).into_iter().for_each(|peerid| self.crash(peerid)),
            Fault::Restart { peers, disk } => {
                for peerid in self.resolve(peers) {
                    if self.peer(peerid).condition != Condition::Unborn {
                        self.restart(peerid, *disk).await;
                    }
                }
            }
            Fault::Join { peers } => {
                for peerid in self.resolve(peers) {
                    if self.peer(peerid).condition == Condition::Unborn {
                        self.boot(&[peerid], DiskFate::Kept).await;
                    }
                }
            }
            Fault::Pause { peers } => self.resolve(peers).into_iter().for_each(|peerid| self.pause(peerid, true)),
            Fault::Resume { peers } => self.resolve(peers).into_iter().for_each(|peerid| self.pause(peerid, false)),
            Fault::Request { peers, text } => {
                self.resolve(peers).into_iter().for_each(|peerid| self.request(peerid, text.clone()));
            }
            // Refused before it comes here: a process has its parameters from its start to its end.
            Fault::Set { .. } => {}
            _ => self.broadcast(fault),
        }
    }

    fn resolve(&self, peers: &Peers) -> Vec<u32> {
        peers.resolve(self.launch.seed, self.launch.peers)
    }

    /// A fault that the processes carry out themselves, also those that start later.
    fn broadcast(&mut self, fault: Fault) {
        let happened = Happened { at: self.clock.now(), fault };
        self.units.iter_mut().for_each(|unit| unit.tell_running(&happened));
        self.remember(happened);
    }

    fn remember(&mut self, happened: Happened) {
        if happened.fault == Fault::Heal {
            self.past.retain(|happened| !is_of_links(&happened.fault));
        } else if self.past.len() < MAX_PAST {
            self.past.push(happened);
        }
    }

    /// Kills a peer, with its process if it has one of its own.
    fn crash(&mut self, peerid: u32) {
        let index = self.peer(peerid).unit;
        if self.peer(peerid).condition != Condition::Up {
            return;
        }
        if self.units[index].lone() {
            self.peer_mut(peerid).condition = Condition::Dying;
            self.signal(index, Signal::KILL);
        } else {
            self.units[index].tell(Down::Crash { peerid });
            let peer = self.peer_mut(peerid);
            peer.condition = Condition::Down;
            peer.paused = false;
            self.crashed(peerid, "dropped within its process");
        }
    }

    /// Boots a crashed peer again, as soon as its process has ended.
    async fn restart(&mut self, peerid: u32, disk: DiskFate) {
        match self.peer(peerid).condition {
            Condition::Dying => self.peer_mut(peerid).again = Some(disk),
            Condition::Down => self.boot(&[peerid], disk).await,
            Condition::Up | Condition::Unborn => {}
        }
    }

    /// Freezes a peer or lets it go on.
    fn pause(&mut self, peerid: u32, paused: bool) {
        let index = self.peer(peerid).unit;
        if self.peer(peerid).condition != Condition::Up || self.peer(peerid).paused == paused {
            return;
        }
        self.peer_mut(peerid).paused = paused;
        if self.units[index].lone() {
            self.signal(index, if paused { Signal::STOP } else { Signal::CONT });
        } else {
            self.units[index].tell(Down::Pause { peerid, paused });
        }
    }
}

/// Whether a heal undoes it.
fn is_of_links(fault: &Fault) -> bool {
    matches!(fault, Fault::Partition { .. } | Fault::Cut { .. } | Fault::Link { .. })
}

impl super::coordinator::Unit {
    /// Tells a process that has heard of the past; the others will hear of all of it.
    fn tell_running(&mut self, happened: &Happened) {
        if self.ready {
            self.tell(Down::Fault(happened.clone()));
        }
    }
}
