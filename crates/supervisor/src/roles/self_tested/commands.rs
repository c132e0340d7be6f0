//! Runs the commands of test templates, which a host gets as calls.

use rumormill_core::assertions::{ANY_CHECK, Standing};
use rumormill_core::facts::Citations;
use rumormill_core::plan::templates::{Command, Role};
use rumormill_core::trace::COMMAND_STARTED;
use serde_json::{Value, json};

use crate::deployment::test_templates::{assertion_of, path_of};
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::roles::{Cx, Next};
use crate::{Config, Supervised, lock};

/// The commands that are running on any host, each with the id of its call.
pub(crate) type RunningTests = Vec<(u64, Command)>;

pub(super) fn start(host: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Next {
    let config = cx.config;
    let is_called = |command: &&Command| {
        command.peer == host.number && call["f"] == *command.name && call["template"] == *command.template
    };
    let Some(command) = config.deployment.own_tests.commands.iter().find(is_called) else {
        host.refuse(config, format!("has no test command for the call {call}; search again, if its image has changed"));
    };
    // Shrinking changes how long commands take, and must not make two overlap that may not.
    let obstacle = match lock(&config.tests).iter().find(|(_, other)| !other.role.may_overlap(command.role)) {
        _ if host.has_finished(config) => host
            .refuse(config, "has exited, so its test commands cannot run; keep it running, as with `sleep infinity`"),
        _ if host.fate.has_ended || host.fate.is_stopping => Some("its host is not running".into()),
        running => running.map(|(_, other)| format!("{} is running", other.name)),
    };
    if let Some(obstacle) = obstacle {
        refuse_if_first(host, config, command);
        cx.complete(id, &json!({ "type": "fail", "value": format!("not started: {obstacle}") }).to_string());
        return Next::Rest;
    }
    // What earlier commands have printed says nothing about a failure of this one.
    if running_tests(host, config).is_empty() {
        host.tail = Default::default();
    }
    lock(&config.tests).push((id, command.clone()));
    cx.publish(COMMAND_STARTED, id, format_args!("{}", command.name));
    Next::Start(Job { purpose: Purpose::Test(id), command: vec![path_of(command)] })
}

/// The drivers would be blamed for what a first command has left undone.
fn refuse_if_first(host: &Supervised, config: &Config, command: &Command) {
    if command.role == Role::First {
        let why = format!("has exited before {} was done; keep it running, as with `sleep infinity`", command.name);
        host.refuse(config, why);
    }
}

/// Returns the calls that are running on this host.
pub(crate) fn running_tests(host: &Supervised, config: &Config) -> Vec<u64> {
    lock(&config.tests).iter().filter(|(_, command)| command.peer == host.number).map(|(id, _)| *id).collect()
}

pub(super) fn end(host: &mut Supervised, cx: &mut Cx<'_>, id: u64, end: &JobEnd) {
    let ended = lock(&cx.config.tests).extract_if(.., |(call, _)| *call == id).next();
    let Some((_, command)) = ended else { return };
    let name = assertion_of(&command);
    let outcome = match end {
        JobEnd::Exited(0) => {
            host.publish_standing(cx, &name, Standing::Satisfied);
            host.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
            "ok"
        }
        JobEnd::Exited(_) => {
            host.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
            let cited = Citations([id].into());
            host.fail_assertion(cx, &name, &format!(": {cited} {end}"), "", cited);
            "fail"
        }
        JobEnd::Interrupted => {
            refuse_if_first(host, cx.config, &command);
            "info"
        }
        JobEnd::NotStarted(_) => {
            let advice = "Its first line must name an interpreter of the image, and end without a carriage return";
            host.refuse(cx.config, format!("has {name}, which {end}. {advice}"))
        }
    };
    cx.complete(id, &json!({ "type": outcome, "value": end.to_string() }).to_string());
}
