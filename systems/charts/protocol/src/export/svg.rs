//! Renders a [layout](super::layout) as SVG.

use std::fmt::{self, Display, Write as _};

use rumormill_core::escape;

use super::layout::{Area, Frame, LINE, Piece, Shape};

pub(super) struct Svg(pub(super) Piece);

/// The margin, in pixels.
const MARGIN: f64 = 10.0;

const ARROWHEAD: &str = "<defs><marker id=\"tip\" viewBox=\"0 0 8 8\" refX=\"8\" refY=\"4\" markerWidth=\"8\" markerHeight=\"8\" \
    orient=\"auto\"><path d=\"M0 0 8 4 0 8z\"/></marker></defs>";

impl Display for Svg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (width, height) = (self.0.width + 2.0 * MARGIN, self.0.height + 2.0 * MARGIN);
        write!(f, "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width:.0}\" height=\"{height:.0}\"")?;
        write!(f, " viewBox=\"-{MARGIN} -{MARGIN} {width:.0} {height:.0}\"")?;
        writeln!(f, " font-family=\"sans-serif\" font-size=\"14\" text-anchor=\"middle\">\n{ARROWHEAD}")?;
        writeln!(f, "<rect x=\"-{MARGIN}\" y=\"-{MARGIN}\" width=\"100%\" height=\"100%\" fill=\"#fff\"/>")?;
        self.0.frames.iter().try_for_each(|frame| write_frame(f, frame))?;
        for edge in &self.0.edges {
            writeln!(
                f,
                "<path d=\"{}\" fill=\"none\" stroke=\"#333\" marker-end=\"url(#tip)\"/>",
                curve(&edge.points)
            )?;
        }
        for edge in self.0.edges.iter().filter(|edge| !edge.label.is_empty()) {
            let ((x, y), about) =
                (edge.at, "font-size=\"12\" stroke=\"#fff\" stroke-width=\"4\" paint-order=\"stroke\"");
            writeln!(f, "<text x=\"{x:.1}\" y=\"{:.1}\" {about}>{}</text>", y + 4.0, escape::xml(&edge.label))?;
        }
        writeln!(f, "</svg>")
    }
}

fn write_frame(f: &mut fmt::Formatter<'_>, frame: &Frame) -> fmt::Result {
    let Frame { area: Area { x, y, width, height }, shape, text, .. } = frame;
    let (left, top) = (x - width / 2.0, y - height / 2.0);
    let rect = |inset: f64| {
        let (width, height) = (width - 2.0 * inset, height - 2.0 * inset);
        format!("<rect x=\"{:.1}\" y=\"{:.1}\" width=\"{width:.1}\" height=\"{height:.1}\"", left + inset, top + inset)
    };
    let first = match shape {
        Shape::Point => return writeln!(f, "<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"4\"/>"),
        Shape::Outer | Shape::Region => {
            let dashes = if *shape == Shape::Region { " stroke-dasharray=\"4 4\"" } else { "" };
            writeln!(f, "{} rx=\"8\" fill=\"#000\" fill-opacity=\"0.03\" stroke=\"#777\"{dashes}/>", rect(0.0))?;
            top + 15.0
        }
        Shape::State | Shape::Final => {
            writeln!(f, "{} rx=\"8\" fill=\"#fff\" stroke=\"#333\"/>", rect(0.0))?;
            if *shape == Shape::Final {
                writeln!(f, "{} rx=\"6\" fill=\"none\" stroke=\"#333\"/>", rect(3.0))?;
            }
            y - (text.len() as f64 - 1.0) * LINE / 2.0 + 5.0
        }
    };
    for (nth, line) in text.iter().enumerate() {
        let about = if nth == 0 { "" } else { " fill=\"#777\"" };
        writeln!(f, "<text x=\"{x:.1}\" y=\"{:.1}\"{about}>{}</text>", first + nth as f64 * LINE, escape::xml(line))?;
    }
    Ok(())
}

/// Returns the path of a smooth curve from the first point to the last.
fn curve(points: &[(f64, f64)]) -> String {
    let mut path = String::new();
    let [(x, y), inner @ .., (last_x, last_y)] = points else { return path };
    let _ = write!(path, "M{x:.1} {y:.1}");
    for (nth, (x, y)) in inner.iter().enumerate() {
        // Each curve segment ends midway between two points, so that the path has no corners.
        let (next_x, next_y) =
            inner.get(nth + 1).map_or((*last_x, *last_y), |(nx, ny)| ((x + nx) / 2.0, (y + ny) / 2.0));
        let _ = write!(path, " Q{x:.1} {y:.1} {next_x:.1} {next_y:.1}");
    }
    if inner.is_empty() {
        let _ = write!(path, " L{last_x:.1} {last_y:.1}");
    }
    path
}
