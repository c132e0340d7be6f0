//! Declares a state: its parent, its entry and exit actions, and its event handlers.

use std::fmt;

use rumormill_core::chart::Entry;

use crate::flat::{Answer, Function, To};
use crate::{Chart, Cx, Event};

/// What is done when a state is entered or left.
pub(crate) type Action<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>) + Send + Sync>;

/// What is done with an event.
pub(crate) type Reaction<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync>;

/// Whether a rule holds for an event.
pub(crate) type Guard<D, P> = Box<dyn Fn(&D, &Event<P>) -> bool + Send + Sync>;

/// What a state does with a signal.
pub(crate) struct Rule<D, P> {
    pub(crate) signal: &'static str,
    pub(crate) guard: Option<Guard<D, P>>,
    pub(crate) reaction: Option<Reaction<D, P>>,
    /// Where it leads; none: the state stays.
    pub(crate) target: Option<(&'static str, Entry)>,
}

/// A state of a chart, as it is declared.
pub struct State<D, P = ()> {
    pub(crate) name: &'static str,
    pub(crate) parent: Option<&'static str>,
    pub(crate) initial: Option<&'static str>,
    pub(crate) enter: Option<Action<D, P>>,
    pub(crate) exit: Option<Action<D, P>>,
    pub(crate) regions: Vec<Chart<D, P>>,
    /// Makes the event that tells the state around it that this is the end.
    pub(crate) ends: Option<fn(&'static str) -> Event<P>>,
    pub(crate) rules: Vec<Rule<D, P>>,
    pub(crate) function: Option<Function<D, P, &'static str>>,
}

impl<D, P> State<D, P> {
    /// A state of this name. Names are unique in a chart.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        let (regions, rules) = (Vec::new(), Vec::new());
        Self { name, parent: None, initial: None, enter: None, exit: None, regions, ends: None, rules, function: None }
    }

    /// It lies in another state: what it does nothing with, that one may.
    #[must_use]
    pub fn within(mut self, parent: &'static str) -> Self {
        self.parent = Some(parent);
        self
    }

    /// Whoever enters it and is to go no further goes on to this state, which lies in it.
    #[must_use]
    pub fn initial(mut self, state: &'static str) -> Self {
        self.initial = Some(state);
        self
    }

    /// Does this whenever it is entered.
    #[must_use]
    pub fn enter(mut self, action: impl Fn(&mut Cx<'_, D, P>) + Send + Sync + 'static) -> Self {
        self.enter = Some(Box::new(action));
        self
    }

    /// Does this whenever it is left.
    #[must_use]
    pub fn exit(mut self, action: impl Fn(&mut Cx<'_, D, P>) + Send + Sync + 'static) -> Self {
        self.exit = Some(Box::new(action));
        self
    }

    /// While the machine is in this state, this chart runs in it, beside others that it has. Events that no state
    /// further in has taken are offered to all of them first, and to the state only when none does anything with them. Names
    /// are unique among all of them and their states.
    #[must_use]
    pub fn region(mut self, chart: Chart<D, P>) -> Self {
        self.regions.push(Chart { is_region: true, ..chart });
        self
    }

    /// Once it is entered, the state around it has come to its end, and hears `done.state.` with its own name (SCXML, section
    /// 3.7). In a region that is the region's name, and once all regions of a state have ended, the state hears its own.
    #[doc(alias = "final")]
    #[must_use]
    pub fn ends(mut self) -> Self
    where
        P: Default,
    {
        self.ends = Some(|around| Event::new(format!("done.state.{around}"), P::default()));
        self
    }

    /// Has a function say what it does with events, as states are written in miros and in C: for all those for which no rule of
    /// [`on`](State::on) holds. The function gets the states that it can lead to, so that the chart is known before it runs.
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

    /// What it does with a signal. Of several rules for one signal, the first counts whose guard holds; when none does, the
    /// signal is offered to the state around this one.
    pub fn on(self, signal: &'static str) -> On<D, P> {
        On { state: self, rule: Rule { signal, guard: None, reaction: None, target: None } }
    }
}

impl<D, P> fmt::Debug for State<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State").field("name", &self.name).field("parent", &self.parent).finish_non_exhaustive()
    }
}

/// What a state does with a signal: ends with [`go`](On::go) or [`hook`](On::hook).
#[must_use = "end it with `go` or `hook`"]
pub struct On<D, P = ()> {
    state: State<D, P>,
    rule: Rule<D, P>,
}

impl<D, P> On<D, P> {
    /// Only when this holds.
    pub fn when(mut self, guard: impl Fn(&D, &Event<P>) -> bool + Send + Sync + 'static) -> Self {
        self.rule.guard = Some(Box::new(guard));
        self
    }

    /// Does this first: before any state is left.
    pub fn run(mut self, reaction: impl Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync + 'static) -> Self {
        self.rule.reaction = Some(Box::new(reaction));
        self
    }

    /// Goes to another state, or leaves this one and enters it again.
    pub fn go(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::Initial)
    }

    /// Goes to a state, and in it to the one where it was when it was left, which begins anew. When it was never there, as
    /// [`go`](On::go).
    #[doc(alias = "history")]
    pub fn go_back(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::ShallowHistory)
    }

    /// Goes to a state, and in it to the innermost one in which it was when it was left. When it was never there, as
    /// [`go`](On::go).
    #[doc(alias = "deep_history")]
    pub fn go_back_deep(self, target: &'static str) -> State<D, P> {
        self.to(target, Entry::DeepHistory)
    }

    fn to(mut self, target: &'static str, way: Entry) -> State<D, P> {
        self.rule.target = Some((target, way));
        self.end()
    }

    /// Does this, and stays in whatever state the machine is.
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
