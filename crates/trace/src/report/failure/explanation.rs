//! Renders the explanation that the simulator found by replaying a failure: steps, turning point and final states.

use std::fmt::{self, Display};

use rumormill_core::PeerId;
use rumormill_core::explanation::{Change, Explanation, Step};
use rumormill_core::trace::{Event, Kind};

use super::format_time;
use super::select::{Evidence, Message};
use crate::Run;
use crate::export::xml;

/// The number of steps that the overview shows for each peer.
const LATEST_MAX: usize = 3;

/// An explanation with up to this many steps fits on one screen, and needs no overview.
const SHORT: usize = 5;

/// Restricts the diagram to the explanation's steps, unless the diagram shows the operations that a violation cites.
pub(super) fn select(story: &Explanation, run: &Run, evidence: &mut Evidence) {
    if !evidence.operations.is_empty() {
        return;
    }
    // Keep lost messages. They are not steps, but they may explain why a run made no progress.
    let is_lost = |message: &Message| message.end.as_ref().is_some_and(|end| end.kind == Kind::Dropped);
    evidence.messages.retain(|_, message| !story.is_sufficient && is_lost(message));
    evidence.lifecycle.retain(|event| story.steps.iter().any(|step| step.time == event.time));
    evidence.peers = story.peers.iter().map(|&peer| peer.into()).collect();
    evidence.steps = run.find(&story.steps.iter().map(|step| step.event).collect::<Vec<_>>());
    evidence.steps.retain(|event| (event.kind, &*event.name) != (Kind::Fault, "request"));
    for step in &story.steps {
        let Some((from, sent_at, name)) = &step.sent else { continue };
        let event = |kind, time, peer: u32, other: u32| Event {
            other: Some(PeerId(other.into())),
            name: name.clone().into(),
            text: step.input.clone(),
            ..Event::new(step.event, time, PeerId(peer.into()), kind)
        };
        let sent = event(Kind::Sent, *sent_at, *from, step.peer);
        let end = Some(event(Kind::Delivered, step.time, step.peer, *from));
        evidence.messages.insert(step.event, Message { sent, end, operation: None });
    }
}

/// Finds the fault that is the cause. An explanation of release 0.1.3 or earlier has only words for it.
pub(super) fn turning_fault(story: &Explanation, run: &Run) -> Option<Event> {
    if let Some(cause) = story.cause {
        return run.find(&[cause]).into_iter().find(|event| event.kind == Kind::Fault);
    }
    let (_, quoted) = story.turning_point.first()?.split_once("without the fault at ")?;
    run.events().flatten().filter(|event| event.kind == Kind::Fault).find(|fault| {
        let text = story.names.in_fault(fault.text.trim_end_matches('…'));
        quoted.starts_with(&format!("{} ({text}", format_time(fault.time)))
    })
}

