//! Commands that run on a host beside its own, and the requests with which a plan acts on a host.

use std::fmt;

use nix::sys::signal::Signal;
use rumormill_core::coverage::hash;
use rumormill_core::escape::shell_word;
use rumormill_core::facts::health::{FORGET_CONNECTIONS, FREEZE, FaultsEnded, RESET_CONNECTIONS, THAW};
use rumormill_core::facts::{ExitStatus, HostCommand, OnFailure};
use rumormill_core::plan::templates::{FAULTS_STOPPED, KILL_COMMANDS, RECOVERY_IS_DUE};
use rumormill_core::secrets::Masks;

use crate::texts::excerpt;

/// The signals that ask a server to end, and those that ask it to do something else.
pub(crate) const ENDING_SIGNALS: [Signal; 4] = [Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGKILL];
const OTHER_SIGNALS: [Signal; 6] =
    [Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2, Signal::SIGWINCH, Signal::SIGTTIN, Signal::SIGTTOU];

#[derive(Clone, Hash)]
pub struct Job {
    pub purpose: Purpose,
    pub command: Vec<String>,
}

/// Why a command runs beside the host's own.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Purpose {
    /// It prepares the host's files.
    Setup,
    /// It tests whether the host is ready.
    Probe,
    /// The same from then on.
    HealthCheck,
    /// A plan has asked for it, with a request that has this hash.
    Planned(OnFailure, u64),
    /// It follows the first start of the command.
    PostStart,
    /// A command of a test template, with the id of its call.
    Test(u64),
    /// `rumormill debug` has asked for it.
    Debugging,
    /// The tests that a team has.
    TeamTests,
}

/// How such a command has ended.
#[derive(Clone)]
pub enum JobEnd {
    /// With its code as a shell reports it.
    Exited(i32),
    /// With the reason.
    NotStarted(&'static str),
    /// It was killed, alone or with all processes of its host.
    Interrupted,
}

impl fmt::Display for JobEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(code) => ExitStatus::Code(*code).fmt(f),
            Self::NotStarted(why) => write!(f, "could not be executed ({why})"),
            Self::Interrupted => f.write_str("was interrupted"),
        }
    }
}

impl Job {
    /// Returns its command for a message. The words are masked first, since quotes or the cut could break up a secret.
    pub fn shown(&self, masks: &Masks) -> String {
        let program = self.command.iter().take(1).filter_map(|path| path.rsplit('/').next());
        let words = program.chain(self.command.iter().skip(1).map(String::as_str));
        let words = Vec::from_iter(words.map(|word| shell_word(&masks.mask(word))));
        format!("`{}`", excerpt(&words.join(" ")))
    }
}

/// What `run_command(..)`, `signal(..)` and a test template ask of a host.
pub(crate) enum Action {
    Run(Job),
    Signal(Signal),
    KillTests,
    /// Fails the run if the host has not come back from a restart.
    DemandRecovery,
    EndFaults(FaultsEnded),
    SetFrozen(bool),
    ResetConnections,
    ForgetConnections,
    /// Lets the programs go on that have asked for a time without faults.
    GrantQuiet,
}

impl Action {
    /// Reads a request such as `run ["cp","a","b"] on_failure=ignore` or `signal SIGHUP`. Returns `None` for a call.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        match text.split_once(' ')? {
            _ if text == KILL_COMMANDS => Some(Ok(Self::KillTests)),
            _ if text == RECOVERY_IS_DUE => Some(Ok(Self::DemandRecovery)),
            _ if let Some(ended) = FaultsEnded::parse(text) => Some(Ok(Self::EndFaults(ended))),
            _ if text == FREEZE || text == THAW => Some(Ok(Self::SetFrozen(text == FREEZE))),
            _ if text == RESET_CONNECTIONS => Some(Ok(Self::ResetConnections)),
            _ if text == FORGET_CONNECTIONS => Some(Ok(Self::ForgetConnections)),
            _ if text == FAULTS_STOPPED => Some(Ok(Self::GrantQuiet)),
            _ if let Some(command) = HostCommand::parse(text) => Self::job_of(command).map(Self::Run).map(Ok),
            ("signal", name) => {
                let known = || ENDING_SIGNALS.into_iter().chain(OTHER_SIGNALS);
                Some(known().find(|signal| signal.as_str() == name).map(Self::Signal).ok_or_else(|| {
                    let names: Vec<_> = known().map(Signal::as_str).collect();
                    format!("a plan cannot send {name}; choose one of {}, or use pause()", names.join(", "))
                }))
            }
            _ => None,
        }
    }

    fn job_of(HostCommand { request, words, on_failure }: HostCommand<'_>) -> Option<Job> {
        Some(Job { purpose: Purpose::Planned(on_failure, hash(request)), command: serde_json::from_str(words).ok()? })
    }
}
