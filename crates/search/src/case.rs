//! The file format of a saved counterexample: JSON with the settings of one run.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_check::workload::RECOVERS;
use rumormill_core::escape::shell_word;
use rumormill_core::plan::Plan;
use rumormill_core::property::{Property, rename_stored};
use rumormill_core::{Parameters, Topology, Value};
use rumormill_sim::{Report, Settings, Simulate, StopRule};
use serde::{Deserialize, Serialize};

use crate::neighbours::Neighbourhood;
use crate::origin::Origin;
use crate::{CargoTest, Subject};

const FORMAT: u32 = 1;

/// The properties that the simulator itself checks.
const GUARDS: [&str; 4] = ["no_panic", "no_livelock", "no_storm", RECOVERS];

/// The protocol of a tokio test. Its failures have the parameter `isolate`, unless its hosts shared a process.
const TOKIO_HOST: &str = "rumormill_tokio::peer::Host";

/// A saved counterexample.
#[derive(Serialize, Deserialize)]
pub struct Case {
    format: u32,
    /// The protocol's Rust type, or its name in an experiment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    /// The version of Rumormill that saved the file, from 0.1.3 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The test that saved the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test: Option<CargoTest>,
    /// A human-readable description of the failure.
    failure: String,
    /// The property that was violated.
    property: Option<String>,
    /// The protocol's properties that the search did not check.
    unchecked: Vec<String>,
    seed: u64,
    peers: u32,
    topology: Topology,
    parameters: Parameters,
    time_limit: Duration,
    stop: StopRule,
    plan: Plan,
    /// Set if its hosts had processes of their own. Release 0.1.3 did not write it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    isolated: bool,
    /// How often its neighbours have failed, and the events that its faults follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) neighbours: Option<Neighbourhood>,
}

