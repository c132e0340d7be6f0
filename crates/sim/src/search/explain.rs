//! Selects the events that explain a failing run, and describes them.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::Instant;
use rumormill_core::plan::Fault;
use rumormill_core::trace::{COMPLETED, Event, EventId, Kind, REACHED};

use super::subject::{Purpose, Subject, advance, reason};
use crate::Settings;
use crate::machine::Control;

/// The number of recent events that are searched for causes.
const RECENT_MAX: usize = 100_000;

/// The maximum numbers of lines for faults and operations, for state changes, and for the causal chain.
const FAULTS_MAX: usize = 40;
const STATES_MAX: usize = 12;
const CHAIN_MAX: usize = 6;

/// The maximum number of characters shown of a message or an indication.
const TEXT_MAX: usize = 100;

/// Returns why a run fails, and a timeline of its faults, operations, recent state changes and final causal chain.
pub(super) fn explain(subject: &Subject, settings: &Settings) -> Result<(String, Vec<String>), String> {
    let mut run = subject.start(settings, Purpose::Record)?;
    let (mut recent, mut faults, mut states) = (VecDeque::new(), Vec::new(), Vec::new());
    let mut record = |event: &Event| {
        match event.kind {
            Kind::Fault if event.name != Fault::Wait.name() => faults.push(event.clone()),
            Kind::Note if event.name == COMPLETED => faults.push(event.clone()),
            Kind::Entered => states.push(event.clone()),
            Kind::Note if event.name == REACHED => states.push(event.clone()),
            _ => {}
        }
        if recent.len() == RECENT_MAX {
            recent.pop_front();
        }
        recent.push_back(event.clone());
    };
    advance(&mut run, Instant::MAX, &mut record, &|| false);
    let report = run.report();
    let violation = report.violations.first();
    let end = violation.filter(|violation| violation.event.is_some()).map_or(Instant::MAX, |violation| violation.time);
    let by_id: BTreeMap<EventId, &Event> = recent.iter().map(|event| (event.id, event)).collect();
    let cause = |event: &Event| by_id.get(&event.cause?).copied();
    let last = violation.and_then(|violation| by_id.get(&violation.event?).copied());
    // Stop at a timer, whose cause is usually just the previous firing of the same timer.
    let chain = std::iter::successors(last, |event| cause(event).filter(|_| event.kind != Kind::Timer));
    let mut shown: Vec<&Event> = chain.filter(|event| event.kind != Kind::Sent).take(CHAIN_MAX).collect();
    shown.reverse();
    let faults: Vec<&Event> = faults.iter().filter(|event| event.time <= end).collect();
    let omitted = faults.len().saturating_sub(FAULTS_MAX);
    shown.extend(&faults[omitted..]);
    shown.extend(states.iter().rev().filter(|event| event.time <= end).take(STATES_MAX));
    shown.sort_by_key(|event| (event.time, event.id));
    shown.dedup_by_key(|event| event.id);
    let line = |event: &&Event| format!("{:>10.3} s  {}", event.time.as_secs_f64(), describe(event, cause(event)));
    let network = &settings.plan.network;
    let mut lines = Vec::new();
    if network.conditions != Default::default() {
        lines.push(format!("{:>12}  {}", "throughout", network.conditions));
    }
    if omitted > 0 {
        lines.push(format!("{:>12}  {omitted} earlier faults and operations", "..."));
    }
    lines.extend(shown.iter().map(line));
    Ok((reason(&run), lines))
}

fn describe(event: &Event, cause: Option<&Event>) -> String {
    let Event { peer, name, text, value, .. } = event;
    let short = |text: &str| match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    };
    match event.kind {
        Kind::Fault => text.clone(),
        Kind::Delivered => {
            let message = cause.map_or(name.as_ref(), |sent| &sent.text);
            format!("peer {peer} receives from peer {}: {}", event.other.unwrap_or_default(), short(message))
        }
        Kind::Timer => format!("peer {peer} times out: {}", short(text)),
        Kind::Entered => format!("peer {peer} becomes {name}"),
        Kind::Note if name == COMPLETED => format!("peer {peer} completes #{value}: {}", short(text)),
        Kind::Note if name == REACHED => format!("peer {peer} reaches {text:?}"),
        kind => format!("peer {peer} {} {}", kind.name(), short(text)).trim_end().into(),
    }
}
