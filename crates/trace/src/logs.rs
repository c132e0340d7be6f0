//! Collects what the peers of a run have printed, in whole lines and merged with the faults.

use std::collections::BTreeMap;

use rumormill_core::Instant;
use rumormill_core::explanation::Names;
use rumormill_core::facts::health::{HEALTH, TESTS};
use rumormill_core::facts::{ClientCall, Refusal};
use rumormill_core::plan::words::SCAFFOLDING;
use rumormill_core::trace::{Event, EventId, Kind, LABEL, OUTPUT, READY};
use serde::Serialize;

use crate::Run;
use crate::scan::Scan;

/// The most memory for lines, in MiB. Later lines are left out, with a note.
const MIB_MAX: usize = 1 << 10;

/// The entries of a plan that only set up the run, besides [`SCAFFOLDING`].
const SETTINGS: [&str; 3] = ["drop_in_flight", "reseed", "sessions"];

/// The output of a run's peers, with its faults and violations.
#[derive(Clone, Debug, Default)]
pub struct Logs {
    /// The lines in time order.
    pub lines: Vec<Line>,
    /// The names of the peers that have one.
    pub names: Names,
    /// What is missing, and why.
    pub notes: Vec<String>,
    /// What each host that is not ready still lacks.
    pub unready: BTreeMap<u32, String>,
    only: Option<u32>,
    bytes: usize,
    /// The latest line of each peer's output, as an index, and whether a note has continued it.
    latest: BTreeMap<u32, (usize, bool)>,
    latest_fault: Option<Instant>,
}

/// A line of [`Logs`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Line {
    /// The event in which it begins. Many lines can share one.
    pub event: EventId,
    /// The time on the run's clock.
    pub time: Instant,
    /// Its peer, or 0 for the run as a whole.
    pub peer: u32,
    /// What it is.
    pub kind: LineKind,
    /// Its text, which may have control characters.
    pub text: String,
}

/// What a [`Line`] is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LineKind {
    /// A program's output, or a protocol's note.
    Output,
    /// A fault, or a peer's crash that no fault explains.
    Fault,
    /// The violation of a property.
    Violation,
    /// A change in a service's health, or a result of its tests.
    Health,
}

impl Logs {
    /// Reads only the names of a run's simulated hosts. Other runs are not read, and have none.
    #[must_use]
    pub fn host_names(run: &Run) -> Names {
        run.file().plan.file_system().map(|_| Self::of(run, Some(0)).names).unwrap_or_default()
    }

    /// Reads the output of one peer, or of all, from a recording.
    #[must_use]
    pub fn of(run: &Run, only: Option<u32>) -> Self {
        let mut logs = Self { only, ..Self::default() };
        let mut scan = Scan::new(run);
        while let Some(event) = scan.next() {
            if matches!(event.kind, Kind::Note | Kind::Fault | Kind::Crashed | Kind::Violated) {
                logs.add(&event.to_event());
            }
        }
        logs.notes.append(&mut scan.notes);
        let file = run.file();
        let gaps = [(file.trace_forgotten, "it has a size limit"), (file.trace_dropped, "the recorder fell behind")];
        for (events, why) in gaps.into_iter().filter(|(events, _)| *events > 0) {
            logs.notes.push(format!("lines may be missing: the recording lacks {events} events, because {why}"));
        }
        logs
    }

    /// Adds the next event of a run.
    pub fn add(&mut self, event: &Event) {
        if self.is_full() {
            return;
        }
        let (peer, text) = (event.peer.0 as u32, &event.text);
        match (event.kind, &*event.name) {
            (Kind::Note, LABEL) => self.names.insert(peer, text),
            (Kind::Note, _) if self.only.is_some_and(|only| only != peer) => {}
            (Kind::Note, "") => self.push(event, LineKind::Output, text),
            (Kind::Note, "warning") => self.push(event, LineKind::Output, &format!("warning: {text}")),
            (Kind::Note, HEALTH | TESTS) => self.push(event, LineKind::Health, text),
            (Kind::Note, OUTPUT) => self.append(event),
            (Kind::Note, READY) if event.value == 0 && !text.is_empty() => _ = self.unready.insert(peer, text.clone()),
            (Kind::Note, READY) => _ = self.unready.remove(&peer),
            (Kind::Crashed, _) if let Some(refusal) = Refusal::parse(text) => self.notes.push(refusal.why().into()),
            (Kind::Violated, _) if Refusal::parse(text).is_some() => {}
            (Kind::Fault, name)
                if SETTINGS.contains(&name) || SCAFFOLDING.contains(&name) || ClientCall::in_event(event).is_some() => {
            }
            (Kind::Fault, name) => {
                self.latest_fault = Some(event.time);
                self.push(event, LineKind::Fault, if text.is_empty() { name } else { text });
            }
            (Kind::Crashed, _) if self.latest_fault != Some(event.time) => {
                self.push(event, LineKind::Fault, &format!("peer {peer} is down: {text}"));
            }
            (Kind::Violated, name) => self.push(event, LineKind::Violation, &format!("{}: {text}", name)),
            _ => {}
        }
        if self.is_full() {
            let time = event.time.as_secs_f64();
            self.notes.push(format!("the lines are cut at {time} s, after {MIB_MAX} MiB; an export as csv has all"));
        }
    }

    const fn is_full(&self) -> bool {
        self.bytes > MIB_MAX << 20
    }

    fn push(&mut self, event: &Event, kind: LineKind, text: &str) {
        let peer = event.peer.0 as u32;
        if kind == LineKind::Output {
            self.latest.insert(peer, (self.lines.len(), event.name == OUTPUT));
        }
        self.bytes += size_of::<Line>() + text.len();
        self.lines.push(Line { event: event.id, time: event.time, peer, kind, text: text.into() });
    }

    /// Adds an [`OUTPUT`] note: the rest of its peer's latest line, and further lines.
    fn append(&mut self, event: &Event) {
        let mut pieces = event.text.split('\n');
        if let Some(rest) = pieces.next().filter(|rest| !rest.is_empty())
            && let Some((index, is_continued)) = self.latest.get_mut(&(event.peer.0 as u32))
            && let Some(line) = self.lines.get_mut(*index)
        {
            // An ordinary note ends with an ellipsis where the simulator has truncated it.
            if !std::mem::replace(is_continued, true) {
                line.text.pop();
            }
            line.text.push_str(rest);
            self.bytes += rest.len();
        }
        pieces.for_each(|line| self.push(event, LineKind::Output, line));
    }
}
