//! A service that must work again once the faults have ended, and must keep working.
//!
//! It works if it runs and passes its health check. Without a check, it must listen where it did in the
//! [trial](crate::deployment::trial). With `health_checks` off, it is watched only from a restart until it works.

mod check;

use rumormill_core::assertions::{ANY_CHECK, Standing};
use rumormill_core::behaviour::Behaviour;
use rumormill_core::escape::without_colours;
use rumormill_core::facts::health::{HEALTH, Health};
use rumormill_core::{Duration, Instant};
use rumormill_kernel::linux::JOB_STREAMS;

use super::{Cx, Next, Role, Start};
use crate::deployment::declared::Ready;
use crate::deployment::policy::Restart;
use crate::machine::job::{JobEnd, Purpose};
use crate::{Supervised, Timer, lock};
use check::Check;

const STAY_UP: Duration = Duration::from_secs(5);

/// A service may wait this long for a stale lock before it gives up.
const STAY_UP_MAX: Duration = Duration::from_secs(90);

/// How often a service that is not well looks at the others.
const POLL: Duration = Duration::from_secs(1);

/// Why a service does not work.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ailment {
    Exited,
    /// Its latest check has failed, but Docker still calls it healthy.
    Faltering,
    Unhealthy,
    Closed(u16),
}

#[derive(Default)]
pub(super) struct Watched {
    check: Option<Check>,
    /// What the others have last been told.
    health: Option<Health>,
    /// Since when it has been at worst faltering.
    well_since: Option<Instant>,
    /// How often it has fallen ill since the faults ended.
    relapses: u32,
    /// How long the command had run when it last failed.
    failed_after: Option<Duration>,
    has_second_start: bool,
    is_recovering: bool,
    is_judged: bool,
}

impl Watched {
    fn begin_checks(&mut self, host: &Supervised, cx: &Cx<'_>, has_passed: bool) {
        let spec = host.spec(cx.config);
        if let (Some(Ready::Command(command)), Some(probing)) = (&spec.ready, spec.probing)
            && !cx.config.deployment.declared(host.number).role_check
        {
            self.check = Some(Check::new(command, probing, cx.monotonic(), has_passed));
        }
    }

    fn ailment(&self, host: &Supervised, cx: &Cx<'_>) -> Option<Ailment> {
        match &self.check {
            _ if host.fate.has_ended => (host.fate.has_failed || host.must_keep_running(cx)).then_some(Ailment::Exited),
            Some(check) if !check.is_healthy() => Some(Ailment::Unhealthy),
            Some(check) => check.failures.map(|_| Ailment::Faltering),
            None if host.is_always_watched(cx) => host.closed_port(cx).map(Ailment::Closed),
            None => None,
        }
    }

    fn describe(&self, host: &Supervised, ailment: Ailment) -> String {
        match ailment {
            Ailment::Exited => host.last_exit.clone().unwrap_or("exited with the code 0".into()),
            Ailment::Closed(port) => format!("does not listen at port {port}"),
            _ if self.check.iter().all(|check| check.failures.is_none()) => "has yet to pass its health check".into(),
            Ailment::Faltering | Ailment::Unhealthy => "fails its health check".into(),
        }
    }

    /// Keeps track of its health, and tells the director and the other hosts of a change.
    fn observe(&mut self, host: &Supervised, cx: &mut Cx<'_>, ailment: Option<Ailment>) {
        if matches!(ailment, None | Some(Ailment::Faltering)) {
            self.well_since.get_or_insert(cx.monotonic());
        } else if self.well_since.take().is_some() && host.calm.is_some() {
            self.relapses += 1;
        }
        let health = if ailment.is_some() { Health::Ill } else { Health::Well };
        if self.health.replace(health) != Some(health) {
            lock(&cx.config.ailing)[host.number as usize - 1] = ailment.is_some();
            let state = ailment.map_or("is well".into(), |ailment| self.describe(host, ailment));
            cx.publish(HEALTH, health as u64, format_args!("{} {state}", host.name(cx.config)));
        }
    }

    /// Returns when it will have been well for long enough, if nothing else is missing.
    fn settles_at(&self, host: &Supervised, cx: &Cx<'_>, calm_since: Instant) -> Option<Instant> {
        let has_restarted = cx.situation().incarnation > 0 || self.failed_after.is_some();
        let least_uptime = match self.failed_after {
            _ if host.fate.has_ended => return Some(calm_since),
            _ if self.check.is_none() && has_restarted => STAY_UP_MAX,
            // A loop of failures is over only once the service has clearly outlived the last.
            Some(uptime) => (2 * uptime).clamp(STAY_UP, STAY_UP_MAX),
            None => Duration::ZERO,
        };
        let outlived_at = host.started_at + least_uptime;
        if !host.is_always_watched(cx) {
            return Some(outlived_at);
        }
        let is_confirmed = self.check.iter().all(|check| check.passed_at >= Some(calm_since));
        is_confirmed.then_some(outlived_at.max(self.well_since?.max(calm_since) + cx.config.stay))
    }

    /// Decides whether it has recovered, never will, or needs more time.
    fn judge(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, ailment: Option<Ailment>) {
        let Some(calm) = host.calm.clone().filter(|_| !self.is_judged) else { return };
        let now = cx.monotonic();
        let deadline = calm.end + cx.config.deployment.turn_to_fail(host.number, host.fate.has_ended);
        self.is_recovering = true;
        let Some(ailment) = ailment else {
            match self.settles_at(host, cx, calm.start) {
                Some(time) if time > now => host.wake_at(cx, time),
                Some(_) => self.settle(host, cx, now >= deadline),
                None => {}
            }
            return;
        };
        // Files often have dozens of `retries`, only to allow for a slow start.
        let failing_for = self.check.as_ref().and_then(|check| check.failures).map(|(since, _)| now - since);
        let is_serious = ailment != Ailment::Faltering || failing_for >= Some(cx.config.stay);
        if now < deadline {
            host.wake_at(cx, deadline);
            self.start_once_more(host, cx);
        } else if is_serious {
            self.give_up(host, cx, ailment);
        }
    }

