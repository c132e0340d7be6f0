//! A chart's state hierarchy, in the order in which exporters write it.

use std::collections::BTreeMap;

use rumormill_core::chart::{Chart, Entry, State};

/// The states of a chart, which know their neighbors. It is as good as the structure that it is made from: a state whose parent
/// is not there, or that lies in itself, lies in none.
pub(super) struct Outline<'a> {
    pub(super) chart: &'a Chart,
    /// The states of each name; of two with one name, the first.
    numbers: BTreeMap<&'a str, usize>,
    /// For each state those directly in it.
    inner: Vec<Vec<usize>>,
}

/// A place on the way through the outline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part<'a> {
    /// A state begins.
    State(usize),
    /// A region of this state begins; without a name it has the states that lie in none.
    Region(usize, Option<&'a str>),
    /// The same is over.
    RegionEnd(usize, Option<&'a str>),
    /// The state is over.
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

    /// The state of this name.
    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.numbers.get(name).copied()
    }

    pub(super) fn parent(&self, number: usize) -> Option<usize> {
        self.state(number).parent.as_deref().and_then(|parent| self.find(parent))
    }

    /// A state and all around it, from the inside out.
    fn around(&self, number: usize) -> impl Iterator<Item = usize> {
        // A state that lies in itself has no outermost one.
        std::iter::successors(Some(number), |&at| self.parent(at)).take(self.chart.states.len())
    }

    /// Does a state lie in another, or is it the same?
    pub(super) fn is_in(&self, number: usize, outer: usize) -> bool {
        self.around(number).any(|at| at == outer)
    }

    /// The state directly in a state, or in none, in which this one lies, or which it is; when that is in this region.
    pub(super) fn part(&self, number: usize, of: Option<usize>, region: Option<&str>) -> Option<usize> {
        let part = self.around(number).find(|&at| self.parent(at) == of)?;
        (of.is_none() || self.state(part).region.as_deref() == region).then_some(part)
    }

    pub(super) fn has_inner(&self, number: usize) -> bool {
        !self.inner[number].is_empty()
    }

    /// The regions of a state, those with names after the states that lie in none.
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

    /// The state in a region of a state, or in none, in which that begins.
    pub(super) fn begins(&self, number: usize, region: Option<&str>) -> Option<usize> {
        let initial = self.state(number).initial.iter().filter_map(|name| self.find(name));
        initial.filter(|at| *at != number).find(|at| self.part(*at, Some(number), region).is_some())
    }

    /// All states from the outside in, each once.
    pub(super) fn parts(&self) -> Vec<Part<'a>> {
        let mut seen = vec![false; self.chart.states.len()];
        let mut parts = Vec::new();
        let roots = (0..seen.len()).filter(|&number| self.parent(number).is_none());
        // Those that lie in themselves come last: no way leads to them from the outside.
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

    /// The ways from state to state, each with all that it follows on.
    pub(super) fn ways(&self) -> Vec<(usize, usize, String)> {
        let mut ways: Vec<(usize, usize, String)> = Vec::new();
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
            let nth = *known.entry((from, to)).or_insert(ways.len());
            match ways.get_mut(nth) {
                Some((.., labels)) => {
                    if !label.is_empty() && !labels.split(", ").any(|known| known == label) {
                        labels.push_str(if labels.is_empty() { "" } else { ", " });
                        labels.push_str(&label);
                    }
                }
                None => ways.push((from, to, label)),
            }
        }
        ways
    }
}
