//! The timeline of a run: equal-width time buckets (columns), with marks for notable events.
//!
//! Memory is constant: the column width doubles when there are too many columns, and only the first and last marks of
//! each kind are kept.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::Instant;
use rumormill_core::assertions::ASSERTION;
use rumormill_core::facts::health::{HEALTH, TESTS};
use rumormill_core::trace::{
    CLIENT, COMMAND_STARTED, COMMAND_SUCCEEDED, Event, Kind, OUTPUT, POSITION, PROGRAM, RANGES, READY, RECOVERING,
};
use rumormill_core::view::NOTES;
use serde::Serialize;

/// Maximum number of time buckets. At least half are in use once a run is longer than a few milliseconds.
pub const COLUMNS_MAX: usize = 2_048;

/// The initial column width.
const WIDTH_NS: u64 = 1_000;

/// Mark texts are truncated to this number of characters.
const TEXT_CHARS_MAX: usize = 120;

/// The kind of a mark, in decreasing order of importance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MarkKind {
    /// A property was violated.
    Violated,
    /// A planned or manual fault.
    Fault,
    /// A peer crashed.
    Crash,
    /// A peer restarted.
    Restart,
    /// A peer wrote a note.
    Note,
    /// A progress target was met by every peer that reports it.
    Target,
    /// Every peer was done.
    Done,
}

impl MarkKind {
    /// The maximum number of marks of each kind that can occur repeatedly. These limits, the marks for progress targets
    /// and the single `Done` mark add up to 500.
    const MANY: [(Self, usize); 5] =
        [(Self::Violated, 60), (Self::Fault, 160), (Self::Crash, 80), (Self::Restart, 60), (Self::Note, 100)];

    const fn of(kind: Kind) -> Option<Self> {
        Some(match kind {
            Kind::Violated => Self::Violated,
            Kind::Fault => Self::Fault,
            Kind::Crashed => Self::Crash,
            Kind::Restarted => Self::Restart,
            Kind::Note => Self::Note,
            _ => return None,
        })
    }
}

/// Maximum number of progress targets whose completion is marked on the timeline.
const TARGET_MARKS_MAX: usize = 39;

/// A marker for a notable event.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Mark {
    /// Seconds since the start of the run.
    pub t: f64,
    /// The kind of mark.
    pub kind: MarkKind,
    /// The peer at which the event occurred; 0 for the run as a whole.
    pub peer: u64,
    /// Name of the fault, target, property or note.
    pub name: String,
    /// A human-readable description, truncated if long.
    pub text: String,
    /// The event's id in decimal.
    pub event: Option<String>,
}

impl Mark {
    fn new(event: &Event, kind: MarkKind) -> Self {
        Self {
            t: event.time.as_secs_f64(),
            kind,
            peer: event.peer.0,
            name: shorten(&event.name),
            text: shorten(&event.text),
            event: Some(event.id.0.to_string()),
        }
    }
}

/// The counts of one time bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Column {
    sent: u64,
    delivered: u64,
    dropped: u64,
    /// The net change in the number of peers that are done.
    done: i64,
    /// The net change in the number of progress targets that are met.
    met: i64,
}

impl std::ops::AddAssign for Column {
    fn add_assign(&mut self, more: Self) {
        self.sent += more.sent;
        self.delivered += more.delivered;
        self.dropped += more.dropped;
        self.done += more.done;
        self.met += more.met;
    }
}

/// The timeline of a run so far.
#[derive(Clone, Debug)]
pub struct Timeline {
    width_ns: u64,
    columns: Vec<Column>,
    marks: Vec<BoundedMarks>,
    targets: BTreeMap<u8, Mark>,
    done: Option<Mark>,
    has_states: bool,
}

/// The earliest and latest marks of one kind, and the number of marks dropped in between.
#[derive(Clone, Debug, Default)]
struct BoundedMarks {
    first: Vec<Mark>,
    last: VecDeque<Mark>,
    hidden: u64,
}

impl BoundedMarks {
    fn push(&mut self, mark: Mark, limit: usize) {
        if self.first.len() < limit / 2 {
            self.first.push(mark);
            return;
        }
        self.last.push_back(mark);
        if self.last.len() > limit - limit / 2 {
            self.last.pop_front();
            self.hidden += 1;
        }
    }
}

impl Default for Timeline {
    fn default() -> Self {
        let marks = MarkKind::MANY.map(|_| BoundedMarks::default()).into();
        Self { width_ns: WIDTH_NS, columns: Vec::new(), marks, targets: BTreeMap::new(), done: None, has_states: false }
    }
}