    fn settle(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, is_final: bool) {
        self.is_recovering = false;
        // A job that runs again and again has recovered with its first good end.
        self.is_judged = is_final || host.fate.has_ended;
        if host.is_always_watched(cx) && cx.config.deployment.shows_health(host.number) {
            host.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
        }
    }

    /// Only `docker compose up` brings back a service without a restart policy, and that waits for `depends_on`. A plan
    /// does not wait, so the service gets another start once those it depends on are well.
    fn start_once_more(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        let spec = host.spec(cx.config);
        let needed = || spec.after.iter().chain(&spec.after_start);
        let stays_down = host.fate.has_ended && host.fate.has_failed && !spec.policy.restarts(host.fate);
        if !stays_down || self.has_second_start || cx.situation().incarnation == 0 || needed().next().is_none() {
            return;
        }
        if needed().any(|other| lock(&cx.config.ailing)[*other as usize - 1]) {
            return host.wake_at(cx, cx.monotonic() + POLL);
        }
        self.has_second_start = true;
        cx.set_timer(POLL, Timer::Restart);
    }

    fn give_up(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, ailment: Ailment) {
        self.is_judged = true;
        self.is_recovering = false;
        let state = self.describe(host, ailment);
        let waited = host.calm.as_ref().map_or(0, |calm| (cx.monotonic() - calm.start).as_secs());
        let after = format!("after {waited} s without any fault");
        let is_in_loop = self.failed_after.is_some() && cx.monotonic() - host.started_at < STAY_UP_MAX;
        let mut why = match ailment {
            Ailment::Exited if !host.spec(cx.config).policy.restarts(host.fate) => {
                match host.spec(cx.config).policy.restart {
                    Restart::No => format!("it {state}, and no `restart` policy starts it again"),
                    _ => format!("it {state}, which its `restart` policy does not cover"),
                }
            }
            _ if ailment == Ailment::Exited || is_in_loop => format!("{after}, it still exits after each restart"),
            _ if self.relapses > 1 => format!("{after}, its process runs, but again and again it {state}"),
            _ => format!("{after}, its process runs, but it {state}"),
        };
        let diagnosis = host.diagnosis(cx);
        if let Some(diagnosis) = &diagnosis {
            why += &format!(". {diagnosis}");
        }
        if let Some(check) = &self.check
            && ailment != Ailment::Exited
            && !is_in_loop
        {
            why += &format!(".\n{}", check.complaint);
            let line = match cx.config.deployment.declared(host.number).from_compose {
                true => "x-rumormill: {role_check: true}",
                false => "role_check = True",
            };
            if diagnosis.is_none() {
                let name = host.name(cx.config);
                why += &format!(".\nIf that check asks for a role, such as being the primary, add `{line}` to {name}");
            }
        }
        host.never_recover(cx, HEALTH, &format!("never recovers: {why}"));
    }
}

impl Role for Watched {
    fn on_command_start(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, start: Start) {
        // A job that ends well, and is started again, does what it always does.
        if start == Start::Restart && self.health == Some(Health::Well) {
            return;
        }
        if start == Start::Restart || cx.situation().incarnation > 0 {
            let health = *self.health.insert(if start == Start::Restart { Health::Restarted } else { Health::Ill });
            cx.publish(HEALTH, health as u64, format_args!("{} starts again", host.name(cx.config)));
            if cx.situation().has(Behaviour::RestartsAreAwaited) {
                lock(&cx.config.ailing)[host.number as usize - 1] = true;
            }
        }
        if !host.is_awaited() {
            self.begin_checks(host, cx, false);
        }
    }

    fn step(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        if host.is_awaited() {
            return None;
        }
        if self.check.is_none() {
            self.begin_checks(host, cx, true);
        }
        let ailment = self.ailment(host, cx);
        if !host.has_failed_run() {
            self.observe(host, cx, ailment);
            self.judge(host, cx, ailment);
        }
        let goes_on = host.is_always_watched(cx) && !cx.config.is_trial;
        let check = self.check.as_mut().filter(|check| !host.fate.has_ended && (goes_on || !check.is_healthy()))?;
        let next = check.step(cx.monotonic());
        host.wake_at(cx, check.due);
        next
    }

    fn is_recovering(&self) -> bool {
        self.is_recovering
    }

    fn on_recovery_due(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        if let Some(ailment) = self.ailment(host, cx) {
            self.give_up(host, cx, ailment);
        }
    }

    /// As under Docker, what a check prints is no part of the log.
    fn takes_line(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        let is_its = |check: &&mut Check| check.is_running && JOB_STREAMS.contains(&stream);
        let Some(check) = self.check.as_mut().filter(is_its) else { return false };
        check.line = cx.config.masks().mask(&without_colours(line)).into();
        !host.runs_commands(cx.config)
    }

    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, end: &JobEnd) {
        match self.check.as_mut().filter(|check| purpose == Purpose::HealthCheck && check.is_running) {
            Some(check) if host.fate.has_ended => check.is_running = false,
            Some(check) => check.end(cx.monotonic(), end, cx.config.masks()),
            None => {}
        }
    }

    fn on_command_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        if !host.is_awaited() && self.ailment(host, cx).is_some() {
            self.failed_after = Some(host.ran_for);
        }
    }
}
