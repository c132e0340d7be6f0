//! The current state of a run, aggregated from its trace and streamed to browser clients incrementally.
//!
//! A [`View`] consumes a run's events and maintains its peers, links, counters and most recent events. Each watching
//! browser client has a cursor and receives the changes since its last frame, in frames of at most [`FRAME_BYTES_MAX`]
//! bytes. Changes that do not fit wait for the next frame, oldest first. A client therefore receives updates at its own
//! pace, whatever the event rate, and converges to the view's state.
//!
//! Bounds: [`links::LINKS_MAX`] links, [`log::LINES_MAX`] events, [`names::NAMES_MAX`] names per table,
//! [`gauges::GAUGES_MAX`] gauge values and [`relations::RELATED_LINKS_MAX`] overlay links. Runs with more than
//! [`groups::PEERS_SHOWN_MAX`] peers are sent as groups.
//!
//! A page that looks at the past has its own player, which starts from the nearest checkpoint; checkpoints are copies
//! of the view that share unchanged parts.

mod apply;
mod chunks;
mod cursor;
mod dirty_set;
mod dissemination;
mod event_counts;
mod frame;
pub mod gauges;
pub mod groups;
pub mod links;
mod lists;
pub mod log;
mod matrix;
pub mod names;
mod pauses;
pub mod peers;
pub mod playhead;
pub mod positions;
mod published;
pub mod ranges;
pub mod relations;
mod run;
mod shared_view;
mod subscribers;
pub mod timeline;
mod totals;

use rumormill_core::Instant;
use rumormill_core::plan::Plan;
use rumormill_core::trace::{Event, EventId, Kind, POSITION, Sink};
use rumormill_trace::{Messages, Mode, Operations};

use cursor::{Changes, Cursor};
use dissemination::Spread;
use event_counts::EventCounts;
use gauges::Gauges;
use groups::{Groups, PEERS_SHOWN_MAX, Share};
use links::{LINKS_MAX, Links, Traffic};
use log::Log;
use names::Names;
use pauses::Pauses;
use peers::{Peers, Status};
use published::Published;
use ranges::Ranges;
use relations::Relations;
use timeline::Timeline;
use totals::Totals;

pub use frame::FRAME_BYTES_MAX;
pub use run::{RunLine, State};
pub use shared_view::{SharedView, Watcher};
pub use subscribers::FOCUS_MAX;

pub use rumormill_core::trace::LABEL;

/// Number of recent client operations that are kept.
const OPERATIONS_MAX: usize = 1_000;

/// The aggregated state of a run at one point in time.
#[derive(Debug)]
pub struct View {
    run: RunLine,
    /// The fraction of the recording read so far, while it is loading.
    loading: Option<f64>,
    clock: Instant,
    /// Whether peers may join without being declared in advance.
    is_open: bool,
    /// Whether this view is a playback. If so, its totals cover only the events up to the playhead.
    is_playback: bool,
    pauses: Pauses,
    peers: Peers,
    groups: Option<Groups>,
    names: NameTables,
    links: Totals,
    /// Deliveries per link across all message kinds, stored in `Traffic::sent`. Empty if peers are grouped.
    deliveries: Links,
    /// Whether changes in link traffic are sent to browser clients as they occur.
    streams_links: bool,
    /// Messages and bytes sent, by kind.
    kinds: Vec<Traffic>,
    /// The peers' latest gauge readings. Empty if peers are shown in groups.
    gauges: Gauges,
    relations: Relations,
    /// The ranges of the key ring that each peer owns.
    ranges: Ranges,
    published: Published,
    operations: Operations,
    /// The histogram of dissemination hop counts. Present only if peers are shown in groups.
    spread: Option<Spread>,
    log: Log,
    timeline: Timeline,
    /// Message totals counted from the trace. Shown as the run's totals while the run is active.
    totals: Messages,
    event_counts: EventCounts,
    /// Incremented when a rollback replaces the view, which forces browser clients to reset.
    epoch: u64,
    /// A change counter that starts at 1.
    version: u64,
    /// The peer groups that at least one browser client has expanded.
    focused: Vec<u32>,
    /// The changes not yet distributed to the cursors; collected only while browser clients are watching.
    pending: Changes,
    cursors: Vec<Option<Cursor>>,
}

