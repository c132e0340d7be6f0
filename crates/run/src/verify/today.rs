//! Verifies a saved failure against the current version of the experiment that found it.
//!
//! A fix may be an edit of the experiment. So the hosts, the defaults and the checks come from the current experiment,
//! and only the faults and the parameters of the search come from the saved failure.

use std::path::{Path, PathBuf};

use rumormill_core::plan::{Round, is_scenario};
use rumormill_experiment::{Experiment, Gallery, Problem, Problems, Program, Values};
use serde_json::Value;

use super::{Task, Verified};
use crate::explore::Prepared;
use crate::found_by::FoundBy;
use crate::registry::{INHERITED, MUTANT};
use crate::run_request::{complete_plan, is_exception};
use crate::{Resolved, RunRequest, SearchRequest, Workbench};

/// Whether the experiment that found a failure still exists.
pub(super) fn exists(found_by: &FoundBy, gallery: &Gallery) -> bool {
    let name = &found_by.experiment;
    if !Gallery::is_file_name(name) {
        return gallery.find(name).is_ok();
    }
    // A Python protocol can be named `file.py:Class`.
    match name.rsplit_once(".py:") {
        Some((stem, _class)) => Path::new(&format!("{stem}.py")).exists(),
        None => Path::new(name).exists(),
    }
}

impl Workbench {
    /// Verifies a failure on the current version of the experiment that `found_by` names.
    pub(super) fn verify_today(&self, task: &Task<'_>, found_by: &FoundBy) -> Result<Verified, Problems> {
        if found_by.lacks_command {
            let doubt = "the search's --test-command was not saved, because it contains a secret; search again";
            return self.verify_as_saved(task, Some(doubt.into()));
        }
        let saved_program = task.failure.program();
        let saved_program = saved_program.as_ref();
        let workbench = self.configured_as(found_by, saved_program);

        // A variable that is no longer set is the likely cause of any error in loading, so it is reported instead.
        let current = workbench.gallery.find(&found_by.experiment);
        let unset = unset_variables(found_by, saved_program, current.as_ref().ok());
        let current = match current {
            Ok(current) => current,
            Err(problem) => return doubt_or_error(unset, problem.into()),
        };
        let run_request = run_request_of(task, found_by, &found_by.values, &current);
        let request = SearchRequest {
            threads: task.run_request.threads,
            keep_going: true,
            ..SearchRequest::new(run_request, 1..=1)
        };
        let mut prepared = match workbench.prepare_search(&request) {
            Ok(prepared) => prepared,
            Err(problems) => return doubt_or_error(unset, problems),
        };
        let weakened = weakened_check(saved_program, prepared.protocol.program())
            .or_else(|| disabled_check(&task.failure, &current, &found_by.values));

        // The failure of a Compose file has the row of its fault table in the parameter `fault`.
        let mut values = found_by.run.clone();
        let mut table_fault = String::new();
        if current.is_compose_file()
            && let Some(Value::String(fault)) = values.get_mut("fault")
        {
            *fault = with_current_host_names(fault, saved_program, prepared.protocol.program());
            table_fault.clone_from(fault);
        }
        keep_related_rows(&mut prepared, &table_fault);
        let saved_run =
            workbench.saved_run(task, run_request_of(task, found_by, &values, &current), current, &prepared);
        let settings = saved_run.as_ref().map(Resolved::settings);
        if let Some(saved_run) = saved_run {
            prepared.variants.add(saved_run);
        }

        let search = prepared.search()?;
        let verification = search.verify(task.case.as_ref(), settings.as_ref(), task.goal, u64::MAX);
        let mut verification = verification.map_err(|why| Problem::of(why).in_file(&task.run_request.experiment))?;
        if weakened.is_some() {
            verification.search_passed = false;
        }
        if let Some(doubt) = weakened.or(unset) {
            verification.withdraw(doubt);
        }
        Ok(Verified::of(verification, |found| {
            let Some(folder) = task.folder else { return Ok(None) };
            Ok(Some(prepared.save(found, folder)?.0))
        })?)
    }

    /// Returns a workbench with the Compose options and the mutant of the search that found a failure.
    fn configured_as(&self, found_by: &FoundBy, saved_program: Option<&Program>) -> Self {
        let workbench = self.clone().with_compose_options(found_by.compose.clone());
        if let Some(program) = saved_program
            && let Some(Value::String(mutant)) = program.arguments.get(MUTANT)
        {
            return workbench.with_mutant(mutant);
        }
        workbench
    }

