//! Handler functions, which define a state's behavior as a single function of the event, as in miros or C.

use crate::{Cx, Event};

/// The result of a state's handler function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The event was handled without a transition.
    Handled,
    /// A guard did not hold, so the event is offered to the parent state.
    Unhandled,
    /// The state does not handle the event, so it is offered to the parent state.
    Super,
    /// A transition to this state.
    Trans(To),
}

/// A handle to one of the transition targets that were declared for a handler function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct To(pub(crate) usize);

/// A state's handler function and its targets, which are names until the chart resolves them to indices.
pub(crate) struct Function<D, P, T> {
    pub(crate) targets: Vec<T>,
    pub(crate) run: Run<D, P>,
}

type Run<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>, &Event<P>) -> Answer + Send + Sync>;
