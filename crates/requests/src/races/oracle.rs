//! Runs the recording of the tests and the serial runs, each once, with the settings of the run that they judge.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use rumormill_core::Duration;
use rumormill_sim::Settings;
use rumormill_supervisor::Deployment;

use super::har::Har;
use super::player::{Action, Outcome, Scene, Serial};
use super::recording::Recording;
use super::role::{Play, Task};
use super::tap::Step;
use crate::lock;

pub(super) struct Oracle {
    pub deployment: Arc<Deployment>,
    pub settings: Settings,
    /// The requests that take the place of the tests, or why they cannot be read.
    pub har: Option<Result<Har, String>>,
    recording: OnceLock<Result<Recording, String>>,
    outcomes: Mutex<BTreeMap<Serial, Option<Arc<Outcome>>>>,
}

impl Oracle {
    pub fn new(deployment: Arc<Deployment>, settings: Settings) -> Self {
        Self { har: Har::of(&deployment), deployment, settings, recording: OnceLock::new(), outcomes: Mutex::default() }
    }

    pub fn host_name(&self, number: u32) -> &str {
        self.deployment.name_of(number)
    }

    /// Returns how long a difference may last.
    pub fn time_to_settle(&self) -> Duration {
        self.settings.parameters.span("within").unwrap_or_default()
    }

    /// Returns how long the services may take to start.
    pub fn start_time_max(&self) -> Duration {
        self.settings.parameters.span("start_within").unwrap_or_default() + self.deployment.start_allowance()
    }

    pub fn has_crashes(&self) -> bool {
        self.settings.parameters.flag("crashes").unwrap_or(true)
    }

    /// Runs the tests, unless that has been done.
    pub fn record(self: &Arc<Self>) -> Result<(), String> {
        if let Some(Err(why)) = &self.har {
            return Err(why.clone());
        }
        let recording = self.recording.get_or_init(|| self.run(Task::Record).take_calls().map(Recording::new));
        recording.as_ref().map(drop).map_err(String::clone)
    }

    /// Returns the result of [`Oracle::record`].
    pub fn recording(&self) -> &Recording {
        let recording = self.recording.get().and_then(|result| result.as_ref().ok());
        recording.expect("each scenario begins with the recording")
    }

    /// Returns what a serial run shows, or `None` if that run fails.
    pub fn outcome(self: &Arc<Self>, serial: &Serial) -> Option<Arc<Outcome>> {
        if let Some(known) = lock(&self.outcomes).get(serial) {
            return known.clone();
        }
        let outcome = self.run(Task::Serial(serial.clone())).take_outcome().map(Arc::new);
        lock(&self.outcomes).insert(serial.clone(), outcome.clone());
        outcome
    }

    /// Returns the outcome of a call that our own client sends alone.
    pub fn outcome_alone(self: &Arc<Self>, call: usize) -> Option<Arc<Outcome>> {
        self.outcome(&Serial { scene: Scene::of(call), actions: vec![Action::Send(0), Action::Read(0)], variant: 0 })
    }

    /// Returns the steps of a call. The recording has no accesses of files, since it would have to watch all of them.
    pub fn steps_of(self: &Arc<Self>, call: usize) -> Vec<Step> {
        let recorded = &self.recording().calls[call];
        if recorded.has_store() {
            return recorded.steps.clone();
        }
        self.outcome_alone(call).map(|outcome| outcome.steps.clone()).unwrap_or_default()
    }

    fn run(self: &Arc<Self>, task: Task) -> Arc<Play> {
        let play = Play::new(Arc::clone(self), task);
        self.deployment.run_script(&self.settings, play.clone());
        play
    }
}
