//! Notices a service that does not come back after a restart. Without clients, nothing else would.
//!
//! It has recovered once it passes its health check again. Without one, or after a failure, it must also stay up for a while.

use rumormill_core::Duration;
use rumormill_core::trace::RECOVERING;

use crate::deployment::declared::{Probing, Ready};
use crate::deployment::policy::RESTART_DELAY_MAX;
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::roles::{Cx, Next};
use crate::{Config, Supervised, Timer};

const STAY_UP: Duration = Duration::from_secs(5);

/// A service may wait this long for a stale lock before it gives up.
const STAY_UP_MAX: Duration = Duration::from_secs(90);

/// The pause between two health checks is at least this, and at least this part of the time so far.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const LOOKS_PER_DOUBLING: u32 = 4;

#[derive(Default)]
pub(super) struct Recovery {
    is_pending: bool,
    /// How often the command has failed since the host last recovered.
    failures: u32,
    /// How long it had run at the last of these failures.
    failed_after: Duration,
    needs_health: bool,
    is_probing: bool,
    /// The number of the only timer that counts.
    timer: u32,
}

impl Recovery {
    /// A loop of failures is over only once the service has clearly outlived the last.
    fn least_uptime(&self) -> Duration {
        (2 * self.failed_after).clamp(STAY_UP, STAY_UP_MAX)
    }

    fn set_pending(&mut self, host: &Supervised, cx: &mut Cx<'_>, is_pending: bool) {
        if std::mem::replace(&mut self.is_pending, is_pending) != is_pending {
            cx.publish(RECOVERING, is_pending.into(), format_args!("{}", host.name(cx.config)));
        }
        if !is_pending {
            self.failures = 0;
            self.failed_after = Duration::ZERO;
        }
    }

    fn look_after(&mut self, cx: &mut Cx<'_>, pause: Duration) {
        self.timer += 1;
        cx.set_timer(pause, Timer::Recovery(self.timer));
    }

    /// Follows each start of the command. Only those after a fault or a failure need a recovery.
    pub(super) fn begin(&mut self, host: &Supervised, cx: &mut Cx<'_>, follows_fault: bool) {
        if must_recover(host, cx.config) && (follows_fault || self.is_pending) {
            self.set_pending(host, cx, true);
            self.needs_health = health_check(host, cx.config).is_some();
            self.go_on(host, cx);
        }
    }

    /// Follows each end of the command. A task may end well, but a server with a health check has not come back.
    pub(super) fn interrupt(&mut self, host: &Supervised, cx: &mut Cx<'_>) {
        let was_server = health_check(host, cx.config).is_some() && host.has_served(cx.config);
        self.timer += 1;
        if host.fate.has_failed {
            self.failures += 1;
            self.failed_after = cx.monotonic() - host.started_at;
        }
        self.set_pending(
            host,
            cx,
            must_recover(host, cx.config) && (host.fate.has_failed || self.is_pending && was_server),
        );
    }

    fn go_on(&mut self, host: &Supervised, cx: &mut Cx<'_>) {
        let uptime = cx.monotonic() - host.started_at;
        match health_check(host, cx.config) {
            _ if host.fate.has_ended || host.fate.is_stopping => {}
            Some((_, probing)) if self.needs_health => {
                self.look_after(cx, probing.interval.max(PAUSE_MIN).max(uptime / LOOKS_PER_DOUBLING));
            }
            Some(_) if self.failures == 0 => self.set_pending(host, cx, false),
            // On a clock that drifts, a timer can be a little early.
            _ if uptime < self.least_uptime() => self.look_after(cx, self.least_uptime() - uptime + PAUSE_MIN),
            None if uptime < STAY_UP_MAX => self.look_after(cx, PAUSE_MIN.max(uptime / LOOKS_PER_DOUBLING)),
            _ => self.set_pending(host, cx, false),
        }
    }

    pub(super) fn look(&mut self, host: &Supervised, cx: &mut Cx<'_>, timer: u32) -> Next {
        match health_check(host, cx.config).filter(|_| self.needs_health) {
            _ if timer != self.timer || host.fate.is_stopping => Next::Rest,
            None => {
                self.go_on(host, cx);
                Next::Rest
            }
            Some(_) if self.is_probing => Next::Kill(Purpose::HealthCheck),
            Some((command, probing)) => {
                self.is_probing = true;
                self.look_after(cx, probing.timeout);
                Next::Start(Job { purpose: Purpose::HealthCheck, command: command.clone() })
            }
        }
    }

    pub(super) fn end_health_check(&mut self, host: &Supervised, cx: &mut Cx<'_>, end: &JobEnd) {
        self.is_probing = false;
        self.needs_health = !matches!(end, JobEnd::Exited(0));
        self.go_on(host, cx);
    }

    pub(super) fn demand(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        // With a short `within`, it may only have had no time to show that it stays up.
        let has_failed_for_long = host.restart_delay == RESTART_DELAY_MAX || self.failed_after > RESTART_DELAY_MAX;
        let is_young = cx.monotonic() - host.started_at < self.least_uptime();
        let keeps_failing = self.failures > 1 && (host.fate.has_ended || is_young && has_failed_for_long);
        let why = match keeps_failing {
            true => "never recovers: without any fault, it still fails at each restart",
            false if self.needs_health => {
                "never recovers: without any fault, it has not been healthy since its restart"
            }
            false => return,
        };
        cx.note(why);
        host.fail(cx.config, why);
    }
}

fn health_check<'a>(host: &Supervised, config: &'a Config) -> Option<(&'a Vec<String>, Probing)> {
    let spec = host.spec(config);
    let Some(Ready::Command(command)) = &spec.ready else { return None };
    Some((command, spec.probing?))
}

fn must_recover(host: &Supervised, config: &Config) -> bool {
    !host.may_die(config) && !host.is_awaited()
}
