//! Draws a violation: its operations as bars, above its peers and messages. As in Porcupine's visualizer, the x-axis
//! shows event order rather than elapsed time, so short and long operations are both readable.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use rumormill_core::Instant;
use rumormill_core::trace::Kind;

use super::select::{Evidence, Message};
use super::{describe, format_operation, format_time};
use crate::export::xml;

const WIDTH: f64 = 720.0;
const LEFT: f64 = 56.0;
const RIGHT: f64 = WIDTH - 16.0;
const BAR_ROW: f64 = 24.0;
const PEER_ROW: f64 = 30.0;

/// The approximate width of a character.
const LETTER: f64 = 6.0;

/// The number of colours for operations in `failure.css`.
const COLOURS: usize = 4;

pub(super) struct Diagram<'a> {
    evidence: &'a Evidence,
    /// The distinct times in order.
    times: Vec<Instant>,
}

impl<'a> Diagram<'a> {
    /// Returns `None` if there is nothing to draw.
    pub fn new(evidence: &'a Evidence) -> Option<Self> {
        let messages = evidence.messages.values().flat_map(|it| [Some(&it.sent), it.end.as_ref()]).flatten();
        let operations = evidence.operations.iter().flat_map(|it| [Some(it.invoked), it.completed]).flatten();
        let mut times: BTreeSet<Instant> = messages.map(|event| event.time).chain(operations.map(|it| it.1)).collect();
        let first = *times.first()?;
        let marks = evidence.steps.iter().chain(&evidence.lifecycle).chain(&evidence.focus);
        times.extend(marks.map(|event| event.time).filter(|&time| time > first));
        Some(Self { evidence, times: times.into_iter().collect() })
    }

    fn x(&self, time: Instant) -> f64 {
        let rank = self.times.partition_point(|&known| known < time).min(self.times.len() - 1);
        LEFT + 8.0 + (RIGHT - LEFT - 16.0) * rank as f64 / (self.times.len() - 1).max(1) as f64
    }

    fn lanes_top(&self) -> f64 {
        4.0 + BAR_ROW * self.evidence.operations.len() as f64
    }

    fn y(&self, peer: u64) -> Option<f64> {
        let row = self.evidence.peers.iter().position(|&known| known == peer)?;
        Some(self.lanes_top() + PEER_ROW * (row as f64 + 0.6))
    }

    fn colour(&self, operation: Option<usize>) -> String {
        let focus = self.evidence.focus.as_ref().map(|focus| focus.id);
        let is_culprit =
            |index: &usize| self.evidence.operations[*index].completed.is_some_and(|it| Some(it.0) == focus);
        operation.filter(|index| !is_culprit(index)).map_or("culprit".into(), |index| format!("c{}", index % COLOURS))
    }

