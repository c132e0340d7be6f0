//! Instrumentation: the spy log records every call to a state, and the trace records every transition. Both use the
//! line format of Python's miros.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt;

use serde::Serialize;

/// Maximum number of lines in the spy log and in the trace. The oldest are dropped first.
pub const LINES_MAX: usize = 500;

/// A recorded transition, which may be a self-transition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The machine's name.
    pub machine: Cow<'static, str>,
    /// The signal, or `None` for the initial transition.
    pub signal: Option<Cow<'static, str>>,
    /// The innermost state before the transition.
    pub from: &'static str,
    /// The innermost state after the transition.
    pub to: &'static str,
}

/// Formats the step as in miros's trace, without the timestamp.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signal = self.signal.as_deref().unwrap_or("start_at");
        write!(f, "[{}] e->{signal}() {}->{}", self.machine, self.from, self.to)
    }
}

/// A line of the spy log. It is formatted lazily, because most lines are never read.
#[derive(Clone, Debug)]
enum Line {
    /// A state's handler was called with a signal.
    Call(Cow<'static, str>, &'static str),
    /// A state handled a signal with an internal transition.
    InternalTransition(Cow<'static, str>, &'static str),
    /// A queue operation on an event, such as deferring it.
    QueueOperation(&'static str, Cow<'static, str>),
    /// The end of a step, with the numbers of pending and deferred events.
    StepEnd(usize, usize),
    Text(Cow<'static, str>),
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(signal, state) => write!(f, "{signal}:{state}"),
            Self::InternalTransition(signal, state) => write!(f, "{signal}:{state}:HOOK"),
            Self::QueueOperation(what, signal) => write!(f, "{what}:{signal}"),
            Self::StepEnd(queued, deferred) => write!(f, "<- Queued:({queued}) Deferred:({deferred})"),
            Self::Text(text) => f.write_str(text),
        }
    }
}

/// A machine's spy log and trace, which record only while `is_on` is set.
#[derive(Clone, Debug)]
pub(crate) struct Spy {
    pub(crate) machine: Cow<'static, str>,
    pub(crate) is_on: bool,
    lines: VecDeque<Line>,
    steps: VecDeque<Step>,
    /// `(is_entry, state)` for each entry and exit, drained after each event. Records beyond `LINES_MAX` are dropped.
    pub(crate) moves: Vec<(bool, &'static str)>,
}

impl Spy {
    pub(crate) const fn new(machine: Cow<'static, str>) -> Self {
        Self { machine, is_on: true, lines: VecDeque::new(), steps: VecDeque::new(), moves: Vec::new() }
    }

    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn log_call(&mut self, signal: &Cow<'static, str>, state: &'static str) {
        if self.is_on {
            keep(&mut self.lines, Line::Call(signal.clone(), state));
        }
    }

    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn log_internal_transition(&mut self, signal: &Cow<'static, str>, state: &'static str) {
        if self.is_on {
            keep(&mut self.lines, Line::InternalTransition(signal.clone(), state));
        }
    }

    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn log_queue_operation(&mut self, what: &'static str, signal: &Cow<'static, str>) {
        if self.is_on {
            keep(&mut self.lines, Line::QueueOperation(what, signal.clone()));
        }
    }

    #[inline]
    pub(crate) fn log_step_end(&mut self, queued: usize, deferred: usize) {
        if self.is_on {
            keep(&mut self.lines, Line::StepEnd(queued, deferred));
        }
    }

    pub(crate) fn log_text(&mut self, text: impl Into<Cow<'static, str>>) {
        if self.is_on {
            keep(&mut self.lines, Line::Text(text.into()));
        }
    }

    /// Records that a state is entered or exited.
    #[inline]
    pub(crate) fn moved(&mut self, entered: bool, state: &'static str) {
        if self.is_on && self.moves.len() < LINES_MAX {
            self.moves.push((entered, state));
        }
    }

    #[inline]
    pub(crate) fn step(&mut self, signal: Option<&Cow<'static, str>>, from: &'static str, to: &'static str) {
        if self.is_on {
            self.keep_step(signal, from, to);
        }
    }

    #[cold]
    fn keep_step(&mut self, signal: Option<&Cow<'static, str>>, from: &'static str, to: &'static str) {
        keep(&mut self.steps, Step { machine: self.machine.clone(), signal: signal.cloned(), from, to });
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.lines.iter().map(ToString::to_string)
    }

    pub(crate) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter()
    }

    pub(crate) fn clear(&mut self) {
        self.lines.clear();
        self.steps.clear();
    }
}

/// This is cold, so that the code of a machine without instrumentation stays short.
#[cold]
fn keep<T>(lines: &mut VecDeque<T>, line: T) {
    if lines.len() == LINES_MAX {
        lines.pop_front();
    }
    lines.push_back(line);
}
