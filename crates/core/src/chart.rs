//! A protocol's statechart descriptor, which lets the lab draw states that do not yet appear in the trace.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The drawable structure of a statechart (Harel, Science of Computer Programming 8, 1987).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chart {
    /// The name of the chart.
    pub name: Cow<'static, str>,
    /// The initial state.
    pub initial: Cow<'static, str>,
    /// All states, parents before their substates.
    pub states: Vec<State>,
    /// All transitions.
    pub transitions: Vec<Transition>,
}

/// A state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The name, unique within the chart.
    pub name: Cow<'static, str>,
    /// The parent state.
    pub parent: Option<Cow<'static, str>>,
    /// The orthogonal region of the parent that contains this state, if any. All regions of a state are active at once.
    #[serde(default)]
    pub region: Option<Cow<'static, str>>,
    /// The initial substates: at most one direct substate, plus one per region. If no direct substate is listed,
    /// entering this state does not enter one.
    #[serde(default)]
    pub initial: Vec<Cow<'static, str>>,
    /// Whether this is a final state of its parent.
    #[serde(default)]
    pub is_final: bool,
    /// The triggers of this state's internal transitions, which handle an event without exiting the state.
    #[serde(default)]
    pub hooks: Vec<Cow<'static, str>>,
}

/// A transition to another state, or a self-transition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transition {
    /// The source state.
    pub from: Cow<'static, str>,
    /// The target state.
    pub to: Cow<'static, str>,
    /// The trigger: a message kind, or the name of a timer or signal. Empty if unknown.
    pub trigger: Cow<'static, str>,
    /// Whether the transition has a guard condition.
    #[serde(default)]
    pub is_guarded: bool,
    /// How the target state is entered.
    #[serde(default)]
    pub entry: Entry,
}

/// How a transition enters its target state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Entry {
    /// At its initial substate.
    #[default]
    Initial,
    /// At the direct substate that was last active.
    ShallowHistory,
    /// At the innermost substate that was last active.
    DeepHistory,
}

impl Chart {
    /// Creates a chart without states.
    #[must_use]
    pub fn new(name: impl Into<Cow<'static, str>>, initial: impl Into<Cow<'static, str>>) -> Self {
        Self { name: name.into(), initial: initial.into(), ..Self::default() }
    }

    /// Adds a top-level state.
    #[must_use]
    pub fn state(mut self, name: impl Into<Cow<'static, str>>) -> Self {
        self.states.push(State { name: name.into(), ..State::default() });
        self
    }

    /// Adds a substate of `parent`.
    #[must_use]
    pub fn state_in(mut self, parent: impl Into<Cow<'static, str>>, name: impl Into<Cow<'static, str>>) -> Self {
        self.states.push(State { name: name.into(), parent: Some(parent.into()), ..State::default() });
        self
    }

    /// Adds a transition.
    #[must_use]
    pub fn transition(
        mut self,
        from: impl Into<Cow<'static, str>>,
        to: impl Into<Cow<'static, str>>,
        trigger: impl Into<Cow<'static, str>>,
    ) -> Self {
        let (from, to, trigger) = (from.into(), to.into(), trigger.into());
        self.transitions.push(Transition { from, to, trigger, ..Transition::default() });
        self
    }
}