    fn operations(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (row, operation) in self.evidence.operations.iter().enumerate() {
            let (event, y) = (operation.completed.unwrap_or(operation.invoked).0.0, 4.0 + BAR_ROW * row as f64);
            let left = self.x(operation.invoked.1);
            let width = (operation.completed.map_or(RIGHT, |(_, time)| self.x(time)) - left).max(3.0);
            let open = if operation.completed.is_none() { " open" } else { "" };
            let words = format_operation(operation);
            let short: String = words.chars().take(((RIGHT - LEFT) / LETTER) as usize).collect();
            let text_left = (left + 4.0).min(RIGHT - LETTER * short.chars().count() as f64).max(LEFT);
            write!(f, r#"<g class="operation {}{open}" data-event="{event}">"#, self.colour(Some(row)))?;
            write!(
                f,
                r#"<title>{}</title><rect x="{left:.1}" y="{y}" width="{width:.1}" height="19" rx="3"/>"#,
                xml(&words)
            )?;
            write!(f, r#"<text x="{text_left:.1}" y="{}">{}</text></g>"#, y + 13.5, xml(&short))?;
            write!(f, r#"<text x="{}" y="{}" text-anchor="end">at {}</text>"#, LEFT - 6.0, y + 13.5, operation.peer)?;
        }
        Ok(())
    }

    fn message(&self, f: &mut fmt::Formatter<'_>, Message { sent, end, operation }: &Message) -> fmt::Result {
        let (Some(y), Some(mut to_y)) = (self.y(sent.peer.0), sent.other.and_then(|to| self.y(to.0))) else {
            return Ok(());
        };
        let (x, mut to_x) = (self.x(sent.time), end.as_ref().map_or(RIGHT, |end| self.x(end.time)));
        let fate = match end.as_ref().map(|end| end.kind) {
            Some(Kind::Delivered) => "",
            Some(_) => " lost",
            None => " in-flight",
        };
        if !fate.is_empty() {
            (to_x, to_y) = (x + ((to_x - x) / 2.0).clamp(8.0, 24.0), (y + to_y) / 2.0);
        }
        let event = end.as_ref().unwrap_or(sent);
        write!(f, r#"<g class="message {}{fate}" data-event="{}">"#, self.colour(*operation), event.id.0)?;
        write!(f, "<title>{}: {}</title>", xml(&describe(event)), xml(&sent.text))?;
        write!(f, r#"<path d="M{x:.1} {y:.1}L{to_x:.1} {to_y:.1}"/>"#)?;
        match fate {
            "" => write!(f, r#"<circle cx="{to_x:.1}" cy="{to_y:.1}" r="2.5"/>"#)?,
            " lost" => write!(f, r#"<path class="cross" d="M{:.1} {:.1}l6 6m0 -6l-6 6"/>"#, to_x - 3.0, to_y - 3.0)?,
            _ => {}
        }
        if self.evidence.messages.len() <= 12 {
            write!(
                f,
                r#"<text x="{:.1}" y="{:.1}">{}</text>"#,
                (x + 4.0).min(WIDTH - LETTER * (sent.name.len() + 2) as f64),
                y + if to_y < y { 12.0 } else { -4.0 },
                xml(&sent.name)
            )?;
        }
        f.write_str("</g>")
    }

    fn marks(&self, f: &mut fmt::Formatter<'_>, bottom: f64) -> fmt::Result {
        let evidence = self.evidence;
        let is_mark = |kind| kind != Kind::Delivered;
        let marks = evidence.steps.iter().filter(|step| is_mark(step.kind)).chain(&evidence.lifecycle);
        for event in marks.filter(|event| event.time >= self.times[0]) {
            let (x, title) = (self.x(event.time), describe(event));
            let (class, path) = match (event.kind, self.y(event.peer.0)) {
                (Kind::Fault, _) => ("fault", format!("M{x:.1} {}V{bottom}", self.lanes_top())),
                (Kind::Crashed, Some(y)) => ("cross", format!("M{:.1} {:.1}l10 10m0 -10l-10 10", x - 5.0, y - 5.0)),
                (_, Some(y)) => ("tick", format!("M{x:.1} {:.1}v10", y - 5.0)),
                (_, None) => continue,
            };
            write!(
                f,
                r#"<path class="{class}" data-event="{}" d="{path}"><title>{}</title></path>"#,
                event.id.0,
                xml(&title)
            )?;
        }
        match evidence.focus.as_ref().and_then(|focus| Some((focus, self.y(focus.peer.0)?))) {
            Some((focus, y)) => {
                let (id, x) = (focus.id.0, self.x(focus.time));
                write!(f, r#"<path class="here" data-event="{id}" d="M{x:.1} {:.1}l7 7l-7 7l-7 -7z"/>"#, y - 7.0)
            }
            None => Ok(()),
        }
    }
}

impl Display for Diagram<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bottom = self.lanes_top() + PEER_ROW * self.evidence.peers.len() as f64;
        let label = "The operations and messages that led to the violation";
        write!(f, r#"<svg viewBox="0 0 {WIDTH} {}" role="img" aria-label="{label}">"#, bottom + 20.0)?;
        for (peer, y) in self.evidence.peers.iter().filter_map(|&peer| Some((peer, self.y(peer)?))) {
            write!(f, r#"<path class="lane" data-peer="{peer}" d="M{LEFT} {y:.1}H{RIGHT}"/>"#)?;
            write!(f, r#"<text x="{}" y="{:.1}" text-anchor="end">peer {peer}</text>"#, LEFT - 6.0, y + 4.0)?;
        }
        let last = self.times.len() - 1;
        for rank in (0..=5).map(|tick| tick * last / 5).collect::<BTreeSet<_>>() {
            let (time, anchor) = (self.times[rank], if rank == last { "end" } else { "middle" });
            write!(
                f,
                r#"<text x="{:.1}" y="{}" text-anchor="{anchor}">{}</text>"#,
                self.x(time),
                bottom + 14.0,
                format_time(time)
            )?;
        }
        self.operations(f)?;
        self.evidence.messages.values().try_for_each(|message| self.message(f, message))?;
        self.marks(f, bottom)?;
        f.write_str("</svg>")
    }
}
