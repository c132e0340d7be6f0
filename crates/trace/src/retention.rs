//! Size-based retention: a recording with a size limit evicts its oldest segments first. Events that define
//! the current state (peers, their labels and their active states) are carried forward.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rumormill_core::PeerId;
use rumormill_core::trace::{Event, Kind};

use crate::batch::Batch;
use crate::segment::{Projection, SegmentReader, file_name, write_segment};

/// Each eviction frees `1 / PARTS` of the size limit. This keeps evictions rare, as each makes live readers start over.
const PARTS: u64 = 8;

/// Maximum number of active states retained for one peer.
const STATES_MAX: usize = 100;

/// The name of the note event that sets a peer's label.
const LABEL: &str = "label";

/// The segments of a recording with a size limit.
pub(crate) struct Retention {
    folder: PathBuf,
    bytes_max: u64,
    /// The number and size of each segment, oldest first.
    segments: VecDeque<(u32, u64)>,
    bytes: u64,
    pub(crate) evicted_events: u64,
}

impl Retention {
    pub(crate) fn new(folder: &Path, bytes_max: u64) -> Self {
        Self { folder: folder.into(), bytes_max, segments: VecDeque::new(), bytes: 0, evicted_events: 0 }
    }

    /// Registers a new segment, and evicts old ones if the limit is exceeded.
    pub(crate) fn add(&mut self, number: u32) -> io::Result<()> {
        let bytes = fs::metadata(self.path(number))?.len();
        self.segments.push_back((number, bytes));
        self.bytes += bytes;
        if self.bytes <= self.bytes_max { Ok(()) } else { self.evict() }
    }

    fn path(&self, number: u32) -> PathBuf {
        self.folder.join(file_name(number))
    }

    /// Evicts the oldest segments, overwriting the last of them with the retained state. This leaves no gap in the
    /// segment numbers, and a crash midway can duplicate events but not lose retained ones.
    fn evict(&mut self) -> io::Result<()> {
        let (mut evicted, mut retained) = (Vec::new(), RetainedState::default());
        while self.bytes > self.bytes_max - self.bytes_max / PARTS && self.segments.len() > 1 {
            let Some((number, bytes)) = self.segments.pop_front() else { break };
            self.evicted_events += retained.read(&self.path(number));
            self.bytes -= bytes;
            evicted.push(number);
        }
        let Some(last) = evicted.pop() else { return Ok(()) };
        let kept = retained.batch();
        if kept.is_empty() {
            evicted.push(last);
        } else {
            write_segment(&self.path(last), &kept, false)?;
            self.evicted_events -= kept.len() as u64;
            let bytes = fs::metadata(self.path(last))?.len();
            self.segments.push_front((last, bytes));
            self.bytes += bytes;
        }
        evicted.into_iter().try_for_each(|number| fs::remove_file(self.path(number)))
    }
}

/// The peer state that is carried forward from evicted events.
#[derive(Default)]
struct RetainedState(BTreeMap<PeerId, Peer>);

#[derive(Default)]
struct Peer {
    began: Option<Event>,
    /// The peer's stop or crash event, unless it has restarted since.
    ended: Option<Event>,
    label: Option<Event>,
    /// For each active statechart state, the event that entered it.
    states: Vec<Event>,
}

impl RetainedState {
    /// Applies a segment's events and returns their count. Like any other reader, it skips unreadable events.
    fn read(&mut self, path: &Path) -> u64 {
        let (mut batch, mut count) = (Batch::default(), 0);
        let Ok(mut reader) = SegmentReader::open(path, Projection::ALL) else { return 0 };
        while reader.read(&mut batch).is_ok() && !batch.is_empty() {
            count += batch.len() as u64;
            let matters = |kind| {
                use Kind::{Crashed, Entered, Exited, Note, Restarted, Started, Stopped};
                matches!(kind, Started | Restarted | Stopped | Crashed | Note | Entered | Exited)
            };
            batch.iter().filter(|event| matters(event.kind)).for_each(|event| self.take(event.to_event()));
        }
        count
    }

