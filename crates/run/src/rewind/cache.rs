//! A replayable run with periodic checkpoints.

use std::any::Any;
use std::marker::PhantomData;

use rumormill_core::secrets::Masks;
use rumormill_core::trace::{Event, EventId};
use rumormill_core::{Instant, Outcome};
use rumormill_programs::HostState;
use rumormill_programs::lock_step::Remote;
use rumormill_sim::tree::tree;
use rumormill_sim::{Body, Found, Retrace, Settings, SettingsError, Simulate};
use serde::Serialize;

use super::peer_view::is_up;
use super::{At, Rewind, RewindError, Seen, Tree};

/// The maximum number of checkpoints of one run.
const CHECKPOINTS_MAX: usize = 64;

/// The limit on the estimated size of a run's checkpoints. Actual use is usually lower, as states may share `Arc`s.
const BYTES_MAX: u64 = 256 << 20;

/// The initial number of activations between checkpoints. At `CHECKPOINTS_MAX` or `BYTES_MAX`, every other checkpoint
/// is dropped and the interval doubles.
const INITIAL_INTERVAL: u64 = 2_048;

/// The number of peers whose encoded states are sampled to estimate a checkpoint's size.
const SAMPLE: u32 = 32;

/// A simulation that can be inspected at any past moment, by replaying it from the nearest checkpoint.
pub struct Rewinder<P: Simulate> {
    cache: Cache,
    protocol: PhantomData<fn() -> P>,
}

/// A type-erased replay of a run.
type Run = Retrace<dyn Any>;

/// The implementation of [`Rewind::capture`] for one protocol.
type Capture = dyn Fn(Instant, &mut dyn FnMut(&Event)) -> Option<()> + Send;

/// The checkpoints of a run. Not generic, so that it is compiled once.
pub(super) struct Cache {
    /// Creates a new replay from time zero. Set only if states cannot be cloned, so that there are no checkpoints.
    pub restart: Option<Box<dyn Fn() -> Option<Run> + Send>>,
    /// Set only if states cannot be cloned, as those of hosts cannot.
    pub capture: Option<Box<Capture>>,
    /// The secrets to overwrite in the bytes of a message.
    pub masks: Masks,
    /// The size of a peer's state, excluding heap allocations.
    state_bytes: usize,
    /// Returns the encoded length of a state.
    encoded_bytes: fn(&dyn Any) -> Option<usize>,
    /// Converts a state to a tree for display.
    tree: fn(&dyn Any) -> Option<Tree>,
    /// Checkpoints in time order. The first is the initial state.
    checkpoints: Vec<Checkpoint>,
    interval: u64,
    /// The replay that has advanced furthest.
    front: Run,
    ended: Option<Outcome>,
    peers: u32,
    /// The last query's peer and replay. Cached because the next query is usually for a slightly later time.
    cursor: Option<(u32, Run)>,
}

struct Checkpoint {
    run: Run,
    bytes: u64,
}

impl<P: Simulate + Clone + Serialize> Rewinder<P> {
    /// Creates a run in its initial state.
    ///
    /// # Errors
    /// When the settings are invalid.
    pub fn new(config: P::Config, settings: Settings) -> Result<Self, SettingsError> {
        let front = Retrace::<P>::new(config, Settings { threads: 1, ..settings })?.erase();
        let cache = Cache {
            state_bytes: crate::registry::boxed_bytes(size_of::<P>()),
            encoded_bytes: |state| Some(postcard::to_vec(state.downcast_ref::<P>()?).ok()?.len()),
            checkpoints: vec![Checkpoint { run: front.clone(), bytes: 0 }],
            ..Cache::new(front, |state| {
                state.downcast_ref().map(Remote::tree).or_else(|| state.downcast_ref::<P>().map(tree))
            })
        };
        Ok(Self { cache, protocol: PhantomData })
    }

    /// Returns the number of checkpoints.
    #[cfg(test)]
    pub fn checkpoints(&self) -> usize {
        self.cache.checkpoints.len()
    }

    /// Returns the largest number of activations between consecutive checkpoints, and the total number of activations.
    #[cfg(test)]
    pub fn longest_replay(&self) -> (u64, u64) {
        let runs = self.cache.checkpoints.iter().map(|checkpoint| &checkpoint.run).chain([&self.cache.front]);
        let events: Vec<u64> = runs.map(Run::events).collect();
        (events.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0), self.cache.front.events())
    }
}

