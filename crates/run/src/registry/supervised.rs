//! Unmodified programs in virtual time, which an experiment names with `servers(..)` or `maelstrom(..)`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::escape::shell_word;
use rumormill_core::plan::{Fault, FileSystemModel, FinalReads, Plan, SharedStart, TableFault};
use rumormill_core::property::Property;
use rumormill_core::secrets::Masks;
use rumormill_core::trace::Sink;
use rumormill_core::{Duration, ParameterError, Parameters, Wire};
use rumormill_experiment::{Program, ProgramKind, Secrets};
use rumormill_images::{Cache, Image};
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::inquiry::{Answer, Inquiry};
use rumormill_programs::lock_step::{TIMEOUT, intern};
use rumormill_requests::Races;
use rumormill_search::Subject;
use rumormill_sim::tree::Tree;
use rumormill_sim::{Checks, Settings, SettingsError, Simulation};
use rumormill_supervisor::{
    Config, Deployment, Environment, Installation, Message, OpenImage, Supervised, await_last_entry, await_ready,
    inquire, share_start,
};
use serde_json::{Map, Value, json};

use super::packed::Packed;
use super::program::LoadError;
use super::{BoxedSink, Checked, INHERITED, PropertyLine, Runnable, SimulateError, Simulated, checks};
use crate::rewind::{Rewind, rerunning};

/// The argument in which a saved failure has the hashes of its executables.
const HASHES: &str = "hashes";

/// The argument that says that a saved failure's hosts have fixed paths. Without it, they see this machine's real ones.
const FIXED_PATHS: &str = "fixed_paths";

/// The prefix of an image's name among the hashes.
const IMAGE: &str = "the image ";

/// The approximate memory use of a small program.
const STATE_BYTES: usize = 10 << 20;

/// A protocol whose peers are simulated hosts that run unmodified programs.
struct Entry {
    /// The program as a failure is saved with it.
    program: Program,
    programs: Arc<Deployment>,
    races: Arc<Races>,
    /// How the executables and the environment differ from the saved ones.
    changes: Vec<String>,
    warnings: Vec<String>,
}

/// What a saved failure has recorded of its programs. All of it is empty for any other experiment.
struct Saved {
    /// The hash of each executable and image, by its name.
    hashes: Value,
    /// The environment that the programs inherited.
    variables: Option<Environment>,
    /// See [`FIXED_PATHS`].
    has_real_paths: bool,
}

impl Saved {
    /// Removes the recorded facts from a program's arguments.
    fn take_from(program: &mut Program) -> Result<Self, LoadError> {
        let hashes = program.arguments.remove(HASHES).unwrap_or_default();
        let variables = match program.arguments.remove(INHERITED) {
            Some(json) => Some(serde_json::from_value(json).map_err(LoadError::InheritedVariables)?),
            None => None,
        };
        let has_real_paths = program.arguments.remove(FIXED_PATHS).is_none() && !hashes.is_null();
        Ok(Self { hashes, variables, has_real_paths })
    }

    /// Describes each executable or image whose current hash is not the saved one.
    fn changed_files(&self, current: &BTreeMap<String, String>) -> Vec<String> {
        let mut changes = Vec::new();
        for (name, hash) in self.hashes.as_object().into_iter().flatten() {
            if current.get(name).map(String::as_str) != hash.as_str() {
                changes.push(format!("{name} has changed"));
            }
        }
        changes
    }

    /// Returns an installation with the saved `PATH`, if the hosts see real paths and the current one differs.
    fn installation_with_saved_path(&self, folder: &Path, current: &Installation) -> Option<Installation> {
        let variables = current.variables.clone().with_path_of(self.variables.as_ref()?);
        if !self.has_real_paths || variables == current.variables {
            return None;
        }
        Some(Installation::with_real_paths(folder, variables))
    }
}

/// An image, or the message that the supervisor shows in its place.
type OpenedImage = Result<Arc<Image>, String>;

