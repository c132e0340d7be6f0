//! The routes for experiments and their parameter forms.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Lab;
use super::error::{ApiError, ProblemJson};
use crate::view::groups::PEERS_SHOWN_MAX;
use rumormill_experiment::{Entry, Experiment, Problem, Program, ProgramKind, Values};
use rumormill_run::Registry;
use rumormill_run::checks;
use rumormill_run::{Mode, Resolved, RunRequest, Workbench};

/// `GET /api/experiments`: all experiments, including broken ones with their errors.
pub(super) async fn experiments(State(lab): State<Arc<Lab>>) -> Result<Json<Value>, ApiError> {
    let entries = lab.work(|lab| lab.workbench.gallery.entries()).await?;
    let experiments: Vec<Value> = entries.into_iter().map(|one| entry(one, &lab.workbench.registry)).collect();
    Ok(Json(json!({ "experiments": experiments })))
}

fn entry(entry: Entry, registry: &Registry) -> Value {
    match entry.experiment {
        Ok(experiment) => {
            // Listing experiments does not start external programs, so the properties of such protocols are unknown.
            let program = experiment.program();
            let properties = program.as_ref().map_or_else(|| registry.properties(&experiment.protocol), |_| Vec::new());
            let checked = checks::resolve(&experiment.check, &properties).unwrap_or_default();
            let mut body = serde_json::to_value(&experiment).unwrap_or_default();
            body["seed"] = experiment.seed().into();
            body["topic"] = experiment.topic().into();
            body["embedded"] = experiment.path.is_none().into();
            body["compose"] = experiment.is_compose_file().into();
            body["explore"] = json!(experiment.variants(&Values::new()).first());
            body["explored"] = json!(explored_values(&experiment));
            body["failure"] = Workbench::is_saved_failure(&experiment).into();
            body["hosts"] = program.as_ref().is_some_and(Program::has_hosts).into();
            if program.is_some_and(|program| program.kind == ProgramKind::Reporter) {
                body["network"] = "the program's own sockets".into();
            }
            body["checks"] = json!(checked);
            body["properties"] = json!(properties);
            body["broken"] = Value::Null;
            body
        }
        Err(problem) => broken(&entry.name, problem),
    }
}

/// Returns the values that a search tries for each parameter that the user leaves open.
fn explored_values(experiment: &Experiment) -> BTreeMap<String, Vec<Value>> {
    let mut explored: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (name, value) in experiment.variants(&Values::new()).into_iter().flatten() {
        let values = explored.entry(name).or_default();
        if !values.contains(&value) {
            values.push(value);
        }
    }
    explored
}

/// Returns the list entry of an experiment that failed to load.
fn broken(name: &str, problem: Problem) -> Value {
    json!({
        "name": name, "title": name, "about": "", "protocol": "", "modes": [], "parameters": [], "network": "",
        "faults": [], "stop": "", "source": "", "broken": ProblemJson::from(problem),
    })
}

/// The current contents of an experiment's form.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Form {
    experiment: String,
    #[serde(default)]
    values: Values,
    #[serde(default)]
    r#as: Mode,
}

/// The result of validating a form.
#[derive(Default, Serialize)]
pub(super) struct Checked {
    ok: bool,
    errors: Vec<ProblemJson>,
    /// The sum over all peers of each per-peer parameter.
    totals: BTreeMap<String, u64>,
    warnings: Vec<Warning>,
}

#[derive(Serialize)]
struct Warning {
    field: Option<&'static str>,
    message: String,
}

/// `POST /api/check`: validates a form's values and computes their totals.
pub(super) async fn check(
    State(lab): State<Arc<Lab>>,
    form: Result<Json<Form>, JsonRejection>,
) -> Result<Json<Checked>, ApiError> {
    let Json(Form { experiment, values, r#as: mode }) = form?;
    let checked = lab.work(move |lab| {
        let run_request = RunRequest { values, mode, ..RunRequest::new(require_name(experiment)?) };
        Resolved::new(run_request, &lab.workbench.gallery, &lab.workbench.registry)
    });
    Ok(Json(match checked.await? {
        Ok(resolved) => {
            let warnings = warnings(&resolved, &lab.workbench.registry);
            Checked { ok: true, totals: resolved.setup.totals, warnings, ..Checked::default() }
        }
        Err(problems) => {
            let errors = problems.0.into_iter().map(ProblemJson::from).collect();
            Checked { errors, ..Checked::default() }
        }
    }))
}

fn warnings(resolved: &Resolved, registry: &Registry) -> Vec<Warning> {
    let peers = resolved.setup.peers;
    let grouped = (peers > PEERS_SHOWN_MAX).then(|| Warning {
        field: Some("peers"),
        message: format!(
            "more than {PEERS_SHOWN_MAX} peers are shown in groups; recording and showing them slows the run"
        ),
    });
    let notes = resolved.experiment.notes(&resolved.run_request.values);
    let printed = notes.printed.into_iter().map(|line| format!("printed: {line}"));
    let messages = notes.warnings.into_iter().chain(registry.warnings_of(&resolved.experiment)).chain(printed);
    grouped.into_iter().chain(messages.map(|message| Warning { field: None, message })).collect()
}

/// Rejects file paths: a browser client may name only experiments in the gallery.
pub(super) fn require_name(experiment: String) -> Result<String, Problem> {
    if rumormill_experiment::Gallery::is_file_name(&experiment) || experiment.contains(['/', '\\']) {
        return Err(Problem::field("experiment", "expected the name of an experiment, not a file"));
    }
    Ok(experiment)
}
