//! How a process has ended: see wait(2).

use std::fmt;

use serde::{Deserialize, Serialize};

/// The signals with which a process ends after a fault of its own, or when it aborts. See signal(7) for x86's numbers.
const CRASH_SIGNALS: [(i32, &str); 7] =
    [(4, "SIGILL"), (5, "SIGTRAP"), (6, "SIGABRT"), (7, "SIGBUS"), (8, "SIGFPE"), (11, "SIGSEGV"), (31, "SIGSYS")];

/// How a simulated process has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitStatus {
    /// It has exited with this code.
    Code(i32),
    /// This signal has killed it.
    Signal(i32),
}

impl ExitStatus {
    /// Returns the name of the signal, if the process has crashed or aborted.
    #[must_use]
    pub fn crash_signal(self) -> Option<&'static str> {
        CRASH_SIGNALS.iter().find(|(signal, _)| self == Self::Signal(*signal)).map(|(_, name)| *name)
    }
}

impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exited with the code {code}"),
            Self::Signal(signal) => write!(f, "was killed by signal {signal}"),
        }
    }
}
