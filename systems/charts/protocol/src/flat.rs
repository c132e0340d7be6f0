//! State handler functions: a state written as one function of the event, for users of miros or C.

use crate::{Cx, Event};

/// What a state's function did with an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Something, and the machine stays in whatever state it is.
    Handled,
    /// Nothing, for something does not hold: the event is offered to the state around.
    Unhandled,
    /// Nothing: the event is offered to the state around.
    Super,
    /// It leads to this state.
    Trans(To),
}

/// One of the states that a function can lead to, as that function was given it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct To(pub(crate) usize);

/// A state's function, and the states that it can lead to: by name, then by number.
pub(crate) struct Function<D, P, T> {
    pub(crate) targets: Vec<T>,
    pub(crate) run: Run<D, P>,
}

type Run<D, P> = Box<dyn Fn(&mut Cx<'_, D, P>, &Event<P>) -> Answer + Send + Sync>;
