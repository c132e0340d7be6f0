//! What precedes a host's service: it waits for other hosts, runs its set-up, starts its command, and gets ready.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::fault_points::LATE_START;
use rumormill_core::facts::health::HEALTH;
use rumormill_core::trace::READY;
use rumormill_core::{Context, Duration, Instant};
use rumormill_kernel::driver::Driver;

use super::{Cause, Config, Supervised, Timer, lock};
use crate::Start;
use crate::deployment::declared::Ready;
use crate::machine::activation::Outcome;
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::reuse::shared_start::BUSY_TIME_MAX;
use crate::roles::tester::Tester;

/// The least time between two looks. It grows with the time so far, so that a host that is never ready costs little.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const LOOKS_PER_DOUBLING: u32 = 4;

/// How often Docker Compose looks at the services for which another waits.
const COMPOSE_POLL: Duration = Duration::from_millis(500);

/// A client that polls for its calls, or makes its own, counts as ready after this time.
const CLIENT_START_MAX: Duration = Duration::from_secs(3);

/// The delay of a [late start](LATE_START). A database takes about as long to set itself up.
const LATENESS: Duration = Duration::from_secs(10);

/// How much longer than in the trial a service may take to get ready.
const EXTRA_START_TIME: Duration = Duration::from_secs(180);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// For the hosts of `after`.
    Waiting,
    /// Its container counts as started, but its command is slow to begin.
    Late,
    SettingUp,
    /// The set-up has succeeded, and has yet to become durable.
    SetUp,
    /// The command is next.
    Durable,
    Starting,
    #[default]
    Ready,
    /// It has [finished](Progress::Finished), or it has no command of its own to start.
    Idle,
}

/// What the other hosts, and its own later lives, know of a host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    Waiting,
    Started,
    Ready,
    /// It is a container that has exited by itself, as a migration does. No fault makes it run again.
    Finished,
}

#[derive(Default)]
pub(super) struct Startup {
    phase: Phase,
    /// Whether this is a start at the beginning of the run, for which the plan waits.
    is_awaited: bool,
    /// When to look at the other hosts, or to run the probe.
    next_look: Option<Instant>,
    /// Whether its last activation has shown it to be ready.
    has_shown: bool,
    /// When the running probe is killed.
    probe_deadline: Option<Instant>,
    /// How many probes have failed since the `start_period` of its health check.
    failed_probes: u32,
    /// How many commands of `post_start` have started, and how many have ended.
    started_hooks: usize,
    ended_hooks: usize,
}

impl Startup {
    pub fn has_started_command(&self) -> bool {
        matches!(self.phase, Phase::Starting | Phase::Ready)
    }
}

impl Supervised {
    pub(super) fn needs_setup(&self, cx: &Context<'_, Self>) -> bool {
        self.spec(cx.config).setup.is_some() && !Driver::is_set_up(cx)
    }

