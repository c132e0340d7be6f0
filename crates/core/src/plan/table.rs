//! The single faults of a Compose file, and the order in which a search tries them.

use serde::{Deserialize, Serialize};

/// The property that the outcome of a scenario is that of a serial run.
pub const SERIALIZABLE: &str = "serializable";

/// The scenario in which the tests only run, and their requests are recorded.
pub const RECORD: &str = "record";

/// Whether the parameter `fault` names a *scenario*: a race, a crash or a retry of a request that the tests send.
#[must_use]
pub fn is_scenario(fault: &str) -> bool {
    matches!(fault.split(' ').next(), Some(RECORD | "race" | "crash" | "retry"))
}

/// What a scenario that has not failed shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Judgement {
    /// Its outcome is that of a serial run.
    Judged,
    /// No read of the tests shows the effect of one of its writes.
    Unread,
    /// It could not be played or compared.
    Skipped,
}

/// The fault of one row of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableFault {
    /// When the row runs.
    pub round: Round,
    /// What happens to the services.
    pub kind: TableFaultKind,
    /// The names of the services that it hits, or the routes of a scenario.
    pub services: Vec<String>,
    /// The value of the experiment's parameter `fault` that causes it, such as `kill db for 2s`.
    pub text: String,
}

/// What the fault of a table's row does to a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableFaultKind {
    /// The row has no fault.
    #[default]
    Nothing,
    /// It is asked to stop.
    Stop,
    /// It is killed.
    Kill,
    /// It is killed, and its connections are not closed.
    Unplug,
    /// It loses power.
    PowerOff,
    /// It is paused.
    Freeze,
    /// It loses its network.
    CutOff,
    /// Its network is slow.
    Slow,
    /// It starts after the others.
    LateStart,
    /// Its connections are reset.
    Reset,
    /// The network forgets its connections.
    Forget,
    /// It stops, and starts again at another address.
    Recreate,
    /// Its wall clock goes back.
    Rewind,
    /// Two requests of the tests are sent at once.
    Race,
    /// A service is killed during such a request.
    Crash,
    /// Such a request is sent twice.
    Retry,
}

impl TableFault {
    /// Describes a fault in the words that `compose.star` reads. A fault that does not last ignores `length`.
    #[must_use]
    pub fn new(round: Round, kind: TableFaultKind, services: &[&str], length: &str) -> Self {
        let names = services.join(" and ");
        let text = match kind {
            TableFaultKind::Nothing => "none".into(),
            TableFaultKind::Stop => format!("stop {names} for {length}"),
            TableFaultKind::Kill => format!("kill {names} for {length}"),
            TableFaultKind::Unplug => format!("unplug {names} for {length}"),
            TableFaultKind::PowerOff => format!("power off {names} for {length}"),
            TableFaultKind::Freeze => format!("freeze {names} for {length}"),
            TableFaultKind::CutOff => format!("cut off {names} for {length}"),
            TableFaultKind::Slow => format!("slow {names} for {length}"),
            TableFaultKind::LateStart => format!("start {names} late"),
            TableFaultKind::Reset => format!("reset {names}"),
            TableFaultKind::Forget => format!("forget {names}"),
            TableFaultKind::Recreate => format!("recreate {names}"),
            TableFaultKind::Rewind => format!("rewind {names} for {length}"),
            TableFaultKind::Race | TableFaultKind::Crash | TableFaultKind::Retry => {
                unreachable!("a scenario names itself")
            }
        };
        Self { round, kind, services: services.iter().map(ToString::to_string).collect(), text }
    }
}

/// The rounds in which the rows of a table of faults run. Cheap ones come first, in case the time runs out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Round {
    /// A [scenario](is_scenario). These are summed up, and get no row each.
    Requests,
    /// No fault. If this fails, no fault can be blamed.
    Calm,
    /// A brief fault of one service.
    Brief,
    /// A fault of one service that outlasts the usual timeouts.
    Long,
    /// A fault of two services at once, which tells nothing new as long as a fault of one service fails.
    Pairs,
}
