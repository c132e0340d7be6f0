//! Detects histories that pass vacuously because they do not exercise the model.

use super::{Analysis, Datum, History, Model, Operation, Outcome};

/// Marks a vacuous history as undecided, and adds a note if its successful operations exercise only part of the model.
pub(super) fn check_vacuity(model: Model, history: &History, analysis: &mut Analysis) {
    let all = || history.operations.iter();
    let succeeded = || all().filter(|operation| operation.outcome == Outcome::Ok);
    let has_step = |operation: &Operation, is_read: bool| {
        let steps = [&operation.argument, &operation.result].into_iter().filter_map(Datum::items).flatten();
        steps
            .filter_map(|step| step.items()?.first()?.text())
            .any(|f| f.trim_start_matches(':').starts_with('r') == is_read)
    };
    let reads = |operation: &Operation| match model {
        Model::Mutex => true,
        _ if model.is_transactional() => has_step(operation, true),
        _ => operation.is_read() || operation.f == "cas",
    };
    let updates = |operation: &Operation| {
        if model.is_transactional() { has_step(operation, false) } else { !operation.is_read() }
    };
    let is_nil = |operation: &Operation| operation.argument == Datum::Nil && operation.result == Datum::Nil;
    let has_read = succeeded().any(reads);
    let why = if succeeded().next().is_none() {
        "no operation succeeded, so there is nothing to check"
    } else if analysis.undecided.is_some() || !analysis.anomalies.is_empty() {
        return;
    } else if !has_read && (all().any(reads) || analysis.checked == 0 && model != Model::Counter) {
        "no read succeeded, so there is nothing to check"
    } else if model != Model::Mutex && all().all(is_nil) {
        "every value is nil, so there is nothing to check; are the values in another field?"
    } else {
        analysis
            .notes
            .extend((!has_read).then(|| "not ruled out: lost writes, because the history has no read".into()));
        let is_empty = |operation: &&Operation| model.is_transactional() && !reads(operation) && !updates(operation);
        let empty = succeeded().find(is_empty);
        analysis.notes.extend(empty.map(|first| format!("transactions without steps are ignored, such as {first}")));
        let has_update = succeeded().any(updates);
        analysis.notes.extend((!has_update).then(|| "not ruled out: lost updates, because none succeeded".into()));
        return;
    };
    analysis.undecided = Some(why.into());
}
