//! Carries a saved failure over to today's experiment: that has the hosts, the defaults and the checks, and the failure
//! has the faults and the parameters of its search.

use std::path::Path;

use rumormill_experiment::{Experiment, Gallery, Problem, Problems, Program, Values};
use rumormill_sim::search::Round;
use serde_json::Value;

use super::{Task, Verified};
use crate::explore::Prepared;
use crate::found_by::FoundBy;
use crate::order::{complete_plan, is_exception};
use crate::registry::{INHERITED, MUTANT};
use crate::{Order, Resolved, SearchRequest, Workbench};

pub(super) fn exists(found_by: &FoundBy, gallery: &Gallery) -> bool {
    let name = &found_by.experiment;
    let file = name.rsplit_once(".py:").map_or_else(|| name.clone(), |(stem, _)| format!("{stem}.py"));
    if Gallery::is_file_name(name) { Path::new(&file).exists() } else { gallery.find(name).is_ok() }
}

impl Workbench {
    pub(super) fn verify_today(&self, task: &Task<'_>, found_by: &FoundBy) -> Result<Verified, Problems> {
        if found_by.lacks_command {
            let doubt = "its --test-command has a secret, and so is not saved; search again";
            return self.verify_as_saved(task, Some(doubt.into()));
        }
        let then = task.failure.program();
        let mut workbench = self.clone();
        workbench.gallery = workbench.gallery.with_compose_options(found_by.compose.clone());
        if let Some(mutant) = then.as_ref().and_then(|program| program.arguments.get(MUTANT)?.as_str()) {
            workbench = workbench.with_mutant(mutant);
        }
        let today = workbench.gallery.find(&found_by.experiment);
        let unset = unset_variables(found_by, then.as_ref(), today.as_ref().ok());
        let prepared = today.map_err(Problems::from).and_then(|today| {
            let request = SearchRequest::new(order_of(task, found_by, &found_by.values, &today), 1..=1);
            let request = SearchRequest { threads: task.order.threads, keep_going: true, ..request };
            let prepared = workbench.prepare_search(&request)?;
            Ok((today, prepared))
        });
        let (today, mut prepared) = match (prepared, &unset) {
            (Err(_), Some(unset)) => return Ok(Verified::doubting(unset.clone())),
            (prepared, _) => prepared?,
        };
        let lost = then.as_ref().and_then(|then| lost_check(then, prepared.protocol.program()?));
        let lost = lost.or_else(|| disabled_check(&task.failure, &today, &found_by.values));
        let mut values = found_by.run.clone();
        let mut row = String::new();
        if let Some(Value::String(fault)) = values.get_mut("fault").filter(|_| today.is_compose_file()) {
            *fault = with_todays_names(fault, then.as_ref(), prepared.protocol.program());
            row.clone_from(fault);
        }
        keep_rows_around(&mut prepared, &row);
        let saved = workbench.saved_run(task, order_of(task, found_by, &values, &today), today, &prepared);
        let settings = saved.as_ref().map(Resolved::settings);
        saved.into_iter().for_each(|saved| prepared.variants.add(saved));

        let search = prepared.search()?;
        let verification = search.verify(task.case.as_ref(), settings.as_ref(), task.goal);
        let mut verification = verification.map_err(|why| Problem::new(why).in_file(&task.order.experiment))?;
        verification.search_passed &= lost.is_none();
        if let Some(doubt) = lost.or(unset) {
            verification.withdraw(doubt);
        }
        Ok(Verified::of(verification, |found| {
            task.folder.map(|folder| Ok(prepared.save(found, folder)?.0)).transpose()
        })?)
    }

    /// Returns the saved run with today's parameters, unless its faults no longer fit the peers.
    fn saved_run(&self, task: &Task<'_>, order: Order, today: Experiment, prepared: &Prepared) -> Option<Resolved> {
        let protocol = &*prepared.protocol;
        let mut then = task.failure.resolve(&Values::new()).ok()?;
        let mut run = Resolved::with_protocol(today, None, order, &self.registry, protocol).ok()?;
        if run.setup.peers != then.peers || !have_like_hosts(task.failure.program().as_ref(), protocol.program()) {
            return None;
        }
        complete_plan(&mut then.plan, &task.failure, protocol);
        then.stop.time_limit = task.order.time_limit.unwrap_or(then.stop.time_limit);
        (run.setup.plan, run.setup.topology, run.setup.stop) = (then.plan, then.topology, then.stop);
        protocol.check_settings(&run.settings()).ok().map(|()| run)
    }
}

