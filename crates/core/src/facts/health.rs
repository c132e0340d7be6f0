//! How a service fares, as its host tells the director, and the requests that stand for its faults or ask it to recover.

use std::fmt;
use std::time::Duration;

/// The name of the note whose value is the [`Health`] of a service.
pub const HEALTH: &str = "health";

/// The same for the team's tests that a host runs.
pub const TESTS: &str = "tests";

/// The name of the note that ends the first attempt of an HTTP request. Its value is 1 if that has failed.
pub const REQUEST: &str = "request";

/// The name of the note that says what keeps the services from working, such as a stale address.
pub const DIAGNOSIS: &str = "diagnosis";

/// The value of a note about health.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Health {
    /// It works.
    Well = 0,
    /// It fails its check, has closed a port, or is not running.
    Ill = 1,
    /// It has exited by itself, and starts again.
    Restarted = 2,
    /// It fails the run.
    Lost = 3,
}

impl Health {
    /// Reads the value of a note.
    #[must_use]
    pub fn of(value: u64) -> Option<Self> {
        [Self::Well, Self::Ill, Self::Restarted, Self::Lost].into_iter().find(|health| *health as u64 == value)
    }
}

/// The requests that stand for a pause of a Compose file's service, and for its end. As with `docker pause`, its
/// processes stop, but its kernel still answers packets.
pub const FREEZE: &str = "freeze all processes";
/// See [`FREEZE`].
pub const THAW: &str = "thaw all processes";

/// The request that stands for [`Fault::ResetConnections`](crate::plan::Fault::ResetConnections).
pub const RESET_CONNECTIONS: &str = "reset all connections";
/// The same for [`Fault::ForgetConnections`](crate::plan::Fault::ForgetConnections).
pub const FORGET_CONNECTIONS: &str = "forget all connections";

/// The request which tells the hosts that no fault follows. Each then says whether it is
/// [recovering](crate::trace::RECOVERING).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultsEnded {
    /// How long the services have to recover.
    pub within: Duration,
}

impl FaultsEnded {
    const START: &str = "the faults have ended; recover within ";

    /// Reads the text of a request.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let seconds: f32 = text.strip_prefix(Self::START)?.strip_suffix(" s")?.parse().ok()?;
        Some(Self { within: Duration::try_from_secs_f32(seconds.min(1e8)).ok()? })
    }
}

impl fmt::Display for FaultsEnded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{} s", Self::START, self.within.as_secs_f32())
    }
}
