//! Lets a run go on for a little while after its search is cancelled.

use super::Subject;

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
