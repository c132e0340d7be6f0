//! Static validation of a chart, before any machine runs it.

use std::collections::BTreeSet;

use crate::chart::{Chart, Id, STATES_MAX};

/// Why a chart is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChartError {
    /// Duplicate name: two states or regions have this name.
    #[error("duplicate state \"{0}\"")]
    Twice(&'static str),
    /// A reference to an unknown state.
    #[error("\"{by}\" refers to the unknown state \"{missing}\"")]
    Missing {
        /// The unknown state.
        missing: &'static str,
        /// The state or chart that refers to the unknown state.
        by: &'static str,
    },
    /// The state hierarchy has a cycle: this state is its own ancestor.
    #[error("\"{0}\" is its own ancestor")]
    Circle(&'static str),
    /// A state's initial state is not one of its substates.
    #[error("the initial state of \"{state}\" is \"{initial}\", which is not one of its substates")]
    Outside {
        /// The state that declares the initial state.
        state: &'static str,
        /// The declared initial state.
        initial: &'static str,
    },
    /// No transition leads to this state or to any of its substates.
    #[error("\"{0}\" is unreachable")]
    Unreachable(&'static str),
    /// The chart has too many states.
    #[error("a chart has at most {STATES_MAX} states")]
    Many,
}

impl<D, P> Chart<D, P> {
    /// Returns each `(state, signal)` pair for which a machine in `state` would ignore `signal`. A guarded rule counts
    /// as handling its signal. For a state with regions, the regions' states are listed instead, unless one of the
    /// regions handles the signal in every state.
    ///
    /// ```
    /// use rumormill_charts::{Chart, State};
    ///
    /// let chart = Chart::<()>::build("door")
    ///     .state(State::new("shut").on("OPEN").go("open").on("KNOCK").hook(|_, _| {}))
    ///     .state(State::new("open").on("SHUT").go("shut"))
    ///     .begin("shut")?;
    /// assert_eq!(chart.unhandled(&["KNOCK", "SHUT"]), [("open", "KNOCK"), ("shut", "SHUT")]);
    /// assert_eq!(chart.unhandled(&chart.signals()).len(), 3);
    /// # Ok::<(), rumormill_charts::ChartError>(())
    /// ```
    #[must_use]
    pub fn unhandled<'a>(&self, signals: &[&'a str]) -> Vec<(&'static str, &'a str)> {
        signals
            .iter()
            .flat_map(|signal| self.states_ignoring(signal).into_iter().map(move |state| (state, *signal)))
            .collect()
    }

    /// Returns the stable states (those without an initial substate) that ignore `signal`.
    fn states_ignoring(&self, signal: &str) -> Vec<&'static str> {
        let mut ignoring = Vec::new();
        for id in self.ids().filter(|&id| self.node(id).initial.is_none()) {
            // A handler function may handle any signal.
            let handles = |id| {
                let node = self.node(id);
                node.function.is_some() || node.rules.iter().any(|(handlers, _)| *handlers == signal)
            };
            if self.ancestors(id).any(handles) {
                continue;
            }
            let regions: Vec<_> = self.ancestors(id).flat_map(|id| &self.node(id).regions).collect();
            let each: Vec<_> = regions.iter().map(|region| region.states_ignoring(signal)).collect();
            match each.as_slice() {
                [] => ignoring.push(self.node(id).name),
                each if each.iter().any(Vec::is_empty) => {}
                each => ignoring.extend(each.iter().flatten()),
            }
        }
        // Substates share their ancestors' regions, so remove duplicates.
        let mut seen = BTreeSet::new();
        ignoring.retain(|state| seen.insert(*state));
        ignoring
    }

    pub(crate) fn check(&self) -> Result<(), ChartError> {
        for id in self.ids() {
            // A chain of ancestors longer than the number of states must contain a cycle.
            if self.ancestors(id).nth(self.nodes.len()).is_some() {
                return Err(ChartError::Circle(self.node(id).name));
            }
        }
        for id in self.ids() {
            let node = self.node(id);
            if let Some(initial) = node.initial.filter(|&initial| !self.is_within(initial, id)) {
                return Err(ChartError::Outside { state: node.name, initial: self.node(initial).name });
            }
        }
        let mut names = BTreeSet::new();
        if let Some(name) = self.names().into_iter().find(|name| !names.insert(*name)) {
            return Err(ChartError::Twice(name));
        }
        let reached = self.reached();
        match self.ids().find(|&id| !reached[usize::from(id)]) {
            Some(id) => Err(ChartError::Unreachable(self.node(id).name)),
            None => Ok(()),
        }
    }

    /// Returns the names of all states and regions, including nested ones.
    pub(crate) fn names(&self) -> Vec<&'static str> {
        let regions = self.nodes.iter().flat_map(|node| &node.regions);
        let inner = regions.flat_map(|region| std::iter::once(region.name).chain(region.names()));
        self.nodes.iter().map(|node| node.name).chain(inner).collect()
    }

    /// Builds a state's dispatch table, which maps each signal to the innermost state that has rules for it.
    pub(crate) fn handlers(&self, id: Id) -> Vec<(&'static str, Id, usize)> {
        let mut handlers: Vec<(&'static str, Id, usize)> = Vec::new();
        for at in self.ancestors(id) {
            for (nth, (signal, _)) in self.node(at).rules.iter().enumerate() {
                if handlers.iter().all(|(other, ..)| other != signal) {
                    handlers.push((*signal, at, nth));
                }
            }
        }
        handlers
    }

    /// Returns, for each state, whether it is reachable from the initial state.
    fn reached(&self) -> Vec<bool> {
        let (mut reached, mut ahead) = (vec![false; self.nodes.len()], vec![self.start]);
        while let Some(id) = ahead.pop() {
            if std::mem::replace(&mut reached[usize::from(id)], true) {
                continue;
            }
            let node = self.node(id);
            ahead.extend(node.parent.into_iter().chain(node.initial).chain(node.targets()));
        }
        reached
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chart::Builder;
    use crate::{Answer, State};

    fn wrong(states: Vec<State<()>>) -> String {
        states.into_iter().fold(Chart::build("it"), Builder::state).begin("a").unwrap_err().to_string()
    }

    fn region(name: &'static str, state: State<()>) -> Chart<()> {
        let start = state.name;
        Chart::build(name).state(state).begin(start).unwrap()
    }

    #[test]
    fn validation_errors_name_the_offending_state() {
        let state = State::new;
        assert_eq!(wrong(vec![state("a"), state("a")]), "duplicate state \"a\"");
        assert_eq!(wrong(vec![state("a").region(region("r", state("a")))]), "duplicate state \"a\"");
        assert_eq!(wrong(vec![]), "\"it\" refers to the unknown state \"a\"");
        assert_eq!(wrong(vec![state("a").on("X").go("b")]), "\"a\" refers to the unknown state \"b\"");
        let function = |_: &mut crate::Cx<'_, ()>, _: &crate::Event, [b]: [crate::To; 1]| Answer::Trans(b);
        assert_eq!(wrong(vec![state("a").handle(["b"], function)]), "\"a\" refers to the unknown state \"b\"");
        assert_eq!(wrong(vec![state("a").within("b"), state("b").within("a")]), "\"a\" is its own ancestor");
        assert_eq!(
            wrong(vec![state("a").initial("b"), state("b")]),
            "the initial state of \"a\" is \"b\", which is not one of its substates"
        );
        assert_eq!(
            wrong(vec![state("a").initial("a")]),
            "the initial state of \"a\" is \"a\", which is not one of its substates"
        );
        assert_eq!(wrong(vec![state("a"), state("b")]), "\"b\" is unreachable");
    }

    #[test]
    fn unhandled_signals_are_listed_with_their_states() {
        let handles = |name, signal| State::new(name).on(signal).hook(|_, _| ());
        let both =
            State::new("both").region(region("left", handles("a", "A"))).region(region("right", handles("b", "B")));
        let outer = handles("outer", "OUTER").initial("inner");
        let chart =
            Chart::build("it").state(both.on("GO").go("outer")).state(outer).state(State::new("inner").within("outer"));
        let chart = chart.begin("both").unwrap();
        let unheard = chart.unhandled(&["A", "B", "OUTER", "GO"]);
        assert_eq!(unheard, [("inner", "A"), ("inner", "B"), ("a", "OUTER"), ("b", "OUTER"), ("inner", "GO")]);
        assert_eq!(chart.signals(), ["A", "B", "GO", "OUTER"]);
    }
}
