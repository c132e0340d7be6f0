//! Opens a saved counterexample as an experiment, and finds its protocol.
//!
//! The protocol of a saved `.json` file is the first of these that exists:
//!
//! 1. the registered Rust type in its field `protocol`;
//! 2. the test in its field `test`, built with default features;
//! 3. the protocol of the `.star` file with the same name;
//! 4. the protocol or experiment that `protocol` names, or else the file's name before `-seed-`;
//! 5. the only known protocol that has the violated property and accepts the parameters.
//!
//! The last two also look in `../experiments`.
//!
//! A counterexample is data that anybody may have written. So it can start only the programs of the current project, or
//! those that the user has run before.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use rumormill_core::Parameters;
use rumormill_experiment::{Experiment, Gallery, Problem, Program, ProgramKind, Setup, Stop, read_text};
use rumormill_search::{CargoTest, Case};
use rumormill_sim::{Settings, StopRule};

use super::{Runnable, own_projects};
use crate::Workbench;
use crate::saved::SAVED_BY;

/// The maximum size of a counterexample, in MiB.
const MIB_MAX: u64 = 64;

/// A protocol and its name.
struct NamedProtocol {
    name: String,
    protocol: Arc<dyn Runnable>,
}

impl Workbench {
    /// If `name` is the path of an experiment, a Python protocol or a saved counterexample, adds it to the gallery.
    /// Opening such a file can execute a program, so `name` must come from the user.
    ///
    /// # Errors
    /// When a counterexample is invalid, or its protocol cannot be found or started.
    pub fn open(mut self, name: &str) -> Result<Self, Problem> {
        if name.ends_with(".json") {
            let (experiment, setup) = self.read_saved(name.as_ref()).map_err(|problem| match problem.file {
                Some(_) => problem,
                None => problem.in_file(name),
            })?;
            self.gallery = self.gallery.with_saved(experiment, setup);
        } else if Gallery::is_file_name(name) {
            self.gallery = self.gallery.with_file(name);
        }
        Ok(self)
    }

    /// Reads a counterexample as an experiment, along with the setup of its run.
    fn read_saved(&self, path: &Path) -> Result<(Experiment, Setup), Problem> {
        let case = Case::parse(&read_text(path, MIB_MAX)?).map_err(Problem::of)?;
        case.settings().validate().map_err(|error| Problem::new(error.to_string()))?;
        let Settings { seed, peers, topology, plan, parameters, time_limit, stop, .. } = case.settings();
        if parameters.peers() != Ok(peers) {
            return Err(Problem::field("peers", format!("{peers} differs from the parameter of this name")));
        }
        let canonical_path = path.canonicalize().unwrap_or_else(|_| path.into());
        let NamedProtocol { name, protocol } = self.protocol_of_case(&case, &canonical_path)?;
        if !has_property(&case, &*protocol) {
            let property = case.property().unwrap_or_default();
            return Err(Problem::new(format!("it violated {property}, which is not a property of {name}")));
        }
        protocol.check(&parameters).map_err(|error| Problem::new(format!("{name} rejects its parameters: {error}")))?;
        let all: Vec<String> = protocol.properties().iter().map(|property| property.name.into()).collect();
        let check = match protocol.subject(&all) {
            Some(subject) => case.checks(&subject),
            None => all,
        };
        let stop = Stop { targets_met: stop == StopRule::TargetsMet, time_limit };
        let setup = Setup { parameters, peers, topology, plan, stop, totals: BTreeMap::new() };
        let mut experiment = Experiment::of_saved(path, &name, protocol.program(), check, seed, &setup)?;
        if let Some(version) = case.version.as_ref().and_then(|version| version.lines().next()) {
            experiment.source = format!("{}# {SAVED_BY}{version}\n", experiment.source).into();
        }
        // Only the experiment file of a failure says which parameters are fixed.
        if let Ok(beside) = self.gallery.find(&path.with_extension("star").to_string_lossy()) {
            for parameter in &mut experiment.parameters {
                parameter.is_fixed = beside.parameter(&parameter.name).is_some_and(|declared| declared.is_fixed);
            }
        }
        Ok((experiment, setup))
    }

