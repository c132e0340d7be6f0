//! Runs a user's workload file on a simulated machine of its own, outside all runs. So it is deterministic, and reaches
//! neither the real network nor the user's files.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::facts::Refusal;
use rumormill_core::plan::{FileSystemModel, Situation};
use rumormill_core::{Parameters, Rng};
use rumormill_kernel::SECOND;
use rumormill_kernel::driver::{Boot, Clocks, Input};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::deployment::declared::Declared;
use crate::machine::activation::{Activation, Birth, Cause, Outcome};
use crate::peer::tail::Tail;
use crate::reuse::lives::Lives;
use crate::{Deployment, Installation};

const SERVER: &str = include_str!("../../../python/_workload.py");

/// The virtual time that one answer may take.
const ANSWER_TIME_MAX: u64 = 10 * SECOND;

const HOST: u32 = 1;

pub(super) struct Script {
    name: String,
    lives: Lives,
    now: u64,
    tail: Tail,
    /// Why it answers no more.
    error: Option<String>,
}

impl Script {
    pub fn start(name: &str, path: &str, installation: &Installation, timeout: Duration) -> Result<Self, String> {
        // As a client, it can import `rumormill.client`.
        let declared = Declared { command: vec![installation.python.clone()], client: true, ..Declared::default() };
        let mut deployment = Deployment::new(vec![declared], Path::new("/"), timeout);
        deployment.install(installation.clone());
        deployment.is_mostly_idle = true;
        deployment.set_snapshot_memory(0);
        let mut host = deployment.host(&["workload".into()], 0, &Parameters::default())?;
        host.command.extend(["-c".into(), SERVER.into(), path.into()]);
        let mut lives = Lives::new(Arc::new(deployment));
        let situation = Situation::of_today(FileSystemModel::Default);
        let boot = Boot { journal: Vec::new(), situation, power_cut_seed: 0, rng: Rng::new(0) };
        let remains = lives.renew(HOST).map_err(Refusal::into_why)?;
        let pid = lives.next_pid(HOST, situation.behaviours());
        let birth = Birth { host, boot, remains, pid, own_seed: None, order: None, is_idle: false, watch: None };
        let mut script = Self { name: name.into(), lives, now: 0, tail: Tail::default(), error: None };
        script.answer::<()>(Cause::Boot(birth.into()))?;
        Ok(script)
    }

    pub fn ask<T: DeserializeOwned>(&mut self, question: &Value) -> Result<T, String> {
        self.answer(Cause::Input(Input::Text(format!("{question}\n"))))
    }

    fn answer<T: DeserializeOwned>(&mut self, cause: Cause) -> Result<T, String> {
        let line = self.error.clone().map_or_else(|| self.next_line(cause), Err);
        self.error = line.clone().err();
        let answer =
            line.and_then(|line| serde_json::from_str(&line).map_err(|error| format!("is unreadable: {error}"))?);
        answer.map_err(|why| format!("{} {why}", self.name))
    }

    fn next_line(&mut self, mut cause: Cause) -> Result<String, String> {
        let end = self.now + ANSWER_TIME_MAX;
        loop {
            let clocks = Clocks::at(self.now);
            let Outcome { lines, effects, failure, .. } =
                self.lives.activate(HOST, Activation::new(clocks, cause), &|_| None).map_err(Refusal::into_why)?;
            for (stream, line) in lines.into_iter().filter(|(_, line)| !line.is_empty()) {
                if stream == 1 {
                    return Ok(line);
                }
                self.tail.push(&line);
            }
            let Some(time) = effects.deadline.filter(|time| *time <= end && failure.is_none()) else {
                let why = failure
                    .map_or("gives no answer. It must only define functions, and wait for nothing".into(), |failure| {
                        failure.why
                    });
                return Err(format!("{why}{}", self.tail.describe()));
            };
            self.now = time;
            cause = Cause::Input(Input::Time);
        }
    }
}
