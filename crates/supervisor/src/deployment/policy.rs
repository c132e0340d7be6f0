//! Decides what the end of a process means for its host: nothing, a failure, or a restart.

use rumormill_core::Duration;
use rumormill_kernel::linux::Exit;
use serde::Deserialize;

/// The delay before a first restart, which is systemd's `RestartSec`. It doubles while the program keeps ending.
const RESTART_DELAY: Duration = Duration::from_millis(100);
pub(crate) const RESTART_DELAY_MAX: Duration = Duration::from_secs(5);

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

    /// Returns whether a host without processes starts its command again.
    pub fn restarts(self, fate: Fate) -> bool {
        let restart = fate.restart.unwrap_or(self.restart);
        let is_policy = restart == Restart::Always || restart == Restart::OnFailure && fate.has_failed;
        !fate.is_stopping && (is_policy || fate.is_signalled)
    }
}

/// Returns the delay before a restart, given the previous one and how long the program has run.
pub(crate) fn restart_delay(previous: Duration, uptime: Duration) -> Duration {
    if uptime > RESTART_DELAY_MAX { RESTART_DELAY } else { (2 * previous).clamp(RESTART_DELAY, RESTART_DELAY_MAX) }
}
