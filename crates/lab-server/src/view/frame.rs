//! The messages sent to a browser client: a hello, then JSON frames of at most [`FRAME_BYTES_MAX`] bytes.
//!
//! The hello has `run`, `peers` and the ordered name tables: `communities`, `kinds`, `targets`, `measures` (gauge
//! names) and `relations` (kinds of overlay link). A frame holds the changes and refers to names by index; when there
//! are new names, `dict` repeats all tables.
//!
//! - `gauges`: rows of peer, name index and current value, which is null if the peer has reported none since it booted.
//! - `gauges_left_out`: the number of readings dropped so far because of a bound
//!   ([`GAUGES_MAX`](super::gauges::GAUGES_MAX), or too many names).
//! - `positions` and `ranges`: each peer's coordinates and the ranges of the key ring that it owns, one row per peer.
//! - `published`: rows of peer, name and [published text](rumormill_core::view); `reset` clears a peer's values.
//! - `operations`: the operations invoked or completed since the last frame, with `operations_total`.
//! - `deliveries`: like `edges`, but for delivered messages, and without kinds.
//! - `spread`: for grouped peers, the number reached after each hop count, with the first and last arrival time.
//! - `related`: rows of peer, relation index and all of the peer's current neighbours in that relation.
//! - `related_totals`: for each relation, the number of peers with a neighbour and the total number of neighbours. The
//!   totals exceed what was sent when there are too many links
//!   ([`RELATED_LINKS_MAX`](super::relations::RELATED_LINKS_MAX)) or when peers are grouped.

use std::collections::BTreeMap;

use rumormill_core::Instant;
use rumormill_core::trace::EventId;
use serde::Serialize;
use smallvec::SmallVec;

use super::cursor::{Cursor, EDGES_MAX, EDGES_WAIT_MAX};
use super::dirty_set::Dirty;
use super::groups::Group;
use super::links::{LinkId, Traffic};
use super::log::LogLine;
use super::peers::Peer;
use super::playhead::Playhead;
use super::run::RunLine;
use super::{NameTables, View};

/// Maximum size of a frame.
pub const FRAME_BYTES_MAX: usize = 100_000;

const LOG_LINES_MAX: usize = 40;

/// Log lines are added until the frame reaches this size. Each line takes at most a few hundred bytes.
const LOG_BYTES_MAX: usize = 30_000;

/// Peer labels are added until the frame reaches this size.
const LABEL_BYTES_MAX: usize = 40_000;

/// Peer positions, key ranges and published values are added until the frame reaches this size.
const POSITION_BYTES_MAX: usize = 50_000;

/// Gauge readings and client operations are added until the frame reaches this size.
const GAUGE_BYTES_MAX: usize = 60_000;

/// Neighbor lists are added until the frame reaches this size.
const RELATED_BYTES_MAX: usize = 66_000;

/// If peer updates are also pending, links are added only until the frame reaches this size.
const EDGE_BYTES_MAX: usize = 70_000;

/// Bytes reserved for the field names and brackets that close a frame.
const TAIL_BYTES: usize = 100;

/// The first message that is sent to a browser client.
#[derive(Serialize)]
struct Hello<'a> {
    r#type: &'static str,
    run: &'a RunLine,
    peers: u32,
    aggregated: bool,
    /// Whether the following frames are a playback rather than live.
    past: bool,
    #[serde(flatten)]
    names: Dictionary<'a>,
}

/// The complete name tables.
#[derive(Serialize)]
struct Dictionary<'a> {
    communities: &'a [String],
    kinds: &'a [String],
    targets: &'a [String],
    measures: &'a [String],
    relations: &'a [String],
}

impl<'a> From<&'a NameTables> for Dictionary<'a> {
    fn from(names: &'a NameTables) -> Self {
        Self {
            communities: names.communities.list(),
            kinds: names.kinds.list(),
            targets: names.targets.list(),
            measures: names.measures.list(),
            relations: names.relations.list(),
        }
    }
}

