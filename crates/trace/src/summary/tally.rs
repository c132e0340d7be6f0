//! Streaming event counts for the summary, in bounded memory.

use rumormill_core::Instant;
use rumormill_core::trace::Kind;

use super::progress::Progress;
use super::timeline::Timeline;
use super::{FaultLine, MessageCount, Summary};
use crate::batch::EventRef;
use crate::links::{Link, Links};

/// Maximum number of message names, and of drop reasons, that are counted separately. Further ones count as `OTHERS`.
const NAMES_MAX: usize = 256;

const OTHERS: &str = "others";

const FAULTS_MAX: usize = 1000;

const LINKS_MAX: usize = 500_000;

/// The number of entries in the list of busiest links, and in the list of slowest peers.
const TOP: usize = 10;

pub(crate) struct Tally {
    events: u64,
    last: Instant,
    first_delivery: Option<Instant>,
    last_delivery: Option<Instant>,
    kinds: [u64; Kind::ALL.len()],
    messages: Vec<(String, MessageCount)>,
    lost: Vec<(String, u64)>,
    faults: Vec<FaultLine>,
    faults_unlisted: u64,
    links: Links,
    progress: Progress,
    timeline: Timeline,
}

impl Default for Tally {
    fn default() -> Self {
        Self {
            events: 0,
            last: Instant::ZERO,
            first_delivery: None,
            last_delivery: None,
            kinds: [0; Kind::ALL.len()],
            messages: Vec::new(),
            lost: Vec::new(),
            faults: Vec::new(),
            faults_unlisted: 0,
            links: Links::new(LINKS_MAX),
            progress: Progress::default(),
            timeline: Timeline::default(),
        }
    }
}

impl Tally {
    pub(crate) fn add(&mut self, event: &EventRef<'_>) {
        self.events += 1;
        self.last = self.last.max(event.time);
        self.kinds[event.kind as usize] += 1;
        self.timeline.add(event.time, event.kind);
        let done = self.progress.add(event);
        if done != 0 {
            self.timeline.add_done(event.time, done);
        }
        match event.kind {
            Kind::Sent | Kind::Delivered | Kind::Dropped => self.add_message(event),
            Kind::Fault | Kind::Crashed | Kind::Restarted => self.add_fault(event),
            _ => {}
        }
    }

    pub(crate) fn touch(&self, event: &EventRef<'_>) {
        self.progress.touch(event);
        self.links.touch(event);
    }

    fn add_message(&mut self, event: &EventRef<'_>) {
        self.links.add(event);
        let count = entry(&mut self.messages, event.name);
        match event.kind {
            Kind::Sent => {
                count.sent += 1;
                count.bytes = count.bytes.saturating_add(event.bytes);
            }
            Kind::Delivered => {
                count.delivered += 1;
                self.first_delivery = Some(self.first_delivery.map_or(event.time, |first| first.min(event.time)));
                self.last_delivery = Some(self.last_delivery.map_or(event.time, |last| last.max(event.time)));
            }
            _ => {
                count.dropped += 1;
                *entry(&mut self.lost, event.text) += 1;
            }
        }
    }

    fn add_fault(&mut self, event: &EventRef<'_>) {
        if self.faults.len() == FAULTS_MAX {
            self.faults_unlisted += 1;
            return;
        }
        self.faults.push(FaultLine {
            at_s: event.time.as_secs_f64(),
            peer: event.peer.0,
            kind: event.kind,
            name: event.name.into(),
            text: event.text.into(),
        });
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    /// Returns all counted links, in the order of their first messages.
    pub(crate) fn links(&self) -> &[Link] {
        &self.links.links
    }

    pub(crate) fn summary(&self) -> Summary {
        let counts = Kind::ALL.into_iter().zip(self.kinds);
        Summary {
            events: self.events,
            notes: self.notes(),
            peers: self.progress.peers(),
            done: self.progress.done(),
            last_s: self.last.as_secs_f64(),
            first_delivery_s: self.first_delivery.map(Instant::as_secs_f64),
            last_delivery_s: self.last_delivery.map(Instant::as_secs_f64),
            kinds: counts.filter(|&(_, count)| count > 0).collect(),
            messages: self.messages.iter().cloned().collect(),
            lost: self.lost.iter().cloned().collect(),
            targets: self.progress.targets(),
            faults: self.faults.clone(),
            top_links: self.links.top(TOP),
            links: self.links.len() as u64,
            slowest: self.progress.slowest(TOP),
            activity: self.timeline.activity(),
        }
    }

    fn notes(&self) -> Vec<String> {
        let (links, targets) = (self.links.uncounted, self.progress.untracked);
        [
            (links, format!("{links} messages beyond the first {LINKS_MAX} links are not counted by link")),
            (targets, format!("{targets} target updates of further peers are not tracked")),
            (self.faults_unlisted, format!("{} further faults are not listed", self.faults_unlisted)),
        ]
        .into_iter()
        .filter_map(|(count, note)| (count > 0).then_some(note))
        .collect()
    }
}

/// Returns the counter for `name`, or the shared `OTHERS` counter if `name` is new and the table is full.
fn entry<'a, T: Default>(names: &'a mut Vec<(String, T)>, name: &str) -> &'a mut T {
    // A linear search is fast: there are few names, and their lengths are compared first.
    let position = |names: &[(String, T)], name| names.iter().position(|(known, _)| known == name);
    let index = position(names, name).unwrap_or_else(|| {
        let name = if names.len() < NAMES_MAX { name } else { OTHERS };
        position(names, name).unwrap_or_else(|| {
            names.push((name.into(), T::default()));
            names.len() - 1
        })
    });
    &mut names[index].1
}
