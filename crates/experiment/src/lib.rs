//! Reads experiment files and resolves them to plain data. This crate runs nothing; `rumormill-run` does.
//!
//! An experiment is a Starlark file that names a protocol, its parameters, the network conditions, the faults and the
//! stop condition. Start with [`Gallery::find`] to load an [`Experiment`] by name, or [`Experiment::read`] to parse one
//! from text. [`Experiment::resolve`] then turns the user's parameter [`Values`] into the [`Setup`] of a run. Invalid
//! input is reported as a [`Problem`] with its location.
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod combinations;
mod compose;
mod describe;
mod expression;
mod fault;
mod foreign_operators;
mod gallery;
mod generated;
mod language;
mod launched;
mod matrix;
mod mode;
mod parameter;
mod placeholders;
mod problem;
mod program;
mod reach;
mod resolve;
mod secrets;
mod units;
mod unknown;
mod write;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde::Serialize;

pub use expression::{Expression, fuzz_expression};
pub use fault::read_faults;
pub use gallery::{Embedded, Entry, Gallery, PLANETLAB, read_text};
pub use mode::Mode;
pub use parameter::{COUNT_MAX, Kind, Parameter};
pub use problem::{Problem, Problems, did_you_mean};
pub use program::{Program, ProgramKind, literal};
pub use reach::Reach;
pub use resolve::{Notes, Setup, Stop, Values};
pub use rumormill_compose::{Options as ComposeOptions, Secret, Secrets, Setting as ComposeSetting};
pub use write::Written;

/// The wildcard for every property of the protocol: the value of `all_properties()` in an experiment file.
pub const ALL_PROPERTIES: &str = "*";

/// An experiment, as defined by its file.
#[derive(Clone, Debug, Serialize)]
pub struct Experiment {
    /// The file's name without `.star`.
    pub name: String,
    /// A short title.
    pub title: String,
    /// A one- or two-sentence description.
    pub about: String,
    /// The name of the registered protocol, or of the external [program](Experiment::program).
    pub protocol: String,
    /// The modes in which the experiment can run; all modes by default.
    pub modes: Vec<crate::Mode>,
    /// The parameters that the user can set.
    pub parameters: Vec<Parameter>,
    /// The properties to check.
    pub check: Vec<String>,
    /// A description of the network, for the default parameter values.
    pub network: String,
    /// Descriptions of the faults in time order, for the default parameter values.
    pub faults: Vec<FaultDescription>,
    /// A description of the stop condition.
    pub stop: String,
    /// The file's text.
    pub source: Arc<str>,
    /// The file's path; `None` for an embedded experiment.
    #[serde(skip)]
    pub path: Option<PathBuf>,
    /// Whether the environment has each variable that its Compose files read, and that no env file supplies.
    #[serde(skip)]
    pub variables: BTreeMap<String, bool>,
}

/// A human-readable description of a fault, and its time.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FaultDescription {
    /// Seconds after the start.
    pub at_s: f64,
    /// The description.
    pub text: String,
}

impl Experiment {
    /// Parses an experiment. If the source comes from a file, `path` locates the data files that it refers to.
    ///
    /// # Errors
    /// Fails if the source is not a valid experiment, or does not resolve with its default values.
    pub fn read(name: &str, source: impl Into<Arc<str>>, path: Option<PathBuf>) -> Result<Self, Problem> {
        let source = source.into();
        let file = match &path {
            Some(path) => path.display().to_string(),
            None => format!("{name}.star"),
        };
        let definition = language::define(&file, &source)?;
        let mut modes = Vec::new();
        for mode in &definition.modes {
            modes.push(mode.parse().map_err(|problem| Problem { file: Some(file.clone()), ..problem })?);
        }
        match definition.program.map(|program| program.kind) {
            Some(ProgramKind::Reporter) => modes = vec![Mode::Processes],
            Some(ProgramKind::Servers | ProgramKind::Maelstrom) => modes = vec![Mode::Sim],
            _ => {}
        }
        let mut experiment = Self {
            name: name.into(),
            title: definition.title,
            about: definition.about,
            protocol: definition.protocol,
            modes: if modes.is_empty() { crate::Mode::ALL.to_vec() } else { modes },
            parameters: definition.parameters,
            check: definition.check,
            network: String::new(),
            faults: Vec::new(),
            stop: String::new(),
            source,
            path,
            variables: BTreeMap::new(),
        };
        let setup = experiment.resolve(&Values::new()).map_err(|problems| {
            let first = problems.0.into_iter().next().unwrap_or_default();
            if first.file.is_some() { first } else { Problem { file: Some(file), ..first } }
        })?;
        experiment.network = describe::network(&setup.plan);
        experiment.faults = describe::faults(&setup.plan, setup.peers);
        experiment.stop = describe::stop(&setup.stop);
        Ok(experiment)
    }