impl<P: Simulate + Clone + Serialize> Rewind for Rewinder<P> {
    fn state(&mut self, peer: u32, at: At, latest: Instant) -> Result<Seen, RewindError> {
        self.cache.state(peer, at, latest)
    }

    fn message(&mut self, event: EventId, latest: Instant) -> Result<(Event, Body), RewindError> {
        self.cache.message(event, latest)
    }

    fn fault_time(&mut self, at: At, latest: Instant) -> Result<Instant, RewindError> {
        self.cache.fault_time(at, latest)
    }

    #[cfg(test)]
    fn report(&mut self) -> rumormill_sim::Report {
        self.cache.report()
    }
}

/// Returns a state's `debug_view` or, for an external program, the state that the program reports.
pub(super) fn view<P: Simulate>(state: &dyn Any) -> Option<Tree> {
    let own = state.downcast_ref().and_then(P::debug_view).as_deref().map(Tree::from_debug);
    own.or_else(|| state.downcast_ref().map(Remote::tree))
}

impl Cache {
    pub(super) fn new(front: Run, tree: fn(&dyn Any) -> Option<Tree>) -> Self {
        Self {
            restart: None,
            capture: None,
            masks: Masks::NONE,
            state_bytes: 0,
            encoded_bytes: |_| None,
            tree,
            checkpoints: Vec::new(),
            interval: INITIAL_INTERVAL,
            peers: front.status().peers,
            front,
            ended: None,
            cursor: None,
        }
    }

    /// Returns a replay that tracks `peer`'s state, from checkpoint `place` or, without checkpoints, from time zero.
    fn resume(&self, place: usize, peer: u32) -> Option<Run> {
        let mut run = match &self.restart {
            Some(restart) => restart()?,
            None => self.checkpoints[place].run.clone(),
        };
        run.watch(peer);
        Some(run)
    }

    /// Advances `front`, taking checkpoints, until it has passed `at` or the run ends.
    fn reach(&mut self, at: At, latest: Instant) {
        while self.restart.is_none()
            && self.ended.is_none()
            && self.front.now() < latest
            && !has_passed(&self.front, at)
        {
            let until = match at {
                At::Time(time) => time.min(latest),
                At::Event(_) => latest,
            };
            self.ended = self.front.run_some(until, self.interval);
            let last = self.checkpoints.last().map_or(0, |checkpoint| checkpoint.run.events());
            if self.front.events() >= last + self.interval {
                self.checkpoints.push(Checkpoint { bytes: self.bytes(), run: self.front.clone() });
                self.thin_out();
            }
        }
    }

    /// Estimates the size of `front`: the encoded states, doubled for heap overhead, plus the messages in flight.
    fn bytes(&self) -> u64 {
        let step = (self.peers / SAMPLE).max(1);
        let sample = (1..=self.peers).step_by(step as usize).filter_map(|peer| self.front.erased_state(peer));
        let mut count = 0;
        let mut sum = 0;
        for state in sample {
            count += 1;
            sum += (self.encoded_bytes)(state).unwrap_or(0) as u64;
        }
        let messages = self.front.status().messages;
        let in_flight = (messages.sent + messages.duplicated).saturating_sub(messages.delivered + messages.dropped);
        let each = self.state_bytes as u64 + 64 + 2 * sum / u64::max(count, 1);
        u64::from(self.peers) * (each + 96) + in_flight * 64
    }

    fn has_too_many_checkpoints(&self) -> bool {
        let bytes: u64 = self.checkpoints.iter().map(|checkpoint| checkpoint.bytes).sum();
        self.checkpoints.len() > CHECKPOINTS_MAX || bytes > BYTES_MAX
    }

    /// Drops every other checkpoint and doubles their interval, until they are within the limits.
    fn thin_out(&mut self) {
        while self.checkpoints.len() > 1 && self.has_too_many_checkpoints() {
            let mut place = 0;
            self.checkpoints.retain(|_| {
                place += 1;
                place % 2 == 1
            });
            self.interval *= 2;
        }
    }