#[derive(Clone, Debug, Default)]
struct NameTables {
    communities: Names,
    kinds: Names,
    targets: Names,
    measures: Names,
    relations: Names,
}

impl View {
    /// Creates the view of a run before its first event.
    #[must_use]
    pub fn new(run: RunLine) -> Self {
        let peers = run.peers;
        let groups = (peers > PEERS_SHOWN_MAX).then(|| Groups::new(peers));
        Self {
            loading: None,
            clock: Instant::ZERO,
            is_open: run.mode == Mode::Reporter.name(),
            is_playback: false,
            pauses: Pauses::default(),
            run,
            peers: Peers::new(peers),
            names: NameTables::default(),
            links: Totals::new(groups.as_ref()),
            streams_links: true,
            relations: Relations::new(peers, groups.is_some()),
            ranges: Ranges::default(),
            deliveries: Links::new(LINKS_MAX),
            published: Published::default(),
            operations: Operations::new(OPERATIONS_MAX),
            spread: groups.as_ref().map(|_| Spread::new(peers)),
            groups,
            kinds: Vec::new(),
            gauges: Gauges::default(),
            log: Log::default(),
            timeline: Timeline::default(),
            totals: Messages::default(),
            event_counts: EventCounts::new(peers),
            epoch: 0,
            version: 1,
            focused: Vec::new(),
            pending: Changes::new(),
            cursors: Vec::new(),
        }
    }

    /// Returns the run's summary.
    #[must_use]
    pub const fn run(&self) -> &RunLine {
        &self.run
    }

    /// Returns the peers.
    #[must_use]
    pub const fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Returns the log of recent events.
    #[must_use]
    pub const fn log(&self) -> &Log {
        &self.log
    }

    /// Returns the run's timeline.
    #[must_use]
    pub const fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Returns the current time on the run's clock.
    #[must_use]
    pub const fn clock(&self) -> Instant {
        self.clock
    }

    /// Updates the run's summary.
    pub fn set_run(&mut self, change: impl FnOnce(&mut RunLine)) {
        change(&mut self.run);
        self.version += 1;
    }

    /// Marks the start of loading a recording. Links between groups are withheld until it has loaded, because every
    /// frame would otherwise resend most pairs.
    pub(crate) fn begin_loading(&mut self) {
        self.set_loading(Some(0.0));
        self.streams_links = self.groups.is_none();
    }

    pub(crate) const fn is_loading(&self) -> bool {
        self.loading.is_some()
    }

    /// Sets the fraction of the recording read so far, from 0 to 1; `None` when loading is complete.
    pub fn set_loading(&mut self, loading: Option<f64>) {
        self.loading = loading;
        if loading.is_none() && !self.streams_links {
            self.streams_links = true;
            self.queue_links();
        }
        self.version += 1;
    }

    /// Advances the clock to `now`; an earlier time is ignored.
    pub fn set_clock(&mut self, now: Instant) {
        if now > self.clock {
            self.clock = now;
            self.version += 1;
            if self.counts_totals() {
                self.run.virtual_seconds = now.as_secs_f64();
            }
        }
    }

    /// Whether the message totals are counted from the trace. Once a run has ended, its runtime reports them instead.
    fn counts_totals(&self) -> bool {
        self.is_playback || self.run.state != State::Ended
    }

    /// Sets the run's plan, which is needed to attribute multi-peer faults to individual peers.
    pub fn set_plan(&mut self, plan: &Plan) {
        self.pauses.set(plan);
    }

    /// Makes later snapshots share their unchanged data with this view and with each other.
    pub(crate) fn share(&mut self) {
        self.peers.share();
        self.links.share();
        self.event_counts.share();
        self.relations.share();
        self.spread.iter_mut().for_each(Spread::share);
    }

