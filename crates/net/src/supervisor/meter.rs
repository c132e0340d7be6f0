//! Samples each process's resource usage into the trace once a second.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::PeerId;
use rumormill_core::trace::{Event, EventId, Kind};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::coordinator::{Coordinator, Placement, named};
use crate::usage::{Usage, usage};

/// The sampling interval.
pub(super) const EVERY: Duration = Duration::from_secs(1);

/// Samples resource usage, keeping the previous readings to compute rates.
#[derive(Debug, Default)]
pub(super) struct Meter {
    last: Option<Instant>,
    /// Maps each PID to the first peer in that process and the last usage reading.
    processes: BTreeMap<u32, (u32, Usage)>,
}

/// A resource usage sample of a process, attributed to the process's first peer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Sample {
    name: String,
    peerid: u32,
    value: u64,
    text: String,
}

impl Meter {
    /// If a sample is due, reads the resource usage of each running process, given as (PID, peer numbers).
    pub fn sample<'a>(&mut self, running: impl Iterator<Item = (u32, &'a [u32])>) -> Vec<Sample> {
        let (now, mut samples) = (Instant::now(), Vec::new());
        let since = self.last.map(|last| now - last);
        if since.is_some_and(|since| since < EVERY) {
            return samples;
        }
        self.last = Some(now);
        let mut add = |name: &str, peerid, value, text| samples.push(Sample { name: name.into(), peerid, value, text });
        let mut gone = std::mem::take(&mut self.processes);
        for (pid, peers) in running {
            let (Some(now), Some(&first)) = (usage(pid), peers.first()) else { continue };
            let text = format!("process {pid}, {}", named(peers));
            if let (Some((_, before)), Some(since)) = (gone.remove(&pid), since) {
                let share = now.cpu.saturating_sub(before.cpu).as_secs_f64() / since.as_secs_f64();
                add("cpu", first, (share * 1000.0).round() as u64, text.clone());
            }
            add("memory", first, now.memory_bytes, text);
            self.processes.insert(pid, (first, now));
        }
        // Report zero usage for processes that have exited and not been replaced.
        let taken: Vec<u32> = self.processes.values().map(|&(first, _)| first).collect();
        for (pid, (first, _)) in gone.into_iter().filter(|(_, (first, _))| !taken.contains(first)) {
            for name in ["cpu", "memory"] {
                add(name, first, 0, format!("process {pid} has ended"));
            }
        }
        samples
    }
}

impl Coordinator {
    /// Samples the resource usage of the local processes, if a sample is due.
    pub(super) fn measure(&mut self) {
        if self.launch.recording && matches!(self.placement, Placement::Local(_)) {
            let running = self.units.iter().filter_map(|unit| Some((unit.running.as_ref()?.pid, &unit.peers[..])));
            let samples = self.meter.sample(running);
            self.measured(samples);
        }
    }

    pub(super) fn measured(&mut self, samples: Vec<Sample>) {
        let (now, first) = (self.clock.now(), self.events + 1);
        self.events += samples.len() as u64;
        let events = samples.into_iter().zip(first..).map(|(Sample { name, peerid, value, text }, count)| {
            let mut event = Event::new(EventId::new(0, count), now, PeerId(0), Kind::Measured);
            (event.other, event.name, event.value, event.text) =
                (Some(PeerId(peerid.into())), name.into(), value, text);
            event
        });
        self.trace(events.collect());
    }
}
