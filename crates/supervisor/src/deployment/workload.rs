//! What the clients of servers do, and how their history is checked: by one of our models, or by a user's Python file.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_check::jepsen::{Checker, History, Operation, Outcome};
use rumormill_core::Rng;
use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::property::{Evidence, Monitor, Property};
use rumormill_core::trace::{Event, Kind};
use serde::Deserialize;
use serde_json::{Value, json};

use super::installation::Installation;
use crate::{Supervised, lock};
use script::Script;

mod script;
mod wording;

/// The model of `http_client(..)`.
pub(super) const OF_REQUESTS: &str = "set exactly-once";

/// The mean pause of each of its clients. Every request costs real time, and all must fit into one list.
const REQUESTS_THINK_TIME: Duration = Duration::from_millis(200);

pub(crate) struct Workload {
    /// Our models, each with its name in the user's file. That of a sole one is empty.
    models: Vec<(String, Checker)>,
    own: Option<Own>,
    /// Whether it is that of `http_client(..)`, which reads only after the faults.
    pub is_of_requests: bool,
}

/// What one run has chosen of a user's workload, as in swarm testing (Groce et al., ISSTA 2012).
#[derive(Clone, Copy, Default)]
pub(crate) struct Mix {
    seed: u64,
    is_stress: bool,
    pub think_time: Option<Duration>,
}

/// A user's file.
struct Own {
    /// Its name in the experiment, and its absolute path.
    file: (String, String),
    script: Arc<Mutex<Script>>,
    contents: Contents,
}

/// What such a file defines.
#[derive(Deserialize)]
struct Contents {
    models: Vec<(String, String)>,
    final_calls: Vec<Value>,
    /// The name and the description of each check.
    checks: Vec<(String, String)>,
}

impl Workload {
    pub fn new(text: &str, installation: &Installation, timeout: Duration) -> Result<Self, String> {
        if !text.ends_with(".py") {
            return Ok(Self { models: vec![(String::new(), text.parse()?)], own: None, is_of_requests: false });
        }
        let missing = || format!("there is no file {text}; its path starts at the experiment's folder");
        let path = installation.file(text).ok_or_else(missing)?;
        let mut script = Script::start(text, &path, installation, timeout)?;
        let contents: Contents = script.ask(&json!(["describe"]))?;
        let model = |(name, model): &(String, String)| {
            let mut checker: Checker = model.parse().map_err(|why| format!("the model of {text}: {why}"))?;
            checker.prefix = Some(if name.is_empty() { String::new() } else { format!("{name}.") });
            Ok((name.clone(), checker))
        };
        let models = contents.models.iter().map(model).collect::<Result<_, String>>()?;
        let file = (text.into(), path);
        Ok(Self { models, own: Some(Own { file, script: Arc::new(script.into()), contents }), is_of_requests: false })
    }

    /// Returns the name and the path of the user's file.
    pub fn file(&self) -> Option<(String, String)> {
        self.own.as_ref().map(|own| own.file.clone())
    }

    pub fn verb_in_model<'a>(&self, f: &'a str) -> Option<&'a str> {
        self.models.iter().rev().find_map(|(_, checker)| f.strip_prefix(checker.prefix.as_deref().unwrap_or_default()))
    }

    pub fn is_eventual(&self) -> bool {
        self.models.iter().any(|(_, checker)| checker.model.is_eventual())
    }

    pub fn final_calls(&self) -> impl Iterator<Item = String> {
        let read = self.is_of_requests.then(|| json!({ "f": "read", "value": null }).to_string());
        self.own.iter().flat_map(|own| &own.contents.final_calls).map(Value::to_string).chain(read)
    }

    /// A mistake in the file is reported with the first call, which draws the mix again.
    pub fn mix(&self, seed: u64, is_stress: bool) -> Mix {
        let seconds =
            self.own.as_ref().and_then(|own| lock(&own.script).ask(&json!(["choose_mix", seed, is_stress])).ok()?);
        Mix {
            seed,
            is_stress,
            think_time: seconds.map(Duration::from_secs_f64).or(self.is_of_requests.then_some(REQUESTS_THINK_TIME)),
        }
    }

    /// Returns a call, or the mistake in the user's file.
    pub fn draw(&self, mix: Mix, rng: &mut Rng, id: u64) -> Result<String, String> {
        if self.is_of_requests {
            return Ok(ClientCall { id, operation: json!({ "f": "add", "value": id }) }.to_string());
        }
        let Some(own) = &self.own else { return Ok(self.models[0].1.draw(rng, id)) };
        let operation: Value =
            lock(&own.script).ask(&json!(["operation", mix.seed, rng.next_u64(), id, mix.is_stress]))?;
        Ok(match self.models.iter().find(|(name, _)| operation == *name) {
            Some((_, model)) => model.draw(rng, id),
            None => ClientCall { id, operation }.to_string(),
        })
    }

    pub fn properties(&self) -> impl Iterator<Item = Property<Supervised>> {
        let own = self.own.iter().flat_map(|own| own.contents.checks.iter().map(|check| own.property(check)));
        let named = |(name, checker): &(String, Checker)| {
            let mut property = checker.property();
            property.name = crate::texts::intern(name).ok().filter(|name| !name.is_empty()).unwrap_or(property.name);
            if self.is_of_requests { wording::of_requests(property) } else { property }
        };
        self.models.iter().map(named).chain(own)
    }
}

impl Own {
    fn property(&self, (name, about): &(String, String)) -> Property<Supervised> {
        let [name, about] = [name, about].map(|text| crate::texts::intern(text).unwrap_or("check"));
        let script = Arc::clone(&self.script);
        Property::on_trace(name, about, move || Check {
            name,
            script: Arc::clone(&script),
            history: History::default(),
            first_final: None,
        })
    }
}

/// Gives one of the user's functions the history at the end of a run.
#[derive(Clone)]
struct Check {
    name: &'static str,
    script: Arc<Mutex<Script>>,
    history: History,
    /// The index of the first operation of the final reads, once they have begun.
    first_final: Option<usize>,
}

impl Monitor for Check {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        if event.kind == Kind::Fault && event.name == "final_reads" {
            self.first_final = Some(self.history.operations.len());
        }
        self.history.observe(event, |_| true)
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        if self.evidence() != Evidence::Seen {
            return Ok(());
        }
        let fields = |operation: &Operation| {
            json!([
                operation.id,
                operation.f,
                operation.argument,
                operation.outcome,
                operation.result,
                operation.times[0],
                operation.times[1]
            ])
        };
        let history: Vec<Value> = self.history.operations.iter().map(fields).collect();
        let violation =
            lock(&self.script).ask::<Option<String>>(&json!(["check", self.name, history, self.first_final]));
        violation.map_err(Complaint::invalid)?.map(Complaint::parse).map_or(Ok(()), Err)
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.history.operations.iter().any(|operation| operation.outcome == Outcome::Ok))
    }

    fn reads_only_history(&self) -> bool {
        true
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Note | Kind::Fault)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}
