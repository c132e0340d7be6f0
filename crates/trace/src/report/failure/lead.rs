//! Renders what a failure's section begins with: its sentence, the events that matter, and the curve of its cause.

use std::fmt;

use rumormill_core::explanation::{Explanation, Highlight, Share};

use super::{explanation, format_time};
use crate::export::xml;

/// The curve's size, and the room for its labels, in the units of its picture.
const WIDTH: f64 = 520.0;
const HEIGHT: f64 = 70.0;
const LEFT: f64 = 60.0;
const TOP: f64 = 10.0;
const BOTTOM: f64 = 22.0;

/// More moments than this get a label only at the ends and at the jump.
const LABELS_MAX: usize = 8;

/// Events of a higher rank are left to the list of steps.
const RANK_SHOWN: u8 = 6;

pub(super) fn headline(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    if story.headline.is_empty() {
        return Ok(());
    }
    writeln!(f, r#"<p class="headline"><b>Failed:</b> {}</p>"#, xml(&story.headline))
}

pub(super) fn events(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    // Release 0.1.3 has stored only lines.
    if story.events.is_empty() {
        return explanation::lines(f, &story.story);
    }
    f.write_str(r#"<table class="highlights">"#)?;
    for Highlight { time, who, text, rank, .. } in story.events.iter().filter(|event| event.rank <= RANK_SHOWN) {
        let class = if *rank == 0 { r#" class="essential""# } else { "" };
        write!(
            f,
            "<tr{class}><td><time>{}</time></td><th>{}</th><td>{}</td></tr>",
            format_time(*time),
            xml(who),
            xml(text)
        )?;
    }
    writeln!(f, "</table>")
}

/// Draws the moments evenly spaced, since those around the cause are nanoseconds apart.
pub(super) fn curve(f: &mut fmt::Formatter<'_>, story: &Explanation) -> fmt::Result {
    let shares = &story.curve;
    if shares.len() < 2 {
        return Ok(());
    }
    let x = |index: usize| LEFT + WIDTH * index as f64 / (shares.len() - 1) as f64;
    let y = |fraction: f64| TOP + HEIGHT * (1.0 - fraction);
    let rise = |index: &usize| shares[*index].fraction() - shares[index - 1].fraction();
    let steepest = (1..shares.len()).rev().max_by(|one, other| rise(one).total_cmp(&rise(other)));
    let jump = steepest.filter(|_| story.cause.is_some());
    let (width, height) = (WIDTH + 2.0 * LEFT, TOP + HEIGHT + BOTTOM);
    write!(
        f,
        r#"<figure class="curve"><svg viewBox="0 0 {width} {height}" role="img" aria-label="The curve of the cause">"#
    )?;
    for (fraction, label) in [(0.0, "none fail"), (1.0, "all fail")] {
        let y = y(fraction);
        write!(
            f,
            r#"<path class="rule" d="M{LEFT} {y}h{WIDTH}"/><text x="{}" y="{}" text-anchor="end">{label}</text>"#,
            LEFT - 8.0,
            y + 3.0
        )?;
    }
    let points = shares.iter().enumerate().map(|(index, share)| format!("{:.1},{:.1}", x(index), y(share.fraction())));
    write!(f, r#"<polyline points="{}"/>"#, Vec::from_iter(points).join(" "))?;
    for (index, share @ Share { time, failures, runs, .. }) in shares.iter().enumerate() {
        let (x, y, time) = (x(index), y(share.fraction()), format_time(*time));
        let class = if jump == Some(index) { r#" class="jump""# } else { "" };
        write!(
            f,
            r#"<g{class}><circle cx="{x:.1}" cy="{y:.1}" r="3.5"><title>{time}: {failures} of {runs} fail</title></circle>"#
        )?;
        let is_end = index == 0 || index == shares.len() - 1;
        let is_beside_jump = jump.is_some_and(|jump| jump.abs_diff(index) == 1);
        if shares.len() <= LABELS_MAX || jump == Some(index) || is_end && !is_beside_jump {
            write!(f, r#"<text x="{x:.1}" y="{}" text-anchor="middle">{time}</text>"#, height - 4.0)?;
        }
        f.write_str("</g>")?;
    }
    let caption = "How many runs still fail if they branch off at a moment, with another timing and no further faults. \
                   The moments are not to scale.";
    writeln!(f, "</svg><figcaption>{caption}</figcaption></figure>")
}