    /// The file's `topic`: the heading under which the lab lists the experiment. Empty if it has none.
    #[must_use]
    pub fn topic(&self) -> String {
        language::define(&self.file(), &self.source).map(|definition| definition.topic).unwrap_or_default()
    }

    /// The file's `seed`: the default for runs without an explicit seed.
    #[must_use]
    pub fn seed(&self) -> Option<u64> {
        language::define(&self.file(), &self.source).ok()?.seed
    }

    /// The file's `explore_check`: the properties that a search checks, if they differ from those of a run.
    #[must_use]
    pub fn explore_check(&self) -> Option<Vec<String>> {
        language::define(&self.file(), &self.source).ok()?.explore_check
    }

    /// The file's `watch`: parameter values with which a run of real processes lasts long enough to be watched.
    #[must_use]
    pub fn watch_values(&self) -> Values {
        language::define(&self.file(), &self.source).map(|definition| definition.watch).unwrap_or_default()
    }

    /// Returns `values` with `seed` written into each expression that draws random numbers. Whatever stores these
    /// values, such as a saved failure, then gives each peer the same count again.
    #[must_use]
    pub fn with_seeded_draws(&self, values: &Values, seed: u64) -> Values {
        let expressions = self.parameters.iter().filter(|parameter| parameter.kind == Kind::Expression);
        let seeded = expressions.filter_map(|parameter| {
            let source = values.get(&parameter.name).unwrap_or(&parameter.default).as_str()?;
            let source = Expression::parse(source, &parameter.variables).ok()?.seeded(seed)?;
            Some((parameter.name.clone(), serde_json::Value::from(source)))
        });
        values.clone().into_iter().chain(seeded).collect()
    }

    /// Whether the file has a `stop` rule of its own.
    #[must_use]
    pub fn declares_stop(&self) -> bool {
        language::define(&self.file(), &self.source).is_ok_and(|definition| definition.declares_stop)
    }

    /// The file's `allow` argument: gaps in testing, such as having no clients, that do not make a search inconclusive.
    #[must_use]
    pub fn allowed_gaps(&self) -> Vec<rumormill_core::property::Gap> {
        language::define(&self.file(), &self.source).map(|definition| definition.allow).unwrap_or_default()
    }

    /// Returns the parameter sets that a search cycles through, one per seed. Each extends `chosen` with one
    /// combination of the file's `explore` values for the remaining parameters.
    #[must_use]
    pub fn variants(&self, chosen: &Values) -> Vec<Values> {
        let explore = language::define(&self.file(), &self.source).map(|definition| definition.explore);
        let open = explore.into_iter().flatten().filter(|(name, _)| !chosen.contains_key(name));
        combinations::of(chosen, &Vec::from_iter(open))
    }

    /// Returns the parameter with this name.
    #[must_use]
    pub fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|parameter| parameter.name == name)
    }
}

/// The fuzz target for experiment and matrix files: parses arbitrary bytes, which must never panic.
pub fn fuzz_experiment(bytes: &[u8]) {
    let source = String::from_utf8_lossy(bytes);
    let _ = Experiment::read("fuzz", source.as_ref(), None);
    let _ = matrix::read(bytes, None);
}

#[cfg(test)]
mod tests;
