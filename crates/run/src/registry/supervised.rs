//! Unmodified programs in virtual time, which an experiment names with `servers(..)` or `maelstrom(..)`.

use std::path::Path;
use std::sync::Arc;

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::plan::{Clients, Fault, Nemesis, Peers, Plan};
use rumormill_core::property::Property;
use rumormill_core::trace::Sink;
use rumormill_core::{Duration, ParameterError, Parameters, Wire};
use rumormill_experiment::{Program, ProgramKind};
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::lock_step::{TIMEOUT, intern};
use rumormill_programs::supervised::{Message, Programs, Supervised};
use rumormill_sim::search::{Subject, shell_word};
use rumormill_sim::tree::Tree;
use rumormill_sim::{Checks, Settings, SettingsError, Simulation};
use serde_json::json;

use super::{BoxedSink, Checked, PropertyLine, Runnable, SimulateError, Simulated, checks};
use crate::rewind::{Rewind, rerunning};

/// The argument in which a saved failure has the hashes of its executables.
const HASHES: &str = "hashes";

/// The approximate memory use of a small program.
const STATE_BYTES: usize = 10 << 20;

struct Entry {
    /// The program as a failure is saved with it.
    program: Program,
    programs: Arc<Programs>,
    warnings: Vec<String>,
}

pub(super) fn load(mut program: Program) -> Result<Arc<dyn Runnable>, String> {
    let saved = program.arguments.remove(HASHES).unwrap_or_default();
    let (arguments, timeout) = (program.arguments.clone().into(), program.timeout.unwrap_or(TIMEOUT));
    let programs = match program.kind {
        ProgramKind::Servers => Programs::servers(arguments, &program.folder, timeout),
        _ => Programs::maelstrom(program.command.clone(), arguments, &program.folder, timeout),
    }?;
    let hashes = json!(programs.hashes());
    let changed = saved.as_object().into_iter().flatten().filter(|(name, hash)| hashes[name] != **hash);
    let warning = |(name, _)| format!("{name} has changed since this failure was saved, so the run may differ");
    let warnings = changed.map(warning).collect();
    program.arguments.insert(HASHES.into(), hashes);
    Ok(Arc::new(Entry { program, programs, warnings }))
}

/// A program shows its state only through its output.
fn no_fields(_: &dyn std::any::Any) -> Option<Tree> {
    Some(Tree::Map { entries: Vec::new(), more: 0 })
}

impl Entry {
    fn chosen(&self, names: &[String]) -> Vec<Property<Supervised>> {
        checks::chosen(checks::all(self.programs.properties()), names)
    }

    /// Forces one thread, since the programs of a run take turns.
    fn settings(&self, parameters: &Parameters, settings: Settings) -> Settings {
        let community = intern(&self.program.name).unwrap_or("program");
        Settings { community, parameters: parameters.clone(), threads: 1, ..settings }
    }
}

impl Runnable for Entry {
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError> {
        self.programs.config(parameters).map(drop)
    }

    fn aim(&self, plan: &mut Plan) {
        // A host's kernel models the disk's latency and its losses.
        plan.disk.latency = Duration::ZERO;
        for timed in plan.faults.iter_mut().filter(|_| !self.programs.are_nodes()) {
            match &mut timed.fault {
                Fault::Nemesis(Nemesis { peers: peers @ Peers::All, .. }) => {
                    *peers = Peers::Numbers(self.programs.numbers(false))
                }
                Fault::Clients(Clients { peers: peers @ Peers::All, .. }) => {
                    *peers = Peers::Numbers(self.programs.numbers(true))
                }
                _ => {}
            }
        }
    }

    fn chart(&self) -> Option<Chart> {
        None
    }

    fn state_bytes(&self) -> usize {
        STATE_BYTES
    }

    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError> {
        match self.programs.config(&settings.parameters) {
            Ok(config) => settings.validate_against::<Supervised>(&config),
            Err(_) => settings.validate(),
        }
    }

    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
        let programs = Arc::clone(&self.programs);
        rerunning::<Supervised>(move |parameters| programs.config(parameters), self.settings(parameters, settings))
    }

    fn decode(&self, bytes: &[u8]) -> Option<String> {
        Message::decode(bytes).ok().map(|message| format!("{message:?}"))
    }

    fn simulate(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        self.simulate_checked(parameters, settings, sink, Checked { names: &[], exactly_from: None })
    }

    fn simulate_checked(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
        checked: Checked<'_>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        let checks = Checks { exactly_from: checked.exactly_from, ..Checks::new(self.chosen(checked.names)) };
        let (config, settings) = (self.programs.config(parameters)?, self.settings(parameters, settings));
        Ok(match sink {
            None => Box::new(Simulation::<Supervised>::checked_only(config, settings, &checks)?),
            Some(sink) => Box::new(Simulation::<Supervised, _>::checked(config, settings, &checks, BoxedSink(sink))?),
        })
    }

    fn properties(&self) -> Vec<PropertyLine> {
        checks::lines(checks::all(self.programs.properties()))
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        let (programs, own) = (Arc::clone(&self.programs), self.programs.properties());
        let subject = Subject::new(self.chosen(names)).configured_by(move |it| programs.config(it), &own);
        Some(subject.sampling(&RUNTIME_PROPERTIES).in_own_processes(no_fields).hiding_idle_steps())
    }

    fn program(&self) -> Option<&Program> {
        Some(&self.program)
    }

    fn warnings(&self) -> &[String] {
        &self.warnings
    }

    fn test_line(&self, file: &Path) -> Option<String> {
        Some(format!("rumormill run --no-record {}", shell_word(&format!("{}.star", file.display()))))
    }

    fn judge(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&self.chosen(names))
    }

    fn peer(&self, assignment: Assignment) -> Result<(), PeerError> {
        let refuse =
            |_: &Parameters| Err(ParameterError::Range { name: "as".into(), why: "it runs only as sim".into() });
        rumormill_net::peer_main_with::<rumormill_programs::lock_step::Remote>(assignment, refuse)
    }
}
