//! A chart's state hierarchy, in the order in which exporters write it.

use std::collections::BTreeMap;

use rumormill_core::chart::{Chart, Entry, State};

/// A chart's state tree. It tolerates malformed input: a state whose parent is missing, or that is its own ancestor, is
/// treated as a top-level state.
pub(super) struct Outline<'a> {
    pub(super) chart: &'a Chart,
    /// The index of each state by name. A duplicate name maps to its first state.
    numbers: BTreeMap<&'a str, usize>,
    /// The children of each state.
    inner: Vec<Vec<usize>>,
}

/// A step of a depth-first traversal of the outline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part<'a> {
    State(usize),
    /// The start of one of a state's regions. The unnamed region (`None`) holds the state's ordinary substates.
    Region(usize, Option<&'a str>),
    RegionEnd(usize, Option<&'a str>),
    StateEnd(usize),
}

impl<'a> Outline<'a> {
    pub(super) fn new(chart: &'a Chart) -> Self {
        let mut numbers = BTreeMap::new();
        for (number, state) in chart.states.iter().enumerate() {
            numbers.entry(&*state.name).or_insert(number);
        }
        let mut inner = vec![Vec::new(); chart.states.len()];
        for (number, state) in chart.states.iter().enumerate() {
            if let Some(&parent) = state.parent.as_deref().and_then(|parent| numbers.get(parent)) {
                inner[parent].push(number);
            }
        }
        Self { chart, numbers, inner }
    }

    pub(super) fn state(&self, number: usize) -> &'a State {
        &self.chart.states[number]
    }

    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.numbers.get(name).copied()
    }

    pub(super) fn parent(&self, number: usize) -> Option<usize> {
        self.state(number).parent.as_deref().and_then(|parent| self.find(parent))
    }

    /// Returns a state and its ancestors, innermost first.
    fn ancestors(&self, number: usize) -> impl Iterator<Item = usize> {
        // The limit ends the iteration if the parents form a cycle.
        std::iter::successors(Some(number), |&at| self.parent(at)).take(self.chart.states.len())
    }

    /// Whether a state is `outer` or a descendant of it.
    pub(super) fn is_in(&self, number: usize, outer: usize) -> bool {
        self.ancestors(number).any(|at| at == outer)
    }

    /// Returns the child of `of` that is state `number` or one of its ancestors, provided that the child is in
    /// `region`. If `of` is `None`, returns the top-level ancestor.
    pub(super) fn part(&self, number: usize, of: Option<usize>, region: Option<&str>) -> Option<usize> {
        let part = self.ancestors(number).find(|&at| self.parent(at) == of)?;
        (of.is_none() || self.state(part).region.as_deref() == region).then_some(part)
    }

    pub(super) fn has_inner(&self, number: usize) -> bool {
        !self.inner[number].is_empty()
    }

    /// Returns a state's regions, starting with the unnamed region that holds its ordinary substates.
    pub(super) fn regions(&self, number: usize) -> Vec<Option<&'a str>> {
        let mut regions = Vec::new();
        for &inner in &self.inner[number] {
            let region = self.state(inner).region.as_deref();
            if !regions.contains(&region) {
                regions.push(region);
            }
        }
        regions.sort_by_key(Option::is_some);
        regions
    }

    /// Returns the initial state of one of a state's regions.
    pub(super) fn initial_state(&self, number: usize, region: Option<&str>) -> Option<usize> {
        let initial = self.state(number).initial.iter().filter_map(|name| self.find(name));
        initial.filter(|at| *at != number).find(|at| self.part(*at, Some(number), region).is_some())
    }

    /// Traverses all states depth first, each once.
    pub(super) fn parts(&self) -> Vec<Part<'a>> {
        let mut seen = vec![false; self.chart.states.len()];
        let mut parts = Vec::new();
        let roots = (0..seen.len()).filter(|&number| self.parent(number).is_none());
        // States whose parent links form a cycle are unreachable from the roots, so visit them last.
        for root in roots.chain(0..seen.len()) {
            let mut ahead = vec![Part::State(root)];
            while let Some(part) = ahead.pop() {
                match part {
                    Part::State(number) => {
                        if std::mem::replace(&mut seen[number], true) {
                            continue;
                        }
                        ahead.push(Part::StateEnd(number));
                        ahead.extend(self.regions(number).into_iter().rev().map(|region| Part::Region(number, region)));
                    }
                    Part::Region(number, region) => {
                        ahead.push(Part::RegionEnd(number, region));
                        let inner = self.inner[number].iter().rev();
                        let inner = inner.filter(|&&inner| self.state(inner).region.as_deref() == region);
                        ahead.extend(inner.map(|&inner| Part::State(inner)));
                    }
                    Part::RegionEnd(..) | Part::StateEnd(_) => {}
                }
                parts.push(part);
            }
        }
        parts
    }

    /// Returns one edge per connected pair of states, labelled with all its triggers.
    pub(super) fn edges(&self) -> Vec<(usize, usize, String)> {
        let mut edges: Vec<(usize, usize, String)> = Vec::new();
        let mut known = BTreeMap::new();
        for transition in &self.chart.transitions {
            let Some((from, to)) = self.find(&transition.from).zip(self.find(&transition.to)) else { continue };
            let guard = if transition.is_guarded { " [...]" } else { "" };
            let history = match transition.entry {
                Entry::Initial => "",
                Entry::ShallowHistory => " (H)",
                Entry::DeepHistory => " (H*)",
            };
            let label = format!("{}{guard}{history}", transition.trigger);
            let nth = *known.entry((from, to)).or_insert(edges.len());
            match edges.get_mut(nth) {
                Some((.., labels)) => {
                    if !label.is_empty() && !labels.split(", ").any(|known| known == label) {
                        labels.push_str(if labels.is_empty() { "" } else { ", " });
                        labels.push_str(&label);
                    }
                }
                None => edges.push((from, to, label)),
            }
        }
        edges
    }
}
