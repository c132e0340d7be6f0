//! Executes searches: matches events by their attributes and by the events that do or do not follow them.

use std::collections::{BTreeMap, HashMap, VecDeque};

use rumormill_core::Instant;
use rumormill_core::time::nanos;
use rumormill_core::trace::{Event, EventId};

use super::count;
use super::pattern::{Follow, Matcher, Part, Pattern};
use crate::batch::{Batch, EventRef};
use crate::segment::Projection;
use crate::{Run, State};

/// Maximum number of results of a search.
pub const RESULTS_MAX: usize = 500;

/// Maximum number of events that one search scans, which takes a few seconds.
pub const SCANNED_MAX: u64 = 50_000_000;

/// Maximum number of matches that await a second event. At the limit, the oldest is treated as having none.
const WAITING_MAX: usize = 200_000;

/// A search query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchQuery {
    /// The pattern to match.
    pub pattern: Pattern,
    /// Restricts the search to events at or after this time.
    pub from: Option<Instant>,
    /// Restricts the search to events at or before this time.
    pub to: Option<Instant>,
    /// Restricts the search to events with this direct cause.
    pub cause: Option<EventId>,
    /// The pagination cursor: the `next` value of the previous page.
    pub after: Option<EventId>,
    /// The maximum number of results, from 1 to [`RESULTS_MAX`].
    pub limit: usize,
}

/// The results of a search.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Found {
    /// The matches in time order: the first event of each, and the following event if the pattern has one.
    pub results: Vec<(Event, Option<Event>)>,
    /// Whether there may be more results.
    pub more: bool,
    /// The cursor to pass as `after` for the next page.
    pub next: Option<EventId>,
    /// The number of events scanned.
    pub scanned: u64,
}

impl SearchQuery {
    /// Creates a query for a pattern, without other restrictions.
    #[must_use]
    pub fn new(pattern: Pattern) -> Self {
        Self { pattern, from: None, to: None, cause: None, after: None, limit: RESULTS_MAX }
    }

    /// Returns the columns needed to evaluate the pattern.
    fn projection(&self) -> Projection {
        let second = self.pattern.second.as_ref().map(|follow| &follow.part);
        let parts = || [Some(&self.pattern.first), second].into_iter().flatten();
        if parts().any(|part| !part.texts.is_empty()) {
            Projection::TEXTS
        } else if parts().any(|part| part.name.is_some()) {
            Projection::NAMED
        } else if self.cause.is_some() || parts().any(|part| part.other.is_some()) {
            Projection::MESSAGES
        } else {
            Projection::KINDS
        }
    }
}

impl Run {
    /// Searches the run's events.
    #[must_use]
    pub fn search(&self, query: &SearchQuery) -> Found {
        let limit = query.limit.clamp(1, RESULTS_MAX);
        let mut search = Search::new(query);
        let since = query.after.and_then(|id| self.find(&[id]).pop()).map(|event| event.time);
        // If the cursor's event no longer exists, the search starts from the beginning.
        search.cursor = since.and(query.after);
        let from = since.unwrap_or_default().max(query.from.unwrap_or_default());
        let until = query.to.unwrap_or(Instant::MAX);
        let first = &query.pattern.first;
        let second = query.pattern.second.as_ref().map(|follow| &follow.part);
        let reads_sends = first.reads_sends() || second.is_some_and(Part::reads_sends);
        let may_concern =
            |batch: &Batch, row| first.may_concern(batch, row) || second.is_some_and(|it| it.may_concern(batch, row));

        let mut events = self.events_since(query.projection(), if reads_sends { Instant::ZERO } else { from });
        let (mut scanned, mut is_cut) = (0, false);
        while !is_cut && let Some(index) = events.earliest() {
            let Ok(index) = index else { continue };
            let location = events.location(index);
            let Some(event) = events.pick(index) else { continue };
            if event.time < from {
                search.skip(&event);
                continue;
            }
            if event.time > until {
                break;
            }
            scanned += 1;
            search.take(&event, location);
            is_cut = search.found.len() > limit || scanned == SCANNED_MAX;
            if !is_cut && search.cursor.is_none() {
                scanned += events.pass_unwanted(index, until, SCANNED_MAX - scanned - 1, may_concern);
            }
        }
        if !is_cut && self.file().state != State::Running {
            search.end();
        }
        let more = is_cut || search.found.len() > limit;
        search.found.truncate(limit);
        let next = match search.found.last() {
            _ if !more => None,
            Some((first, _)) => Some(first.id),
            None => search.last,
        };
        Found { results: self.results(&search.found), more, next, scanned }
    }

    /// Loads the full events that the hits refer to.
    fn results(&self, found: &[Hit]) -> Vec<(Event, Option<Event>)> {
        let all = found.iter().flat_map(|(first, second)| std::iter::once(first).chain(second));
        let locations = Vec::from_iter(all.map(|seen| seen.location));
        let events = BTreeMap::from_iter(self.read_at(&locations).into_iter().map(|event| (event.id, event)));
        let event = |seen: &Seen| events.get(&seen.id).cloned();
        found.iter().filter_map(|(first, second)| Some((event(first)?, second.as_ref().and_then(event)))).collect()
    }
}

/// An event that a search has come across.
#[derive(Clone, Copy)]
struct Seen {
    id: EventId,
    time: Instant,
    /// The index of its segment, and its row.
    location: (u32, u32),
}

/// A search result: the first event, and the second if there is one.
type Hit = (Seen, Option<Seen>);

