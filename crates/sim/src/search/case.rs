//! The file format of a saved counterexample: JSON with the settings of one run.

use std::path::Path;
use std::time::Duration;

use rumormill_core::plan::Plan;
use rumormill_core::{Instant, Outcome, Parameters, Topology};
use serde::{Deserialize, Serialize};

use super::subject::{Purpose, advance, guarded, reason};
use super::{Counterexample, Subject};
use crate::machine::Control;
use crate::{Report, Settings, Simulate, StopRule};

const FORMAT: u32 = 1;

/// The properties that the simulator itself checks.
const GUARDS: [&str; 3] = ["no_panic", "no_livelock", "no_storm"];

#[derive(Serialize, Deserialize)]
pub(crate) struct Case {
    format: u32,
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
}

impl Case {
    pub(super) fn json(subject: &Subject, settings: &Settings, report: &Report, reason: &str) -> String {
        let Settings { seed, peers, topology, plan, parameters, time_limit, stop, .. } = settings.clone();
        let property = report.violations.first().map(|violation| violation.property.clone());
        let unchecked = subject.unchecked.iter().map(ToString::to_string).collect();
        let failure = reason.into();
        let case = Self {
            format: FORMAT,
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
        };
        // Put each fault on its own line. The pattern cannot match inside a string, where quotes are escaped.
        serde_json::to_string(&case).unwrap_or_default().replace(r#"{"at":"#, "\n{\"at\":") + "\n"
    }

    pub(crate) fn read(file: &Path) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }

        let text = std::fs::read_to_string(file).map_err(|error| error.to_string())?;
        let text = text.trim_start_matches('\u{feff}');
        let wrong = |error| format!("{error}; pass a .json file that a search saved");
        match serde_json::from_str(text).map_err(wrong)? {
            Version { format: FORMAT } => serde_json::from_str(text).map_err(wrong),
            Version { format } => {
                Err(format!("it has format {format}, and this version reads {FORMAT}; upgrade Rumormill"))
            }
        }
    }

    /// Builds a subject with the properties that the original search checked, plus any added to `P` since.
    pub(crate) fn subject<P: Simulate>(&self) -> Result<Subject, String> {
        let mut properties = P::properties();
        properties.retain(|property| !self.unchecked.iter().any(|name| name == property.name));
        let subject = Subject::new(properties);
        match self.property.as_deref() {
            Some(name) if !subject.names().contains(&name) && !GUARDS.contains(&name) => {
                Err(format!("it violated {name}, which is not a property of {}", subject.type_name))
            }
            _ => Ok(subject),
        }
    }

    /// Runs the case, and explains it if it fails.
    pub(crate) fn replay(self, subject: &Subject) -> Result<Report, String> {
        let Self { seed, peers, topology, parameters, time_limit, stop, plan, .. } = self;
        let settings = Settings { topology, parameters, time_limit, stop, plan, ..Settings::new(seed, peers) };
        guarded(|| {
            let mut run = subject.start(&settings, Purpose::Audit)?;
            advance(&mut run, Instant::MAX, &mut |_| {}, &|| false);
            if run.report().outcome == Outcome::Completed {
                return Ok(run.report());
            }
            let (reason, lines) = (reason(&run), subject.explain(&settings, &|| false)?.unwrap_or_default().lines());
            Err(format!("{reason}\n{}", lines.join("\n")))
        })
    }
}

/// Saves a counterexample without overwriting an existing file, and returns a message for the user.
pub(super) fn save(folder: &Path, subject: &Subject, found: &Counterexample) -> String {
    let name = subject.type_name.split('<').next().and_then(|path| path.rsplit("::").next()).unwrap_or_default();
    let stem = format!("{}-seed-{}", name.to_lowercase(), found.settings.seed);
    let names = std::iter::once(format!("{stem}.json")).chain((2..).map(|number| format!("{stem}-{number}.json")));
    let is_usable =
        |file: &std::path::PathBuf| !file.exists() || std::fs::read(file).is_ok_and(|old| old == found.json.as_bytes());
    let file = names.map(|name| folder.join(name)).find(is_usable).unwrap_or_default();
    match std::fs::create_dir_all(folder).and_then(|()| std::fs::write(&file, &found.json)) {
        Ok(()) => format!("\nSaved. To keep it as a test, add:\n    {}", subject.test_line(&file)),
        Err(error) => {
            format!("\n{} cannot be written: {error}. Its contents would be:\n{}", file.display(), found.json)
        }
    }
}
