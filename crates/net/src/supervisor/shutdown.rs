//! Shuts down a run's processes, and records unclean exits as crashes.

use std::time::Duration;

use rustix::process::Signal;
use tokio::time::{Instant, timeout_at};

use super::child::Exit;
use super::control::Notification;
use super::coordinator::{Condition, Coordinator, Placement, named};
use crate::control::{Down, Up};
use crate::process::EXIT_TIMEOUT;

/// How long a killed process may take to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);

/// The kill timeout on a cluster, where trace events may still be queued. It exceeds the hosts' heartbeat timeout.
const KILL_TIMEOUT_CLUSTER: Duration = Duration::from_secs(20);

impl Coordinator {
    /// Stops all processes, and kills the remaining ones if a timeout passes without any exit. If a process does not
    /// exit cleanly, its peers are recorded as crashed, because their last events may be lost.
    pub(super) async fn finish(&mut self) {
        let mut unclean = Vec::new();
        for index in 0..self.units.len() {
            self.signal(index, Signal::CONT);
            if let Some(exit) = self.units[index].exit.take() {
                self.reap(index, exit, &mut unclean);
            } else if self.units[index].ready {
                self.units[index].send_command(Down::Stop);
            } else {
                self.signal(index, Signal::KILL);
            }
        }
        self.drain(EXIT_TIMEOUT + KILL_TIMEOUT, &mut unclean).await;
        for index in 0..self.units.len() {
            if self.units[index].running.is_some() {
                tracing::warn!("the process of {} did not stop, and is killed", named(&self.units[index].peers));
                self.signal(index, Signal::KILL);
            }
        }
        let is_cluster = matches!(self.placement, Placement::Cluster(_));
        self.drain(if is_cluster { KILL_TIMEOUT_CLUSTER } else { KILL_TIMEOUT }, &mut unclean).await;
        let left = self.units.iter().enumerate().filter(|(_, unit)| unit.running.is_some() && unit.ready);
        unclean.extend(left.map(|(index, _)| (index, "killed at the end of the run".into())));
        // Trace the crashes last, so that each crash comes after all other events of its process.
        for (index, how) in unclean {
            for peerid in self.units[index].peers.clone() {
                if matches!(self.peer(peerid).condition, Condition::Up | Condition::Dying) {
                    self.peer_mut(peerid).condition = Condition::Down;
                    self.crashed(peerid, &how);
                }
            }
        }
        match &mut self.placement {
            Placement::Local(machine) => machine.shut_down().await,
            Placement::Cluster(hosts) => hosts.shut_down().await,
        }
    }

    /// Handles notifications until all processes have exited, or `timeout` passes without an exit.
    async fn drain(&mut self, timeout: Duration, unclean: &mut Vec<(usize, String)>) {
        let mut deadline = Instant::now() + timeout;
        while self.connections > 0 || self.units.iter().any(|unit| unit.running.is_some()) {
            let Ok(Some((incarnation, notifications))) = timeout_at(deadline, self.notifications.recv()).await else {
                break;
            };
            if matches!(notifications, Notification::Exited(_) | Notification::Closed) {
                deadline = Instant::now() + timeout;
            }
            match notifications {
                Notification::Exited(exit) => self.reap(incarnation.unit as usize, exit, unclean),
                Notification::Report(Up::Status(statuses)) => {
                    statuses.into_iter().for_each(|status| self.tally.update(status))
                }
                Notification::Connected(_) => self.connections += 1,
                Notification::Closed => self.connections = self.connections.saturating_sub(1),
                Notification::HostLost { host, why } => self.lose_host(host, &why),
                Notification::Report(_) | Notification::Measured(_) => {}
            }
        }
    }

    fn reap(&mut self, index: usize, exit: Exit, unclean: &mut Vec<(usize, String)>) {
        // A process that never became ready has no trace events to lose.
        if self.units[index].ready && !exit.is_success {
            unclean.push((index, exit.how));
        }
        self.forget_process(index);
    }
}
