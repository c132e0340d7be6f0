//! Resolves an experiment and parameter values to the setup of a run.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::time::Duration;

use rumormill_core::plan::{Fault, Latency, Network, Peers, Plan, Timed};
use rumormill_core::{MAX_PEERS, Parameters, Topology, Value};

use super::gallery::MATRICES;
use super::language::{self, LatencyPart, Parts, Scenario};
use super::{Experiment, Kind, Problem, Problems};

/// The user's parameter values by name: JSON of the right type, or strings as entered on a command line.
pub type Values = BTreeMap<String, serde_json::Value>;

const MATRIX_BYTES_MAX: u64 = 32 << 20;

const DEGREE: u32 = 8;

/// A fully resolved experiment: everything that a run needs.
#[derive(Clone, Debug, PartialEq)]
pub struct Setup {
    /// The parameters for the protocol.
    pub parameters: Parameters,
    /// Number of peers.
    pub peers: u32,
    /// The initial neighbor graph.
    pub topology: Topology,
    /// Network, disk, faults and churn.
    pub plan: Plan,
    /// The stop condition.
    pub stop: Stop,
    /// The sum over all peers of each per-peer parameter.
    pub totals: BTreeMap<String, u64>,
}

/// A run's stop condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// Whether the run ends as soon as every target is met and every peer is done.
    pub targets_met: bool,
    /// The run's time limit.
    pub time_limit: Duration,
}

/// The diagnostics from resolving an experiment, which accompany its [`Setup`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Notes {
    /// The lines that the file printed.
    pub printed: Vec<String>,
    /// Warnings about accepted but suspicious input.
    pub warnings: Vec<String>,
    /// The names of the data files that the experiment read.
    pub files: Vec<String>,
}

impl Experiment {
    /// Resolves the experiment with the chosen values, and with defaults for the other parameters.
    ///
    /// # Errors
    /// Returns all problems with the values, or else the first problem in the resulting scenario.
    pub fn resolve(&self, chosen: &Values) -> Result<Setup, Problems> {
        self.resolve_noting(chosen, &mut Notes::default())
    }

    /// Returns the diagnostics from resolving the experiment with these values.
    #[must_use]
    pub fn notes(&self, chosen: &Values) -> Notes {
        let mut notes = Notes::default();
        if let Some((setup, program)) = self.resolve_noting(chosen, &mut notes).ok().zip(self.program()) {
            notes.warnings.extend(crate::placeholders::warnings(&program, &setup.plan, &self.parameters));
        }
        notes
    }

    fn resolve_noting(&self, chosen: &Values, notes: &mut Notes) -> Result<Setup, Problems> {
        self.setup_with(self.parameters(chosen)?, notes)
    }

    /// Evaluates the file's network, faults and stop condition for these parameters.
    pub(super) fn setup_with(&self, parameters: Parameters, notes: &mut Notes) -> Result<Setup, Problems> {
        let peers = parameters.peers().map_err(|error| Problem::field("peers", error.to_string()))?;
        let file = self.file();
        let mut scenario = match language::scenario(&file, &self.source, &parameters.0) {
            // The lines of the generated source mean nothing to the author of a Compose file.
            Err(problem) if crate::compose::is_file_name(&file) => Err(Problem { line: None, column: None, ..problem }),
            result => result,
        }?;
        notes.printed = std::mem::take(&mut scenario.printed);
        let stop = match scenario.stop {
            language::Stop::TargetsMet(time_limit) => Stop { targets_met: true, time_limit },
            language::Stop::TimeLimit(time_limit) => Stop { targets_met: false, time_limit },
        };
        let topology = scenario.topology.unwrap_or(Topology::Random { degree: DEGREE });
        let mut plan = self.plan(scenario, notes).map_err(|problem| problem.in_file(file.clone()))?;
        for timed in &mut plan.faults {
            let faults = match timed {
                Timed { fault: Fault::When { faults, .. }, .. } => faults,
                other => std::slice::from_mut(other),
            };
            for timed in faults {
                if let Fault::Set { parameters: changes } = &mut timed.fault {
                    *changes =
                        self.changes(changes, &parameters, peers).map_err(|problem| problem.in_file(file.clone()))?;
                }
            }
        }
        check_peers(&plan, peers)?;
        let totals = parameters.0.iter().filter_map(|(name, value)| match value {
            Value::PerPeer(values) => Some((name.clone(), values.iter().sum())),
            _ => None,
        });
        Ok(Setup { totals: totals.collect(), peers, topology, plan, stop, parameters })
    }

