//! Scans all readable events of a run and reports the unreadable parts.

use crate::Run;
use crate::batch::EventRef;
use crate::events::Events;

/// A scan over a run's events that skips and reports corrupt parts.
pub(crate) struct Scan {
    events: Events,
    pub(crate) count: u64,
    pub(crate) notes: Vec<String>,
}

impl Scan {
    pub(crate) fn new(run: &Run) -> Self {
        let damage = run.damage().iter();
        let notes = damage.map(|damage| format!("{}: {}; its events are skipped", damage.file, damage.why));
        Self { events: run.events(), count: 0, notes: notes.collect() }
    }

    #[inline]
    pub(crate) fn next(&mut self) -> Option<EventRef<'_>> {
        loop {
            match self.events.earliest()? {
                Ok(index) => {
                    self.count += 1;
                    return self.events.pick(index);
                }
                Err(error) => self.notes.push(format!("{error}; the rest of its events are skipped")),
            }
        }
    }
}
