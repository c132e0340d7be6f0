//! Declares a state: its parent, its entry and exit actions, and its event handlers.

use std::fmt;

use rumormill_core::chart::Entry;

use crate::handler::{Answer, Function, To};
use crate::{Chart, Cx, Event};

/// An entry or exit action.
pub(crate) type Action<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>) + Send + Sync>;

pub(crate) type Reaction<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync>;

pub(crate) type Guard<D, P> = Box<dyn Fn(&D, &Event<P>) -> bool + Send + Sync>;

/// A state's response to a signal, as declared.
pub(crate) struct Rule<D, P> {
    pub(crate) signal: &'static str,
    pub(crate) guard: Option<Guard<D, P>>,
    pub(crate) reaction: Option<Reaction<D, P>>,
    /// The target, or `None` for an internal transition.
    pub(crate) target: Option<(&'static str, Entry)>,
}

/// The declaration of a state.
pub struct State<D, P = ()> {
    pub(crate) name: &'static str,
    pub(crate) parent: Option<&'static str>,
    pub(crate) initial: Option<&'static str>,
    pub(crate) enter: Option<Action<D, P>>,
    pub(crate) exit: Option<Action<D, P>>,
    pub(crate) regions: Vec<Chart<D, P>>,
    /// For a final state: builds the parent's completion event.
    pub(crate) ends: Option<fn(&'static str) -> Event<P>>,
    pub(crate) rules: Vec<Rule<D, P>>,
    pub(crate) function: Option<Function<D, P, &'static str>>,
}

impl<D, P> State<D, P> {
    /// Declares a state. Its name must be unique in the chart.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        let (regions, rules) = (Vec::new(), Vec::new());
        Self { name, parent: None, initial: None, enter: None, exit: None, regions, ends: None, rules, function: None }
    }

    /// Sets the parent state, which receives the events that this state does not handle.
    #[must_use]
    pub fn within(mut self, parent: &'static str) -> Self {
        self.parent = Some(parent);
        self
    }

    /// Sets the initial substate, which is entered when a transition ends at this state.
    #[must_use]
    pub fn initial(mut self, state: &'static str) -> Self {
        self.initial = Some(state);
        self
    }

    /// Sets the entry action.
    #[must_use]
    pub fn enter(mut self, action: impl Fn(&mut Cx<'_, D, P>) + Send + Sync + 'static) -> Self {
        self.enter = Some(Box::new(action));
        self
    }

    /// Sets the exit action.
    #[must_use]
    pub fn exit(mut self, action: impl Fn(&mut Cx<'_, D, P>) + Send + Sync + 'static) -> Self {
        self.exit = Some(Box::new(action));
        self
    }

    /// Adds an orthogonal region: a chart that runs while this state is active. An event that no substate has handled
    /// is offered to all regions, and to this state only if none handles it. The names of all regions and states must
    /// be unique.
    #[must_use]
    pub fn region(mut self, chart: Chart<D, P>) -> Self {
        self.regions.push(Chart { is_region: true, ..chart });
        self
    }

    /// Makes this a final state. Entering it raises the event `done.state.NAME`, where `NAME` is its parent or region
    /// (SCXML, section 3.7). When all regions of a state have completed, that state raises its own completion event.
    #[doc(alias = "final")]
    #[must_use]
    pub fn ends(mut self) -> Self
    where
        P: Default,
    {
        self.ends = Some(|around| Event::new(format!("done.state.{around}"), P::default()));
        self
    }

    /// Sets a miros- or C-style handler function for events that match no [`on`](State::on) rule. Its possible
    /// `targets` are declared up front and passed to it as handles, so the chart's structure is known before it runs.
    ///
    /// ```
    /// use rumormill_charts::{Answer, Chart, Cx, Event, Machine, State, To};
    ///
    /// fn off(cx: &mut Cx<'_, u32>, event: &Event, [on]: [To; 1]) -> Answer {
    ///     match &*event.signal {
    ///         "PUSH" => Answer::Trans(on),
    ///         "COUNT" => {
    ///             *cx.data += 1;
    ///             Answer::Handled
    ///         }
    ///         _ => Answer::Super,
    ///     }
    /// }
    ///
    /// let chart = Chart::build("lamp").state(State::new("off").handle(["on"], off)).state(State::new("on")).begin("off")?;
    /// let mut lamp = Machine::start(&chart, 0);
    /// lamp.handle("PUSH");
    /// assert_eq!(lamp.state(), "on");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn handle<const N: usize>(
        mut self,
        targets: [&'static str; N],
        function: impl Fn(&mut Cx<'_, D, P>, &Event<P>, [To; N]) -> Answer + Send + Sync + 'static,
    ) -> Self {
        let each = std::array::from_fn(To);
        let run = Box::new(move |cx: &mut Cx<'_, D, P>, event: &Event<P>| function(cx, event, each));
        self.function = Some(Function { targets: targets.into(), run });
        self
    }

    /// Starts a rule for a signal. Of several rules for one signal, the first whose guard holds applies. If none does,
    /// the signal is offered to the parent state.
    pub fn on(self, signal: &'static str) -> On<D, P> {
        On { state: self, rule: Rule { signal, guard: None, reaction: None, target: None } }
    }
}

impl<D, P> fmt::Debug for State<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State").field("name", &self.name).field("parent", &self.parent).finish_non_exhaustive()
    }
}

/// A rule under construction. Finish it with [`go`](On::go) or [`hook`](On::hook).
#[must_use = "end it with `go` or `hook`"]
pub struct On<D, P = ()> {
    state: State<D, P>,
    rule: Rule<D, P>,
}

impl<D, P> On<D, P> {
    /// Sets the guard.
    pub fn when(mut self, guard: impl Fn(&D, &Event<P>) -> bool + Send + Sync + 'static) -> Self {
        self.rule.guard = Some(Box::new(guard));
        self
    }

    /// Sets the transition's action, which runs before any state is exited.
    pub fn run(mut self, reaction: impl Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync + 'static) -> Self {
        self.rule.reaction = Some(Box::new(reaction));
        self
    }

    /// Finishes the rule as a transition to `target`. A self-transition exits and re-enters the state.
    pub fn go(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::Initial)
    }

    /// Finishes the rule as a transition to the shallow history of `target`: its last active child is entered through
    /// its initial transitions. Without a history, it acts like [`go`](On::go).
    #[doc(alias = "history")]
    pub fn go_back(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::ShallowHistory)
    }

    /// Finishes the rule as a transition to the deep history of `target`: its last active innermost state. Without a
    /// history, it acts like [`go`](On::go).
    #[doc(alias = "deep_history")]
    pub fn go_back_deep(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::DeepHistory)
    }

    fn to(mut self, target: &'static str, entry_kind: Entry) -> State<D, P> {
        self.rule.target = Some((target, entry_kind));
        self.end()
    }

    /// Finishes the rule as an internal transition, which runs an action without exiting or entering any state.
    #[doc(alias = "internal_transition")]
    pub fn hook(self, reaction: impl Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync + 'static) -> State<D, P> {
        self.run(reaction).end()
    }

    fn end(mut self) -> State<D, P> {
        self.state.rules.push(self.rule);
        self.state
    }
}

impl<D, P> fmt::Debug for On<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("On").field("state", &self.state).field("signal", &self.rule.signal).finish_non_exhaustive()
    }
}
