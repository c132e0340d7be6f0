//! What the roles that watch a host have in common: their turns, their alarm, and what the host did in the trial.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::Symptom;
use rumormill_core::facts::health::Health;
use rumormill_core::trace::RECOVERING;
use rumormill_core::{Duration, Instant};

use super::{Cause, Supervised, Timer};
use crate::machine::activation::Breakdown;
use crate::roles::Cx;

/// On a clock that drifts, a timer can be a little early. It is then set again, for at least this long.
const SLEEP_MIN: Duration = Duration::from_millis(1);

/// Linux's `ip_local_port_range` begins here. A program that lets Linux choose has another port after a restart.
const FIRST_EPHEMERAL: u16 = 32_768;

/// The one timer that gives the roles their next turn.
#[derive(Default)]
pub(super) struct Alarm {
    pub time: Option<Instant>,
    pub number: u32,
}

impl Supervised {
    /// Gives the roles a turn at this time at the latest. They must ask again in each turn.
    pub fn wake_at(&mut self, cx: &mut Cx<'_>, time: Instant) {
        let time = time.max(cx.monotonic() + SLEEP_MIN);
        if self.alarm.time.is_none_or(|set| time < set) {
            self.alarm = Alarm { time: Some(time), number: self.alarm.number + 1 };
            cx.set_timer(time - cx.monotonic(), Timer::Recovery(self.alarm.number));
        }
    }

    /// Returns what a role wants the host to do now.
    pub(super) fn step_roles(&mut self, cx: &mut Cx<'_>) -> Option<Cause> {
        if self.fate.is_stopping || self.is_frozen {
            return None;
        }
        let next = self.ask_roles(|role, host| role.step(host, cx));
        let is_recovering = self.roles.iter().any(|role| role.is_recovering());
        self.set_recovering(cx, is_recovering && !self.has_failed_run());
        next?.into_cause()
    }

    pub(super) fn set_recovering(&mut self, cx: &mut Cx<'_>, is_recovering: bool) {
        if std::mem::replace(&mut self.is_recovering, is_recovering) != is_recovering {
            cx.publish(RECOVERING, is_recovering.into(), format_args!("{}", self.name(cx.config)));
        }
    }

    pub(crate) fn has_failed_run(&self) -> bool {
        self.error.is_some()
    }

    /// Whether its health counts throughout the run, and not only after its own restart.
    pub(crate) fn is_always_watched(&self, cx: &Cx<'_>) -> bool {
        cx.config.watches_health && cx.situation().has(Behaviour::ContinualHealthChecks)
    }

    /// Whether the good end that its command has come to is a failure too.
    pub(crate) fn must_keep_running(&self, cx: &Cx<'_>) -> bool {
        let deployment = &cx.config.deployment;
        if !self.is_always_watched(cx) {
            let is_server = self.spec(cx.config).probing.is_some() && self.has_served(cx.config);
            return is_server && cx.situation().incarnation > 0;
        }
        // A job that outlasted the trial may have come to its natural end.
        let is_early = |seconds: u32| self.ran_for.as_secs() < seconds.into();
        let usual = deployment.usual(self.number);
        usual.runs_for.is_some_and(|seconds| is_early(seconds) || deployment.shows_health(self.number))
    }

    /// Returns a port at which it listened in the trial, and does not now.
    pub(crate) fn closed_port(&self, cx: &Cx<'_>) -> Option<u16> {
        let usual = &cx.config.deployment.usual(self.number).ports;
        let high = |ports: &[u16]| ports.iter().filter(|port| **port >= FIRST_EPHEMERAL).count();
        let has_moved = |port: u16| port >= FIRST_EPHEMERAL && high(&self.ports) >= high(usual);
        usual.iter().copied().find(|port| !self.ports.contains(port) && !has_moved(*port))
    }

    /// Fails the run, and says so in the note of this name. `why` continues the sentence after the host's name.
    pub(crate) fn never_recover(&mut self, cx: &mut Cx<'_>, note: &'static str, why: &str) {
        let service = self.name(cx.config).to_string();
        cx.publish(note, Health::Lost as u64, format_args!("{service} never recovers"));
        self.break_down(
            cx.config,
            Breakdown { symptom: Symptom::Unrecovered { service, place: Box::default() }, why: why.into() },
        );
    }
}
