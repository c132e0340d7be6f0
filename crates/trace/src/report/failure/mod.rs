//! The explanation of a violation as HTML, for both `report.html` and the lab's page. `failure.css` styles it.

mod diagram;
mod select;

use std::fmt::Write;

use rumormill_core::Instant;
use rumormill_core::property::label;
use rumormill_core::trace::{Event, EventId, Kind};

use super::formatting::seconds;
use crate::export::xml;
use crate::{Operation, Run, RunFile, Violation};
use diagram::Diagram;
use select::Evidence;

/// The number of violations that a report explains; it only lists the others.
const EXPLAINED_MAX: usize = 5;

/// Why a property was violated.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Explanation {
    /// The event that exposes the violation. For a history check, this is the last completion in the witness.
    pub event: Option<EventId>,
    /// The peers involved.
    pub peers: Vec<u64>,
    /// An HTML section with no scripts and all text escaped. Each mark has its event id in `data-event`.
    pub html: String,
}

impl Run {
    /// Explains one of this run's violations. Operations that its text mentions as `#ID` form the witness.
    #[must_use]
    pub fn explain(&self, violation: &Violation) -> Explanation {
        let evidence = Evidence::of(self, violation);
        let html = section(violation, &evidence);
        Explanation { event: evidence.focus.map(|focus| focus.id), peers: evidence.peers.into_iter().collect(), html }
    }
}

/// Renders a section for each violation.
pub(super) fn sections(file: &RunFile, run: Option<&Run>) -> String {
    let html = |(index, violation)| match run.filter(|_| index < EXPLAINED_MAX) {
        Some(run) => run.explain(violation).html,
        None => section(violation, &Evidence::default()),
    };
    file.violations.iter().enumerate().map(html).collect()
}

fn section(violation: &Violation, evidence: &Evidence) -> String {
    let at = seconds(evidence.focus.as_ref().map_or(violation.at_s, |focus| focus.time.as_secs_f64()));
    let peer = if violation.peer == 0 { String::new() } else { format!(" at peer {}", violation.peer) };
    let mut html = format!(
        "<section class=\"failure\"><h2><span class=\"violated\">◆ {}</span> violated at {at}{peer}</h2>\n<p class=\"cause\">{}</p>\n",
        xml(label(&violation.property)),
        xml(&violation.text)
    );
    if let Some(diagram) = Diagram::new(evidence) {
        let caption = "Events are in order from left to right, evenly spaced. A cross is a lost message or a crash, \
                       and a dashed line a fault.";
        let _ = writeln!(html, "<figure>{diagram}<figcaption>{caption}</figcaption></figure>");
    }
    let steps = evidence.steps.iter().map(|event| (event.time, event.id, describe(event)));
    let mut steps: Vec<_> = steps.collect();
    for operation in &evidence.operations {
        let Operation { peer, id, text, result, invoked, .. } = operation;
        steps.push((invoked.1, invoked.0, format!("peer {peer} begins #{id}: {text}")));
        steps.extend(
            operation.completed.map(|(event, time)| (time, event, format!("peer {peer} completes #{id}: {result}"))),
        );
    }
    steps.sort();
    html += "<ol>";
    if evidence.earlier_faults > 0 {
        let _ = write!(html, "<li><time>…</time> earlier faults: {}</li>", evidence.earlier_faults);
    }
    for (time, event, text) in steps {
        let class =
            if evidence.focus.as_ref().is_some_and(|focus| focus.id == event) { " class=\"violated\"" } else { "" };
        let _ = writeln!(
            html,
            "<li{class} data-event=\"{}\"><time>{}</time> {}</li>",
            event.0,
            format_time(time),
            xml(&text)
        );
    }
    html + "</ol></section>\n"
}

fn format_time(time: Instant) -> String {
    format!("{:.3} s", time.as_secs_f64())
}

fn format_operation(Operation { id, text, result, completed, .. }: &Operation) -> String {
    format!("#{id} {text} → {}", if completed.is_some() { result } else { "no reply" })
}

fn describe(event: &Event) -> String {
    let Event { peer, name, text, .. } = event;
    let other = event.other.unwrap_or_default();
    match event.kind {
        Kind::Fault => text.clone(),
        Kind::Sent => format!("peer {peer} sends {name} to peer {other}"),
        Kind::Delivered => format!("peer {peer} receives {name} from peer {other}"),
        Kind::Dropped => format!("{name} is lost ({text})"),
        Kind::Timer => format!("peer {peer} times out: {text}"),
        Kind::Entered => format!("peer {peer} becomes {name}"),
        Kind::Note if name == rumormill_core::view::ROLE => {
            format!("peer {peer} is {}", text.trim().replace('\t', ", "))
        }
        kind => format!("peer {peer} {} {text}", kind.name()).trim_end().into(),
    }
}
