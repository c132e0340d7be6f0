//! What the clients of servers do, and how their history is checked: by one of our models, or by a user's Python file.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_check::jepsen::{Checker, History, Operation, Outcome};
use rumormill_core::Rng;
use rumormill_core::property::{Evidence, Monitor, Property, REFUSED};
use rumormill_core::trace::{Event, Kind};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Supervised, lock};
use script::Script;

mod script;

pub(super) struct Workload {
    pub checker: Option<Checker>,
    own: Option<Own>,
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
    model: Option<String>,
    has_operation: bool,
    /// The name and the description of each check.
    checks: Vec<(String, String)>,
}

impl Workload {
    pub fn new(text: &str, folder: &Path, timeout: Duration) -> Result<Self, String> {
        if !text.ends_with(".py") {
            return Ok(Self { checker: Some(text.parse()?), own: None });
        }
        let path = folder.join(text);
        if !path.is_file() {
            return Err(format!("there is no file {}; its path starts at the experiment's folder", path.display()));
        }
        let mut script = Script::start(text, &path, timeout)?;
        let contents: Contents = script.ask(&json!(["describe"]))?;
        let checker = contents.model.as_deref().map(str::parse::<Checker>).transpose();
        let mut checker = checker.map_err(|why| format!("the model of {text}: {why}"))?;
        checker.iter_mut().for_each(|checker| checker.has_other_operations = true);
        let file = (text.into(), path.display().to_string());
        Ok(Self { checker, own: Some(Own { file, script: Arc::new(script.into()), contents }) })
    }

    /// Returns the name and the path of the user's file.
    pub fn file(&self) -> Option<(String, String)> {
        self.own.as_ref().map(|own| own.file.clone())
    }

    pub fn draw(&self, rng: &mut Rng, id: u64) -> String {
        let own = self.own.as_ref().filter(|own| own.contents.has_operation);
        let drawn = own.map_or(Ok(Value::Null), |own| lock(&own.script).ask(&json!(["operation", rng.next_u64(), id])));
        match (drawn, &self.checker) {
            (Ok(Value::Null), Some(checker)) => checker.draw(rng, id),
            (Ok(call), _) => format!("#{id} {call}"),
            // Only a host can end the search, so the error goes to the client as a call.
            (Err(why), _) => format!("#{id} {}", json!({ "f": REFUSED, "value": why })),
        }
    }

    pub fn properties(&self) -> impl Iterator<Item = Property<Supervised>> {
        let own = self.own.iter().flat_map(|own| own.contents.checks.iter().map(|check| own.property(check)));
        self.checker.iter().map(Checker::property).chain(own)
    }
}

impl Own {
    fn property(&self, (name, about): &(String, String)) -> Property<Supervised> {
        let [name, about] = [name, about].map(|text| crate::lock_step::intern(text).unwrap_or("check"));
        let script = Arc::clone(&self.script);
        Property::on_trace(name, about, move || Check {
            name,
            script: Arc::clone(&script),
            history: History::default(),
        })
    }
}

/// Gives one of the user's functions the history at the end of a run.
#[derive(Clone)]
struct Check {
    name: &'static str,
    script: Arc<Mutex<Script>>,
    history: History,
}

impl Monitor for Check {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        self.history.observe(event, |_| true)
    }

    fn end(&mut self) -> Result<(), String> {
        if self.evidence() != Evidence::Seen {
            return Ok(());
        }
        let fields =
            |it: &Operation| json!([it.id, it.f, it.argument, it.outcome, it.result, it.times[0], it.times[1]]);
        let history: Vec<Value> = self.history.operations.iter().map(fields).collect();
        let violation = lock(&self.script).ask::<Option<String>>(&json!(["check", self.name, history]));
        violation.map_err(|why| format!("{REFUSED}{why}"))?.map_or(Ok(()), Err)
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