pub(super) fn hello(view: &View) -> String {
    let names = Dictionary::from(&view.names);
    let (run, peers, aggregated) = (&view.run, view.peers.count(), view.groups.is_some());
    json(&Hello { r#type: "hello", run, peers, aggregated, past: view.is_playback, names })
}

/// Encodes as many of the cursor's pending changes as fit into one frame.
pub(super) fn frame(view: &View, cursor: &mut Cursor, playhead: Option<&Playhead>) -> String {
    let mut frame = Frame { json: String::with_capacity(4096) };
    frame.json.push_str(r#"{"type":"frame""#);
    frame.field("t", &view.clock.as_secs_f64());
    frame.field("run", &view.run.now(view.peers.done(), view.loading));
    if let Some(playhead) = playhead {
        frame.field("cursor", playhead);
    }
    if let Some(spread) = view.spread.as_ref().filter(|spread| spread.peers() != cursor.spread) {
        cursor.spread = spread.peers();
        frame.field("spread", spread.hops());
    }
    names(view, cursor, &mut frame);
    kinds(view, cursor, &mut frame);
    log(view, cursor, &mut frame);
    labels(view, cursor, &mut frame);
    positions(view, cursor, &mut frame);
    ranges(view, cursor, &mut frame);
    published(view, cursor, &mut frame);
    operations(view, cursor, &mut frame);
    gauges(view, cursor, &mut frame);
    related(view, cursor, &mut frame);
    deliveries(cursor, &mut frame);
    edges(cursor, &mut frame);
    if view.groups.is_some() {
        groups(view, cursor, &mut frame);
        members(view, cursor, &mut frame);
    } else {
        peers(view, cursor, &mut frame);
    }
    frame.json.push('}');
    debug_assert!(frame.json.len() <= FRAME_BYTES_MAX, "a frame of {} bytes", frame.json.len());
    cursor.version = view.version;
    frame.json
}

fn names(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let names = Dictionary::from(&view.names);
    let known = [names.communities, names.kinds, names.targets, names.measures, names.relations].map(<[_]>::len);
    if known != cursor.names {
        cursor.names = known;
        frame.field("dict", &names);
    }
}

fn kinds(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    cursor.kinds.resize(view.kinds.len(), 0);
    let changed = view.kinds.iter().zip(&mut cursor.kinds).enumerate().filter(|(_, (now, known))| now.sent != **known);
    let rows: Vec<(usize, u64, u64)> = changed
        .map(|(kind, (now, known))| {
            *known = now.sent;
            (kind, now.sent, now.bytes)
        })
        .collect();
    if !rows.is_empty() {
        frame.field("kinds", &rows);
    }
}

fn log(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let new = view.log.seen() - cursor.events;
    cursor.events = view.log.seen();
    if new == 0 {
        return;
    }
    let lines: Vec<LogLine> = view.log.newest(view.log.seen() - new, LOG_LINES_MAX).map(LogLine::from).collect();
    // If the lines do not all fit, keep the newest.
    let mut fits = lines.len();
    let mut bytes = frame.json.len();
    for (count, line) in lines.iter().rev().enumerate() {
        bytes += json(line).len() + 1;
        if bytes > LOG_BYTES_MAX {
            fits = count;
            break;
        }
    }
    frame.field("log", &lines[lines.len() - fits..]);
    frame.field("log_skipped", &(new - fits as u64));
}

fn labels(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let mut bytes = frame.json.len();
    let changed = view.peers.labels()[cursor.labels..].iter().take_while(|(_, label)| {
        bytes += json(label).len() + 20;
        bytes < LABEL_BYTES_MAX
    });
    let written: BTreeMap<u32, &str> = changed.map(|(peerid, label)| (*peerid, label.as_str())).collect();
    if !written.is_empty() {
        cursor.labels += written.len();
        frame.field("labels", &written);
    }
}

/// Writes as many position updates as fit in the frame. Grouped peers have no individual positions.
fn positions(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let positions = view.peers.places();
    if view.groups.is_some() {
        cursor.moves = positions.moves();
    } else if cursor.moves < positions.moves() {
        let changed = positions.since(cursor.moves);
        let rows = changed.iter().map(|&(_, peerid, x, y)| (peerid, x, y));
        let written = frame.rows("positions", POSITION_BYTES_MAX, rows);
        cursor.moves = changed[..written].last().map_or(cursor.moves, |&(number, ..)| number);
    }
}

/// Writes as many key range updates as fit in the frame.
fn ranges(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    if cursor.ranges < view.ranges.changes() {
        let changed = view.ranges.since(cursor.ranges);
        let written =
            frame.rows("ranges", POSITION_BYTES_MAX, changed.iter().map(|(_, peerid, ranges)| (peerid, &**ranges)));
        cursor.ranges = changed[..written].last().map_or(cursor.ranges, |&(number, ..)| number);
    }
}

fn published(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    if cursor.published < view.published.changes() {
        let changed = view.published.since(cursor.published);
        let written = frame.rows("published", POSITION_BYTES_MAX, changed.iter().map(|(_, row)| row));
        cursor.published = changed[..written].last().map_or(cursor.published, |&(number, _)| number);
    }
}

fn operations(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    if cursor.operations == view.operations.changes() {
        return;
    }
    let mut changed: Vec<_> = view.operations.iter().filter(|&(_, change, _)| change > cursor.operations).collect();
    changed.sort_unstable_by_key(|&(_, change, _)| change);
    let event = |(id, time): (EventId, Instant)| (id.0.to_string(), time.as_secs_f64());
    let rows = changed.iter().map(|&(position, _, it)| {
        let (invoked, completed) = (event(it.invoked), it.completed.map(event));
        (position, it.peer, &it.text, it.key, invoked, completed, &it.result, it.has_failed, it.id.to_string())
    });
    let written = frame.rows("operations", GAUGE_BYTES_MAX, rows);
    frame.field("operations_total", &view.operations.invoked());
    let unwritten = changed.get(written);
    cursor.operations = unwritten.map_or(view.operations.changes(), |&(_, change, _)| change - 1);
}

/// Writes the delivery counts of the busiest links, using at most a third of the space left for links.
fn deliveries(cursor: &mut Cursor, frame: &mut Frame) {
    let links = &mut cursor.waiting.deliveries;
    let busiest = links.busiest(EDGES_MAX / 2);
    let limit = frame.json.len() + EDGE_BYTES_MAX.saturating_sub(frame.json.len()) / 3;
    let written = frame.rows("deliveries", limit, busiest.iter().map(|&(link, traffic)| EdgeRow::new(link, traffic)));
    busiest[..written].iter().for_each(|&(link, _)| links.remove(link));
    links.keep_busiest(EDGES_WAIT_MAX);
}

/// Writes as many gauge updates as fit in the frame.
fn gauges(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let (changes, left_out) = &mut cursor.gauges;
    if *changes < view.gauges.changes() {
        let changed = view.gauges.since(*changes);
        let rows = changed.iter().map(|change| (change.peerid, change.name, change.value));
        let written = frame.rows("gauges", GAUGE_BYTES_MAX, rows);
        *changes = changed[..written].last().map_or(*changes, |change| change.number);
    }
    if *left_out < view.gauges.left_out() {
        *left_out = view.gauges.left_out();
        frame.field("gauges_left_out", left_out);
    }
}

/// Writes as many neighbor list updates as fit in the frame.
fn related(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let (changes, totals) = &mut cursor.relations;
    if *changes < view.relations.changes() {
        let changed = view.relations.since(*changes);
        let rows = changed.iter().map(|known| (known.peerid, known.name, &*known.others));
        let written = frame.rows("related", RELATED_BYTES_MAX, rows);
        *changes = changed[..written].last().map_or(*changes, |known| known.number);
    }
    if totals != view.relations.totals() {
        *totals = view.relations.totals().to_vec();
        frame.field("related_totals", &totals.iter().map(|total| (total.peers, total.links)).collect::<Vec<_>>());
    }
}

fn edges(cursor: &mut Cursor, frame: &mut Frame) {
    let links = &mut cursor.waiting.links;
    let alone = cursor.waiting.units.is_empty() && cursor.waiting.members.is_empty();
    let limit = if alone { FRAME_BYTES_MAX } else { EDGE_BYTES_MAX };
    let busiest = links.busiest(EDGES_MAX);
    let written =
        frame.rows("edges", limit - TAIL_BYTES, busiest.iter().map(|&(link, traffic)| EdgeRow::new(link, traffic)));
    busiest[..written].iter().for_each(|&(link, _)| links.remove(link));
    let waiting = links.len();
    links.keep_busiest(EDGES_WAIT_MAX);
    cursor.left_out += waiting - links.len();
    let hidden = links.len() + cursor.left_out;
    if written > 0 || hidden > 0 {
        frame.field("edges_hidden", &hidden);
    }
}

fn peers(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    peer_rows(view, "peers", &mut cursor.waiting.units, frame);
}

/// Writes updates for the peers in the browser client's expanded groups.
fn members(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    peer_rows(view, "members", &mut cursor.waiting.members, frame);
}

fn peer_rows(view: &View, name: &str, dirty: &mut Dirty, frame: &mut Frame) {
    let peer = |peerid| view.peers.get(peerid).unwrap_or_default();
    let rows = dirty.iter().map(|peerid| PeerRow::new(peerid, peer(peerid), view.peers.pid(peerid)));
    let written = frame.rows(name, FRAME_BYTES_MAX - TAIL_BYTES, rows);
    dirty.remove_first(written);
}

fn groups(view: &View, cursor: &mut Cursor, frame: &mut Frame) {
    let dirty = &mut cursor.waiting.units;
    let group = |number| view.groups.as_ref().and_then(|groups| groups.get(number)).copied().unwrap_or_default();
    let rows = dirty.iter().map(|number| GroupRow::new(number, group(number)));
    let written = frame.rows("groups", FRAME_BYTES_MAX - TAIL_BYTES, rows);
    dirty.remove_first(written);
}

/// Sender, receiver, kind, community, messages, bytes, losses, and the time of the latest send or loss in microseconds.
/// The time is needed because the first frame after a seek includes links that have long been idle.
#[derive(Serialize)]
struct EdgeRow(u32, u32, u8, u8, u64, u64, u64, u64);

impl EdgeRow {
    fn new(link: LinkId, traffic: Traffic) -> Self {
        let (from, to, kind, community) = link.parts();
        let last_us = traffic.last.as_nanos() / 1_000;
        Self(from, to, kind, community, traffic.sent, traffic.bytes, traffic.lost, last_us)
    }
}

/// A peer's row in a frame: number, status, done flag, targets, communities and process ID.
#[derive(Serialize)]
struct PeerRow(u32, u8, u8, Vec<(u8, u64, u64)>, SmallVec<u8, 8>, u32);

impl PeerRow {
    fn new(peerid: u32, peer: Peer, pid: Option<u32>) -> Self {
        let targets = peer.targets.iter().map(|progress| (progress.target, progress.current, progress.goal)).collect();
        Self(peerid, peer.status as u8, u8::from(peer.done), targets, peer.communities, pid.unwrap_or(0))
    }
}

/// A peer group's row in a frame: its index, its peer counts (total, up, done, all targets met), and the summed current
/// values and goals of its progress targets.
#[derive(Serialize)]
struct GroupRow(u32, u32, u32, u32, u32, u64, u64);

impl GroupRow {
    const fn new(number: u32, group: Group) -> Self {
        Self(number, group.peers, group.up, group.done, group.met, group.current, group.goal)
    }
}

struct Frame {
    json: String,
}

impl Frame {
    fn field(&mut self, name: &str, value: &(impl Serialize + ?Sized)) {
        self.name(name);
        self.json.push_str(&json(value));
    }

    /// Writes rows while the frame stays within `limit` bytes. Returns the number of rows written.
    fn rows(&mut self, name: &str, limit: usize, rows: impl Iterator<Item = impl Serialize>) -> usize {
        let mut written = 0;
        for row in rows {
            let row = json(&row);
            if self.json.len() + name.len() + row.len() + 6 > limit {
                break;
            }
            if written == 0 {
                self.name(name);
            }
            self.json.push(if written == 0 { '[' } else { ',' });
            self.json.push_str(&row);
            written += 1;
        }
        if written > 0 {
            self.json.push(']');
        }
        written
    }

    fn name(&mut self, name: &str) {
        self.json.push_str(",\"");
        self.json.push_str(name);
        self.json.push_str("\":");
    }
}

fn json(value: &(impl Serialize + ?Sized)) -> String {
    // Serialization fails only for maps whose keys cannot be strings, and frames have none.
    serde_json::to_string(value).unwrap_or_default()
}
