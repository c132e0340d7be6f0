//! Words the anomalies of `http_client(..)` in terms of its requests. Its user has never heard of a set.

use std::sync::Arc;

use rumormill_core::facts::health::DIAGNOSIS;
use rumormill_core::facts::{Complaint, Symptom};
use rumormill_core::property::{Evidence, Monitor, Property, Rule};
use rumormill_core::trace::{Event, Kind};

use crate::Supervised;

pub(super) fn of_requests(property: Property<Supervised>) -> Property<Supervised> {
    let Rule::Trace(new_monitor) = property.rule else { return property };
    let about = "whatever a `create` request has had acknowledged appears in the end, and nothing appears twice";
    Property {
        about,
        rule: Rule::Trace(Arc::new(move || Box::new(Worded { monitor: new_monitor(), diagnosis: String::new() }))),
        ..property
    }
}

struct Worded {
    monitor: Box<dyn Monitor + Send>,
    /// The client's latest note on what keeps the services from working, as a further sentence.
    diagnosis: String,
}

fn reworded(complaint: Complaint, diagnosis: &str) -> Complaint {
    let Complaint::Failed(symptom @ Symptom::Anomaly { kind, .. }, _) = &complaint else { return complaint };
    // The read comes after the create.
    let text = match (kind.as_str(), symptom.cited().first()) {
        ("lost", Some(id)) => format!("lost: the create #{id} was acknowledged, but its id never appears{diagnosis}"),
        ("duplicate", Some(id)) => format!(
            "doubled: the id of the create #{id} appears more than once\n\
             If clients must not repeat a create after an error, set `retry: false` beside it."
        ),
        _ => return complaint,
    };
    Complaint::Failed(symptom.clone(), text)
}

impl Monitor for Worded {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        if event.kind == Kind::Note && event.name == DIAGNOSIS {
            self.diagnosis = if event.text.is_empty() { String::new() } else { format!(". {}", event.text) };
        }
        self.monitor.event(event)
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        self.monitor.conclude().map_err(|complaint| reworded(complaint, &self.diagnosis))
    }

    fn reads(&self, kind: Kind) -> bool {
        self.monitor.reads(kind)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(Self { monitor: self.monitor.fork()?, diagnosis: self.diagnosis.clone() }))
    }

    fn evidence(&self) -> Evidence {
        self.monitor.evidence()
    }

    fn reads_only_history(&self) -> bool {
        self.monitor.reads_only_history()
    }
}
