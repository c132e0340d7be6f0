//! Advances a run until it ends or is cancelled, with some grace for a short one.

use rumormill_core::trace::Event;
use rumormill_core::{Duration, Instant};

use super::Subject;
use crate::engine::{CheckedEngine, Control};

/// Advances a run to `until`, or to its end if that comes first. Returns `None` if it was interrupted.
pub fn advance(
    run: &mut CheckedEngine,
    until: Instant,
    sink: &mut dyn FnMut(&Event),
    is_interrupted: &dyn Fn() -> bool,
) -> Option<()> {
    advance_within(run, until, u64::MAX, sink, is_interrupted)
}

/// Like [`advance`], but also stops and returns `None` soon after the run exceeds `events_max` events.
pub fn advance_within(
    run: &mut CheckedEngine,
    until: Instant,
    events_max: u64,
    sink: &mut dyn FnMut(&Event),
    is_interrupted: &dyn Fn() -> bool,
) -> Option<()> {
    let mut slice = Duration::from_millis(10);
    loop {
        let next = until.min(run.now() + slice);
        let events = run.events();
        run.advance_unless(next, sink, is_interrupted)?;
        if run.scheduler.ended.is_some() || next == until {
            return Some(());
        }
        if run.events() > events_max || is_interrupted() {
            return None;
        }
        slice = if run.events() - events < 10_000 { slice.saturating_mul(2) } else { Duration::from_millis(10) };
    }
}

/// Delays a cancellation by about 10,000 events, so that a short run still finishes.
pub fn with_grace(is_cancelled: &dyn Fn() -> bool) -> impl Fn() -> bool {
    delayed(is_cancelled, GRACE_POLLS)
}

/// The same for a run that has been simulated before. Hosts repeat it from their cache, so a longer one can finish.
pub fn with_grace_to_repeat<'a>(subject: &Subject, is_cancelled: &'a dyn Fn() -> bool) -> impl Fn() -> bool + use<'a> {
    delayed(is_cancelled, if subject.reuses_work() { 20 * GRACE_POLLS } else { GRACE_POLLS })
}

/// A run asks whether it is cancelled about once in a hundred events.
const GRACE_POLLS: u32 = 100;

fn delayed(is_cancelled: &dyn Fn() -> bool, polls_max: u32) -> impl Fn() -> bool {
    let polls = std::cell::Cell::new(0);
    move || is_cancelled() && polls.replace(polls.get() + 1) > polls_max
}
