//! Why a run does not pass: its program has failed, it cannot be judged, or a checker has given up.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::quotation::without_output;
use super::{Citations, ExitStatus, Place, source_location};

/// The start of the error of a check that could not decide. At the end of a run, such an error is no violation.
pub const UNDECIDED: &str = "undecided: ";

/// The start of a [`Refusal`] in the lock-step protocol, in the error of a user's check, and in stored runs.
#[doc(hidden)]
pub const REFUSED: &str = "invalid program: ";

/// What the first line of a [`Refusal::Stuck`] has in the lock-step protocol.
#[doc(hidden)]
pub const STUCK: &str = "without a system call, and is at the address";

/// The start of a [`Symptom::Hang`] in the lock-step protocol.
#[doc(hidden)]
pub const HUNG: &str = "the program did not reply in time";

/// What a check, a handler or the simulator has against a run. Its texts are only for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Complaint {
    /// The program under test is to blame.
    Failed(Symptom, String),
    /// The test is to blame, or the simulator. That ends a search without a counterexample.
    Refused(Refusal),
    /// A checker could not decide.
    Undecided(String),
}

/// How a program's failure shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Symptom {
    /// These calls have results that their model forbids.
    Anomaly {
        /// Its name, such as `G-single` or `lost`. It is empty if the check has only one kind.
        kind: String,
        /// The calls.
        cited: Citations,
    },
    /// A panic or an exception.
    Panic {
        /// Its file and line, as its report has them.
        location: String,
        /// Where it has failed.
        #[serde(default)]
        place: Box<Place>,
        /// The calls that its message cites.
        cited: Citations,
    },
    /// A process has crashed, or exited with an error.
    Exit {
        /// How it has ended.
        status: ExitStatus,
        /// Where its own output says that it failed.
        reported_at: Option<String>,
        /// Where it has failed.
        #[serde(default)]
        place: Box<Place>,
    },
    /// An assertion that a whole program has reported is false.
    Assertion {
        /// Its name, under which it counts as a property of its own.
        name: String,
        /// The values that the program has attached.
        details: String,
        /// The call of the test command, if that is what has failed.
        cited: Citations,
    },
    /// A handler has not returned within its timeout.
    Hang,
    /// The run has had more events than its limit.
    EventLimit,
    /// Only its text says more.
    Other,
    /// A service or its tests do not work again after the faults.
    Unrecovered {
        /// The name of its host.
        service: String,
        /// The role of that.
        #[serde(default)]
        place: Box<Place>,
    },
    /// A host has failed in a way that only the text says.
    Host {
        /// Its role.
        place: Box<Place>,
    },
}

/// Why a run can have no verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Refusal {
    /// The experiment or a client is wrong, or a program needs what is not simulated.
    Invalid(String),
    /// A thread never lets another run. A fault may have led it there, so other runs can still have a verdict.
    Stuck(String),
}

impl Refusal {
    /// Reads the released form, which begins with a prefix. Later in a text, that is only a quotation.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let why = text.strip_prefix(REFUSED)?;
        let is_stuck = why.lines().next().is_some_and(|line| line.contains(STUCK));
        Some(if is_stuck { Self::Stuck(why.into()) } else { Self::Invalid(why.into()) })
    }

    /// Finds the reason in a stored violation, which may begin with a peer's name.
    #[must_use]
    pub fn in_stored(text: &str) -> Option<&str> {
        text.lines().next()?.find(REFUSED).map(|start| &text[start + REFUSED.len()..])
    }

    /// Says what is wrong, and what to do.
    #[must_use]
    pub fn why(&self) -> &str {
        let (Self::Invalid(why) | Self::Stuck(why)) = self;
        why
    }

    /// Like [`Refusal::why`], for an error that is only shown.
    #[must_use]
    pub fn into_why(self) -> String {
        self.why().into()
    }
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Invalid(why)
    }
}

impl From<&str> for Refusal {
    fn from(why: &str) -> Self {
        Self::Invalid(why.into())
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{REFUSED}{}", self.why())
    }
}