    fn parameters(&self, chosen: &Values) -> Result<Parameters, Problems> {
        let mut problems = Vec::new();
        for name in chosen.keys().filter(|name| self.parameter(name).is_none()) {
            let known = Vec::from_iter(self.parameters.iter().map(|parameter| parameter.name.as_str()));
            problems.push(Problem::unknown_parameter(name, &self.name, &known));
        }
        let mut values = BTreeMap::new();
        let value_of = |name: &str, default| chosen.get(name).unwrap_or(default);
        for parameter in &self.parameters {
            match parameter.read(value_of(&parameter.name, &parameter.default)) {
                Ok(value) if parameter.is_fixed && parameter.read(&parameter.default).as_ref() != Ok(&value) => {
                    let message =
                        "it has shaped this saved run's network or faults, so another value would have no effect";
                    let advice = "set it in the experiment from which the run was saved";
                    problems.push(Problem::field(&parameter.name, message).next(advice));
                }
                Ok(value) => _ = values.insert(parameter.name.clone(), value),
                Err(problem) => problems.push(problem),
            }
        }
        let peers = match values.get("peers") {
            Some(Value::Count(peers)) => u32::try_from(*peers).unwrap_or(0).min(MAX_PEERS),
            _ => 0,
        };
        let others = values.clone();
        for parameter in self.parameters.iter().filter(|parameter| parameter.kind == Kind::Expression) {
            if peers == 0 || !values.contains_key(&parameter.name) {
                continue;
            }
            match parameter.evaluate(value_of(&parameter.name, &parameter.default), peers, &others) {
                Ok(evaluated) => _ = values.insert(parameter.name.clone(), Value::PerPeer(evaluated)),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() { Ok(Parameters(values)) } else { Err(Problems(problems)) }
    }

    /// Validates and converts the values of a `set()` fault according to the parameters' declarations.
    fn changes(&self, raw: &Parameters, all: &Parameters, peers: u32) -> Result<Parameters, Problem> {
        let read = raw.0.iter().map(|(name, raw)| {
            let known = self.parameter(name).filter(|parameter| parameter.name != "peers");
            let parameter = known.ok_or_else(|| {
                let names = self.parameters.iter().map(|parameter| parameter.name.as_str());
                let others = names.filter(|&name| name != "peers").collect::<Vec<_>>().join(", ");
                Problem::new(format!("set() cannot change \"{name}\"")).next(format!("it can change: {others}"))
            })?;
            let typed = match raw {
                Value::Count(count) => serde_json::Value::from(*count),
                Value::Number(number) => serde_json::Value::from(*number),
                Value::Flag(flag) => serde_json::Value::from(*flag),
                Value::Text(text) => serde_json::Value::from(text.as_str()),
                Value::PerPeer(each) if parameter.kind == Kind::Expression && each.len() == peers as usize => {
                    return Ok((name.clone(), raw.clone()));
                }
                Value::PerPeer(each) => {
                    let message = format!("set(): {name}: {} values for {peers} peers", each.len());
                    return Err(Problem::new(message).next("write an expression, as a string"));
                }
                Value::Span(span) => serde_json::Value::from(humantime::format_duration(*span).to_string()),
                other => serde_json::Value::from(other.to_string()),
            };
            let value = match parameter.kind {
                Kind::Expression => Value::PerPeer(parameter.evaluate(&typed, peers, &all.0)?),
                _ => parameter.read(&typed)?,
            };
            Ok((name.clone(), value))
        });
        read.collect::<Result<_, Problem>>().map(Parameters)
    }

    fn plan(&self, scenario: Scenario, notes: &mut Notes) -> Result<Plan, Problem> {
        let latency = self.latency(&scenario.network, notes)?;
        let network = Network { latency, conditions: scenario.network.conditions() };
        Ok(Plan { network, disk: scenario.disk.unwrap_or_default(), faults: scenario.faults, churn: scenario.churn })
    }

    fn latency(&self, network: &Parts, notes: &mut Notes) -> Result<Latency, Problem> {
        match &network.latency {
            None => Ok(Latency::default()),
            Some(LatencyPart::Given(latency)) => Ok(latency.clone()),
            Some(LatencyPart::File(name, unit)) => {
                let about = |message: String| format!("matrix \"{name}\": {message}");
                let read = self.read_data_file(name).and_then(|bytes| crate::matrix::read(&bytes, *unit));
                let (latency, warnings) = read.map_err(|message| Problem::new(about(message)))?;
                notes.files.push(name.clone());
                notes.warnings.extend(warnings.into_iter().map(about));
                Ok(latency)
            }
        }
    }

    /// Reads a file from the experiment's own directory, or else an embedded matrix. No other file is accessible.
    fn read_data_file(&self, name: &str) -> Result<Vec<u8>, String> {
        let ours = MATRICES.iter().find(|(known, _)| *known == name).map(|(_, text)| text.as_bytes().to_vec());
        self.read_sibling(name).or_else(|why| ours.ok_or(why))
    }

    fn read_sibling(&self, name: &str) -> Result<Vec<u8>, String> {
        let folder = self.path.as_ref().and_then(|path| path.parent());
        let folder = folder.ok_or("a built-in experiment cannot read files")?;
        if Path::new(name).components().any(|part| !matches!(part, Component::Normal(_))) {
            return Err("only a file in the experiment's own folder can be read".into());
        }
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        let path = folder.join(name).canonicalize().map_err(|error| error.to_string())?;
        let folder = folder.canonicalize().map_err(|error| error.to_string())?;
        if !path.starts_with(&folder) {
            return Err("only a file in the experiment's own folder can be read".into());
        }
        let about = path.metadata().map_err(|error| error.to_string())?;
        if !about.is_file() || about.len() > MATRIX_BYTES_MAX {
            return Err(format!("not a file of at most {} MiB", MATRIX_BYTES_MAX >> 20));
        }
        std::fs::read(&path).map_err(|error| error.to_string())
    }

    /// The experiment's file name, as shown in errors.
    pub fn file(&self) -> String {
        match &self.path {
            Some(path) => path.display().to_string(),
            None => format!("{}.star", self.name),
        }
    }
}

/// Rejects faults that name a nonexistent peer, because they would silently do nothing.
fn check_peers(plan: &Plan, peers: u32) -> Result<(), Problem> {
    for timed in &plan.faults {
        for chosen in timed.fault.peers() {
            if let Peers::Numbers(numbers) = chosen
                && let Some(missing) = numbers.iter().find(|&&number| number > peers)
            {
                let at = rumormill_core::plan::words::span(timed.at);
                let message = format!("the fault at {at} names peer {missing}, but there are only {peers}");
                return Err(Problem::field("peers", message).next("use more peers, or random_peers(n) in the file"));
            }
        }
    }
    Ok(())
}
