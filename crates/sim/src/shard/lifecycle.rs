//! Starts and restarts of peers, and the three ways to go down: a power cut, a kill and a graceful stop.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::plan::{DiskFate, DiskFault, Ending, Fault, Peers};
use rumormill_core::rng::mix;
use rumormill_core::trace::Kind;
use rumormill_core::{Duration, Rng};

use super::activate::Trigger;
use super::announce::BATCH;
use super::director_hooks::Disturbance;
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::digest::Entry;
use crate::event::{Layout, Simulable};
use crate::network::Loss;
use crate::peers::{AWAY, BACKLOGGED, CRASHED, DONE, FINISHED, GONE, HELD, RESTARTS, STOPPING, UP, WIPES};
use crate::recording::Recording;

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Boots all peers that are present from the start.
    pub(super) fn begin(&mut self, time: u64) {
        // Each peer's boot records a few events. Unused capacity is never touched, so it costs nothing.
        self.recorder.reserve(4 * self.cells.len());
        for index in 0..self.cells.len() {
            if index % BATCH == 0 && self.may_announce() {
                self.announce_starts(time, index);
            }
            if !self.cells[index].meta.is(UP | CRASHED) && !self.joins_later(index) {
                self.boot(time, index, Kind::Started);
            }
        }
        self.begun = true;
    }

    /// Returns whether the peer joins late, because a `Join` fault in the plan defers its start.
    pub(crate) fn joins_later(&self, index: usize) -> bool {
        let number = self.first + index as u32;
        let names_it = |peers: &Peers| peers.resolve(self.shared.seed, self.shared.peers).contains(&number);
        let mut held = self.director.iter().flat_map(|director| director.held());
        self.timeline.iter().any(|scheduled| matches!(scheduled.fault, Fault::Join { .. }) && scheduled.names(number))
            || held.any(|timed| matches!(&timed.fault, Fault::Join { peers } if names_it(peers)))
    }

    /// Boots a peer. It must be down, and its protocol state must be newly initialized.
    pub(super) fn boot(&mut self, time: u64, index: usize, kind: Kind) {
        let number = self.first + index as u32;
        let meta = &mut self.cells[index].meta;
        self.tally.expected += u32::from(meta.is(GONE));
        meta.set(GONE | CRASHED | AWAY, false);
        meta.set(UP, true);
        self.tally.up += 1;
        let cause = self.recorder.write(time, number, kind, CauseOf::<P, F>::default(), |_| {});
        self.recorder.write(time, number, Kind::Joined, cause, |event| event.name = event.community.clone());
        self.connect_all(time, index);
        self.activate(Trigger { time, index, cause }, Entry::Boot, (0, "start"), P::on_start);
        if self.cells[index].meta.is(UP)
            && let Some(disk) = self.disks.get_mut(&(index as u64))
        {
            disk.faults.is_rolled_back = false;
        }
    }

    /// See [`Situation::powerless`](rumormill_core::plan::Situation::powerless).
    #[cold]
    pub(super) fn powerless(&self) -> u64 {
        let cells = (self.first - 1..u64::BITS).zip(self.cells.iter());
        let cut = cells.filter(|(_, cell)| cell.meta.is(CRASHED) && cell.meta.ending() == Ending::PowerCut);
        cut.fold(0, |bits, (bit, _)| bits | 1 << bit)
    }

    /// See [`Situation::power_cut_second`](rumormill_core::plan::Situation::power_cut_second).
    #[cold]
    pub(super) fn power_cut_second(&self, index: usize) -> u64 {
        self.power_cuts.get(&(index as u64)).map_or(0, |time| Duration::from_nanos(*time).as_secs())
    }

    /// See [`Situation::has_moved`](rumormill_core::plan::Situation::has_moved).
    #[cold]
    pub(super) fn has_moved(&self, peer: u32) -> bool {
        let moves = self.applied().filter(|entry| matches!(entry.fault, Fault::Recreate { .. }) && entry.names(peer));
        !moves.count().is_multiple_of(2)
    }

    /// Stops a running peer gracefully, and restarts it as soon as it has stopped.
    pub(super) fn recreate(&mut self, trigger: Trigger<CauseOf<P, F>>) {
        let Trigger { time, index, .. } = trigger;
        self.shut_down(trigger);
        if self.cells[index].meta.is(STOPPING) {
            self.cells[index].meta.set(RESTARTS, true);
        } else {
            self.reboot(time, index, DiskFate::Kept);
        }
    }

    /// Calls `on_stop`, and returns whether the peer has asked to keep running.
    fn call_on_stop(&mut self, trigger: Trigger<CauseOf<P, F>>, ending: Ending) -> bool {
        self.cells[trigger.index].meta.set_ending(ending);
        self.notify(&trigger, Hook::Stop);
        self.activate(trigger, Entry::Request, (1, "stop"), P::on_stop);
        self.delays_stop.take()
    }

    /// Stops a peer gracefully: runs `on_stop`, then flushes its pending writes and held effects.
    pub(super) fn shut_down(&mut self, trigger: Trigger<CauseOf<P, F>>) {
        let Trigger { time, index, .. } = trigger;
        let meta = self.cells[index].meta;
        if meta.is(STOPPING) {
            return self.cells[index].meta.set(RESTARTS | WIPES, false);
        }
        if meta.is(UP) && self.call_on_stop(trigger, Ending::Shutdown) && self.cells[index].meta.is(UP) {
            self.cells[index].meta.set(STOPPING, true);
            self.stopping += 1;
            // systemd follows its SIGTERM with a SIGCONT.
            return self.resume(time, index);
        }
        self.finish_stop(time, index, "shut down by the plan");
    }

    /// Ends a graceful stop.
    pub(super) fn finish_stop(&mut self, time: u64, index: usize, why: &str) {
        if self.cells[index].meta.is(UP) {
            self.flush_until(time, index, u64::MAX);
        }
        self.go_down(time, index, Ending::Shutdown, why);
    }

    /// Kills a peer's process. A simulated machine outlives it, and gets `on_stop` to close its connections.
    pub(super) fn kill(&mut self, trigger: Trigger<CauseOf<P, F>>) {
        let Trigger { time, index, .. } = trigger;
        self.cells[index].meta.set(RESTARTS | WIPES, false);
        if self.cells[index].meta.is(UP) && self.shared.situation.has(Behaviour::OrderlyStops) {
            self.call_on_stop(trigger, Ending::Kill);
            self.flush_until(time, index, u64::MAX);
        }
        self.go_down(time, index, Ending::Kill, "killed by the plan");
    }

    /// Cuts a peer's power. If it is down already, that still reaches what it has left unsynced.
    pub(super) fn crash(&mut self, time: u64, index: usize, why: &str) {
        self.cells[index].meta.set(RESTARTS | WIPES, false);
        self.go_down(time, index, Ending::PowerCut, why);
    }

    pub(super) fn disk_fault(&mut self, time: u64, index: usize, fault: DiskFault) {
        if let DiskFault::LosePending { writes } = fault {
            let disk = self.disks.entry(index as u64).or_default();
            disk.uncache(time);
            disk.keep_pending(|pending| pending.saturating_sub(writes as usize));
            return self.crash(time, index, "crashed by the plan");
        }
        if !matches!(fault, DiskFault::Copy | DiskFault::Fill | DiskFault::Free) {
            self.crash(time, index, "crashed by a fault of its disk");
        }
        let draw = Rng::new(mix(self.shared.seed ^ time) ^ self.place(index));
        self.disks.entry(index as u64).or_default().apply_fault(fault, draw);
    }

    /// Restarts a crashed peer with a fresh state.
    pub(super) fn reboot(&mut self, time: u64, index: usize, fate: DiskFate) {
        if fate == DiskFate::Lost
            && let Some(disk) = self.disks.get_mut(&(index as u64))
        {
            disk.wipe();
        }
        let init = self.shared.init(self.first + index as u32, self.cells[index].meta.incarnation);
        self.director.iter_mut().for_each(|director| director.exited(init.seat.peerid, None));
        self.cells[index].state = P::new_peer(&self.config, init);
        self.disturb(time, Disturbance::Restart);
        self.boot(time, index, Kind::Restarted);
    }

    fn go_down(&mut self, time: u64, index: usize, ending: Ending, why: &str) {
        self.crash_sessions(time, index, ending == Ending::Kill);
        let had_power = self.cells[index].meta.is(UP) || self.cells[index].meta.ending() != Ending::PowerCut;
        if ending == Ending::PowerCut && had_power && self.shared.situation.file_system.is_some() {
            self.power_cuts.insert(index as u64, time);
        }
        if !self.cells[index].meta.is(UP) {
            if ending == Ending::PowerCut {
                self.cells[index].meta.set_ending(ending);
                self.crash_disk(time, index, ending);
            }
            // A crash at time zero, before the first boot, keeps the peer from booting. In any other case the peer is
            // already down or has not joined yet.
            if !self.begun && !self.cells[index].meta.is(CRASHED) && !self.joins_later(index) {
                self.cells[index].meta.set(CRASHED, true);
                self.exclude_if_gone(index);
            }
            return;
        }
        self.tally.digest.add(Entry::Crash, time, self.place(index), 0);
        let meta = &mut self.cells[index].meta;
        let before = *meta;
        meta.set(UP | DONE | HELD | STOPPING | RESTARTS | WIPES, false);
        meta.set_ending(ending);
        meta.set(CRASHED, true);
        (meta.unmet, meta.incarnation) = (0, meta.incarnation.wrapping_add(1));
        self.tally.up -= 1;
        self.tally.done -= u32::from(meta.is(FINISHED));
        meta.set(FINISHED, false);
        self.recorder.write(time, self.first + index as u32, Kind::Crashed, CauseOf::<P, F>::default(), |event| {
            event.text = why.into();
        });
        self.crash_disk(time, index, ending);
        self.crash_backlog(time, index);
        self.targets.forget(index);
        if before.is(STOPPING) {
            (self.stopping, self.tally.done_at, self.overran_to) = (self.stopping - 1, time, time);
        }
        if before.is(RESTARTS) {
            self.reboot(time, index, if before.is(WIPES) { DiskFate::Lost } else { DiskFate::Kept });
        } else {
            self.exclude_if_gone(index);
        }
    }

    fn crash_disk(&mut self, time: u64, index: usize, ending: Ending) {
        let number = u64::from(self.first + index as u32);
        let incarnation = u64::from(self.cells[index].meta.incarnation);
        let draw =
            Rng::new(mix(self.network.timing.vary(self.shared.seed) ^ 0x6469_736b) ^ (number << 16 | incarnation));
        let Some(disk) = self.disks.get_mut(&(index as u64)) else { return };
        if ending == Ending::PowerCut {
            disk.uncache(time);
            disk.crash(self.shared.disk, draw);
        } else {
            disk.kill(time);
        }
    }

    fn crash_backlog(&mut self, time: u64, index: usize) {
        let Some(backlog) = self.backlogs.get_mut(&(index as u64)) else { return };
        let waited = backlog.crash();
        if backlog.is_removable() {
            self.backlogs.remove(&(index as u64));
            self.cells[index].meta.set(BACKLOGGED, false);
        }
        for event in waited {
            self.lose(time, &event, Loss::Down);
        }
    }

    /// Excludes a crashed peer from the completion condition, unless the plan or churn will restart it.
    fn exclude_if_gone(&mut self, index: usize) {
        let number = self.first + index as u32;
        let restarts = |fault: &Fault| matches!(fault, Fault::Restart { .. });
        let mut later = self.timeline.iter().zip(&self.happened).filter(|(_, happened)| !**happened);
        let returns = self.cells[index].meta.is(AWAY)
            || later.any(|(scheduled, _)| restarts(&scheduled.fault) && scheduled.names(number));
        if !returns {
            self.cells[index].meta.set(GONE, true);
            self.tally.expected -= 1;
        }
    }
}