impl Symptom {
    /// Reads the message of a panic, an exception or a user's check.
    #[must_use]
    pub fn parse(message: &str) -> Self {
        if message.starts_with(HUNG) {
            return Self::Hang;
        }
        let message = &without_output(message);
        let cited = Citations::parse(message);
        match source_location(message) {
            Some(location) => Self::Panic { location, place: Place::parse(message).unwrap_or_default().into(), cited },
            None if cited.0.is_empty() => Self::Other,
            None => Self::Anomaly { kind: leading_name(message).into(), cited },
        }
    }

    /// Returns the ids of the calls that show it.
    #[must_use]
    pub fn cited(&self) -> BTreeSet<u64> {
        match self {
            Self::Anomaly { cited, .. } | Self::Panic { cited, .. } | Self::Assertion { cited, .. } => cited.0.clone(),
            _ => BTreeSet::new(),
        }
    }

    /// Returns where it has happened, if it is of a kind that has a place.
    #[must_use]
    pub fn place(&self) -> Option<&Place> {
        match self {
            Self::Panic { place, .. }
            | Self::Exit { place, .. }
            | Self::Unrecovered { place, .. }
            | Self::Host { place } => Some(place),
            _ => None,
        }
    }

    /// Whether two failures of one property count as the same bug, so that shrinking may go from one to the other.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        if self.place().map(Place::key) != other.place().map(Place::key) {
            return false;
        }
        let is_in_code = self.place().is_some_and(Place::is_in_code);
        match (self, other) {
            (Self::Panic { location: ours, .. }, Self::Panic { location: theirs, .. }) => is_in_code || ours == theirs,
            (
                Self::Exit { status, reported_at: ours, .. },
                Self::Exit { status: its_status, reported_at: theirs, .. },
            ) => status == its_status && (is_in_code || ours == theirs),
            (Self::Hang, Self::Hang)
            | (Self::Unrecovered { .. }, Self::Unrecovered { .. })
            | (Self::Host { .. }, Self::Host { .. })
            | (Self::EventLimit, Self::EventLimit) => true,
            (Self::Anomaly { kind: ours, .. }, Self::Anomaly { kind: theirs, .. }) => ours == theirs,
            (Self::Assertion { name: ours, .. }, Self::Assertion { name: theirs, .. }) => ours == theirs,
            _ => !self.has_identity() && !other.has_identity(),
        }
    }

    const fn has_identity(&self) -> bool {
        match self {
            Self::Anomaly { kind, .. } => !kind.is_empty(),
            Self::Other => false,
            _ => true,
        }
    }
}

/// Returns the word before the colon of a text such as `G-single: ..`, which is how checkers name an anomaly.
fn leading_name(text: &str) -> &str {
    let is_name = |word: &&str| {
        word.starts_with(char::is_alphabetic) && word.chars().all(|it| it.is_alphanumeric() || "-_".contains(it))
    };
    text.split_once(": ").map(|(word, _)| word).filter(is_name).unwrap_or_default()
}

impl Complaint {
    /// Returns a failure with no particular symptom.
    pub fn failure(text: impl Into<String>) -> Self {
        Self::Failed(Symptom::Other, text.into())
    }

    /// Returns a violation of some kind that the calls with these ids show.
    pub fn anomaly(kind: &str, cited: impl IntoIterator<Item = u64>, text: String) -> Self {
        Self::Failed(Symptom::Anomaly { kind: kind.into(), cited: Citations(cited.into_iter().collect()) }, text)
    }

    /// Returns a [`Refusal::Invalid`].
    pub fn invalid(why: impl Into<String>) -> Self {
        Self::Refused(Refusal::Invalid(why.into()))
    }

    /// Returns how the program has failed, if it has.
    #[must_use]
    pub const fn symptom(&self) -> Option<&Symptom> {
        if let Self::Failed(symptom, _) = self { Some(symptom) } else { None }
    }

