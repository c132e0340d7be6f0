//! One browser client's playback position in a run: seek, step and play.

use std::sync::Arc;
use std::time::{Duration, Instant as Wall};

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId, Sink};
use rumormill_trace::{Events, State};

use super::Playback;
use super::checkpoints::Checkpoint;
use super::reader::blank;
use crate::view::log::LogLine;
use crate::view::playhead::Playhead;
use crate::view::{RunLine, View};

/// The time budget for replaying events in one frame. If it runs out, playback lags the requested speed.
const TICK_MAX: Duration = Duration::from_millis(40);

/// Number of events read between deadline checks.
const EVENTS_PER_DEADLINE_CHECK: u64 = 64;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Target {
    /// The position after all events up to this time.
    Time(Instant),
    /// The position after this number of events.
    Count(u64),
    /// An offset in events from the current position; negative to step back.
    Step(i64),
    /// The position immediately after this event.
    Event(EventId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TickResult {
    /// Playback continues, or is paused.
    Continue,
    /// Playback has caught up with the recording of a run that is still executing.
    CaughtUp,
}

/// One browser client's playback position in a recording.
pub(crate) struct Player {
    playback: Arc<Playback>,
    /// The run's summary, under the ID that the browser client uses.
    line: RunLine,
    view: View,
    page: usize,
    events: Events,
    /// The number of events in the recording when the `events` iterator was created.
    known_len: u64,
    /// The last event that was read.
    event: Event,
    focus: Vec<u32>,
    speed: f64,
    /// Whether the playhead is positioned by time rather than by event. If so, events that are recorded late are still
    /// applied if their timestamp is not after the playhead.
    holds_time: bool,
    /// Whether the browser client must be sent a `hello` message before its next frame.
    needs_hello: bool,
    /// The position last sent to the browser client.
    last_sent: Option<Playhead>,
}

impl Player {
    /// Creates a player at the start of the run.
    pub fn new(playback: Arc<Playback>, line: RunLine) -> Self {
        let (view, run) = (playback.initial_view(), playback.run());
        let mut player = Self {
            line,
            view,
            page: 0,
            events: run.events(),
            known_len: run.len(),
            event: blank(),
            focus: Vec::new(),
            speed: 0.0,
            holds_time: true,
            needs_hello: true,
            last_sent: None,
            playback,
        };
        player.begin();
        player
    }

    /// Seeks to `target`.
    ///
    /// # Errors
    /// Fails if there is no such event; the player may have moved nevertheless.
    pub fn seek(&mut self, target: Target) -> Result<(), String> {
        match target {
            Target::Time(time) => {
                let end = self.end();
                let checkpoint = self.playback.lock().checkpoints.before_time(time);
                self.restore_if_needed(checkpoint, time < self.view.clock());
                // `end` is not final while the recording loads, so a seek to `end` or beyond reads all events.
                self.read_until_time(if time < end { time } else { Instant::MAX }, None);
                self.view.set_clock(time.min(end));
                self.holds_time = true;
                return Ok(());
            }
            Target::Count(count) => {
                self.holds_time = false;
                let checkpoint = self.playback.lock().checkpoints.before_count(count);
                self.restore_if_needed(checkpoint, count < self.events.passed());
                while self.events.passed() < count && self.read_one() {}
            }
            Target::Step(by) => return self.seek(Target::Count(self.events.passed().saturating_add_signed(by))),
            Target::Event(id) => return self.seek_event(id),
        }
        Ok(())
    }

    fn seek_event(&mut self, id: EventId) -> Result<(), String> {
        self.holds_time = false;
        if self.events.passed() > 0 && self.event.id == id {
            return Ok(());
        }
        let (checkpoint, until) = self.playback.lock().checkpoints.before_event(id);
        self.restore_if_needed(checkpoint, self.view.has_seen(id));
        let until = until.unwrap_or(u64::MAX);
        while self.events.passed() < until && self.read_one() {
            if self.event.id == id {
                return Ok(());
            }
        }
        Err("the recording has no event with this id".into())
    }

    /// Restores the checkpoint if the seek goes backward, or if the checkpoint is ahead of the current position.
    fn restore_if_needed(&mut self, checkpoint: Option<Arc<Checkpoint>>, is_back: bool) {
        let count = checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.position.count());
        if !is_back && count <= self.events.passed() {
            return;
        }
        let run = self.playback.run();
        (self.view, self.events) = match checkpoint {
            Some(checkpoint) => (checkpoint.view.snapshot(), run.events_from(&checkpoint.position)),
            None => (self.playback.initial_view(), run.events()),
        };
        self.known_len = run.len();
        self.view.set_plan(&run.file().plan);
        self.event = self.view.log().last().cloned().unwrap_or_else(blank);
        self.begin();
    }

    /// Subscribes the browser client to a newly restored view.
    fn begin(&mut self) {
        self.view.set_playback(self.line.clone());
        self.page = self.view.open();
        self.view.focus(self.page, &self.focus);
        (self.last_sent, self.needs_hello) = (None, true);
    }

    /// Sets the speed, in run seconds per wall-clock second; 0 pauses.
    pub fn play(&mut self, speed: f64) {
        self.speed = speed;
    }

    pub fn is_playing(&self) -> bool {
        self.speed > 0.0
    }

    /// Advances playback by the elapsed wall-clock time.
    pub fn tick(&mut self, passed: Duration) -> TickResult {
        if !self.is_playing() {
            return TickResult::Continue;
        }
        let step = Duration::try_from_secs_f64(passed.as_secs_f64() * self.speed).unwrap_or(Duration::MAX);
        let end = self.end();
        let time = Instant::from_nanos(self.view.clock().as_nanos().saturating_add(nanos(step))).min(end);
        if !self.read_until_time(time, Some(Wall::now() + TICK_MAX)) {
            return TickResult::Continue;
        }
        self.view.set_clock(time);
        self.holds_time = true;
        if time < end || self.peek().is_some() {
            return TickResult::Continue;
        }
        if self.playback.run().file().state == State::Running {
            return TickResult::CaughtUp;
        }
        self.speed = 0.0;
        TickResult::Continue
    }

    /// Sets the peer groups that the browser client has expanded.
    pub fn focus(&mut self, groups: &[u32]) {
        self.focus = groups.iter().copied().take(crate::view::FOCUS_MAX).collect();
        self.view.focus(self.page, &self.focus);
    }

    /// Returns the `hello` message as JSON if the browser client must reset. The next frames then carry the full state.
    pub fn hello(&mut self) -> Option<String> {
        std::mem::take(&mut self.needs_hello).then(|| self.view.hello())
    }

    /// Returns the next frame of changes as JSON, or `None` if nothing has changed.
    pub fn frame(&mut self) -> Option<String> {
        if self.holds_time && !self.is_playing() {
            self.read_until_time(self.view.clock(), Some(Wall::now() + TICK_MAX));
        }
        let position = self.playhead();
        let moved = self.last_sent.as_ref() != Some(&position);
        let frame = self.view.frame(self.page, Some(&position), moved);
        self.last_sent = Some(position);
        frame
    }

    pub fn playhead(&self) -> Playhead {
        let n = self.events.passed();
        Playhead {
            t: self.view.clock().as_secs_f64(),
            n,
            of: self.playback.lock().run.len().max(n),
            event: (n > 0).then(|| LogLine::from(&self.event)),
            speed: self.speed,
            live: false,
        }
    }

    /// Returns the latest known time of the run.
    fn end(&self) -> Instant {
        let file_end = Duration::try_from_secs_f64(self.playback.lock().run.file().virtual_seconds).unwrap_or_default();
        self.playback.view.lock().clock().max(Instant::ZERO + file_end)
    }

    /// Reads all events up to `time`. Returns `false` if the deadline passes first.
    fn read_until_time(&mut self, time: Instant, deadline: Option<Wall>) -> bool {
        loop {
            for _ in 0..EVENTS_PER_DEADLINE_CHECK {
                if self.peek().is_none_or(|next| next > time) {
                    return true;
                }
                self.read_one();
            }
            if deadline.is_some_and(|deadline| Wall::now() >= deadline) {
                return false;
            }
        }
    }

    /// Returns the time of the next event. If `events` is exhausted, first checks whether the recording has grown.
    fn peek(&mut self) -> Option<Instant> {
        let next = self.events.peek_time();
        if next.is_some() || self.playback.lock().run.len() <= self.known_len {
            return next;
        }
        let run = self.playback.run();
        self.known_len = run.len();
        self.events = run.events_from(&self.events.place());
        self.events.peek_time()
    }

    /// Applies the next event to the view. Returns `false` at the end, or after skipping an unreadable event.
    fn read_one(&mut self) -> bool {
        let is_read = self.peek().is_some() && matches!(self.events.next_into(&mut self.event), Some(Ok(())));
        if is_read {
            self.view.event(&self.event);
        }
        is_read
    }
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
