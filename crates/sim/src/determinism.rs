//! Detects nondeterminism by comparing two runs of the same seed.

use rumormill_core::trace::Event;
use rumormill_core::{Duration, Instant};

/// One seed in this many is run twice to check determinism. The first seed and every failing seed are also rerun.
pub const RERUN_EVERY: u64 = 16;

/// The maximum number of run pairs to compare. Two runs of a nondeterministic protocol can be equal by chance.
const PAIRS: usize = 8;

/// A closure that advances a recorded run to the given time, appends its events, and returns whether it has ended.
pub type Stepper<'a> = Box<dyn FnMut(Instant, &mut Vec<Event>) -> bool + 'a>;

/// Describes why two runs of one seed had different digests. Calls `start` to rerun them and find the first difference.
pub fn describe<'a>(start: &dyn Fn() -> Option<Stepper<'a>>) -> String {
    let difference = difference(start);
    format!(
        "the protocol is nondeterministic: two runs of this seed differ; {difference}\nLook for iteration over a HashMap or \
         HashSet, the wall clock, randomness that is not the context's, and state that is global or shared between clones."
    )
}

/// Like [`describe`], for hosts. Their maps and clocks are simulated, so other causes are left.
pub(crate) fn describe_hosts<'a>(start: &dyn Fn() -> Option<Stepper<'a>>) -> String {
    format!(
        "a host is nondeterministic: two runs of this seed differ; {}\nLook for real files that change during the \
         search, and for state that outlives a run.",
        difference(start)
    )
}

fn difference<'a>(start: &dyn Fn() -> Option<Stepper<'a>>) -> String {
    let difference = (0..PAIRS).find_map(|_| first_difference([start()?, start()?]));
    difference.unwrap_or_else(|| "their traces agree, so they may differ in what they write to disk".into())
}

/// Advances both runs in short steps, so that neither trace has to be held in memory.
fn first_difference(mut runs: [Stepper<'_>; 2]) -> Option<String> {
    let (mut until, mut step) = (Instant::ZERO, Duration::from_millis(10));
    loop {
        until = until + step;
        let [(one, one_ended), (other, other_ended)] = runs.each_mut().map(|run| {
            let mut events = Vec::new();
            let has_ended = run(until, &mut events);
            (events, has_ended)
        });
        if let Some(place) = (0..one.len().max(other.len())).find(|&place| one.get(place) != other.get(place)) {
            return Some(format!(
                "the first differing event is\n    {}\n or {}",
                line(one.get(place)),
                line(other.get(place))
            ));
        }
        if one_ended || other_ended {
            return None;
        }
        step = if one.is_empty() { step.saturating_mul(2) } else { Duration::from_millis(10) };
    }
}

fn line(event: Option<&Event>) -> String {
    let Some(Event { time, peer, kind, other, name, text, value, .. }) = event else { return "none".into() };
    let other = other.map(|other| format!(", peer {}", other.0)).unwrap_or_default();
    let what = if text.is_empty() { format!("{name} {value}") } else { text.clone() };
    format!("at {:?} on peer {}: {kind:?} {what}{other}", time.since(Instant::ZERO), peer.0)
}