/// Reads the programs of an experiment, and opens each of their images once.
struct Loader<'a> {
    saved: &'a Saved,
    packed: Option<&'a Packed>,
    given_secrets: &'a BTreeMap<String, String>,
    /// The secrets of the programs that were last read.
    secrets: Secrets,
    /// The images so far, by their reference and the folder in which that was looked up.
    images: BTreeMap<(String, PathBuf), OpenedImage>,
    snapshot_memory: usize,
    note: fn(&str),
}

impl<'a> Loader<'a> {
    fn new(
        saved: &'a Saved,
        packed: Option<&'a Packed>,
        given_secrets: &'a BTreeMap<String, String>,
        snapshot_memory: usize,
        note: fn(&str),
    ) -> Self {
        Self {
            saved,
            packed,
            given_secrets,
            secrets: Secrets::default(),
            images: BTreeMap::new(),
            snapshot_memory,
            note,
        }
    }

    /// Returns an image, and opens it on the first request.
    fn image(&mut self, reference: &str, folder: &Path) -> OpenedImage {
        let key = (reference.to_owned(), folder.to_owned());
        if let Some(known) = self.images.get(&key) {
            return known.clone();
        }
        let image = self.open_image(reference, folder);
        self.images.insert(key, image.clone());
        image
    }

    fn open_image(&self, reference: &str, folder: &Path) -> OpenedImage {
        let saved_digest = self.saved.hashes[format!("{IMAGE}{reference}")].as_str();
        if let (Some(packed), Some(digest)) = (self.packed, saved_digest) {
            return Ok(packed.images.open(digest, folder, &mut |_| {})?);
        }
        let cache = Cache::of_user()?;
        let why = match cache.open(reference, folder, &mut |progress| (self.note)(progress)) {
            Ok(image) => return Ok(image),
            Err(why) => why,
        };
        // A saved failure needs no archive while the cache has its image.
        if let Some(digest) = saved_digest
            && let Ok(image) = cache.open(digest, folder, &mut |_| {})
        {
            (self.note)(&format!("using the saved failure's image from the cache, because {why}"));
            return Ok(image);
        }
        Err(why.into())
    }

    /// Builds the deployment that a program's arguments describe, with their secrets filled in.
    fn read(&mut self, program: &Program, installation: &Installation) -> Result<Arc<Deployment>, LoadError> {
        let folder = &program.folder;
        let timeout = program.timeout.unwrap_or(TIMEOUT);
        let with_secrets = match self.packed {
            Some(packed) => program.arguments_with_secrets(&packed.supplier, &packed.secrets, self.given_secrets),
            None => program.arguments_with_secrets(folder, &BTreeMap::new(), self.given_secrets),
        };
        let (arguments, secrets, masks) = with_secrets.map_err(LoadError::Deployment)?;
        self.secrets = secrets;
        let deployed = if program.kind == ProgramKind::Servers {
            let open: OpenImage<'_> = &mut |reference, folder| self.image(reference, folder);
            Deployment::servers(
                installation.clone(),
                arguments,
                masks,
                folder,
                timeout,
                open,
                rumormill_requests::new_client,
            )
        } else {
            rumormill_programs::maelstrom::deploy(program.command.clone(), arguments, folder, timeout)
        };
        let mut programs = deployed.map_err(LoadError::Deployment)?;
        if let Some(programs) = Arc::get_mut(&mut programs) {
            programs.install(installation.clone());
            programs.set_snapshot_memory(self.snapshot_memory);
        }
        Ok(programs)
    }
}

