//! Streaming aggregation of a run's events in bounded memory: see [`Meter`].

use std::collections::HashMap;

use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, PeerId};

use super::kinds::{Direction, MessageKinds};
use super::latency::InFlight;
use super::peers::{PEERS_MAX, Peers};
use super::targets::{Moved, Target};
use super::tracks::{Fold, TrackId, Tracks};
use crate::batch::EventRef;

/// Maximum number of distinct names in each category: progress targets, indications, drop reasons and gauges.
const NAMES_MAX: usize = 64;

/// The catch-all name under which events are counted once their category has too many distinct names.
const OTHERS: &str = "others";

/// Maximum number of processes that are tracked for one gauge.
const SOURCES_MAX: usize = 4_096;

/// Aggregates a stream of events, which must be roughly in time order.
///
/// Its memory does not grow with the run. Each series has at most 2,400 time buckets (columns), whose width doubles
/// when the run outgrows them. It tracks up to 900,000 messages in flight and two million peers, and reports any excess
/// in [`Metrics::notes`](super::Metrics::notes).
#[derive(Clone, Debug)]
pub struct Meter {
    pub(super) tracks: Tracks,
    pub(super) last: Instant,
    pub(super) events: u64,
    pub(super) kinds: MessageKinds,
    pub(super) messages_in_flight: InFlight,
    /// The change in the number of in-flight messages, per time bucket.
    pub(super) in_flight: TrackId,
    pub(super) peers: Peers,
    pub(super) targets: Vec<Target>,
    /// The number of tracked (peer, target) pairs.
    tracked: usize,
    pub(super) untracked: u64,
    pub(super) lost: Vec<(String, TrackId)>,
    pub(super) indicated: Vec<(String, TrackId)>,
    pub(super) gauges: Vec<Gauge>,
    pub(super) notes: Vec<String>,
}

/// A quantity that is sampled periodically from each process.
#[derive(Clone, Debug)]
pub(super) struct Gauge {
    pub(super) name: String,
    /// The latest reading of each process, keyed by the peer that its readings are attributed to.
    readings: HashMap<PeerId, u64>,
    pub(super) sum: TrackId,
    pub(super) most: TrackId,
}

impl Default for Meter {
    fn default() -> Self {
        let mut tracks = Tracks::default();
        Self {
            kinds: MessageKinds::default(),
            in_flight: tracks.open(Fold::Sum),
            peers: Peers::new(&mut tracks),
            tracks,
            last: Instant::ZERO,
            events: 0,
            messages_in_flight: InFlight::default(),
            targets: Vec::new(),
            tracked: 0,
            untracked: 0,
            lost: Vec::new(),
            indicated: Vec::new(),
            gauges: Vec::new(),
            notes: Vec::new(),
        }
    }
}

impl Meter {
    /// Counts one event.
    pub fn add(&mut self, event: &Event) {
        self.take(&EventRef {
            id: event.id,
            time: event.time,
            peer: event.peer,
            community: &event.community,
            kind: event.kind,
            other: event.other,
            cause: event.cause,
            name: &event.name,
            value: event.value,
            goal: event.goal,
            bytes: event.bytes,
            text: &event.text,
            body: &event.body,
        });
    }

    /// Frees the per-peer and per-message state after the last event, and keeps the aggregates.
    pub fn close(&mut self) {
        let Self { targets, tracks, .. } = self;
        targets.iter_mut().for_each(|target| target.close(tracks));
        self.messages_in_flight.close();
        self.peers.close();
    }

    /// Returns the number of events counted.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Returns the number of peers that are currently up.
    #[must_use]
    pub fn up(&self) -> u64 {
        self.peers.up()
    }

    /// Returns the number of peers that are currently done.
    #[must_use]
    pub fn done(&self) -> u64 {
        self.peers.done()
    }

    pub(super) fn notes(&mut self, notes: Vec<String>) {
        self.notes.extend(notes);
    }