/// Renders a step's number as a link to the step.
pub(super) fn link(index: usize) -> String {
    format!(r##"<a class="step-number" href="#step-{0}" aria-label="step {0}">{0}</a>"##, index + 1)
}

fn headline(step: &Step) -> String {
    let input = if step.input.is_empty() { String::new() } else { format!(": <code>{}</code>", xml(&step.input)) };
    format!("{}{input}", xml(&step.summary))
}

/// Renders a heading and the lines below it, which are aligned with spaces.
pub(super) fn lines(f: &mut fmt::Formatter<'_>, lines: &[String]) -> fmt::Result {
    let Some((heading, lines)) = lines.split_first() else { return Ok(()) };
    write!(f, r#"<details class="story" open><summary>{}</summary>"#, xml(heading))?;
    lines.iter().try_for_each(|line| write!(f, "<p>{}</p>", xml(line)))?;
    writeln!(f, "</details>")
}

/// Renders the turning point as a collapsible element: a summary line, then the comparison of the two runs.
pub(super) fn turning_point(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    let Some((first, rest)) = story.turning_point.split_first() else { return Ok(()) };
    if rest.is_empty() {
        return writeln!(f, r#"<p class="turning-point">{}</p>"#, xml(first));
    }
    write!(f, r#"<details class="turning-point"><summary>{}</summary>"#, xml(first))?;
    rest.iter().try_for_each(|line| write!(f, "<p>{}</p>", xml(line)))?;
    writeln!(f, "</details>")
}

/// Renders one column per peer, listing that peer's last steps that had an effect.
pub(super) fn overview(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    if story.peers.len() < 2 || story.steps.len() <= SHORT {
        return Ok(());
    }
    let roles = story.states.iter().find(|(path, _)| path == "view.role");
    f.write_str(r#"<div class="overview">"#)?;
    for (column, &peer) in story.peers.iter().enumerate() {
        let role = roles.and_then(|(_, roles)| roles.get(column)).map_or("", String::as_str);
        write!(
            f,
            r#"<div data-peer="{peer}"><h3>Last steps of {} <b>{}</b></h3>"#,
            xml(&story.names.of(peer)),
            xml(role)
        )?;
        let is_shown = |step: &Step| step.peer == peer && !(step.changes.is_empty() && step.effects.is_empty());
        let steps: Vec<_> = story.steps.iter().enumerate().filter(|(_, step)| is_shown(step)).collect();
        for &(index, step) in &steps[steps.len().saturating_sub(LATEST_MAX)..] {
            write!(f, r#"<div data-event="{}" title="{}">"#, step.event.0, xml(&step.headline()))?;
            write!(f, "{}{}</div>", link(index), results(step))?;
        }
        f.write_str("</div>")?;
    }
    writeln!(f, "</div>")
}

pub(super) fn steps(f: &mut fmt::Formatter<'_>, story: &Explanation, focus: Option<&Event>) -> fmt::Result {
    write!(f, r#"<h3>{}</h3><ol class="steps">"#, xml(&story.method))?;
    for (index, step) in story.steps.iter().enumerate() {
        write!(f, r#"<li id="step-{}" data-event="{}">{}"#, index + 1, step.event.0, link(index))?;
        write!(f, "<time>{}</time><div>", format_time(step.time))?;
        if story.turning_step == Some(index) {
            let name = if story.cause.is_some() { "Cause" } else { "From the turning point" };
            write!(f, r#"<b class="turning">{name}</b> "#)?;
        }
        if focus.is_some_and(|focus| focus.id == step.event) {
            f.write_str(r#"<b class="violated">◆ Violation</b> "#)?;
        }
        let class = if step.peer == 0 { r#" class="fault""# } else { "" };
        writeln!(f, "<span{class}>{}</span>{}</div></li>", headline(step), results(step))?;
    }
    writeln!(f, "</ol>")
}

/// Renders a step's changes and effects.
fn results(step: &Step) -> impl Display {
    fmt::from_fn(move |f| {
        f.write_str(r#"<p class="results">"#)?;
        for Change { path, before, after } in &step.changes {
            let before = before.iter().map(|value| format!("<del>{}</del>", xml(value)));
            let values: Vec<_> = before.chain(after.iter().map(|value| format!("<ins>{}</ins>", xml(value)))).collect();
            write!(f, "<span>{}: {}</span> ", xml(path), values.join(" → "))?;
        }
        step.effects.iter().try_for_each(|effect| write!(f, r#"<span class="effect">{}</span> "#, xml(effect)))?;
        f.write_str("</p>")
    })
}

/// Renders the final states with a column for each peer, and dims the fields on which all peers agree.
pub(super) fn states(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    if !story.states.is_empty() {
        f.write_str(r#"<h3>Final states</h3><div class="wide"><table class="final-states"><tr><th>Field</th>"#)?;
        story.peers.iter().try_for_each(|peer| write!(f, "<th>{}</th>", xml(&story.names.of(*peer))))?;
        for (path, cells) in &story.states {
            let is_agreed = cells.len() > 1 && cells.iter().all(|cell| *cell == cells[0]);
            write!(f, "</tr><tr{}><th>{}</th>", if is_agreed { r#" class="quiet""# } else { "" }, xml(path))?;
            cells.iter().try_for_each(|cell| write!(f, "<td>{}</td>", xml(cell)))?;
        }
        writeln!(f, "</tr></table></div>")?;
    }
    story.remarks.iter().try_for_each(|remark| writeln!(f, r#"<p class="quiet">{}</p>"#, xml(remark)))
}