    /// Returns the protocol of a saved counterexample. `file` is the counterexample's canonical path.
    fn protocol_of_case(&self, case: &Case, file: &Path) -> Result<NamedProtocol, Problem> {
        for linked in self.linked_protocols() {
            let has_its_type = linked.protocol.subject(&[]).is_some_and(|subject| case.names_type_of(&subject));
            if has_its_type && has_property(case, &*linked.protocol) {
                return Ok(linked);
            }
        }
        if let Some(test) = &case.test {
            return self.serve_from_test(case, test);
        }
        let experiment_file = file.with_extension("star");
        if !experiment_file.is_file() {
            return self.search_protocol(case, file);
        }
        let experiment = self.gallery.find(&experiment_file.to_string_lossy())?;
        if !own_projects::is_own(&experiment) {
            let message =
                format!("its program is named by {}, which is outside the current project", experiment_file.display());
            return Err(
                Problem::new(message).next("run this in that project's folder, or run that file if you trust it")
            );
        }
        self.named_protocol_of(&experiment)
    }

    /// Returns the Rust protocols that are linked into this executable.
    fn linked_protocols(&self) -> impl Iterator<Item = NamedProtocol> {
        let protocols = self.registry.protocols.iter();
        protocols.map(|(name, protocol)| NamedProtocol { name: name.to_string(), protocol: Arc::clone(protocol) })
    }

    fn named_protocol_of(&self, experiment: &Experiment) -> Result<NamedProtocol, Problem> {
        Ok(NamedProtocol { name: experiment.protocol.clone(), protocol: self.registry.protocol_of(experiment)? })
    }

    /// Reruns the Cargo test that saved the counterexample. The test then serves its protocol as a lock-step child.
    fn serve_from_test(&self, case: &Case, test: &CargoTest) -> Result<NamedProtocol, Problem> {
        let command = test.command(case).map_err(Problem::of)?;
        let package = &test.package;
        let here = std::env::current_dir().unwrap_or_default();
        // Cargo runs build scripts, so neither the file's place nor the folder that it names may choose the crate.
        let advice = match &test.folder {
            Some(folder) => format!("run this in that crate's folder, which was {}", folder.display()),
            None => "run this in that crate's folder".into(),
        };
        let Some(folder) = here.ancestors().find(|folder| folder.join("Cargo.toml").is_file()) else {
            return Err(Problem::new(format!("its protocol is in the crate {package}")).next(advice));
        };
        // All tokio hosts have the same type, so the test's name says more.
        let name = case.protocol.as_ref().unwrap_or(package);
        let name = if name.starts_with("rumormill_tokio::") { &test.name } else { name };
        let protocol = self.registry.load(Program::lock_step(name, command, folder)).map_err(|problem| {
            Problem::new(format!(
                "the test {} of {package} did not provide {name}. It must be in the current project, and compile \
                 with the default features; if it was renamed, run `cargo test` to save the failure again.\n{problem}",
                test.name
            ))
        })?;
        Ok(NamedProtocol { name: name.clone(), protocol })
    }