    fn take(&mut self, event: Event) {
        let peer = self.0.entry(event.peer).or_default();
        match event.kind {
            Kind::Started => _ = peer.began.get_or_insert(event),
            Kind::Restarted => peer.ended = None,
            Kind::Stopped | Kind::Crashed => {
                peer.states.clear();
                peer.ended = Some(event);
            }
            Kind::Note if event.name == LABEL => peer.label = Some(event),
            Kind::Entered | Kind::Exited => {
                peer.states.retain(|state| (&state.community, &state.name) != (&event.community, &event.name));
                if event.kind == Kind::Entered && peer.states.len() < STATES_MAX {
                    peer.states.push(event);
                }
            }
            _ => {}
        }
    }

    fn batch(self) -> Batch {
        let mut batch = Batch::default();
        for Peer { began, ended, label, states } in self.0.into_values() {
            began.iter().chain(&label).chain(&states).chain(&ended).for_each(|event| batch.push(event));
        }
        batch.sort();
        batch
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Instant;
    use rumormill_core::trace::EventId;

    use super::*;
    use crate::{Run, RunFile};

    /// Creates an event whose sequence number equals its time.
    fn event(peer: u32, time: u64, kind: Kind, name: &str, text: &str) -> Event {
        let event = Event::new(EventId::new(peer, time), Instant::from_nanos(time), PeerId(peer.into()), kind);
        Event { name: name.to_string().into(), text: text.into(), ..event }
    }

    #[test]
    fn eviction_retains_the_events_that_define_current_peer_state() {
        let folder = tempfile::tempdir().unwrap();
        let file = RunFile { trace_bytes_max: Some(40_000), ..RunFile::default() };
        fs::write(folder.path().join("run.json"), serde_json::to_vec(&file).unwrap()).unwrap();
        let mut limit = Retention::new(folder.path(), 40_000);
        let write = |limit: &mut Retention, number: u32, events: &[Event]| {
            let mut batch = Batch::default();
            events.iter().for_each(|event| batch.push(event));
            write_segment(&folder.path().join(file_name(number)), &batch, false).unwrap();
            limit.add(number).unwrap();
        };
        let first = [
            event(1, 1, Kind::Started, "", ""),
            event(1, 2, Kind::Note, LABEL, "north"),
            event(1, 3, Kind::Entered, "red", ""),
            event(1, 4, Kind::Exited, "red", ""),
            event(1, 5, Kind::Entered, "green", ""),
            event(2, 6, Kind::Started, "", ""),
            event(2, 7, Kind::Entered, "red", ""),
            event(2, 8, Kind::Stopped, "", ""),
        ];
        write(&mut limit, 0, &first);
        let mut run = Run::at(folder.path()).unwrap();
        for number in 1..60 {
            // Use nearly incompressible text so that the segments reach the size limit.
            let text: String = (0..60).map(|part: u32| mixed(number * 60 + part).to_string()).collect();
            write(&mut limit, number, &[event(3, 100 + u64::from(number), Kind::Note, "spy", &text)]);
        }
        let bytes = |entry: io::Result<fs::DirEntry>| entry.unwrap().metadata().unwrap().len();
        let all: u64 = fs::read_dir(folder.path()).unwrap().map(bytes).sum();
        assert!((30_000..45_000).contains(&all), "{all}");

        // A live reader notices the eviction and reads what remains.
        assert_eq!(run.refresh().unwrap(), Some(Instant::from_nanos(1)));
        assert!(run.damage().is_empty(), "{:?}", run.damage());
        let events: Vec<Event> = run.events().map(Result::unwrap).collect();
        let kept = [&first[0], &first[1], &first[4], &first[5], &first[7]];
        assert_eq!(events.iter().take(5).collect::<Vec<_>>(), kept);
        let times: Vec<u64> = events[5..].iter().map(|event| event.time.as_nanos()).collect();
        assert!(times[0] > 101 && times.is_sorted() && times.last() == Some(&159), "{times:?}");
        assert_eq!(limit.evicted_events + events.len() as u64, 8 + 59);
    }

    /// Returns a pseudorandom number (SplitMix64).
    fn mixed(seed: u32) -> u64 {
        let mixed = u64::from(seed).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb)
    }
}
