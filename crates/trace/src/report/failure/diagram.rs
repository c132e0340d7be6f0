//! Draws a violation: its operations as bars, above its peers and messages. As in Porcupine's visualizer, the x-axis
//! shows event order rather than elapsed time, so short and long operations are both readable.

mod bars;

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use rumormill_core::Instant;
use rumormill_core::trace::{Event, Kind};

use super::select::{Evidence, Message};
use super::{describe, format_time};
use crate::export::xml;
use bars::Bar;

const WIDTH: f64 = 720.0;
const LEFT: f64 = 68.0;
const RIGHT: f64 = WIDTH - 16.0;
const BAR_ROW: f64 = 26.0;
const BAR_HEIGHT: f64 = 19.0;
const PEER_ROW: f64 = 30.0;
const TICK_GAP: f64 = 80.0;
const LABEL_MAX: f64 = 300.0;

/// The label of the fault that is the cause, and the height of its row above the peers.
const TURNING_LABEL: &str = "cause";
const TURNING_ROW: f64 = 14.0;

/// The distance between a label and the end of its message, if it is not centred there.
const LABEL_OFFSET: f64 = 4.0;

/// The approximate width of a character.
const LETTER: f64 = 6.3;

/// The number of colours for operations in `failure.css`.
const COLOURS: usize = 4;

pub(super) struct Diagram<'a> {
    evidence: &'a Evidence,
    /// The distinct event times in ascending order, each with its x-coordinate.
    times: Vec<(Instant, f64)>,
    bars: Vec<Bar<'a>>,
    /// The peers that have a timeline in the diagram. Clients have none and are drawn only as operation bars.
    lanes: Vec<u64>,
}

impl<'a> Diagram<'a> {
    /// Lays out the diagram. Returns `None` if there is nothing to draw.
    pub fn new(evidence: &'a Evidence) -> Option<Self> {
        let messages = evidence.messages.values().flat_map(|it| [Some(&it.sent), it.end.as_ref()]).flatten();
        let operations = evidence.drawn_operations().flat_map(|it| [it.invoked.1, it.last_event().1]);
        let mut times: BTreeSet<Instant> = messages.map(|event| event.time).chain(operations).collect();
        let first_message = *times.first()?;
        let first = evidence.turning_fault.as_ref().map_or(first_message, |fault| fault.time.min(first_message));
        let marks = evidence.steps.iter().chain(&evidence.lifecycle).chain(&evidence.focus);
        times.extend(marks.map(|event| event.time).filter(|&time| time > first));
        times.extend(evidence.turning_fault.as_ref().map(|fault| fault.time));
        let lanes = evidence.peers.iter().copied().filter(|peer| !evidence.servers.contains_key(peer)).collect();
        let mut diagram = Self { evidence, times: bars::space(evidence, &times), bars: Vec::new(), lanes };
        diagram.bars = diagram.place_bars();
        Some(diagram)
    }

    fn x(&self, time: Instant) -> f64 {
        self.times[self.times.partition_point(|&(known, _)| known < time).min(self.times.len() - 1)].1
    }

    fn lanes_top(&self) -> f64 {
        let label_row = if self.evidence.turning_fault.is_some() { TURNING_ROW } else { 0.0 };
        self.bars.iter().map(|bar| bar.y + BAR_ROW).fold(4.0, f64::max) + label_row
    }

    fn y(&self, peer: u64) -> Option<f64> {
        let row = self.lanes.iter().position(|&known| known == peer)?;
        Some(self.lanes_top() + PEER_ROW * (row as f64 + 0.6))
    }

    fn name(&self, peer: u64) -> String {
        self.evidence.names.of(peer)
    }

    /// Returns an operation's CSS class. `operation` indexes the operations that the violation cites.
    fn colour(&self, operation: Option<usize>) -> String {
        let Evidence { operations, linearization, focus, .. } = self.evidence;
        let culprit = linearization.as_ref().map(|it| it.stuck.last_event().0).or(focus.as_ref().map(|it| it.id));
        match operation.and_then(|index| Some((index, operations.get(index)?))) {
            Some((index, it)) if Some(it.last_event().0) != culprit => format!("c{}", index % COLOURS),
            None if !operations.is_empty() => "context".into(),
            _ => "culprit".into(),
        }
    }