/// Loads the programs of `servers(..)` or `maelstrom(..)`. For a saved failure, also notes what has changed since.
pub(super) fn load(
    mut program: Program,
    given_secrets: &BTreeMap<String, String>,
    snapshot_memory: usize,
    note: fn(&str),
) -> Result<Arc<dyn Runnable>, LoadError> {
    let saved = Saved::take_from(&mut program)?;
    let packed = Packed::around(&program.folder)?;
    let mut loader = Loader::new(&saved, packed.as_ref(), given_secrets, snapshot_memory, note);
    let mut installation = match &packed {
        Some(packed) => packed.installation.clone(),
        None if saved.has_real_paths => Installation::with_real_paths(&program.folder, Environment::current()),
        None => Installation::new(&program.folder, &Environment::current()),
    };
    let mut programs = loader.read(&program, &installation)?;
    // A saved failure needs no trial: its arguments have what the trials of its search found.
    while programs.needs_trial() && saved.hashes.is_null() {
        let learned = run_trial(&program, &programs, note).map_err(LoadError::Trial)?;
        program.arguments.extend(learned);
        programs = loader.read(&program, &installation)?;
    }
    let mut warnings = programs.warnings();
    let mut hashes = programs.hashes();

    // The saved PATH repeats the run exactly. But if the current one leads to other programs, those may be the fix.
    if let Some(restored) = saved.installation_with_saved_path(&program.folder, &installation) {
        let with_saved_path = loader.read(&program, &restored)?;
        if with_saved_path.hashes() == hashes {
            let warning =
                "PATH has changed since this failure was saved; both find the same programs, so the saved one is used";
            warnings.push(warning.into());
            installation = restored;
            programs = with_saved_path;
        }
    }

    // A pack has only a part of each mount, and cannot change.
    let mut changes = if packed.is_some() { Vec::new() } else { saved.changed_files(&hashes) };
    for change in &changes {
        warnings.push(format!("{change} since this failure was saved, so the run may differ"));
    }
    let variables = if programs.inherits() { installation.variables } else { Environment::default() };
    if let Some(saved_variables) = &saved.variables {
        for change in variables.changes_since(saved_variables) {
            warnings.push(format!("{change} now, so the run may differ from the saved one"));
            changes.push(change);
        }
    }

    // These arguments are saved with a failure. Credential files get no hash, since a password can be guessed from one.
    hashes.retain(|name, _| !loader.secrets.are_in_file(&program.folder.join(name), false));
    program.arguments.insert(HASHES.into(), json!(hashes));
    program.arguments.insert(INHERITED.into(), json!(variables));
    if !saved.has_real_paths {
        program.arguments.insert(FIXED_PATHS.into(), true.into());
    }
    Ok(Arc::new(Entry::new(program, programs, changes, warnings)))
}

/// The programs of a saved failure, with a record of the files that they use.
pub(super) struct Recording {
    pub protocol: Arc<dyn Runnable>,
    pub installation: Installation,
    pub programs: Arc<Deployment>,
    pub secrets: Secrets,
    /// The digests of the containers' images, by their names.
    pub images: BTreeMap<String, String>,
}

/// Loads the programs of a saved failure for packing, so that their runs record which files they use.
pub(super) fn load_recording(
    mut program: Program,
    given_secrets: &BTreeMap<String, String>,
) -> Result<Recording, LoadError> {
    let saved = Saved::take_from(&mut program)?;
    let installation = Installation::new(&program.folder, &Environment::current()).recording();
    let mut loader = Loader::new(&saved, None, given_secrets, 0, |_| {});
    let programs = loader.read(&program, &installation)?;
    let mut images = BTreeMap::new();
    for (name, hash) in programs.hashes() {
        let Some(image) = name.strip_prefix(IMAGE) else { continue };
        if saved.hashes[&name] != *hash {
            return Err(LoadError::ImageChanged(name));
        }
        images.insert(image.into(), hash);
    }
    let protocol = Arc::new(Entry::new(program, Arc::clone(&programs), Vec::new(), Vec::new()));
    Ok(Recording { protocol, installation, programs, secrets: loader.secrets, images })
}

/// The arguments that a trial fills in, or the supervisor's message on why it has failed.
type Learned = Result<Map<String, Value>, String>;

/// Runs the services once, to learn the arguments that the experiment leaves open. A command loads its experiment
/// several times, so the result is kept until the services or their files change.
fn run_trial(program: &Program, programs: &Arc<Deployment>, note: fn(&str)) -> Learned {
    static TRIALS: Mutex<BTreeMap<String, Learned>> = Mutex::new(BTreeMap::new());
    // A mutant shares the trial of the original, because it must be judged by what the original does.
    let arguments: Vec<_> = program.arguments.iter().filter(|(name, _)| *name != super::lookup::MUTANT).collect();
    let key = json!([arguments, programs.hashes()]).to_string();
    let mut trials = TRIALS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(learned) = trials.get(&key) {
        return learned.clone();
    }
    note(programs.purpose_of_trial());
    let learned = programs.arguments_from_trial();
    trials.insert(key, learned.clone());
    learned
}

