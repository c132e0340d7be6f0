//! Lays out a whole chart. States are [arranged](super::arrange) from the innermost level outwards, and a compound
//! state is a single box at its parent's level.

use rumormill_core::chart::{Chart, State};

use super::SvgError;
use super::outline::{Outline, Part};
use super::placement::Group;

/// The height of a line of text, in pixels.
pub(super) const LINE: f64 = 20.0;

/// The assumed width of a character in pixels, large enough for a wide font.
const LETTER: f64 = 8.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    State,
    Final,
    /// A compound state.
    Outer,
    Region,
    /// An initial pseudostate.
    Point,
}

/// A rectangle given by its center, in pixels.
#[derive(Clone, Copy, Debug)]
pub(super) struct Area {
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) width: f64,
    pub(super) height: f64,
}

/// A positioned box with its lines of text.
pub(super) struct Frame {
    pub(super) area: Area,
    pub(super) shape: Shape,
    pub(super) text: Vec<String>,
    pub(super) state: Option<usize>,
}

/// A line between two states, and the center of its label.
pub(super) struct Edge {
    pub(super) points: Vec<(f64, f64)>,
    pub(super) label: String,
    pub(super) at: (f64, f64),
}

/// The boxes and edges of a laid-out chart, or of a part of one.
#[derive(Default)]
pub(super) struct Piece {
    pub(super) width: f64,
    pub(super) height: f64,
    /// The boxes, outermost first.
    pub(super) frames: Vec<Frame>,
    pub(super) edges: Vec<Edge>,
}

#[derive(Default)]
struct Open {
    /// The state's regions that are already laid out.
    regions: Vec<Piece>,
    /// The substates of the current region that are already laid out.
    states: Vec<(usize, Piece)>,
}

pub(super) fn lay_out(chart: &Chart) -> Result<Piece, SvgError> {
    let outline = Outline::new(chart);
    let edges = outline.edges();
    let mut open = vec![Open::default()];
    for part in outline.parts() {
        match part {
            Part::State(_) => open.push(Open::default()),
            Part::Region(..) => {}
            Part::RegionEnd(number, region) => {
                let Some(Open { regions, states }) = open.last_mut() else { continue };
                let group = Group { outline: &outline, of: Some(number), region };
                let piece = group.arrange(&edges, std::mem::take(states))?;
                regions.push(match region {
                    Some(name) => surround(Shape::Region, None, vec![name.into()], vec![piece]),
                    None => piece,
                });
            }
            Part::StateEnd(number) => {
                let Open { regions, .. } = open.pop().unwrap_or_default();
                let state = outline.state(number);
                let shape = match regions.as_slice() {
                    [] if state.is_final => Shape::Final,
                    [] => Shape::State,
                    _ => Shape::Outer,
                };
                let piece = surround(shape, Some(number), text(state), regions);
                if let Some(around) = open.last_mut() {
                    around.states.push((number, piece));
                }
            }
        }
    }
    let Open { states, .. } = open.pop().unwrap_or_default();
    Group { outline: &outline, of: None, region: None }.arrange(&edges, states)
}

/// Places the `inner` drawings side by side, in a frame with a caption.
fn surround(shape: Shape, state: Option<usize>, text: Vec<String>, inner: Vec<Piece>) -> Piece {
    let (text_width, text_height) = size(&text);
    let space = if inner.is_empty() { 0.0 } else { LINE / 2.0 };
    let inner_width = inner.iter().map(|piece| piece.width + space).sum::<f64>() + space;
    let inner_height = inner.iter().map(|piece| piece.height + space).fold(0.0, f64::max);
    let width = inner_width.max(text_width + LINE);
    let height = text_height + LINE / 2.0 + inner_height;
    let area = Area { x: width / 2.0, y: height / 2.0, width, height };
    let mut piece = Piece { width, height, frames: vec![Frame { area, shape, text, state }], edges: Vec::new() };
    let mut left = (width - inner_width) / 2.0 + space;
    for inner in inner {
        let step = inner.width + space;
        piece.put(inner, left, text_height + LINE / 2.0);
        left += step;
    }
    piece
}

impl Piece {
    /// Copies the boxes and edges of `inner` into this drawing, offset by `(left, top)`.
    pub(super) fn put(&mut self, inner: Piece, left: f64, top: f64) {
        let moved = |(x, y): (f64, f64)| (x + left, y + top);
        self.frames.extend(inner.frames.into_iter().map(|frame| {
            let (x, y) = moved((frame.area.x, frame.area.y));
            Frame { area: Area { x, y, ..frame.area }, ..frame }
        }));
        self.edges.extend(inner.edges.into_iter().map(|edge| {
            let points = edge.points.into_iter().map(moved).collect();
            Edge { points, at: moved(edge.at), ..edge }
        }));
    }

    pub(super) fn area(&self, state: usize) -> Option<Area> {
        self.frames.iter().find(|frame| frame.state == Some(state)).map(|frame| frame.area)
    }
}

/// Returns a state's caption: its name and internal transitions.
fn text(state: &State) -> Vec<String> {
    std::iter::once(state.name.to_string()).chain(state.hooks.iter().map(|hook| format!("{hook} /"))).collect()
}

/// Returns the width and height of lines of text, in pixels.
pub(super) fn size(lines: &[String]) -> (f64, f64) {
    let widest = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
    if widest == 0 { (0.0, 0.0) } else { (widest as f64 * LETTER, lines.len() as f64 * LINE) }
}