/// Why a saved counterexample cannot be used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum CaseError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error("{0}; pass a .json file that a search saved")]
    Json(#[from] serde_json::Error),
    #[error("it has format {0}, and this version reads {FORMAT}; upgrade Rumormill")]
    Format(u32),
    #[error("it violated {property}, which is not a property of {protocol}")]
    UnknownProperty { property: String, protocol: &'static str },
    #[error("{0:?} is not the name of a test")]
    TestName(String),
}

impl Case {
    /// Returns a failing run as the JSON of a counterexample.
    #[must_use]
    pub fn json_of(subject: &Subject, settings: &Settings, report: &Report) -> String {
        Self::json(subject, settings, report, report.failure_text())
    }

    pub(crate) fn json(subject: &Subject, settings: &Settings, report: &Report, reason: &str) -> String {
        Self::of(subject, settings, report, reason).to_json()
    }

    pub(crate) fn of(subject: &Subject, settings: &Settings, report: &Report, reason: &str) -> Self {
        let Settings { seed, peers, topology, plan, parameters, time_limit, stop, .. } = settings.clone();
        let property = report.violations.first().map(|violation| violation.property.clone());
        let unchecked = subject.unchecked.iter().map(ToString::to_string).collect();
        let failure = reason.into();
        Self {
            format: FORMAT,
            protocol: Some(subject.type_name.into()),
            version: Some(env!("CARGO_PKG_VERSION").into()),
            test: None,
            failure,
            property,
            unchecked,
            seed,
            peers,
            topology,
            parameters,
            time_limit,
            stop,
            plan,
            isolated: subject.reuses_work(),
            neighbours: None,
        }
    }

    /// Serializes the counterexample as JSON.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Put each fault on its own line. The pattern cannot match inside a string, where quotes are escaped.
        serde_json::to_string(self).unwrap_or_default().replace(r#"{"at":"#, "\n{\"at\":") + "\n"
    }

    /// Reads a counterexample.
    ///
    /// # Errors
    /// When the file cannot be read, or [parsed](Case::parse).
    pub fn read(file: &Path) -> Result<Self, CaseError> {
        Self::parse(&fs::read_to_string(file)?)
    }

    /// Parses a counterexample from JSON.
    ///
    /// # Errors
    /// When it is not a counterexample, or has a newer format.
    pub fn parse(text: &str) -> Result<Self, CaseError> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }

        let text = text.trim_start_matches('\u{feff}');
        let Version { format } = serde_json::from_str(text)?;
        if format != FORMAT {
            return Err(CaseError::Format(format));
        }
        let mut case: Self = serde_json::from_str(text)?;
        rename_stored(case.version.as_deref(), case.unchecked.iter_mut().chain(&mut case.property));
        Ok(case)
    }

    /// Returns the settings of the run.
    #[must_use]
    pub fn settings(&self) -> Settings {
        let Self { seed, peers, topology, time_limit, stop, .. } = *self;
        let mut parameters = self.parameters.clone();
        let plan = self.plan.clone();
        parameters.0.entry("peers".into()).or_insert(Value::Count(peers.into()));
        Settings { topology, parameters, time_limit, stop, plan, ..Settings::new(seed, peers) }
    }

    /// Returns the violated property, unless it is one of the simulator's built-in checks, such as `no_panic`.
    #[must_use]
    pub fn property(&self) -> Option<&str> {
        self.property.as_deref().filter(|name| !GUARDS.contains(name))
    }

    /// Returns the violated property, also a built-in one.
    #[must_use]
    pub fn violated(&self) -> Option<&str> {
        self.property.as_deref()
    }

    pub(crate) fn origin(&self) -> Option<&Origin> {
        self.neighbours.as_ref()?.origin.as_ref()
    }

    /// Whether a failing run has the same finding or, if the file lacks that, the same property.
    pub(crate) fn has_finding_of(&self, report: &Report) -> bool {
        match self.origin() {
            Some(origin) => origin.has_finding_of(report),
            None => self.has_property_of(report),
        }
    }

    /// Whether its hosts shared one process, and so their globals. No run of today has the same conditions.
    pub(crate) fn had_shared_globals(&self, subject: &Subject) -> bool {
        let could_share = subject.was_shared || self.protocol.as_deref() == Some(TOKIO_HOST);
        could_share && !self.isolated && self.parameters.flag("isolate") != Ok(true)
    }

    /// Whether a failing run has violated the same property, or like this one none.
    pub(crate) fn has_property_of(&self, report: &Report) -> bool {
        let mut violated = report.violations.iter().map(|violation| &violation.property);
        self.property.as_ref().map_or(report.violations.is_empty(), |saved| violated.any(|name| name == saved))
    }

    /// Whether this counterexample was saved for the same Rust protocol type as `subject`.
    #[must_use]
    pub fn names_type_of(&self, subject: &Subject) -> bool {
        self.protocol.as_deref() == Some(subject.type_name)
    }

    /// Returns the names of the properties that a replay checks: the violated one, plus the protocol's own properties
    /// except those that the original search excluded.
    #[must_use]
    pub fn checks(&self, subject: &Subject) -> Vec<String> {
        let is_relevant =
            |name: &&str| subject.own.is_empty() || subject.own.contains(name) || self.property() == Some(*name);
        let names = subject.names().into_iter().filter(is_relevant).map(String::from);
        names.filter(|name| !self.unchecked.contains(name)).collect()
    }

    /// Builds a subject with the properties that the original search checked, plus any added to `P` since.
    pub(crate) fn subject<P: Simulate>(
        &self,
        mut properties: Vec<Property<P>>,
        build: impl FnOnce(Vec<Property<P>>) -> Subject,
    ) -> Result<Subject, CaseError> {
        properties.retain(|property| !self.unchecked.iter().any(|name| name == property.name));
        let subject = build(properties);
        match self.property() {
            Some(name) if !subject.names().contains(&name) => {
                Err(CaseError::UnknownProperty { property: name.into(), protocol: subject.type_name })
            }
            _ => Ok(subject),
        }
    }

    /// Saves the counterexample and the current test's name, by default under `target`. Returns a user-facing message.
    pub(crate) fn save(self, folder: Option<&Path>, subject: &Subject) -> String {
        let Some(place) = folder.map(PathBuf::from).or_else(CargoTest::scratch_folder) else { return String::new() };
        let name = subject.type_name.split('<').next().and_then(|path| path.rsplit("::").next()).unwrap_or_default();
        let stem = format!("{}-seed-{}", name.to_lowercase(), self.seed);
        let absolute = fs::create_dir_all(&place).and_then(|()| place.canonicalize());
        let test = CargoTest::running(absolute.as_ref().unwrap_or(&place));
        let json = Self { protocol: Some(subject.type_name.into()), test, ..self }.to_json();
        match absolute.and_then(|absolute| Ok((write_new(&absolute, &stem, &json)?, absolute))) {
            Ok((name, absolute)) => {
                let test = folder.map(|folder| test_line(subject.type_name, &folder.join(&name)));
                let keep = test.map(|line| format!("\nSaved. To keep it as a test, add:\n    {line}"));
                let file = shell_word(&absolute.join(name).to_string_lossy());
                format!("{}\nTo open it in the lab:\n    rumormill run {file} --watch", keep.unwrap_or_default())
            }
            Err(error) => format!("\n{} cannot be written: {error}. {stem}.json would be:\n{json}", place.display()),
        }
    }
}

/// Writes a file unless an identical one exists, and returns its name. Never overwrites, even if tests run in parallel.
fn write_new(folder: &Path, stem: &str, json: &str) -> io::Result<String> {
    let mut name = format!("{stem}.json");
    for number in 2_u64.. {
        match File::create_new(folder.join(&name)).and_then(|mut file| file.write_all(json.as_bytes())) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
            _ if fs::read(folder.join(&name))? == json.as_bytes() => break,
            _ => name = format!("{stem}-{number}.json"),
        }
    }
    Ok(name)
}

/// Returns a test that replays a saved failure of the protocol with this type. `file` is relative to the crate's
/// folder.
#[must_use]
pub fn test_line(type_name: &str, file: &std::path::Path) -> String {
    // Strip module paths, including those in type arguments.
    let words = type_name.split_inclusive(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter));
    let name: String = words.filter_map(|word| word.rsplit("::").next()).collect();
    format!("#[test] fn regression() {{ rumormill::sim::testing::replay::<{name}>({file:?}).unwrap(); }}")
}