struct Search<'a> {
    first: Matcher<'a>,
    follow: Option<&'a Follow>,
    /// The matcher for the part of `follow`.
    second: Option<Matcher<'a>>,
    cause: Option<EventId>,
    /// The pagination cursor from the previous page of results. Cleared once the scan has passed that event.
    cursor: Option<EventId>,
    found: Vec<Hit>,
    /// Matches of the pattern's first event, in order. Each stays queued until it and all earlier ones are resolved.
    waiting: VecDeque<Waiting>,
    /// The number of matches removed from `waiting`, which is also the sequence number of its first element.
    left: u64,
    /// The sequence numbers of unresolved matches, keyed by peer. Patterns with `on any peer` use the single key 0.
    open: HashMap<u64, Vec<u64>>,
    /// The last event scanned.
    last: Option<EventId>,
}

struct Waiting {
    seen: Seen,
    resolution: Resolution,
}

enum Resolution {
    Open,
    Followed(Seen),
    NotFollowed,
}

impl<'a> Search<'a> {
    fn new(query: &'a SearchQuery) -> Self {
        let Pattern { first, second } = &query.pattern;
        Self {
            first: Matcher::new(first),
            follow: second.as_ref(),
            second: second.as_ref().map(|follow| Matcher::new(&follow.part)),
            cause: query.cause,
            cursor: None,
            found: Vec::new(),
            waiting: VecDeque::new(),
            left: 0,
            open: HashMap::new(),
            last: None,
        }
    }

    /// Shows the matchers an event from before the searched times.
    fn skip(&mut self, event: &EventRef<'_>) {
        self.first.matches(event);
        if let Some(second) = &mut self.second {
            second.matches(event);
        }
    }

    fn take(&mut self, event: &EventRef<'_>, location: (u32, u32)) {
        let seen = Seen { id: event.id, time: event.time, location };
        self.last = Some(event.id);
        self.expire(event.time);
        self.follow(event, seen);
        let is_first = self.first.matches(event)
            && self.cause.is_none_or(|cause| event.cause == Some(cause))
            && self.cursor.is_none();
        if self.cursor == Some(event.id) {
            self.cursor = None;
        }
        if !is_first {
            return;
        }
        let Some(follow) = self.follow else {
            self.found.push((seen, None));
            return;
        };
        if self.waiting.len() == WAITING_MAX {
            self.waiting[0].resolution = Resolution::NotFollowed;
            self.emit_resolved();
        }
        let number = self.left + self.waiting.len() as u64;
        self.open.entry(key(follow, event)).or_default().push(number);
        self.waiting.push_back(Waiting { seen, resolution: Resolution::Open });
    }

    /// If `event` matches the second part of the pattern, resolves the pending matches that it follows.
    fn follow(&mut self, event: &EventRef<'_>, seen: Seen) {
        let (Some(follow), Some(second)) = (self.follow, &mut self.second) else { return };
        if !second.matches(event) {
            return;
        }
        let Some(open) = self.open.get_mut(&key(follow, event)) else { return };
        let (left, waiting) = (self.left, &mut self.waiting);
        open.retain(|&number| {
            let Some(first) = number.checked_sub(left).and_then(|index| waiting.get_mut(index as usize)) else {
                return false;
            };
            let is_after = if first.seen.id.peerid() == event.id.peerid() {
                count(event.id) > count(first.seen.id)
            } else {
                event.time > first.seen.time
            };
            if is_after && matches!(first.resolution, Resolution::Open) {
                first.resolution = Resolution::Followed(seen);
            }
            !is_after
        });
        if open.is_empty() {
            self.open.remove(&key(follow, event));
        }
        self.emit_resolved();
    }

    /// Marks pending matches as `NotFollowed` once their `within` deadline has passed.
    fn expire(&mut self, now: Instant) {
        let Some(within) = self.follow.and_then(|follow| follow.within) else { return };
        let within = nanos(within);
        let is_expired = |first: &Waiting| first.seen.time.as_nanos().saturating_add(within) < now.as_nanos();
        // The queue is in time order, so the expired matches form a prefix.
        for first in self.waiting.iter_mut().take_while(|first| is_expired(first)) {
            if matches!(first.resolution, Resolution::Open) {
                first.resolution = Resolution::NotFollowed;
            }
        }
        self.emit_resolved();
    }

    /// Resolves all pending matches as not followed, at the end of the run.
    fn end(&mut self) {
        for first in &mut self.waiting {
            if matches!(first.resolution, Resolution::Open) {
                first.resolution = Resolution::NotFollowed;
            }
        }
        self.emit_resolved();
    }

    /// Emits the resolved matches at the front of `waiting`, stopping at the first unresolved one.
    fn emit_resolved(&mut self) {
        let is_absent = self.follow.is_some_and(|follow| follow.is_absent);
        while let Some(first) = self.waiting.pop_front_if(|first| !matches!(first.resolution, Resolution::Open)) {
            self.left += 1;
            match first.resolution {
                Resolution::Followed(second) if !is_absent => self.found.push((first.seen, Some(second))),
                Resolution::NotFollowed if is_absent => self.found.push((first.seen, None)),
                _ => {}
            }
        }
    }
}

/// Returns an event's key in `Search::open`.
fn key(follow: &Follow, event: &EventRef<'_>) -> u64 {
    if follow.on_any_peer { 0 } else { u64::from(event.id.peerid()) }
}