    /// Draws a message. Labels it unless that would overlap one of the `labels`, given as (left, right, baseline).
    fn message(&self, f: &mut fmt::Formatter<'_>, message: &Message, labels: &mut Vec<(f64, f64, f64)>) -> fmt::Result {
        let Message { sent, end, operation } = message;
        let bar = self.bars.iter().find(|bar| Some(bar.index) == *operation);
        let y = |peer| self.y(peer).or(bar.filter(|it| it.operation.peer == peer).map(|it| it.y + BAR_HEIGHT));
        let (Some(y), Some(mut to_y)) = (y(sent.peer.0), sent.other.and_then(|to| y(to.0))) else {
            return Ok(());
        };
        let (x, mut to_x) = (self.x(sent.time), end.as_ref().map_or(RIGHT, |end| self.x(end.time)));
        let fate = match end.as_ref().map(|end| end.kind) {
            Some(Kind::Delivered) => "",
            Some(_) => " lost",
            None => " in-flight",
        };
        if !fate.is_empty() {
            (to_x, to_y) = (x + ((to_x - x) / 2.0).clamp(8.0, 24.0), y + (to_y - y).clamp(-PEER_ROW, PEER_ROW) / 2.0);
        }
        let event = end.as_ref().unwrap_or(sent);
        let stress = if self.evidence.is_decisive(message) { " decisive" } else { "" };
        write!(f, r#"<g class="message {}{fate}{stress}" data-event="{}">"#, self.colour(*operation), event.id.0)?;
        write!(f, "<title>{}: {}</title>", xml(&describe(event, &self.evidence.names)), xml(&sent.text))?;
        write!(f, r#"<path d="M{x:.1} {y:.1}L{to_x:.1} {to_y:.1}"/>"#)?;
        match fate {
            "" => write!(f, r#"<circle cx="{to_x:.1}" cy="{to_y:.1}" r="2.5"/>"#)?,
            " lost" => write!(f, r#"<path class="cross" d="M{:.1} {:.1}l6 6m0 -6l-6 6"/>"#, to_x - 3.0, to_y - 3.0)?,
            _ => {}
        }
        let label = label_of(&sent.name, &sent.text);
        let name = fit(&label, LABEL_MAX);
        let (width, [tail, head]) = (width_of(&name), if to_y < y { [12.0, -5.0] } else { [-5.0, 12.0] });
        let ends = [(x, y + tail), (to_x, to_y + head)];
        let shifts = [-width / 2.0, LABEL_OFFSET, -width - LABEL_OFFSET];
        let places = shifts.into_iter().flat_map(|shift| ends.map(|(x, y)| (x + shift, y))).map(|(left, y)| {
            let left = left.clamp(LEFT, WIDTH - width);
            (left, left + width, y)
        });
        let is_free = |&(left, right, y): &(f64, f64, f64)| {
            y > self.lanes_top() + 10.0
                && labels.iter().all(|it| right + 4.0 < it.0 || it.1 + 4.0 < left || (it.2 - y).abs() > 11.0)
        };
        let crossings = |&(left, right, _): &(f64, f64, f64)| {
            self.faults().filter(|fault| (left..=right).contains(&self.x(fault.time))).count()
        };
        if let Some(place) = places.filter(is_free).min_by_key(crossings) {
            write!(f, r#"<text x="{:.1}" y="{:.1}">{}</text>"#, place.0, place.2, xml(&name))?;
            labels.push(place);
        }
        f.write_str("</g>")
    }

    /// Iterates over the faults that are drawn.
    fn faults(&self) -> impl Iterator<Item = &Event> {
        let turning = self.evidence.turning_fault.as_ref();
        let first = self.times[0].0;
        let faults = self.evidence.steps.iter().filter(move |step| step.kind == Kind::Fault && step.time >= first);
        faults.filter(move |fault| turning.is_none_or(|it| it.id != fault.id)).chain(turning)
    }

    /// Draws each fault as a line across all peers, and labels the cause.
    fn fault_lines(&self, f: &mut fmt::Formatter<'_>, bottom: f64) -> fmt::Result {
        let top = self.lanes_top();
        for fault in self.faults() {
            let x = self.x(fault.time);
            let is_turning = self.evidence.turning_fault.as_ref().is_some_and(|it| it.id == fault.id);
            let class = if is_turning { "fault turning-fault" } else { "fault" };
            write!(f, r#"<g class="{class}" data-event="{}">"#, fault.id.0)?;
            write!(f, "<title>{}</title>", xml(&describe(fault, &self.evidence.names)))?;
            write!(f, r#"<path d="M{x:.1} {top}V{bottom}"/>"#)?;
            if is_turning {
                let middle = x.min(WIDTH - width_of(TURNING_LABEL) / 2.0);
                write!(f, r#"<text x="{middle:.1}" y="{}" text-anchor="middle">{TURNING_LABEL}</text>"#, top - 4.0)?;
            }
            f.write_str("</g>")?;
        }
        Ok(())
    }

    fn marks(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let evidence = self.evidence;
        let is_mark = |kind| !matches!(kind, Kind::Delivered | Kind::Fault);
        let marks = evidence.steps.iter().filter(|step| is_mark(step.kind)).chain(&evidence.lifecycle);
        for event in marks.filter(|event| event.time >= self.times[0].0) {
            let (x, title) = (self.x(event.time), describe(event, &evidence.names));
            let (class, path) = match (event.kind, self.y(event.peer.0)) {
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
        let bottom = self.lanes_top() + PEER_ROW * self.lanes.len() as f64;
        let label = "The operations and messages that led to the violation";
        f.write_str(r#"<div class="wide">"#)?;
        write!(f, r#"<svg viewBox="0 0 {WIDTH} {}" role="img" aria-label="{label}">"#, bottom + 22.0)?;
        let lanes = || self.lanes.iter().filter_map(|&peer| Some((peer, self.y(peer)?)));
        for (peer, y) in lanes() {
            write!(f, r#"<path class="lane" data-peer="{peer}" d="M{LEFT} {y:.1}H{RIGHT}"/>"#)?;
        }
        let (mut free, mut later) = (f64::MAX, String::new());
        for &(time, x) in self.times.iter().rev() {
            if x < free && format_time(time) != later {
                let (y, time) = (bottom + 18.0, format_time(time));
                write!(f, r#"<path class="axis" d="M{x:.1} {}v4"/>"#, bottom + 3.0)?;
                write!(f, r#"<text x="{x:.1}" y="{y}" text-anchor="middle">{time}</text>"#)?;
                (free, later) = (x - TICK_GAP, time);
            }
        }
        self.fault_lines(f, bottom)?;
        // Draw the most relevant and most recent messages first, so that their labels take priority.
        let (mut messages, mut labels) = (Vec::from_iter(self.evidence.messages.values()), Vec::new());
        messages.sort_by_key(|it| (self.evidence.is_decisive(it), it.operation.is_some(), it.sent.time));
        messages.iter().rev().try_for_each(|message| self.message(f, message, &mut labels))?;
        self.operations(f)?;
        self.marks(f)?;
        lanes().try_for_each(|(peer, y)| row_label(f, &self.name(peer), y + 4.0))?;
        f.write_str("</svg></div>")?;
        self.legend(f)
    }
}

fn row_label(f: &mut fmt::Formatter<'_>, text: &str, y: f64) -> fmt::Result {
    write!(
        f,
        r#"<text class="row-label" x="{}" y="{y:.1}" text-anchor="end">{}</text>"#,
        LEFT - 4.0,
        xml(&fit(text, LEFT - 4.0))
    )
}

fn width_of(text: &str) -> f64 {
    LETTER * text.chars().count() as f64
}

/// Truncates a text with an ellipsis so that it fits in `width`.
fn fit(text: &str, width: f64) -> String {
    let letters = (width / LETTER) as usize;
    if width_of(text) <= width {
        text.into()
    } else {
        text.chars().take(letters.saturating_sub(1)).chain(['…']).take(letters).collect()
    }
}

/// Returns the name of a message, or for data of TCP its words, such as a statement. `text` has escapes such as `\x00`.
fn label_of(name: &str, text: &str) -> String {
    let ("TCP data", Some((data, _))) = (name, text.rsplit_once(" (TCP ")) else { return name.into() };
    let data = data.rsplit_once("\"… (").map_or(data, |(beginning, _)| beginning);
    let mut words = Vec::new();
    for (index, piece) in data.trim_start_matches("b\"").split('\\').enumerate() {
        let escape_length = if index == 0 {
            0
        } else if piece.starts_with('x') {
            3
        } else {
            1
        };
        let word = piece.get(escape_length..).unwrap_or_default().trim_matches(['`', '"']);
        // Shorter pieces are mostly tags. Redis's lengths begin with a sign.
        if word.len() >= 3 && !word.starts_with(['*', '$']) {
            words.push(word);
        }
    }
    if words.is_empty() { name.into() } else { words.join(" ") }
}

#[test]
fn data_is_labelled_with_its_words() {
    let label = |text| label_of("TCP data", text);
    assert_eq!(label(r"`*2\r\n$3\r\nGET\r\n$7\r\nprice:1\r\n` (TCP 1→2)"), "GET price:1");
    assert_eq!(label(r#"b"Q\x00\x00\x00\x0bCOMMIT\x00" (TCP 1→2)"#), "COMMIT");
    assert_eq!(label(r#"b"\x00\xff"… (94 bytes) (TCP 1→2)"#), "TCP data");
    assert_eq!(label_of("Vote", "Vote { term: 1 }"), "Vote");
}
