//! A validated statechart, and its builder.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rumormill_core::chart::Entry;

use crate::Event;
use crate::flat::Function;
use crate::state::{Action, Guard, Reaction, State};
use crate::validation::ChartError;

/// A state's number in its chart.
pub(crate) type Id = u16;

/// The most states of a chart.
pub(crate) const STATES_MAX: usize = 1 << 15;

/// What a state does with a signal, when its guard holds.
pub(crate) struct Rule<D, P> {
    pub(crate) guard: Option<Guard<D, P>>,
    pub(crate) reaction: Option<Reaction<D, P>>,
    pub(crate) target: Option<Target>,
}

/// Where a transition leads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    pub(crate) id: Id,
    pub(crate) way: Entry,
}

impl From<Id> for Target {
    fn from(id: Id) -> Self {
        Self { id, way: Entry::Initial }
    }
}

/// A state that knows its neighbors.
pub(crate) struct Node<D, P> {
    pub(crate) name: &'static str,
    pub(crate) parent: Option<Id>,
    pub(crate) initial: Option<Id>,
    pub(crate) enter: Option<Action<D, P>>,
    pub(crate) exit: Option<Action<D, P>>,
    pub(crate) regions: Vec<Chart<D, P>>,
    pub(crate) ends: Option<fn(&'static str) -> Event<P>>,
    /// Does a transition go back to where it was left?
    pub(crate) is_gone_back_to: bool,
    /// For each signal the first rule that counts, in their order.
    pub(crate) rules: Vec<(&'static str, Vec<Rule<D, P>>)>,
    /// What it does with all other events.
    pub(crate) function: Option<Function<D, P, Id>>,
    /// For each signal that it or a state around it does something with, the first one that does, and which of its rules.
    pub(crate) heard: Vec<(&'static str, Id, usize)>,
}

impl<D, P> Node<D, P> {
    /// Where its rules and its function lead.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Id> {
        let rules = self.rules.iter().flat_map(|(_, rules)| rules).filter_map(|rule| rule.target).map(|to| to.id);
        rules.chain(self.function.iter().flat_map(|function| &function.targets).copied())
    }
}

/// A statechart over data of type `D`, whose events carry a `P`.
///
/// A clone is the same chart: machines share it.
pub struct Chart<D, P = ()> {
    pub(crate) name: &'static str,
    pub(crate) nodes: Arc<[Node<D, P>]>,
    pub(crate) start: Id,
    /// Is it a part of a state?
    pub(crate) is_region: bool,
    /// Has it states that are functions? Only they know what they do something with.
    pub(crate) has_functions: bool,
}

impl<D, P> Clone for Chart<D, P> {
    fn clone(&self) -> Self {
        Self { nodes: Arc::clone(&self.nodes), ..*self }
    }
}

/// A chart that is being declared.
pub struct Builder<D, P = ()> {
    name: &'static str,
    states: Vec<State<D, P>>,
}

impl<D, P> Chart<D, P> {
    /// Begins to declare a chart.
    #[must_use]
    pub const fn build(name: &'static str) -> Builder<D, P> {
        Builder { name, states: Vec::new() }
    }

    /// What it is called.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }

    pub(crate) fn ids(&self) -> impl DoubleEndedIterator<Item = Id> + use<D, P> {
        0..self.nodes.len() as Id
    }

    pub(crate) fn node(&self, id: Id) -> &Node<D, P> {
        &self.nodes[usize::from(id)]
    }

    /// The state that it lies in.
    pub(crate) fn parent(&self, id: Id) -> Option<Id> {
        self.node(id).parent
    }

    /// A state and all around it, from the inside out.
    pub(crate) fn around(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |&id| self.parent(id))
    }

    /// Does a state lie in another?
    pub(crate) fn is_within(&self, id: Id, outer: Id) -> bool {
        self.around(id).skip(1).any(|id| id == outer)
    }

    /// The signals that a machine does something with in some state, in the order of their names. What a state's
    /// [function](State::handle) does something with, only that knows.
    #[must_use]
    pub fn signals(&self) -> Vec<&'static str> {
        let regions = self.nodes.iter().flat_map(|node| &node.regions).flat_map(Self::signals);
        let own = self.nodes.iter().flat_map(|node| node.rules.iter().map(|(name, _)| *name));
        let mut signals: Vec<_> = own.chain(regions).collect();
        signals.sort_unstable();
        signals.dedup();
        signals
    }
}

