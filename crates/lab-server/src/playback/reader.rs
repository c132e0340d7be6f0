//! Loads a recording into a view and follows it as it grows. One thread decodes events and another applies them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::time::Duration;

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};
use rumormill_trace::{EventPosition, Events, Run, State};

use super::Playback;
use super::checkpoints::Checkpoint;

/// Number of events applied per acquisition of the view's lock.
const BATCH_EVENTS: usize = 1_000;

/// Maximum number of batches decoded ahead.
const BATCHES_AHEAD: usize = 4;

/// The polling interval for a recording that is still being written.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Returns a placeholder event to decode into.
pub(super) fn blank() -> Event {
    Event::new(EventId(0), Instant::ZERO, PeerId(0), Kind::Note)
}

/// A batch of decoded events and the read position after them. Used batches return to the decoder thread for reuse.
#[derive(Default)]
struct Batch {
    events: Vec<Event>,
    /// Number of valid events. Entries past this count are stale, and kept only to reuse their allocations.
    count: usize,
    position: EventPosition,
    damage: Vec<String>,
}

impl Playback {
    /// Reads the recording until the run has ended and all its events are applied, or until the playback is closed.
    pub(super) fn read(&self) {
        let mut run = self.run();
        let mut damage: Vec<String> =
            run.damage().iter().map(|damage| format!("{}: {}", damage.file, damage.why)).collect();
        let mut position = EventPosition::default();
        while !self.is_closed() {
            position = self.read_from(&run, &position, &mut damage);
            if run.file().state != State::Running || self.is_closed() {
                break;
            }
            self.view.lock().set_loading(None);
            std::thread::park_timeout(POLL_INTERVAL);
            let Ok(first) = run.refresh() else { break };
            self.set_run(run.clone());
            if let Some(late) = first.filter(|&first| first < self.view.lock().clock()) {
                position = self.roll_back(late);
            }
        }
        let mut view = self.view.lock();
        view.set_loading(None);
        if !damage.is_empty() {
            let message = format!("a part of the recording cannot be read: {}", damage.join("; "));
            view.set_run(|run| _ = run.error.get_or_insert(message));
        }
    }

    /// Reads all available events after `position`, and returns the new position.
    pub(super) fn read_from(&self, run: &Run, position: &EventPosition, damage: &mut Vec<String>) -> EventPosition {
        let total = run.len().max(1) as f64;
        let mut last = position.clone();
        std::thread::scope(|scope| {
            let (decoded, batches) = sync_channel(BATCHES_AHEAD);
            let (spent, used) = channel();
            let (events, closed) = (run.events_from(position), &self.is_closed);
            scope.spawn(move || decode(events, &decoded, &used, closed));
            for mut batch in batches {
                self.apply_batch(&mut batch.events[..batch.count], &batch.position, total);
                damage.append(&mut batch.damage);
                last.clone_from(&batch.position);
                // The send fails once the decoder has finished.
                let _ = spent.send(batch);
            }
        });
        last
    }

    fn apply_batch(&self, events: &mut [Event], position: &EventPosition, total: f64) {
        let checkpoint = {
            let mut view = self.view.lock();
            events.iter_mut().for_each(|event| view.apply_by_swap(event));
            view.set_loading(Some((position.count() as f64 / total).min(1.0)));
            self.lock().checkpoints.is_due(position.count()).then(|| Checkpoint::new(position.clone(), &mut view))
        };
        if let Some(checkpoint) = checkpoint {
            self.lock().checkpoints.add(checkpoint);
        }
    }

    /// Rolls the view back to the last checkpoint before `late`, the time of an event that arrived out of order.
    /// Returns the position at which reading resumes.
    pub(super) fn roll_back(&self, late: Instant) -> EventPosition {
        let mut shared = self.lock();
        shared.checkpoints.truncate_at(late);
        let checkpoint = shared.checkpoints.before_count(u64::MAX);
        drop(shared);
        let (mut view, position) = match checkpoint {
            Some(checkpoint) => (checkpoint.view.snapshot(), checkpoint.position.clone()),
            None => (self.initial_view(), EventPosition::default()),
        };
        let mut head = self.view.lock();
        view.take_pages(&mut head);
        *head = view;
        position
    }
}

/// Decodes events in batches until the recording ends or the playback is closed.
fn decode(mut events: Events, to: &SyncSender<Batch>, used: &Receiver<Batch>, is_closed: &AtomicBool) {
    while !is_closed.load(Ordering::Relaxed) {
        let mut batch = used.try_recv().unwrap_or_default();
        batch.count = 0;
        while batch.count < BATCH_EVENTS {
            if batch.events.len() == batch.count {
                batch.events.push(blank());
            }
            match events.next_into(&mut batch.events[batch.count]) {
                Some(Ok(())) => batch.count += 1,
                Some(Err(error)) => batch.damage.push(error.to_string()),
                None => break,
            }
        }
        let is_last = batch.count < BATCH_EVENTS;
        batch.position = events.place();
        if to.send(batch).is_err() || is_last {
            break;
        }
    }
}
