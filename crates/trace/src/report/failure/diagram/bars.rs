//! Draws operations as bars, one row per client, with their linearization points and the intermediate states.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rumormill_core::Instant;

use super::super::select::{Evidence, Linearization};
use super::super::{format_operation, format_time};
use super::{BAR_HEIGHT, BAR_ROW, Diagram, LABEL_MAX, LEFT, RIGHT, WIDTH, fit, row_label, width_of};
use crate::Operation;
use crate::export::xml;

/// The y-coordinate of the first row.
const TOP: f64 = 4.0;
/// The offset of the text baseline from the top of a row.
const BASELINE: f64 = 13.5;

/// The padding around a label, which is also the unscaled distance between two events.
const GAP: f64 = 8.0;

pub(super) struct Bar<'a> {
    pub operation: &'a Operation,
    /// The index of the bar's operation in [`Evidence::drawn_operations`].
    pub index: usize,
    pub y: f64,
    left: f64,
    right: f64,
    label: String,
    label_left: f64,
}

/// Returns a bar's label. Omits the key if the state row shows it. For a transaction, shows only the result.
fn label(evidence: &Evidence, operation: &Operation) -> String {
    if let Some(steps) = operation.result.strip_prefix("ok ").filter(|_| operation.text.starts_with("txn ")) {
        return fit(&format!("#{} {}", operation.id, steps.replace('"', "")), 1.5 * LABEL_MAX);
    }
    let text = if evidence.linearization.is_some() { operation.split_key().1 } else { &operation.text };
    let text = fit(text, (LABEL_MAX - width_of(&operation.result) - 60.0).max(LABEL_MAX / 3.0));
    fit(&format_operation(&Operation { text, ..operation.clone() }), LABEL_MAX)
}

/// Assigns evenly spaced x-coordinates to times, widening the gaps where a bar needs room for its label.
pub(super) fn space(evidence: &Evidence, times: &BTreeSet<Instant>) -> Vec<(Instant, f64)> {
    let mut gaps: BTreeMap<Instant, f64> = times.iter().map(|&time| (time, GAP)).collect();
    for operation in evidence.drawn_operations().filter(|it| it.invoked.1 < it.last_event().1) {
        let span = operation.invoked.1..operation.last_event().1;
        let width: f64 = gaps.range(span.clone()).map(|(_, gap)| gap).sum();
        let factor = ((width_of(&label(evidence, operation)) + GAP) / width).max(1.0);
        gaps.range_mut(span).for_each(|(_, gap)| *gap *= factor);
    }
    let scale = (RIGHT - LEFT - 2.0 * GAP) / gaps.values().rev().skip(1).sum::<f64>().max(1.0);
    gaps.into_iter().scan(LEFT + GAP, |x, (time, gap)| Some((time, std::mem::replace(x, *x + gap * scale)))).collect()
}