/// Returns the empty view of a host's state. A program shows its state only through its output.
fn no_fields(_: &dyn std::any::Any) -> Option<Tree> {
    Some(Tree::Map { entries: Vec::new(), more: 0 })
}

impl Entry {
    fn new(program: Program, programs: Arc<Deployment>, changes: Vec<String>, warnings: Vec<String>) -> Self {
        Self { program, races: Arc::new(Races::new(Arc::clone(&programs))), programs, changes, warnings }
    }

    fn config(&self, settings: &Settings) -> Result<Config, ParameterError> {
        let config = self.programs.config(&settings.parameters)?;
        self.races.attach(&config, settings);
        Ok(config)
    }

    fn chosen(&self, names: &[String]) -> Vec<Property<Supervised>> {
        checks::chosen(checks::all(self.programs.properties()), names)
    }

    /// Checks that the final reads of a Maelstrom workload follow the nemesis, and are the only ones.
    fn check_own_final_reads(&self, plan: &Plan) -> Result<(), SettingsError> {
        let Some(time) = self.programs.final_reads_at() else { return Ok(()) };
        for timed in &plan.faults {
            let why = match &timed.fault {
                Fault::Nemesis(nemesis) if timed.at + nemesis.duration > time => {
                    format!("final_reads_at must follow the nemesis, which ends at {:?}", timed.at + nemesis.duration)
                }
                Fault::FinalReads(_) => "this workload has its own final reads; set final_reads_at instead".into(),
                _ => continue,
            };
            return Err(SettingsError::Value { field: "plan".into(), why });
        }
        Ok(())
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
        self.programs.aim(plan);
    }

    fn services(&self, parameters: &Parameters) -> crate::Services {
        crate::Services {
            rows: self.programs.rows(parameters),
            has_harness: !self.programs.is_plain(),
            unchecked: self.programs.unchecked(parameters),
            start_allowance: self.programs.start_allowance(),
            basis: self.programs.basis(parameters),
        }
    }

    fn scenarios(&self, settings: &Settings) -> Result<Vec<TableFault>, String> {
        let mut scenarios = Ok(Vec::new());
        self.programs.on_supervisor(&mut || scenarios = self.races.scenarios(settings));
        scenarios
    }

    fn is_eventual(&self) -> bool {
        self.programs.is_eventual()
    }

    fn add_defaults(&self, plan: &mut Plan) {
        let recovery_time = if self.programs.needs_final_reads() { Some(FinalReads::WITHIN) } else { None };
        plan.add_machine_defaults(FileSystemModel::Default, recovery_time);
        if self.programs.can_be_stressed() {
            plan.add_stress_runs();
        }
        share_start(plan);
        // Services without a test harness start alike in every seed, so that only the faults differ.
        if self.programs.is_plain() && plan.shared_start(0).is_none() {
            let fault = Fault::SharedStart { until: Duration::ZERO, seeds: SharedStart::SEEDS };
            *plan = std::mem::take(plan).with_fault(Duration::ZERO, fault);
        }
        if self.programs.has_readiness() {
            plan.mix_first_starts();
            await_ready(plan, self.program.host_names().len() as u32);
        }
        await_last_entry(plan);
    }

    fn inquire(&self, settings: Settings, checks: &[String], inquiry: Inquiry) -> Result<Answer, String> {
        let settings = self.settings(&settings.parameters.clone(), settings);
        let config = self.config(&settings).map_err(|error| error.to_string())?;
        inquire(config, settings, &Checks::new(self.chosen(checks)), inquiry)
    }

    fn may_have_machines(&self) -> bool {
        true
    }

    fn hides_breakpoints(&self) -> bool {
        rumormill_supervisor::has_protection_keys()
    }

    fn changes_since_saved(&self) -> &[String] {
        &self.changes
    }

