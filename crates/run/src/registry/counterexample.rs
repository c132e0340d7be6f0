//! Opens a saved counterexample as an experiment, and finds its protocol.
//!
//! The protocol of a saved `.json` file is the first of these: the registered Rust type in its field `protocol`; the
//! test in its field `test`, built with default features; the protocol of the `.star` file with the same name; the
//! protocol or experiment that `protocol` names, or else the file's name before `-seed-`; the only known protocol that
//! has the violated property and accepts the parameters. The last two also look in `../experiments`.
//!
//! Such a file is data, and may be anybody's. So it starts only the programs of the current project, or the user's own.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use rumormill_experiment::{Experiment, Gallery, Problem, Program, ProgramKind, Setup, Stop, read_text};
use rumormill_sim::search::{CargoTest, Case};
use rumormill_sim::{Settings, StopRule};

use super::{Runnable, own_projects};
use crate::Workbench;
use crate::saved::SAVED_BY;

/// The maximum size of a counterexample, in MiB.
const MIB_MAX: u64 = 64;

/// A protocol and its name.
type Named = (String, Arc<dyn Runnable>);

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

    fn read_saved(&self, path: &Path) -> Result<(Experiment, Setup), Problem> {
        let case = Case::parse(&read_text(path, MIB_MAX)?).map_err(Problem::new)?;
        case.settings().validate().map_err(|error| Problem::new(error.to_string()))?;
        let Settings { seed, peers, topology, plan, parameters, time_limit, stop, .. } = case.settings();
        if parameters.peers() != Ok(peers) {
            return Err(Problem::field("peers", format!("{peers} differs from the parameter of this name")));
        }
        let (name, protocol) = self.protocol_of_case(&case, &path.canonicalize().unwrap_or_else(|_| path.into()))?;
        if !has_property(&case, &*protocol) {
            let property = case.property().unwrap_or_default();
            return Err(Problem::new(format!("it violated {property}, which is not a property of {name}")));
        }
        protocol.check(&parameters).map_err(|error| Problem::new(format!("{name} rejects its parameters: {error}")))?;
        let all: Vec<String> = protocol.properties().iter().map(|property| property.name.into()).collect();
        let check = protocol.subject(&all).map_or(all, |subject| case.checks(&subject));
        let stop = Stop { targets_met: stop == StopRule::TargetsMet, time_limit };
        let setup = Setup { parameters, peers, topology, plan, stop, totals: BTreeMap::new() };
        let mut experiment = Experiment::of_saved(path, &name, protocol.program(), check, seed, &setup)?;
        if let Some(version) = case.version.as_ref().and_then(|version| version.lines().next()) {
            experiment.source = format!("{}# {SAVED_BY}{version}\n", experiment.source).into();
        }
        Ok((experiment, setup))
    }

    /// Returns the protocol of a saved counterexample. `file` is the counterexample's canonical path.
    fn protocol_of_case(&self, case: &Case, file: &Path) -> Result<Named, Problem> {
        let is_its_type = |protocol: &dyn Runnable| protocol.subject(&[]).is_some_and(|it| case.names_type_of(&it));
        let twin = file.with_extension("star");
        if let Some(linked) = self.linked().find(|(_, it)| is_its_type(&**it) && has_property(case, &**it)) {
            Ok(linked)
        } else if let Some(test) = &case.test {
            self.serve_from_test(case, test)
        } else if twin.is_file() {
            let experiment = self.gallery.find(&twin.to_string_lossy())?;
            if !own_projects::is_own(&experiment) {
                let what = format!("its program is named by {}, which is outside the current project", twin.display());
                return Err(
                    Problem::new(what).next("run this in that project's folder, or run that file if you trust it")
                );
            }
            self.protocol_with_name(&experiment)
        } else {
            self.search_protocol(case, file)
        }
    }

    fn linked(&self) -> impl Iterator<Item = Named> {
        self.registry.protocols.iter().map(|(name, protocol)| (name.to_string(), Arc::clone(protocol)))
    }

    fn protocol_with_name(&self, experiment: &Experiment) -> Result<Named, Problem> {
        Ok((experiment.protocol.clone(), self.registry.protocol_of(experiment)?))
    }

    /// Reruns the Cargo test that saved the counterexample. The test then serves its protocol as a lock-step child.
    fn serve_from_test(&self, case: &Case, test: &CargoTest) -> Result<Named, Problem> {
        let (command, package) = (test.command(case).map_err(Problem::new)?, &test.package);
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
        Ok((name.clone(), protocol))
    }

    /// Finds the protocol that the counterexample or its file name refers to. Failing that, looks for a unique protocol
    /// that has the violated property and accepts the parameters, preferring one whose experiment declares them all.
    fn search_protocol(&self, case: &Case, file: &Path) -> Result<Named, Problem> {
        // In a project, the `experiments` folder is next to `failures`.
        let mut gallery = self.gallery.clone();
        if own_projects::is_in_current_project(file) {
            gallery = gallery.with_folder(file.with_file_name("../experiments"));
        }
        let experiments: Vec<_> = gallery.entries().into_iter().filter_map(|entry| entry.experiment.ok()).collect();
        let (stem, parameters) = (file.file_stem().unwrap_or_default().to_string_lossy(), case.settings().parameters);
        let name = case.protocol.as_deref().or(stem.split("-seed-").next()).unwrap_or_default();
        let fits = |(_, protocol): &Named| has_property(case, &**protocol) && protocol.check(&parameters).is_ok();
        let programs = experiments.iter().filter(|it| it.program().is_some_and(|it| it.kind != ProgramKind::Reporter));

        let named =
            programs.clone().filter(|it| it.protocol == name).chain(experiments.iter().filter(|it| it.name == name));
        let named = named.map(|it| self.protocol_with_name(it)).chain(self.linked().filter(|it| it.0 == name).map(Ok));
        for found in named {
            if case.protocol.is_some() || found.as_ref().map_or(true, fits) {
                return found;
            }
        }
        // Try the linked-in protocols only if the file names no protocol (a named one was tried above) but does name a
        // property, without which too many would match.
        let linked = self.linked().filter(|_| case.protocol.is_none() && case.property().is_some());
        let may_be_program = case.protocol.as_ref().is_none_or(|name| name.contains("::"));
        let programs = programs.filter(|_| may_be_program).filter_map(|it| self.protocol_with_name(it).ok());
        let mut found: BTreeMap<_, _> = linked.chain(programs).filter(fits).collect();
        let declares_all = |it: &&Experiment| parameters.0.keys().all(|name| it.parameter(name).is_some());
        let is_likely = |name: &String| experiments.iter().filter(declares_all).any(|it| it.protocol == *name);
        if found.keys().any(is_likely) {
            found.retain(|name, _| is_likely(name));
        }
        if found.len() > 1 {
            let names = found.into_keys().collect::<Vec<_>>().join(", ");
            return Err(
                Problem::new(format!("it fits several protocols: {names}")).next(r#"set "protocol" in the file"#)
            );
        }
        found.pop_first().ok_or_else(|| {
            let message = match (&case.protocol, case.property()) {
                (Some(name), _) => format!("its protocol {name} was not found"),
                (_, Some(name)) => format!("no known protocol has the property {name} and accepts its parameters"),
                _ => "it does not name its protocol".into(),
            };
            Problem::new(message).next(
                "pass --experiments DIR with the folder of its experiment, set \"protocol\" in the file, or call \
                 testing::replay on it in a test, which prints a command",
            )
        })
    }
}

fn has_property(case: &Case, protocol: &dyn Runnable) -> bool {
    case.property().is_none_or(|name| protocol.properties().iter().any(|property| property.name == name))
}
