//! Races, crashes and retries of the HTTP requests that a team's tests send. The rules are in
//! `docs/reference/races.md`.
//!
//! The application is its own specification. A run repeats the tests up to one request, and then sends that request
//! itself, in a [scenario](scenario::Scenario). What later reads show must match a *serial run*: one with the same
//! settings, in which the same requests come one after the other.

mod difference;
mod footprint;
mod har;
mod judge;
mod message;
mod oracle;
mod overlap;
mod planning;
mod player;
mod recording;
mod role;
mod scenario;
mod statement;
mod story;
mod tap;
mod view;

use std::sync::{Arc, Mutex};

use rumormill_core::Value;
use rumormill_core::plan::{RECORD, TableFault, is_scenario};
use rumormill_sim::Settings;
use rumormill_supervisor::{Config, Deployment};

use crate::lock;
use oracle::Oracle;
pub use overlap::interleaving;
use role::{Play, Task};

/// The parameter that names a run's scenario.
const FAULT: &str = "fault";

/// The scenarios of one deployment, and the serial runs that they share.
pub struct Races {
    deployment: Arc<Deployment>,
    oracles: Mutex<Vec<Arc<Oracle>>>,
}

impl Races {
    /// Creates them without running anything.
    #[must_use]
    pub fn new(deployment: Arc<Deployment>) -> Self {
        Self { deployment, oracles: Mutex::default() }
    }

    /// Makes a run play the scenario that its settings name, if they name one.
    pub fn attach(&self, config: &Config, settings: &Settings) {
        if let Ok(text) = settings.parameters.text(FAULT)
            && is_scenario(text)
        {
            config.set_script(Play::new(self.oracle_of(settings), Task::Scenario(text.into())));
        }
    }

    /// Records the tests with the settings of a scenario, and returns all scenarios, the likeliest to fail first.
    ///
    /// # Errors
    /// With a message for the user, if a HAR file cannot be read or replayed.
    pub fn scenarios(&self, settings: &Settings) -> Result<Vec<TableFault>, String> {
        let oracle = self.oracle_of(settings);
        oracle.record()?;
        Ok(planning::scenarios(&oracle).iter().map(|scenario| scenario.to_row(&oracle)).collect())
    }

    /// Returns the oracle of all runs that differ from these settings only in their scenario.
    fn oracle_of(&self, settings: &Settings) -> Arc<Oracle> {
        let mut settings = settings.clone();
        settings.parameters.0.insert(FAULT.into(), Value::Text(RECORD.into()));
        let mut oracles = lock(&self.oracles);
        if let Some(known) = oracles.iter().find(|known| known.settings == settings) {
            return Arc::clone(known);
        }
        let oracle = Arc::new(Oracle::new(Arc::clone(&self.deployment), settings));
        oracles.push(Arc::clone(&oracle));
        oracle
    }
}