impl Timeline {
    /// Adds an event. `done` is the resulting change in the number of peers that are done, and `met` is the change in
    /// the number of progress targets that are met.
    pub fn add(&mut self, event: &Event, done: i64, met: i64) {
        let mut delta = Column { done, met, ..Column::default() };
        match event.kind {
            Kind::Sent => delta.sent = 1,
            Kind::Delivered => delta.delivered = 1,
            Kind::Dropped => delta.dropped = 1,
            Kind::Entered => self.has_states = true,
            _ => {}
        }
        if delta != Column::default() {
            *self.column(event.time) += delta;
        }
        if let Some(kind) = MarkKind::of(event.kind)
            && (kind != MarkKind::Note
                || !(NOTES.contains(&&*event.name)
                    || [
                        POSITION,
                        RANGES,
                        CLIENT,
                        PROGRAM,
                        OUTPUT,
                        READY,
                        COMMAND_SUCCEEDED,
                        COMMAND_STARTED,
                        ASSERTION,
                        RECOVERING,
                    ]
                    .contains(&&*event.name)))
        {
            // Classify client requests as notes, so that they cannot use up the limit on fault marks.
            let kind = if kind == MarkKind::Fault && event.name == "request" { MarkKind::Note } else { kind };
            // A service's output must not crowd out the changes in its health.
            let is_health = kind == MarkKind::Note && [HEALTH, TESTS].contains(&&*event.name);
            let counted_as = if is_health { MarkKind::Restart } else { kind };
            let index = MarkKind::MANY.iter().position(|&(known, _)| known == counted_as).unwrap_or(0);
            self.marks[index].push(Mark::new(event, kind), MarkKind::MANY[index].1);
        }
    }

    /// Whether any peer has entered a state of a statechart.
    pub(crate) const fn has_states(&self) -> bool {
        self.has_states
    }

    /// Marks the event at which all peers met a progress target, or removes that mark if `is_met` is false.
    pub fn target(&mut self, event: &Event, target: u8, is_met: bool) {
        if !is_met {
            self.targets.remove(&target);
        } else if self.targets.len() < TARGET_MARKS_MAX {
            let whole = |mark: Mark| Mark { peer: 0, text: "met by all".into(), ..mark };
            self.targets.entry(target).or_insert_with(|| whole(Mark::new(event, MarkKind::Target)));
        }
    }

    /// Marks the event at which all peers became done, or removes that mark if `all` is false.
    pub fn done(&mut self, event: &Event, all: bool) {
        if !all {
            self.done = None;
        } else if self.done.is_none() {
            let text = format!("every peer is done, peer {} last", event.peer.0);
            self.done = Some(Mark { peer: 0, name: "done".into(), text, ..Mark::new(event, MarkKind::Done) });
        }
    }

    /// Returns a snapshot of the timeline up to `to`, in at most `width` columns.
    #[must_use]
    pub fn course(&self, to: Instant, width: usize) -> TimelineSnapshot {
        let used = (to.as_nanos() / self.width_ns).saturating_add(1).max(self.columns.len() as u64);
        let each = used.div_ceil(width.max(1) as u64);
        let mut columns = vec![Column::default(); used.div_ceil(each) as usize];
        for (index, &column) in self.columns.iter().enumerate() {
            columns[(index as u64 / each) as usize] += column;
        }
        let sum = |of: fn(&Column) -> i64| {
            let sums = columns.iter().scan(0_i64, |sum, column| {
                *sum += of(column);
                Some(*sum)
            });
            sums.collect()
        };
        let mut marks: Vec<Mark> =
            self.marks.iter().flat_map(|kept| kept.first.iter().chain(&kept.last)).cloned().collect();
        marks.extend(self.targets.values().cloned().chain(self.done.clone()));
        marks.sort_by(|one, other| one.t.total_cmp(&other.t).then(one.kind.cmp(&other.kind)));
        TimelineSnapshot {
            dt: each as f64 * self.width_ns as f64 / 1e9,
            sent: columns.iter().map(|column| column.sent).collect(),
            delivered: columns.iter().map(|column| column.delivered).collect(),
            dropped: columns.iter().map(|column| column.dropped).collect(),
            done: sum(|column| column.done),
            met: sum(|column| column.met),
            marks,
            marks_hidden: self.marks.iter().map(|kept| kept.hidden).sum(),
        }
    }

    fn column(&mut self, time: Instant) -> &mut Column {
        while time.as_nanos() / self.width_ns >= COLUMNS_MAX as u64 {
            self.widen();
        }
        let index = (time.as_nanos() / self.width_ns) as usize;
        if self.columns.len() <= index {
            self.columns.resize(index + 1, Column::default());
        }
        &mut self.columns[index]
    }