impl<'a> Diagram<'a> {
    /// Gives each client a row, and more rows where its bars or their labels would overlap.
    pub(super) fn place_bars(&self) -> Vec<Bar<'a>> {
        let evidence = self.evidence;
        let mut operations: Vec<_> = evidence.drawn_operations().enumerate().collect();
        operations.sort_by_key(|(_, it)| (evidence.servers.get(&it.peer), it.peer, it.invoked.1));
        let mut rows = Vec::<(u64, f64)>::new();
        let place = |(index, operation): (usize, &'a Operation)| {
            let (left, label) = (self.x(operation.invoked.1), label(evidence, operation));
            let right = if operation.is_indeterminate() { RIGHT } else { self.x(operation.last_event().1) };
            let label_left = (left + GAP / 2.0).min(WIDTH - width_of(&label));
            let free = rows.iter().position(|&(peer, end)| peer == operation.peer && end < left.min(label_left));
            let row = free.unwrap_or(rows.len());
            rows.resize(rows.len().max(row + 1), (operation.peer, 0.0));
            rows[row].1 = right.max(label_left + width_of(&label));
            let y = TOP + BAR_ROW * (row + usize::from(evidence.linearization.is_some())) as f64;
            Bar { operation, index, y, left, right: right.max(left + 3.0), label, label_left }
        };
        operations.into_iter().map(place).collect()
    }

    pub(super) fn operations(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.evidence.linearization.iter().try_for_each(|linearization| self.states(f, linearization))?;
        let mut labelled = f64::MIN;
        for &Bar { operation, index, y, left, right, ref label, label_left } in &self.bars {
            if y > labelled {
                let (name, server) = (self.name(operation.peer), self.evidence.servers.get(&operation.peer));
                let text = server.map_or_else(|| format!("at {name}"), |&it| format!("{name} → {}", self.name(it)));
                row_label(f, &text, y + BASELINE)?;
                labelled = y;
            }
            let (open, event) = (if operation.is_indeterminate() { " open" } else { "" }, operation.last_event().0.0);
            write!(f, r#"<g class="operation {}{open}" data-event="{event}">"#, self.colour(Some(index)))?;
            let to = operation.completed.map(|(_, time)| format!(" to {}", format_time(time))).unwrap_or_default();
            write!(
                f,
                "<title>{}, from {}{to}</title>",
                xml(&format_operation(operation)),
                format_time(operation.invoked.1)
            )?;
            write!(f, r#"<rect x="{left:.1}" y="{y}" width="{:.1}" height="{BAR_HEIGHT}" rx="3"/>"#, right - left)?;
            write!(f, r#"<text x="{label_left:.1}" y="{}">{}</text></g>"#, y + BASELINE, xml(label))?;
        }
        Ok(())
    }

    /// Draws the row of the object's successive states, and connects it to each operation's linearization point.
    fn states(&self, f: &mut fmt::Formatter<'_>, linearization: &Linearization) -> fmt::Result {
        let Linearization { initial, points, stuck, .. } = linearization;
        let bar = |event| self.bars.iter().find(|bar| bar.operation.invoked.0 == event);
        let Some(last) = bar(stuck.invoked.0) else { return Ok(()) };
        let points: Vec<_> = points.iter().filter_map(|(event, state)| Some((bar(*event)?, state))).collect();
        let (mut states, mut x, top) = (vec![(LEFT, initial)], LEFT, TOP + BAR_HEIGHT);
        for (at, &(bar, state)) in points.iter().enumerate() {
            // Leave room for the later linearization points, each of which must lie within its operation's bar.
            let limit = points[at..].iter().map(|(later, _)| later.right).fold(last.right, f64::min);
            let sharing = points[at..].iter().filter(|(later, _)| later.left < limit).count();
            x = x.max(bar.left) + (limit - x.max(bar.left)) / (sharing + 1) as f64;
            write!(
                f,
                r#"<g class="point"><path d="M{x:.1} {top}V{0}"/><circle cx="{x:.1}" cy="{0}" r="3"/></g>"#,
                bar.y
            )?;
            states.push((x, state));
        }
        states.dedup_by_key(|(_, state)| *state);
        row_label(f, Some(stuck.split_key().0).filter(|key| !key.is_empty()).unwrap_or("state"), TOP + BASELINE)?;
        for (&(left, state), right) in states.iter().zip(states.iter().skip(1).map(|it| it.0).chain([last.right])) {
            write!(f, r#"<g class="model-state"><title>{}</title>"#, xml(state))?;
            write!(f, r#"<rect x="{left:.1}" y="{TOP}" width="{:.1}" height="{BAR_HEIGHT}"/>"#, right - left)?;
            let (x, y, text) = (left.midpoint(right), TOP + BASELINE, fit(state, right - left));
            write!(f, r#"<text x="{x:.1}" y="{y}" text-anchor="middle">{}</text></g>"#, xml(&text))?;
        }
        let (x, y) = (x.max(last.left).midpoint(last.right), last.y - 2.0);
        write!(f, r#"<g class="point culprit"><path d="M{x:.1} {top}V{y}"/>"#)?;
        write!(f, r#"<path class="here" d="M{x:.1} {}l5 5l-5 5l-5 -5z"/></g>"#, y - 5.0)
    }

    /// Writes the caption that explains the linearization.
    pub(super) fn legend(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(Linearization { initial, points, stuck, .. }) = &self.evidence.linearization else { return Ok(()) };
        write!(
            f,
            "<p class=\"linearization\"><span class=\"violated\">◆ {}</span> cannot be linearized. The dots are one valid \
             order up to its reply, and the top row is the state, which ends as <b>{}</b>.</p>",
            xml(&format_operation(stuck)),
            xml(points.last().map_or(initial, |(_, state)| state))
        )
    }
}
