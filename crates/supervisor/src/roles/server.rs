//! A server: a program under test, which must be there for its clients.

use std::sync::Arc;

use rumormill_core::coverage::hash;
use rumormill_core::plan::template_of;
use rumormill_core::trace::PROGRAM;
use rumormill_kernel::linux::VolumeUpdate;

use super::{Cx, Role, Start};
use crate::Supervised;

/// The most lines of one outcome that guide a search, and the bytes of a line.
const LINES_MAX: usize = 32;
const LINE_BYTES_MAX: usize = 160;

#[derive(Default)]
pub(crate) struct Server {
    /// A hash of each line of its latest turn, without the numbers.
    pub log_templates: Vec<u64>,
}

impl Role for Server {
    fn on_command_start(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, _: Start) {
        host.report_status(cx, PROGRAM);
    }

    fn on_wake(&mut self) {
        self.log_templates.clear();
    }

    fn on_outcome(&mut self, _: &Supervised, _: &Cx<'_>, lines: &[(u8, String)], _: &[Arc<VolumeUpdate>]) {
        for (_, line) in lines.iter().take(LINES_MAX) {
            let start = &line[..line.floor_char_boundary(LINE_BYTES_MAX)];
            self.log_templates.push(hash(&template_of(start)));
        }
    }

    fn on_command_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        host.report_status(cx, PROGRAM);
    }

    fn judge_final_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Result<(), &'static str> {
        let is_needed = host.has_served(cx.config) && cx.config.deployment.workload.is_some();
        // The exit of a Compose file's service is judged with its health.
        let is_judged_later = cx.config.deployment.is_plain() && host.is_always_watched(cx);
        if !is_needed || is_judged_later || host.may_die(cx.config) {
            return Ok(());
        }
        cx.note("its last process ends");
        Err("is a server, and has no process left")
    }
}
