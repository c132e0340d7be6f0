//! The settings that differ between compared runs.

use rumormill_core::plan::words::span;
use rumormill_trace::{Mode, Run, RunFile};
use serde::Serialize;
use serde_json::{Value, json};

use crate::view::RunLine;

/// Maximum number of faults listed individually.
const FAULTS_SHOWN: usize = 8;

/// A setting whose value differs between the compared runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SettingDiff {
    /// The setting's name.
    pub name: String,
    /// Each run's value, formatted for display; `null` where it is not set.
    pub values: Vec<Value>,
}

pub(super) fn differing(runs: &[(RunLine, Run)]) -> Vec<SettingDiff> {
    let files: Vec<&RunFile> = runs.iter().map(|(_, run)| run.file()).collect();
    let mut all: Vec<SettingDiff> = Vec::new();
    let mut add = |name: &str, value: &dyn Fn(&RunFile) -> Value| {
        let values: Vec<Value> = files.iter().map(|file| value(file)).collect();
        all.push(SettingDiff { name: name.into(), values });
    };
    add("experiment", &|file| json!(file.experiment));
    add("protocol", &|file| json!(file.protocol));
    add("as", &|file| json!(file.mode));
    add("seed", &|file| json!(file.seed));
    add("peers", &|file| json!(file.peers));
    let mut names: Vec<&String> = files.iter().flat_map(|file| file.parameters.0.keys()).collect();
    names.sort_unstable();
    names.dedup();
    for name in names {
        if name != "peers" {
            let is_entered = files.iter().all(|file| entered(file, name).is_some());
            add(name, &|file| if is_entered { json!(entered(file, name)) } else { resolved(file, name) });
        }
    }
    add("topology", &|file| json!((!file.reports_only_sends()).then_some(&file.topology)));
    let uses_plan = |file: &RunFile| file.mode != Mode::Reporter && !file.reports_only_sends();
    add("latency", &|file| json!(uses_plan(file).then(|| file.plan.network.latency.to_string())));
    add("network", &|file| json!(uses_plan(file).then(|| file.plan.network.conditions.to_string())));
    add("disk", &|file| json!(file.plan.disk));
    add("faults", &|file| json!(faults(file)));
    add("churn", &|file| json!(file.plan.churn));
    add("ends", &|file| json!(file.stop));
    add("time limit", &|file| json!(file.time_limit_s));
    add("version", &|file| json!(file.build.version));
    add("commit", &|file| json!(file.build.commit));
    add("machine", &|file| json!(format!("{} {}, {} processors", file.host.os, file.host.arch, file.host.cpus)));
    all.retain(|setting| setting.values.iter().any(|value| Some(value) != setting.values.first()));
    all
}

/// Returns the parameter's value as the user entered it.
fn entered<'a>(file: &'a RunFile, name: &str) -> Option<&'a Value> {
    file.values.get(name).filter(|value| !value.is_null())
}

fn resolved(file: &RunFile, name: &str) -> Value {
    json!(file.parameters.0.get(name).map(ToString::to_string))
}

fn faults(file: &RunFile) -> String {
    let faults = file.plan.schedule();
    let shown = faults
        .iter()
        .take(FAULTS_SHOWN)
        .map(|timed| format!("{}: {}", span(timed.at), timed.fault.describe(file.peers)));
    let shown = shown.collect::<Vec<_>>().join("; ");
    match faults.len().saturating_sub(FAULTS_SHOWN) {
        0 => shown,
        more => format!("{shown}; and {more} more"),
    }
}
