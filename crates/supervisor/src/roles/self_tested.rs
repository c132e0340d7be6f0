//! A service of a project that brings its own tests. It runs their commands.

pub(crate) mod commands;

use serde_json::Value;

use super::{Cx, Next, Role};
use crate::machine::job::{JobEnd, Purpose};
use crate::{Supervised, lock};

pub(super) struct SelfTested;

impl Role for SelfTested {
    fn on_boot(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        // The commands of its previous life have died with that.
        lock(&cx.config.tests).retain(|(_, command)| command.peer != host.number);
    }

    fn on_call(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        cx.config.deployment.has_templates().then(|| commands::start(host, cx, id, call))
    }

    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, end: &JobEnd) {
        if let Purpose::Test(id) = purpose {
            commands::end(host, cx, id, end);
        }
    }
}