    /// Replays up to `at` while watching `peer`. Also returns the event, if `at` refers to one.
    fn seek(&mut self, peer: u32, at: At, latest: Instant) -> Result<(Run, Option<Found>), RewindError> {
        self.reach(at, latest);
        let nearest = self.checkpoints.iter().rposition(|checkpoint| can_reach(&checkpoint.run, at)).unwrap_or(0);
        let events = self.checkpoints.get(nearest).map_or(0, |checkpoint| checkpoint.run.events());
        let mut run = match self.cursor.take() {
            Some((watched, run)) if watched == peer && can_reach(&run, at) && run.events() >= events => run,
            _ => self.resume(nearest, peer).ok_or(RewindError::Restart)?,
        };
        let found = match at {
            At::Time(time) => {
                run.run_until(time.min(latest));
                None
            }
            At::Event(event) => Some(run.go_to(event, latest).ok_or(RewindError::Event { event })?),
        };
        Ok((run, found))
    }

    /// Returns the peer's state before its last activation in `run`.
    fn before(&self, peer: u32, run: &Run) -> Option<Tree> {
        if let Some(before) = run.erased_before() {
            return (self.tree)(before);
        }
        let activations = run.activations(peer);
        if activations == 0 {
            return None;
        }
        let place =
            self.checkpoints.iter().rposition(|checkpoint| checkpoint.run.activations(peer) < activations).unwrap_or(0);
        let until = self.checkpoints.get(place + 1).map_or(run.now(), |next| next.run.now().min(run.now()));
        let mut earlier = self.resume(place, peer)?;
        earlier.run_until(until);
        earlier.erased_before().and_then(self.tree)
    }
}

/// Whether a replay gets to `at` by running forward.
fn can_reach(run: &Run, at: At) -> bool {
    match at {
        At::Time(time) => run.now() <= time,
        At::Event(_) => !has_passed(run, at),
    }
}

fn has_passed(run: &Run, at: At) -> bool {
    match at {
        At::Time(time) => run.now() >= time,
        At::Event(event) => EventId::new(event.peerid(), run.recorded(event.peerid())) >= event,
    }
}

impl Rewind for Cache {
    fn state(&mut self, peer: u32, at: At, latest: Instant) -> Result<Seen, RewindError> {
        let missing = RewindError::Peer { peer, peers: self.peers };
        if peer == 0 || peer > self.peers {
            return Err(missing);
        }
        let (run, found) = self.seek(peer, at, latest)?;
        let (Some(state), Some(kept)) =
            (run.erased_state(peer).and_then(self.tree), run.inspect(peer, Seen::LISTED_MAX))
        else {
            return Err(missing);
        };
        let before = self.before(peer, &run);
        let now = match at {
            At::Time(time) => time.min(latest),
            At::Event(_) => run.now(),
        };
        let seen = Seen::new(peer, now, found.map(|found| found.event.id), state, before, kept);
        self.cursor = Some((peer, run));
        Ok(seen)
    }

    fn message(&mut self, event: EventId, latest: Instant) -> Result<(Event, Body), RewindError> {
        let (_, found) = self.seek(0, At::Event(event), latest)?;
        let Found { event: reported, message, .. } = found.ok_or(RewindError::Event { event })?;
        let mut body = message.ok_or(RewindError::NoMessage { event })?;
        self.masks.overwrite(&mut body.bytes);
        Ok((reported, body))
    }

    fn fault_time(&mut self, at: At, latest: Instant) -> Result<Instant, RewindError> {
        let (mut run, found) = self.seek(0, at, latest)?;
        if let Some(found) = found {
            // An injected fault must come after all other events with the same timestamp.
            run.run_until(found.event.time);
        }
        Ok(run.next_fault_at())
    }

    fn host(&mut self, peer: u32, time: Instant, latest: Instant) -> Result<Result<HostState, String>, RewindError> {
        let missing = RewindError::Peer { peer, peers: self.peers };
        if peer == 0 || peer > self.peers {
            return Err(missing);
        }
        let (run, _) = self.seek(peer, At::Time(time), latest)?;
        let status = run.inspect(peer, 0).ok_or(missing)?.status;
        let host = run.erased_state(peer).and_then(rumormill_programs::host_state);
        self.cursor = Some((peer, run));
        Ok(host.ok_or(RewindError::NoHosts)?.map(|host| if is_up(status) { host } else { host.down() }))
    }

    fn capture(&mut self, latest: Instant, sink: &mut dyn FnMut(&Event)) -> Result<(), RewindError> {
        let capture = self.capture.as_ref().ok_or(RewindError::NoPackets)?;
        capture(latest, sink).ok_or(RewindError::Restart)
    }

    #[cfg(test)]
    fn report(&mut self) -> rumormill_sim::Report {
        self.reach(At::Time(Instant::MAX), Instant::MAX);
        self.front.report()
    }
}