    /// Returns the saved run with the current experiment's parameters, or `None` if its faults no longer fit the peers.
    fn saved_run(
        &self,
        task: &Task<'_>,
        run_request: RunRequest,
        current: Experiment,
        prepared: &Prepared,
    ) -> Option<Resolved> {
        let protocol = &*prepared.protocol;
        let mut saved = task.failure.resolve(&Values::new()).ok()?;
        let mut run = Resolved::with_protocol(current, None, run_request, &self.registry, protocol).ok()?;
        if run.setup.peers != saved.peers || !hosts_keep_places(task.failure.program().as_ref(), protocol.program()) {
            return None;
        }
        complete_plan(&mut saved.plan, &task.failure, protocol);
        run.setup.plan = saved.plan;
        run.setup.topology = saved.topology;
        run.setup.stop = saved.stop;
        if let Some(time_limit) = task.run_request.time_limit {
            run.setup.stop.time_limit = time_limit;
        }
        protocol.check_settings(&run.settings()).ok()?;
        Some(run)
    }
}

/// Returns the verdict "cannot tell" if there is a doubt, and otherwise the error.
fn doubt_or_error(doubt: Option<String>, error: Problems) -> Result<Verified, Problems> {
    match doubt {
        Some(doubt) => Ok(Verified::cannot_tell(doubt)),
        None => Err(error),
    }
}

/// Returns the request of the search that found the failure, with these values and then the user's options on top.
fn run_request_of(task: &Task<'_>, found_by: &FoundBy, values: &Values, current: &Experiment) -> RunRequest {
    let mut values = values.clone();
    values.retain(|name, _| current.parameter(name).is_some());
    values.extend(task.run_request.values.clone());
    let check = match (found_by.check.clone(), task.run_request.check.clone()) {
        (Some(saved), Some(given)) if is_exception(&given) => Some([saved, given].concat()),
        (saved, given) => given.or(saved),
    };
    let time_limit = task.run_request.time_limit.or(found_by.time_limit);
    RunRequest { values, check, time_limit, seed: task.run_request.seed, ..RunRequest::new(&found_by.experiment) }
}

fn host_names(program: Option<&Program>) -> Vec<String> {
    program.map(Program::host_names).unwrap_or_default()
}

/// Whether each peer number still stands for the same host. A host may have been renamed, but not moved.
fn hosts_keep_places(saved: Option<&Program>, current: Option<&Program>) -> bool {
    let saved_names = host_names(saved);
    let current_names = host_names(current);
    for (old, new) in saved_names.iter().zip(&current_names) {
        if old != new && (current_names.contains(old) || saved_names.contains(new)) {
            return false;
        }
    }
    true
}

/// In the text of a fault, replaces the name of each service that is gone by that of the service in its place.
fn with_current_host_names(fault: &str, saved: Option<&Program>, current: Option<&Program>) -> String {
    let saved_names = host_names(saved);
    let current_names = host_names(current);
    let mut words = Vec::new();
    for word in fault.split(' ') {
        if let Some(place) = saved_names.iter().position(|name| name == word)
            && !current_names.contains(&saved_names[place])
            && let Some(new_name) = current_names.get(place)
        {
            words.push(new_name.as_str());
        } else {
            words.push(word);
        }
    }
    words.join(" ")
}

/// Reduces the fault table to the row without faults and the rows that hit the same services as `fault`.
fn keep_related_rows(prepared: &mut Prepared, fault: &str) {
    let rows = &mut prepared.table_plan.rows;
    if is_scenario(fault) {
        let is_named = |route: &String| fault.contains(&format!("{route} #"));
        rows.retain(|(other, _)| other.round == Round::Requests && other.services.iter().all(is_named));
        return;
    }
    let mut services = host_names(prepared.protocol.program());
    services.retain(|service| hits(fault, service));
    rows.retain(|(other, _)| match other.round {
        Round::Requests => false,
        Round::Calm => !fault.is_empty(),
        Round::Pairs => services.len() > 1 && services.iter().all(|service| other.services.contains(service)),
        _ => services.iter().any(|service| other.services.contains(service)),
    });
}

