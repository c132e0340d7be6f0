//! Sorts the entries of a Compose file's `x-rumormill` by what they set, and checks their values.

use rumormill_compose::{Options, Setting};
use rumormill_core::Value;
use serde_json::{Map, Value as Json};

use crate::{Experiment, Parameter, Problem, did_you_mean, units};

/// The arguments of `http_client(..)`.
const REQUESTS: [&str; 7] = ["create", "list", "fetch", "login", "headers", "retry", "allow_errors"];

/// The arguments of `servers(..)` that a file can set.
const ARGUMENTS: [&str; 4] = ["timeout", "setup_complete", "skip_assertions", "must_reach"];

/// The options of `explore`, which the command line reads. Those that name machines or output files are not the file's
/// to choose.
pub(super) const COMMAND_LINE: [&str; 11] = [
    "check",
    "keep_going",
    "no_guidance",
    "no_snapshots",
    "seed",
    "seeds",
    "skip_check",
    "snapshot_memory",
    "threads",
    "time_budget",
    "time_limit",
];

#[derive(Default)]
pub(super) struct Settings<'a> {
    pub parameters: Map<String, Json>,
    pub arguments: Map<String, Json>,
    requests: Vec<&'a Setting>,
}

impl<'a> Settings<'a> {
    /// `plain` is the file's experiment without any settings.
    pub(super) fn sort(all: &'a [Setting], plain: &Experiment) -> Result<Self, Problem> {
        let mut settings = Self::default();
        for setting in all {
            settings.add(setting, plain).map_err(|problem| at(setting, problem))?;
        }
        Ok(settings)
    }

    fn add(&mut self, setting: &'a Setting, plain: &Experiment) -> Result<(), Problem> {
        let name = setting.name.as_str();
        if let Some(parameter) = plain.parameter(name) {
            self.parameters.insert(name.into(), default_of(parameter, &setting.value)?);
        } else if ARGUMENTS.contains(&name) {
            let value = argument(name, &setting.value).map_err(|why| Problem::field(name, why))?;
            self.arguments.insert(name.into(), value);
        } else if REQUESTS.contains(&name) {
            self.requests.push(setting);
        } else if !COMMAND_LINE.contains(&name) {
            return Err(unknown(name, plain));
        }
        Ok(())
    }

    /// Returns the keyword arguments of `http_client(..)`, if it is to be called.
    pub(super) fn clients(&self) -> Option<Json> {
        if self.requests.is_empty() {
            return None;
        }
        Some(self.requests.iter().map(|setting| (setting.name.clone(), setting.value.clone())).collect())
    }

    /// Moves an error of that call to the first key that it mentions.
    pub(super) fn at_request(&self, problem: Problem) -> Problem {
        let mut words = problem.message.split(|next: char| !next.is_alphabetic() && next != '_');
        let mentioned = words.find_map(|word| self.requests.iter().find(|setting| setting.name == word));
        match mentioned.or(self.requests.first()) {
            Some(setting) => at(setting, problem),
            None => problem,
        }
    }
}

fn at(setting: &Setting, problem: Problem) -> Problem {
    Problem { line: Some(setting.line), column: None, ..problem.in_file(&setting.file) }
}

fn default_of(parameter: &Parameter, value: &Json) -> Result<Json, Problem> {
    Ok(match parameter.read(value)? {
        Value::Count(count) => count.into(),
        Value::Flag(flag) => flag.into(),
        _ => value.clone(),
    })
}

fn argument(name: &str, value: &Json) -> Result<Json, String> {
    let expected = |form: &str| Err(format!("expected {form}, not {value}"));
    match (name, value) {
        ("timeout", Json::String(text)) => units::span(text).map(|_| value.clone()),
        ("timeout", _) => expected("a duration such as 30s"),
        ("setup_complete", Json::Bool(_)) => Ok(value.clone()),
        ("setup_complete", _) => expected("true or false"),
        (_, Json::String(_)) => Ok(Json::Array(vec![value.clone()])),
        (_, Json::Array(items)) if items.iter().all(Json::is_string) => Ok(value.clone()),
        _ => expected("a list of the messages of assertions"),
    }
}

fn unknown(name: &str, plain: &Experiment) -> Problem {
    let mut known = [&Options::KEYS[..], &REQUESTS, &ARGUMENTS, &COMMAND_LINE].concat();
    known.extend(plain.parameters.iter().map(|parameter| parameter.name.as_str()));
    known.sort_unstable();
    let advice = match did_you_mean(name, known.iter().copied()) {
        _ if ["role_check", "may_die", "keeps_address"].contains(&name) => {
            "put it under the x-rumormill of a service".into()
        }
        Some(meant) => format!("did you mean {meant}?"),
        None => format!("available: {}", known.join(", ")),
    };
    Problem::new(format!("unknown key x-rumormill.{name}")).next(advice)
}
