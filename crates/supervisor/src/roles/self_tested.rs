//! A service of a project that brings its own tests. It runs their commands, and must come back after a fault.

pub(crate) mod commands;
mod recovery;

use serde_json::Value;

use super::{Cx, Next, Role, Start};
use crate::machine::job::{JobEnd, Purpose};
use crate::{Supervised, Timer, lock};
use recovery::Recovery;

#[derive(Default)]
pub(super) struct SelfTested {
    recovery: Recovery,
}

impl Role for SelfTested {
    fn on_boot(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        // The commands of its previous life have died with that.
        lock(&cx.config.tests).retain(|(_, command)| command.peer != host.number);
    }

    fn on_command_start(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, start: Start) {
        if start != Start::Delayed {
            let follows_fault = start == Start::Boot && cx.situation().incarnation > 0;
            self.recovery.begin(host, cx, follows_fault);
        }
    }

    fn on_call(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        cx.config.deployment.has_templates().then(|| commands::start(host, cx, id, call))
    }

    fn on_timer(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, timer: &Timer) -> Option<Next> {
        let Timer::Recovery(number) = timer else { return None };
        Some(self.recovery.look(host, cx, *number))
    }

    fn on_recovery_due(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        self.recovery.demand(host, cx);
    }

    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, end: &JobEnd) {
        match purpose {
            Purpose::HealthCheck => self.recovery.end_health_check(host, cx, end),
            Purpose::Test(id) => commands::end(host, cx, id, end),
            _ => {}
        }
    }

    fn on_command_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        self.recovery.interrupt(host, cx);
    }
}
