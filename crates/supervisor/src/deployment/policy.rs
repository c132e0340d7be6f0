//! Decides what the end of a process means for its host: nothing, a failure, or a restart.

use rumormill_core::Duration;
use rumormill_kernel::linux::Exit;
use serde::Deserialize;

/// The delay before a first restart, under systemd and Docker alike. It doubles while the program keeps ending.
const RESTART_DELAY: Duration = Duration::from_millis(100);

/// When a host's command is started again, as with systemd's `Restart=`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Restart {
    #[default]
    No,
    OnFailure,
    Always,
}

/// What an experiment expects of a host's processes.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Policy {
    pub restart: Restart,
    /// How often that applies in one life.
    pub restarts_max: u32,
    /// Whether crashes, errors and having no process left are accepted.
    pub may_die: bool,
    /// Whether `SIGABRT` counts as an exit with an error, and not as a crash.
    pub may_abort: bool,
    /// Whether the run has no workload, so that the program is its own test and may provoke crashes.
    pub is_own_judge: bool,
    /// Whether an exit with an error fails the run only at its end, which shows how the other services fare.
    pub defers_errors: bool,
}

/// What has become of a host's processes since its command was started.
#[derive(Clone, Copy, Default)]
pub(crate) struct Fate {
    pub is_stopping: bool,
    /// Whether the plan has sent it a signal that asks it to end.
    pub is_signalled: bool,
    pub has_failed: bool,
    /// Whether no process is left.
    pub has_ended: bool,
    /// How often the command had started before in this life.
    pub restarts: u32,
    /// The policy that hosted code has asked for.
    pub restart: Option<Restart>,
}

impl Policy {
    /// Returns why the end of a process fails the run, if it does. A program that is being stopped may exit as it likes.
    pub fn failure(self, exit: Exit, is_stopping: bool) -> Option<String> {
        match exit.crash_signal().filter(|_| !self.may_abort || exit.signal() != Some(nix::libc::SIGABRT)) {
            _ if self.may_die || self.is_own_judge && exit.is_examined() => None,
            Some(signal) if !exit.is_of_command() && !exit.name().is_empty() => {
                Some(format!("{exit} ({signal}) in {}", exit.name()))
            }
            Some(signal) => Some(format!("{exit} ({signal})")),
            None if self.defers_errors => None,
            None if exit.fails_the_command() && !is_stopping && self.restart == Restart::No => Some(exit.to_string()),
            None => None,
        }
    }

    /// Returns the rule for the next end of the command.
    pub fn restart_after(self, fate: Fate) -> Restart {
        if fate.restarts < self.restarts_max { fate.restart.unwrap_or(self.restart) } else { Restart::No }
    }

    /// Returns whether a host without processes starts its command again.
    pub fn restarts(self, fate: Fate) -> bool {
        let restart = self.restart_after(fate);
        let is_policy = restart == Restart::Always || restart == Restart::OnFailure && fate.has_failed;
        !fate.is_stopping && (is_policy || fate.is_signalled)
    }
}

/// How the delay before a restart grows.
pub(crate) struct Backoff {
    delay_max: Duration,
    /// A program that has run for longer gets the first delay again.
    recovery_time: Duration,
}

impl Backoff {
    pub const USUAL: Self = Self { delay_max: Duration::from_secs(5), recovery_time: Duration::from_secs(5) };
    pub const OF_DOCKER: Self = Self { delay_max: Duration::from_secs(60), recovery_time: Duration::from_secs(10) };

    /// Returns the delay before a restart, given the previous one and how long the program has run.
    pub fn delay(&self, previous: Duration, uptime: Duration) -> Duration {
        if uptime > self.recovery_time { RESTART_DELAY } else { (2 * previous).clamp(RESTART_DELAY, self.delay_max) }
    }
}