    /// Whether a process has exited with an error code, and so without a crash.
    #[must_use]
    pub const fn is_error_exit(&self) -> bool {
        matches!(self, Self::Failed(Symptom::Exit { status: ExitStatus::Code(_), .. }, _))
    }

    /// Reads a released form: the error of a user's check or of a lock-step child, or a stored one.
    #[must_use]
    pub fn parse(text: String) -> Self {
        if let Some(refusal) = Refusal::parse(&text) {
            return Self::Refused(refusal);
        }
        match text.strip_prefix(UNDECIDED) {
            Some(why) => Self::Undecided(why.into()),
            None => Self::Failed(Symptom::parse(&text), text),
        }
    }

    /// Returns the same facts with another text.
    #[must_use]
    pub fn reworded(mut self, reword: impl FnOnce(&str) -> String) -> Self {
        let (Self::Failed(_, text)
        | Self::Undecided(text)
        | Self::Refused(Refusal::Invalid(text) | Refusal::Stuck(text))) = &mut self;
        *text = reword(text);
        self
    }

    /// Begins a failure's text with who has failed. A refusal already says what it is about.
    #[must_use]
    pub fn blaming(self, culprit: impl fmt::Display) -> Self {
        match self {
            Self::Failed(symptom, text) => Self::Failed(symptom, format!("{culprit} {text}")),
            other => other,
        }
    }

    /// Leaves a handler, whose signature has no error. The runtime gets this very value [back](Complaint::of_unwinding).
    pub fn raise(self) -> ! {
        std::panic::resume_unwind(Box::new(self))
    }

    /// Returns what was [raised](Complaint::raise), or else what a panic has said.
    #[must_use]
    pub fn of_unwinding(payload: &(dyn Any + Send)) -> Self {
        if let Some(raised) = payload.downcast_ref::<Self>() {
            return raised.clone();
        }
        let message = payload.downcast_ref::<&str>().copied().or_else(|| Some(payload.downcast_ref::<String>()?));
        Self::failure(message.unwrap_or("no message"))
    }
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed(_, text) => f.write_str(text),
            Self::Refused(refusal) => refusal.fmt(f),
            Self::Undecided(why) => write!(f, "{UNDECIDED}{why}"),
        }
    }
}

/// The boundary at which the error of a user's check becomes a value.
impl From<String> for Complaint {
    fn from(text: String) -> Self {
        Self::parse(text)
    }
}

/// For the released signatures, whose errors are texts.
impl From<Complaint> for String {
    fn from(complaint: Complaint) -> Self {
        complaint.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_counts_only_at_the_start() {
        for prefix in [REFUSED, UNDECIDED, HUNG] {
            let own = format!("{prefix}why");
            assert_ne!(Complaint::parse(own.clone()), Complaint::failure(&own));
            assert_eq!(Complaint::parse(own.clone()).to_string(), own);
            let quoted = format!("db printed {own}");
            assert_eq!(Complaint::parse(quoted.clone()), Complaint::failure(quoted));
        }
    }

    #[test]
    fn failures_are_alike_only_if_their_kinds_agree() {
        let crash = |signal, place: &str| Symptom::Exit {
            status: ExitStatus::Signal(signal),
            reported_at: None,
            place: Place::at(place, "").into(),
        };
        assert!(crash(6, "db.c:1").is_like(&crash(6, "db.c:1")));
        assert!(!crash(6, "db.c:1").is_like(&crash(6, "db.c:2")));
        assert!(Symptom::parse("G2: #1 and #2").is_like(&Symptom::parse("G2: #7 and #9")));
        assert!(!Symptom::parse("G2: #1 and #2").is_like(&Symptom::parse("G-single: #1 and #2")));
        assert!(Symptom::parse("key 3: #1 is stale").is_like(&Symptom::parse("key 4 is stale")));
        assert!(!crash(6, "db.c:1").is_like(&crash(11, "db.c:1")));
        assert!(!Symptom::Other.is_like(&crash(6, "db.c:1")));
    }
}