/// Whether the saved text of a fault, such as `unplug db`, names this service.
fn hits(fault: &str, service: &str) -> bool {
    fault.split(' ').any(|word| word == service)
}

/// Returns a doubt if environment variables that were set for the search are unset now.
fn unset_variables(found_by: &FoundBy, saved: Option<&Program>, current: Option<&Experiment>) -> Option<String> {
    let mut names = Vec::new();
    for name in &found_by.variables {
        // An experiment that does not load may still read any of them.
        if current.is_none_or(|current| current.variables.contains_key(name)) {
            names.push(name.as_str());
        }
    }
    if let Some(program) = saved
        && let Some(Value::Object(inherited)) = program.arguments.get(INHERITED)
    {
        names.extend(inherited.keys().map(String::as_str));
    }
    names.retain(|name| std::env::var_os(name).is_none());
    let verb = match names.len() {
        0 => return None,
        1 => "was",
        _ => "were",
    };
    Some(format!("{} {verb} set for the search, but not now; set a value, or an empty one", names.join(", ")))
}

fn hosts_of(program: &Program) -> &[Value] {
    match program.arguments.get("hosts") {
        Some(Value::Array(hosts)) => hosts,
        _ => &[],
    }
}

/// Returns a doubt if a Compose file now turns off a check that was on for the failure. An option that the user had
/// `given` to the search does not count, since it overrides the file.
fn disabled_check(failure: &Experiment, current: &Experiment, given: &Values) -> Option<String> {
    if !current.is_compose_file() {
        return None;
    }
    for name in ["health_checks", "test_load"] {
        let was_on = default_of_flag(failure, name) == Some(true);
        let is_off = default_of_flag(current, name) == Some(false);
        if was_on && is_off && !given.contains_key(name) {
            return Some(format!("{name} is now off; turn it on again"));
        }
    }
    None
}

fn default_of_flag(experiment: &Experiment, name: &str) -> Option<bool> {
    experiment.parameter(name)?.default.as_bool()
}

/// Returns a doubt if a Compose service is judged less strictly than it was for the failure.
fn weakened_check(saved: Option<&Program>, current: Option<&Program>) -> Option<String> {
    let saved_hosts = hosts_of(saved?);
    let current_hosts = hosts_of(current?);
    for (place, old) in saved_hosts.iter().enumerate() {
        if old["from_compose"] != true {
            continue;
        }
        // A service that has been renamed is found by its place.
        let with_same_name = current_hosts.iter().find(|new| new["name"] == old["name"]);
        let new = with_same_name.or(current_hosts.get(place)).unwrap_or(&Value::Null);
        if old["may_die"] != true && new["may_die"] == true {
            return Some(format!("{} may now die; remove may_die", old["name"].as_str()?));
        }
        for (key, check) in [("ready", "health check"), ("test", "tests")] {
            if !old[key].is_null() && new[key].is_null() {
                return Some(format!("{} has lost its {check}; restore that", old["name"].as_str()?));
            }
        }
    }
    None
}

/// Returns a doubt if the experiment that probably found a failure now has other hosts. This is for a failure that does
/// not name its experiment.
pub(super) fn change_of_hosts(failure: &Experiment, gallery: &Gallery) -> Option<String> {
    let saved = failure.program()?;
    if hosts_of(&saved).is_empty() {
        return None;
    }
    let file = guess_experiment_file(failure, &saved)?;
    if let Ok(experiment) = gallery.find(&file.to_string_lossy())
        && let Some(current) = experiment.program()
        && hosts_of(&current) == hosts_of(&saved)
    {
        return None;
    }
    let name = file.file_name()?.display();
    Some(format!("the hosts in {name} have changed, and only the saved ones were run; search again"))
}

/// Looks in the program's folder for a file that is named like the program, or like the failure before `-seed-`.
fn guess_experiment_file(failure: &Experiment, program: &Program) -> Option<PathBuf> {
    let (stem, _) = failure.name.split_once("-seed-")?;
    for name in [program.name.clone(), format!("{stem}.star"), format!("experiments/{stem}.star")] {
        let file = program.folder.join(&name);
        if Gallery::is_file_name(&name) && file.is_file() {
            return Some(file);
        }
    }
    None
}