    /// Returns a copy for a checkpoint, with no subscribers and only the tail of the log.
    #[must_use]
    pub(crate) fn snapshot(&self) -> Self {
        Self {
            run: self.run.clone(),
            loading: None,
            clock: self.clock,
            is_open: self.is_open,
            is_playback: self.is_playback,
            pauses: self.pauses.clone(),
            peers: self.peers.clone(),
            groups: self.groups.clone(),
            names: self.names.clone(),
            links: self.links.clone(),
            streams_links: true,
            kinds: self.kinds.clone(),
            gauges: self.gauges.clone(),
            relations: self.relations.clone(),
            ranges: self.ranges.clone(),
            deliveries: self.deliveries.clone(),
            published: self.published.clone(),
            operations: self.operations.clone(),
            spread: self.spread.clone(),
            log: self.log.tail(),
            timeline: self.timeline.clone(),
            totals: self.totals,
            event_counts: self.event_counts.clone(),
            epoch: self.epoch,
            version: self.version,
            focused: Vec::new(),
            pending: Changes::new(),
            cursors: Vec::new(),
        }
    }

    /// Returns the approximate memory use of a snapshot, excluding memory shared with `other`.
    #[must_use]
    pub(crate) fn bytes(&self, other: Option<&Self>) -> usize {
        self.peers.bytes(other.map(|other| &other.peers))
            + self.links.bytes(other.map(|other| &other.links))
            + self.event_counts.bytes(other.map(|other| &other.event_counts))
            + self.relations.bytes(other.map(|other| &other.relations))
            + self.spread.as_ref().map_or(0, |spread| spread.bytes(other.and_then(|other| other.spread.as_ref())))
            + self.deliveries.bytes()
            + self.published.bytes()
            + (256 << 10)
    }

    /// Marks this view as a playback of `run`.
    pub(crate) fn set_playback(&mut self, run: RunLine) {
        let names = self.names.targets.list().iter().zip(self.peers.reach());
        let targets = names.filter(|(_, reach)| reach.peers > 0).map(|(name, &reach)| (name.clone(), reach.into()));
        let (messages, virtual_seconds) = (self.totals, self.clock.as_secs_f64());
        self.run = RunLine { messages, virtual_seconds, targets: targets.collect(), peers: self.peers.count(), ..run };
        self.is_playback = true;
        self.version += 1;
    }

    /// Whether this event, or a later one from the same peer, has been applied.
    #[must_use]
    pub(crate) fn has_seen(&self, id: EventId) -> bool {
        self.event_counts.has(id)
    }

    fn take(&mut self, event: &Event) {
        self.version += 1;
        self.set_clock(event.time);
        let (done, met) = (self.peers.done(), self.peers.met());
        self.apply(event);
        let (done_now, met_now) = (self.peers.done(), self.peers.met());
        self.timeline.add(event, i64::from(done_now) - i64::from(done), met_now as i64 - met as i64);
        if done_now != done {
            self.timeline.done(event, done_now == self.peers.count());
        }
    }

