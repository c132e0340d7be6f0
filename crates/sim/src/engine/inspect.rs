//! Collects the runtime state of one peer: timers, queued input, clock and disk.

use rumormill_core::{Instant, PeerId, Wire};

use super::Engine;
use crate::event::{EventOf, Hold, Input, Layout, Simulable};
use crate::inspection::{Clock, DiskEntry, DiskView, Inspection, Listed, PeerStatus, Pending, What};
use crate::peers::disk::Held;
use crate::peers::{AWAY, BACKLOGGED, CRASHED, UP};
use crate::recording::{Recording, name_of, text_of};
use crate::shard::Shard;
use crate::shard::sessions::link_text;

impl<P: Simulable, F: Layout<P>> Engine<P, F> {
    /// Returns a peer's runtime state, with at most `limit` items of each kind.
    pub(super) fn inspect_peer(&self, peerid: u32, limit: usize) -> Option<Inspection> {
        let meta = self.cell(peerid)?.meta;
        let (shard, index) = self.locate(peerid);
        let shard = &self.shards[shard];
        let incarnation = u32::from(meta.incarnation);
        let mut coming: Vec<(u64, &EventOf<P, F>)> =
            shard.calendar.entries().into_iter().filter(|(_, event)| event.to == peerid).collect();
        coming.extend(shard.sessions.iter().flat_map(|sessions| sessions.queued(peerid)));
        coming.sort_by_key(|(time, event)| (*time, event.from));
        let is_timer = |event: &EventOf<P, F>| matches!(event.input, Input::Timer(_)) && event.from == incarnation;
        let timers = coming.iter().filter(|(_, event)| is_timer(event) && meta.is(UP));
        let inbox = coming.iter().filter(|(_, event)| matches!(event.input, Input::Message(_)));
        let backlog = shard.backlogs.get(&(index as u64));
        let waiting = backlog.into_iter().flat_map(|backlog| backlog.waiting());
        Some(Inspection {
            status: status(meta, backlog.map(|backlog| backlog.paused)),
            activations: meta.activations,
            recorded: shard.recorder.count(peerid),
            clock: self.clock(shard, index),
            timers: Listed::of(timers.map(|(time, event)| pending(shard, Some(*time), event)), limit),
            inbox: Listed::of(inbox.map(|(time, event)| pending(shard, Some(*time), event)), limit),
            waiting: Listed::of(waiting.map(|event| pending(shard, None, event)), limit),
            disk: disk(shard, index, limit),
        })
    }

    fn clock(&self, shard: &Shard<P, F>, index: usize) -> Clock {
        let now = self.scheduler.now();
        shard.clocks.get(&(index as u64)).map_or(Clock { offset_ns: 0, drift_ppm: 0 }, |clock| Clock {
            offset_ns: (i128::from(clock.local_time(now)) - i128::from(now)).clamp(i64::MIN.into(), i64::MAX.into())
                as i64,
            drift_ppm: clock.drift_ppm,
        })
    }
}

fn status(meta: crate::peers::PeerMeta, backlog: Option<bool>) -> PeerStatus {
    match backlog {
        Some(paused) if meta.is(UP) && meta.is(BACKLOGGED) => {
            if paused {
                PeerStatus::Paused
            } else {
                PeerStatus::Slow
            }
        }
        _ if meta.is(UP) => PeerStatus::Up,
        _ if meta.is(AWAY) => PeerStatus::Away,
        _ if meta.is(CRASHED) => PeerStatus::Down,
        _ => PeerStatus::Absent,
    }
}

fn pending<P: Simulable, F: Layout<P>>(shard: &Shard<P, F>, time: Option<u64>, event: &EventOf<P, F>) -> Pending {
    let at = time.map(Instant::from_nanos);
    match &event.input {
        Input::Message(message) => {
            let message = message.value();
            Pending {
                at,
                what: What::Message,
                from: Some(PeerId(u64::from(event.from))),
                name: message.kind().into(),
                text: text_of(message),
                bytes: message.measure().bytes,
            }
        }
        Input::Timer(timer) => {
            let text = text_of(timer.value());
            Pending { at, what: What::Timer, from: None, name: name_of(&text), text, bytes: 0 }
        }
        Input::Fault(place) => {
            let text = shard.timeline.get(*place as usize).map(|scheduled| scheduled.fault.to_string());
            let text = text.unwrap_or_default();
            Pending { at, what: What::Request, from: None, name: "request".into(), text, bytes: 0 }
        }
        &Input::Link { other, session } => {
            let (from, text) = (Some(PeerId(other.into())), link_text(other, session));
            Pending { at, what: What::Message, from, name: "link".into(), text, bytes: 0 }
        }
        _ => Pending { at, what: What::Timer, from: None, name: String::new(), text: String::new(), bytes: 0 },
    }
}

fn disk<P: Simulable, F: Layout<P>>(shard: &Shard<P, F>, index: usize, limit: usize) -> DiskView {
    let Some(disk) = shard.disks.get(&(index as u64)) else { return DiskView::default() };
    let (durable, outbox) = disk.store();
    let awaited = outbox.filter_map(|held| match held {
        Held::Writes { durable_at, writes } => Some((*durable_at, writes)),
        Held::Effect(_) => None,
    });
    let in_flight = awaited.chain(disk.behind.iter().map(|(at, writes)| (*at, writes))).map(|(at, writes)| {
        let durable_at = Some(Instant::from_nanos(at));
        writes.iter().map(move |(key, value)| DiskEntry { key: key.clone(), value: value.clone(), durable_at })
    });
    let entry = |(key, value): (&Vec<u8>, &Vec<u8>)| DiskEntry {
        key: key.clone(),
        value: Some(value.clone()),
        durable_at: None,
    };
    DiskView {
        bytes: durable.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum(),
        // List pending writes first, so that they are kept if the list is truncated.
        entries: Listed::of(in_flight.flatten().chain(durable.iter().map(entry)), limit),
    }
}
