//! Runs the commands of test templates, which a host gets as calls.

use rumormill_core::Context;
use rumormill_core::assertions::{ANY_CHECK, Standing};
use rumormill_core::plan::templates::{Command, Role};
use rumormill_core::trace::COMMAND_STARTED;
use serde_json::{Value, json};

use super::{Cause, Config, Supervised, lock};
use crate::supervised::job::{Job, JobEnd, Purpose};
use crate::supervised::test_templates::{assertion_of, path_of};

/// The commands that are running on any host, each with the id of its call.
pub(super) type RunningTests = Vec<(u64, Command)>;

impl Supervised {
    pub(super) fn start_test(&mut self, cx: &mut Context<'_, Self>, id: u64, call: &Value) {
        let config = cx.config;
        let is_called =
            |it: &&Command| it.peer == self.number && call["f"] == *it.name && call["template"] == *it.template;
        let Some(command) = config.programs.own_tests.commands.iter().find(is_called) else {
            self.refuse(
                config,
                &format!("has no test command for the call {call}; search again, if its image has changed"),
            );
        };
        // Shrinking changes how long commands take, and must not make two overlap that may not.
        let obstacle = match lock(&config.tests).iter().find(|(_, other)| !other.role.may_overlap(command.role)) {
            _ if self.has_finished(config) => self.refuse(
                config,
                "has exited, so its test commands cannot run; keep it running, as with `sleep infinity`",
            ),
            _ if self.fate.has_ended || self.fate.is_stopping => Some("its host is not running".into()),
            running => running.map(|(_, other)| format!("{} is running", other.name)),
        };
        if let Some(obstacle) = obstacle {
            self.refuse_if_first(config, command);
            return cx
                .complete(id, &json!({ "type": "fail", "value": format!("not started: {obstacle}") }).to_string());
        }
        // What earlier commands have printed says nothing about a failure of this one.
        if self.running_tests(config).is_empty() {
            self.tail = Default::default();
        }
        lock(&config.tests).push((id, command.clone()));
        cx.publish(COMMAND_STARTED, id, format_args!("{}", command.name));
        self.activate(cx, Some(Cause::Job(Job { purpose: Purpose::Test(id), command: vec![path_of(command)] })), None);
    }

    /// The drivers would be blamed for what a first command has left undone.
    fn refuse_if_first(&self, config: &Config, command: &Command) {
        if command.role == Role::First {
            let why = format!("has exited before {} was done; keep it running, as with `sleep infinity`", command.name);
            self.refuse(config, &why);
        }
    }

    /// Returns the calls that are running on this host.
    pub(super) fn running_tests(&self, config: &Config) -> Vec<u64> {
        lock(&config.tests).iter().filter(|(_, command)| command.peer == self.number).map(|(id, _)| *id).collect()
    }

    pub(super) fn end_test(&mut self, cx: &mut Context<'_, Self>, id: u64, end: &JobEnd) {
        let ended = lock(&cx.config.tests).extract_if(.., |(call, _)| *call == id).next();
        let Some((_, command)) = ended else { return };
        let name = assertion_of(&command);
        let outcome = match end {
            JobEnd::Exited(0) => {
                self.publish_standing(cx, &name, Standing::Satisfied);
                self.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
                "ok"
            }
            JobEnd::Exited(_) => {
                self.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
                self.fail_assertion(cx, &name, &format!(": #{id} {end}"));
                "fail"
            }
            JobEnd::Interrupted => {
                self.refuse_if_first(cx.config, &command);
                "info"
            }
            JobEnd::NotStarted(_) => {
                let advice = "Its first line must name an interpreter of the image, and end without a carriage return";
                self.refuse(cx.config, &format!("has {name}, which {end}. {advice}"))
            }
        };
        cx.complete(id, &json!({ "type": outcome, "value": end.to_string() }).to_string());
    }
}