    fn chart(&self) -> Option<Chart> {
        None
    }

    fn state_bytes(&self) -> usize {
        STATE_BYTES
    }

    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError> {
        self.check_own_final_reads(&settings.plan)?;
        let Ok(config) = self.programs.config(&settings.parameters) else { return settings.validate() };
        if let Err(why) = config.check_actions(&settings.plan.faults) {
            return Err(SettingsError::Value { field: "plan".into(), why });
        }
        settings.validate_against::<Supervised>(&config)
    }

    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
        let (programs, races) = (Arc::clone(&self.programs), Arc::clone(&self.races));
        let settings = self.settings(parameters, settings);
        let of_run = settings.clone();
        let configure = move |parameters: &Parameters| {
            let config = programs.config(parameters)?.reusing();
            races.attach(&config, &of_run);
            Ok(config)
        };
        rerunning::<Supervised>(configure, settings, self.masks())
    }

    fn masks(&self) -> Masks {
        self.programs.masks().clone()
    }

    fn decode(&self, bytes: &[u8]) -> Option<String> {
        let message = Message::decode(bytes).ok()?.with_masks(self.programs.masks());
        Some(format!("{message:?}"))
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
        let settings = self.settings(parameters, settings);
        let config = self.config(&settings)?;
        Ok(match sink {
            None => Box::new(Simulation::<Supervised>::checked_only(config, settings, &checks)?),
            Some(sink) => Box::new(Simulation::<Supervised, _>::checked(config, settings, &checks, BoxedSink(sink))?),
        })
    }

    fn properties(&self) -> Vec<PropertyLine> {
        checks::lines(checks::all(self.programs.properties()))
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        let [for_config, for_audit, for_home, for_traits] = [&self.programs; 4].map(Arc::clone);
        let races = Arc::clone(&self.races);
        let mut subject = Subject::new(self.chosen(names))
            .configured_by(
                move |parameters| for_config.config(parameters).map(Config::reusing),
                &self.programs.properties(),
            )
            .with_derived_coverage(self.programs.coverage())
            .audited_by::<Supervised>(move |parameters| for_audit.config(parameters))
            .with_home(move |job| for_home.on_supervisor(job))
            .sampling(&RUNTIME_PROPERTIES)
            .in_own_processes(no_fields)
            .hiding_idle_steps()
            .with_gauge(|host| host.as_any().downcast_ref().map_or(0, Supervised::work))
            .with_code_guidance(self.programs.code_guidance())
            .with_scenarios::<Supervised>(
                move |config, settings| races.attach(config, settings),
                |host| host.downcast_ref::<Supervised>()?.judgement(),
            )
            .with_host_traits(move |host| for_traits.traits_of(host))
            .with_waits(|host| host.downcast_ref::<Supervised>()?.waits());
        let programs = Arc::clone(&self.programs);
        subject.interleaving = Some(Arc::new(move |passages| rumormill_requests::interleaving(&programs, passages)));
        Some(subject)
    }

    fn program(&self) -> Option<&Program> {
        Some(&self.program)
    }

    fn warnings(&self) -> &[String] {
        &self.warnings
    }

    fn snapshot_obstacles(&self) -> Vec<String> {
        self.programs.snapshot_obstacles()
    }

    fn code_reached(&self) -> rumormill_sim::subject::code::CodeReached {
        self.programs.code_reached()
    }

    fn mutants(&self) -> Vec<String> {
        self.programs.mutants()
    }

    fn mutant(&self) -> Option<String> {
        self.programs.mutant()
    }

    fn test_line(&self, file: &Path) -> Option<String> {
        Some(format!("rumormill verify {}", shell_word(&format!("{}.star", file.display()))))
    }

    fn trace_checker(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&self.chosen(names))
    }

    fn peer(&self, assignment: Assignment) -> Result<(), PeerError> {
        rumormill_net::peer_main::<rumormill_programs::lock_step::Remote>(assignment, |_: &Parameters| {
            Err(ParameterError::Range { name: "as".into(), why: "it runs only as sim".into() })
        })
    }
}
