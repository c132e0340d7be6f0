//! The commands of Antithesis's test templates, as the simulator and its hosts both know them.

/// The request with which a host kills its running commands.
pub const KILL_COMMANDS: &str = "kill the test commands";

/// The request that answers the note [`STOP_FAULTS`](crate::trace::STOP_FAULTS).
pub const FAULTS_STOPPED: &str = "the faults have stopped";

/// The request with which the recorded runs of release 0.1.3 end the time to [recover](crate::trace::RECOVERING).
pub const RECOVERY_IS_DUE: &str = "the time to recover is over";

/// An executable of a template, on one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// The host's number.
    pub peer: u32,
    /// The name of its folder.
    pub template: String,
    /// The name of its file.
    pub name: String,
    /// What its prefix means.
    pub role: Role,
}

/// When a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Alone, before any fault.
    First,
    /// Any number of times, also beside itself.
    Parallel,
    /// Any number of times, beside no other driver.
    Serial,
    /// Once, in a run without other drivers.
    Singleton,
    /// Beside any driver.
    Anytime,
    /// After the faults, when all other commands have been killed.
    Eventually,
    /// After the faults, if all other commands have ended by themselves.
    Finally,
}

impl Role {
    /// Each role with the prefix of its files.
    pub const PREFIXES: [(Self, &str); 7] = [
        (Self::First, "first_"),
        (Self::Parallel, "parallel_driver_"),
        (Self::Serial, "serial_driver_"),
        (Self::Singleton, "singleton_driver_"),
        (Self::Anytime, "anytime_"),
        (Self::Eventually, "eventually_"),
        (Self::Finally, "finally_"),
    ];

    /// Returns the role of a file with this name.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        Self::PREFIXES.iter().find(|(_, prefix)| name.starts_with(prefix)).map(|(role, _)| *role)
    }

    /// Whether it is one of the three drivers.
    #[must_use]
    pub fn is_driver(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Singleton)
    }

    /// Whether it runs while there are faults.
    #[must_use]
    pub fn meets_faults(self) -> bool {
        self.is_driver() || self == Self::Anytime
    }

    /// Whether commands of the two roles may run at the same time.
    #[must_use]
    pub fn may_overlap(self, other: Self) -> bool {
        match (self, other) {
            (Self::Anytime, role) | (role, Self::Anytime) => role.meets_faults(),
            pair => pair == (Self::Parallel, Self::Parallel),
        }
    }
}