    /// Looks for a counterexample's protocol among the known ones: by name, and then by what fits.
    fn search_protocol(&self, case: &Case, file: &Path) -> Result<NamedProtocol, Problem> {
        // In a project, the `experiments` folder is next to `failures`.
        let mut gallery = self.gallery.clone();
        if own_projects::is_in_current_project(file) {
            gallery = gallery.with_folder(file.with_file_name("../experiments"));
        }
        let experiments: Vec<_> = gallery.entries().into_iter().filter_map(|entry| entry.experiment.ok()).collect();
        if let Some(named) = self.protocol_by_name(case, file, &experiments)? {
            return Ok(named);
        }
        let mut candidates = self.fitting_protocols(case, &experiments);
        if candidates.len() > 1 {
            let names = candidates.into_keys().collect::<Vec<_>>().join(", ");
            let problem = Problem::new(format!("it fits several protocols: {names}"));
            return Err(problem.next(r#"set "protocol" in the file"#));
        }
        match candidates.pop_first() {
            Some((name, protocol)) => Ok(NamedProtocol { name, protocol }),
            None => Err(no_protocol_found(case)),
        }
    }

    /// Returns the protocol that a counterexample names. If it names none, the start of its file's name is tried. That
    /// is only a guess, so the protocol must then fit.
    fn protocol_by_name(
        &self,
        case: &Case,
        file: &Path,
        experiments: &[Experiment],
    ) -> Result<Option<NamedProtocol>, Problem> {
        let stem = file.file_stem().unwrap_or_default().to_string_lossy();
        let name = case.protocol.as_deref().or(stem.split("-seed-").next()).unwrap_or_default();
        let is_guess = case.protocol.is_none();
        let parameters = case.settings().parameters;

        let by_program =
            experiments.iter().filter(|experiment| experiment.protocol == name && has_simulated_program(experiment));
        let by_experiment = experiments.iter().filter(|experiment| experiment.name == name);
        for experiment in by_program.chain(by_experiment) {
            let named = self.named_protocol_of(experiment)?;
            if !is_guess || fits(case, &parameters, &*named.protocol) {
                return Ok(Some(named));
            }
        }
        for linked in self.linked_protocols() {
            if linked.name == name && (!is_guess || fits(case, &parameters, &*linked.protocol)) {
                return Ok(Some(linked));
            }
        }
        Ok(None)
    }

    /// Returns the protocols that [fit](fits) a counterexample, by name. If some have an experiment that declares all
    /// of its parameters, only those are returned.
    fn fitting_protocols(&self, case: &Case, experiments: &[Experiment]) -> BTreeMap<String, Arc<dyn Runnable>> {
        let parameters = case.settings().parameters;
        let mut candidates = BTreeMap::new();
        // A linked protocol that the file names has been tried already. And without a property, too many would fit.
        if case.protocol.is_none() && case.property().is_some() {
            for linked in self.linked_protocols() {
                if fits(case, &parameters, &*linked.protocol) {
                    candidates.insert(linked.name, linked.protocol);
                }
            }
        }
        // A Rust type that is not linked in may be served by an experiment's program.
        if case.protocol.as_ref().is_none_or(|name| name.contains("::")) {
            for experiment in experiments {
                if has_simulated_program(experiment)
                    && let Ok(named) = self.named_protocol_of(experiment)
                    && fits(case, &parameters, &*named.protocol)
                {
                    candidates.insert(named.name, named.protocol);
                }
            }
        }
        let mut preferred = Vec::new();
        for experiment in experiments {
            let declares_all = parameters.0.keys().all(|name| experiment.parameter(name).is_some());
            if declares_all && candidates.contains_key(&experiment.protocol) {
                preferred.push(&experiment.protocol);
            }
        }
        if !preferred.is_empty() {
            candidates.retain(|name, _| preferred.contains(&name));
        }
        candidates
    }
}

fn no_protocol_found(case: &Case) -> Problem {
    let message = match (&case.protocol, case.property()) {
        (Some(name), _) => format!("its protocol {name} was not found"),
        (None, Some(name)) => format!("no known protocol has the property {name} and accepts its parameters"),
        (None, None) => "it does not name its protocol".into(),
    };
    Problem::new(message).next(
        "pass --experiments DIR with the folder of its experiment, set \"protocol\" in the file, or call \
         testing::replay on it in a test, which prints a command",
    )
}

/// Whether an experiment names a program that can run in the simulator.
fn has_simulated_program(experiment: &Experiment) -> bool {
    experiment.program().is_some_and(|program| program.kind != ProgramKind::Reporter)
}

/// Whether a protocol has a counterexample's property, and accepts its parameters.
fn fits(case: &Case, parameters: &Parameters, protocol: &dyn Runnable) -> bool {
    has_property(case, protocol) && protocol.check(parameters).is_ok()
}

/// Whether a protocol has the property that a counterexample has violated, if that has violated any.
fn has_property(case: &Case, protocol: &dyn Runnable) -> bool {
    case.property().is_none_or(|name| protocol.properties().iter().any(|property| property.name == name))
}
