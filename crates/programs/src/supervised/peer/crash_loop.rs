//! Notices a service that its restart policy starts again and again in vain. Without clients, nothing else would.

use rumormill_core::Context;
use rumormill_core::trace::FAILING;

use super::{Supervised, Timer};
use crate::supervised::policy::RESTART_DELAY_MAX;

impl Supervised {
    fn set_failures(&mut self, cx: &mut Context<'_, Self>, count: u32) {
        if std::mem::replace(&mut self.failures, count).min(1) != count.min(1) {
            cx.publish(FAILING, count.min(1).into(), format_args!("{}", self.name(cx.config)));
        }
    }

    /// Counts an end of the command.
    pub(super) fn count_failure(&mut self, cx: &mut Context<'_, Self>) {
        let policy = self.host(cx.config).policy;
        let counts = cx.config.programs.judge_themselves() && self.fate.has_failed && !policy.may_die;
        self.set_failures(cx, if counts { self.failures + 1 } else { 0 });
    }

    /// Lets a command that has started again count as recovered once it has stayed up for a while.
    pub(super) fn await_recovery(&self, cx: &mut Context<'_, Self>) {
        if self.failures > 0 {
            cx.set_timer(RESTART_DELAY_MAX, Timer::Recovered(self.failures));
        }
    }

    pub(super) fn recover_unless_failed_since(&mut self, cx: &mut Context<'_, Self>, failures: u32) {
        if self.failures == failures {
            self.set_failures(cx, 0);
        }
    }

    pub(super) fn demand_recovery(&mut self, cx: &mut Context<'_, Self>) {
        // With a short `within`, it may only have had no time to show that it stays up.
        if self.failures > 1 && (self.fate.has_ended || self.started.1 == RESTART_DELAY_MAX) {
            let why = "never recovers: without any fault, it still fails at each restart";
            cx.note(why);
            self.fail(cx.config, why);
        }
    }
}