    /// See [`PeerTable::touch`](crate::peer_table::PeerTable::touch).
    pub(crate) fn touch(&self, event: &EventRef<'_>) {
        match event.kind {
            Kind::Sent => self.messages_in_flight.touch(event.id),
            Kind::Delivered => self.messages_in_flight.touch(event.cause.unwrap_or_default()),
            Kind::Progress => {
                self.peers.touch(event.peer);
                for target in self.targets.iter().take(2) {
                    target.touch(event.peer);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn take(&mut self, event: &EventRef<'_>) {
        self.events += 1;
        self.last = self.last.max(event.time);
        match event.kind {
            Kind::Sent => self.record_send(event),
            Kind::Delivered => self.record_arrival(event, Direction::Delivered),
            Kind::Dropped => {
                count(&mut self.lost, &mut self.tracks, event.time, event.text);
                self.record_arrival(event, Direction::Lost);
            }
            Kind::Started | Kind::Restarted | Kind::Crashed | Kind::Stopped | Kind::Done => {
                self.peers.change(&mut self.tracks, event.time, event.peer, event.kind);
                if matches!(event.kind, Kind::Crashed | Kind::Stopped) {
                    self.forget_readings(event.time, event.peer);
                }
            }
            Kind::Progress => self.progress(event),
            Kind::Indicated => count(&mut self.indicated, &mut self.tracks, event.time, event.name),
            Kind::Measured => self.read(event),
            _ => {}
        }
    }

    fn record_send(&mut self, event: &EventRef<'_>) {
        let column = self.tracks.column(event.time);
        let evicted = self.messages_in_flight.evicted;
        let arrived = self.messages_in_flight.record_send(event.id, event.time);
        let evicted = self.messages_in_flight.evicted - evicted;
        let kind = self.kinds.of(&mut self.tracks, event.name);
        kind.count(&mut self.tracks, column, Direction::Sent, event.bytes);
        self.tracks.add(self.in_flight, column, 1.0 - evicted as f64);
        if let Some(arrived) = arrived {
            let arrived = arrived.max(event.time);
            let column = self.tracks.column(arrived);
            self.tracks.add(self.in_flight, column, -1.0);
            kind.time(&mut self.tracks, column, arrived.as_nanos() - event.time.as_nanos());
        }
    }

    fn record_arrival(&mut self, event: &EventRef<'_>, direction: Direction) {
        let column = self.tracks.column(event.time);
        let kind = self.kinds.of(&mut self.tracks, event.name);
        kind.count(&mut self.tracks, column, direction, event.bytes);
        if let Some(left) = event.cause.and_then(|sent| self.messages_in_flight.record_arrival(sent, event.time)) {
            self.tracks.add(self.in_flight, column, -1.0);
            if direction == Direction::Delivered {
                kind.time(&mut self.tracks, column, event.time.as_nanos().saturating_sub(left.as_nanos()));
            }
        }
    }

    fn progress(&mut self, event: &EventRef<'_>) {
        let known = self.targets.iter().position(|target| target.name == event.name);
        let index = match known {
            Some(index) => index,
            None if self.targets.len() < NAMES_MAX => {
                self.targets.push(Target::new(event.name, &mut self.tracks));
                self.targets.len() - 1
            }
            None => return self.untracked += 1,
        };
        let (target, has_room) = (&mut self.targets[index], self.tracked < PEERS_MAX);
        let moved = target.move_to(&mut self.tracks, event.time, event.peer, (event.value, event.goal), has_room);
        match moved {
            Moved::Known { .. } => {}
            Moved::New => self.tracked += 1,
            Moved::Untracked => return self.untracked += 1,
        }
        let is_unmet = event.value < event.goal;
        if is_unmet != (moved == Moved::Known { was_met: false }) {
            self.peers.target(&mut self.tracks, event.time, event.peer, is_unmet);
        }
    }

    fn read(&mut self, event: &EventRef<'_>) {
        let column = self.tracks.column(event.time);
        let known = self.gauges.iter().position(|gauge| gauge.name == event.name);
        let index = match known {
            Some(index) => index,
            None if self.gauges.len() < NAMES_MAX => {
                let [sum, most] = [Fold::Last; 2].map(|fold| self.tracks.open(fold));
                self.gauges.push(Gauge { name: event.name.into(), readings: HashMap::new(), sum, most });
                self.gauges.len() - 1
            }
            None => return self.untracked += 1,
        };
        let readings = &mut self.gauges[index].readings;
        let source = event.other.unwrap_or(event.peer);
        if readings.len() >= SOURCES_MAX && !readings.contains_key(&source) {
            return self.untracked += 1;
        }
        readings.insert(source, event.value);
        self.gauges[index].write(&mut self.tracks, column);
    }

    /// Removes the gauge readings of a peer that has crashed or stopped.
    fn forget_readings(&mut self, time: Instant, peer: PeerId) {
        let column = self.tracks.column(time);
        for gauge in &mut self.gauges {
            if gauge.readings.remove(&peer).is_some() {
                gauge.write(&mut self.tracks, column);
            }
        }
    }
}

impl Gauge {
    fn write(&self, tracks: &mut Tracks, column: usize) {
        let values = || self.readings.values().map(|&value| value as f64);
        // Uses `fold`, because `sum` returns -0.0 for an empty iterator.
        tracks.set(self.sum, column, values().fold(0.0, |sum, value| sum + value));
        tracks.set(self.most, column, values().fold(0.0, f64::max));
    }
}

fn count(names: &mut Vec<(String, TrackId)>, tracks: &mut Tracks, time: Instant, name: &str) {
    let known = |names: &[(String, TrackId)], name| names.iter().find(|(known, _)| known == name).map(|known| known.1);
    let track = known(names, name).unwrap_or_else(|| {
        let name = if names.len() < NAMES_MAX { name } else { OTHERS };
        known(names, name).unwrap_or_else(|| {
            let track = tracks.open(Fold::Sum);
            names.push((name.into(), track));
            track
        })
    });
    let column = tracks.column(time);
    tracks.add(track, column, 1.0);
}
