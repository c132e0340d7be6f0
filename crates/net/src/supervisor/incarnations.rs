//! Starts and ends the incarnations of peers during a run.

use std::time::Duration;

use rumormill_core::plan::DiskFate;

use super::child::Exit;
use super::coordinator::{Condition, Coordinator, Placement, named};
use super::lock;
use super::timeline::Action;
use crate::control::Down;

/// The delay before an externally killed process is restarted.
const RESPAWN: Duration = Duration::from_secs(1);

/// Maximum number of times that one process is restarted after an external kill.
const MAX_RESPAWNS: u32 = 10;

/// Maximum number of incarnations per peer, limited by the bits available in an event ID.
const MAX_INCARNATIONS: u32 = 1_000;

impl Coordinator {
    /// Handles the exit of a process, whether planned, caused by an external kill, or due to a failure.
    pub(super) async fn exited(&mut self, index: usize, exit: Exit) {
        self.forget_process(index);
        let peers = self.units[index].peers.clone();
        let mut unplanned = Vec::new();
        let mut pending_restart = Vec::new();
        for &peerid in &peers {
            let peer = self.peer_mut(peerid);
            peer.paused = false;
            match peer.condition {
                Condition::Up => unplanned.push(peerid),
                Condition::Dying => pending_restart.extend(peer.pending_restart.take().map(|fate| (peerid, fate))),
                Condition::NotStarted | Condition::Down => continue,
            }
            peer.condition = Condition::Down;
            self.crashed(peerid, &exit.how);
        }
        for (peerid, fate) in pending_restart {
            self.boot(&[peerid], fate).await;
        }
        if !unplanned.is_empty() {
            self.handle_unplanned_exit(index, &unplanned, &exit);
        }
    }

    /// Handles an unplanned exit: fails the run or, if a signal killed the process, may schedule a restart.
    fn handle_unplanned_exit(&mut self, index: usize, peers: &[u32], exit: &Exit) {
        let unit = &mut self.units[index];
        if !exit.signalled {
            let words = super::stderr_suffix(&exit.stderr);
            self.failure = Some(format!("the process of {} ended ({}){words}", named(peers), exit.how));
        } else if self.launch.restart_killed && unit.respawns < MAX_RESPAWNS {
            unit.respawns += 1;
            let refused = self.timeline.push(self.clock.now() + RESPAWN, Action::Respawn(index));
            debug_assert!(refused.is_none(), "the timeline has room for every process");
            peers.iter().for_each(|&peerid| self.peer_mut(peerid).killed = true);
        }
    }

    pub(super) fn forget_process(&mut self, index: usize) {
        let unit = &mut self.units[index];
        if let Some(running) = unit.running.take() {
            lock(&self.shared_status.processes).retain(|(pid, _)| *pid != running.pid);
        }
        unit.commands = None;
        unit.connected = false;
        unit.exit = None;
        unit.ready = false;
        unit.backlog.clear();
        unit.generation += 1;
    }

    /// Boots peers that are down or have never booted. They must all belong to one process.
    pub(super) async fn boot(&mut self, peers: &[u32], fate: DiskFate) {
        let mut booted = Vec::new();
        for &peerid in peers {
            let unit = self.peer(peerid).unit;
            let wiped = match &self.placement {
                _ if self.is_lost(unit) => continue,
                Placement::Local(machine) if fate == DiskFate::Lost => machine.folder.wipe(peerid),
                Placement::Cluster(hosts) if fate == DiskFate::Lost => {
                    hosts.wipe(self.units[unit].host, peerid);
                    Ok(())
                }
                _ => Ok(()),
            };
            if let Err(error) = wiped {
                self.failure = Some(format!("cannot erase the disk of peer {peerid}: {error}"));
                return;
            }
            let peer = self.peer_mut(peerid);
            match peer.condition {
                Condition::Up | Condition::Dying => continue,
                Condition::Down if peer.incarnation + 1 >= MAX_INCARNATIONS => continue,
                Condition::Down => peer.incarnation += 1,
                Condition::NotStarted => {}
            }
            peer.condition = Condition::Up;
            peer.killed = false;
            let incarnation = peer.incarnation;
            self.tally.begin(peerid, incarnation);
            booted.push((peerid, incarnation));
        }
        let Some(&(first, _)) = booted.first() else { return };
        let index = self.peer(first).unit;
        if self.units[index].running.is_some() {
            for (peerid, incarnation) in booted {
                self.units[index].send_command(Down::Boot { peerid, incarnation });
            }
        } else if let Err(error) = self.spawn(index).await {
            let binary = self.launch.binary.display();
            self.failure = Some(format!("cannot restart {binary} for peer {first}: {error}"));
        }
    }
}
