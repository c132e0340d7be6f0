//! A validated statechart, and its builder.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rumormill_core::chart::Entry;

use crate::Event;
use crate::handler::Function;
use crate::state::{Action, Guard, Reaction, State};
use crate::validation::ChartError;

/// A state's index in its chart.
pub(crate) type Id = u16;

pub(crate) const STATES_MAX: usize = 1 << 15;

/// A rule for handling a signal in a state: an optional guard, action and transition target.
pub(crate) struct Rule<D, P> {
    pub(crate) guard: Option<Guard<D, P>>,
    pub(crate) reaction: Option<Reaction<D, P>>,
    pub(crate) target: Option<Target>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    pub(crate) id: Id,
    pub(crate) entry_kind: Entry,
}

impl From<Id> for Target {
    fn from(id: Id) -> Self {
        Self { id, entry_kind: Entry::Initial }
    }
}

/// A state whose references to other states are resolved to indices.
pub(crate) struct Node<D, P> {
    pub(crate) name: &'static str,
    pub(crate) parent: Option<Id>,
    pub(crate) initial: Option<Id>,
    pub(crate) enter: Option<Action<D, P>>,
    pub(crate) exit: Option<Action<D, P>>,
    pub(crate) regions: Vec<Chart<D, P>>,
    pub(crate) ends: Option<fn(&'static str) -> Event<P>>,
    /// Whether a history transition targets this state.
    pub(crate) has_history: bool,
    /// The rules of each signal, in declaration order. The first whose guard holds applies.
    pub(crate) rules: Vec<(&'static str, Vec<Rule<D, P>>)>,
    /// The handler function for events that match no rule.
    pub(crate) function: Option<Function<D, P, Id>>,
    /// Dispatch table of `(signal, state, rule index)`. `state` is this state or the nearest ancestor with such a rule.
    pub(crate) handlers: Vec<(&'static str, Id, usize)>,
}

impl<D, P> Node<D, P> {
    /// Returns the targets of the state's rules and of its handler function.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Id> {
        let rules = self.rules.iter().flat_map(|(_, rules)| rules).filter_map(|rule| rule.target).map(|to| to.id);
        rules.chain(self.function.iter().flat_map(|function| &function.targets).copied())
    }
}

/// A statechart over data of type `D`, whose events carry a `P`.
///
/// Cloning is cheap, because all clones and machines share the states.
pub struct Chart<D, P = ()> {
    pub(crate) name: &'static str,
    pub(crate) nodes: Arc<[Node<D, P>]>,
    pub(crate) start: Id,
    /// Whether the chart is an orthogonal region of a state.
    pub(crate) is_region: bool,
    /// Whether any state has a handler function, whose signals are not known statically.
    pub(crate) has_functions: bool,
}

impl<D, P> Clone for Chart<D, P> {
    fn clone(&self) -> Self {
        Self { nodes: Arc::clone(&self.nodes), ..*self }
    }
}

/// A builder for a `Chart`.
pub struct Builder<D, P = ()> {
    name: &'static str,
    states: Vec<State<D, P>>,
}

impl<D, P> Chart<D, P> {
    /// Starts declaring a chart.
    #[must_use]
    pub const fn build(name: &'static str) -> Builder<D, P> {
        Builder { name, states: Vec::new() }
    }

    /// Returns the chart's name.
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

    pub(crate) fn parent(&self, id: Id) -> Option<Id> {
        self.node(id).parent
    }

    /// Returns a state and its ancestors, innermost first.
    pub(crate) fn ancestors(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |&id| self.parent(id))
    }

    /// Whether a state is a proper descendant of `outer`.
    pub(crate) fn is_within(&self, id: Id, outer: Id) -> bool {
        self.ancestors(id).skip(1).any(|id| id == outer)
    }

    /// Returns the signals that have a rule, sorted. [Handler functions](State::handle) are not considered.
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
    /// Adds a state. States can be added in any order.
    #[must_use]
    pub fn state(mut self, state: State<D, P>) -> Self {
        self.states.push(state);
        self
    }

    /// Validates and returns the chart, with `start` as its initial state.
    ///
    /// # Errors
    /// If the states are inconsistent, or one is unreachable.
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
        let back: Vec<Id> =
            targets.filter(|target| target.entry_kind != Entry::Initial).map(|target| target.id).collect();
        back.into_iter().for_each(|id| nodes[usize::from(id)].has_history = true);
        let has_functions = nodes.iter().any(|node| node.function.is_some());
        let mut chart = Chart { name: self.name, nodes: nodes.into(), start, is_region: false, has_functions };
        chart.check()?;
        let handlers: Vec<_> = chart.ids().map(|id| chart.handlers(id)).collect();
        let nodes = Arc::get_mut(&mut chart.nodes).into_iter().flatten();
        nodes.zip(handlers).for_each(|(node, handlers)| node.handlers = handlers);
        Ok(chart)
    }
}

/// Resolves state names to indices.
fn resolve<D, P>(
    state: State<D, P>,
    find: &impl Fn(&'static str, &'static str) -> Result<Id, ChartError>,
) -> Result<Node<D, P>, ChartError> {
    let State { name, parent, initial, enter, exit, regions, ends, rules: declared, function } = state;
    let mut rules: Vec<(&'static str, Vec<Rule<D, P>>)> = Vec::new();
    for rule in declared {
        let target = rule
            .target
            .map(|(target, entry_kind)| find(target, name).map(|id| Target { id, entry_kind }))
            .transpose()?;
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
    let (has_history, handlers, function) = (false, Vec::new(), function.transpose()?);
    let parent = parent.map(|parent| find(parent, name)).transpose()?;
    let initial = initial.map(|initial| find(initial, name)).transpose()?;
    Ok(Node { name, parent, initial, enter, exit, regions, ends, has_history, rules, function, handlers })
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