    fn widen(&mut self) {
        self.width_ns = self.width_ns.saturating_mul(2);
        let half = self.columns.len().div_ceil(2);
        for index in 0..half {
            let mut both = self.columns[2 * index];
            both += self.columns.get(2 * index + 1).copied().unwrap_or_default();
            self.columns[index] = both;
        }
        self.columns.truncate(half);
    }
}

/// The timeline of a run, as the web UI draws it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TimelineSnapshot {
    /// The column width, in seconds of run time.
    pub dt: f64,
    /// Messages sent in each column.
    pub sent: Vec<u64>,
    /// Messages delivered in each column.
    pub delivered: Vec<u64>,
    /// Messages lost in each column.
    pub dropped: Vec<u64>,
    /// The number of peers that are done at the end of each time bucket.
    pub done: Vec<i64>,
    /// The number of progress targets that are met at the end of each time bucket, summed over all peers.
    pub met: Vec<i64>,
    /// At most 500 marks, in time order.
    pub marks: Vec<Mark>,
    /// Number of marks omitted because there were too many of their kind.
    pub marks_hidden: u64,
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rumormill_core::PeerId;
    use rumormill_core::trace::EventId;

    fn event(time_ns: u64, kind: Kind) -> Event {
        Event::new(EventId(time_ns), Instant::from_nanos(time_ns), PeerId(1), kind)
    }

    proptest! {
        #[test]
        fn each_message_is_counted_in_its_time_bucket(
            times in prop::collection::vec(0_u64..10_000_000_000_000, 1..200), width in 1_usize..3000,
        ) {
            let mut timeline = Timeline::default();
            times.iter().for_each(|&time| timeline.add(&event(time, Kind::Sent), 1, -1));
            let to = Instant::from_nanos(*times.iter().max().unwrap());
            let snapshot = timeline.course(to, width);
            prop_assert!(snapshot.sent.len() <= width && timeline.columns.len() <= COLUMNS_MAX);
            let mut sent = vec![0; snapshot.sent.len()];
            times.iter().for_each(|&time| sent[(time / (snapshot.dt * 1e9) as u64) as usize] += 1);
            prop_assert_eq!(&snapshot.sent, &sent);
            prop_assert_eq!(snapshot.done.last().copied(), Some(times.len() as i64));
            prop_assert_eq!(snapshot.met.last().copied(), Some(-(times.len() as i64)));
        }
    }

    #[test]
    fn important_markers_survive_a_flood_of_other_events() {
        let mut timeline = Timeline::default();
        for time in 0..100_000 {
            timeline.add(
                &event(time, [Kind::Crashed, Kind::Restarted, Kind::Note, Kind::Fault][time as usize % 4]),
                0,
                0,
            );
        }
        timeline.add(&event(5, Kind::Violated), 0, 0);
        (0..=255).for_each(|target| timeline.target(&event(9, Kind::Progress), target, true));
        timeline.done(&event(10, Kind::Done), true);
        let snapshot = timeline.course(Instant::from_nanos(100_000), 600);
        assert_eq!(snapshot.marks.len(), 160 + 80 + 60 + 100 + 1 + TARGET_MARKS_MAX + 1);
        assert!(snapshot.marks.len() <= 500);
        assert_eq!(snapshot.marks_hidden, 100_000 - 400);
        assert!(snapshot.marks.is_sorted_by(|one, other| one.t <= other.t));
        let has = |kind| snapshot.marks.iter().any(|mark| mark.kind == kind);
        assert!(has(MarkKind::Violated) && has(MarkKind::Done) && has(MarkKind::Target));
        let ids: Vec<_> = snapshot.marks.iter().filter_map(|mark| mark.event.as_deref()).collect();
        assert!(ids.contains(&"0") && ids.contains(&"99999"), "the first and the last");
    }

    #[test]
    fn timeline_marker_is_removed_when_a_target_is_no_longer_met() {
        let mut timeline = Timeline::default();
        let kinds = |timeline: &Timeline| {
            timeline.course(Instant::ZERO, 10).marks.iter().map(|mark| (mark.kind, mark.t)).collect::<Vec<_>>()
        };
        timeline.target(&event(1_000_000_000, Kind::Progress), 0, true);
        timeline.target(&event(2_000_000_000, Kind::Progress), 0, true);
        assert_eq!(kinds(&timeline), [(MarkKind::Target, 1.0)]);
        timeline.target(&event(2_500_000_000, Kind::Progress), 0, false);
        assert_eq!(kinds(&timeline), []);
        timeline.target(&event(3_000_000_000, Kind::Progress), 0, true);
        timeline.done(&event(4_000_000_000, Kind::Done), true);
        assert_eq!(kinds(&timeline), [(MarkKind::Target, 3.0), (MarkKind::Done, 4.0)]);
    }
}
