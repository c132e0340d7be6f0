//! What follows when a process ends: a failure, a refusal, a restart or nothing.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::health::{HEALTH, Health};
use rumormill_core::facts::{Complaint, ExitStatus, Refusal, Symptom, source_location};
use rumormill_core::{Context, Duration};

use super::events::Timer;
use super::{Config, Supervised};
use crate::deployment::declared::Ready;
use crate::deployment::policy::{Backoff, Fate};
use crate::machine::activation::Breakdown;
use crate::machine::job::{Job, JobEnd, Purpose};

impl Supervised {
    /// Ends the search, without blaming the program.
    pub fn refuse(&self, config: &Config, refusal: impl Into<Refusal>) -> ! {
        Complaint::Refused(refusal.into())
            .reworded(|why| format!("{} {}", self.name(config), config.masks().mask(why)))
            .raise()
    }

    /// Like [`Supervised::refuse`], but first lets this activation's output reach the trace.
    pub(crate) fn refuse_soon(&mut self, cx: &mut Context<'_, Self>, why: &str) {
        self.refusal.get_or_insert(format!("{why}{}", self.tail.describe()));
        cx.set_timer(Duration::ZERO, Timer::Kernel(0));
    }

    /// Fails the run. `why` continues the sentence after the host's name.
    pub fn fail(&mut self, config: &Config, why: &str) {
        self.break_down(config, Breakdown { symptom: Symptom::Other, why: why.into() });
    }

    pub(super) fn break_down(&mut self, config: &Config, Breakdown { mut symptom, why }: Breakdown) {
        let last_lines = self.tail.describe();
        if symptom == Symptom::Other {
            symptom = Symptom::Host { place: Box::default() };
        }
        if let Symptom::Exit { status, reported_at, place } = &mut symptom {
            *reported_at = source_location(&last_lines);
            // After a bad instruction, a report in the output is of an error that the program has survived.
            let is_bad_instruction =
                status.crash_signal().is_some() && *status != ExitStatus::Signal(nix::libc::SIGABRT);
            if let Some(reported) = self.tail.place().filter(|_| !is_bad_instruction || !place.is_in_code()) {
                **place = reported;
            }
        }
        if let Symptom::Panic { place, .. }
        | Symptom::Exit { place, .. }
        | Symptom::Unrecovered { place, .. }
        | Symptom::Host { place } = &mut symptom
        {
            (place.role, place.hosts) = config.deployment.role_of(&config.hosts, self.number);
        }
        let text = format!("{} {}{last_lines}", self.name(config), config.masks().mask(&why));
        self.error.get_or_insert(Complaint::Failed(symptom, text));
        self.see_end(config);
    }

    /// Reacts to the failure of a process, and to the end of the last one.
    pub(super) fn judge(&mut self, cx: &mut Context<'_, Self>, failure: Option<Breakdown>, fate: Fate) {
        if let Some(Breakdown { why, .. }) = &failure
            && self.is_unready(cx)
        {
            return self.refuse_unready(cx, why);
        }
        if !self.startup.has_started_command() {
            return;
        }
        let had_ended = std::mem::replace(&mut self.fate, fate).has_ended;
        if let Some(breakdown) = failure {
            self.tell_roles(|role, host| role.on_failure(host, cx, &breakdown.why));
            // An explanation omits a step that has no effect.
            if cx.situation().has(Behaviour::StatusNotes) {
                cx.note(format_args!("{} {}", self.name(cx.config), cx.config.masks().mask(&breakdown.why)));
            }
            if self.is_always_watched(cx) {
                cx.publish(HEALTH, Health::Lost as u64, format_args!("{} has failed", self.name(cx.config)));
            }
            self.set_recovering(cx, false);
            return self.break_down(cx.config, breakdown);
        }
        if !fate.has_ended {
            return;
        }
        if let Some(why) = self.ask_roles(|role, host| role.judge_absence(host, cx).err()) {
            self.fail(cx.config, why);
        } else if !had_ended && cx.situation().has(Behaviour::EveryExitIsJudged) {
            self.follow_end(cx);
        }
    }

    /// Decides what follows the end of the last process.
    fn follow_end(&mut self, cx: &mut Context<'_, Self>) {
        self.set_has_left(cx.config, true);
        self.ran_for = cx.monotonic() - self.started_at;
        self.has_ended_well |= !self.fate.has_failed;
        self.tell_roles(|role, host| role.on_command_end(host, cx));
        let spec = self.spec(cx.config);
        let may_pass_probe = matches!(spec.ready, Some(Ready::Command(_))) && spec.container.is_none();
        if spec.policy.restarts(self.fate) {
            let is_dockers =
                cx.config.deployment.declared(self.number).from_compose && cx.situation().has(Behaviour::DockerRuntime);
            let backoff = if is_dockers { Backoff::OF_DOCKER } else { Backoff::USUAL };
            self.restart_delay = backoff.delay(self.restart_delay, self.ran_for);
            cx.set_timer(self.restart_delay, Timer::Restart);
        } else if self.fate.is_stopping {
            cx.set_timer(Duration::ZERO, Timer::Stopped);
        } else if self.is_unready(cx) && !may_pass_probe {
            let why = self.last_exit.clone().filter(|_| self.fate.has_failed);
            self.refuse_unready(cx, why.as_deref().unwrap_or("has no process left"));
        } else if let Some(why) = self.ask_roles(|role, host| role.judge_final_end(host, cx).err()) {
            self.fail(cx.config, why);
        } else if cx.config.is_trial && !self.may_die(cx.config) {
            self.see_end(cx.config);
        }
    }

    pub(super) fn end_job(&mut self, cx: &mut Context<'_, Self>, job: &Job, end: &JobEnd) {
        match job.purpose {
            Purpose::Setup => self.end_setup(cx, job, end),
            Purpose::Probe => self.end_probe(cx, job, end),
            Purpose::Planned(on_failure, request) => self.end_command(cx, job, end, on_failure, request),
            Purpose::PostStart => self.end_hook(cx, job, end),
            Purpose::HealthCheck | Purpose::TeamTests | Purpose::Test(_) => {
                self.tell_roles(|role, host| role.on_job_end(host, cx, job.purpose, end))
            }
            Purpose::Debugging => {}
        }
    }
}