    fn apply(&mut self, event: &Event) {
        let peerid = number(event.peer.0);
        self.event_counts.record(peerid, event.id);
        if self.is_open && (self.peers.count() + 1..=PEERS_SHOWN_MAX).contains(&peerid) {
            self.peers.grow(peerid);
            self.event_counts.grow(peerid);
            self.relations.grow(peerid);
            self.run.peers = peerid;
            self.changed(peerid);
        }
        if !Self::may_change_peer(event) && self.is_member(event, peerid) {
            // Fast path: avoid touching the peer's state, which is a likely cache miss with a million peers.
            match event.kind {
                Kind::Sent | Kind::Delivered | Kind::Dropped => self.note_message(event, peerid),
                Kind::Measured => self.note_measure(event, peerid),
                Kind::Related => self.note_relation(event, peerid),
                Kind::Note => self.note_published(event, peerid),
                _ => {}
            }
            return;
        }
        self.change(peerid, |view| {
            let joined = view.note_community(event, peerid);
            let changed = match event.kind {
                Kind::Started | Kind::Restarted => view.note_boot(event, peerid),
                Kind::Crashed => view.note_end(peerid, Status::Crashed),
                Kind::Stopped => view.note_end(peerid, Status::Stopped),
                Kind::Done => view.peers.set_done(peerid),
                Kind::Progress => view.note_progress(event, peerid),
                Kind::Fault => view.note_fault(event, peerid),
                Kind::Note if event.name == LABEL => view.peers.set_label(peerid, &event.text),
                Kind::Note if event.name == POSITION => view.peers.set_place(peerid, &event.text),
                Kind::Sent | Kind::Delivered | Kind::Dropped => {
                    view.note_message(event, peerid);
                    false
                }
                Kind::Measured => {
                    view.note_measure(event, peerid);
                    false
                }
                Kind::Related => {
                    view.note_relation(event, peerid);
                    false
                }
                Kind::Note => {
                    view.note_published(event, peerid);
                    false
                }
                _ => false,
            };
            joined || changed
        });
    }

    /// Whether the event can change its peer's state, apart from community membership.
    fn may_change_peer(event: &Event) -> bool {
        match event.kind {
            Kind::Started | Kind::Restarted | Kind::Crashed | Kind::Stopped | Kind::Done => true,
            Kind::Joined | Kind::Progress | Kind::Fault => true,
            Kind::Note => event.name == LABEL || event.name == POSITION,
            _ => false,
        }
    }

    /// Runs `change` and, if it returns `true`, updates the totals of the peer's group and marks the peer dirty.
    fn change(&mut self, peerid: u32, change: impl FnOnce(&mut Self) -> bool) {
        let before = self.groups.as_ref().and_then(|_| Share::of(&self.peers, peerid));
        if change(self) {
            let after = Share::of(&self.peers, peerid);
            if let (Some(groups), Some(before), Some(after)) = (&mut self.groups, before, after) {
                groups.change(peerid, before, after);
            }
            self.changed(peerid);
        }
    }

    fn changed(&mut self, peerid: u32) {
        self.version += 1;
        if self.is_watched() {
            let unit = self.unit(peerid);
            self.pending.units.insert(unit);
            if self.groups.is_some() && self.focused.contains(&unit) {
                self.pending.members.insert(peerid);
            }
        }
    }

    fn is_watched(&self) -> bool {
        !self.cursors.is_empty()
    }

    /// Returns the index that represents a peer in frames: its number, or its group's index if peers are grouped.
    fn unit(&self, peerid: u32) -> u32 {
        self.groups.as_ref().map_or(peerid, |groups| groups.of(peerid))
    }

    /// Returns the link endpoint that represents a peer: itself, or its group's first peer if peers are grouped.
    fn end(&self, peerid: u32) -> u32 {
        self.groups.as_ref().map_or(peerid, |groups| groups.first_of(peerid))
    }

    fn first_unit(&self) -> u32 {
        u32::from(self.groups.is_none())
    }

    fn units(&self) -> u32 {
        self.groups.as_ref().map_or(self.peers.count(), Groups::count)
    }
}

impl View {
    /// Applies an event without copying it. `event` may be replaced by an evicted one, whose allocations can be reused.
    pub(crate) fn apply_by_swap(&mut self, event: &mut Event) {
        self.take(event);
        self.log.push_by_swap(event);
    }
}

impl Sink for View {
    fn event(&mut self, event: &Event) {
        self.log.push(event);
        self.take(event);
    }
}

/// Converts a peer ID to a peer number. IDs that exceed 24 bits map to 0, meaning no peer.
fn number(peer: u64) -> u32 {
    u32::try_from(peer).ok().filter(|&peerid| peerid <= rumormill_core::MAX_PEERS).unwrap_or(0)
}

#[cfg(test)]
mod tests;
