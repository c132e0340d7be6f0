//! Instrumentation: the spy log records every call to a state, and the trace records every transition. Both use the
//! line format of Python's miros.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt;

use serde::Serialize;

/// Lines that are kept of each, at most; the oldest go first.
pub const LINES_MAX: usize = 500;

/// An event that led from a state to another, or back to the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The machine.
    pub machine: Cow<'static, str>,
    /// The signal; none: it began.
    pub signal: Option<Cow<'static, str>>,
    /// The state before.
    pub from: &'static str,
    /// The state after.
    pub to: &'static str,
}

/// As in miros's trace, without the time.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signal = self.signal.as_deref().unwrap_or("start_at");
        write!(f, "[{}] e->{signal}() {}->{}", self.machine, self.from, self.to)
    }
}

/// A line of the spy. It becomes text when somebody reads it: most are never read.
#[derive(Clone, Debug)]
enum Line {
    /// A state was asked what it does with a signal.
    Asked(Cow<'static, str>, &'static str),
    /// It did something, and the machine stays where it is.
    Hooked(Cow<'static, str>, &'static str),
    /// Something was done with an event, such as putting it off.
    Done(&'static str, Cow<'static, str>),
    /// A step is over, and so many events wait or were put off.
    Over(usize, usize),
    /// Somebody's own words.
    Text(Cow<'static, str>),
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Asked(signal, state) => write!(f, "{signal}:{state}"),
            Self::Hooked(signal, state) => write!(f, "{signal}:{state}:HOOK"),
            Self::Done(what, signal) => write!(f, "{what}:{signal}"),
            Self::Over(queued, deferred) => write!(f, "<- Queued:({queued}) Deferred:({deferred})"),
            Self::Text(text) => f.write_str(text),
        }
    }
}

/// The newest lines, while somebody wants them.
#[derive(Clone, Debug)]
pub(crate) struct Spy {
    /// The machine's name.
    pub(crate) machine: Cow<'static, str>,
    pub(crate) is_on: bool,
    lines: VecDeque<Line>,
    steps: VecDeque<Step>,
    /// States that were entered (true) or left, for whoever asks after each event; the first.
    pub(crate) moves: Vec<(bool, &'static str)>,
}

impl Spy {
    pub(crate) const fn new(machine: Cow<'static, str>) -> Self {
        Self { machine, is_on: true, lines: VecDeque::new(), steps: VecDeque::new(), moves: Vec::new() }
    }

    /// A state is asked what it does with a signal.
    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn ask(&mut self, signal: &Cow<'static, str>, state: &'static str) {
        if self.is_on {
            keep(&mut self.lines, Line::Asked(signal.clone(), state));
        }
    }

    /// A state has done something with it.
    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn hook(&mut self, signal: &Cow<'static, str>, state: &'static str) {
        if self.is_on {
            keep(&mut self.lines, Line::Hooked(signal.clone(), state));
        }
    }

    /// Something is done with an event.
    #[inline]
    #[expect(clippy::ptr_arg, reason = "a clone of a borrowed name costs nothing")]
    pub(crate) fn done(&mut self, what: &'static str, signal: &Cow<'static, str>) {
        if self.is_on {
            keep(&mut self.lines, Line::Done(what, signal.clone()));
        }
    }

    /// A step is over.
    #[inline]
    pub(crate) fn over(&mut self, queued: usize, deferred: usize) {
        if self.is_on {
            keep(&mut self.lines, Line::Over(queued, deferred));
        }
    }

    /// Somebody says something.
    pub(crate) fn say(&mut self, text: impl Into<Cow<'static, str>>) {
        if self.is_on {
            keep(&mut self.lines, Line::Text(text.into()));
        }
    }

    /// A state is entered or left.
    #[inline]
    pub(crate) fn moved(&mut self, entered: bool, state: &'static str) {
        if self.is_on && self.moves.len() < LINES_MAX {
            self.moves.push((entered, state));
        }
    }

    /// An event led from a state to another.
    #[inline]
    pub(crate) fn step(&mut self, signal: Option<&Cow<'static, str>>, from: &'static str, to: &'static str) {
        if self.is_on {
            let (machine, signal) = (self.machine.clone(), signal.cloned());
            keep(&mut self.steps, Step { machine, signal, from, to });
        }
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

fn keep<T>(lines: &mut VecDeque<T>, line: T) {
    if lines.len() == LINES_MAX {
        lines.pop_front();
    }
    lines.push_back(line);
}