/// Returns the request of the search that has found the failure, with the user's options on top.
fn order_of(task: &Task<'_>, found_by: &FoundBy, values: &Values, today: &Experiment) -> Order {
    let mut values = today.with_current_names(values);
    values.retain(|name, _| today.parameter(name).is_some());
    values.extend(task.order.values.clone());
    let check = match (found_by.check.clone(), task.order.check.clone()) {
        (Some(then), Some(now)) if is_exception(&now) => Some([then, now].concat()),
        (then, now) => now.or(then),
    };
    let time_limit = task.order.time_limit.or(found_by.time_limit);
    Order { values, check, time_limit, seed: task.order.seed, ..Order::new(&found_by.experiment) }
}

/// Whether each number stands for the same host as then. A host may have been renamed, but none has changed places.
fn have_like_hosts(then: Option<&Program>, today: Option<&Program>) -> bool {
    let [then, today] = [then, today].map(|program| program.map(Program::host_names).unwrap_or_default());
    then.iter().zip(&today).all(|(old, new)| old == new || !today.contains(old) && !then.contains(new))
}

/// Replaces the name of each service that is gone by that of the one in its place.
fn with_todays_names(fault: &str, then: Option<&Program>, today: Option<&Program>) -> String {
    let [then, today] = [then, today].map(|program| program.map(Program::host_names).unwrap_or_default());
    let mut words = Vec::new();
    for word in fault.split(' ') {
        let place = then.iter().position(|old| old == word && !today.contains(old));
        words.push(place.and_then(|place| today.get(place)).map_or(word, String::as_str));
    }
    words.join(" ")
}

/// Keeps those rows of the table that have no fault, or a fault of the services that this one has hit.
fn keep_rows_around(prepared: &mut Prepared, fault: &str) {
    let mut hit = prepared.protocol.program().map(Program::host_names).unwrap_or_default();
    let hits = |fault: &str, service: &String| fault.split(' ').any(|word| word == service);
    hit.retain(|service| hits(fault, service));
    prepared.opening.rows.retain(|(round, other, _)| match round {
        Round::Calm => !fault.is_empty(),
        Round::Pairs => hit.len() > 1 && hit.iter().all(|service| hits(other, service)),
        _ => hit.iter().any(|service| hits(other, service)),
    });
}

/// Names the variables that were set for the search, and that today's experiment lacks.
fn unset_variables(found_by: &FoundBy, then: Option<&Program>, today: Option<&Experiment>) -> Option<String> {
    let is_read = |name: &&String| today.is_none_or(|today| today.variables.contains_key(*name));
    let inherited = then.and_then(|program| program.arguments.get(INHERITED)?.as_object());
    let mut unset = Vec::new();
    for name in found_by.variables.iter().filter(is_read).chain(inherited.into_iter().flat_map(|all| all.keys())) {
        if std::env::var_os(name).is_none() {
            unset.push(name.as_str());
        }
    }
    let (names, verb) = (unset.join(", "), if unset.len() == 1 { "was" } else { "were" });
    (!unset.is_empty()).then(|| format!("{names} {verb} set for the search, but not now; set a value, or an empty one"))
}

fn hosts_of(program: &Program) -> &[Value] {
    program.arguments.get("hosts").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Names an option of a Compose file that had a check on for the failure, and that the file now turns off.
fn disabled_check(failure: &Experiment, today: &Experiment, given: &Values) -> Option<String> {
    let default = |experiment: &Experiment, name: &str| experiment.parameter(name)?.default.as_bool();
    let is_disabled = |name: &&str| {
        default(failure, name) == Some(true) && default(today, name) == Some(false) && !given.contains_key(*name)
    };
    let name = ["health_checks", "test_load"].into_iter().find(is_disabled).filter(|_| today.is_compose_file())?;
    Some(format!("{name} is now off; turn it on again"))
}

/// Names a service that is judged less strictly than it was for the failure.
fn lost_check(then: &Program, today: &Program) -> Option<String> {
    for (place, old) in hosts_of(then).iter().enumerate().filter(|(_, host)| host["from_compose"] == true) {
        let namesake = hosts_of(today).iter().find(|new| new["name"] == old["name"]);
        let new = namesake.or(hosts_of(today).get(place)).unwrap_or(&Value::Null);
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

/// For a failure that does not name its experiment: says so if the likely one now has other hosts.
pub(super) fn change_of_hosts(failure: &Experiment, gallery: &Gallery) -> Option<String> {
    let then = failure.program().filter(|program| !hosts_of(program).is_empty())?;
    let (stem, _) = failure.name.split_once("-seed-")?;
    let names = [then.name.clone(), format!("{stem}.star"), format!("experiments/{stem}.star")];
    let mut files = names.iter().filter(|name| Gallery::is_file_name(name)).map(|name| then.folder.join(name));
    let file = files.find(|file| file.is_file())?;
    let today = gallery.find(&file.to_string_lossy()).ok().and_then(|today| today.program());
    let name = file.file_name()?.display();
    let doubt = format!("{name} now gives other hosts than the saved ones, which were judged; search again");
    today.is_none_or(|today| hosts_of(&today) != hosts_of(&then)).then_some(doubt)
}
