//! Renders the explanation of a failure as HTML, for both `report.html` and the lab's web UI. `failure.css` styles it.

mod diagram;
mod explanation;
mod lead;
mod select;
mod views;

use std::fmt::{self, Display};

use rumormill_core::explanation::{Explanation as Story, Names};
use rumormill_core::plan::SERIALIZABLE;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Outcome};

use crate::export::xml;
use crate::formatting::seconds;
use crate::{Operation, Run, RunFile, Violation};
use diagram::Diagram;
use select::Evidence;
use views::Views;

/// The number of violations that a report explains; it only lists the others.
const EXPLAINED_MAX: usize = 5;

/// Why a run failed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Explanation {
    /// The event that exposes the violation. For a history check, this is the last completion of a cited operation.
    pub event: Option<EventId>,
    /// The delivery that did the damage, if one is known: the last of the explanation's steps that truncated a log.
    pub cause: Option<EventId>,
    /// The time of the fault that is the cause, if one is.
    pub turning_point: Option<Instant>,
    /// The peers involved.
    pub peers: Vec<u64>,
    /// An HTML section with no scripts and all text escaped. Elements that show an event have its id in `data-event`.
    pub html: String,
}

impl Run {
    /// Explains one of this run's violations. Its witness consists of the operations that its text cites as `#ID`.
    #[must_use]
    pub fn explain(&self, violation: &Violation) -> Explanation {
        explain(self, violation, self.file().violations.first() == Some(violation))
    }

    /// Explains a run that failed or reached its time limit without violating a property.
    #[must_use]
    pub fn explain_outcome(&self) -> Option<Explanation> {
        outcome(self.file()).map(|failure| explain(self, &failure, true))
    }
}

/// Represents a failed or timed-out run as a violation with an empty property name.
fn outcome(file: &RunFile) -> Option<Violation> {
    let text = match (file.outcome.filter(|_| file.violations.is_empty())?, file.error.as_deref()) {
        (Outcome::TimeLimit, Some(error)) => format!("The time limit was reached: {error}"),
        (Outcome::TimeLimit, None) => "The time limit was reached.".into(),
        (Outcome::Failed, error) => error?.into(),
        _ => return None,
    };
    Some(Violation { property: String::new(), at_s: file.virtual_seconds, event: None, peer: 0, text })
}

/// Explains a violation. The stored explanation covers only the run's first one; others are explained from the trace.
fn explain(run: &Run, violation: &Violation, is_first: bool) -> Explanation {
    let (mut evidence, story) = (Evidence::of(run, violation), is_first.then(|| run.explanation()).flatten());
    if let Some(story) = &story {
        explanation::select(story, run, &mut evidence);
        evidence.turning_fault = explanation::turning_fault(story, run);
    }
    let until_s = witness_end(violation, &evidence).unwrap_or(violation.at_s);
    let mut views =
        Views::of(run.events().flatten(), &evidence.peers, until_s).with_causes(run).with_names(&evidence.names);
    views.add_last_roles(story.as_ref().map_or(&[], |story| &story.steps), until_s);
    // Where a violation cites operations, the diagram stresses one of those instead.
    if evidence.operations.is_empty() {
        let steps = story.as_ref().map(|story| story.steps.as_slice()).unwrap_or_default();
        for (sent, delivery) in views.truncating_messages(steps) {
            evidence.add_decisive(sent, delivery);
        }
    }
    let html = section(violation, &evidence, &views, story.as_ref()).to_string();
    Explanation {
        event: evidence.focus.map(|focus| focus.id),
        cause: evidence.decisive.last().copied(),
        turning_point: evidence.turning_fault.map(|fault| fault.time),
        peers: evidence.peers.into_iter().collect(),
        html,
    }
}

/// Returns when the operations that the violation cites ended, in seconds, if it was detected later than that.
fn witness_end(violation: &Violation, evidence: &Evidence) -> Option<f64> {
    let end_s = evidence.focus.as_ref()?.time.as_secs_f64();
    (!evidence.operations.is_empty() && end_s + 1e-6 < violation.at_s).then_some(end_s)
}

/// Renders a section for each violation. A run that failed without one gets a section if it has an explanation.
pub(super) fn sections(file: &RunFile, run: Option<&Run>, names: &Names) -> String {
    let only_names = Evidence { names: names.clone(), ..Evidence::default() };
    let html = |(index, violation)| match run.filter(|_| index < EXPLAINED_MAX) {
        Some(run) => explain(run, violation, index == 0).html,
        None => section(violation, &only_names, &Views::default(), None).to_string(),
    };
    let outcome = outcome(file).filter(|_| run.and_then(Run::explanation).is_some());
    file.violations.iter().chain(&outcome).enumerate().map(html).collect()
}

