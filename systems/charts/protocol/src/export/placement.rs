//! Places sibling states and routes the edges between them with dagre's algorithm (Gansner, Koutsofios, North, Vo: "A
//! technique for drawing directed graphs", 1993).

use dugong::graphlib::{Graph, GraphOptions};
use dugong::{EdgeLabel, GraphLabel, NodeLabel, Point};

use super::SvgError;
use super::layout::{Area, Edge, Frame, LINE, Piece, Shape, size};
use super::outline::Outline;

/// Sibling states: the children of a state or of one of its regions, or the top-level states.
#[derive(Clone, Copy)]
pub(super) struct Group<'a, 'b> {
    pub(super) outline: &'b Outline<'a>,
    pub(super) of: Option<usize>,
    pub(super) region: Option<&'b str>,
}

/// An edge endpoint as `(sibling, state)`, where `sibling` is the group member that is or contains `state`. `None` is
/// the initial pseudostate.
type End = Option<(usize, usize)>;

/// An edge that is routed within a group.
struct Link<'a> {
    from: End,
    to: End,
    label: &'a str,
}

type LayoutGraph = Graph<NodeLabel, EdgeLabel, GraphLabel>;

impl Group<'_, '_> {
    /// Places the group's states and routes the edges between them.
    pub(super) fn arrange(
        self,
        edges: &[(usize, usize, String)],
        states: Vec<(usize, Piece)>,
    ) -> Result<Piece, SvgError> {
        let links = self.links(edges);
        let mut graph = Graph::new(GraphOptions { multigraph: true, ..GraphOptions::default() });
        graph.set_graph(GraphLabel { nodesep: 1.5 * LINE, ranksep: 1.5 * LINE, ..GraphLabel::default() });
        let mut node =
            |name, width, height| _ = graph.set_node(name, NodeLabel { width, height, ..NodeLabel::default() });
        if links.iter().any(|link| link.from.is_none() || link.to.is_none()) {
            node(name(None), LINE / 2.0, LINE / 2.0);
        }
        states.iter().for_each(|(state, piece)| node(name(Some((*state, 0))), piece.width, piece.height));
        for (nth, link) in links.iter().enumerate() {
            let (width, height) = size(&[link.label.to_string()]);
            let label = EdgeLabel { width, height, weight: 1.0, ..EdgeLabel::default() };
            graph.set_edge_named(name(link.from), name(link.to), Some(nth.to_string()), Some(label));
        }
        dugong::layout(&mut graph).map_err(|error| SvgError(error.to_string()))?;
        Ok(gather(&graph, &links, states))
    }

    /// Returns this group's edges: those between different siblings, self-loops, and those from or to the parent.
    fn links<'a>(self, edges: &'a [(usize, usize, String)]) -> Vec<Link<'a>> {
        let end = |state: usize| self.outline.part(state, self.of, self.region).map(|part| (part, state));
        let initial_state = match self.of {
            Some(of) => self.outline.initial_state(of, self.region),
            None => self.outline.find(&self.outline.chart.initial),
        };
        let first = initial_state.map(|initial_state| Link { from: None, to: end(initial_state), label: "" });
        let mut links: Vec<Link<'_>> = first.into_iter().filter(|link| link.to.is_some()).collect();
        for (from, to, label) in edges {
            let link = Link { from: end(*from), to: end(*to), label };
            let is_here = match (link.from, link.to) {
                (Some((part, _)), Some((other, _))) => part != other || (part == *from && part == *to),
                (None, Some(_)) => self.of == Some(*from),
                (Some(_), None) => self.of == Some(*to),
                (None, None) => false,
            };
            if is_here {
                links.push(link);
            }
        }
        links
    }
}

fn name(end: End) -> String {
    end.map_or_else(|| "begin".into(), |(part, _)| format!("s{part}"))
}

/// Combines the states' drawings at their computed positions, and adds the edges.
fn gather(graph: &LayoutGraph, links: &[Link<'_>], states: Vec<(usize, Piece)>) -> Piece {
    let mut all = Piece::default();
    if let Some(area) = area_of(graph, &name(None)) {
        all.frames.push(Frame { area, shape: Shape::Point, text: Vec::new(), state: None });
    }
    for (state, piece) in states {
        if let Some(Area { x, y, width, height }) = area_of(graph, &name(Some((state, 0)))) {
            all.put(piece, x - width / 2.0, y - height / 2.0);
        }
    }
    for (nth, link) in links.iter().enumerate() {
        let Some(edge) = graph.edge(&name(link.from), &name(link.to), Some(&nth.to_string())) else { continue };
        let mut points: Vec<_> = edge.points.iter().map(|Point { x, y }| (*x, *y)).collect();
        for end in [link.from, link.to] {
            // The layout graph has only the siblings, so an edge that ends at a nested state must be extended to it.
            if let Some(area) = end.filter(|(part, state)| part != state).and_then(|(_, state)| all.area(state)) {
                extend_to(&mut points, area);
            }
            points.reverse();
        }
        // An edge without a label has no label position.
        let at = edge.x.zip(edge.y).or(points.first().copied()).unwrap_or_default();
        all.edges.push(Edge { points, label: link.label.into(), at });
    }
    fit(all)
}

fn area_of(graph: &LayoutGraph, node: &str) -> Option<Area> {
    let node = graph.node(node)?;
    Some(Area { x: node.x?, y: node.y?, width: node.width, height: node.height })
}

/// Prepends a segment from the border of `area` to the line's first point.
fn extend_to(points: &mut Vec<(f64, f64)>, area: Area) {
    let Some(&(x, y)) = points.first() else { return };
    let (dx, dy) = (x - area.x, y - area.y);
    let share = (area.width / 2.0 / dx.abs()).min(area.height / 2.0 / dy.abs()).min(1.0);
    points.insert(0, (area.x + share * dx, area.y + share * dy));
}

/// Moves a drawing to the origin and computes its size.
fn fit(piece: Piece) -> Piece {
    let mut corners = Vec::new();
    let mut corner = |x: f64, y: f64, width: f64, height: f64| {
        corners.push((x - width / 2.0, y - height / 2.0));
        corners.push((x + width / 2.0, y + height / 2.0));
    };
    piece.frames.iter().for_each(|Frame { area, .. }| corner(area.x, area.y, area.width, area.height));
    for edge in &piece.edges {
        let (width, height) = size(std::slice::from_ref(&edge.label));
        corner(edge.at.0, edge.at.1, width, height);
        edge.points.iter().for_each(|(x, y)| corner(*x, *y, 0.0, 0.0));
    }
    let least = corners.iter().copied().reduce(|(x, y), (px, py)| (x.min(px), y.min(py))).unwrap_or_default();
    let most = corners.iter().copied().reduce(|(x, y), (px, py)| (x.max(px), y.max(py))).unwrap_or_default();
    let mut fitted = Piece { width: most.0 - least.0, height: most.1 - least.1, ..Piece::default() };
    fitted.put(piece, -least.0, -least.1);
    fitted
}
