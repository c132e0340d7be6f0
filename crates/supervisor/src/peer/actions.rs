//! The commands that a plan runs on a host, and the signals that it sends.

use rumormill_core::Context;
use rumormill_core::assertions::{ANY_CHECK, Standing};
use rumormill_core::facts::{COMMANDS_ENDED, ExitStatus, OnFailure};
use rumormill_core::plan::{Fault, Peers, Timed};
use rumormill_core::trace::COMMAND_SUCCEEDED;

use super::{Cause, Config, Input, Supervised};
use crate::machine::activation::Breakdown;
use crate::machine::job::{Action, Job, JobEnd, Purpose};
use crate::roles::self_tested::commands::running_tests;

#[derive(Default)]
pub(super) struct Commands {
    started: u64,
    ended: u64,
}

impl Config {
    /// Checks the commands and signals of a plan before it runs.
    ///
    /// # Errors
    /// When a program is missing, or a signal unknown.
    pub fn check_actions(&self, faults: &[Timed]) -> Result<(), String> {
        faults.iter().try_for_each(|timed| match &timed.fault {
            Fault::SetCommand { peers, command } => self.check_command(peers, command),
            Fault::Request { peers, text } => match Action::parse(text).transpose()? {
                Some(Action::Run(job)) => self.check_command(peers, &job.command),
                _ => Ok(()),
            },
            Fault::When { faults, .. } => self.check_actions(faults),
            _ => Ok(()),
        })
    }

    fn check_command(&self, peers: &Peers, words: &[String]) -> Result<(), String> {
        let numbers = peers.resolve(0, self.hosts.len() as u32);
        let mut hosts = self.hosts.iter().filter(|host| numbers.contains(&host.number));
        hosts.try_for_each(|host| self.deployment.command(host, words).map(drop))
    }
}

impl Supervised {
    /// Whether a command of the plan or a test is running.
    pub(crate) fn runs_commands(&self, config: &Config) -> bool {
        let runs_tests = !running_tests(self, config).is_empty() || *crate::lock(&config.tester) == Some(self.number);
        runs_tests || self.commands.started > self.commands.ended
    }

    pub(crate) fn resolve(&self, config: &Config, words: &[String]) -> Vec<String> {
        let command = config.deployment.command(self.spec(config), words);
        command.unwrap_or_else(|why| self.refuse(config, format!("has a wrong command: {why}")))
    }

    pub(super) fn act(&mut self, cx: &mut Context<'_, Self>, action: Action) {
        if matches!(action, Action::Run(_) | Action::Signal(_)) {
            crate::lock(&cx.config.traffic).has_had_action = true;
        }
        let cause = match action {
            Action::DemandRecovery => return self.tell_roles(|role, host| role.on_recovery_due(host, cx)),
            Action::EndFaults(ended) => {
                self.calm =
                    Some(cx.monotonic()..cx.monotonic() + ended.within + cx.config.deployment.start_allowance());
                return self.run(cx, None);
            }
            Action::SetFrozen(is_frozen) => {
                self.is_frozen = is_frozen;
                Cause::SetFrozen(is_frozen)
            }
            Action::ResetConnections => Cause::Input(Input::ResetConnections),
            Action::ForgetConnections => Cause::Input(Input::ForgetConnections),
            Action::GrantQuiet => Cause::Input(Input::Unpark),
            _ if self.fate.is_stopping || !self.startup.has_started_command() => {
                return cx.note("this host is not running, and ignores the request");
            }
            Action::KillTests => {
                Cause::KillJobs(running_tests(self, cx.config).into_iter().map(Purpose::Test).collect())
            }
            Action::Signal(signal) => Cause::Signal(signal),
            Action::Run(job) => {
                self.commands.started += 1;
                cx.progress(COMMANDS_ENDED, self.commands.ended, self.commands.started);
                Cause::Job(Job { command: self.resolve(cx.config, &job.command), ..job })
            }
        };
        self.activate(cx, Some(cause), None);
    }

    pub(super) fn end_command(
        &mut self,
        cx: &mut Context<'_, Self>,
        job: &Job,
        end: &JobEnd,
        on_failure: OnFailure,
        request: u64,
    ) {
        self.commands.ended += 1;
        cx.progress(COMMANDS_ENDED, self.commands.ended, self.commands.started);
        let command = job.shown(cx.config.masks());
        cx.note(format_args!("{command} {end}"));
        let what = format!("ran {command}, which {end}");
        if on_failure == OnFailure::Violation && cx.config.deployment.own_tests.needs_checks {
            self.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
        }
        match (on_failure, end) {
            (_, JobEnd::Exited(0)) => cx.publish(COMMAND_SUCCEEDED, request, format_args!("{command}")),
            (_, JobEnd::Interrupted) => {}
            (_, JobEnd::NotStarted(_)) => self.refuse(cx.config, what),
            (OnFailure::Ignore, _) => {}
            (OnFailure::Violation, JobEnd::Exited(code)) => {
                self.break_down(cx.config, Breakdown::of_exit(ExitStatus::Code(*code), None, what))
            }
            (OnFailure::Error, _) => {
                let advice = "If it may fail, add on_failure = \"ignore\"; if that is a bug, \"violation\"";
                self.refuse_soon(cx, &format!("{what}. {advice}"));
            }
        }
    }
}