/// Renders a violation's section. Summaries precede the list of steps, so that they are visible without scrolling.
fn section(violation: &Violation, evidence: &Evidence, views: &Views, story: Option<&Story>) -> impl Display {
    fmt::from_fn(move |f| {
        f.write_str("<section class=\"failure\">")?;
        story.iter().try_for_each(|story| lead::headline(f, story))?;
        heading(f, violation, evidence)?;
        let text = evidence.names.in_violation(&violation.text);
        // The violation of a scenario has its whole explanation. The run's last messages say nothing about it.
        if violation.property == SERIALIZABLE {
            return writeln!(f, "<pre class=\"cause wide\">{}</pre></section>", xml(&text));
        }
        if story.is_none_or(|story| !story.headline.contains(text.trim_end_matches('.'))) {
            let tag = if text.contains('\n') { "pre" } else { "p" };
            writeln!(f, "<{tag} class=\"cause\">{}</{tag}>", xml(&text))?;
        }
        if let Some(story) = story.filter(|story| !story.interleaving.is_empty()) {
            writeln!(f, "<pre class=\"cause wide\">{}</pre>", xml(&story.interleaving.join("\n")))?;
        }
        // Events lead where there are hosts or clients. A bare protocol is better told by its pictures.
        let told = story.filter(|story| !story.story.is_empty());
        told.iter().try_for_each(|story| lead::events(f, story))?;
        story.iter().try_for_each(|story| explanation::turning_point(f, story))?;
        told.iter().try_for_each(|story| lead::curve(f, story))?;
        views.logs(f)?;
        views.quotes(f, story.map_or(&[], |story| &story.steps))?;
        if let Some(diagram) = Diagram::new(evidence) {
            let caption = "Events are in order from left to right, not to scale. A cross is a lost message or a crash, \
                           and a dashed line a fault.";
            let stressed =
                if evidence.decisive.is_empty() { "" } else { " A message with a bold name truncates a log." };
            writeln!(f, "<figure>{diagram}<figcaption>{caption}{stressed}</figcaption></figure>")?;
        }
        story
            .iter()
            .filter(|_| views.truncations().next().is_none())
            .try_for_each(|story| explanation::overview(f, story))?;
        story.iter().try_for_each(|story| explanation::lines(f, &story.cycle))?;
        views.tables(f)?;
        story.iter().filter(|_| told.is_none()).try_for_each(|story| lead::curve(f, story))?;
        match story {
            Some(story) => {
                explanation::steps(f, story, evidence.focus.as_ref()).and_then(|()| explanation::states(f, story))?
            }
            None => traced_steps(f, evidence)?,
        }
        writeln!(f, "</section>")
    })
}

fn heading(f: &mut fmt::Formatter<'_>, violation: &Violation, evidence: &Evidence) -> fmt::Result {
    let Violation { property, at_s, peer, .. } = violation;
    let (name, verb) = if property.is_empty() { ("The run", "failed") } else { (property.as_str(), "violated") };
    let peer = if *peer == 0 { String::new() } else { format!(" at {}", xml(&evidence.names.of(*peer))) };
    let when = witness_end(violation, evidence).map_or("", |_| ", when the history was checked");
    writeln!(f, "<h2><span class=\"violated\">◆ {}</span> {verb} at {}{peer}{when}</h2>", xml(name), seconds(*at_s))
}

/// Lists the events that were selected from the trace.
fn traced_steps(f: &mut fmt::Formatter<'_>, evidence: &Evidence) -> fmt::Result {
    let steps = evidence.steps.iter().map(|event| (event.time, event.id, describe(event, &evidence.names)));
    let mut steps: Vec<_> = steps.collect();
    for operation in &evidence.operations {
        let Operation { peer, id, text, result, invoked, .. } = operation;
        let peer = evidence.names.of(*peer);
        steps.push((invoked.1, invoked.0, format!("{peer} begins #{id}: {text}")));
        steps.extend(
            operation.completed.map(|(event, time)| (time, event, format!("{peer} completes #{id}: {result}"))),
        );
    }
    steps.sort();
    f.write_str("<ol>")?;
    if evidence.earlier_faults > 0 {
        write!(f, "<li><time>…</time> earlier faults: {}</li>", evidence.earlier_faults)?;
    }
    for (time, event, text) in steps {
        let class =
            if evidence.focus.as_ref().is_some_and(|focus| focus.id == event) { " class=\"violated\"" } else { "" };
        writeln!(f, "<li{class} data-event=\"{}\"><time>{}</time> {}</li>", event.0, format_time(time), xml(&text))?;
    }
    f.write_str("</ol>")
}

fn format_time(time: Instant) -> String {
    format!("{:.3} s", time.as_secs_f64())
}

fn format_operation(Operation { id, text, result, completed, .. }: &Operation) -> String {
    format!("#{id} {text} → {}", if completed.is_some() { result } else { "no reply" })
}

fn describe(event: &Event, names: &Names) -> String {
    let Event { peer, name, text, .. } = event;
    let (peer, other) = (names.of(peer.0), names.of(event.other.unwrap_or_default().0));
    match event.kind {
        Kind::Fault => names.in_fault(text),
        Kind::Sent => format!("{peer} sends {name} to {other}"),
        Kind::Delivered => format!("{peer} receives {name} from {other}"),
        Kind::Dropped => format!("{name} is lost ({text})"),
        Kind::Timer => format!("{peer} times out: {text}"),
        Kind::Entered => format!("{peer} becomes {name}"),
        Kind::Note if name == rumormill_core::view::ROLE => {
            format!("{peer} is {}", text.trim().replace('\t', ", "))
        }
        kind if text.is_empty() => format!("{peer} {}", kind.name()),
        kind => format!("{peer} {}: {text}", kind.name()),
    }
}