impl<D, P> Builder<D, P> {
    /// The same with one more state, in any order.
    #[must_use]
    pub fn state(mut self, state: State<D, P>) -> Self {
        self.states.push(state);
        self
    }

    /// The chart, whose machines begin in this state.
    ///
    /// # Errors
    /// When its states do not fit together, or nothing leads to one of them.
    pub fn begin(self, start: &'static str) -> Result<Chart<D, P>, ChartError> {
        if self.states.len() > STATES_MAX {
            return Err(ChartError::Many);
        }
        let mut ids = BTreeMap::new();
        for (id, state) in self.states.iter().enumerate() {
            if ids.insert(state.name, id as Id).is_some() {
                return Err(ChartError::Twice(state.name));
            }
        }
        let find = |missing, by| ids.get(missing).copied().ok_or(ChartError::Missing { missing, by });
        let start = find(start, self.name)?;
        let node = |state| resolve(state, &find);
        let mut nodes = self.states.into_iter().map(node).collect::<Result<Vec<_>, _>>()?;
        let targets = nodes.iter().flat_map(|node| &node.rules).flat_map(|(_, rules)| rules).filter_map(|it| it.target);
        let back: Vec<Id> = targets.filter(|target| target.way != Entry::Initial).map(|target| target.id).collect();
        back.into_iter().for_each(|id| nodes[usize::from(id)].is_gone_back_to = true);
        let has_functions = nodes.iter().any(|node| node.function.is_some());
        let mut chart = Chart { name: self.name, nodes: nodes.into(), start, is_region: false, has_functions };
        chart.check()?;
        let heard: Vec<_> = chart.ids().map(|id| chart.handlers(id)).collect();
        let nodes = Arc::get_mut(&mut chart.nodes).into_iter().flatten();
        nodes.zip(heard).for_each(|(node, heard)| node.heard = heard);
        Ok(chart)
    }
}

/// Puts numbers in place of names.
fn resolve<D, P>(
    state: State<D, P>,
    find: &impl Fn(&'static str, &'static str) -> Result<Id, ChartError>,
) -> Result<Node<D, P>, ChartError> {
    let State { name, parent, initial, enter, exit, regions, ends, rules: declared, function } = state;
    let mut rules: Vec<(&'static str, Vec<Rule<D, P>>)> = Vec::new();
    for rule in declared {
        let target = rule.target.map(|(target, way)| find(target, name).map(|id| Target { id, way })).transpose()?;
        let resolved = Rule { guard: rule.guard, reaction: rule.reaction, target };
        match rules.iter_mut().find(|(signal, _)| *signal == rule.signal) {
            Some((_, rules)) => rules.push(resolved),
            None => rules.push((rule.signal, vec![resolved])),
        }
    }
    let function = function.map(|Function { targets, run }| {
        let targets = targets.into_iter().map(|target| find(target, name)).collect::<Result<_, _>>()?;
        Ok(Function { targets, run })
    });
    let (is_gone_back_to, heard, function) = (false, Vec::new(), function.transpose()?);
    let parent = parent.map(|parent| find(parent, name)).transpose()?;
    let initial = initial.map(|initial| find(initial, name)).transpose()?;
    Ok(Node { name, parent, initial, enter, exit, regions, ends, is_gone_back_to, rules, function, heard })
}

impl<D, P> fmt::Debug for Chart<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Chart").field("name", &self.name).field("states", &self.nodes.len()).finish_non_exhaustive()
    }
}

impl<D, P> fmt::Debug for Builder<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("name", &self.name).field("states", &self.states).finish()
    }
}