    /// Whether the plan is still waiting for it.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        self.startup.is_awaited
    }

    /// See [`Progress::Finished`].
    pub(crate) fn finish(&self, config: &Config) {
        self.set_progress(config, Progress::Finished);
    }

    pub(crate) fn has_finished(&self, config: &Config) -> bool {
        lock(&config.progress)[self.number as usize - 1] == Progress::Finished
    }

    fn set_progress(&self, config: &Config, progress: Progress) {
        if !self.has_finished(config) {
            lock(&config.progress)[self.number as usize - 1] = progress;
        }
    }

    pub(super) fn begin_startup(&mut self, cx: &mut Context<'_, Self>) {
        let is_first = cx.situation().incarnation == 0 && cx.monotonic() == Instant::ZERO;
        let is_awaited = is_first && cx.config.deployment.has_readiness();
        if self.has_finished(cx.config) || !is_awaited && !cx.config.deployment.declared(self.number).starts_command() {
            return self.startup.phase = Phase::Idle;
        }
        let phase = if is_awaited || self.needs_setup(cx) { Phase::Waiting } else { Phase::Ready };
        self.startup = Startup { phase, is_awaited, next_look: Some(Instant::ZERO), ..Startup::default() };
        self.set_progress(cx.config, if is_awaited { Progress::Waiting } else { Progress::Ready });
        // The other hosts may not have begun yet.
        let host = self.spec(cx.config);
        if is_awaited && !(host.after.is_empty() && host.after_start.is_empty()) {
            self.look_later(cx);
        }
    }

    fn look_later(&mut self, cx: &mut Context<'_, Self>) {
        let probing = self.spec(cx.config).probing.filter(|_| self.startup.phase == Phase::Starting);
        let uptime = cx.monotonic() - self.started_at;
        let pause = match probing {
            Some(probing) if self.has_docker_start(cx) => probing.pause_while_starting(uptime),
            Some(probing) => probing.hurried().interval.max(uptime / LOOKS_PER_DOUBLING),
            None if self.has_docker_start(cx) => (uptime / LOOKS_PER_DOUBLING).clamp(PAUSE_MIN, COMPOSE_POLL),
            None => PAUSE_MIN.max(uptime / LOOKS_PER_DOUBLING),
        };
        self.look_after(cx, pause);
    }

    /// Whether its first start has Docker's timing, and waits for its ports. The time limit of a user's own experiment
    /// does not allow for that.
    fn has_docker_start(&self, cx: &Context<'_, Self>) -> bool {
        cx.config.deployment.own_tests.compose_options.is_some() && self.is_always_watched(cx)
    }

    /// Returns a port for which the faults and the tests wait, for lack of a health check.
    fn awaited_port(&self, cx: &Context<'_, Self>) -> Option<u16> {
        let awaits_ports = self.has_docker_start(cx) || cx.config.script.get().is_some();
        if awaits_ports && self.spec(cx.config).ready.is_none() { self.closed_port(cx) } else { None }
    }

    /// If the services have all got ready in the trial, returns by when they must now. Only the order of their starts differs.
    fn start_deadline(&self, cx: &Context<'_, Self>) -> Option<Instant> {
        let deployment = &cx.config.deployment;
        let seconds = deployment.own_tests.trial.as_ref()?.ready_after.filter(|_| deployment.is_plain())?;
        let usual = deployment.usual(self.number);
        let is_service =
            usual.runs_for.is_some() || usual.is_task && !deployment.looks_like_test(deployment.declared(self.number));
        let time = Duration::from_secs(seconds.into()) + EXTRA_START_TIME + deployment.turn_to_fail(self.number, false);
        is_service.then(|| Instant::ZERO + time)
    }

    fn look_after(&mut self, cx: &mut Context<'_, Self>, pause: Duration) {
        let time = cx.monotonic() + pause;
        self.startup.next_look = Some(time);
        cx.set_timer(pause, Timer::Kernel(time.as_nanos()));
    }

    /// Says why the host is not ready yet.
    fn report_obstacle(&self, cx: &mut Context<'_, Self>, obstacle: std::fmt::Arguments<'_>) {
        if self.startup.is_awaited {
            let apart = cx.config.deployment.unreachable_from(self.number).join(", ");
            let remark = if apart.is_empty() { "" } else { ", and shares no network with " };
            cx.publish(READY, 0, format_args!("{} {obstacle}{remark}{apart}", self.name(cx.config)));
        }
    }

    /// Takes the next step that is due at the monotonic time `now`, and returns what the host must do for it.
    pub(super) fn continue_startup(&mut self, cx: &mut Context<'_, Self>, now: u64) -> Option<Cause> {
        let host = self.spec(cx.config);
        let is_due = self.startup.next_look.take_if(|time| time.as_nanos() <= now).is_some();
        let lags = |others: &[u32], progress| {
            others.iter().any(|other| lock(&cx.config.progress)[*other as usize - 1] < progress)
        };
        let Startup { started_hooks, ended_hooks, .. } = self.startup;
        if self.startup.probe_deadline.take_if(|time| time.as_nanos() <= now).is_some() {
            return Some(Cause::KillJobs(vec![Purpose::Probe]));
        }
        if self.startup.phase == Phase::Starting && !self.has_failed_run() {
            self.limit_start(cx);
        }
        match (self.startup.phase, &host.ready) {
            _ if self.fate.is_stopping => {}
            (Phase::Waiting | Phase::Late, _) if !is_due => {}
            (Phase::Waiting, _) if lags(&host.after, Progress::Ready) || lags(&host.after_start, Progress::Started) => {
                self.look_later(cx)
            }
            (Phase::Waiting, _) if self.needs_setup(cx) => {
                let job = Job { purpose: Purpose::Setup, command: host.setup.clone()? };
                self.report_obstacle(cx, format_args!("has not finished its set-up, {}", job.shown(cx.config.masks())));
                self.startup.phase = Phase::SettingUp;
                return Some(Cause::Job(job));
            }
            (Phase::SetUp, _) => {
                self.startup.phase = Phase::Durable;
                return Some(Cause::EndSetup);
            }
            (Phase::Waiting, _) if !cx.config.deployment.declared(self.number).starts_command() => {
                self.become_ready(cx);
                self.startup.phase = Phase::Idle;
            }
            (Phase::Waiting, _) if cx.config.deployment.is_plain() && cx.fault_point(LATE_START) => {
                self.startup.phase = Phase::Late;
                self.set_progress(cx.config, Progress::Started);
                self.look_after(cx, LATENESS);
            }
            (Phase::Waiting | Phase::Late | Phase::Durable, _) => return Some(self.start_after_setup(cx)),
            (Phase::Starting, _) if self.startup.has_shown && ended_hooks == host.post_start.len() => {
                self.become_ready(cx)
            }
            (Phase::Starting, Some(Ready::Command(probe))) if is_due => {
                if let Some(probing) = host.probing {
                    let probing = if self.has_docker_start(cx) { probing } else { probing.hurried() };
                    let deadline = *self.startup.probe_deadline.insert(cx.monotonic() + probing.timeout);
                    cx.set_timer(probing.timeout, Timer::Kernel(deadline.as_nanos()));
                }
                return Some(Cause::Job(Job { purpose: Purpose::Probe, command: probe.clone() }));
            }
            (Phase::Starting, _) if started_hooks == ended_hooks && started_hooks < host.post_start.len() => {
                self.startup.started_hooks += 1;
                return Some(Cause::Job(Job {
                    purpose: Purpose::PostStart,
                    command: host.post_start[started_hooks].clone(),
                }));
            }
            (Phase::SettingUp | Phase::Starting | Phase::Ready | Phase::Idle, _) => {}
        }
        None
    }

    fn limit_start(&mut self, cx: &mut Context<'_, Self>) {
        let Some(deadline) = self.start_deadline(cx) else { return };
        if cx.monotonic() < deadline {
            return self.wake_at(cx, deadline);
        }
        let why = match (self.awaited_port(cx), &self.spec(cx.config).ready) {
            (Some(port), _) => format!("does not listen at port {port}"),
            (_, Some(Ready::Command(_))) => "fails its health check".into(),
            _ => "does not finish".into(),
        };
        self.refuse_unready(cx, &why);
    }

    fn start_after_setup(&mut self, cx: &mut Context<'_, Self>) -> Cause {
        if self.startup.phase == Phase::Durable {
            Driver::mark_set_up(cx);
        }
        self.begin_command(cx, Start::Delayed);
        self.startup.phase = if self.startup.is_awaited { Phase::Starting } else { Phase::Ready };
        if self.startup.is_awaited {
            self.set_progress(cx.config, Progress::Started);
        }
        match &self.spec(cx.config).ready {
            Some(Ready::Port(port)) => {
                self.report_obstacle(cx, format_args!("does not listen at port {port}, or only on localhost"))
            }
            Some(Ready::Line(text)) => self.report_obstacle(cx, format_args!("has printed no line with {text:?}")),
            Some(Ready::Command(probe)) => {
                let job = Job { purpose: Purpose::Probe, command: probe.clone() };
                self.report_obstacle(cx, format_args!("has had no success with {}", job.shown(cx.config.masks())));
                self.look_later(cx);
            }
            None if self.spec(cx.config).is_client => {
                self.report_obstacle(cx, format_args!("does not read its calls yet"));
                cx.set_timer(CLIENT_START_MAX, Timer::Kernel((self.started_at + CLIENT_START_MAX).as_nanos()));
            }
            Some(Ready::Exit) => {
                self.report_obstacle(cx, format_args!("has not exited, and another host waits for that"))
            }
            None if let Some(port) = self.awaited_port(cx) => {
                self.report_obstacle(cx, format_args!("does not listen at port {port}"))
            }
            _ => self.report_obstacle(cx, format_args!("is still busy")),
        }
        Cause::Restart(self.next_pid(cx))
    }

    fn become_ready(&mut self, cx: &mut Context<'_, Self>) {
        self.startup = Startup::default();
        self.set_progress(cx.config, Progress::Ready);
        // The plan also waits for the team's tests.
        if self.role::<Tester>().is_some() {
            cx.publish(READY, 0, format_args!(""));
        } else {
            cx.publish(READY, 1, format_args!("{} is ready", self.name(cx.config)));
        }
        if cx.config.script.get().is_none() || cx.config.deployment.tester() != Some(self.number) {
            cx.done();
        }
    }

    /// Looks for the sign that the host is ready. Without `ready`, that is that its program waits for something.
    pub(super) fn watch_startup(&mut self, cx: &Context<'_, Self>, outcome: &Outcome) {
        let has_succeeded = outcome.fate.has_ended && !outcome.fate.has_failed;
        self.startup.has_shown |= match &self.spec(cx.config).ready {
            _ if self.startup.phase != Phase::Starting => false,
            Some(Ready::Port(_)) => outcome.is_listening,
            Some(Ready::Line(text)) => outcome.lines.iter().any(|(_, line)| line.contains(text)),
            Some(Ready::Exit) => has_succeeded,
            Some(_) => has_succeeded && self.spec(cx.config).probing.is_some_and(|probing| probing.may_exit),
            None if self.spec(cx.config).is_client => {
                outcome.is_listening || cx.monotonic() - self.started_at >= CLIENT_START_MAX
            }
            None if self.awaited_port(cx).is_some() => false,
            None => !outcome.is_busy || cx.monotonic() - self.started_at >= Duration::from_nanos(BUSY_TIME_MAX),
        };
    }

    /// Whether an activation that begins now is part of the host's [first start](rumormill_core::plan::FirstStart).
    /// That lasts until all hosts are ready, and its own command has come to rest.
    pub(super) fn is_in_first_start(&self, cx: &Context<'_, Self>) -> bool {
        cx.situation().incarnation == 0 && (!self.has_rested || !cx.config.are_all_ready())
    }

    pub(super) fn extend_first_start(&mut self, cx: &Context<'_, Self>, outcome: &Outcome) {
        lock(&cx.config.first_starts)[self.number as usize - 1] = outcome.ended_at;
        let never_rests = cx.monotonic() - self.started_at >= Duration::from_nanos(BUSY_TIME_MAX);
        self.has_rested |= self.startup.has_started_command() && (!outcome.is_busy || never_rests);
    }

    /// Whether it has yet to start its command, or to show that it is ready for the first time.
    pub(super) fn is_unready(&self, cx: &Context<'_, Self>) -> bool {
        let needs_sign = self.spec(cx.config).ready.is_some() || self.awaited_port(cx).is_some();
        let lacks_sign = needs_sign && !self.startup.has_shown;
        !self.startup.has_started_command() || self.startup.is_awaited && lacks_sign
    }

    /// Ends the search for a host that fails before it was ever ready. No fault or call has happened yet, so the
    /// experiment is more likely to be wrong than the server. But if it got ready in the trial, it fails the run.
    pub(super) fn refuse_unready(&mut self, cx: &mut Context<'_, Self>, why: &str) {
        if cx.config.deployment.declared(self.number).is_optional && self.startup.is_awaited {
            return self.go_on_without(cx, why);
        }
        if self.start_deadline(cx).is_some() {
            let why = format!("never gets ready if the services start in this order: it {why}");
            return self.never_recover(cx, HEALTH, &why);
        }
        let name = self.name(cx.config);
        let advice = match cx.config.deployment.own_tests.compose_options {
            Some(_) => format!(
                "To see what it tried, use `rumormill run` with the same files, and then `rumormill debug latest {name} --strace`"
            ),
            None => format!("`rumormill debug FILE.star {name} --strace` shows what it tried"),
        };
        self.refuse_soon(cx, &format!("never got ready: it {why}. {advice}"));
    }

    /// Lets the others start although this one has not got ready, as Compose does for `required: false`.
    fn go_on_without(&mut self, cx: &mut Context<'_, Self>, why: &str) {
        cx.note(format_args!("{} {why}, but no service requires it", self.name(cx.config)));
        self.is_left_out = true;
        self.become_ready(cx);
    }

    pub(super) fn end_setup(&mut self, cx: &mut Context<'_, Self>, job: &Job, end: &JobEnd) {
        match end {
            JobEnd::Exited(0) => self.startup.phase = Phase::SetUp,
            JobEnd::Interrupted => {}
            _ => self.refuse_soon(cx, &format!("could not be set up: {} {end}", job.shown(cx.config.masks()))),
        }
    }

    pub(super) fn end_hook(&mut self, cx: &mut Context<'_, Self>, job: &Job, end: &JobEnd) {
        match end {
            JobEnd::Exited(0) | JobEnd::Interrupted => self.startup.ended_hooks += 1,
            _ => {
                self.refuse_soon(cx, &format!("never got ready: its post_start {} {end}", job.shown(cx.config.masks())))
            }
        }
    }

    pub(super) fn end_probe(&mut self, cx: &mut Context<'_, Self>, job: &Job, end: &JobEnd) {
        self.startup.probe_deadline = None;
        match end {
            JobEnd::Exited(0) => self.startup.has_shown = true,
            JobEnd::NotStarted(_) => {
                self.refuse(cx.config, format!("cannot get ready: {} {end}", job.shown(cx.config.masks())))
            }
            _ if self.turns_unhealthy(cx) => {
                let why = "turns unhealthy, at which `docker compose up` stops waiting; its health check needs more \
                           `retries` or a `start_period`";
                self.refuse_unready(cx, why);
            }
            _ => self.look_later(cx),
        }
    }

    /// Counts a failed probe. Returns whether that makes the host unhealthy while a service waits for its health.
    fn turns_unhealthy(&mut self, cx: &Context<'_, Self>) -> bool {
        let Some(probing) = self.spec(cx.config).probing else { return false };
        if cx.monotonic() - self.started_at >= probing.start_period {
            self.startup.failed_probes += 1;
        }
        self.startup.failed_probes >= probing.retries
            && cx.config.deployment.declared(self.number).is_awaited_healthy
            && self.has_docker_start(cx)
            && cx.situation().has(Behaviour::UnhealthyEndsWaits)
    }
}
